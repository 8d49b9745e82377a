//! The index, which gives each host its bundle and its place in the rollout. A host reads only its own shard.

use super::{Digest, FormatError, Id, ObjectKind, Release};
use crate::state::history::RunOrigin;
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shard<R = Row> {
    pub(crate) rows: Vec<R>,
}

/// A named host, a member of a pool, or a pool. Only a member without a bundle reads the row of its pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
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
    /// Object with the mark of each orphan that the host removes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) prunes: Option<Digest>,
    /// True if the host runs the bundle for this rollout even if it has applied it, in order to prune or to reboot.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) repeats: bool,
    /// True if the release has another bundle or further orphans for the host, which `promote` brings into force.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_staged: bool,
    /// True if the release goes back, and the host cannot.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_stranded: bool,
    /// Indices of the host's windows in the release.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) windows: Vec<usize>,
    /// True if the host repeats its bundle for a due reboot, which needs no change window.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) reboots: bool,
    /// True if the place is still open from an earlier rollout.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) catches_up: bool,
    /// The origin for the history, if the bundle belongs to an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) origin: Option<Box<RunOrigin>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) releases: Option<Box<RowReleases>>,
}

/// The numbers of the releases of a host, in which 0 is an unknown one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the stored flags are independent")]
pub(crate) struct RowReleases {
    /// The release of the bundle in the row.
    pub(crate) number: u64,
    /// False if the host gets that bundle only through another promotion.
    pub(crate) is_due: bool,
    /// True if the newest release lacks the commit of that bundle.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_ahead: bool,
    /// True if the rollout of that bundle was halted, and another release has followed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_halted: bool,
    /// The start of the commit that the host runs before the rollout, or to which it goes back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) commit: Option<String>,
    /// True if the staged bundle changes a role that needs `apply`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) needs_apply: bool,
    /// The marks of the changes that rollbacks have taken back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) restored: Vec<Mark>,
    /// The release to which `rollback` returns.
    pub(crate) previous: Option<u64>,
    /// The other bundles that the host may run, with their releases.
    pub(crate) earlier: Box<[(Mark, u64)]>,
}

impl Row {
    /// The place of a host that lacks its bundle, and is outside the stage. No wave opens it.
    pub(crate) const HELD: u32 = u32::MAX;

    #[cfg(feature = "controller")]
    pub(crate) const fn new(id: Id, bundle: Digest) -> Self {
        Self {
            id,
            bundle,
            place: 0,
            is_watched: false,
            proven: None,
            replaces_push: None,
            prunes: None,
            repeats: false,
            is_staged: false,
            is_stranded: false,
            windows: Vec::new(),
            reboots: false,
            catches_up: false,
            origin: None,
            releases: None,
        }
    }

    /// Returns whether the waves of the current rollout decide when the host starts.
    pub(crate) const fn is_in_rollout(&self) -> bool {
        self.place > 0 && self.place < Self::HELD && !self.catches_up
    }

    pub(crate) fn release_of(&self, bundle: Digest) -> Option<u64> {
        let (releases, wanted) = (self.releases.as_ref()?, mark(bundle));
        let own = (bundle == self.bundle).then_some(releases.number);
        let earlier = || {
            releases
                .earlier
                .iter()
                .find_map(|(other, number)| (*other == wanted).then_some(*number))
        };
        own.or_else(earlier).filter(|number| *number > 0)
    }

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

/// The first 8 bytes of a digest.
pub(crate) type Mark = u64;

pub(crate) fn mark(digest: Digest) -> Mark {
    Mark::from_be_bytes(std::array::from_fn(|index| digest.0[index]))
}
