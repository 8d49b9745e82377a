use crate::collect::CollectTree as _;
use crate::model::{Effect, Effects};
use crate::words::AbsPath;
use std::collections::{BTreeMap, BTreeSet};

/// The paths that the resources of a host manage or provide. For example, a package provides its directories. Paths
/// that are declared absent are included.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OwnedPaths {
    all: BTreeSet<AbsPath>,
    written: BTreeSet<AbsPath>,
    /// The files in which resources manage only a part, such as one line.
    edited: BTreeSet<AbsPath>,
    /// The directories whose permissions a resource sets recursively.
    permissions: BTreeSet<AbsPath>,
    /// The packages that are declared as installed, keyed by name. The value is `true` if the definition determines the
    /// package's version.
    pub(crate) packages: BTreeMap<String, bool>,
}

impl OwnedPaths {
    /// Collects the paths that resources own or provide, according to their `effects`.
    #[must_use]
    pub fn of<'e>(effects: impl IntoIterator<Item = &'e Effects>) -> Self {
        let path = |effect: &Effect| match effect {
            Effect::Path(path) | Effect::FilePart(path, _) => Some(path.clone()),
            _ => None,
        };
        let mut paths = Self::default();
        for effects in effects {
            paths
                .all
                .extend(effects.writes.iter().chain(&effects.provides).filter_map(path));
            for effect in &effects.writes {
                match effect {
                    Effect::Path(path) => paths.written.insert(path.clone()),
                    Effect::FilePart(path, _) => paths.edited.insert(path.clone()),
                    Effect::Permissions(path) => paths.permissions.insert(path.clone()),
                    _ => continue,
                };
            }
        }
        paths
    }

    /// Returns the paths below `directory` that resources manage completely, relative to `directory`. Omits files that
    /// are managed only in part, and paths that are provided but not owned, such as the directories of a package.
    pub(crate) fn fully_managed_below(&self, directory: &AbsPath) -> BTreeSet<String> {
        relative_paths_below(&self.written, directory)
    }

    /// Returns the paths below `directory` that resources own, provide or edit. The paths are relative to `directory`.
    pub(crate) fn all_below(&self, directory: &AbsPath) -> BTreeSet<String> {
        relative_paths_below(&self.all, directory)
    }

    /// Returns the files below `directory` that resources manage only in part. The paths are relative to `directory`.
    pub(crate) fn edited_below(&self, directory: &AbsPath) -> BTreeSet<String> {
        relative_paths_below(&self.edited, directory)
    }

    /// Returns the subdirectories of `directory`, at any depth, whose permissions a resource sets recursively. The
    /// paths are relative to `directory`.
    pub(crate) fn recursive_permission_paths_below(&self, directory: &AbsPath) -> BTreeSet<String> {
        relative_paths_below(&self.permissions, directory)
    }

    /// Returns the sorted names of the entries in `directory` that resources own or provide. A subdirectory also counts
    /// if it contains an owned or provided path.
    #[must_use]
    pub fn names_in(&self, directory: &AbsPath) -> Vec<String> {
        let prefix = format!("{}/", directory.as_str().trim_end_matches('/'));
        let names: BTreeSet<&str> = self
            .all
            .range::<AbsPath, _>(directory..)
            .take_while(|path| path.as_str().starts_with(directory.as_str()))
            .filter_map(|path| path.as_str().strip_prefix(&prefix)?.split('/').next())
            .filter(|name| !name.is_empty())
            .collect_tree();
        names.into_iter().map(str::to_owned).collect()
    }
}

fn relative_paths_below(paths: &BTreeSet<AbsPath>, directory: &AbsPath) -> BTreeSet<String> {
    let prefix = format!("{}/", directory.as_str().trim_end_matches('/'));
    paths
        .range::<AbsPath, _>(directory..)
        .take_while(|path| path.as_str().starts_with(directory.as_str()))
        .filter_map(|path| path.as_str().strip_prefix(&prefix))
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect_tree()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_include_parents_of_owned_paths() {
        let path = |path: &str| AbsPath::new(path).unwrap();
        let owned = [
            "/etc/mesos",
            "/etc/mesos-master/ip",
            "/etc/mesos/zk",
            "/etc/mesos/a/b",
            "/etc/mesos/a/c",
        ];
        let mut effects = Effects::none().write(Effect::Unit("x.service".into()));
        for owned in owned {
            effects = effects.write(Effect::Path(path(owned)));
        }
        let effects = effects.provide(Effect::Path(path("/etc/mesos/made")));
        let paths = OwnedPaths::of([&effects]);
        assert_eq!(paths.names_in(&path("/etc/mesos")), ["a", "made", "zk"]);
        assert_eq!(paths.names_in(&path("/etc/mesos-master")), ["ip"]);
        assert_eq!(paths.names_in(&path("/etc/none")), [""; 0]);
        assert_eq!(paths.names_in(&AbsPath::root()), ["etc"]);
    }
}
