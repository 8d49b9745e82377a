//! Reads inventory directories and the variable directories `group_vars` and `host_vars`. Detects the format of each
//! file.

use super::builder::{InventoryBuilder, PRIORITY_VARIABLE};
use super::structured::{self, EXPORT_HINT};
use super::{Inventory, VaultPasswords, ini, json, vault, yaml};
use crate::import::Variable;
use crate::import::source::{Source, add_problem_within_limit, check_depth, error_at, read_error, start_of};
use crate::model::{Problem, Problems};
use crate::secret_stores::ansible_vault::is_encrypted;
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Extensions of variable files, in the order in which Ansible tries them.
const VARIABLE_FILE_EXTENSIONS: [&str; 4] = ["", ".yml", ".yaml", ".json"];
/// Extensions that Ansible skips in an inventory directory.
const SKIPPED_EXTENSIONS: [&str; 11] = [
    ".bak", ".cfg", ".md", ".orig", ".pyc", ".pyo", ".retry", ".rpm", ".rst", ".swp", ".txt",
];

pub(super) fn add_inventory_files(
    builder: &mut InventoryBuilder,
    path: &Path,
    passwords: Option<&VaultPasswords>,
) -> Result<(), Problem> {
    let mut is_inventory = |path: &Path| {
        let is_reserved = ["group_vars", "host_vars", "vars_plugins"]
            .iter()
            .any(|name| path.ends_with(name));
        !is_reserved && !SKIPPED_EXTENSIONS.contains(&extension(path).as_str())
    };
    for file in list_files_recursively(path, 0, &mut is_inventory)? {
        let mut source = Source::read(&file)?;
        if let Some(passwords) = passwords.filter(|_| is_encrypted(source.text.as_bytes())) {
            source = vault::decrypt(&source, passwords)?;
        }
        add_inventory_source(builder, &source)?;
    }
    Ok(())
}

/// Parses an inventory file into `builder`. Detects the format from the file extension, or else from the first line
/// that is not a comment.
pub(super) fn add_inventory_source(builder: &mut InventoryBuilder, source: &Source) -> Result<(), Problem> {
    let at = source.at(1);
    let unsupported = |message: &str| Err(error_at(&at, message).hint(EXPORT_HINT));
    let first = source
        .text
        .lines()
        .map(str::trim)
        .find(|line| !line.is_empty() && !line.starts_with('#'));
    let word = first
        .and_then(|line| line.split_whitespace().next())
        .unwrap_or_default();
    let is_yaml = word.starts_with(['-', '%', '{']) || word.ends_with(':') && !word.starts_with(';');
    match extension(Path::new(&at.file)).as_str() {
        _ if is_encrypted(source.text.as_bytes()) => Err(error_at(
            &at,
            "cannot read an inventory that is encrypted with Ansible Vault",
        )
        .hint("read it with `ansible::read_encrypted` in the definition")),
        _ if source
            .text
            .strip_prefix("#!")
            .is_some_and(|rest| rest.trim_start().starts_with('/')) =>
        {
            let hint = format!("call `ansible::script(PATH)` in the definition; or {EXPORT_HINT}");
            Err(error_at(&at, "cannot run an inventory script").hint(hint))
        }
        ".toml" => unsupported("unsupported inventory format TOML: expected INI, YAML or JSON"),
        ".json" => structured::add_json(builder, source),
        _ if word.starts_with('{') && json::validate(source).is_ok() => structured::add_json(builder, source),
        _ if is_yaml => structured::add_yaml(builder, source),
        // If parsing as YAML fails, try INI, because Ansible also accepts INI in a file named `*.yml`.
        ".yml" | ".yaml" if !word.starts_with(['[', ';']) => {
            structured::add_yaml(builder, source).or_else(|problem| ini::add_ini(builder, source).map_err(|_| problem))
        }
        _ => ini::add_ini(builder, source),
    }
}

/// Reads the subdirectories `group_vars` and `host_vars` of `directory`, and adds their variables to the inventory.
pub(super) fn add_variable_directories(inventory: &mut Inventory, directory: &Path) -> Result<(), Problem> {
    let mut reader = VariableReader {
        warnings: &mut inventory.warnings,
        encrypted_files: &mut inventory.encrypted_files,
        passwords: inventory.passwords.as_ref(),
        hidden_values: &mut inventory.hidden_values,
    };
    let groups = reader.read_directory(directory, "group", inventory.groups.iter().map(|group| &group.name))?;
    inventory.group_files.push(groups);
    for (host, variables) in reader.read_directory(directory, "host", inventory.hosts.iter().map(|host| &host.name))? {
        inventory.hosts[host]
            .variables
            .extend(variables.into_iter().map(Arc::new));
    }
    Ok(())
}

pub(super) struct VariableReader<'a> {
    pub(super) warnings: &'a mut Problems,
    pub(super) encrypted_files: &'a mut Vec<Location>,
    pub(super) passwords: Option<&'a VaultPasswords>,
    pub(super) hidden_values: &'a mut vault::HiddenValues,
}

impl VariableReader<'_> {
    /// Reads the file or directory `main` in the `defaults` or `vars` of a role.
    pub(super) fn read_role(&mut self, directory: &Path) -> Result<Vec<Variable>, Problem> {
        let mut paths = [".yml", ".yaml", ".json", ""]
            .into_iter()
            .map(|extension| directory.join(format!("main{extension}")));
        paths
            .find(|path| path.exists())
            .map_or(Ok(Vec::new()), |path| self.read_path(&path))
    }

    /// Reads `group_vars` or `host_vars`, depending on `kind`. Returns the variables of each group or host, keyed by
    /// the position of its name in `names`.
    fn read_directory<'n>(
        &mut self,
        parent: &Path,
        kind: &str,
        names: impl Iterator<Item = &'n String>,
    ) -> Result<BTreeMap<usize, Vec<Variable>>, Problem> {
        let directory = parent.join(format!("{kind}_vars"));
        let mut variables = BTreeMap::new();
        if directory.symlink_metadata().is_err() {
            return Ok(variables);
        }
        let mut unread = list_directory(&directory)?;
        for (index, name) in names.enumerate() {
            let mut paths = VARIABLE_FILE_EXTENSIONS
                .iter()
                .filter_map(|extension| unread.take(&directory.join(format!("{name}{extension}"))));
            if let Some(path) = paths.next() {
                variables.insert(index, self.read_path(&path)?);
                paths.for_each(|other| {
                    self.warn_about_skipped_file(&other, &format!("only {} is read", path.display()), "");
                });
            }
        }
        for path in unread {
            self.warn_about_skipped_file(
                &path,
                &format!("the inventory has no {kind} with this name"),
                "; if another inventory reads it, use `inventory.allow_files(…)`",
            );
        }
        Ok(variables)
    }

    pub(super) fn read_path(&mut self, path: &Path) -> Result<Vec<Variable>, Problem> {
        let files = list_files_recursively(path, 0, &mut |path| {
            let extension = extension(path);
            let is_read =
                extension.is_empty() || !path.is_dir() && VARIABLE_FILE_EXTENSIONS.contains(&extension.as_str());
            if !is_read {
                self.warn_about_skipped_file(
                    path,
                    "expected a file named `*.yml`, `*.yaml` or `*.json`, or a name without an extension",
                    "",
                );
            }
            is_read
        })?;
        let mut variables = Vec::new();
        for file in files {
            let source = Source::read(&file)?;
            let root = match (is_encrypted(source.text.as_bytes()), self.passwords) {
                (false, _) => yaml::parse(&source, self.warnings)?,
                (true, Some(passwords)) => {
                    let mut root = yaml::parse(&vault::decrypt(&source, passwords)?, self.warnings)?;
                    vault::record_hidden_values(&root.value, &format!("{}#", root.at.file), self.hidden_values);
                    vault::hide_values(&mut root.value);
                    root
                }
                (true, None) => {
                    self.encrypted_files.push(source.at(1));
                    continue;
                }
            };
            let root = vault::with_addresses(root, &source);
            variables.extend(structured::require_map_entries(root.value, "variable file", &root.at)?);
        }
        for variable in variables.iter().filter(|variable| variable.name == PRIORITY_VARIABLE) {
            let problem = error_at(
                &variable.at,
                format!("`{PRIORITY_VARIABLE}` has no effect in a variable file"),
            );
            add_problem_within_limit(self.warnings, problem.hint("move it to the inventory file"));
        }
        Ok(variables)
    }

    /// Warns that a variable file is skipped. Does not warn about backup and documentation files.
    fn warn_about_skipped_file(&mut self, path: &Path, reason: &str, alternative: &str) {
        if !SKIPPED_EXTENSIONS.contains(&extension(path).as_str()) {
            let problem = error_at(&start_of(path), format!("variable file is skipped: {reason}"));
            add_problem_within_limit(
                self.warnings,
                problem.hint(format!("rename or remove the file{alternative}")),
            );
        }
    }
}

/// Lists the files below `path`, sorted by name. Skips each file and subdirectory that `is_selected` rejects. If `path`
/// is not a directory, returns only `path`.
fn list_files_recursively(
    path: &Path,
    depth: usize,
    is_selected: &mut dyn FnMut(&Path) -> bool,
) -> Result<Vec<PathBuf>, Problem> {
    check_depth(depth, &start_of(path))?;
    let metadata = path.metadata().map_err(|error| read_error(path, &error))?;
    if !metadata.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in list_directory(path)? {
        if is_selected(&entry) {
            files.extend(list_files_recursively(&entry, depth + 1, is_selected)?);
        }
    }
    Ok(files)
}

/// Lists a directory, except for hidden files and editor backups that end in `~`.
fn list_directory(directory: &Path) -> Result<BTreeSet<PathBuf>, Problem> {
    let mut paths = BTreeSet::new();
    for entry in directory.read_dir().map_err(|error| read_error(directory, &error))? {
        let entry = entry.map_err(|error| read_error(directory, &error))?;
        if !matches!(entry.file_name().as_encoded_bytes(), [b'.', ..] | [.., b'~']) {
            paths.insert(entry.path());
        }
    }
    Ok(paths)
}

/// Returns the extension including its dot, or an empty string.
fn extension(path: &Path) -> String {
    path.extension()
        .map(|extension| format!(".{}", extension.display()))
        .unwrap_or_default()
}
