//! The package of ClusterD, and the repository of its maker.

use crate::kinds::{apt_pin, apt_repository, directory, download, package, service};
use crate::model::{Cx, Declare as _, Dependencies as _, Dependency, Endpoint, Error, Result};
use crate::prelude::safeguard;
use crate::roles::pins::check_pin;
use crate::roles::version::leading_numbers;
use crate::roles::{Repository, Source, Version};

pub(in crate::roles) const PACKAGE: &str = "aventer-mesos";

/// Name of the repository and of its pin.
pub(in crate::roles) const REPOSITORY: &str = "clusterd";

const SERVER: &str = "rpm.aventer.biz";
const KEY_URL: &str = "https://www.aventer.biz/assets/support_aventer.asc";
const KEY_FILE: &str = "/etc/apt/keyrings/clusterd.asc";

/// The release of Mesos that every release of ClusterD reports.
const MESOS_VERSION: Version = Version::new(1, 11, 0);

/// Oldest supported release. Earlier packages for Debian look for their data in a wrong directory.
const OLDEST_RELEASE: Version = Version::new(0, 7, 1);

/// Script that fails unless apt can replace Mesos with the package `$1`. A removed Mesos may be impossible to get again.
const CAN_REPLACE: &str = r#"result=$(apt-get --simulate install "$1" 2>&1) ||
    { echo "Mesos stays, because apt cannot install $1: $(echo "$result" | tail -n 4)"; exit 1; }"#;

/// Defaults of the flags for CNI. Without these flags, the executor of each Docker task crashes.
pub(super) const CNI_CONFIG_DIRECTORY: &str = "/etc/mesos/cni";
pub(super) const CNI_PLUGINS_DIRECTORY: &str = "/usr/lib/cni";

/// The systems with packages: ID, version, directory on the server, and suite.
const SYSTEMS: [(&str, &str, &str, &str); 4] = [
    ("debian", "11", "Debian", "bullseye"),
    ("debian", "12", "Debian", "bookworm"),
    ("ubuntu", "22.04", "Ubuntu/jammy", "jammy"),
    ("ubuntu", "24.04", "Ubuntu/noble", "noble"),
];

/// The ClusterD of a layout. The roles expose it for the lints.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::roles) struct Clusterd {
    pub(in crate::roles) release: Version,
    /// `false` if the definition has its own source.
    pub(super) adds_repository: bool,
}

impl Endpoint for Clusterd {}

impl Clusterd {
    /// Declares what the package needs. Returns its source on this host, and the resources that must come before it.
    pub(super) fn prepare(
        self,
        cx: &mut Cx<'_>,
        version: Version,
        source: &Source,
    ) -> Result<(Source, Vec<Dependency>)> {
        if version != MESOS_VERSION || !(OLDEST_RELEASE..MESOS_VERSION).contains(&self.release) {
            return Err(Error::message(format!(
                "unsupported ClusterD {version}-{}: expected {MESOS_VERSION} in `Mesos::new`, and a release since \
                 {OLDEST_RELEASE} in `MesosLayout::clusterd`, such as 0.9.0",
                self.release
            )));
        }
        cx.add(directory("/etc/mesos"));

        let source = match self.adds_repository {
            true => self.add_repository(cx, source)?,
            false => source.for_host(cx)?,
        };
        let earlier = remove_mesos(cx, &source)?;
        self.compare_pin(cx, &source);
        Ok((source, earlier))
    }

    /// Reports a package of another release. Its version has the form `1.11.0-RELEASE.SYSTEM`.
    fn compare_pin(self, cx: &mut Cx<'_>, source: &Source) {
        if let Ok(Some(pin)) = source.pinned_version_of(cx, PACKAGE)
            && let Some((_, release)) = pin
                .split_once('-')
                .filter(|(_, release)| leading_numbers(release).len() > 1)
            && let Some(finding) = check_pin(source.package_names(), Some(release), "ClusterD", self.release)
        {
            cx.report(finding);
        }
    }

    fn add_repository(self, cx: &mut Cx<'_>, source: &Source) -> Result<Source> {
        let declared = cx.os().and_then(|os| Some((os.id.as_str(), os.version.as_deref()?)));
        let Some((id, version, path, suite)) = SYSTEMS.into_iter().find(|own| declared == Some((own.0, own.1))) else {
            return Err(Error::message(
                "unknown package of ClusterD for this host: expected Debian 11 or 12, or Ubuntu 22.04 or 24.04; declare \
                 the system, as in `.os(Os::debian(\"12\"))`, or set `.source(…)` of the layout",
            ));
        };

        let tools = ["ca-certificates", "curl"].map(|name| cx.add(package(name)));
        cx.add(directory("/etc/apt/keyrings"));
        // The key has no fixed digest, because its maker extends its validity.
        let key = cx.add(download(KEY_FILE).url(KEY_URL).without_digest().after(tools));

        // The server also has a package `zookeeper`, which must not replace that of the distribution.
        let pin = cx.add(apt_pin(REPOSITORY).package("*").origin(SERVER).priority(1));
        let repository = apt_repository(REPOSITORY).uri(&format!("http://{SERVER}/{path}"));
        let repository = repository.suite(suite).component("main").signed_by_file(KEY_FILE);
        cx.add(repository.clone().after((key, pin)));

        let default = format!("{MESOS_VERSION}-{}.{id}{}", self.release, version.replace('.', ""));
        let source = source.for_host(cx)?.repository(repository);
        Ok(source.clone().version(source.pin().unwrap_or(&default)))
    }
}

/// Removes Apache Mesos. Its package has the same files, and its agent would keep the port.
fn remove_mesos(cx: &mut Cx<'_>, source: &Source) -> Result<Vec<Dependency>> {
    let old_agent = service("mesos-slave").disabled().stopped();
    let mut removal = Vec::new();
    if source.installs_rpms(cx) || source.package_names().iter().all(|name| name != PACKAGE) {
        cx.add(old_agent).add_to(&mut removal);
        return Ok(removal);
    }

    // Logins need these modules, which the package does not depend on. Like each package, they follow all repositories.
    let modules = cx.add(package("libsasl2-modules"));
    // A plan skips the safeguard only if the guarded resources depend directly on the new repository.
    let repository = match &source.repository {
        Some(Repository::Apt(apt)) => Some(cx.add(apt.clone())),
        _ => None,
    };
    let old_agent = cx.add(old_agent.after((modules, repository)));
    let old_package = cx.add(package("mesos").absent().after((old_agent, repository)));
    (old_agent, old_package).add_to(&mut removal);

    // This fails if the lock file of a mirror lacks the package, so a mirror needs no safeguard.
    let version = source.pinned_version_of(cx, PACKAGE)?;
    if !matches!(source.repository, Some(Repository::Mirror(_))) {
        let request = version.map_or_else(|| PACKAGE.to_owned(), |version| format!("{PACKAGE}={version}"));
        let question = safeguard("clusterd-package").script(CAN_REPLACE).arguments([request]);
        cx.add(question.before(removal.clone()));
    }
    Ok(removal)
}
