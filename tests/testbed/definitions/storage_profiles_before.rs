//! The cluster of the example `storage_profiles`, with the Mesos release that it runs before the upgrade.

#[path = "../../../examples/storage_profiles.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the definition of the example is used")]
mod example;

use mesos_iac::roles::mesos::Init;
use std::process::ExitCode;

fn main() -> ExitCode {
    mesos_iac::main(|| example::cluster(example::Release::V0_21, Init::Systemd))
}
