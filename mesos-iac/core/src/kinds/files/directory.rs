use super::exclusive::{self, KeepRules};
use super::existing_entry::{
    describe_entry, path_conflict_with_replace_hint, require_lasting_target, require_replaceable,
};
use super::file::resolve_location;
use crate::kinds::prelude::*;

/// A directory with its owner, group and mode; see [`directory()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.directory", key = path, version = 2)]
pub struct Directory {
    path: AbsPath,
    present: bool,
    attributes: PathAttributes,
    #[serde(default)]
    exclusive: Option<KeepRules>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    replace: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    recursive: bool,
}

/// Ensures that a directory exists with the given owner, group and mode.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(directory("/srv/data").owner("mesos").mode(0o750));
/// # Ok(())
/// # }
/// ```
///
/// Properties that are not set are left unchanged. A new directory is owned by root and has mode 0755. The parent
/// directory must exist. The contents are not changed, unless the directory is exclusive; see also
/// [`recursive_permissions`](crate::kinds::recursive_permissions()). A symbolic link to a directory is followed.
///
/// # Exclusive directories
/// Some programs read every file in a directory. The Mesos master, for example, reads each file in `/etc/mesos-master`
/// as a flag. That includes stray files left by an earlier definition, a package or a manual edit. An
/// [exclusive](DirectoryBuilder::exclusive) directory contains only managed files. All other entries are removed:
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("mesos").provides_path("/etc/mesos-master"));
/// let flags = cx.add(directory("/etc/mesos-master").exclusive().keeping(["*.local"]));
/// let quorum = cx.add(file("/etc/mesos-master/quorum").content("2\n"));
/// // Restart the master when a flag is added, changed or removed.
/// cx.add(service("mesos-master").running().restart_on((flags, quorum)));
/// # Ok(())
/// # }
/// ```
///
/// * A plan lists each entry to be removed. A run removes only these entries.
/// * Unmanaged files are removed even if they belong to a package. This includes the package's configuration files,
///   which an upgrade does not restore. If a package creates the directory, add `.provides_path(…)` to the package, so
///   that it is installed before the directory is cleaned.
/// * A path is kept if a resource declares it with `.provides_path(…)` or `.creates(…)`.
/// * If a file `sub/x` is managed, everything in `sub` is kept. To remove the unmanaged entries of `sub`, declare `sub`
///   as exclusive too.
/// * Symbolic links are removed, not followed. The directory itself must not be a link.
/// * `/`, top-level directories, home directories and shared directories such as `/etc/default`, `/usr/bin` and
///   `/var/lib` cannot be exclusive.
#[derive(Debug, Clone, Builder)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of the builder")]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(directory, standalone)]
pub struct DirectoryBuilder {
    #[param(argument)]
    path: String,
    #[param(skip, default = by_family())]
    names: ByFamily<String>,
    /// Ensures that the directory does not exist. Fails if the directory is not empty, unless
    /// [`recursive`](Self::recursive) is set.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    attributes: PathAttributes,
    /// Removes all files and subdirectories that the definition does not manage. The API reference of
    /// [`directory`](directory()#exclusive-directories) describes the exceptions.
    #[param(method = exclusive)]
    is_exclusive: bool,
    /// Keeps the unmanaged entries of an exclusive directory if their names match one of these patterns. In a pattern
    /// such as `*.local`, `*` matches any text and `?` matches one character.
    #[param(method = keeping(names))]
    keeping: Vec<String>,
    /// Replaces an existing file or symbolic link with the directory. Without this option, an existing file causes an
    /// error, and a link is followed.
    #[param(method = replace_existing)]
    replace: bool,
    /// Makes `.absent()` remove the directory with all its content. A plan shows the number of files and their size.
    /// Not even a revert restores the files. Links are removed, not followed. If the directory contains
    /// a mount point, the resource fails and removes nothing. System directories and shared directories cannot be
    /// removed recursively or made exclusive.
    recursive: bool,
    deferred_error: DeferredError,
}

named_on_method!(DirectoryBuilder);
attribute_methods!(DirectoryBuilder);

impl Declare for DirectoryBuilder {
    type Out = Directory;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        let path = AbsPath::new(&self.path)?;
        Ok(ResourceId::new("core.directory", path.as_str())?)
    }

    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        match self.names.get(host)? {
            Some(path) => Ok(ResourceId::new("core.directory", AbsPath::new(path)?.as_str())?),
            None => self.identity(),
        }
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Directory> {
        self.path = self.names.get(host)?.unwrap_or(self.path);
        self.deferred_error.check()?;
        if !self.present && (self.attributes != PathAttributes::default() || self.replace) {
            return Err(Error::message(format!(
                "invalid directory {}: `.absent()` cannot be combined with owner, group, mode or `.replace_existing()`",
                self.path
            )));
        }
        let path = AbsPath::new(&self.path)?;
        if self.recursive && self.present {
            return Err(Error::message(format!(
                "invalid directory {path}: `.recursive()` requires `.absent()`; to set the owner or mode of its content, use `recursive_permissions`"
            )));
        }
        if self.recursive {
            exclusive::reject_protected_removal(&path)?;
        }
        let exclusive = match self.is_exclusive {
            true if !self.present => {
                return Err(Error::message(format!(
                    "invalid directory {path}: `.absent()` cannot be combined with `.exclusive()`"
                )));
            }
            true => {
                exclusive::reject_shared_directory("exclusive directory", &path)?;
                Some(KeepRules::from_patterns(self.keeping)?)
            }
            false if !self.keeping.is_empty() => {
                return Err(Error::message(format!(
                    "invalid directory {path}: `.keeping(…)` requires `.exclusive()`"
                )));
            }
            false => None,
        };
        Ok(Directory {
            path,
            present: self.present,
            attributes: self.attributes,
            exclusive,
            replace: self.replace,
            recursive: self.recursive,
        })
    }
}

impl Directory {
    /// Returns the path.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    /// Returns the managed owner, group and mode.
    #[must_use]
    pub const fn attributes(&self) -> &PathAttributes {
        &self.attributes
    }

    /// Returns whether the directory should exist.
    #[must_use]
    pub const fn is_present(&self) -> bool {
        self.present
    }

    /// Returns whether unmanaged entries are removed.
    #[must_use]
    pub const fn is_exclusive(&self) -> bool {
        self.exclusive.is_some()
    }

    /// Returns whether the directory keeps an entry with this name. An exclusive directory learns which entries other
    /// resources manage only when the catalog is compiled. Until then, it treats those entries as unmanaged.
    #[must_use]
    pub fn keeps(&self, name: &str) -> bool {
        self.exclusive.as_ref().is_none_or(|exclusive| exclusive.keeps(name))
    }

    /// Adds the unmanaged entries to the diff. Fails if the directory itself is a symbolic link, because the link's
    /// target may contain files of other programs.
    fn record_unmanaged_entries(&self, exclusive: &KeepRules, diff: &mut Diff, system: &dyn ReadSystem) -> Result<()> {
        if let Some(PathKind::Symlink(target)) = system.entry(&self.path)?.map(|entry| entry.kind) {
            return Err(Error::message(format!(
                "cannot remove the unmanaged entries of {}: it is a link to {target}; declare the target directory instead",
                self.path
            )));
        }
        exclusive::reject_shared_directory("exclusive directory", &system.resolve(&self.path)?)?;
        exclusive.record_removals(diff, &self.path, system)?;
        let removed = exclusive::removed_paths(&self.path, diff);
        removed
            .iter()
            .try_for_each(|path| Ok(system.require_changeable(path, PathChange::Remove)?))
    }
}

impl Directory {
    /// Adds the number and total size of the files to the diff of a recursive removal. Fails if the directory is
    /// protected or contains a mount point.
    fn record_removed_content(&self, diff: &mut Diff, system: &dyn ReadSystem) -> Result<()> {
        exclusive::reject_protected_removal(&system.resolve(&self.path)?)?;
        let mut count = system.count_tree(&self.path, None)?;
        if let Some(name) = &count.mount_point {
            return Err(Error::message(format!(
                "cannot remove {} with its content: {name:?} in it is a mount point; unmount it first",
                self.path
            )));
        }
        count.directories = count.directories.saturating_sub(1);
        if count.files + count.directories > 0 {
            diff.push("content", format!("{count}, {} bytes", count.bytes), Shown::Absent);
        }
        Ok(())
    }

    /// Fails if the directory itself cannot be changed. Its entries are checked separately.
    fn require_changeable(&self, diff: &Diff, system: &dyn ReadSystem) -> Result<()> {
        if !self.present {
            return match diff.is_empty() {
                true => Ok(()),
                false => Ok(system.require_changeable(&self.path, PathChange::Remove)?),
            };
        }
        if diff.has("exists") {
            return Ok(system.require_changeable(&self.path, PathChange::Write)?);
        }
        if ["mode", "owner", "group"].iter().any(|property| diff.has(property)) {
            let target = system.resolve(&self.path)?;
            if system
                .entry(&self.path)?
                .is_some_and(|entry| entry.kind != PathKind::Directory)
            {
                require_lasting_target(&self.path, &target, "")?;
            }
            system.require_changeable(&target, PathChange::Attributes)?;
        }
        Ok(())
    }
}

impl Converge for Directory {
    merge_method!({
        path: equal, present: equal, exclusive: equal, replace: equal, recursive: equal, attributes: attributes,
    });

    fn validate(&self) -> Result<()> {
        validate_ownership(&self.attributes)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut entry = system.entry(&self.path)?;
        let mut diff = Diff::new();
        if self.replace
            && let Some(other) = entry.take_if(|entry| entry.kind != PathKind::Directory)
        {
            require_replaceable(system, &self.path, &other.kind)?;
            diff.push("type", describe_entry(&other.kind), PathKind::Directory.to_string());
        }
        if self.present
            && let Some(link) = entry.take_if(|entry| matches!(entry.kind, PathKind::Symlink(_)))
        {
            entry = system.entry(&system.resolve(&self.path)?)?;
            // Report a dangling link as a conflict instead of creating its target.
            if entry.is_none() {
                return Err(path_conflict_with_replace_hint(&self.path, &link.kind, "a directory").into());
            }
        }
        match &entry {
            Some(other) if other.kind != PathKind::Directory && self.present => {
                return Err(path_conflict_with_replace_hint(&self.path, &other.kind, "a directory").into());
            }
            Some(other) if other.kind != PathKind::Directory => {
                return Err(SystemError::Path {
                    action: "remove the directory".to_owned(),
                    path: self.path.clone(),
                    why: format!("it is {}", other.kind),
                }
                .into());
            }
            Some(_) if !self.present => {
                diff.push("exists", true, false);
                if self.recursive {
                    self.record_removed_content(&mut diff, system)?;
                }
            }
            Some(_) => {
                compare_attributes(&mut diff, entry.as_ref(), &self.attributes, system)?;
                if let Some(exclusive) = &self.exclusive {
                    self.record_unmanaged_entries(exclusive, &mut diff, system)?;
                }
            }
            None if self.present => {
                diff.push("exists", Shown::Absent, true);
                compare_attributes(&mut diff, None, &self.attributes, system)?;
            }
            None => {}
        }
        self.require_changeable(&diff, system)?;
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if diff.has("content") {
            system.remove_tree(&self.path)?;
        } else if !self.present {
            system.remove(&self.path)?;
        } else if diff.has("exists") {
            if diff.has("type") {
                system.remove(&self.path)?;
            }
            system.create_directory(&self.path, &self.attributes)?;
        } else {
            if ["mode", "owner", "group"].iter().any(|property| diff.has(property)) {
                system.set_attributes(&system.resolve(&self.path)?, &self.attributes)?;
            }
            exclusive::remove_listed_entries(&self.path, diff, system)?;
        }
        Ok(())
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, self.present && !self.replace)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| {
            Box::new(Self {
                path: self.path.clone(),
                present: false,
                attributes: PathAttributes::default(),
                exclusive: None,
                replace: false,
                recursive: false,
            }) as _
        })
    }

    fn lasts(&self) -> bool {
        self.recursive
    }

    fn touches(&self, diff: &Diff) -> Vec<AbsPath> {
        exclusive::removed_paths(&self.path, diff)
    }

    fn completed(&self, paths: &OwnedPaths) -> Option<Box<dyn Resource>> {
        let exclusive = self.exclusive.as_ref()?.with_managed_entries(&self.path, paths);
        Some(Box::new(Self {
            exclusive: Some(exclusive),
            ..self.clone()
        }))
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        (self.present && diff.has("exists")).then_some(&self.path)
    }

    fn effects(&self) -> Effects {
        // Read `Effect::Entries`, so that an exclusive directory is checked after the packages that put files into it.
        let entries = self.exclusive.as_ref().map(|_| Effect::Entries(self.path.clone()));
        Effects::none()
            .write(Effect::Path(self.path.clone()))
            .read_if(entries)
            .read_if(self.attributes.owner.clone().map(Effect::User))
            .read_if(self.attributes.group.clone().map(Effect::Group))
            .removing(!self.present)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for Directory {
    fn mode(&self) -> Option<Mode> {
        self.attributes.mode
    }
}
