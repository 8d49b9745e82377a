use crate::converge::{Event, OrphanOutcome, Outcome, RefreshOutcome};
use crate::fleet::{FleetEvent, HostResult, Traffic};
use crate::plan::{Certainty, Plan, Planned};

/// Totals of a run across all hosts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// Selected hosts.
    pub hosts: usize,
    /// Hosts with changes or planned changes.
    pub hosts_changed: usize,
    /// Hosts on which something failed, or that rejected the run.
    pub hosts_failed: usize,
    /// Hosts on which the run was stopped early, without a failure.
    pub hosts_stopped: usize,
    /// Hosts whose plan predicts no change, but contains resources with an unknown result.
    pub hosts_unknown: usize,
    /// Hosts with corrupt state.
    pub hosts_damaged: usize,
    /// Hosts that were locked by another run.
    pub hosts_locked: usize,
    /// Hosts that were unreachable or lost their connection.
    pub hosts_unreachable: usize,
    /// Resources with changes or planned changes.
    pub changed: usize,
    /// Resources that match the definition.
    pub unchanged: usize,
    /// Changes and refreshes that are needed but not part of the saved plan.
    pub out_of_bounds: usize,
    /// Resources with an unknown state.
    pub unknown: usize,
    /// Failed resources and refreshes.
    pub failed: usize,
    /// Skipped resources.
    pub skipped: usize,
    /// Orphaned resources that were removed from their hosts.
    pub pruned: usize,
    /// Orphaned resources that stay on their hosts, but are no longer managed.
    pub released: usize,
    /// Orphaned resources that are still managed.
    pub orphans: usize,
    /// Completed or planned refreshes.
    pub refreshes: usize,
    /// Pending refreshes.
    pub pending: usize,
    /// Bytes sent to all hosts.
    pub traffic: Traffic,
}

impl Tally {
    /// Adds an event to the totals.
    pub fn count(&mut self, event: &FleetEvent) {
        match event {
            FleetEvent::Host { event, .. } => self.count_host_event(event),
            FleetEvent::HostFinished { result, traffic, .. } => {
                self.hosts += 1;
                self.traffic.program += traffic.program;
                self.traffic.messages += traffic.messages;
                self.count_result(result);
            }
            FleetEvent::HostStarted { .. }
            | FleetEvent::AgentUploaded { .. }
            | FleetEvent::HostWelcomed { .. }
            | FleetEvent::HostReplied { .. }
            | FleetEvent::HostAlive { .. }
            | FleetEvent::HostConfirmed { .. } => {}
        }
    }

    const fn count_host_event(&mut self, event: &Event) {
        match event {
            Event::ResourceFinished { outcome, .. } => match outcome {
                Outcome::NoChange | Outcome::ConditionFalse(_) => self.unchanged += 1,
                Outcome::Changed(_) => self.changed += 1,
                Outcome::OutOfBounds(_) => self.out_of_bounds += 1,
                Outcome::Unknown(_) => self.unknown += 1,
                Outcome::Failed(_) => self.failed += 1,
                Outcome::Skipped { .. } | Outcome::NotReached | Outcome::MissingValue(_) => self.skipped += 1,
            },
            Event::RefreshFinished { outcome, .. } => match outcome {
                RefreshOutcome::Done => self.refreshes += 1,
                RefreshOutcome::Failed(_) => {
                    self.failed += 1;
                    self.pending += 1;
                }
                RefreshOutcome::OutOfBounds => {
                    self.out_of_bounds += 1;
                    self.pending += 1;
                }
                RefreshOutcome::Held { .. } | RefreshOutcome::NotReached | RefreshOutcome::NotSelected => {
                    self.pending += 1;
                }
                _ => {}
            },
            Event::OrphanFinished { outcome, .. } => match outcome {
                OrphanOutcome::Kept(_) => self.orphans += 1,
                OrphanOutcome::Removed(_) => self.pruned += 1,
                OrphanOutcome::Released(_) => self.released += 1,
                OrphanOutcome::Failed(_) => self.failed += 1,
            },
            // Each host sends this event at most once, so the number of events equals the number of hosts with corrupt
            // state.
            Event::Damaged(_) => self.hosts_damaged += 1,
            _ => {}
        }
    }

    pub(super) fn count_plan(&mut self, plan: &Plan) {
        for resource in &plan.resources {
            match &resource.planned {
                Planned::NoChange => self.unchanged += 1,
                Planned::WouldChange(_) => self.changed += 1,
                Planned::Unknown { .. } => self.unknown += 1,
                Planned::Failed(_) => self.failed += 1,
                Planned::Skipped { .. } => self.skipped += 1,
            }
        }
        for refresh in &plan.refreshes {
            match refresh.certainty {
                Certainty::Pending => self.pending += 1,
                _ if refresh.held.is_some() => self.pending += 1,
                Certainty::Certain | Certainty::IfChanged | Certainty::IfNeeded => self.refreshes += 1,
            }
        }
        self.orphans += plan.orphans.len();
        self.hosts_changed += usize::from(plan.changes_anything());
        self.hosts_unknown += usize::from(plan.is_uncertain() && !plan.changes_anything());
        self.hosts_failed += usize::from(plan.fails());
    }

    fn count_result(&mut self, result: &HostResult) {
        match result {
            HostResult::Converged(summary) => {
                self.hosts_changed += usize::from(summary.changed_anything());
                let has_failed = summary.failed > 0 || summary.refreshes_failed > 0;
                let is_stopped = summary.stopped && !has_failed;
                self.hosts_stopped += usize::from(is_stopped);
                self.hosts_failed += usize::from(!summary.is_success() && !is_stopped);
            }
            HostResult::Planned(plan) => self.count_plan(plan),
            HostResult::Failed(error) if error.is_stopped() => self.hosts_stopped += 1,
            HostResult::Failed(error) if error.is_locked() => self.hosts_locked += 1,
            HostResult::Failed(error) if error.is_unreachable() => self.hosts_unreachable += 1,
            HostResult::Failed(_) => self.hosts_failed += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::converge::Summary;
    use crate::fleet::HostError;
    use crate::words::HostName;

    fn tally(result: HostResult) -> Tally {
        let mut tally = Tally::default();
        tally.count(&FleetEvent::HostFinished {
            host: HostName::new("one").unwrap(),
            result,
            traffic: Traffic::default(),
        });
        tally
    }

    #[test]
    fn stopped_hosts_do_not_count_as_failed() {
        let stopped = Summary {
            changed: 1,
            skipped: 2,
            refreshes_owed: 1,
            stopped: true,
            ..Summary::default()
        };
        for (result, failed, stopped) in [
            (HostResult::Converged(stopped), 0, 1),
            (HostResult::Failed(HostError::Stopped), 0, 1),
            (HostResult::Converged(Summary { failed: 1, ..stopped }), 1, 0),
            (
                HostResult::Converged(Summary {
                    skipped: 2,
                    ..Summary::default()
                }),
                1,
                0,
            ),
        ] {
            let tally = tally(result);
            assert_eq!(
                (tally.hosts_failed, tally.hosts_stopped),
                (failed, stopped),
                "{tally:?}"
            );
        }
    }
}
