//! Finds the units that systemd connects, so that a run does not start them at the same time.

use super::bus_message::Value;
use super::systemd::{Systemd, UNIT_INTERFACE, check_name};
use super::unit_details::into_texts;
use crate::collect::CollectTree as _;
use crate::model::SystemError;
use std::collections::BTreeSet;

/// Limit on the units to which a restart spreads. A unit that exceeds it starts alone.
const MAX_FOLLOWERS: usize = 32;

/// The connections of one unit.
struct Relations {
    /// The unit's own name and its aliases.
    names: BTreeSet<String>,
    after: BTreeSet<String>,
    before: BTreeSet<String>,
    /// The units that its start or restart affects.
    affected: BTreeSet<String>,
    /// True if a restart may reload systemd for a socket, or affects many units.
    must_be_alone: bool,
}

impl Relations {
    fn involves(&self, other: &Self) -> bool {
        let shares = |a: &BTreeSet<String>, b| !a.is_disjoint(b);
        self.must_be_alone
            || [&self.names, &self.after, &self.before, &self.affected].into_iter().any(|own| shares(own, &other.names))
            // A target such as `network.target` can stand between the units.
            || shares(&self.before, &other.after)
    }
}

impl Systemd {
    /// Returns the pairs of indices of the units that must keep their order.
    pub(super) fn related_units(&self, units: &[String]) -> Result<Vec<(usize, usize)>, SystemError> {
        let all = units
            .iter()
            .map(|unit| self.relations(unit))
            .collect::<Result<Vec<_>, _>>()?;
        let pairs = (0..all.len()).flat_map(|later| (0..later).map(move |earlier| (earlier, later)));
        Ok(pairs
            .filter(|&(a, b)| all[a].involves(&all[b]) || all[b].involves(&all[a]))
            .collect())
    }

    fn relations(&self, unit: &str) -> Result<Relations, SystemError> {
        check_name(unit)?;
        let [names, after, mut before, triggers] =
            self.unit_lists(unit, ["Names", "After", "Before", "TriggeredBy"])?;
        let started = self.unit_lists(unit, ["Requires", "Requisite", "Wants", "BindsTo", "Conflicts"])?;
        let (mut followers, mut unvisited) = (BTreeSet::new(), vec![unit.to_owned()]);
        while let Some(leader) = unvisited.pop().filter(|_| followers.len() <= MAX_FOLLOWERS) {
            let lists = self.unit_lists(&leader, ["RequiredBy", "BoundBy", "ConsistsOf", "PropagatesReloadTo"])?;
            unvisited.extend(
                lists
                    .into_iter()
                    .flatten()
                    .filter(|follower| followers.insert(follower.clone())),
            );
        }
        // Follow targets, as from `network-pre.target` to `network.target`. All units come before the shutdown.
        let is_passed = |name: &&String| {
            name.rsplit('.').next() == Some("target")
                && !["shutdown.target", "multi-user.target"].contains(&name.as_str())
        };
        let mut targets: Vec<String> = before.iter().filter(is_passed).cloned().collect();
        while let Some(target) = targets.pop() {
            let [later] = self.unit_lists(&target, ["Before"])?;
            targets.extend(
                later
                    .iter()
                    .filter(is_passed)
                    .filter(|name| !before.contains(*name))
                    .cloned(),
            );
            before.extend(later);
        }
        let is_socket = |name: &String| name.rsplit('.').next() == Some("socket");
        Ok(Relations {
            must_be_alone: followers.len() > MAX_FOLLOWERS || names.iter().chain(&triggers).any(is_socket),
            affected: started.into_iter().flatten().chain(followers).collect_tree(),
            names,
            after,
            before,
        })
    }

    fn unit_lists<const N: usize>(&self, unit: &str, names: [&str; N]) -> Result<[BTreeSet<String>; N], SystemError> {
        let values: [Value; N] = self.optional_properties(unit, names.map(|name| (UNIT_INTERFACE, name)))?;
        Ok(values.map(|value| into_texts(value).into_iter().collect_tree()))
    }
}
