//! Tests the SSH transport against real servers on the loopback interface, and against simulated servers that
//! misbehave.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod agent;
mod certificates;
mod config;
mod exec;
mod failures;
mod host_keys;
mod impostor;
mod jumps;
mod login;
mod sshd;
mod streams;
