//! Runs commands on the local machine, without SSH.

use std::os::unix::process::ExitStatusExt as _;

use tokio::process::Command;

use super::channel::{Channel, ExitStatus};
use super::error::TransportError;
use super::process;

/// Value of `PATH` for commands on this machine.
const COMMAND_SEARCH_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Starts a shell command on this machine. `host` is the machine's name in the definition.
///
/// As over SSH, the command does not inherit this process's environment variables, which may contain secrets. Dropping
/// the channel does not kill the command, so that an agent can finish applying its current resource.
pub(crate) fn exec_locally(host: &str, command: &str) -> Result<Channel, TransportError> {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", command])
        .env_clear()
        .env("PATH", COMMAND_SEARCH_PATH)
        .current_dir("/");
    let started = process::start(&mut shell, host, |process::Ended { status, .. }| {
        Ok(match status.code() {
            Some(code) => ExitStatus::exited(code.cast_unsigned()),
            None => ExitStatus::signalled(status.signal().unwrap_or_default().to_string()),
        })
    });
    started.map_err(|error| TransportError::Exec {
        host: host.to_owned(),
        why: format!("/bin/sh: {error}"),
    })
}
