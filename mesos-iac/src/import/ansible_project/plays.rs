//! Reads playbooks, and the roles that they use.

use super::keywords::{WrittenFile, find_unsupported, read_conditions, read_vars};
use super::layout::{Layout, is_role};
use super::search::{Search, split_anchor};
use super::steps::{Action, Entry, Step, StepOption};
use super::task_steps::TaskReader;
use super::tasks::{Lister, Listing, find_main, show, show_text};
use super::template_calls::Readers;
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
    pre_tasks roles tags tasks vars vars_files when";
/// Keywords beside the name of a role. All other keys are parameters.
const ROLE_KEYWORDS: &str = "any_errors_fatal become become_flags become_method become_user check_mode collections \
    connection delegate_facts delegate_to diff environment ignore_errors ignore_unreachable module_defaults name no_log \
    remote_user role run_once tags throttle timeout vars when";
const MAX_IMPORT_DEPTH: usize = 64;
const MAX_PLAYS: usize = 5000;
/// Limit on the steps of a role, with each use of another role counted.
const MAX_STEPS: usize = 10_000;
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

pub(super) struct Play {
    pub(super) at: Location,
    pub(super) name: String,
    pub(super) pattern: String,
    pub(super) variables: Vec<Variable>,
    pub(super) steps: Vec<Step>,
}

/// The plays and roles of a project.
#[derive(Default)]
pub(super) struct Plays {
    pub(super) plays: Vec<Play>,
    pub(super) roles: Vec<Role>,
    pub(super) entries: Vec<Entry>,
    /// The files of `playbook_vars`, by their paths.
    pub(super) files: BTreeMap<String, WrittenFile>,
    /// The decisions that concern the whole project.
    pub(super) undecided: Vec<Step>,
}

/// The keywords that `import_playbook` passes to its plays.
#[derive(Clone, Default)]
struct Inherited {
    variables: Vec<Variable>,
    conditions: Vec<StepOption>,
    open_playbooks: Vec<String>,
}

pub(super) struct PlayReader<'a> {
    pub(super) tree: &'a mut Tree,
    layout: &'a Layout,
    pub(super) found: Plays,
    /// The reason for each `template` task that no call can replace.
    pub(super) incomplete_calls: BTreeMap<Location, String>,
    /// The names of the variables in each copied file that a step reads.
    pub(super) names_in_files: BTreeMap<String, Vec<String>>,
    /// Filled when a task first sets a variable after a template.
    pub(super) readers: Option<Readers>,
    role_indexes: BTreeMap<PathBuf, usize>,
    /// The entry for each role and file of tasks. It is `None` while it is being read.
    entry_indexes: BTreeMap<(usize, String), Option<usize>>,
    /// The roles with `allow_duplicates`.
    repeatable_roles: BTreeSet<usize>,
    /// Directories of the playbooks that were read.
    directories: BTreeSet<String>,
    taken_names: BTreeSet<String>,
}

impl<'a> PlayReader<'a> {
    pub(super) fn read(tree: &'a mut Tree, layout: &'a Layout, playbooks: &[String]) -> Plays {
        let mut reader = Self {
            tree,
            layout,
            found: Plays {
                undecided: layout.undecided.clone(),
                ..Plays::default()
            },
            incomplete_calls: BTreeMap::new(),
            names_in_files: BTreeMap::new(),
            readers: None,
            role_indexes: BTreeMap::new(),
            entry_indexes: BTreeMap::new(),
            repeatable_roles: BTreeSet::new(),
            directories: BTreeSet::new(),
            taken_names: BTreeSet::new(),
        };
        let directories = Vec::from_iter(playbooks.iter().map(|path| parent(path)).collect::<BTreeSet<_>>());
        for directory in layout.find_roles(reader.tree, &directories) {
            reader.register_role(&directory);
        }
        for path in playbooks {
            reader.read_playbook(path, Inherited::default());
        }

        // A role that no play uses needs no decision.
        let decisions = reader.found.undecided.len();
        for role in reader.role_indexes.values().copied().collect::<Vec<_>>() {
            reader.read_entry_of_role(role, "main");
        }
        reader
            .found
            .undecided
            .truncate(if playbooks.is_empty() { usize::MAX } else { decisions });

        for index in reader.role_indexes.values() {
            let role = &mut reader.found.roles[*index];
            role.listing = Lister::new(reader.tree, &role.origin, &reader.incomplete_calls).list_role();
        }
        reader.found
    }

    fn read_playbook(&mut self, path: &str, mut inherited: Inherited) {
        if self.directories.insert(parent(path).to_owned()) {
            for folder in ["files", "group_vars", "templates", "vars"] {
                self.tree.copy(&child(parent(path), folder));
            }
        }

        inherited.open_playbooks.push(path.to_owned());
        match self.tree.read_yaml(path) {
            Some(Data::List(items)) => items.iter().for_each(|item| self.read_entry(item, inherited.clone())),
            _ => self
                .found
                .undecided
                .push(Action::Undecided(format!("{path} is no list of plays")).into()),
        }
    }

    /// Reads a play or an `import_playbook`.
    fn read_entry(&mut self, Item { value, at, .. }: &Item, mut inherited: Inherited) {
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

        inherited.variables.splice(..0, read_vars(value));
        inherited.conditions.extend(read_conditions(value));
        let Some(import) = imports.first() else {
            return self.read_play(value, at, inherited);
        };

        let name = yaml::text(&import.value).unwrap_or_default();
        let has_room = inherited.open_playbooks.len() < MAX_IMPORT_DEPTH && self.found.plays.len() < MAX_PLAYS;
        let path = join(parent(&at.file), split_anchor(name).1);
        match path.filter(|path| self.tree.is_file(path) && has_room && !inherited.open_playbooks.contains(path)) {
            Some(path) => self.read_playbook(&path, inherited),
            None => {
                let reason = format!(
                    "the playbook {} is computed or missing, or imports itself",
                    show_text(name)
                );
                self.found.undecided.push(Step::undecided(at, &reason));
            }
        }
    }

    fn read_play(&mut self, play: &Data, at: &Location, inherited: Inherited) {
        let directory = parent(&at.file);
        directory.clone_into(&mut self.tree.playbook_directory);

        let mut steps = Vec::from_iter(
            self.write_variables(&inherited.variables)
                .map(|path| Action::VarsFile(path).into()),
        );
        let prompted = yaml::list(play, "vars_prompt")
            .iter()
            .flat_map(|item| yaml::texts(&item.value, "name"));
        steps.extend(prompted.map(|name| Action::Unknown([name.to_owned()].into()).into()));
        for entry in yaml::get(play, "vars_files").into_iter().flat_map(yaml::one_or_many) {
            let names = yaml::one_or_many(entry)
                .into_iter()
                .filter_map(yaml::text)
                .map(str::to_owned)
                .collect::<Vec<_>>();
            steps.push(self.choose_variables(
                Search {
                    directory,
                    at,
                    folder: "vars",
                },
                &names,
                false,
                Action::VarsFile,
            ));
        }

        let mut roles = Vec::from_iter(self.read_tasks_of_play(play, at, &["pre_tasks"]));
        roles.extend(
            yaml::list(play, "roles")
                .iter()
                .map(|item| self.read_use(item, directory)),
        );
        roles.extend(self.read_tasks_of_play(play, at, &["tasks", "post_tasks", "handlers"]));
        self.drop_needless_once(&mut roles);
        steps.extend(roles.into_iter().map(|step| step.with(inherited.conditions.clone())));

        self.found.plays.push(Play {
            at: at.clone(),
            name: yaml::get(play, "name")
                .map(|name| show("name", name))
                .unwrap_or_default(),
            pattern: yaml::texts(play, "hosts").join(","),
            variables: inherited.variables,
            steps,
        });
    }

    /// Removes `.once()` from the roles that have no other use in their play.
    fn drop_needless_once(&self, steps: &mut [Step]) {
        let mut counts = BTreeMap::<usize, usize>::new();
        for step in &*steps {
            step.visit(&self.found.entries, &mut |action| {
                if let Action::Role(entry) = action {
                    *counts.entry(*entry).or_default() += 1;
                }
            });
        }

        for step in steps
            .iter_mut()
            .filter(|step| matches!(step.action, Action::Role(entry) if counts[&entry] == 1))
        {
            step.options.retain(|option| !matches!(option, StepOption::Once));
        }
    }

    /// Returns the use of a new role that has some sections of a play.
    fn read_tasks_of_play(&mut self, play: &Data, at: &Location, sections: &[&str]) -> Option<Step> {
        sections.iter().find(|section| !yaml::list(play, section).is_empty())?;
        let role = self.add_role(&format!("{}_{}", split_name(&at.file).0, sections[0]), at.to_string());

        let running = sections.iter().filter(|section| **section != "handlers");
        let tasks = running
            .flat_map(|section| yaml::list(play, section))
            .cloned()
            .collect::<Vec<_>>();
        let mut steps = TaskReader::read(self, parent(&at.file), &at.file, &tasks);
        if sections.contains(&"handlers") {
            steps.extend(self.read_handlers(parent(&at.file), &at.file, yaml::list(play, "handlers")));
        }
        self.found.roles[role].listing =
            Lister::new(self.tree, parent(&at.file), &self.incomplete_calls).list_play(play, sections);

        self.found.entries.push(Entry {
            role,
            function: "step".to_owned(),
            dependencies: Vec::new(),
            steps,
        });
        Some(Action::Role(self.found.entries.len() - 1).into())
    }

    /// Returns a step for the roles and variables of handlers. Only a run of Ansible shows whether they apply.
    fn read_handlers(&mut self, directory: &str, file: &str, handlers: &[Item]) -> Option<Step> {
        let mut steps = TaskReader::read(self, directory, file, handlers);
        steps.retain(|step| !matches!(step.action, Action::Unknown(_)));

        let reason = format!("{file}: a handler runs only after a change");
        Some(Step::group(steps)?.with([StepOption::Unsupported(reason)]))
    }

    /// Reads an entry of `roles` or `dependencies`. `directory` is that of the playbook, or the parent of the role.
    fn read_use(&mut self, Item { value, at, .. }: &Item, directory: &str) -> Step {
        let named = ["role", "name", "src"].iter().find_map(|key| yaml::get(value, key));
        let mut step = self.use_role(
            yaml::text(named.unwrap_or(value)).unwrap_or_default(),
            "",
            at,
            directory,
        );
        let (keywords, parameters): (Vec<_>, Vec<_>) = yaml::entries(value)
            .iter()
            .cloned()
            .partition(|key| is_listed(ROLE_KEYWORDS, &key.name));

        if let Action::Role(entry) = step.action {
            let role = self.found.entries[entry].role;
            let others = keywords
                .iter()
                .filter(|key| !is_listed("become name role tags vars when", &key.name));
            let notes = others.map(|key| match key.name.as_str() {
                name @ ("environment" | "module_defaults") => format!("; {name}"),
                name => format!("; {name}: {}", show(name, &key.value)),
            });
            if let Some(user) = self.found.roles[role].users.last_mut() {
                user.extend(notes);
            }

            let is_plain = parameters.is_empty() && keywords.iter().all(|key| !is_listed("tags vars when", &key.name));
            step.options
                .extend((is_plain && !self.repeatable_roles.contains(&role)).then_some(StepOption::Once));
            step.options
                .extend(find_unsupported(&Data::Map(keywords), "delegate_to run_once"));
        }

        let step = self.with_variables(step, &read_vars(value), StepOption::Vars);
        self.with_variables(step, &parameters, StepOption::Parameters)
            .with(read_conditions(value))
    }

    /// Returns the use of a role. `tasks` is the value of `tasks_from`, or empty.
    pub(super) fn use_role(&mut self, name: &str, tasks: &str, at: &Location, directory: &str) -> Step {
        let undecided = |problem| Step::undecided(at, &format!("the role {} {problem}", show_text(name)));
        let Some(role) = self.find_role(name, directory) else {
            return undecided(match yaml::is_template(split_anchor(name).1) {
                true => "has a computed name; choose it with `Step::first_found(…)`",
                false => "is missing; install it into the project with `ansible-galaxy`, and import again",
            });
        };

        let tasks = if tasks.is_empty() {
            "main"
        } else {
            tasks.trim_end_matches(".yml").trim_end_matches(".yaml")
        };
        let entry = self.read_entry_of_role(role, tasks);
        self.found.roles[role].users.push(at.to_string());
        entry.map_or_else(
            || undecided("includes itself, or too many other roles"),
            |entry| Action::Role(entry).into(),
        )
    }

    /// Returns the variables that a step sets for later ones.
    pub(super) fn names_set_by(&self, step: &Step) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        step.visit(&self.found.entries, &mut |action| match action {
            Action::IncludeVars(path) => names.extend(self.names_in_files[path].iter().cloned()),
            Action::SetFact(path) => names.extend(self.found.files[path].names.iter().cloned()),
            _ => {}
        });
        names
    }

    fn find_role(&mut self, name: &str, directory: &str) -> Option<usize> {
        let relative = split_anchor(name).1;
        let mut directories = vec![child(&self.tree.playbook_directory, "roles")];
        directories.extend(self.layout.role_directories.iter().cloned());
        directories.extend(self.directories.iter().map(|directory| child(directory, "roles")));
        directories.extend([directory.to_owned(), self.tree.playbook_directory.clone()]);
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

    /// Returns the index of the entry for a role and the name of one of its files of tasks.
    fn read_entry_of_role(&mut self, role: usize, tasks: &str) -> Option<usize> {
        let (key, directory) = ((role, tasks.to_owned()), self.found.roles[role].origin.clone());
        let depth = self.entry_indexes.values().filter(|index| index.is_none()).count();
        if self.entry_indexes.contains_key(&key) || depth > MAX_IMPORT_DEPTH {
            return *self.entry_indexes.get(&key)?;
        }
        self.entry_indexes.insert(key.clone(), None);

        let mut invalid = self.copy_role(role);
        let meta = find_main(self.tree, &child(&directory, "meta")).map(|path| (self.tree.read_yaml(&path), path));
        let meta = meta
            .and_then(|(data, path)| data.ok_or_else(|| invalid.push(path)).ok())
            .unwrap_or(Data::Null);
        let repeats = yaml::get(&meta, "allow_duplicates").is_some_and(|value| value.to_json() == true);
        self.repeatable_roles.extend(repeats.then_some(role));
        let dependencies = yaml::list(&meta, "dependencies")
            .iter()
            .map(|item| self.read_use(item, parent(&directory)))
            .collect();

        let paths = [".yml", ".yaml", ".json", ""].map(|ending| format!("{directory}/tasks/{tasks}{ending}"));
        let path = paths.iter().find(|path| self.tree.is_file(path));
        let mut steps = Vec::new();
        match path.map(|path| (path, self.tree.read_yaml(path))) {
            Some((path, Some(Data::List(items)))) => steps = TaskReader::read(self, &directory, path, &items),
            Some((_, Some(Data::Null))) => {}
            None if tasks == "main" => {}
            _ => invalid.push(path.unwrap_or(&paths[0]).clone()),
        }
        if let Some(path) = find_main(self.tree, &child(&directory, "handlers"))
            && let Ok(Data::List(handlers)) = self.tree.peek_yaml(&path)
        {
            steps.extend(self.read_handlers(&directory, &path, &handlers));
        }
        steps.extend(
            invalid
                .iter()
                .map(|path| Action::Undecided(format!("{path} is computed, missing, invalid or not copied")).into()),
        );

        let name = if tasks == "main" {
            "step".to_owned()
        } else {
            to_identifier(&format!("step from {tasks}"), "_")
        };
        let function = make_unique_name(&name, |name| {
            self.found
                .entries
                .iter()
                .any(|one| one.role == role && one.function == name)
        });
        self.found.entries.push(Entry {
            role,
            function,
            dependencies,
            steps,
        });

        let (index, mut count) = (self.found.entries.len() - 1, 0);
        Step::from(Action::Role(index)).visit(&self.found.entries, &mut |_| count += 1);
        let index = (count <= MAX_STEPS).then_some(index);
        self.entry_indexes.insert(key, index);
        index
    }

    /// Copies the files of a role. Returns those with variables that the new project cannot read.
    fn copy_role(&mut self, index: usize) -> Vec<String> {
        let role = &mut self.found.roles[index];
        for folder in ["defaults", "files", "templates", "vars"] {
            self.tree.copy(&child(&role.origin, folder));
        }

        let mut paths = Vec::new();
        for folder in ["defaults", "vars"] {
            let main = find_main(self.tree, &child(&role.origin, folder));
            paths.extend(main.into_iter().flat_map(|main| self.tree.files(&main)));
        }
        paths.retain(|path| {
            matches!(split_name(path).1, "" | "json" | "yaml" | "yml") && !file_name(path).starts_with('.')
        });
        paths.retain(|path| read_variable_file(self.tree, path).is_none());

        role.has_files = paths.is_empty() && self.tree.has_copies_in(&role.origin);
        paths
    }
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
