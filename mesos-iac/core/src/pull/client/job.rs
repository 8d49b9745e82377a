//! The messages between a tick and a worker. The two may be of different releases, so these types only gain fields.

use super::state::Attempt;
use crate::model::Shown;
use crate::model::run::turns::RoleStatus;
use crate::plan::{Plan, Planned};
use crate::pull::format::{Digest, Progress, Push, default_if_unreadable};
use crate::survey::item::Survey;
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Size limit of the resources of a plan, and of its other lists together. A report has room for both.
pub(super) const MAX_LIST_BYTES: usize = 80 << 10;
const MAX_MESSAGE_CHARACTERS: usize = 2000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Job {
    pub(super) bundle: Digest,
    pub(super) task: Task,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Task {
    /// Runs only the health checks.
    Health,
    Plan,
    Repair,
    /// Applies a bundle that has not succeeded yet. The attempt does not count this start.
    Release(Box<Attempt>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum JobResult {
    /// Nothing was changed, and the next tick may succeed.
    Postponed(String),
    /// Nothing was changed, because the bundle or the host is unusable.
    Refused(String),
    /// The job has ended. `Progress::Running` asks for a reboot.
    Ended(Progress, Box<Findings>),
}

/// The state of the host after a job.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Findings {
    #[serde(deserialize_with = "default_if_unreadable")]
    pub(super) roles: BTreeMap<String, RoleStatus>,
    #[serde(deserialize_with = "default_if_unreadable")]
    pub(super) plan: Option<Plan>,
    pub(super) failed_checks: BTreeMap<String, String>,
    pub(super) drained_hosts: BTreeSet<HostName>,
    pub(super) unchanged: usize,
    pub(super) omitted: usize,
    /// Push that a repair would undo.
    pub(super) push: Option<Push>,
    /// Reason why the check or the repair has failed.
    pub(super) problem: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "default_if_unreadable")]
    pub(super) unmanaged: Option<Survey>,
    pub(super) awaits_reboot: bool,
    /// The automatic restarts of services up to the end of the release, as `crashes::count_restarts` returns them.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) restarts: String,
    /// ID of the rollout for which they were counted. One that continues after a halt forgives earlier restarts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) counted_for: Option<String>,
}

impl Findings {
    /// Keeps the differences of `plan` that fit into a report.
    pub(super) fn of_plan(mut plan: Plan) -> Self {
        let is_unchanged = |planned: &Planned| *planned == Planned::NoChange;
        let unchanged = plan
            .resources
            .iter()
            .filter(|resource| is_unchanged(&resource.planned))
            .count();
        plan.resources.retain(|resource| !is_unchanged(&resource.planned));
        let is_large = json_size(&plan.resources) > MAX_LIST_BYTES;
        for resource in &mut plan.resources {
            // Only saved plans need the digests of secrets.
            resource.seal = None;
            if is_large && let Planned::WouldChange(diff) = &mut resource.planned {
                for side in diff
                    .changes
                    .iter_mut()
                    .flat_map(|change| [&mut change.from, &mut change.to])
                {
                    if let Shown::Text(text) = side {
                        *side = Shown::Bytes {
                            length: text.len() as u64,
                            sha256: Digest::of(text.as_bytes()).to_string(),
                        };
                    }
                }
            }
        }
        // `publish --prune` needs the name of each orphan.
        if json_size(&plan.orphans) > MAX_LIST_BYTES / 3 {
            for orphan in &mut plan.orphans {
                if let Planned::WouldChange(diff) = &mut orphan.removal {
                    diff.changes.clear();
                }
            }
        }
        cut_list(&mut plan.transactions, MAX_LIST_BYTES / 3);
        let omitted = cut_list(&mut plan.resources, MAX_LIST_BYTES)
            + cut_list(&mut plan.refreshes, MAX_LIST_BYTES / 3)
            + cut_list(&mut plan.orphans, MAX_LIST_BYTES / 3);
        Self {
            plan: Some(plan),
            unchanged,
            omitted,
            ..Self::default()
        }
    }
}

/// Drops the items that do not fit into `room` bytes of JSON, and returns their number.
pub(super) fn cut_list(items: &mut Vec<impl Serialize>, mut room: usize) -> usize {
    let count = items.len();
    items.retain(|item| {
        let rest = room.checked_sub(json_size(item) + 1);
        room = rest.unwrap_or(room);
        rest.is_some()
    });
    count - items.len()
}

pub(super) fn cut_message(message: impl ToString) -> String {
    message.to_string().chars().take(MAX_MESSAGE_CHARACTERS).collect()
}

pub(super) fn json_size(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).map_or(0, |json| json.len())
}
