//! Tests of hosts that pull, with a directory as the store and with simulated hosts.

mod approvals;
mod decisions;
mod enroll;
mod guides;
mod halts;
mod output;
mod overlaps;
mod past;
mod pools;
mod publish;
mod refusals;
mod reports;
mod simulation;
mod stages;
mod store;
mod waves;
mod windows;
