//! The data that the driver and the cluster program exchange.

use serde::{Deserialize, Serialize};

/// File in the working directory from which the program reads its [`Definition`].
pub(crate) const DEFINITION_FILE: &str = "definition.json";

/// Both hosts run the app. The first one also gets the items.
pub(crate) const HOSTS: [&str; 2] = ["one", "two"];

/// A run that misses this file creates it, and is killed.
pub(crate) const TRIPWIRE: &str = "/srv/tripwire";

/// File that exists on the second host with the content `drained` while the first host is drained.
pub(crate) const DRAIN_FILE: &str = "/srv/balancer";

/// Number of values that [`Item::value`] can have.
pub(crate) const VALUES: u8 = 3;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Definition {
    pub(crate) is_for_sandboxes: bool,
    pub(crate) update: Update,
    /// Content of the file that restarts the app.
    pub(crate) release: Quality,
    /// Content of the file that reloads the app.
    pub(crate) settings: Quality,
    pub(crate) items: Vec<Item>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) enum Update {
    #[default]
    AtOnce,
    Rolling,
    RollingWithDrain,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) enum Quality {
    #[default]
    Good,
    Better,
    /// The app runs, but fails its health check.
    Unhealthy,
    /// The app exits just after it reads the file. In a sandbox, it only fails its health check.
    Fatal,
}

/// The arguments of a generator.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Item {
    /// Number by which later steps refer to the item.
    pub(crate) id: u8,
    pub(crate) generator: String,
    /// Items of one slot share their directory, names and secret, so that they meet.
    pub(crate) slot: u8,
    pub(crate) value: u8,
    pub(crate) has_option: bool,
    pub(crate) is_secret: bool,
    /// Response of the app to a change of the item.
    pub(crate) refresh: Option<Refresh>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Refresh {
    Restart,
    Reload,
}

/// A class of generators, which decides where and how often they are drawn.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Class {
    /// Writes the files of a slot. Drawn most often, because these generators interact most.
    Files,
    /// Works on test hosts and in sandboxes.
    General,
    /// Needs the kernel, a network or a program that test hosts lack, or would lock the test out.
    SandboxOnly,
}

/// A resource of a compiled definition.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct DeclaredResource {
    pub(crate) host: String,
    pub(crate) id: String,
    pub(crate) is_running: bool,
    pub(crate) is_absent: bool,
    /// True if a change of the resource restarts or reloads the app.
    pub(crate) is_watched: bool,
}
