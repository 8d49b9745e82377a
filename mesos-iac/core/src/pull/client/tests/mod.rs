//! Ticks of a fake host against a store in memory, and workers in a sandbox.

mod fixture;
mod secrets;
mod threats;
mod ticks;
mod workers;
