//! Names sets of hosts by what they have in common, so that a new host changes few lines of a snapshot.

use crate::model::short_role_name;
use crate::words::{HostName, fold_names};
use std::collections::BTreeMap;

/// The hosts of a snapshot. A set is a sorted list of their indices.
pub(super) struct HostSets<'h> {
    names: Vec<&'h HostName>,
    /// The labels of each host, such as `os debian 12` and `role web`. Earlier ones are preferred.
    labels: &'h [Vec<String>],
    members: BTreeMap<&'h str, Vec<usize>>,
}

impl<'h> HostSets<'h> {
    pub(super) fn new(names: Vec<&'h HostName>, labels: &'h [Vec<String>]) -> Self {
        let mut members = BTreeMap::<_, Vec<_>>::new();
        for (host, own) in labels.iter().enumerate() {
            own.iter()
                .for_each(|label| members.entry(label.as_str()).or_default().push(host));
        }
        Self { names, labels, members }
    }

    pub(super) fn fold(&self, set: &[usize]) -> String {
        fold_names(set.iter().map(|host| self.names[*host]))
    }

    /// Describes the hosts of a block. Names its role even for one host, so that a second host changes no heading.
    pub(super) fn describe_owners(&self, set: &[usize], role: Option<&str>) -> String {
        let is_of_role = |label: &&String| {
            label
                .strip_prefix("role ")
                .is_some_and(|name| Some(short_role_name(name)) == role)
        };
        let labels = || self.labels[set[0]].iter().filter(is_of_role).map(String::as_str);

        match labels().find(|label| self.members[label] == set) {
            Some(label) => label.to_owned(),
            None if set.len() == 1 => self.fold(set),
            None => self.describe(set, &(0..self.names.len()).collect::<Vec<_>>(), labels().next()),
        }
    }

    /// Describes a part of the hosts in `within`. Uses the label `preferred` if it serves as well as another.
    pub(super) fn describe(&self, set: &[usize], within: &[usize], preferred: Option<&str>) -> String {
        if set.len() == 1 {
            return self.fold(set);
        }
        let (labels, extra) = self.approximate(set, within, preferred);
        if extra.is_empty() {
            return labels;
        }

        let mut matching = [set, &extra].concat();
        matching.sort_unstable();
        match self.approximate(&extra, &matching, None) {
            (exception, rest) if rest.is_empty() && extra.len() > 1 => format!("{labels} except {exception}"),
            _ if 2 * extra.len() < set.len() => format!("{labels} except {}", self.fold(&extra)),
            _ => self.fold(set),
        }
    }

    /// Returns the fewest labels that narrow `within` as far as labels can, and the other hosts that have them too.
    fn approximate(&self, set: &[usize], within: &[usize], preferred: Option<&str>) -> (String, Vec<usize>) {
        let has = |hosts: &[usize], host: &usize| hosts.binary_search(host).is_ok();
        let mut labels: Vec<_> = self.labels[set[0]]
            .iter()
            .map(|it| (it.as_str(), &self.members[it.as_str()]))
            .collect();
        labels.retain(|(_, members)| members.len() < self.names.len() && set.iter().all(|host| has(members, host)));
        labels.sort_by_key(|(label, _)| Some(*label) != preferred);

        let others = within.iter().filter(|host| !has(set, host));
        let (extra, excluded): (Vec<usize>, Vec<usize>) =
            others.partition(|host| labels.iter().all(|(_, members)| has(members, host)));
        for index in (0..labels.len()).rev() {
            let label = labels.remove(index);
            if excluded
                .iter()
                .any(|host| labels.iter().all(|(_, members)| has(members, host)))
            {
                labels.insert(index, label);
            }
        }

        let names: Vec<&str> = labels.into_iter().map(|(label, _)| label).collect();
        (
            if names.is_empty() {
                "all".to_owned()
            } else {
                names.join(" and ")
            },
            extra,
        )
    }
}
