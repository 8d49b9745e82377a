//! The fixed facts of hosts that exist only in a test.

use super::FactValues;
use crate::model::{Arch, Host, HostView, Os, nearest};
use serde_json::{Value, json};
use std::sync::OnceLock;

impl Host {
    /// Overrides a fixed fact of a host of [`test_role!`](crate::test_role) or
    /// [`one_host_per_family`](crate::testing::one_host_per_family). Names and values are those of `facts.json`:
    /// `host.fake_fact("memory_mib", 512)`. In other clusters, reading the facts of such a host is an error.
    pub fn fake_fact(mut self, name: impl Into<String>, value: impl Into<Value>) -> Self {
        self.fake_facts.push((name.into(), value.into()));
        self
    }
}

/// Returns the facts of a small virtual machine with the declared system and address of a host.
fn fake_facts_of(host: &Host) -> Result<FactValues, String> {
    let os = host.declared_os().cloned().unwrap_or_else(|| Os::debian("12"));
    let address = host.address().filter(|text| text.parse::<std::net::Ipv4Addr>().is_ok());
    let (address, mac) = (address.unwrap_or("192.0.2.1"), "02:00:00:00:00:01");
    let mut facts = json!({
        "hostname": host.name(), "fqdn": format!("{}.example.org", host.name()),
        "os": os, "os_release": os.version.as_deref().unwrap_or_default(), "os_codename": codename(&os),
        "arch": host.declared_arch().cloned().unwrap_or_else(Arch::x86_64), "kernel": "6.1.0",
        "processors": 2, "cores": 2, "sockets": 1, "memory_mib": 4096, "swap_mib": 0,
        "addresses": [address], "default_ipv6": null,
        "selinux": "disabled", "python": "/usr/bin/python3", "python_version": "3.11.2",
    });
    facts["interfaces"] =
        json!([{ "name": "eth0", "mac": mac, "mtu": 1500, "addresses": [{ "address": address, "prefix": 24 }] }]);
    facts["default_ipv4"] = json!({
        "interface": "eth0", "mac": mac, "mtu": 1500, "address": address, "prefix": 24, "gateway": "192.0.2.254",
    });
    facts["disks"] = json!([{
        "name": "vda", "path": "/dev/vda", "size_bytes": 20_u64 << 30, "is_rotational": false, "is_system": true,
    }]);
    facts["mounts"] = json!([{ "path": "/", "device": "/dev/vda1", "filesystem": "ext4" }]);

    for (name, value) in &host.fake_facts {
        let Some(fact) = facts.get_mut(name) else {
            let known: Vec<&str> = facts
                .as_object()
                .into_iter()
                .flatten()
                .map(|(name, _)| name.as_str())
                .collect();
            let hint = nearest(
                name,
                known.iter().copied(),
                &format!("expected one of {}", known.join(", ")),
            );
            return Err(format!("unknown fake fact `{name}`: {hint}"));
        };
        fact.clone_from(value);
        serde_json::from_value::<FactValues>(facts.clone())
            .map_err(|error| format!("invalid fake fact `{name}`: {error}"))?;
    }
    serde_json::from_value(facts).map_err(|error| error.to_string())
}

fn codename(os: &Os) -> &'static str {
    match (os.id.as_str(), os.version.as_deref().unwrap_or_default()) {
        ("debian", "11") => "bullseye",
        ("debian", "12") => "bookworm",
        ("debian", "13") => "trixie",
        ("ubuntu", "20.04") => "focal",
        ("ubuntu", "22.04") => "jammy",
        ("ubuntu", "24.04") => "noble",
        ("ubuntu", "26.04") => "resolute",
        _ => "",
    }
}

/// The use of fixed facts in a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FakeFacts {
    Never,
    /// Only for hosts without saved facts. Variables of Ansible still override them, as in released tests.
    IfMissing,
    Always,
}

/// The fixed facts by the index of their host.
pub(crate) type FakeFactsCache = OnceLock<Vec<Result<FactValues, String>>>;

impl<'w> HostView<'w> {
    /// Returns the fixed facts of the host, or `None` if only saved facts count.
    pub(super) fn fake_facts(&self) -> Option<Result<&'w FactValues, String>> {
        let cluster = self.cluster();
        match (cluster.facts.fakes, self.host().fake_facts.is_empty()) {
            (FakeFacts::Never, true) => return None,
            (FakeFacts::Never, false) => {
                return Some(Err(
                    "`fake_fact` needs a host of `test_role!` or `one_host_per_family`".to_owned()
                ));
            }
            (FakeFacts::IfMissing, true) if !cluster.facts.lacks(cluster.name(), self.name().as_str()) => return None,
            _ => {}
        }

        let create = || cluster.hosts_and_pools().iter().map(fake_facts_of).collect();
        let all = cluster.inventory.fake_facts.get_or_init(create);
        Some(all[self.index()].as_ref().map_err(Clone::clone))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Cluster, host};

    #[test]
    fn fixed_facts_replace_no_damaged_file() {
        let saved = tempfile::NamedTempFile::new().unwrap();
        let memory_with = |text: &str| {
            std::fs::write(&saved, text).unwrap();
            let mut cluster = Cluster::new("lab").hosts(host("a")).facts_file(saved.path());
            cluster.facts.fakes = FakeFacts::IfMissing;

            let cluster = cluster.build().unwrap();
            let facts = HostView::new(&cluster, 0).facts();
            facts.map_or_else(|error| error.to_string(), |facts| facts.memory_mib().to_string())
        };

        assert_eq!(memory_with(r#"{"format": 1, "cluster": "lab", "hosts": {}}"#), "4096");
        assert_eq!(memory_with(r#"{"format": 1, "cluster": "other", "hosts": {}}"#), "4096");
        assert!(memory_with("<<<<<<< HEAD").contains("restore the file"));
        assert!(memory_with(r#"{"format": 9, "cluster": "lab", "hosts": {}}"#).contains("unknown format 9"));
    }
}
