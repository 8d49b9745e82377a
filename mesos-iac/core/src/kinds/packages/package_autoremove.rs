use super::package::is_same_package;
use super::package_upgrade::diff_from_package_changes;
use crate::kinds::prelude::*;
use crate::model::PackageMaintenance;

/// Ensures that no unused dependencies are installed, with apt or dnf.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("apache2").absent());
/// cx.add(package_autoremove());
/// # Ok(())
/// # }
/// ```
///
/// The plan lists every package to remove. The removal runs after the `package` resources and after
/// [`package_upgrade`](crate::kinds::package_upgrade()). A `package` resource marks its package as manually installed,
/// which protects it from the removal. If such a resource is ordered after the removal, its package may still look
/// unused. The removal then fails instead of removing that package.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.package-autoremove", key = name)]
#[resource(keep = "removed packages are not reinstalled; declare the packages that you need")]
#[builder(package_autoremove, finish)]
pub struct PackageAutoremove {
    #[param(skip, default = "unused")]
    name: String,
    /// Also deletes the configuration files of the removed packages. Only for apt.
    #[param(method = purge)]
    purges: bool,
    /// The packages that the definition installs.
    #[param(skip)]
    declared: Vec<String>,
}

impl PackageAutoremoveBuilder {
    fn finish(self, host: &HostView<'_>) -> Result<PackageAutoremove> {
        let problem = match host.family() {
            Some(Family::Suse) => "zypper has no such command; declare it only for hosts with apt or dnf",
            Some(family) if family.uses_rpm() && self.resource.purges => {
                "rpm cannot purge packages; omit `.purge()` on this host"
            }
            _ => return Ok(self.resource),
        };
        Err(Error::message(format!("invalid removal of unused packages: {problem}")))
    }
}

impl PackageAutoremove {
    const fn maintenance_operation(&self) -> PackageMaintenance<'static> {
        PackageMaintenance::Autoremove { purges: self.purges }
    }
}

impl Converge for PackageAutoremove {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        Ok(diff_from_package_changes(system.foresee_package_maintenance(self.maintenance_operation())?).into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        // Refuse to remove a package that the definition installs. In `check`, this test would give false alarms: the
        // package may look unused until its own resource marks it as manually installed, which does not happen during a
        // plan.
        let changes = system.foresee_package_maintenance(self.maintenance_operation())?;
        let is_declared = |name: &&String| self.declared.iter().any(|declared| is_same_package(declared, name));
        if let Some(name) = changes.iter().map(|change| &change.name).find(is_declared) {
            return Err(Error::message(format!(
                "cannot remove the unused packages: that would remove {name}, which the definition installs; order that \
                 package before the removal, or mark it as manually installed"
            )));
        }
        Ok(system.maintain_packages(self.maintenance_operation())?)
    }

    fn completed(&self, owned: &OwnedPaths) -> Option<Box<dyn Resource>> {
        Some(Box::new(Self {
            declared: owned.packages.keys().cloned().collect(),
            ..self.clone()
        }))
    }

    fn effects(&self) -> Effects {
        // Run after the declared packages are installed or removed. Reading only `Effect::Packages` would order this
        // resource before package removals. Reading `Effect::Repositories` too prevents that.
        Effects::none().read(Effect::Repositories).read(Effect::Packages)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }
}

impl Pruning for PackageAutoremove {
    /// Nothing is created, but pruning must tell the user why the change is not undone.
    fn ownership(&self, _: bool) -> Option<Ownership> {
        Some(Ownership::Created)
    }
}
