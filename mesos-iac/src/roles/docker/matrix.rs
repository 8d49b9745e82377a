use crate::model::{Finding, Level, Lint};
use crate::roles::Version;

/// `docker-version`: a Mesos agent doesn't support the Docker version on its host.
pub static DOCKER_VERSION: Lint = Lint {
    name: "docker-version",
    level: Level::Error,
    summary: "a Mesos agent doesn't support the Docker version on its host",
    page: include_str!("../lints/pages/docker-version.md"),
};

// This lint needs no check function. The role `MesosAgent` knows the versions of both Mesos and Docker, so it performs
// the check itself.
crate::lint_rule!([&DOCKER_VERSION]);

/// Returns the reason why an agent of the given Mesos version cannot use the given Docker version. Returns `None` if no
/// conflict is known. ClusterD has other rules.
///
/// ```
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::docker::clash;
///
/// // This combination broke a cluster on Photon OS.
/// assert!(clash(Version::new(0, 22, 1), Version::new(1, 8, 1)).is_some());
/// assert!(clash(Version::new(0, 23, 0), Version::new(1, 8, 1)).is_none());
/// ```
#[must_use]
pub fn clash(mesos: Version, docker: Version) -> Option<&'static str> {
    if mesos < Version::new(0, 20, 0) {
        return Some("Mesos before 0.20.0 requires an external containerizer for Docker");
    }
    if docker < Version::new(1, 0, 0) {
        return Some("Mesos requires Docker 1.0.0 or later");
    }
    if mesos < Version::new(0, 23, 0) && docker >= Version::new(1, 8, 0) {
        return Some(
            "Mesos before 0.23.0 can't parse the version of Docker 1.8 and later, and rejects it as older than 1.0.0 \
             (\"Insufficient version of Docker\")",
        );
    }
    (docker.major() >= 26).then_some("Mesos needs the image field `ContainerConfig`, which Docker 26 has removed")
}

/// Returns the finding for a conflict. `clusterd` is the release of ClusterD, if the agent is one.
pub(in crate::roles) fn check_versions(mesos: Version, clusterd: Option<Version>, docker: Version) -> Option<Finding> {
    let (program, reason, hint) = match clusterd.filter(|release| *release >= Version::new(0, 5, 0)) {
        Some(release) if release < Version::new(0, 9, 0) && docker.major() >= 29 => (
            format!("ClusterD {release}"),
            "it needs the image field `Entrypoint`, which Docker 29 omits if it is empty",
            "use ClusterD 0.9.0 or later",
        ),
        Some(_) if docker.major() >= 26 => return None,
        _ => (
            format!("Mesos {mesos}"),
            clash(mesos, docker)?,
            match docker.major() {
                26.. => "pin Docker to 25 or earlier, or use `MesosLayout::clusterd(…)`",
                _ => "use Mesos 0.23 or later with Docker 1.0 or later, or Mesos 0.20 to 0.22 with Docker 1.0 to 1.7",
            },
        ),
    };

    let message = format!("{program} does not work with Docker {docker}: {reason}");
    Some(DOCKER_VERSION.finding(message).hint(hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_only_known_conflicts() {
        let v = Version::new;
        for (mesos, docker, clashes) in [
            (v(0, 22, 0), v(1, 8, 1), true),
            (v(0, 22, 2), v(1, 7, 1), false),
            (v(0, 21, 0), v(1, 6, 2), false),
            (v(0, 19, 0), v(1, 6, 2), true),
            (v(0, 28, 2), v(0, 9, 1), true),
            (v(1, 11, 0), v(20, 10, 24), false),
        ] {
            assert_eq!(clash(mesos, docker).is_some(), clashes, "{mesos} with {docker}");
        }
    }
}
