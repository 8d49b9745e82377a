//! Reads the repositories from `.repo` files, imports their keys and downloads their metadata.

use super::change::Change;
use super::runner::retry_while_locked;
use super::{Result, Rpm, failure, output};
use crate::model::{PackageFailure, PackageSource, SystemError};
use crate::system::local::convert::{join, path};
use crate::words::AbsPath;
use std::collections::BTreeMap;

/// A package repository, as configured in one section of a `.repo` file.
#[derive(Debug)]
pub(super) struct Repository {
    pub(super) id: String,
    pub(super) file: AbsPath,
    settings: BTreeMap<String, String>,
}

impl Repository {
    fn parse_all(file: &AbsPath, text: &str) -> Vec<Self> {
        let mut repositories: Vec<Self> = Vec::new();
        for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
            if let Some((id, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                repositories.push(Self {
                    id: id.to_owned(),
                    file: file.clone(),
                    settings: BTreeMap::new(),
                });
            } else if let (Some((key, value)), Some(repository)) = (line.split_once('='), repositories.last_mut()) {
                repository
                    .settings
                    .insert(key.trim().to_owned(), value.trim().to_owned());
            }
        }
        repositories
    }

    fn is_off(&self, setting: &str) -> bool {
        let value = self.settings.get(setting).map(|value| value.to_lowercase());
        matches!(value.as_deref(), Some("0" | "no" | "false" | "off"))
    }

    /// Returns the paths and URLs of the signing keys. Omits any that contain variables, because only the package
    /// manager can expand variables.
    fn key_locations(&self) -> impl Iterator<Item = &str> {
        let urls = self
            .settings
            .get("gpgkey")
            .into_iter()
            .flat_map(|urls| urls.split([' ', ',']));
        let urls = urls.filter(|url| url.starts_with(char::is_alphabetic) && !url.contains('$'));
        urls.map(|url| url.strip_prefix("file://").unwrap_or(url))
    }

    pub(super) fn is_mentioned_in(&self, message: &str) -> bool {
        let names = [&self.id].into_iter().chain(self.settings.get("name"));
        let mut spellings = names.flat_map(|name| {
            [
                format!("'{name}'"),
                format!("\"{name}\""),
                format!("repo: {name}/"),
                format!("from {name}:"),
            ]
        });
        spellings.any(|spelling| message.contains(&spelling))
    }
}

impl Rpm {
    pub(super) fn repositories(&self) -> Result<Vec<Repository>> {
        let directory = path(self.tool()?.repository_directory())?;
        let mut repositories = Vec::new();
        for name in self.files.root().list(&directory)?.unwrap_or_default() {
            if let Ok(file) = join(&directory, &name)
                && repository_id(&file).is_some()
                && let Ok(text) = self.read_text(file.as_str())
            {
                repositories.extend(Repository::parse_all(&file, &text));
            }
        }
        Ok(repositories)
    }

    /// Returns whether all new packages come from repositories that require signatures.
    pub(super) fn all_require_signatures(&self, changes: &[Change]) -> Result<bool> {
        let is_used = |repository: &Repository| changes.iter().any(|change| change.repository == repository.id);
        // A local file belongs to no repository, and the other package managers accept it without a signature.
        let has_file = changes.iter().any(|change| change.repository == "@cmdline");
        Ok(!has_file
            && !self
                .repositories()?
                .iter()
                .any(|repository| is_used(repository) && repository.is_off("gpgcheck")))
    }

    /// Returns whether rpm has imported a repository's keys. Does not check for the repository's metadata, because the
    /// package managers download it on demand.
    pub(in crate::system::local) fn has_source_keys(&self, source: &PackageSource) -> Result<bool> {
        let repository = self.enabled_repository(source)?;
        for file in repository
            .iter()
            .flat_map(Repository::key_locations)
            .filter(|key| key.starts_with('/'))
        {
            if !self.has_imported_keys(file)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Imports the keys of a repository and downloads its metadata. If either step fails, removes the newly imported
    /// keys.
    pub(in crate::system::local) fn import_keys_and_fetch_lists(&self, source: &PackageSource) -> Result<()> {
        let Some(repository) = self.enabled_repository(source)? else {
            return Ok(());
        };
        let (tool, keys) = (self.tool()?, self.imported_keys()?);
        let refresh = || {
            let output = self.run(tool.refresh_command(Some(&repository.id)), None)?;
            // tdnf skips a repository that it cannot read, and still reports success. So check its messages too.
            let is_skipped = tool == super::tool::Tool::Tdnf
                && failure::classify(&output::extract_messages(tool, &output)) == Some(PackageFailure::Repository);
            match tool.has_succeeded(&output) && !is_skipped {
                true => Ok(()),
                false => Err(self.command_error(tool, &[], &output)),
            }
        };
        let result = repository.key_locations().try_for_each(|key| self.import_keys(key));
        let result = result.and_then(|()| retry_while_locked(refresh));
        if result.is_err() {
            self.remove_keys_except(&keys)?;
        }
        result
    }

    /// Returns the repository configured in `source.file`, or `None` if the repository is missing or disabled. Fails if
    /// the package manager would ignore that file, or if another file has a repository with the same name.
    fn enabled_repository(&self, source: &PackageSource) -> Result<Option<Repository>> {
        let (Some(tool), Some(id)) = (self.tool, repository_id(&source.file)) else {
            return Ok(None);
        };
        let unusable = |problem: String| SystemError::Other(format!("cannot use the repository {id}: {problem}"));
        let directory = path(tool.repository_directory())?;
        if !source.file.is_within(&directory) {
            let program = tool.program();
            return Err(unusable(format!(
                "{program} reads only {directory}; declare the operating system of the host with `.os(…)`"
            )));
        }
        let mut repositories = self.repositories()?;
        repositories.retain(|repository| repository.id == id);
        match repositories.iter().find(|other| other.file != source.file) {
            Some(Repository { file, .. }) => Err(unusable(format!(
                "{file} has a repository with the same name; choose another name, or declare `file(\"{file}\").absent()`"
            ))),
            None => Ok(repositories.pop().filter(|repository| !repository.is_off("enabled"))),
        }
    }
}

/// Returns `NAME` for a file `NAME.repo`.
pub(in crate::system::local) fn repository_id(file: &AbsPath) -> Option<&str> {
    file.file_name().strip_suffix(".repo")
}
