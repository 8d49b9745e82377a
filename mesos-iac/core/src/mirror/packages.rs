use crate::model::{
    Check, Converge, Diff, Effect, Effects, Error, PathAttributes, PathKind, ReadSystem, Resource, Result,
    Sha256Digest, Shown, System,
};
use crate::sort::OrderBy as _;
use crate::words::AbsPath;
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Property name under which a diff reports the package directory itself. The other properties in the diff are the file
/// names of packages.
const DIRECTORY_PROPERTY: &str = "./";

/// The package files that a host stores for a mirror. Missing and changed files are uploaded. Files that do not belong
/// to the mirror are removed.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mirror-packages", key = path)]
pub struct MirrorPackages {
    pub(super) path: AbsPath,
    pub(super) present: bool,
    /// SHA-256 digest of each package, by file name. Empty if the host downloads its packages from a server instead of
    /// storing them.
    pub(crate) files: BTreeMap<String, Sha256Digest>,
    /// The mirror that the packages belong to, and the server from which the host downloads them, if any. Not
    /// serialized, because the mirror contains a path on the controller, and the catalog must not depend on such paths.
    #[cfg(feature = "controller")]
    #[serde(skip)]
    pub(crate) origin: Option<(super::Mirror, Option<crate::words::HostName>)>,
}

impl MirrorPackages {
    /// Returns the file names of the packages that the host stores.
    pub fn files(&self) -> impl Iterator<Item = &str> {
        self.files.keys().map(String::as_str)
    }
}

impl Converge for MirrorPackages {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        match (system.entry(&self.path)?.map(|entry| entry.kind), self.present) {
            (None, true) => diff.push(DIRECTORY_PROPERTY, Shown::Absent, "directory"),
            (Some(PathKind::Directory), false) => diff.push(DIRECTORY_PROPERTY, "directory", Shown::Absent),
            (None | Some(PathKind::Directory), _) => {}
            // Reject anything that is not a real directory. If the path were a symbolic link, `apply` would remove
            // files from the directory that the link points to.
            (Some(kind), _) => {
                return Err(Error::message(format!(
                    "{} is {kind}: expected a directory; remove it",
                    self.path
                )));
            }
        }
        for name in system.list(&self.path)?.unwrap_or_default() {
            if !self.files.contains_key(&name) {
                diff.push(&name, "present", Shown::Absent);
            }
        }
        for (name, sha256) in &self.files {
            match system.digest(&self.path.join(name)?)? {
                Some(current) if current == *sha256 => {}
                Some(_) => diff.push(name, "changed", "uploaded"),
                None => diff.push(name, Shown::Absent, "uploaded"),
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if self.present && diff.has(DIRECTORY_PROPERTY) {
            system.create_directory(&self.path, &PathAttributes::default())?;
        }
        let mut changes: Vec<_> = diff
            .changes
            .iter()
            .filter(|change| change.property != DIRECTORY_PROPERTY)
            .collect();
        // Sort the uploads before the removals. The package indexes on the hosts still list the old packages, so those
        // packages must remain if an upload fails.
        changes.order_by_key(|change| !self.files.contains_key(&change.property));
        for change in changes {
            let path = self.path.join(&change.property)?;
            // Remove the path even if an upload follows. If the path is a symbolic link, the upload would otherwise
            // overwrite the link's target, which may be in another directory.
            system.remove(&path)?;
            if let Some(sha256) = self.files.get(&change.property) {
                system.receive_file(&path, sha256)?;
            }
        }
        if !self.present {
            system.remove(&self.path)?;
        }
        Ok(())
    }

    fn lasts(&self) -> bool {
        true
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| {
            Box::new(Self {
                present: false,
                files: BTreeMap::new(),
                ..self.clone()
            }) as _
        })
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(self.path.clone()))
            .removing(!self.present)
    }
}
