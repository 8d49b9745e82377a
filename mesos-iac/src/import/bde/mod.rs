//! Converts a cluster specification of Big Data Extensions (Serengeti) to a Rust program.

mod roles;
mod yum;

use super::code::{Built, built, call, to_identifier};
use super::json::Node;
use super::program::{DEFAULT_CLUSTER_NAME, Program, find_check_errors};
use super::{Conversion, ConvertError, SourceFile};
use crate::machines::Machine;
use crate::model::{Appliance, Cluster, ClusterBuilder, Os, appliance, host};
use crate::roles::Version;
use crate::roles::zookeeper::ZooKeeperHost;
use mesos_iac_core::__private::CollectTree as _;
use roles::{SUPPORTED_CHEF_ROLES, SharedRoleSettings};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::Path;

const MAX_INSTANCES: u32 = 10_000;

/// Instance types of Big Data Extensions, as `(name, number of CPUs, memory in MiB)`.
const INSTANCE_TYPES: [(&str, u32, u32); 4] = [
    ("SMALL", 1, 3748),
    ("MEDIUM", 2, 7500),
    ("LARGE", 4, 15_000),
    ("EXTRA_LARGE", 8, 30_000),
];

/// Converts a cluster specification to a Rust program. `files` may also include a `manifest` file, a `map` file and a
/// yum `.repo` file.
///
/// Each node group of the specification becomes an appliance with roles and machine sizes. The `manifest` file supplies
/// the version of Mesos, and the `.repo` file the package repository. The `map` file supplies the cluster name if the
/// specification has none.
///
/// # Errors
/// A file is invalid, or `files` contains more than one cluster specification.
pub fn convert(files: &[SourceFile]) -> Result<Conversion, ConvertError> {
    let mut program = Program::default();
    let (repo_files, json_files): (Vec<_>, Vec<_>) = files
        .iter()
        .partition(|file| file.name.rsplit('.').next() == Some("repo"));
    let documents = json_files
        .into_iter()
        .map(|file| Ok((file, Node::parse(file, &mut program)?)));
    let documents = documents.collect::<Result<Vec<_>, ConvertError>>()?;
    let ClassifiedFiles { spec, entries } = ClassifiedFiles::classify(&documents)?;
    let groups = spec
        .map(|(file, root)| read_node_groups(file, root, &mut program))
        .unwrap_or_default();

    let from_map = spec.and_then(|(file, _)| find_cluster_type(&entries, file));
    let name = spec
        .and_then(|(_, root)| root.read_field::<String>("name"))
        .or_else(|| Some(to_identifier(&from_map?.read::<String>()?, "-")));
    let name = name.unwrap_or_else(|| DEFAULT_CLUSTER_NAME.into());
    let groups_with_hosts = groups.iter().filter(|group| group.instances > 0);
    let roles: BTreeSet<String> = groups_with_hosts
        .flat_map(|group| group.node.items_of_field("roles"))
        .filter_map(Node::text)
        .collect_tree();
    let mut software = SharedRoleSettings {
        cluster_name: &name,
        mesos_version: None,
        repository: None,
        roles,
    };
    let mut skip_reason = (!software.roles.contains("zookeeper")).then_some("no imported role installs packages");
    let mut repo_name = None;
    for file in repo_files {
        if let Some(repository) = yum::convert(file, skip_reason, &mut program)? {
            (software.repository, skip_reason, repo_name) = (
                Some(repository),
                Some(yum::SECOND_REPOSITORY_REASON),
                file.name.rsplit('/').next(),
            );
        }
    }
    if let Some((_, root)) = spec.filter(|_| software.has_mesos_master_and_zookeeper()) {
        software.mesos_version = read_mesos_version(&entries, root, repo_name);
    }

    if let Some(image) = spec.and_then(|(_, root)| root.read_field::<String>("templateName")) {
        program.add_cluster_call("set", format!("Machine::IMAGE, {image:?}"));
    }
    let cluster = add_node_groups(&groups, &software, &mut program);
    for (file, root) in &documents {
        root.record_outcomes(file, &mut program);
    }
    Ok(program.finish(&name, &find_check_errors(cluster)))
}

struct ClassifiedFiles<'a> {
    spec: Option<(&'a SourceFile, &'a Node)>,
    /// Entries of all imported `manifest` and `map` files.
    entries: Vec<&'a Node>,
}

impl<'a> ClassifiedFiles<'a> {
    fn classify(documents: &'a [(&SourceFile, Node)]) -> Result<Self, ConvertError> {
        let mut files = Self {
            spec: None,
            entries: Vec::new(),
        };
        for (file, root) in documents {
            let entries = root.items().unwrap_or(std::slice::from_ref(root));
            if field_by_either_name(root, ["nodeGroups", "groups"]).is_some() {
                if files.spec.replace((file, root)).is_some() {
                    return Err(file.error(
                        root.line,
                        "second cluster specification: expected one",
                        "import each specification separately",
                    ));
                }
            } else if entries
                .iter()
                .any(|entry| field_by_either_name(entry, ["packages", "path"]).is_some())
            {
                root.mark_unconverted("the imported cluster does not use this part of the manifest or map");
                files.entries.extend(entries);
            } else {
                let message = "unknown format: expected `nodeGroups`, or entries with `packages` or `path`";
                return Err(file.error(
                    root.line,
                    message,
                    "import a specification, a manifest, a map or a `.repo` file",
                ));
            }
        }
        Ok(files)
    }
}

/// Returns a field of `node` that has two possible `names`. If both exist, returns the field with the first name.
fn field_by_either_name<'n>(node: &'n Node, names: [&str; 2]) -> Option<&'n Node> {
    names.iter().find_map(|name| node.get(name))
}

/// Returns the cluster type that the `map` file assigns to the specification file `spec`. This is the `type` field of
/// the entry whose `path` matches `spec`. Returns `None` unless exactly one entry matches.
fn find_cluster_type<'n>(entries: &[&'n Node], spec: &SourceFile) -> Option<&'n Node> {
    let matches_spec = |path: String| Path::new(&path).ends_with(&spec.name) || Path::new(&spec.name).ends_with(&path);
    let mut matching = entries
        .iter()
        .filter(|entry| entry.get("path").and_then(Node::text).is_some_and(matches_spec));
    let entry = matching.next().filter(|_| matching.next().is_none())?;
    entry.get("path")?.mark_converted();
    entry.get("type")
}

/// Returns the Mesos version from the first manifest entry that provides Mesos. If `spec` names a distribution,
/// considers only the entries for that distribution. If no entry matches, returns the version in `spec`.
fn read_mesos_version(entries: &[&Node], spec: &Node, repo_name: Option<&str>) -> Option<Version> {
    let distro = spec.get("distro");
    let is_selected = |entry: &&&Node| {
        let mut roles = entry
            .items_of_field("packages")
            .iter()
            .flat_map(|package| package.items_of_field("roles"));
        roles.any(|role| role.to_json() == "mesos_master")
            && distro.is_none_or(|distro| distro.text() == entry.get("name").and_then(Node::text))
    };
    let Some(entry) = entries.iter().find(is_selected) else {
        return field_by_either_name(spec, ["distroVersion", "distro_version"])?.read();
    };
    let version = entry.read_field("version")?;
    [distro, entry.get("name"), entry.get("vendor")]
        .into_iter()
        .flatten()
        .for_each(Node::mark_converted);
    for package in entry.items_of_field("packages") {
        let is_known = |role: &&Node| {
            role.text()
                .is_some_and(|name| SUPPORTED_CHEF_ROLES.contains(&name.as_str()))
        };
        package
            .items_of_field("roles")
            .iter()
            .filter(is_known)
            .for_each(Node::mark_converted);
        for url in package.items_of_field("package_repos") {
            match url.text().is_some_and(|url| url.rsplit('/').next() == repo_name) {
                true => url.mark_converted(),
                false => url.mark_unconverted("download this `.repo` file and import it too"),
            }
        }
    }
    Some(version)
}

struct NodeGroup<'a> {
    file: &'a SourceFile,
    node: &'a Node,
    name: String,
    instances: u32,
}

fn read_node_groups<'a>(file: &'a SourceFile, spec: &'a Node, program: &mut Program) -> Vec<NodeGroup<'a>> {
    spec.leaves()
        .into_iter()
        .filter(|leaf| leaf.is_empty())
        .for_each(Node::mark_converted);
    let mut groups = Vec::<NodeGroup<'a>>::new();
    for node in field_by_either_name(spec, ["nodeGroups", "groups"])
        .and_then(Node::items)
        .unwrap_or_default()
    {
        let Some(name) = node
            .read_field::<String>("name")
            .map(|name| to_identifier(&name, "-"))
            .filter(|name| groups.iter().all(|group| group.name != *name))
        else {
            node.mark_unconverted("missing or duplicate `name` of the node group");
            continue;
        };
        let mut group = NodeGroup {
            file,
            node,
            name,
            instances: 0,
        };
        group.instances = group
            .read_number(
                field_by_either_name(node, ["instanceNum", "instance_num"]),
                0..=MAX_INSTANCES,
                program,
            )
            .unwrap_or_default();
        if field_by_either_name(node, ["instanceNum", "instance_num"]).is_none() {
            program.add_todo(format!(
                "add the hosts of the node group {}, which has no `instanceNum`",
                group.name
            ));
        }
        for label in ["description", "groupType"].iter().filter_map(|name| node.get(name)) {
            group.copy_field_as_comment(label, program);
        }
        groups.push(group);
    }
    groups
}

impl NodeGroup<'_> {
    fn copy_field_as_comment(&self, field: &Node, program: &mut Program) {
        if let Some(text) = field.read::<String>() {
            program.add_imported_comment(
                &self.file.name,
                field.line,
                &format!("{} of {}: {text}", field.name, self.name),
            );
        }
    }

    /// Splits a field's value at its commas. A specification can give either a plain value, or a default, minimum and
    /// maximum, such as `[2,1,max]`. A value with commas is also copied to the generated program as a comment.
    fn split_at_commas(&self, field: &Node, program: &mut Program) -> Vec<String> {
        let text = field.read::<String>().unwrap_or_default();
        if text.contains(',') {
            self.copy_field_as_comment(field, program);
        }
        text.trim_matches(['[', ']'])
            .split(',')
            .map(|part| part.trim().to_owned())
            .collect()
    }

    fn read_number(&self, field: Option<&Node>, range: RangeInclusive<u32>, program: &mut Program) -> Option<u32> {
        let parts = self.split_at_commas(field?, program);
        let part = |index: usize| super::without_zero_fraction(parts.get(index)?).parse::<u32>().ok();
        let (min, max) = (
            part(1).unwrap_or(0).max(*range.start()),
            part(2).unwrap_or(u32::MAX).min(*range.end()),
        );
        let number = part(0).filter(|number| (min..=max).contains(number));
        if number.is_none() {
            field?.mark_unconverted(format!("invalid number: expected {min}-{max}"));
        }
        number
    }

    fn set_machine_attributes(&self, mut appliance: Built<Appliance>, program: &mut Program) -> Built<Appliance> {
        let node = self.node;
        let preset = field_by_either_name(node, ["instanceType", "instance_type"]).and_then(|field| {
            let parts = self.split_at_commas(field, program);
            let preset = INSTANCE_TYPES
                .iter()
                .find(|(name, ..)| parts[0].eq_ignore_ascii_case(name));
            if preset.is_none() {
                field.mark_unconverted("unknown instance type: expected SMALL, MEDIUM, LARGE or EXTRA_LARGE");
            }
            preset
        });
        if let Some(cpus) = self
            .read_number(field_by_either_name(node, ["cpuNum", "cpu"]), 1..=u32::MAX, program)
            .or(preset.map(|preset| preset.1))
        {
            appliance = call!(appliance, set(built!(Machine::CPUS), cpus));
        }
        if let Some(memory) = self
            .read_number(
                field_by_either_name(node, ["memCapacityMB", "memory"]),
                4..=u32::MAX,
                program,
            )
            .or(preset.map(|preset| preset.2))
        {
            // Big Data Extensions rounds the memory down to a multiple of 4.
            appliance = call!(appliance, set(built!(Machine::MEMORY_MIB), memory / 4 * 4));
        }
        if let Some(storage) = node.get("storage") {
            if let Some(size) =
                self.read_number(field_by_either_name(storage, ["sizeGB", "size"]), 1..=u32::MAX, program)
            {
                appliance = call!(appliance, set(built!(Machine::DATA_DISKS_GIB), [size]));
            }
            if let Some(kind) = storage
                .get("type")
                .filter(|kind| kind.children.is_empty() && !kind.is_empty())
            {
                program.add_todo("replace the values of `Machine::DISK_TYPE` with volume types of your provider");
                appliance = call!(
                    appliance,
                    set(
                        built!(Machine::DISK_TYPE),
                        self.split_at_commas(kind, program)[0].to_lowercase().as_str()
                    )
                );
            }
        }
        let policies = field_by_either_name(node, ["placementPolicies", "placement_policies"]);
        if let Some(limit) = policies
            .and_then(|policies| field_by_either_name(policies, ["instancePerHost", "instance_per_host"]))
            .filter(|limit| matches!(limit.text().as_deref(), Some("1" | "1.0")))
        {
            limit.mark_converted();
            appliance = call!(appliance, set(built!(Machine::APART), true));
        }
        match field_by_either_name(node, ["haFlag", "ha"]) {
            Some(flag) if flag.to_json() == "off" => flag.mark_converted(),
            Some(flag) => flag.mark_unconverted("the high availability of vSphere has no counterpart"),
            None => {}
        }
        appliance
    }
}

/// Adds an appliance and hosts for each node group to the program. Returns the resulting cluster.
fn add_node_groups(
    groups: &[NodeGroup<'_>],
    software: &SharedRoleSettings<'_>,
    program: &mut Program,
) -> ClusterBuilder {
    let mut cluster = Cluster::new(software.cluster_name);
    let mut zookeeper_ids = 1..=u8::MAX;
    for group in groups {
        let roles = group.node.items_of_field("roles");
        let appliance = software.add_roles(built!(appliance(group.name.as_str())), roles, program);
        let appliance = group.set_machine_attributes(appliance, program);
        program.add_cluster_call("appliance", appliance.code);
        cluster = cluster.appliance(appliance.value);
        for index in 0..group.instances {
            program.add_todo("review the operating system in `.os(…)`");
            let mut host = call!(
                built!(host(format!("{}-{index}", group.name).as_str())),
                appliance(group.name.as_str())
            );
            host = call!(
                call!(host, addr(program.next_placeholder_address())),
                os(built!(Os::centos("7")))
            );
            if roles.iter().any(|role| role.to_json() == "zookeeper")
                && let Some(id) = zookeeper_ids.next()
            {
                host = call!(host, set(built!(ZooKeeperHost::ID), id));
            }
            program.add_cluster_call("hosts", host.code);
            cluster = cluster.hosts(host.value);
        }
    }
    if groups.iter().all(|group| group.instances == 0) {
        program.add_todo("replace the host `placeholder.invalid`, or import a specification with instances too");
        let host = built!(host("placeholder.invalid"));
        program.add_cluster_call("hosts", host.code);
        cluster = cluster.hosts(host.value);
    }
    cluster
}
