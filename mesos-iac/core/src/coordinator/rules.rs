//! The safety rules of rolling updates. Both schedulers follow them: `batches` for a push, and
//! `pull::publisher::waves` for hosts that pull.

use crate::model::MaxUnavailable;
use crate::model::run::turns::Health;
use crate::model::run::updates::RoleUpdate;
use std::collections::BTreeMap;

/// Returns the identity of the hosts that share a limit. The manifests of releases store this text.
pub(crate) fn group_key(update: &RoleUpdate) -> String {
    format!("{} {:?} {:?}", update.role, update.environment, update.group)
}

/// Returns whether the group of `earlier` must be updated before the group of `later`.
pub(crate) fn precedes(earlier: &RoleUpdate, later: &RoleUpdate) -> bool {
    let environments = earlier.environment.as_ref().zip(later.environment.as_ref());
    later.after.contains(&earlier.role) && environments.is_none_or(|(one, other)| one == other)
}

/// Returns a number that exceeds those of all preceding roles. If hosts with several roles wait for each other, the
/// hosts with the least depth go first.
pub(crate) fn depth(update: &RoleUpdate) -> usize {
    update.after.len()
}

/// The limits of a group on unavailable hosts. Members may declare different limits, so there is one list per
/// declaration, and the strictest applies. Each list holds the limit for the first batch, the second batch, and so on.
#[derive(Debug, Clone, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Limits(Vec<Vec<MaxUnavailable>>);

impl Limits {
    pub(crate) fn add(&mut self, limits: &[MaxUnavailable]) {
        if !self.0.iter().any(|known| known == limits) {
            self.0.push(limits.to_vec());
        }
    }

    /// Returns how many of the `members` may be unavailable after the given number of successful `batches`.
    pub(crate) fn after(&self, batches: usize, members: usize) -> usize {
        let limits = self.0.iter().filter_map(|limits| limits.get(batches).or(limits.last()));
        limits.map(|limit| limit.of(members)).min().unwrap_or(1)
    }

    pub(crate) fn need_quorum(&self) -> bool {
        self.0
            .iter()
            .any(|limits| limits.contains(&MaxUnavailable::OneWithQuorum))
    }
}

/// Availability of a host in one role. Hosts are updated in the order of these variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    /// The host can get no turn: it is unreachable, silent or paused, or may already be in a turn.
    Away,
    /// The role is out of service, so a turn cannot reduce availability.
    Down,
    Unhealthy,
    /// The role is healthy, but has an unfinished update or is still drained.
    Interrupted,
    Healthy,
    Leader,
    /// The host has no bundle that checks the role. It may serve nonetheless, so its turn needs room.
    #[cfg(feature = "controller")]
    Unknown,
    /// The host installs the role for the first time.
    New,
}

impl Rank {
    /// Returns the rank for a health state. `is_open` is true if the host has an unfinished turn.
    pub(crate) const fn of(health: Health, is_open: bool) -> Self {
        match (health, is_open) {
            (Health::Stopped, _) | (Health::Unhealthy, true) => Self::Down,
            (Health::Unhealthy | Health::Unchecked, _) => Self::Unhealthy,
            (Health::Healthy, true) => Self::Interrupted,
            (Health::Healthy, false) => Self::Healthy,
        }
    }

    /// Returns whether a turn can reduce availability.
    pub(crate) const fn needs_room(self) -> bool {
        !matches!(self, Self::Down | Self::New)
    }
}

/// The numbers that determine how many hosts of a group may start a turn.
#[derive(Debug, Clone, Default)]
pub(crate) struct Room {
    pub(crate) limit: usize,
    allowed_down: usize,
    unavailable: BTreeMap<Rank, usize>,
}

impl Room {
    pub(crate) const fn new(limit: usize, allowed_down: usize) -> Self {
        Self {
            limit,
            allowed_down,
            unavailable: BTreeMap::new(),
        }
    }

    /// Counts a member. An unavailable member that no turn will repair counts against all others.
    pub(crate) fn count(&mut self, rank: Rank, awaits_turn: bool) {
        if rank < Rank::Healthy {
            *self
                .unavailable
                .entry(if awaits_turn { rank } else { Rank::Away })
                .or_default() += 1;
        }
    }

    /// Returns the number of members that count against a host of this rank. If unhealthy members counted against each
    /// other, they could fill the limit, and none of them would get its repair.
    pub(crate) fn count_worse(&self, rank: Rank) -> usize {
        let worse: usize = self.unavailable.range(..rank).map(|(_, count)| count).sum();
        worse.saturating_sub(self.allowed_down)
    }

    /// Returns whether a host of this rank may join a batch that already has `taken` turns.
    pub(crate) fn admits(&self, rank: Rank, taken: usize) -> bool {
        rank != Rank::Away && (!rank.needs_room() || self.count_worse(rank) + taken < self.limit)
    }
}
