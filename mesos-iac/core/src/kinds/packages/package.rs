use crate::kinds::prelude::*;
use crate::model::{
    Code, Entry, PackageOptions, PackageRequest, Problem, Problems, RPM_CONFIG_DIRECTORIES, RPM_CONFIG_FILES,
    matches_version,
};
use crate::words::{check_package_version, check_rpm_name, check_rpm_version};

/// Paths that configure apt. Packages are installed after the resources that change these paths.
const APT_CONFIG_DIRECTORIES: [&str; 7] = [
    "/etc/apt/sources.list.d",
    "/etc/apt/preferences.d",
    "/etc/apt/apt.conf.d",
    "/etc/apt/auth.conf.d",
    "/etc/apt/keyrings",
    "/etc/apt/trusted.gpg.d",
    "/usr/share/keyrings",
];
const APT_CONFIG_FILES: [&str; 4] = [
    "/etc/apt/sources.list",
    "/etc/apt/preferences",
    "/etc/apt/apt.conf",
    "/etc/apt/auth.conf",
];

/// Name of the diff property for the "automatically installed" mark.
const MARK_PROPERTY: &str = "mark";
const HELD_PROPERTY: &str = "held";
const VERSION_PROPERTY: &str = "version";

/// A package; see [`package()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.package", key = name)]
pub struct Package {
    name: String,
    present: bool,
    version: Option<String>,
    provides: Vec<Effect>,
    #[serde(default, skip_serializing_if = "Options::is_default")]
    options: Options,
}

/// The rarely used options of a package resource.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Options {
    latest: bool,
    recommends: Option<bool>,
    purge: bool,
    held: Option<bool>,
    file: Option<AbsPath>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    source: Option<String>,
    /// True if pruning installs the removed package again, and starts its service.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    returns: bool,
}

impl Options {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Builder for a [`Package`]; see [`package()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct PackageBuilder {
    name: String,
    names: ByFamily<String>,
    present: bool,
    version: Option<String>,
    versions: ByFamily<String>,
    provides: Vec<Effect>,
    options: Options,
    deferred_error: DeferredError,
}

/// Ensures that a package is installed, with apt, dnf, tdnf, yum or zypper.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let zookeeper = cx.add(package("zookeeperd").version("3.8.0-11").provides_unit("zookeeper"));
/// cx.add(service("zookeeper").enabled().running().after(zookeeper));
/// # Ok(())
/// # }
/// ```
///
/// Edited configuration files are kept, and other packages are never removed. Installing or upgrading a package does
/// not start or restart services; use [`service`](crate::kinds::service()) for that.
///
/// The package is marked as manually installed, so `autoremove` keeps it. A virtual package, such as
/// `mail-transport-agent`, counts as installed if an installed package provides it. If a virtual package has several
/// possible providers, declare one of the providers instead.
///
/// A package is applied before the resources that use its files or units. These files and units are unknown until the
/// package is installed, so by default a package `NAME` is assumed to provide the unit `NAME` and the paths
/// `/etc/NAME`, `/etc/default/NAME`, `/etc/sysconfig/NAME`, `/var/lib/NAME` and `/var/log/NAME`. Declare anything else
/// with `.provides_unit(…)`, `.provides_path(…)` and `.provides_user(…)`.
#[reference]
pub fn package(name: impl PackageName) -> PackageBuilder {
    PackageBuilder {
        name: name.into_name(),
        present: true,
        version: None,
        versions: by_family(),
        provides: Vec::new(),
        options: Options::default(),
        deferred_error: DeferredError::default(),
        names: by_family(),
    }
}

/// The name of one package: any type that converts to a `String`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the name of a package",
    label = "expected one name",
    note = "for several packages, use `packages([\"a\", \"b\"])`"
)]
pub trait PackageName {
    #[doc(hidden)]
    fn into_name(self) -> String;
}

#[diagnostic::do_not_recommend]
impl<T: Into<String>> PackageName for T {
    fn into_name(self) -> String {
        self.into()
    }
}

#[reference]
impl PackageBuilder {
    /// Sets the exact version. Any installed version is accepted by default.
    ///
    /// The version of an rpm package may omit the epoch and the release: `2.4.57` matches `1:2.4.57-5.el9`.
    pub fn version(mut self, version: impl Into<String>) -> Self {
        self.version = Some(version.into());
        self
    }

    /// Sets the version for hosts of the given families. On these hosts, it overrides [`version`](Self::version).
    pub fn version_on(mut self, families: impl AsRef<[Family]>, version: impl Into<String>) -> Self {
        self.versions = self.versions.on(families, version.into());
        self
    }

    /// Upgrades the package whenever the package lists of the host have a newer version.
    ///
    /// [`package_lists`](crate::kinds::package_lists()) keeps these lists up to date.
    pub const fn latest(mut self) -> Self {
        self.options.latest = true;
        self
    }

    /// Sets whether recommended packages (weak dependencies) are installed with the package.
    ///
    /// By default, apt follows the settings of the host, and rpm hosts skip recommended packages.
    pub const fn install_recommends(mut self, install: bool) -> Self {
        self.options.recommends = Some(install);
        self
    }

    /// Installs the package and its dependencies from a release such as `bookworm-backports`, or with a disabled rpm
    /// repository enabled. An installed package stays as it is.
    #[doc(alias("default_release", "target_release", "enablerepo"))]
    pub fn from_repository(mut self, name: impl Into<String>) -> Self {
        let name = validate_plain_name("release or repository", &name.into(), "._-:/");
        self.options.source = self.deferred_error.catch(name);
        self
    }

    /// Installs the package from a `.deb` or `.rpm` file on the host, and its dependencies from the repositories.
    ///
    /// The file determines the version to install. If [`version`](Self::version) is also set, the file is not needed
    /// once that version is installed.
    pub fn from_file<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.options.file = self.deferred_error.catch(AbsPath::new(path));
        self
    }

    /// Protects the package from upgrades, with `apt-mark hold`, `dnf versionlock` or `zypper addlock`.
    ///
    /// The hold does not prevent a run from installing the declared version. The run holds the package again
    /// afterwards.
    pub const fn held(mut self) -> Self {
        self.options.held = Some(true);
        self
    }

    /// Ensures that the package is not held. Holds are unmanaged by default.
    pub const fn unheld(mut self) -> Self {
        self.options.held = Some(false);
        self
    }

    /// Declares that the package contains this systemd unit.
    pub fn provides_unit<D>(mut self, unit: impl Text<D>) -> Self {
        let unit = unit.as_text();
        self.provides.push(Effect::Unit(full_unit_name(unit)));
        self
    }

    /// Declares that the package creates this path and everything below it.
    pub fn provides_path<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        let path = self.deferred_error.catch(AbsPath::new(path));
        self.provides.extend(path.map(Effect::Path));
        self
    }

    /// Declares that the package creates this user, and a group with the same name.
    pub fn provides_user<D>(mut self, user: impl Text<D>) -> Self {
        let user = user.as_text();
        if let Some(user) = self.deferred_error.catch(validate_account_name(user)) {
            self.provides.push(Effect::Group(user.clone()));
            self.provides.push(Effect::User(user));
        }
        self
    }

    /// Declares that the package creates this group.
    pub fn provides_group<D>(mut self, group: impl Text<D>) -> Self {
        let group = group.as_text();
        let group = self.deferred_error.catch(validate_account_name(group));
        self.provides.extend(group.map(Effect::Group));
        self
    }

    /// Ensures that the package is not installed. It is removed but not purged, so its configuration files are kept.
    pub const fn absent(mut self) -> Self {
        self.present = false;
        self
    }

    /// Removes the package while another one does its job. If a run has removed it, `--prune` installs it again, and
    /// starts the service of the same name.
    pub const fn replaced(mut self) -> Self {
        self.options.returns = true;
        self.absent()
    }

    /// Ensures that neither the package nor its configuration files are installed. Only for apt.
    ///
    /// Some packages also delete their data when they are purged.
    pub const fn purged(mut self) -> Self {
        self.options.purge = true;
        self.absent()
    }

    /// Returns an error message if the options conflict with each other, or do not suit the host's OS family.
    fn find_option_conflict(&self, family: Option<Family>) -> Option<String> {
        let Options {
            latest,
            recommends,
            purge,
            held,
            file,
            source,
            ..
        } = &self.options;
        let absent = (!self.present, if *purge { "purged()" } else { "absent()" });
        let (version, from_file) = ((self.version.is_some(), "version(…)"), (file.is_some(), "from_file(…)"));
        let (newest, hold) = ((*latest, "latest()"), (*held == Some(true), "held()"));
        let pairs = [
            (absent, version),
            (absent, newest),
            (absent, from_file),
            (absent, hold),
            (absent, (recommends.is_some(), "install_recommends(…)")),
            (absent, (source.is_some(), "from_repository(…)")),
            (newest, (source.is_some(), "from_repository(…)")),
            (newest, version),
            (newest, from_file),
            (newest, hold),
        ];
        if let Some(((_, one), (_, other))) = pairs.into_iter().find(|(one, other)| one.0 && other.0) {
            return Some(format!("`.{one}` cannot be combined with `.{other}`"));
        }
        let uses_rpm = family.is_some_and(Family::uses_rpm);
        let suffix = if uses_rpm { ".rpm" } else { ".deb" };
        Some(match file {
            Some(file) if !file.as_str().ends_with(suffix) => {
                format!("the file {file} has the wrong suffix for this host; expected `{suffix}`")
            }
            _ if uses_rpm && *purge => "rpm cannot purge packages; use `.absent()` on this host".to_owned(),
            _ if uses_rpm && *latest && held.is_some() => {
                "on rpm hosts, `.latest()` cannot be combined with `.unheld()`, because a lock hides newer versions"
                    .to_owned()
            }
            _ => return None,
        })
    }
}

named_on_method!(PackageBuilder);

impl Declare for PackageBuilder {
    type Out = Package;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.package", &*self.name)?)
    }

    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        match self.names.get(host)? {
            Some(name) => Ok(ResourceId::new("core.package", name)?),
            None => self.identity(),
        }
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Package> {
        self.name = self.names.get(host)?.unwrap_or(self.name);
        std::mem::take(&mut self.deferred_error).check()?;
        self.version = self.versions.get(host)?.or(self.version);
        let version = self.version.as_deref().map(with_sample_values);
        validate_name_and_version(host.family(), &self.name, version.as_deref())?;
        if let Some(problem) = self.find_option_conflict(host.family()) {
            return Err(Error::message(format!("invalid package {}: {problem}", self.name)));
        }
        Ok(Package {
            name: self.name,
            present: self.present,
            version: self.version,
            provides: self.provides,
            options: self.options,
        })
    }
}

/// Validates a package name and version against the rules of an OS family. Debian's rules apply if the family is
/// unknown.
fn validate_name_and_version(family: Option<Family>, name: &str, version: Option<&str>) -> Result<()> {
    let as_deb = check_package_name(name).and_then(|()| version.map_or(Ok(()), check_package_version));
    let as_rpm = check_rpm_name(name).and_then(|()| version.map_or(Ok(()), check_rpm_version));
    if family.is_some_and(Family::uses_rpm) {
        as_rpm?;
        if version.is_some() && name.contains(['/', '(']) {
            return Err(Error::message(format!(
                "invalid package {name}: a file or capability cannot have a version; name the package that provides it"
            )));
        }
        return Ok(());
    }
    match as_deb {
        Err(error) if as_rpm.is_ok() => {
            let hint = match family {
                None => "for an rpm package, declare the operating system of the host, such as `.os(Os::rocky(\"9\"))`",
                Some(_) => {
                    "for rpm hosts only, use `.named_on(Family::RPM, …)`, `.version_on(…)` or `Condition::family(…)`"
                }
            };
            Err(Problems::from(Problem::new(Code::InvalidValue, error.to_string()).hint(hint)).into())
        }
        other => Ok(other?),
    }
}

impl Package {
    /// Returns the name of the package.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the version, if it is pinned.
    #[must_use]
    pub fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    fn to_request(&self) -> PackageRequest {
        PackageRequest {
            name: self.name.clone(),
            version: self.version.clone(),
        }
    }

    /// Finds the installed provider of a virtual package. Returns `None` if the package has no provider.
    fn find_provider(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        Ok(system.package_provider(&self.to_request())?)
    }

    /// Returns the name of the installed package. For a virtual package, this is the package that provides it.
    fn installed_name(&self, system: &dyn ReadSystem) -> Result<String> {
        let provider = match system.package(&self.name)? {
            Some(_) => None,
            None => self.find_provider(system)?,
        };
        Ok(provider.unwrap_or_else(|| self.name.clone()))
    }

    /// Returns whether the package should be installed.
    #[must_use]
    pub const fn is_present(&self) -> bool {
        self.present
    }

    pub(crate) const fn manages_hold(&self) -> bool {
        self.options.held.is_some()
    }

    /// Returns whether the definition pins the version. An upgrade of all packages must not change a pinned version.
    pub(crate) fn has_fixed_version(&self) -> bool {
        self.version.is_some() || self.options.file.is_some() || self.options.held == Some(true)
    }

    pub(crate) const fn is_latest(&self) -> bool {
        self.options.latest
    }

    /// Collects the options of all package resources in `entries`.
    pub(crate) fn collect_options<'e>(entries: impl IntoIterator<Item = &'e Entry>) -> PackageOptions {
        let mut options = PackageOptions::default();
        for package in entries.into_iter().filter_map(Entry::as_kind::<Self>) {
            package.add_options_to(&mut options);
        }
        options
    }

    fn add_options_to(&self, all: &mut PackageOptions) {
        let (own, name) = (&self.options, || self.name.clone());
        all.recommends
            .extend(own.recommends.map(|recommends| (name(), recommends)));
        all.files.extend(own.file.clone().map(|file| (name(), file)));
        all.holds.extend(own.held.map(|is_held| (name(), is_held)));
        all.purged.extend(own.purge.then(name));
        all.sources.extend(own.source.clone().map(|source| (name(), source)));
    }

    /// Returns whether this package is virtual and an installed package provides it. Fails if such a package is
    /// declared with `.latest()`, `.held()` or `.unheld()`, because these options need a real package.
    fn is_virtual_and_provided(&self, system: &dyn ReadSystem) -> Result<bool> {
        match self.find_provider(system)? {
            Some(provider) if self.options.latest || self.options.held.is_some() => Err(Error::message(format!(
                "cannot upgrade or hold {}: it is a virtual package; declare {provider} instead",
                self.name
            ))),
            provider => Ok(provider.is_some()),
        }
    }

    /// Returns the version that must replace the installed one, if any.
    fn version_to_install(&self, system: &dyn ReadSystem, installed: &str) -> Result<Option<String>> {
        let has =
            |version: &str| Ok::<_, Error>(version == installed || system.package_has_version(&self.name, version)?);
        match &self.version {
            Some(version) if has(version)? => Ok(None),
            None if self.options.latest => Ok(system.newer_package_version(&self.name)?),
            declared => match self.version_in_file(system)?.or_else(|| declared.clone()) {
                Some(version) if !has(&version)? => Ok(Some(version)),
                _ => Ok(None),
            },
        }
    }

    /// Returns the version of the package file passed to `.from_file(…)`, or `None` if that option is not set. Fails if
    /// the package in the file does not have the declared name.
    fn version_in_file(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let Some(file) = &self.options.file else {
            return Ok(None);
        };
        let Some(PackageRequest {
            name,
            version: Some(version),
        }) = system.package_in_file(file)?
        else {
            return Ok(None);
        };
        let has_version = match &self.version {
            Some(declared) => matches_version(Some(&system.facts()?.os), &version, declared),
            None => true,
        };
        if has_version && is_same_package(&self.name, &name) {
            return Ok(Some(version));
        }
        let expected = format!("{} {}", self.name, self.version.as_deref().unwrap_or_default());
        Err(Error::message(format!(
            "invalid package file {file}: it contains {name} {version}; expected {}",
            expected.trim_end()
        )))
    }
}

/// Returns whether `declared` equals `name`. An architecture suffix in `declared`, such as `:amd64`, is ignored.
pub(super) fn is_same_package(declared: &str, name: &str) -> bool {
    let is_architecture = |suffix: &str| {
        let rpm_suffixes = [".noarch", ".x86_64", ".i686", ".i586", ".aarch64", ".ppc64le", ".s390x"];
        suffix.is_empty() || suffix.starts_with(':') || rpm_suffixes.contains(&suffix)
    };
    declared.strip_prefix(name).is_some_and(is_architecture)
}

fn is_only_mark_or_hold_change(diff: &Diff) -> bool {
    !diff.is_empty() && !diff.has(VERSION_PROPERTY)
}

/// Extends `effects` so that the resource depends on the repositories and on the package managers' configuration.
pub(super) fn depend_on_repositories(mut effects: Effects) -> Effects {
    effects = effects.read(Effect::Repositories);
    // Also depend on the package managers' configuration paths, because a definition may declare repositories as plain
    // files.
    for directory in APT_CONFIG_DIRECTORIES.into_iter().chain(RPM_CONFIG_DIRECTORIES) {
        effects = effects.read_if(AbsPath::new(directory).ok().map(Effect::Tree));
    }
    for file in APT_CONFIG_FILES.into_iter().chain(RPM_CONFIG_FILES) {
        effects = effects.read_if(AbsPath::new(file).ok().map(Effect::Path));
    }
    effects
}

impl Converge for Package {
    fn merged_with(&self, other: &dyn Resource, host: &HostView<'_>) -> Option<Result<Box<dyn Resource>>> {
        let other: &Self = (other as &dyn std::any::Any).downcast_ref()?;
        let mut merge = crate::model::Merge::default();
        let (one, two) = (&self.options, &other.options);
        let builder = PackageBuilder {
            name: self.name.clone(),
            present: merge.equal("present", &self.present, &other.present),
            version: merge.either("version", &self.version, &other.version),
            provides: merge.union("provides", &self.provides, &other.provides),
            options: Options {
                latest: merge.any("latest", &one.latest, &two.latest),
                recommends: merge.either("recommends", &one.recommends, &two.recommends),
                purge: merge.equal("purge", &one.purge, &two.purge),
                held: merge.either("held", &one.held, &two.held),
                file: merge.either("file", &one.file, &two.file),
                source: merge.either("repository", &one.source, &two.source),
                returns: one.returns && two.returns,
            },
            names: by_family(),
            versions: by_family(),
            deferred_error: DeferredError::default(),
        };
        Some(merge.finish().and_then(|()| Ok(Box::new(builder.build(host)?) as _)))
    }

    fn validate(&self) -> Result<()> {
        let check = |version| check_rpm_version(version).or_else(|_| check_package_version(version));
        Ok(self.version.as_deref().map_or(Ok(()), check)?)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let installed = system.package(&self.name)?;
        let mut diff = Diff::new();
        match (&installed, self.present) {
            (None, true) if self.options.file.is_none() && self.is_virtual_and_provided(system)? => {}
            (None, true) => {
                let desired = self.version_in_file(system)?.or_else(|| self.version.clone());
                diff.push(
                    VERSION_PROPERTY,
                    Shown::Absent,
                    desired.as_deref().unwrap_or("the repository's candidate"),
                );
            }
            (Some(version), false) => diff.push(VERSION_PROPERTY, version.as_str(), Shown::Absent),
            (Some(version), true) => {
                if let Some(desired) = self.version_to_install(system, version)? {
                    diff.push(VERSION_PROPERTY, version.as_str(), desired);
                }
            }
            (None, false) if system.package_is_unfinished(&self.name)? => {
                diff.push(VERSION_PROPERTY, "partially installed", Shown::Absent);
            }
            (None, false) if self.options.purge && system.package_has_leftovers(&self.name)? => {
                diff.push(VERSION_PROPERTY, "only configuration files", Shown::Absent);
            }
            (None, false) => {}
        }
        if self.present && diff.is_empty() && system.package_is_automatic(&self.installed_name(system)?)? {
            diff.push(MARK_PROPERTY, "automatic", "manual");
        }
        if self.present
            && self.options.held.is_some()
            && let Some(is_held) = system.package_is_held(&self.name)?
        {
            diff.compare(HELD_PROPERTY, Some(is_held), self.options.held);
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let mut options = PackageOptions::default();
        self.add_options_to(&mut options);
        match self.work(diff) {
            Work::Install(request) => {
                system.install_packages_with(&[request], &options)?;
                if self.options.returns && !system.is_simulated() {
                    system.control_unit(&full_unit_name(&self.name), crate::model::UnitAction::Start)?;
                }
            }
            Work::Remove(name) => system.remove_packages_with(&[name], &options)?,
            Work::Alone | Work::Beside => {
                if diff.has(MARK_PROPERTY) {
                    system.keep_package(&self.installed_name(system)?)?;
                }
                if let Some(is_held) = self.options.held.filter(|_| diff.has(HELD_PROPERTY)) {
                    system.hold_package(&self.name, is_held)?;
                }
            }
        }
        Ok(())
    }

    fn work(&self, diff: &Diff) -> Work {
        if is_only_mark_or_hold_change(diff) {
            return Work::Beside;
        }
        if !self.present {
            return Work::Remove(self.name.clone());
        }
        let mut request = self.to_request();
        // With `.latest()` or a package file, the check determines the version and writes it into the diff. Install
        // exactly that version. If the value contains a space, it is not a version but a description, such as "the
        // repository's candidate".
        if (self.options.latest || self.options.file.is_some())
            && let Some(Shown::Value(version)) = diff.change(VERSION_PROPERTY).map(|change| &change.to)
            && !version.contains(' ')
        {
            request.version = Some(version.clone());
        }
        Work::Install(request)
    }

    fn is_noticed(&self, diff: &Diff) -> bool {
        !is_only_mark_or_hold_change(diff)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let installed = system.package(&self.name)?;
        Ok(Some(installed.unwrap_or_else(|| "absent".to_owned())))
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(self.options.returns || diff.changes.first().is_some_and(|change| change.from == Shown::Absent))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        (self.present || self.options.returns).then(|| {
            Box::new(Self {
                name: self.name.clone(),
                present: !self.present,
                version: None,
                provides: Vec::new(),
                options: Options {
                    held: self.options.held.map(|_| false),
                    returns: self.options.returns,
                    ..Options::default()
                },
            }) as _
        })
    }

    fn effects(&self) -> Effects {
        // Assume that the package contains a systemd unit of the same name. Provide the unit even if the package must
        // be absent, so that a resource that stops the unit runs before the package is removed.
        let mut effects = Effects::none()
            .write(Effect::Package(self.name.clone()))
            .provide(Effect::Unit(full_unit_name(&self.name)))
            .removing(!self.present);
        if let Some(version) = &self.version {
            effects = effects.pin(&self.name, version);
        }
        if self.present {
            let base = self.name.split(':').next().unwrap_or_default();
            effects = depend_on_repositories(effects)
                .read(Effect::Debconf(base.to_owned()))
                .read_if(self.options.file.clone().map(Effect::Path));
            for directory in ["/etc", "/etc/default", "/etc/sysconfig", "/var/lib", "/var/log"] {
                if let Ok(path) = AbsPath::new(format!("{directory}/{}", self.name)) {
                    effects = effects.provide(Effect::Path(path));
                }
            }
            effects.provides.extend(self.provides.iter().cloned());
        }
        effects
    }
}

/// Defines the methods `version`, `latest` and `absent` for a derived builder.
macro_rules! version_methods {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets the exact version, and upgrades or downgrades to it. By default, any installed version is accepted.
            pub fn version(mut self, version: impl Into<String>) -> Self {
                self.resource.version = Some(version.into());
                self
            }

            /// Upgrades the package to the latest release. Every plan and every run then calls the package manager to
            /// look up that release.
            pub const fn latest(mut self) -> Self {
                self.resource.latest = true;
                self
            }

            /// Ensures that the package is not installed.
            pub const fn absent(mut self) -> Self {
                self.resource.present = false;
                self
            }
        }
    };
}
pub(super) use version_methods;
