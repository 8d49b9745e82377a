use crate::model::{Catalog, Layer, PathKind, ReadSystem, SystemError};
use crate::words::AbsPath;
use std::collections::BTreeMap;

type Result<T> = std::result::Result<T, SystemError>;

/// Maximum number of nested links that Linux follows.
const MAX_NESTED_LINKS: usize = 40;

/// View of a system as if all symbolic links declared in a catalog already existed. A path through such a link follows
/// the declared target, not the current one.
pub(crate) struct PlannedLinksView<'s> {
    system: &'s dyn ReadSystem,
    /// Map from the path of a declared link to its declared target. Contains only links that are currently missing or
    /// point elsewhere.
    links: BTreeMap<AbsPath, AbsPath>,
}

impl<'s> PlannedLinksView<'s> {
    pub(crate) fn new(catalog: &Catalog, system: &'s dyn ReadSystem) -> Self {
        let mut linked = Self {
            system,
            links: BTreeMap::new(),
        };
        for entry in &catalog.entries {
            for (path, target) in entry.resource.behavior().effects().links {
                // A link's path may lead through another declared link. The catalog lists that other link first, so
                // `translate_path` already knows it. Skip a path that cannot be resolved, because the error is reported
                // later, when the link's resource is checked.
                let Ok(location) = linked.translate_path(&path) else {
                    continue;
                };
                if !linked.is_link_to(&location, &target) {
                    linked.links.insert(location, target);
                }
            }
        }
        linked
    }

    /// Returns this view, or the underlying system if all declared links are in place already.
    pub(crate) fn effective_system(&self) -> &dyn ReadSystem {
        if self.all_links_are_in_place() {
            self.system
        } else {
            self
        }
    }

    /// Returns whether all declared links already exist with their declared targets.
    pub(crate) fn all_links_are_in_place(&self) -> bool {
        self.links.is_empty()
    }

    fn is_link_to(&self, location: &AbsPath, target: &AbsPath) -> bool {
        let entry = self.system.entry(location).ok().flatten().map(|entry| entry.kind);
        let Some(PathKind::Symlink(target_text)) = entry else {
            return false;
        };
        let current = match target_text.starts_with('/') {
            true => AbsPath::new(&target_text).ok(),
            false => location.parent().and_then(|parent| parent.join(&target_text).ok()),
        };
        current.as_ref() == Some(target)
    }

    /// Resolves all symbolic links in a path, including declared links that do not exist yet.
    fn resolve_all_links(&self, path: &AbsPath) -> Result<AbsPath> {
        let mut path = path.clone();
        for _ in 0..MAX_NESTED_LINKS {
            let Some(moved) = self.follow_first_planned_link(&path)? else {
                return self.system.resolve(&path);
            };
            path = moved;
        }
        Err(SystemError::Path {
            action: "follow".into(),
            path,
            why: "too many levels of symbolic links".into(),
        })
    }

    /// Replaces the first planned link in the path by its target. Returns `None` if the path contains none.
    fn follow_first_planned_link(&self, path: &AbsPath) -> Result<Option<AbsPath>> {
        let mut prefixes: Vec<AbsPath> = path.ancestors().collect();
        prefixes.reverse();
        prefixes.push(path.clone());
        for prefix in prefixes {
            let Some(parent) = prefix.parent() else { continue };
            // The loop goes from the shortest prefix to the longest, and returns at the first planned link. So `parent`
            // contains no planned link, and the real system can resolve it.
            let location = join_or_report_unresolvable(&self.system.resolve(&parent)?, prefix.file_name(), path)?;
            if let Some(target) = self.links.get(&location) {
                let rest = path.as_str().get(prefix.as_str().len()..).unwrap_or_default();
                return join_or_report_unresolvable(target, rest, path).map(Some);
            }
        }
        Ok(None)
    }
}

fn join_or_report_unresolvable(directory: &AbsPath, name: &str, path: &AbsPath) -> Result<AbsPath> {
    directory.join(name).map_err(|error| SystemError::Path {
        action: "resolve".into(),
        path: path.clone(),
        why: error.to_string(),
    })
}

impl Layer for PlannedLinksView<'_> {
    fn underlying_system(&self) -> &dyn ReadSystem {
        self.system
    }

    /// Resolves the links in the parent directories of `path`. If `path` itself is a link, it is not followed: the plan
    /// must see the link as it is now, to compare it with its declaration.
    fn translate_path(&self, path: &AbsPath) -> Result<AbsPath> {
        match path.parent() {
            Some(parent) => join_or_report_unresolvable(&self.resolve_all_links(&parent)?, path.file_name(), path),
            None => Ok(path.clone()),
        }
    }

    fn resolve_links_in_path(&self, path: &AbsPath) -> Result<AbsPath> {
        self.resolve_all_links(path)
    }

    fn content_path(&self, path: &AbsPath) -> Result<AbsPath> {
        self.resolve_all_links(path)
    }
}
