//! Runs the examples on test hosts, and checks the daemons that the examples start.

use super::STAGE_HOSTS;
use crate::bed::{Bed, eventually};
use crate::builds;
use crate::program::{Program, Report};
use std::time::Duration;

/// Time limit for the election of a ZooKeeper leader, including the start of Java.
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);

/// The hosts of an example, mapped to the [`STAGE_HOSTS`] test hosts.
pub(crate) struct Stage<'s> {
    pub(crate) bed: &'s Bed,
    hosts: &'static [&'static str],
    pub(crate) program: Program<'s>,
    /// Port for ZooKeeper clients.
    client_port: u16,
}

impl<'s> Stage<'s> {
    /// Maps `hosts`, the host names that `program` uses, to the test hosts.
    pub(crate) fn new(bed: &'s Bed, program: Program<'s>, hosts: &'static [&'static str]) -> Self {
        let section =
            |(host, address): (&&str, &str)| format!("[host.{host}]\naddress = \"{}\"\n", bed.address(address));
        let inputs: Vec<String> = hosts.iter().zip(STAGE_HOSTS).map(section).collect();
        let program = program
            .with_options(["--inputs", &bed.write_temp_file("stage.toml", inputs.concat())])
            .limit(hosts);
        Self {
            bed,
            hosts,
            program,
            client_port: 2181,
        }
    }

    /// Sets an environment variable of the program.
    pub(crate) fn with_env_var(mut self, name: &'static str, value: &str) -> Self {
        self.program = self.program.clone().with_env_var(name, value);
        self
    }

    /// Sets the port for ZooKeeper clients.
    pub(crate) const fn with_zookeeper_client_port(mut self, port: u16) -> Self {
        self.client_port = port;
        self
    }

    /// Switches to another example program that defines the same hosts.
    pub(crate) fn switch_to(&mut self, example: &str) {
        self.program = self.program.clone().with_executable(&builds::example(example));
    }

    /// Translates a host name of the example into the name of the corresponding test host.
    pub(crate) fn test_host(&self, host: &str) -> &'static str {
        let place = self.hosts.iter().position(|name| *name == host);
        STAGE_HOSTS[place.unwrap_or_else(|| panic!("the example has no host {host}"))]
    }

    pub(crate) fn address(&self, host: &str) -> &str {
        self.bed.address(self.test_host(host))
    }

    pub(crate) fn run_on(&self, host: &str, script: &str) -> String {
        self.bed.run_on(self.test_host(host), script)
    }

    /// Runs `apply` twice; the second run must change nothing. Returns the first run's report and change count.
    pub(crate) fn converge(&self) -> (Report, u64) {
        let first = self.program.run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
        assert_eq!(first.results_by_host().len(), self.hosts.len());
        self.assert_apply_changes_nothing();
        let changed = first.summary_number("changed");
        (first, changed)
    }

    pub(crate) fn assert_apply_changes_nothing(&self) {
        let again = self.program.run_and_parse_report(&["apply", "--detailed-exitcode"], 0);
        assert_eq!(
            (again.summary_number("changed"), again.summary_number("refreshes")),
            (0, 0)
        );
    }

    /// Asserts that a simulated daemon was started with `arguments`. Waits up to about ten seconds for the daemon to
    /// start.
    pub(crate) fn assert_started_with(&self, host: &str, daemon: &str, arguments: &[String]) {
        let expected = arguments.join("\n") + "\n";
        let mut argv = String::new();
        let found = (0..100).any(|_| {
            argv = self.run_on(
                host,
                &format!("cat /run/mesos-fixture/{daemon}.argv 2>/dev/null || true"),
            );
            std::thread::sleep(Duration::from_millis(100));
            argv == expected
        });
        assert!(found, "{daemon} on {host}: {argv}");
    }

    pub(crate) fn is_active(&self, host: &str, unit: &str) -> bool {
        self.run_on(host, &format!("systemctl is-active {unit} || true")) == "active\n"
    }

    /// Sends a GET request to a daemon. Returns the response, or an empty string if the daemon is not listening.
    pub(crate) fn http_get(&self, host: &str, port: u16, path: &str) -> String {
        self.http_request(host, port, path, "")
    }

    /// Sends a request like [`Bed::http_request`], without a login.
    pub(crate) fn http_request(&self, host: &str, port: u16, path: &str, body: &str) -> String {
        self.bed.http_request((self.test_host(host), port), path, "", body)
    }

    /// Sends a four-letter command, such as `srvr`, to the ZooKeeper server on `host`, and returns the answer. The
    /// command is sent from the example's last host.
    pub(crate) fn query_zookeeper(&self, host: &str, word: &str) -> String {
        let question = format!(
            "exec 3<>/dev/tcp/{}/{} && printf {word} >&3 && timeout 5 cat <&3",
            self.address(host),
            self.client_port
        );
        let from = self.hosts.last().expect("an example has hosts");
        self.run_on(from, &format!("bash -c '{question}' 2>/dev/null || true"))
    }

    /// Waits until one of these ZooKeeper servers is the leader and all others are followers. Returns the leader.
    pub(crate) fn wait_for_leader(&self, servers: &[&'static str]) -> &'static str {
        let mut modes = Vec::new();
        eventually("one leader and followers", ELECTION_TIMEOUT, || {
            let mode = |server: &&'static str| {
                let answer = self.query_zookeeper(server, "srvr");
                answer
                    .lines()
                    .find_map(|line| line.strip_prefix("Mode: "))
                    .map(ToOwned::to_owned)
            };
            modes = servers.iter().map(mode).collect();
            let count = |mode: &str| modes.iter().filter(|found| found.as_deref() == Some(mode)).count();
            (count("leader"), count("follower")) == (1, servers.len() - 1)
        });
        let place = modes.iter().position(|mode| mode.as_deref() == Some("leader"));
        servers[place.expect("a leader was found")]
    }

    /// Asserts that the `conf` command of a ZooKeeper server prints each of these lines.
    pub(crate) fn assert_zookeeper_uses_settings(&self, host: &str, lines: &[&str]) {
        let conf = self.query_zookeeper(host, "conf");
        for line in lines {
            assert!(conf.lines().any(|printed| printed == *line), "{host}: {line}:\n{conf}");
        }
    }

    /// Returns the environment of a unit's main process, with one variable per line.
    pub(crate) fn environment_of(&self, host: &str, unit: &str) -> String {
        let environment = format!("tr '\\0' '\\n' </proc/$(systemctl show -P MainPID {unit})/environ");
        self.run_on(host, &environment)
    }

    /// Runs `command` in ZooKeeper's command-line client on `host`, and returns the output.
    pub(crate) fn run_zookeeper_cli(&self, host: &str, command: &str) -> String {
        self.run_on(
            host,
            &format!(
                "/usr/share/zookeeper/bin/zkCli.sh -server 127.0.0.1:{} {command} 2>&1",
                self.client_port
            ),
        )
    }
}
