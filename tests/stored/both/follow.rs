//! Runs the command in its arguments while four simulated hosts pull. `store.sh` needs it.

use mesos_iac::testing::simulated_hosts::SimulatedFleet;
use std::process::Command;

fn main() {
    let hosts = ["web-1", "web-2", "web-3", "web-4"].map(str::to_owned);
    let fleet = SimulatedFleet::enroll(".machines".as_ref(), "shop", None, &hosts).unwrap();
    let words: Vec<_> = std::env::args().skip(1).collect();
    let status = fleet.follow(|| Command::new(&words[0]).args(&words[1..]).status());
    assert!(status.unwrap().unwrap().success());
}
