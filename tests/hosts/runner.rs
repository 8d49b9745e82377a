//! Runs groups of tests in parallel. `libtest-mimic` reads the command line, selects the tests and reports them. It
//! cannot express that tests share hosts, so each of its trials only waits for the result that a group sends.

use crate::bed::{self, Bed};
use crate::group::{Group, GroupTest};
use crate::testbed::{DEFAULT_SYSTEM, Result, Testbed, describe, system_of};
use libtest_mimic::{Arguments, Failed, Trial};
use std::any::Any;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Instant;

/// Name of an area, and the function that lists its groups.
pub(crate) type Area = (&'static str, fn() -> Vec<Group>);

/// Default number of hosts that exist at the same time, per processor. A much higher number slows the tests down until
/// some exceed their time limits.
const HOSTS_PER_PROCESSOR: usize = 7;

/// Number of hosts that a group without hosts counts as, because its tests start other programs or their own hosts.
const WEIGHT_WITHOUT_HOSTS: usize = 4;

type Outcome = std::result::Result<(), Failed>;

/// A group with at least one selected test.
struct Job {
    area: &'static str,
    group: Group,
    /// The selected tests, each with the channel to its trial.
    tests: Vec<(GroupTest, Sender<Outcome>)>,
}

pub(crate) fn run(areas: &[Area]) -> ExitCode {
    let mut arguments = Arguments::from_args();
    let (trials, jobs) = select(areas, &arguments);
    if arguments.list {
        return libtest_mimic::run(&arguments, trials).exit_code();
    }
    let _cleanup = match prepare(&jobs) {
        Ok(cleanup) => cleanup,
        Err(error) => {
            eprintln!("hosts: no test ran: {}", describe(&*error));
            return ExitCode::FAILURE;
        }
    };
    let processors = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let max_hosts = arguments.test_threads.unwrap_or(processors * HOSTS_PER_PROCESSOR);
    // With a thread for each trial, results are reported as they arrive. With one thread, the runner would print the
    // name of a test before its result, and the output of the test between them.
    arguments.test_threads = Some(trials.len() + 1);
    let (timed, others): (Vec<_>, Vec<_>) = jobs.into_iter().partition(|job| job.group.is_timed);
    thread::scope(|scope| {
        scope.spawn(|| {
            run_jobs(others, max_hosts);
            run_jobs(timed, max_hosts);
        });
        libtest_mimic::run(&arguments, trials).exit_code()
    })
}

/// Returns a trial for each test, and a job for each group in which the command line selects tests.
fn select(areas: &[Area], arguments: &Arguments) -> (Vec<Trial>, Vec<Job>) {
    let (mut trials, mut jobs) = (Vec::new(), Vec::new());
    for (area, groups) in areas {
        for mut group in groups() {
            let mut tests = Vec::new();
            for test in std::mem::take(&mut group.tests) {
                let (sender, receiver) = channel();
                let wait = move || receiver.recv().unwrap_or_else(|_| Err("its group ended early".into()));
                let trial = Trial::test(format!("{}::{}", group.name, test.name), wait)
                    .with_kind(*area)
                    .with_ignored_flag(!test.is_quick);
                if !arguments.is_filtered_out(&trial) && !arguments.is_ignored(&trial) {
                    tests.push((test, sender));
                }
                trials.push(trial);
            }
            if !tests.is_empty() {
                jobs.push(Job { area, group, tests });
            }
        }
    }
    (trials, jobs)
}

/// Builds the images and programs that the jobs need.
fn prepare(jobs: &[Job]) -> Result<bed::Cleanup> {
    if jobs.is_empty() {
        return Err(
            "the arguments select no test: see `cargo hosts --list`; only `cargo hosts` runs slow tests".into(),
        );
    }
    let testbed = Testbed::open()?;
    if !std::fs::read_to_string("/etc/os-release")?.contains("VERSION_CODENAME=bookworm\n") {
        return Err("the tests need Debian 12, because they run programs from this machine on Debian 12 hosts".into());
    }
    let hosts = jobs.iter().flat_map(|job| &job.group.hosts);
    let systems: BTreeSet<&str> = hosts.map(|host| system_of(host).unwrap_or(DEFAULT_SYSTEM)).collect();
    for system in systems {
        testbed.system(system)?;
    }
    eprintln!("hosts: building the programs and tools that the tests need");
    crate::support::example_program_path("clusters");
    crate::builds::agent();
    for step in jobs.iter().flat_map(|job| &job.group.preparations) {
        step();
    }
    bed::Cleanup::start()
}

/// Starts the jobs in order. A job waits until the running ones leave room for its hosts, or until all have ended.
fn run_jobs(jobs: Vec<Job>, max_hosts: usize) {
    /// Guard that returns the room of a job, even if the job panics.
    struct Room(usize, Sender<usize>);

    impl Drop for Room {
        fn drop(&mut self) {
            self.1.send(self.0).ok();
        }
    }

    let (sender, freed) = channel();
    let mut used = 0;
    thread::scope(|scope| {
        for job in jobs {
            let weight = match job.group.hosts.len() {
                0 => WEIGHT_WITHOUT_HOSTS,
                count => count,
            };
            while used > 0 && used + weight > max_hosts {
                used -= freed.recv().unwrap();
            }
            used += weight;
            let room = Room(weight, sender.clone());
            scope.spawn(move || {
                let _room = room;
                run_job(&job);
            });
        }
    });
}

fn run_job(Job { area, group, tests }: &Job) {
    let started = Instant::now();
    let bed = Bed::create(&group.hosts, group.image_of)
        .map_err(|error| format!("cannot create the hosts: {}", describe(&*error)));
    for (index, (test, trial)) in tests.iter().enumerate() {
        let name = format!("[{area}] {}::{}", group.name, test.name);
        let outcome = bed
            .as_ref()
            .map_err(Failed::from)
            .and_then(|bed| run_test(name, test, bed));
        // Print the time before the last result, which may be followed by the summary of all tests.
        if index + 1 == tests.len() {
            let seconds = started.elapsed().as_secs();
            eprintln!(
                "[{area}] the group of {}::{} took {seconds} s",
                group.name, tests[0].0.name
            );
        }
        trial.send(outcome).ok();
    }
}

/// Runs a test on a new thread. The thread gives its name to panic messages, and the test may move it to another network
/// namespace.
fn run_test(name: String, test: &GroupTest, bed: &Bed) -> Outcome {
    thread::scope(|scope| {
        let thread = thread::Builder::new().name(name);
        let running = thread.spawn_scoped(scope, || (test.function)(bed))?;
        running.join().map_err(|panic| panic_message(&*panic).into())
    })
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref().copied()).unwrap_or("panicked")
}
