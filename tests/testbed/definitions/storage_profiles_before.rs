//! The cluster of the example `storage_profiles`, but with the older Mesos 0.21. A test applies this cluster first, and
//! then upgrades it with the example.

#[path = "../../../examples/storage_profiles.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the definition of the example is used")]
mod example;

use mesos_iac::roles::mesos::Init;
use std::process::ExitCode;

fn main() -> ExitCode {
    mesos_iac::main(|| example::cluster(example::Release::V0_21, Init::Systemd))
}
