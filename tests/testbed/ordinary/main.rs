//! Tests that ordinary hosts converge to their definition. First run `testbed.sh install`, then
//! `cargo test --test ordinary_hosts` as root on Debian. Arguments after `--` filter tests by name; `--list` prints all
//! names.
//!
//! The tests are grouped into areas, which run in parallel on separate hosts. The definitions that the tests apply are
//! in `../definitions/ordinary`.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a test fails by panicking, and this program prints its own results"
)]

mod accounts;
#[path = "../area_modules.rs"]
mod area_modules;
mod exchange;
mod files;
mod login;
mod packages;
mod reboots;
mod systemd;

use area_modules::{areas, bed, host, program};
use areas::{Area, Test};
use std::process::ExitCode;

const AREAS: &[Area] = &[
    Area::new("accounts", &["accounts"], accounts::TESTS),
    Area::new("exchange", &["peer-1", "peer-2"], exchange::TESTS),
    Area::new("files", &["files"], files::TESTS),
    Area::new("login", &["login"], login::TESTS),
    Area::new("packages", &["packages"], packages::TESTS),
    Area::new("reboots", &["node-1", "node-2"], reboots::TESTS),
    Area::new("systemd", &["systemd"], systemd::TESTS),
];

fn main() -> ExitCode {
    areas::main("ordinary_hosts", "ordinary.case", AREAS)
}
