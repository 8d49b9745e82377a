use crate::kinds::prelude::*;
use std::collections::HashMap;
use std::sync::Arc;

const DIVERSIONS_PATH: &str = "/var/lib/dpkg/diversions";

/// The value that dpkg's database stores in place of a package name for a local diversion.
const LOCAL_DIVERSION_MARKER: &str = ":";

/// A diversion of a packaged file; see [`dpkg_divert()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.dpkg-divert", key = path)]
pub struct DpkgDivert {
    path: AbsPath,
    to: AbsPath,
    package: Option<String>,
    renames: bool,
    present: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    deletes_own_file: bool,
}

/// Ensures that dpkg installs a package's file under another name, so that upgrades do not overwrite `path`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(dpkg_divert("/etc/issue.net"));
/// cx.add(file("/etc/issue.net").content("Authorized use only\n"));
/// # Ok(())
/// # }
/// ```
///
/// An existing file is moved to `PATH.distrib`, and is moved back when the diversion is removed. No file is ever
/// overwritten. A resource that manages `path`, such as `file` above, is applied after the diversion.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(dpkg_divert, standalone)]
pub struct DpkgDivertBuilder {
    #[param(argument)]
    path: String,
    /// Sets the path to which the packaged file is diverted. Defaults to `PATH.distrib`.
    to: Option<AbsPath>,
    /// Exempts one package from the diversion, so that this package still installs its file at the original path. By
    /// default, the diversion applies to all packages.
    #[param(method = package(name))]
    package: Option<String>,
    /// Leaves an existing file in place when the diversion is added or removed.
    #[param(method = no_rename, value = false, default = true)]
    renames: bool,
    /// Ensures that the path is not diverted.
    #[param(absent)]
    present: bool,
    /// With `.absent()`, deletes the file that took the place of the diverted one. This happens once, when the
    /// diversion is removed.
    #[param(method = delete_own_file)]
    deletes_own_file: bool,
    deferred_error: DeferredError,
}

/// Fails if the host's declared operating system does not use dpkg. `resource` names the resource in the error.
pub(super) fn require_dpkg(host: &HostView<'_>, resource: &str) -> Result<()> {
    match host.family().is_some_and(Family::uses_rpm) {
        false => Ok(()),
        true => Err(Error::message(format!(
            "invalid {resource}: this host has no dpkg; declare it only for `Family::Debian`"
        ))),
    }
}

impl Declare for DpkgDivertBuilder {
    type Out = DpkgDivert;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.dpkg-divert", AbsPath::new(&self.path)?.as_str())?)
    }

    fn build(self, host: &HostView<'_>) -> Result<DpkgDivert> {
        self.deferred_error.check()?;
        let path = AbsPath::new(&self.path)?;
        require_dpkg(host, &format!("diversion of {path}"))?;
        self.package.as_deref().map_or(Ok(()), check_package_name)?;
        let to = self.to.map_or_else(|| AbsPath::new(format!("{path}.distrib")), Ok)?;
        if to == path {
            return Err(Error::message(format!(
                "invalid diversion of {path}: the target is the same path; expected another one"
            )));
        }
        if self.deletes_own_file && (self.present || !self.renames) {
            return Err(Error::message(format!(
                "invalid diversion of {path}: `.delete_own_file()` requires `.absent()`, without `.no_rename()`"
            )));
        }
        Ok(DpkgDivert {
            path,
            to,
            package: self.package,
            renames: self.renames,
            present: self.present,
            deletes_own_file: self.deletes_own_file,
        })
    }
}

/// A map from each diverted path to its new path and the package that owns the diversion.
struct Diversions(HashMap<String, (String, String)>);

/// Returns the file that a diversion has moved away from `path`.
pub(in crate::kinds) fn diverted_entry(system: &dyn ReadSystem, path: &AbsPath) -> Result<Option<PathEntry>> {
    if system.is_simulated() {
        return Ok(None);
    }
    let Some(to) = Diversions::read(system)?
        .find(path.as_str())
        .map(|(to, _)| AbsPath::new(to))
    else {
        return Ok(None);
    };
    Ok(system.entry(&to?)?.filter(|entry| entry.kind == PathKind::File))
}

impl Diversions {
    fn read(system: &dyn ReadSystem) -> Result<Arc<Self>> {
        system.read_once(DIVERSIONS_PATH, || {
            Ok(Self::parse(&read_text(system, DIVERSIONS_PATH)?.unwrap_or_default()))
        })
    }

    /// Parses dpkg's database of diversions. Each diversion has three lines: original path, new path and package.
    fn parse(database: &str) -> Self {
        let (mut lines, mut diversions) = (database.split('\n').map(str::to_owned), HashMap::new());
        while let (Some(from), Some(to), Some(package)) = (lines.next(), lines.next(), lines.next()) {
            diversions.insert(from, (to, package));
        }
        Self(diversions)
    }

    fn find(&self, path: &str) -> Option<(&str, &str)> {
        self.0.get(path).map(|(to, package)| (to.as_str(), package.as_str()))
    }
}

impl DpkgDivert {
    /// Fails if both the original path and `to` exist, because the rename would overwrite one of the two files.
    fn reject_overwrite(&self, system: &dyn ReadSystem, to: &AbsPath) -> Result<()> {
        if self.renames && system.entry(&self.path)?.is_some() && system.entry(to)?.is_some() {
            return Err(Error::message(format!(
                "cannot change the diversion of {}: both this path and {to} exist; remove one, or add {}",
                self.path,
                if self.present {
                    "`.no_rename()`"
                } else {
                    "`.delete_own_file()` or `.no_rename()`"
                }
            )));
        }
        Ok(())
    }
}

impl Converge for DpkgDivert {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let diversions = Diversions::read(system)?;
        let mut diff = Diff::new();
        match diversions.find(self.path.as_str()) {
            None if self.present => {
                self.reject_overwrite(system, &self.to)?;
                diff.push("diverted to", Shown::Absent, self.to.as_str());
            }
            Some((to, package))
                if package != self.package.as_deref().unwrap_or(LOCAL_DIVERSION_MARKER)
                    || self.present && to != self.to.as_str() =>
            {
                let owner = match package {
                    LOCAL_DIVERSION_MARKER => "locally".to_owned(),
                    package => format!("by the package {package}"),
                };
                return Err(Error::message(format!(
                    "cannot change the diversion of {}: it is diverted to {to} {owner}; declare this diversion, or remove it first",
                    self.path
                )));
            }
            // Removing the diversion moves the diverted file back, so the original path must be free. Do not test the
            // path before `apply`, because an earlier resource in the run may still delete the file that occupies it.
            Some((to, _)) if !self.present => diff.push("diverted to", to, Shown::Absent),
            _ => {}
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let mut words = vec!["dpkg-divert", if self.renames { "--rename" } else { "--no-rename" }];
        match &self.package {
            Some(package) => words.extend(["--package", package]),
            None => words.push("--local"),
        }
        if let Some(Shown::Value(to)) = diff.changes.first().map(|change| &change.from) {
            if self.deletes_own_file && exists(system, to)? {
                system.remove(&self.path)?;
            }
            self.reject_overwrite(system, &AbsPath::new(to)?)?;
            words.extend(["--remove", self.path.as_str()]);
        } else {
            words.extend(["--divert", self.to.as_str(), "--add", self.path.as_str()]);
        }
        system.run_checked(&invoke(words)?)?;
        Ok(())
    }

    fn lasts(&self) -> bool {
        true
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| {
            Box::new(Self {
                present: false,
                ..self.clone()
            }) as _
        })
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(self.to.clone()))
            .provide(Effect::Path(self.path.clone()))
            // Depend on the parent directory, so that the order is: package, diversion, resources that use the file.
            // Those resources do not depend on the package directly, but only on the file's closest provider: this
            // diversion.
            .read_if(self.path.parent().map(Effect::Path))
            .removing(!self.present)
    }

    fn prediction(&self) -> Option<&dyn Prediction> {
        Some(self)
    }
}

impl Verification for DpkgDivert {
    /// Rejects a path that dpkg knows under its other name, with or without `/usr`. Upgrades would ignore the
    /// diversion.
    fn test_change(&self, system: &dyn ReadSystem, _: &Diff, _: &RunContext<'_>) -> Result<()> {
        let path = self.path.as_str();
        let alias = path
            .strip_prefix("/usr")
            .map_or_else(|| format!("/usr{path}"), str::to_owned);
        let is_shipped =
            |path| Ok::<_, Error>(run_read_only(system, &["dpkg-query", "--search", path])?.ended == Ended::Exit(0));
        let is_alias = self.present && is_real_host(system)? && real_path(system, &alias) == real_path(system, path);
        if is_alias && is_shipped(&alias)? && !is_shipped(path)? {
            return Err(Error::message(format!(
                "cannot divert {path}: dpkg knows this file as {alias}; divert that path"
            )));
        }
        Ok(())
    }
}

impl Compilation for DpkgDivert {
    fn shared_path(&self) -> Option<&AbsPath> {
        (!self.present && self.renames).then_some(&self.path)
    }

    fn conflict_with(&self, owner: &dyn Resource) -> Option<(String, String)> {
        let message = format!("restores {}, but {} deletes it", self.path, owner.id().ok()?);
        let hint = "remove that resource, and add `.delete_own_file()` to the diversion";
        owner.behavior().effects().removes.then(|| (message, hint.to_owned()))
    }
}

impl Prediction for DpkgDivert {
    fn moves_files(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_diversions_only_by_their_source() {
        let database = Diversions::parse("/a\n/b\n:\n/c\n/d\ndash\n/cut\n");
        assert_eq!(database.find("/c"), Some(("/d", "dash")));
        assert_eq!((database.find("/b"), database.find("/cut")), (None, None));
    }
}
