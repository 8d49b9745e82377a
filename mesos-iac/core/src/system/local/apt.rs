use super::apt_cli::{
    download_errors, held_packages_to_change, is_lock_failure, lists_may_be_stale, name_operand, package_operand,
    packages_with_missing_version, parse_madison_versions, parse_simulation, stderr_with_summary,
    unmet_dependency_words, virtual_packages,
};
use super::apt_source;
use super::convert::command;
use super::dpkg::Dpkg;
use super::dpkg_status::PackageState;
use super::files::Files;
use super::process::Call;
use super::proxies::read_proxy_variables;
use super::services_denied::{DeniedActions, ServicePolicyGuard};
use super::stop::LockWait;
use crate::model::{Ended, Output, PackageChange, PackageOptions, PackageRequest, PackageSource, SystemError};
use crate::words::CommandLine;
use crate::words::debian_version;
use std::cmp::Ordering;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, SystemError>;

/// Time limit for a transaction, including its downloads. The limit is long, because killing dpkg leaves packages half
/// installed.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(2 * 3600);

/// Maximum time to keep retrying apt-get while another program has locked the package lists or archives. The dpkg lock
/// needs no retries, because apt-get itself waits for that lock, with the same time limit.
const LOCK_TIMEOUT: Duration = Duration::from_secs(600);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Time limit for short commands, such as querying the package lists or holding a package.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of available package versions to list in an error message.
const MAX_SHOWN_VERSIONS: usize = 5;

/// Number of output bytes to keep from a simulation or a query. The limit is high, because apt-get prints a line for
/// each package.
const MAX_OUTPUT_BYTES: usize = 8 * 1024 * 1024;

/// Options for every apt-get call. They make apt-get ask no questions, keep edited configuration files, remove or purge
/// only the requested packages, and treat names literally instead of as patterns.
const COMMON_OPTIONS: [&str; 16] = [
    "-y",
    "-q",
    "-o",
    "Dpkg::Options::=--force-confdef",
    "-o",
    "Dpkg::Options::=--force-confold",
    "-o",
    "Dpkg::Use-Pty=0",
    "-o",
    "DPkg::Lock::Timeout=600",
    "-o",
    "APT::Get::AutomaticRemove=false",
    "-o",
    "APT::Get::Purge=false",
    "-o",
    "APT::Cmd::Pattern-Only=true",
];

/// Environment variables that stop maintainer scripts and hooks from asking questions, showing change logs and
/// restarting services.
const UNATTENDED_ENVIRONMENT: [(&str, &str); 4] = [
    ("DEBIAN_FRONTEND", "noninteractive"),
    ("APT_LISTCHANGES_FRONTEND", "none"),
    ("APT_LISTBUGS_FRONTEND", "none"),
    ("NEEDRESTART_SUSPEND", "1"),
];

/// Runs package transactions with apt-get, one at a time.
#[derive(Debug, Default)]
pub(super) struct Apt {
    /// True once this run has downloaded the package lists. The mutex also keeps transactions from overlapping.
    has_updated: Mutex<bool>,
}

impl Apt {
    /// Installs packages in one transaction, which removes no packages and starts no services.
    pub(super) fn install(
        &self,
        files: &Files,
        dpkg: &Dpkg,
        packages: &[PackageRequest],
        options: &PackageOptions,
    ) -> Result<()> {
        let operands = install_operands(packages, options)?;
        if operands.is_empty() {
            return Ok(());
        }
        let mut has_updated = self.has_updated.lock().unwrap_or_else(PoisonError::into_inner);
        let denied = ServicePolicyGuard::begin(files, DeniedActions::Everything)?;
        finish_interrupted_transaction(&denied, dpkg)?;
        let arguments = install_arguments(dpkg, packages, &operands, options)?;
        let command = denied.apt_get_command(&arguments)?;
        let mut output = run_with_lock_retries(&command, &denied)?;
        if output.ended != Ended::Exit(0) && lists_may_be_stale(&output) && !*has_updated {
            let download_errors = download_lists(&denied, &["update"])?;
            *has_updated = download_errors.is_empty();
            output = run_with_lock_retries(&command, &denied)?;
            // Append the errors of `apt-get update` to the output. If the installation still cannot find a package, the
            // cause may be a repository whose package list failed to download.
            output.stderr.extend(
                download_errors
                    .iter()
                    .flat_map(|line| format!("\nE: update: {line}").into_bytes()),
            );
        }
        let result = if output.ended == Ended::Exit(0) {
            Ok(())
        } else {
            Err(tool_error(&arguments, &output))
        };
        let cleanup = denied.end();
        drop(has_updated);
        result.and(cleanup)?;
        check_installed(dpkg, packages)
    }

    /// Updates the package lists of a repository.
    pub(super) fn update_source_lists(&self, files: &Files, source: &PackageSource) -> Result<()> {
        let transaction = self.has_updated.lock().unwrap_or_else(PoisonError::into_inner);
        let denied = ServicePolicyGuard::begin(files, DeniedActions::Everything)?;
        let arguments = apt_source::update_arguments(source);
        let read = download_lists(&denied, &arguments.iter().map(String::as_str).collect::<Vec<_>>());
        let cleanup = denied.end();
        drop(transaction);
        let download_errors = read?;
        cleanup?;
        match download_errors.is_empty() {
            true => check_source_conflicts(source),
            false => Err(SystemError::Other(format!(
                "cannot update the package lists of {}: {}",
                source.file,
                download_errors.join("; ")
            ))),
        }
    }

    /// Updates the package lists of all repositories.
    pub(super) fn update_all_lists(&self, files: &Files) -> Result<()> {
        let mut has_updated = self.has_updated.lock().unwrap_or_else(PoisonError::into_inner);
        let denied = ServicePolicyGuard::begin(files, DeniedActions::Everything)?;
        let errors = download_lists(&denied, &["-o", "APT::Update::Error-Mode=any", "update"])?;
        *has_updated = errors.is_empty();
        denied.end()?;
        drop(has_updated);
        match errors.is_empty() {
            true => Ok(()),
            false => Err(SystemError::Other(format!(
                "cannot update the package lists: {}",
                errors.join("; ")
            ))),
        }
    }

    /// Removes the given packages and no others. A package keeps its configuration files unless `options` requests a
    /// purge.
    pub(super) fn remove(&self, files: &Files, dpkg: &Dpkg, names: &[String], options: &PackageOptions) -> Result<()> {
        self.remove_or_purge(
            files,
            dpkg,
            "remove",
            &filter_names(names, |name| is_installed(dpkg, name))?,
            options,
        )?;
        // Purge separately, because apt-get cannot remove some packages and purge others in one call.
        let purged = filter_names(names, |name| {
            Ok(options.purged.contains(name) && dpkg.has_residual_config(name)?)
        })?;
        self.remove_or_purge(files, dpkg, "purge", &purged, options)
    }

    fn remove_or_purge(
        &self,
        files: &Files,
        dpkg: &Dpkg,
        verb: &str,
        names: &[&str],
        options: &PackageOptions,
    ) -> Result<()> {
        if names.is_empty() {
            return Ok(());
        }
        self.run_transaction(files, dpkg, DeniedActions::AllButStop, || {
            let arguments = removal_arguments(dpkg, verb, names, options)?;
            reject_other_changes(names, simulate(&as_str_slices(&arguments))?)?;
            Ok(arguments)
        })?;
        for name in names {
            if is_installed(dpkg, name)? {
                return Err(SystemError::Other(format!(
                    "cannot remove {name}: apt-get succeeded, but the package is still installed"
                )));
            }
        }
        Ok(())
    }

    /// Finishes any interrupted transaction, and then runs apt-get with the arguments that the closure `arguments`
    /// returns.
    pub(super) fn run_transaction(
        &self,
        files: &Files,
        dpkg: &Dpkg,
        denied: DeniedActions,
        arguments: impl FnOnce() -> Result<Vec<String>>,
    ) -> Result<()> {
        let transaction = self.has_updated.lock().unwrap_or_else(PoisonError::into_inner);
        let denied = ServicePolicyGuard::begin(files, denied)?;
        finish_interrupted_transaction(&denied, dpkg)?;
        let arguments = arguments()?;
        let arguments = as_str_slices(&arguments);
        let output = run_with_lock_retries(&denied.apt_get_command(&arguments)?, &denied)?;
        let result = if output.ended == Ended::Exit(0) {
            Ok(())
        } else {
            Err(tool_error(&arguments, &output))
        };
        let cleanup = denied.end();
        drop(transaction);
        result.and(cleanup)
    }

    /// Holds a package if `is_held` is true, and releases the hold otherwise.
    pub(super) fn set_hold(&self, files: &Files, name: &str, is_held: bool) -> Result<()> {
        let verb = if is_held { "hold" } else { "unhold" };
        let command = command(["apt-mark", verb, "--", &name_operand(name)?])?;
        let transaction = self.has_updated.lock().unwrap_or_else(PoisonError::into_inner);
        // apt-mark does not wait if another process holds dpkg's lock. `ServicePolicyGuard::begin` does wait for that
        // lock, so call it first.
        let denied = ServicePolicyGuard::begin(files, DeniedActions::Everything)?;
        let result = Call::new(&command, QUERY_TIMEOUT).run_checked();
        let cleanup = denied.end();
        drop(transaction);
        result.and(cleanup)
    }
}

/// Returns the names that satisfy the predicate `test`.
pub(super) fn filter_names(names: &[String], test: impl Fn(&str) -> Result<bool>) -> Result<Vec<&str>> {
    let names = names.iter().map(String::as_str);
    names
        .filter_map(|name| test(name).map(|passes| passes.then_some(name)).transpose())
        .collect()
}

pub(super) fn as_str_slices(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}

/// Returns the apt-get arguments for removing the packages in `names`. `verb` is `remove` or `purge`.
pub(super) fn removal_arguments(
    dpkg: &Dpkg,
    verb: &str,
    names: &[&str],
    options: &PackageOptions,
) -> Result<Vec<String>> {
    let words = hold_override_option(dpkg, names, options)?
        .into_iter()
        .chain([verb, "--"]);
    let words = words.map(|word| Ok(word.to_owned()));
    words.chain(names.iter().map(|name| name_operand(name))).collect()
}

/// Runs a command that queries package lists or package files, and returns its output.
pub(super) fn read_output(words: &[&str]) -> Result<String> {
    let command = command(words.iter().copied())?;
    let mut call = Call::new(&command, QUERY_TIMEOUT);
    call.kept = MAX_OUTPUT_BYTES;
    Ok(String::from_utf8_lossy(&call.run_checked()?.stdout).into_owned())
}

impl Apt {
    /// Marks a package as manually installed, to protect it from `apt-get autoremove`.
    pub(super) fn mark_as_manual(&self, name: &str) -> Result<()> {
        let command = command(["apt-mark", "manual", "--", &name_operand(name)?])?;
        let transaction = self.has_updated.lock().unwrap_or_else(PoisonError::into_inner);
        let result = Call::new(&command, QUERY_TIMEOUT).run_checked();
        drop(transaction);
        result.map(drop)
    }
}

impl ServicePolicyGuard<'_> {
    /// Returns an apt-get command line, wrapped so that packages cannot start services.
    fn apt_get_command(&self, arguments: &[&str]) -> Result<CommandLine> {
        command(self.wrap(apt_get_words(arguments)))
    }
}

fn apt_get_words(arguments: &[&str]) -> Vec<String> {
    std::iter::once("apt-get")
        .chain(COMMON_OPTIONS)
        .chain(arguments.iter().copied())
        .map(str::to_owned)
        .collect()
}

/// Runs apt-get or dpkg. Retries the command while it fails because another program holds a lock.
fn run_with_lock_retries(command: &CommandLine, denied: &ServicePolicyGuard<'_>) -> Result<Output> {
    let proxies = read_proxy_variables(denied.files().root())?;
    let mut call = Call::new(command, TRANSACTION_TIMEOUT);
    call.environment.extend(UNATTENDED_ENVIRONMENT);
    let proxies = proxies.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    call.environment.extend(proxies);
    call.inherited = Some(denied.lock_fd());
    call.outlives_parent = true;
    let (started, mut wait) = (Instant::now(), LockWait::default());
    loop {
        let output = call.run()?;
        if output.ended == Ended::Exit(0) || !is_lock_failure(&output) || started.elapsed() >= LOCK_TIMEOUT {
            return Ok(output);
        }
        wait.pause("another package manager", LOCK_RETRY_INTERVAL)?;
    }
}

/// Creates the error for a failed call of apt-get. Omits the options common to all calls, so that the relevant
/// arguments are easy to see.
fn tool_error(arguments: &[&str], output: &Output) -> SystemError {
    match command(["apt-get"].iter().chain(arguments).copied()) {
        Ok(command) => SystemError::Tool {
            command,
            ended: output.ended,
            stderr: std::iter::once(stderr_with_summary(output))
                .chain(suggest_remedies(output))
                .collect::<Vec<_>>()
                .join("; "),
        },
        Err(error) => error,
    }
}

/// Returns hints on how to fix the errors in the output of apt-get.
fn suggest_remedies(output: &Output) -> Vec<String> {
    let mut remedies = Vec::new();
    for name in packages_with_missing_version(output) {
        let mut versions = parse_madison_versions(&output_or_empty(&["apt-cache", "madison", "--", &name]));
        if versions.len() > MAX_SHOWN_VERSIONS {
            versions.truncate(MAX_SHOWN_VERSIONS);
            versions.push("…".to_owned());
        }
        if !versions.is_empty() {
            remedies.push(format!("available versions of {name}: {}", versions.join(", ")));
        }
    }
    for (name, providers) in virtual_packages(output) {
        remedies.push(format!(
            "{name} is a virtual package; declare one that provides it: {}",
            providers.join(", ")
        ));
    }
    let mut held = held_packages_to_change(output);
    let unmet = unmet_dependency_words(output);
    if !unmet.is_empty() {
        let holds = output_or_empty(&["apt-mark", "showhold"]);
        let holds = String::from_utf8_lossy(&holds).into_owned();
        held.extend(
            holds
                .lines()
                .filter(|name| unmet.iter().any(|word| word == name))
                .map(str::to_owned),
        );
    }
    if !held.is_empty() {
        let names = held.join(" ");
        remedies.push(format!("release held packages with `apt-mark unhold {names}`"));
    }
    remedies
}

/// Runs a command that gathers details for an error message, and returns its output. The output is empty if the command
/// cannot be run.
fn output_or_empty(words: &[&str]) -> Vec<u8> {
    let output = command(words.iter().copied()).and_then(|command| Call::new(&command, QUERY_TIMEOUT).run());
    output.map(|output| output.stdout).unwrap_or_default()
}

/// Returns whether the repositories have a real (not virtual) package with this name.
pub(super) fn is_in_repositories(name: &str) -> bool {
    let policy = output_or_empty(&["apt-cache", "policy", "--", name]);
    let policy = String::from_utf8_lossy(&policy);
    let mut candidates = policy
        .lines()
        .filter_map(|line| line.trim().strip_prefix("Candidate: "));
    candidates.any(|candidate| candidate != "(none)")
}

/// Checks that `source` does not conflict with apt's other sources. Downloading the package lists of `source` cannot
/// reveal a conflict, because apt then reads only that one source file.
fn check_source_conflicts(source: &PackageSource) -> Result<()> {
    let command = command(["apt-get", "indextargets", "--format", "$(SITE)"])?;
    let output = Call::new(&command, QUERY_TIMEOUT).run()?;
    if output.ended == Ended::Exit(0) {
        return Ok(());
    }
    Err(SystemError::Other(format!(
        "cannot use {} together with the other sources of apt: {}",
        source.file,
        download_errors(&output).join("; ")
    )))
}

/// Finishes an interrupted dpkg transaction, which would otherwise block apt-get.
fn finish_interrupted_transaction(denied: &ServicePolicyGuard<'_>, dpkg: &Dpkg) -> Result<()> {
    if dpkg.unfinished_packages()?.is_empty() {
        return Ok(());
    }
    let arguments = ["dpkg", "--force-confdef", "--force-confold", "--configure", "-a"];
    let command = command(denied.wrap(arguments.into_iter().map(str::to_owned).collect()))?;
    // Ignore the exit status: the following apt-get call either fixes or reports any remaining problem.
    run_with_lock_retries(&command, denied)?;
    let broken = dpkg.broken_packages()?;
    if !broken.is_empty() {
        // A package whose unpacking was interrupted cannot be configured. Only another installation repairs it.
        let operands = broken
            .iter()
            .map(|name| name_operand(name))
            .collect::<Result<Vec<_>>>()?;
        let arguments = [
            &["--no-remove", "--reinstall", "install"],
            &as_str_slices(&operands)[..],
        ]
        .concat();
        run_with_lock_retries(&denied.apt_get_command(&arguments)?, denied)?;
    }
    Ok(())
}

/// Downloads the package lists and returns any download errors. Such an error need not be fatal, because the required
/// packages may come from a repository that did not fail.
fn download_lists(denied: &ServicePolicyGuard<'_>, arguments: &[&str]) -> Result<Vec<String>> {
    let command = command(apt_get_words(arguments))?;
    Ok(download_errors(&run_with_lock_retries(&command, denied)?))
}

/// Returns the apt-get argument for each package: either the path of its file, or its name and version.
pub(super) fn install_operands(packages: &[PackageRequest], options: &PackageOptions) -> Result<Vec<String>> {
    let operands = packages.iter().map(|package| match options.files.get(&package.name) {
        Some(file) => Ok(file.to_string()),
        None => package_operand(package),
    });
    operands.collect()
}

/// Returns the option that lets apt-get change held packages, if a package in `names` is held. The option overrides all
/// holds at once, so the result is `None` if one of the packages has a hold that the definition does not manage.
pub(super) fn hold_override_option(
    dpkg: &Dpkg,
    names: &[&str],
    options: &PackageOptions,
) -> Result<Option<&'static str>> {
    let mut option = None;
    for name in names {
        match (dpkg.is_held(name)?, options.holds.contains_key(*name)) {
            (true, true) => option = Some("--allow-change-held-packages"),
            (true, false) => return Ok(None),
            (false, _) => {}
        }
    }
    Ok(option)
}

/// Returns the arguments for installing packages without removing others.
pub(super) fn install_arguments<'a>(
    dpkg: &Dpkg,
    packages: &[PackageRequest],
    operands: &'a [String],
    options: &'a PackageOptions,
) -> Result<Vec<&'a str>> {
    let mut arguments = vec!["--no-remove"];
    if let Some(release) = packages.last().and_then(|package| options.sources.get(&package.name)) {
        arguments.extend(["--target-release", release]);
    }
    arguments.extend(
        options
            .recommends_option_for(packages)
            .map(|recommends| match recommends {
                true => "--install-recommends",
                false => "--no-install-recommends",
            }),
    );
    let names: Vec<&str> = packages.iter().map(|package| package.name.as_str()).collect();
    arguments.extend(hold_override_option(dpkg, &names, options)?);
    if needs_downgrade(dpkg, packages)? {
        arguments.push("--allow-downgrades");
    }
    arguments.extend(["install", "--"]);
    arguments.extend(operands.iter().map(String::as_str));
    Ok(arguments)
}

/// Rejects a removal that would also change other packages.
pub(super) fn reject_other_changes(requested: &[&str], changes: Vec<PackageChange>) -> Result<Vec<PackageChange>> {
    let others: Vec<String> = changes
        .iter()
        .filter(|change| !is_requested_removal(change, requested))
        .map(describe_change)
        .collect();
    if others.is_empty() {
        return Ok(changes);
    }
    let (requested, others) = (requested.join(", "), others.join(", "));
    Err(SystemError::Other(format!(
        "cannot remove {requested}: that would {others}, which the definition does not request; \
         declare those with `.absent()` too, or keep an orphan with `forget`"
    )))
}

/// Returns the changes that apt-get would make.
pub(super) fn simulate(arguments: &[&str]) -> Result<Vec<PackageChange>> {
    let simulation = ["--simulate", "-o", "Debug::NoLocking=true"];
    let all: Vec<&str> = simulation.iter().chain(arguments).copied().collect();
    let command = command(apt_get_words(&all))?;
    let mut call = Call::new(&command, TRANSACTION_TIMEOUT);
    call.environment.extend(UNATTENDED_ENVIRONMENT);
    call.kept = MAX_OUTPUT_BYTES;
    let output = call.run()?;
    if output.ended == Ended::Exit(0) {
        Ok(parse_simulation(&output.stdout))
    } else {
        Err(tool_error(arguments, &output))
    }
}

/// Returns whether a requested version is older than the installed one. apt-get then needs `--allow-downgrades`.
fn needs_downgrade(dpkg: &Dpkg, packages: &[PackageRequest]) -> Result<bool> {
    for package in packages {
        if let (Some(requested), Some(record)) = (&package.version, dpkg.record(&package.name)?)
            && record.state != PackageState::Absent
            && debian_version::compare(requested, &record.version) == Ordering::Less
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_requested_removal(change: &PackageChange, names: &[&str]) -> bool {
    let base = |name: &str| name.split(':').next().unwrap_or_default().to_owned();
    change.to.is_none() && names.iter().any(|name| base(name) == base(&change.name))
}

fn describe_change(change: &PackageChange) -> String {
    match &change.to {
        None => format!("remove {}", change.name),
        Some(version) => format!("install {} {version}", change.name),
    }
}

/// Returns whether a package is installed, at least in part.
pub(super) fn is_installed(dpkg: &Dpkg, name: &str) -> Result<bool> {
    let record = dpkg.record(name)?;
    Ok(record.is_some_and(|record| record.state != PackageState::Absent))
}

/// Checks that each package is installed in the requested version. A successful apt-get does not guarantee this.
fn check_installed(dpkg: &Dpkg, packages: &[PackageRequest]) -> Result<()> {
    let mut problems = Vec::new();
    for package in packages {
        let name = &package.name;
        if !is_installed(dpkg, name)? && dpkg.provider(name, package.version.as_deref())?.is_some() {
            continue;
        }
        let problem = match dpkg.record(name)? {
            Some(record) if record.state == PackageState::Installed => match &package.version {
                Some(requested) if *requested != record.version => {
                    format!("{name} has version {} instead of {requested}", record.version)
                }
                _ => continue,
            },
            Some(record) if record.state != PackageState::Absent => {
                format!("{name} isn't fully installed")
            }
            _ => format!("{name} isn't installed"),
        };
        problems.push(problem);
    }
    if problems.is_empty() {
        return Ok(());
    }
    Err(SystemError::Other(format!(
        "cannot install packages: apt-get succeeded, but {}",
        problems.join(", and ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::local::prerequisites::has_program;

    #[test]
    fn install_is_unattended_and_removes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let root = crate::system::local::Root::below(directory.path()).unwrap();
        let dpkg = Dpkg::new(std::sync::Arc::new(root));
        let operands = ["mesos=1.9.0".to_owned(), "marathon".to_owned()];
        let arguments = apt_get_words(&install_arguments(&dpkg, &[], &operands, PackageOptions::DEFAULTS).unwrap());
        // One apt-get call installs both packages, with `--` before their names.
        assert!(
            arguments.ends_with(&["install", "--", "mesos=1.9.0", "marathon"].map(str::to_owned)),
            "{arguments:?}"
        );
        for option in [
            "-y",
            "--no-remove",
            "Dpkg::Options::=--force-confold",
            "APT::Get::AutomaticRemove=false",
            "APT::Get::Purge=false",
        ] {
            assert_eq!(
                arguments.iter().filter(|word| *word == option).count(),
                1,
                "{option} in {arguments:?}"
            );
        }
        assert!(
            !arguments
                .iter()
                .any(|word| word.contains("force-confnew") || word.contains("allow-remove"))
        );
        assert!(UNATTENDED_ENVIRONMENT.contains(&("DEBIAN_FRONTEND", "noninteractive")));
        // A removal that would also remove another package must be rejected.
        let change = |name: &str| PackageChange {
            name: name.to_owned(),
            from: Some("1".to_owned()),
            to: None,
        };
        assert!(reject_other_changes(&["mesos"], vec![change("mesos")]).is_ok());
        let error = reject_other_changes(&["mesos"], vec![change("mesos"), change("marathon")]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "cannot remove mesos: that would remove marathon, which the definition does not request; \
         declare those with `.absent()` too, or keep an orphan with `forget`"
        );
    }

    /// Runs simulations with the real apt-get.
    #[test]
    fn trailing_sign_is_part_of_the_package_name() {
        if !has_program("apt-get") {
            return;
        }
        // apt-get normally reads `dpkg+` as "install `dpkg`" and `dpkg-` as "remove `dpkg`". With `name_operand`,
        // apt-get must treat the sign as part of the name, and so find no such package.
        for name in ["dpkg+", "dpkg-"] {
            let operand = name_operand(name).unwrap();
            for verb in ["install", "remove"] {
                let error = simulate(&[verb, "--", &operand]).unwrap_err().to_string();
                assert!(
                    error.ends_with(&format!("Unable to locate package {name}:native")),
                    "{verb} {operand}: {error}"
                );
            }
        }
        assert!(simulate(&["install", "--", "dpkg:native"]).is_ok());
    }
}
