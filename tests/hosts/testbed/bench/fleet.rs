//! Benchmark of runs on test hosts. `bench.sh` creates the hosts and starts this program in their network.
//!
//! The benchmark compares an `apply` of the reference workload with the floor, which logs in to the same hosts with
//! libssh2 and runs the script of `floor.sh`. Both are timed from process start to exit.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "benchmarks print their results"
)]

mod delay;

use mesos_iac::transport::{Method, Session, SshOptions, Target, run_on_ssh_thread};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Number of times that the subcommand `ratio` measures each of its two commands.
const RATIO_ROUNDS: usize = 9;

const USAGE: &str = "fleet: start this benchmark with tests/hosts/testbed/bench/bench.sh, which creates the hosts

  time SAMPLES LABEL STATUS COMMAND…   run COMMAND, which must end with STATUS, and add its duration to the file SAMPLES
  report SAMPLES                       print the samples, whose labels are CASE|TOOL, with the ratio to each case's first tool
  delay MILLISECONDS HOSTS             forward port 22 of 127.0.0.N to that of each 198.18.0.N in HOSTS, with a delay
  ratio LABEL BASELINE… -- COMMAND…    run both commands in turn, and print the ratio of their medians
  ssh HOSTS SCRIPT                     connect to HOSTS (addresses separated by commas), log in and run SCRIPT
MESOS_IAC_TESTBED_KEY and MESOS_IAC_TESTBED_KNOWN_HOSTS contain the paths of the SSH key and the known hosts.";

fn main() -> ExitCode {
    // Ignore `--bench`, which Cargo passes to all benchmarks.
    let words: Vec<String> = std::env::args().skip(1).filter(|word| word != "--bench").collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        ["time", samples, label, status, command @ ..] => record_duration(Path::new(samples), label, status, command),
        ["report", samples] => print_report(Path::new(samples)),
        ["delay", milliseconds, hosts] => delay::serve(milliseconds, hosts),
        ["ratio", label, commands @ ..] => print_ratio(label, commands),
        ["ssh", hosts, script] => run_on_hosts(hosts, script),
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

/// Runs a command and returns its duration. Fails unless the command exits with `status`.
fn time_command(words: &[&str], status: i32) -> Result<Duration> {
    let (program, arguments) = words.split_first().ok_or("fleet: missing command")?;
    let mut command = Command::new(program);
    command
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let started = Instant::now();
    let output = command.output()?;
    let elapsed = started.elapsed();
    if output.status.code() == Some(status) {
        return Ok(elapsed);
    }
    let text = [output.stdout, output.stderr].concat();
    Err(format!(
        "fleet: {words:?}: {}, expected {status}\n{}",
        output.status,
        String::from_utf8_lossy(&text)
    )
    .into())
}

fn record_duration(samples: &Path, label: &str, status: &str, command: &[&str]) -> Result<()> {
    let elapsed = time_command(command, status.parse()?)?;
    let recorded = if samples.exists() {
        std::fs::read_to_string(samples)?
    } else {
        String::new()
    };
    std::fs::write(samples, format!("{recorded}{}\t{label}\n", elapsed.as_secs_f64()))?;
    Ok(())
}

fn print_report(samples: &Path) -> Result<()> {
    let rows = read_rows(samples)?;
    println!(
        "{:64} {:>7} {:>7} {:>7} {:>7}",
        "seconds, whole processes", "min", "median", "max", "ratio"
    );
    for row in &rows {
        let has_same_case = |other: &&Row| other.label.split('|').next() == row.label.split('|').next();
        row.print(rows.iter().find(has_same_case).unwrap_or(row));
    }
    Ok(())
}

/// Splits `commands` at `--` into two commands, and runs them alternately. Prints the durations of the second command
/// relative to the first.
fn print_ratio(label: &str, commands: &[&str]) -> Result<()> {
    let commands: Vec<&[&str]> = commands.split(|word| *word == "--").collect();
    let [baseline, command] = commands[..] else {
        return Err(USAGE.into());
    };
    let (mut baselines, mut runs) = (Vec::new(), Vec::new());
    for _ in 0..RATIO_ROUNDS {
        baselines.push(time_command(baseline, 0)?);
        runs.push(time_command(command, 0)?);
    }
    let baselines = Row::new("", baselines);
    let label = format!("{label:24} files: {:.3}", baselines.median());
    Row::new(&label, runs).print(&baselines);
    Ok(())
}

/// A row of the result table: all measurements with one label.
struct Row {
    label: String,
    /// Durations in seconds, sorted.
    samples: Vec<f64>,
}

impl Row {
    fn new(label: &str, samples: Vec<Duration>) -> Self {
        let mut samples: Vec<f64> = samples.iter().map(Duration::as_secs_f64).collect();
        samples.sort_by(f64::total_cmp);
        Self {
            label: label.to_owned(),
            samples,
        }
    }

    fn sample_at(&self, index: usize) -> f64 {
        self.samples.get(index).copied().unwrap_or(f64::NAN)
    }

    fn median(&self) -> f64 {
        self.sample_at(self.samples.len() / 2)
    }

    fn print(&self, baseline: &Self) {
        let (least, median, most) = (
            self.sample_at(0),
            self.median(),
            self.sample_at(self.samples.len().saturating_sub(1)),
        );
        println!(
            "{:64} {least:7.3} {median:7.3} {most:7.3} {:7.2}",
            self.label,
            median / baseline.median()
        );
    }
}

/// Reads the recorded measurements and returns one row per label. Rows are in the order in which their labels first
/// appear.
fn read_rows(samples: &Path) -> Result<Vec<Row>> {
    let mut groups: Vec<(String, Vec<Duration>)> = Vec::new();
    for noted in std::fs::read_to_string(samples)?.lines() {
        let (seconds, label) = noted.split_once('\t').ok_or("fleet: a measurement has no label")?;
        let elapsed = Duration::try_from_secs_f64(seconds.parse()?)?;
        match groups.iter_mut().find(|(known, _)| known == label) {
            Some((_, durations)) => durations.push(elapsed),
            None => groups.push((label.to_owned(), vec![elapsed])),
        }
    }
    Ok(groups
        .into_iter()
        .map(|(label, durations)| Row::new(&label, durations))
        .collect())
}

/// Connects to all hosts in parallel, logs in, and runs a shell script.
fn run_on_hosts(hosts: &str, script: &str) -> Result<()> {
    let variable = |name: &str| {
        std::env::var_os(name)
            .map(PathBuf::from)
            .ok_or_else(|| format!("fleet: {name} is not set"))
    };
    let options = SshOptions {
        known_hosts: vec![variable("MESOS_IAC_TESTBED_KNOWN_HOSTS")?],
        identities: vec![variable("MESOS_IAC_TESTBED_KEY")?],
        agent_socket: None,
        connect_timeout: Duration::from_secs(10),
        openssh_program: PathBuf::from("ssh"),
        openssh_config: None,
        fresh_connection: false,
    };
    let statuses = run_on_ssh_thread(|| async {
        let reached = hosts.split(',').map(|address| {
            let target = Target {
                host: address.to_owned(),
                address: address.to_owned(),
                port: None,
                user: None,
                host_keys: Vec::new(),
            };
            let (options, script) = (options.clone(), script.to_owned());
            tokio::task::spawn_local(async move {
                let session = Session::connect(Method::Libssh2, &target, &options).await?;
                session.exec(&script).await?.wait().await
            })
        });
        let mut statuses = Vec::new();
        for host in reached.collect::<Vec<_>>() {
            statuses.push(host.await);
        }
        statuses
    })?;
    for status in statuses {
        let status = status??;
        if !status.success() {
            return Err(format!("fleet: `{script}` ended with {status}").into());
        }
    }
    Ok(())
}
