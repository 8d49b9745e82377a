use super::existing_entry::{describe_entry, path_conflict_with_replace_hint, require_replaceable};
use super::file::resolve_location;
use crate::kinds::prelude::*;
use crate::words::LONGEST_PATH;

/// A symbolic link; see [`symlink()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.symlink", key = path)]
pub struct Symlink {
    path: AbsPath,
    target: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    replace: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<String>,
}

/// Builder for a [`Symlink`]; see [`symlink()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct SymlinkBuilder {
    path: String,
    names: ByFamily<String>,
    owner: Option<String>,
    group: Option<String>,
    target: Option<String>,
    replace: bool,
}

/// Ensures that a symbolic link at `path` points to `target`.
///
/// The target may be absolute or relative, and need not exist.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(symlink("/opt/app/current", "releases/4"));
/// # Ok(())
/// # }
/// ```
///
/// The resource fails if a file or directory already exists at `path`. To replace a file or an empty directory, add
/// [`replace_existing`](SymlinkBuilder::replace_existing).
#[reference]
pub fn symlink(path: impl Into<String>, target: impl Into<String>) -> SymlinkBuilder {
    SymlinkBuilder {
        path: path.into(),
        target: Some(target.into()),
        replace: false,
        names: by_family(),
        owner: None,
        group: None,
    }
}

#[reference]
impl SymlinkBuilder {
    /// Replaces a file or an empty directory at the link's path. Without this option, the resource fails if either is
    /// in the way.
    pub const fn replace_existing(mut self) -> Self {
        self.replace = true;
        self
    }

    /// Sets the owner of the link itself, by name or numeric ID. Unmanaged by default.
    pub fn owner(mut self, user: impl Into<String>) -> Self {
        self.owner = Some(user.into());
        self
    }

    /// Sets the group of the link itself, by name or numeric ID. Unmanaged by default.
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.group = Some(group.into());
        self
    }

    /// Ensures that the link does not exist. The target is ignored.
    pub fn absent(mut self) -> Self {
        self.target = None;
        self
    }
}

named_on_method!(SymlinkBuilder);

impl Declare for SymlinkBuilder {
    type Out = Symlink;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        let path = AbsPath::new(&self.path)?;
        Ok(ResourceId::new("core.symlink", path.as_str())?)
    }

    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        match self.names.get(host)? {
            Some(path) => Ok(ResourceId::new("core.symlink", AbsPath::new(path)?.as_str())?),
            None => self.identity(),
        }
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Symlink> {
        self.path = self.names.get(host)?.unwrap_or(self.path);
        if let Some(target) = &self.target
            && (target.is_empty() || target.chars().any(char::is_control))
        {
            return Err(Error::message(format!(
                "invalid target {target:?} of symbolic link {}: expected at least one character, and no control characters",
                self.path
            )));
        }
        if let Some(target) = &self.target
            && target.len() > LONGEST_PATH
        {
            return Err(Error::message(format!(
                "invalid target of symbolic link {}: it has {} bytes, but Linux allows at most {LONGEST_PATH}",
                self.path,
                target.len()
            )));
        }
        let checked = |name: Option<String>| {
            name.filter(|_| self.target.is_some())
                .map(|name| validate_owner_or_group(&name))
                .transpose()
        };
        Ok(Symlink {
            path: AbsPath::new(&self.path)?,
            owner: checked(self.owner)?,
            group: checked(self.group)?,
            replace: self.replace && self.target.is_some(),
            target: self.target,
        })
    }
}

impl Symlink {
    /// Returns the path of the link.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    /// Returns the target, or `None` if the link should not exist.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        self.target.as_deref()
    }

    /// Returns the absolute path of the target. Returns `None` if the target contains `..`, whose meaning may depend on
    /// other symbolic links.
    fn target_path(&self) -> Option<AbsPath> {
        let target = self.target.as_deref()?;
        match target.starts_with('/') {
            true => AbsPath::new(target).ok(),
            false => self.path.parent()?.join(target).ok(),
        }
    }
}

impl Converge for Symlink {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let current = match system.entry(&self.path)?.map(|entry| entry.kind) {
            Some(PathKind::Symlink(target)) => Some(target),
            Some(other) if self.replace => {
                require_replaceable(system, &self.path, &other)?;
                diff.push("type", describe_entry(&other), "a symbolic link");
                None
            }
            Some(other) if self.target.is_some() => {
                return Err(path_conflict_with_replace_hint(&self.path, &other, "a symbolic link").into());
            }
            Some(other) => {
                return Err(SystemError::Path {
                    action: "remove the symbolic link".to_owned(),
                    path: self.path.clone(),
                    why: format!("it is {other}"),
                }
                .into());
            }
            None => None,
        };
        if current != self.target {
            let shown = |target: Option<&String>| target.map_or(Shown::Absent, |target| target.as_str().into());
            diff.push("target", shown(current.as_ref()), shown(self.target.as_ref()));
            let change = match self.target {
                Some(_) => PathChange::Write,
                None => PathChange::Remove,
            };
            system.require_changeable(&self.path, change)?;
        }
        if (self.owner.is_some() || self.group.is_some()) && !system.is_simulated() {
            let attributes = PathAttributes {
                mode: None,
                owner: self.owner.clone(),
                group: self.group.clone(),
            };
            compare_attributes(&mut diff, system.entry(&self.path)?.as_ref(), &attributes, system)?;
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        match &self.target {
            Some(_) if !diff.has("target") => {}
            Some(target) if diff.has("type") => system.replace_with_symlink(&self.path, target)?,
            Some(target) => system.write_symlink(&self.path, target)?,
            None => system.remove(&self.path)?,
        }
        if (self.owner.is_some() || self.group.is_some()) && !system.is_simulated() {
            let group = self.group.as_ref().map(|group| format!(":{group}")).unwrap_or_default();
            let accounts = format!("{}{group}", self.owner.as_deref().unwrap_or_default());
            run(
                system,
                &["chown", "--no-dereference", "--", &accounts, self.path.as_str()],
            )?;
        }
        Ok(())
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        (self.target.is_some() && diff.has("target")).then_some(&self.path)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let entry = system.entry(&self.path)?;
        Ok(Some(entry.map_or_else(
            || "absent".to_owned(),
            |entry| format!("{:?}", entry.kind),
        )))
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, false)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.target.is_some().then(|| {
            Box::new(Self {
                path: self.path.clone(),
                target: None,
                replace: false,
                owner: None,
                group: None,
            }) as _
        })
    }

    fn effects(&self) -> Effects {
        let effects = Effects::none()
            .write(Effect::Path(self.path.clone()))
            .removing(self.target.is_none())
            .read_if(self.owner.clone().map(Effect::User))
            .read_if(self.group.clone().map(Effect::Group));
        match self.target_path() {
            Some(target) => effects
                .read(Effect::Path(target.clone()))
                .link(self.path.clone(), target),
            None => effects,
        }
    }
}
