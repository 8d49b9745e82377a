//! The parts of a host that the definition covers.

use super::disk::Disk;
use super::names::ancestors;
use crate::kinds::{Directory, Edit, File, Package, Service, manages_password};
use crate::model::hooks::Pruning;
use crate::model::{Catalog, Effect, Effects, Ledger, PathAttributes, ReadSystem, Resource};
use crate::state::STATE_DIRECTORY;
use crate::state::history::RunRecord;
use crate::state::originals::ORIGINALS_DIRECTORY;
use crate::words::AbsPath;
use std::any::Any;
use std::collections::{HashMap, HashSet};

/// The extent to which a resource manages a path.
#[derive(Clone, Copy)]
pub(super) enum PathCover<'c> {
    /// The entry, and everything below it.
    Whole,
    /// The permissions, but neither the content of a file nor the entries of a directory.
    Entry,
    /// The entries of a tree.
    Tree(&'c dyn Pruning),
}

#[derive(Default)]
pub(super) struct Coverage<'c> {
    parts: HashSet<Effect>,
    paths: HashMap<String, PathCover<'c>>,
    /// The directories above managed and edited paths.
    parents: HashSet<String>,
    edits: HashMap<&'c str, Vec<&'c Edit>>,
    /// The owner, group and mode that each `file` and `directory` declares.
    permissions: Vec<(&'c str, &'c PathAttributes)>,
    /// Units whose start at boot a resource decides.
    units: HashSet<String>,
    passwords: HashSet<String>,
    /// Each declared user with a group that its declaration names.
    groups: HashSet<(String, String)>,
    holds: HashSet<String>,
    orphaned: HashSet<Effect>,
    /// Names of the resources that runs have changed, and that are neither declared nor orphaned.
    no_longer_managed: HashSet<String>,
}

impl<'c> Coverage<'c> {
    pub(super) fn new(catalog: &'c Catalog, ledger: &Ledger, runs: &[RunRecord]) -> Self {
        let mut coverage = Self::default();
        for entry in catalog.resources() {
            for (_, resource) in catalog.variants(entry) {
                coverage.add(resource);
            }
        }
        for orphan in ledger.orphans(catalog) {
            if orphan.ownership == crate::model::Ownership::Created {
                coverage
                    .orphaned
                    .extend(orphan.effects_of_removal().unwrap_or_default().writes);
            }
        }
        let managed: HashSet<String> = catalog.entries.iter().map(|entry| entry.id.to_string()).collect();
        let changes = runs.iter().flat_map(|run| &run.changes);
        for change in changes.filter(|change| !managed.contains(&change.resource)) {
            coverage.no_longer_managed.extend(change.names().map(str::to_owned));
        }
        coverage
    }

    fn add(&mut self, resource: &'c dyn Resource) {
        let (any, behavior): (&dyn Any, _) = (resource, resource.behavior());
        let Effects {
            writes,
            provides,
            reads,
            ..
        } = behavior.effects();
        for (written, read) in writes
            .iter()
            .flat_map(|written| reads.iter().map(move |read| (written, read)))
        {
            if let (Effect::User(user), Effect::Group(group)) = (written, read) {
                self.groups.insert((user.clone(), group.clone()));
            }
        }
        let cover = match behavior.pruning().filter(|rules| rules.is_tree()) {
            Some(tree) => PathCover::Tree(tree),
            None if any.is::<Directory>() && !behavior.declares_absence() => PathCover::Entry,
            None => match any.downcast_ref::<File>() {
                Some(file) if file.is_present() && file.content().is_none() => PathCover::Entry,
                _ => PathCover::Whole,
            },
        };
        if let Some(edit) = any.downcast_ref::<Edit>() {
            self.edits.entry(edit.path().as_str()).or_default().push(edit);
        }
        let of_file = any
            .downcast_ref::<File>()
            .map(|it| (it.path().as_str(), it.attributes()));
        let of_directory = any
            .downcast_ref::<Directory>()
            .map(|it| (it.path().as_str(), it.attributes()));
        self.permissions
            .extend(of_file.or(of_directory).filter(|_| !behavior.declares_absence()));
        for effect in &writes {
            match effect {
                Effect::Path(path) => drop(self.paths.insert(path.to_string(), cover)),
                Effect::Mount(path) => drop(self.paths.entry(path.to_string()).or_insert(PathCover::Entry)),
                Effect::Unit(unit) if any.downcast_ref().and_then(Service::is_enabled).is_some() => {
                    self.units.insert(unit.clone());
                }
                Effect::Package(name) if any.downcast_ref().is_some_and(Package::manages_hold) => {
                    self.holds.insert(name.clone());
                }
                Effect::User(name) if manages_password(resource) => drop(self.passwords.insert(name.clone())),
                _ => {}
            }
            if let Effect::Path(path) | Effect::FilePart(path, _) = effect {
                self.parents.extend(ancestors(path.as_str()).map(str::to_owned));
            }
        }
        // A package provides whole directories, but does not manage their content.
        let objects = provides
            .into_iter()
            .filter(|effect| matches!(effect, Effect::Object(..)));
        self.parts.extend(writes.into_iter().chain(objects));
    }

    pub(super) fn has(&self, part: &Effect) -> bool {
        self.parts.contains(part)
    }

    pub(super) fn permissions(&self) -> impl Iterator<Item = (&'c str, &'c PathAttributes)> {
        self.permissions.iter().copied()
    }

    pub(super) fn is_orphaned(&self, part: &Effect) -> bool {
        self.orphaned.contains(part)
    }

    pub(super) fn is_no_longer_managed(&self, name: &str) -> bool {
        self.no_longer_managed.contains(name)
    }

    pub(super) fn has_unit(&self, unit: &str) -> bool {
        self.units.contains(unit)
    }

    pub(super) fn has_hold(&self, package: &str) -> bool {
        self.holds.contains(package)
    }

    pub(super) fn names_group(&self, user: &str, group: &str) -> bool {
        self.groups.contains(&(user.to_owned(), group.to_owned()))
    }

    pub(super) fn has_password(&self, user: &str) -> bool {
        self.passwords.contains(user)
    }

    pub(super) fn has_paths_below(&self, directory: &str) -> bool {
        self.parents.contains(directory)
    }

    pub(super) fn cover_of(&self, path: &str, is_directory: bool, system: &dyn ReadSystem) -> Option<PathCover<'c>> {
        match self.paths.get(path) {
            Some(PathCover::Tree(_)) if !is_directory => return Some(PathCover::Whole),
            Some(cover) => return Some(*cover),
            None => {}
        }
        ancestors(path).find_map(|above| match self.paths.get(above)? {
            PathCover::Whole => Some(PathCover::Whole),
            PathCover::Tree(tree) if tree.contains(&AbsPath::new(path).ok()?, system) => Some(if is_directory {
                PathCover::Entry
            } else {
                PathCover::Whole
            }),
            PathCover::Entry | PathCover::Tree(_) => None,
        })
    }

    pub(super) fn is_whole(&self, path: &str, system: &dyn ReadSystem) -> bool {
        matches!(self.cover_of(path, false, system), Some(PathCover::Whole))
    }

    pub(super) fn has_edits(&self, path: &str) -> bool {
        self.edits.contains_key(path)
    }

    /// Returns `content` after the edits of a file. Returns `None` if an edit needs a secret.
    pub(super) fn edit(&self, path: &str, mut content: Vec<u8>, system: &dyn ReadSystem) -> Option<Vec<u8>> {
        for edit in self.edits.get(path)? {
            if let Some(result) = edit.apply_to_content(Some(&content), system).ok()? {
                content = result.content;
            }
        }
        Some(content)
    }

    /// Returns whether the whole file is managed, or an edit writes this line.
    pub(super) fn has_line(&self, path: &str, line: &str, system: &dyn ReadSystem) -> bool {
        let written = self.edit(path, Vec::new(), system).unwrap_or_default();
        self.is_whole(path, system)
            || String::from_utf8_lossy(&written)
                .lines()
                .any(|own| own.trim() == line.trim())
    }
}

/// Returns the path of the first version of a file, if a run has kept it.
pub(super) fn original_of(disk: &Disk, path: &str) -> Option<String> {
    let copy = format!("{STATE_DIRECTORY}/{ORIGINALS_DIRECTORY}{path}");
    disk.stat(&copy).map(|_| copy)
}
