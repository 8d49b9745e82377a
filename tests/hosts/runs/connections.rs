//! Tests that programs do not crash when they open their first connections concurrently. OpenSSL initializes its global
//! tables on first use. Static builds have crashed when several threads triggered that initialization at once.

use super::{LAB_HOSTS, lab_program};
use crate::bed::Bed;
use crate::builds;
use crate::program::FinishedRun;
use mesos_iac::fleet::Elf;
use std::path::Path;

const PROCESS_COUNT: usize = 10;

/// Number of times that the test repeats. If a bug crashes one process in five, a single round of ten processes misses
/// the bug 10 % of the time.
const ROUNDS: usize = 5;

/// Starts [`PROCESS_COUNT`] copies of `program` at once, and returns how many fail. Each copy connects to all hosts.
fn count_failed_programs(bed: &Bed, program: &Path) -> usize {
    // Use a long timeout, because a hundred concurrent key exchanges are slow on a small machine.
    let lab = lab_program(bed)
        .with_executable(program)
        .limit(&LAB_HOSTS)
        .with_options(["--connect-timeout", "60s"]);
    let running: Vec<_> = (0..PROCESS_COUNT).map(|_| lab.start(&["run", "--", "true"])).collect();
    let ended: Vec<FinishedRun> = running.into_iter().map(crate::program::RunningProgram::wait).collect();
    let crashed = ended.iter().filter(|ran| ran.status != Some(0));
    crashed
        .inspect(|ran| println!("  {:?}: {}{}", ran.status, ran.stdout, ran.stderr))
        .count()
}

pub(crate) fn concurrent_first_connections_do_not_crash(bed: &Bed) -> String {
    for (program, is_static) in [(builds::static_clusters(), true), (&builds::clusters(), false)] {
        assert_eq!(
            Elf::parse(&std::fs::read(program).unwrap()).unwrap().is_static,
            is_static
        );
    }
    let repeat = |program| (0..ROUNDS).map(|_| count_failed_programs(bed, program)).sum::<usize>();
    let static_crashes = repeat(builds::static_clusters());
    let dynamic_crashes = repeat(&builds::clusters());
    assert_eq!((static_crashes, dynamic_crashes), (0, 0));
    format!(
        "{} concurrent first connections by {PROCESS_COUNT} processes, {ROUNDS} times: {static_crashes} of {all} processes crashed with \
         the static build, {dynamic_crashes} with the dynamic one",
        PROCESS_COUNT * LAB_HOSTS.len(),
        all = PROCESS_COUNT * ROUNDS
    )
}
