//! Benchmark that compares a thousand file edits with a thousand `file` resources, on a host that is already up to
//! date. Each measurement times a whole process: building and compiling the definition, checking the resources and
//! handling the stored state. Every edit has a different search pattern.
//!
//! Run `cargo bench -p mesos-iac --bench edits`. The last lines of the output contain the results. The benchmark fails
//! if the edits take more than `MAX_RUN_TIME_RATIO` times as long as the `file` resources.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "benchmarks print their results"
)]

use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::{HostIdentity, Store, Takeover};
use mesos_iac::system::local::LocalSystem;
use std::error::Error;
use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

type BenchResult<T> = std::result::Result<T, Box<dyn Error>>;

/// Number of resources in each definition.
const RESOURCE_COUNT: usize = 1000;

/// Number of measurements for each definition.
const ROUNDS: usize = 21;

/// Maximum run time of a definition with edits, as a multiple of the run time with `file` resources.
const MAX_RUN_TIME_RATIO: f64 = 1.5;

/// Cluster definitions to measure, as pairs of a name and the number of edits per file. The first definition is the
/// baseline: it uses `file` resources instead of edits.
const DEFINITIONS: [(&str, usize); 3] = [
    ("1000 files", 0),
    ("1000 files x 1 edit", 1),
    ("20 files x 50 edits", 50),
];

fn main() -> ExitCode {
    // Ignore `--bench`, which Cargo passes to all benchmarks.
    let words: Vec<String> = std::env::args().skip(1).filter(|word| word != "--bench").collect();
    let done = match words.as_slice() {
        [] => compare_run_times(),
        [edits, root] => apply(edits, Path::new(root)),
        _ => Err("usage: edits [EDITS_PER_FILE ROOT]".into()),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the initial content of a file to edit. The file has at least 20 settings.
fn initial_content(file: usize, edits: usize) -> String {
    let settings = (0..edits.max(20)).map(|line| format!("setting_{file}_{line:02} = default {line} of file {file}\n"));
    ["[main]\n".to_owned()].into_iter().chain(settings).collect()
}

#[derive(Role, Clone)]
#[role(name = "edits")]
struct EditsRole {
    per_file: usize,
}

impl Declares for EditsRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for number in 0..RESOURCE_COUNT {
            let Some(index) = number.checked_div(self.per_file) else {
                let path = format!("/etc/bench/{number}");
                cx.add(file(path).content(initial_content(number, 0)).mode("0644"));
                continue;
            };
            let path = format!("/etc/bench/{index}");
            let key = format!("setting_{index}_{:02}", number % self.per_file);
            // File 0 represents `/etc/hosts`: all its edits are host entries. The other files get a mix of edit types.
            match number % 4 {
                _ if index == 0 => cx.add(hosts_entry(format!("node-{number}")).address(format!("10.0.0.{number}"))),
                0 => cx.add(
                    line(path)
                        .matching(&format!(r"^#?\s*{key}\s*="))
                        .content(format!("{key} = on")),
                ),
                1 => cx.add(ini_setting(path, "main", &key).value("on")),
                2 => cx.add(block(path, &key).content(format!("first_{number} = 1\nsecond_{number} = 2\n"))),
                _ => cx.add(replacement(path, &format!("^{key} = default.*$")).with(format!("{key} = on"))),
            };
        }
        Ok(())
    }
}

/// Compiles the definition with `edits` edits per file, applies it under `root`, and prints the number of changes.
fn apply(edits: &str, root: &Path) -> BenchResult<()> {
    let role = EditsRole {
        per_file: edits.parse()?,
    };
    let compiled = Cluster::new("bench").hosts(host("one").role(role)).build()?.compile()?;
    let catalog = &compiled.host("one").ok_or("edits: the host is missing")?.catalog;
    let root = &fs::canonicalize(root)?;
    let identity = HostIdentity {
        cluster: catalog.cluster.clone(),
        host: catalog.host.clone(),
        machine: None,
    };
    let system = LocalSystem::with_root(root)?;
    let state = root.join("var/lib/mesos-iac");
    let mut store = Store::open(&state, &identity, &Takeover::default(), "a bench")?;
    let summary = converge(catalog, &system, &mut store, &ConvergeOptions::default(), &mut drop);
    if !summary.is_success() {
        return Err(format!("edits: some resources failed: {summary:?}").into());
    }
    println!("{}", summary.changed);
    Ok(())
}

/// Creates a host's root directory and fills it with the files to edit.
fn create_host_root(root: &Path, edits: usize) -> BenchResult<()> {
    fs::create_dir_all(root.join("etc/bench"))?;
    fs::write(root.join("etc/passwd"), "root:x:0:0:root:/root:/bin/bash\n")?;
    fs::write(root.join("etc/group"), "root:x:0:\n")?;
    for file in 0..RESOURCE_COUNT.checked_div(edits).unwrap_or_default() {
        fs::write(root.join(format!("etc/bench/{file}")), initial_content(file, edits))?;
    }
    Ok(())
}

/// Applies a definition in a new process, verifies the number of changes, and returns the duration.
fn run_timed(root: &Path, edits: usize, changes: usize) -> BenchResult<Duration> {
    let mut command = Command::new(std::env::current_exe()?);
    let started = Instant::now();
    let output = command.arg(edits.to_string()).arg(root).output()?;
    let elapsed = started.elapsed();
    let [printed, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    match printed.trim() == changes.to_string() {
        true => Ok(elapsed),
        false => Err(format!("edits: {printed:?} changes, expected {changes}\n{stderr}").into()),
    }
}

fn compare_run_times() -> BenchResult<()> {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let root = |edits: usize| directory.path().join(edits.to_string());
    for (_, edits) in DEFINITIONS {
        create_host_root(&root(edits), edits)?;
        run_timed(&root(edits), edits, RESOURCE_COUNT)?;
    }
    let mut times = DEFINITIONS.map(|_| Vec::new());
    for _ in 0..ROUNDS {
        for ((_, edits), times) in DEFINITIONS.into_iter().zip(&mut times) {
            times.push(run_timed(&root(edits), edits, 0)?);
        }
    }
    let medians = times.map(|mut times| {
        times.sort_unstable();
        times[ROUNDS / 2].as_secs_f64()
    });
    let files = medians[0];
    for ((name, _), median) in DEFINITIONS.into_iter().zip(medians).skip(1) {
        println!(
            "benches: {name}, nothing to do: {median:.3} s, {} {files:.3} s: {:.2} x (limit: {MAX_RUN_TIME_RATIO} x)",
            DEFINITIONS[0].0,
            median / files
        );
    }
    match medians.iter().all(|median| median / files <= MAX_RUN_TIME_RATIO) {
        true => Ok(()),
        false => Err("edits: a second run exceeds the limit".into()),
    }
}
