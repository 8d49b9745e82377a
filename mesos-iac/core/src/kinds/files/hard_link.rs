use super::existing_entry::path_conflict;
use super::file::{File, path_digest, resolve_location};
use super::tree::missing_path_error;
use crate::kinds::prelude::*;

/// Ensures that a path is another name of a file.
///
/// If a run replaces the file, the link follows.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let link = hard_link("/var/spool/postfix/etc/hosts", "/etc/hosts");
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.hard-link", key = path)]
#[builder(hard_link, check = validate)]
pub struct HardLink {
    #[param(argument)]
    path: AbsPath,
    #[param(argument)]
    target: AbsPath,
    /// Replaces a file with other content that no run has linked. Without this option, such a file causes an error.
    replace_existing: bool,
}

impl HardLink {
    /// Returns whether the path is the file `target`. A simulated host has only copies.
    fn is_linked(&self, target: &AbsPath, is_present: bool, system: &dyn ReadSystem) -> Result<bool> {
        if system.is_simulated() {
            return Ok(system.digest(&self.path)? == system.digest(target)?);
        }
        let place = if is_present {
            Some(self.path.clone())
        } else {
            self.path.parent()
        };
        let Some(place) = place.filter(|place| exists(system, place).unwrap_or(false)) else {
            return Ok(false);
        };
        let numbers = query(
            system,
            &[
                "stat",
                "--dereference",
                "--format=%d %i",
                "--",
                place.as_str(),
                target.as_str(),
            ],
        )?;
        match numbers.split_whitespace().collect::<Vec<_>>()[..] {
            [device, inode, other_device, other_inode] if device == other_device => Ok(inode == other_inode),
            _ => Err(Error::message(format!(
                "cannot link {} to {target}: they are on different file systems; use `symlink` or `copy`",
                self.path
            ))),
        }
    }
}

impl Converge for HardLink {
    fn validate(&self) -> Result<()> {
        require_valid(
            self.path != self.target,
            "hard link",
            self.path.as_str(),
            "another path as its target",
        )
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let (target, current) = (system.resolve(&self.target)?, system.entry(&self.path)?);
        let original = system
            .entry(&target)?
            .ok_or_else(|| missing_path_error(&self.target, system))?;
        for (path, entry) in [(&self.target, Some(&original)), (&self.path, current.as_ref())] {
            if let Some(other) = entry.filter(|entry| entry.kind != PathKind::File) {
                return Err(path_conflict(path, &other.kind, "a file").into());
            }
        }
        if self.is_linked(&target, current.is_some(), system)? {
            return Ok(Check::NoChange);
        }
        let is_foreign = current.is_some() && !self.replace_existing && has_record(self, "", system)?.is_none();
        if is_foreign && system.digest(&self.path)? != system.digest(&target)? {
            return Err(Error::message(format!(
                "cannot link {}: it has other content, which would be lost; add `.replace_existing()`",
                self.path
            )));
        }
        system.require_changeable(&self.path, PathChange::Write)?;
        Ok(Diff::of("target", current.map(|_| "another file"), self.target.as_str()).into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let target = system.resolve(&self.target)?;
        match system.is_simulated() {
            true => system.copy_file(&target, &self.path, &PathAttributes::UNMANAGED)?,
            false => run(
                system,
                &[
                    "ln",
                    "--force",
                    "--no-target-directory",
                    "--",
                    target.as_str(),
                    self.path.as_str(),
                ],
            )?,
        }
        write_record(self, "", system)
    }

    fn makes(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn inspects(&self) -> Option<&AbsPath> {
        Some(&self.target)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        path_digest(system, &self.path).map(Some)
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, false)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        Some(Box::new(File::absent_at(self.path.clone())))
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(self.path.clone()))
            .read(Effect::Path(self.target.clone()))
    }
}
