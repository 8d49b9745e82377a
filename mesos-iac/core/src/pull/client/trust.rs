//! Decides which heads a host accepts.

use crate::pull::format::{
    Digest, Enrollment, FormatError, Head, KeyList, ObjectKind, Proposal, Release, Serial, Version,
};
use serde::{Deserialize, Serialize};

/// The newest key list and head that a host has accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Trust {
    pub(super) keys: KeyList,
    pub(super) head: Option<Head>,
    /// Digest of the signed head.
    digest: Option<Digest>,
    /// The newest approvals in any accepted head.
    #[serde(default)]
    pub(super) approved: Serial,
    /// The grants of these approvals.
    #[serde(default)]
    grants: Option<Digest>,
}

impl Trust {
    pub(super) fn new(enrollment: &Enrollment) -> Self {
        Self {
            keys: enrollment.keys.clone(),
            head: None,
            digest: None,
            approved: enrollment.approved.unwrap_or_default(),
            grants: None,
        }
    }

    pub(super) fn version(&self) -> Version {
        self.head.as_ref().map(|head| head.version).unwrap_or_default()
    }

    pub(super) fn release(&self) -> Option<&Release> {
        self.head.as_ref()?.release.as_ref()
    }

    /// Returns whether `signed` is the accepted head, and no key list has followed it.
    pub(super) fn knows(&self, signed: &[u8]) -> bool {
        self.digest == Some(Digest::of(signed)) && self.version().keys == self.keys.number
    }

    /// Returns whether the host has seen newer approvals, or others with the same serial.
    pub(super) fn has_superseded(&self, proposal: &Proposal) -> bool {
        proposal.serial < self.approved
            || proposal.serial == self.approved && self.grants.is_some_and(|grants| grants != proposal.grants)
    }

    /// Accepts a newer head, or confirms that the accepted one is still valid.
    pub(super) fn accept(&mut self, signed: &[u8], floor: Version, now: u64) -> Result<(), FormatError> {
        let head = self.keys.verify_head(signed)?;
        let refusal = if head.version < floor {
            "it is older than the enrollment of this host"
        } else if head.version <= self.version() && !self.knows(signed) {
            "it is not newer than the head that this host has accepted"
        } else if head.expires <= now {
            "it has expired; run `publish --renew`"
        } else {
            let proposal = head
                .release
                .as_ref()
                .and_then(|release| release.course.approved.as_ref());
            if let Some(newer) = proposal.filter(|it| !self.has_superseded(it) && it.is_approved(&self.keys)) {
                (self.approved, self.grants) = (newer.serial, Some(newer.grants));
            }
            (self.head, self.digest) = (Some(head), Some(Digest::of(signed)));
            return Ok(());
        };
        Err(ObjectKind::HEAD.error(refusal))
    }
}
