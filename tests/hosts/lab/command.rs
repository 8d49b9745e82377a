//! Tests the command `lab` and the option `--lab` of a cluster program. The hosts boot from the testbed's image.

use super::traces_of;
use crate::builds;
use crate::testbed::{DEFAULT_SYSTEM, Testbed};
use mesos_iac::lab::Lab;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{fs, thread};
use tempfile::TempDir;

const INPUTS: &str = r#"[host]
lab-0-0 = { address = "192.0.2.1" }
lab-0-1 = { address = "203.0.113.255", user = "admin", port = 2222 }
lab-0-2 = { address = "db.example.test" }
lab-0-3 = { address = "198.18.0.1", connect = "public.example.test" }
"#;

/// A user's project with its own lab. The lab is removed on drop.
struct Project {
    directory: TempDir,
    cluster: &'static str,
    lab: Lab,
    image: PathBuf,
    repository: PathBuf,
}

impl Project {
    fn new() -> Self {
        Self::of_cluster("lab", INPUTS)
    }

    fn of_cluster(cluster: &'static str, inputs: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("inputs.toml"), inputs).unwrap();
        let mut system = Testbed::open().unwrap().system(DEFAULT_SYSTEM).unwrap();
        Self {
            lab: Lab::of_cluster(&directory.path().join("labs"), cluster).unwrap(),
            cluster,
            image: system.layers.remove(0),
            repository: system.repository,
            directory,
        }
    }

    /// Returns a shell command in which `$PROGRAM` is the cluster program, and `$FIVE` names five hosts.
    fn command(&self, script: &str) -> Command {
        let mut command = Command::new("sh");
        command
            .args(["-fc", script])
            .current_dir(self.directory.path())
            .stdin(Stdio::null());
        // The definition pins this SSH host key for lab-0-0, as it would for a production host. The lab's copy of that
        // host has a different key, so the tests pass only if `--lab` ignores the pin.
        command
            .env("LAB_HOST_KEY", "SHA256:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
            .env("CLUSTER", self.cluster)
            .env("FIVE", "lab-0-[0-4]")
            .env("no_proxy", "127.0.0.1")
            .env("MESOS_IAC_AGENT", builds::agent())
            .env("MESOS_IAC_LAB_DIR", self.directory.path().join("labs"))
            .env("PROGRAM", builds::clusters())
            .env("IMAGE", &self.image)
            .env("REPOSITORY", &self.repository);
        command
    }

    fn program(&self, arguments: &str) -> Command {
        self.command(&format!("exec \"$PROGRAM\" --inputs inputs.toml {arguments}"))
    }

    /// Runs the cluster program, which must exit with `status` and print `text`. A shell expands the arguments.
    #[track_caller]
    fn expect(&self, status: i32, text: &str, arguments: &str) {
        let output = self.program(&format!("{arguments} 2>&1")).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        let is_expected = output.status.code() == Some(status) && printed.contains(text);
        assert!(
            is_expected,
            "{arguments}: expected {status} and {text:?}, got {}:\n{printed}",
            output.status
        );
    }

    #[track_caller]
    fn assert_down_leaves_nothing(&self) {
        self.expect(0, "", "lab down");
        self.assert_no_traces();
    }

    #[track_caller]
    fn assert_no_traces(&self) {
        assert_eq!(traces_of(&self.lab), "");
        let entries = fs::read_dir(self.directory.path().join("labs")).into_iter().flatten();
        assert_eq!(
            entries.map(|entry| entry.unwrap().path()).collect::<Vec<_>>(),
            Vec::<PathBuf>::new()
        );
    }

    /// Starts `lab up`, and kills it as soon as it has created `path` in the lab's directory.
    fn kill_up_at(&self, path: &str) {
        let mut up = self
            .program("lab up $FIVE --image $IMAGE >/dev/null 2>&1")
            .spawn()
            .unwrap();
        while !self.lab.directory().join(path).exists() {
            assert!(up.try_wait().unwrap().is_none(), "`lab up` did not create {path}");
            thread::yield_now();
        }
        up.kill().unwrap();
        assert_eq!(
            up.wait().unwrap().signal(),
            Some(9),
            "`lab up` ended before it was killed"
        );
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        self.lab.destroy().ok();
    }
}

pub(super) fn bad_input_changes_nothing() {
    let project = Project::new();
    for (text, arguments) in [
        ("the lab is not running", "apply --lab"),
        ("cannot be used with `--sandbox`", "apply --lab --sandbox $PWD"),
        ("matches no host", "lab up lab-1"),
        ("expected a root directory with systemd", "lab up --image $PWD"),
        ("foreign is declared as ubuntu 24.04", "lab up --image $IMAGE"),
        ("expected HOST or HOST:PORT", "lab up --allow a/b"),
        ("expected an existing directory", "lab up --mount $PWD/missing"),
    ] {
        project.expect(1, text, arguments);
    }
    project.expect(0, "", "lab down");
    // Run the program through a file descriptor, because the unprivileged user may be unable to enter its directory.
    let unprivileged = "setpriv --reuid 65534 /proc/self/fd/3 lab up 3<\"$PROGRAM\"";
    let output = project.command(unprivileged).output().unwrap();
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("the lab needs root"),
        "{output:?}"
    );
    project.assert_no_traces();
}

pub(super) fn five_hosts_converge() {
    let project = Project::new();
    project.expect(0, "203.0.113.255", "lab up $FIVE --image $IMAGE");
    project.expect(2, "/etc/lab/greeting", "plan --lab $FIVE --detailed-exitcode");
    project.expect(2, "/etc/lab/greeting", "apply --lab --limit $FIVE --detailed-exitcode");
    project.expect(0, "up", "lab up $FIVE");
    project.expect(0, "", "apply --lab --limit $FIVE --detailed-exitcode");
    project.expect(0, "192.0.2.1", "facts --lab lab-0-0");
    project.expect(
        0,
        "admin",
        "run --lab lab-0-1 --transport openssh -- printenv SUDO_USER",
    );
    project.expect(7, "hello", "lab exec lab-0-4 -- sh -c 'cat /etc/lab/greeting; exit 7'");
    project.expect(
        0,
        "SSH-2.0",
        "lab exec lab-0-1 -- bash -c 'head -n 1 </dev/tcp/db.example.test/22'",
    );
    project.expect(
        5,
        "not running in the lab: lab-0-9",
        "facts --lab lab-0-9 --connect-timeout 1s",
    );
    project.assert_down_leaves_nothing();
}

/// Serves the files of a directory over HTTP on the loopback interface, until the tests end. Returns the port.
fn serve_directory(directory: PathBuf) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let request: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let name = request
                .first()
                .and_then(|line| line.split(' ').nth(1)?.rsplit('/').next());
            let file = name.and_then(|name| fs::read(directory.join(name)).ok());
            let (status, body) = file.map_or(("404 Not Found", Vec::new()), |body| ("200 OK", body));
            let head = format!("HTTP/1.0 {status}\r\nContent-Length: {}\r\n\r\n", body.len());
            client.write_all(&[head.into_bytes(), body].concat()).ok();
        }
    });
    port
}

pub(super) fn proxy_reaches_only_allowed_servers() {
    let project = Project::new();
    let server = format!("127.0.0.1:{}", serve_directory(project.repository.clone()));
    let install = format!(
        "sh -c 'echo \"deb [trusted=yes] http://{server} ./\" >/etc/apt/sources.list
         unset no_proxy; apt-get update && apt-get install --assume-yes hello && hello'"
    );
    project.expect(0, "up", "lab up lab-0-0 --image $IMAGE");
    project.expect(
        100,
        &format!("lab up --allow {server}"),
        &format!("lab exec lab-0-0 -- {install}"),
    );
    project.expect(0, "up", &format!("lab up lab-0-0 --allow {server}"));
    project.expect(0, "Hello, world!", &format!("run --lab lab-0-0 -- {install}"));
    project.assert_down_leaves_nothing();
}

pub(super) fn single_hosts_are_reset_and_removed() {
    let project = Project::new();
    project.expect(0, "up", "lab up lab-0-[3-4] --image $IMAGE");
    project.expect(2, "", "apply --lab --limit lab-0-[3-4] --detailed-exitcode");
    project.expect(0, "", "lab reset lab-0-[3-4] '!lab-0-3'");
    project.expect(0, "", "run --lab lab-0-4 -- test ! -e /etc/lab");
    project.expect(1, "already exists with another", "lab up lab-0-4 --mount $REPOSITORY");
    project.expect(0, "", "lab down lab-0-4");
    project.expect(1, "the lab has no host lab-0-4", "lab shell lab-0-4");
    project.expect(0, "hello", "lab exec lab-0-3 cat /etc/lab/greeting");
    project.assert_down_leaves_nothing();
}

pub(super) fn hosts_and_members_pull_from_the_lab_store() {
    let project = Project::of_cluster("enrollment", "");
    let output = |script: &str| String::from_utf8(project.command(script).output().unwrap().stdout).unwrap();
    let real_files = || output("find .machines -type f -exec sha256sum {} + | sort");
    let wait_for_state = |host: &str, state: Option<&str>| {
        let (mut lines, start) = (String::new(), std::time::Instant::now());
        while start.elapsed().as_secs() < 120 {
            lines = output("\"$PROGRAM\" status --lab --from store --format json | grep pull_status");
            let mut rows = lines
                .lines()
                .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
            let row = rows.find(|row| row["host"] == host || row["pool"] == host);
            if !lines.is_empty() && row.as_ref().and_then(|row| row["state"].as_str()) == state {
                return;
            }
            thread::sleep(std::time::Duration::from_millis(500));
        }
        panic!("{host}: expected {state:?}:\n{lines}");
    };
    project.expect(0, "is ready", "store init");
    let before = real_files();
    assert!(before.contains("store/head"), "{before}");

    project.expect(0, "up", "lab up web-1 --image $IMAGE");
    project.expect(1, "has no store", "publish --lab");
    project.expect(1, "its own store", "store init --lab .machines/enrollment.pull/store");
    project.expect(
        0,
        "ignores `--publish-key`",
        "store init --lab --publish-key file:missing",
    );
    project.expect(5, "1 enrolled, 1 failed", "enroll --lab web-[1-2] --every 1s");
    project.expect(1, "enroll --lab --pool workers", "lab join workers --image $IMAGE");
    project.expect(0, "lab join workers", "enroll --lab --pool workers --every 1s");
    project.expect(0, "", "publish --lab");
    project.expect(0, "release 1", "lab exec web-1 cat /etc/release");

    project.expect(0, "workers-1 has joined", "lab join workers --image $IMAGE");
    wait_for_state("workers", Some("current"));
    project.expect(0, "", "publish --lab --set enrollment.release=2");
    project.expect(0, "release 2", "lab exec workers-1 cat /etc/release");
    project.expect(0, "", "pause --lab web-1 --for 1h --reason test");
    wait_for_state("web-1", Some("paused"));
    project.expect(0, "", "resume --lab web-1");
    project.expect(0, "web-1", "history --lab --from store web-1");

    project.expect(0, "", "lab down workers-1");
    wait_for_state("workers", None);
    project.expect(0, "1 removed", "enroll --lab web-1 --remove");
    project.expect(
        0,
        "",
        "lab exec web-1 -- test ! -e /var/lib/mesos-iac/pull -a -e /etc/release",
    );
    project.assert_down_leaves_nothing();
    assert_eq!(real_files(), before);
}

pub(super) fn down_leaves_nothing() {
    let project = Project::new();
    project.expect(0, "up", "lab up lab-0-[0-1] --image $IMAGE --allow 127.0.0.1:1");
    assert_eq!(traces_of(&project.lab), "mounts namespaces cgroups processes files");
    project.assert_down_leaves_nothing();
}

pub(super) fn killed_up_leaves_nothing() {
    let project = Project::new();
    for path in [
        "proxy.json",
        "hosts/lab-0-0/root/etc",
        "hosts/lab-0-0/prepared",
        "hosts/lab-0-0/console.log",
    ] {
        project.kill_up_at(path);
        project.assert_down_leaves_nothing();
    }
}

pub(super) fn killed_up_can_be_repeated() {
    let project = Project::new();
    project.kill_up_at("hosts/lab-0-1/root/etc");
    project.expect(0, "up", "lab up lab-0-1");
    project.expect(0, "lab-0-1", "run --lab lab-0-1 -- hostname");
    project.assert_down_leaves_nothing();
}
