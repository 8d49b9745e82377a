//! Uses apt to find newer versions of installed packages, to upgrade the whole host, and to remove unused packages.

use super::apt::{as_str_slices, read_output, simulate};
use super::apt_cli::package_operand;
use super::cache::DerivedCache;
use super::dpkg::Dpkg;
use super::root::Root;
use super::services_denied::DeniedActions;
use crate::model::{PackageChange, PackageMaintenance, PackageRequest, SystemError};
use std::collections::HashMap;

type Result<T> = std::result::Result<T, SystemError>;

/// Files and directories that determine which upgrades are available. A change to one of them invalidates the cached
/// list of upgrades. Files inside these directories need not be listed, because replacing a file also changes its
/// directory's modification time.
const UPGRADE_INPUT_PATHS: [&str; 8] = [
    "/var/lib/dpkg/status",
    "/var/lib/apt/lists",
    "/etc/apt/apt.conf",
    "/etc/apt/apt.conf.d",
    "/etc/apt/preferences",
    "/etc/apt/preferences.d",
    "/etc/apt/sources.list",
    "/etc/apt/sources.list.d",
];

/// Cached output of `apt list --upgradable`. It maps each package name to a list of `(new version, architecture)`
/// pairs.
#[derive(Debug, Default)]
pub(super) struct UpgradablePackages(DerivedCache<HashMap<String, Vec<(String, String)>>>);

impl UpgradablePackages {
    pub(super) fn newer_version(&self, root: &Root, dpkg: &Dpkg, name: &str) -> Result<Option<String>> {
        let Some(record) = dpkg.record(name)? else {
            return Ok(None);
        };
        let list = || Ok(parse_upgradable_list(&read_output(&["apt", "list", "--upgradable"])?));
        let all = self.0.get(root, &UPGRADE_INPUT_PATHS, list)?;
        let mut candidates = all
            .get(name.split(':').next().unwrap_or_default())
            .into_iter()
            .flatten();
        // Let `all` match any architecture, because an upgrade can change a package's architecture to `all` or away
        // from it.
        let fits = |architecture: &str| {
            architecture == record.architecture || [architecture, &record.architecture].contains(&"all")
        };
        let found = candidates.find(|(_, architecture)| fits(architecture));
        Ok(found.map(|(version, _)| version.clone()))
    }
}

/// Parses lines such as `jq/stable 1.6-2.1 amd64 [upgradable from: 1.6-2]`.
fn parse_upgradable_list(text: &str) -> HashMap<String, Vec<(String, String)>> {
    let mut all = HashMap::<_, Vec<_>>::new();
    for line in text.lines() {
        if let [source, version, architecture, ..] = *line.split(' ').collect::<Vec<_>>()
            && let Some((name, _)) = source.split_once('/')
        {
            all.entry(name.to_owned())
                .or_default()
                .push((version.to_owned(), architecture.to_owned()));
        }
    }
    all
}

/// Returns the changes that `maintenance` would make. For an upgrade, the result includes the packages of any
/// interrupted transaction, because a run finishes that transaction first.
pub(super) fn forecast(dpkg: &Dpkg, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>> {
    let mut changes = simulate(&as_str_slices(&maintenance_arguments(dpkg, maintenance)?))?;
    if matches!(maintenance, PackageMaintenance::Upgrade { .. }) {
        for name in dpkg.unfinished_packages()? {
            if !changes.iter().any(|change| change.name == name) {
                changes.push(PackageChange {
                    from: Some("partially installed".to_owned()),
                    to: dpkg.record(&name)?.map(|record| record.version),
                    name,
                });
            }
        }
    }
    Ok(changes)
}

/// Returns the apt-get arguments that perform `maintenance`.
pub(super) fn maintenance_arguments(dpkg: &Dpkg, maintenance: PackageMaintenance<'_>) -> Result<Vec<String>> {
    let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
    match maintenance {
        PackageMaintenance::Autoremove { purges: false } => Ok(words("--auto-remove autoremove")),
        PackageMaintenance::Autoremove { purges: true } => Ok(words("--auto-remove --purge autoremove")),
        PackageMaintenance::Upgrade {
            except,
            allows_removals,
        } => {
            let mut arguments = words(match allows_removals {
                true => "--only-upgrade dist-upgrade --",
                false => "--only-upgrade --no-remove --with-new-pkgs upgrade --",
            });
            if !dpkg.unfinished_packages()?.is_empty() {
                arguments.insert(0, "--fix-broken".to_owned());
            }
            for name in except {
                // Exclude the package from the upgrade by requesting its installed version. apt-get would normally mark
                // a requested package as manually installed, but `--only-upgrade` above prevents that.
                if let Some(version) = dpkg.version(name)?
                    && !dpkg.is_held(name)?
                {
                    let (name, version) = (name.clone(), Some(version));
                    arguments.push(package_operand(&PackageRequest { name, version })?);
                }
            }
            Ok(arguments)
        }
    }
}

/// Returns the service actions that package scripts may not perform during `maintenance`.
pub(super) const fn denied_service_actions(maintenance: PackageMaintenance<'_>) -> DeniedActions {
    match maintenance {
        PackageMaintenance::Upgrade { .. } => DeniedActions::Everything,
        PackageMaintenance::Autoremove { .. } => DeniedActions::AllButStop,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_upgrades_for_each_architecture() {
        let all = parse_upgradable_list(
            "Listing...\nlibc6/stable,stable-security 2.36-9 amd64 [upgradable from: 2.36-8]\n\
             libc6/stable 2.36-9 i386 [upgradable from: 2.36-8]\n",
        );
        assert_eq!(all.len(), 1);
        assert_eq!(all["libc6"][1], ("2.36-9".to_owned(), "i386".to_owned()));
    }
}
