use super::account_tools;
use super::accounts::Accounts;
use super::apt_manager::AptManager;
use super::artifacts;
use super::convert::{join, path};
use super::dpkg::Dpkg;
use super::dpkg_status::PackageRecord;
use super::facts;
use super::files::{Durability, Files, Ownership};
use super::guard;
use super::http;
use super::package_manager::PackageManager;
use super::process::{Call, SEARCH_PATH, create_memory_file};
use super::root::Root;
use super::rpm::{self, Rpm};
use super::run_cgroup::RunCgroup;
use super::scope;
use super::services_denied;
use super::socket::send_to_socket;
use super::systemd::{self, Systemd};
use super::trace::{self, Activity};
use super::unit_files;
use super::unit_watch::{Disturbance, Watch};
use super::verification_error::verification_error;
use crate::model::KnownSecrets;
use crate::model::{
    Account, AccountChange, COMMAND_TIME_OUT, Ended, Facts, Fetch, FileDraft, FileWrite, GroupEntry, HttpAnswer,
    HttpChange, HttpQuestion, Invocation, MOST_BYTES, Output, PackageForecast, PackageRequest, PackageSource,
    PathAttributes, PathChange, PathEntry, PathKind, PrivateData, Probe, ReadSystem, Sha256Digest, SocketRequest,
    System, SystemError, UnitAction, UnitDetails, UnitState, Unpack, Uploads,
};
use crate::model::{PackageChange, PackageMaintenance, PackageOptions, TreeAttributes, TreeCount};
use crate::state::originals::{Originals, describe_copy};
use crate::words::{AbsPath, CommandLine, HumanDuration, SecretSource, SecretText, ValueRef};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::os::fd::{AsFd, AsRawFd as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

type Result<T> = std::result::Result<T, SystemError>;

/// Access to a real host. This is either the host that the program runs on, or a host that isn't running and whose root
/// file system is in a local directory.
///
/// Files, package databases, users, groups and systemd units are read without external tools. Tools are only started
/// for changes.
#[derive(Debug)]
pub struct LocalSystem {
    files: Files,
    /// Accessor for files that are written one at a time instead of in a batch. On a running host, each new file is by
    /// default flushed to disk before it replaces the old file.
    single_files: Files,
    apt: AptManager,
    /// Package manager of an rpm host. `None` on hosts that use apt.
    rpm: Option<Rpm>,
    systemd: Systemd,
    secrets: KnownSecrets,
    run_cgroup: RunCgroup,
    uploads: Option<Box<dyn Uploads>>,
    /// True if a command may have written data that is not on the disk yet.
    has_unflushed_commands: AtomicBool,
}

impl LocalSystem {
    /// Opens the running host.
    ///
    /// # Errors
    /// The root directory can't be opened.
    pub fn new() -> Result<Self> {
        Ok(Self::from_root(Root::host()?, Durability::Each))
    }

    /// Opens the file system of a host that isn't running, with `directory` as its root. The host's files can be
    /// changed. Its packages, units and users can only be read, and no programs are started.
    ///
    /// # Errors
    /// The directory doesn't exist.
    pub fn with_root(directory: &Path) -> Result<Self> {
        Ok(Self::from_root(Root::below(directory)?, Durability::Batch))
    }

    fn from_root(root: Root, durability: Durability) -> Self {
        let root = Arc::new(root);
        Self {
            files: Files::new(Arc::clone(&root), Ownership::Apply, Durability::Batch),
            single_files: Files::new(Arc::clone(&root), Ownership::Apply, durability),
            rpm: Rpm::find(&root),
            apt: AptManager::new(
                Files::new(Arc::clone(&root), Ownership::Apply, durability),
                Dpkg::new(root),
            ),
            systemd: Systemd::default(),
            secrets: KnownSecrets::default(),
            run_cgroup: RunCgroup::default(),
            uploads: None,
            has_unflushed_commands: AtomicBool::new(false),
        }
    }

    /// Sets the values of secrets.
    #[must_use]
    pub fn with_secrets(mut self, secrets: BTreeMap<SecretSource, SecretText>) -> Self {
        self.secrets = KnownSecrets::new(secrets);
        self
    }

    /// Sets the policy for flushing files that are written one at a time. The policy does not apply to drafts
    /// (temporary files that are moved into place later), which are always flushed to disk in batches.
    #[must_use]
    pub fn with_durability(mut self, durability: Durability) -> Self {
        self.single_files = self.single_files.with_durability(durability);
        self
    }

    /// Returns the accessor for the host's files.
    #[must_use]
    pub const fn files(&self) -> &Files {
        &self.files
    }

    /// Returns dpkg's record of a package, or `None` if it is unknown. Includes packages that aren't fully installed.
    ///
    /// # Errors
    /// The package database can't be read.
    pub fn package_record(&self, name: &str) -> Result<Option<PackageRecord>> {
        self.apt.dpkg.record(name)
    }

    /// Returns the sorted names of packages with an interrupted installation, which `dpkg --configure -a` can finish.
    ///
    /// # Errors
    /// The package database can't be read.
    pub fn unfinished_packages(&self) -> Result<Vec<String>> {
        self.apt.dpkg.unfinished_packages()
    }

    fn package_manager(&self) -> &dyn PackageManager {
        match &self.rpm {
            Some(rpm) => rpm,
            None => &self.apt,
        }
    }

    /// Returns the package manager for a query that starts an external tool. First moves this process into the run's
    /// cgroup, so that the tool starts there too. Fails if the host isn't running.
    fn prepare_package_manager(&self) -> Result<&dyn PackageManager> {
        if self.root().place().is_some() {
            return Err(SystemError::Unknowable {
                system: "a host that isn't running".into(),
                what: "the effects of a package transaction".into(),
            });
        }
        self.enter_run_cgroup();
        Ok(self.package_manager())
    }

    fn root(&self) -> &Root {
        self.files.root()
    }

    const fn accounts(&self) -> &Accounts {
        self.files.accounts()
    }

    /// Fails if the target is only a root directory and not a running host. External tools would otherwise change the
    /// local machine.
    fn require_running(&self, action: &str) -> Result<()> {
        match self.root().place() {
            None => Ok(()),
            Some(place) => Err(SystemError::Other(format!(
                "cannot {action}: the host with the root directory {place} isn't running"
            ))),
        }
    }

    /// Moves this process into the run's cgroup, and creates that cgroup first if necessary.
    fn enter_run_cgroup(&self) {
        self.run_cgroup.enter(|run| match self.root().place() {
            None => scope::enter_new_scope(&self.systemd, run),
            Some(_) => Ok(false),
        });
    }

    fn execute(&self, invocation: &Invocation, data: &PrivateData) -> Result<Output> {
        self.execute_with_output_limit(invocation, data, None)
    }

    /// Runs a command. The argument `kept`, if set, overrides the number of bytes to keep from standard output and
    /// standard error.
    fn execute_with_output_limit(
        &self,
        invocation: &Invocation,
        data: &PrivateData,
        kept: Option<usize>,
    ) -> Result<Output> {
        self.require_running(&format!("run `{}`", invocation.command))?;
        self.enter_run_cgroup();
        let login = invocation
            .user
            .as_deref()
            .map(|user| self.accounts().login_details(user))
            .transpose()?;
        let HumanDuration(time_out) = invocation.time_out;
        let owner = login.as_ref().map(|login| (login.uid, login.gid));
        let file = data.file.as_deref().map(|content| create_private_file(content, owner));
        let file = file.transpose()?;
        let command = match &file {
            Some(file) => insert_file_path(&invocation.command, file)?,
            None => invocation.command.clone(),
        };
        let mut call = Call::new(&command, time_out);
        call.directory = invocation.directory.as_ref();
        call.login = login.as_ref();
        call.kept = kept.unwrap_or(call.kept);
        call.inherited = file.as_ref().map(AsFd::as_fd);
        call.private_arguments = &data.arguments;
        call.input = data.input.as_deref();
        call.environment = invocation
            .environment
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        let private = data.variables.iter();
        call.private_variables = private.map(|(name, value)| (name.as_str(), value.as_slice())).collect();
        call.run()
    }

    /// Adds the directories in which `systemctl` changes links to the next flush.
    fn mark_unit_links_unflushed(&self) -> Result<()> {
        let top = path("/etc/systemd/system")?;
        let names = self.list(&top)?.unwrap_or_default();
        let has_links = |name: &&String| matches!(name.rsplit_once('.'), Some((_, "wants" | "requires" | "upholds")));
        for name in names.iter().filter(has_links) {
            self.files.mark_path_unflushed(&join(&top, name)?, false)?;
        }
        self.files.mark_path_unflushed(&top, false)
    }

    fn is_file(&self, path: &AbsPath) -> Result<bool> {
        let entry = self.files.entry(&self.root().resolve(path)?)?;
        Ok(entry.is_some_and(|entry| entry.kind == PathKind::File))
    }

    /// Runs the command that verifies a new file while the file still has its temporary name. `path` is the final path,
    /// for error messages.
    fn verify_new_file(&self, path: &AbsPath, command: &CommandLine) -> Result<()> {
        self.require_running(&format!("run `{command}`"))?;
        self.enter_run_cgroup();
        let mut output = Call::new(command, COMMAND_TIME_OUT).run()?;
        // With `ssh.socket`, this directory appears only at the first login.
        if String::from_utf8_lossy(&output.stderr).contains("Missing privilege separation directory: /run/sshd") {
            Call::new(
                &super::convert::command(["install", "-d", "/run/sshd"])?,
                COMMAND_TIME_OUT,
            )
            .run_checked()?;
            output = Call::new(command, COMMAND_TIME_OUT).run()?;
        }
        match output.ended {
            Ended::Exit(0) => Ok(()),
            _ => Err(verification_error(path, command, &output)),
        }
    }
}

impl LocalSystem {
    /// Copies a file to the host's `originals`, unless a run has written its content.
    fn copy_to_originals(&self, path: &AbsPath, mut file: File) -> std::io::Result<()> {
        let originals = Originals::of(crate::state::STATE_DIRECTORY.as_ref());
        if let Some(versions) = originals.read_written().0.get(path) {
            let digest = super::reading::digest_of(file.try_clone()?, path).map_err(std::io::Error::other)?;
            if versions.is_declared(&digest) {
                return Ok(());
            }
            std::io::Seek::rewind(&mut file)?;
        }

        let name = originals.add_file(path, file).map_err(std::io::Error::other)?;
        self.single_files.add_note(path, &describe_copy(&name));
        Ok(())
    }
}

impl ReadSystem for LocalSystem {
    fn facts(&self) -> Result<Facts> {
        facts::read_facts(self.root())
    }

    fn entry(&self, path: &AbsPath) -> Result<Option<PathEntry>> {
        self.files.entry(path)
    }

    fn resolve(&self, path: &AbsPath) -> Result<AbsPath> {
        self.root().resolve(path)
    }

    fn read(&self, path: &AbsPath) -> Result<Option<Vec<u8>>> {
        self.root().read(path)
    }

    fn digest(&self, path: &AbsPath) -> Result<Option<Sha256Digest>> {
        self.root().digest(path)
    }

    fn require_changeable(&self, path: &AbsPath, change: PathChange) -> Result<()> {
        self.files.require_changeable(path, change)
    }

    fn list(&self, path: &AbsPath) -> Result<Option<Vec<String>>> {
        self.root().list(path)
    }

    fn count_tree(&self, path: &AbsPath, unlike: Option<&TreeAttributes<'_>>) -> Result<TreeCount> {
        self.files.count_tree(path, unlike)
    }

    fn flags(&self, path: &AbsPath) -> Result<u32> {
        self.files.chattr_flags(path)
    }

    fn extended_attribute(&self, path: &AbsPath, name: &str) -> Result<Option<Vec<u8>>> {
        self.files.extended_attribute(path, name)
    }

    fn package(&self, name: &str) -> Result<Option<String>> {
        self.package_manager().version(name)
    }

    fn package_has_version(&self, name: &str, version: &str) -> Result<bool> {
        self.package_manager().has_version(name, version)
    }

    fn package_is_unfinished(&self, name: &str) -> Result<bool> {
        self.package_manager().is_unfinished(name)
    }

    fn package_is_automatic(&self, name: &str) -> Result<bool> {
        self.package_manager().is_automatic(name)
    }

    fn package_provider(&self, package: &PackageRequest) -> Result<Option<String>> {
        self.package_manager().provider(package)
    }

    fn foresee_packages(&self, install: &[PackageRequest], remove: &[String]) -> Result<PackageForecast> {
        self.foresee_packages_with(install, remove, PackageOptions::DEFAULTS)
    }

    fn foresee_packages_with(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast> {
        self.prepare_package_manager()?
            .forecast_in_groups(install, remove, options)
    }

    fn foresee_package_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>> {
        self.prepare_package_manager()?.forecast_maintenance(maintenance)
    }

    fn package_is_held(&self, name: &str) -> Result<Option<bool>> {
        self.package_manager().is_held(name).map(Some)
    }

    fn package_has_leftovers(&self, name: &str) -> Result<bool> {
        self.package_manager().has_residual_config(name)
    }

    fn newer_package_version(&self, name: &str) -> Result<Option<String>> {
        self.prepare_package_manager()?.newer_version(name)
    }

    fn package_in_file(&self, file: &AbsPath) -> Result<Option<PackageRequest>> {
        if !self.is_file(file)? {
            return Err(super::errors::path_error("read", file, "no such package file"));
        }
        self.prepare_package_manager()?.inspect_package_file(file).map(Some)
    }

    fn knows_package_source(&self, source: &PackageSource) -> Result<bool> {
        match (rpm::repository_id(&source.file), &self.rpm) {
            (None, _) => self.apt.has_source_lists(source),
            (Some(_), Some(rpm)) if self.root().place().is_none() => rpm.has_source_keys(source),
            (Some(_), _) => Ok(true),
        }
    }

    fn unit(&self, name: &str) -> Result<UnitState> {
        if self.root().place().is_some() {
            systemd::check_name(name)?;
            return unit_files::read_unit_state(self.root(), name);
        }
        self.systemd.unit_state(self.root(), name)
    }

    fn unit_details(&self, name: &str) -> Result<Option<UnitDetails>> {
        systemd::check_name(name)?;
        match self.root().place() {
            None => self.systemd.details(name).map(Some),
            Some(_) => Ok(None),
        }
    }

    fn user(&self, name: &str) -> Result<Option<Account>> {
        self.accounts().user(name)
    }

    fn group(&self, name: &str) -> Result<Option<GroupEntry>> {
        self.accounts().group(name)
    }

    fn http_get(&self, question: &HttpQuestion) -> Result<HttpAnswer> {
        http::send_following_redirects(question, "GET", None)
    }

    fn http_get_once(&self, question: &HttpQuestion) -> Option<Result<HttpAnswer>> {
        let is_running = self.require_running(&format!("connect to {}", question.address));
        Some(is_running.and_then(|()| http::get_without_redirects(question)))
    }

    fn probe(&self, probe: &Probe) -> Result<bool> {
        let output = self.execute(&probe.invocation, &PrivateData::default())?;
        match output.ended {
            Ended::Exit(0) => Ok(true),
            Ended::Exit(1) => Ok(false),
            ended => Err(SystemError::Tool {
                command: probe.invocation.command.clone(),
                ended,
                stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
            }),
        }
    }

    fn has_program(&self, program: &str) -> Result<bool> {
        if self.root().place().is_some() {
            return Ok(true);
        }
        if program.contains('/') {
            return match AbsPath::new(program) {
                Ok(path) => self.is_file(&path),
                // The path is relative, so it cannot be checked without knowing the command's working directory. Assume
                // that the program exists.
                Err(_) => Ok(true),
            };
        }
        for directory in SEARCH_PATH.split(':') {
            if self.is_file(&join(&path(directory)?, program)?)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn socket_request(&self, request: &SocketRequest) -> Result<Vec<u8>> {
        self.require_running(&format!("connect to {}", request.address))?;
        send_to_socket(request)
    }

    fn probe_with(&self, probe: &Probe, data: &PrivateData) -> Result<Output> {
        self.execute(&probe.invocation, data)
    }

    fn own_program(&self) -> Result<Vec<u8>> {
        read_own_program()
    }

    fn boot(&self) -> Result<Option<String>> {
        let path =
            AbsPath::new("/proc/sys/kernel/random/boot_id").map_err(|error| SystemError::Other(error.to_string()))?;
        let read = self.files.root().read(&path)?;
        Ok(read.map(|text| String::from_utf8_lossy(&text).trim().to_owned()))
    }

    fn reveal(&self, secret: &SecretSource) -> Result<SecretText> {
        self.secrets.reveal(secret)
    }

    fn remember(&self, value: &ValueRef, bytes: &SecretText) {
        self.secrets.add_observed_value(value, bytes);
    }

    fn capture(&self, invocation: &Invocation, limit: usize) -> Result<Output> {
        self.execute_with_output_limit(invocation, &PrivateData::default(), Some(limit))
    }

    fn capture_with(&self, invocation: &Invocation, data: &PrivateData, limit: usize) -> Result<Output> {
        self.execute_with_output_limit(invocation, data, Some(limit))
    }

    fn redacted(&self, text: String) -> String {
        self.secrets.redacted(text)
    }

    fn known_secrets(&self) -> Option<&KnownSecrets> {
        Some(&self.secrets)
    }
}

impl System for LocalSystem {
    fn write_file(&self, path: &AbsPath, write: &FileWrite<'_>) -> Result<()> {
        self.single_files
            .write_file(path, write, &|command| self.verify_new_file(path, command))
    }

    fn replace_with_file(&self, path: &AbsPath, write: &FileWrite<'_>) -> Result<()> {
        self.single_files
            .replace_with_file(path, write, &|command| self.verify_new_file(path, command))
    }

    fn replace_with_symlink(&self, path: &AbsPath, target: &str) -> Result<()> {
        self.files.replace_with_symlink(path, target)
    }

    fn draft_file<'s>(&'s self, path: &AbsPath, write: &FileWrite<'_>) -> Result<Option<Box<dyn FileDraft + 's>>> {
        let draft = self
            .files
            .draft(path, write, &|command| self.verify_new_file(path, command))?;
        Ok(Some(Box::new(draft)))
    }

    fn sweep(&self, directories: &[AbsPath]) -> Result<()> {
        if self.root().place().is_none() {
            services_denied::remove_leftover_policy_script(&self.single_files)?;
        }
        self.close_package_transaction()?;
        for directory in directories {
            if self
                .files
                .entry(directory)?
                .is_some_and(|entry| entry.kind == PathKind::Directory)
            {
                self.files.sweep(directory)?;
            }
        }
        Ok(())
    }

    fn close_package_transaction(&self) -> Result<()> {
        match &self.rpm {
            Some(rpm) if self.root().place().is_none() => rpm.close_transaction(),
            _ => Ok(()),
        }
    }

    fn sync(&self) -> Result<()> {
        self.files.sync()
    }

    fn sync_commands(&self) -> Result<()> {
        match self.has_unflushed_commands.swap(false, Ordering::Relaxed) && self.root().place().is_none() {
            true => trace::measure(Activity::Flush, super::flush::flush_local_file_systems),
            false => Ok(()),
        }
    }

    fn create_directory(&self, path: &AbsPath, attributes: &PathAttributes) -> Result<()> {
        self.files.create_directory(path, attributes)
    }

    fn write_symlink(&self, path: &AbsPath, target: &str) -> Result<()> {
        self.files.write_symlink(path, target)
    }

    fn fetch(&self, path: &AbsPath, fetch: &Fetch<'_>) -> Result<()> {
        self.require_running(&format!("fetch {}", fetch.url))?;
        artifacts::fetch(&self.single_files, path, fetch)
    }

    fn fetch_unverified(&self, path: &AbsPath, url: &str, attributes: &PathAttributes) -> Result<()> {
        self.require_running(&format!("fetch {url}"))?;
        artifacts::download(&self.single_files, path, url, None, attributes)
    }

    fn set_uploads(&mut self, uploads: Box<dyn Uploads>) {
        self.uploads = Some(uploads);
    }

    fn receive_file(&self, path: &AbsPath, sha256: &Sha256Digest) -> Result<()> {
        match &self.uploads {
            Some(uploads) => self.single_files.receive_file(path, sha256, &**uploads),
            None => Err(SystemError::Other(format!(
                "cannot upload {path}: no cluster program is connected"
            ))),
        }
    }

    fn unpack(&self, directory: &AbsPath, unpack: &Unpack<'_>) -> Result<()> {
        self.require_running(&format!("unpack {}", unpack.archive))?;
        artifacts::unpack(&self.single_files, directory, unpack, &|path, file| {
            self.copy_to_originals(path, file)
        })
    }

    fn open_file(&self, path: &AbsPath) -> Result<Option<File>> {
        self.root().open_file(path)
    }

    fn keep_original(&self, path: &AbsPath) -> Result<()> {
        let copied = File::open(path.as_path()).and_then(|file| self.copy_to_originals(path, file));
        copied.map_err(|error| SystemError::Other(error.to_string()))
    }

    fn keep_release(&self, path: &AbsPath) -> Result<Option<String>> {
        super::previous::keep(&self.single_files, path)
    }

    fn identify_release(&self, path: &AbsPath) -> Option<String> {
        super::previous::identify(path)
    }

    fn discard_release(&self, path: &AbsPath) -> Result<()> {
        super::previous::discard(&self.single_files, path)
    }

    fn restore_release(&self, path: &AbsPath) -> Result<bool> {
        super::previous::restore(&self.single_files, path, &|path, file| {
            self.copy_to_originals(path, file)
        })
    }

    fn set_attributes(&self, path: &AbsPath, attributes: &PathAttributes) -> Result<()> {
        self.files.set_attributes(path, attributes)
    }

    fn remove(&self, path: &AbsPath) -> Result<()> {
        self.files.remove(path)
    }

    fn remove_tree(&self, path: &AbsPath) -> Result<()> {
        self.files.remove_tree(path)
    }

    fn set_tree_attributes(&self, path: &AbsPath, attributes: &TreeAttributes<'_>) -> Result<()> {
        self.files.set_tree_attributes(path, attributes)
    }

    fn copy_file(&self, source: &AbsPath, path: &AbsPath, attributes: &PathAttributes) -> Result<()> {
        self.single_files.copy_file(source, path, attributes)
    }

    fn set_flags(&self, path: &AbsPath, flags: u32) -> Result<()> {
        self.files.set_chattr_flags(path, flags)
    }

    fn set_extended_attribute(&self, path: &AbsPath, name: &str, value: Option<&[u8]>) -> Result<()> {
        self.files.set_extended_attribute(path, name, value)
    }

    fn install_packages(&self, packages: &[PackageRequest]) -> Result<()> {
        self.install_packages_with(packages, PackageOptions::DEFAULTS)
    }

    fn install_packages_with(&self, packages: &[PackageRequest], options: &PackageOptions) -> Result<()> {
        self.require_running("install packages")?;
        self.has_unflushed_commands.store(true, Ordering::Relaxed);
        self.package_manager().install_in_groups(packages, options)
    }

    fn remove_packages(&self, names: &[String]) -> Result<()> {
        self.remove_packages_with(names, PackageOptions::DEFAULTS)
    }

    fn remove_packages_with(&self, names: &[String], options: &PackageOptions) -> Result<()> {
        self.require_running("remove packages")?;
        self.has_unflushed_commands.store(true, Ordering::Relaxed);
        self.package_manager().remove(names, options)
    }

    fn hold_package(&self, name: &str, is_held: bool) -> Result<()> {
        self.require_running("hold a package")?;
        self.package_manager().set_hold(name, is_held)
    }

    fn maintain_packages(&self, maintenance: PackageMaintenance<'_>) -> Result<()> {
        self.require_running("change packages")?;
        self.has_unflushed_commands.store(true, Ordering::Relaxed);
        self.package_manager().maintain(maintenance)
    }

    fn update_package_lists(&self) -> Result<()> {
        self.require_running("update package lists")?;
        self.package_manager().update_lists()
    }

    fn keep_package(&self, name: &str) -> Result<()> {
        self.require_running("mark a package")?;
        self.package_manager().mark_as_manual(name)
    }

    fn read_package_source(&self, source: &PackageSource) -> Result<()> {
        match (rpm::repository_id(&source.file), &self.rpm) {
            (None, _) => {
                self.require_running("update package lists")?;
                self.apt.update_source_lists(source)
            }
            (Some(_), Some(rpm)) if self.root().place().is_none() => rpm.import_keys_and_fetch_lists(source),
            // Skip this yum repository (a `.repo` file), because the host is not running or does not use rpm.
            (Some(_), _) => Ok(()),
        }
    }

    fn control_unit(&self, name: &str, action: UnitAction) -> Result<()> {
        self.require_running(&format!("{} {name}", action.verb()))?;
        self.systemd.control(self.root(), name, action, None)?;
        match systemd::changes_links(action) {
            true => self.mark_unit_links_unflushed(),
            false => Ok(()),
        }
    }

    fn control_and_watch_unit(&self, name: &str, action: UnitAction, time: Duration) -> Result<()> {
        self.require_running(&format!("{} {name}", action.verb()))?;
        self.systemd.control(self.root(), name, action, Some(time))
    }

    fn count_watches(&self) -> usize {
        self.systemd.jobs.count_watches()
    }

    fn watch_unit(
        &self,
        name: &str,
        since: std::time::SystemTime,
        ago: Duration,
        time: Option<Duration>,
    ) -> Result<()> {
        self.require_running(&format!("watch {name}"))?;
        Watch::prepare(&self.systemd, name, Disturbance::OtherChanges(ago), since, time)?.run()
    }

    fn related_units(&self, units: &[String]) -> Option<Vec<(usize, usize)>> {
        self.root()
            .place()
            .is_none()
            .then(|| self.systemd.related_units(units).ok())?
    }

    fn change_unit_links(&self, changes: &[(String, UnitAction)]) -> bool {
        self.root().place().is_none()
            && self.systemd.change_links(changes).is_ok()
            && self.mark_unit_links_unflushed().is_ok()
    }

    fn control_units_together(&self, tasks: Vec<Box<dyn FnOnce() + Send + '_>>) {
        self.systemd.jobs.run_together(tasks);
    }

    fn load_new_unit(&self, name: &str) -> bool {
        self.root().place().is_none() && self.systemd.load_new_unit(name)
    }

    fn reload_units(&self) -> Result<()> {
        self.require_running("reload systemd")?;
        self.systemd.reload()
    }

    fn reload_changed_units(&self) -> Result<()> {
        match self.root().place() {
            None if systemd::is_running() => self.systemd.reload_if_changed(false),
            _ => Ok(()),
        }
    }

    fn create_user(&self, name: &str, change: &AccountChange) -> Result<()> {
        self.require_running("create a user")?;
        account_tools::create_user(self.accounts(), name, change)
    }

    fn change_user(&self, name: &str, change: &AccountChange) -> Result<()> {
        self.require_running("change a user")?;
        account_tools::change_user(name, change)
    }

    fn remove_user(&self, name: &str) -> Result<()> {
        self.require_running("remove a user")?;
        account_tools::remove_user(self.accounts(), name)
    }

    fn create_group(&self, name: &str, gid: Option<u32>, system: bool) -> Result<()> {
        self.require_running("create a group")?;
        account_tools::create_group(self.files.accounts(), name, gid, system)
    }

    fn change_group(&self, name: &str, gid: u32) -> Result<()> {
        self.require_running("change a group")?;
        account_tools::change_group_id(name, gid)
    }

    fn remove_group(&self, name: &str) -> Result<()> {
        self.require_running("remove a group")?;
        account_tools::remove_group(self.accounts(), name)
    }

    fn announce_run(&self, run: &str) {
        self.run_cgroup.set_run(run);
    }

    fn enclose(&self) {
        self.enter_run_cgroup();
    }

    fn left_running(&self) -> Vec<String> {
        let entered = self.run_cgroup.entered_run();
        entered.map(|run| scope::other_processes(&run)).unwrap_or_default()
    }

    fn start_guard(&self) -> Result<()> {
        self.require_running("wait for a confirmation")?;
        guard::start(&self.single_files)
    }

    fn start_service_guard(&self) -> Option<Box<dyn std::io::Write>> {
        // In the cgroup of the run, the guard outlives the SSH session, and the next run ends it.
        self.run_cgroup.entered_run()?;
        Some(Box::new(guard::ServiceGuard::start().ok()?))
    }

    fn end_guard(&self) -> Result<()> {
        guard::remove_revert_unit(&self.single_files)
    }

    fn end_run(&self, run: &str) -> Result<Vec<String>> {
        match self.root().place() {
            None => scope::end_processes(run),
            Some(_) => Ok(Vec::new()),
        }
    }

    fn notes(&self) -> Vec<String> {
        let notes = self.files.notes().into_iter().chain(self.single_files.notes());
        let notes = notes.map(|note| format!("{}: {}", note.path, note.text));
        let notes = notes.chain(self.rpm.iter().flat_map(Rpm::take_notes));
        notes.chain(self.run_cgroup.take_notes()).collect()
    }

    fn http_send(&self, question: &HttpQuestion, change: HttpChange, body: &[u8]) -> Result<HttpAnswer> {
        http::send_following_redirects(question, change.as_str(), Some(body))
    }

    fn run(&self, invocation: &Invocation) -> Result<Output> {
        self.run_with(invocation, &PrivateData::default())
    }

    fn run_and_capture(&self, invocation: &Invocation, data: &PrivateData, limit: usize) -> Result<Output> {
        self.has_unflushed_commands.store(true, Ordering::Relaxed);
        self.execute_with_output_limit(invocation, data, Some(limit))
    }

    fn run_with(&self, invocation: &Invocation, data: &PrivateData) -> Result<Output> {
        self.has_unflushed_commands.store(true, Ordering::Relaxed);
        self.execute(invocation, data)
    }
}

/// Creates a file in memory that only the owner can read.
fn create_private_file(content: &[u8], owner: Option<(u32, u32)>) -> Result<File> {
    let create = || -> std::io::Result<File> {
        let mut file = create_memory_file("private")?;
        file.write_all(content)?;
        // Use mode 0400, because some programs reject secret files that other users can access.
        rustix::fs::fchmod(&file, rustix::fs::Mode::RUSR)?;
        if let Some((uid, gid)) = owner {
            std::os::unix::fs::fchown(&file, Some(uid), Some(gid))?;
        }
        Ok(file)
    };
    create().map_err(|error| SystemError::Other(format!("cannot create a private file for a command: {error}")))
}

/// Replaces `{}` in the command's arguments with the `/dev/fd` path of `file`. The command inherits that file
/// descriptor.
fn insert_file_path(command: &CommandLine, file: &File) -> Result<CommandLine> {
    let path = format!("/dev/fd/{}", file.as_raw_fd());
    let arguments = command.arguments().iter().map(|word| word.replace("{}", &path));
    let words = std::iter::once(command.program().to_owned()).chain(arguments);
    CommandLine::new(words).map_err(|error| SystemError::Other(error.to_string()))
}

/// Reads the executable of this process, even if the file was replaced or removed after the process started.
fn read_own_program() -> Result<Vec<u8>> {
    const PROGRAM: &str = "/proc/self/exe";
    let fail = |reason: String| SystemError::Other(format!("cannot read the running program {PROGRAM}: {reason}"));
    let length = std::fs::metadata(PROGRAM)
        .map_err(|error| fail(error.to_string()))?
        .len();
    // This program is installed on the host as the agent, and later runs read the installed file to check that it is up
    // to date. A run cannot read files larger than `MOST_BYTES`, so reject a larger program now.
    if length > MOST_BYTES {
        let mebibytes = MOST_BYTES / 1024 / 1024;
        return Err(fail(format!(
            "{length} bytes exceed the limit of {mebibytes} MiB; run the cluster program with `build-agent`"
        )));
    }
    std::fs::read(PROGRAM).map_err(|error| fail(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{invoke, probe};

    #[test]
    fn stopped_host_allows_only_file_changes() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("etc")).unwrap();
        std::fs::write(
            directory.path().join("etc/os-release"),
            "ID=debian\nVERSION_ID=\"12\"\n",
        )
        .unwrap();
        std::fs::write(directory.path().join("etc/hostname"), "zk-1\n").unwrap();
        let system = LocalSystem::with_root(directory.path()).unwrap();
        let facts = system.facts().unwrap();
        assert_eq!(
            (facts.hostname.as_str(), facts.init.as_str(), facts.addresses.len()),
            ("zk-1", "", 0)
        );
        let path = AbsPath::new("/etc/zk").unwrap();
        let write = FileWrite {
            content: b"zk://",
            attributes: &PathAttributes::default(),
            verify: None,
        };
        system.write_file(&path, &write).unwrap();
        assert_eq!(system.read(&path).unwrap().unwrap(), b"zk://");
        let error = system.run(&invoke(["true"]).unwrap()).unwrap_err().to_string();
        assert!(
            error.starts_with("cannot run `true`: the host with the root directory "),
            "{error}"
        );
        assert!(system.probe(&probe(["true"]).unwrap()).is_err());
        assert!(system.control_unit("zookeeper.service", UnitAction::Start).is_err());
        assert!(system.install_packages(&[]).is_err() && system.create_group("a", None, false).is_err());
    }

    #[test]
    fn probes_must_exit_with_status_0_or_1() {
        let system = LocalSystem::new().unwrap();
        let ask = |script: &str| system.probe(&probe(["sh", "-c", script]).unwrap());
        assert_eq!((ask("exit 0"), ask("exit 1")), (Ok(true), Ok(false)));
        assert!(
            ask("echo why >&2; exit 2")
                .unwrap_err()
                .to_string()
                .ends_with("exit status 2: why")
        );
        assert!(ask("kill -9 $$").is_err());
        assert!(system.probe(&probe(["no-such-program"]).unwrap()).is_err());
    }

    #[test]
    fn private_data_stays_off_the_command_line() {
        let system = LocalSystem::new().unwrap();
        let data = PrivateData {
            input: Some(b"in'put".to_vec()),
            variables: BTreeMap::from([("TOKEN".to_owned(), b"vari'able".to_vec())]),
            file: Some(b"fi'le".to_vec()),
            arguments: Vec::new(),
        };
        let script = "cat; echo; echo \"$TOKEN\"; cat \"$1\"; stat -L -c ' %a' \"$1\"; tr '\\0' ' ' </proc/$$/cmdline";
        let invocation = invoke(["sh", "-c", script, "sh", "{}"]).unwrap();
        let output = String::from_utf8(system.run_with(&invocation, &data).unwrap().stdout).unwrap();
        assert!(output.starts_with("in'put\nvari'able\nfi'le 400\n"), "{output}");
        let arguments = output.lines().last().unwrap();
        let is_hidden = ["in'put", "vari'able", "fi'le"]
            .iter()
            .all(|data| !arguments.contains(data));
        assert!(is_hidden && arguments.contains("/dev/fd/"), "{arguments}");
    }

    #[test]
    fn reveals_only_received_secrets() {
        let source = SecretSource::Environment("TOKEN".into());
        let system = LocalSystem::new().unwrap();
        assert_eq!(
            system.reveal(&source).unwrap_err(),
            SystemError::NoSecret(source.clone())
        );
        let system = system.with_secrets([(source.clone(), SecretText::new(b"x".to_vec()))].into());
        assert_eq!(system.reveal(&source).unwrap().expose(), b"x");
    }
}
