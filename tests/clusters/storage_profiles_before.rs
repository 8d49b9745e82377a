//! The cluster of the example `storage_profiles`, but with the older Mesos 0.21. A test applies this cluster first, and
//! then upgrades it with the example.

#[path = "../../examples/storage_profiles.rs"]
#[expect(dead_code, unreachable_pub, reason = "only the definition of the example is used")]
mod example;

use mesos_iac::roles::mesos::Init;
use mesos_iac::{Cluster, Result};

pub(crate) fn cluster() -> Result<Cluster> {
    example::cluster(example::Release::V0_21, Init::Systemd)
}
