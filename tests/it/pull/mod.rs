//! Tests of hosts that pull, with a directory as the store and with simulated hosts.

mod enroll;
mod guides;
mod output;
mod pools;
mod publish;
mod reports;
mod simulation;
mod store;
mod waves;
