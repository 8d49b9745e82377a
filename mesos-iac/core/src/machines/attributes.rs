//! Attributes that describe the machine of a host.

use crate::model::Key;

/// The attributes that describe the machine of a host. They do not affect catalogs.
///
/// ```
/// use mesos_iac::machines::Machine;
/// use mesos_iac::prelude::*;
///
/// let master = appliance("master")
///     .set(Machine::CPUS, 2)
///     .set(Machine::MEMORY_MIB, 7500)
///     .set(Machine::DATA_DISKS_GIB, [50])
///     .set(Machine::APART, true);
/// ```
#[derive(Debug)]
#[non_exhaustive]
pub struct Machine;

// The keys are not derived, because derived keys exist in every program. They would conflict with attributes of the same
// name in programs that create no machines.
impl Machine {
    /// Image that the machine starts from, in the terms of its provider.
    pub const IMAGE: Key<String> = Key::new("machine.image");
    /// Minimum number of processors.
    pub const CPUS: Key<u32> = Key::new("machine.cpus").default(|| 1);
    /// Minimum memory in MiB.
    pub const MEMORY_MIB: Key<u32> = Key::new("machine.memory_mib").default(|| 2048);
    /// Flavor or instance type. Overrides the number of processors and the memory.
    pub const FLAVOR: Key<String> = Key::new("machine.flavor");
    /// Size of the system disk in GiB. By default, the provider chooses it.
    pub const DISK_GIB: Key<u32> = Key::new("machine.disk_gib");
    /// Size of each additional disk in GiB.
    pub const DATA_DISKS_GIB: Key<Vec<u32>> = Key::new("machine.data_disks_gib").default(Vec::new);
    /// Volume type of the additional disks, in the terms of the provider.
    pub const DISK_TYPE: Key<String> = Key::new("machine.disk_type");
    /// Places the machines of an appliance on different physical servers (anti-affinity).
    pub const APART: Key<bool> = Key::new("machine.apart").default(|| false);
    /// Hardware address of the network card that gets the host's address.
    pub const MAC: Key<String> = Key::new("machine.mac");
    /// Name of the provider that creates the machine, or `none`. Defaults to the first provider.
    pub const PROVIDER: Key<String> = Key::new("machine.provider");
}
