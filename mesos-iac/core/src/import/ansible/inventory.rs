//! Stores a parsed inventory, and resolves the precedence of its variables.

use super::vault::HiddenValues;
use super::{VariableFiles, VaultPasswords, connection, files};
use crate::collect::CollectTree as _;
use crate::import::Variable;
use crate::import::mapping::{Mapping, Target, TargetVariables};
use crate::import::source::{collect_hosts, read_error};
use crate::model::variables::GroupOrder;
use crate::model::{Code, Hosts, Problem, Problems, nearest};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Index of the group `all`.
pub(super) const ALL_GROUP: usize = 0;
/// Index of the group `ungrouped`.
pub(super) const UNGROUPED: usize = 1;

/// The hosts, groups and variables of an Ansible inventory.
#[derive(Debug, Clone)]
pub struct Inventory {
    pub(super) hosts: Vec<InventoryHost>,
    pub(super) groups: Vec<InventoryGroup>,
    /// Variables from the `group_vars` directories. Each directory has one map, from a group's index to that group's
    /// variables. Later directories override earlier ones.
    pub(super) group_files: Vec<BTreeMap<usize, Vec<Variable>>>,
    pub(super) encrypted_files: Vec<Location>,
    pub(super) passwords: Option<VaultPasswords>,
    pub(super) warnings: Problems,
    pub(super) order: Arc<GroupOrder>,
    /// The directory of the inventory, if it is a file.
    pub(super) directory: Option<PathBuf>,
    pub(super) hidden_values: HiddenValues,
}

/// A host of an [`Inventory`].
#[derive(Debug, Clone)]
pub struct InventoryHost {
    /// Name in the inventory.
    pub name: String,
    /// Location at which the inventory first mentions the host.
    pub at: Location,
    /// Indexes of the groups that contain the host (except `all`), from lowest to highest precedence.
    pub(super) groups: Vec<usize>,
    /// Variables set directly on the host, from lowest to highest precedence. The `Arc` lets all hosts of a range such
    /// as `web[1:9]` share the same variables.
    pub(super) variables: Vec<Arc<Variable>>,
}

/// A group of an [`Inventory`].
#[derive(Debug, Clone)]
pub struct InventoryGroup {
    /// Name in the inventory.
    pub name: String,
    /// Location at which the inventory first mentions the group.
    pub at: Location,
    /// Indexes of the hosts that belong to this group or to a descendant group, in ascending order.
    pub(super) members: Vec<usize>,
    pub(super) variables: Vec<Arc<Variable>>,
}

impl Inventory {
    /// Declares the hosts that belong to a group or to its child groups. Applies connection variables, such as
    /// `ansible_user`, to these hosts. Use [`Inventory::variable_files`] or [`Inventory::attributes`] to
    /// import all other variables.
    ///
    /// Names of groups and hosts can be combined: `web:db` is the union, `web:&staging` the intersection, and
    /// `web:!web-3` the difference. [`ClusterBuilder::build`](crate::model::ClusterBuilder::build) reports unknown
    /// names.
    #[track_caller]
    pub fn group(&self, names: &str) -> Hosts {
        match self.select_hosts(names) {
            Ok(hosts) => {
                let declared = hosts.clone().map(|entry| {
                    let mut host = connection::declare_host_with_connection(entry, &self.assignments(entry))?;
                    host.groups
                        .extend(self.groups_of(entry).map(|group| group.name.clone()));
                    host.group_order = Some(Arc::clone(&self.order));
                    Ok(host)
                });
                self.mapping_for_hosts(hosts).mark_unapplied(collect_hosts(declared))
            }
            Err(problem) => collect_hosts([Err(problem.at("used", Location::caller()))]),
        }
    }

    /// Returns a builder that maps the inventory's variables to attributes.
    pub fn attributes(&self) -> Mapping<'_> {
        self.mapping_for_hosts(self.hosts.iter())
    }

    /// Returns a builder that gives the hosts their variables as they are, together with those of roles and plays.
    /// Unlike with [`Inventory::attributes`], a variable needs no attribute, and may contain `{{ … }}`.
    pub fn variable_files(&self) -> VariableFiles<'_> {
        VariableFiles::new(self, self.mapping_for_hosts(std::iter::empty()))
    }

    fn mapping_for_hosts<'a>(&'a self, hosts: impl Iterator<Item = &'a InventoryHost>) -> Mapping<'a> {
        let sections = hosts.map(|host| TargetVariables {
            target: Target::Host(&host.name),
            at: &host.at,
            variables: self.assignments(host),
        });
        Mapping::new(
            sections.collect(),
            connection::classify_unmapped_variable,
            &self.warnings,
            &self.encrypted_files,
        )
    }

    /// Adds the `group_vars` and `host_vars` from another directory, such as a playbook directory.
    ///
    /// # Errors
    /// The directory contains neither `group_vars` nor `host_vars`, or a file is unreadable or invalid.
    pub fn with_variables_from(mut self, directory: impl AsRef<Path>) -> Result<Self, Problems> {
        let directory = directory.as_ref();
        if !directory.join("host_vars").exists() {
            let path = directory.join("group_vars");
            path.metadata().map_err(|error| read_error(&path, &error))?;
        }
        files::add_variable_directories(&mut self, directory)?;
        Ok(self)
    }

    /// Removes the variable `name` from all hosts and groups. Use this, for example, to drop a connection variable if
    /// the definition already provides that setting.
    #[must_use]
    pub fn without(mut self, name: &str) -> Self {
        let hosts = self.hosts.iter_mut().map(|host| &mut host.variables);
        for variables in hosts.chain(self.groups.iter_mut().map(|group| &mut group.variables)) {
            variables.retain(|variable| variable.name != name);
        }
        for variables in self.group_files.iter_mut().flat_map(BTreeMap::values_mut) {
            variables.retain(|variable| variable.name != name);
        }
        self
    }

    /// Returns the hosts in the order in which they first appear in the inventory.
    #[must_use]
    pub fn hosts(&self) -> &[InventoryHost] {
        &self.hosts
    }

    /// Returns all groups. `all` and `ungrouped` come first, and the others follow in the order in which they first
    /// appear in the inventory.
    #[must_use]
    pub fn groups(&self) -> &[InventoryGroup] {
        &self.groups
    }

    /// Returns the hosts of a group and of its child groups.
    pub fn members<'a>(&'a self, group: &'a InventoryGroup) -> impl Iterator<Item = &'a InventoryHost> {
        group.members.iter().filter_map(|index| self.hosts.get(*index))
    }

    /// Returns all groups that contain the host directly or indirectly, from lowest to highest precedence. Omits the
    /// group `all`.
    pub fn groups_of<'a>(&'a self, host: &'a InventoryHost) -> impl Iterator<Item = &'a InventoryGroup> {
        host.groups.iter().filter_map(|index| self.groups.get(*index))
    }

    /// Returns the variables that are set directly on a group, in the inventory and in `group_vars`. Later variables
    /// override earlier ones.
    pub fn group_variables<'a>(&'a self, group: &'a InventoryGroup) -> impl Iterator<Item = &'a Variable> {
        let index = self.groups.iter().position(|other| other.name == group.name);
        let from_files = self.group_files.iter().filter_map(move |files| files.get(&index?));
        group.variables.iter().map(Arc::as_ref).chain(from_files.flatten())
    }

    /// Returns the variables that take effect on a host, keyed by variable name, as `ansible-inventory --host` does.
    #[must_use]
    pub fn variables<'a>(&'a self, host: &'a InventoryHost) -> BTreeMap<&'a str, &'a Variable> {
        self.assignments(host)
            .into_iter()
            .map(|variable| (variable.name.as_str(), variable))
            .collect_tree()
    }

    /// Returns all variables of a host and of its groups, including overridden ones, from lowest to highest precedence.
    #[must_use]
    pub fn assignments<'a>(&'a self, host: &'a InventoryHost) -> Vec<&'a Variable> {
        let groups = std::iter::once(&self.groups[ALL_GROUP]).chain(self.groups_of(host));
        let mut variables: Vec<&Variable> = groups.flat_map(|group| &group.variables).map(Arc::as_ref).collect();
        for groups in [&[ALL_GROUP][..], &host.groups] {
            for files in &self.group_files {
                variables.extend(groups.iter().filter_map(|group| files.get(group)).flatten());
            }
        }
        variables.extend(host.variables.iter().map(Arc::as_ref));
        variables
    }

    /// Returns the files in `group_vars` and `host_vars` that were not read because they are encrypted.
    #[must_use]
    pub fn encrypted_files(&self) -> &[Location] {
        &self.encrypted_files
    }

    /// Ends the warnings about variable files that only other inventories read, such as `group_vars/production.yml`.
    #[must_use]
    pub fn allow_files<'p>(mut self, paths: impl IntoIterator<Item = &'p str>) -> Self {
        let paths: Vec<&str> = paths.into_iter().collect();
        let is_listed = |file: &str| paths.iter().any(|path| Path::new(file).ends_with(path));

        for warning in std::mem::take(&mut self.warnings) {
            if !warning.message.contains("the inventory has no")
                || !warning.places.iter().any(|place| is_listed(&place.at.file))
            {
                self.warnings.push(warning);
            }
        }
        self
    }

    /// Returns warnings about ignored or surprising content, such as duplicate keys.
    #[must_use]
    pub fn warnings(&self) -> &Problems {
        &self.warnings
    }

    /// Returns the hosts that match a pattern such as `web:db:!web-3`. Like Ansible, first collects the hosts of all
    /// plain names, and then applies the intersections (`&`) and exclusions (`!`), regardless of the order in the
    /// pattern.
    pub(super) fn select_hosts(&self, names: &str) -> Result<impl Iterator<Item = &InventoryHost> + Clone, Problem> {
        let (filters, mut unions): (Vec<&str>, Vec<&str>) = names
            .split([':', ','])
            .map(str::trim)
            .partition(|name| name.starts_with(['&', '!']));
        if unions.is_empty() {
            unions.push("all");
        }
        let mut selected = BTreeSet::new();
        for name in unions {
            selected.extend(self.find_host_indexes(name)?);
        }
        for filter in filters {
            let members = self.find_host_indexes(&filter[1..])?;
            selected.retain(|host| members.binary_search(host).is_ok() == filter.starts_with('&'));
        }
        Ok(Vec::from_iter(selected).into_iter().map(|index| &self.hosts[index]))
    }

    fn find_host_indexes(&self, name: &str) -> Result<Vec<usize>, Problem> {
        if let Some(group) = self.groups.iter().find(|group| group.name == name) {
            return Ok(group.members.clone());
        }
        if let Some(host) = self.hosts.iter().position(|host| host.name == name) {
            return Ok(vec![host]);
        }
        let known = self.groups.iter().map(|group| group.name.as_str());
        let examples: Vec<&str> = known.clone().take(12).collect();
        let message = format!(
            "unknown group `{name}` of the inventory {}",
            self.groups[ALL_GROUP].at.file
        );
        Err(Problem::new(Code::UnknownName, message).hint(nearest(
            name,
            known,
            &format!("use a group such as {}", examples.join(", ")),
        )))
    }
}
