//! The record of one run on one host. All times are milliseconds since 1970.

use crate::model::{Diff, Entry, RefreshAction, hex};
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

/// Version of all formats of the history. A new field with a default needs no new version.
pub(super) const HISTORY_FORMAT: u32 = 1;

/// Number of paths that one change records.
const MAX_PATHS: usize = 32;

/// Returns the current time in milliseconds since 1970.
pub(crate) fn now() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}

/// The part of a record that is equal on all hosts of a run. Origins sort by time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RunOrigin {
    /// Start of the run by the clock of the cluster program, so that all hosts agree on the order of runs.
    pub(crate) time: u64,
    pub(crate) id: String,
    pub(crate) command: String,
    pub(crate) person: String,
    pub(crate) commit: Option<Commit>,
    pub(crate) note: Option<String>,
    /// True if the run was allowed to pass pauses, a freeze and closed windows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) overrides: bool,
    /// The release that a host has pulled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) release: Option<u64>,
}

impl RunOrigin {
    /// Command of a run with which a host that pulls repairs drift.
    pub(crate) const REPAIR: &'static str = "repair";

    /// Creates the origin of a run that starts now, with a new ID.
    pub(crate) fn new(command: &str, person: String) -> Self {
        let time = now();
        Self {
            time,
            id: hex(&crate::random::bytes().unwrap_or(time.to_le_bytes())),
            command: command.to_owned(),
            person,
            commit: None,
            note: None,
            overrides: false,
            release: None,
        }
    }

    /// Returns the entry of the history for a decision that this command makes or ends.
    #[cfg(feature = "controller")]
    pub(crate) fn to_decision(&self, text: &str) -> Self {
        Self {
            // The head has only room for a short text.
            note: Some(text.chars().take(500).collect()),
            // The runs of the command come afterwards, under their own ID.
            time: self.time.saturating_sub(1),
            commit: self.commit.clone(),
            ..Self::new(&self.command, self.person.clone())
        }
    }
}

/// The commit of a definition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Commit {
    pub(crate) id: String,
    /// True if tracked files differed from the commit.
    pub(crate) is_dirty: bool,
}

impl Commit {
    pub(crate) fn short_id(&self) -> &str {
        let is_digest = self.id.bytes().all(|byte| byte.is_ascii_hexdigit());
        self.id.get(..10).filter(|_| is_digest).unwrap_or(&self.id)
    }
}

impl fmt::Display for Commit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "commit {}{}",
            self.short_id(),
            if self.is_dirty { " (dirty)" } else { "" }
        )
    }
}

/// One run on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunRecord {
    pub(crate) format: u32,
    pub(crate) origin: RunOrigin,
    pub(crate) cluster: String,
    pub(crate) host: HostName,
    /// Start of the run by the clock of the host.
    pub(crate) started: u64,
    /// End of the run or of its revert. `None` if the run has not reached its end.
    pub(crate) ended: Option<u64>,
    pub(crate) result: RunResult,
    /// Last step of a run that has not reached its end, such as `packages`.
    pub(crate) step: Option<String>,
    pub(crate) changes: Vec<RecordedChange>,
    /// Number of changes that did not fit into the record.
    pub(crate) omitted: usize,
}

impl RunRecord {
    pub(crate) fn new(origin: RunOrigin, cluster: String, host: HostName) -> Self {
        Self {
            format: HISTORY_FORMAT,
            origin,
            cluster,
            host,
            started: now(),
            ended: None,
            result: RunResult::Running,
            step: None,
            changes: Vec::new(),
            omitted: 0,
        }
    }

    /// Returns whether the run has changed the host, or was interrupted during a change.
    pub(super) fn has_changes(&self) -> bool {
        let is_change = |change: &RecordedChange| !matches!(change.action, Action::Failed | Action::Pending);
        self.omitted > 0 || self.changes.iter().any(is_change)
    }

    /// Returns whether the run was to repair drift, and has neither changed nor failed anything.
    pub(super) fn is_idle_repair(&self) -> bool {
        self.origin.command == RunOrigin::REPAIR
            && self.result != RunResult::Failed
            && self.changes.iter().all(|change| change.action == Action::Pending)
    }

    /// Returns whether the run has succeeded without a change.
    pub(super) fn is_idle(&self) -> bool {
        self.result == RunResult::Succeeded && !self.has_changes()
    }
}

/// The result of a run on one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RunResult {
    Succeeded,
    Running,
    Rebooting,
    Unconfirmed,
    Stopped,
    Reverted,
    PartlyReverted,
    Interrupted,
    Failed,
}

impl RunResult {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Running => "running",
            Self::Rebooting => "rebooting",
            Self::Unconfirmed => "unconfirmed",
            Self::Stopped => "stopped",
            Self::Reverted => "reverted",
            Self::PartlyReverted => "partly reverted",
            Self::Interrupted => "interrupted",
            Self::Failed => "failed",
        }
    }

    pub(crate) const fn is_problem(self) -> bool {
        !matches!(
            self,
            Self::Succeeded | Self::Running | Self::Rebooting | Self::Unconfirmed
        )
    }
}

/// A change, a refresh or a failure.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RecordedChange {
    pub(crate) action: Action,
    /// The resource as `kind[key]`, or `role=NAME` for a turn in a rolling update.
    pub(crate) resource: String,
    pub(crate) properties: Vec<PropertyChange>,
    /// The changed paths that `resource` does not name, such as the file of a `sudo_rule`.
    #[serde(default)]
    pub(crate) paths: Vec<String>,
}

impl RecordedChange {
    pub(crate) fn new(action: Action, resource: impl ToString) -> Self {
        Self {
            action,
            resource: resource.to_string(),
            properties: Vec::new(),
            paths: Vec::new(),
        }
    }

    /// Adds the paths that `entry` changes when it applies `diff`.
    pub(crate) fn with_paths(mut self, entry: Option<&Entry>, diff: &Diff) -> Self {
        let paths = entry
            .into_iter()
            .flat_map(|entry| entry.changed_paths(diff))
            .map(|path| path.to_string());
        let unnamed = paths.filter(|path| self.names().all(|name| name != path));
        self.paths = unnamed.take(MAX_PATHS).collect();
        self
    }

    /// Returns the names that select this change: `kind[key]`, the key, and the paths. The key of an edit is
    /// `PATH: PART`.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        let key = self
            .resource
            .split_once('[')
            .and_then(|(_, rest)| rest.strip_suffix(']'));
        let file = key.and_then(|key| Some(key.split_once(": ")?.0));
        [Some(self.resource.as_str()), key, file]
            .into_iter()
            .flatten()
            .chain(self.paths.iter().map(String::as_str))
    }
}

/// The effect of a run on a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    Changed,
    /// The run changed a resource that had drifted.
    Repaired,
    Removed,
    /// The run stopped managing the resource.
    Released,
    Restarted,
    Reloaded,
    Reran,
    /// A refresh stayed pending.
    Pending,
    /// The run began a change, whose outcome is unknown.
    Unfinished,
    Failed,
    /// The run reverted a failed turn of a rolling update, or one of its resources.
    Reverted,
}

impl From<RefreshAction> for Action {
    fn from(action: RefreshAction) -> Self {
        match action {
            RefreshAction::Restart => Self::Restarted,
            RefreshAction::Reload => Self::Reloaded,
            RefreshAction::Rerun => Self::Reran,
        }
    }
}

impl Action {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Changed => "changed",
            Self::Repaired => "repaired",
            Self::Removed => "removed",
            Self::Released => "released",
            Self::Restarted => "restarted",
            Self::Reloaded => "reloaded",
            Self::Reran => "reran",
            Self::Pending => "pending",
            Self::Unfinished => "unfinished",
            Self::Reverted => "reverted",
            Self::Failed => "failed",
        }
    }

    /// Returns whether a shortened list prefers this action to plain changes.
    pub(crate) const fn is_refresh_or_failure(self) -> bool {
        matches!(
            self,
            Self::Restarted | Self::Reloaded | Self::Reran | Self::Pending | Self::Failed | Self::Reverted
        )
    }
}

/// A changed property. The values are `None` if they could contain a secret.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct PropertyChange {
    pub(crate) name: String,
    pub(crate) from: Option<String>,
    pub(crate) to: Option<String>,
}

/// A secret that a host has held, with the times of the first and the last run that used it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HeldSecret {
    pub(crate) format: u32,
    pub(crate) name: String,
    pub(crate) first: u64,
    pub(crate) last: u64,
}
