//! Questions to the history of a host, and their answers.

use super::RunOrigin;
use super::record::{HeldSecret, RunRecord};
use crate::sort::OrderBy as _;
use crate::words::glob::matches_glob;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum HistoryQuery {
    Runs(RunFilter),
    HeldSecrets,
}

/// One part of the answer to a [`HistoryQuery`].
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum HistoryItem {
    Run(Box<RunRecord>),
    Secret(HeldSecret),
    /// Message about a part of the history that cannot be read.
    Damage(String),
}

/// Conditions on runs. A run must meet all of them; of a list, any item is enough.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct RunFilter {
    /// Patterns for `kind[key]`, for the key alone, or for a changed path.
    pub(crate) resources: Vec<String>,
    /// Patterns for `user@machine`, or for the user alone.
    pub(crate) persons: Vec<String>,
    /// Beginning of the ID.
    pub(crate) run: Option<String>,
    pub(crate) since: Option<u64>,
    pub(crate) until: Option<u64>,
    /// True if runs that succeeded without a change are selected too.
    pub(crate) includes_idle: bool,
    /// Maximum number of runs. The newest ones are selected.
    pub(crate) last: Option<usize>,
}

impl RunFilter {
    /// Returns the matching records of one host, newest first. They keep only the changes of matching resources.
    pub(crate) fn select(&self, records: impl IntoIterator<Item = RunRecord>) -> Vec<RunRecord> {
        let mut selected: Vec<_> = records.into_iter().filter(|record| self.matches(record)).collect();
        if !self.resources.is_empty() {
            selected.retain_mut(|record| {
                record
                    .changes
                    .retain(|change| matches_any(&self.resources, change.names()));
                // The resource may be among the omitted changes.
                !record.changes.is_empty() || record.omitted > 0
            });
        }
        selected.order_by(|one, other| other.origin.cmp(&one.origin));
        selected.truncate(self.last.unwrap_or(usize::MAX));
        selected
    }

    fn matches(&self, record: &RunRecord) -> bool {
        (self.includes_idle || !record.is_idle()) && self.matches_origin(&record.origin)
    }

    pub(crate) fn matches_origin(&self, origin: &RunOrigin) -> bool {
        let user = origin.person.rsplit_once('@').map(|(user, _)| user);
        (self.since.unwrap_or(0)..=self.until.unwrap_or(u64::MAX)).contains(&origin.time)
            && self.run.as_ref().is_none_or(|start| origin.id.starts_with(start))
            && (self.persons.is_empty() || matches_any(&self.persons, user.into_iter().chain([origin.person.as_str()])))
    }
}

fn matches_any<'n>(patterns: &[String], mut names: impl Iterator<Item = &'n str>) -> bool {
    names.any(|name| patterns.iter().any(|pattern| matches_glob(pattern, name)))
}
