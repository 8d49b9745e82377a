//! Approvals: the rules in a key list, the content that approvers sign, and their signatures.
//!
//! The publish key signs the head, but cannot forge anything here. A host therefore trusts only the grants that enough
//! approvers have signed.

use super::{Bytes, Digest, Id, KeyList, ObjectKind, PublicKey};
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Format of a key list with [`ApprovalRules`]. An agent that would ignore the rules refuses this format.
pub(crate) const FORMAT_WITH_APPROVALS: u32 = 2;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApprovalRules {
    pub(crate) needed: usize,
    /// Number of the key list from which the site has demanded approvals without a break.
    pub(crate) since: u32,
    pub(crate) approvers: BTreeMap<String, PublicKey>,
    /// The selection of the hosts that need approvals, for messages.
    pub(crate) hosts: Option<String>,
    /// Object with the [`name_id`] of each host and pool that needs none. A new host therefore needs approvals.
    pub(crate) exempt: Option<Digest>,
}

/// Returns the ID of a host or pool that stays when its key changes.
pub(crate) fn name_id(cluster: &str, host: &HostName) -> Id {
    Digest::keyed(cluster.as_bytes(), host.as_str().as_bytes()).shorten()
}

/// The key list and the step of a head. A host refuses approvals that are older than it has seen.
pub(crate) type Serial = (u32, u64);

/// The grants of a release, and the signatures of its approvers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Proposal {
    pub(crate) serial: Serial,
    pub(crate) release: u64,
    /// An index whose shards have a [`Grant`] in each row.
    pub(crate) grants: Digest,
    pub(crate) approvals: Vec<Approval>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Approval {
    pub(crate) key: PublicKey,
    signature: Bytes<64>,
}

impl Proposal {
    /// Returns the digest that approvers sign.
    pub(crate) fn digest(&self, cluster: &str) -> Digest {
        let (keys, step) = self.serial;
        Digest::keyed(
            cluster.as_bytes(),
            format!("{keys} {step} {} {}", self.release, self.grants).as_bytes(),
        )
    }

    #[cfg(feature = "controller")]
    pub(crate) fn sign(&self, cluster: &str, key: &super::PrivateKey) -> Result<Approval, super::FormatError> {
        let signed = key.sign(ObjectKind::APPROVAL, &self.digest(cluster).0)?;
        Ok(Approval {
            key: key.public(),
            signature: Bytes(std::array::from_fn(|index| signed[index])),
        })
    }

    /// Returns the names of the approvers whose signatures are valid.
    pub(crate) fn approvers<'k>(&self, keys: &'k KeyList) -> Vec<&'k str> {
        let digest = self.digest(&keys.cluster);
        let has_signed = |key: &PublicKey| {
            let approval = self.approvals.iter().find(|approval| approval.key == *key);
            approval.is_some_and(|approval| {
                let signed = [&approval.signature.0[..], &digest.0].concat();
                key.verify(ObjectKind::APPROVAL, &signed).is_ok()
            })
        };
        let rules = keys.approvals.iter().filter(|rules| rules.since <= self.serial.0);
        let approvers = rules.flat_map(|rules| &rules.approvers);
        let approvers = approvers.filter(|(_, key)| has_signed(key));
        approvers.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns a text such as `approvals: 1 of 2, by ben`.
    #[cfg(feature = "controller")]
    pub(crate) fn count_approvals(&self, keys: &KeyList) -> String {
        let (names, needed) = (
            self.approvers(keys),
            keys.approvals.as_ref().map_or(0, |rules| rules.needed),
        );
        let list = (!names.is_empty()).then(|| format!(", by {}", names.join(", ")));
        format!("approvals: {} of {needed}{}", names.len(), list.unwrap_or_default())
    }

    pub(crate) fn is_approved(&self, keys: &KeyList) -> bool {
        let needed = keys.approvals.as_ref().map(|rules| rules.needed.max(1));
        needed.is_some_and(|needed| self.approvers(keys).len() >= needed)
    }
}

/// The copy of a bundle that approvers read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApproverCopy {
    /// Digest of the plain bundle. The approver compares it with the copy, and the host with its bundle.
    pub(crate) content: Digest,
    pub(crate) copy: Digest,
    /// Object with the secret of the copies, sealed to each approver.
    pub(crate) envelope: Digest,
}

/// The changes that a host or the members of a pool may make.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Grant {
    pub(crate) id: Id,
    pub(crate) bundle: Digest,
    pub(crate) review: ApproverCopy,
    /// Content of an approved earlier bundle with which new members may start.
    pub(crate) join: Option<Digest>,
    pub(crate) prunes: Option<Digest>,
    pub(crate) replaces_push: Option<String>,
}

impl Grant {
    /// Returns whether the grant allows this bundle with these additional rights.
    pub(crate) fn allows(&self, bundle: Digest, prunes: Option<Digest>, replaces_push: Option<&String>) -> bool {
        bundle == self.bundle
            && prunes.is_none_or(|prunes| self.prunes == Some(prunes))
            && replaces_push.is_none_or(|push| self.replaces_push.as_ref() == Some(push))
    }

    pub(crate) fn allows_join(&self, content: Digest) -> bool {
        self.review.content == content || self.join == Some(content)
    }
}
