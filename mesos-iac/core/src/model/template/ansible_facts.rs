//! The facts of a host under Ansible's names.

use crate::collect::CollectTree as _;
use crate::model::saved_facts::InterfacePart;
use crate::model::{
    DefaultRoute, Error, Family, HostFacts, HostView, InterfaceAddress, NetworkInterface, Os, Result, SelinuxState,
};
use ipnet::IpNet;
use serde_json::{Value as Json, json};
use std::net::IpAddr;

/// The ID in `os-release`, and Ansible's names of the distribution and of its family.
const DISTRIBUTIONS: &[(&str, &str, &str)] = &[
    ("almalinux", "AlmaLinux", "RedHat"),
    ("amzn", "Amazon", "RedHat"),
    ("arch", "Archlinux", "Archlinux"),
    ("centos", "CentOS", "RedHat"),
    ("cloudlinux", "CloudLinux", "RedHat"),
    ("debian", "Debian", "Debian"),
    ("eurolinux", "EuroLinux", "RedHat"),
    ("fedora", "Fedora", "RedHat"),
    ("kali", "Kali", "Debian"),
    ("linuxmint", "Linux Mint", "Debian"),
    ("ol", "OracleLinux", "RedHat"),
    ("opensuse", "openSUSE Leap", "Suse"),
    ("opensuse-leap", "openSUSE Leap", "Suse"),
    ("opensuse-microos", "openSUSE MicroOS", "Suse"),
    ("opensuse-tumbleweed", "openSUSE Tumbleweed", "Suse"),
    ("photon", "VMware Photon OS", "VMware Photon OS"),
    ("pop", "Pop!_OS", "Debian"),
    ("raspbian", "Debian", "Debian"),
    ("rhel", "RedHat", "RedHat"),
    ("rocky", "Rocky", "RedHat"),
    ("scientific", "Scientific", "RedHat"),
    ("sled", "SLED", "Suse"),
    ("sles", "SLES", "Suse"),
    ("sles_sap", "SLES_SAP", "Suse"),
    ("ubuntu", "Ubuntu", "Debian"),
];

/// The first words of facts that Ansible always has. If they were undefined, `default` would hide the difference.
const UNSUPPORTED: &str = "apparmor bios board chassis cmdline date device distribution dns effective env fips form is \
    kernel loadavg lsb lvm machine memfree memory proc processor product python real swapfree system uptime user \
    userspace virtualization";

const INTERFACE_KEYS: [&str; 6] = ["device", "ipv4", "ipv4_secondaries", "ipv6", "macaddress", "mtu"];
const PYTHON_KEYS: [&str; 2] = ["version", "executable"];

/// Returns whether Ansible has a fact of this name, given that mesos-iac lacks it.
fn is_unsupported(name: &str) -> bool {
    let is_connection_variable = ["user", "python_interpreter"].contains(&name);
    !is_connection_variable && UNSUPPORTED.split(' ').any(|word| name.split('_').next() == Some(word))
}

/// Returns an entry of `ansible_facts`. The system and the architecture of the definition need no saved facts.
pub(super) fn get(host: &HostView<'_>, name: &str) -> Result<Option<Json>> {
    let os = |needs_version: bool| -> Result<Os> {
        let declared = host.os().filter(|os| os.version.is_some() || !needs_version);
        declared.map_or_else(|| Ok(host.facts()?.os().clone()), |os| Ok(os.clone()))
    };
    let names = || {
        let id = os(false)?.id;
        let known = DISTRIBUTIONS.iter().find(|(known, ..)| *known == id);
        let family = match host.family() {
            Some(Family::Debian) => "Debian",
            Some(Family::RedHat) => "RedHat",
            Some(Family::Suse) => "Suse",
            _ => &id,
        };
        let names = known.map_or([id.as_str(), family], |(_, name, family)| [*name, *family]);
        Result::<_>::Ok(names.map(Json::from))
    };
    Ok(Some(match name {
        "system" => "Linux".into(),
        "service_mgr" => "systemd".into(),
        "distribution" => names()?[0].take(),
        "os_family" => names()?[1].take(),
        "distribution_major_version" => os(true)?.version.unwrap_or_default().split('.').next().into(),
        "pkg_mgr" => match names()?[1].as_str() {
            Some("Debian") => "apt",
            Some("Suse") => "zypper",
            Some("RedHat") => "dnf",
            _ => "unknown",
        }
        .into(),
        "architecture" | "machine" => match host.arch() {
            Some(arch) => arch.to_string().into(),
            None => host.facts()?.arch().to_string().into(),
        },
        "python_version" => host.facts()?.python_version().ok_or_else(missing_python)?.into(),
        _ if !mesos_iac_jinja::FACT_NAMES.contains(&name) && is_unsupported(name) => return Err(unsupported(name)),
        _ => return Ok(saved(&host.facts()?, name)),
    }))
}

fn saved(facts: &HostFacts<'_>, name: &str) -> Option<Json> {
    let addresses =
        |is_wanted: fn(&IpAddr) -> bool| json!(facts.addresses().iter().copied().filter(is_wanted).collect::<Vec<_>>());
    Some(match name {
        "nodename" => facts.hostname().into(),
        "hostname" => facts.hostname().split('.').next().into(),
        "fqdn" => facts.fqdn().into(),
        "domain" => facts.fqdn().split_once('.').map_or("", |(_, domain)| domain).into(),
        "distribution_version" => facts.os_release().into(),
        "distribution_release" => facts.os_codename().into(),
        "kernel" => facts.kernel().into(),
        "memtotal_mb" => facts.memory_mib().into(),
        "swaptotal_mb" => facts.swap_mib().into(),
        "processor_vcpus" | "processor_nproc" => facts.processors().into(),
        "processor_count" => facts.sockets().into(),
        "processor_cores" => (facts.cores() / facts.sockets().max(1)).into(),
        "processor_threads_per_core" => (facts.processors() / facts.cores().max(1)).into(),
        "all_ipv4_addresses" => addresses(IpAddr::is_ipv4),
        "all_ipv6_addresses" => addresses(IpAddr::is_ipv6),
        "default_ipv4" => facts.default_ipv4().map_or_else(|| json!({}), route),
        "default_ipv6" => facts.default_ipv6().map_or_else(|| json!({}), route),
        "interfaces" => facts.interface_names().into(),
        "devices" => facts
            .disks()
            .iter()
            .map(|disk| {
                let rotational = u8::from(disk.is_rotational).to_string();
                (
                    disk.name.clone(),
                    json!({ "sectors": disk.size_bytes / 512, "rotational": rotational }),
                )
            })
            .collect_tree::<serde_json::Map<_, _>>()
            .into(),
        "mounts" => facts
            .mounts()
            .iter()
            .map(|mount| json!({ "mount": mount.path, "device": mount.device, "fstype": mount.filesystem }))
            .collect(),
        "selinux" => match facts.selinux() {
            SelinuxState::Disabled => json!({ "status": "disabled" }),
            mode => json!({ "status": "enabled", "mode": mode }),
        },
        _ => return None,
    })
}

/// Returns the keys of a fact whose entries count as used one by one, or `None` for another fact. Floating addresses
/// come and go, and Python gets updates, so a template that reads other entries must not depend on these.
pub(super) fn keys_of(host: &HostView<'_>, name: &str) -> Result<Option<Vec<String>>> {
    let keys = match name {
        "python" => PYTHON_KEYS.map(ToOwned::to_owned).into(),
        _ if !has_entries(host, name) => return Ok(None),
        _ => INTERFACE_KEYS.map(ToOwned::to_owned).into(),
    };
    let present = |key: String| entry_of(host, name, &key).map(|entry| entry.map(|_| key)).transpose();
    Vec::into_iter(keys)
        .filter_map(present)
        .collect::<Result<_>>()
        .map(Some)
}

/// Returns whether [`entry_of`] has the entries of a fact.
pub(super) fn has_entries(host: &HostView<'_>, name: &str) -> bool {
    let is_interface = |facts: HostFacts<'_>| {
        let exists = facts.find_interface(name).is_some();
        // The absence of `eth1` is a use, but that of a variable such as `ansible_port` is not.
        if exists || name.contains(|c: char| c.is_ascii_digit()) {
            facts.record_use_of(InterfacePart::Primary(name.to_owned()));
        }
        exists
    };
    name == "python" || !mesos_iac_jinja::FACT_NAMES.contains(&name) && host.facts().is_ok_and(is_interface)
}

pub(super) fn entry_of(host: &HostView<'_>, name: &str, key: &str) -> Result<Option<Json>> {
    if name == "python" {
        return python(host, key);
    }
    let facts = host.facts()?;
    match key {
        "ipv4_secondaries" => facts.record_use_of(InterfacePart::Ipv4Secondaries(name.to_owned())),
        "ipv6" => facts.record_use_of(InterfacePart::Ipv6(name.to_owned())),
        _ => {}
    }
    Ok(facts
        .find_interface(name)
        .and_then(|found| interface(found).get_mut(key).map(Json::take)))
}

/// Returns an entry of the fact `python`, which is about the interpreter that Ansible would use.
fn python(host: &HostView<'_>, key: &str) -> Result<Option<Json>> {
    let chosen = host
        .variable_for("ansible_python_interpreter")
        .map(|_| host.variables().get::<String>("ansible_python_interpreter"));
    let chosen = chosen.transpose()?.filter(|path| path.starts_with('/'));
    Ok(Some(match key {
        "executable" => chosen
            .as_deref()
            .map_or_else(|| host.facts()?.python().ok_or_else(missing_python), Ok)?
            .into(),
        // The saved version is that of another interpreter. `/usr/bin/python3` is the one that Ansible finds by itself.
        "version" if chosen.is_some_and(|path| path != "/usr/bin/python3") => {
            return Err(unsupported("python.version"));
        }
        "version" => {
            let version = host.facts()?.python_version().ok_or_else(missing_python)?;
            let numbers = version.split('.').map(|number| number.parse::<u32>().ok());
            let mut parts: serde_json::Map<_, _> = ["major", "minor", "micro"]
                .into_iter()
                .zip(numbers)
                .map(|(name, number)| (name.to_owned(), json!(number)))
                .collect_tree();
            parts.insert(
                mesos_iac_jinja::ORDER_FIELD.to_owned(),
                json!(["major", "minor", "micro"]),
            );
            parts.into()
        }
        "version_info" | "type" | "has_sslcontext" => return Err(unsupported(&format!("python.{key}"))),
        _ => return Ok(None),
    }))
}

fn missing_python() -> Error {
    Error::message("missing fact `python`: install Python 3 on the host, and run `facts --save`")
}

fn unsupported(name: &str) -> Error {
    Error::message(format!(
        "unsupported fact `{name}`: set it as a variable, or pass an attribute or an observed value"
    ))
}

fn address(own: &InterfaceAddress) -> Json {
    let mut json = json!({ "address": own.address, "prefix": own.prefix.to_string() });
    if let Ok(IpNet::V4(network)) = IpNet::new(own.address, own.prefix) {
        json["netmask"] = json!(network.netmask());
        json["network"] = json!(network.network());
        json["broadcast"] = json!(network.broadcast());
    }
    json
}

fn route(route: &DefaultRoute) -> Json {
    let mut json = address(&InterfaceAddress {
        address: route.address,
        prefix: route.prefix,
    });
    json["interface"] = json!(route.interface);
    json["macaddress"] = json!(route.mac);
    json["mtu"] = json!(route.mtu);
    if let Some(gateway) = route.gateway {
        json["gateway"] = json!(gateway);
    }
    json
}

fn interface(interface: &NetworkInterface) -> Json {
    let mut json = json!({ "device": interface.name, "macaddress": interface.mac, "mtu": interface.mtu });
    let (ipv4, ipv6): (Vec<_>, Vec<_>) = interface.addresses.iter().partition(|own| own.address.is_ipv4());
    if let Some((first, others)) = ipv4.split_first() {
        json["ipv4"] = address(first);
        if !others.is_empty() {
            json["ipv4_secondaries"] = others.iter().copied().map(address).collect();
        }
    }
    if !ipv6.is_empty() {
        json["ipv6"] = ipv6.into_iter().map(address).collect();
    }
    json
}
