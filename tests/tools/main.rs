//! Tests with real programs on this machine. They need `sshd`, `haproxy` and `strace`, but no test hosts. Run them with
//! `cargo test --test tools`; `-- --include-ignored` adds the slow ones.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test fails by panicking, and prints its figures"
)]

mod book;
mod haproxy;
mod kills;
mod reports;
mod script_lints;
mod secrets;
mod shells;
mod sshd;
mod stores;
#[expect(dead_code, reason = "the tests in `it` use the rest")]
#[path = "../it/support.rs"]
mod support;
mod units;
