//! Ticks of a fake host against a store in memory, and workers in a sandbox.

#[cfg(feature = "controller")]
mod approvals;
mod first_format;
mod fixture;
mod intervals;
mod secrets;
mod steering;
mod stored_hosts;
mod threats;
mod ticks;
mod workers;
