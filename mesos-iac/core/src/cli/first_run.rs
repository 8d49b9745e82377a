//! Prepares the summary of a run in a sandbox: finds the new hosts, and suggests commands after a first run.

use super::continuation::quote_for_shell;
use crate::report::{NextStep, SandboxSummary};
use crate::words::HostName;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

/// Options that change the definition. A suggested command must repeat them to see the same cluster.
const DEFINITION_OPTIONS: [&str; 2] = ["--inputs", "--machines"];

/// Returns the summary for `apply`. Call this function before the run creates the directories of the hosts.
pub(super) fn summary_of_apply(
    directory: &Path,
    hosts: &[HostName],
    has_secrets: bool,
    arguments: &[OsString],
) -> SandboxSummary {
    let is_new = |host: &&HostName| {
        let entries = directory.join(host.as_str()).read_dir();
        entries.map_or(true, |mut entries| entries.next().is_none())
    };
    let new_hosts: Vec<HostName> = hosts.iter().filter(is_new).cloned().collect();
    let next_steps = match hosts.first() {
        Some(host) if new_hosts.len() == hosts.len() => suggest_steps(directory, host, has_secrets, arguments),
        _ => Vec::new(),
    };
    SandboxSummary::new(directory.display().to_string(), new_hosts, next_steps)
}

fn suggest_steps(directory: &Path, host: &HostName, has_secrets: bool, arguments: &[OsString]) -> Vec<NextStep> {
    let Some(program) = arguments.first() else {
        return Vec::new();
    };
    let quote = |path: &Path| {
        // A relative path must not look like an option.
        let start = if path.as_os_str().as_bytes().starts_with(b"-") {
            "./"
        } else {
            ""
        };
        start.to_owned() + &quote_for_shell(path.as_os_str().as_bytes())
    };
    let (program, options) = (quote_for_shell(program.as_bytes()), definition_options(arguments));
    let (sandbox, root) = (quote(directory), quote(&directory.join(host.as_str())));
    // A secret may have been set for this command only, and its value must not be printed.
    let secrets = if has_secrets { " --without-secrets" } else { "" };
    let step = |purpose, command, needs_files: bool| NextStep {
        purpose,
        command,
        needs_files_on: needs_files.then(|| host.clone()),
    };
    let history = format!("{program} history {host} --sandbox {sandbox}{options}");
    let find = format!("find {root} -type f -not -path '*/.mesos-iac/*'");
    let plan = format!("{program} plan {host} --sandbox {sandbox}{secrets}{options}");
    // The other commands would have to repeat the values of `--set`, which may be secret.
    if arguments
        .iter()
        .any(|word| word == "--set" || word.as_bytes().starts_with(b"--set="))
    {
        return vec![step("list the files", find, true)];
    }
    vec![
        step("see the changes", history, false),
        step("list the files", find, true),
        step("edit one, then", plan, true),
    ]
}

/// Returns the [`DEFINITION_OPTIONS`] of a command line with their values. A space starts each word.
fn definition_options(arguments: &[OsString]) -> String {
    let mut words = arguments.iter().skip(1).map(|word| word.as_bytes());
    let mut kept = Vec::new();
    while let Some(word) = words.next() {
        match DEFINITION_OPTIONS
            .iter()
            .find_map(|option| word.strip_prefix(option.as_bytes()))
        {
            Some([]) => kept.extend([word].into_iter().chain(words.next())),
            Some([b'=', ..]) => kept.push(word),
            _ => {}
        }
    }
    kept.into_iter()
        .flat_map(|word| [" ".to_owned(), quote_for_shell(word)])
        .collect()
}
