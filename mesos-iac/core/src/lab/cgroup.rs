//! Control groups, which track all processes that a lab leaves running.

use super::error::Context as _;
use super::machine::{read_mount_table, tool_command, wait_until};
use super::{LabError, Result};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// A control group (cgroup). A machine can mount several cgroup hierarchies, so this type stores one directory for each
/// hierarchy that systemd uses.
#[derive(Debug, Clone)]
pub(super) struct Cgroup(Vec<PathBuf>);

impl Cgroup {
    pub(super) fn root() -> Result<Self> {
        let mut roots = Vec::new();
        for line in read_mount_table()?.lines() {
            if let [_, point, kind, options, ..] = line.split(' ').collect::<Vec<_>>()[..]
                && point.starts_with("/sys/fs/cgroup")
                && (kind == "cgroup2" || options.split(',').any(|option| option == "name=systemd"))
            {
                roots.push(PathBuf::from(point));
            }
        }
        match roots.is_empty() {
            true => Err(LabError::failed(
                "missing control groups: expected a hierarchy at /sys/fs/cgroup",
                &[],
            )),
            false => Ok(Self(roots)),
        }
    }

    pub(super) fn child(&self, name: &str) -> Self {
        Self(self.0.iter().map(|directory| directory.join(name)).collect())
    }

    pub(super) fn directories(&self) -> &[PathBuf] {
        &self.0
    }

    /// Returns the directories of the group and of all groups below it, children first.
    fn list_groups(&self) -> Vec<PathBuf> {
        fn visit(directory: &Path, cgroups: &mut Vec<PathBuf>) {
            let Ok(entries) = fs::read_dir(directory) else { return };
            for entry in entries
                .flatten()
                .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
            {
                visit(&entry.path(), cgroups);
            }
            cgroups.push(directory.to_owned());
        }
        let mut cgroups = Vec::new();
        self.0.iter().for_each(|directory| visit(directory, &mut cgroups));
        cgroups
    }

    pub(super) fn processes(&self) -> Vec<Pid> {
        self.list_groups()
            .iter()
            .flat_map(|directory| read_pids(directory.join("cgroup.procs")))
            .collect()
    }

    /// Kills all processes of the group, and removes the group.
    pub(super) fn remove(&self) -> Result<()> {
        let mut result = Ok(());
        wait_until(Duration::from_secs(60), || {
            self.processes().into_iter().for_each(kill);
            result = self
                .list_groups()
                .iter()
                .try_for_each(|group| fs::remove_dir(group).context("remove", group));
            result.is_ok()
        });
        result
    }

    /// Starts a daemon in the group. The daemon outlives this program. The callback `configure` sets the daemon's
    /// command line and output files.
    pub(super) fn start_daemon(&self, configure: impl FnOnce(&mut Command)) -> Result<()> {
        let mut command = tool_command("bash");
        command
            .args(["-c", include_str!("scripts/detach.sh"), "detach"])
            .stdin(Stdio::piped());
        configure(&mut command);
        let mut child = command.spawn().context("start", "bash")?;
        let mut result = self.0.iter().try_for_each(|group| {
            fs::create_dir_all(group).context("create", group)?;
            fs::write(group.join("cgroup.procs"), child.id().to_string()).context("add a process to", group)
        });
        if let (Some(mut input), true) = (child.stdin.take(), result.is_ok()) {
            result = input.write_all(b"\n").context("start", "bash");
        }
        child.wait().context("wait for", "bash")?;
        result
    }
}

/// Reads process IDs from a kernel file such as `cgroup.procs`. Returns an empty list if the file is missing, which
/// happens when its process or cgroup has ended.
pub(super) fn read_pids(file: impl AsRef<Path>) -> Vec<Pid> {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.split_whitespace()
        .filter_map(|pid| Pid::from_raw(pid.parse().ok()?))
        .collect()
}

pub(super) fn kill(pid: Pid) {
    let _already_ended = kill_process(pid, Signal::KILL);
}
