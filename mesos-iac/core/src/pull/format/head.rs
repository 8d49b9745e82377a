//! The head, and the key lists that say who may sign it.

use super::keys::skip_signature;
use super::{Digest, FormatError, Id, ObjectKind, PublicKey};
use crate::state::history::RunOrigin;
use crate::words::HumanDuration;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(crate) const DAY: u64 = 24 * 60 * 60;

/// Time after which hosts refuse a head.
#[cfg(feature = "controller")]
pub(crate) const HEAD_LIFETIME: u64 = 30 * DAY;

/// The public keys of the operators.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyList {
    pub(crate) format: u32,
    pub(crate) cluster: String,
    /// Position in the chain of lists, from 1.
    pub(crate) number: u32,
    /// Signs this list and the next one.
    pub(crate) root: PublicKey,
    /// Signs heads.
    pub(crate) publish: PublicKey,
    /// Opens reports.
    pub(crate) read: PublicKey,
}

impl KeyList {
    /// Signs the list with its own root key and with that of the previous list. The first list passes its own twice.
    #[cfg(feature = "controller")]
    pub(crate) fn sign(&self, root: &super::PrivateKey, previous: &super::PrivateKey) -> Result<Vec<u8>, FormatError> {
        let kind = ObjectKind::KEY_LIST;
        previous.sign(kind, &root.sign(kind, &kind.encode(self)?)?)
    }

    /// Reads the list that follows this one.
    pub(crate) fn verify_next(&self, signed: &[u8]) -> Result<Self, FormatError> {
        let kind = ObjectKind::KEY_LIST;
        let inner = self.root.verify(kind, signed)?;
        let next: Self = kind.decode(skip_signature(inner))?;
        next.root.verify(kind, inner)?;
        kind.check_format(next.format)?;
        match next.cluster == self.cluster && Some(next.number) == self.number.checked_add(1) {
            true => Ok(next),
            false => Err(kind.error(format!(
                "expected the successor of list {} of {}",
                self.number, self.cluster
            ))),
        }
    }

    /// Reads a head that the publish key of this list has signed. The caller checks its version and its expiry.
    pub(crate) fn verify_head(&self, signed: &[u8]) -> Result<Head, FormatError> {
        let kind = ObjectKind::HEAD;
        let head: Head = kind.decode(self.publish.verify(kind, signed)?)?;
        kind.check_format(head.format)?;
        match head.cluster == self.cluster && head.version.keys == self.number {
            true => Ok(head),
            false => Err(kind.error(format!(
                "expected the cluster {} and key list {}",
                self.cluster, self.number
            ))),
        }
    }
}

/// The position of a head in the order of all heads. A host accepts only a greater one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Version {
    /// Number of the key list.
    pub(crate) keys: u32,
    /// 0 before the first `publish`.
    pub(crate) release: u64,
    /// Grows with each write of the head.
    pub(crate) step: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub(crate) format: u32,
    pub(crate) cluster: String,
    pub(crate) version: Version,
    pub(crate) written: u64,
    pub(crate) expires: u64,
    pub(crate) release: Option<Release>,
    /// Pauses by row ID.
    pub(crate) pauses: BTreeMap<Id, Pause>,
}

/// A published definition, and the state of its rollout.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Release {
    /// Author, commit and note, which hosts record in their history.
    pub(crate) origin: RunOrigin,
    pub(crate) index: Digest,
    /// Object that only publishers read. It describes the bundles and the rules of the rollout.
    pub(crate) manifest: Digest,
    /// Highest place whose host may start its bundle.
    pub(crate) open: u32,
    /// Number of waves that have been opened.
    pub(crate) waves: u32,
    /// Step of the head that asked for the latest roll call. A watched host answers with a report.
    pub(crate) roll_call: u64,
    /// Reason why no further host may start.
    pub(crate) halted: Option<String>,
    /// True once the last wave has ended.
    pub(crate) is_complete: bool,
    /// Time in which a host must reach the store after a new bundle, or else revert it.
    pub(crate) confirm_within: HumanDuration,
}

/// A time in which a host changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pause {
    pub(crate) author: String,
    pub(crate) reason: String,
    pub(crate) until: u64,
}

impl Pause {
    const MAX_REASON_BYTES: usize = 200;

    pub(crate) fn parse_length(text: &str) -> Result<HumanDuration, String> {
        match text.strip_suffix('d').and_then(|days| days.parse::<u32>().ok()) {
            Some(days) => Ok(HumanDuration(std::time::Duration::from_secs(u64::from(days) * DAY))),
            None => text
                .parse()
                .map_err(|_| "expected a whole number and a unit (s, m, h or d), such as `4h`".to_owned()),
        }
    }

    pub(crate) fn new(author: String, reason: String, length: HumanDuration, now: u64) -> Result<Self, String> {
        if !(1..=7 * DAY).contains(&length.0.as_secs()) {
            return Err(format!("invalid length of a pause {length}: expected 1s to 7d"));
        }
        if reason.trim().is_empty() || reason.len() > Self::MAX_REASON_BYTES {
            return Err(format!(
                "invalid reason of a pause: expected 1-{} bytes",
                Self::MAX_REASON_BYTES
            ));
        }
        Ok(Self {
            author,
            reason,
            until: now + length.0.as_secs(),
        })
    }
}
