//! Runs the cluster program of `tests/clusters/pulling.rs`, and looks at its hosts.

use super::seaweed::{HOST_LOGIN, NEXT_HOST_LOGIN, OPERATOR_LOGIN};
use super::setup::{Condition, State};
use crate::bed::{Bed, eventually};
use crate::builds;
use crate::program::{FinishedRun, Program, RunningProgram};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

pub(super) const POOL: &str = "workers";
pub(super) const PASSWORD: &str = "q7Zk2mVx9Lr4-canary";
/// End of all passwords and logins. No output may contain it.
pub(super) const CANARY: &str = "-canary";
pub(super) const LIMIT: Duration = Duration::from_secs(120);

/// The inputs of the cluster program.
#[derive(Default, Clone)]
pub(super) struct Definition {
    releases: BTreeMap<String, String>,
    last_release: u32,
    variables: BTreeMap<&'static str, String>,
    pub(super) agent: Option<PathBuf>,
    /// Another build of the cluster program.
    pub(super) program: Option<PathBuf>,
}

pub(super) struct Site<'s> {
    pub(super) bed: &'s Bed,
    /// The named hosts.
    pub(super) nodes: &'s [&'s str],
    pub(super) state: &'s mut State,
}

impl<'s> Site<'s> {
    /// Gives the next test fresh hosts and a fresh store.
    pub(super) fn discard(&mut self) {
        if self.state.condition == Condition::Ready {
            self.state.condition = Condition::Discarded;
        }
    }

    /// Returns the path on this machine of a file in the hosts' `/mnt/share`.
    pub(super) fn shared(&self, name: &str) -> PathBuf {
        self.bed.path("share").join(name)
    }

    /// Sets an environment variable for all later commands.
    pub(super) fn set(&mut self, name: &'static str, value: &str) {
        self.state.definition.variables.insert(name, value.to_owned());
    }

    pub(super) fn set_release(&mut self, hosts: &[&str], release: &str) {
        self.state
            .definition
            .releases
            .extend(hosts.iter().map(|&host| (host.to_owned(), release.to_owned())));
    }

    /// Defines a new, working release of the app for some hosts.
    pub(super) fn raise(&mut self, hosts: &[&str]) {
        self.state.definition.last_release += 1;
        self.set_release(hosts, &self.state.definition.last_release.to_string());
    }

    /// Starts the cluster program with the words of `line`.
    pub(super) fn start(&self, line: &str) -> Run<'s> {
        let Definition {
            releases,
            variables,
            agent,
            program,
            ..
        } = &self.state.definition;
        let releases: Vec<_> = releases
            .iter()
            .map(|(host, release)| format!("{host}={release}"))
            .collect();
        let mut program = Program::cluster(self.bed, "pulling")
            .with_executable(&program.clone().unwrap_or_else(builds::clusters))
            .with_agent(agent.as_deref().unwrap_or(builds::agent()))
            .with_env_var("RELEASES", &releases.join(" "))
            .with_env_var("PASSWORD", PASSWORD)
            .with_env_var("OPERATOR", OPERATOR_LOGIN)
            .with_env_var("HOST", HOST_LOGIN)
            .with_env_var("NEXT", NEXT_HOST_LOGIN);
        for (name, value) in variables {
            program = program.with_env_var(name, value);
        }
        // The inputs of the lab also list the hosts that the definition lacks.
        if !self.bed.path("nodes.toml").exists() {
            let table = |host: &&str| format!("[host.{host}]\naddress = '{}'\n", self.bed.address(host));
            self.bed
                .write_temp_file("nodes.toml", self.nodes.iter().map(table).collect::<Vec<_>>().concat());
        }
        let words: Vec<_> = line.split_whitespace().chain(["--inputs=nodes.toml"]).collect();
        Run {
            bed: self.bed,
            line: line.to_owned(),
            program: Some(program.start(&words)),
        }
    }

    #[track_caller]
    pub(super) fn run(&self, line: &str, status: i32) -> FinishedRun {
        self.start(line).wait().expect(status)
    }

    fn tick(&self) -> &'static str {
        match self.nodes.len() {
            0..=4 => "1s",
            5..=20 => "2s",
            _ => "5s",
        }
    }

    /// Enrolls hosts, or changes their settings. By default, no regular check for drift falls into a test.
    #[track_caller]
    pub(super) fn enroll(&self, hosts: &[&str], options: &str) {
        let options = with_defaults(options, "--drift=repair --drift-every=1h");
        self.run(
            &format!("enroll --limit={} --every={} {options}", hosts.join(","), self.tick()),
            0,
        );
    }

    #[track_caller]
    pub(super) fn write_join_script(&self) {
        self.run(
            &format!("enroll --pool={POOL} -o share/join.sh --every={}", self.tick()),
            0,
        );
    }

    /// Starts `publish`. By default, only the limit of the role restricts the waves after the first.
    pub(super) fn start_publisher(&self, options: &str) -> Run<'s> {
        self.start_rollout("publish", options)
    }

    /// Starts `publish`, `promote` or `rollback`.
    pub(super) fn start_rollout(&self, command: &str, options: &str) -> Run<'s> {
        let defaults = "--format=json --waves=1% --confirm=1m --roll-call=1m --wave-timeout=2m";
        // The guide and `decisions` have the default soak, which the last release lacks.
        let soak = if self.state.definition.program.is_none() {
            " --soak=0s"
        } else {
            ""
        };
        self.start(&format!(
            "{command} {}",
            with_defaults(options, &format!("{defaults}{soak}"))
        ))
    }

    /// Makes the key of an approver, and returns the command that demands its approvals.
    pub(super) fn prepare_approvals(&self) -> String {
        let key = json_events(&self.run("approve --new-key --format=json", 0), "approver_key").remove(0);
        format!("store approvals --approver=ben={}", key["public_key"].as_str().unwrap())
    }

    #[track_caller]
    pub(super) fn publish(&self, options: &str, status: i32) -> FinishedRun {
        self.start_publisher(options).wait().expect(status)
    }

    /// Publishes a new release for all named hosts, and checks its rollout.
    #[track_caller]
    pub(super) fn roll_out(&mut self, options: &str) {
        self.clear_events();
        self.raise(self.nodes);
        self.publish(options, 0);
        self.assert_rolled_out(self.nodes);
    }

    /// Returns the process ID of the app on each host, and the release that it has read.
    #[track_caller]
    pub(super) fn apps(&self, hosts: &[&str]) -> BTreeMap<String, String> {
        let script = "echo $(systemctl show -P MainPID app) $(cat /run/app/loaded)";
        hosts
            .iter()
            .map(|&host| (host.to_owned(), self.bed.run_on(host, script)))
            .collect()
    }

    /// Returns a script that succeeds if the app runs with the defined release.
    fn release_check(&self, host: &str) -> String {
        let release = &self.state.definition.releases[if host.starts_with("member-") { POOL } else { host }];
        format!("systemctl is-active app && cat /run/app/loaded && grep -qx {release} /run/app/loaded")
    }

    #[track_caller]
    pub(super) fn assert_released(&self, hosts: &[&str]) {
        for host in hosts {
            self.bed.run_on(host, &self.release_check(host));
        }
    }

    #[track_caller]
    pub(super) fn await_release(&self, host: &str) {
        self.await_success(host, &self.release_check(host));
        self.await_local_status(host, ", applied");
    }

    #[track_caller]
    pub(super) fn assert_file(&self, hosts: &[&str], path: &str, content: &str) {
        for host in hosts {
            let found = self.bed.run_on(host, &format!("cat {path}"));
            assert!(
                found == content,
                "{path} on {host} has `{found:.100}` instead of `{content:.100}`"
            );
        }
    }

    #[track_caller]
    pub(super) fn await_success(&self, host: &str, script: &str) {
        poll(&format!("on {host}: {script}"), || self.bed.succeeds_on(host, script));
    }

    #[track_caller]
    pub(super) fn await_local_status(&self, host: &str, text: &str) {
        self.await_success(host, &format!("mesos-iac-agent status | grep -F '{text}'"));
    }

    /// Waits until each host has run a whole tick that began after this call.
    #[track_caller]
    pub(super) fn await_tick(&self, hosts: &[&str]) {
        let started = |host: &str| {
            self.bed
                .run_on(host, "systemctl show -P ExecMainStartTimestampMonotonic mesos-iac-pull")
        };
        for _ in 0..2 {
            let before: Vec<_> = hosts.iter().map(|host| started(host)).collect();
            for (host, before) in hosts.iter().zip(before) {
                poll(&format!("a tick of {host}"), || started(host) != before);
            }
        }
    }

    /// Returns the line of each host and member in `status --from store`.
    #[track_caller]
    pub(super) fn statuses(&self) -> Vec<Value> {
        let ran = self.start("status --from=store --format=json").wait();
        json_events(&ran.expect_one_of(&[0, 4, 5]), "pull_status")
    }

    #[track_caller]
    pub(super) fn await_state(&self, hosts: &[&str], state: &str) {
        poll(&format!("the state `{state}` of {hosts:?}"), || {
            let lines = self.statuses();
            hosts
                .iter()
                .all(|host| lines.iter().any(|line| line["host"] == *host && line["state"] == state))
        });
    }

    /// Waits until the pool has exactly `count` members, which are all current.
    #[track_caller]
    pub(super) fn await_members(&self, count: usize) {
        poll(&format!("{count} current members"), || {
            let members: Vec<_> = self
                .statuses()
                .into_iter()
                .filter(|line| line["pool"] == POOL)
                .collect();
            members.len() == count && members.iter().all(|line| line["state"] == "current")
        });
    }

    pub(super) fn nodes_except(&self, hosts: &[&str]) -> Vec<&'s str> {
        self.nodes
            .iter()
            .copied()
            .filter(|host| !hosts.contains(host))
            .collect()
    }
}

/// Waits for a condition whose test starts programs, and leaves the processors to the hosts in between.
#[track_caller]
pub(super) fn poll(description: &str, mut condition: impl FnMut() -> bool) {
    eventually(description, LIMIT, || {
        let (started, holds) = (Instant::now(), condition());
        if !holds {
            std::thread::sleep((3 * started.elapsed()).min(Duration::from_secs(2)));
        }
        holds
    });
}

/// Adds each `--NAME=VALUE` of `defaults` that `options` does not set.
fn with_defaults(options: &str, defaults: &str) -> String {
    let missing = defaults
        .split(' ')
        .filter(|word| !options.contains(word.split_inclusive('=').next().unwrap()));
    missing.chain([options]).collect::<Vec<_>>().join(" ")
}

pub(super) fn json_events(ran: &FinishedRun, event: &str) -> Vec<Value> {
    let parse = |line| serde_json::from_str::<Value>(line).unwrap_or_else(|error| panic!("{error} in {line:?}"));
    ran.stdout
        .lines()
        .map(parse)
        .filter(|line| line["event"] == event)
        .collect()
}

/// A running command. Its output is kept for the description of a failure, even if the command has not ended.
pub(super) struct Run<'b> {
    bed: &'b Bed,
    line: String,
    program: Option<RunningProgram>,
}

impl Run<'_> {
    pub(super) fn has_ended(&mut self) -> bool {
        self.program.as_mut().is_none_or(RunningProgram::has_ended)
    }

    #[track_caller]
    pub(super) fn wait(self) -> FinishedRun {
        self.kill_after(3 * LIMIT)
    }

    /// Sends SIGKILL unless the command ends within `limit`.
    #[track_caller]
    pub(super) fn kill_after(mut self, limit: Duration) -> FinishedRun {
        let started = Instant::now();
        while started.elapsed() < limit && !self.has_ended() {
            std::thread::sleep(Duration::from_millis(10));
        }
        let ran = self.end().unwrap();
        let leak = ran
            .stdout
            .lines()
            .chain(ran.stderr.lines())
            .find(|line| line.contains(CANARY));
        assert_eq!(leak, None, "`{}` prints a secret", self.line);
        ran
    }

    fn end(&mut self) -> Option<FinishedRun> {
        let ran = self.program.take()?.kill();
        let text = format!(
            "{}{}`{}` ended with {:?}",
            ran.stdout, ran.stderr, self.line, ran.status
        );
        self.bed.write_temp_file("last-output", text);
        Some(ran)
    }
}

impl Drop for Run<'_> {
    fn drop(&mut self) {
        self.end();
    }
}
