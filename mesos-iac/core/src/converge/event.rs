use super::coordination::{Drain, MissingValue, PlannedTurn, RevertedTurn, Turn, TurnOutcome, TurnResult, Wait};
use crate::model::{ChangeCause, Diff, Ownership, RefreshAction};
use crate::plan::{Inspection, Plan};
use crate::words::{HumanDuration, ResourceId};
use serde::{Deserialize, Serialize};

/// An event on a host. Reports are built only from events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Event {
    /// A run started.
    RunStarted {
        /// Number of resources in the catalog.
        resources: usize,
    },
    /// The run has finished processing a resource.
    ResourceFinished {
        /// The resource.
        id: ResourceId,
        /// The result.
        outcome: Outcome,
        /// Reason why the resource differed from the desired state. `None` if it did not differ or the reason is
        /// unknown.
        cause: Option<ChangeCause>,
        /// Time spent on the resource.
        milliseconds: u64,
    },
    /// A resource failed and will be tried again.
    Retrying {
        /// The resource.
        id: ResourceId,
        /// The error message.
        why: String,
        /// Number of the next retry, starting at 1.
        nth: u32,
        /// Maximum number of retries.
        of: u32,
        /// Time until the retry.
        pause: HumanDuration,
    },
    /// A restart, reload or rerun is finished.
    RefreshFinished {
        /// The resource to refresh.
        target: ResourceId,
        /// The kind of refresh.
        action: RefreshAction,
        /// Resources whose changes required the refresh.
        because: Vec<ResourceId>,
        /// True if an earlier run left this refresh pending.
        is_recovered: bool,
        /// The result.
        outcome: RefreshOutcome,
    },
    /// The run has handled an orphan (a managed resource that is no longer in the definition).
    OrphanFinished {
        /// The resource.
        id: ResourceId,
        /// Origin of the resource, such as whether a run created or adopted it.
        ownership: Ownership,
        /// The result.
        outcome: OrphanOutcome,
    },
    /// The run is about to make a change that may lock out. The host reverts the run by itself unless a new login works.
    /// Holds the time limit for that login.
    Armed(HumanDuration),
    /// The run entered a phase that may take a while, such as `packages` or `restart service[zookeeper]`.
    Working(String),
    /// A plan was made.
    Planned(Plan),
    /// A note for the user.
    Noted(String),
    /// Part of the stored state on the host is damaged. The run counts as failed, even if all of its changes succeed.
    Damaged(String),
    /// Unreported results of an earlier run whose controller disconnected.
    Earlier {
        /// User and machine that started the run, such as `anna@workstation`.
        who: String,
        /// Time since the start of the run, in seconds.
        ago: u64,
        /// Events of the run, except for the events about unchanged resources.
        events: Vec<Self>,
    },
    /// The run is complete. If this event is missing, the run was interrupted.
    RunFinished(Summary),
    /// The host must wait before it can continue. If the reason changes, another `Waiting` event follows.
    Waiting(Wait),
    /// The host no longer waits.
    Resumed,
    /// The host started its turn in a rolling update.
    TurnStarted(Turn),
    /// The controller opened a new connection and thereby confirmed the changes so far. Later changes
    /// need another confirmation.
    TurnConfirmed {
        /// True if all changes so far are permanent. If `false`, the changes that wait for a restart or reload may
        /// still be reverted.
        is_complete: bool,
    },
    /// The host's turn in a rolling update ended, or will not start in this run.
    TurnFinished(TurnResult),
    /// Prediction of the batch in which `apply` would update this host during a rolling update. Sent only when
    /// planning.
    TurnPlanned(PlannedTurn),
    /// The host drained another host (took it out of service), or kept a drain that an earlier run left in place.
    DrainStarted(Drain),
    /// The host ended a drain. If this event is missing, the other host stays drained.
    DrainFinished(Drain),
    /// The user did not select this host. It takes part in the run only to provide values, health checks and drains for
    /// the selected hosts.
    Supporting,
    /// The host reverted a turn, or tried to. Follows the `TurnFinished` of the failed turn.
    TurnReverted(RevertedTurn),
    /// The host has findings that its plan lacks. Comes before `Planned`.
    Inspected(Box<Inspection>),
    /// The host reverted the run, because no new login has worked.
    RunReverted {
        /// The failure of the login.
        reason: String,
        /// One line for each action and each error of the revert.
        actions: Vec<String>,
        /// True if everything that can be restored was restored.
        is_whole: bool,
    },
}

impl Event {
    /// Returns whether the host should store the event if the controller is disconnected, so that a later run can
    /// report it. Returns `false` for progress events and events about unchanged resources.
    #[must_use]
    pub const fn is_worth_keeping(&self) -> bool {
        !matches!(
            self,
            Self::RunStarted { .. }
                | Self::ResourceFinished {
                    outcome: Outcome::NoChange | Outcome::ConditionFalse(_),
                    ..
                }
                | Self::RefreshFinished {
                    outcome: RefreshOutcome::Satisfied,
                    ..
                }
                | Self::Armed(_)
                | Self::Working(_)
                | Self::Planned(_)
                | Self::Inspected(_)
                | Self::RunFinished(_)
                | Self::Waiting(_)
                | Self::Resumed
                | Self::TurnConfirmed { .. }
                | Self::TurnPlanned(_)
                | Self::Supporting
        )
    }
}

/// The result of checking and changing a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Outcome {
    /// The resource was in the desired state.
    NoChange,
    /// The resource was changed.
    Changed(Diff),
    /// The resource differs from the desired state, but was left alone because the saved plan does not include the
    /// change.
    OutOfBounds(Diff),
    /// The state of the resource cannot be determined, for example in a sandbox. Nothing was changed.
    Unknown(String),
    /// The check or the change failed.
    Failed(String),
    /// The resource was not checked, because one of its dependencies failed.
    Skipped {
        /// The failed resource.
        because: ResourceId,
    },
    /// The resource was not applied, because the run was stopped or a rolling update never allowed this host to
    /// proceed.
    NotReached,
    /// The resource was left alone, because it is declared under a condition that is false in this run. Holds the
    /// condition as text.
    ConditionFalse(String),
    /// The resource was skipped, because it needs an observed value that is not available.
    MissingValue(MissingValue),
}

/// The result of a refresh.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RefreshOutcome {
    /// The target was refreshed.
    Done,
    /// No refresh was necessary: the target was started after the change, or has nothing to refresh.
    Satisfied,
    /// The system cannot refresh the target, for example in a sandbox.
    Unknown(String),
    /// The refresh failed and stays pending.
    Failed(String),
    /// The refresh stays pending, because the saved plan does not include it.
    OutOfBounds,
    /// The refresh stays pending, because a dependency of the target failed.
    Held {
        /// The failed resource.
        because: ResourceId,
    },
    /// The refresh stays pending, because the run was stopped or a rolling update never allowed this host to proceed.
    NotReached,
    /// The refresh stays pending, because `--only` does not select its target.
    NotSelected,
}

/// The result for a managed resource that is no longer in the definition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum OrphanOutcome {
    /// The resource stays managed: its removal was not requested, or is not possible yet.
    Kept(String),
    /// The resource was removed.
    Removed(Diff),
    /// The resource is no longer managed, but was not removed.
    Released(String),
    /// The removal failed.
    Failed(String),
}

/// Counters that summarize a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Summary {
    /// Number of resources that were in the desired state.
    pub unchanged: usize,
    /// Number of changed resources.
    pub changed: usize,
    /// Number of changes and refreshes that were needed, but were skipped because the saved plan does not include them.
    pub out_of_bounds: usize,
    /// Number of resources in an unknown state.
    pub unknown: usize,
    /// Number of failed resources, orphans and turns. Damage to the stored state counts too.
    pub failed: usize,
    /// Number of resources that were skipped or not reached.
    pub skipped: usize,
    /// Number of removed orphans.
    pub pruned: usize,
    /// Number of completed refreshes.
    pub refreshed: usize,
    /// Number of failed refreshes.
    pub refreshes_failed: usize,
    /// Number of refreshes that stay pending because a resource failed, the run was stopped, or a rolling update never
    /// allowed this host to proceed.
    pub refreshes_owed: usize,
    /// True if the run was stopped early.
    pub stopped: bool,
}

impl Summary {
    /// Adds an event to the counters.
    pub const fn count(&mut self, event: &Event) {
        match event {
            Event::ResourceFinished { outcome, .. } => match outcome {
                Outcome::NoChange | Outcome::ConditionFalse(_) => self.unchanged += 1,
                Outcome::Changed(_) => self.changed += 1,
                Outcome::OutOfBounds(_) => self.out_of_bounds += 1,
                Outcome::Unknown(_) => self.unknown += 1,
                Outcome::Failed(_) => self.failed += 1,
                Outcome::Skipped { .. } | Outcome::MissingValue(_) => self.skipped += 1,
                Outcome::NotReached => {
                    self.skipped += 1;
                    self.stopped = true;
                }
            },
            Event::RefreshFinished { outcome, .. } => match outcome {
                RefreshOutcome::Done => self.refreshed += 1,
                RefreshOutcome::Failed(_) => self.refreshes_failed += 1,
                RefreshOutcome::OutOfBounds => self.out_of_bounds += 1,
                RefreshOutcome::Held { .. } => self.refreshes_owed += 1,
                RefreshOutcome::NotReached => {
                    self.refreshes_owed += 1;
                    self.stopped = true;
                }
                RefreshOutcome::Satisfied | RefreshOutcome::Unknown(_) | RefreshOutcome::NotSelected => {}
            },
            Event::OrphanFinished { outcome, .. } => match outcome {
                OrphanOutcome::Removed(_) => self.pruned += 1,
                OrphanOutcome::Failed(_) => self.failed += 1,
                OrphanOutcome::Kept(_) | OrphanOutcome::Released(_) => {}
            },
            Event::Damaged(_) | Event::RunReverted { .. } => self.failed += 1,
            Event::TurnFinished(result) => match result.outcome {
                TurnOutcome::Healthy => {}
                TurnOutcome::Failed(_) => self.failed += 1,
                TurnOutcome::Stopped(_) | TurnOutcome::Paused => self.stopped = true,
            },
            Event::RunStarted { .. }
            | Event::Planned(_)
            | Event::Inspected(_)
            | Event::Armed(_)
            | Event::Working(_)
            | Event::Retrying { .. }
            | Event::Noted(_)
            | Event::Earlier { .. }
            | Event::RunFinished(_)
            | Event::Waiting(_)
            | Event::Resumed
            | Event::TurnConfirmed { .. }
            | Event::TurnStarted(_)
            | Event::TurnReverted(_)
            | Event::TurnPlanned(_)
            | Event::DrainStarted(_)
            | Event::DrainFinished(_)
            | Event::Supporting => {}
        }
    }

    /// Returns whether the run finished with no failures, no skipped resources and no refreshes held back by a failure.
    #[must_use]
    pub const fn is_success(&self) -> bool {
        self.failed == 0 && self.skipped == 0 && self.refreshes_failed == 0 && self.refreshes_owed == 0 && !self.stopped
    }

    /// Returns whether the host was changed.
    #[must_use]
    pub const fn changed_anything(&self) -> bool {
        self.changed > 0 || self.pruned > 0 || self.refreshed > 0
    }
}
