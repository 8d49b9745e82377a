//! Hosts of other Linux families and releases: `cargo test --test families`, as root on a Debian machine that is set up by
//! `testbed.sh install`. Words behind `--` select tests whose names contain one of them; `--list` prints all names, and
//! `--all` includes the areas that run only on request.
//!
//! The definitions are in `../definitions/families`.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a test fails by panicking, and this program prints its own results"
)]

#[path = "../areas.rs"]
mod areas;
#[expect(dead_code, reason = "other tests of the testbed use the rest")]
#[path = "../bed.rs"]
mod bed;
#[path = "../area_host.rs"]
mod host;
#[expect(dead_code, reason = "other tests of the testbed use the rest")]
#[path = "../program.rs"]
mod program;
mod systems;

use areas::{Area, Test};
use std::process::ExitCode;

const AREAS: &[Area] = &[
    // Area, hosts, tests.
    Area::new("systems", &["rocky:rocky9", "suse:opensuse15"], systems::TESTS),
];

fn main() -> ExitCode {
    areas::main("families", "families.case", AREAS)
}
