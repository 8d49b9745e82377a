//! Answers the messages of a run, as the coordinator of a single host.

use super::watchdog::note_progress;
use crate::model::run::exchange::{CoordinatorMessage, HostMessage};
use crate::model::run::turns::{DenialReason, Health, RoleProgress, TurnReply, TurnStatus};
use std::collections::BTreeSet;
use std::time::Duration;

/// The decisions for one run. It never sends `Drain`, so a balancer keeps the drains that `apply` has left open.
#[derive(Debug, Default)]
pub(super) struct SoloCoordinator {
    /// Roles whose turns only `apply` may grant.
    controlled: BTreeSet<usize>,
    has_turn: bool,
    status: Option<TurnStatus>,
    pub(super) denied: BTreeSet<usize>,
    pub(super) wants_reboot: bool,
}

impl SoloCoordinator {
    pub(super) fn new(controlled: BTreeSet<usize>, has_turn: bool) -> Self {
        Self {
            controlled,
            has_turn,
            ..Self::default()
        }
    }

    pub(super) fn has_denied_own_turn(&self) -> bool {
        !self.denied.is_empty() && self.denied.is_disjoint(&self.controlled)
    }

    pub(super) fn answer(
        &mut self,
        message: HostMessage,
        reach_store: &dyn Fn() -> Result<(), String>,
    ) -> Option<CoordinatorMessage> {
        note_progress(Duration::ZERO);
        match message {
            HostMessage::Value { .. } | HostMessage::Awaits(_) | HostMessage::Trace(_) => {}
            HostMessage::Turn(status) => self.status = Some(status),
            // The saved progress may hold secrets. The run after the boot starts from the journal instead.
            HostMessage::Suspended(_) => self.wants_reboot = true,
            HostMessage::Yield => return Some(CoordinatorMessage::Resume),
            HostMessage::Detach => return Some(CoordinatorMessage::Detached),
            HostMessage::TestConnection => return Some(CoordinatorMessage::ConnectionTested(reach_store())),
            HostMessage::Waiting { .. } => {
                return Some(match self.status.take() {
                    Some(status) => CoordinatorMessage::Turn(self.decide(&status)),
                    None => CoordinatorMessage::Deadlock("this host".to_owned()),
                });
            }
        }
        None
    }

    fn decide(&mut self, status: &TurnStatus) -> TurnReply {
        let TurnStatus { roles, requested, .. } = status;
        let is_own = |role: usize| !self.controlled.contains(&role);
        let is_unchecked = |role: usize| roles[role].health == Health::Unchecked;
        if requested.is_empty() {
            // A first installation has no turn, but needs the same time to become healthy before the report.
            let is_installed = |role: usize| roles[role].is_new && roles[role].progress == RoleProgress::Done;
            let starting = (0..roles.len()).find(|&role| is_installed(role) && is_own(role) && is_unchecked(role));
            return starting.map_or(TurnReply::Finish, |role| TurnReply::Check { role, retries: true });
        }
        if let Some(role) = requested
            .iter()
            .copied()
            .find(|&role| !self.has_turn && is_unchecked(role))
        {
            return TurnReply::Check { role, retries: false };
        }
        // A turn of a role that already counts as unavailable cannot exceed the limit.
        let is_down = |role: usize| roles[role].is_open || roles[role].is_new || roles[role].health == Health::Stopped;
        let has_failed_turn = roles
            .iter()
            .any(|role| role.is_open && role.progress == RoleProgress::Failed);
        if !has_failed_turn
            && requested
                .iter()
                .all(|&role| is_own(role) && (self.has_turn || is_down(role)))
        {
            return TurnReply::Grant(vec![1; requested.len()]);
        }
        self.denied.extend(requested);
        TurnReply::Deny(DenialReason::Paused)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::run::turns::RoleStatus;

    fn decide(has_turn: bool, controlled: &[usize], health: Health, is_open: bool) -> TurnReply {
        let roles = vec![RoleStatus {
            is_open,
            health,
            ..RoleStatus::default()
        }];
        let status = TurnStatus {
            roles,
            requested: vec![0],
            ..TurnStatus::default()
        };
        SoloCoordinator::new(controlled.iter().copied().collect(), has_turn).decide(&status)
    }

    #[test]
    fn uncounted_turn_needs_a_role_that_is_down() {
        let (granted, denied) = (TurnReply::Grant(vec![1]), TurnReply::Deny(DenialReason::Paused));
        assert_eq!(decide(true, &[], Health::Unchecked, false), granted);
        assert_eq!(
            decide(false, &[], Health::Unchecked, false),
            TurnReply::Check {
                role: 0,
                retries: false
            }
        );
        assert_eq!(decide(false, &[], Health::Healthy, false), denied);
        assert_eq!(decide(false, &[], Health::Unhealthy, false), denied);
        assert_eq!(decide(false, &[], Health::Stopped, false), granted);
        assert_eq!(decide(false, &[], Health::Healthy, true), granted);
    }

    #[test]
    fn controlled_role_gets_no_turn() {
        assert_eq!(
            decide(true, &[0], Health::Stopped, true),
            TurnReply::Deny(DenialReason::Paused)
        );
    }
}
