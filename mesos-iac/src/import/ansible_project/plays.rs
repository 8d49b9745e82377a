//! Reads playbooks, and the roles that they use.

use super::layout::{Layout, is_role};
use super::tasks::{Lister, Listing, find_main, show, show_text};
use super::tree::{Tree, child, file_name, is_encrypted, is_listed, join, parent, split_name};
use super::yaml;
use crate::import::code::{make_unique_name, to_identifier};
use crate::import::{Data, Item, Variable};
use crate::project::RUST_KEYWORDS;
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// Keywords of a play that the import converts, or that mean nothing to a definition.
const PLAY_KEYWORDS: &str = "any_errors_fatal become collections force_handlers gather_facts handlers hosts name post_tasks \
    pre_tasks roles tags tasks vars vars_files";
/// Keywords beside the name of a role. All other keys are parameters.
const ROLE_KEYWORDS: &str = "any_errors_fatal become become_flags become_method become_user check_mode collections \
    connection delegate_facts delegate_to diff environment ignore_errors ignore_unreachable module_defaults name no_log \
    remote_user role run_once tags throttle timeout vars when";
const MAX_IMPORT_DEPTH: usize = 64;
const MAX_NAME_LENGTH: usize = 80;

/// A Rust role: a role of Ansible, or the tasks of a play.
#[derive(Default)]
pub(super) struct Role {
    /// Name of the Rust module.
    pub(super) module: String,
    /// Directory of the role, or place of the play.
    pub(super) origin: String,
    /// True if the new project has the role's directory, and can read its variables.
    pub(super) has_files: bool,
    /// Names of the variables in `defaults` and `vars`.
    pub(super) variables: BTreeSet<String>,
    /// Names of the variables in `vars`.
    pub(super) overriding: BTreeSet<String>,
    /// Dependencies and included roles.
    pub(super) needs: Vec<RoleUse>,
    /// Descriptions of the places that use the role.
    pub(super) users: Vec<String>,
    pub(super) listing: Listing,
}

impl Role {
    pub(super) fn name(&self) -> String {
        self.module.replace('_', "-")
    }

    /// Returns the name of the struct. Its ending keeps it from hiding a name of the prelude, such as `Result`.
    pub(super) fn type_name(&self) -> String {
        let words = self.module.trim_end_matches("_role").split('_');
        words
            .map(|word| word[..1].to_uppercase() + &word[1..])
            .chain(["Role".to_owned()])
            .collect()
    }
}

#[derive(Clone)]
pub(super) struct RoleUse {
    pub(super) role: usize,
    pub(super) parameters: Vec<Variable>,
}

pub(super) struct Play {
    pub(super) at: Location,
    pub(super) name: String,
    pub(super) pattern: String,
    pub(super) variables: Vec<Variable>,
    /// Entries of `vars_files`. The first existing file of an entry counts.
    pub(super) variable_files: Vec<Vec<String>>,
    pub(super) roles: Vec<RoleUse>,
}

/// The plays and roles of a project.
#[derive(Default)]
pub(super) struct Plays {
    pub(super) plays: Vec<Play>,
    pub(super) roles: Vec<Role>,
    /// Real paths of the playbooks that `import_playbook` names.
    pub(super) imported_playbooks: BTreeSet<PathBuf>,
}

impl Plays {
    /// Returns the uses and those of the roles that they need, each after its needs.
    pub(super) fn with_needs<'p>(&'p self, uses: &'p [RoleUse]) -> Vec<&'p RoleUse> {
        let (mut all, mut expanded) = (Vec::new(), BTreeSet::new());
        let mut open = uses.iter().rev().map(|one| (one, false)).collect::<Vec<_>>();
        while let Some((one, is_ready)) = open.pop() {
            if is_ready || !expanded.insert(one.role) {
                all.push(one);
            } else {
                open.push((one, true));
                open.extend(self.roles[one.role].needs.iter().rev().map(|need| (need, false)));
            }
        }
        all
    }
}

pub(super) struct PlayReader<'a> {
    tree: &'a mut Tree,
    layout: &'a Layout,
    found: Plays,
    /// The plays of each playbook, including the imported ones.
    playbooks: BTreeMap<PathBuf, BTreeSet<usize>>,
    role_indexes: BTreeMap<PathBuf, usize>,
    unread_roles: Vec<usize>,
    /// Directories of the playbooks that were read.
    directories: BTreeSet<String>,
    taken_names: BTreeSet<String>,
}

impl<'a> PlayReader<'a> {
    pub(super) fn read(tree: &'a mut Tree, layout: &'a Layout, playbooks: &[String]) -> Plays {
        let mut reader = Self {
            tree,
            layout,
            found: Plays::default(),
            playbooks: BTreeMap::new(),
            role_indexes: BTreeMap::new(),
            unread_roles: Vec::new(),
            directories: BTreeSet::new(),
            taken_names: BTreeSet::new(),
        };
        let directories = Vec::from_iter(playbooks.iter().map(|path| parent(path)).collect::<BTreeSet<_>>());
        for directory in layout.find_roles(reader.tree, &directories) {
            reader.register_role(&directory);
        }
        for path in playbooks {
            reader.read_playbook(path, 0);
        }
        while let Some(index) = reader.unread_roles.pop() {
            reader.read_role(index);
        }
        reader.found
    }

    fn read_playbook(&mut self, path: &str, depth: usize) -> BTreeSet<usize> {
        let real = self.tree.real(path).unwrap_or_default();
        if let Some(plays) = self.playbooks.get(&real) {
            return plays.clone();
        }
        self.playbooks.insert(real.clone(), BTreeSet::new());
        if self.directories.insert(parent(path).to_owned()) {
            for folder in ["files", "templates", "vars"] {
                self.tree.copy(&child(parent(path), folder));
            }
        }
        let mut plays = BTreeSet::new();
        match self.tree.read_yaml(path) {
            Some(Data::List(items)) => items.iter().for_each(|item| plays.extend(self.read_entry(item, depth))),
            Some(_) => self.tree.leave(path, "", "the file is not a list of plays"),
            None => {}
        }
        self.playbooks.insert(real, plays.clone());
        plays
    }

    /// Reads a play or an `import_playbook`, and returns the indexes of the plays.
    fn read_entry(&mut self, Item { value, at, .. }: &Item, depth: usize) -> BTreeSet<usize> {
        let is_import = |name: &str| name.ends_with("import_playbook") || name == "include";
        let (imports, keywords): (Vec<_>, Vec<_>) = yaml::entries(value).iter().partition(|key| is_import(&key.name));
        for keyword in keywords
            .iter()
            .filter(|keyword| !is_listed(PLAY_KEYWORDS, &keyword.name))
        {
            self.tree
                .report
                .leave(&keyword.at, &keyword.name, "this keyword of a play is not converted");
        }
        let variables = read_vars(value);
        let Some(import) = imports.first() else {
            return BTreeSet::from([self.read_play(value, at, variables)]);
        };
        let name = yaml::text(&import.value).unwrap_or_default();
        let path = join(parent(&at.file), name.trim_start_matches("{{ playbook_dir }}/"));
        let Some(path) = path.filter(|path| self.tree.is_file(path) && depth < MAX_IMPORT_DEPTH) else {
            self.tree
                .report
                .leave(at, name, "the imported playbook is computed or missing");
            return BTreeSet::new();
        };
        self.found.imported_playbooks.extend(self.tree.real(&path));
        let plays = self.read_playbook(&path, depth + 1);
        for play in &plays {
            self.found.plays[*play].variables.extend(variables.iter().cloned());
        }
        plays
    }

    fn read_play(&mut self, play: &Data, at: &Location, variables: Vec<Variable>) -> usize {
        let directory = parent(&at.file);
        let mut roles = yaml::list(play, "roles")
            .iter()
            .filter_map(|item| self.read_use(item, directory))
            .collect::<Vec<_>>();
        let listing = Lister::new(self.tree, directory).list_play(play);
        if !listing.lines.is_empty() {
            let role = self.add_role(&format!("{}_tasks", split_name(&at.file).0), at.to_string());
            self.add_listing(role, listing, directory);
            let parameters = Vec::new();
            roles.push(RoleUse { role, parameters });
        }
        let patterns = yaml::get(play, "hosts").map(yaml::one_or_many).unwrap_or_default();
        let variable_files = yaml::get(play, "vars_files").map(yaml::one_or_many).unwrap_or_default();
        let names = |entry| {
            yaml::one_or_many(entry)
                .into_iter()
                .filter_map(yaml::text)
                .map(str::to_owned)
                .collect()
        };
        self.found.plays.push(Play {
            at: at.clone(),
            name: yaml::get(play, "name")
                .map(|name| show("name", name))
                .unwrap_or_default(),
            pattern: patterns
                .into_iter()
                .filter_map(yaml::text)
                .collect::<Vec<_>>()
                .join(","),
            variables,
            variable_files: variable_files.into_iter().map(names).collect(),
            roles,
        });
        self.found.plays.len() - 1
    }

    /// Reads an entry of `roles` or `dependencies`. `directory` is that of the playbook, or the parent of the role.
    fn read_use(&mut self, Item { value, at, .. }: &Item, directory: &str) -> Option<RoleUse> {
        let named = ["role", "name", "src"].iter().find_map(|key| yaml::get(value, key));
        let role = self.find_role(yaml::text(named.unwrap_or(value)).unwrap_or_default(), at, directory)?;
        let (mut parameters, mut user) = (read_vars(value), vec![at.to_string()]);
        for entry in yaml::entries(value) {
            match entry.name.as_str() {
                "name" | "role" | "tags" | "vars" | "become" => {}
                "environment" | "module_defaults" => user.push(entry.name.clone()),
                name if is_listed(ROLE_KEYWORDS, name) => user.push(format!("{name}: {}", show(name, &entry.value))),
                _ => parameters.push(entry.clone()),
            }
        }
        if !parameters.is_empty() {
            let names = parameters.iter().map(|parameter| &*parameter.name).collect::<Vec<_>>();
            user.push(format!("parameters: {}", show_text(&names.join(", "))));
        }
        self.found.roles[role].users.push(user.join("; "));
        Some(RoleUse { role, parameters })
    }

    fn find_role(&mut self, name: &str, at: &Location, directory: &str) -> Option<usize> {
        let relative = name.trim_start_matches("{{ playbook_dir }}/");
        let mut directories = vec![child(directory, "roles")];
        directories.extend(self.layout.role_directories.iter().cloned());
        directories.extend(self.directories.iter().map(|directory| child(directory, "roles")));
        directories.push(directory.to_owned());
        let mut paths = directories
            .iter()
            .filter_map(|directory| join(directory, relative))
            .collect::<Vec<_>>();
        if let Some((collection, role)) = name.rsplit_once('.') {
            paths.extend(join("roles", role).filter(|_| self.layout.collection.as_deref() == Some(collection)));
            let inner = format!("ansible_collections/{}/roles/{role}", collection.replace('.', "/"));
            paths.extend(
                self.layout
                    .collection_directories
                    .iter()
                    .filter_map(|directory| join(directory, &inner)),
            );
        }
        let path = paths
            .iter()
            .find(|path| !name.is_empty() && !path.is_empty() && is_role(self.tree, path));
        if path.is_none() {
            let reason = match yaml::is_template(relative) {
                true => "the name of the role is computed; assign the role in src/main.rs",
                false => "the role is missing; install it into the project with `ansible-galaxy`, and import again",
            };
            self.tree.report.leave(at, name, reason);
        }
        Some(self.register_role(path?))
    }

    fn register_role(&mut self, directory: &str) -> usize {
        let real = self.tree.real(directory).unwrap_or_default();
        if let Some(index) = self.role_indexes.get(&real) {
            return *index;
        }
        let name = directory
            .rsplit_once("roles/")
            .map_or(file_name(directory), |(_, name)| name);
        let index = self.add_role(name, directory.to_owned());
        self.role_indexes.insert(real, index);
        self.unread_roles.push(index);
        index
    }

    fn add_role(&mut self, name: &str, origin: String) -> usize {
        let mut module = to_identifier(&name.chars().take(MAX_NAME_LENGTH).collect::<String>(), "_");
        if is_listed(RUST_KEYWORDS, &module) {
            module += "_role";
        }
        let module = make_unique_name(&module, |module| self.taken_names.contains(module));
        self.taken_names.insert(module.clone());
        self.found.roles.push(Role {
            module,
            origin,
            ..Role::default()
        });
        self.found.roles.len() - 1
    }

    fn add_listing(&mut self, index: usize, listing: Listing, directory: &str) {
        for (name, at) in &listing.roles {
            if let Some(role) = self.find_role(name, at, directory).filter(|role| *role != index) {
                self.found.roles[role].users.push(at.to_string());
                let parameters = Vec::new();
                self.found.roles[index].needs.push(RoleUse { role, parameters });
            }
        }
        self.found.roles[index].listing = listing;
    }

    fn read_role(&mut self, index: usize) {
        let directory = self.found.roles[index].origin.clone();
        for folder in ["defaults", "files", "templates", "vars"] {
            self.tree.copy(&child(&directory, folder));
        }
        let meta = find_main(self.tree, &child(&directory, "meta")).and_then(|path| self.tree.read_yaml(&path));
        for item in meta.iter().flat_map(|meta| yaml::list(meta, "dependencies")) {
            let need = self.read_use(item, parent(&directory));
            self.found.roles[index].needs.extend(need);
        }
        let listing = Lister::new(self.tree, &directory).list_role();
        self.add_listing(index, listing, parent(&directory));
        let mut is_valid = true;
        for folder in ["defaults", "vars"] {
            let main = find_main(self.tree, &child(&directory, folder));
            for path in main.map(|main| self.tree.files(&main)).unwrap_or_default() {
                let extension = split_name(&path).1;
                if self.tree.copies.contains_key(&path)
                    && (extension.is_empty() || is_listed("json yaml yml", extension))
                {
                    let variables = read_variable_file(self.tree, &path);
                    is_valid &= variables.is_some();
                    let names = variables.into_iter().flatten().map(|variable| variable.name);
                    let role = &mut self.found.roles[index];
                    for name in names {
                        role.overriding.extend((folder == "vars").then(|| name.clone()));
                        role.variables.insert(name);
                    }
                }
            }
        }
        if !is_valid {
            let reason = "a variable file of the role is invalid; correct it, and call `.role_for(…)` in src/main.rs";
            self.tree.leave(&directory, "", reason);
        }
        self.found.roles[index].has_files = is_valid && self.tree.has_copies_in(&directory);
    }
}

fn read_vars(data: &Data) -> Vec<Variable> {
    let maps = yaml::get(data, "vars").map(yaml::one_or_many).unwrap_or_default();
    maps.into_iter().flat_map(yaml::entries).cloned().collect()
}

/// Returns the variables of a copied file, or `None` if the new project cannot read it. An encrypted file has none.
pub(super) fn read_variable_file(tree: &mut Tree, path: &str) -> Option<Vec<Variable>> {
    if is_encrypted(&tree.copies.get(path)?.content) {
        return Some(Vec::new());
    }
    match tree.read_yaml(path)? {
        Data::Map(variables) => Some(variables),
        Data::Null => Some(Vec::new()),
        _ => {
            tree.leave(path, "", "the file is not a map of variables");
            None
        }
    }
}
