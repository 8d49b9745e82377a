//! Reads the files of a [`VariableFiles`], and finds the layers that each host has.
//!
//! A layer is the variables of one group, file or folder of a role. Hosts share the definitions of their layers.

use super::definitions::DefinitionReader;
use super::files::VariableReader;
use super::inventory::ALL_GROUP;
use super::{Inventory, InventoryHost, Step, VariableFiles};
use crate::import::mapping::{Target, TargetVariables};
use crate::import::source::{add_problem_within_limit, error_at, imported_host_name, read_error};
use crate::import::{Mapping, Variable};
use crate::model::variables::{AnsibleRole, Definition, HostClass, HostDefinitions, Rank, Uses, VariableSet};
use crate::model::{Cluster, Code, Problem, Problems, Result};
use crate::words::Location;
use mesos_iac_jinja::Node;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Variables that the definition adds for some hosts.
#[derive(Debug)]
pub(super) struct Layer {
    pub(super) hosts: String,
    pub(super) source: LayerSource,
    pub(super) at: Location,
}

#[derive(Debug)]
pub(super) enum LayerSource {
    Role(PathBuf),
    File(PathBuf, Rank),
    Extra(String, Node),
    Play(Vec<Step>),
}

/// A [`Layer`] whose files are read.
struct ReadLayer {
    /// The names of its hosts.
    hosts: Arc<HashSet<String>>,
    indices: Vec<usize>,
    roles: Vec<Arc<AnsibleRole>>,
}

pub(super) struct Installer<'a> {
    pub(super) inventory: &'a Inventory,
    mapping: &'a Mapping<'a>,
    reader: DefinitionReader<'a>,
    pub(super) set: VariableSet,
    layer_count: usize,
    roles: HashMap<PathBuf, Arc<AnsibleRole>>,
    /// The layer of each file that a step has read.
    pub(super) files: BTreeMap<(PathBuf, Rank), usize>,
    pub(super) selections: HashMap<String, Arc<HashSet<String>>>,
    warnings: Problems,
    encrypted_files: Vec<Location>,
}

/// The layers of the groups, by the index of the group.
struct GroupLayers {
    /// The layers of the inventory file.
    inline: Vec<usize>,
    /// The layers of each directory with `group_vars`.
    files: Vec<BTreeMap<usize, usize>>,
}

impl GroupLayers {
    /// Returns the layers of a host in the order of [`Inventory::assignments`].
    fn of(&self, host: &InventoryHost) -> Vec<usize> {
        let mut layers: Vec<usize> = [&ALL_GROUP]
            .into_iter()
            .chain(&host.groups)
            .map(|group| self.inline[*group])
            .collect();
        for groups in [&[ALL_GROUP][..], &host.groups] {
            for files in &self.files {
                layers.extend(groups.iter().filter_map(|group| files.get(group)));
            }
        }
        layers
    }
}

pub(super) fn install(files: VariableFiles<'_>, cluster: Cluster) -> Result<Cluster> {
    let (inventory, mut problems) = (files.inventory, files.problems);
    let mapping = files
        .mapping
        .without_attributes(|address| connection_variables(inventory, address));
    let mut installer = Installer {
        inventory,
        mapping: &mapping,
        reader: DefinitionReader {
            hidden_values: inventory.hidden_values.clone(),
            passwords: inventory.passwords.as_ref(),
            plain_keys: &files.plain_keys,
            allowed_sources: &mapping.allowed_sources,
            evaluates_command_output: files.evaluates_command_output,
            decrypted: HashMap::new(),
        },
        set: VariableSet {
            renamed: files.renamed,
            filters: files.filters,
            mentions: files.unused,
            root: Path::new(".")
                .canonicalize()
                .map_err(|error| Problems::from(read_error(".".as_ref(), &error)))?,
            inventory_directory: inventory
                .directory
                .as_ref()
                .and_then(|path| Path::new(".").join(path).canonicalize().ok()),
            ..VariableSet::default()
        },
        layer_count: 0,
        roles: HashMap::new(),
        files: BTreeMap::new(),
        selections: HashMap::new(),
        warnings: Problems::new(),
        encrypted_files: Vec::new(),
    };
    let groups = installer.read_groups();
    let mut layers = Vec::new();
    for layer in files.layers {
        let at = layer.at.clone();
        match installer.read(layer) {
            Ok(layer) => layers.push(layer),
            Err(problem) => add_problem_within_limit(&mut problems, problem.at("used", at)),
        }
    }
    for at in installer
        .encrypted_files
        .iter()
        .filter(|_| !files.ignores_encrypted_files)
    {
        add_problem_within_limit(&mut problems, crate::import::mapping::encrypted_file_problem(at));
    }
    let mut definitions = installer.define_hosts(&groups, &layers);
    let warnings = installer.warnings;
    let applied = mapping.apply_to(cluster);
    problems.extend(
        applied
            .as_ref()
            .err()
            .cloned()
            .into_iter()
            .flat_map(|error| error.into_problems(None)),
    );
    let mut cluster = problems.into_result(applied)??;
    cluster.import_warnings.extend(warnings);
    for host in cluster.hosts_mut() {
        let Some(own) = definitions.remove(host.name().as_str()) else {
            continue;
        };
        if host.variables.replace(Arc::new(own)).is_some() {
            let problem = Problem::new(
                Code::DuplicateName,
                "the host already has the variables of an inventory",
            );
            return Err(Problems::from(
                problem
                    .on(host.name())
                    .hint("name all files before one call of `.apply_to(…)`"),
            )
            .into());
        }
        host.group_order.get_or_insert_with(|| Arc::clone(&inventory.order));
    }

    // An input may still supply a missing variable, so `with_inputs` reports the problems.
    drop(cluster.compute_connections());
    Ok(cluster)
}

/// Returns the variables of each host that set its connection or its address.
fn connection_variables<'a>(inventory: &'a Inventory, address: Option<&str>) -> Vec<TargetVariables<'a>> {
    let is_wanted =
        |variable: &&Variable| variable.name.starts_with("ansible_") || Some(variable.name.as_str()) == address;
    let section = |host: &'a InventoryHost| TargetVariables {
        target: Target::Host(&host.name),
        at: &host.at,
        variables: inventory.assignments(host).into_iter().filter(is_wanted).collect(),
    };
    inventory.hosts.iter().map(section).collect()
}

impl Installer<'_> {
    pub(super) fn add_layer<'v>(&mut self, variables: impl IntoIterator<Item = &'v Variable>, rank: Rank) -> usize {
        let layer = self.layer_count;
        self.layer_count += 1;
        for variable in variables
            .into_iter()
            .filter(|variable| !self.mapping.is_ignored(&variable.name))
        {
            let definition = self.reader.define(variable, rank, layer);
            self.set
                .definitions
                .entry(variable.name.clone())
                .or_default()
                .push(definition);
        }
        layer
    }

    fn read_groups(&mut self) -> GroupLayers {
        let (groups, directories) = (self.inventory.groups.iter(), self.inventory.group_files.iter());
        let inline = groups
            .map(|group| self.add_layer(group.variables.iter().map(Arc::as_ref), Rank::Group))
            .collect();
        let files = directories.map(|files| {
            files
                .iter()
                .map(|(group, variables)| (*group, self.add_layer(variables, Rank::Group)))
                .collect()
        });
        GroupLayers {
            inline,
            files: files.collect(),
        }
    }

    pub(super) fn file_reader(&mut self) -> VariableReader<'_> {
        VariableReader {
            warnings: &mut self.warnings,
            encrypted_files: &mut self.encrypted_files,
            passwords: self.reader.passwords,
            hidden_values: &mut self.reader.hidden_values,
        }
    }

    fn read(&mut self, layer: Layer) -> Result<ReadLayer, Problem> {
        if !self.selections.contains_key(&layer.hosts) {
            let names = self.inventory.select_hosts(&layer.hosts)?.map(|host| host.name.clone());
            self.selections.insert(layer.hosts.clone(), Arc::new(names.collect()));
        }
        let (indices, roles) = match layer.source {
            LayerSource::Role(directory) => {
                let role = self.read_role(&directory, &layer.at)?;
                (role.layers.to_vec(), vec![role])
            }
            LayerSource::File(path, rank) => {
                let variables = self.file_reader().read_path(&path)?;
                (vec![self.add_layer(&variables, rank)], Vec::new())
            }
            LayerSource::Extra(name, value) => (vec![self.add_value(name, value, Rank::Extra, layer.at)], Vec::new()),
            LayerSource::Play(steps) => {
                let (marker, roles) = self.read_play(&layer.hosts, &steps)?;
                (vec![marker], roles)
            }
        };
        let hosts = Arc::clone(&self.selections[&layer.hosts]);
        Ok(ReadLayer { hosts, indices, roles })
    }

    /// Adds a layer with one variable that no file has.
    pub(super) fn add_value(&mut self, name: String, value: Node, rank: Rank, at: Location) -> usize {
        let layer = self.add_layer([], rank);
        self.set
            .definitions
            .entry(name.clone())
            .or_default()
            .push(Arc::new(Definition {
                name,
                value,
                at,
                rank,
                layer,
                lines: HashMap::new(),
                is_untrusted: false,
                uses: Uses::default(),
            }));
        layer
    }

    pub(super) fn read_role(&mut self, path: &Path, at: &Location) -> Result<Arc<AnsibleRole>, Problem> {
        let directory = path.canonicalize().map_err(|error| read_error(path, &error))?;
        if !directory.is_dir() {
            return Err(
                error_at(at, format!("invalid role {}: expected a directory", path.display()))
                    .hint("name the directory that has `defaults` or `vars`, or use `.file(…)`"),
            );
        }
        if let Some(role) = self.roles.get(&directory) {
            return Ok(Arc::clone(role));
        }
        let defaults = self.file_reader().read_role(&path.join("defaults"))?;
        let variables = self.file_reader().read_role(&path.join("vars"))?;
        let collection = path
            .ancestors()
            .skip(1)
            .find(|parent| parent.ends_with("roles"))
            .or(path.parent());
        let name = collection
            .and_then(|collection| path.strip_prefix(collection).ok())
            .unwrap_or(path);
        let role = Arc::new(AnsibleRole {
            name: name.display().to_string(),
            directory: directory.clone(),
            layers: [
                self.add_layer(&defaults, Rank::RoleDefault),
                self.add_layer(&variables, Rank::RoleVariable),
            ],
        });
        self.roles.insert(directory, Arc::clone(&role));
        Ok(role)
    }

    /// Returns the definitions of each host, by its name in the cluster.
    fn define_hosts(&mut self, groups: &GroupLayers, layers: &[ReadLayer]) -> HashMap<String, HostDefinitions> {
        let set = Arc::new(std::mem::take(&mut self.set));
        let (mut classes, mut hosts) = (HashMap::new(), HashMap::new());
        for host in &self.inventory.hosts {
            let mut own = BTreeMap::<String, Vec<_>>::new();
            for variable in host
                .variables
                .iter()
                .filter(|variable| !self.mapping.is_ignored(&variable.name))
            {
                let definition = self.reader.define(variable, Rank::Host, usize::MAX);
                own.entry(variable.name.clone()).or_default().push(definition);
            }
            let added = layers.iter().filter(|layer| layer.hosts.contains(&host.name));
            let mut indices = groups.of(host);
            indices.extend(added.clone().flat_map(|layer| &layer.indices));
            let class = classes
                .entry((indices, own.keys().cloned().collect::<Vec<_>>()))
                .or_insert_with_key(|(indices, _)| {
                    Arc::new(HostClass {
                        set: Arc::clone(&set),
                        positions: indices.iter().copied().zip(0..).collect(),
                        roles: added.flat_map(|layer| layer.roles.clone()).collect(),
                        inputs: HashMap::new(),
                    })
                });
            let class = Arc::clone(class);
            hosts.insert(imported_host_name(&host.name), HostDefinitions { class, own });
        }
        hosts.retain(|name, _| !self.mapping.ignored_hosts.contains(name));
        hosts
    }
}
