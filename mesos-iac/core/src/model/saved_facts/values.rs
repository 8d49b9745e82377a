use super::used::{InterfacePart, record_use, record_use_of_part};
use crate::collect::CollectTree as _;
use crate::model::{Arch, Os};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// An address of a network interface.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct InterfaceAddress {
    /// The address.
    pub address: IpAddr,
    /// The length of the network prefix.
    pub prefix: u8,
}

/// A network interface.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NetworkInterface {
    /// The name, such as `eth0`.
    pub name: String,
    /// The hardware address.
    pub mac: String,
    /// The maximum size of a packet.
    pub mtu: u32,
    /// The addresses, without temporary ones.
    pub addresses: Vec<InterfaceAddress>,
}

/// The route to networks that have no route of their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DefaultRoute {
    /// The name of the interface.
    pub interface: String,
    /// The hardware address of the interface.
    pub mac: String,
    /// The maximum size of a packet.
    pub mtu: u32,
    /// The source address of the route. It may belong to another interface, such as `lo`.
    pub address: IpAddr,
    /// The length of the network prefix of `address`.
    pub prefix: u8,
    /// The router, unless the link is point-to-point.
    pub gateway: Option<IpAddr>,
}

/// A disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Disk {
    /// The kernel's name, such as `sdb`.
    pub name: String,
    /// The path of the device, such as `/dev/sdb`.
    pub path: String,
    /// The size.
    pub size_bytes: u64,
    /// Set for a spinning disk.
    pub is_rotational: bool,
    /// Set if the disk holds `/`, `/usr`, `/var` or `/boot`. Other disks may hold data too.
    pub is_system: bool,
}

/// A mounted file system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct MountedFilesystem {
    /// The mount point.
    pub path: String,
    /// The device or network share.
    pub device: String,
    /// The type, such as `ext4`.
    pub filesystem: String,
}

/// The state of `SELinux`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SelinuxState {
    /// The kernel has no policy.
    Disabled,
    /// Violations are only logged.
    Permissive,
    /// Violations are denied.
    Enforcing,
}

/// The saved facts of a host. A run refuses the host if a fact whose method was called has changed.
#[derive(Debug, Clone, Copy)]
pub struct HostFacts<'w> {
    pub(super) host: usize,
    pub(super) values: &'w FactValues,
}

macro_rules! facts {
    ($($(#[$doc:meta])* $name:ident: $type:ty => $result:ty, |$value:ident| $read:expr;)*) => {
        /// All facts of a host.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub(crate) struct FactValues {
            $(pub(crate) $name: $type,)*
            /// The path of the interpreter that Ansible would use. Only templates in its dialect read it.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub(crate) python: Option<String>,
            /// The version of that interpreter, such as `3.11.2`.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub(crate) python_version: Option<String>,
        }

        const NAMES: &[&str] = &[$(stringify!($name)),*];

        impl<'w> HostFacts<'w> {$(
            $(#[$doc])*
            #[must_use]
            pub fn $name(&self) -> $result {
                record_use(self.host, stringify!($name));
                let $value = &self.values.$name;
                $read
            }
        )*}
    };
}

facts! {
    /// Returns the host name that the kernel has.
    hostname: String => &'w str, |value| value;
    /// Returns the host name with its domain, from `/etc/hosts` or DNS. Without a domain, this is the host name.
    fqdn: String => &'w str, |value| value;
    /// Returns the operating system.
    os: Os => &'w Os, |value| value;
    /// Returns the version of the operating system with its point release, such as `12.5`.
    os_release: String => &'w str, |value| value;
    /// Returns the name of the release, such as `bookworm`. It is empty if the release has none.
    os_codename: String => &'w str, |value| value;
    /// Returns the architecture.
    arch: Arch => &'w Arch, |value| value;
    /// Returns the release of the running kernel.
    kernel: String => &'w str, |value| value;
    /// Returns the number of logical processors.
    processors: u32 => u32, |value| *value;
    /// Returns the number of physical cores.
    cores: u32 => u32, |value| *value;
    /// Returns the number of processor sockets.
    sockets: u32 => u32, |value| *value;
    /// Returns the usable memory in MiB.
    memory_mib: u64 => u64, |value| *value;
    /// Returns the swap space in MiB.
    swap_mib: u64 => u64, |value| *value;
    /// Returns the addresses of [`Self::interfaces`], without loopback and link-local ones.
    addresses: Vec<IpAddr> => &'w [IpAddr], |value| value;
    /// Returns the network interfaces, without those of container engines and virtual machines.
    interfaces: Vec<NetworkInterface> => &'w [NetworkInterface], |value| value;
    /// Returns the default route for IPv4.
    default_ipv4: Option<DefaultRoute> => Option<&'w DefaultRoute>, |value| value.as_ref();
    /// Returns the default route for IPv6.
    default_ipv6: Option<DefaultRoute> => Option<&'w DefaultRoute>, |value| value.as_ref();
    /// Returns the disks, sorted by name. Partitions, logical volumes and loop devices are no disks.
    disks: Vec<Disk> => &'w [Disk], |value| value;
    /// Returns the root file system and the other mounts of devices and network shares, sorted by path.
    mounts: Vec<MountedFilesystem> => &'w [MountedFilesystem], |value| value;
    /// Returns the state of `SELinux`.
    selinux: SelinuxState => SelinuxState, |value| *value;
}

impl<'w> HostFacts<'w> {
    /// Returns the facts whose names `is_used` accepts.
    pub(in crate::model) fn to_json(self, is_used: impl Fn(&str) -> bool) -> Json {
        let mut all = serde_json::json!(self.values);
        let used = NAMES
            .iter()
            .filter(|name| is_used(name))
            .inspect(|name| record_use(self.host, name));
        used.map(|name| (*name, all[name].take())).collect()
    }

    /// Returns the facts with these names. The call does not count as a use.
    pub(super) fn select(self, names: &BTreeSet<&'static str>) -> BTreeMap<String, Json> {
        let mut all = serde_json::json!(self.values);
        names
            .iter()
            .map(|name| ((*name).to_owned(), all[name].take()))
            .collect_tree()
    }

    pub(in crate::model) fn python(&self) -> Option<&'w str> {
        record_use(self.host, "python");
        self.values.python.as_deref()
    }

    pub(in crate::model) fn python_version(&self) -> Option<&'w str> {
        record_use(self.host, "python_version");
        self.values.python_version.as_deref()
    }

    /// Finds an interface by its name in Ansible's spelling. The call does not count as a use.
    pub(in crate::model) fn find_interface(&self, name: &str) -> Option<&'w NetworkInterface> {
        let mut interfaces = self.values.interfaces.iter();
        interfaces.find(|interface| interface.name.replace('-', "_") == name)
    }

    /// Returns the names of the interfaces. Their other properties do not count as used.
    pub(in crate::model) fn interface_names(&self) -> Vec<&'w str> {
        self.record_use_of(InterfacePart::Names);
        self.values
            .interfaces
            .iter()
            .map(|interface| interface.name.as_str())
            .collect()
    }

    pub(in crate::model) fn record_use_of(&self, part: InterfacePart) {
        record_use_of_part(self.host, part);
    }
}
