//! Checks that the directories, users and groups that a change needs either exist or are created by an earlier change.

use super::provided::is_missing;
use crate::model::{Diff, Effect, Effects, Entry, PathKind, ReadSystem, SystemError, Work};
use crate::words::{AbsPath, ResourceId};
use std::collections::{HashMap, HashSet};

/// Directories that earlier entries of a plan create.
#[derive(Default)]
pub(super) struct PlannedDirectories<'c> {
    /// Paths that would be created or might be created.
    created: HashSet<AbsPath>,
    /// Entries that may create arbitrary paths, such as commands and packages, and the entries that depend on them. The
    /// value is the resource to name as the cause if they make a later result unknown.
    open: HashMap<&'c ResourceId, &'c ResourceId>,
}

impl<'c> PlannedDirectories<'c> {
    /// Records the paths that an entry may create. `change` is `None` if the entry would not change.
    pub(super) fn record(&mut self, entry: &'c Entry, change: Option<&Diff>) {
        let mut is_open = self.find_unpredictable_dependency(entry).is_some();
        if let Some(diff) = change {
            let behavior = entry.resource.behavior();
            let effects = behavior.effects();
            is_open |= match behavior.work(diff) {
                Work::Beside => false,
                Work::Alone => !creates_no_paths(&effects),
                Work::Install(_) | Work::Remove(_) => true,
            };
            if !effects.removes {
                self.created
                    .extend(effects.writes.into_iter().filter_map(|effect| match effect {
                        Effect::Path(path) | Effect::FilePart(path, _) => Some(path),
                        _ => None,
                    }));
            }
        }
        if is_open {
            self.open.insert(&entry.id, &entry.id);
        }
    }

    /// Returns a dependency of `entry` that may create arbitrary paths, such as a command or a package, or that depends
    /// on such an entry.
    pub(super) fn find_unpredictable_dependency(&self, entry: &Entry) -> Option<&'c ResourceId> {
        entry.after.iter().find_map(|edge| self.open.get(&edge.on).copied())
    }

    /// Records an anchor, which is an entry that only orders other entries. If the anchor depends on an entry that may
    /// create arbitrary paths, the anchor's dependents inherit that dependency.
    pub(super) fn record_anchor(&mut self, anchor: &'c Entry) {
        if let Some(open) = self.find_unpredictable_dependency(anchor) {
            self.open.insert(&anchor.id, open);
        }
    }

    /// Returns an error if the change needs a missing directory or file that no earlier entry creates.
    pub(super) fn find_missing_path(&self, entry: &Entry, diff: &Diff, system: &dyn ReadSystem) -> Option<SystemError> {
        let behavior = entry.resource.behavior();
        let no_directory = || {
            let path = behavior.makes(diff)?;
            let directory = path.parent()?;
            self.is_missing(&directory, system).then(|| SystemError::NoDirectory {
                path: path.clone(),
                directory,
            })
        };
        let no_file = || {
            let path = behavior.requires(diff)?;
            self.is_missing(path, system).then(|| SystemError::Path {
                action: "read".to_owned(),
                path: path.clone(),
                why: "no such file, and nothing in the definition creates it".to_owned(),
            })
        };
        let other_type = || {
            let path = behavior.makes(diff)?;
            let directory = path.parent().filter(|directory| !self.is_written(directory))?;
            let kind = system.entry(&system.resolve(&directory).ok()?).ok()??.kind;
            (kind != PathKind::Directory).then(|| SystemError::Path {
                action: "create".to_owned(),
                path: path.clone(),
                why: format!("{directory} is {kind}; expected a directory"),
            })
        };
        no_directory().or_else(other_type).or_else(no_file)
    }

    /// Returns whether an earlier entry may write the path.
    pub(super) fn is_written(&self, path: &AbsPath) -> bool {
        self.created.contains(path)
    }

    /// Returns whether a path is missing and no earlier entry creates it. Returns `false` if the lookup fails, leaving
    /// the error for the run to report.
    fn is_missing(&self, path: &AbsPath, system: &dyn ReadSystem) -> bool {
        let exists = || Ok::<_, SystemError>(system.entry(&system.resolve(path)?)?.is_some());
        !self.created.contains(path) && !system.makes_directories() && exists().is_ok_and(|exists| !exists)
    }
}

/// Returns whether a resource changes only users, groups, units or debconf settings, and therefore creates no files or
/// directories.
pub(crate) fn creates_no_paths(effects: &Effects) -> bool {
    let is_elsewhere = |effect: &Effect| {
        matches!(
            effect,
            Effect::User(_) | Effect::Uid(_) | Effect::Group(_) | Effect::Gid(_) | Effect::Unit(_) | Effect::Debconf(_)
        )
    };
    !effects.writes.is_empty() && effects.writes.iter().all(is_elsewhere)
}

/// Users and groups that earlier entries of a plan create.
#[derive(Default)]
pub(super) struct PlannedAccounts {
    created: HashSet<Effect>,
}

impl PlannedAccounts {
    /// Records the users and groups that an entry creates. Called for each entry that may change.
    pub(super) fn record(&mut self, entry: &Entry) {
        let effects = entry.resource.behavior().effects();
        if effects.removes {
            return;
        }
        let accounts = effects.writes.into_iter().chain(effects.provides);
        self.created
            .extend(accounts.filter(|effect| matches!(effect, Effect::User(_) | Effect::Group(_))));
    }

    /// Returns an error if a change needs a missing user or group that no earlier entry creates.
    pub(super) fn find_missing_account(&self, effects: &Effects, system: &dyn ReadSystem) -> Option<SystemError> {
        if effects.removes || !system.needs_accounts() {
            return None;
        }
        let missing = |kind: &str, name: &String| {
            Some(SystemError::Missing {
                what: kind.to_owned(),
                name: name.clone(),
            })
        };
        effects.reads.iter().find_map(|effect| {
            let error = match effect {
                // An account need not exist if it is given as a numeric ID, or if this resource creates it.
                Effect::User(name) | Effect::Group(name)
                    if name.bytes().all(|byte| byte.is_ascii_digit()) || effects.writes.contains(effect) =>
                {
                    None
                }
                Effect::User(name) => missing("user", name),
                Effect::Group(name) => missing("group", name),
                _ => None,
            };
            error.filter(|_| !self.created.contains(effect) && is_missing(effect, system))
        })
    }
}
