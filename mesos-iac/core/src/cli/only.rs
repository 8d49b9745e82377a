//! Implements `--only`, which restricts a command to some of each host's resources.

use super::error::CliError;
use super::host_run::RunRequest;
use super::plan_file::PlanFileUsage;
use super::session::Session;
use crate::compile::CompiledHost;
use crate::coordinator::{SelectedResourcesByHost, resolve_only_option, validate_only_option};
use clap::Args;

#[derive(Debug, Args)]
pub(super) struct OnlyArgument {
    /// Select a resource or `role=NAME`, with its dependencies. Repeat the option for more
    #[arg(long, value_name = "RESOURCE", help_heading = super::args::TARGETS)]
    pub(super) only: Vec<String>,
}

/// Returns the resources that `--only` selects on each host. Removes a host from `hosts` if none of its resources is
/// selected. Returns an empty map if the run is not restricted by `--only`.
pub(super) fn select_resources_for_run(
    session: &Session<'_>,
    hosts: &mut Vec<&CompiledHost>,
    request: &RunRequest<'_>,
) -> Result<SelectedResourcesByHost, CliError> {
    let values = request.only_option_values();
    if values.is_empty() {
        return Ok(SelectedResourcesByHost::new());
    }
    if request.options.prune {
        let problem = "cannot use `--prune` in a partial run: the replacement of an orphan may not be selected";
        return Err(CliError::usage(problem).with_hint("omit `--prune`, or plan and apply without `--only`"));
    }
    let parts = match &request.plan {
        PlanFileUsage::Obey(_) if !request.only.is_empty() => {
            let error = CliError::usage("cannot use `--only` with a saved plan: the plan determines the resources");
            return Err(error.with_hint("pass `--only` to `plan -o FILE`, then run `apply FILE` without it"));
        }
        // Resolve the plan's `--only` values on all hosts of the plan, even those that `--limit` excludes. A resource
        // on host A may be selected only because host B needs its value. Without B, that resource would be missed.
        PlanFileUsage::Obey(saved) => {
            let planned = session.compiled.hosts.iter();
            let planned: Vec<_> = planned.filter(|host| saved.hosts.contains_key(host.name())).collect();
            resolve_only_option(&session.compiled, &planned, values)
        }
        PlanFileUsage::None | PlanFileUsage::Write(_) => validate_and_select_resources(session, hosts, values)?,
    };
    hosts.retain(|host| parts.contains_key(host.name()));
    Ok(parts)
}

/// Reduces the catalogs to the resources that `--only` selects. Used by commands that contact no host, such as `render`
/// and `graph`.
pub(super) fn remove_unselected<'e>(
    mut session: Session<'e>,
    limit: Option<&str>,
    values: &[String],
) -> Result<Session<'e>, CliError> {
    if values.is_empty() {
        return Ok(session);
    }
    let parts = validate_and_select_resources(
        &session,
        &super::selection::select_compiled_hosts(&session, limit)?,
        values,
    )?;
    session.compiled.deployments.clear();
    session.compiled.hosts.retain_mut(|host| {
        let Some(part) = parts.get(host.name()) else {
            return false;
        };
        host.catalog.entries.retain(|entry| part.contains(&entry.id));
        let dropped = &mut host.provenance.dropped;
        dropped.retain(|dropped| part.contains(&dropped.of) && part.contains(&dropped.edge.on));
        true
    });
    Ok(session)
}

fn validate_and_select_resources(
    session: &Session<'_>,
    hosts: &[&CompiledHost],
    values: &[String],
) -> Result<SelectedResourcesByHost, CliError> {
    validate_only_option(&session.compiled, hosts, values)
        .map_err(|error| CliError::usage(error.to_string()).with_hint(error.hint))?;
    Ok(resolve_only_option(&session.compiled, hosts, values))
}
