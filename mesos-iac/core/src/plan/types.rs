use super::refreshes::Fate;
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
    /// Managed resources that were removed from the definition, in the order in which `--prune` would remove them.
    pub orphans: Vec<PlannedOrphan>,
    /// Number of times that the host's ledger had been written when the plan was made. A run with this plan is rejected
    /// if the ledger now has a lower number.
    pub generation: u64,
    /// Digest of the catalog that was applied last.
    pub applied: Option<String>,
}

/// Planned change of one resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedResource {
    /// Resource.
    pub id: ResourceId,
    /// Planned change.
    pub planned: Planned,
    /// Cause of the difference, if there is one.
    pub cause: Option<ChangeCause>,
    /// Keyed digest of the old and new secret, which detects a change of either value without revealing it. `None` if
    /// the change contains no secret, or the host has no key yet. For an observed value, this is the digest of that value.
    pub seal: Option<String>,
}

/// Packages that are installed or removed in one transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedTransaction {
    /// Declared packages in the transaction.
    pub of: Vec<ResourceId>,
    /// Undeclared packages that are installed, changed or removed as well, sorted.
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
    /// The resource would be changed in this way.
    WouldChange(Diff),
    /// Unknown until the run.
    Unknown {
        /// Indicates what is unknown: the need for a change, or only the details of the change.
        doubt: Doubt,
        /// Reason why the result is unknown.
        because: Because,
        /// Change that the resource would need, judging by the current state of the host. Earlier changes in the run
        /// may lead to a different change.
        as_it_stands: Option<Diff>,
    },
    /// The check failed, and no earlier change can fix the error.
    Failed(String),
    /// Skipped because of a failure.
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
    /// The resource has a guard command that planning does not run, because the guard is not marked as read-only.
    GuardNotRun,
    /// The condition of a wait does not hold yet.
    Waits {
        /// Time limit of the wait.
        timeout: HumanDuration,
        /// Description of the expected answer and of the current answer.
        answer: String,
    },
    /// The host has no package lists yet.
    NoLists,
    /// The system cannot determine the state of the resource, for example in a sandbox.
    Unknowable(String),
    /// The resource uses the named observed value in its settings or in a condition, and the run may change the value.
    Value(String),
    /// The resource needs a value from the named host, and `apply` would change that host before reading the value.
    ChangesOn(HostName),
}

impl fmt::Display for Because {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Upstream(id) => write!(f, "depends on the change of {id}"),
            Self::GuardNotRun => f.write_str("planning runs only guards that are declared with `probe(…).read_only()`"),
            Self::Waits { timeout, answer } => write!(f, "`apply` waits up to {timeout}: {answer}"),
            Self::Value(value) => write!(f, "needs {value}, which is known after apply"),
            Self::ChangesOn(host) => write!(f, "known after apply: depends on changes on {host}"),
            Self::NoLists => f.write_str("the host has no package lists yet; a run downloads them first"),
            Self::Unknowable(reason) => f.write_str(reason),
        }
    }
}

/// Managed resource that was removed from the definition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedOrphan {
    /// Resource.
    pub id: ResourceId,
    /// Origin: created by a run, or adopted.
    pub ownership: Ownership,
    /// Planned removal. `NoChange` if the resource was adopted, is gone already, or cannot be removed.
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
    /// Certainty of the refresh.
    pub certainty: Certainty,
    /// Resources whose changes trigger the refresh.
    pub because: Vec<ResourceId>,
    /// Resource whose failure would keep the refresh pending.
    pub held: Option<ResourceId>,
}

/// Certainty of a refresh.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Certainty {
    /// Pending since an earlier run.
    Pending,
    /// The refresh is certain to happen.
    Certain,
    /// Depends on a change that is still unknown.
    IfChanged,
    /// The run may find the refresh unnecessary, for example after evaluating a guard again or starting the service.
    IfNeeded,
}

impl Planned {
    /// Reduces the result to the [`Fate`] that is used to plan dependent resources.
    pub(crate) const fn fate(&self) -> Fate {
        match self {
            Self::WouldChange(_) | Self::Unknown { doubt: Doubt::How, .. } => Fate::Changes,
            Self::NoChange
            | Self::Unknown {
                because: Because::Unknowable(_),
                ..
            } => Fate::Same,
            Self::Unknown { .. } => Fate::Open,
            Self::Failed(_) | Self::Skipped { .. } => Fate::Fails,
        }
    }
}

impl Plan {
    /// Returns whether a run may change or refresh one of these resources.
    pub(crate) fn may_change_any_of(&self, ids: &BTreeSet<ResourceId>) -> bool {
        let changes = |resource: &&PlannedResource| matches!(resource.planned.fate(), Fate::Changes | Fate::Open);
        let changed = self.resources.iter().filter(changes).map(|resource| &resource.id);
        let refreshed = self.refreshes.iter().map(|refresh| &refresh.target);
        changed.chain(refreshed).any(|id| ids.contains(id) && !id.is_value())
    }

    /// Returns whether a run would change or might change anything.
    #[must_use]
    pub fn changes_anything(&self) -> bool {
        let changes = |resource: &PlannedResource| matches!(resource.planned.fate(), Fate::Changes | Fate::Open);
        !self.refreshes.is_empty() || !self.orphans.is_empty() || self.resources.iter().any(changes)
    }

    /// Returns whether any result is unknown, such as that of a command in a sandbox.
    #[must_use]
    pub fn is_uncertain(&self) -> bool {
        let is_unknown = |resource: &PlannedResource| matches!(resource.planned, Planned::Unknown { .. });
        self.resources.iter().any(is_unknown)
    }

    /// Returns whether something would fail.
    #[must_use]
    pub fn fails(&self) -> bool {
        self.resources
            .iter()
            .any(|resource| matches!(resource.planned, Planned::Failed(_)))
    }
}
