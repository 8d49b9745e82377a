//! The reports and runs of a host. They are signed by the host, then by its pool if it has one, and sealed to the read
//! key.

use super::{
    Digest, FORMAT, FormatError, ObjectKind, Pause, PrivateKey, PublicKey, Serial, Version, default_if_unreadable,
};
use crate::model::run::turns::RoleStatus;
use crate::plan::Plan;
use crate::state::history::RunRecord;
use crate::survey::item::Survey;
use crate::words::{HostName, ResourceId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Time after which a host reports although it has no news.
pub(crate) const REPORT_INTERVAL: u64 = 60 * 60;

/// Age of its report from which a host counts as silent, and a member has left its pool.
#[cfg(feature = "controller")]
pub(crate) const SILENCE: u64 = 3 * REPORT_INTERVAL;

/// Generation of this agent. From 1, agents obey approvals, freezes and windows, and take the time from the store.
/// From 2, they reboot outside of their change windows.
pub(crate) const GENERATION: u32 = 2;

// Starts of the problems that count as failures. Agents of all releases write the first three.
#[cfg(feature = "controller")]
pub(crate) const REFUSED_OBJECT: &str = "invalid ";
pub(crate) const NO_DRIFT_CHECK: &str = "cannot check for drift";
pub(crate) const NO_REPAIR: &str = "cannot repair drift";
pub(crate) const FAILED_PUSH: &str = "the latest push has not succeeded";
pub(crate) const CRASHED_SERVICE: &str = "a service has ended and restarted since the release";

/// The latest state of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Grows with each report.
    pub(crate) number: u64,
    pub(crate) time: u64,
    /// Seconds between two ticks.
    pub(crate) every: u64,
    /// Name that a member of a pool gives itself. It need not be unique.
    pub(crate) machine_name: Option<HostName>,
    /// Output of `uname -m`.
    pub(crate) arch: String,
    /// Operating system and its release.
    pub(crate) system: String,
    pub(crate) agent: Option<Digest>,
    /// Newest head that the host had accepted before it checked `roles`.
    pub(crate) seen: Version,
    /// Newest bundle that was due, and what has become of it.
    pub(crate) bundle: Option<Digest>,
    pub(crate) progress: Progress,
    /// State of the roles with rolling updates, by qualified name.
    pub(crate) roles: BTreeMap<String, RoleStatus>,
    /// Name of the first failed health check, by the short name of its role.
    #[serde(default)]
    pub(crate) failed_checks: BTreeMap<String, String>,
    /// Hosts that this host keeps out of service.
    #[serde(default)]
    pub(crate) drained_hosts: BTreeSet<HostName>,
    /// Differences that remained after the latest run, without the unchanged resources.
    pub(crate) plan: Option<Plan>,
    /// Number of resources that `plan` omits because they are unchanged.
    pub(crate) unchanged: usize,
    /// Number of differences that did not fit into the report.
    pub(crate) omitted: usize,
    /// Reason why the host has refused the head, or cannot read an object.
    pub(crate) problem: Option<String>,
    pub(crate) pause: Option<Pause>,
    /// Number of the latest [`StoredRun`].
    pub(crate) runs: u64,
    /// True if the host has left its pool, or is no longer enrolled.
    pub(crate) is_farewell: bool,
    /// Survey of the latest run or drift check, if the definition asks for it.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "default_if_unreadable"
    )]
    pub(crate) unmanaged: Option<Survey>,
    /// [`GENERATION`] of the agent, or 0 for an earlier one.
    #[serde(default)]
    pub(crate) generation: u32,
    /// Seconds that the clock of the host is behind that of the store.
    #[serde(default)]
    pub(crate) clock_offset: i64,
    /// ID of the origin of the rollout for which the host has adopted `bundle`.
    #[serde(default)]
    pub(crate) origin: Option<String>,
    /// The list of orphans that the host has pruned with `bundle`.
    #[serde(default)]
    pub(crate) pruned: Option<Digest>,
    /// True if a reboot of the bundle is due.
    #[serde(default)]
    pub(crate) awaits_reboot: bool,
    /// True if the host has left that reboot out, because its reboot windows were closed.
    #[serde(default)]
    pub(crate) has_deferred_reboot: bool,
    /// The newest approvals that the host has seen.
    #[serde(default)]
    pub(crate) approved: Serial,
    /// With [`Progress::Pushed`], the last bundle that the host has applied completely.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pushed_over: Option<Digest>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Progress {
    /// The host has no bundle yet.
    #[default]
    Waiting,
    /// The first run of the bundle has not ended, for example because the host reboots.
    Running,
    /// The bundle is applied and confirmed. The report may still have drift or unhealthy roles.
    Applied,
    /// The host tries again at each drift check.
    Failed(String),
    /// The host never runs this bundle again.
    Reverted(String),
    /// The host only plans, because the bundle would undo a push.
    Pushed(Push),
}

/// The changes of `apply` that a bundle would undo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Push {
    /// ID, author and time of the latest push.
    pub(crate) id: String,
    pub(crate) author: String,
    pub(crate) time: u64,
    pub(crate) resources: Vec<ResourceId>,
}

/// A run that has changed or failed something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredRun {
    /// Counts the stored runs of the host from 1, so that a gap shows a loss.
    pub(crate) number: u64,
    pub(crate) machine_name: Option<HostName>,
    pub(crate) record: RunRecord,
}

impl StoredRun {
    /// Returns the end of its name. A host that was restored from a snapshot uses numbers again.
    pub(crate) fn tag(&self) -> super::Id {
        Digest::keyed(self.record.origin.id.as_bytes(), &self.record.started.to_be_bytes()).shorten()
    }
}

#[derive(Serialize, Deserialize)]
struct Envelope<T> {
    format: u32,
    cluster: String,
    key: PublicKey,
    content: T,
}

/// The keys with which a host signs.
#[derive(Debug, Clone)]
pub(crate) struct HostKeys {
    pub(crate) own: PrivateKey,
    pub(crate) pool: Option<PrivateKey>,
}

impl HostKeys {
    /// Signs and seals a [`Report`] or a [`StoredRun`].
    pub(crate) fn seal(
        &self,
        kind: ObjectKind,
        content: &impl Serialize,
        keys: &super::KeyList,
    ) -> Result<Vec<u8>, FormatError> {
        let envelope = Envelope {
            format: FORMAT,
            cluster: keys.cluster.clone(),
            key: self.own.public(),
            content,
        };
        let mut signed = self.own.sign(kind, &kind.encode(&envelope)?)?;
        if let Some(pool) = &self.pool {
            signed = pool.sign(kind, &signed)?;
        }
        keys.read.seal(kind, &signed)
    }
}

/// The expected sender of a report or run.
#[cfg(feature = "controller")]
#[derive(Debug, Clone, Copy)]
pub(crate) enum Sender {
    Host(PublicKey),
    /// Any member of the pool whose own key has the ID in the name of the object.
    Member {
        pool: PublicKey,
        report_id: super::Id,
    },
}

#[cfg(feature = "controller")]
impl Sender {
    /// Returns the own key of the sender, and the content of an object that the read key has opened.
    pub(crate) fn verify<T: serde::de::DeserializeOwned>(
        &self,
        kind: ObjectKind,
        opened: &[u8],
        cluster: &str,
    ) -> Result<(PublicKey, T), FormatError> {
        let (signed, report_id) = match self {
            Self::Host(key) => (opened, key.report_id()),
            Self::Member { pool, report_id } => (pool.verify(kind, opened)?, *report_id),
        };
        let envelope: Envelope<T> = kind.decode(super::keys::skip_signature(signed))?;
        envelope.key.verify(kind, signed)?;
        kind.check_format(envelope.format)?;
        match envelope.cluster == cluster && envelope.key.report_id() == report_id {
            true => Ok((envelope.key, envelope.content)),
            false => Err(kind.error("it belongs to another host or cluster")),
        }
    }
}
