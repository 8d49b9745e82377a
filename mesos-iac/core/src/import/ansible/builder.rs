//! Collects the hosts and groups from the INI, YAML and JSON parsers into an inventory. Also resolves the group
//! hierarchy.

use super::inventory::{ALL_GROUP, UNGROUPED};
use super::{Inventory, InventoryGroup, InventoryHost, ranges};
use crate::import::source::{
    MAX_HOSTS, MAX_VALUES, add_problem_within_limit, check_depth, check_limit, error_at, imported_host_name,
};
use crate::import::{Data, Variable};
use crate::model::variables::GroupOrder;
use crate::model::{Code, Problem, Problems};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

pub(super) const PRIORITY_VARIABLE: &str = "ansible_group_priority";

pub(super) struct InventoryBuilder {
    /// Hosts found so far. Each host lists only its direct groups until `finish` adds the ancestors of those groups.
    hosts: Vec<InventoryHost>,
    groups: Vec<InventoryGroup>,
    host_indexes: HashMap<String, usize>,
    group_indexes: HashMap<String, usize>,
    /// Parents of each group, in the same order as `groups`. In each map, the key is a parent's index, and the value is
    /// the location where the inventory declares the relationship.
    parents: Vec<BTreeMap<usize, Location>>,
    priorities: HashMap<usize, i64>,
    /// Pairs of a group and a host, in the order of the inventory.
    memberships: Vec<(usize, usize)>,
    /// Pairs of a parent and a child group, in the order in which Ansible connects them.
    children: Vec<(usize, usize)>,
    /// The groups in the order in which Ansible creates them, except for those that only an INI file has mentioned yet.
    created: Vec<usize>,
    values: usize,
    pub(super) warnings: Problems,
}

impl InventoryBuilder {
    pub(super) fn new(at: &Location) -> Self {
        let mut builder = Self {
            hosts: Vec::new(),
            groups: Vec::new(),
            host_indexes: HashMap::new(),
            group_indexes: HashMap::new(),
            parents: Vec::new(),
            priorities: HashMap::new(),
            memberships: Vec::new(),
            children: Vec::new(),
            created: Vec::new(),
            values: 0,
            warnings: Problems::new(),
        };
        builder.find_or_add_group("all", at);
        builder.find_or_add_group("ungrouped", at);
        builder
    }

    pub(super) fn warn(&mut self, problem: Problem) {
        add_problem_within_limit(&mut self.warnings, problem);
    }

    pub(super) fn has_group(&self, name: &str) -> bool {
        self.group_indexes.contains_key(name)
    }

    pub(super) fn group_names(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().map(|group| group.name.as_str())
    }

    /// Returns the names of the hosts, in the order of their indexes.
    pub(super) fn host_names(&self) -> Vec<String> {
        self.hosts.iter().map(|host| host.name.clone()).collect()
    }

    pub(super) fn find_host(&self, name: &str) -> Option<usize> {
        self.host_indexes.get(name).copied()
    }

    /// Returns the index of the group `name`. Creates the group if it does not exist yet.
    pub(super) fn find_or_add_group(&mut self, name: &str, at: &Location) -> usize {
        *self.group_indexes.entry(name.to_owned()).or_insert_with(|| {
            self.groups.push(InventoryGroup {
                name: name.to_owned(),
                at: at.clone(),
                members: Vec::new(),
                variables: Vec::new(),
            });
            self.parents.push(BTreeMap::new());
            self.created.push(self.groups.len() - 1);
            self.groups.len() - 1
        })
    }

    pub(super) fn add_child(&mut self, parent: usize, child: usize, at: &Location) {
        self.parents[child].insert(parent, at.clone());
        self.children.push((parent, child));
    }

    /// Orders a group as if the inventory mentioned it only now. Ansible creates a child in an INI file, and adds it to
    /// its parents, when it reaches the child's own section.
    pub(super) fn declare_late(&mut self, group: usize) {
        self.created.retain(|other| *other != group);
        self.created.push(group);
        let waiting: Vec<_> = self.children.extract_if(.., |(_, child)| *child == group).collect();
        self.children.extend(waiting);
    }

    /// Lists the hosts of each group as Ansible does: its own, then those of its children, then of their children.
    fn group_order(&self) -> GroupOrder {
        let (mut hosts, mut children) = (vec![Vec::new(); self.groups.len()], vec![Vec::new(); self.groups.len()]);
        let is_ungrouped = |host: usize| {
            self.hosts[host]
                .groups
                .iter()
                .all(|group| [ALL_GROUP, UNGROUPED].contains(group))
        };
        let ungrouped = (0..self.hosts.len()).map(|host| (UNGROUPED, host));
        for (group, host) in self.memberships.iter().copied().chain(ungrouped) {
            hosts[group].extend((group != UNGROUPED || is_ungrouped(host)).then_some(host));
        }
        let has_no_parent = |group: &&usize| self.parents[**group].contains_key(&ALL_GROUP);
        let top = self
            .created
            .iter()
            .filter(has_no_parent)
            .map(|group| (ALL_GROUP, *group));
        for (parent, child) in [(ALL_GROUP, UNGROUPED)]
            .into_iter()
            .chain(self.children.iter().copied())
            .chain(top)
        {
            children[parent].push(child);
        }
        let members_of = |start: usize| {
            let (mut open, mut seen_groups, mut seen_hosts) = (VecDeque::from([start]), HashSet::new(), HashSet::new());
            let mut members = Vec::new();
            while let Some(group) = open.pop_front() {
                let new = hosts[group].iter().filter(|host| seen_hosts.insert(**host));
                members.extend(new.map(|host| imported_host_name(&self.hosts[*host].name)));
                open.extend(children[group].iter().filter(|child| seen_groups.insert(**child)));
            }
            members
        };
        self.created
            .iter()
            .map(|group| (self.groups[*group].name.clone(), members_of(*group)))
            .collect()
    }

    pub(super) fn add_host(&mut self, group: usize, name: &str, at: &Location) -> Result<usize, Problem> {
        let index = *self.host_indexes.entry(name.to_owned()).or_insert_with(|| {
            self.hosts.push(InventoryHost {
                name: name.to_owned(),
                at: at.clone(),
                groups: Vec::new(),
                variables: Vec::new(),
            });
            self.hosts.len() - 1
        });
        self.hosts[index].groups.push(group);
        self.memberships.push((group, index));
        check_limit(self.hosts.len(), MAX_HOSTS, "hosts", at)?;
        self.count_values_against_limit(1, at)?;
        Ok(index)
    }

    /// Expands a pattern such as `web[1:3]:2222`, and adds the resulting hosts to `group` with the given variables.
    pub(super) fn add_hosts_from_pattern(
        &mut self,
        group: usize,
        pattern: &str,
        variables: Vec<Variable>,
        at: &Location,
    ) -> Result<(), Problem> {
        let (names, port) = ranges::expand(pattern).map_err(|reason| error_at(at, reason))?;
        let port = port.map(|port| {
            Arc::new(Variable::new(
                "ansible_port",
                Data::Scalar {
                    text: port.to_string(),
                    value: port.into(),
                },
                at,
            ))
        });
        let variables: Vec<_> = variables.into_iter().map(Arc::new).collect();
        for name in names {
            let is_new = self.find_host(&name).is_none();
            let host = self.add_host(group, &name, at)?;
            if let Some(port) = &port {
                let own = &mut self.hosts[host].variables;
                if is_new {
                    own.push(Arc::clone(port));
                } else if own
                    .first()
                    .is_none_or(|first| first.name != port.name || first.value != port.value)
                {
                    self.warn(
                        error_at(
                            at,
                            format!(
                                "port in `{pattern}` has no effect on `{name}`: only the first mention of a host sets its port"
                            ),
                        )
                        .hint("set `ansible_port`, and give hosts with different ports different names"),
                    );
                }
            }
            self.set_host_variables(host, &variables)?;
        }
        Ok(())
    }

    pub(super) fn set_host_variables(&mut self, host: usize, variables: &[Arc<Variable>]) -> Result<(), Problem> {
        let Some(first) = variables.first() else {
            return Ok(());
        };
        self.count_values_against_limit(variables.len(), &first.at)?;
        let name = &self.hosts[host].name;
        let Some(&group) = self.group_indexes.get(name) else {
            self.hosts[host].variables.extend_from_slice(variables);
            return Ok(());
        };
        let message = format!("`{name}` is both a host and a group: as in Ansible, the variables apply to the group");
        self.warn(error_at(&first.at, message).hint("rename the host or the group"));
        variables
            .iter()
            .try_for_each(|variable| self.set_group_variable(group, Variable::clone(variable)))
    }

    pub(super) fn set_group_variable(&mut self, group: usize, variable: Variable) -> Result<(), Problem> {
        self.count_values_against_limit(1, &variable.at)?;
        if variable.name == PRIORITY_VARIABLE {
            let priority = variable
                .value
                .to_json()
                .as_i64()
                .or_else(|| variable.value.text()?.parse().ok());
            let priority = priority.ok_or_else(|| {
                error_at(
                    &variable.at,
                    format!("invalid `{PRIORITY_VARIABLE}`: expected an integer"),
                )
            })?;
            self.priorities.insert(group, priority);
        } else {
            self.groups[group].variables.push(Arc::new(variable));
        }
        Ok(())
    }

    fn count_values_against_limit(&mut self, values: usize, at: &Location) -> Result<(), Problem> {
        self.values += values;
        check_limit(self.values, MAX_VALUES, "variables and group memberships", at)
    }

    pub(super) fn finish(mut self) -> Result<Inventory, Problem> {
        let depths = self.compute_depths()?;
        if self.hosts.is_empty() {
            let problem = Problem::new(Code::EmptyCluster, "the inventory has no hosts")
                .at("found", self.groups[ALL_GROUP].at.clone());
            // If there are warnings, include the first one in the error. A warning about a skipped key or file probably
            // explains why no hosts were found.
            return Err(match self.warnings.iter().next() {
                Some(warning) => Problem {
                    message: format!("{}; {}", problem.message, warning.message),
                    ..warning.clone()
                },
                None => {
                    problem.hint("list at least one host; if a program generates the file, check that it succeeded")
                }
            });
        }
        let mut hosts = self.hosts.clone();
        for (index, host) in hosts.iter_mut().enumerate() {
            host.groups.retain(|group| ![ALL_GROUP, UNGROUPED].contains(group));
            if host.groups.is_empty() {
                host.groups.push(UNGROUPED);
            }
            let mut groups = BTreeSet::new();
            while let Some(group) = host.groups.pop() {
                if groups.insert(group) {
                    self.groups[group].members.push(index);
                    host.groups.extend(self.parents[group].keys());
                    self.count_values_against_limit(self.parents[group].len(), &host.at)?;
                }
            }
            host.groups
                .extend(groups.into_iter().filter(|group| *group != ALL_GROUP));
            host.groups.sort_by_key(|group| {
                (
                    depths[*group],
                    self.priorities.get(group).unwrap_or(&1),
                    &self.groups[*group].name,
                )
            });
        }
        Ok(Inventory {
            order: Arc::new(self.group_order()),
            directory: None,
            hidden_values: HashMap::new(),
            hosts,
            groups: self.groups,
            group_files: Vec::new(),
            encrypted_files: Vec::new(),
            passwords: None,
            warnings: self.warnings,
        })
    }

    /// Returns the depth of each group: the length of the longest path from the root group `all` to that group. If a
    /// group has no parent, first makes it a child of `all`.
    fn compute_depths(&mut self) -> Result<Vec<usize>, Problem> {
        let mut children = vec![Vec::new(); self.groups.len()];
        for (group, parents) in self.parents.iter_mut().enumerate() {
            if group != ALL_GROUP && parents.is_empty() {
                parents.insert(ALL_GROUP, self.groups[group].at.clone());
            }
            parents.keys().for_each(|parent| children[*parent].push(group));
        }
        let mut waiting: Vec<usize> = self.parents.iter().map(BTreeMap::len).collect();
        let mut depths = vec![0; self.groups.len()];
        let mut ready = Vec::from_iter((waiting[ALL_GROUP] == 0).then_some(ALL_GROUP));
        while let Some(group) = ready.pop() {
            check_depth(depths[group], &self.groups[group].at)?;
            for &child in &children[group] {
                depths[child] = depths[child].max(depths[group] + 1);
                waiting[child] -= 1;
                if waiting[child] == 0 {
                    ready.push(child);
                }
            }
        }
        match waiting.iter().position(|count| *count > 0) {
            Some(group) => Err(self.cycle_error(group, &waiting)),
            None => Ok(depths),
        }
    }

    /// Returns the error for a cycle in the group hierarchy. To find the cycle, walks upward from `start` until a group
    /// repeats. Follows only parents with a nonzero `waiting` count, which are in a cycle or below one.
    fn cycle_error(&self, start: usize, waiting: &[usize]) -> Problem {
        let parent = |group: usize| self.parents[group].iter().find(|(parent, _)| waiting[**parent] > 0);
        let ancestors = |group| std::iter::successors(Some(group), |group| Some(*parent(*group)?.0));
        let mut seen = BTreeSet::new();
        let first = ancestors(start).find(|group| !seen.insert(*group)).unwrap_or(start);
        let mut problem = Problem::new(
            Code::Cycle,
            format!("group `{}` contains itself", self.groups[first].name),
        );
        seen.clear();
        for group in ancestors(first).take_while(|group| seen.insert(*group)).take(10) {
            if let Some((parent, at)) = parent(group) {
                problem = problem.at(
                    format!("`{}` contains `{}`", self.groups[*parent].name, self.groups[group].name),
                    at.clone(),
                );
            }
        }
        problem.hint("remove one of these children")
    }
}
