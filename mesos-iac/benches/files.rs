//! Benchmark that compares how long mesos-iac and `cf-agent` (Debian package `cfengine3`) take to write a thousand
//! files on this machine. It times the whole run: building and compiling the definition, checking resources, writing
//! the journal, and syncing files and state to disk.
//!
//! The two programs run alternately. Start the benchmark as root, because `cf-agent` requires it:
//! `cargo bench -p mesos-iac --bench files`. The last lines of the output contain the results.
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
use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

type BenchResult<T> = std::result::Result<T, Box<dyn Error>>;

/// Number of files that mesos-iac and `cf-agent` each write.
const FILE_COUNT: usize = 1000;

/// Number of measurements for each program.
const ROUNDS: usize = 15;

/// Target for the duration of mesos-iac, as a fraction of the duration of `cf-agent`.
const GOAL_RATIO: f64 = 0.5;

/// Directory to which the files are written, relative to the host's root directory.
const OUTPUT_DIR: &str = "etc/bench";

const USAGE: &str = "files:
  (no arguments)  write a thousand files with this program and with cf-agent, alternately, and print the durations
  apply ROOT      write them in the directory ROOT, and print how many were changed";

fn main() -> ExitCode {
    // Ignore `--bench`, which Cargo passes to all benchmarks.
    let words: Vec<String> = std::env::args().skip(1).filter(|word| word != "--bench").collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        [] => compare_with_cfengine(),
        ["apply", root] => apply(Path::new(root)),
        _ => Err(USAGE.into()),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the content of the file with the given number. The content is as long as a typical configuration file.
fn file_content(number: usize) -> String {
    (0..20).fold(String::new(), |mut text, line| {
        // Writing to a `String` cannot fail.
        let _infallible = writeln!(text, "setting_{line} = value {line} of file {number}");
        text
    })
}

#[derive(Role, Clone)]
#[role(name = "files")]
struct FilesRole;

impl Declares for FilesRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for number in 0..FILE_COUNT {
            let path = format!("/{OUTPUT_DIR}/{number}");
            cx.add(file(path).content(file_content(number)).mode("0644"));
        }
        Ok(())
    }
}

/// Compiles the definition and applies it, using `root` as the host's root directory.
fn apply(root: &Path) -> BenchResult<()> {
    let cluster = Cluster::new("bench").hosts(host("one").role(FilesRole)).build()?;
    let compiled = cluster.compile()?;
    let catalog = &compiled.host("one").ok_or("files: the host is missing")?.catalog;
    let root = &fs::canonicalize(root)?;
    let identity = HostIdentity {
        cluster: catalog.cluster.clone(),
        host: catalog.host.clone(),
        machine: None,
    };
    let system = LocalSystem::with_root(root)?;
    let mut store = Store::open(
        &root.join("var/lib/mesos-iac"),
        &identity,
        &Takeover::default(),
        "a bench",
    )?;
    let summary = converge(
        catalog,
        &system,
        &mut store,
        &ConvergeOptions::default(),
        &mut |event| drop(event),
    );
    if !summary.is_success() {
        return Err(format!("files: some files could not be written: {summary:?}").into());
    }
    println!("{}", summary.changed);
    Ok(())
}

/// Returns a policy that makes `cf-agent` write the same files as mesos-iac.
fn cfengine_policy(root: &Path) -> String {
    let mut text = String::from(
        "body common control { bundlesequence => { \"main\" }; }\nbody perms m(mode) { mode => \"$(mode)\"; }\n\
         bundle agent main\n{\n  files:\n",
    );
    for number in 0..FILE_COUNT {
        // Writing to a `String` cannot fail.
        let _infallible = writeln!(
            text,
            "    \"{}/{OUTPUT_DIR}/{number}\" create => \"true\", perms => m(\"0644\"), content => \"{}\";",
            root.display(),
            file_content(number)
        );
    }
    text + "}\n"
}

/// Runs a command and returns its duration and output. Syncs the disk first, so that earlier writes are not measured.
fn run_timed(command: &mut Command) -> BenchResult<(Duration, String)> {
    rustix::fs::sync();
    let started = Instant::now();
    let output = command.stdin(Stdio::null()).output()?;
    let elapsed = started.elapsed();
    let printed = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if output.status.success() {
        return Ok((elapsed, printed));
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(format!("files: {command:?}: {}: {printed}\n{stderr}", output.status).into())
}

/// Creates the root directory of a fake host. The host has only the user `root` and the group `root`.
fn create_host_root(root: &Path) -> BenchResult<()> {
    fs::create_dir_all(root.join(OUTPUT_DIR))?;
    fs::write(root.join("etc/passwd"), "root:x:0:0:root:/root:/bin/bash\n")?;
    fs::write(root.join("etc/group"), "root:x:0:\n")?;
    Ok(())
}

/// Checks the content and mode of all files.
fn check_files(root: &Path) -> BenchResult<()> {
    for number in 0..FILE_COUNT {
        let path = root.join(OUTPUT_DIR).join(number.to_string());
        let mode = fs::metadata(&path)?.permissions().mode() & 0o7777;
        if fs::read_to_string(&path)? != file_content(number) || mode != 0o644 {
            return Err(format!("files: {} has the wrong content or mode", path.display()).into());
        }
    }
    Ok(())
}

fn compare_with_cfengine() -> BenchResult<()> {
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let program = std::env::current_exe()?;
    let (mut own_times, mut cfengine_times) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
    // Round 0 only warms the disk cache and is not counted. Each round writes to new directories and deletes nothing,
    // because ext4 without a journal creates files more slowly after recent deletions.
    for round in 0..=ROUNDS {
        let root = directory.path().join(format!("ours-{round}"));
        create_host_root(&root)?;
        for (run, changed) in [FILE_COUNT, 0].into_iter().enumerate() {
            let (elapsed, printed) = run_timed(Command::new(&program).arg("apply").arg(&root))?;
            if printed != changed.to_string() {
                return Err(format!("files: {printed} files were changed, expected {changed}").into());
            }
            own_times[run].push(elapsed);
        }
        check_files(&root)?;

        let root = directory.path().join(format!("theirs-{round}"));
        create_host_root(&root)?;
        let written = directory.path().join("policy.cf");
        fs::write(&written, cfengine_policy(&root))?;
        // Restrict the permissions, because `cf-agent` rejects a policy file that other users can write.
        fs::set_permissions(&written, fs::Permissions::from_mode(0o600))?;
        for run in &mut cfengine_times {
            let mut agent = Command::new("cf-agent");
            let (elapsed, _) = run_timed(agent.arg("--no-lock").arg("--file").arg(&written)).map_err(|error| {
                format!("{error}; install Debian's package cfengine3 and run this benchmark as root")
            })?;
            run.push(elapsed);
        }
        check_files(&root)?;
    }
    println!(
        "{:34} {:>7} {:>7} {:>7}",
        "seconds, whole processes", "min", "median", "max"
    );
    let mut figures = Vec::new();
    for (run, name) in ["first run", "nothing to do"].into_iter().enumerate() {
        let own = print_duration_statistics(&format!("mesos-iac, {name}"), &mut own_times[run]);
        let cfengine = print_duration_statistics(&format!("cf-agent, {name}"), &mut cfengine_times[run]);
        figures.push(format!(
            "benches: {FILE_COUNT} files, {name}: {own:.3} s, cf-agent {cfengine:.3} s: {:.2} x (goal: at most {GOAL_RATIO} x)",
            own / cfengine
        ));
    }
    figures.into_iter().for_each(|figure| println!("{figure}"));
    Ok(())
}

/// Prints the minimum, median and maximum of the durations, and returns the median. Drops the first duration, which
/// comes from a warm-up round.
fn print_duration_statistics(name: &str, durations: &mut Vec<Duration>) -> f64 {
    durations.remove(0);
    durations.sort_unstable();
    let seconds_at = |position: usize| durations[position].as_secs_f64();
    let (min, median, max) = (
        seconds_at(0),
        seconds_at(durations.len() / 2),
        seconds_at(durations.len() - 1),
    );
    println!("{name:34} {min:>7.3} {median:>7.3} {max:>7.3}");
    median
}
