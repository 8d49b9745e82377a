//! Tests the life cycle of each resource kind: plan, apply, repeat, drift and prune.
//!
//! The definitions that a module applies are in the file of the same name in `tests/clusters/life_cycles`. The name of a
//! group, without an optional `-suffix`, selects that file.

mod access;
mod accounts;
mod basics;
pub(crate) mod containers;
mod databases;
mod edits;
mod firewalls;
mod git_pip_npm;
mod http;
mod life_cycle;
mod packages;
mod system_settings;
mod trees;

use crate::group::Group;
use crate::host::Cases;
use crate::program::Program;

const CASES: Cases = Cases {
    program: |bed| Program::cluster(bed, "life_cycles"),
    selector: "test.case",
};

pub(crate) fn groups() -> Vec<Group> {
    let modules = [
        containers::groups(),
        databases::groups(),
        firewalls::groups(),
        git_pip_npm::groups(),
        system_settings::groups(),
        access::groups(),
        packages::groups(),
        accounts::groups(),
        basics::groups(),
        edits::groups(),
        http::groups(),
        trees::groups(),
    ];
    modules.into_iter().flatten().collect()
}
