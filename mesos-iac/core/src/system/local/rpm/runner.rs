//! Runs a package manager, retries after temporary failures, and explains the other failures.

use super::tool::{NEWER_TDNF_OPTIONS, Operation, Tool};
use super::{Result, Rpm, failure, output};
use crate::model::{Output, PackageFailure, SystemError};
use crate::system::local::convert::command;
use crate::system::local::process::Call;
use crate::system::local::proxies::proxies;
use std::os::fd::BorrowedFd;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Time limit of a transaction with its downloads. It is long, because killing rpm leaves packages half installed.
const TIME_OUT: Duration = Duration::from_secs(2 * 3600);

/// Time to wait for other package managers.
pub(super) const LOCK_TIME_OUT: Duration = Duration::from_secs(600);
const MIN_PAUSE: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(10);

const MAX_OUTPUT_BYTES: usize = 64 * 1024 * 1024;
const MAX_SHOWN_VERSIONS: usize = 5;

/// Variables that keep dnf 5 from shortening the names in its table.
const WIDE_OUTPUT: [(&str, &str); 2] = [("FORCE_COLUMNS", "512"), ("DNF5_FORCE_COLUMNS", "512")];

impl Rpm {
    /// Runs a command of the package manager. A command that inherits a `lock` continues if this process is killed.
    pub(super) fn run(&self, mut words: Vec<String>, lock: Option<BorrowedFd<'_>>) -> Result<Output> {
        let (line, proxies) = (command(words.clone())?, proxies(self.files.root())?);
        let mut call = Call::new(&line, TIME_OUT);
        call.environment.extend(WIDE_OUTPUT);
        call.environment
            .extend(proxies.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        call.kept = MAX_OUTPUT_BYTES;
        call.inherited = lock;
        call.outlives_us = lock.is_some();
        let output = call.run()?;
        let is_newer = |word: &String| NEWER_TDNF_OPTIONS.contains(&word.as_str());
        let rejects_option = |line: &String| line.starts_with("No such option");
        if words.iter().any(is_newer) && output::messages(Tool::Tdnf, &output).iter().any(rejects_option) {
            words.retain(|word| !is_newer(word));
            return self.run(words, lock);
        }
        Ok(output)
    }

    /// Repeats an attempt while the packages are locked, and once more if newer metadata may help.
    pub(super) fn retry<T>(&self, attempt: impl Fn() -> Result<T>) -> Result<T> {
        let result = retry_while_locked(&attempt);
        let may_be_stale = matches!(
            result.as_ref().err().and_then(PackageFailure::of),
            Some(PackageFailure::NotFound | PackageFailure::Download | PackageFailure::Conflict)
        );
        if !may_be_stale || self.has_refreshed.swap(true, Ordering::Relaxed) {
            return result;
        }
        // If the download fails, the next attempt reports the reason.
        self.run(self.tool()?.refresh_command(None), None)?;
        retry_while_locked(attempt)
    }

    /// Creates the error for a failed operation. For a missing version, the error lists the available ones.
    pub(super) fn operation_error(&self, tool: Tool, operation: Operation<'_>, output: &Output) -> SystemError {
        let operands = operation.packages.iter().map(|package| tool.operand(package));
        let arguments: Vec<String> = [operation.verb.word().to_owned()].into_iter().chain(operands).collect();
        let mut error = self.error(tool, &arguments, output);
        if PackageFailure::of(&error) == Some(PackageFailure::NotFound)
            && let ([package], SystemError::Tool { stderr, .. }) = (operation.packages, &mut error)
            && package.version.is_some()
            && let Ok(listing) = self.run(tool.list_command(&package.name), None)
        {
            let mut versions = output::versions(tool, &String::from_utf8_lossy(&listing.stdout), &package.name);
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

    /// Creates an error with the cause, the relevant output and a hint. `arguments` omits the constant options.
    pub(super) fn error(&self, tool: Tool, arguments: &[String], output: &Output) -> SystemError {
        let messages = output::messages(tool, output);
        let cause = failure::classify(&messages);
        let mut text = failure::details(&messages, cause);
        if cause == Some(PackageFailure::Repository) {
            let mut repositories = self.repositories().unwrap_or_default();
            repositories.retain(|repository| repository.is_mentioned_in(&text));
            for repository in repositories {
                text = format!("{text}; {} is configured in {}", repository.id, repository.file);
            }
        }
        let stderr = match cause {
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

/// Repeats an attempt while another program holds a lock on the packages.
pub(super) fn retry_while_locked<T>(attempt: impl Fn() -> Result<T>) -> Result<T> {
    let is_locked = |error: &SystemError| match error {
        SystemError::Tool { stderr, .. } => {
            failure::classify(std::slice::from_ref(stderr)) == Some(PackageFailure::Locked)
        }
        _ => false,
    };
    let started = Instant::now();
    loop {
        match attempt() {
            Err(error) if is_locked(&error) && started.elapsed() < LOCK_TIME_OUT => {
                // Each attempt loads all metadata, so the pauses grow.
                std::thread::sleep((started.elapsed() / 4).clamp(MIN_PAUSE, MAX_PAUSE));
            }
            result => return result,
        }
    }
}
