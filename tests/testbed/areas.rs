//! Runs tests in groups called areas. Each area has its own hosts, and areas run in parallel.

use crate::bed::{Bed, repository};
use crate::host::Host;
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::sync::Mutex;
use std::time::Instant;

/// Number of areas that run at the same time, per processor. A much higher number slows the tests down until some
/// exceed their time limits.
const AREAS_PER_PROCESSOR: usize = 6;

/// Name and function of a test. The function receives the first host of the test's area.
pub(crate) type Test = (&'static str, fn(&Host<'_>));

/// A test that was selected to run, with its full name `AREA::TEST`.
type SelectedTest = (String, fn(&Host<'_>));

/// A group of tests that run one after the other on the same hosts.
#[derive(Clone)]
pub(crate) struct Area {
    pub(crate) name: &'static str,
    /// Hosts, each given as `NAME` or `NAME:SYSTEM`, such as `web:rocky9`. No two areas use the same name for a host.
    pub(crate) hosts: &'static [&'static str],
    tests: &'static [Test],
    runs_by_default: bool,
}

impl Area {
    pub(crate) const fn new(name: &'static str, hosts: &'static [&'static str], tests: &'static [Test]) -> Self {
        Self {
            name,
            hosts,
            tests,
            runs_by_default: true,
        }
    }

    /// Makes the area run only on request: with `--all`, or if a command-line argument starts with the area's name.
    #[allow(dead_code, reason = "not every suite has such areas")]
    pub(crate) const fn on_request(mut self) -> Self {
        self.runs_by_default = false;
        self
    }

    /// Returns the tests whose full names contain one of `words`, or all tests if `words` is empty. An area marked with
    /// `on_request` returns no tests, unless `all_areas` is set or a word starts with the area's name.
    fn select_tests(&self, words: &[String], all_areas: bool) -> Vec<SelectedTest> {
        if !(self.runs_by_default || all_areas || words.iter().any(|word| word.starts_with(self.name))) {
            return Vec::new();
        }
        self.tests
            .iter()
            .map(|(name, test)| (format!("{}::{name}", self.name), *test))
            .filter(|(name, _)| words.is_empty() || words.iter().any(|word| name.contains(word.as_str())))
            .collect()
    }
}

/// Runs the tests selected on the command line. `example` is the program that contains their definitions, and
/// `selector` is the name of the attribute that chooses a definition.
pub(crate) fn main(example: &str, selector: &'static str, areas: &'static [Area]) -> ExitCode {
    let suite = env!("CARGO_CRATE_NAME");
    let (options, words): (Vec<String>, Vec<String>) = std::env::args()
        .skip(1)
        .partition(|word| matches!(word.as_str(), "--all" | "--list" | "--nocapture"));
    let has = |option: &str| options.iter().any(|given| given == option);
    let selected: Vec<_> = areas
        .iter()
        .map(|area| (area, area.select_tests(&words, has("--all") || has("--list"))))
        .filter(|(_, tests)| !tests.is_empty())
        .collect();
    if has("--list") {
        selected
            .iter()
            .flat_map(|(_, tests)| tests)
            .for_each(|(name, _)| println!("{name}"));
        return ExitCode::SUCCESS;
    }
    if selected.is_empty() {
        eprintln!("{suite}: no test matches {}: see `--list`", words.join(" or "));
        return ExitCode::FAILURE;
    }
    let hosts: Vec<&str> = selected.iter().flat_map(|(area, _)| area.hosts).copied().collect();
    let (bed, file) = match build_stripped_program(example).and_then(|file| Ok((Bed::create(&hosts)?, file))) {
        Ok(prepared) => prepared,
        Err(reason) => {
            eprintln!("{suite}: no test ran: {reason}");
            return ExitCode::FAILURE;
        }
    };
    let started = Instant::now();
    let waiting = Mutex::new(selected.iter());
    let run_areas = || {
        let next_area = || waiting.lock().unwrap().next();
        let run_area = |(area, tests): &(&Area, Vec<_>)| run_area_tests(&Host::new(&bed, &file, selector, area), tests);
        std::iter::from_fn(next_area).flat_map(run_area).collect::<Vec<_>>()
    };
    let processors = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let failed: Vec<String> = std::thread::scope(|scope| {
        let running: Vec<_> = (0..processors * AREAS_PER_PROCESSOR)
            .map(|_| scope.spawn(run_areas))
            .collect();
        running.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    let count: usize = selected.iter().map(|(_, tests)| tests.len()).sum();
    println!(
        "{suite}: {} of {count} tests passed in {:.0} s",
        count - failed.len(),
        started.elapsed().as_secs_f64()
    );
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("{suite}: failed: {}", failed.join(", "));
    ExitCode::FAILURE
}

/// Runs the tests of one area and returns the names of those that failed.
fn run_area_tests(host: &Host<'_>, tests: &[SelectedTest]) -> Vec<String> {
    let mut failed = Vec::new();
    for (name, test) in tests {
        let started = Instant::now();
        let passed = catch_unwind(AssertUnwindSafe(|| test(host))).is_ok();
        let result = if passed { "ok" } else { "FAILED" };
        println!("{name} ... {result} ({:.1} s)", started.elapsed().as_secs_f64());
        if !passed {
            failed.push(name.clone());
        }
    }
    failed
}

/// Builds an example program and returns the path of a copy with its symbols stripped.
pub(crate) fn build_stripped_program(example: &str) -> Result<PathBuf, String> {
    build_example(example).and_then(create_stripped_copy)
}

/// Creates a stripped copy of the program and returns its path. A smaller file speeds up the tests: each run hashes the
/// program, and uploads it to the hosts unless `cargo agent` has built a separate agent.
fn create_stripped_copy(program: PathBuf) -> Result<PathBuf, String> {
    let copy = program.with_extension("stripped");
    match Command::new("strip").arg("-o").args([&copy, &program]).status() {
        Ok(status) if status.success() => Ok(copy),
        failure => Err(format!("cannot strip {}: {failure:?}", program.display())),
    }
}

/// Builds the example program and returns its path. If `MESOS_IAC_TESTBED_PROGRAM` is set, returns the path in that
/// variable without building.
fn build_example(example: &str) -> Result<PathBuf, String> {
    if let Some(program) = std::env::var_os("MESOS_IAC_TESTBED_PROGRAM") {
        return std::fs::canonicalize(&program)
            .map_err(|error| format!("invalid MESOS_IAC_TESTBED_PROGRAM {}: {error}", program.display()));
    }
    let output = Command::new(env!("CARGO"))
        .args([
            "build",
            "--quiet",
            "--example",
            example,
            "--message-format",
            "json-render-diagnostics",
        ])
        .current_dir(repository())
        .stderr(std::process::Stdio::inherit())
        .output()
        .map_err(|error| format!("cannot start cargo: {error}"))?;
    let messages = String::from_utf8_lossy(&output.stdout);
    messages
        .lines()
        .filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok())
        .filter_map(|message| message["executable"].as_str().map(PathBuf::from))
        .next_back()
        .ok_or_else(|| format!("cannot build the example `{example}`"))
}
