use super::refreshes::PredictedResult;
use crate::model::{ChangeCause, Diff, Ownership, PackageChange, RefreshAction};
use crate::words::{HostName, HumanDuration, ResourceId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Planned changes of one host, in the order of execution.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// All resources, including unchanged ones.
    pub resources: Vec<PlannedResource>,
    /// Package transactions.
    pub transactions: Vec<PlannedTransaction>,
    /// Restarts, reloads and reruns after the changes.
    pub refreshes: Vec<PlannedRefresh>,
    /// Managed resources that were removed from the definition. They are listed in the order in which `--prune` would
    /// remove them.
    pub orphans: Vec<PlannedOrphan>,
    /// Generation (write count) of the host's ledger when the plan was made. If the count is lower when the plan is
    /// applied, the host has lost its ledger, and the run is rejected.
    pub generation: u64,
    /// Digest of the catalog that was applied last.
    pub applied: Option<String>,
}

/// Planned change of one resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedResource {
    /// ID of the resource.
    pub id: ResourceId,
    /// Planned change.
    pub planned: Planned,
    /// Reason why the host differs from the definition, if it does.
    pub cause: Option<ChangeCause>,
    /// Digest that detects whether a secret has changed since planning, without revealing the secret. It is computed
    /// from the old value, the new value and the host's key. `None` if the change contains no secret, or if the host
    /// has no key yet. For an observed value, this is the digest of that value.
    pub seal: Option<String>,
}

/// Packages that are installed or removed in one transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedTransaction {
    /// Declared packages in the transaction.
    pub of: Vec<ResourceId>,
    /// Sorted list of undeclared packages that the transaction also installs, changes or removes.
    pub along: Vec<PackageChange>,
    /// Reason why the transaction cannot be predicted. `None` if the prediction succeeded.
    pub unknown: Option<String>,
}

/// Planned change of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[must_use]
#[non_exhaustive]
pub enum Planned {
    /// No change.
    NoChange,
    /// The resource would change as the diff describes.
    WouldChange(Diff),
    /// The result is unknown until the run.
    Unknown {
        /// Indicates what is unknown: the need for a change, or only the details of the change.
        doubt: Doubt,
        /// Reason why the result is unknown.
        because: Because,
        /// Change that the resource needs in the host's current state. The actual change may differ, because the run
        /// may change other resources first.
        as_it_stands: Option<Diff>,
    },
    /// The check failed, and no earlier change can fix the error.
    Failed(String),
    /// The resource would be skipped because another resource fails.
    Skipped {
        /// Resource that fails.
        because: ResourceId,
    },
}

/// The aspect of a planned change that is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Doubt {
    /// A change may be needed.
    Whether,
    /// A change is needed, but its details are unknown.
    How,
}

/// Reason for an unknown result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Because {
    /// A dependency would change first.
    Upstream(ResourceId),
    /// Planning did not run the resource's guard command, because the guard is not marked as read-only.
    GuardNotRun,
    /// The resource waits for a condition that does not hold yet.
    Waits {
        /// Time limit of the wait.
        timeout: HumanDuration,
        /// Description of the answer that the wait's check expects, and of the last answer that it received.
        answer: String,
    },
    /// The host has no package lists yet.
    NoLists,
    /// The system cannot determine the state of the resource, for example in a sandbox.
    Unknowable(String),
    /// The resource uses the named observed value in its settings or in a condition, and the run may change that value.
    Value(String),
    /// The resource needs a value from the named host, and `apply` would change that host before reading the value.
    ChangesOn(HostName),
    /// A package may create a user, group, directory, unit or file that the resource needs, or a path that it removes.
    Packages,
    /// The declaration is new or has changed, and needs a secret that the run does not have.
    Secret,
}

impl fmt::Display for Because {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Upstream(id) => write!(f, "depends on the change of {id}"),
            Self::GuardNotRun => f.write_str("planning runs only guards that are declared with `probe(…).read_only()`"),
            Self::Waits { timeout, answer } => write!(f, "`apply` waits up to {timeout}: {answer}"),
            Self::Value(value) => write!(f, "needs {value}, which is known after apply"),
            Self::ChangesOn(host) => write!(f, "known after apply: depends on changes on {host}"),
            Self::Packages => f.write_str("waits for the packages of this run"),
            Self::Secret => f.write_str("the declaration is new or has changed, and needs a secret"),
            Self::NoLists => f.write_str("the host has no package lists yet; a run downloads them first"),
            Self::Unknowable(reason) => f.write_str(reason),
        }
    }
}

/// Managed resource that was removed from the definition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedOrphan {
    /// ID of the orphaned resource.
    pub id: ResourceId,
    /// Indicates whether a run created the resource or adopted an existing one.
    pub ownership: Ownership,
    /// Planned removal. `NoChange` if the resource is gone already, cannot be removed, is still needed, or existed
    /// before a run first managed it.
    pub removal: Planned,
}

/// Planned restart, reload or rerun.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedRefresh {
    /// Resource to refresh.
    pub target: ResourceId,
    /// Kind of refresh.
    pub action: RefreshAction,
    /// Indicates how certain it is that the refresh will happen.
    pub certainty: Certainty,
    /// Resources whose changes trigger the refresh.
    pub because: Vec<ResourceId>,
    /// Resource whose failure would keep the refresh pending.
    pub held: Option<ResourceId>,
}

/// Degree of certainty that a planned refresh will happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Certainty {
    /// An earlier run left the refresh pending.
    Pending,
    /// The refresh is certain to happen.
    Certain,
    /// The refresh happens only if a watched resource changes, and that change is still uncertain.
    IfChanged,
    /// The run may find the refresh unnecessary. For example, a guard may give a different result by then, or the run
    /// may start the service anyway.
    IfNeeded,
}

impl Planned {
    /// Reduces the result to the [`PredictedResult`] that is used to plan dependent resources.
    pub(crate) const fn predicted_result(&self) -> PredictedResult {
        match self {
            Self::WouldChange(_) | Self::Unknown { doubt: Doubt::How, .. } => PredictedResult::Changes,
            Self::NoChange
            | Self::Unknown {
                because: Because::Unknowable(_),
                ..
            } => PredictedResult::Same,
            Self::Unknown { .. } => PredictedResult::Open,
            Self::Failed(_) | Self::Skipped { .. } => PredictedResult::Fails,
        }
    }
}

impl Plan {
    /// Returns whether a run may change or refresh any resource in `ids`.
    pub(crate) fn may_change_any_of(&self, ids: &BTreeSet<ResourceId>) -> bool {
        let changes = |resource: &&PlannedResource| {
            matches!(
                resource.planned.predicted_result(),
                PredictedResult::Changes | PredictedResult::Open
            )
        };
        let changed = self.resources.iter().filter(changes).map(|resource| &resource.id);
        let refreshed = self.refreshes.iter().map(|refresh| &refresh.target);
        changed
            .chain(refreshed)
            .any(|id| ids.contains(id) && !id.is_observed_value())
    }

    /// Returns whether a run would change or might change anything.
    #[must_use]
    pub fn changes_anything(&self) -> bool {
        let changes = |resource: &PlannedResource| {
            matches!(
                resource.planned.predicted_result(),
                PredictedResult::Changes | PredictedResult::Open
            )
        };
        !self.refreshes.is_empty() || !self.orphans.is_empty() || self.resources.iter().any(changes)
    }

    /// Returns whether the result of any resource is unknown. For example, the result of a command is unknown in a
    /// sandbox.
    #[must_use]
    pub fn is_uncertain(&self) -> bool {
        let is_unknown = |resource: &PlannedResource| matches!(resource.planned, Planned::Unknown { .. });
        self.resources.iter().any(is_unknown)
    }

    /// Returns whether any resource would fail.
    #[must_use]
    pub fn fails(&self) -> bool {
        self.resources
            .iter()
            .any(|resource| matches!(resource.planned, Planned::Failed(_)))
    }
}
