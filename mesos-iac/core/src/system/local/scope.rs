//! Puts each run in its own cgroup, created as a systemd scope. The cgroup contains all processes that the run starts,
//! even those that leave their process group. The next run can therefore terminate the processes of an interrupted run.

use super::bus_message::{Argument, MethodCall, Property};
use super::convert::command;
use super::process::Call;
use super::systemd::{SYSTEMD_BUS_NAME, Systemd};
use crate::model::SystemError;
use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, SystemError>;

/// Time limit for systemd to move this process into the new scope.
const MOVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time to wait after `SIGTERM` before sending `SIGKILL`, in microseconds.
const KILL_DELAY_MICROS: u64 = 5_000_000;

/// Time limit for ending the processes of a run.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// Mount points of the cgroup hierarchies: v2 alone, v2 on a hybrid host (which has both versions), and v1. The v1
/// hierarchy comes last, because its list of processes can be incomplete. systemd moves a process to its v2 cgroup
/// first and to its v1 cgroup afterward. A child that starts in between is missing from the v1 cgroup.
pub(super) const CGROUP_MOUNT_POINTS: [&str; 3] =
    ["/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"];

/// Moves this process into a new systemd scope (a cgroup) for `run`. Returns `false` if systemd isn't running.
pub(super) fn enter_new_scope(systemd: &Systemd, run: &str) -> Result<bool> {
    if !Path::new("/run/systemd/system").is_dir() {
        return Ok(false);
    }
    let name = scope_name(run);
    let properties = [
        ("PIDs", Property::Numbers(&[std::process::id()])),
        ("Description", Property::Text("A run of mesos-iac")),
        ("TimeoutStopUSec", Property::Microseconds(KILL_DELAY_MICROS)),
        ("CollectMode", Property::Text("inactive-or-failed")),
    ];
    // systemd before version 236 rejects the last property, `CollectMode`. So if creating the scope fails, retry
    // without it.
    let [for_old_systemd @ .., _] = &properties;
    create_scope(systemd, &name, &properties)
        .or_else(|error| create_scope(systemd, &name, for_old_systemd).map_err(|_| error))?;
    // systemd replies before it has finished creating the scope. Wait until this process is in the scope.
    let deadline = Instant::now() + MOVE_TIMEOUT;
    while !is_in_scope(&fs::read_to_string("/proc/self/cgroup").unwrap_or_default(), &name) {
        if Instant::now() > deadline {
            return Err(SystemError::Other(format!(
                "cannot enter the systemd scope {name}: timed out after {MOVE_TIMEOUT:?}"
            )));
        }
        sleep(Duration::from_millis(1));
    }
    Ok(true)
}

fn create_scope(systemd: &Systemd, name: &str, properties: &[(&str, Property<'_>)]) -> Result<()> {
    let call = MethodCall {
        destination: SYSTEMD_BUS_NAME,
        path: "/org/freedesktop/systemd1",
        interface: "org.freedesktop.systemd1.Manager",
        member: "StartTransientUnit",
        arguments: &[
            Argument::Text(name),
            Argument::Text("fail"),
            Argument::Properties(properties),
            Argument::NoUnits,
        ],
    };
    for reply in systemd.send_calls(&[call])? {
        reply.map_err(|(_, text)| SystemError::Other(format!("cannot create the systemd scope {name}: {text}")))?;
    }
    Ok(())
}

/// Terminates the processes that an interrupted run left behind. Returns each process as `name (PID)`.
pub(super) fn end_processes(run: &str) -> Result<Vec<String>> {
    if !Path::new("/run/systemd/system").is_dir() {
        return Ok(Vec::new());
    }
    let name = scope_name(run);
    let processes = processes_of(&name);
    // systemd removes a scope when its last process exits. So if no process is left, the scope is already gone.
    if processes.is_empty() {
        return Ok(processes);
    }
    let stop = command(["systemctl", "--no-ask-password", "--quiet", "stop", "--", &name])?;
    Call::new(&stop, STOP_TIMEOUT).run_checked()?;
    let remaining = processes_of(&name);
    match remaining.is_empty() {
        true => Ok(processes),
        false => Err(SystemError::Other(format!(
            "cannot stop these processes of an interrupted run: {}",
            remaining.join(", ")
        ))),
    }
}

/// Returns the processes of a run, except the current process.
pub(super) fn other_processes(run: &str) -> Vec<String> {
    let own_id = format!("({})", std::process::id());
    let mut processes = processes_of(&scope_name(run));
    processes.retain(|process| !process.ends_with(&own_id));
    processes
}

fn scope_name(run: &str) -> String {
    format!("mesos-iac-run-{run}.scope")
}

/// Returns whether `cgroups`, the content of `/proc/self/cgroup`, lists the scope `name`.
fn is_in_scope(cgroups: &str, name: &str) -> bool {
    cgroups.lines().any(|line| line.rsplit('/').next() == Some(name))
}

/// Returns the processes of a scope, each as `name (PID)`.
fn processes_of(name: &str) -> Vec<String> {
    let lists = CGROUP_MOUNT_POINTS.map(|root| format!("{root}/system.slice/{name}/cgroup.procs"));
    let ids = lists
        .iter()
        .find_map(|list| fs::read_to_string(list).ok())
        .unwrap_or_default();
    let named = ids.lines().map(|id| {
        let name = fs::read_to_string(format!("/proc/{id}/comm")).unwrap_or_default();
        format!("{} ({id})", name.trim_end())
    });
    named.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_scope_in_cgroup_list() {
        let name = scope_name("7-1");
        assert!(is_in_scope("0::/system.slice/mesos-iac-run-7-1.scope\n", &name));
        let old = "12:pids:/\n1:name=systemd:/system.slice/mesos-iac-run-7-1.scope\n";
        assert!(is_in_scope(old, &name));
        assert!(!is_in_scope("0::/system.slice/mesos-iac-run-7-11.scope\n", &name));
        assert!(!is_in_scope("0::/user.slice/session-1.scope\n", &name));
    }

    #[test]
    fn unknown_runs_have_no_processes() {
        assert_eq!(processes_of(&scope_name("no-such-run")), [""; 0]);
    }
}
