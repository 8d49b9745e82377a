use super::FactValues;
use crate::collect::CollectTree as _;
use crate::model::{
    Catalog, Check, Cluster, Converge, Diff, Entry, HostView, ReadSystem, Resource as _, Result, System,
};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The usable memory differs a little between boots, so it counts as changed only beyond this share.
const MEMORY_TOLERANCE_PERCENT: u64 = 2;

/// The uses of facts, by the index of their host.
type Uses = BTreeMap<usize, HostUses>;

#[derive(Default)]
struct HostUses {
    /// The facts that are used as a whole.
    names: BTreeSet<&'static str>,
    interface_parts: BTreeSet<InterfacePart>,
}

/// A part of the fact `interfaces`. Floating addresses and their interfaces come and go, so a template that reads only
/// other parts must not depend on them. The names have Ansible's spelling.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::model) enum InterfacePart {
    Names,
    /// An interface with its first IPv4 address only.
    Primary(String),
    Ipv4Secondaries(String),
    Ipv6(String),
}

impl InterfacePart {
    fn label(&self) -> String {
        match self {
            Self::Names => "interfaces".to_owned(),
            Self::Primary(name) => name.clone(),
            Self::Ipv4Secondaries(name) => format!("{name}.ipv4_secondaries"),
            Self::Ipv6(name) => format!("{name}.ipv6"),
        }
    }

    fn value_in(&self, interfaces: &Json) -> Json {
        let mut interfaces = interfaces.as_array().into_iter().flatten();
        let (Self::Primary(name) | Self::Ipv4Secondaries(name) | Self::Ipv6(name)) = self else {
            return interfaces.map(|interface| interface["name"].clone()).collect();
        };
        let has_name = |interface: &&Json| {
            interface["name"]
                .as_str()
                .is_some_and(|own| own.replace('-', "_") == *name)
        };
        let Some(interface) = interfaces.find(has_name) else {
            return Json::Null;
        };
        let addresses = interface["addresses"].as_array().into_iter().flatten().cloned();
        let (ipv6, ipv4): (Vec<_>, Vec<_>) =
            addresses.partition(|own| own["address"].as_str().is_some_and(|address| address.contains(':')));
        match self {
            Self::Ipv6(_) => ipv6.into(),
            Self::Ipv4Secondaries(_) => ipv4.into_iter().skip(1).collect(),
            _ => serde_json::json!({ "ipv4": ipv4.first(), "mac": interface["mac"], "mtu": interface["mtu"] }),
        }
    }
}

thread_local! {
    /// The facts that the current compilation has read. `None` outside of a compilation.
    static USES: RefCell<Option<Uses>> = const { RefCell::new(None) };
}

pub(super) fn record_use(host: usize, name: &'static str) {
    USES.with_borrow_mut(|uses| {
        uses.as_mut()
            .map(|uses| uses.entry(host).or_default().names.insert(name))
    });
}

pub(super) fn record_use_of_part(host: usize, part: InterfacePart) {
    USES.with_borrow_mut(|uses| {
        uses.as_mut()
            .map(|uses| uses.entry(host).or_default().interface_parts.insert(part))
    });
}

/// Runs a compilation, and returns the facts that it has used, by the name of their host.
pub(crate) fn recording_used_facts<T>(
    cluster: &Cluster,
    compile: impl FnOnce() -> T,
) -> (T, BTreeMap<String, UsedFacts>) {
    let outer = USES.replace(Some(Uses::new()));
    let result = compile();
    let uses = USES
        .replace(None)
        .filter(|_| cluster.facts.is_verified)
        .unwrap_or_default();
    let used = uses.into_iter().filter_map(|(index, mut uses)| {
        if !uses.interface_parts.is_empty() && !uses.names.insert("interfaces") {
            uses.interface_parts.clear();
        }
        let host = HostView::new(cluster, index);
        let values = host.facts().ok()?.select(&uses.names);
        let used = UsedFacts {
            interface_parts: uses.interface_parts.into_iter().collect(),
            ..UsedFacts::new(values)
        };
        Some((host.name().to_string(), used))
    });
    let used = used.collect_tree();
    USES.set(outer);
    (result, used)
}

/// The entry of a catalog with the saved facts that the definition uses. It changes nothing. A request that only looks
/// at the host uses it to ask for all facts.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.facts", key = name)]
pub(crate) struct UsedFacts {
    name: String,
    values: BTreeMap<String, Json>,
    /// The parts of the value `interfaces` that are compared. If there are none, all of it is compared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    interface_parts: Vec<InterfacePart>,
}

impl UsedFacts {
    pub(crate) fn new(values: BTreeMap<String, Json>) -> Self {
        Self {
            name: "saved".to_owned(),
            values,
            interface_parts: Vec::new(),
        }
    }

    /// Returns whether the host must determine a fact.
    pub(crate) fn needs(&self, name: &str) -> bool {
        self.values.is_empty() || self.values.contains_key(name)
    }

    pub(crate) fn add_to(self, catalog: &mut Catalog) {
        let entry = |id| Entry {
            id,
            resource: Box::new(self.clone()),
            after: Vec::new(),
            refresh_on: Vec::new(),
            retry: None,
        };
        catalog.entries.extend(self.id().map(entry));
    }

    /// Compares the facts with those that the host has now.
    ///
    /// # Errors
    /// A fact has changed. The message names each.
    pub(crate) fn verify(&self, current: &FactValues) -> std::result::Result<(), String> {
        let current = serde_json::json!(current);
        let is_close = |name: &str, saved: &Json| {
            let sizes = saved
                .as_u64()
                .zip(current[name].as_u64())
                .filter(|_| name == "memory_mib");
            sizes.is_some_and(|(saved, now)| {
                saved.abs_diff(now).saturating_mul(100) <= saved.saturating_mul(MEMORY_TOLERANCE_PERCENT)
            })
        };
        let mut changes = Vec::new();
        let mut compare = |name: &str, saved: &Json, now: &Json| {
            changes.extend((saved != now).then(|| describe_change(name, saved, now)));
        };
        for (name, saved) in &self.values {
            let now = &current[name];
            if name == "interfaces" && !self.interface_parts.is_empty() {
                for part in &self.interface_parts {
                    compare(&part.label(), &part.value_in(saved), &part.value_in(now));
                }
            } else if !is_close(name, saved) {
                compare(name, saved, now);
            }
        }
        match changes.is_empty() {
            true => Ok(()),
            false => Err(format!(
                "facts that the definition uses have changed: {}; run `facts --save`, and review the plan",
                changes.join("; ")
            )),
        }
    }
}

/// Describes a changed fact. Of a list, only the items that differ are shown.
fn describe_change(name: &str, saved: &Json, now: &Json) -> String {
    let only_in = |one: &[Json], other: &[Json]| {
        one.iter()
            .filter(|item| !other.contains(item))
            .cloned()
            .collect::<Json>()
    };
    match (saved.as_array(), now.as_array()) {
        (Some(saved), Some(now)) if only_in(saved, now) != only_in(now, saved) => format!(
            "`{name}` lost {} and gained {}",
            only_in(saved, now),
            only_in(now, saved)
        ),
        _ => format!("`{name}` was {saved} and is {now}"),
    }
}

impl Converge for UsedFacts {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(interfaces: &[(&str, &[&str])]) -> FactValues {
        let interfaces = interfaces.iter().map(|(name, addresses)| {
            let addresses = addresses
                .iter()
                .map(|address| serde_json::json!({ "address": address, "prefix": 24 }));
            serde_json::json!({ "name": name, "mac": "", "mtu": 1500, "addresses": addresses.collect::<Json>() })
        });
        serde_json::from_value(serde_json::json!({
            "hostname": "", "fqdn": "", "os": { "id": "debian", "version": "12" }, "os_release": "", "os_codename": "",
            "arch": "x86_64", "kernel": "", "processors": 1, "cores": 1, "sockets": 1, "memory_mib": 1, "swap_mib": 0,
            "addresses": [], "interfaces": interfaces.collect::<Json>(), "disks": [], "mounts": [], "selinux": "disabled",
        }))
        .unwrap()
    }

    #[test]
    fn only_used_parts_of_interfaces_are_compared() {
        use InterfacePart::{Ipv4Secondaries, Ipv6, Names, Primary};
        let saved = serde_json::json!(facts(&[("br-a", &["192.0.2.7", "192.0.2.8"])]).interfaces);
        let name = || "br_a".to_owned();
        let uses = [
            Primary(name()),
            Ipv4Secondaries(name()),
            Ipv6(name()),
            Primary("eth1".to_owned()),
            Names,
        ];
        let refused = |now: &[(&str, &[&str])]| {
            let changed = uses.iter().filter(|part| {
                let mut used = UsedFacts::new([("interfaces".to_owned(), saved.clone())].into());
                used.interface_parts.push((*part).clone());
                used.verify(&facts(now)).is_err()
            });
            changed.map(InterfacePart::label).collect::<Vec<_>>().join(" ")
        };
        let same: (&str, &[&str]) = ("br-a", &["192.0.2.7", "192.0.2.8"]);
        assert_eq!(refused(&[same]), "");
        assert_eq!(refused(&[("br-a", &["192.0.2.7"])]), "br_a.ipv4_secondaries");
        assert_eq!(
            refused(&[("br-a", &["192.0.2.7", "192.0.2.8", "2001:db8::1"])]),
            "br_a.ipv6"
        );
        assert_eq!(refused(&[("br-a", &["192.0.2.6", "192.0.2.8"])]), "br_a");
        assert_eq!(refused(&[same, ("vrrp.51", &["192.0.2.9"])]), "interfaces");
        assert_eq!(refused(&[same, ("eth1", &[])]), "eth1 interfaces");
    }

    #[test]
    fn reordered_list_is_shown_in_full() {
        let change = describe_change("addresses", &[1, 2].into(), &[2, 1].into());
        assert_eq!(change, "`addresses` was [1,2] and is [2,1]");
    }
}
