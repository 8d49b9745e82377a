//! Times `check` with many edits of one file, and with as many files: `cargo bench --profile dev --bench settings`.
//! It also times a map to which roles add many entries. Each case runs in a process of its own, which is this program again.
#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark fails by panicking, and prints its results"
)]

use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::process::{Command, ExitCode};
use std::time::Instant;

const ROUNDS: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
enum Kind {
    File,
    YamlSetting,
    HostsEntry,
    MapEntry,
}

const NODES: Key<BTreeMap<String, String>> = Key::new("nodes");

#[derive(Role, Clone, Copy, Deserialize, Serialize)]
#[role(name = "case")]
struct Case {
    kind: Kind,
    host_count: usize,
    resources_per_host: usize,
}

/// Adds one of ten parts of the map.
#[derive(Role, Clone)]
#[role(name = "entries", instance = part)]
struct Entries {
    part: usize,
    count: usize,
}

impl Declares for Entries {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        (0..self.count).for_each(|index| cx.set_entry(NODES, format!("node{index}-{}", self.part), "up"));
        Ok(())
    }
}

impl Declares for Case {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        let count = self.resources_per_host / 10;
        if self.kind == Kind::MapEntry {
            (0..10).for_each(|part| cx.include(Entries { part, count }));
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for index in 0..self.resources_per_host {
            let (name, address) = (
                format!("node{index}"),
                format!("10.0.{}.{}", index / 250, index % 250 + 1),
            );
            match self.kind {
                Kind::File => drop(cx.add(file(format!("/etc/{name}")).content(address))),
                Kind::YamlSetting => drop(cx.add(yaml_setting("/etc/nodes.yml", &name).value(address))),
                Kind::HostsEntry => drop(cx.add(hosts_entry(name).address(address))),
                Kind::MapEntry => {
                    cx.add(file("/etc/nodes.json").json(cx.get(NODES)?));
                    break;
                }
            }
        }
        Ok(())
    }
}

impl Case {
    fn cluster(self) -> Result<Cluster> {
        (0..self.host_count)
            .fold(Cluster::new("settings").attribute(NODES), |cluster, index| {
                cluster.hosts(hosts(format!("host-{index}")).role(self))
            })
            .build()
    }

    /// Returns the seconds that `check` takes.
    fn time(self) -> f64 {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.arg("check").env("CASE", serde_json::to_string(&self).unwrap());
        let started = Instant::now();
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        started.elapsed().as_secs_f64()
    }
}

fn best_times(cases: [Case; 2]) -> [f64; 2] {
    let mut best = [f64::MAX; 2];
    for (index, case) in cases.iter().enumerate().cycle().take(2 * ROUNDS) {
        best[index] = best[index].min(case.time());
    }
    best
}

fn compare_map_sizes() {
    let [small, large] = best_times([1000, 10_000].map(|resources_per_host| Case {
        kind: Kind::MapEntry,
        host_count: 10,
        resources_per_host,
    }));
    println!(
        "10 hosts with 10,000 entries of a map: {large:.2} s; with 1,000: {small:.2} s; ratio {:.1}",
        large / small
    );
}

fn compare(kind: Kind, host_count: usize, resources_per_host: usize) {
    let cases = [kind, Kind::File].map(|kind| Case {
        kind,
        host_count,
        resources_per_host,
    });
    let [edits, files] = best_times(cases);
    println!(
        "{host_count} hosts with {resources_per_host} of {kind:?}: {edits:.2} s; with files: {files:.2} s; ratio {:.1}",
        edits / files
    );
}

fn main() -> ExitCode {
    if let Ok(case) = std::env::var("CASE") {
        let case: Case = serde_json::from_str(&case).unwrap();
        return mesos_iac::main(move || case.cluster());
    }
    compare(Kind::YamlSetting, 100, 30);
    compare(Kind::YamlSetting, 1, 300);
    compare(Kind::HostsEntry, 200, 200);
    compare(Kind::HostsEntry, 1, 1000);
    compare_map_sizes();
    ExitCode::SUCCESS
}
