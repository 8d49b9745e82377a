use super::archive::{reject_digest_conflict, require_source_digest, source_digest, unzip_package};
use crate::kinds::files::exclusive::reject_shared_archive_directory;
use crate::kinds::files::existing_entry::create_parents;
use crate::kinds::files::tree::{self, ExistingEntryPolicy, Node, Tree, TreeOptions, is_within, tree_methods};
use crate::kinds::prelude::*;
use crate::model::{ARCHIVE_LIST, Unpack, archive_marker};
use std::collections::HashMap;

/// Directory in which archives are unpacked, each in its own subdirectory.
const CACHE_DIRECTORY: &str = "/var/cache/mesos-iac-archives";

/// The files that an archive adds to a shared directory; see [`archive_files()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.archive-files", key = name)]
#[resource(keep = "its files share their directory with others; remove them with `file(…).absent()`")]
pub struct ArchiveFiles {
    name: String,
    from: AbsPath,
    /// `None` accepts any content.
    sha256: Option<Sha256Digest>,
    to: AbsPath,
    strip: u32,
    only: Vec<String>,
    options: TreeOptions,
    /// True if the files come from the previous release of the cache, because the archive may be gone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_previous: bool,
}

/// Ensures that a shared directory contains the files of an archive. Other files in the directory are kept.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// # const DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// cx.add(
///     archive_files("exporter")
///         .from("/var/cache/exporter-1.8.tgz")
///         .sha256(DIGEST)
///         .strip(1)
///         .only(["exporter"])
///         .to("/usr/local/bin"),
/// );
/// # Ok(())
/// # }
/// ```
///
/// The resource is identified by `name` rather than by its directory, so several archives can share a directory. Use
/// [`archive`](crate::kinds::archive()) if the directory holds only one archive's files.
///
/// The archive is unpacked to `/var/cache/mesos-iac-archives/NAME`. Its files are then copied from there, as
/// [`copy`](crate::kinds::copy()) would copy them. Every run compares the copies with the unpacked files and repairs
/// any differences. Existing directories keep their owner, group and mode. Copied files are never removed, even if a
/// newer archive lacks them or the resource is removed from the definition. Sandboxes report the result as unknown.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(archive_files, standalone)]
pub struct ArchiveFilesBuilder {
    #[param(argument)]
    name: String,
    /// Sets the path of the archive on the host. All formats that `tar` detects are supported.
    from: Option<AbsPath>,
    /// Sets the SHA-256 digest of the archive, as printed by `sha256sum`.
    #[param(method = sha256(digest), parse = str::parse::<Sha256Digest>)]
    sha256: Option<Sha256Digest>,
    /// Sets the directory that receives the files. Its parent must exist.
    #[param(method = to(directory))]
    to: Option<AbsPath>,
    /// Removes this number of leading directories from each path in the archive.
    #[param(method = strip(directories))]
    strip: u32,
    /// Copies only the listed files and directories, such as `bin/app`. Write each path without the leading directories
    /// that `.strip(…)` removes. Resources that use the listed paths are applied after this resource.
    #[param(method = only(paths))]
    only: Vec<String>,
    /// Accepts any content of the archive file, and unpacks it again whenever it changes.
    #[param(method = without_digest)]
    has_no_digest: bool,
    #[param(skip)]
    options: TreeOptions,
    deferred_error: DeferredError,
}

tree_methods!(ArchiveFilesBuilder);

impl Declare for ArchiveFilesBuilder {
    type Out = ArchiveFiles;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.archive-files", self.name.as_str())?)
    }

    fn build(self, _: &HostView<'_>) -> Result<ArchiveFiles> {
        self.deferred_error.check()?;
        let name = self.name;
        reject_digest_conflict(&name, self.sha256.as_ref(), self.has_no_digest)?;
        let has_choice = self.sha256.is_some() || self.has_no_digest;
        let (Some(from), sha256, Some(to), true) = (self.from, self.sha256, self.to, has_choice) else {
            return Err(Error::message(format!(
                "incomplete archive {name}: `.from(…)`, `.sha256(…)` and `.to(…)` are required"
            )));
        };
        let files = ArchiveFiles {
            name,
            from,
            sha256,
            to,
            strip: self.strip,
            only: self.only,
            options: self.options,
            is_previous: false,
        };
        files.validate()?;
        Ok(files)
    }
}

impl ArchiveFiles {
    fn cache_directory(&self) -> Result<AbsPath> {
        Ok(AbsPath::new(CACHE_DIRECTORY)?.join(&self.name)?)
    }

    const fn unpack_parameters<'a>(&'a self, sha256: &'a Sha256Digest) -> Unpack<'a> {
        Unpack {
            archive: &self.from,
            sha256,
            strip: self.strip,
            attributes: &PathAttributes::UNMANAGED,
            is_exclusive: true,
        }
    }

    fn read_unpacked_tree(&self, system: &dyn ReadSystem) -> Result<Tree<'_>> {
        let cache = self.cache_directory()?;
        let marker = archive_marker(&cache)?;
        let mut items = tree::list_source_items(&cache, &self.options, system)?;
        let is_selected = |name: &str| {
            let is_related = |path: &String| is_within(name, path) || is_within(path, name);
            self.only.is_empty() || self.only.iter().any(is_related)
        };
        items.retain(|item| ![marker.file_name(), ARCHIVE_LIST].contains(&&*item.name) && is_selected(&item.name));
        let is_missing = |path: &&String| items.iter().all(|item| item.name != **path);
        if let Some(path) = self.only.iter().find(is_missing).filter(|_| !system.is_simulated()) {
            return Err(Error::message(format!(
                "cannot unpack {path}: {} has no such path; its content is in {cache}",
                self.from
            )));
        }
        Ok(Tree {
            path: &self.to,
            items,
            options: &self.options,
            existing: ExistingEntryPolicy::Share,
        })
    }
}

impl Converge for ArchiveFiles {
    fn validate(&self) -> Result<()> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if !self.name.starts_with(|c: char| c.is_ascii_alphanumeric()) || !self.name.chars().all(is_plain) {
            return Err(Error::message(format!(
                "invalid archive name {:?}: expected letters, digits and `._-`; set the directory with `.to(…)`",
                self.name
            )));
        }
        for path in &self.only {
            if path.split('/').any(|part| matches!(part, "" | "." | "..")) || path.contains('*') {
                return Err(Error::message(format!(
                    "invalid path {path:?} in an archive: expected a relative path such as `bin/app`"
                )));
            }
            self.to.join(path)?;
        }
        self.cache_directory()?;
        self.options.validate()
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let marker = system.read(&archive_marker(&self.cache_directory()?)?)?;
        let sha256 = source_digest(self.sha256.as_ref(), &self.from, &self.cache_directory()?, system)?;
        let desired = sha256.map_or_else(
            || self.from.to_string(),
            |sha256| self.unpack_parameters(&sha256).marker_text(),
        );
        if marker.as_deref() == Some(desired.as_bytes()) {
            return Ok(self.read_unpacked_tree(system)?.compare(system)?.into());
        }
        let existing = system.entry(&system.resolve(&self.to)?)?;
        if let Some(other) = existing.filter(|entry| entry.kind != PathKind::Directory) {
            return Err(
                crate::kinds::files::existing_entry::path_conflict(&self.to, &other.kind, "a directory").into(),
            );
        }
        let shown = |text: &str| text.trim_end().replace('\n', ", ");
        let mut diff = Diff::new();
        let current = marker.map(|marker| shown(&String::from_utf8_lossy(&marker)));
        diff.push("archive", current, shown(&desired));
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        // The cache has the files that runs have copied from the old archive.
        let mut own_files = HashMap::new();
        let old_items = self.read_unpacked_tree(system).map(|tree| tree.items);
        for item in old_items.unwrap_or_default() {
            if let Node::Copy(source) = &item.node {
                own_files.insert(self.to.join(&item.name)?, system.digest(source)?);
            }
        }

        let cache = self.cache_directory()?;
        if diff.has("archive") && !(self.is_previous && system.restore_release(&cache)?) {
            create_parents(&cache, &AbsPath::new(CACHE_DIRECTORY)?, system)?;
            let sha256 = require_source_digest(self.sha256.as_ref(), &self.from, system)?;
            system.unpack(&cache, &self.unpack_parameters(&sha256))?;
        }

        let tree = self.read_unpacked_tree(system)?;
        let diff = tree.compare(system)?;
        for path in tree::overwritten_paths(&self.to, &diff) {
            let is_file = system.entry(&path)?.is_some_and(|entry| entry.kind == PathKind::File);
            if is_file && own_files.get(&path) != Some(&system.digest(&path)?) {
                system.keep_original(&path)?;
            }
        }
        tree.apply(&diff, system)
    }

    fn makes(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.to)
    }

    /// Returns the selected paths of the first archive. The other paths are unknown until it is unpacked.
    fn touches(&self, diff: &Diff) -> Vec<AbsPath> {
        let is_first = diff
            .change("archive")
            .is_some_and(|change| change.from == Shown::Absent);
        let selected = self.only.iter().filter(|_| is_first);
        selected.filter_map(|path| self.to.join(path).ok()).collect()
    }

    fn requires(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("archive").then_some(&self.from)
    }

    fn inspects(&self) -> Option<&AbsPath> {
        self.sha256.is_none().then_some(&self.from)
    }

    fn lasts(&self) -> bool {
        true
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn completed(&self, paths: &OwnedPaths) -> Option<Box<dyn Resource>> {
        let mut completed = self.clone();
        completed
            .options
            .record_paths_of_other_resources(&self.to, ExistingEntryPolicy::Share, paths);
        Some(Box::new(completed))
    }

    fn effects(&self) -> Effects {
        let mut effects = self
            .options
            .effects()
            .read(Effect::Package("tar".to_owned()))
            .read_if(unzip_package(&self.from));
        effects.writes.extend(self.cache_directory().map(Effect::Path));
        let selected = self.only.iter().filter_map(|path| self.to.join(path).ok());
        effects.provides.extend(selected.map(Effect::Path));
        effects
            .read(Effect::Path(self.from.clone()))
            .read(Effect::Path(self.to.clone()))
    }

    fn simulation(&self) -> Option<&dyn Simulation> {
        Some(self)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Revert for ArchiveFiles {
    fn previous(&self, system: &dyn ReadSystem, diff: &Diff) -> Result<Option<Box<dyn Resource>>> {
        let cache = self.cache_directory()?;
        let marker = read_text(system, archive_marker(&cache)?)?.unwrap_or_default();
        let words: Vec<&str> = marker.split_whitespace().collect();
        let (["sha256", sha256, "strip", strip], true) = (words.as_slice(), diff.has("archive")) else {
            return Ok(None);
        };

        let mut previous = Self {
            sha256: sha256.parse().ok(),
            strip: strip.parse().unwrap_or_default(),
            is_previous: true,
            ..self.clone()
        };
        let was_unpacked = |path: &String| {
            cache
                .join(path)
                .is_ok_and(|path| exists(system, &path).unwrap_or(false))
        };
        previous.only.retain(was_unpacked);
        Ok((previous.only.is_empty() == self.only.is_empty()).then(|| Box::new(previous) as _))
    }

    fn release_paths(&self, _: &dyn ReadSystem, diff: &Diff) -> Result<Vec<AbsPath>> {
        diff.has("archive")
            .then(|| self.cache_directory())
            .into_iter()
            .collect()
    }
}

impl Compilation for ArchiveFiles {
    fn installed_paths(&self) -> Vec<AbsPath> {
        // In a directory such as `/opt`, most programs come from elsewhere.
        let has_programs = self.to.file_name().ends_with("bin") || reject_shared_archive_directory(&self.to).is_ok();
        let whole = (self.only.is_empty() && has_programs).then(|| self.to.clone());
        let selected = self.only.iter().filter_map(|path| self.to.join(path).ok());
        selected.chain(whole).collect()
    }

    fn mode_in_tree(&self, path: &AbsPath, is_directory: bool) -> Option<Mode> {
        // The directory has other files too, and existing directories keep their mode.
        let name = tree::relative_name(path, &self.to)?;
        let is_unpacked = !is_directory && self.only.iter().any(|only| is_within(name, only));
        self.options.mode_of(name, false).filter(|_| is_unpacked)
    }
}

impl Simulation for ArchiveFiles {
    fn archive(&self) -> Option<(&AbsPath, &Sha256Digest)> {
        Some((&self.from, self.sha256.as_ref()?))
    }
}
