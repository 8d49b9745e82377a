use crate::model::{
    Account, Facts, GroupEntry, HttpAnswer, HttpQuestion, Invocation, Output, PackageChange, PackageForecast,
    PackageMaintenance, PackageOptions, PackageRequest, PackageSource, PathChange, PathEntry, PrivateData, Probe,
    ReadSystem, Sha256Digest, SharedAnswers, SocketRequest, SystemError, UnitDetails, UnitState,
};
use crate::words::{AbsPath, SecretSource, SecretText, ValueRef};

type Result<T> = std::result::Result<T, SystemError>;

/// A wrapper that overrides some results of a [`ReadSystem`]. Every `Layer` is itself a [`ReadSystem`]: a blanket
/// implementation forwards each method to the wrapped system, so a layer implements only what it overrides.
pub(crate) trait Layer: Send + Sync {
    /// Returns the underlying system.
    fn underlying_system(&self) -> &dyn ReadSystem;

    /// Returns the path that the underlying system uses for the file or directory at `path`. An implementation may
    /// resolve symlinks in the parent directories, but not in the last component.
    ///
    /// # Errors
    /// The path can't be resolved.
    fn translate_path(&self, path: &AbsPath) -> Result<AbsPath> {
        Ok(path.clone())
    }

    /// Resolves all links in a path, including the last component.
    ///
    /// # Errors
    /// The path can't be resolved.
    fn resolve_links_in_path(&self, path: &AbsPath) -> Result<AbsPath> {
        self.underlying_system().resolve(path)
    }

    /// Returns the path in the underlying system that holds the content of `path`.
    ///
    /// # Errors
    /// The path can't be resolved.
    fn content_path(&self, path: &AbsPath) -> Result<AbsPath> {
        Ok(path.clone())
    }

    /// Notifies the layer of a volatile query, such as an HTTP request or a lookup of available packages. Any change on
    /// the host may affect the answer to such a query. The default does nothing.
    fn on_volatile_query(&self) {}

    /// Returns the cache for [`ReadSystem::shared_answers`]. The default is the cache of the underlying system.
    fn answer_cache(&self, runs_commands: bool) -> Option<&SharedAnswers> {
        self.underlying_system().shared_answers(runs_commands)
    }

    /// Checks whether a probe command may run. The default allows all probes.
    ///
    /// # Errors
    /// The probe must not run.
    fn check_probe_allowed(&self, _: &Probe) -> Result<()> {
        Ok(())
    }
}

impl<L: Layer> ReadSystem for L {
    fn facts(&self) -> Result<Facts> {
        self.underlying_system().facts()
    }

    fn entry(&self, path: &AbsPath) -> Result<Option<PathEntry>> {
        self.underlying_system().entry(&self.translate_path(path)?)
    }

    fn resolve(&self, path: &AbsPath) -> Result<AbsPath> {
        self.resolve_links_in_path(path)
    }

    fn read(&self, path: &AbsPath) -> Result<Option<Vec<u8>>> {
        self.underlying_system().read(&self.content_path(path)?)
    }

    fn digest(&self, path: &AbsPath) -> Result<Option<Sha256Digest>> {
        self.underlying_system().digest(&self.content_path(path)?)
    }

    fn require_changeable(&self, path: &AbsPath, change: PathChange) -> Result<()> {
        self.underlying_system()
            .require_changeable(&self.translate_path(path)?, change)
    }

    fn list(&self, path: &AbsPath) -> Result<Option<Vec<String>>> {
        self.underlying_system().list(&self.content_path(path)?)
    }

    fn count_tree(
        &self,
        path: &AbsPath,
        unlike: Option<&crate::model::TreeAttributes<'_>>,
    ) -> Result<crate::model::TreeCount> {
        self.underlying_system().count_tree(&self.translate_path(path)?, unlike)
    }

    fn flags(&self, path: &AbsPath) -> Result<u32> {
        self.underlying_system().flags(&self.content_path(path)?)
    }

    fn extended_attribute(&self, path: &AbsPath, name: &str) -> Result<Option<Vec<u8>>> {
        self.underlying_system()
            .extended_attribute(&self.content_path(path)?, name)
    }

    fn package(&self, name: &str) -> Result<Option<String>> {
        self.underlying_system().package(name)
    }

    fn package_is_unfinished(&self, name: &str) -> Result<bool> {
        self.underlying_system().package_is_unfinished(name)
    }

    fn package_is_automatic(&self, name: &str) -> Result<bool> {
        self.underlying_system().package_is_automatic(name)
    }

    fn package_has_version(&self, name: &str, version: &str) -> Result<bool> {
        self.underlying_system().package_has_version(name, version)
    }

    fn package_provider(&self, package: &PackageRequest) -> Result<Option<String>> {
        self.underlying_system().package_provider(package)
    }

    fn foresee_packages(&self, install: &[PackageRequest], remove: &[String]) -> Result<PackageForecast> {
        self.underlying_system().foresee_packages(install, remove)
    }

    fn foresee_packages_with(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast> {
        self.underlying_system().foresee_packages_with(install, remove, options)
    }

    fn foresee_package_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>> {
        self.on_volatile_query();
        self.underlying_system().foresee_package_maintenance(maintenance)
    }

    fn package_is_held(&self, name: &str) -> Result<Option<bool>> {
        self.underlying_system().package_is_held(name)
    }

    fn package_has_leftovers(&self, name: &str) -> Result<bool> {
        self.underlying_system().package_has_leftovers(name)
    }

    fn newer_package_version(&self, name: &str) -> Result<Option<String>> {
        self.on_volatile_query();
        self.underlying_system().newer_package_version(name)
    }

    fn package_in_file(&self, file: &AbsPath) -> Result<Option<PackageRequest>> {
        self.on_volatile_query();
        self.underlying_system().package_in_file(&self.content_path(file)?)
    }

    fn knows_package_source(&self, source: &PackageSource) -> Result<bool> {
        self.underlying_system().knows_package_source(source)
    }

    fn unit(&self, name: &str) -> Result<UnitState> {
        self.underlying_system().unit(name)
    }

    fn unit_details(&self, name: &str) -> Result<Option<UnitDetails>> {
        self.underlying_system().unit_details(name)
    }

    fn user(&self, name: &str) -> Result<Option<Account>> {
        self.underlying_system().user(name)
    }

    fn group(&self, name: &str) -> Result<Option<GroupEntry>> {
        self.underlying_system().group(name)
    }

    fn probe(&self, probe: &Probe) -> Result<bool> {
        self.check_probe_allowed(probe)?;
        self.underlying_system().probe(probe)
    }

    fn http_get(&self, question: &HttpQuestion) -> Result<HttpAnswer> {
        self.underlying_system().http_get(question)
    }

    fn http_get_once(&self, question: &HttpQuestion) -> Option<Result<HttpAnswer>> {
        self.on_volatile_query();
        self.underlying_system().http_get_once(question)
    }

    fn socket_request(&self, request: &SocketRequest) -> Result<Vec<u8>> {
        self.underlying_system().socket_request(request)
    }

    fn probe_with(&self, probe: &Probe, data: &PrivateData) -> Result<Output> {
        self.check_probe_allowed(probe)?;
        self.underlying_system().probe_with(probe, data)
    }

    fn shared_answers(&self, runs_commands: bool) -> Option<&SharedAnswers> {
        self.answer_cache(runs_commands)
    }

    fn is_simulated(&self) -> bool {
        self.underlying_system().is_simulated()
    }

    fn has_program(&self, program: &str) -> Result<bool> {
        self.underlying_system().has_program(program)
    }

    fn runs_commands(&self) -> bool {
        self.underlying_system().runs_commands()
    }

    fn makes_directories(&self) -> bool {
        self.underlying_system().makes_directories()
    }

    fn needs_accounts(&self) -> bool {
        self.underlying_system().needs_accounts()
    }

    fn own_program(&self) -> Result<Vec<u8>> {
        self.underlying_system().own_program()
    }

    fn boot(&self) -> Result<Option<String>> {
        self.underlying_system().boot()
    }

    fn reveal(&self, secret: &SecretSource) -> Result<SecretText> {
        self.underlying_system().reveal(secret)
    }

    fn remember(&self, value: &ValueRef, bytes: &SecretText) {
        self.underlying_system().remember(value, bytes);
    }

    fn capture(&self, invocation: &Invocation, limit: usize) -> Result<Output> {
        self.underlying_system().capture(invocation, limit)
    }

    fn capture_with(&self, invocation: &Invocation, data: &PrivateData, limit: usize) -> Result<Output> {
        self.check_probe_allowed(&Probe {
            invocation: invocation.clone(),
            read_only: true,
        })?;
        self.underlying_system().capture_with(invocation, data, limit)
    }

    fn redacted(&self, text: String) -> String {
        self.underlying_system().redacted(text)
    }

    fn known_secrets(&self) -> Option<&crate::model::KnownSecrets> {
        self.underlying_system().known_secrets()
    }
}
