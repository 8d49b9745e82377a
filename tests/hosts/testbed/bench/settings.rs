//! Times `check` with many edits of one file, and with as many files: `cargo bench --profile dev --bench settings`.
//! Each case runs in a process of its own, which is this program again.
#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark fails by panicking, and prints its results"
)]

use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};
use std::process::{Command, ExitCode};
use std::time::Instant;

const ROUNDS: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
enum Kind {
    File,
    YamlSetting,
    HostsEntry,
}

#[derive(Role, Clone, Copy, Deserialize, Serialize)]
#[role(name = "case")]
struct Case {
    kind: Kind,
    host_count: usize,
    resources_per_host: usize,
}

impl Declares for Case {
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
            }
        }
        Ok(())
    }
}

impl Case {
    fn cluster(self) -> Result<Cluster> {
        (0..self.host_count)
            .fold(Cluster::new("settings"), |cluster, index| {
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

fn compare(kind: Kind, host_count: usize, resources_per_host: usize) {
    let cases = [kind, Kind::File].map(|kind| Case {
        kind,
        host_count,
        resources_per_host,
    });
    let mut best = [f64::MAX; 2];
    for (index, case) in cases.iter().enumerate().cycle().take(2 * ROUNDS) {
        best[index] = best[index].min(case.time());
    }
    let [edits, files] = best;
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
    ExitCode::SUCCESS
}
