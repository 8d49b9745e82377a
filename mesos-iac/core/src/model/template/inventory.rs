//! Ansible's view of the cluster: `inventory_hostname`, `groups`, `hostvars` and the like.

use super::ansible::attribute_variable;
use super::ansible_facts;
use super::source::{absent, is_absent};
use crate::collect::CollectTree as _;
use crate::model::define::member_data::MemberData;
use crate::model::{Cluster, Error, HostView, Result};
use mesos_iac_jinja::{Answer, is_host_variable};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::OnceLock;

/// The function that reads a field of the attribute structs of a `template!`.
pub(super) type FieldReader = fn(&HostView<'_>, &str) -> Result<Json>;

/// An index of the hosts of a cluster, which is built on its first use.
#[derive(Debug, Default)]
pub(crate) struct Inventory(OnceLock<Index>);

impl Clone for Inventory {
    fn clone(&self) -> Self {
        Self::default()
    }
}

#[derive(Debug, Default)]
struct Index {
    hosts: HashMap<String, usize>,
    groups: BTreeMap<String, Vec<usize>>,
}

fn index_of(cluster: &Cluster) -> &Index {
    cluster.inventory.0.get_or_init(|| {
        let mut index = Index::default();
        index.groups.insert("ungrouped".to_owned(), Vec::new());
        // Lookups skip the pools, but their groups exist.
        for host in (0..cluster.hosts_and_pools().len()).map(|position| HostView::new(cluster, position)) {
            index.hosts.insert(host.label().to_string(), host.index());
            for group in group_names(&host).into_iter().chain(["all"]) {
                index.groups.entry(group.to_owned()).or_default().push(host.index());
            }
        }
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

/// The variables that a template gets from its host.
pub(super) struct HostVariables<'w> {
    pub(super) host: HostView<'w>,
    pub(super) field: FieldReader,
}

impl HostVariables<'_> {
    pub(super) fn get(&self, path: &[&str]) -> Result<Answer> {
        let index = index_of(self.host.cluster());
        let is_pool = self.host.host().is_pool();
        let reject = |data: MemberData| {
            data.record_use(None);
            data.to_error(None)
        };
        let fact = |name: &str| {
            ansible_facts::get(&self.host, name).map_err(|error| match error {
                Error::Problems(_) if is_pool => reject(MemberData::Facts),
                error => error,
            })
        };
        let json = match path {
            ["inventory_hostname" | "inventory_hostname_short"] if is_pool => return Err(reject(MemberData::Name)),
            ["ansible_host"] if is_pool => return Err(reject(MemberData::Address)),
            ["groups" | "hostvars" | "ansible_facts"] => return Ok(Answer::Map),
            ["hostvars", name, rest @ ..] => {
                let other = index
                    .hosts
                    .get(*name)
                    .filter(|other| self.host.cluster().is_visible(self.host.index(), **other));
                return other.map_or(Ok(Answer::Undefined), |other| {
                    Self {
                        host: HostView::new(self.host.cluster(), *other),
                        field: self.field,
                    }
                    .get_from_hostvars(rest)
                });
            }
            ["groups", name] => self.members(name).map(Json::from),
            ["play_hosts" | "ansible_play_hosts" | "ansible_play_hosts_all"] => self.members("all").map(Json::from),
            ["group_names"] => Some(group_names(&self.host).into_iter().collect()),
            ["inventory_hostname"] => Some(self.host.name().as_str().into()),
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
        let mut json = attribute_variable((self.field)(&self.host, name))?;
        if is_absent(&json) {
            json = attribute_variable(self.host.attribute_by_name(name).map(Json::from))?;
        }
        match name.strip_prefix("ansible_") {
            _ if !is_absent(&json) => Ok(Answer::Value(json)),
            Some(fact) if !is_host_variable(name) && self.host.has_saved_facts() => self.get(&["ansible_facts", fact]),
            _ => self.get(path),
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

    pub(super) fn keys(&self, path: &[&str]) -> Result<Vec<String>> {
        match path {
            ["hostvars"] => Ok(self.members("all").unwrap_or_default()),
            [.., "groups"] => Ok(index_of(self.host.cluster()).groups.keys().cloned().collect()),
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
                "cannot list all variables of a host in `hostvars`: name the variable",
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
                self.keys(path)?.iter().map(entry).collect()
            }
        }
    }
}
