//! Selects the next batch of a rolling update from the states of its hosts.

use super::Outbox;
use super::rules::{Limits, Rank, Room, depth, group_key, precedes};
use super::turns::RollingUpdateOptions;
use crate::collect::CollectTree as _;
use crate::model::run::exchange::CoordinatorMessage;
use crate::model::run::turns::{Health, RoleProgress, RoleStatus, TurnReply, TurnStatus};
use crate::model::run::updates::{DrainTarget, HostUpdates, RoleUpdate};
use crate::model::short_role_name;
use crate::words::{HostName, fold_names};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// State of all rolling updates in a run. Hosts and groups are identified by their indices in `hosts` and `groups`.
#[derive(Debug, Clone, Default)]
pub(super) struct UpdateState {
    pub(super) hosts: Vec<UpdateHost>,
    pub(super) groups: Vec<UpdateGroup>,
    pub(super) indices: BTreeMap<HostName, usize>,
    pub(super) options: RollingUpdateOptions,
}

#[derive(Debug, Clone)]
pub(super) struct UpdateHost {
    pub(super) name: HostName,
    pub(super) is_selected: bool,
    /// True if the host has reported its status and its run has not ended yet.
    pub(super) is_present: bool,
    /// Reason why the host is not present, such as "unreachable". Shown in messages while `is_present` is false.
    pub(super) absence: &'static str,
    pub(super) status: TurnStatus,
    pub(super) roles: Vec<HostRole>,
    /// Roles on other hosts that this host drains (takes out of service) while they are being updated.
    pub(super) drains: BTreeSet<Member>,
}

#[derive(Debug, Clone)]
pub(super) struct HostRole {
    pub(super) group: usize,
    pub(super) target: DrainTarget,
    pub(super) drainers: BTreeSet<usize>,
    /// Hosts in `drainers` that use a separate drain resource for this host. Only such a drain proves that this host is
    /// out of service. A drain resource that several hosts share, such as a muted alert, may be active for one of the
    /// others.
    exclusive_drainers: BTreeSet<usize>,
    /// True if this host has received a turn (permission to change) for the role during this run.
    pub(super) had_turn: bool,
    /// Description of what a turn does besides its changes.
    pub(super) effect: Option<String>,
}

/// A member of an update group: one role on one host, identified by indices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Member {
    pub(super) host: usize,
    pub(super) role: usize,
}

/// The hosts that take part in one rolling update of a role. They share one limit on how many may be unavailable.
#[derive(Debug, Clone, Default)]
pub(super) struct UpdateGroup {
    pub(super) name: String,
    pub(super) members: Vec<Member>,
    key: String,
    depth: usize,
    limits: Limits,
    pub(super) predecessors: BTreeSet<usize>,
    /// Groups that share a host with this group, or whose hosts drain this group's hosts or are drained by them. Two
    /// neighbors are never updated in the same batch, unless one host requests both updates together.
    neighbors: BTreeSet<usize>,
    pub(super) started_batches: usize,
    pub(super) successful_batches: usize,
    pub(super) is_pause_due: bool,
    /// The longest time in which a member may become healthy.
    pub(super) timeout: Duration,
    /// The reason why work on the leader has failed.
    pub(super) leader_failure: Option<String>,
}

impl UpdateGroup {
    /// Returns how many hosts may be unavailable after the given number of successful `batches`.
    pub(super) fn max_unavailable(&self, batches: usize) -> usize {
        self.limits.after(batches, self.members.len())
    }
}

/// An exception to the usual update order. The scheduler makes an exception only if no host could continue otherwise.
/// Each variant also permits the exceptions listed before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OrderException {
    None,
    /// The leader may be updated before its followers, because the followers may be waiting for values from the leader.
    EarlyLeader,
    /// A host may start its turn although values from other hosts are still missing. The host needs another turn later.
    PartialTurn,
}

/// The numbers that determine how many members of a group fit into the next batch.
#[derive(Debug)]
struct BatchCapacity {
    room: Room,
    /// Number of healthy members that can go down without breaking the quorum.
    spare: usize,
    has_pending_followers: bool,
    has_pending_members: bool,
    /// Ranks of the members in the batch, which are all equal.
    taken: Vec<Rank>,
}

impl BatchCapacity {
    fn has_room_for(&self, rank: Rank, relaxation: OrderException) -> bool {
        let keeps_quorum = self.taken.len() < self.spare;
        let may_lead = !self.has_pending_followers || relaxation >= OrderException::EarlyLeader;
        self.taken.first().is_none_or(|first| *first == rank)
            && self.room.admits(rank, self.taken.len())
            && match rank {
                Rank::Down | Rank::Unhealthy => true,
                Rank::Leader => keeps_quorum && may_lead && self.taken.is_empty(),
                Rank::New => !self.has_pending_members || relaxation >= OrderException::PartialTurn,
                _ => keeps_quorum,
            }
    }
}

impl UpdateState {
    /// Creates the state, and assigns each role of each host to an update group. No host is selected or present yet.
    pub(super) fn new(hosts: &[(&HostName, &HostUpdates)], options: RollingUpdateOptions) -> Self {
        let mut state = Self {
            options,
            ..Self::default()
        };
        // `add_host` fills `first_updates` with one entry per group: the `RoleUpdate` of the group's first member.
        let mut first_updates: Vec<&RoleUpdate> = Vec::new();
        for (name, updates) in hosts {
            state.add_host(name, updates, &mut first_updates);
        }
        for (group, later) in state.groups.iter_mut().zip(&first_updates) {
            group.predecessors = (0..first_updates.len())
                .filter(|index| precedes(first_updates[*index], later))
                .collect_tree();
        }
        for (host, (_, updates)) in hosts.iter().enumerate() {
            state.record_drains_and_neighbors(host, updates);
        }
        state
    }

    fn add_host<'u>(&mut self, name: &HostName, updates: &'u HostUpdates, first_updates: &mut Vec<&'u RoleUpdate>) {
        let (host, mut roles) = (self.hosts.len(), Vec::new());
        for (role, update) in updates.roles.iter().enumerate() {
            let key = group_key(update);
            let index = self
                .groups
                .iter()
                .position(|group| group.key == key)
                .unwrap_or(first_updates.len());
            if index == first_updates.len() {
                first_updates.push(update);
                let name = short_role_name(&update.role).to_owned();
                self.groups.push(UpdateGroup {
                    name,
                    key,
                    depth: depth(update),
                    ..UpdateGroup::default()
                });
            }
            let group = &mut self.groups[index];
            group.members.push(Member { host, role });
            group.limits.add(&update.rules.limits);
            group.timeout = group.timeout.max(update.rules.timeout.0);
            roles.push(HostRole {
                group: index,
                target: DrainTarget {
                    host: name.clone(),
                    role: update.role.clone(),
                },
                drainers: BTreeSet::new(),
                exclusive_drainers: BTreeSet::new(),
                had_turn: false,
                effect: update.rules.effect.clone(),
            });
        }
        self.indices.insert(name.clone(), host);
        self.hosts.push(UpdateHost {
            name: name.clone(),
            is_selected: false,
            is_present: false,
            absence: "not part of the run",
            status: TurnStatus {
                roles: vec![RoleStatus::default(); roles.len()],
                ..TurnStatus::default()
            },
            roles,
            drains: BTreeSet::new(),
        });
    }

    /// Records which members `host` drains. Also updates `UpdateGroup::neighbors`: each group of the host becomes a
    /// neighbor of the host's other groups and of the groups that it drains.
    fn record_drains_and_neighbors(&mut self, host: usize, updates: &HostUpdates) {
        let mut targets = BTreeMap::<_, BTreeSet<_>>::new();
        for rule in &updates.drains {
            targets.entry(&rule.normal.id).or_default().insert(&rule.target.host);
        }
        for rule in &updates.drains {
            let Some(&target) = self.indices.get(&rule.target.host) else {
                continue;
            };
            if let Some(role) = self.hosts[target]
                .roles
                .iter()
                .position(|role| role.target == rule.target)
            {
                self.hosts[target].roles[role].drainers.insert(host);
                if targets[&rule.normal.id].len() == 1 {
                    self.hosts[target].roles[role].exclusive_drainers.insert(host);
                }
                self.hosts[host].drains.insert(Member { host: target, role });
            }
        }
        for other in self.related_groups(host) {
            for role in &self.hosts[host].roles {
                self.groups[role.group].neighbors.insert(other);
                self.groups[other].neighbors.insert(role.group);
            }
        }
    }

    /// Returns the groups that a host belongs to, and the groups of the members that the host drains.
    fn related_groups(&self, host: usize) -> BTreeSet<usize> {
        let drained = self.hosts[host].drains.iter().map(|member| self.role(*member));
        self.hosts[host]
            .roles
            .iter()
            .chain(drained)
            .map(|role| role.group)
            .collect_tree()
    }

    /// Returns the hosts that must take part in the run. Starts with the selected hosts, and finds the groups that they
    /// belong to or drain. Adds all members of those groups, and the hosts that drain these members.
    pub(super) fn needed_hosts(&self) -> BTreeSet<usize> {
        let selected = (0..self.hosts.len()).filter(|host| self.hosts[*host].is_selected);
        let groups: BTreeSet<usize> = selected
            .clone()
            .flat_map(|host| self.related_groups(host))
            .collect_tree();
        let members = groups.iter().flat_map(|group| &self.groups[*group].members);
        let others = members.flat_map(|member| self.role(*member).drainers.iter().chain([&member.host]));
        selected.chain(others.copied()).collect_tree()
    }

    /// Returns the indices of all groups, sorted so that each group comes after its predecessors.
    pub(super) fn groups_in_order(&self) -> Vec<usize> {
        let mut groups: Vec<usize> = (0..self.groups.len()).collect();
        // `predecessors` includes indirect predecessors, so a group always has a longer list than any of its
        // predecessors. Sorting by the length of the list therefore gives a valid order.
        groups.sort_by_key(|group| self.groups[*group].predecessors.len());
        groups
    }

    pub(super) fn role(&self, member: Member) -> &HostRole {
        &self.hosts[member.host].roles[member.role]
    }

    pub(super) fn status(&self, member: Member) -> RoleStatus {
        self.hosts[member.host].status.roles[member.role]
    }

    /// Returns the roles for which `host` requests a turn, as group members.
    pub(super) fn requested_members(&self, host: usize) -> impl Iterator<Item = Member> {
        self.hosts[host]
            .status
            .requested
            .iter()
            .map(move |&role| Member { host, role })
    }

    pub(super) fn requested_groups(&self, host: usize) -> BTreeSet<usize> {
        self.requested_members(host)
            .map(|member| self.role(member).group)
            .collect_tree()
    }

    pub(super) fn hosts_requesting_turns(&self) -> impl Iterator<Item = usize> {
        (0..self.hosts.len())
            .filter(|host| self.hosts[*host].is_present && self.requested_members(*host).next().is_some())
    }

    pub(super) fn polling_hosts(&self) -> impl Iterator<Item = usize> {
        (0..self.hosts.len()).filter(|host| self.hosts[*host].is_present && self.hosts[*host].status.is_polling)
    }

    pub(super) fn send(&self, host: usize, reply: TurnReply, outbox: &mut Outbox) {
        let host = &self.hosts[host];
        if host.is_present {
            outbox
                .messages
                .push((host.name.clone(), CoordinatorMessage::Turn(reply)));
        }
    }

    pub(super) fn is_drained(&self, member: Member) -> bool {
        self.is_drained_by(member, &self.role(member).drainers)
    }

    fn is_drained_by(&self, member: Member, drainers: &BTreeSet<usize>) -> bool {
        let target = &self.role(member).target;
        drainers
            .iter()
            .any(|host| self.hosts[*host].status.drains.contains(target))
    }

    pub(super) fn is_pending(&self, member: Member) -> bool {
        let host = &self.hosts[member.host];
        host.is_present
            && (self.status(member).progress == RoleProgress::Pending || host.status.requested.contains(&member.role))
    }

    pub(super) fn is_healthy(&self, member: Member) -> bool {
        self.hosts[member.host].is_present && self.status(member).health == Health::Healthy
    }

    /// Returns whether a member failed in this run. A member that has received its turn also counts as failed if it is
    /// now unhealthy, stopped or disconnected.
    pub(super) fn has_failed(&self, member: Member) -> bool {
        let status = self.status(member);
        let is_down =
            !self.hosts[member.host].is_present || matches!(status.health, Health::Unhealthy | Health::Stopped);
        status.progress == RoleProgress::Failed || (self.role(member).had_turn && is_down)
    }

    pub(super) fn rank(&self, member: Member) -> Rank {
        let status = self.status(member);
        let is_drained = self.is_drained_by(member, &self.role(member).exclusive_drainers);
        // A run checks all members before it selects a batch. A forecast takes the unchecked ones to be healthy.
        let health = match status.health {
            Health::Unchecked => Health::Healthy,
            checked => checked,
        };
        match Rank::of(health, status.is_open || is_drained) {
            _ if !self.hosts[member.host].is_present => Rank::Away,
            _ if status.is_new && self.hosts[member.host].status.requested.contains(&member.role) => Rank::New,
            // A drained member is out of service, so it counts as down. But if the group needs a quorum, the member is
            // not down, because it still counts toward the quorum.
            _ if is_drained && !self.groups[self.role(member).group].limits.need_quorum() => Rank::Down,
            Rank::Healthy if status.is_leader => Rank::Leader,
            rank => rank,
        }
    }

    fn capacity(&self, group: &UpdateGroup) -> BatchCapacity {
        let members = group.members.iter().copied();
        // A host that is new to the role may stay unhealthy until an update adds it to the existing members'
        // configuration. Do not count such a host as unavailable, or it could block that update.
        let installed: Vec<Member> = members.clone().filter(|member| !self.status(*member).is_new).collect();
        let mut room = Room::new(
            group.max_unavailable(group.successful_batches),
            self.options.allowed_down,
        );
        for &member in &installed {
            room.count(self.rank(member), self.is_pending(member));
        }
        let serving = members
            .filter(|member| (Rank::Interrupted..Rank::New).contains(&self.rank(*member)))
            .count();
        BatchCapacity {
            room,
            spare: match group.limits.need_quorum() && group.members.len() > 2 && installed.len() > 1 {
                true => serving.saturating_sub(installed.len() / 2 + 1),
                false => usize::MAX,
            },
            has_pending_followers: installed
                .iter()
                .any(|member| self.is_pending(*member) && !self.status(*member).is_leader),
            has_pending_members: installed.iter().any(|member| self.is_pending(*member)),
            taken: Vec::new(),
        }
    }

    /// Returns the hosts that request a turn and whose preceding updates are done. If there are none, an earlier
    /// update waits for a value from a later one, or hosts with several roles wait for each other. Then returns the
    /// hosts up to the earliest role that can start.
    pub(super) fn batch_candidates(&self) -> Vec<usize> {
        let is_pending = |group: &UpdateGroup| group.members.iter().any(|member| self.is_pending(*member));
        let pending: Vec<bool> = self.groups.iter().map(is_pending).collect();
        let (due, mut early): (Vec<usize>, Vec<usize>) = self.hosts_requesting_turns().partition(|host| {
            let own = self.requested_groups(*host);
            let mut earlier = own
                .iter()
                .flat_map(|group| self.groups[*group].predecessors.difference(&own));
            !earlier.any(|group| pending[*group])
        });
        // A host that polls may still finish the earlier update.
        if !due.is_empty() || self.polling_hosts().next().is_some() {
            return due;
        }
        let earliest = |host: &usize| {
            self.requested_groups(*host)
                .iter()
                .map(|group| self.groups[*group].depth)
                .min()
        };
        let can_start = |host: &&usize| {
            !self.hosts[**host].status.is_partial
                && !self
                    .requested_members(**host)
                    .any(|member| self.status(member).is_leader)
        };
        let least = early.iter().filter(can_start).map(earliest).min();
        early.retain(|host| least.is_none_or(|least| earliest(host) <= least));
        early
    }

    /// Returns the hosts that only need to finish an interrupted turn, or to start, in the groups of `candidates`. Such
    /// a host may wait for a preceding update. A candidate that updates both roles in one turn would then wait for it
    /// forever, because it counts as unavailable or is missing from the quorum.
    pub(super) fn blocking_peers(&self, candidates: &[usize]) -> Vec<usize> {
        let groups: BTreeSet<usize> = candidates
            .iter()
            .flat_map(|host| self.requested_groups(*host))
            .collect_tree();
        let is_blocking = |member| {
            let status = self.status(member);
            (status.is_open || status.is_new) && groups.contains(&self.role(member).group)
        };
        self.hosts_requesting_turns()
            .filter(|host| self.requested_members(*host).all(is_blocking))
            .collect()
    }

    /// Returns the candidates that may start their turns together. The result is empty if too many hosts are
    /// unavailable.
    pub(super) fn next_batch(&self, mut candidates: Vec<usize>) -> Vec<usize> {
        candidates.sort_by_cached_key(|host| {
            let ranks = self.requested_members(*host).map(|member| self.rank(member));
            // In a turn for several roles, the leaders may be different hosts. The leader of a role that is known to
            // change goes last.
            let led = self.requested_members(*host).map(|member| self.status(member));
            let leadership = led
                .filter(|status| status.is_leader)
                .map(|status| status.has_own_change)
                .max();
            let urgency = ranks.fold(Rank::Healthy, Rank::min);
            // A host with `drains`, such as a load balancer, takes other hosts out of service for their updates. If
            // such a host is down, update it first, because it cannot drain any host until it is back.
            let blocks_drains = urgency == Rank::Down && !self.hosts[*host].drains.is_empty();
            (
                urgency,
                !blocks_drains,
                self.requested_groups(*host).pop_first(),
                leadership,
            )
        });
        [
            OrderException::None,
            OrderException::EarlyLeader,
            OrderException::PartialTurn,
        ]
        .into_iter()
        // A host that polls may still ask for its turn, and so make an exception needless.
        .filter(|relaxation| *relaxation == OrderException::None || !self.has_polling_member(&candidates))
        .map(|relaxation| self.fill_batch(&candidates, relaxation))
        .find(|batch| !batch.is_empty())
        .unwrap_or_default()
    }

    /// Returns whether the next batch must wait for a host that polls. New hosts do not affect the order of the candidates.
    fn has_polling_member(&self, candidates: &[usize]) -> bool {
        let is_partial = candidates.iter().any(|host| self.hosts[*host].status.is_partial);
        let mut pollers = self.polling_hosts().map(|host| &self.hosts[host].status);
        pollers.any(|status| is_partial || status.roles.iter().any(|role| !role.is_new))
    }

    fn fill_batch(&self, candidates: &[usize], relaxation: OrderException) -> Vec<usize> {
        let mut capacities: Vec<BatchCapacity> = self.groups.iter().map(|group| self.capacity(group)).collect();
        let mut batch = Vec::new();
        for &host in candidates {
            let own = self.requested_groups(host);
            let fits = |member| {
                let group = self.role(member).group;
                let mut neighbors = self.groups[group].neighbors.difference(&own);
                neighbors.all(|other| capacities[*other].taken.is_empty())
                    && capacities[group].has_room_for(self.rank(member), relaxation)
            };
            let is_ready = !self.hosts[host].status.is_partial || relaxation == OrderException::PartialTurn;
            if is_ready && self.requested_members(host).all(fits) {
                for member in self.requested_members(host) {
                    capacities[self.role(member).group].taken.push(self.rank(member));
                }
                batch.push(host);
            }
        }
        batch
    }

    /// Returns why the update of `group` must stop, or `None` if it may continue. The update stops if too many hosts
    /// have failed or a preceding update is incomplete. The limit on unavailable hosts is checked by `next_batch`
    /// instead.
    pub(super) fn stop_reason(&self, group: &UpdateGroup) -> Option<String> {
        let failure = |group: &UpdateGroup| {
            let failed = self.matching_host_names(group, |member| self.has_failed(member));
            (failed.len() > self.options.max_failures)
                .then(|| format!("the update of {} failed on {}", group.name, fold_names(failed)))
                .or_else(|| group.leader_failure.clone())
        };
        let gap = |group: &UpdateGroup| {
            let excluded = self.matching_host_names(group, |member| {
                let host = &self.hosts[member.host];
                self.status(member).progress == RoleProgress::Skipped || (host.is_selected && !host.is_present)
            });
            (!excluded.is_empty()).then(|| {
                let (name, hosts) = (&group.name, fold_names(excluded));
                format!(
                    "the update of {name} is incomplete on {hosts}; complete it, or omit these hosts with `--limit`"
                )
            })
        };
        let mut earlier = group.predecessors.iter().map(|group| &self.groups[*group]);
        earlier
            .clone()
            .chain([group])
            .find_map(failure)
            .or_else(|| earlier.find_map(gap))
    }

    /// Returns an error message that explains why `host` cannot join any batch. The message names the unavailable hosts
    /// that block the update.
    pub(super) fn describe_blocked_turn(&self, host: usize) -> String {
        let describe = |member: Member| {
            let group = &self.groups[self.role(member).group];
            let capacity = self.capacity(group);
            if capacity.has_room_for(self.rank(member), OrderException::PartialTurn) {
                return None;
            }
            let (name, down) = (&group.name, self.describe_unavailable_hosts(group));
            Some(match capacity.spare {
                0 if down.is_empty() => format!("{name} would lose its quorum; start its new members first"),
                0 => format!("{name} would lose its quorum ({down}); repair these hosts first"),
                _ => format!(
                    "{name} has reached its limit of {} unavailable ({down}); repair these hosts, or use `--allow-down`",
                    capacity.room.limit
                ),
            })
        };
        self.requested_members(host).find_map(describe).unwrap_or_default()
    }

    fn describe_unavailable_hosts(&self, group: &UpdateGroup) -> String {
        let mut causes = BTreeMap::<&str, Vec<&HostName>>::new();
        for &member in group
            .members
            .iter()
            .filter(|member| self.rank(**member) < Rank::Healthy)
        {
            let (host, status) = (&self.hosts[member.host], self.status(member));
            let cause = match status.health {
                _ if !host.is_present => host.absence,
                _ if status.is_open => "unfinished update",
                Health::Unhealthy | Health::Stopped => "unhealthy",
                Health::Unchecked | Health::Healthy => "drained",
            };
            causes.entry(cause).or_default().push(&host.name);
        }
        let parts = causes
            .into_iter()
            .map(|(cause, hosts)| format!("{}: {cause}", fold_names(hosts)));
        parts.collect::<Vec<_>>().join("; ")
    }

    pub(super) fn matching_host_names(
        &self,
        group: &UpdateGroup,
        is_included: impl Fn(Member) -> bool,
    ) -> Vec<&HostName> {
        let members = group.members.iter().filter(|member| is_included(**member));
        members.map(|member| &self.hosts[member.host].name).collect()
    }
}
