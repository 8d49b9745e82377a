//! Finds the inventories, playbooks and roles of an Ansible project, from `ansible.cfg` and from the usual names.

use super::tree::{Tree, child, file_name, is_listed, split_name};
use super::yaml;
use crate::import::Data;
use crate::words::Location;

/// Usual names of a file or directory with inventories, without an extension.
pub(super) const INVENTORY_NAMES: &str = "environments hosts inventories inventory";
/// Usual names of the inventory of one environment.
const ENVIRONMENT_NAMES: &str = "dev development preprod prod production qa stage staging testing uat";
/// Settings of `ansible.cfg` that change logins, variables or rendered files.
const SETTINGS_WITH_EFFECT: &str = "ansible_managed become_method become_password_file become_user \
    connection_password_file hash_behaviour jinja2_extensions private_key_file private_role_vars remote_port remote_user \
    vault_identity_list vault_password_file";
const ROLE_PARTS: &str = "defaults files handlers meta tasks templates vars";
/// Names of documentation, of tests, and of the metadata of a role or collection.
const IRRELEVANT_NAMES: &str = "COPYRIGHT LICENSE LICENSES changelogs docs galaxy meta molecule test tests";
const MAX_ROLE_DEPTH: usize = 5;

const OUTSIDE: &str = "the path is outside the project; copy its files into the project, and import again";
const PLUGIN: &str = "plugins and modules are Python; write filters and kinds in Rust";

/// The paths that `ansible.cfg` and `galaxy.yml` set.
#[derive(Default)]
pub(super) struct Layout {
    inventories: Vec<String>,
    pub(super) role_directories: Vec<String>,
    /// Directories that may contain `ansible_collections`.
    pub(super) collection_directories: Vec<String>,
    /// `NAMESPACE.NAME`, if the project is a collection.
    pub(super) collection: Option<String>,
}

impl Layout {
    pub(super) fn read(tree: &mut Tree) -> Self {
        let mut layout = Self::default();
        if tree.is_file("ansible.cfg") {
            let text = tree.read_text("ansible.cfg").unwrap_or_default();
            layout.read_settings(tree, &text);
        }
        layout.role_directories.push("roles".to_owned());
        layout.collection_directories.push("collections".to_owned());
        if let Ok(galaxy) = tree.peek_yaml("galaxy.yml") {
            let field = |name| yaml::get(&galaxy, name).and_then(Data::text);
            let names = field("namespace").zip(field("name"));
            layout.collection = names.map(|(namespace, name)| format!("{namespace}.{name}"));
        }
        layout
    }

    fn read_settings(&mut self, tree: &mut Tree, text: &str) {
        let mut others = Vec::new();
        for (line, number) in text.lines().map(str::trim).zip(1..) {
            let Some((key, value)) = line
                .split_once(['=', ':'])
                .filter(|_| !line.starts_with(['#', ';', '[']))
            else {
                continue;
            };
            let (key, value) = (key.trim(), value.split(" ;").next().unwrap_or_default().trim());
            let at = Location {
                file: "ansible.cfg".to_owned(),
                line: number,
                column: 1,
            };
            let mut paths = |separator: char| {
                let mut inside = Vec::new();
                for path in value.split(separator).map(str::trim).filter(|path| !path.is_empty()) {
                    match tree.relative(path) {
                        Some(path) => inside.push(path),
                        None => tree.report.leave(&at, &format!("{key} = {path}"), OUTSIDE),
                    }
                }
                inside
            };
            match key {
                "inventory" | "hostfile" => self.inventories = paths(','),
                "roles_path" => self.role_directories = paths(':'),
                "collections_path" | "collections_paths" => self.collection_directories = paths(':'),
                _ if key == "library" || key.ends_with("_plugins") => tree.report.leave(&at, key, PLUGIN),
                _ if is_listed(SETTINGS_WITH_EFFECT, key) => {
                    tree.report.leave(&at, key, "mesos-iac does not read this setting");
                    if key.ends_with("_file") || key == "vault_identity_list" {
                        for path in value.split([',', '@']) {
                            tree.never_copy(path.trim());
                        }
                    }
                }
                _ => others.push(key),
            }
            if key == "inventory" && self.inventories.len() > 1 {
                let reason =
                    "Ansible merges these inventories, but each becomes a cluster; move them into one directory";
                tree.report.leave(&at, &self.inventories.join(", "), reason);
            }
        }
        if !others.is_empty() {
            let others = others.join(", ");
            tree.report.add_todo(format!(
                "review the other settings of ansible.cfg, which are not read: {others}"
            ));
        }
    }

    /// Returns the paths of all inventories. The first one is the default. `selects_environment` is true if the plays
    /// choose their hosts with a variable such as `env`.
    pub(super) fn find_inventories(&self, tree: &mut Tree, selects_environment: bool) -> Vec<String> {
        let mut found = Vec::new();
        for path in &self.inventories {
            match tree.real(path).filter(|_| !path.is_empty()) {
                Some(_) => found.extend(split_inventories(tree, path, selects_environment)),
                None => tree.leave("ansible.cfg", path, "the inventory is missing"),
            }
        }
        let configured = found.len();
        for path in tree.list("") {
            let (stem, extension) = split_name(&path);
            let has_name = is_listed(INVENTORY_NAMES, stem) || is_listed(ENVIRONMENT_NAMES, stem);
            if has_name
                && (extension.is_empty() || is_listed("ini json yaml yml", extension))
                && !is_playbook(tree, &path)
            {
                for other in split_inventories(tree, &path, true) {
                    let contains = |outer: &str, inner: &str| child(inner, "").starts_with(&child(outer, ""));
                    if !found
                        .iter()
                        .any(|known| contains(known, &other) || contains(&other, known))
                    {
                        found.push(other);
                    }
                }
            }
        }
        // A forgotten choice must not select production.
        let start = usize::from(configured == 1);
        found[start..].sort_by_key(|path| path.contains("prod"));
        found
    }

    /// Returns the directories of all roles, including those that no play uses.
    pub(super) fn find_roles(&self, tree: &mut Tree, playbook_directories: &[&str]) -> Vec<String> {
        let beside_playbooks = playbook_directories.iter().map(|directory| child(directory, "roles"));
        let mut found = Vec::new();
        for directory in self.role_directories.iter().cloned().chain(beside_playbooks) {
            collect_roles(tree, &directory, 0, &mut found);
        }
        found
    }
}

fn collect_roles(tree: &mut Tree, directory: &str, depth: usize, found: &mut Vec<String>) {
    for path in tree.list(directory) {
        let name = file_name(&path);
        let is_part = is_listed(ROLE_PARTS, name) || is_listed("docs examples molecule test tests", name);
        if name.starts_with('.') || depth > 0 && is_part || depth == MAX_ROLE_DEPTH {
            continue;
        }
        if tree.real(&path).is_none() {
            tree.leave(&path, "", "the link is broken, or leads out of the project");
        } else if is_role(tree, &path) {
            found.push(path.clone());
        }
        collect_roles(tree, &path, depth + 1, found);
    }
}

pub(super) fn is_role(tree: &Tree, path: &str) -> bool {
    ROLE_PARTS.split(' ').any(|part| tree.is_directory(&child(path, part)))
}

/// Returns the inventories in a directory, or the path itself if it is one inventory. `may_split_files` allows each
/// file of a directory to be the inventory of one environment.
fn split_inventories(tree: &mut Tree, path: &str, may_split_files: bool) -> Vec<String> {
    let sources = list_sources(tree, path);
    let is_environment = |source: &String| is_listed(ENVIRONMENT_NAMES, split_name(source).0);
    let has_variables = |source: &String| tree.is_directory(&child(source, "group_vars"));
    let is_split = sources.iter().any(has_variables)
        || is_listed("environments inventories", file_name(path))
        || may_split_files && sources.iter().any(is_environment);
    if !is_split || sources.is_empty() {
        return vec![path.to_owned()];
    }
    // Such a directory often has other subdirectories, such as `credentials`, and Ansible gets only the file.
    let narrow = |source: String| {
        let mut files = list_sources(tree, &source);
        files.retain(|file| tree.is_file(file));
        match &files[..] {
            [file] if is_listed(INVENTORY_NAMES, split_name(file).0) => file.clone(),
            _ => source,
        }
    };
    sources.into_iter().map(narrow).collect()
}

fn list_sources(tree: &mut Tree, directory: &str) -> Vec<String> {
    let mut sources = tree.list(directory);
    sources.retain(|path| {
        let name = file_name(path);
        !name.starts_with('.')
            && !is_listed("group_vars host_vars", name)
            && !is_listed("bak cfg md orig retry rst txt", split_name(path).1)
    });
    sources
}

pub(super) fn is_playbook(tree: &Tree, path: &str) -> bool {
    let is_play = |play: &Data| {
        let mut keys = yaml::entries(play).iter();
        keys.any(|key| key.name == "hosts" || key.name.ends_with("import_playbook"))
    };
    matches!(tree.peek_yaml(path), Ok(Data::List(plays)) if plays.iter().any(|play| is_play(&play.value)))
}

/// Returns the playbooks at the top of the project and in `playbooks`, with `site.yml` first.
pub(super) fn find_playbooks(tree: &mut Tree) -> Vec<String> {
    let mut paths = [tree.list(""), tree.list("playbooks"), tree.list("plays")].concat();
    paths.retain(|path| is_listed("yaml yml", split_name(path).1) && is_playbook(tree, path));
    paths.sort_by_key(|path| split_name(path).0 != "site");
    paths
}

/// Reports the entries of a directory that the import has not touched.
pub(super) fn report_unseen(tree: &mut Tree, directory: &str) {
    for path in tree.list(directory) {
        let (stem, extension) = split_name(&path);
        let is_irrelevant =
            is_listed("md rst", extension) || is_listed(IRRELEVANT_NAMES, stem) || stem.starts_with('.');
        if tree.is_directory(&path) && tree.list(&path).is_empty() {
            continue;
        }
        if is_listed("library module_utils plugins", stem) || stem.ends_with("_plugins") {
            tree.leave(&path, "", PLUGIN);
        } else if !tree.has_seen(&path) && !is_irrelevant {
            let reason = "no imported play or role names this path; copy it if a template or task needs it";
            tree.leave(&path, "", reason);
        }
    }
}
