//! The head, and the key lists that say who may sign it.

use super::keys::skip_signature;
use super::{
    ApprovalRules, Digest, FORMAT_WITH_APPROVALS, FormatError, Id, ObjectKind, Proposal, PublicKey, Row, Window,
};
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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) approvals: Option<ApprovalRules>,
}

impl KeyList {
    /// Signs the list with its own root key and with that of the previous list. The first list passes its own twice.
    #[cfg(feature = "controller")]
    pub(crate) fn sign(&self, root: &super::PrivateKey, previous: &super::PrivateKey) -> Result<Vec<u8>, FormatError> {
        let kind = ObjectKind::KEY_LIST;
        previous.sign(kind, &root.sign(kind, &kind.encode(self)?)?)
    }

    /// Returns whether an agent without approvals has stored this list, and has dropped its rules.
    pub(crate) const fn lacks_rules(&self) -> bool {
        self.format == FORMAT_WITH_APPROVALS && self.approvals.is_none()
    }

    /// Reads a list without verifying it.
    pub(crate) fn peek(signed: &[u8]) -> Result<Self, FormatError> {
        ObjectKind::KEY_LIST.decode(skip_signature(skip_signature(signed)))
    }

    /// Reads the list that follows this one.
    pub(crate) fn verify_next(&self, signed: &[u8]) -> Result<Self, FormatError> {
        let kind = ObjectKind::KEY_LIST;
        let inner = self.root.verify(kind, signed)?;
        let next: Self = kind.decode(skip_signature(inner))?;
        next.root.verify(kind, inner)?;
        if next.format != FORMAT_WITH_APPROVALS {
            kind.check_format(next.format)?;
        }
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

#[cfg(feature = "controller")]
impl std::fmt::Display for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "key list {}, release {}, step {}",
            self.keys, self.release, self.step
        )
    }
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
    /// A pause of all hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) freeze: Option<Pause>,
    /// The decision of a person that begins or ends with this head. The next head lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) decided: Option<RunOrigin>,
}

impl Head {
    /// Gives the pause of each first row to the second.
    #[cfg(feature = "controller")]
    pub(crate) fn move_pauses(&mut self, rows: &[(Id, Id)]) {
        for (old, new) in rows {
            if let Some(pause) = self.pauses.remove(old) {
                self.pauses.entry(*new).or_insert(pause);
            }
        }
    }

    pub(crate) fn freeze_at(&self, now: u64) -> Option<&Pause> {
        self.freeze.as_ref().filter(|freeze| freeze.until > now)
    }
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
    #[serde(default)]
    pub(crate) course: Course,
}

impl Release {
    pub(crate) const fn is_running(&self) -> bool {
        !self.is_complete && self.halted.is_none()
    }

    /// Returns the origin that a host records for its row. `number` is that of the release.
    pub(crate) fn origin_for(&self, row: Option<&Row>, number: u64) -> RunOrigin {
        let own = row.and_then(|row| row.origin.as_deref()).cloned();
        own.unwrap_or_else(|| RunOrigin {
            release: Some(number),
            ..self.origin.clone()
        })
    }

    /// Returns the reason of a halt by the command `halt`, and on request that of one by `freeze`.
    #[cfg(feature = "controller")]
    pub(crate) fn halt_by_person(&self, includes_freeze: bool) -> Option<&str> {
        self.halted
            .as_deref()
            .filter(|reason| reason.starts_with("halted by ") || includes_freeze && reason.starts_with("frozen by "))
    }
}

/// The decisions of operators about a release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Course {
    /// The selection that the latest rollout has added, if hosts are held.
    pub(crate) stage: Option<String>,
    /// Number of hosts and pools that have not got the release, and wait for `promote`.
    pub(crate) held: usize,
    /// The oldest release to which a rollback returns. Only mesos-iac 0.1.3 names its objects.
    pub(crate) previous: Option<EarlierRelease>,
    /// A complete earlier rollout of the same bundles. Only mesos-iac 0.1.3 writes it.
    pub(crate) equal: Option<EarlierRelease>,
    /// True if the release has earlier bundles.
    pub(crate) is_rollback: bool,
    /// True if the rollout ignores the freeze and all windows.
    pub(crate) overrides: bool,
    /// True if a host that has applied the release checks its resources at each roll call, and repairs nothing.
    pub(crate) soaks: bool,
    pub(crate) windows: Vec<Window>,
    /// The latest grants with enough approvals.
    pub(crate) approved: Option<Proposal>,
    /// The grants that wait for approvals.
    pub(crate) proposal: Option<Proposal>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EarlierRelease {
    pub(crate) number: u64,
    pub(crate) index: Digest,
    pub(crate) manifest: Digest,
}

/// A time in which a host changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pause {
    pub(crate) author: String,
    pub(crate) reason: String,
    pub(crate) until: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_freeze: bool,
}

impl Pause {
    const MAX_REASON_BYTES: usize = 200;
    /// The end of a freeze that lasts until `unfreeze`: the last second of the year 9999.
    pub(crate) const ENDLESS: u64 = 253_402_300_799;

    /// Returns the one that ends last, so that a person does not cut short what another one has decided.
    pub(crate) fn or_longer(self, earlier: Option<Self>) -> Self {
        earlier.filter(|earlier| earlier.until > self.until).unwrap_or(self)
    }

    pub(crate) const fn verb(&self) -> &'static str {
        if self.is_freeze { "frozen" } else { "paused" }
    }

    pub(crate) fn check_reason(reason: &str) -> Result<(), String> {
        match reason.trim().is_empty() || reason.len() > Self::MAX_REASON_BYTES {
            true => Err(format!("expected 1-{} bytes", Self::MAX_REASON_BYTES)),
            false => Ok(()),
        }
    }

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
        Self::check_reason(&reason).map_err(|expected| format!("invalid reason of a pause: {expected}"))?;
        Ok(Self {
            author,
            reason,
            is_freeze: false,
            until: now + length.0.as_secs(),
        })
    }
}
