//! Tests the examples that demonstrate observed values and rolling updates on test hosts. First run
//! `testbed.sh install`, then `cargo test --test rolling` as root on Debian. Arguments after `--` filter tests by name;
//! `--list` prints all names.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a test fails by panicking, and this program prints its own results"
)]

mod apps;
#[path = "../area_modules.rs"]
mod area_modules;
#[path = "../deb.rs"]
mod deb;
mod example;
mod values;
mod zookeeper;

use area_modules::{areas, bed, host, program};
use areas::{Area, Test};
use std::process::ExitCode;

const AREAS: &[Area] = &[
    Area::new("apps", &apps::HOSTS, apps::TESTS),
    Area::new("values", &["values-1", "values-2", "values-3"], values::TESTS),
    Area::new("zookeeper", &["zk-1:java", "zk-2:java", "zk-3:java"], zookeeper::TESTS),
];

fn main() -> ExitCode {
    areas::main("rolling_apps", "demo.release", AREAS)
}
