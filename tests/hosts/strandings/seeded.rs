//! Plays runs that combine mistakes, harmless changes and accidents.

use super::HOST;
use super::server::{PATIENCE, Server};
use crate::bed::{Bed, CUT, MEND, eventually};
use crate::builds;
use crate::program::{FinishedRun, Program};
use mesos_iac::Sha256Digest;
use std::ops::Range;
use std::path::Path;
use std::sync::OnceLock;
use std::thread::sleep;
use std::time::{Duration, Instant};

const LOCKOUTS: [&str; 13] = [
    "deny",
    "sshd-typo",
    "allow",
    "firewall",
    "keys",
    "sudo",
    "no-sudo",
    "groups",
    "shell",
    "home",
    "nologin",
    "closed",
    "no-boot",
];
const REJECTED: [&str; 2] = ["site-typo", "reloaded-typo"];
const HARMLESS: [&str; 5] = ["", "grace", "telnet", "guest", "backup"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Accident {
    KilledController,
    KilledAgent,
    CutLink,
    FullDisk,
}

#[derive(Debug)]
struct Round {
    version: u64,
    mistake: Option<&'static str>,
    harmless: &'static str,
    accident: Option<Accident>,
    /// The moment of the accident, in percent of the time of a run.
    moment: u32,
}

impl Round {
    fn draw(seed: u64) -> Self {
        let digest = Sha256Digest::of(&seed.to_le_bytes()).to_string();
        let below = |index: usize, limit: usize| usize::from_str_radix(&digest[4 * index..][..4], 16).unwrap() % limit;
        let mistakes = [&LOCKOUTS[..], &REJECTED, &REJECTED].concat();
        let accidents = [
            Accident::KilledController,
            Accident::KilledAgent,
            Accident::CutLink,
            Accident::FullDisk,
        ];
        Self {
            version: seed + 1,
            mistake: mistakes.get(below(0, 26)).copied(),
            harmless: HARMLESS[below(1, HARMLESS.len())],
            accident: accidents.get(below(2, 7)).copied(),
            moment: below(3, 100).try_into().unwrap(),
        }
    }

    fn run(&self, server: &Server<'_>, usual_time: Duration) -> FinishedRun {
        let program = server.changed(
            &format!("{}+{}", self.mistake.unwrap_or_default(), self.harmless),
            self.version,
        );
        if self.accident == Some(Accident::FullDisk) {
            server.sh("! cat /dev/zero >/srv/data/filler");
        }
        // Under the usual limit, each closed port would cost half a minute. With that option, 0.1.4 would test the login.
        let limit = (program.file == builds::clusters()).then_some("--confirm=20s");
        let words: Vec<_> = ["apply", "--prune"].into_iter().chain(limit).collect();
        let running = program.start(&words);
        if self.accident.is_some() {
            sleep(usual_time * self.moment / 100);
        }

        match self.accident {
            Some(Accident::KilledController) => return running.kill(),
            Some(Accident::KilledAgent) => {
                server.succeeds("pkill -KILL -f '^/var/lib/mesos-iac/agents/.* agent$'");
            }
            Some(Accident::CutLink) => {
                let _cut = server.bed.disrupt(CUT, MEND, HOST[0]);
                sleep(Duration::from_secs(2));
            }
            Some(Accident::FullDisk) | None => {}
        }
        running.wait()
    }

    /// Returns what is wrong after the run. `fresh` is the description of a fresh host with the clean definition.
    fn play(&self, server: &Server<'_>, fresh: &str, usual_time: &mut Duration) -> Result<(), String> {
        let ran = self.run(server, *usual_time);
        let check = |holds: bool, problem: &str| match holds {
            true => Ok(()),
            false => Err(format!("{problem}: {self:?}\n{}{}", ran.stdout, ran.stderr)),
        };
        server.wait_until_idle();
        server.sh("rm -f /srv/data/filler");
        check(server.admits_operator(), "the operator is locked out")?;
        check(server.served_version().is_some(), "the site is down")?;
        match (self.mistake, self.accident) {
            // This rule also ends the open connection.
            (Some("closed"), None) => check(ran.status == Some(5), "the mistake has not failed the run")?,
            (Some(_), None) => check(ran.status == Some(4), "the mistake has not failed the run")?,
            (None, None) => {
                check(ran.status == Some(0), "the harmless run has failed")?;
                eventually("the new version", PATIENCE, || {
                    server.served_version() == Some(self.version)
                });
            }
            (None, Some(Accident::CutLink | Accident::FullDisk)) => {
                check(!ran.stdout.contains("is reverted"), "the harmless run was reverted")?;
            }
            _ => {}
        }

        // systemd allows a service only five starts in ten seconds.
        server.sh("systemctl reset-failed ssh nginx");
        let started = Instant::now();
        let clean = server.changed("", 0).start(&["apply", "--prune"]).wait();
        *usual_time = started.elapsed() * 3 / 2;
        check(
            clean.status == Some(0),
            &format!("the next run has failed\n{}{}", clean.stdout, clean.stderr),
        )?;
        eventually("the clean version", PATIENCE, || server.served_version() == Some(0));
        let state = server.describe();
        let differs = |one: &str, other: &str| {
            one.lines()
                .filter(|line| !other.contains(line))
                .collect::<Vec<_>>()
                .join("\n")
        };
        check(
            state == fresh,
            &format!(
                "the host has\n{}\ninstead of\n{}\n",
                differs(&state, fresh),
                differs(fresh, &state)
            ),
        )
    }
}

fn play(server: &Server<'_>, mut rounds: impl Iterator<Item = Round>) -> Result<(), String> {
    let (fresh, mut usual_time) = (server.describe(), Duration::from_secs(1));
    rounds.try_for_each(|round| round.play(server, &fresh, &mut usual_time))
}

pub(super) fn play_all(bed: &Bed, seeds: Range<u64>) {
    let only = std::env::var("STRANDING_SEED").ok().map(|seed| seed.parse().unwrap());
    let seeds = seeds.filter(|seed| only.is_none_or(|only: u64| only == *seed));
    play(&Server::new(bed), seeds.map(Round::draw)).unwrap_or_else(|problem| panic!("{problem}"));
}

pub(super) fn each_mistake_is_taken_back(bed: &Bed) {
    let rounds = LOCKOUTS.into_iter().chain(REJECTED).map(|mistake| Round {
        version: 1,
        mistake: Some(mistake),
        harmless: "",
        accident: None,
        moment: 0,
    });
    play(&Server::new(bed), rounds).unwrap_or_else(|problem| panic!("{problem}"));
}

pub(super) fn earlier_program() -> &'static Path {
    static PROGRAM: OnceLock<std::path::PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| builds::definition_with_earlier_release("strandings"))
}

pub(super) fn seeds_strand_a_host_with_0_1_4(bed: &Bed) {
    let program = Program::new(bed, earlier_program()).with_agent(&builds::earlier_release().agent);
    let problem = play(&Server::with_program(bed, program), (0..10).map(Round::draw)).unwrap_err();
    assert!(
        problem.starts_with("the operator is locked out") || problem.starts_with("the site is down"),
        "{problem}"
    );
}
