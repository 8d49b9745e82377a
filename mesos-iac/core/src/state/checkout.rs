//! The commit of a host's last run, which keeps an older checkout from undoing that run.

use super::disk;
use super::error::StateError;
use super::history::HistoryDirectory;
use crate::model::Catalog;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The number is the version of the format.
const FILE_NAME: &str = "checkout-1.json";

/// Number of digits that identify a commit.
const ID_LENGTH: usize = 10;

/// A commit, with enough of its past to compare it on a host, which has no Git repository.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkout {
    /// The commit, followed by its newest ancestors.
    commits: Vec<String>,
    /// Time of the commit, in seconds since 1970.
    pub(crate) time: u64,
    /// Time of the last of `commits`.
    #[serde(default)]
    oldest_time: u64,
    /// Time of the newest of `commits` that colleagues build on. A commit on top of a stale checkout does not make it
    /// current.
    shared_time: u64,
    /// The trees of the commit and of its unshared ancestors. A squashed branch has the tree of its last commit.
    trees: Vec<String>,
    /// The former commits of the branch, such as those before a rebase.
    replaced: Vec<String>,
    /// The author's times of the commits of `trees`. A rebase keeps them, also in a clone without `replaced`.
    author_times: Vec<u64>,
    /// The author's times of the commits on other branches whose changes this checkout lacks.
    pub(crate) unmerged: Vec<u64>,
    /// Identifies the clone.
    pub(crate) clone_id: u64,
    /// Time of the last uncommitted change.
    pub(crate) edit_time: Option<u64>,
    /// Digest of the catalog that had those changes. The host fills it in.
    edited_catalog: Option<String>,
}

/// A commit as Git lists it.
#[cfg(feature = "controller")]
pub(crate) struct ListedCommit<'c> {
    pub(crate) id: &'c str,
    pub(crate) tree: &'c str,
    pub(crate) time: u64,
    pub(crate) author_time: u64,
    pub(crate) is_shared: bool,
}

fn shorten(id: &str) -> String {
    id.chars().take(ID_LENGTH).collect()
}

impl Checkout {
    /// Takes the commits from the newest one.
    #[cfg(feature = "controller")]
    pub(crate) fn new(commits: &[ListedCommit<'_>], replaced: &[&str]) -> Option<Self> {
        let newest = commits.first()?;
        let own = commits
            .iter()
            .filter(|commit| commit.id == newest.id || !commit.is_shared);
        Some(Self {
            commits: commits.iter().map(|commit| shorten(commit.id)).collect(),
            time: newest.time,
            oldest_time: commits.last()?.time,
            shared_time: commits.iter().find(|commit| commit.is_shared).unwrap_or(newest).time,
            trees: own.clone().map(|commit| shorten(commit.tree)).collect(),
            replaced: replaced.iter().copied().map(shorten).collect(),
            author_times: own.map(|commit| commit.author_time).collect(),
            ..Self::default()
        })
    }

    pub(crate) fn name(&self) -> String {
        self.commits.first().cloned().unwrap_or_default()
    }

    /// Returns whether a commit that existed at `time` is missing. It may be an ancestor of a younger list of commits,
    /// and `MESOS_IAC_COMMIT` may have named something else.
    pub(crate) fn lacks_commit(&self, id: &str, time: u64) -> bool {
        let is_of_git = id.len() >= ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_of_git && !self.commits.contains(&shorten(id)) && self.oldest_time <= time
    }

    fn contains(&self, other: &Self) -> bool {
        other.commits.first().is_some_and(|id| self.commits.contains(id))
    }

    /// If neither commit contains the other, as after a squash or in a shallow clone, their times decide.
    fn is_older_than(&self, other: &Self) -> bool {
        let is_rewritten = other.commits.first().is_some_and(|id| self.replaced.contains(id))
            || other.trees.first().is_some_and(|tree| self.trees.contains(tree))
            || other
                .author_times
                .first()
                .is_some_and(|time| self.author_times.contains(time));
        let time = if is_rewritten { self.time } else { self.shared_time };
        let is_unmerged = !is_rewritten && other.author_times.iter().any(|time| self.unmerged.contains(time));
        !self.contains(other) && (other.contains(self) || is_unmerged || time < other.time)
    }

    /// Uncommitted changes reach another clone only in a later commit.
    fn lacks_edits_of(&self, other: &Self) -> bool {
        self.clone_id != other.clone_id && other.edit_time.is_some_and(|time| self.shared_time < time)
    }

    /// Compares this checkout with that of the last run.
    ///
    /// # Errors
    /// The checkout lacks the work of that run.
    pub(crate) fn require_current(&self, state: &Path, catalog: &Catalog) -> Result<(), StateError> {
        let lacks = match Self::read(state)? {
            Some(last) if self.is_older_than(&last) => format!("commit {}", last.name()),
            Some(last) if self.lacks_edits_of(&last) && last.edited_catalog != catalog.digest().ok() => {
                "the uncommitted changes".to_owned()
            }
            _ => return Ok(()),
        };
        Err(StateError::OlderCheckout {
            own: self.name(),
            lacks,
        })
    }

    /// Records this checkout as that of the last run, and returns the previous one. The caller must hold the host's lock.
    ///
    /// # Errors
    /// The checkout lacks the work of the last run, and `undoes` is not set.
    pub(crate) fn replace_last(
        &self,
        state: &Path,
        undoes: bool,
        catalog: &Catalog,
    ) -> Result<Option<Self>, StateError> {
        let last = Self::read(state)?;
        let own = Self {
            edited_catalog: self.edit_time.and_then(|_| catalog.digest().ok()),
            ..self.clone()
        };
        if last.as_ref() != Some(&own) {
            if !undoes {
                self.require_current(state, catalog)?;
            }
            Self::write(Some(&own), state)?;
        }
        Ok(last)
    }

    /// Stores the checkout of the last run without comparing it.
    pub(crate) fn write(last: Option<&Self>, state: &Path) -> Result<(), StateError> {
        // Without a file, the history would name the commit of a reverted run.
        let json = serde_json::to_vec(last.unwrap_or(&Self::default())).unwrap_or_default();
        disk::replace_atomically(&state.join(FILE_NAME), &json)
    }

    fn read(state: &Path) -> Result<Option<Self>, StateError> {
        let stored = disk::read(&state.join(FILE_NAME))?.and_then(|json| serde_json::from_slice(&json).ok());

        // The history of 0.1 lacks the time of a commit, but no commit is younger than its run.
        Ok(stored.or_else(|| {
            let origin = HistoryDirectory::new(state, false).last_push()?;
            Some(Self {
                commits: vec![shorten(&origin.commit?.id)],
                time: origin.time / 1000,
                ..Self::default()
            })
        }))
    }
}

#[cfg(all(test, feature = "controller"))]
mod tests {
    use super::{Checkout, ListedCommit};

    #[test]
    fn ancestry_decides_before_time() {
        let checkout = |commits: &str, time| {
            let commits = commits.split(' ').map(|id| ListedCommit {
                id,
                tree: id,
                time,
                author_time: time,
                is_shared: true,
            });
            Checkout::new(&commits.collect::<Vec<_>>(), &[]).unwrap()
        };
        let last = checkout("c b a", 20);
        for (commits, time, is_older) in [
            ("c b a", 20, false),
            ("d c b a", 10, false),
            ("b a", 20, true),
            ("b", 30, true),
            ("squashed a", 20, false),
            ("shallow", 21, false),
            ("branch a", 19, true),
        ] {
            assert_eq!(checkout(commits, time).is_older_than(&last), is_older, "{commits}");
        }
    }
}
