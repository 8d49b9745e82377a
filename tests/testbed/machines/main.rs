//! Tests `launch` and `terminate` with real tools and test hosts. First run `testbed.sh install` and
//! `machines/tools.sh`, then `cargo test --test machines` as root on Debian 12. Append `-- --include-ignored` to also
//! run the slow tests.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "tests fail by panicking, and print failures of their cleanup"
)]

#[expect(dead_code, reason = "other tests of the testbed use the rest")]
#[path = "../bed.rs"]
mod bed;
mod commands;
mod files;
mod first_login;
mod lab;
mod project;
#[expect(dead_code, reason = "the tests without hosts use the rest")]
#[path = "../../it/support.rs"]
mod support;
