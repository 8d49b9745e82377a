//! Attributes that describe the machine of a host.

use crate::model::{AttributeSpec, Key};
use crate::words::Location;

/// Attribute keys that describe the machine to create for a host. These attributes do not affect the host's resources.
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

// This macro declares the attribute keys of `Machine`. `#[derive(Attributes)]` is not used, because it would register
// the keys in every program. Even a program that creates no machines could then get conflicts with its own attributes.
macro_rules! keys {
    ($(#[doc = $doc:literal] $name:ident: $type:ty = $key:expr;)*) => {
        impl Machine {
            $(#[doc = $doc] pub const $name: $type = $key;)*

            /// Returns all attributes with their descriptions.
            pub(super) fn attributes(at: &Location) -> Vec<AttributeSpec> {
                vec![$(AttributeSpec::from_key(Self::$name, at.clone()).with_doc($doc.trim())),*]
            }
        }
    };
}

keys! {
    /// Image that the machine starts from, in the terms of its provider.
    IMAGE: Key<String> = Key::new("machine.image");
    /// Minimum number of processors.
    CPUS: Key<u32> = Key::new("machine.cpus").default(|| 1);
    /// Minimum memory in MiB.
    MEMORY_MIB: Key<u32> = Key::new("machine.memory_mib").default(|| 2048);
    /// Flavor or instance type. Overrides the number of processors and the memory.
    FLAVOR: Key<String> = Key::new("machine.flavor");
    /// Size of the system disk in GiB. By default, the provider chooses it.
    DISK_GIB: Key<u32> = Key::new("machine.disk_gib");
    /// Size of each additional disk in GiB.
    DATA_DISKS_GIB: Key<Vec<u32>> = Key::new("machine.data_disks_gib").default(Vec::new);
    /// Volume type of the additional disks, in the terms of the provider.
    DISK_TYPE: Key<String> = Key::new("machine.disk_type");
    /// Places the machines of an appliance on different physical servers (anti-affinity).
    APART: Key<bool> = Key::new("machine.apart").default(|| false);
    /// Hardware address of the network card that gets the host's address.
    MAC: Key<String> = Key::new("machine.mac");
    /// Public SSH keys that may log in, in addition to the key files of the user who runs `launch`.
    LOGIN_KEYS: Key<Vec<String>> = Key::new("machine.login_keys").default(Vec::new);
    /// Name of the provider that creates the machine, or `none`. Defaults to the first provider.
    PROVIDER: Key<String> = Key::new("machine.provider");
}
