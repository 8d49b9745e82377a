use crate::model::{Diff, Family, Os, Shown, SystemError};
use crate::words::AbsPath;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A package that a transaction changes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PackageChange {
    /// The name, with the architecture if it isn't the native one.
    pub name: String,
    /// The installed version. `None` if the package isn't installed.
    pub from: Option<String>,
    /// The new version. `None` if the package is removed.
    pub to: Option<String>,
}

impl fmt::Display for PackageChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, from, to } = self;
        match (from, to) {
            (None, Some(to)) => write!(f, "{name} {to}"),
            (Some(from), Some(to)) => write!(f, "{name} {from} → {to}"),
            (_, None) => write!(f, "{name} removed"),
        }
    }
}

/// The expected result of a package transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PackageForecast {
    /// The packages that would change, including dependencies.
    pub changes: Vec<PackageChange>,
    /// The requested packages that can't be installed or removed, each with the error that a run would report.
    pub refused: BTreeMap<String, SystemError>,
    /// Set if the host has already downloaded its package lists. Without the lists, `refused` is unreliable: a run
    /// downloads the lists first, and may then be able to install the refused packages.
    pub has_lists: bool,
}

impl PackageForecast {
    /// Returns the version that the transaction would install for a package, or `None` if it installs none.
    #[must_use]
    pub fn version(&self, name: &str) -> Option<&str> {
        let change = self.changes.iter().find(|change| change.name == name)?;
        change.to.as_deref()
    }
}

impl Diff {
    /// Replaces the diff's target version, such as "the repository's candidate", with the exact `version`. A diff that
    /// removes the package stays unchanged.
    #[must_use]
    pub(crate) fn with_exact_version(mut self, version: &str) -> Self {
        for change in &mut self.changes {
            if change.property == "version" && change.to != Shown::Absent {
                version.clone_into(match &mut change.to {
                    Shown::Value(to) => to,
                    _ => continue,
                });
            }
        }
        self
    }
}

/// Returns whether the package version `actual` matches `requested`. On rpm hosts, `requested` may omit the epoch and
/// the release.
pub(crate) fn matches_version(os: Option<&Os>, actual: &str, requested: &str) -> bool {
    if !os.and_then(Os::family).is_some_and(Family::uses_rpm) {
        return actual == requested;
    }
    let (epoch, actual) = actual.split_once(':').unwrap_or(("0", actual));
    let (requested_epoch, requested) = requested.split_once(':').unwrap_or((epoch, requested));
    epoch == requested_epoch && (actual == requested || actual.split('-').next() == Some(requested))
}

/// A package to install.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PackageRequest {
    /// The name of the package.
    pub name: String,
    /// The exact version. `None` keeps the installed version, or installs the repository's candidate version if the
    /// package is missing.
    pub version: Option<String>,
}

/// The per-package options of a transaction. Each collection is keyed by package name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PackageOptions {
    /// The packages whose recommended packages are also installed (`true`) or are skipped (`false`).
    pub recommends: BTreeMap<String, bool>,
    /// The package files on the host that are installed instead of the packages in a repository.
    pub files: BTreeMap<String, AbsPath>,
    /// The hold state that packages must have after the transaction: held (`true`) or not held (`false`). The
    /// transaction may change these packages even if they are currently held.
    pub holds: BTreeMap<String, bool>,
    /// The packages whose removal includes their configuration files.
    pub purged: BTreeSet<String>,
    /// For each package, the target release of apt, or the rpm repository to enable for its installation.
    pub sources: BTreeMap<String, String>,
}

impl PackageOptions {
    /// Options in which every package uses the defaults.
    pub(crate) const DEFAULTS: &'static Self = &Self {
        recommends: BTreeMap::new(),
        files: BTreeMap::new(),
        holds: BTreeMap::new(),
        purged: BTreeSet::new(),
        sources: BTreeMap::new(),
    };

    /// Groups packages by their `recommends` option, because package managers apply that option to a whole transaction.
    /// The group with `true` comes first, so that a dependency shared between groups also gets its recommended
    /// packages.
    pub(crate) fn group_by_recommends(&self, packages: &[PackageRequest]) -> Vec<Vec<PackageRequest>> {
        let group = |recommends: Option<bool>| {
            let is_member = |package: &&PackageRequest| self.recommends.get(&package.name).copied() == recommends;
            packages.iter().filter(is_member).cloned().collect::<Vec<_>>()
        };
        let groups = [Some(true), None, Some(false)].map(group);
        // A source applies to a whole transaction too.
        let by_source = |group: Vec<PackageRequest>| {
            let mut parts = BTreeMap::<_, Vec<_>>::new();
            group
                .into_iter()
                .for_each(|package| parts.entry(self.sources.get(&package.name)).or_default().push(package));
            parts.into_values()
        };
        groups.into_iter().flat_map(by_source).collect()
    }

    /// Returns the `recommends` option for a transaction that installs `packages`. Uses the option of the last package:
    /// in a dry run, the list also includes the packages of earlier transactions, and those come first.
    pub(crate) fn recommends_option_for(&self, packages: &[PackageRequest]) -> Option<bool> {
        self.recommends.get(&packages.last()?.name).copied()
    }
}

/// A maintenance transaction, in which the package manager decides which packages change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum PackageMaintenance<'a> {
    /// Upgrades all installed packages, and installs their new dependencies.
    Upgrade {
        /// The packages that keep their versions.
        except: &'a [String],
        /// True if the upgrade may remove packages to resolve conflicts.
        allows_removals: bool,
    },
    /// Removes the packages that were installed as dependencies and are no longer needed.
    Autoremove {
        /// True if the configuration files of the packages are removed too.
        purges: bool,
    },
}

/// A package repository as configured on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageSource {
    /// The configuration file, such as `/etc/apt/sources.list.d/mesosphere.sources`.
    pub file: AbsPath,
    /// The file name prefixes of the repository's downloaded package lists, one for each apt suite.
    pub lists: Vec<String>,
}

/// The configuration directories that, together with `RPM_CONFIG_FILES`, determine which rpm packages are available.
pub(crate) const RPM_CONFIG_DIRECTORIES: [&str; 6] = [
    "/etc/yum.repos.d",
    "/etc/zypp/repos.d",
    "/etc/pki/rpm-gpg",
    "/etc/dnf/vars",
    "/etc/dnf/modules.d",
    "/etc/yum/vars",
];
pub(crate) const RPM_CONFIG_FILES: [&str; 8] = [
    "/etc/dnf/dnf.conf",
    "/etc/dnf/plugins/versionlock.list",
    "/etc/dnf/versionlock.toml",
    "/etc/tdnf/tdnf.conf",
    "/etc/yum.conf",
    "/etc/yum/pluginconf.d/versionlock.list",
    "/etc/zypp/zypp.conf",
    "/etc/zypp/locks",
];

/// The reason why dnf, tdnf, yum or zypper failed. The failure is reported as a [`SystemError::Tool`] whose `stderr`
/// starts with the text of [`PackageFailure::summary`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PackageFailure {
    Locked,
    DiskFull,
    Signature,
    Script,
    Download,
    Excluded,
    Conflict,
    Repository,
    NotFound,
    Database,
}

impl PackageFailure {
    const ALL: [Self; 10] = [
        Self::Locked,
        Self::DiskFull,
        Self::Signature,
        Self::Script,
        Self::Download,
        Self::Excluded,
        Self::Conflict,
        Self::Repository,
        Self::NotFound,
        Self::Database,
    ];

    pub(crate) fn from_error(error: &SystemError) -> Option<Self> {
        let SystemError::Tool { stderr, .. } = error else {
            return None;
        };
        Self::ALL.into_iter().find(|cause| stderr.starts_with(cause.summary()))
    }

    pub(crate) const fn summary(self) -> &'static str {
        match self {
            Self::Locked => "locked by another program",
            Self::DiskFull => "not enough disk space",
            Self::Signature => "missing or invalid signature",
            Self::Script => "a script of a package failed",
            Self::Download => "cannot download packages",
            Self::Excluded => "the settings of the host exclude the package",
            Self::Conflict => "unresolvable dependencies",
            Self::Repository => "cannot read a repository",
            Self::NotFound => "no such package or version",
            Self::Database => "damaged package database",
        }
    }

    /// Returns whether a transaction with fewer packages would fail in the same way.
    pub(crate) const fn affects_all_packages(self) -> bool {
        matches!(self, Self::Locked | Self::Repository | Self::Database)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn diff_shows_exact_version_unless_removing() {
        let mut diff = Diff::new();
        diff.push("version", Shown::Absent, "the repository's candidate");
        let to = |diff: &Diff| diff.changes[0].to.to_string();
        assert_eq!(to(&diff.clone().with_exact_version("3.8.0-11")), "3.8.0-11");
        let mut removal = Diff::new();
        removal.push("version", "3.8.0-11", Shown::Absent);
        assert_eq!(to(&removal.with_exact_version("3.8.0-12")), "absent");
    }

    #[test]
    fn formats_package_changes() {
        let format = |from: Option<&str>, to: Option<&str>| {
            let owned = |version: Option<&str>| version.map(str::to_owned);
            let change = PackageChange {
                name: "zookeeper".into(),
                from: owned(from),
                to: owned(to),
            };
            change.to_string()
        };
        assert_eq!(format(None, Some("3.8")), "zookeeper 3.8");
        assert_eq!(format(Some("3.7"), Some("3.8")), "zookeeper 3.7 → 3.8");
        assert_eq!(format(Some("3.7"), None), "zookeeper removed");
    }
}
