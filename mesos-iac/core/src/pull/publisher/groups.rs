//! The sets of hosts that share a limit, or that must change before others.

use crate::mirror::MirrorPackages;
use crate::model::run::updates::RoleUpdate;
use crate::model::{Catalog, MaxUnavailable};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The hosts of one rolling update, or one mirror server.
#[derive(Debug, Clone, Default)]
pub(super) struct Group {
    /// Identity of the group in the manifest.
    pub(super) key: String,
    /// Qualified name of the role.
    pub(super) role: String,
    /// Limits by batch, for each different declaration. The strictest applies.
    pub(super) limits: Vec<Vec<MaxUnavailable>>,
    /// Groups that go first, including indirect ones.
    pub(super) after: Vec<usize>,
    pub(super) pause: Duration,
    pub(super) timeout: Duration,
    pub(super) new_hosts_go_last: bool,
}

impl Group {
    pub(super) fn limit(&self, batches: usize, members: usize) -> usize {
        let limits = self
            .limits
            .iter()
            .filter_map(|limits| limits.get(batches).or(limits.last()));
        limits.map(|limit| limit.of(members)).min().unwrap_or(usize::MAX)
    }
}

/// The groups of a host, by index.
#[derive(Debug, Clone, Default)]
pub(super) struct Membership {
    /// Groups of its rolling updates in their order, and then its group as a mirror server.
    pub(super) groups: Vec<usize>,
    /// Groups in which a new bundle may take a turn. Drift can cause one even if the role has not changed.
    pub(super) turns: Vec<usize>,
    /// Servers from which it downloads.
    pub(super) mirrors: Vec<usize>,
}

impl Membership {
    /// Returns the groups that go first. A host updates its own roles together, so it does not wait for these.
    pub(super) fn predecessors<'m>(&'m self, groups: &'m [Group]) -> impl Iterator<Item = usize> + 'm {
        let earlier = self.turns.iter().flat_map(move |group| &groups[*group].after);
        earlier
            .filter(move |group| !self.groups.contains(group))
            .chain(&self.mirrors)
            .copied()
    }
}

#[derive(Default)]
pub(super) struct GroupCollector {
    groups: Vec<Group>,
    /// Index, environment and preceding roles of each rolling update.
    updates: BTreeMap<String, (usize, Option<String>, BTreeSet<String>)>,
    pub(super) servers: BTreeMap<HostName, usize>,
}

impl GroupCollector {
    pub(super) fn add(
        &mut self,
        catalog: &Catalog,
        roles: &[RoleUpdate],
        is_controlled: impl Fn(&str) -> bool,
    ) -> Membership {
        let mut membership = Membership::default();
        for RoleUpdate {
            role,
            environment,
            group,
            after,
            rules,
            ..
        } in roles
        {
            let known = self
                .updates
                .entry(format!("{role} {environment:?} {group:?}"))
                .or_insert_with_key(|key| {
                    self.groups.push(Group {
                        key: key.clone(),
                        role: role.clone(),
                        ..Group::default()
                    });
                    (self.groups.len() - 1, environment.clone(), after.clone())
                });
            let group = &mut self.groups[known.0];
            if !group.limits.contains(&rules.limits) {
                group.limits.push(rules.limits.clone());
            }
            group.pause = group.pause.max(rules.pause.0);
            group.timeout = group.timeout.max(rules.timeout.0);
            group.new_hosts_go_last |= rules.new_hosts_go_last;
            membership.groups.push(known.0);
            if !is_controlled(role) {
                membership.turns.push(known.0);
            }
        }
        for server in catalog
            .all::<MirrorPackages>()
            .filter_map(|(_, packages)| packages.origin.as_ref()?.1.clone())
        {
            membership.mirrors.push(*self.servers.entry(server).or_insert_with(|| {
                self.groups.push(Group {
                    role: "mirror-server".to_owned(),
                    ..Group::default()
                });
                self.groups.len() - 1
            }));
        }
        membership
    }

    pub(super) fn finish(mut self) -> Vec<Group> {
        for (later, environment, after) in self.updates.values().filter(|(_, _, after)| !after.is_empty()) {
            for (earlier, other, _) in self.updates.values() {
                if after.contains(&self.groups[*earlier].role)
                    && (environment.is_none() || other.is_none() || environment == other)
                {
                    self.groups[*later].after.push(*earlier);
                }
            }
        }
        self.groups
    }
}
