//! A store in a directory, with simulated hosts: `web-0` to `web-6` are enrolled, and `web-7` is not.

use crate::support::{Lab, ProgramOutput};
use mesos_iac::testing::simulated_hosts::{SimulatedFleet, SimulatedNews};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

pub(super) const SECRET: &str = "secret-canary";
pub(super) const DAY: u64 = 24 * 60 * 60;
/// Simulated hosts run no agent, so a small program saves the time of compressing one.
pub(super) const PUBLISH: &str = "publish --agent /bin/true --ssh-config none";

pub(super) struct Simulation {
    pub(super) lab: Lab,
    pub(super) fleet: SimulatedFleet,
    /// Environment variables of all commands.
    pub(super) variables: BTreeMap<&'static str, String>,
}

impl Simulation {
    pub(super) fn enrolled() -> Self {
        Self::of_cluster("simulated_pull")
    }

    /// Adds 30 members, which have the indexes 7 to 36.
    pub(super) fn crowded() -> Self {
        let mut simulation = Self::of_cluster("simulated_crowd");
        let names: Vec<_> = (0..30).map(|index| format!("node-{index}")).collect();
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        simulation.fleet.join("workers", &names).unwrap();
        simulation
    }

    fn of_cluster(name: &'static str) -> Self {
        let lab = Lab::of_cluster(name);
        lab.run(&["store", "init", "shared"]).expect(0);
        let names: Vec<_> = (0..7).map(|index| format!("web-{index}")).collect();
        let mut fleet = SimulatedFleet::enroll(&lab.path(".machines"), "simulated", None, &names).unwrap();
        for pool in ["workers", "builders"] {
            fleet.join(pool, &[]).unwrap();
        }
        Self {
            lab,
            fleet,
            variables: BTreeMap::new(),
        }
    }

    pub(super) fn published() -> Self {
        let simulation = Self::enrolled();
        simulation.publish("--waves 100%").expect(0);
        simulation
    }

    /// Runs a command without the secret of the definition. Single quotes enclose a word with spaces.
    pub(super) fn run(&self, line: &str) -> ProgramOutput {
        self.lab.run_with(&split_words(line), |command| {
            command.envs(&self.variables);
        })
    }

    pub(super) fn run_with_secret(&self, line: &str) -> ProgramOutput {
        self.lab.run_with(&split_words(line), |command| {
            command.env("TOKEN", SECRET).envs(&self.variables);
        })
    }

    /// Runs `publish`, `promote` or `rollback` while the hosts tick. Only `publish` gets the secret.
    pub(super) fn roll_out(&self, line: &str) -> ProgramOutput {
        let line = format!("{line} --agent /bin/true --ssh-config none --roll-call 4s --wave-timeout 60s");
        let run = if line.starts_with("publish") {
            Self::run_with_secret
        } else {
            Self::run
        };
        self.fleet.follow(|| run(self, &line)).unwrap()
    }

    /// Publishes a value of `simulated.release` in few waves. Options may follow the value.
    pub(super) fn publish_value(&self, value: &str) -> ProgramOutput {
        self.roll_out(&format!("publish --waves 100% --set simulated.release={value}"))
    }

    /// Returns the value of `simulated.release` in the bundle that each host has applied.
    pub(super) fn releases(&self) -> Vec<String> {
        self.fleet.tick().unwrap();
        let release = |host| {
            let plain = String::from_utf8(self.fleet.applied_bundle(host).unwrap()).unwrap();
            let rest = plain.split_once("plain-canary ").map_or("-", |(_, rest)| rest);
            rest.split('\\').next().unwrap().to_owned()
        };
        (0..self.fleet.hosts.len()).map(release).collect()
    }

    /// Publishes while the hosts tick.
    pub(super) fn publish(&self, options: &str) -> ProgramOutput {
        let line = format!("{PUBLISH} --format json --roll-call 30s --wave-timeout 60s {options}");
        self.fleet.follow(|| self.run_with_secret(&line)).unwrap()
    }

    pub(super) fn report(&self, host: usize, news: SimulatedNews<'_>) {
        self.fleet.report(host, news).unwrap();
    }

    /// Runs `status --from store` with a definition whose hosts are all enrolled.
    pub(super) fn status(&self, options: &str) -> ProgramOutput {
        let enrolled = fs::read_to_string(self.lab.path(".machines/simulated.pull/hosts")).unwrap_or_default();
        let last = if enrolled.contains("web-7 ") { "7" } else { "6" };
        let line = format!("status --from store {options}");
        self.lab.run_with(&split_words(&line), |command| {
            command.env("LAST_HOST", last).envs(&self.variables);
        })
    }

    /// Returns one field of each selected host.
    pub(super) fn column(&self, hosts: &str, field: &str) -> Vec<Value> {
        events(&self.status(&format!("--format json {hosts}")), "pull_status")
            .iter()
            .map(|line| line[field].clone())
            .collect()
    }

    pub(super) fn release(&self) -> Value {
        events(&self.status("--format json"), "pull_release").remove(0)
    }

    pub(super) fn object(&self, name: &str) -> PathBuf {
        self.lab.path("shared").join(name)
    }

    pub(super) fn report_file(&self, host: usize) -> PathBuf {
        self.object(&self.fleet.hosts[host].report_name())
    }

    pub(super) fn objects(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let (mut paths, mut files) = (vec![self.object("")], BTreeMap::new());
        while let Some(path) = paths.pop() {
            match fs::read_dir(&path) {
                Ok(entries) => paths.extend(entries.map(|entry| entry.unwrap().path())),
                Err(_) => files.extend([(path.clone(), fs::read(path).unwrap())]),
            }
        }
        files
    }

    /// Makes all objects and the log a month old, and runs `store clean`.
    pub(super) fn clean_after_a_month(&self) {
        let time = std::time::SystemTime::now() - std::time::Duration::from_secs(30 * DAY);
        for path in self
            .objects()
            .keys()
            .filter(|path| !path.starts_with(self.object("reports")))
        {
            fs::File::open(path).unwrap().set_modified(time).unwrap();
        }
        self.run("store clean").expect(0);
    }

    /// Deletes all private keys except the read key, and returns its file.
    pub(super) fn keep_only_read_key(&self) -> PathBuf {
        let files = fs::read_dir(self.lab.path(".machines/simulated.pull/private"))
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let (mut kept, others): (Vec<_>, Vec<_>) =
            files.partition(|path| path.to_string_lossy().contains("/private/read-"));
        others.iter().for_each(|path| fs::remove_file(path).unwrap());
        kept.remove(0)
    }
}

fn split_words(line: &str) -> Vec<&str> {
    let parts = line.split('\'').zip([false, true].into_iter().cycle());
    let words = parts.map(|(part, is_quoted)| {
        if is_quoted {
            vec![part]
        } else {
            part.split_whitespace().collect()
        }
    });
    words.flatten().collect()
}

/// Returns the JSON lines with this `event` or `type`.
#[track_caller]
pub(super) fn events(output: &ProgramOutput, name: &str) -> Vec<Value> {
    assert!(!output.stdout.is_empty(), "{output}");
    let lines = output
        .stdout
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines
        .filter(|line| line["event"] == name || line["type"] == name)
        .collect()
}

#[track_caller]
pub(super) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "missing {part:?} in:\n{text}");
    }
}
