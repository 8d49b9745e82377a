//! Runs package transactions without starting services and without replacing edited configuration files.

use super::change::Change;
use super::journal::{self, Journal};
use super::runner::was_killed;
use super::tool::{Operation, RunMode, TDNF_REQUIRE_SIGNATURES, Tool, Verb};
use super::{Result, Rpm, failure, output, version};
use crate::collect::CollectTree as _;
use crate::file_lock::FileLock;
use crate::model::{PackageFailure, SystemError};
use crate::system::local::convert::path;
use crate::system::local::errors::kernel_error;
use crate::system::local::root::TrailingLink;
use std::collections::BTreeMap;
use std::os::fd::AsFd as _;

/// Command prefix that keeps package scripts from starting, stopping or restarting services. `SYSTEMD_OFFLINE` makes
/// `systemctl` ignore such requests, but units are still enabled according to systemd's presets. SUSE's scripts also
/// need `DISABLE_RESTART_ON_UPDATE`.
const SYSTEMD_OFFLINE_PREFIX: [&str; 3] = ["env", "SYSTEMD_OFFLINE=1", "DISABLE_RESTART_ON_UPDATE=yes"];

/// Oldest systemd version that honors `SYSTEMD_OFFLINE`, among the supported distributions.
const MIN_SYSTEMD_FOR_OFFLINE: &str = "239";

/// Command prefix that keeps package scripts from reaching systemd, for versions without `SYSTEMD_OFFLINE`. The command
/// runs in a mount namespace that hides `/run/systemd`, except for the DNS settings in `/run/systemd/resolve`.
const HIDE_SYSTEMD_PREFIX: [&str; 6] = [
    "unshare",
    "--mount",
    "sh",
    "-ec",
    r#"mount --make-rslave /; cd /run/systemd; mount -t tmpfs -o mode=755 tmpfs /run/systemd
       [ ! -d resolve ] || cp -R resolve /run/systemd/
       cd /; exec env DBUS_SYSTEM_BUS_ADDRESS=unix:path=/dev/null "$@""#,
    "sh",
];

/// Command prefix that runs the command in a shell, which writes `succeeded` to the lock file on success. The shell
/// records the result even if mesos-iac is killed while the command runs.
const RECORD_SUCCESS_PREFIX: [&str; 4] = ["sh", "-c", r#""$@" && echo succeeded >"$0""#, journal::LOCK_FILE];

impl Rpm {
    /// Runs an operation after checking it with a dry run and recording it in the journal.
    pub(super) fn run_transaction(&self, operation: Operation<'_>, lock: &FileLock) -> Result<()> {
        self.run_transaction_with(operation, lock, || self.simulate(operation, RunMode::DryRun, &[]))
    }

    /// Like [`Self::run_transaction`], but uses the closure `dry_run` to predict the changes.
    pub(super) fn run_transaction_with(
        &self,
        operation: Operation<'_>,
        lock: &FileLock,
        dry_run: impl Fn() -> Result<Vec<Change>>,
    ) -> Result<()> {
        // An attempt fails if another program has locked the package database. That program may change packages, so
        // repeat the dry run in each attempt.
        self.retry(|| {
            let changes = dry_run()?;
            let configuration = self.configuration_digests(&changes)?;
            let journal = Journal::create(&self.files, changes, configuration, operation.options)?;
            let result = self.execute(operation, &journal.changes, &RECORD_SUCCESS_PREFIX, lock);
            if !result.as_ref().is_err_and(is_interruption) {
                self.finish_transaction(&journal)?;
            } else if self.interrupted_changes().is_ok_and(|changes| changes.is_empty()) {
                // The package manager was killed after its last change. The next run finds no package to change, so it
                // would never restore the configuration files.
                self.recover(lock)?;
            }
            result
        })
    }

    /// Runs an operation for real. `changes` is the result of its dry run, and `prefix` is put before the command.
    pub(super) fn execute(
        &self,
        operation: Operation<'_>,
        changes: &[Change],
        prefix: &[&str],
        lock: &FileLock,
    ) -> Result<()> {
        let tool = self.tool()?;
        let prefixes = [prefix, self.no_service_start_prefix(operation.verb)?].concat();
        let mut words: Vec<String> = prefixes.into_iter().map(str::to_owned).collect();
        words.extend(self.operation_command(operation, RunMode::Real)?);
        if tool == Tool::Tdnf && operation.verb != Verb::Remove && self.all_require_signatures(changes)? {
            words.push(TDNF_REQUIRE_SIGNATURES.to_owned());
        }
        let keys = self.imported_keys()?;
        let output = self.run(words, Some(lock.file().as_fd()))?;
        if !tool.has_succeeded(&output) {
            let error = self.operation_error(tool, operation, &output);
            if PackageFailure::from_error(&error) == Some(PackageFailure::Signature) {
                // Remove the signing keys that the failed transaction imported, because dnf imports a repository's key
                // even if the key turns out to be wrong.
                self.remove_keys_except(&keys)?;
            }
            return Err(error);
        }
        let scripts = failure::extract_details(&output::extract_messages(tool, &output), Some(PackageFailure::Script));
        if !scripts.is_empty() {
            self.add_note(format!(
                "the packages were changed, but one of their scripts failed: {scripts}"
            ));
        }
        Ok(())
    }

    /// Returns the command prefix that keeps package scripts from starting services.
    fn no_service_start_prefix(&self, verb: Verb) -> Result<&'static [&'static str]> {
        let is_old = |systemd: String| version::compare_to_request(&systemd, MIN_SYSTEMD_FOR_OFFLINE).is_lt();
        Ok(match verb {
            // Use no prefix for a removal, because the package's scripts must be able to stop its service.
            Verb::Remove => &[],
            _ if crate::system::local::systemd::is_running()
                && self.database.versions("systemd")?.pop().is_some_and(is_old) =>
            {
                &HIDE_SYSTEMD_PREFIX
            }
            _ => &SYSTEMD_OFFLINE_PREFIX,
        })
    }

    /// Restores edited configuration files, and removes the journal.
    pub(super) fn finish_transaction(&self, journal: &Journal) -> Result<()> {
        for (file, before) in &journal.configuration {
            let has_old_content = |file: &str| self.digest(file).as_ref() == Some(before);
            if has_old_content(&format!("{file}.rpmsave")) && !has_old_content(file) {
                self.restore_configuration_file(file, "rpmsave")?;
            }
        }
        // A package may install a configuration file over an existing file that no package owned. rpm then renames the
        // existing file to `.rpmorig`, not to `.rpmsave`. Restore those files too.
        for file in self.database.files("--configfiles", &journal.package_names())? {
            if !journal.configuration.contains_key(&file) && Journal::is_older_than(&format!("{file}.rpmorig")) {
                self.restore_configuration_file(&file, "rpmorig")?;
            }
        }
        Journal::remove(&self.files)
    }

    /// Restores a configuration file that rpm renamed to `FILE.SUFFIX`. If rpm installed the package's version as
    /// `FILE`, that version is first renamed to `FILE.rpmnew`.
    fn restore_configuration_file(&self, file: &str, suffix: &str) -> Result<()> {
        let file = path(file)?;
        let entry = self
            .files
            .root()
            .look_up_to_change("restore", &file, TrailingLink::Stay)?;
        let name = file.file_name();
        let rename = |from: &str, to: &str| {
            rustix::fs::renameat(&entry, from, &entry, to).map_err(|error| kernel_error("restore", &file, error))
        };
        if entry.stat.is_some() {
            rename(name, &format!("{name}.rpmnew"))?;
        }
        rename(&format!("{name}.{suffix}"), name)
    }

    fn configuration_digests(&self, changes: &[Change]) -> Result<BTreeMap<String, String>> {
        let names: Vec<String> = changes.iter().map(|change| change.name.clone()).collect();
        let files = self.database.files("--configfiles", &names)?.into_iter();
        Ok(files
            .filter_map(|file| self.digest(&file).map(|digest| (file, digest)))
            .collect_tree())
    }

    /// Returns the digest of a regular file, or `None` for anything else.
    fn digest(&self, file: &str) -> Option<String> {
        Some(self.files.root().digest(&path(file).ok()?).ok()??.to_string())
    }
}

const fn is_interruption(error: &SystemError) -> bool {
    match error {
        SystemError::Tool { ended, .. } => was_killed(*ended),
        error => matches!(error, SystemError::TimedOut { .. }),
    }
}
