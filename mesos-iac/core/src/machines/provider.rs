//! The interface to the tools that create machines.

use super::error::{MachineError, Result};
use super::{Machine, MachineSpec, Seed};
use crate::collect::CollectTree as _;
use crate::model::{Cluster, ClusterBuilder};
use crate::words::{HostName, Location};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

/// Value of [`Machine::PROVIDER`] for a host whose machine already exists. `launch` skips such a host.
pub(super) const NO_PROVIDER: &str = "none";

/// A map from file paths to file contents. The paths are relative to [`Request::directory`].
pub type Files = BTreeMap<String, String>;

/// A backend that creates machines. Passed to [`ClusterBuilder::provider`].
///
/// `launch` and `terminate` write the [files](Self::files), show the [preview](Self::preview), ask for confirmation,
/// and call [`apply`](Self::apply). If a command is run again after an interruption, it repeats all these steps.
pub trait Provider: Send + Sync + 'static {
    /// Returns the name of the provider, such as `heat`. Hosts select the provider by setting [`Machine::PROVIDER`] to
    /// this name.
    fn name(&self) -> &str;

    /// Returns the input files for the external tool that the provider runs. Must not change anything. Put the files
    /// for the machine `NAME` under `hosts/NAME/`, which is deleted when that machine is terminated.
    ///
    /// # Errors
    /// The provider cannot create one of the machines.
    fn files(&self, request: &Request) -> Result<Files>;

    /// Returns one line for each change that the provider's external tool would make.
    ///
    /// # Errors
    /// The tool fails.
    fn preview(&self, _request: &Request) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Creates the requested machines that do not exist yet, and destroys the machines in [`Request::removed`]. If no
    /// machine remains, also destroys shared objects, such as networks. Returns the addresses of all remaining
    /// machines.
    ///
    /// # Errors
    /// The tool fails.
    fn apply(&self, request: &Request) -> Result<BTreeMap<HostName, Addresses>>;

    /// Returns instructions for starting the machines by hand, or `None` if the provider starts them itself. If there
    /// are instructions, `terminate` does not destroy the machines, but only stops managing them.
    fn manual_step(&self) -> Option<&str> {
        None
    }

    /// Returns whether the machines are in the network of the lab.
    #[doc(hidden)]
    fn is_lab(&self) -> bool {
        false
    }
}

/// Generates the builder method `named` for a provider with a `name` field.
macro_rules! named_method {
    () => {
        /// Renames the provider, so that a definition can have several providers of the same type.
        pub fn named(mut self, name: impl Into<String>) -> Self {
            self.name = name.into();
            self
        }
    };
}
pub(super) use named_method;

/// The machines that one provider must create, keep or destroy.
#[derive(Debug)]
#[non_exhaustive]
pub struct Request {
    /// Name of the cluster.
    pub cluster: String,
    /// Random ID of the local directory in which `launch` stores the cluster's state. The ID distinguishes two clusters
    /// that have the same name.
    pub id: String,
    /// Absolute path of the provider's private directory.
    pub directory: PathBuf,
    /// All machines that must exist, each with its initial SSH host key.
    pub machines: Vec<(MachineSpec, Seed)>,
    /// Machines to create. After an interrupted run, some of them may already exist.
    pub added: Vec<HostName>,
    /// Machines to destroy.
    pub removed: Vec<HostName>,
    /// `true` if at least one machine from an earlier `launch` with this provider was fully created and has not been
    /// terminated.
    pub(super) has_launched: bool,
    /// Shell command that starts this cluster program again, with the inputs of the current invocation.
    pub(super) own_command: String,
}

impl Request {
    /// Iterates over the specifications of the machines, without their initial SSH host keys.
    pub fn specs(&self) -> impl Iterator<Item = &MachineSpec> {
        self.machines.iter().map(|(machine, _)| machine)
    }

    /// Returns the cloud-init configuration of each machine, as the file `hosts/NAME/user-data`.
    #[must_use]
    pub fn user_data(&self) -> Files {
        let file = |(machine, seed): &(MachineSpec, Seed)| (machine.file("user-data"), seed.cloud_config(machine));
        self.machines.iter().map(file).collect_tree()
    }

    /// Returns an [`apply`](Provider::apply) result in which every machine keeps its declared address.
    #[must_use]
    pub fn unchanged_addresses(&self) -> BTreeMap<HostName, Addresses> {
        self.specs()
            .map(|machine| (machine.name.clone(), Addresses::default()))
            .collect_tree()
    }
}

/// The addresses that a provider assigned to a machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Addresses {
    /// Address of the machine's network card.
    pub address: Option<String>,
    /// Address for SSH connections, if it differs from `address`.
    pub connect: Option<String>,
}

impl ClusterBuilder {
    /// Adds a provider, which `launch` uses to create machines. The first provider is the default;
    /// [`Machine::PROVIDER`] selects another one.
    #[track_caller]
    pub fn provider(self, provider: impl Provider) -> Self {
        let provider: Box<dyn Provider> = Box::new(provider);
        self.with_extension(Arc::new(provider), Machine::attributes(&Location::caller()))
    }
}

/// Returns the providers in order of declaration. A definition without providers is an error.
pub(crate) fn providers(cluster: &Cluster) -> Result<Vec<&dyn Provider>> {
    let providers: Vec<&dyn Provider> = cluster.extensions::<Box<dyn Provider>>().map(Box::as_ref).collect();
    if providers.is_empty() {
        return Err(MachineError::invalid(
            format!("cluster `{}` has no provider", cluster.name()),
            "add one from `mesos_iac::machines` to the definition, such as `.provider(Heat::new())`",
        ));
    }
    for (index, provider) in providers.iter().enumerate() {
        let name = provider.name();
        // Validate the name, because it is used as a directory name.
        let message = if HostName::new(name).is_err() || name == NO_PROVIDER {
            format!("invalid provider name {name:?}: expected letters, digits, `-`, `_` and `.`, but not `none`")
        } else if providers[..index].iter().any(|other| other.name() == name) {
            format!("duplicate provider `{name}`")
        } else {
            continue;
        };
        return Err(MachineError::invalid(message, "rename the provider with `.named(…)`"));
    }
    Ok(providers)
}

/// Merges `addition` into `base`. JSON objects are merged recursively. Any other value in `addition` replaces the value
/// in `base`.
pub(super) fn merge_json(base: &mut Json, addition: Json) {
    match (base, addition) {
        (Json::Object(base), Json::Object(addition)) => {
            for (key, value) in addition {
                merge_json(base.entry(key).or_insert(Json::Null), value);
            }
        }
        (base, addition) => *base = addition,
    }
}
