//! Tests the life cycle of resource kinds on test hosts. To run the tests, first run `testbed.sh install`, then
//! `cargo test --test life_cycles` as root on Debian. Arguments after `--` filter tests by name; `--list` prints all
//! names.
//!
//! Each module has its own areas, which are groups of tests that share hosts. An area is named after its module, with
//! an optional `-suffix`. The definitions that a module applies are in the file of the same name in
//! `../definitions/life_cycles`.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a test fails by panicking, and this program prints its own results"
)]

mod access;
mod accounts;
#[path = "../area_modules.rs"]
mod area_modules;
mod basics;
mod containers;
mod databases;
mod edits;
mod firewalls;
mod git_pip_npm;
mod http;
mod life_cycle;
mod packages;
mod system_settings;
mod trees;

use area_modules::{areas, bed, host, program};
use std::process::ExitCode;

fn main() -> ExitCode {
    let modules = [
        access::AREAS,
        accounts::AREAS,
        basics::AREAS,
        git_pip_npm::AREAS,
        containers::AREAS,
        databases::AREAS,
        edits::AREAS,
        firewalls::AREAS,
        http::AREAS,
        system_settings::AREAS,
        packages::AREAS,
        trees::AREAS,
    ];
    areas::main("life_cycles", "test.case", modules.concat().leak())
}
