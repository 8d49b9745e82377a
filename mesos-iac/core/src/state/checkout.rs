//! The commit of a host's last run, which keeps an older checkout from undoing that run.

use super::disk;
use super::error::StateError;
use super::history::HistoryDirectory;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The number is the version of the format.
const FILE_NAME: &str = "checkout-1.json";

/// Number of digits that identify a commit.
const ID_LENGTH: usize = 10;

/// A commit, with enough of its past to compare it on a host, which has no Git repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkout {
    /// The commit, followed by its newest ancestors.
    commits: Vec<String>,
    /// Time of the commit, in seconds since 1970.
    time: u64,
}

impl Checkout {
    pub(crate) fn new<'c>(commits: impl IntoIterator<Item = &'c str>, time: u64) -> Self {
        let commits = commits.into_iter().map(|id| id.chars().take(ID_LENGTH).collect());
        Self {
            commits: commits.collect(),
            time,
        }
    }

    fn contains(&self, other: &Self) -> bool {
        other.commits.first().is_some_and(|id| self.commits.contains(id))
    }

    /// If neither commit contains the other, as after a squash or in a shallow clone, their times decide.
    fn is_older_than(&self, other: &Self) -> bool {
        !self.contains(other) && (other.contains(self) || self.time < other.time)
    }

    /// Records this checkout as that of the last run. The caller must hold the host's lock.
    ///
    /// # Errors
    /// The last run had a newer commit, and `undoes` is not set.
    pub(crate) fn replace_last(&self, state: &Path, undoes: bool) -> Result<(), StateError> {
        let path = state.join(FILE_NAME);
        let stored = disk::read(&path)?.and_then(|json| serde_json::from_slice::<Self>(&json).ok());
        if stored.as_ref() == Some(self) {
            return Ok(());
        }

        // The history of 0.1 lacks the time of a commit, but no commit is younger than its run.
        let last = stored.or_else(|| {
            let origin = HistoryDirectory::new(state, false).last_push()?;
            Some(Self::new([origin.commit?.id.as_str()], origin.time / 1000))
        });
        if let Some(last) = last.filter(|last| !undoes && self.is_older_than(last)) {
            let [own, last] = [self, &last].map(|checkout| checkout.commits.first().cloned().unwrap_or_default());
            return Err(StateError::OlderCheckout { own, last });
        }
        disk::replace_atomically(&path, &serde_json::to_vec(self).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::Checkout;

    #[test]
    fn ancestry_decides_before_time() {
        let checkout = |commits: &str, time| Checkout::new(commits.split(' '), time);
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
