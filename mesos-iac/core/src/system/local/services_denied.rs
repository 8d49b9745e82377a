//! Prevents package installations from starting services.
//!
//! The maintainer scripts of Debian packages control services with `invoke-rc.d` and `deb-systemd-invoke`. Both
//! programs first run the script `/usr/sbin/policy-rc.d` if it exists, and do nothing if it exits with status 101. This
//! module installs such a script while `apt-get` changes packages.
//!
//! The script denies service actions only while the run holds a lock. A script that a killed run leaves behind
//! therefore has no effect, and the next run removes it.
//!
//! `apt-get` inherits the lock's file descriptor. If the run is killed but `apt-get` continues, service actions
//! therefore stay denied until `apt-get` ends. Maintainer scripts and daemons can't keep the lock held, because apt
//! doesn't pass the descriptor on to dpkg.
//!
//! If the host has its own `policy-rc.d`, that file isn't changed. Instead, `apt-get` runs in a separate mount
//! namespace, where the mesos-iac script is mounted over that file. As a side effect, anything that maintainer scripts
//! mount is visible only in that namespace.

use super::convert::{command, path};
use super::errors::{kernel_error, path_error, reason};
use super::files::Files;
use super::process::Call;
use super::root::TrailingLink;
use super::stop::LockWait;
use crate::file_lock::FileLock;
use crate::model::{Ended, FileWrite, PathAttributes, SystemError};
use crate::words::{AbsPath, Mode};
use rustix::fs::{Mode as Bits, OFlags};
use rustix::process::{Flock, FlockType, Pid, fcntl_getlk};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, SystemError>;

const SCRIPT: &str = include_str!("policy-rc.d");

/// Marker line that identifies a `policy-rc.d` script written by any version of mesos-iac.
const MARKER_LINE: &[u8] = b"# mesos-iac: no services during a package transaction";

const POLICY_PATH: &str = "/usr/sbin/policy-rc.d";

/// Location of the mesos-iac script if the host already has a `policy-rc.d`. `/run` and `/var` are unsuitable, because
/// they may be mounted `noexec`.
const MOUNT_SOURCE: &str = "/usr/sbin/policy-rc.d.mesos-iac";

const LOCK_FILE: &str = "/run/mesos-iac.no-services";

/// Time limit for running the host's own `policy-rc.d`, and for `unshare`.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum time to wait for another package transaction, such as that of an interrupted run. `apt-get` uses the same
/// limit when it waits for other programs.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(600);

/// The service actions that maintainer scripts are not allowed to perform.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DeniedActions {
    /// All actions are denied. If stopping were allowed, an upgrade would stop the service and be unable to start it
    /// again.
    Everything,
    /// All actions except stopping are denied, because the service of a removed package must stop.
    AllButStop,
}

/// Prevents maintainer scripts from starting services, as long as this value exists.
#[derive(Debug)]
pub(super) struct ServicePolicyGuard<'a> {
    files: &'a Files,
    lock: FileLock,
    method: DenialMethod,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DenialMethod {
    /// The mesos-iac script that denies service actions is installed as `/usr/sbin/policy-rc.d`.
    Installed,
    /// The mesos-iac script is bind-mounted over the host's existing `policy-rc.d`.
    Mounted,
    /// No script is installed, because the host's own `policy-rc.d` already denies all actions.
    HostScript,
}

/// Waits while another program, such as unattended-upgrades, changes packages. Call this before installing
/// `policy-rc.d`, which would also keep that program from starting or restarting services.
fn wait_for_other_transaction(files: &Files) -> Result<()> {
    let lock = files.root().external_path(&path("/var/lib/dpkg/lock-frontend")?)?;
    let Ok(file) = File::open(lock.as_path()) else {
        return Ok(());
    };
    let (started, mut wait) = (Instant::now(), LockWait::default());
    while let Ok(Some(holder)) = fcntl_getlk(&file, &Flock::from(FlockType::WriteLock)) {
        let id = Pid::as_raw(holder.pid);
        let name = std::fs::read_to_string(format!("/proc/{id}/comm")).unwrap_or_default();
        let holder = format!("the process {} ({id})", name.trim_end());
        if started.elapsed() >= TRANSACTION_TIMEOUT {
            return Err(SystemError::Other(format!(
                "cannot change packages: {holder} still holds {lock} after {TRANSACTION_TIMEOUT:?}; \
                 apply again after it has ended"
            )));
        }
        wait.pause(&holder, Duration::from_millis(200))?;
    }
    Ok(())
}

impl<'a> ServicePolicyGuard<'a> {
    /// Prevents maintainer scripts from controlling services until the returned value is dropped.
    ///
    /// # Errors
    /// Another package transaction doesn't end in time, or the `policy-rc.d` script can't be written. Also fails if the
    /// host's own `policy-rc.d` allows service actions and can't be overridden, because mount namespaces are
    /// unavailable.
    pub(super) fn begin(files: &'a Files, denied: DeniedActions) -> Result<Self> {
        wait_for_other_transaction(files)?;
        let lock = take_lock(files, denied)?;
        let (policy, mount_source) = (path(POLICY_PATH)?, path(MOUNT_SOURCE)?);
        let method = match files.root().read(&policy)? {
            None => DenialMethod::Installed,
            Some(script) if is_own_script(&script) => DenialMethod::Installed,
            Some(_) if can_unshare()? => DenialMethod::Mounted,
            Some(_) if denies_everything(&policy)? => DenialMethod::HostScript,
            Some(_) => {
                let reason = "the host has its own script there, and without mount namespaces, \
                          nothing else can keep services from starting during the installation";
                return Err(path_error("use", &policy, reason));
            }
        };
        let denied = Self { files, lock, method };
        match method {
            DenialMethod::Installed => denied.write_script(&policy)?,
            DenialMethod::Mounted => denied.write_script(&mount_source)?,
            DenialMethod::HostScript => {}
        }
        Ok(denied)
    }

    /// Returns the lock's descriptor. The process that runs the transaction must inherit it.
    pub(super) fn lock_fd(&self) -> BorrowedFd<'_> {
        self.lock.file().as_fd()
    }

    /// Returns the handle for reading and writing the host's files.
    pub(super) const fn files(&self) -> &Files {
        self.files
    }

    /// Wraps a command so that its package scripts cannot control services.
    pub(super) fn wrap(&self, words: Vec<String>) -> Vec<String> {
        if self.method != DenialMethod::Mounted {
            return words;
        }
        // Mount the mesos-iac script over the host's `policy-rc.d`, in a new mount namespace. `--propagation slave`
        // hides this mount from the host, while the command still sees mounts that the host makes later.
        let script = r#"mount --bind -- "$1" "$2" && shift 2 && exec "$@""#;
        let wrapper = [
            "unshare",
            "--mount",
            "--propagation",
            "slave",
            "sh",
            "-c",
            script,
            "sh",
            MOUNT_SOURCE,
            POLICY_PATH,
        ];
        wrapper.into_iter().map(str::to_owned).chain(words).collect()
    }

    /// Allows maintainer scripts to control services again.
    ///
    /// # Errors
    /// The `policy-rc.d` script can't be removed. A leftover script has no effect once the lock is released.
    pub(super) fn end(self) -> Result<()> {
        self.remove_script()
    }

    fn write_script(&self, path: &AbsPath) -> Result<()> {
        let attributes = PathAttributes {
            mode: Some(Mode::DIRECTORY),
            ..PathAttributes::default()
        };
        let write = FileWrite {
            content: SCRIPT.as_bytes(),
            attributes: &attributes,
            verify: None,
        };
        self.files.write_file(path, &write, &|_| Ok(()))
    }

    fn remove_script(&self) -> Result<()> {
        for location in [POLICY_PATH, MOUNT_SOURCE] {
            let location = path(location)?;
            if self
                .files
                .root()
                .read(&location)?
                .is_some_and(|script| is_own_script(&script))
            {
                self.files.remove(&location)?;
            }
        }
        Ok(())
    }
}

/// Waits for the package transaction of an interrupted run, and removes the `policy-rc.d` script that the run left
/// behind.
///
/// # Errors
/// The transaction doesn't end, or the script can't be removed.
pub(super) fn remove_leftover_policy_script(files: &Files) -> Result<()> {
    if files.entry(&path(LOCK_FILE)?)?.is_none() {
        return Ok(());
    }
    let lock = take_lock(files, DeniedActions::Everything)?;
    let leftover = ServicePolicyGuard {
        files,
        lock,
        method: DenialMethod::Installed,
    };
    leftover.end()
}

impl Drop for ServicePolicyGuard<'_> {
    fn drop(&mut self) {
        // Ignore errors. The script blocks services only while `self.lock` is held, so a leftover script is harmless.
        let _removed = self.remove_script();
    }
}

fn take_lock(files: &Files, denied: DeniedActions) -> Result<FileLock> {
    let lock_path = path(LOCK_FILE)?;
    let dir_entry = files.root().look_up_to_change("lock", &lock_path, TrailingLink::Stay)?;
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let opened = rustix::fs::openat(&dir_entry, &dir_entry.name, flags, Bits::RUSR | Bits::WUSR);
    let mut file = File::from(opened.map_err(|error| kernel_error("lock", &lock_path, error))?);
    // If the lock is held, the package transaction of an interrupted run is still in progress. Wait for it to end,
    // because killing it would leave packages half installed.
    let started = Instant::now();
    let failed = |action, error: &io::Error| path_error(action, &lock_path, reason(error));
    let lock = loop {
        match FileLock::try_take(file).map_err(|error| failed("lock", &error))? {
            Ok(lock) => break lock,
            Err(held) if started.elapsed() < TRANSACTION_TIMEOUT => {
                file = held;
                std::thread::sleep(Duration::from_millis(50));
            }
            Err(_) => {
                let reason = "the package transaction of an interrupted run is still in progress; check why it doesn't \
                          end";
                return Err(path_error("lock", &lock_path, reason));
            }
        }
    };
    let word = match denied {
        DeniedActions::Everything => "everything\n",
        DeniedActions::AllButStop => "all-but-stop\n",
    };
    let mut file = lock.file();
    let written = file.set_len(0).and_then(|()| file.write_all(word.as_bytes()));
    written.map_err(|error| failed("write", &error))?;
    Ok(lock)
}

fn is_own_script(script: &[u8]) -> bool {
    script.split(|byte| *byte == b'\n').any(|line| line == MARKER_LINE)
}

fn can_unshare() -> Result<bool> {
    let command = command(["unshare", "--mount", "--propagation", "slave", "true"])?;
    Ok(Call::new(&command, SCRIPT_TIMEOUT).run()?.ended == Ended::Exit(0))
}

/// Returns whether the host's own `policy-rc.d` denies all actions, as is usual in container images. Tests this with a
/// made-up service name.
fn denies_everything(policy: &AbsPath) -> Result<bool> {
    let command = command([policy.as_str(), "mesos-iac-asks.service", "restart"])?;
    Ok(Call::new(&command, SCRIPT_TIMEOUT).run()?.ended == Ended::Exit(101))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;
    use std::process::Command;

    #[test]
    fn recognizes_its_own_script() {
        assert!(is_own_script(SCRIPT.as_bytes()));
        assert!(!is_own_script(b"#!/bin/sh\nexit 101\n"));
        assert!(SCRIPT.contains(&format!("lock={LOCK_FILE}\n")));
    }

    #[test]
    fn denies_only_while_the_lock_is_held() {
        let directory = tempfile::tempdir().unwrap();
        let (script, lock) = (directory.path().join("policy-rc.d"), directory.path().join("lock"));
        std::fs::write(&script, SCRIPT.replace(LOCK_FILE, lock.to_str().unwrap())).unwrap();
        std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
        let ask = |arguments: &[&str]| {
            Command::new("sh")
                .arg(&script)
                .args(arguments)
                .status()
                .unwrap()
                .code()
                .unwrap()
        };
        assert_eq!(ask(&["zookeeper", "start"]), 0, "without a lock file");
        std::fs::write(&lock, "everything\n").unwrap();
        assert_eq!(ask(&["zookeeper", "start"]), 0, "without a holder of the lock");
        let held = FileLock::wait(File::open(&lock).unwrap()).unwrap();
        assert_eq!(ask(&["zookeeper", "start"]), 101);
        assert_eq!(ask(&["--quiet", "zookeeper", "stop"]), 101);
        std::fs::write(&lock, "all-but-stop\n").unwrap();
        assert_eq!(ask(&["zookeeper.service", "restart"]), 101);
        assert_eq!(ask(&["zookeeper.service", "stop"]), 0);
        assert_eq!(ask(&["--quiet", "zookeeper", "stop", "2"]), 0);
        drop(held);
        assert_eq!(ask(&["zookeeper", "restart"]), 0);
    }
}
