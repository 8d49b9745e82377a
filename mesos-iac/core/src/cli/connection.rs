//! Combines the definition, the options and the SSH configuration into the settings of connections.

use super::args::{Connection, TransportMethod};
use super::environment::Environment;
use super::error::CliError;
use super::password::sudo_password;
use crate::fleet::{Access, AgentPrograms, FleetOptions, HostTask, Stop};
use crate::model::Host;
use crate::transport::{SshConfig, SshConfigError, SshOptions, Target};
use crate::words::fold_names;
use std::path::PathBuf;

/// Returns a task that contains the SSH target of a host, but no requests yet.
pub(super) fn host_task(host: &Host, connection: &Connection) -> HostTask {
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
        confirmation: None,
    }
}

/// Returns the settings from the command line and the environment, without agents. Routes add the default files.
pub(super) fn fleet_options(environment: &Environment, connection: &Connection) -> FleetOptions {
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

/// Reads the SSH configuration for the built-in client.
pub(super) fn ssh_config(environment: &Environment, connection: &Connection) -> Result<SshConfig, SshConfigError> {
    match connection.ssh_config.as_deref() {
        Some(file) if file.as_os_str() == "none" => Ok(SshConfig::empty(environment.local_user())),
        file => SshConfig::read(file, environment.local_user()),
    }
}

/// Finds the routes to all hosts and gets the sudo password. Contacts no host.
pub(super) fn access(environment: &Environment, connection: &Connection, hosts: &[&Host]) -> Result<Access, CliError> {
    let (local, remote): (Vec<&Host>, Vec<&Host>) = hosts.iter().partition(|host| host.is_local());
    if local.len() > 1 {
        let names = fold_names(local.iter().map(|host| host.name()));
        let error = CliError::usage(format!("several selected hosts connect to `local`: {names}"));
        return Err(error.hinted("select the host that is this machine with `--limit`"));
    }
    // The OpenSSH client reads its configuration itself.
    let config = match connection.transport == TransportMethod::Openssh || remote.is_empty() {
        true => SshConfig::empty(environment.local_user()),
        false => ssh_config(environment, connection)?,
    };
    let options = fleet_options(environment, connection).ssh;
    let routes = remote.into_iter().map(
        |host| match config.route(&host_task(host, connection).target, &options) {
            Ok(route) => Ok((host.name().clone(), route)),
            Err(error) => Err(CliError::usage(format!("{}: {error}", host.name())).hinted(error.hint())),
        },
    );
    Ok(Access {
        routes: routes.collect::<Result<_, _>>()?,
        local: local.first().map(|host| host.name().clone()),
        password: sudo_password(connection)?,
    })
}
