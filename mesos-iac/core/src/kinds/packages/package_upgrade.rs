use super::package::{depend_on_repositories, is_same_package};
use crate::kinds::prelude::*;
use crate::model::{PackageChange, PackageMaintenance};
use crate::sort::OrderBy as _;
use crate::words::check_rpm_name;

/// Ensures that every installed package is at the newest version that the host's package lists offer.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package_lists(std::time::Duration::from_secs(3600)));
/// let upgrade = cx.add(package_upgrade().except("postgresql-15"));
/// cx.add(service("nginx").running().restart_on(upgrade));
/// # Ok(())
/// # }
/// ```
///
/// The plan lists every package with its old and new version. The upgrade runs as one transaction, after the declared
/// packages are applied. It does not start or restart services. A package is not upgraded if it is held, or if it is
/// declared with a version or a package file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.package-upgrade", key = name)]
#[resource(keep = "upgrades are not undone; to downgrade a package, declare its `.version(…)`")]
#[builder(package_upgrade, check = check_options)]
pub struct PackageUpgrade {
    #[param(skip, default = "all")]
    name: String,
    /// Excludes a package from the upgrade. With zypper, the package must also be held.
    #[param(each = except(package))]
    except: Vec<String>,
    /// Lets the upgrade remove replaced or conflicting packages, like `apt-get dist-upgrade`. Declared packages are
    /// never removed.
    #[param(method = allow_removals)]
    allows_removals: bool,
    /// The packages that the definition installs.
    #[param(skip)]
    declared: Vec<String>,
}

impl PackageUpgrade {
    fn check_options(&self) -> Result<()> {
        for name in &self.except {
            check_rpm_name(name).or_else(|_| check_package_name(name))?;
        }
        Ok(())
    }

    fn maintenance_operation(&self) -> PackageMaintenance<'_> {
        PackageMaintenance::Upgrade {
            except: &self.except,
            allows_removals: self.allows_removals,
        }
    }

    /// Returns the reason why a change is not allowed, if there is one.
    fn reason_to_reject(&self, change: &PackageChange) -> Option<String> {
        let name = &change.name;
        let is_among = |names: &[String]| names.iter().any(|declared| is_same_package(declared, name));
        Some(match &change.to {
            None if is_among(&self.declared) => format!("remove {name}, which the definition installs"),
            None if !self.allows_removals => format!("remove {name}; to allow this, add `.allow_removals()`"),
            _ if change.from.is_some() && is_among(&self.except) => {
                format!("change {name}, which must keep its version; declare the package with `.held()`")
            }
            _ => return None,
        })
    }
}

/// Returns a diff with one property for each package.
pub(super) fn diff_from_package_changes(mut changes: Vec<PackageChange>) -> Diff {
    changes.order();
    changes.dedup();
    let mut diff = Diff::new();
    for PackageChange { name, from, to } in changes {
        diff.push(&name, from, to);
    }
    diff
}

impl Converge for PackageUpgrade {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let changes = system.foresee_package_maintenance(self.maintenance_operation())?;
        match changes.iter().find_map(|change| self.reason_to_reject(change)) {
            Some(forbidden_change) => Err(Error::message(format!(
                "cannot upgrade the packages: that would {forbidden_change}"
            ))),
            None => Ok(diff_from_package_changes(changes).into()),
        }
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        Ok(system.maintain_packages(self.maintenance_operation())?)
    }

    fn completed(&self, owned: &OwnedPaths) -> Option<Box<dyn Resource>> {
        let fixed = owned.packages.iter().filter(|(_, is_fixed)| **is_fixed);
        let mut except: Vec<String> = fixed.map(|(name, _)| name).chain(&self.except).cloned().collect();
        except.order();
        except.dedup();
        Some(Box::new(Self {
            except,
            declared: owned.packages.keys().cloned().collect(),
            ..self.clone()
        }))
    }

    fn effects(&self) -> Effects {
        depend_on_repositories(Effects::none())
            .read(Effect::Packages)
            .provide(Effect::Packages)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn prediction(&self) -> Option<&dyn Prediction> {
        Some(self)
    }
}

impl Prediction for PackageUpgrade {
    fn upgrades_packages(&self) -> bool {
        true
    }
}

impl Pruning for PackageUpgrade {
    /// Nothing is created, but pruning must tell the user why the change is not undone.
    fn ownership(&self, _: bool) -> Option<Ownership> {
        Some(Ownership::Created)
    }
}
