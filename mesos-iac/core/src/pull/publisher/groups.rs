//! The sets of hosts that share a limit, or that must change before others.

use crate::coordinator::rules::{Limits, depth, group_key, precedes};
use crate::mirror::MirrorPackages;
use crate::model::Catalog;
use crate::model::run::updates::RoleUpdate;
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// The hosts of one rolling update or one environment, or one server.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Group {
    /// Identity of the group in the manifest.
    pub(super) key: String,
    /// Qualified name of the role.
    pub(super) role: String,
    pub(super) limits: Limits,
    /// Groups that go first, including indirect ones.
    pub(super) after: Vec<usize>,
    pub(super) depth: usize,
    pub(super) pause: Duration,
    pub(super) timeout: Duration,
    pub(super) new_hosts_go_last: bool,
}

/// The groups of a host, by index.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Membership {
    /// Groups of its rolling updates in their order, and then its groups as a server and as part of an environment.
    pub(super) groups: Vec<usize>,
    /// Groups in which a new bundle may take a turn. Drift can cause one even if the role has not changed.
    pub(super) turns: Vec<usize>,
    /// Servers from which it downloads.
    pub(super) mirrors: Vec<usize>,
    /// Earlier environments. Their hosts go first if they can.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) follows: Vec<usize>,
    /// Servers that must have the release first, because a secret changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) needs: Vec<usize>,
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

/// The groups and pools of a definition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Topology {
    pub(super) groups: Vec<Group>,
    /// The hosts and pools that belong to a group or depend on one, including hosts that do not pull.
    pub(super) memberships: BTreeMap<HostName, Membership>,
    /// The limit of each pool.
    pub(super) pools: BTreeMap<HostName, u32>,
}

impl Topology {
    /// Adds a group of hosts that others may wait for, and returns its index.
    pub(super) fn add_group(&mut self, label: String, first: &[&HostName]) -> usize {
        let group = self.groups.len();
        self.groups.push(Group {
            role: label,
            ..Group::default()
        });

        for &name in first {
            self.memberships.entry(name.clone()).or_default().groups.push(group);
        }
        group
    }

    pub(super) fn is_valid(&self) -> bool {
        let lists = self
            .memberships
            .values()
            .flat_map(|own| [&own.groups, &own.turns, &own.mirrors, &own.follows, &own.needs]);
        let mut indices = lists.chain(self.groups.iter().map(|group| &group.after)).flatten();
        indices.all(|index| *index < self.groups.len())
    }
}

#[derive(Default)]
pub(super) struct GroupCollector {
    groups: Vec<Group>,
    /// Index and first declaration of each rolling update.
    updates: BTreeMap<String, (usize, RoleUpdate)>,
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
        for update in roles {
            let RoleUpdate { role, rules, .. } = update;
            let known = self.updates.entry(group_key(update)).or_insert_with_key(|key| {
                self.groups.push(Group {
                    key: key.clone(),
                    role: role.clone(),
                    depth: depth(update),
                    ..Group::default()
                });
                (self.groups.len() - 1, update.clone())
            });
            let group = &mut self.groups[known.0];
            group.limits.add(&rules.limits);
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
        for (group, later) in self.updates.values().filter(|(_, later)| !later.after.is_empty()) {
            let earlier = self.updates.values().filter(|(_, earlier)| precedes(earlier, later));
            self.groups[*group].after = earlier.map(|(index, _)| *index).collect();
        }
        self.groups
    }
}
