//! Tests the SSH transport with real servers on the loopback interface, and with simulated invalid servers.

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
