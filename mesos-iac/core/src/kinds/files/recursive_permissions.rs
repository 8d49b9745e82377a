use super::exclusive::reject_protected_permission_change;
use super::tree::tree_methods;
use super::tree::{TreeOptions, missing_path_error};
use crate::kinds::prelude::*;
use crate::model::TreeAttributes;

/// The owner, group and modes of everything in a directory; see [`recursive_permissions()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.recursive-permissions", key = path)]
pub struct RecursivePermissions {
    path: AbsPath,
    options: TreeOptions,
    content_only: bool,
}

/// Builder for [`RecursivePermissions`]; see [`recursive_permissions()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct RecursivePermissionsBuilder {
    path: String,
    options: TreeOptions,
    content_only: bool,
    deferred_error: DeferredError,
}

/// Ensures that a directory and everything in it have the given owner, group and modes. A subdirectory with its own
/// `recursive_permissions` is skipped.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(recursive_permissions("/srv/app").owner("app").file_mode(0o640).directory_mode(0o750));
/// # Ok(())
/// # }
/// ```
///
/// The directory must exist. Resources that create the directory or write into it, such as an
/// [`archive`](crate::kinds::archive()), are applied first. If another resource declares a path inside the directory, that
/// path keeps its own attributes.
///
/// Symbolic links inside the directory are neither followed nor changed. Hard links share their attributes, so changing
/// a file also changes its hard links outside the directory. The resource therefore refuses to change a file with
/// several hard links, unless root owns the directory that contains the file.
///
/// Mount points, devices, sockets and pipes are skipped. System directories such as `/etc` and `/var/lib` are rejected.
/// A plan shows the number of entries that differ. The old attributes are not saved, so neither `--prune` nor a revert
/// by `--confirm` restores them.
pub fn recursive_permissions(path: impl Into<String>) -> RecursivePermissionsBuilder {
    RecursivePermissionsBuilder {
        path: path.into(),
        options: TreeOptions::default(),
        content_only: false,
        deferred_error: DeferredError::default(),
    }
}

impl RecursivePermissionsBuilder {
    tree_methods!();

    /// Leaves the directory itself unchanged. Use this option if another resource gives the directory different
    /// attributes.
    pub const fn content_only(mut self) -> Self {
        self.content_only = true;
        self
    }
}

impl Declare for RecursivePermissionsBuilder {
    type Out = RecursivePermissions;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        let path = AbsPath::new(&self.path)?;
        Ok(ResourceId::new("core.recursive-permissions", path.as_str())?)
    }

    fn build(self, _: &HostView<'_>) -> Result<RecursivePermissions> {
        self.deferred_error.check()?;
        self.options.validate()?;
        let permissions = RecursivePermissions {
            path: AbsPath::new(&self.path)?,
            options: self.options,
            content_only: self.content_only,
        };
        reject_protected_permission_change(&permissions.path)?;
        if permissions.describe().is_empty() {
            return Err(Error::message(format!(
                "incomplete permissions of {}: expected an owner, a group or a mode",
                permissions.path
            )));
        }
        Ok(permissions)
    }
}

impl RecursivePermissions {
    fn describe(&self) -> String {
        let options = &self.options;
        let parts = [
            options.owner.as_ref().map(|owner| format!("owner {owner}")),
            options.group.as_ref().map(|group| format!("group {group}")),
            options.file_mode.map(|mode| format!("file mode {mode}")),
            options.directory_mode.map(|mode| format!("directory mode {mode}")),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }

    fn with_attributes<T>(&self, action: impl FnOnce(&TreeAttributes<'_>) -> T) -> T {
        action(&TreeAttributes {
            owner: self.options.owner.as_deref(),
            group: self.options.group.as_deref(),
            file_mode: self.options.file_mode,
            directory_mode: self.options.directory_mode,
            is_excluded: &|name| self.options.excludes(name) || self.options.kept.contains(name),
            is_kept: &|name| self.content_only && name.is_empty() || self.options.declared.contains(name),
        })
    }
}

impl Converge for RecursivePermissions {
    fn validate(&self) -> Result<()> {
        self.options.validate()
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let top = system.resolve(&self.path)?;
        reject_protected_permission_change(&top)?;
        if system.entry(&top)?.is_none() {
            return Err(missing_path_error(&self.path, system));
        }
        let count = self.with_attributes(|desired| system.count_tree(&top, Some(desired)))?;
        let mut diff = Diff::new();
        if let Some(example) = &count.example {
            let example = top.join(example).unwrap_or(top);
            diff.push(
                "permissions",
                format!("different on {count}, such as {example}"),
                self.describe(),
            );
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let top = system.resolve(&self.path)?;
        Ok(self.with_attributes(|desired| system.set_tree_attributes(&top, desired))?)
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn inspects(&self) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn lasts(&self) -> bool {
        true
    }

    fn completed(&self, paths: &OwnedPaths) -> Option<Box<dyn Resource>> {
        let mut completed = self.clone();
        completed.options.declared = paths.fully_managed_below(&self.path);
        completed.options.kept = paths.recursive_permission_paths_below(&self.path);
        Some(Box::new(completed))
    }

    fn effects(&self) -> Effects {
        let effects = self.options.effects().write(Effect::Permissions(self.path.clone()));
        effects
            .read(Effect::Path(self.path.clone()))
            .read(Effect::Tree(self.path.clone()))
    }
}
