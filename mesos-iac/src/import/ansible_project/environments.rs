//! Turns each inventory into an environment: a cluster that the new program can define.

use super::patterns::{split_terms, substitute};
use super::plays::Play;
use super::steps::{Action, Step};
use super::tree::{Tree, child, file_name, is_listed, parent, split_name};
use super::yaml;
use crate::import::ansible::{self, Inventory};
use crate::import::code::{make_unique_name, to_identifier};
use crate::model::Problems;
use crate::project::ProjectFile;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Names of a file that do not tell inventories apart, so that its directory names the environment.
const INVENTORY_NAMES: &str = "environments hosts inventories inventory";
const PLACEHOLDER_PATH: &str = "placeholder-hosts.ini";
const MAX_NAME_LENGTH: usize = 64;

/// The files of one inventory.
#[derive(Clone)]
pub(super) struct Environment {
    pub(super) name: String,
    pub(super) path: String,
    /// Other directories with `group_vars` or `host_vars`.
    pub(super) variable_directories: Vec<String>,
    /// Values of `--extra-vars`.
    pub(super) extra: BTreeMap<String, String>,
}

/// Copies the inventories and their variables to the new project.
pub(super) fn copy_inventories(
    tree: &mut Tree,
    paths: &[String],
    playbook_directories: &BTreeSet<&str>,
) -> Vec<Environment> {
    let mut environments = Vec::<Environment>::new();
    for path in paths {
        tree.copy(path);
        let own = if tree.is_directory(path) { path } else { parent(path) };
        copy_variables(tree, own);
        let others = playbook_directories
            .iter()
            .filter(|other| **other != own && copy_variables(tree, other));
        let variable_directories = others.map(|other| (*other).to_owned()).collect();
        let stem = Some(split_name(path).0).filter(|stem| !is_listed(INVENTORY_NAMES, stem) || parent(path).is_empty());
        let name = stem.unwrap_or_else(|| file_name(parent(path)));
        let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '_', "-");
        let is_taken = |name: &str| {
            let mut known = environments.iter();
            known.any(|other| to_identifier(&other.name, "_") == to_identifier(name, "_"))
        };
        environments.push(Environment {
            name: make_unique_name(&name[..name.len().min(MAX_NAME_LENGTH)], is_taken),
            path: path.clone(),
            variable_directories,
            extra: BTreeMap::new(),
        });
    }
    environments
}

/// Copies `group_vars` and `host_vars`, and returns whether they have files.
fn copy_variables(tree: &mut Tree, directory: &str) -> bool {
    let paths = ["group_vars", "host_vars"].map(|name| child(directory, name));
    paths.iter().for_each(|path| tree.copy(path));
    paths.iter().any(|path| tree.has_copies_in(path))
}

impl Environment {
    /// Creates the environment for a project without a usable inventory.
    pub(super) fn placeholder(tree: &mut Tree, playbook_directories: &BTreeSet<&str>) -> Self {
        let paths = [PLACEHOLDER_PATH.to_owned()];
        let variable_directories = copy_inventories(tree, &paths, playbook_directories).into_iter();
        Self {
            name: "placeholder".to_owned(),
            path: PLACEHOLDER_PATH.to_owned(),
            extra: BTreeMap::new(),
            variable_directories: variable_directories.flat_map(|one| one.variable_directories).collect(),
        }
    }

    /// Reads the inventory from the new project, as the program will.
    pub(super) fn read(&self, project: &Path) -> Result<Inventory, Problems> {
        let inventory = ansible::read(project.join(&self.path))?;
        let mut directories = self.variable_directories.iter();
        directories.try_fold(inventory, |inventory, directory| {
            inventory.with_variables_from(project.join(directory))
        })
    }

    pub(super) fn set_extra(&mut self, extra: &BTreeMap<String, String>) {
        let fill = |(name, value): (&String, &String)| (name.clone(), value.replace("{inventory}", &self.name));
        self.extra = extra.iter().map(fill).collect();
    }

    /// Replaces the variables in the pattern of a play.
    pub(super) fn fill(&self, text: &str, play: &Play) -> Option<String> {
        substitute(text, |name| {
            let own = play.variables.iter().rfind(|variable| variable.name == name);
            let own = own.and_then(|variable| yaml::text(&variable.value));
            self.extra.get(name).map(String::as_str).or(own).map(str::to_owned)
        })
    }

    /// Returns an inventory with one host for each pattern. No name server knows the domain `invalid`.
    pub(super) fn placeholder_file(&self, plays: &[Play]) -> ProjectFile {
        let mut groups = BTreeMap::<String, BTreeSet<String>>::new();
        for pattern in plays.iter().filter_map(|play| self.fill(&play.pattern, play)) {
            let terms = split_terms(&pattern)
                .into_iter()
                .filter(|(operator, _)| *operator != "!");
            let names = terms.filter_map(|(_, name)| name.split('[').next());
            let names = names
                .filter(|name| HostName::new(name).is_ok() && !is_listed("127.0.0.1 all localhost ungrouped", name))
                .collect::<Vec<_>>();
            for name in &names {
                let host = format!("{}.invalid", to_identifier(names[0], "-"));
                groups.entry((*name).to_owned()).or_default().insert(host);
            }
        }
        let mut lines = vec!["# Replace these hosts, which do not exist.".to_owned()];
        lines.extend(groups.is_empty().then(|| "host.invalid".to_owned()));
        for (group, hosts) in groups {
            lines.push(format!("\n[{group}]"));
            lines.extend(hosts);
        }
        ProjectFile::text(&self.path, lines.join("\n") + "\n")
    }
}

/// Returns a step for each part of `group_vars` and `host_vars` that hosts would get differently than with Ansible.
pub(super) fn find_undecided(tree: &Tree, plays: &[Play], environments: &[Environment]) -> Vec<Step> {
    let is_of_variables = |path: &str| path.split('/').any(|part| is_listed("group_vars host_vars", part));
    let lacking = tree
        .report
        .items()
        .into_iter()
        .filter(|item| is_of_variables(&item.file));
    let mut reasons: BTreeSet<_> = lacking
        .map(|item| format!("the new project lacks the variables of {}", item.file))
        .collect();

    let directories: BTreeSet<_> = plays.iter().map(|play| parent(&play.at.file)).collect();
    let shared = environments
        .iter()
        .flat_map(|one| &one.variable_directories)
        .filter(|_| directories.len() > 1);
    reasons.extend(shared.map(|directory| {
        format!(
            "all plays now read {} and its `host_vars`, also those in other directories",
            child(directory, "group_vars")
        )
    }));
    reasons
        .into_iter()
        .map(|reason| Action::Undecided(reason).into())
        .collect()
}
