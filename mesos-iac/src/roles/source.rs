use crate::kinds::{AptRepositoryBuilder, PackageBuilder, YumRepositoryBuilder, archive, download, package};
use crate::mirror::Mirror;
use crate::model::{ByFamily, Cx, Declare as _, Dependencies, Dependency, Family, HostView, Result, by_family};
use crate::roles::common::uses_rpm;
use crate::roles::{Version, pins};

/// Source of a role's software: packages, an archive, or an existing installation on the host.
///
/// The type has no default value, because the public package repositories of Mesos and Marathon no longer exist.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::roles::Source;
///
/// // Pinned packages from a mirror.
/// let mirror = apt_repository("mesos").uri("http://mirror.example/mesos").suite("stable").component("main").unsigned();
/// let source = Source::packages(["mesos"]).version("1.11.0-2.0.1").repository(mirror);
/// // An archive, verified by its digest and unpacked to a prefix.
/// let digest = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// let archive = Source::archive("/opt/marathon", "http://mirror.example/marathon-1.5.15.tgz", digest);
/// // Already installed: built from source, or part of the image.
/// let present = Source::present();
/// ```
#[derive(Debug, Clone)]
#[must_use = "a source has no effect until it is passed to a role"]
pub struct Source {
    origin: Origin,
    version: Option<String>,
    pub(super) repository: Option<Repository>,
    versions: ByFamily<String>,
    alternatives: ByFamily<Box<Self>>,
}

#[derive(Debug, Clone)]
enum Origin {
    Packages(Vec<String>),
    Archive {
        prefix: String,
        url: String,
        sha256: String,
    },
}

/// A package repository that a role adds to the host. The role also adds the repository's signing key, if there is one.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Repository {
    /// A repository for apt.
    Apt(AptRepositoryBuilder),
    /// A repository for dnf, yum, tdnf or zypper.
    Yum(YumRepositoryBuilder),
    /// A package mirror, which works with every package manager. The mirror's lock file determines the package
    /// versions.
    Mirror(Mirror),
}

impl From<&Mirror> for Repository {
    fn from(mirror: &Mirror) -> Self {
        Self::Mirror(mirror.clone())
    }
}

impl From<AptRepositoryBuilder> for Repository {
    fn from(repository: AptRepositoryBuilder) -> Self {
        Self::Apt(repository)
    }
}

impl From<YumRepositoryBuilder> for Repository {
    fn from(repository: YumRepositoryBuilder) -> Self {
        Self::Yum(repository)
    }
}

impl PartialEq for Source {
    /// Compares two sources by their `Debug` output, because the repository builders do not implement `PartialEq`.
    fn eq(&self, other: &Self) -> bool {
        format!("{self:?}") == format!("{other:?}")
    }
}

impl Source {
    const fn new(origin: Origin) -> Self {
        Self {
            origin,
            version: None,
            repository: None,
            versions: by_family(),
            alternatives: by_family(),
        }
    }

    /// Installs packages, by default from the repositories of the host.
    pub fn packages<N: Into<String>>(names: impl IntoIterator<Item = N>) -> Self {
        Self::new(Origin::Packages(names.into_iter().map(Into::into).collect()))
    }

    /// Makes the host download an archive from `url`, verify the digest, and unpack the archive. The archive must have
    /// a single top-level directory. The content of that directory is unpacked to `prefix`.
    pub fn archive(prefix: impl Into<String>, url: impl Into<String>, sha256: impl Into<String>) -> Self {
        Self::new(Origin::Archive {
            prefix: prefix.into(),
            url: url.into(),
            sha256: sha256.into(),
        })
    }

    /// Installs nothing, because the host already has the software or another role installs it.
    pub fn present() -> Self {
        Self::packages::<String>([])
    }

    /// Pins the packages to a version in the package manager's format.
    pub fn version(mut self, version: impl Into<String>) -> Self {
        self.version = Some(version.into());
        self
    }

    /// Pins the packages to `version` on hosts of the given Linux families. On these hosts, this version overrides any
    /// other pinned version.
    pub fn version_on(mut self, families: impl AsRef<[Family]>, version: impl Into<String>) -> Self {
        self.versions = self.versions.on(families, version.into());
        self
    }

    /// Sets an alternative source for hosts of the given Linux families. The alternative has its own packages, pinned
    /// version and repository.
    pub fn on(mut self, families: impl AsRef<[Family]>, source: Self) -> Self {
        self.alternatives = self.alternatives.on(families, Box::new(source));
        self
    }

    /// Returns the source to use on `host`, after applying any overrides for the host's Linux family.
    pub(super) fn for_host(&self, host: &HostView<'_>) -> Result<Self> {
        let mut source = match self.alternatives.get(host)? {
            Some(alternative) => alternative.for_host(host)?,
            None => self.clone(),
        };
        source.version = self.versions.get(host)?.or(source.version);
        Ok(source)
    }

    /// Returns the package names of this source. Ignores the alternative sources that [`on`](Self::on) sets for
    /// particular families.
    pub(super) fn package_names(&self) -> &[String] {
        match &self.origin {
            Origin::Packages(names) => names,
            Origin::Archive { .. } => &[],
        }
    }

    /// Returns whether the source installs rpm packages on a host.
    pub(super) fn installs_rpms(&self, host: &HostView<'_>) -> bool {
        uses_rpm(host)
            && self
                .for_host(host)
                .is_ok_and(|source| !source.package_names().is_empty())
    }

    /// Adds a package repository to the host before the packages are installed. If the repository is a [`Mirror`], the
    /// packages are also pinned to the versions in the mirror's lock file.
    pub fn repository(mut self, repository: impl Into<Repository>) -> Self {
        self.repository = Some(repository.into());
        self
    }

    /// Returns the package version that was pinned with [`version`](Self::version). Ignores versions that are set for
    /// particular Linux families.
    #[must_use]
    pub fn pin(&self) -> Option<&str> {
        self.version.as_deref()
    }

    pub(super) fn pinned_version_of(&self, host: &HostView<'_>, package: &str) -> Result<Option<&str>> {
        match &self.repository {
            Some(Repository::Mirror(mirror)) => mirror.version(host, package, self.pin()).map(Some),
            _ => Ok(self.pin()),
        }
    }

    /// Checks that the packages are pinned to `version`, the software version that the role expects. Reports the lint
    /// `unpinned-version` if the pin is missing, `version-differs` if the pin differs from `version`, and
    /// `pin-without-packages` if there is a pin but no packages.
    pub fn hold_against(&self, cx: &mut Cx<'_>, software: &str, version: Version) {
        // Ignore an error from `for_host` here, because `Source::declare` reports the same error.
        let Ok(source) = self.for_host(cx) else { return };
        // Compare `version` only with the pin of the first package, which contains the software itself. A mirror may
        // pin the other packages to different versions.
        let first = source.package_names().first();
        let Ok(pin) = first.map_or(Ok(source.pin()), |name| source.pinned_version_of(cx, name)) else {
            return;
        };
        if let Some(finding) = pins::check_pin(source.package_names(), pin, software, version) {
            cx.report(finding);
        }
    }

    /// Declares the resources that install the software: either the repository and packages, or the archive. The
    /// callback `provides` records which units, paths and users each package creates.
    pub fn declare(&self, cx: &mut Cx<'_>, provides: impl Fn(PackageBuilder) -> PackageBuilder) -> Installed {
        self.declare_after(cx, Vec::new(), provides)
    }

    /// Like [`Self::declare`], but installs the packages after the resources in `earlier`.
    pub(super) fn declare_after(
        &self,
        cx: &mut Cx<'_>,
        mut earlier: Vec<Dependency>,
        provides: impl Fn(PackageBuilder) -> PackageBuilder,
    ) -> Installed {
        let source = self.for_host(cx).unwrap_or_else(|error| {
            cx.record_error(error);
            Self::present()
        });
        match source.repository.clone() {
            Some(Repository::Apt(apt)) => cx.add(apt).add_to(&mut earlier),
            Some(Repository::Yum(yum)) => cx.add(yum).add_to(&mut earlier),
            Some(Repository::Mirror(mirror)) => {
                if let Err(error) = mirror.declare(cx) {
                    cx.record_error(error);
                    return Installed(Vec::new());
                }
            }
            None => {}
        }
        let mut handles = Vec::new();
        match &source.origin {
            Origin::Packages(names) => {
                for name in names {
                    let mut package = provides(package(name));
                    match source.pinned_version_of(cx, name) {
                        Ok(Some(version)) => package = package.version(version),
                        Ok(None) => {}
                        Err(error) => cx.record_error(error),
                    }
                    cx.add(package.after(earlier.clone())).add_to(&mut handles);
                }
            }
            Origin::Archive { prefix, url, sha256 } => {
                let file = format!("{prefix}.archive");
                let downloaded = cx.add(download(&file).url(url).sha256(sha256));
                let archive = archive(prefix).from(&file).sha256(sha256).strip(1);
                cx.add(archive.after(downloaded)).add_to(&mut handles);
            }
        }
        Installed(handles)
    }
}

/// Handles of the packages or the archive that a [`Source`] declared. mesos-iac prevents package scripts from
/// restarting services. To restart a service after an upgrade, pass these handles to the service's `restart_on`.
#[derive(Debug, Clone)]
pub struct Installed(Vec<Dependency>);

impl Dependencies for Installed {
    fn add_to(self, dependencies: &mut Vec<Dependency>) {
        dependencies.extend(self.0);
    }
}
