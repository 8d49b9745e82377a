//! The file of the removed keys. It keeps a removal until the store has it, and after the store has lost it.

use super::{Site, SiteError, invalid_file, read_text};
use crate::collect::CollectTree as _;
use crate::pull::format::{Id, PublicKey, name_id};
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

const REMOVALS_FILE: &str = "removed";

/// A key of a host or pool that gets no further bundle.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Removal {
    pub(crate) row: Id,
    /// The [`name_id`] of its owner.
    pub(crate) name: Id,
}

impl Removal {
    pub(in crate::pull) fn parse(text: &str) -> Option<Self> {
        let (row, name) = text.split_once('-')?;
        Some(Self {
            row: row.parse().ok()?,
            name: name.parse().ok()?,
        })
    }
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.row, self.name)
    }
}

impl Site {
    pub(in crate::pull) fn removals(&self) -> Result<BTreeSet<Removal>, SiteError> {
        let path = self.directory.join(REMOVALS_FILE);
        let text = read_text(&path)?.unwrap_or_default();
        let lines = text
            .lines()
            .map(|line| line.split('#').next().unwrap_or_default().trim())
            .zip(1..);
        lines
            .filter(|(line, _)| !line.is_empty())
            .map(|(line, number)| {
                Removal::parse(line).ok_or_else(|| invalid_file(&path, format!("line {number}: expected two IDs")))
            })
            .collect_tree()
    }

    /// Records that keys are removed or replaced. The caller holds the lock.
    pub(in crate::pull) fn add_removals(&self, keys: &[(&HostName, PublicKey)]) -> Result<(), SiteError> {
        if keys.is_empty() {
            return Ok(());
        }
        let path = self.directory.join(REMOVALS_FILE);
        let header = || "# Keys that get no further release. `enroll` and `store rotate` write this file.".to_owned();
        let mut text = read_text(&path)?.unwrap_or_else(header).trim_end().to_owned();
        for (host, key) in keys {
            let (row, name) = (key.row_id(), name_id(&self.cluster, host));
            let _infallible = write!(text, "\n{} # {host}", Removal { row, name });
        }
        self.write(&path, &(text + "\n"), 0o666)
    }
}
