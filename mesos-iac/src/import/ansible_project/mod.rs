//! The command `import ansible --into`, which writes a project for a whole Ansible project.
//!
//! The import first copies the files. It then reads and checks the copies as the new program will, and writes the code.

mod code;
mod definition;
mod environments;
mod ignored;
mod keywords;
mod kinds;
mod layout;
mod patterns;
mod plays;
mod report;
mod search;
mod steps;
mod task_steps;
mod tasks;
mod template_calls;
mod tree;
mod trial;
mod yaml;

use super::ansible::Inventory;
use super::new_project::{format_and_remark, read_lock_file};
use crate::cli::{CommandError, CommandOutput, exit_code};
use crate::model::Problem;
use crate::project::{NewProject, OriginArguments, ProjectError, ProjectFile};
use crate::words::Location;
use environments::{Environment, copy_inventories};
use layout::Layout;
use mesos_iac_core::internal::visible;
use plays::{Play, PlayReader, Plays};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use steps::Action;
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
    /// Inventory, relative to the Ansible project; repeatable [default: that of ansible.cfg, or the only one]
    #[arg(long = "inventory", value_name = "PATH", requires = "into")]
    inventories: Vec<String>,
    /// Playbook, relative to the Ansible project; repeatable [default: site.yml, or the only one]
    #[arg(long = "playbook", value_name = "PATH", requires = "into")]
    playbooks: Vec<String>,
    /// Variable that overrides all files, also in `hosts:`; `{inventory}` is the name of the inventory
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
    /// The files and directories that Git ignores.
    ignored: Vec<String>,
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
                "items": items, "todos": report.todos, "errors": &report.errors | &report.decisions,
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
    if !items.is_empty() || !report.errors.is_empty() || !report.decisions.is_empty() {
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
        let only = |candidates: Vec<String>, option: &str| match candidates.len() {
            0 | 1 => Ok(candidates),
            _ => Err(
                error(&format!("ambiguous {option}: {}", visible(&candidates.join(", "))))
                    .hint(format!("name each one to import with `--{option} PATH`")),
            ),
        };
        if playbooks.is_empty() {
            playbooks = only(layout::find_playbooks(&mut tree), "playbook")?;
        }
        if inventories.is_empty() {
            let found = layout
                .find_inventories(&mut tree)
                .map_err(|problem| error(&problem).hint("use `--inventory PATH`"));
            inventories = only(found?, "inventory")?;
        }

        let mut plays = PlayReader::read(&mut tree, &layout, &playbooks);
        if plays.roles.is_empty() && inventories.is_empty() {
            return Err(
                error("no inventory, playbook or role found").hint(match tree.is_directory("tasks") {
                    true => "to import one role, put it into the directory `roles` of an empty project",
                    false => "name the directory with ansible.cfg or `roles`, or use `--inventory` and `--playbook`",
                }),
            );
        }
        let files = plays.plays.iter().map(|play| play.at.file.clone()).collect::<Vec<_>>();
        let mut directories: BTreeSet<&str> = files.iter().map(|path| parent(path)).collect();
        directories.extend(playbooks.is_empty().then_some(""));
        let mut environments = copy_inventories(&mut tree, &inventories, &directories);
        let mut placeholder = arguments
            .inventories
            .is_empty()
            .then(|| Environment::placeholder(&mut tree, &directories));
        environments
            .iter_mut()
            .chain(&mut placeholder)
            .for_each(|one| one.set_extra(&extra));

        plays
            .undecided
            .extend(environments::find_undecided(&tree, &plays.plays, &environments));
        if playbooks.is_empty() {
            plays.plays = plays_for_roles(&plays);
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
            ignored: ignored::find_ignored(directory)?,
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
            write(&[placeholder.placeholder_file(&self.plays.plays)])?;
            let todo = format!(
                "replace the hosts in {}: the project has no usable inventory",
                placeholder.path
            );
            self.tree.report.add_todo(todo);
            self.environments = vec![placeholder];
            inventories = self.read_inventories(&project.directory)?;
        }
        let mut definitions = self.define(&project.name, &inventories);
        write(
            &self
                .plays
                .files
                .iter()
                .map(|(path, file)| ProjectFile::text(path, file.text.clone()))
                .collect::<Vec<_>>(),
        )?;
        for (definition, (_, inventory)) in definitions.iter_mut().zip(&inventories) {
            let is_read_elsewhere = |warning: &Problem| is_read_by_another(warning, &inventories);
            let (plays, report) = (&self.plays, &mut self.tree.report);
            definition.try_out(&project.directory, inventory.clone(), plays, is_read_elsewhere, report);
        }
        let assignments = definitions.iter().flat_map(|definition| &definition.assignments);
        let mut used = BTreeSet::new();
        for step in assignments.flat_map(|assignment| &self.plays.plays[assignment.play].steps) {
            step.visit(&self.plays.entries, &mut |action| {
                if let Action::Role(entry) = action {
                    used.insert(*entry);
                }
            });
        }
        let assigned: BTreeSet<usize> = used.iter().map(|entry| self.plays.entries[*entry].role).collect();
        for (role, _) in self
            .plays
            .roles
            .iter()
            .zip(0..)
            .filter(|(_, index)| !assigned.contains(index))
        {
            let reason = "no play gives this role to a host; add its step to src/main.rs, or delete its file";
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
        let mut files = code::role_files(&self.plays, &used);
        files.push(program.main_file());
        for definition in definitions.iter().filter(|definition| !definition.snapshot.is_empty()) {
            files.push(project.snapshot_file("src/main.rs", program.snapshot_name(definition), &definition.snapshot));
        }
        let ignored = ignored::ignore_copies(&self.ignored, &mut self.tree, &self.plays);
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
        match files.iter_mut().find(|file| file.path == ".gitignore") {
            Some(file) => file.content.extend(ignored.bytes()),
            None => files.extend((!ignored.is_empty()).then(|| ProjectFile::text(".gitignore", ignored))),
        }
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

    fn define(&mut self, name: &str, inventories: &[(Environment, Inventory)]) -> Vec<Definition> {
        let mut definitions = Vec::new();
        for (environment, inventory) in inventories {
            let (assignments, undecided) =
                definition::assign(&self.plays, environment, inventory, &mut self.tree.report);
            definitions.push(Definition {
                cluster_name: match inventories.len() {
                    1 => name.to_owned(),
                    _ => format!("{name}-{}", environment.name),
                },
                assignments,
                environment: environment.clone(),
                undecided,
                unused: BTreeSet::new(),
                removed: BTreeSet::new(),
                ignored: BTreeSet::new(),
                allowed: BTreeSet::new(),
                snapshot: String::new(),
            });
        }
        definitions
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
        steps: vec![Action::Role(index).into()],
    };
    let entries = plays
        .entries
        .iter()
        .zip(0..)
        .filter(|(entry, _)| entry.function == "step");
    entries
        .map(|(entry, index)| play((&plays.roles[entry.role], index)))
        .collect()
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
            true => format!("read {path} with `Secret::from_ansible_vault(…).exact()`"),
            false => format!("set ANSIBLE_VAULT_PASSWORD_FILE: without it, the program skips {path}, and no role can read its variables"),
        });
    }
    has_variables
}
