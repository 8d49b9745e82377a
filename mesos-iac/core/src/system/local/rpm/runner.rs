//! Runs a package manager, retries after temporary failures, and explains permanent failures.

use super::tool::{NEWER_TDNF_OPTIONS, Operation, RunMode, Tool, Verb};
use super::{Result, Rpm, failure, output, version};
use crate::model::{Ended, Output, PackageFailure, PackageRequest, SystemError};
use crate::system::local::convert::command;
use crate::system::local::process::Call;
use crate::system::local::proxies::read_proxy_variables;
use crate::system::local::stop::LockWait;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

/// Time limit for a transaction, including its downloads. The limit is long, because killing rpm leaves packages half
/// installed.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(2 * 3600);

/// Time limit for package manager calls other than transactions. tdnf and dnf 5 wait if another program holds their
/// lock, and that wait counts toward this limit.
const QUERY_TIMEOUT: Duration = Duration::from_secs(900);

/// Maximum time to wait for another package manager to release its lock.
pub(super) const LOCK_TIMEOUT: Duration = Duration::from_secs(600);
const MIN_RETRY_DELAY: Duration = Duration::from_millis(500);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(10);

const DNF5_LOG: &str = "/var/log/dnf5.log";

const MAX_OUTPUT_BYTES: usize = 64 * 1024 * 1024;
const MAX_SHOWN_VERSIONS: usize = 5;

/// Environment variables that stop dnf 5 from truncating package names in its table.
const WIDE_OUTPUT_VARIABLES: [(&str, &str); 2] = [("FORCE_COLUMNS", "512"), ("DNF5_FORCE_COLUMNS", "512")];

impl Rpm {
    /// Runs a command of the package manager. If `lock` is given, the command inherits the lock and keeps running even
    /// if this process is killed.
    pub(super) fn run(&self, mut words: Vec<String>, lock: Option<BorrowedFd<'_>>) -> Result<Output> {
        let (line, proxies) = (command(words.clone())?, read_proxy_variables(self.files.root())?);
        let mut call = Call::new(
            &line,
            if lock.is_some() {
                TRANSACTION_TIMEOUT
            } else {
                QUERY_TIMEOUT
            },
        );
        call.environment.extend(WIDE_OUTPUT_VARIABLES);
        call.environment
            .extend(proxies.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        call.kept = MAX_OUTPUT_BYTES;
        call.inherited = lock;
        call.outlives_parent = lock.is_some();
        let output = call.run()?;
        let is_newer = |word: &String| NEWER_TDNF_OPTIONS.contains(&word.as_str());
        let rejects_option = |line: &String| line.starts_with("No such option");
        if words.iter().any(is_newer) && output::extract_messages(Tool::Tdnf, &output).iter().any(rejects_option) {
            words.retain(|word| !is_newer(word));
            return self.run(words, lock);
        }
        Ok(output)
    }

    /// Runs the command `words`, which must not change packages, and returns an error if it fails. The error message
    /// quotes only `arguments`, the relevant part of the command.
    pub(super) fn run_checked(&self, words: Vec<String>, arguments: &[String]) -> Result<()> {
        let tool = self.tool()?;
        retry_while_locked(|| {
            let output = self.run(words.clone(), None)?;
            let is_partial =
                tool == Tool::Tdnf && failure::has_skipped_repository(&output::extract_messages(tool, &output));
            match tool.has_succeeded(&output) && !is_partial {
                true => Ok(()),
                false => Err(self.command_error(tool, arguments, &output)),
            }
        })
    }

    /// Returns the package manager's command line for `operation`. `mode` selects a dry run or a real run.
    pub(super) fn operation_command(&self, operation: Operation<'_>, mode: RunMode) -> Result<Vec<String>> {
        let (tool, mut packages) = (self.tool()?, operation.packages.to_vec());
        if tool == Tool::Zypper && operation.verb == Verb::Install {
            packages
                .iter_mut()
                .filter(|package| !operation.options.files.contains_key(&package.name))
                .try_for_each(|package| self.resolve_for_zypper(package))?;
        }
        if tool == Tool::Tdnf && operation.verb == Verb::Install {
            // tdnf installs no package by the path of one of its files.
            for package in packages.iter_mut().filter(|package| package.name.starts_with('/')) {
                let listing = self.run([tool.command("provides"), vec![package.name.clone()]].concat(), None)?;
                if let Some(name) = first_provider(&String::from_utf8_lossy(&listing.stdout)) {
                    name.clone_into(&mut package.name);
                }
            }
        }
        Ok(tool.operation_command(
            Operation {
                packages: &packages,
                ..operation
            },
            mode,
        ))
    }

    /// Rewrites a request into a form that zypper accepts. A file path becomes the name of the package that contains
    /// the file, and a version without an epoch gets its epoch. The other package managers need neither rewrite.
    fn resolve_for_zypper(&self, package: &mut PackageRequest) -> Result<()> {
        let search = || -> Result<String> {
            let output = self.run(Tool::Zypper.list_versions_command(&package.name), None)?;
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        };
        if package.name.starts_with('/') {
            if let Some(name) = output::first_search_result(&search()?) {
                package.name = name;
            }
        } else if let Some(requested) = package.version.as_deref().filter(|version| !version.contains(':')) {
            let available = output::parse_versions(Tool::Zypper, &search()?, &package.name);
            let newest = available
                .iter()
                .find(|actual| version::satisfies(actual, Some(requested)));
            if let Some((epoch, _)) = newest.and_then(|newest| newest.split_once(':')) {
                package.version = Some(format!("{epoch}:{requested}"));
            }
        }
        Ok(())
    }

    /// Calls `attempt`, and retries while the package database is locked. If outdated repository metadata may have
    /// caused an error, refreshes the metadata and retries once more.
    pub(super) fn retry<T>(&self, attempt: impl Fn() -> Result<T>) -> Result<T> {
        let result = retry_while_locked(&attempt);
        let may_be_stale = matches!(
            result.as_ref().err().and_then(PackageFailure::from_error),
            Some(PackageFailure::NotFound | PackageFailure::Download | PackageFailure::Conflict)
        );
        // Also refresh the metadata and retry if the key that verifies the metadata is missing. A refresh imports that
        // key, but a dry run never does.
        let lacks_metadata_key = result
            .as_ref()
            .is_err_and(|error| error.to_string().contains("repomd.xml") && error.to_string().contains("signature"));
        if !(may_be_stale || lacks_metadata_key) || self.refresh_messages.get().is_some() {
            return result;
        }
        let tool = self.tool()?;
        let refresh = self.run(tool.refresh_command(None), None)?;
        self.refresh_messages
            .get_or_init(|| output::extract_messages(tool, &refresh));
        retry_while_locked(attempt)
    }

    /// Creates the error for a failed operation. If the requested version was not found, the error lists the available
    /// versions.
    pub(super) fn operation_error(&self, tool: Tool, operation: Operation<'_>, output: &Output) -> SystemError {
        let operands = operation.packages.iter().filter(|_| operation.verb != Verb::UpgradeAll);
        let operands = operands.map(|package| tool.package_argument(package));
        let arguments: Vec<String> = [operation.verb.subcommand().to_owned()]
            .into_iter()
            .chain(operands)
            .collect();
        let mut error = self.command_error(tool, &arguments, output);
        if PackageFailure::from_error(&error) == Some(PackageFailure::NotFound)
            && let ([package], SystemError::Tool { stderr, .. }) = (operation.packages, &mut error)
            && package.version.is_some()
            && let Ok(listing) = self.run(tool.list_versions_command(&package.name), None)
        {
            let mut versions = output::parse_versions(tool, &String::from_utf8_lossy(&listing.stdout), &package.name);
            if versions.len() > MAX_SHOWN_VERSIONS {
                versions.truncate(MAX_SHOWN_VERSIONS);
                versions.push("…".to_owned());
            }
            if !versions.is_empty() {
                *stderr = format!(
                    "{stderr}; available versions of {}: {}",
                    package.name,
                    versions.join(", ")
                );
            }
        }
        error
    }

    /// Creates the error for a failed command, with the cause, the relevant output and a hint. `arguments` appears in
    /// the message, so the caller should omit the options that are common to all commands.
    pub(super) fn command_error(&self, tool: Tool, arguments: &[String], output: &Output) -> SystemError {
        let mut messages = output::extract_messages(tool, output);
        // dnf 5 may print only "Rpm transaction failed". The cause, such as a lock held by `rpm`, is then in dnf's log,
        // so add the errors from that log.
        if tool == Tool::Dnf5 && messages.iter().any(|line| line.contains("Rpm transaction failed")) {
            let log = std::fs::read(DNF5_LOG).unwrap_or_default();
            messages.extend(last_rpm_errors(&String::from_utf8_lossy(&log)));
        }
        let cause = failure::classify(&messages);
        let mut text = failure::extract_details(&messages, cause);
        let mut unreadable = String::new();
        if let (Some(PackageFailure::NotFound), Some(refresh)) = (cause, self.refresh_messages.get()) {
            // A package was not found. It may be in a repository that the last metadata refresh could not read, so
            // report those repositories too.
            unreadable = failure::extract_details(refresh, Some(PackageFailure::Repository));
        }
        if !unreadable.is_empty() {
            text = format!("{text}; {}: {unreadable}", PackageFailure::Repository.summary());
        }
        if cause == Some(PackageFailure::Repository) || !unreadable.is_empty() {
            let mut repositories = self.repositories().unwrap_or_default();
            repositories.retain(|repository| repository.is_mentioned_in(&text));
            for repository in repositories {
                text = format!("{text}; {} is configured in {}", repository.id, repository.file);
            }
        }
        let stderr = match cause {
            _ if was_killed(output.ended) => {
                "the package manager was killed; run `apply` again to finish its work".to_owned()
            }
            Some(cause) => format!("{}: {text}; {}", cause.summary(), failure::hint(cause)),
            None => text,
        };
        match command([tool.program()].into_iter().chain(arguments.iter().map(String::as_str))) {
            Ok(command) => SystemError::Tool {
                command,
                ended: output.ended,
                stderr,
            },
            Err(error) => error,
        }
    }
}

/// Returns the rpm errors that dnf 5 logged during its last invocation.
fn last_rpm_errors(log: &str) -> Vec<String> {
    let last_call = log
        .rsplit_once("DNF5 launched with arguments")
        .map_or("", |(_, rest)| rest);
    let errors = last_call.lines().filter_map(|line| line.split_once(" ERROR [rpm] "));
    errors.map(|(_, message)| message.to_owned()).collect()
}

/// Repeats `attempt` for as long as it fails because another program has locked the package database, up to a time
/// limit.
pub(super) fn retry_while_locked<T>(attempt: impl Fn() -> Result<T>) -> Result<T> {
    let is_locked = |error: &SystemError| match error {
        SystemError::Tool { stderr, .. } => {
            failure::classify(std::slice::from_ref(stderr)) == Some(PackageFailure::Locked)
        }
        _ => false,
    };
    let (started, mut wait) = (Instant::now(), LockWait::default());
    loop {
        match attempt() {
            Err(error) if is_locked(&error) && started.elapsed() < LOCK_TIMEOUT => {
                // Pause longer and longer between attempts, because each attempt is expensive: it loads all repository
                // metadata.
                let pause = (started.elapsed() / 4).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
                wait.pause("another package manager", pause)?;
            }
            result => return result,
        }
    }
}

/// Returns whether a signal killed a command. If the command ran in a shell, the shell reports this as an exit status
/// of 128 plus the signal's number.
pub(super) const fn was_killed(ended: Ended) -> bool {
    matches!(ended, Ended::Signal(_) | Ended::Exit(129..=143))
}

/// Returns the first package in the output of `tdnf provides`, whose lines are `NAME-VERSION-RELEASE.ARCH : SUMMARY`.
fn first_provider(listing: &str) -> Option<&str> {
    let packages = listing.lines().filter_map(|line| Some(line.split_once(" : ")?.0));
    packages
        .filter(|package| !package.contains(char::is_whitespace))
        .find_map(|package| package.rsplitn(3, '-').nth(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_logged_errors_of_earlier_calls() {
        let call = |error| format!("T [7] INFO --- DNF5 launched with arguments: x\nT [7] ERROR [rpm] {error}\n");
        assert_eq!(last_rpm_errors(&(call("old") + &call("new"))), ["new"]);
    }

    #[test]
    fn provider_of_a_path_is_read_from_tdnf() {
        let listing = "Refreshing metadata for: 'a-b-c'\nbind-utils-9.18.1-2.ph5.x86_64 : DNS tools\nRepo\t : photon\n";
        assert_eq!(first_provider(listing), Some("bind-utils"));
        assert_eq!(first_provider("No data available\n"), None);
    }
}
