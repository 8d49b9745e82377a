//! Tests the SSH transport against real servers on the loopback interface, and against simulated servers that
//! misbehave.

mod agent;
mod certificates;
mod config;
mod exec;
mod failures;
mod handover;
mod host_keys;
mod impostor;
mod jumps;
mod login;
mod server;
mod streams;
