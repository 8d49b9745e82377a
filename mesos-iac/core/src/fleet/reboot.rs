//! Reboots a host whose run is suspended, and waits until the host is back.

use super::access::{Access, Login};
use super::conversation::last_lines;
use super::error::HostError;
use super::hosts::{FleetOptions, HostTask};
use crate::model::run::exchange::Suspension;
use crate::transport::{Captured, TransportError};
use crate::words::shell::quote;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// File with a random ID that changes at each boot. A container that boots its own init system has a different ID than
/// the machine it runs on.
const BOOT_ID_PATH: &str = "/proc/sys/kernel/random/boot_id";

/// Prefix of the output line that reports the boot ID and the state of systemd. The prefix distinguishes this line from
/// anything else that is printed during login.
const BOOT_STATE_PREFIX: &str = "mesos-iac boot ";

/// Maximum number of output bytes to keep from a script.
const MAX_OUTPUT: usize = 128 * 1024;

const FIRST_RETRY_DELAY: Duration = Duration::from_millis(250);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);

pub(super) struct HostReboot<'a, 's> {
    pub(super) task: &'a HostTask,
    pub(super) options: &'a FleetOptions,
    pub(super) access: &'a Access,
    pub(super) suspension: &'s Suspension,
}

impl<'a> HostReboot<'a, '_> {
    /// Starts the reboot. On failure, returns the reason why the host was not rebooted.
    pub(super) async fn start(&self, login: &Login<'_>) -> Result<(), String> {
        if self.is_controller_machine() {
            return Err(
                "cannot reboot the machine that runs this program: reboot it yourself, then run `apply` again".into(),
            );
        }
        if self.options.stop.is_stopping() {
            return Err("cannot reboot: the run was stopped".into());
        }
        // The agent recorded the host's boot ID when it asked for the reboot. If the ID is different now, the host has
        // already rebooted, or another machine has taken its address. In both cases, the script exits without
        // rebooting.
        let boot = quote(&self.suspension.boot);
        let script = format!(
            "[ \"$(cat {BOOT_ID_PATH})\" = {boot} ] || exit 0; PATH=$PATH:/usr/sbin:/sbin; \
             if [ -d /run/systemd/system ]; then exec systemctl --no-block reboot; else exec reboot; fi"
        );
        match self.run_script(login, &script).await {
            Ok(output) if matches!(output.status.code, Some(1..=127)) && !self.is_shutting_down(login).await => {
                Err(format!("cannot reboot: {}", last_lines(&output.stderr)))
            }
            // Assume that the reboot has started. The shutdown may kill the command or the connection, so an error does
            // not mean that the reboot failed.
            _ => Ok(()),
        }
    }

    /// Waits until the host has finished rebooting. Returns a new connection to the host.
    pub(super) async fn wait_until_rebooted(&self) -> Result<Login<'a>, HostError> {
        let mut last_answer = "none".to_owned();
        let limit = self.suspension.time_out;
        let result = tokio::select! {
            result = timeout(limit.0, self.retry_login(&mut last_answer)) => result,
            () = self.options.stop.wait_until_stopping() => return Err(HostError::Rebooting("the run was stopped".into())),
        };
        result.map_err(|_| HostError::Rebooting(format!("timed out after {limit}; last answer: {last_answer}")))?
    }

    /// Returns whether the host is the machine that runs this program. Comparing boot IDs detects this even if the host
    /// is reached over SSH.
    fn is_controller_machine(&self) -> bool {
        self.access.local.as_ref() == Some(&self.task.host)
            || std::fs::read_to_string(BOOT_ID_PATH).is_ok_and(|own| own.trim() == self.suspension.boot)
    }

    /// Returns whether the host has begun to shut down. The exit code of `systemctl reboot` is unreliable: the shutdown
    /// can close the command's D-Bus connection, and the command then fails although the reboot has started.
    async fn is_shutting_down(&self, login: &Login<'_>) -> bool {
        !self
            .read_boot_state(login)
            .await
            .is_ok_and(|(boot, state)| boot == self.suspension.boot && state != "stopping")
    }

    async fn retry_login(&self, last_answer: &mut String) -> Result<Login<'a>, HostError> {
        let mut pause = FIRST_RETRY_DELAY;
        loop {
            sleep(pause).await;
            pause = (pause * 3 / 2).min(MAX_RETRY_DELAY);
            match self.log_in_after_boot().await {
                Ok(login) => return Ok(login),
                // Give up on a rejected password or host key. Waiting fixes neither, and retrying the password could
                // lock the account.
                Err(error @ (HostError::PasswordRejected(_) | HostError::Transport(TransportError::HostKey(_)))) => {
                    return Err(error);
                }
                Err(HostError::Rebooting(answer)) => *last_answer = answer,
                Err(error) => *last_answer = error.to_string(),
            }
        }
    }

    async fn log_in_after_boot(&self) -> Result<Login<'a>, HostError> {
        let login = self.access.log_in(self.task, self.options, true).await?;
        let (boot, state) = self.read_boot_state(&login).await?;
        let answer = match state.as_str() {
            _ if boot == self.suspension.boot => "the host has not shut down".to_owned(),
            "initializing" | "starting" | "stopping" => format!("systemd is still {state}"),
            _ => return Ok(login),
        };
        login.close().await;
        Err(HostError::Rebooting(answer))
    }

    /// Returns the boot ID and the state of systemd. The state is empty on a host without systemd.
    async fn read_boot_state(&self, login: &Login<'_>) -> Result<(String, String), HostError> {
        let script = format!(
            "b=$(cat {BOOT_ID_PATH}) && echo \"{BOOT_STATE_PREFIX}$b $(systemctl is-system-running 2>/dev/null)\""
        );
        let output = self.run_script(login, &script).await?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        let state = stdout
            .lines()
            .find_map(|line| line.split_once(BOOT_STATE_PREFIX)?.1.split_once(' '));
        let (boot, state) = state.ok_or_else(|| {
            HostError::Rebooting(format!("cannot read {BOOT_ID_PATH}: {}", last_lines(&output.stderr)))
        })?;
        Ok((boot.to_owned(), state.to_owned()))
    }

    async fn run_script(&self, login: &Login<'_>, script: &str) -> Result<Captured, HostError> {
        let channel = login.run_as_root(script).await?;
        let output = timeout(self.options.silence, channel.capture(&[], MAX_OUTPUT)).await;
        Ok(output.map_err(|_| HostError::Rebooting("the connection timed out".into()))??)
    }
}
