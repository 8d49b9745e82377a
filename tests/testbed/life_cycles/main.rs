//! Tests the life cycle of resource kinds on test hosts. Run `cargo test --test life_cycles` as root on Debian, after
//! `testbed.sh install`. Arguments after `--` filter tests by name; `--list` prints all names.
//!
//! Each module has its own areas and hosts. Its definitions are in the file of the same name in
//! `../definitions/life_cycles`. The name of an area is that of its module, optionally followed by `-` and a suffix.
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
mod machine;
mod packages;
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
        machine::AREAS,
        packages::AREAS,
        trees::AREAS,
    ];
    areas::main("life_cycles", "test.case", modules.concat().leak())
}
