//! Ansible's view of the cluster: `inventory_hostname`, `groups`, `hostvars` and the like.

use super::ansible::{JsonForm, attribute_variable};
use super::ansible_facts;
use super::source::{absent, is_absent};
use crate::collect::CollectTree as _;
use crate::model::attributes::role_defaults::KnownDefaults;
use crate::model::define::member_data::MemberData;
use crate::model::{Cluster, Error, HostView, Result};
use crate::sort::OrderBy as _;
use mesos_iac_jinja::is_host_variable;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// The function that reads a field of the attribute structs of a `template!`.
pub(in crate::model) type FieldReader = fn(&HostView<'_>, &str, JsonForm) -> Result<Json>;

/// A result of [`HostVariables::get`].
pub(in crate::model) enum Answer {
    Undefined,
    Value(Json),
    /// A map whose entries are looked up in the same way.
    Map,
}

/// An index of the hosts of a cluster, which is built on its first use. A change to the cluster must replace it.
#[derive(Debug)]
pub(crate) struct Inventory {
    /// A number that no other state of any cluster has.
    pub(in crate::model) id: u64,
    index: OnceLock<Index>,
    pub(in crate::model) has_environments: OnceLock<bool>,
    pub(crate) role_defaults: KnownDefaults,
    #[cfg(feature = "testing")]
    pub(in crate::model) fake_facts: crate::model::FakeFactsCache,
}

impl Default for Inventory {
    fn default() -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            index: OnceLock::new(),
            has_environments: OnceLock::new(),
            role_defaults: KnownDefaults::default(),
            #[cfg(feature = "testing")]
            fake_facts: OnceLock::new(),
        }
    }
}

impl Clone for Inventory {
    fn clone(&self) -> Self {
        Self::default()
    }
}

#[derive(Debug, Default)]
struct Index {
    hosts: HashMap<String, usize>,
    groups: BTreeMap<String, Vec<usize>>,
    /// The groups of imported inventories in Ansible's order, followed by the other groups in alphabetical order.
    group_names: Vec<String>,
}

fn index_of(cluster: &Cluster) -> &Index {
    cluster.inventory.index.get_or_init(|| {
        let mut index = Index::default();
        index.groups.insert("ungrouped".to_owned(), Vec::new());
        // Lookups skip the pools, but their groups exist.
        for host in (0..cluster.hosts_and_pools().len()).map(|position| HostView::new(cluster, position)) {
            index.hosts.insert(host.label().to_string(), host.index());
            for group in group_names(&host).into_iter().chain(["all"]) {
                index.groups.entry(group.to_owned()).or_default().push(host.index());
            }
        }
        let (mut seen, mut positions) = (HashSet::new(), HashMap::new());
        let imported = cluster.hosts().iter().filter_map(|host| host.group_order.as_ref());
        for (group, members) in imported
            .filter(|order| seen.insert(Arc::as_ptr(order)))
            .flat_map(|order| order.iter())
        {
            let known = positions.entry(group).or_insert_with(|| {
                index.group_names.push(group.clone());
                HashMap::new()
            });
            for member in members.iter().filter_map(|name| index.hosts.get(name)) {
                let next = known.len();
                known.entry(*member).or_insert(next);
            }
        }
        for (group, known) in &positions {
            let members = index.groups.entry((*group).clone()).or_default();
            members.order_by_key(|member| known.get(member).copied().unwrap_or(usize::MAX));
        }
        index.group_names.extend(
            index
                .groups
                .keys()
                .filter(|group| !positions.contains_key(group))
                .cloned(),
        );
        index
    })
}

fn group_names<'w>(host: &HostView<'w>) -> BTreeSet<&'w str> {
    let names: BTreeSet<&str> = host
        .groups()
        .chain(host.appliance())
        .filter(|name| *name != "all")
        .collect_tree();
    if names.is_empty() {
        BTreeSet::from(["ungrouped"])
    } else {
        names
    }
}

/// Returns whether a name is a setting of Ansible. Any other name with `ansible_` may be a fact, such as an interface.
fn is_setting(name: &str) -> bool {
    let first_words = "become check collection config connection dependent diff forks group index inventory limit loop managed \
        parent password pipelining play playbook private role run search shell skip ssh sudo timeout verbosity version";
    name == "ansible_python_interpreter" || first_words.split(' ').any(|word| name.split('_').nth(1) == Some(word))
}

/// Returns the fact that a path starts with, and the keys below it.
fn fact_at<'p>(path: &'p [&'p str]) -> Option<(&'p str, &'p [&'p str])> {
    match path {
        ["ansible_facts", rest @ ..] => rest.split_first().map(|(name, keys)| (*name, keys)),
        [name, keys @ ..] => Some((name.strip_prefix("ansible_")?, keys)),
        [] => None,
    }
}

/// The variables that a template gets from its host.
pub(in crate::model) struct HostVariables<'w> {
    pub(in crate::model) host: HostView<'w>,
    pub(in crate::model) field: FieldReader,
}

impl<'w> HostVariables<'w> {
    /// Returns the host with this name, if this host can see it.
    pub(in crate::model) fn find_host(&self, name: &str) -> Option<HostView<'w>> {
        let cluster = self.host.cluster();
        let other = *index_of(cluster).hosts.get(name)?;
        cluster
            .is_visible(self.host.index(), other)
            .then(|| HostView::new(cluster, other))
    }

    pub(in crate::model) fn get(&self, path: &[&str]) -> Result<Answer> {
        let is_pool = self.host.host().is_pool();
        let reject = |data: MemberData| {
            data.record_use(None);
            data.to_error(None)
        };
        let rejected = |error| match error {
            Error::Problems(_) if is_pool => reject(MemberData::Facts),
            error => error,
        };
        let fact = |name: &str| ansible_facts::get(&self.host, name).map_err(rejected);
        match fact_at(path) {
            Some((name, [])) if ansible_facts::has_entries(&self.host, name) => return Ok(Answer::Map),
            Some((name, [key])) => {
                let entry = ansible_facts::entry_of(&self.host, name, key).map_err(rejected)?;
                return Ok(entry.map_or(Answer::Undefined, Answer::Value));
            }
            _ => {}
        }
        let json = match path {
            ["inventory_hostname" | "inventory_hostname_short"] if is_pool => return Err(reject(MemberData::Name)),
            ["ansible_host"] if is_pool => return Err(reject(MemberData::Address)),
            ["groups" | "hostvars" | "ansible_facts"] => return Ok(Answer::Map),
            ["hostvars", name, rest @ ..] => {
                let field = self.field;
                let other = self.find_host(name);
                return other.map_or(Ok(Answer::Undefined), |host| {
                    Self { host, field }.get_from_hostvars(rest)
                });
            }
            ["groups", name] => self.members(name).map(Json::from),
            ["play_hosts" | "ansible_play_hosts" | "ansible_play_hosts_all"] => self.members("all").map(Json::from),
            ["group_names"] => Some(group_names(&self.host).into_iter().collect()),
            ["inventory_hostname"] => Some(self.host.name().as_str().into()),
            ["inventory_hostname_short"] if self.host.name().as_str().parse::<std::net::IpAddr>().is_ok() => {
                Some(self.host.name().as_str().into())
            }
            ["inventory_hostname_short"] => self.host.name().as_str().split('.').next().map(Json::from),
            ["ansible_host"] => {
                let host = self.host.host();
                let reached = if host.is_local() {
                    host.name().as_str()
                } else {
                    host.reached_at()
                };
                Some(host.address().unwrap_or(reached).into())
            }
            ["ansible_facts", name] => fact(name)?,
            [name] if is_host_variable(name) => fact(name.trim_start_matches("ansible_"))?,
            ["ansible_port"] => self.host.ssh_port().map(Json::from),
            ["ansible_user"] => self.host.login().map(Json::from),
            [name] if self.host.has_saved_facts() || !is_setting(name) => {
                name.strip_prefix("ansible_").map(fact).transpose()?.flatten()
            }
            _ => None,
        };
        Ok(json.map_or(Answer::Undefined, Answer::Value))
    }

    /// Looks up a path below the entry of this host in `hostvars`, which also has the attributes and the interfaces.
    fn get_from_hostvars(&self, path: &[&str]) -> Result<Answer> {
        let [name] = path else {
            return if path.is_empty() {
                Ok(Answer::Map)
            } else {
                self.get(path)
            };
        };
        let mut json = attribute_variable(|form| (self.field)(&self.host, name, form))?;
        if is_absent(&json) {
            json = attribute_variable(|form| Ok(self.host.attribute_by_name(name, form)?.unwrap_or_else(absent)))?;
        }
        if is_absent(&json) {
            self.get(path)
        } else {
            Ok(Answer::Value(json))
        }
    }

    fn members(&self, group: &str) -> Option<Vec<String>> {
        let cluster = self.host.cluster();
        let visible = index_of(cluster)
            .groups
            .get(group)?
            .iter()
            .filter(|other| cluster.is_visible(self.host.index(), **other));
        Some(
            visible
                .map(|other| cluster.hosts()[*other].name().to_string())
                .collect(),
        )
    }

    pub(in crate::model) fn keys(&self, path: &[&str]) -> Result<Vec<String>> {
        if let ["hostvars", name, rest @ ..] = path
            && let Some(host) = self.find_host(name)
        {
            return Self {
                host,
                field: self.field,
            }
            .keys(rest);
        }
        if let Some((name, [])) = fact_at(path)
            && let Some(keys) = ansible_facts::keys_of(&self.host, name)?
        {
            return Ok(keys);
        }
        match path {
            ["hostvars"] => Ok(self.members("all").unwrap_or_default()),
            [.., "groups"] => Ok(index_of(self.host.cluster()).group_names.clone()),
            [.., "ansible_facts"] => {
                let mut names = Vec::from(mesos_iac_jinja::FACT_NAMES.map(ToOwned::to_owned));
                if let Answer::Value(Json::Array(interfaces)) = self.get(&[path, &["interfaces"]].concat())? {
                    names.extend(
                        interfaces
                            .iter()
                            .filter_map(Json::as_str)
                            .map(|name| name.replace('-', "_")),
                    );
                }
                Ok(names)
            }
            _ => Err(Error::message(
                "cannot list all variables of a host in `hostvars` or `vars`: name the variable",
            )),
        }
    }

    /// Returns a value with all of its entries.
    pub(super) fn complete_value(&self, path: &[&str]) -> Result<Json> {
        match self.get(path)? {
            Answer::Undefined => Ok(absent()),
            Answer::Value(json) => Ok(json),
            Answer::Map => {
                let entry = |key: &String| Ok((key.clone(), self.complete_value(&[path, &[key.as_str()]].concat())?));
                self.keys(path)?
                    .iter()
                    .map(entry)
                    .collect_tree::<Result<_>>()
                    .map(Json::Object)
            }
        }
    }
}
