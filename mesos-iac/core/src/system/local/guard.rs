//! The guard process, which reverts an unconfirmed run. The guard is a transient systemd service, so it outlives both
//! the run and the SSH session. If the host reboots before the guard acts, a second unit reverts the run during boot.

use super::convert::{command, path};
use super::errors::path_error;
use super::files::Files;
use super::process::Call;
use super::selinux;
use crate::file_lock::FileLock;
use crate::model::{FileWrite, PathAttributes, SystemError};
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

type Result<T> = std::result::Result<T, SystemError>;

/// Path of the unit that reverts an unconfirmed run at boot.
const REVERT_UNIT_PATH: &str = "/etc/systemd/system/mesos-iac-undo.service";

/// Symbolic link that enables the revert unit at boot.
const REVERT_UNIT_LINK: &str = "/etc/systemd/system/sysinit.target.wants/mesos-iac-undo.service";

const WANTS_DIRECTORY: &str = "/etc/systemd/system/sysinit.target.wants";

/// File that the guard process keeps locked, so that other runs can detect the guard.
const LOCK_FILE: &str = "/var/lib/mesos-iac/undo/waiting";

/// Time limit for starting the transient systemd service that runs the guard process.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts the guard process, which reverts an unconfirmed run. Also enables a unit that reverts such a run at boot.
pub(super) fn start(files: &Files) -> Result<()> {
    let program = std::env::current_exe()
        .map_err(|error| SystemError::Other(format!("cannot find the running program: {error}")))?
        .to_string_lossy()
        .into_owned();
    if !program
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte))
    {
        return Err(SystemError::Other(format!(
            "cannot start the process that reverts an unconfirmed run: \
             the path {program:?} contains characters other than letters, digits and ./_-"
        )));
    }
    selinux::label_as_executable(&program)?;
    let attributes = PathAttributes::default();
    let wants = path(WANTS_DIRECTORY)?;
    if files.entry(&wants)?.is_none() {
        files.create_directory(&wants, &attributes)?;
    }
    let text = revert_unit_text(&program);
    let write = FileWrite {
        content: text.as_bytes(),
        attributes: &attributes,
        verify: None,
    };
    let unit = path(REVERT_UNIT_PATH)?;
    files.write_file(&unit, &write, &|_| {
        Err(path_error("verify", &unit, "unexpected verify command"))
    })?;
    files.write_symlink(&path(REVERT_UNIT_LINK)?, REVERT_UNIT_PATH)?;
    files.sync()?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let name = format!("--unit=mesos-iac-undo-{}-{}", std::process::id(), now.as_micros());
    let description = "--description=Reverts an unconfirmed run of mesos-iac";
    let run = command([
        "systemd-run",
        "--quiet",
        "--collect",
        "--no-ask-password",
        &name,
        description,
        "--property=Restart=on-failure",
        "--property=RestartSec=1",
        "--",
        &program,
        "guard",
    ])?;
    match Call::new(&run, START_TIMEOUT).run_checked() {
        // Before version 236, `systemd-run` rejects some of the options above. Retry without them. A shell loop then
        // takes the place of `Restart=on-failure`, and restarts the guard process if it fails.
        Err(SystemError::Tool { stderr, .. }) if stderr.contains("unrecognized option") => {
            let script = format!("for attempt in 1 2 3 4 5; do {program} guard && break; sleep 1; done");
            let run = command(["systemd-run", &name, description, "--", "/bin/sh", "-c", &script])?;
            Call::new(&run, START_TIMEOUT).run_checked()?
        }
        result => result?,
    };
    wait_until_locked()
}

/// Waits until the guard process has locked `LOCK_FILE`. Until then, other runs cannot detect the guard.
fn wait_until_locked() -> Result<()> {
    const TIMEOUT: Duration = Duration::from_secs(10);
    const POLL_INTERVAL: Duration = Duration::from_millis(10);
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        let open = File::open(LOCK_FILE);
        if open.is_ok_and(|file| !matches!(FileLock::try_take(file), Ok(Ok(_)))) {
            return Ok(());
        }
        sleep(POLL_INTERVAL);
    }
    Err(SystemError::Other(format!(
        "cannot start the process that reverts an unconfirmed run: timed out after {TIMEOUT:?}; \
         see `journalctl -u 'mesos-iac-undo-*'`"
    )))
}

/// Removes the unit that reverts an unconfirmed run at boot.
pub(super) fn remove_revert_unit(files: &Files) -> Result<()> {
    files.remove(&path(REVERT_UNIT_LINK)?)?;
    files.remove(&path(REVERT_UNIT_PATH)?)
}

fn revert_unit_text(program: &str) -> String {
    // At boot, the revert must run before the firewall, network and SSH services start. Otherwise they would load the
    // unconfirmed configuration, which could block access to the host. `Before=sysinit.target` is not enough, because
    // these services may start earlier than that target. If `local-fs.target` fails, `/` may still be read-only.
    let services = "network-pre.target nftables.service netfilter-persistent.service firewalld.service ufw.service \
                    ssh.service ssh.socket sshd.service";
    format!(
        "# Reverts a run of mesos-iac that was not confirmed before the host went down. It is removed afterwards.
[Unit]
Description=Reverts an unconfirmed run of mesos-iac
DefaultDependencies=no
ConditionPathExists=/var/lib/mesos-iac/undo/armed.json
RequiresMountsFor=/var/lib/mesos-iac /etc {program}
After=local-fs.target systemd-remount-fs.service
Before={services} sysinit.target shutdown.target
Conflicts=shutdown.target

[Service]
Type=oneshot
ExecStart={program} undo

[Install]
WantedBy=sysinit.target
"
    )
}

/// A child that acts when its input ends. Unlike a unit, it adds no noticeable time to each restart of a service.
pub(super) struct ServiceGuard(Child);

impl ServiceGuard {
    pub(super) fn start() -> io::Result<Self> {
        let mut guard = Command::new(std::env::current_exe()?);
        guard.arg("guard-services").process_group(0);
        guard.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        guard.spawn().map(Self)
    }
}

impl Write for ServiceGuard {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.stdin.as_ref().ok_or(io::ErrorKind::BrokenPipe)?.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for ServiceGuard {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.0.kill().and_then(|()| self.0.wait()).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revert_runs_before_network_and_ssh_start() {
        let text = revert_unit_text("/var/lib/mesos-iac/agents/ab12");
        let before = text.lines().find(|line| line.starts_with("Before=")).unwrap();
        for name in [
            "ssh.service",
            "nftables.service",
            "network-pre.target",
            "sysinit.target",
        ] {
            assert!(before.split([' ', '=']).any(|word| word == name), "{before}");
        }
    }
}
