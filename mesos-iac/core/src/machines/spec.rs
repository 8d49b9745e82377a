//! Builds the machine specification of a host from its attributes.

use super::error::{MachineError, Result};
use super::provider::{NO_PROVIDER, providers};
use super::{Machine, Provider};
use crate::model::{Arch, AttributeValue, Cluster, HostView, Key, nearest};
use crate::transport::Route;
use crate::words::{HostName, join_list};
use serde::{Deserialize, Serialize};
use ssh_key::PublicKey;

/// The specification of a host's machine: its SSH login settings and its [`Machine`] attributes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MachineSpec {
    /// Name of the host.
    pub name: HostName,
    /// Name of the provider.
    pub provider: String,
    /// Declared address of the host.
    pub address: Option<String>,
    /// Declared architecture of the host.
    pub arch: Option<Arch>,
    /// Value of [`Machine::IMAGE`].
    pub image: Option<String>,
    /// Value of [`Machine::CPUS`].
    pub cpus: u32,
    /// Value of [`Machine::MEMORY_MIB`].
    pub memory_mib: u32,
    /// Value of [`Machine::FLAVOR`].
    pub flavor: Option<String>,
    /// Value of [`Machine::DISK_GIB`].
    pub disk_gib: Option<u32>,
    /// Value of [`Machine::DATA_DISKS_GIB`].
    pub data_disks_gib: Vec<u32>,
    /// Value of [`Machine::DISK_TYPE`].
    pub disk_type: Option<String>,
    /// Name of the machine's anti-affinity group. The group is named after the host's appliance, or after the cluster
    /// if the host has no appliance. `None` unless [`Machine::APART`] is true.
    pub apart: Option<String>,
    /// Value of [`Machine::MAC`] in lower case.
    pub mac: Option<String>,
    /// Login user.
    pub user: String,
    /// Public SSH keys that are authorized to log in. Their comment fields are removed.
    pub login_keys: Vec<String>,
}

/// A machine size that a cloud offers: its name, number of processors and memory in MiB.
pub(super) type Flavor = (String, u32, u32);

/// Returns the name of the provider that a host selects.
pub(super) fn provider_name(host: HostView<'_>, default: &str) -> Result<String> {
    Ok(text_attribute(host, Machine::PROVIDER)?.unwrap_or_else(|| default.to_owned()))
}

/// Returns each host whose machine is created by a provider, together with that provider.
pub(crate) fn hosts_to_launch(cluster: &Cluster) -> Result<Vec<(HostView<'_>, &dyn Provider)>> {
    let providers = providers(cluster)?;
    let names: Vec<&str> = providers.iter().map(|provider| provider.name()).collect();
    let mut hosts = Vec::new();
    for index in 0..cluster.hosts().len() {
        let host = HostView::new(cluster, index);
        let provider = provider_name(host, names[0])?;
        if provider == NO_PROVIDER || host.host().is_local() {
            continue;
        }
        let Some(&provider) = providers.iter().find(|known| known.name() == provider) else {
            let known = format!("the definition has these providers: {}", join_list(&names));
            return Err(MachineError::invalid(
                format!("{}: unknown provider `{provider}`", host.name()),
                nearest(&provider, names.into_iter(), &known),
            ));
        };
        if !provider.is_lab() && !host.host().pinned_keys().is_empty() {
            return Err(MachineError::invalid(
                format!(
                    "{}: the definition pins a host key, but a new machine gets a new key",
                    host.name()
                ),
                "remove `.host_key(…)`; if the machine exists, set `Machine::PROVIDER` to \"none\" instead",
            ));
        }
        hosts.push((host, provider));
    }
    let first = |is_lab| hosts.iter().find(|(_, provider)| provider.is_lab() == is_lab);
    if let (Some((inside, _)), Some((outside, _))) = (first(true), first(false)) {
        return Err(MachineError::invalid(
            format!(
                "{} and {} cannot reach each other: only the first is in the lab",
                inside.name(),
                outside.name()
            ),
            "launch either all machines in the lab, or none",
        ));
    }
    Ok(hosts)
}

impl MachineSpec {
    /// Builds the specification from the validated attributes of `host`. The login user and the public keys come from
    /// the host's SSH settings in `route`.
    pub(crate) fn from_host(host: HostView<'_>, provider: &dyn Provider, route: &Route) -> Result<Self> {
        let number = |key| checked_attribute(host, key, "at least 1", |number: &u32| *number > 0);
        let disks = checked_attribute(host, Machine::DATA_DISKS_GIB, "sizes of at least 1", |sizes| {
            !sizes.contains(&0)
        })?;
        let mac = checked_attribute(host, Machine::MAC, "an address such as 52:54:00:12:34:56", |text| {
            is_mac_address(text)
        })?;
        let is_apart = optional_attribute(host, Machine::APART)? == Some(true);
        Ok(Self {
            name: host.name().clone(),
            provider: provider.name().to_owned(),
            address: host.host().address().map(ToOwned::to_owned),
            arch: host.arch().cloned(),
            image: text_attribute(host, Machine::IMAGE)?,
            cpus: number(Machine::CPUS)?.unwrap_or_default(),
            memory_mib: number(Machine::MEMORY_MIB)?.unwrap_or_default(),
            flavor: text_attribute(host, Machine::FLAVOR)?,
            disk_gib: number(Machine::DISK_GIB)?,
            data_disks_gib: disks.unwrap_or_default(),
            disk_type: text_attribute(host, Machine::DISK_TYPE)?,
            apart: is_apart.then(|| host.appliance().unwrap_or(host.cluster_name()).to_owned()),
            mac: mac.map(|mac| mac.to_lowercase()),
            user: route.target().user.unwrap_or_else(|| "root".to_owned()),
            // Lab hosts need no login keys from the user, because the lab generates its own key.
            login_keys: if provider.is_lab() {
                Vec::new()
            } else {
                collect_login_keys(host, route)?
            },
        })
    }

    /// Returns the path for one of this machine's files, relative to the provider's directory.
    #[must_use]
    pub fn file(&self, name: &str) -> String {
        format!("hosts/{}/{name}", self.name)
    }

    /// Creates an error about this machine.
    pub(super) fn error(&self, problem: impl AsRef<str>, hint: impl Into<String>) -> MachineError {
        MachineError::invalid(format!("{}: {}", self.name, problem.as_ref()), hint)
    }

    /// Returns the machine's image, or an error if the image is missing or `is_valid` rejects it. `expected` describes
    /// valid images for the error message.
    pub(super) fn checked_image(&self, expected: &str, is_valid: fn(&str) -> bool) -> Result<&str> {
        let problem = match self.image.as_deref() {
            Some(image) if is_valid(image) => return Ok(image),
            Some(image) => format!("invalid image {image:?}"),
            None => "missing image".to_owned(),
        };
        let hint = "set it with `.set(Machine::IMAGE, …)` or `--set machine.image=…`";
        Err(self.error(format!("{problem}: expected {expected}"), hint))
    }

    /// Returns the flavor (machine size) set with `Machine::FLAVOR`. If none is set, returns the smallest of `flavors`
    /// that has enough CPUs and memory.
    pub(super) fn choose_flavor(&self, flavors: &[Flavor]) -> Result<String> {
        let smallest = flavors
            .iter()
            .filter(|(_, cpus, memory)| *cpus >= self.cpus && *memory >= self.memory_mib)
            .min_by_key(|(_, cpus, memory)| (cpus, memory));
        self.flavor
            .as_ref()
            .or(smallest.map(|(name, ..)| name))
            .cloned()
            .ok_or_else(|| {
                let problem = format!("no known flavor has {} CPU and {} MiB", self.cpus, self.memory_mib);
                self.error(problem, "name a flavor with `Machine::FLAVOR`")
            })
    }

    /// Returns the first property that differs from `old` and cannot change without replacing the machine.
    pub(super) fn find_change_needing_replacement(&self, old: &Self) -> Option<&'static str> {
        let differences = [
            ("image", self.image != old.image),
            ("address", self.address != old.address),
            ("system disk", self.disk_gib != old.disk_gib),
            ("anti-affinity group", self.apart != old.apart),
        ];
        differences
            .into_iter()
            .find_map(|(name, differs)| differs.then_some(name))
    }

    /// Returns a one-line description of the machine, with its image, size and address.
    pub(super) fn summary(&self) -> String {
        let size = || format!("{} CPU, {} MiB", self.cpus, self.memory_mib);
        let mut parts: Vec<String> = self.image.iter().cloned().collect();
        parts.push(self.flavor.clone().unwrap_or_else(size));
        parts.extend(self.disk_gib.map(|size| format!("system disk {size} GiB")));
        let disk_type = self.disk_type.as_deref().unwrap_or("data");
        parts.extend(
            self.data_disks_gib
                .iter()
                .map(|size| format!("{disk_type} disk {size} GiB")),
        );
        parts.extend(self.apart.as_ref().map(|_| "apart".to_owned()));
        parts.extend(self.address.iter().chain(&self.mac).cloned());
        parts.join(", ")
    }
}

/// Returns the value of an attribute, or `None` if it is not set and has no default.
fn optional_attribute<T: AttributeValue>(host: HostView<'_>, key: Key<T>) -> Result<Option<T>> {
    if !host.is_set(key) {
        return Ok(key.default_value());
    }
    let invalid = |error: crate::model::Error| MachineError::invalid(error.to_string(), origin_hint(host, key.name()));
    host.get(key).map(Some).map_err(invalid)
}

fn checked_attribute<T: AttributeValue>(
    host: HostView<'_>,
    key: Key<T>,
    expected: &str,
    is_valid: fn(&T) -> bool,
) -> Result<Option<T>> {
    match optional_attribute(host, key)? {
        Some(value) if !is_valid(&value) => Err(MachineError::invalid(
            format!(
                "{}: invalid `{}` {value:?}: expected {expected}",
                host.name(),
                key.name()
            ),
            origin_hint(host, key.name()),
        )),
        value => Ok(value),
    }
}

fn text_attribute(host: HostView<'_>, key: Key<String>) -> Result<Option<String>> {
    checked_attribute(
        host,
        key,
        "a name without control characters or surrounding spaces",
        |text| !text.is_empty() && text.trim() == text && !text.contains(|c: char| c.is_control() || c == '\u{feff}'),
    )
}

fn origin_hint(host: HostView<'_>, key: &str) -> String {
    format!("run `explain {} {key}` to see where it is set", host.name())
}

fn is_mac_address(text: &str) -> bool {
    let is_byte = |part: &str| part.len() == 2 && part.bytes().all(|digit| digit.is_ascii_hexdigit());
    text.split(':').count() == 6 && text.split(':').all(is_byte)
}

fn collect_login_keys(host: HostView<'_>, route: &Route) -> Result<Vec<String>> {
    let mut keys = route.public_keys();
    for (number, text) in (1..).zip(optional_attribute(host, Machine::LOGIN_KEYS)?.unwrap_or_default()) {
        let line = text.trim_start_matches('\u{feff}').trim();
        let key = PublicKey::from_openssh(line).ok().filter(|_| !line.contains('\n'));
        // Do not quote the invalid entry in the error, because the user may have pasted a private key.
        keys.push(key.ok_or_else(|| {
            MachineError::invalid(
                format!(
                    "{}: invalid entry {number} of `machine.login_keys`: expected one public key",
                    host.name()
                ),
                "use the content of a file such as ~/.ssh/id_ed25519.pub",
            )
        })?);
    }
    let without_comment = |key: &PublicKey| PublicKey::from(key.key_data().clone()).to_openssh().ok();
    let mut lines: Vec<String> = keys.iter().filter_map(without_comment).collect();
    lines.sort();
    lines.dedup();
    if lines.is_empty() {
        return Err(MachineError::invalid(
            format!(
                "{}: missing SSH key for the login: no readable key file found",
                host.name()
            ),
            "create a key with `ssh-keygen`, select one with `--identity FILE`, or set `Machine::LOGIN_KEYS`",
        ));
    }
    Ok(lines)
}
