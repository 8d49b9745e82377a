use super::super::agents::DOCKER_PACKAGES;
use super::mesos::Daemon;
use crate::kinds::Package;
use crate::lint::LintHost;
use crate::model::Os;
use crate::roles::docker::DockerAt;
use crate::roles::marathon::MarathonApi;
use crate::roles::mesos::clusterd::{self, Clusterd};
use crate::roles::mesos::{MesosAgentAt, MesosMasterAt};
use crate::roles::version::{Version, leading_numbers};
use std::fmt;

/// Upstream version of a program, without the epoch and revision of its package. For example, the package version
/// `0.22.1-1.0.ubuntu1404` has the release `0.22.1`, and `1:3.8.0-11` has the release `3.8.0`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Release(pub(crate) [u32; 3]);

impl Release {
    /// Parses a package version, ignoring any epoch. Returns `None` unless the version begins with at least two
    /// numbers.
    pub(crate) fn parse(version: &str) -> Option<Self> {
        match leading_numbers(version)[..] {
            [major, minor] => Some(Self([major, minor, 0])),
            [major, minor, patch] => Some(Self([major, minor, patch])),
            _ => None,
        }
    }

    /// Converts the release to a [`Version`], the type that roles and flag tables use.
    pub(crate) fn version(self) -> Version {
        let [major, minor, patch] = self.0.map(|number| u16::try_from(number).unwrap_or(u16::MAX));
        Version::new(major, minor, patch)
    }

    pub(crate) fn is_at_least(self, major: u32, minor: u32) -> bool {
        (self.0[0], self.0[1]) >= (major, minor)
    }
}

impl From<Version> for Release {
    fn from(version: Version) -> Self {
        Self([version.major(), version.minor(), version.patch()].map(u32::from))
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

/// Returns the first package in `names` that the host installs.
pub(crate) fn find_installed_package<'c>(host: &LintHost<'c>, names: &[&str]) -> Option<&'c Package> {
    names
        .iter()
        .find_map(|name| host.get::<Package>(name).filter(|package| package.is_present()))
}

/// Returns the release to which a package is pinned. Uses the first package in `names` that the host installs.
pub(crate) fn pinned_release(host: &LintHost<'_>, names: &[&str]) -> Option<Release> {
    Release::parse(find_installed_package(host, names)?.version()?)
}

/// Returns the Mesos release from the package pin, or from the role if there is no pin.
pub(crate) fn mesos_release(host: &LintHost<'_>, daemon: Daemon) -> Option<Release> {
    let role_version = || match daemon {
        Daemon::Master => host.endpoints::<MesosMasterAt>().next().map(|master| master.version),
        Daemon::Agent => host.endpoints::<MesosAgentAt>().next().map(|agent| agent.version),
    };
    pinned_release(host, &["mesos", clusterd::PACKAGE]).or_else(|| role_version().map(Release::from))
}

/// Returns the release of ClusterD from the package pin or from the role, or `None` if the host has no ClusterD. An
/// unpinned package counts as 0.9.0.
pub(crate) fn clusterd_release(host: &LintHost<'_>) -> Option<Version> {
    let package = find_installed_package(host, &[clusterd::PACKAGE]);
    let pinned = package.and_then(|package| Release::parse(package.version()?.split_once('-')?.1));
    let of_role = host.endpoints::<Clusterd>().next().map(|clusterd| clusterd.release);

    pinned
        .map(Release::version)
        .or(of_role)
        .or(package.map(|_| Version::new(0, 9, 0)))
}

/// Returns the Marathon release from the package pin, or from the role if there is no pin.
pub(crate) fn marathon_release(host: &LintHost<'_>) -> Option<Release> {
    // A host may also publish the API endpoint of a Marathon that runs elsewhere. Use an endpoint only if it has the
    // host's own address.
    let is_local = |api: &&MarathonApi| {
        let address = host.view().addr().ok();
        address.and_then(|address| address.parse().ok()) == Some(api.addr.ip())
    };
    let role_version = || host.endpoints::<MarathonApi>().find(is_local).map(|api| api.version);
    pinned_release(host, &["marathon"]).or_else(|| role_version().map(Release::from))
}

/// Returns the Docker release from the package pin, or from the role if there is no pin.
pub(crate) fn docker_release(host: &LintHost<'_>) -> Option<Release> {
    let role_version = || host.endpoints::<DockerAt>().next().map(|docker| docker.version);
    pinned_release(host, &DOCKER_PACKAGES).or_else(|| role_version().map(Release::from))
}

/// Returns the major and minor version of an operating system. Further numbers are ignored, so `7.9.2009` gives
/// `(7, 9)`.
pub(crate) fn parse_os_version(os: &Os) -> Option<(u32, u32)> {
    let mut parts = os.version.as_deref()?.split('.');
    let major = parts.next()?.parse().ok()?;
    Some((major, parts.next().unwrap_or("0").parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_release_in_a_package_version() {
        let parse = |text: &str| Release::parse(text).map(|release| release.to_string());
        assert_eq!(parse("0.22.1-1.0.ubuntu1404").as_deref(), Some("0.22.1"));
        assert_eq!(parse("1:3.8.0-11+deb12u2").as_deref(), Some("3.8.0"));
        assert_eq!(parse("1.4.*").as_deref(), Some("1.4.0"));
        assert_eq!(parse("5:24.0.7-1~debian").as_deref(), Some("24.0.7"));
        assert_eq!(parse("1.11-rc1").as_deref(), Some("1.11.0"));
        assert_eq!(parse("7"), None);
        assert_eq!(parse(""), None);
    }

    #[test]
    fn reads_versions_of_operating_systems() {
        for (text, version) in [
            ("7.9.2009", Some((7, 9))),
            ("8.4", Some((8, 4))),
            ("12", Some((12, 0))),
            ("trixie", None),
        ] {
            assert_eq!(parse_os_version(&Os::new("centos", text)), version, "{text}");
        }
    }

    #[test]
    fn compares_releases_numerically() {
        assert!(Release([0, 9, 0]) < Release([0, 22, 1]));
        assert!(Release([1, 4, 13]).is_at_least(1, 4));
        assert!(!Release([1, 4, 13]).is_at_least(1, 5));
    }
}
