//! Tests recovery from a kill at every step of a run. The tests need `strace`.
//!
//! The test applies a definition to a directory that simulates a host, and kills the run at a system call that changes
//! the disk. It checks the files left behind, and applies the definition again. The files must then be the same as
//! after an uninterrupted run, and every daemon must have read them. The test repeats this for each such system call. A
//! second scenario kills two runs in a row: one that applies an edit, and one that undoes the edit. A daemon that has
//! already read the edited files must then be restarted again. `strace` kills the runs, so the product needs no test
//! hooks.

#[expect(dead_code, reason = "the file is also the program that applies the definition")]
mod daemons;
mod host;

use daemons::Edition;
use host::{Host, Step, Totals};
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// System calls that change or sync the disk. `open` is omitted: it can only leave an empty file, and killing the run
/// at the first `write` to that file leaves the same state.
pub(crate) const DISK_SYSCALLS: [&str; 18] = [
    "write",
    "pwrite64",
    "writev",
    "renameat",
    "renameat2",
    "rename",
    "unlink",
    "unlinkat",
    "mkdir",
    "mkdirat",
    "symlinkat",
    "fchmod",
    "fchown",
    "fchmodat",
    "fsync",
    "fdatasync",
    "syncfs",
    "ftruncate",
];

#[test]
fn run_recovers_from_every_tenth_kill() {
    run_all_scenarios(10);
}

#[test]
#[ignore = "kills more than 700 runs"]
fn run_recovers_from_every_kill() {
    run_all_scenarios(1);
}

/// Tests one in `stride` kill points of each scenario.
fn run_all_scenarios(stride: usize) {
    let strace = Command::new("strace").arg("-V").stdout(Stdio::null()).status();
    assert!(strace.is_ok(), "missing `strace`: install Debian's package `strace`");
    let first = Host::new();
    first.run(Edition::First);
    let interrupted = first.copy();
    // Kill the run at the 15th rename, when half of the new files are in place.
    assert!(
        interrupted.run_killed_at(Edition::Second, "renameat", 15),
        "the run ended before the kill"
    );
    let mut totals = Totals::default();
    for (name, start, edition) in [
        ("a first run", &Host::new(), Edition::First),
        ("a run with an edited definition", &first, Edition::Second),
        ("the run after a killed one", &interrupted, Edition::Second),
    ] {
        let count = kill_at_each_step(start, edition, stride);
        println!("kills: {name}: {count}");
        totals.add(&count);
    }
    totals.add(&kill_change_and_its_revert(&first, stride));
    println!("kills: {totals}");
    assert!(totals.kills > 0);
    assert_eq!(totals.recovered, totals.kills);
}

/// Tests a kill at each system call that changes the disk, using a separate run for each kill. Checks each time that
/// the next run recovers.
fn kill_at_each_step(start: &Host, edition: Edition, stride: usize) -> Totals {
    let expected = start.copy();
    expected.run(edition);
    expected.assert_converged(edition, "undisturbed");
    sum_in_parallel(&DISK_SYSCALLS, |_, call| {
        let mut totals = Totals::default();
        for nth in (1..).step_by(stride) {
            let Some(count) = kill_and_check_recovery(start, &expected, edition, call, nth) else {
                break;
            };
            totals.add(&count);
        }
        totals
    })
}

/// Calls `count` with the index and value of each item, on several threads, and sums the results.
fn sum_in_parallel<T: Sync>(items: &[T], count: impl Fn(usize, &T) -> Totals + Sync) -> Totals {
    let totals = Mutex::new(Totals::default());
    let next = AtomicUsize::new(0);
    let workers = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let Some(item) = items.get(at) else { break };
                    let counted = count(at, item);
                    totals.lock().unwrap().add(&counted);
                }
            });
        }
    });
    totals.into_inner().unwrap()
}

/// Number of steps from one tested kill point to the next, in the second run of `kill_change_and_its_revert`.
const KILL_STRIDE: usize = 32;

/// Kills two consecutive runs and checks the recovery. The first run applies `Edition::Second`, and the second run goes
/// back to `Edition::First`. For the first run, the test tries a kill at every step of the restart phase. For the
/// second run, it tries only one in `KILL_STRIDE` steps. To cover the skipped steps too, it starts one step later for
/// each new kill of the first run.
fn kill_change_and_its_revert(first: &Host, stride: usize) -> Totals {
    let expected = first.copy();
    let steps = expected.trace_steps(Edition::Second);
    expected.run(Edition::First);
    expected.assert_converged(Edition::First, "reverted without a kill");
    let restarts = steps
        .iter()
        .position(|step| step.is_restart)
        .expect("the run restarts a daemon");
    // The two steps before the first restart sync the journal to disk. Kill the run at those steps too.
    let restart_steps: Vec<&Step> = steps[restarts - 2..].iter().step_by(stride).collect();
    let count = sum_in_parallel(&restart_steps, |at, step| {
        let mut totals = Totals::default();
        let reverted = first.copy();
        assert!(reverted.run_killed_at(Edition::Second, step.call, step.nth), "{step:?}");
        let steps = reverted.copy().trace_steps(Edition::First);
        for Step { call, nth, .. } in steps.iter().skip(at % KILL_STRIDE).step_by(KILL_STRIDE) {
            let count = kill_and_check_recovery(&reverted, &expected, Edition::First, call, *nth);
            totals.add(&count.expect("the traced step exists"));
        }
        totals
    });
    let restart_steps = restart_steps.len();
    println!(
        "kills: a reverted definition, with the first run killed at {restart_steps} of its last steps, and the second \
         one at one in {KILL_STRIDE} steps: {count}"
    );
    count
}

/// Kills a run at the `nth` occurrence of the system call `call`, checks the files that are left, and repeats the run.
/// Returns `None` if the run finishes before that occurrence.
fn kill_and_check_recovery(start: &Host, expected: &Host, edition: Edition, call: &str, nth: usize) -> Option<Totals> {
    let when = format!("killed at call {nth} of {call}");
    let host = start.copy();
    if !host.run_killed_at(edition, call, nth) {
        return None;
    }
    let pending = host.count_pending_restarts();
    // Catch a failed assertion, so that the remaining steps are still tested. The panic prints its own message.
    let refreshed = catch_unwind(AssertUnwindSafe(|| {
        host.assert_no_damage(&[Edition::First, Edition::Second], &when);
        let refreshed = host.run(edition);
        host.assert_converged(edition, &when);
        let (files, wanted) = (host.snapshot(), expected.snapshot());
        assert_eq!(
            files.keys().collect::<Vec<_>>(),
            wanted.keys().collect::<Vec<_>>(),
            "{when}"
        );
        assert!(files == wanted, "{when}: the files differ from those of a complete run");
        assert_eq!(host.run(edition), 0, "{when}: a completed restart is still pending");
        assert!(files == host.snapshot(), "{when}: another run changed files");
        refreshed
    }));
    Some(Totals {
        kills: 1,
        recovered: usize::from(refreshed.is_ok()),
        pending,
        refreshed: refreshed.unwrap_or_default(),
    })
}
