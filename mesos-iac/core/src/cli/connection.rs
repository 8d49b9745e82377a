//! Builds the connection settings from the definition, the command-line options and the SSH configuration.

use super::args::{ConnectionArguments, TargetArguments};
use super::environment::Environment;
use super::error::CliError;
use super::password::sudo_password;
use crate::collect::CollectTree as _;
use crate::fleet::{Access, AgentPrograms, FleetOptions, HostTask, Stop};
use crate::model::Host;
use crate::transport::{Route, SshConfig, SshOptions, Target, TransportError};
use crate::words::fold_names;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// The routes of [`find_routes_during`], until the first lookup takes them.
static EARLY_ROUTES: Mutex<Vec<(Target, Route)>> = Mutex::new(Vec::new());

/// Returns a task that contains the SSH target of a host, but no requests yet.
pub(super) fn host_task(host: &Host, connection: &ConnectionArguments) -> HostTask {
    HostTask {
        host: host.name().clone(),
        target: Target {
            host: host.name().to_string(),
            address: host.reached_at().to_owned(),
            port: host.ssh_port(),
            user: connection.user.clone().or_else(|| host.login().map(ToOwned::to_owned)),
            host_keys: host.pinned_keys().to_vec(),
        },
        arch: host.declared_arch().cloned(),
        requests: Vec::new(),
    }
}

/// Builds the fleet options from the command line and environment variables. Later steps add the agent programs and,
/// for each host, the default SSH key files and known-hosts files.
pub(super) fn fleet_options(environment: &Environment, connection: &ConnectionArguments) -> FleetOptions {
    FleetOptions {
        method: connection.transport.into(),
        ssh: SshOptions {
            known_hosts: connection.known_hosts.clone(),
            identities: connection.identity.clone(),
            agent_socket: environment.agent_socket(),
            connect_timeout: connection.connect_timeout.0,
            openssh_program: PathBuf::from("ssh"),
            openssh_config: connection.ssh_config.clone(),
            fresh_connection: false,
        },
        agents: AgentPrograms::default(),
        parallel: connection.parallel.get(),
        silence: connection.silence.0,
        stop: Stop::new(),
    }
}

/// Returns the SSH targets of the hosts that a run with these arguments connects to.
pub(super) fn list_targets<'h>(hosts: impl Iterator<Item = &'h Host>, arguments: &TargetArguments) -> Vec<Target> {
    let remote = hosts.filter(|host| arguments.sandbox.is_none() && !host.is_local());
    remote
        .map(|host| host_task(host, &arguments.connection).target)
        .collect()
}

/// Calls `work`, and meanwhile asks `ssh` for as many routes as possible. Each takes several milliseconds.
/// [`resolve_targets`] finds the others, and reports all errors.
pub(super) fn find_routes_during<T>(
    environment: &Environment,
    connection: &ConnectionArguments,
    targets: Vec<Target>,
    work: impl FnOnce() -> T,
) -> T {
    let is_done = AtomicBool::new(false);
    let find_routes = || {
        let config = SshConfig::new(connection.ssh_config.as_deref(), environment.home()).ok()?;
        let options = fleet_options(environment, connection);
        for target in targets.iter().take_while(|_| !is_done.load(Ordering::Relaxed)) {
            let route = config.route(options.method, target, &options.ssh).ok()?;
            EARLY_ROUTES.lock().ok()?.push((target.clone(), route));
        }
        Some(())
    };

    std::thread::scope(|scope| {
        if !targets.is_empty() {
            std::thread::Builder::new().spawn_scoped(scope, find_routes).ok();
        }
        let result = work();
        is_done.store(true, Ordering::Relaxed);
        result
    })
}

/// Returns the route to each host.
pub(super) fn resolve_routes(
    environment: &Environment,
    connection: &ConnectionArguments,
    hosts: &[&Host],
) -> Result<Vec<Route>, CliError> {
    let targets = hosts.iter().map(|host| host_task(host, connection).target);
    resolve_targets(environment, connection, targets.collect())
}

pub(super) fn resolve_targets(
    environment: &Environment,
    connection: &ConnectionArguments,
    targets: Vec<Target>,
) -> Result<Vec<Route>, CliError> {
    const HINT: &str = "correct the SSH configuration, or ignore it with `--ssh-config none`";
    if targets.is_empty() {
        return Ok(Vec::new());
    }
    let config = SshConfig::new(connection.ssh_config.as_deref(), environment.home()).map_err(|error| {
        let file = connection
            .ssh_config
            .as_ref()
            .map(|file| format!(" {}", file.display()));
        CliError::usage(format!(
            "cannot use the SSH configuration{}: {error}",
            file.unwrap_or_default()
        ))
        .with_hint(HINT)
    })?;

    let options = fleet_options(environment, connection);
    let workers = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let (method, ssh) = (options.method, &options.ssh);
    let early = std::mem::take(&mut *EARLY_ROUTES.lock().unwrap_or_else(PoisonError::into_inner));
    let routes = crate::workers::map(workers, targets, |target| {
        let known = early.iter().find(|(known, _)| *known == target);
        match known.map_or_else(|| config.route(method, &target, ssh), |(_, route)| Ok(route.clone())) {
            Err(error @ TransportError::OpenSsh { .. }) => Err(error.to_string()),
            // An invalid target fails at its login, so the other hosts continue.
            route => Ok(route.unwrap_or_else(|_| Route::direct(&target, ssh))),
        }
    });
    let routes: Result<_, _> = routes.into_iter().collect();
    routes.map_err(|message| CliError::usage(message).with_hint(HINT))
}

/// Finds the routes to all hosts and gets the sudo password. Contacts no host.
pub(super) fn prepare_access(
    environment: &Environment,
    connection: &ConnectionArguments,
    hosts: &[&Host],
) -> Result<Access, CliError> {
    if let Some(host) = hosts.iter().find(|host| host.is_launched_in_lab) {
        let error = CliError::usage(format!("{} is a machine of the lab", host.name()));
        return Err(
            error.with_hint("add `--lab`; to reach a real host, run `terminate` and change `Machine::PROVIDER`")
        );
    }
    let unfinished: Vec<_> = hosts
        .iter()
        .filter(|host| host.awaits_first_login)
        .map(|host| host.name())
        .collect();
    if !unfinished.is_empty() {
        let error = CliError::usage(format!(
            "{}: `launch` has not completed the first login",
            fold_names(unfinished)
        ));
        return Err(error.with_hint("run `launch` again, or select other hosts with `--limit`"));
    }
    prepare_access_unchecked(environment, connection, hosts)
}

/// Finds the SSH routes to the hosts and gets the sudo password. Unlike [`prepare_access`], does not reject machines
/// that were launched in the lab, or that `launch` has not yet logged in to.
pub(super) fn prepare_access_unchecked(
    environment: &Environment,
    connection: &ConnectionArguments,
    hosts: &[&Host],
) -> Result<Access, CliError> {
    let (local, remote): (Vec<&Host>, Vec<&Host>) = hosts.iter().partition(|host| host.is_local());
    if !crate::os::IS_LINUX && !local.is_empty() {
        let names = fold_names(local.iter().map(|host| host.name()));
        let error = CliError::usage(format!("cannot connect {names} to `local`: a host must run Linux"));
        return Err(error.with_hint("select the other hosts with `--limit`, or use `--sandbox`"));
    }
    if local.len() > 1 {
        let names = fold_names(local.iter().map(|host| host.name()));
        let error = CliError::usage(format!("several selected hosts connect to `local`: {names}"));
        return Err(error.with_hint("select the host that is this machine with `--limit`"));
    }
    let names = remote.iter().map(|host| host.name().clone());
    Ok(Access {
        routes: names
            .zip(resolve_routes(environment, connection, &remote)?)
            .collect_tree(),
        local: local.first().map(|host| host.name().clone()),
        password: sudo_password(connection)?,
        ..Access::default()
    })
}
