//! A running Mesos cluster on test hosts. The tests observe it only through the interfaces of real Mesos.

use super::packages::packages;
use super::setup::{Agents, Login, Masters, Setup};
use crate::bed::{Bed, eventually};
use crate::program::{FinishedRun, Program, Report, RunningProgram};
use base64::Engine as _;
use serde_json::Value as Json;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

pub(super) const MASTERS: [&str; 3] = ["m1", "m2", "m3"];
pub(super) const AGENTS: [&str; 2] = ["a1", "a2"];
pub(super) const TIME_LIMIT: Duration = Duration::from_secs(120);

/// Environment variables with secrets. Each secret is the name of its variable in lower case.
const SECRETS: [&str; 3] = ["FIRST_SECRET", "SECOND_SECRET", "FRAMEWORK_SECRET"];

pub(super) fn login(principal: &str, variable: &str) -> Login {
    (principal.to_owned(), variable.to_owned())
}

pub(super) fn strings(words: &[&str]) -> Vec<String> {
    words.iter().copied().map(str::to_owned).collect()
}

/// Script that makes the Mesos agent of a host see only version 2 of control groups, whatever the machine has.
pub(super) const HIDE_CGROUP_V1: &str = r"mkdir -p /etc/systemd/system/mesos-slave.service.d &&
cat >/etc/systemd/system/mesos-slave.service.d/cgroup-v2.conf <<'END'
[Service]
ExecStart=
ExecStart=/usr/bin/unshare --mount sh -ec 'umount --recursive --lazy /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; exec mesos-init-wrapper slave'
END";

pub(super) struct Cluster<'b> {
    pub(super) bed: &'b Bed,
    pub(super) setup: Setup,
}

impl<'b> Cluster<'b> {
    /// Returns a cluster with three masters and two agents, without applying it.
    pub(super) fn define(bed: &'b Bed) -> Self {
        let setup = Setup {
            packages: packages().revision("test1"),
            release: packages().release.clone(),
            masters: Masters {
                hosts: strings(&MASTERS),
                port: 5050,
                flags: [("zk_session_timeout".to_owned(), "6secs".to_owned())].into(),
                ..Masters::default()
            },
            agents: Agents {
                hosts: strings(&AGENTS),
                resources: "cpus:2;mem:1024;disk:1024".to_owned(),
                generation: 2,
                drains: true,
                ..Agents::default()
            },
            ..Setup::default()
        };
        Self { bed, setup }
    }

    /// Installs the cluster, or returns it to its first settings after an earlier test.
    pub(super) fn start(bed: &'b Bed) -> Self {
        Self::define(bed).install()
    }

    pub(super) fn install(mut self) -> Self {
        self.setup.agents.tasks_may_be_lost = true;
        self.apply();
        self.setup.agents.tasks_may_be_lost = false;
        self
    }

    fn zookeepers(&self) -> &'static [&'static str] {
        if self.setup.is_small { &MASTERS[..1] } else { &MASTERS }
    }

    /// Runs the cluster program, and asserts its exit status.
    #[track_caller]
    pub(super) fn run(&self, words: &[&str], status: i32) -> FinishedRun {
        self.spawn(words).wait_at_most(6 * TIME_LIMIT).expect(status)
    }

    pub(super) fn spawn(&self, words: &[&str]) -> RunningProgram {
        let inputs = std::fs::read_to_string(self.bed.inputs_file()).unwrap();
        let agents = &self.setup.agents;
        let has_spare = agents.hosts.iter().chain(&agents.retired).any(|host| host == "a3");
        let sections = inputs.split("\n[").filter(|text| has_spare || !text.contains("a3"));
        let inputs = (self.bed).write_temp_file("inputs.toml", sections.collect::<Vec<_>>().join("\n["));
        let program = Program::cluster(self.bed, "mesos")
            .with_env_var("MESOS_SETUP", &serde_json::to_string(&self.setup).unwrap());
        let add_secret = |program: Program<'b>, name| program.with_env_var(name, &name.to_lowercase());
        let program = SECRETS.into_iter().fold(program, add_secret);
        let (own, remote) = words.split_at(words.iter().take_while(|word| **word != "--").count());
        program.start(&[own, &["--inputs", &inputs], remote].concat())
    }

    /// Runs `apply`, and waits until the cluster can use all of its agents.
    #[track_caller]
    pub(super) fn apply(&self) -> Report {
        let report = self.run(&["apply", "--format", "json"], 0).parse_report();
        self.wait_for_agents();
        report
    }

    #[track_caller]
    pub(super) fn wait_for_agents(&self) {
        eventually("active agents", TIME_LIMIT, || {
            self.setup.agents.hosts.iter().all(|host| self.is_active(host))
        });
    }

    pub(super) fn set_master_flag(&mut self, name: &str, value: &str) {
        self.setup.masters.flags.insert(name.to_owned(), value.to_owned());
    }

    pub(super) fn set_agent_flag(&mut self, name: &str, value: &str) {
        self.setup.agents.flags.insert(name.to_owned(), value.to_owned());
    }

    /// Sends a GET request, or a POST request with a body. Returns the status and the whole response.
    pub(super) fn request(
        &self,
        host: &str,
        port: u16,
        path: &str,
        body: &str,
        login: Option<&Login>,
    ) -> (u16, String) {
        let authorization = login.map_or_else(String::new, |(principal, variable)| {
            let text = format!("{principal}:{}", variable.to_lowercase());
            let text = base64::engine::general_purpose::STANDARD.encode(text);
            format!("Authorization: Basic {text}\r\n")
        });
        let response = self.bed.http_request((host, port), path, &authorization, body);
        let status = response.split(' ').nth(1).and_then(|status| status.parse().ok());
        (status.unwrap_or(0), response)
    }

    /// Returns the master that answers requests itself, after waiting for its election.
    #[track_caller]
    pub(super) fn leader(&self) -> String {
        let (mut leader, login) = (None, self.setup.http_login.as_ref());
        eventually("a leading master", TIME_LIMIT, || {
            let leads = |host: &&String| {
                self.request(host, self.setup.masters.port, "/master/slaves", "", login)
                    .0
                    == 200
            };
            leader = self.setup.masters.hosts.iter().find(leads);
            leader.is_some()
        });
        leader.unwrap().clone()
    }

    /// Makes a master the leader by restarting the others.
    pub(super) fn elect(&self, host: &str) {
        while let leader = self.leader()
            && leader != host
        {
            self.bed.run_on(&leader, "systemctl restart mesos-master");
        }
        self.wait_for_agents();
    }

    /// Sends a request to the leader. Returns the status and the JSON of the response.
    pub(super) fn ask_leader(&self, path: &str, body: &str) -> (u16, Json) {
        let login = self.setup.http_login.as_ref();
        let (status, response) = self.request(&self.leader(), self.setup.masters.port, path, body, login);
        let body = response.split_once("\r\n\r\n").map(|(_, body)| body);
        (
            status,
            serde_json::from_str(body.unwrap_or_default()).unwrap_or_default(),
        )
    }

    /// Returns the entry of an agent in the list of the leader, or `null`. Prefers an active entry.
    pub(super) fn agent(&self, host: &str) -> Json {
        let (_, list) = self.ask_leader("/master/slaves", "");
        let entries = list["slaves"].as_array().into_iter().flatten();
        // A member of a pool registers with the name that its address resolves to.
        let own = entries.filter(|entry| entry["hostname"] == self.bed.address(host) || entry["hostname"] == host);
        own.max_by_key(|entry| entry["active"] == true)
            .cloned()
            .unwrap_or_default()
    }

    pub(super) fn is_active(&self, host: &str) -> bool {
        self.agent(host)["active"] == true
    }

    /// Sends a call of the operator API about an agent, which must succeed.
    #[track_caller]
    pub(super) fn call(&self, name: &str, host: &str, mut arguments: Json) {
        arguments["agent_id"]["value"] = self.agent(host)["id"].take();
        let call = serde_json::json!({"type": name, name.to_lowercase(): arguments});
        let (status, _) = self.ask_leader("/master/api/v1", &call.to_string());
        assert!(matches!(status, 200 | 202), "{call}: {status}");
    }

    /// Returns the time at which a unit last started or stopped, on a clock that all hosts share.
    pub(super) fn last_change(&self, host: &str, unit: &str) -> u64 {
        let script = format!("systemctl show -P StateChangeTimestampMonotonic {unit}");
        self.bed.run_on(host, &script).trim().parse().unwrap()
    }

    /// Starts a task on an agent, with a framework that uses checkpoints. Waits until the task runs.
    ///
    /// All agents must be active, because `mesos-execute` asks for no more offers after one that does not fit.
    #[track_caller]
    pub(super) fn start_task(&self, host: &str) -> Task<'b> {
        static COUNT: AtomicU32 = AtomicU32::new(100_000);
        let task = Task {
            bed: self.bed,
            host: host.to_owned(),
            number: COUNT.fetch_add(1, Ordering::Relaxed),
        };
        let servers = self
            .zookeepers()
            .iter()
            .map(|host| format!("{}:2181", self.bed.address(host)));
        let servers = servers.collect::<Vec<_>>().join(",");
        let script = format!(
            "systemd-run --unit task-{0} -E LIBPROCESS_IP={1} mesos-execute --master=zk://{servers}/mesos --checkpoint \
             --name=task-{0} --command='exec sleep {0}' --resources='cpus:0.1;mem:32;{host}:1' \
             --principal=framework --secret=framework_secret",
            task.number,
            self.bed.address(FRAMEWORK_HOST),
        );
        self.bed.run_on(FRAMEWORK_HOST, &script);
        eventually("the start of a task", TIME_LIMIT, || task.is_running());
        task
    }

    /// Starts one task on each agent.
    #[track_caller]
    pub(super) fn start_tasks(&self) -> Tasks<'b> {
        Tasks(
            self.setup
                .agents
                .hosts
                .iter()
                .map(|host| self.start_task(host))
                .collect(),
        )
    }
}

impl Drop for Cluster<'_> {
    /// Prints the end of each host's log after a failure.
    fn drop(&mut self) {
        for host in self
            .zookeepers()
            .iter()
            .chain(&AGENTS)
            .filter(|_| std::thread::panicking())
        {
            let script = "journalctl --output short-precise | grep 'mesos-[ms]' | grep -v 'HTTP GET' | tail -n 12";
            println!("{host}:\n{}", self.bed.run_on(host, script));
        }
    }
}

const FRAMEWORK_HOST: &str = "m1";

/// A task with its own framework. Dropping it ends the framework.
pub(super) struct Task<'b> {
    bed: &'b Bed,
    host: String,
    pub(super) number: u32,
}

impl Task<'_> {
    pub(super) fn is_running(&self) -> bool {
        let script = format!("pgrep --full --exact 'sleep {}'", self.number);
        self.bed.succeeds_on(&self.host, &script)
    }

    pub(super) fn signal_framework(&self, signal: &str) {
        let script = format!("systemctl kill --signal {signal} task-{}", self.number);
        self.bed.succeeds_on(FRAMEWORK_HOST, &script);
    }
}

impl Drop for Task<'_> {
    fn drop(&mut self) {
        self.signal_framework("KILL");
    }
}

pub(super) struct Tasks<'b>(pub(super) Vec<Task<'b>>);

impl Tasks<'_> {
    /// Asserts that exactly the tasks on these hosts still run.
    #[track_caller]
    pub(super) fn assert_running_on(&self, hosts: &[&str]) {
        let running = self.0.iter().filter(|task| task.is_running());
        assert_eq!(running.map(|task| task.host.as_str()).collect::<Vec<_>>(), hosts);
    }
}

/// Returns the hosts that took a turn for a role, in order.
pub(super) fn turns(report: &Report, role: &str) -> Vec<String> {
    let (events, prefix) = (report.turn_events(), format!("TurnStarted {role} "));
    let hosts = events.iter().filter_map(|event| event.strip_prefix(&prefix));
    hosts.map(str::to_owned).collect()
}
