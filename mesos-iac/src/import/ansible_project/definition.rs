//! Decides which hosts get which roles and variable files.

use super::environments::Environment;
use super::patterns::select;
use super::plays::{Play, Plays, read_variable_file};
use super::tree::{Tree, child, join, parent, split_name};
use super::yaml;
use crate::import::Variable;
use crate::import::ansible::Inventory;
use crate::import::code::{make_unique_name, to_identifier};
use crate::project::ProjectFile;
use std::collections::{BTreeMap, BTreeSet};

/// A call of `VariableFiles` for the hosts of a play.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    Role,
    File,
    IncludedFile,
}

/// A play in one environment.
pub(super) struct Assignment {
    pub(super) play: usize,
    pub(super) pattern: String,
    pub(super) roles: Vec<usize>,
    pub(super) readings: Vec<(Reading, String)>,
    pub(super) hosts: BTreeSet<String>,
}

/// Variables that Ansible shows only to some roles of a host: those of a play, or the parameters of a role.
struct Scope<'p> {
    assignment: usize,
    variables: &'p [Variable],
    roles: BTreeSet<usize>,
    is_parameter: bool,
}

/// Returns the file of an entry of `vars_files`.
pub(super) fn find_variable_file(
    tree: &Tree,
    environment: &Environment,
    play: &Play,
    names: &[String],
    extra: &BTreeMap<String, String>,
) -> Option<String> {
    let directory = parent(&play.at.file);
    let names = names.iter().map(|name| name.trim_start_matches("{{ playbook_dir }}/"));
    let mut paths = Vec::new();
    for name in names {
        // An earlier file that is computed could exist, so a later one must not replace it.
        let Some(name) = environment.fill(name, play, extra) else {
            break;
        };
        paths.extend(
            join(&child(directory, "vars"), &name)
                .into_iter()
                .chain(join(directory, &name)),
        );
    }
    paths.into_iter().find(|path| tree.is_file(path))
}

pub(super) struct Assigner<'a> {
    pub(super) tree: &'a mut Tree,
    pub(super) plays: &'a Plays,
    pub(super) extra: &'a BTreeMap<String, String>,
    /// Files with the variables of plays and the parameters of roles.
    pub(super) files: Vec<ProjectFile>,
    /// The names of the variables in each of the `files`.
    pub(super) names_by_file: BTreeMap<String, Vec<String>>,
}

impl Assigner<'_> {
    pub(super) fn assign(&mut self, environment: &Environment, inventory: &Inventory) -> Vec<Assignment> {
        let plays = 0..self.plays.plays.len();
        let mut assignments = plays
            .filter_map(|play| self.assign_play(play, environment, inventory))
            .collect::<Vec<_>>();
        self.add_scopes(&mut assignments);
        for assignment in &mut assignments {
            // The `vars_files` of a play override its `vars`, and parameters override `include_vars`.
            let parameters = assignment
                .readings
                .extract_if(.., |(reading, _)| *reading == Reading::IncludedFile);
            let parameters = parameters.collect::<Vec<_>>();
            self.add_files(assignment, environment);
            assignment.readings.extend(parameters);
        }
        for assignment in &assignments {
            self.report_overrides(assignment, &assignments, inventory);
        }
        assignments
    }

    /// Names the variables of a play and of its roles that replace a value in another play of the same host.
    fn report_overrides(&mut self, own: &Assignment, all: &[Assignment], inventory: &Inventory) {
        let (play, roles) = (&self.plays.plays[own.play], &self.plays.roles);
        let mut overridden = BTreeSet::new();
        for other in all.iter().filter(|other| !own.hosts.is_disjoint(&other.hosts)) {
            let other_roles = other.roles.iter().filter(|role| !own.roles.contains(role));
            let other_roles: Vec<_> = other_roles.map(|role| &roles[*role]).collect();
            if other_roles.is_empty() {
                continue;
            }
            let is_shared = |name: &String| own.hosts.contains(name) && other.hosts.contains(name);
            let hosts = inventory.hosts().iter().filter(|host| is_shared(&host.name));
            let mut known: BTreeSet<&str> = hosts.flat_map(|host| inventory.variables(host).into_keys()).collect();
            known.extend(other_roles.iter().flat_map(|role| &role.variables).map(String::as_str));
            let from_other = self.overriding_names(other);
            let names = self.overriding_names(own).into_iter();
            overridden.extend(names.filter(|name| known.contains(&**name) && !from_other.contains(name)));
        }
        if !overridden.is_empty() {
            self.tree.report.add_todo(format!(
                "rename these variables of the play at {} or of its roles, which now override values in other plays: {}",
                play.at,
                Vec::from_iter(overridden).join(", ")
            ));
        }
    }

    /// Returns the names that a play and its roles set with a higher precedence than the inventory.
    fn overriding_names(&mut self, assignment: &Assignment) -> BTreeSet<String> {
        let plays = self.plays;
        let roles = assignment.roles.iter().map(|role| &plays.roles[*role]);
        let mut names: BTreeSet<String> = roles.flat_map(|role| role.overriding.clone()).collect();
        for (_, path) in assignment
            .readings
            .iter()
            .filter(|(reading, _)| *reading != Reading::Role)
        {
            match self.names_by_file.get(path) {
                Some(written) => names.extend(written.iter().cloned()),
                None => names.extend(
                    read_variable_file(self.tree, path)
                        .into_iter()
                        .flatten()
                        .map(|one| one.name),
                ),
            }
        }
        names
    }

    fn assign_play(&mut self, index: usize, environment: &Environment, inventory: &Inventory) -> Option<Assignment> {
        let play = &self.plays.plays[index];
        let report = &mut self.tree.report;
        let Some(pattern) = environment.fill(&play.pattern, play, self.extra) else {
            let reason = "the hosts of the play depend on a variable; import again with `--extra-vars NAME=VALUE`";
            report.leave(&play.at, &play.pattern, reason);
            return None;
        };
        let selection = select(inventory, &pattern);
        for name in &selection.unknown {
            let reason =
                "an inventory lacks this group or host of a play; if the play needs it, add it, and import again";
            report.leave(&play.at, &format!("{name}, in {}", environment.path), reason);
        }
        if selection.is_expanded {
            report.add_todo(format!(
                "keep the hosts of the play at {} current: src/main.rs lists those of {pattern}",
                play.at
            ));
        }
        let directory = parent(&play.at.file);
        if !directory.is_empty() {
            report.add_todo(format!(
                "add `{directory}/` to lookups of files in that directory, and to paths that start with `playbook_dir`: \
                 both now start at the top of the project"
            ));
        }
        let mut seen = BTreeSet::new();
        let roles = self.plays.with_needs(&play.roles).into_iter().map(|one| one.role);
        Some(Assignment {
            play: index,
            pattern: selection.pattern?,
            roles: roles.filter(|role| seen.insert(*role)).collect(),
            readings: Vec::new(),
            hosts: selection.hosts,
        })
    }

    fn add_files(&mut self, assignment: &mut Assignment, environment: &Environment) {
        let play = &self.plays.plays[assignment.play];
        for names in &play.variable_files {
            let path = find_variable_file(self.tree, environment, play, names, self.extra);
            match path.filter(|path| read_variable_file(self.tree, path).is_some()) {
                Some(path) => {
                    self.tree.report.add_todo(SCOPE_TODO);
                    assignment.readings.push((Reading::File, path));
                }
                None => {
                    let reason = "the entry of `vars_files` is computed, missing or invalid; call `.file_for(…)`";
                    self.tree.report.leave(&play.at, &names.join(", "), reason);
                }
            }
        }
        let roles = assignment.roles.iter().map(|role| &self.plays.roles[*role]);
        let with_files = roles.clone().filter(|role| role.has_files);
        assignment
            .readings
            .extend(with_files.map(|role| (Reading::Role, role.origin.clone())));
        for path in roles.flat_map(|role| &role.listing.variable_files) {
            let reading = (Reading::IncludedFile, path.clone());
            if !assignment.readings.contains(&reading) && read_variable_file(self.tree, path).is_some() {
                assignment.readings.push(reading);
            }
        }
    }

    /// Moves the variables of plays and the parameters of roles to files. All roles of a host see such a file, so a
    /// variable is left over if it would replace the value of another role or play.
    fn add_scopes(&mut self, assignments: &mut [Assignment]) {
        let plays = self.plays;
        let scopes = list_scopes(plays, assignments);
        let mut by_name = BTreeMap::<&str, Vec<(&Scope<'_>, String)>>::new();
        for scope in &scopes {
            for variable in scope.variables {
                by_name
                    .entry(&variable.name)
                    .or_default()
                    .push((scope, yaml::to_line(&variable.value)));
            }
        }
        for scope in &scopes {
            let own = &assignments[scope.assignment];
            let shares_hosts = |other: &Assignment| std::ptr::eq(own, other) || !own.hosts.is_disjoint(&other.hosts);
            let neighbors = assignments
                .iter()
                .filter(|other| shares_hosts(other))
                .flat_map(|other| &other.roles);
            let other_roles: BTreeSet<&usize> = neighbors.filter(|role| !scope.roles.contains(role)).collect();
            let (mut lines, mut names) = (Vec::new(), Vec::new());
            for variable in scope.variables {
                let value = yaml::to_line(&variable.value);
                let differs = by_name[&*variable.name].iter().any(|(other, other_value)| {
                    let yields = other.is_parameter && !scope.is_parameter && other.assignment == scope.assignment;
                    *other_value != value && !yields && shares_hosts(&assignments[other.assignment])
                });
                let reason = if yaml::has_encrypted_value(&variable.value) {
                    "the variable has an encrypted value; move it to `group_vars`"
                } else if variable.name.starts_with("ansible_") {
                    "a play or role cannot change a setting of Ansible; set the connection in the inventory"
                } else if differs
                    || other_roles
                        .iter()
                        .any(|role| plays.roles[**role].variables.contains(&variable.name))
                {
                    "another role or play of the host has another value for this variable; pass it to the template as `NAME = VALUE`"
                } else {
                    lines.push(yaml::entry_to_line(variable));
                    names.push(variable.name.clone());
                    continue;
                };
                self.tree.report.leave(&variable.at, &variable.name, reason);
            }
            if !lines.is_empty() {
                self.tree.report.add_todo(SCOPE_TODO);
                let reading = if scope.is_parameter {
                    Reading::IncludedFile
                } else {
                    Reading::File
                };
                let reading = (reading, self.add_file(&scope.variables[0], &lines));
                self.names_by_file.insert(reading.1.clone(), names);
                let readings = &mut assignments[scope.assignment].readings;
                if !readings.contains(&reading) {
                    readings.push(reading);
                }
            }
        }
    }

    /// Returns the path of a file with these lines. The name of the file tells the place of the `first` variable.
    fn add_file(&mut self, first: &Variable, lines: &[String]) -> String {
        let stem = first.at.file.strip_suffix("/meta/main.yml").unwrap_or(&first.at.file);
        let stem: String = split_name(stem).0.chars().take(80).collect();
        let stem = format!("playbook_vars/{}-{}-", to_identifier(&stem, "-"), first.at.line);
        let path_of = |stem: &str| format!("{}.yml", stem.trim_end_matches('-'));
        let text = lines.join("\n") + "\n";
        let is_taken = |stem: &str| {
            let path = path_of(stem);
            self.files
                .iter()
                .any(|file| file.path == path && file.content != text.as_bytes())
        };
        let path = path_of(&make_unique_name(&stem, is_taken));
        if !self.files.iter().any(|file| file.path == path) {
            self.files.push(ProjectFile::text(&path, text));
        }
        path
    }
}

const SCOPE_TODO: &str = "review the variables of plays and the parameters of roles: all roles of a host now see them";

fn list_scopes<'p>(plays: &'p Plays, assignments: &[Assignment]) -> Vec<Scope<'p>> {
    let mut scopes = Vec::new();
    for (index, assignment) in assignments.iter().enumerate() {
        let play = &plays.plays[assignment.play];
        scopes.push(Scope {
            assignment: index,
            variables: &play.variables,
            roles: assignment.roles.iter().copied().collect(),
            is_parameter: false,
        });
        for one in plays
            .with_needs(&play.roles)
            .into_iter()
            .filter(|one| !one.parameters.is_empty())
        {
            let roles = plays.with_needs(std::slice::from_ref(one)).into_iter();
            scopes.push(Scope {
                assignment: index,
                variables: &one.parameters,
                roles: roles.map(|need| need.role).collect(),
                is_parameter: true,
            });
        }
    }
    scopes.retain(|scope| !scope.variables.is_empty());
    scopes
}
