//! Implements `--lab`, which runs a command against the cluster's lab instead of its real hosts.

use super::args::{Command, ConnectionArguments, Selection, TargetArguments};
use super::commands::{PromoteArguments, PublishArguments, RollbackArguments, StoreCommand};
use super::environment::Environment;
use super::error::CliError;
use super::selection;
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::lab::{DEFAULT_HOME, Destination, HostState, Lab, LabError, Member, Namespace};
use crate::model::hooks::Simulation;
use crate::model::{Cluster, Host};
use crate::pull::site::Site;
use crate::words::{HostName, fold_names};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::OnceLock;

/// Original network namespace of this process. Set when the main thread enters the lab's namespace.
static ORIGINAL_NAMESPACE: OnceLock<Namespace> = OnceLock::new();

impl From<LabError> for CliError {
    fn from(error: LabError) -> Self {
        let converted = match error {
            LabError::Failed { .. } | LabError::Io(..) | LabError::Overlay(..) => Self::failed(error.to_string()),
            _ => Self::usage(error.to_string()),
        };
        error
            .hint()
            .into_iter()
            .fold(converted.with_details(error.output()), Self::with_hint)
    }
}

/// Returns the value of an environment variable, or `None` if the variable is unset or empty.
pub(super) fn non_empty_variable(name: &str) -> Option<String> {
    let value = Environment::variable(name).filter(|value| !value.is_empty())?;
    Some(String::from_utf8_lossy(&value).into_owned())
}

/// Returns the directory that holds all labs and their images.
pub(super) fn labs_directory() -> PathBuf {
    non_empty_variable("MESOS_IAC_LAB_DIR")
        .as_deref()
        .unwrap_or(DEFAULT_HOME)
        .into()
}

pub(super) fn lab_members(cluster: &Cluster) -> Vec<Member> {
    cluster.hosts().iter().map(Member::from).collect()
}

/// Returns whether this command runs with `--lab`.
pub(super) fn is_in_lab() -> bool {
    ORIGINAL_NAMESPACE.get().is_some()
}

/// Returns the file that `enroll --lab --pool` writes and `lab join` runs.
pub(super) fn join_script_in_lab(site: &Site, pool: &HostName) -> PathBuf {
    site.directory.join(format!("join-{pool}.sh"))
}

/// Returns the pool of a host that `lab join` has named `POOL-NUMBER`.
pub(super) fn pool_of_member<'c>(cluster: &'c Cluster, host: &HostName) -> Option<&'c HostName> {
    let (pool, number) = host.as_str().rsplit_once('-')?;
    let is_member = number.parse::<u16>().is_ok() && cluster.host_index(host.as_str()).is_none();
    cluster
        .pools()
        .iter()
        .map(Host::name)
        .find(|name| is_member && name.as_str() == pool)
}

/// Guard for a command that runs in a lab. When dropped, it warns about the downloads that the lab's proxy refused
/// during the command.
pub(super) struct LabRunGuard {
    lab: Lab,
    /// Directory that replaces `--machines`, so that the command cannot find the real store.
    pub(super) machines: PathBuf,
    earlier_refusals: usize,
}

impl Drop for LabRunGuard {
    fn drop(&mut self) {
        let reasons: BTreeSet<String> = self
            .lab
            .refused_downloads()
            .into_iter()
            .skip(self.earlier_refusals)
            .collect_tree();
        for reason in reasons {
            Environment::print_to_stderr(&format!("warning: refused a download: {reason}\n"));
        }
    }
}

/// Makes `command` run against the lab: gives each host its lab address, and switches to the lab's SSH settings. Also
/// moves this thread into the lab's network namespace, so that neither this thread nor the threads and programs that it
/// starts can reach a real host.
pub(super) fn redirect_command_to_lab(cluster: &mut Cluster, command: &mut Command) -> Result<LabRunGuard, CliError> {
    let arguments = connection_arguments(command)?;
    let lab = Lab::of_cluster(&labs_directory(), cluster.name())?;
    let namespace = lab.namespace()?;
    assign_lab_addresses(&lab, cluster)?;
    if let Some((connection, selection)) = arguments {
        connection.ssh_config = Some("none".into());
        connection.known_hosts = vec![lab.known_hosts_file()];
        connection.identity.insert(0, lab.key_file());
        warn_about_stopped_hosts(&lab, cluster, selection)?;
        // Ignore errors in the definition here, because the command reports them when it compiles the cluster.
        if let Ok(compiled) = cluster.compile() {
            allow_resources(&lab, cluster, &compiled)?;
        }
    }
    if let Command::Store(StoreCommand::Init(arguments)) = command {
        arguments.use_lab_store(&lab.store_directory(), Lab::STORE_MOUNT)?;
    }
    let outside = Namespace::current()?;
    ORIGINAL_NAMESPACE.get_or_init(|| outside);
    namespace.enter()?;
    Ok(LabRunGuard {
        earlier_refusals: lab.refused_downloads().len(),
        machines: lab.machines_directory(),
        lab,
    })
}

pub(super) fn assign_lab_addresses(lab: &Lab, cluster: &mut Cluster) -> Result<(), CliError> {
    cluster.facts.is_verified = false;
    let addresses = lab.reserve(&lab_members(cluster))?;
    for host in cluster.hosts_mut() {
        let address = addresses
            .get(host.name())
            .ok_or_else(|| LabError::UnknownHost(host.name().clone()))?;
        host.redirect_connections(*address);
    }
    Ok(())
}

/// Allows the downloads and the kernel parameters of all hosts and members of pools.
pub(super) fn allow_resources(lab: &Lab, cluster: &Cluster, compiled: &Compiled) -> Result<(), CliError> {
    let mut servers = download_servers(&compiled.hosts);
    servers.extend(download_servers(&compiled.pools));
    lab.allow_downloads(servers, None)?;
    let existing = lab.hosts()?;
    let members = existing.iter().filter_map(|host| {
        Some((
            &host.name,
            compiled.pool(pool_of_member(cluster, &host.name)?.as_str())?,
        ))
    });
    let hosts: Vec<_> = compiled
        .hosts
        .iter()
        .map(|host| (host.name(), host))
        .chain(members)
        .collect();
    allow_sysctls(lab, &hosts)
}

/// Calls `work` outside the lab's network namespace, for example to fetch secrets over the real network.
pub(super) fn run_outside_lab<T>(work: impl FnOnce() -> T) -> Result<T, CliError> {
    match ORIGINAL_NAMESPACE.get() {
        Some(namespace) => Ok(namespace.within(work)?),
        None => Ok(work()),
    }
}

/// Returns the command's connection options and host selection, or `None` if the command does not connect to hosts.
/// Rejects commands and options that do not work in a lab.
fn connection_arguments(command: &mut Command) -> Result<Option<(&mut ConnectionArguments, &Selection)>, CliError> {
    const fn parts_of(target: &mut TargetArguments) -> (&Option<PathBuf>, &mut ConnectionArguments, &Selection) {
        (&target.sandbox, &mut target.connection, &target.selection)
    }
    let conflict = |other: &str| {
        CliError::usage(format!("`--lab` cannot be used with {other}"))
            .with_hint("use `--lab` as in `apply --lab`; the lab has its own SSH settings and known hosts")
    };
    let (sandbox, connection, selection) = match command {
        Command::Check(_) | Command::List(_) | Command::Explain(_) | Command::Render(_) | Command::Graph(_) => {
            return Ok(None);
        }
        Command::Store(_)
        | Command::Pause(_)
        | Command::Resume(_)
        | Command::Approve(_)
        | Command::Halt(_)
        | Command::Freeze(_)
        | Command::Unfreeze(_) => return Ok(None),
        Command::Enroll(command) if command.pool.is_some() => return Ok(None),
        Command::Enroll(command) => (&None, &mut command.connection, &command.selection),
        Command::Publish(PublishArguments { rollout, .. })
        | Command::Promote(PromoteArguments { rollout, .. })
        | Command::Rollback(RollbackArguments { rollout, .. }) => {
            (&None, &mut rollout.connection, &Selection { limit: None })
        }
        Command::Facts(command) => (&None, &mut command.connection, &command.selection),
        Command::Fetch(command) => (&None, &mut command.connection, &command.selection),
        Command::Originals(command) => (&None, &mut command.connection, &command.selection),
        Command::Unmanaged(command) => (&None, &mut command.survey.connection, &command.selection),
        Command::Run(command) => (&None, &mut command.connection, &command.selection),
        Command::Apply(command) => parts_of(&mut command.target),
        Command::Deploy(command) => parts_of(&mut command.target),
        Command::History(command) => parts_of(&mut command.target),
        Command::Secrets(super::commands::SecretsCommand::Held(command)) => parts_of(&mut command.target),
        Command::Forget(command) => parts_of(&mut command.target),
        Command::Plan(command) => parts_of(&mut command.inspect.target),
        Command::Status(command) => parts_of(&mut command.inspect.target),
        Command::Pending(inspect) | Command::Orphans(inspect) => parts_of(&mut inspect.target),
        _ => return Err(conflict("this command")),
    };
    let options = [
        ("`--sandbox`", sandbox.is_some()),
        ("`--ssh-config`", connection.ssh_config.is_some()),
        ("`--known-hosts`", !connection.known_hosts.is_empty()),
    ];
    match options.into_iter().find(|(_, is_set)| *is_set) {
        Some((option, _)) => Err(conflict(option)),
        None => Ok(Some((connection, selection))),
    }
}

fn warn_about_stopped_hosts(lab: &Lab, cluster: &Cluster, selection: &Selection) -> Result<(), CliError> {
    // The command checks its selection, which may also name pools or removed hosts.
    let mut stopped = selection::selected_names(cluster, selection.limit.as_deref()).unwrap_or_default();
    for host in lab.hosts()?.iter().filter(|host| host.state != HostState::Off) {
        stopped.remove(&host.name);
    }
    if !stopped.is_empty() {
        Environment::print_to_stderr(&format!(
            "warning: not running in the lab: {}; `lab up` starts them\n",
            fold_names(&stopped)
        ));
    }
    Ok(())
}

/// Allows each lab host to set the kernel parameters that its `sysctl` resources declare. A parameter that the lab host
/// shares with this machine is only simulated, with a warning.
fn allow_sysctls(lab: &Lab, hosts: &[(&HostName, &CompiledHost)]) -> Result<(), CliError> {
    let mut simulated = BTreeSet::new();
    for (host, CompiledHost { catalog, .. }) in hosts {
        let simulations = catalog
            .entries
            .iter()
            .filter_map(|entry| entry.resource.behavior().simulation());
        let names: Vec<&str> = simulations.filter_map(Simulation::kernel_parameter).collect();
        if !names.is_empty() {
            simulated.extend(lab.make_sysctls_writable(host, &names)?);
        }
    }
    if !simulated.is_empty() {
        let names = simulated.into_iter().collect::<Vec<_>>().join(", ");
        Environment::print_to_stderr(&format!(
            "warning: the lab only simulates these kernel parameters: {names}\n"
        ));
    }
    Ok(())
}

/// Returns the servers that the hosts download from. Takes them from the URLs in package repository and download
/// resources.
fn download_servers(hosts: &[CompiledHost]) -> BTreeSet<Destination> {
    let entries = hosts.iter().flat_map(|host| &host.catalog.entries);
    let downloads = entries.filter(|entry| {
        entry
            .resource
            .behavior()
            .simulation()
            .is_some_and(Simulation::downloads)
    });
    let mut values: Vec<Value> = downloads
        .filter_map(|entry| serde_json::to_value(&entry.resource).ok())
        .collect();
    let mut servers = BTreeSet::new();
    while let Some(value) = values.pop() {
        match value {
            Value::Array(items) => values.extend(items),
            Value::Object(fields) => values.extend(fields.into_values()),
            // Skip a text that is a signing key, because its comments can contain unrelated URLs.
            Value::String(text) if !text.starts_with("-----BEGIN") => {
                servers.extend(text.split([' ', '\n', '=']).flat_map(Destination::for_downloads));
            }
            _ => {}
        }
    }
    servers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prelude::*;

    #[derive(Role, Clone)]
    #[role(name = "downloader")]
    #[resource(apt_repository("a").uri("http://apt.test:81/debian").suite("./").unsigned())]
    #[resource(yum_repository("y").base_url("http://yum.test:82/el").unsigned())]
    #[resource(download("/opt/d").url("https://files.test:83/d").sha256(&"0".repeat(64)))]
    #[resource(file("/etc/app").content("database=http://production.test/\n"))]
    struct Downloader;

    #[test]
    fn lab_allows_only_repository_and_download_urls() {
        let cluster = Cluster::new("c").hosts(host("h").role(Downloader)).build().unwrap();
        let hosts = cluster.compile().unwrap().hosts;
        let servers: Vec<String> = download_servers(&hosts).iter().map(ToString::to_string).collect();
        assert_eq!(servers, ["apt.test:81", "files.test:83", "yum.test:82"]);
    }
}
