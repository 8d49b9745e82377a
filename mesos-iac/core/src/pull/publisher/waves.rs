//! Selects the hosts of the next wave, within the rules of `coordinator::rules`.

use super::abridge_names;
use super::groups::Group;
use super::rollout::{Node, Rollout, Status};
use crate::collect::CollectTree as _;
use crate::coordinator::rules::{Rank, Room};
use crate::model::run::turns::{Health, RoleProgress, RoleStatus};
use crate::model::short_role_name;
use crate::pull::format::{Mark, Progress, Report};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

const DEFAULT_WAVES: &[u8] = &[1, 10, 50];

/// The numbers of one group.
#[derive(Debug, Clone, Default)]
struct Tally {
    members: usize,
    room: Room,
    waiting: usize,
    has_waiting_veteran: bool,
    deferred: usize,
    /// Hosts that lack the release, and that no wave can update now.
    lagging: Vec<usize>,
}

/// The state of all groups at one moment.
pub(super) struct Census<'r> {
    rollout: &'r Rollout,
    tallies: Vec<Tally>,
    /// Classes whose canary has succeeded.
    proven: BTreeSet<Mark>,
    allowed_down: usize,
    pub(super) waiting: Vec<usize>,
    /// Numbers of successful batches, including the latest wave.
    pub(super) batches: BTreeMap<String, usize>,
}

impl<'r> Census<'r> {
    pub(super) fn new(rollout: &'r Rollout) -> Self {
        let allowed_down = rollout.checkpoint.rules.allowed_down.unwrap_or(0);
        let empty = Tally {
            room: Room::new(0, allowed_down),
            ..Tally::default()
        };
        let mut census = Self {
            rollout,
            tallies: vec![empty; rollout.groups.len()],
            proven: BTreeSet::new(),
            allowed_down,
            waiting: Vec::new(),
            batches: rollout.checkpoint.batches.clone(),
        };
        for (host, node) in rollout.nodes.iter().enumerate().filter(|(_, node)| !node.has_left) {
            census.count(host, node);
        }
        let mut results = BTreeMap::new();
        for node in rollout.latest_wave() {
            for group in &node.membership.turns {
                *results.entry(*group).or_insert(true) &= rollout.status(node) == Status::Done;
            }
        }
        for (group, is_success) in results {
            *census.batches.entry(rollout.groups[group].key.clone()).or_default() += usize::from(is_success);
        }
        for (tally, group) in census.tallies.iter_mut().zip(&rollout.groups) {
            tally.room.limit = group
                .limits
                .after(census.batches.get(&group.key).copied().unwrap_or(0), tally.members);
        }
        census
    }

    fn count(&mut self, host: usize, node: &Node) {
        let status = self.rollout.status(node);
        let is_waiting = status == Status::Waiting;
        if is_waiting {
            self.waiting.push(host);
        } else if matches!(status, Status::Done | Status::Unchanged) && node.bundle.is_some() && !node.is_held {
            self.proven.insert(node.class);
        }
        for &group in &node.membership.groups {
            let rank = self.rank(node, group);
            let is_lagging = match node.bundle {
                Some(_) => {
                    node.is_held
                        || matches!(
                            status,
                            Status::Absent | Status::OutOfWindow | Status::Deferred | Status::Pushed
                        )
                }
                None => self
                    .role(node, group)
                    .is_none_or(|role| role.progress != RoleProgress::Done),
            };
            let tally = &mut self.tallies[group];
            tally.members += 1;
            tally.waiting += usize::from(is_waiting);
            tally.has_waiting_veteran |= is_waiting && rank < Rank::Unknown;
            tally.deferred += usize::from(matches!(status, Status::Deferred | Status::Working));
            tally.lagging.extend(is_lagging.then_some(host));
            tally
                .room
                .count(rank, is_waiting && node.membership.turns.contains(&group));
        }
    }

    fn role(&self, node: &Node, group: usize) -> Option<RoleStatus> {
        node.report
            .as_ref()?
            .roles
            .get(&self.rollout.groups[group].role)
            .copied()
    }

    fn rank(&self, node: &Node, group: usize) -> Rank {
        let status = self.rollout.status(node);
        // A host that cannot read its row yet still shows the result of an earlier try.
        let has_problem = node.problem().is_some();
        let may_start = status == Status::Working
            || node.catches_up && node.report.as_ref().is_none_or(|report| report.bundle != node.bundle)
            || status == Status::Deferred && !node.is_paused()
            || has_problem && matches!(status, Status::Failed | Status::Pushed);
        match self.role(node, group) {
            _ if may_start || node.is_running() || !self.rollout.answers(node) => Rank::Away,
            Some(role) if role.is_new => Rank::New,
            _ if node.is_paused() => Rank::Away,
            None if has_problem && node.progress() != Some(&Progress::Waiting) => Rank::Unhealthy,
            None => Rank::Unknown,
            Some(role) => Rank::of(role.health, role.is_open),
        }
    }

    fn worst_rank(&self, node: &Node) -> Rank {
        node.membership
            .turns
            .iter()
            .map(|group| self.rank(node, *group))
            .fold(Rank::Healthy, Rank::min)
    }

    /// Returns a group without room for the host. `taken` counts the turns of the wave so far.
    fn full_group(&self, node: &Node, taken: &[usize]) -> Option<usize> {
        node.membership
            .turns
            .iter()
            .copied()
            .find(|&group| !self.tallies[group].room.admits(self.rank(node, group), taken[group]))
    }

    fn lagging_predecessor(&self, node: &Node) -> Option<usize> {
        node.membership
            .predecessors(&self.rollout.groups)
            .find(|group| self.tallies[*group].lagging.len() > self.allowed_down)
            .or_else(|| (node.membership.needs.iter().copied()).find(|group| !self.tallies[*group].lagging.is_empty()))
    }

    /// Returns the waiting hosts that need not let another waiting host go first.
    fn due_hosts(&self) -> Vec<usize> {
        let Rollout { nodes, groups, .. } = self.rollout;
        let is_finished = |group: usize| self.tallies[group].waiting == 0;
        let is_free = |groups: &[usize]| groups.iter().copied().all(is_finished);
        let mut waiting = self.waiting.clone();
        waiting.retain(|host| is_free(&nodes[*host].membership.follows));
        // No host is free if two hosts log in to each other.
        if waiting.iter().any(|host| is_free(&nodes[*host].membership.needs)) {
            waiting.retain(|host| is_free(&nodes[*host].membership.needs));
        }
        let (due, mut early): (Vec<usize>, Vec<usize>) = waiting.into_iter().partition(|host| {
            let node = &nodes[*host];
            let joins_later = |&group: &usize| {
                groups[group].new_hosts_go_last
                    && self.tallies[group].has_waiting_veteran
                    && self.rank(node, group) >= Rank::Unknown
            };
            node.membership.predecessors(groups).all(is_finished) && !node.membership.turns.iter().any(joins_later)
        });
        if !due.is_empty() {
            return due;
        }
        // Hosts with several roles wait for each other. Those with the earliest role go first.
        early.retain(|host| nodes[*host].membership.mirrors.iter().copied().all(is_finished));
        let depth = |host: &usize| {
            nodes[*host]
                .membership
                .groups
                .iter()
                .map(|group| groups[*group].depth)
                .min()
        };
        let least = early.iter().map(depth).min();
        early.retain(|host| Some(depth(host)) == least);
        early
    }

    /// Returns the waiting hosts with an unfinished turn in a group of `due`. Such a host fills the limit, and may
    /// itself wait for an earlier role of the due hosts.
    fn interrupted_peers(&self, due: &[usize]) -> Vec<usize> {
        let nodes = &self.rollout.nodes;
        let groups: BTreeSet<&usize> = due
            .iter()
            .flat_map(|host| &nodes[*host].membership.turns)
            .collect_tree();
        let is_interrupted = |node: &Node| {
            node.membership
                .turns
                .iter()
                .any(|group| groups.contains(group) && self.role(node, *group).is_some_and(|role| role.is_open))
        };
        self.waiting
            .iter()
            .copied()
            .filter(|host| is_interrupted(&nodes[*host]))
            .collect()
    }

    fn wave_size(&self) -> usize {
        let (total, open) = (
            self.rollout.select(|node| node.place > 0).len(),
            self.rollout
                .select(|node| (1..=self.rollout.open).contains(&node.place))
                .len(),
        );
        let shares = self.rollout.checkpoint.rules.waves.as_deref().unwrap_or(DEFAULT_WAVES);
        let end = shares
            .iter()
            .map(|share| (total * usize::from(*share)).div_ceil(100))
            .find(|end| *end > open);
        end.unwrap_or(total).saturating_sub(open)
    }

    /// Returns the wave, and the hosts that probably follow it. `tolerance` is the number of hosts that may still fail.
    pub(super) fn next_wave(&self, tolerance: usize) -> (Vec<usize>, Vec<usize>) {
        let (nodes, mut taken) = (&self.rollout.nodes, vec![0; self.tallies.len()]);
        let mut hosts = self.due_hosts();
        let suspects = hosts.iter().filter(|host| nodes[**host].is_suspect).count();
        let can_start = |host: &usize| {
            self.lagging_predecessor(&nodes[*host]).is_none() && self.full_group(&nodes[*host], &taken).is_none()
        };
        if !hosts.iter().any(can_start) {
            hosts = self.interrupted_peers(&hosts);
        }
        hosts.retain(can_start);
        if hosts.iter().any(|host| nodes[*host].is_suspect) {
            hosts.retain(|host| nodes[*host].is_suspect);
        } else if suspects > tolerance {
            // Only a repair can make room for the failed hosts.
            hosts.retain(|host| self.worst_rank(&nodes[*host]) < Rank::Healthy);
        }
        let urgency = |node: &Node| (!has_failed(node), self.worst_rank(node));
        hosts.sort_by_cached_key(|host| {
            let node = &nodes[*host];
            (urgency(node), self.proven.contains(&node.class), node.place)
        });
        let mut canaries = BTreeSet::new();
        hosts.retain(|host| self.proven.contains(&nodes[*host].class) || canaries.insert(nodes[*host].class));
        // The wave ends at the first host without room. Skipping it would change the index, which all hosts then read.
        let mut length = 0;
        for node in hosts.iter().take(self.wave_size()).map(|host| &nodes[*host]) {
            if self.full_group(node, &taken).is_some() {
                break;
            }
            for &group in &node.membership.turns {
                taken[group] += usize::from(self.rank(node, group).needs_room());
            }
            length += 1;
        }
        let next = hosts.split_off(length);
        (hosts, next)
    }

    /// Returns why no wave can open, and the hosts that cause this.
    pub(super) fn describe_obstacle(&self) -> (String, Vec<usize>) {
        let (rollout, taken) = (self.rollout, vec![0; self.tallies.len()]);
        let role = |group: usize| short_role_name(&rollout.groups[group].role);
        let obstacle = self.due_hosts().into_iter().find_map(|host| {
            let node = &rollout.nodes[host];
            if let Some(group) = self.lagging_predecessor(node) {
                return Some((
                    format!("the update of {} goes first, but is incomplete on", role(group)),
                    self.tallies[group].lagging.clone(),
                ));
            }
            let group = self.full_group(node, &taken)?;
            let down = rollout.select(|peer| {
                !peer.has_left && peer.membership.groups.contains(&group) && self.rank(peer, group) < Rank::Healthy
            });
            Some((
                format!(
                    "{} has reached its limit of {} unavailable with",
                    role(group),
                    self.tallies[group].room.limit
                ),
                down,
            ))
        });
        let (reason, hosts) = obstacle.unwrap_or_else(|| ("no order is possible for".to_owned(), self.waiting.clone()));
        (format!("{reason} {}", abridge_names(&rollout.names(&hosts))), hosts)
    }

    /// Returns the hosts that may catch up without a publisher, even if all of them return at the same moment.
    pub(super) fn latecomers(&self) -> Result<Vec<usize>, String> {
        let (rollout, nodes) = (self.rollout, &self.rollout.nodes);
        let mut sizes = BTreeMap::<Mark, usize>::new();
        for node in nodes.iter().filter(|node| node.place > 0 && !node.has_left) {
            *sizes.entry(node.class).or_default() += 1;
        }
        let needs_no_canary =
            |host: &usize| self.proven.contains(&nodes[*host].class) || sizes[&nodes[*host].class] == 1;
        let (mut hosts, untested): (Vec<usize>, Vec<usize>) = rollout
            .select(|node| rollout.status(node) == Status::Absent)
            .into_iter()
            .partition(needs_no_canary);
        let done = rollout.select(|node| rollout.status(node) == Status::Done);
        if done.is_empty() && !untested.is_empty() {
            return Err(format!(
                "no host can try the release first: {} are silent or paused",
                abridge_names(&rollout.names(&untested))
            ));
        }
        let mut taken: Vec<usize> = self.tallies.iter().map(|tally| tally.deferred).collect();
        hosts.retain(|host| {
            let turns = &nodes[*host].membership.turns;
            let has_room = |&group: &usize| {
                let room = &self.tallies[group].room;
                room.count_worse(Rank::Healthy).max(taken[group] + 1) <= room.limit
            };
            let fits = turns.iter().all(has_room) && self.lagging_predecessor(&nodes[*host]).is_none();
            turns.iter().for_each(|group| taken[*group] += usize::from(fits));
            fits
        });
        hosts.extend(done.into_iter().filter(|host| nodes[*host].place > rollout.open));
        Ok(hosts)
    }
}

fn has_failed(node: &Node) -> bool {
    node.is_suspect || matches!(node.progress(), Some(Progress::Failed(_) | Progress::Reverted(_)))
}

/// Numbers the hosts whose place is not 0 in the expected order, so that a wave rarely changes the index.
pub(super) fn assign_places(nodes: &mut [Node], groups: &[Group]) {
    let (mut members, mut counts) = (vec![0; groups.len()], vec![0; groups.len()]);
    nodes
        .iter()
        .flat_map(|node| &node.membership.groups)
        .for_each(|group| members[*group] += 1);
    let stage = |node: &Node| {
        (
            node.membership.predecessors(groups).count() + node.membership.follows.len() + node.membership.needs.len(),
            !has_failed(node),
        )
    };
    let mut hosts: Vec<usize> = (0..nodes.len()).filter(|host| nodes[*host].place > 0).collect();
    hosts.sort_by_cached_key(|host| stage(&nodes[*host]));
    let (mut classes, mut order) = (BTreeSet::new(), Vec::new());
    for host in hosts {
        // Groups alternate batch by batch, so that a wave can fill all of them.
        let (node, mut batch) = (&nodes[host], 0_usize);
        for &group in &node.membership.turns {
            batch = batch.max(counts[group] / groups[group].limits.after(usize::MAX, members[group]).max(1));
            counts[group] += 1_usize;
        }
        order.push((stage(node), !classes.insert(node.class), batch, host));
    }
    order.sort_unstable();
    for ((.., host), place) in order.into_iter().zip(1..) {
        nodes[host].place = place;
    }
}

/// Returns up to `limit` waves, if all hosts answer as in their last reports and succeed, and a remark on the rest.
pub(super) fn forecast(mut rollout: Rollout, limit: usize) -> (Vec<Vec<HostName>>, Option<String>) {
    let healthy = RoleStatus {
        health: Health::Healthy,
        ..RoleStatus::default()
    };
    for node in rollout.nodes.iter_mut().filter(|node| node.bundle.is_some()) {
        node.report.get_or_insert_default();
    }
    let (mut waves, mut wave) = (
        Vec::new(),
        rollout.select(|node| rollout.status(node) == Status::Working),
    );
    loop {
        for host in wave {
            let node = &mut rollout.nodes[host];
            let roles = node
                .membership
                .groups
                .iter()
                .map(|group| (rollout.groups[*group].role.clone(), healthy))
                .collect_tree();
            node.report = Some(Report {
                bundle: node.bundle,
                progress: Progress::Applied,
                roles,
                ..Report::default()
            });
        }
        let census = Census::new(&rollout);
        let next;
        (wave, next) = census.next_wave(rollout.checkpoint.rules.max_failures.unwrap_or(0));
        match census.waiting.len() {
            0 => return (waves, None),
            _ if wave.is_empty() => {
                return (
                    waves,
                    Some(format!("the rollout would halt: {}", census.describe_obstacle().0)),
                );
            }
            rest if waves.len() == limit => {
                return (
                    waves,
                    Some(format!("hosts in further waves, which are not shown: {rest}")),
                );
            }
            _ => waves.push(rollout.names(&wave)),
        }
        rollout.checkpoint.batches = census.batches;
        rollout.open_places(&wave, &next);
    }
}
