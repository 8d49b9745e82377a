//! Publishes real objects for many Mesos agents, whose reports are simulated, and compares the costs with their
//! budgets: `cargo bench --bench pull [-- [--s3] SIZE…]`. The store is a directory in `$TMPDIR`, or `SeaweedFS` with
//! `--s3`. `bench-pull.sh` adds `--against PROGRAM`, which compares this program with its build at another commit.
//!
//! Each command runs in a process of its own, which is this program again. All times are processor times.
#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark fails by panicking, and prints its results"
)]

#[expect(dead_code, reason = "the benchmark needs neither TLS nor a second login")]
#[path = "../../../tools/stores/seaweed.rs"]
mod seaweed;

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::testing::simulated_hosts::SimulatedFleet;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use seaweed::{ADDRESS, HOST_LOGIN, OPERATOR_LOGIN, Seaweed};
use serde_json::Value;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};

const SIZE_VARIABLE: &str = "SIMULATED_AGENTS";
/// Simulated hosts run no agent, and the budgets leave out its fixed cost.
const PUBLISH: &str = "publish --agent /bin/true --ssh-config none --roll-call 30m --wave-timeout 30m";
/// Number of times that `publish` compiles a changed host: to survey, to compare, and to seal.
const COMPILATIONS: f64 = 3.0;

#[derive(Role, Clone)]
#[role(name = "base")]
#[resource(file("/etc/motd").content("managed\n"))]
#[resource(file("/etc/app.token").content(Secret::from_env("TOKEN")))]
struct Base;

/// Defines only agents, because the masters would need `apply`.
fn cluster(size: u32) -> Result<Cluster> {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere().pinned("1.11.0-1"));
    let agent = mesos
        .zookeeper("zk://zk.invalid:2181/mesos".parse()?)
        .agent()
        .attribute("rack", "r1");
    let mut cluster = Cluster::new("simulated").appliance(appliance("agent").role(agent).role(Base));
    // A pattern has at most 65,536 names.
    for first in (1..=size).step_by(50_000) {
        let last = size.min(first + 49_999);
        let addresses = (first..=last).map(|number| Ipv4Addr::from((10 << 24) + number).to_string());
        cluster = cluster.hosts(
            hosts(&format!("agent-[{first}-{last}]"))
                .appliance("agent")
                .addrs(addresses)
                .connect("127.0.0.1")
                .port(1),
        );
    }
    cluster.build()
}

/// Saves the processor seconds and the peak megabytes of this process.
fn save_usage() {
    let [stat, status] = ["stat", "status"].map(|name| fs::read_to_string(format!("/proc/self/{name}")).unwrap());
    let field = |text: &str, after: &str, index| -> f64 {
        text.rsplit_once(after)
            .unwrap()
            .1
            .split_whitespace()
            .nth(index)
            .unwrap()
            .parse()
            .unwrap()
    };
    let usage = [
        (field(&stat, ")", 11) + field(&stat, ")", 12)) / 100.0,
        field(&status, "VmHWM:", 0) * 1024.0 / 1e6,
    ];
    fs::write("usage.json", format!("{usage:?}")).unwrap();
}

struct Run {
    seconds: f64,
    megabytes: f64,
    /// The line with the totals.
    summary: Value,
}

impl Run {
    /// Another `token` changes the bundles of all hosts.
    fn start(program: &Path, directory: &Path, size: u32, token: &str, line: &str) -> Child {
        Command::new(program)
            .args(line.split(' ').chain(["--format", "json"]))
            .current_dir(directory)
            .env_clear()
            .env("HOME", directory)
            .env(SIZE_VARIABLE, size.to_string())
            .envs([
                ("PATH", "/usr/bin:/bin"),
                ("TOKEN", token),
                ("OPERATOR", OPERATOR_LOGIN),
                ("HOST", HOST_LOGIN),
            ])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    }

    /// Stops the publisher while the hosts tick. Real hosts answer within a tick at any size, but simulated ones share
    /// one machine. The publisher would poll for as long as the simulation takes.
    fn finish_with(fleet: &SimulatedFleet, child: Child, directory: &Path, status: i32) -> Self {
        let process = pidfd_open(Pid::from_child(&child), PidfdFlags::empty()).unwrap();
        let hold = |is_held| {
            // The publisher ends after its last head.
            pidfd_send_signal(&process, if is_held { Signal::STOP } else { Signal::CONT }).ok();
        };
        fleet
            .follow_and_hold(|| Self::finish(child, directory, status), hold)
            .unwrap()
    }

    fn finish(child: Child, directory: &Path, status: i32) -> Self {
        let output = child.wait_with_output().unwrap();
        let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        let mut lines = stdout
            .lines()
            .rev()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let summary = lines.find(|line| line["traffic"].is_object()).unwrap_or_default();
        assert_eq!(output.status.code(), Some(status), "{stderr}{summary}");
        let [seconds, megabytes]: [f64; 2] =
            serde_json::from_slice(&fs::read(directory.join("usage.json")).unwrap()).unwrap();
        Self {
            seconds,
            megabytes,
            summary,
        }
    }

    fn storing_seconds(&self) -> f64 {
        self.number("/cpu/compare") + self.number("/cpu/store")
    }

    fn number(&self, pointer: &str) -> f64 {
        self.summary
            .pointer(pointer)
            .and_then(Value::as_f64)
            .ok_or((pointer, &self.summary))
            .unwrap()
    }
}

fn enroll(directory: &Path, size: u32) -> SimulatedFleet {
    let names: Vec<_> = (1..=size).map(|number| format!("agent-{number}")).collect();
    SimulatedFleet::enroll(&directory.join(".machines"), "simulated", Some(OPERATOR_LOGIN), &names).unwrap()
}

/// The commands of a site that stages a release: name, token, command line and exit code.
const STAGED_RELEASE: [(&str, &str, &str, i32); 7] = [
    ("first publish", "a", "publish --waves 100% --allow-down 100000", 0),
    ("publish without a change", "a", "publish", 0),
    ("status", "a", "status --from store", 0),
    ("publish to a stage", "b", "publish --to agent-1", 0),
    ("status during the stage", "b", "status --from store", 0),
    (
        "publish to the other hosts",
        "b",
        "publish --waves 100% --allow-down 100000",
        0,
    ),
    ("status afterwards", "b", "status --from store", 0),
];

#[derive(Default)]
struct Budgets {
    is_exceeded: bool,
}

impl Budgets {
    fn compare(&mut self, subject: &str, value: f64, reference: f64, budget: f64) {
        let ratio = value / reference;
        let is_kept = ratio <= budget;
        let verdict = if is_kept { "" } else { "  EXCEEDED" };
        println!("  {subject:<48} {value:>10.2} / {reference:>10.2} = {ratio:>6.3}, budget {budget}{verdict}");
        self.is_exceeded |= !is_kept;
    }

    /// Runs each command with this program and then with `reference`, each with its own store.
    fn compare_programs(&mut self, size: u32, reference: &Path) {
        let sites = [std::env::current_exe().unwrap(), reference.to_owned()].map(|program| {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path();
            // The resident size counts pages of the program, and varies by megabytes with the way its file was cached.
            let copy = path.join("program");
            fs::copy(program, &copy).unwrap();
            let program = copy;

            Run::finish(Run::start(&program, path, size, "", "store init"), path, 0);
            (enroll(path, size), program, directory)
        });

        println!("{size} Mesos agents with simulated reports: this program / the reference");
        for (subject, token, line, status) in STAGED_RELEASE {
            let line = line.replace("publish", PUBLISH);
            let [own, other] = sites.each_ref().map(|(fleet, program, directory)| {
                let child = Run::start(program, directory.path(), size, token, &line);
                Run::finish_with(fleet, child, directory.path(), status)
            });
            self.compare(&format!("{subject}: seconds"), own.seconds, other.seconds, 1.1);
            self.compare(&format!("{subject}: peak MB"), own.megabytes, other.megabytes, 1.1);
        }
    }

    /// Returns the commands whose time must grow linearly.
    fn measure(&mut self, size: u32, uses_s3: bool) -> [(&'static str, Run); 4] {
        let (program, directory) = (std::env::current_exe().unwrap(), tempfile::tempdir().unwrap());
        let start = |line: &str| Run::start(&program, directory.path(), size, "token", line);
        let run = |line: &str, status| Run::finish(start(line), directory.path(), status);
        let server = uses_s3.then(|| Seaweed::start(None));
        let address = server.as_ref().map(|server| {
            format!(
                " {ADDRESS} --endpoint {} --login env:OPERATOR --host-login env:HOST",
                server.endpoint()
            )
        });
        run(&format!("store init{}", address.unwrap_or_default()), 0);
        println!(
            "{size} Mesos agents with simulated reports, in {}",
            if uses_s3 { "SeaweedFS" } else { "a directory" }
        );
        let fleet = enroll(directory.path(), size);

        let first = Run::finish_with(&fleet, start(&format!("{PUBLISH} --no-wait")), directory.path(), 3);
        let rest = Run::finish_with(&fleet, start(PUBLISH), directory.path(), 0);
        let (again, status) = (run(PUBLISH, 0), run("status --from store --detailed-exitcode", 0));
        let (hosts, storing) = (f64::from(size), first.storing_seconds());
        self.compare(
            "seal, sign, store: seconds / one compilation",
            storing,
            first.number("/cpu/compile") / COMPILATIONS,
            0.5,
        );
        self.compare(
            "seal, sign, store: PUTs / hosts",
            first.number("/traffic/puts"),
            hosts,
            1.02,
        );
        self.compare(
            "seal, sign, store: MB / plain bundles",
            first.number("/traffic/bytes_written") / 1e6,
            first.number("/plain_bytes") / 1e6,
            0.25,
        );
        self.compare(
            "no change: seconds of storing / the first",
            again.storing_seconds(),
            storing,
            0.1,
        );
        self.compare(
            "no change: seconds / one compilation",
            again.seconds,
            first.number("/cpu/compile") / COMPILATIONS,
            1.3,
        );
        self.compare("no change: PUTs / hosts", again.number("/traffic/puts"), hosts, 0.0);
        self.compare("status: seconds / storing", status.seconds, storing, 1.0);
        self.compare("status: GETs / hosts", status.number("/traffic/gets"), hosts, 1.02);
        self.compare(
            "publish: peak MB / 2 GB",
            first.megabytes.max(rest.megabytes).max(again.megabytes),
            2000.0,
            1.0,
        );
        self.compare("status: peak MB / 2 GB", status.megabytes, 2000.0, 1.0);
        println!(
            "  rollout: {} PUTs and {} GETs for {} waves and their roll calls",
            rest.number("/traffic/puts"),
            rest.number("/traffic/gets"),
            status.number("/waves")
        );
        println!(
            "  whole commands: {:.1} s up to the first wave, {:.1} s for the rest, {:.1} s without a change",
            first.seconds, rest.seconds, again.seconds
        );
        [
            ("publish up to the first wave", first),
            ("publish, the other waves", rest),
            ("publish without a change", again),
            ("status", status),
        ]
    }
}

fn main() -> ExitCode {
    if let Ok(size) = std::env::var(SIZE_VARIABLE) {
        let status = mesos_iac::main(|| cluster(size.parse().unwrap()));
        save_usage();
        return status;
    }
    let (mut sizes, mut uses_s3, mut reference) = (Vec::new(), false, None);
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        match (argument.as_str(), argument.parse::<u32>()) {
            ("--bench", _) => {}
            ("--s3", _) => uses_s3 = true,
            ("--against", _) => reference = arguments.next().map(PathBuf::from),
            (_, Ok(size @ 10..=100_000)) => sizes.push(size),
            _ => {
                println!("invalid argument {argument:?}: expected `--s3`, `--against PROGRAM`, or 10 to 100000 hosts");
                return ExitCode::FAILURE;
            }
        }
    }
    if sizes.is_empty() {
        sizes = vec![10_000, 100_000];
    }
    sizes.sort_unstable();
    let mut budgets = Budgets::default();
    if let Some(reference) = reference {
        budgets.compare_programs(sizes[0], &reference);
        return ExitCode::from(u8::from(budgets.is_exceeded));
    }

    let results: Vec<_> = sizes
        .into_iter()
        .map(|size| (size, budgets.measure(size, uses_s3)))
        .collect();
    for ((small, before), (large, after)) in results.iter().zip(&results[1..]) {
        println!("seconds for {large} hosts / {small} hosts");
        for ((subject, before), (_, after)) in before.iter().zip(after) {
            budgets.compare(
                subject,
                after.seconds,
                before.seconds,
                1.2 * f64::from(*large) / f64::from(*small),
            );
        }
    }
    ExitCode::from(u8::from(budgets.is_exceeded))
}
