//! The index, which gives each host its bundle and its place in the rollout. A host reads only its own shard.

use super::{Digest, FormatError, Id, ObjectKind, Release};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Index {
    pub(crate) shards: Vec<Digest>,
    /// Objects with JSON lists of the objects that neither head nor rows name, so that cleaning needs no private key.
    pub(crate) contents: Vec<Digest>,
}

impl Index {
    pub(crate) fn shard_for(&self, id: Id) -> Result<Digest, FormatError> {
        let shard = self.shards.get(shard_number(id, self.shards.len()));
        shard
            .copied()
            .ok_or_else(|| ObjectKind::INDEX.error("it has no shards"))
    }
}

/// Returns which of `count` shards holds the row `id`.
pub(crate) fn shard_number(id: Id, count: usize) -> usize {
    usize::from(u16::from_be_bytes([id.0[0], id.0[1]])) % count.max(1)
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shard {
    pub(crate) rows: Vec<Row>,
}

/// A named host, a member of a pool, or a pool. Only a member without a bundle reads the row of its pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Row {
    pub(crate) id: Id,
    pub(crate) bundle: Digest,
    /// Position in the rollout, from 1. It is 0 for a pool, and for a host that already has the bundle.
    pub(crate) place: u32,
    /// True if the host answers the roll call, and checks its health at each tick of the rollout.
    pub(crate) is_watched: bool,
    /// Last healthy bundle of a pool. New members start with it until the rollout is complete.
    pub(crate) proven: Option<Digest>,
    /// ID of the latest push that the bundle may undo.
    pub(crate) replaces_push: Option<String>,
}

impl Row {
    /// Returns whether the host may switch to the bundle. Until then, it keeps the one that it has.
    pub(crate) const fn is_due(&self, release: &Release) -> bool {
        self.place <= release.open && release.halted.is_none()
    }

    /// Returns the bundle with which a new member of this pool starts.
    pub(crate) fn bundle_for_new_member(&self, release: &Release) -> Option<Digest> {
        if release.is_complete {
            Some(self.bundle)
        } else {
            self.proven
        }
    }
}
