//! The command `import ansible --into`, which writes a project for a whole Ansible project.
//!
//! The import first copies the files. It then reads and checks the copies as the new program will, and writes the code.

mod code;
mod definition;
mod environments;
mod kinds;
mod layout;
mod patterns;
mod plays;
mod report;
mod tasks;
mod tree;
mod trial;
mod yaml;

use super::ansible::Inventory;
use super::new_project::{format_and_remark, read_lock_file};
use crate::cli::{CommandError, CommandOutput, exit_code};
use crate::model::Problem;
use crate::project::{NewProject, OriginArguments, ProjectError, ProjectFile};
use crate::words::Location;
use definition::{Assigner, find_variable_file};
use environments::{Environment, copy_inventories};
use layout::Layout;
use mesos_iac_core::internal::visible;
use plays::{Play, PlayReader, Plays, RoleUse};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use tree::{Tree, is_encrypted, parent, split_name};
use trial::{Definition, describe};

const NOTES_FILE: &str = "import-notes.txt";

#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("source").requires("into"))]
pub(super) struct ProjectArguments {
    /// Write a project with all roles, variables and templates to this new or empty directory
    #[arg(long, value_name = "DIR")]
    into: Option<PathBuf>,
    /// Name of the crate and the cluster [default: that of the directory]
    #[arg(long, requires = "into")]
    name: Option<String>,
    /// Inventory, relative to the Ansible project; repeatable [default: all that are found]
    #[arg(long = "inventory", value_name = "PATH", requires = "into")]
    inventories: Vec<String>,
    /// Playbook, relative to the Ansible project; repeatable [default: all that are found]
    #[arg(long = "playbook", value_name = "PATH", requires = "into")]
    playbooks: Vec<String>,
    /// Variable that overrides all files, and completes the hosts of plays; repeatable
    #[arg(long, value_name = "NAME=VALUE", requires = "into")]
    extra_vars: Vec<String>,
    #[command(flatten)]
    origin: OriginArguments,
}

impl ProjectArguments {
    pub(super) const fn is_requested(&self) -> bool {
        self.into.is_some()
    }
}

/// An Ansible project, with the files that the new project gets.
struct Source {
    tree: Tree,
    plays: Plays,
    environments: Vec<Environment>,
    /// The environment to use if no inventory is valid, or `None` if the command line names the inventories.
    placeholder: Option<Environment>,
    extra: BTreeMap<String, String>,
    /// Variables in the patterns of plays.
    pattern_variables: BTreeSet<String>,
}

pub(super) fn import_project(
    directory: &Path,
    arguments: ProjectArguments,
    wants_json: bool,
) -> Result<CommandOutput, CommandError> {
    let mut source = Source::read(directory, &arguments)?;
    let into = arguments.into.unwrap_or_default();
    let project = NewProject::prepare(&into, arguments.name, arguments.origin)?;
    let lock_file = read_lock_file();
    let mut paths = Vec::new();
    let inventories = project.write_in_steps(|write| {
        source.write(&project, lock_file.as_deref(), &mut |files| {
            paths.extend(files.iter().map(|file| file.path.clone()));
            write(files)
        })
    })?;
    let (report, roles) = (&source.tree.report, &source.plays.roles);
    let (items, tasks) = (
        report.items(),
        roles.iter().map(|role| role.listing.count).sum::<usize>(),
    );
    let mut output = CommandOutput::new(match wants_json {
        true => {
            let json = serde_json::json!({
                "name": project.name, "directory": project.directory.to_string_lossy(), "files": paths,
                "items": items, "todos": report.todos, "errors": report.errors,
            });
            format!("{json}\n")
        }
        false => format!(
            "{}import: wrote {}: {}, {}, {} to translate, {} copied, {} left over\n",
            report.to_text(),
            visible(&into.display().to_string()),
            count(inventories, "inventory", "inventories"),
            count(roles.len(), "role", "roles"),
            count(tasks, "task", "tasks"),
            count(source.tree.copies.len(), "file", "files"),
            items.len(),
        ),
    });
    if !items.is_empty() || !report.errors.is_empty() {
        output.exit_code = exit_code::INCOMPLETE;
    }
    output.remarks = format_and_remark(&project, lock_file.as_deref());
    Ok(output)
}

fn count(number: usize, one: &str, several: &str) -> String {
    format!("{number} {}", if number == 1 { one } else { several })
}

/// Parses `--extra-vars`. The errors quote no value, because it may be a password.
fn parse_extra_variables(options: &[String]) -> Result<BTreeMap<String, String>, CommandError> {
    let parse = |option: &String| match option.split_once('=') {
        Some((name, value)) if super::passwords::is_secret(name, value) => Err(CommandError::usage(
            "invalid `--extra-vars`: the value would put a password into src/main.rs",
        )
        .hint("add `.extra(NAME, Secret::from_env(…))` to the new program instead")),
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err(CommandError::usage("invalid `--extra-vars`: expected NAME=VALUE")),
    };
    options.iter().map(parse).collect()
}

impl Source {
    fn read(directory: &Path, arguments: &ProjectArguments) -> Result<Self, CommandError> {
        let error = |problem: &str| CommandError::usage(format!("cannot import {}: {problem}", directory.display()));
        let extra = parse_extra_variables(&arguments.extra_vars)?;
        let mut tree = Tree::open(directory).map_err(|reason| {
            error(&reason.to_string()).hint("with `--into`, name the directory of the Ansible project")
        })?;
        let layout = Layout::read(&mut tree);
        let resolve = |paths: &[String]| {
            let inside = |path: &String| {
                let found = tree
                    .relative(path)
                    .filter(|path| !path.is_empty() && tree.real(path).is_some());
                found.ok_or_else(|| error(&format!("missing {path:?}")).hint("name a path inside the Ansible project"))
            };
            paths.iter().map(inside).collect::<Result<Vec<_>, _>>()
        };
        let (mut playbooks, mut inventories) = (resolve(&arguments.playbooks)?, resolve(&arguments.inventories)?);
        if let Some(path) = playbooks.iter().find(|path| !layout::is_playbook(&tree, path)) {
            let problem = tree
                .peek_yaml(path)
                .err()
                .unwrap_or_else(|| "expected a list of plays".to_owned());
            return Err(error(&format!("invalid playbook {path:?}: {problem}")));
        }
        if playbooks.is_empty() {
            playbooks = layout::find_playbooks(&mut tree);
        }
        let mut plays = PlayReader::read(&mut tree, &layout, &playbooks);
        let is_imported = |path: &str| {
            tree.real(path)
                .is_some_and(|real| plays.imported_playbooks.contains(&real))
        };
        let separate = playbooks
            .iter()
            .map(String::as_str)
            .filter(|path| !is_imported(path))
            .collect::<Vec<_>>();
        if separate.len() > 1 && arguments.playbooks.is_empty() {
            tree.report.add_todo(format!(
                "remove the plays for single operations, such as a rollback, or import again with `--playbook`; \
                 the playbooks are {}",
                separate.join(", ")
            ));
        }
        let mut pattern_variables = BTreeSet::new();
        for play in &plays.plays {
            patterns::substitute(&play.pattern, |name| {
                let is_own = play.variables.iter().any(|variable| variable.name == name);
                pattern_variables.extend((!is_own).then(|| name.to_owned()));
                Some(String::new())
            });
        }
        if inventories.is_empty() {
            let selects_environment = pattern_variables.iter().any(|name| patterns::names_environment(name));
            inventories = layout.find_inventories(&mut tree, selects_environment);
        }
        if plays.roles.is_empty() && inventories.is_empty() {
            return Err(
                error("no inventory, playbook or role found").hint(match tree.is_directory("tasks") {
                    true => "to import one role, put it into the directory `roles` of an empty project",
                    false => "name the directory with ansible.cfg or `roles`, or use `--inventory` and `--playbook`",
                }),
            );
        }
        let mut directories: BTreeSet<&str> = playbooks.iter().map(|path| parent(path)).collect();
        if playbooks.is_empty() {
            directories.insert("");
            plays.plays = plays_for_roles(&plays);
        }
        let environments = copy_inventories(&mut tree, &inventories, &directories);
        let placeholder = arguments
            .inventories
            .is_empty()
            .then(|| Environment::placeholder(&mut tree, &directories));
        for environment in environments.iter().chain(&placeholder) {
            for play in &plays.plays {
                for names in &play.variable_files {
                    if let Some(path) = find_variable_file(&tree, environment, play, names, &extra) {
                        tree.copy(&path);
                    }
                }
            }
        }
        directories.insert("");
        directories.extend(inventories.iter().map(|path| parent(path)));
        directories.extend(plays.roles.iter().map(|role| &*role.origin));
        for directory in directories.into_iter().rev() {
            layout::report_unseen(&mut tree, directory);
        }
        if tree.is_too_large() {
            return Err(
                error("the project is too large: expected at most 200,000 files and 1 GiB")
                    .hint("import a copy without the large directories"),
            );
        }
        Ok(Self {
            tree,
            plays,
            environments,
            placeholder,
            extra,
            pattern_variables,
        })
    }

    /// Writes the project, and returns the number of its inventories.
    fn write(
        &mut self,
        project: &NewProject,
        lock_file: Option<&str>,
        write: &mut dyn FnMut(&[ProjectFile]) -> Result<(), ProjectError>,
    ) -> Result<usize, CommandError> {
        for file in self.tree.copies.values() {
            write(std::slice::from_ref(file))?;
        }
        let mut inventories = self.read_inventories(&project.directory)?;
        if let (Some(placeholder), true) = (self.placeholder.take(), inventories.is_empty()) {
            write(&[placeholder.placeholder_file(&self.plays.plays, &self.extra)])?;
            let todo = format!(
                "replace the hosts in {}: the project has no usable inventory",
                placeholder.path
            );
            self.tree.report.add_todo(todo);
            self.environments = vec![placeholder];
            inventories = self.read_inventories(&project.directory)?;
        }
        let (mut definitions, variable_files) = self.define(&project.name, &inventories);
        write(&variable_files)?;
        for (definition, (_, inventory)) in definitions.iter_mut().zip(&inventories) {
            let is_read_elsewhere = |warning: &Problem| is_read_by_another(warning, &inventories);
            let (roles, report) = (&self.plays.roles, &mut self.tree.report);
            definition.try_out(&project.directory, inventory.clone(), roles, is_read_elsewhere, report);
        }
        let assignments = definitions.iter().flat_map(|definition| &definition.assignments);
        let assigned: BTreeSet<usize> = assignments
            .flat_map(|assignment| assignment.roles.iter().copied())
            .collect();
        for (role, _) in self
            .plays
            .roles
            .iter()
            .zip(0..)
            .filter(|(_, index)| !assigned.contains(index))
        {
            let reason = "no play gives this role to a host; assign it in src/main.rs, or delete its file";
            self.tree
                .report
                .leave_file(&role.origin, &format!("src/roles/{}.rs", role.module), reason);
        }
        let has_encrypted_files = report_encrypted_files(&mut self.tree);
        let program = code::Program {
            name: &project.name,
            plays: &self.plays,
            definitions: &definitions,
            has_encrypted_files,
        };
        let mut files = code::role_files(&self.plays.roles, &assigned);
        files.push(program.main_file());
        for definition in definitions.iter().filter(|definition| !definition.snapshot.is_empty()) {
            files.push(project.snapshot_file("src/main.rs", program.snapshot_name(definition), &definition.snapshot));
        }
        let report = &mut self.tree.report;
        if let [default, _, ..] = &definitions[..] {
            let names = definitions
                .iter()
                .map(|one| &*one.environment.name)
                .collect::<Vec<_>>()
                .join(", ");
            let default = &default.environment.name;
            report.add_todo(format!(
                "choose a cluster with the environment variable INVENTORY: {names}; the default is {default}"
            ));
        }
        files.push(ProjectFile::text(NOTES_FILE, report.to_text()));
        files.extend(project.cargo_files(false, lock_file));
        write(&files)?;
        Ok(definitions.len())
    }

    /// Reads the copied inventories. An invalid one is left over, unless the program cannot do without it.
    fn read_inventories(&mut self, project: &Path) -> Result<Vec<(Environment, Inventory)>, CommandError> {
        let mut inventories = Vec::new();
        for environment in &self.environments {
            match environment.read(project) {
                Ok(inventory) => inventories.push((environment.clone(), inventory)),
                Err(problems) => {
                    let problem = problems
                        .iter()
                        .take(1)
                        .map(|problem| describe(problem, project))
                        .collect::<String>();
                    if self.placeholder.is_none() {
                        return Err(CommandError::usage(format!("cannot read the inventory: {problem}")));
                    }
                    self.tree
                        .report
                        .leave_file(&environment.path, &problem, "the program cannot read this inventory");
                }
            }
        }
        Ok(inventories)
    }

    fn define(&mut self, name: &str, inventories: &[(Environment, Inventory)]) -> (Vec<Definition>, Vec<ProjectFile>) {
        let mut assigner = Assigner {
            tree: &mut self.tree,
            plays: &self.plays,
            extra: &self.extra,
            files: Vec::new(),
            names_by_file: BTreeMap::new(),
        };
        let mut definitions = Vec::new();
        for (environment, inventory) in inventories {
            let mut extra = self.extra.clone();
            for variable in &self.pattern_variables {
                if environment.gives_name_to(variable) && !extra.contains_key(variable) {
                    extra.insert(variable.clone(), environment.name.clone());
                    let todo = format!("confirm that the variable `{variable}` is the name of the inventory");
                    assigner.tree.report.add_todo(todo);
                }
            }
            definitions.push(Definition {
                cluster_name: match inventories.len() {
                    1 => name.to_owned(),
                    _ => format!("{name}-{}", environment.name),
                },
                assignments: assigner.assign(environment, inventory),
                environment: environment.clone(),
                extra,
                removed: BTreeSet::new(),
                ignored: BTreeSet::new(),
                allowed: BTreeSet::new(),
                snapshot: String::new(),
            });
        }
        (definitions, assigner.files)
    }
}

/// Returns a play for each role of a project without playbooks. Its hosts are the group with the name of the role.
fn plays_for_roles(plays: &Plays) -> Vec<Play> {
    let play = |(role, index): (&plays::Role, usize)| Play {
        at: Location {
            file: role.origin.clone(),
            line: 0,
            column: 1,
        },
        name: "no playbook uses this role".to_owned(),
        pattern: role.module.clone(),
        variables: Vec::new(),
        variable_files: Vec::new(),
        roles: vec![RoleUse {
            role: index,
            parameters: Vec::new(),
        }],
    };
    plays.roles.iter().zip(0..).map(play).collect()
}

/// Returns whether a warning is about a skipped variable file whose group or host is in another inventory.
fn is_read_by_another(warning: &Problem, inventories: &[(Environment, Inventory)]) -> bool {
    let is_known = |path: &str| {
        let is_named = |name: &str| name == tree::file_name(path) || name == split_name(path).0;
        inventories.iter().any(|(_, other)| {
            other.groups().iter().any(|group| is_named(&group.name))
                || other.hosts().iter().any(|host| is_named(&host.name))
        })
    };
    warning.message.contains("the inventory has no") && warning.places.iter().all(|place| is_known(&place.at.file))
}

/// Reports the files of Ansible Vault, and returns whether some of them contain variables.
fn report_encrypted_files(tree: &mut Tree) -> bool {
    let mut has_variables = false;
    for file in tree.copies.values().filter(|file| is_encrypted(&file.content)) {
        let path = &file.path;
        let is_content = path.split('/').any(|part| part == "files" || part == "templates");
        has_variables |= !is_content;
        tree.report.add_todo(match is_content {
            true => format!("read {path} with `Secret::from_ansible_vault(…)`"),
            false => format!("set ANSIBLE_VAULT_PASSWORD_FILE: without it, the program skips {path}"),
        });
    }
    has_variables
}
