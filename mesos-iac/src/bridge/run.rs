use super::config::BridgeConfig;
use super::haproxy::{Rendered, render_with_options};
use super::holders::Holders;
use super::not_served::NotServed;
use super::options::Options;
use super::state::{
    Lock, State, file_error, read_fit_tasks, replace_atomically, temporary_path, write_fit_tasks, write_new_file,
};
use super::{BridgeError, marathon};
use crate::words::CommandLine;
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::internal::{hex, visible};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::fmt;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

/// Maximum number of characters of a command's output that an error message includes.
const MAX_OUTPUT_CHARS: usize = 600;

/// Result of a successful run of the bridge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Done {
    /// `true` if the run changed the configuration, or reloaded HAProxy to load a configuration that an earlier run had
    /// installed.
    pub has_changed: bool,
    /// Address of the Marathon server whose response the run used.
    pub by: SocketAddr,
    /// Number of service ports that HAProxy serves.
    pub services: usize,
    /// Number of `server` lines in HAProxy's configuration. A task has one line for each of its service ports.
    pub servers: usize,
    /// Apps, ports, tasks and labels that the bridge skipped.
    pub skipped: NotServed,
}

impl fmt::Display for Done {
    /// Writes a summary on one line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.has_changed { "updated" } else { "unchanged" };
        write!(
            f,
            "HAProxy {state}: {} service ports with {} servers, reported by {}",
            self.services, self.servers, self.by
        )?;
        match self.skipped.number() {
            0 => Ok(()),
            number => write!(f, "; {number} not served"),
        }
    }
}

/// Runs the bridge once: queries Marathon, generates and validates a configuration for HAProxy, installs it and reloads
/// HAProxy. If HAProxy has already loaded the same configuration, nothing is written or reloaded. `config` is the path
/// of the bridge's own configuration file.
///
/// An interrupted run leaves either the old or the new configuration in place. The next run completes the remaining
/// steps.
///
/// # Errors
/// See [`BridgeError`]. HAProxy's previous configuration file stays in place, unless the run fails after installing the
/// new one, as with [`BridgeError::Reload`].
pub fn run(config: &Path) -> Result<Done, BridgeError> {
    let (config, options) = BridgeConfig::read_with_options(config)?;
    Ok(update(&config, &options)?.0)
}

/// Like [`run`], but also returns whether a deployment waits for a task.
pub(super) fn update(config: &BridgeConfig, options: &Options) -> Result<(Done, bool), BridgeError> {
    let _lock = Lock::acquire(&config.state)?;
    let fit_before = read_fit_tasks(&config.state);
    let report = marathon::query_until_valid_response(config, options, &fit_before)?;
    if report.verdicts.fit != fit_before {
        write_fit_tasks(&config.state, &report.verdicts.fit)?;
    }

    let last = State::read(&config.state);
    let haproxy_ports = last.as_ref().map(|last| last.ports.clone()).unwrap_or_default();
    let foreign_ports = match last.is_none() && config.output.as_path().exists() {
        // The state file records which ports belong to HAProxy. If that file is missing but the generated configuration
        // exists, any listening port may be HAProxy's. Treat no port as foreign. Otherwise the bridge would skip the
        // apps that HAProxy already serves.
        true => BTreeSet::new(),
        false => &listening_ports() - &haproxy_ports,
    };
    let installed = match std::fs::read(config.output.as_path()) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        Err(error) => return Err(file_error("read", config.output.as_path(), &error)),
    };
    let holders = Holders::parse(&installed, &report.suspended_apps);

    let rendered = render_with_options(config, options, &report.tasks, &report.names, &foreign_ports, &holders);
    let has_changed = install_and_reload(config, &rendered, &installed, last.as_ref(), &haproxy_ports)?;
    let done = Done {
        has_changed,
        by: report.marathon,
        services: rendered.services,
        servers: rendered.servers,
        skipped: rendered.skipped,
    };
    Ok((done, report.verdicts.is_waiting))
}

/// Installs the configuration and reloads HAProxy. Returns `false` if HAProxy has already loaded this configuration.
fn install_and_reload(
    config: &BridgeConfig,
    rendered: &Rendered,
    installed: &str,
    last: Option<&State>,
    haproxy_ports: &BTreeSet<u16>,
) -> Result<bool, BridgeError> {
    let (path, text) = (config.output.as_path(), rendered.text.as_bytes());
    let digest = hex(&Sha256::digest(text));
    let is_installed = installed == rendered.text;
    if is_installed && last.is_some_and(|last| last.file == digest && last.is_loaded) {
        return Ok(false);
    }
    if !is_installed {
        let temporary = temporary_path(path);
        write_new_file(&temporary, text, 0o644)?;
        if let Err(error) = validate_haproxy_config(config, &temporary) {
            std::fs::remove_file(&temporary).ok();
            return Err(error);
        }
        // Record the new ports before replacing the configuration file. HAProxy may load the new file even if this run
        // is interrupted. The next run must then know that the ports belong to HAProxy, not to another program.
        let all_ports = haproxy_ports | &rendered.ports;
        State::new(digest.clone(), false, all_ports).write(&config.state)?;
        replace_atomically(&temporary, path)?;
    }
    execute(&config.reload).map_err(|(ended, said)| BridgeError::Reload {
        command: config.reload.clone(),
        ended,
        said,
    })?;
    State::new(digest, true, rendered.ports.clone()).write(&config.state)?;
    Ok(true)
}

/// Checks a new HAProxy configuration file with the command in `config.validate`.
fn validate_haproxy_config(config: &BridgeConfig, file: &Path) -> Result<(), BridgeError> {
    let file = file.to_string_lossy();
    let words = std::iter::once(config.validate.program())
        .chain(config.validate.arguments().iter().map(String::as_str))
        .map(|word| word.replace("{}", &file));
    let rejection_error = |command: CommandLine, (ended, said)| BridgeError::Refused { command, ended, said };
    match CommandLine::new(words) {
        Ok(command) => execute(&command).map_err(|failure| rejection_error(command, failure)),
        Err(error) => Err(rejection_error(
            config.validate.clone(),
            ("invalid command".to_owned(), error.to_string()),
        )),
    }
}

/// Runs a command. If the command fails, the error contains its exit status and output.
fn execute(command: &CommandLine) -> Result<(), (String, String)> {
    let output = Command::new(command.program())
        .args(command.arguments())
        .stdin(Stdio::null())
        .output()
        .map_err(|error| ("not started".to_owned(), error.to_string()))?;
    if output.status.success() {
        return Ok(());
    }
    let text = [output.stderr, output.stdout].concat();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let text = visible(&lines.join("; ")).chars().take(MAX_OUTPUT_CHARS).collect();
    Err((output.status.to_string(), text))
}

/// Returns the TCP ports on which programs of this host listen, on any address.
fn listening_ports() -> BTreeSet<u16> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(|table| {
        // Treat an unreadable file as empty: `/proc/net/tcp6` does not exist on kernels without IPv6.
        std::fs::read_to_string(table).unwrap_or_default()
    });
    tables
        .iter()
        .flat_map(|table| parse_listening_ports(table))
        .collect_tree()
}

/// Returns the ports of the listening sockets in `table`, which has the format of `/proc/net/tcp`.
fn parse_listening_ports(table: &str) -> BTreeSet<u16> {
    /// Value of the state column for a listening socket.
    const LISTEN_STATE: &str = "0A";
    let port = |line: &str| -> Option<u16> {
        let mut fields = line.split_ascii_whitespace().skip(1);
        let (_, port) = fields.next()?.rsplit_once(':')?;
        (fields.nth(1)? == LISTEN_STATE).then(|| u16::from_str_radix(port, 16).ok())?
    };
    table.lines().skip(1).filter_map(port).collect_tree()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_sockets_that_do_not_listen() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n\
            \x20  0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0 0 10 0\n\
            \x20  1: 0100007F:0050 0100007F:D2F0 01 00000000:00000000 00:00000000 00000000     0        0 2 1 0 20 4 30 10 -1\n";
        assert_eq!(parse_listening_ports(table), BTreeSet::from([8080]));
    }

    #[test]
    fn listening_ports_include_a_newly_bound_port() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        assert!(listening_ports().contains(&listener.local_addr().unwrap().port()));
    }
}
