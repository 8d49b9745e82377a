//! Settings of the Mesos cluster. The tests change them, and pass them to the definition as JSON in `MESOS_SETUP`.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// A principal, and the environment variable with its secret.
pub(crate) type Login = (String, String);

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Setup {
    /// Directory with the packages. Its lock file is next to it.
    pub(crate) packages: PathBuf,
    /// Release of Mesos in these packages.
    pub(crate) release: String,
    pub(crate) is_clusterd: bool,
    pub(crate) has_default_files: bool,
    /// Environment variable with the password for ZooKeeper.
    pub(crate) digest: Option<String>,
    pub(crate) http_login: Option<Login>,
    pub(crate) allowed_lints: Vec<String>,
    /// True if the cluster lacks `m2` and `m3`.
    pub(crate) is_small: bool,
    /// Hosts that lack ZooKeeper.
    pub(crate) without_zookeeper: Vec<String>,
    pub(crate) zookeeper_log: Option<String>,
    /// Name of a pool of further agents.
    pub(crate) pool: Option<String>,
    pub(crate) masters: Masters,
    pub(crate) agents: Agents,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Masters {
    pub(crate) hosts: Vec<String>,
    pub(crate) retired: Vec<String>,
    pub(crate) flags: BTreeMap<String, String>,
    pub(crate) port: u16,
    pub(crate) changing_from: Option<usize>,
    pub(crate) credentials: Vec<Login>,
    /// Actions that everyone may perform, each with the field for its objects. If set, the ACLs deny all others.
    pub(crate) allowed_actions: Option<Vec<(String, String)>>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Agents {
    pub(crate) hosts: Vec<String>,
    pub(crate) retired: Vec<String>,
    pub(crate) flags: BTreeMap<String, String>,
    /// Resources of each agent. An agent also has one resource that is named after its host.
    pub(crate) resources: String,
    /// Value of the attribute `gen`.
    pub(crate) generation: u32,
    pub(crate) credential: Option<Login>,
    pub(crate) http_credentials: Vec<Login>,
    pub(crate) drains: bool,
    pub(crate) tasks_may_be_lost: bool,
    pub(crate) uses_cgroups: bool,
}
