//! The test of histories on test hosts; see `tests/clusters/histories/README.md`.

#[path = "../../clusters/histories/driver/mod.rs"]
mod driver;

use crate::bed::Bed;
use crate::builds;
use crate::group::Group;
use driver::definition::HOSTS;
use driver::{HostState, Target};
use mesos_iac::lab::Lab;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// Number of pairs of hosts that share the seeds. The last pair pulls.
const PAIRS: usize = 3;

pub(crate) fn groups() -> Vec<Group> {
    let group = |name| {
        Group::new(name, &HOSTS)
            .with_images(crate::pull::make_image)
            .prepare(|| drop(agent()))
    };
    let seeded = ["first_push", "second_push", "pull"]
        .into_iter()
        .enumerate()
        .map(|(pair, name)| {
            group(name).test("seeded_histories_keep_the_promises", move |bed| {
                let seeds = driver::seeds(60).filter(|seed| seed % PAIRS == pair);
                driver::assert_all_checks_applied(&[driver::play_seeds(bed, seeds, pair == PAIRS - 1)]);
            })
        });
    let stored = group("stored").test("stored_histories_keep_the_promises", |bed| {
        driver::play_stored(bed, include_str!("stored.json"));
    });
    seeded.chain([stored]).collect()
}

/// Returns the agent. Another build of the program is its own agent by default.
fn agent() -> PathBuf {
    let other = env::var_os("HISTORIES_AGENT").or_else(|| env::var_os("HISTORIES_PROGRAM"));
    other.map_or_else(|| builds::agent().to_owned(), PathBuf::from)
}

impl Target for Bed {
    fn has_real_hosts(&self) -> bool {
        true
    }

    fn reset(&self) -> PathBuf {
        let project = self.path("project");
        if project.exists() {
            self.operate(Lab::power_off, &HOSTS);
            fs::remove_dir_all(&project).unwrap();
            fs::remove_dir_all(self.path("share/store")).unwrap();
            fs::create_dir(self.path("share/store")).unwrap();
            self.operate(Lab::reset, &HOSTS);
        }
        fs::create_dir(&project).unwrap();
        project
    }

    fn command(&self, program: &Path, words: &[&str], connects: bool) -> Command {
        let mut command = self.controller_command(program);
        command
            .args(words)
            .args(["--inputs", &self.inputs_file()])
            .env("MESOS_IAC_AGENT", agent());
        if connects {
            command.args([
                "--ssh-config=none",
                "--identity",
                self.private_key_path(),
                "--known-hosts",
            ]);
            command.arg(self.known_hosts());
        }
        command
    }

    fn sh(&self, host: &str, script: &str) -> String {
        self.run_on(host, &format!("cd /; STATE=/var/lib/mesos-iac\n{script}"))
    }

    fn stop_app(&self, host: &str) {
        self.run_on(host, "systemctl stop app");
    }

    fn inspect(&self, host: &str) -> HostState {
        let mut state = HostState::default();
        for line in self.sh(host, include_str!("inspect.sh")).lines() {
            match line.split('\t').collect::<Vec<_>>()[..] {
                ["start" | "reload"] => state.app_loads += 1,
                [name, value, ref owner @ ..] => {
                    state.objects.entry(name.to_owned()).or_default().push_str(value);
                    state
                        .owners
                        .extend(owner.iter().map(|&owner| (name.to_owned(), owner.to_owned())));
                }
                _ => panic!("invalid line {line:?} from inspect.sh"),
            }
        }
        state
    }
}
