//! Tests of hosts that pull, with a directory as the store and with simulated hosts.
#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

mod approvals;
mod decisions;
mod enroll;
mod halts;
mod output;
mod overlaps;
mod past;
mod publish;
mod refusals;
mod reports;
mod simulation;
mod stages;
mod store;
#[expect(dead_code, reason = "the tests in `it` use the rest")]
#[path = "../support.rs"]
mod support;
mod waves;
mod windows;
