//! Detects when a server is idle: it has finished starting and is waiting for clients.
//!
//! An idle server has accepted its configuration, because it would otherwise have exited during startup. If in doubt,
//! the checks in this module report a service as not idle.

use super::scope::CGROUP_MOUNT_POINTS;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};

/// State of a listening socket in `/proc/net/tcp`.
const LISTEN_STATE: &str = "0A";

/// Programs that a main process runs before it becomes the service. systemd's own has just forked it.
const STARTERS: [&str; 5] = ["bash", "dash", "env", "systemd", "systemd-executor"];

/// The context switch counts of a sleeping process. If two snapshots are equal, the process did not run between them.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ContextSwitchSnapshot(Vec<String>);

impl ContextSwitchSnapshot {
    /// Takes a snapshot of the process in a service's cgroup. Returns `None` if the service may still be starting, for
    /// example because the process is not sleeping or the cgroup has several processes.
    pub(super) fn of_cgroup(cgroup: &str) -> Option<Self> {
        // The cgroup may list several processes, such as a script and its command. The list then fails to parse as one
        // process ID, so the service counts as not idle.
        Self::of_process(list_processes(cgroup)?.trim().parse().ok()?)
    }

    fn of_process(id: u32) -> Option<Self> {
        let process = PathBuf::from(format!("/proc/{id}"));
        let mut counters = Vec::new();
        for thread in fs::read_dir(process.join("task")).ok()? {
            let status = fs::read_to_string(thread.ok()?.path().join("status")).ok()?;
            if !status.contains("\nState:\tS") {
                return None;
            }
            let is_counter = |line: &&str| line.starts_with("Pid:") || line.contains("_ctxt_switches:");
            counters.extend(status.lines().filter(is_counter).map(str::to_owned));
        }
        // A process that systemd has just forked still runs systemd's executable, and may sleep before it executes the
        // service's program. Do not count such a process as idle.
        let program = fs::read_link(process.join("exe")).ok()?;
        let is_systemd = program.file_name()?.as_encoded_bytes().starts_with(b"systemd");
        (!is_systemd && has_only_listening_sockets(&process)?).then_some(Self(counters))
    }
}

/// The signs by which a service shows that it has finished its start.
#[derive(Clone, Copy)]
pub(super) struct Readiness {
    listens: bool,
    /// False while a script prepares the start, or waits for another server.
    has_left_its_script: bool,
}

impl Readiness {
    pub(super) fn of(main: u32, cgroup: &str) -> Self {
        let listens = |id: &str| {
            find_sockets(&Path::new("/proc").join(id)).is_some_and(|kinds| kinds.contains(&Socket::Listener))
        };
        let program = fs::read_link(format!("/proc/{main}/exe")).unwrap_or_default();
        let name = program.file_name().map(|name| name.to_string_lossy());
        Self {
            listens: list_processes(cgroup).is_some_and(|list| list.lines().any(listens)),
            has_left_its_script: name.is_some_and(|name| !STARTERS.contains(&name.trim_end_matches(" (deleted)"))),
        }
    }

    pub(super) const fn lacks_a_sign_of(self, before: Self) -> bool {
        before.listens && !self.listens || before.has_left_its_script && !self.has_left_its_script
    }
}

fn list_processes(cgroup: &str) -> Option<String> {
    let read = |root: &&str| fs::read_to_string(format!("{root}{cgroup}/cgroup.procs")).ok();
    CGROUP_MOUNT_POINTS.iter().filter(|_| !cgroup.is_empty()).find_map(read)
}

/// Returns whether a process has at least one socket, and all its sockets are TCP listeners. A listener is required,
/// because a process without one may still be starting. Other sockets are not allowed, because a process that is
/// connecting to another server may still exit, for example if its login is rejected.
fn has_only_listening_sockets(process: &Path) -> Option<bool> {
    let sockets = find_sockets(process)?;
    Some(!sockets.is_empty() && !sockets.contains(&Socket::Other))
}

#[derive(PartialEq, Eq)]
enum Socket {
    Listener,
    Other,
}

/// Returns the sockets of a process. Standard streams don't count.
fn find_sockets(process: &Path) -> Option<Vec<Socket>> {
    let mut inodes = Vec::new();
    for descriptor in fs::read_dir(process.join("fd")).ok()? {
        let descriptor = descriptor.ok()?;
        // A busy server closes descriptors all the time.
        let target = fs::read_link(descriptor.path()).unwrap_or_default();
        let inode = target.to_str().and_then(|target| target.strip_prefix("socket:["));
        if !matches!(descriptor.file_name().to_str(), Some("0" | "1" | "2")) {
            inodes.extend(inode.map(|inode| inode.trim_end_matches(']').to_owned()));
        }
    }

    let mut listeners = Vec::new();
    for table in ["net/tcp", "net/tcp6"].into_iter().filter(|_| !inodes.is_empty()) {
        let Ok(table) = fs::File::open(process.join(table)) else {
            continue;
        };
        // The kernel lists the listeners before the connections.
        let lines = BufReader::new(table).lines().skip(1);
        listeners.extend(lines.map_while(|line| listener_inode(&line.ok()?).map(str::to_owned)));
    }
    let classify = |inode| match listeners.contains(inode) {
        true => Socket::Listener,
        false => Socket::Other,
    };
    Some(inodes.iter().map(classify).collect())
}

/// Returns the inode from a line of `/proc/net/tcp`, if that socket is listening.
fn listener_inode(line: &str) -> Option<&str> {
    let mut fields = line.split_whitespace();
    (fields.nth(3)? == LISTEN_STATE).then(|| fields.nth(5))?
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;
    use std::os::fd::OwnedFd;
    use std::process::{Command, Stdio};
    use std::thread::sleep;
    use std::time::Duration;

    /// Starts a script and waits for its first line of output. Then checks up to `rounds` times whether the script is
    /// idle, and returns whether any check succeeded. The script's standard input is a listening socket.
    fn becomes_idle(script: &str, rounds: u32) -> bool {
        let input = OwnedFd::from(TcpListener::bind("127.0.0.1:0").unwrap());
        let mut command = Command::new("bash");
        let command = command.args(["-c", script]).stdin(input).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap());
        assert!(output.read_line(&mut String::new()).unwrap() > 0);
        let is_idle = (0..rounds).any(|_| {
            let first = ContextSwitchSnapshot::of_process(child.id());
            sleep(Duration::from_millis(10));
            first.is_some() && first == ContextSwitchSnapshot::of_process(child.id())
        });
        child.kill().unwrap();
        child.wait().unwrap();
        is_idle
    }

    #[test]
    fn sleeping_listener_is_idle() {
        assert!(becomes_idle("exec 4<&0; echo; exec sleep 60", 3000));
    }

    #[test]
    fn sleeping_process_without_listener_is_not_idle() {
        assert!(!becomes_idle("echo; exec sleep 60", 10));
    }

    #[test]
    fn busy_process_is_not_idle() {
        assert!(!becomes_idle("exec 4<&0; echo; while :; do :; done", 10));
    }

    #[test]
    fn process_with_connection_is_not_idle() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = server.local_addr().unwrap().port();
        let script = format!("exec 4<&0 3<>/dev/tcp/127.0.0.1/{port}; echo; exec sleep 60");
        assert!(!becomes_idle(&script, 10));
    }
}
