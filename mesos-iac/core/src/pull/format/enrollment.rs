//! The input and the output of the agent's command `enroll`, which both `enroll` and join scripts call.

use super::{Id, KeyList, PublicKey, Serial, Version};
use crate::pull::store::{Address, Login};
use crate::words::{HostName, HumanDuration};
use serde::{Deserialize, Serialize};

/// The settings of a host that pulls. It has no `Debug`, because it contains secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Enrollment {
    pub(crate) format: u32,
    /// Name of the host or of its pool.
    pub(crate) host: HostName,
    pub(crate) address: Address,
    pub(crate) login: Option<Login>,
    pub(crate) keys: KeyList,
    /// Oldest head that the host accepts.
    pub(crate) floor: Version,
    /// Private key of the pool.
    pub(crate) pool_key: Option<String>,
    pub(crate) every: HumanDuration,
    pub(crate) drift_every: HumanDuration,
    pub(crate) repairs_drift: bool,
    /// Row IDs of the removed keys of the host. A host that has one of them makes a new key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) removed_keys: Vec<Id>,
    /// The newest approvals at the time of the enrollment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) approved: Option<Serial>,
    /// The options that the person has given. An enrolled host keeps its values of the others, and does not store this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) given: Option<EnrollOptions>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EnrollOptions {
    pub(crate) every: Option<HumanDuration>,
    pub(crate) drift_every: Option<HumanDuration>,
    pub(crate) repairs_drift: Option<bool>,
}

impl Enrollment {
    pub(crate) fn keep_omitted_options(&mut self, old: Option<&Self>) {
        if let Some((given, old)) = self.given.take().zip(old) {
            self.every = given.every.unwrap_or(old.every);
            self.drift_every = given.drift_every.unwrap_or(old.drift_every);
            self.repairs_drift = given.repairs_drift.unwrap_or(old.repairs_drift);
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Enrolled {
    pub(crate) key: PublicKey,
    /// Output of `uname -m`.
    pub(crate) arch: String,
}
