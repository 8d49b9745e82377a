//! Finds the inventories, playbooks and roles of an Ansible project, from `ansible.cfg` and from the content of files.

use super::steps::Step;
use super::tree::{Tree, child, file_name, is_listed, parent, split_name};
use super::yaml;
use crate::import::Data;
use crate::words::Location;

/// Settings of `ansible.cfg` that change logins or rendered files.
const SETTINGS_WITH_EFFECT: &str = "become_method become_password_file become_user \
    connection_password_file jinja2_extensions private_key_file remote_port remote_user \
    vault_identity_list vault_password_file";
const ROLE_PARTS: &str = "defaults files handlers meta tasks templates vars";
/// Names of documentation, of tests, and of the metadata of a role or collection.
const IRRELEVANT_NAMES: &str = "COPYRIGHT LICENSE LICENSES changelogs docs galaxy meta molecule test tests";
/// Number of directories below the top in which inventories and playbooks are searched.
const MAX_SEARCH_DEPTH: usize = 3;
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
    /// The settings that change the values of variables.
    pub(super) undecided: Vec<Step>,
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
                "hash_behaviour" | "private_role_vars" if is_listed("0 false no replace", &value.to_lowercase()) => {}
                "ansible_managed" | "hash_behaviour" | "private_role_vars" => {
                    let remedy = match key {
                        "ansible_managed" => "set it as a variable",
                        "hash_behaviour" => "join the maps with the filter `combine`",
                        _ => "add `.private()` to the roles of the plays",
                    };
                    self.undecided
                        .push(Step::undecided(&at, &format!("`{key}` is not converted; {remedy}")));
                }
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
        }
        if !others.is_empty() {
            let others = others.join(", ");
            tree.report.add_todo(format!(
                "review the other settings of ansible.cfg, which are not read: {others}"
            ));
        }
    }

    /// Returns the inventories that `ansible.cfg` names, or else all files that can be one.
    pub(super) fn find_inventories(&self, tree: &mut Tree) -> Result<Vec<String>, String> {
        match &self.inventories[..] {
            [] => {}
            [path] if !path.is_empty() && tree.real(path).is_some() => return Ok(vec![path.clone()]),
            [path] => return Err(format!("ansible.cfg names the missing inventory {path:?}")),
            paths => {
                return Err(format!(
                    "ansible.cfg merges the inventories {paths:?}; move them into one directory"
                ));
            }
        }

        let files = list_candidates(tree, "", 0);
        let parsed = files
            .into_iter()
            .filter_map(|path| Some((judge_inventory(tree, &path)?, path)));
        let (certain, possible): (Vec<_>, Vec<_>) = parsed.partition(|(is_certain, _)| *is_certain);
        // Any list of words is a valid inventory, so such a file needs a further sign.
        let is_beside = |path: &str| {
            certain
                .iter()
                .any(|(_, other)| !parent(path).is_empty() && parent(other) == parent(path))
        };
        let possible = possible.iter().filter(|(_, path)| is_beside(path));
        Ok(certain.iter().chain(possible).map(|(_, path)| path.clone()).collect())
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

/// Returns the files outside of roles, variables and tests.
fn list_candidates(tree: &mut Tree, directory: &str, depth: usize) -> Vec<String> {
    let mut files = Vec::new();
    for path in tree
        .list(directory)
        .into_iter()
        .filter(|path| !file_name(path).starts_with('.'))
    {
        let name = file_name(&path);
        let is_skipped = is_listed(ROLE_PARTS, name)
            || is_listed(
                "ansible_collections docs group_vars host_vars molecule roles tests",
                name,
            );
        if tree.is_file(&path) {
            files.push(path);
        } else if !is_skipped && depth < MAX_SEARCH_DEPTH {
            files.extend(list_candidates(tree, &path, depth + 1));
        }
    }
    files
}

/// Returns `None` if a file is no inventory. Otherwise returns whether it can be nothing else.
fn judge_inventory(tree: &Tree, path: &str) -> Option<bool> {
    let (stem, extension) = split_name(path);
    if is_listed("json yaml yml", extension) {
        let root = tree.peek_yaml(path).ok()?;
        let is_group = |data| {
            yaml::get(data, "hosts")
                .or_else(|| yaml::get(data, "children"))
                .is_some()
        };
        let has_groups = yaml::entries(&root).iter().any(|entry| is_group(&entry.value));
        return (has_groups || yaml::get(&root, "plugin").is_some()).then_some(true);
    }
    if is_listed("bak cfg example j2 md orig retry rst sample toml txt", extension) {
        return None;
    }

    let text = crate::import::decode_text(&tree.load(path).ok()?.0).ok()?;
    let is_certain = text
        .lines()
        .any(|line| line.starts_with('[') || line.contains(" ansible_"));
    match stem {
        // This is the default of Ansible.
        "hosts" => Some(true),
        _ => crate::import::ansible::ini(path, &text).ok().map(|_| is_certain),
    }
}

pub(super) fn is_playbook(tree: &Tree, path: &str) -> bool {
    let is_play = |play: &Data| {
        let mut keys = yaml::entries(play).iter();
        keys.any(|key| key.name == "hosts" || key.name.ends_with("import_playbook"))
    };
    matches!(tree.peek_yaml(path), Ok(Data::List(plays)) if plays.iter().any(|play| is_play(&play.value)))
}

/// Returns the playbooks with the name `site`, or else all playbooks.
pub(super) fn find_playbooks(tree: &mut Tree) -> Vec<String> {
    let mut paths = list_candidates(tree, "", 0);
    paths.retain(|path| is_listed("yaml yml", split_name(path).1) && is_playbook(tree, path));

    let is_main = |path: &String| split_name(path).0 == "site";
    if paths.iter().any(is_main) {
        paths.retain(is_main);
    }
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
        } else if !tree.has_seen(&path) && is_playbook(tree, &path) {
            tree.leave(
                &path,
                "",
                "this playbook is not imported; if its state must last, import again with `--playbook`",
            );
        } else if !tree.has_seen(&path) && !is_irrelevant {
            let reason = "no imported play or role names this path; copy it if a template or task needs it, or name it with `--inventory`";
            tree.leave(&path, "", reason);
        }
    }
}
