//! The rules of environments: which hosts see each other, and which environment goes first.

use crate::model::{AttributeGroup, Cluster, Code, Problem, nearest};
use std::collections::{BTreeMap, BTreeSet};

type Groups = BTreeMap<String, AttributeGroup>;

impl Cluster {
    /// Returns whether the host at index `other` is visible to roles on the host at index `from`.
    pub(crate) fn is_visible(&self, from: usize, other: usize) -> bool {
        if self.hosts[other].is_pool() {
            return false;
        }
        let [from, other] = [from, other].map(|index| self.hosts[index].environment_name());
        from.is_none() || other.is_none() || from == other
    }

    /// Returns whether the hosts may differ in the hosts that they see.
    pub(in crate::model) fn has_environments(&self) -> bool {
        let find = || self.hosts.iter().any(|host| host.environment_name().is_some());
        *self.inventory.has_environments.get_or_init(find)
    }

    /// Returns the environments that go before an environment, directly or indirectly.
    pub(crate) fn environments_before(&self, name: &str) -> BTreeSet<&str> {
        find_earlier(&self.environments, name)
    }
}

fn find_earlier<'g>(environments: &'g Groups, name: &str) -> BTreeSet<&'g str> {
    let (mut found, mut open) = (BTreeSet::new(), Vec::from_iter(environments.get(name)));
    while let Some(group) = open.pop() {
        let new = group.after.iter().filter(|earlier| found.insert(earlier.as_str()));
        open.extend(new.filter_map(|earlier| environments.get(earlier)));
    }
    found
}

/// Returns an error for each call of `after` that gives no valid order.
pub(super) fn check_order(environments: &Groups, systems: &Groups) -> Vec<Problem> {
    let mut problems = Vec::new();
    for system in systems.values().filter(|system| !system.after.is_empty()) {
        let message = format!(
            "invalid `.after(…)` on the system `{}`: only environments have an order",
            system.name
        );
        problems.push(Problem::new(Code::InvalidValue, message).at("declared", system.at.clone()));
    }

    for AttributeGroup { name, at, after, .. } in environments.values() {
        for earlier in after.iter().filter(|earlier| !environments.contains_key(*earlier)) {
            let known = environments.keys().map(String::as_str);
            let problem = Problem::new(Code::UnknownName, format!("unknown environment `{earlier}`"));
            let hint = nearest(earlier, known, "declare it with `.environment(attributes_of(…))`");
            problems.push(problem.at("used", at.clone()).hint(hint));
        }
        if find_earlier(environments, name).contains(name.as_str()) {
            let problem = Problem::new(Code::Cycle, format!("environment `{name}` comes after itself"));
            problems.push(problem.at("declared", at.clone()).hint("remove one `.after(…)`"));
        }
    }
    problems
}
