//! Compares the time for 10,000 hosts with the time for 1,000 hosts, under a limit of 2 GB of memory:
//! `cargo bench --bench growth`. Each case runs in a process of its own, which is this program again.
//! With `-- review`, it only compares `diff` with `check`.
#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark fails by panicking, and prints its results"
)]

use mesos_iac::prelude::*;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

const ROUNDS: usize = 3;

const IS_SERVER: Key<bool> = Key::new("is_server");

#[derive(Role, Clone)]
#[role(name = "client")]
struct Client {
    large_file_bytes: usize,
    release: Option<String>,
}

impl Declares for Client {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let servers = cx.hosts_where(IS_SERVER)?.len();
        for index in 0..10 {
            cx.add(file(format!("/etc/setting-{index}")).content(format!("servers = {servers}\n")));
        }
        if let Some(release) = &self.release {
            let config = cx.add(file("/etc/release").content(format!("{release} on {}\n", cx.host().name())));
            cx.add(service("client").running().restart_on(config));
        }
        if self.large_file_bytes > 0 {
            cx.add(file("/srv/large").content(vec![0xff; self.large_file_bytes]));
        }
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    let number = |name| std::env::var(name).map_or(0, |text| text.parse::<usize>().unwrap());
    let clients = hosts(&format!("client-[1-{}]", number("HOSTS")))
        .connect("127.0.0.1")
        .port(1);
    Cluster::new("growth")
        .attribute(IS_SERVER)
        .set(IS_SERVER, false)
        .hosts(hosts("server-[1-3]").connect("127.0.0.1").port(1).set(IS_SERVER, true))
        .hosts(clients.role(Client {
            large_file_bytes: number("LARGE_FILE_BYTES"),
            release: std::env::var("RELEASE").ok(),
        }))
        .build()
}

/// Runs this program under the limit, and returns its seconds.
fn time(directory: &Path, variables: &[(&str, &str)], arguments: &str, status: i32) -> f64 {
    let mut command = Command::new("prlimit");
    command
        .arg("--data=2000000000")
        .arg(std::env::current_exe().unwrap())
        .args(arguments.split(' '));
    command
        .current_dir(directory)
        .envs(variables.iter().copied())
        .env("INSTA_WORKSPACE_ROOT", directory)
        .stdout(Stdio::null());
    let started = Instant::now();
    let output = command.output().unwrap();
    assert_eq!(
        output.status.code(),
        Some(status),
        "{arguments}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    started.elapsed().as_secs_f64()
}

/// Compares `diff` with `check`, for an edit that changes another text on each host and restarts a service there.
fn measure_diff(directory: &Path) {
    let mut best = [f64::MAX; 3];
    let runs = [
        ("2", "check"),
        ("1", "diff --save old.json"),
        ("2", "diff --against-file old.json"),
    ];
    for (index, (release, arguments)) in runs.into_iter().enumerate().cycle().take(9 * ROUNDS) {
        best[index] = best[index].min(time(
            directory,
            &[("HOSTS", "1000"), ("RELEASE", release)],
            arguments,
            0,
        ));
    }
    let (check, diff) = (best[0], best[1] + best[2]);
    println!(
        "diff of 1,000 hosts, both programs in turn: {diff:.2} s, {:.1} times as long as check",
        diff / check
    );
}

fn measure() {
    let sizes = ["1000", "10000"].map(|count| (count, tempfile::tempdir().unwrap()));
    for (count, directory) in &sizes {
        let sections: Vec<_> = (1..=count.parse().unwrap())
            .map(|n: u32| format!("[host.client-{n}]\nport = 2\n"))
            .collect();
        std::fs::write(directory.path().join("inputs.toml"), sections.concat()).unwrap();
        time(
            directory.path(),
            &[("HOSTS", count), ("INSTA_UPDATE", "always")],
            "snapshots",
            0,
        );
    }
    for arguments in ["check", "check --inputs inputs.toml", "snapshots"] {
        let mut best = [f64::MAX; 2];
        for (index, (count, directory)) in sizes.iter().enumerate().cycle().take(2 * ROUNDS) {
            best[index] = best[index].min(time(directory.path(), &[("HOSTS", count)], arguments, 0));
        }
        println!(
            "{arguments}: {:.2} s and {:.2} s, {:.1} times as long",
            best[0],
            best[1],
            best[1] / best[0]
        );
    }
    measure_diff(sizes[0].1.path());
    // Nothing listens on the port of the hosts, so `plan` ends after it has prepared the requests of all hosts.
    for (arguments, status) in [("check", 0), ("plan --ssh-config none", 5)] {
        let seconds = time(
            sizes[0].1.path(),
            &[("HOSTS", "1000"), ("LARGE_FILE_BYTES", "10485760")],
            arguments,
            status,
        );
        println!("{arguments}, with 10 MiB on 1,000 hosts: {seconds:.1} s");
    }
}

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        None | Some("--bench") => measure(),
        Some("review") => measure_diff(tempfile::tempdir().unwrap().path()),
        // With the expression, `insta` would start `rustfmt` for each snapshot that it writes.
        Some("snapshots") => insta::with_settings!({ omit_expression => true }, {
            mesos_iac::assert_grouped_snapshot!("growth", cluster());
        }),
        Some(_) => return mesos_iac::main(cluster),
    }
    ExitCode::SUCCESS
}
