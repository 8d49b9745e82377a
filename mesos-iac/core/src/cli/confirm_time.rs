//! Explains `plan --confirm 60s`. The option takes a time in `apply` and `publish`, but none in `plan`.

use super::error::CliError;
use super::selection::matching_hosts_and_pools;
use crate::model::Cluster;
use crate::words::HumanDuration;
use std::ffi::OsString;

/// Rejects a time after `--confirm` that clap has read as the hosts of `plan`. Accepts a host with such a name.
pub(super) fn reject_time_as_host(cluster: &Cluster, arguments: &[OsString]) -> Result<(), CliError> {
    match split_off_time(arguments) {
        Some((time, _)) if matching_hosts_and_pools(cluster, Some(time)).is_err() => Err(unexpected_time_error(time)),
        _ => Ok(()),
    }
}

/// Returns the error for an invalid command line of `plan` that would be valid without the time after `--confirm`.
pub(super) fn explain_usage_error(program: &clap::Command, arguments: &[OsString]) -> Option<CliError> {
    let (time, others) = split_off_time(arguments)?;
    let matches = program.clone().try_get_matches_from(others).ok()?;
    (matches.subcommand_name() == Some("plan")).then(|| unexpected_time_error(time))
}

/// Returns the time after `--confirm`, and the command line without that time.
fn split_off_time(arguments: &[OsString]) -> Option<(&str, Vec<OsString>)> {
    let is_option = |word: &OsString| word == "--confirm" || word.as_encoded_bytes().starts_with(b"--confirm=");
    let index = arguments.iter().position(is_option)?;
    let (time, rest) = match arguments[index].to_str()?.split_once('=') {
        Some((_, time)) => (time, index + 1),
        None => (arguments.get(index + 1)?.to_str()?, index + 2),
    };
    let is_time = time.parse::<HumanDuration>().is_ok() || time.parse::<u64>().is_ok();
    is_time.then(|| {
        (
            time,
            [&arguments[..index], &["--confirm".into()], &arguments[rest..]].concat(),
        )
    })
}

fn unexpected_time_error(time: &str) -> CliError {
    CliError::usage(format!("unexpected time `{time}`: `plan --confirm` takes no time"))
        .with_hint("omit the time; pass it to `apply --confirm`")
}
