//! Settings of hosts, and the assignment of their addresses.

use super::error::Context as _;
use super::{Image, LabError, Result, machine};
use crate::collect::CollectTree as _;
use crate::model::Host;
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr};
use std::ops::Range;
use std::path::Path;

const FORMAT_VERSION: u32 = 1;

/// Address pool for hosts without a declared address. The network 198.18.0.0/15 is reserved for tests.
const ADDRESS_POOL: Range<Ipv4Addr> = Ipv4Addr::new(198, 18, 0, 11)..Ipv4Addr::new(198, 18, 255, 255);

/// Names and address of a host in the network of a lab.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Member {
    /// Name of the host.
    pub name: HostName,
    /// Declared address. Without one, the lab assigns an address.
    pub address: Option<IpAddr>,
    /// Additional names and addresses of the real host that this lab host simulates. They come from the definition.
    pub aliases: BTreeSet<String>,
}

impl From<&Host> for Member {
    fn from(host: &Host) -> Self {
        let aliases = host.address().into_iter().chain([host.reached_at()]);
        let aliases = aliases.filter(|alias| !["local", "localhost", host.name().as_str()].contains(alias));
        Self {
            name: host.name().clone(),
            address: host.address().and_then(|address| address.parse().ok()),
            aliases: aliases.map(str::to_owned).collect_tree(),
        }
    }
}

/// A private SSH host key that the caller supplies for a new host. The key is in OpenSSH format. `Debug` output omits
/// the key.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct SuppliedHostKey(pub(super) String);

impl std::fmt::Debug for SuppliedHostKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SuppliedHostKey")
    }
}

impl SuppliedHostKey {
    pub(super) fn public_key(&self) -> Result<String> {
        let key = ssh_key::PrivateKey::from_openssh(&self.0).ok();
        key.filter(|key| key.algorithm().is_ed25519() && !key.is_encrypted())
            .and_then(|key| key.public_key().to_openssh().ok())
            .ok_or_else(|| {
                LabError::invalid(
                    "host key",
                    "expected an unencrypted Ed25519 key in the format of OpenSSH",
                )
            })
    }
}

/// Settings with which a host is created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[must_use]
pub struct HostSpec {
    pub(super) member: Member,
    pub(super) image: Image,
    pub(super) login: String,
    pub(super) port: u16,
    pub(super) authorized_keys: Vec<String>,
    pub(super) has_rsa_key: bool,
    #[serde(skip)]
    pub(super) host_key: Option<SuppliedHostKey>,
}

impl HostSpec {
    /// Describes a host that gets the next free address and accepts SSH logins as root on port 22.
    pub fn new(name: HostName, image: Image) -> Self {
        Self {
            member: Member {
                name,
                address: None,
                aliases: BTreeSet::new(),
            },
            image,
            login: "root".to_owned(),
            port: 22,
            authorized_keys: Vec::new(),
            has_rsa_key: false,
            host_key: None,
        }
    }

    /// Describes a lab host that has the address, login user and SSH port of the declared `host`.
    pub fn of(host: &Host, image: Image) -> Self {
        let spec = Self {
            member: host.into(),
            ..Self::new(host.name().clone(), image)
        };
        spec.login(host.login().unwrap_or("root"))
            .port(host.ssh_port().unwrap_or(22))
    }

    /// Sets the host's address in the lab's network.
    pub fn address(mut self, address: IpAddr) -> Self {
        self.member.address = Some(address);
        self
    }

    /// Adds a user with the same authorized keys as root, and with passwordless `sudo`.
    pub fn login(mut self, user: impl Into<String>) -> Self {
        self.login = user.into();
        self
    }

    /// Sets the port of the SSH server.
    pub fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Authorizes a public key for SSH logins, in addition to the lab's own key.
    pub fn authorized_key(mut self, line: &str) -> Self {
        self.authorized_keys.push(line.trim().to_owned());
        self
    }

    /// Sets the initial SSH host key: a private Ed25519 key in OpenSSH format. An existing host keeps its key.
    pub fn host_key(mut self, private_key: &str) -> Self {
        self.host_key = Some(SuppliedHostKey(format!("{}\n", private_key.trim())));
        self
    }

    /// Gives the host an RSA host key in addition to its Ed25519 key.
    pub fn with_rsa_key(mut self) -> Self {
        self.has_rsa_key = true;
        self
    }

    pub(super) fn validate(&self) -> Result<()> {
        let name = &self.member.name;
        if name.as_str().len() > 64 {
            return Err(LabError::invalid(
                format!("host name {name}"),
                "expected at most 64 characters in a lab",
            ));
        }
        self.host_key
            .as_ref()
            .map(SuppliedHostKey::public_key)
            .transpose()
            .map(drop)
    }
}

/// Registry entry of a host: its reserved address, its aliases and its settings.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) address: IpAddr,
    aliases: BTreeSet<String>,
    /// Settings with which the host was created. `None` if the address is only reserved and the host does not exist.
    pub(super) spec: Option<HostSpec>,
}

/// Stored list of all hosts. A host is added to this list before any part of the host is created.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Registry {
    format: u32,
    pub(super) entries: BTreeMap<HostName, Entry>,
}

impl Registry {
    pub(super) const FILE: &str = "hosts.json";

    pub(super) fn read(directory: &Path) -> Result<Self> {
        let file = directory.join(Self::FILE);
        let json = match std::fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Ok(Self {
                    format: FORMAT_VERSION,
                    entries: BTreeMap::new(),
                });
            }
            json => json.context("read", &file)?,
        };
        let registry = serde_json::from_slice::<Self>(&json)
            .ok()
            .filter(|registry| registry.format == FORMAT_VERSION);
        registry
            .ok_or_else(|| io::Error::other("unknown format; `lab down` removes the lab"))
            .context("read", &file)
    }

    pub(super) fn write(&self, directory: &Path) -> Result<()> {
        let file = directory.join(Self::FILE);
        machine::replace(&file, &serde_json::to_string(self).context("write", &file)?)
    }

    /// Gives each member an address. No member may use one of the `bridge_addresses`, which belong to the machine that
    /// runs the lab.
    pub(super) fn reserve(&mut self, members: &[Member], bridge_addresses: &[IpAddr]) -> Result<()> {
        let existing = self.entries.iter().filter(|(_, entry)| entry.spec.is_some());
        let mut owners: BTreeMap<IpAddr, HostName> = existing
            .map(|(name, entry)| (entry.address, name.clone()))
            .collect_tree();
        for Member { name, address, .. } in members {
            let Some(address) = *address else { continue };
            let reject = |reason: &str| Err(LabError::Address(name.clone(), address, reason.to_owned()));
            if address.is_loopback() || address.is_unspecified() || address.is_multicast() {
                return reject("other hosts cannot connect to such an address");
            }
            if bridge_addresses.contains(&address) {
                return reject("this machine has that address");
            }
            if self
                .entries
                .get(name)
                .is_some_and(|entry| entry.spec.is_some() && entry.address != address)
            {
                return Err(LabError::Changed(name.clone(), "address"));
            }
            if let Some(other) = owners.insert(address, name.clone()).filter(|other| other != name) {
                if members.iter().all(|member| member.name != other) {
                    return Err(LabError::AddressInUse(name.clone(), other));
                }
                return reject(&format!("{other} has that address"));
            }
        }
        // A host that does not exist yet may already have a reserved address. If another host now declares that
        // address, drop the reservation.
        self.entries
            .retain(|name, entry| owners.get(&entry.address).is_none_or(|owner| owner == name));
        let used_addresses: BTreeSet<IpAddr> = owners
            .into_keys()
            .chain(self.entries.values().map(|entry| entry.address))
            .collect_tree();
        let mut free = ADDRESS_POOL
            .map(IpAddr::V4)
            .filter(|address| !used_addresses.contains(address));
        for member in members {
            let old = self.entries.remove(&member.name);
            let address = member
                .address
                .or(old.as_ref().map(|old| old.address))
                .or_else(|| free.next());
            let entry = Entry {
                address: address.ok_or_else(|| LabError::invalid("number of hosts", "no address is free"))?,
                aliases: member.aliases.clone(),
                spec: old.and_then(|old| old.spec),
            };
            self.entries.insert(member.name.clone(), entry);
        }
        Ok(())
    }

    /// Records the settings of a host whose address is already reserved. Returns an error if the host exists with
    /// another image, login user or SSH port.
    pub(super) fn record_spec(&mut self, spec: &HostSpec) -> Result<()> {
        let name = &spec.member.name;
        let entry = self
            .entries
            .get_mut(name)
            .ok_or_else(|| LabError::UnknownHost(name.clone()))?;
        let old = entry.spec.get_or_insert_with(|| spec.clone());
        let changes = [
            ("image", old.image != spec.image),
            ("login user", old.login != spec.login),
            ("SSH port", old.port != spec.port),
        ];
        match changes.into_iter().find(|(_, is_changed)| *is_changed) {
            Some((setting, _)) => Err(LabError::Changed(name.clone(), setting)),
            None => Ok(()),
        }
    }

    /// Returns all names and addresses of all hosts, in lower case.
    pub(super) fn names_and_addresses(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for (name, entry) in &self.entries {
            names.extend([name.as_str().to_lowercase(), entry.address.to_string()]);
            names.extend(entry.aliases.iter().map(|alias| alias.to_lowercase()));
        }
        names
    }

    /// Returns the lines of `/etc/hosts` for all hosts.
    pub(super) fn etc_hosts_lines(&self) -> String {
        let line = |(name, entry): (&HostName, &Entry)| {
            let aliases = entry
                .aliases
                .iter()
                .map(String::as_str)
                .filter(|alias| alias.parse::<IpAddr>().is_err());
            let names: Vec<&str> = [name.as_str()].into_iter().chain(aliases).collect();
            format!("{}\t{}\n", entry.address, names.join(" "))
        };
        self.entries.iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reserve(registry: &mut Registry, hosts: &[(&str, &str)]) -> Result<String> {
        let member = |(name, address): &(&str, &str)| Member {
            name: HostName::new(name).unwrap(),
            address: address.parse().ok(),
            aliases: BTreeSet::new(),
        };
        registry.reserve(
            &hosts.iter().map(member).collect::<Vec<_>>(),
            &["10.0.0.9".parse().unwrap()],
        )?;
        Ok(registry.etc_hosts_lines())
    }

    fn empty_registry() -> Registry {
        Registry {
            format: FORMAT_VERSION,
            entries: BTreeMap::new(),
        }
    }

    #[test]
    fn assigned_addresses_are_stable_and_unique() {
        let mut registry = empty_registry();
        reserve(&mut registry, &[("b", ""), ("c", "198.18.0.11")]).unwrap();
        let table = reserve(&mut registry, &[("a", ""), ("b", "")]).unwrap();
        assert_eq!(table, "198.18.0.13\ta\n198.18.0.12\tb\n198.18.0.11\tc\n");
    }

    #[test]
    fn unusable_addresses_are_rejected() {
        for (address, reason) in [
            ("10.0.0.1", "a has"),
            ("10.0.0.9", "this machine"),
            ("::1", "cannot connect"),
        ] {
            let error = reserve(&mut empty_registry(), &[("a", "10.0.0.1"), ("b", address)]).unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }
}
