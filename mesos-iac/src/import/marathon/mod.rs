//! Converts Marathon apps and groups to a Rust program.

mod server;
mod settings;
mod unchecked;

use super::code::{Built, built, call};
use super::json::Node;
use super::program::{DEFAULT_CLUSTER_NAME, Program, find_check_errors};
use super::{Conversion, ConvertError, Outcome, SourceFile};
use crate::kinds::MARATHON_STATUS_FIELDS;
use crate::model::{Cluster, ClusterBuilder, Hosts, host};
use crate::roles::Version;
use crate::roles::marathon::MarathonElsewhere;
use crate::workloads::marathon::is_within;
pub use server::convert_server;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use unchecked::ImportedApp;

/// Converts Marathon's JSON files to a Rust program. Each file contains an app, a group, a list of apps, or a response
/// from Marathon's API.
///
/// If `version` is `None`, the version of Marathon is guessed from the fields that the files use.
///
/// # Errors
/// A file is invalid or contains no apps.
pub fn convert(files: &[SourceFile], version: Option<Version>) -> Result<Conversion, ConvertError> {
    let mut program = Program::default();
    let documents = files.iter().map(|file| Ok((file, Node::parse(file, &mut program)?)));
    let documents = documents.collect::<Result<Vec<_>, ConvertError>>()?;
    let mut entries = Vec::new();
    for (file, root) in &documents {
        entries.extend(find_apps(file, root)?);
    }
    let version = version.unwrap_or_else(|| {
        let version = guess_version(&entries);
        program.add_todo(format!(
            "if your Marathon version is not {version}, import again with `--marathon-version`"
        ));
        version
    });
    program.add_todo("replace the host `marathon` and the placeholder address 192.0.2.1");
    let role = build_external_marathon_role(([192, 0, 2, 1], 8080).into(), version);
    let host = call!(call!(built!(host("marathon")), addr("192.0.2.1")), role(role));
    let cluster = add_host_and_apps(&entries, version, host, &mut program);
    for (file, root) in &documents {
        root.record_outcomes(file, &mut program);
    }
    Ok(program.finish(DEFAULT_CLUSTER_NAME, &find_check_errors(cluster)))
}

fn build_external_marathon_role(address: SocketAddr, version: Version) -> Built<MarathonElsewhere> {
    let code = match address {
        SocketAddr::V4(address) => format!("{:?}", (address.ip().octets(), address.port())),
        SocketAddr::V6(address) => format!("{:?}", (address.ip().segments(), address.port())),
    };
    built!(MarathonElsewhere::at(Built::new(address, code), version))
}

/// A Marathon app or group in an imported JSON file.
#[derive(Clone)]
struct AppOrGroup<'a> {
    file: &'a str,
    node: &'a Node,
    /// Absolute ID of the app or group, such as `/shop/web`. Empty for the root group.
    id: String,
    /// Dependencies of this app or group, including those inherited from enclosing groups. Each pair holds the JSON
    /// node and the absolute ID of a dependency.
    dependencies: Vec<(&'a Node, String)>,
}

impl<'a> AppOrGroup<'a> {
    /// Returns whether the JSON was exported from a running Marathon, which adds fields such as `tasksRunning`.
    fn is_from_server(&self) -> bool {
        ["version", "tasksRunning"]
            .iter()
            .any(|name| self.node.get(name).is_some())
    }

    /// Adds the apps in `node` to `apps`. `node` is a child of this group: an app, a subgroup, or a list of apps or
    /// subgroups.
    fn collect_apps(&self, node: &'a Node, is_group: bool, apps: &mut Vec<Self>) {
        if let Some(items) = node.items() {
            return items.iter().for_each(|item| self.collect_apps(item, is_group, apps));
        }
        let is_group = is_group || ["app", "apps", "groups"].iter().any(|name| node.get(name).is_some());
        let id = match node.read_field::<String>("id") {
            _ if node.get("containers").is_some() => return node.mark_unconverted("pods are not supported"),
            Some(id) => resolve_id(&self.id, &id),
            None if is_group => self.id.clone(),
            None => return node.mark_unconverted("missing `id` of the app"),
        };
        for status in node
            .children
            .iter()
            .filter(|field| MARATHON_STATUS_FIELDS.contains(&field.name.as_str()))
        {
            status.mark_with_outcome(&Outcome::Status);
        }
        let parent = resolve_id(&id, "..");
        let mut entry = Self {
            node,
            id,
            ..self.clone()
        };
        for item in node.items_of_field("dependencies") {
            entry
                .dependencies
                .extend(item.text().map(|id| (item, resolve_id(&parent, &id))));
        }
        if !is_group {
            return apps.push(entry);
        }
        for field in &node.children {
            match field.name.as_str() {
                _ if field.is_empty() => field.mark_converted(),
                "app" | "apps" | "groups" | "pods" => entry.collect_apps(field, field.name == "groups", apps),
                _ => {}
            }
        }
    }
}

fn find_apps<'a>(file: &'a SourceFile, root: &'a Node) -> Result<Vec<AppOrGroup<'a>>, ConvertError> {
    let mut apps = Vec::new();
    let group = AppOrGroup {
        file: &file.name,
        node: root,
        id: String::new(),
        dependencies: Vec::new(),
    };
    group.collect_apps(root, false, &mut apps);
    match apps.is_empty() {
        true => Err(file.error(
            root.line,
            "no apps: expected an object with `id`, `apps` or `groups`",
            "import the JSON of an app or group, or a Marathon that has apps",
        )),
        false => Ok(apps),
    }
}

/// Converts `id` to an absolute ID. A relative `id` is resolved against `group`.
fn resolve_id(group: &str, id: &str) -> String {
    let mut path = if id.starts_with('/') {
        String::new()
    } else {
        group.to_owned()
    };
    for segment in id.split('/') {
        match segment {
            "" | "." => {}
            ".." => path.truncate(path.rfind('/').unwrap_or_default()),
            name => path.extend(["/", name]),
        }
    }
    path
}

fn guess_version(entries: &[AppOrGroup<'_>]) -> Version {
    let has = |pointer: &&str| {
        entries
            .iter()
            .any(|entry| entry.node.to_json().pointer(pointer).is_some())
    };
    let is_old = ["/ports", "/uris", "/ipAddress", "/container/docker/network"]
        .iter()
        .any(has);
    match is_old && !has(&"/networks") {
        true => Version::new(1, 4, 13),
        false => Version::new(1, 11, 0),
    }
}

/// Adds `host` and all valid apps to the generated program. Returns the resulting cluster.
fn add_host_and_apps(
    entries: &[AppOrGroup<'_>],
    version: Version,
    host: Built<Hosts>,
    program: &mut Program,
) -> ClusterBuilder {
    let (mut apps, mut ids) = (Vec::new(), Vec::<&str>::new());
    for entry in entries {
        let is_from_server = entry.is_from_server();
        let app = settings::convert(&entry.id, entry.node, version, is_from_server);
        if let Some(other) = ids
            .iter()
            .find(|id| is_within(id, &entry.id) || is_within(&entry.id, id))
        {
            entry.node.mark_unconverted(format!(
                "the ID `{}` conflicts with the earlier app `{other}`",
                entry.id
            ));
        } else if let Some(problem) = app.value.problems(version).iter().next() {
            entry.node.mark_unconverted(&problem.message);
        } else {
            ids.push(&entry.id);
            apps.push((
                entry,
                ImportedApp {
                    app: app.clone(),
                    file: entry.file,
                    node: entry.node,
                    version,
                    is_from_server,
                },
            ));
        }
    }
    program.add_cluster_call("hosts", host.code);
    let mut cluster = Cluster::new(DEFAULT_CLUSTER_NAME).hosts(host.value);
    for (entry, mut imported) in apps {
        for id in convert_dependencies(entry, &ids) {
            imported.app = call!(imported.app, depends_on(id));
        }
        let app = imported.add_secrets_and_remaining_fields(program);
        program.add_cluster_call("workload", app.code);
        cluster = cluster.workload(app.value);
    }
    cluster
}

/// Returns the IDs of the imported apps that this app depends on. Marks all other dependencies as not converted.
fn convert_dependencies<'e>(entry: &'e AppOrGroup<'_>, imported: &[&str]) -> BTreeSet<&'e str> {
    let mut found = BTreeSet::new();
    for (node, id) in &entry.dependencies {
        if entry.is_from_server() && !node.pointer.starts_with(&entry.node.pointer) {
            node.mark_unconverted(server::UNMANAGED_GROUP_SETTING_REASON);
        } else if is_within(&entry.id, id) || !imported.iter().any(|other| is_within(other, id)) {
            node.mark_unconverted("the dependency is not among the other imported apps");
        } else {
            node.mark_converted();
            found.insert(id.as_str());
        }
    }
    // The generated program must not change the dependency list of a running app. If at least one dependency is a
    // relative ID or is not imported, mark the whole list as not converted. A later step then copies the list verbatim
    // with `unchecked_json`.
    let is_exact = |item: &Node| item.text().is_some_and(|id| found.contains(id.as_str()));
    if let Some(list) = entry
        .node
        .get("dependencies")
        .filter(|list| entry.is_from_server() && !list.children.iter().all(is_exact))
    {
        list.mark_unconverted("the dependencies are relative or not imported");
    }
    found
}
