//! Reads, writes and validates plan files. `plan -o` writes such a file, `show` prints it and `apply FILE` applies it.

use super::error::CliError;
use super::own_files;
use super::session::Session;
use crate::agent::unsupported_kinds;
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::model::{Catalog, registry};
use crate::plan::{Plan, SavedHost, SavedPlan};
use crate::words::{HostName, fold_names, visible};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Specifies whether a run writes a plan file, applies a plan file, or uses none.
pub(super) enum PlanFileUsage<'f> {
    /// No plan file.
    None,
    /// Write the plan to the file.
    Write(&'f Path),
    /// Make only the changes that this saved plan lists.
    Obey(SavedPlan),
}

impl PlanFileUsage<'_> {
    /// Returns the saved plan of `host`, if any. The run may make only the changes in that plan.
    pub(super) fn saved_plan_for(&self, host: &HostName) -> Option<Plan> {
        match self {
            Self::Obey(saved) => saved.hosts.get(host).map(|saved| saved.plan.clone()),
            Self::None | Self::Write(_) => None,
        }
    }
}

/// Hint for a missing or invalid plan file.
const CREATE_PLAN_HINT: &str = "create a plan with `plan -o FILE`";

/// Reads a plan file.
pub(super) fn load(file: &Path) -> Result<SavedPlan, CliError> {
    load_with_json(file).map(|(plan, _)| plan)
}

/// Reads a plan file, and also returns its content.
pub(super) fn load_with_json(file: &Path) -> Result<(SavedPlan, Vec<u8>), CliError> {
    let invalid = |reason: String| CliError::usage(format!("{}: {reason}", file.display())).with_hint(CREATE_PLAN_HINT);
    let json =
        own_files::read_json::<SavedPlan>(file).map_err(|error| invalid(format!("cannot read the plan: {error}")))?;
    let plan = SavedPlan::from_json(&json).map_err(|error| invalid(error.to_string()))?;
    Ok((plan, json))
}

/// Fails if the file holds anything but a plan, which an interrupted run may have cut off.
pub(super) fn check_replaceable(file: &Path) -> Result<(), CliError> {
    own_files::check_replaceable(file, "a saved plan", |start| {
        match serde_json::from_slice::<SavedPlan>(start) {
            Ok(_) => true,
            Err(error) => error.is_eof() && start.starts_with(b"{\n  \"format\": "),
        }
    })
}

/// Adds the plan of one host to `planned`.
pub(super) fn add_host_plan(planned: &mut SavedPlan, session: &Session<'_>, host: &HostName, plan: &Plan) {
    let compiled = session.compiled.host(host.as_str());
    if let (Some(catalog), Some(compiled)) = (catalog_digest(&session.compiled, host), compiled) {
        let saved = SavedHost {
            catalog,
            kinds: kind_versions(&compiled.catalog),
            plan: plan.clone(),
        };
        planned.hosts.insert(host.clone(), saved);
    }
}

/// Writes a plan file.
pub(super) fn save(planned: &SavedPlan, file: &Path) -> Result<(), CliError> {
    let cannot_save = |reason: String| {
        let error = CliError::usage(format!("{}: {reason}", file.display()));
        error.with_hint("choose a writable file; no host was changed")
    };
    let json = planned.to_json().map_err(|error| cannot_save(error.to_string()))?;
    std::fs::write(file, json).map_err(|error| cannot_save(format!("cannot write the plan: {error}")))
}

/// Returns the resource kinds that a catalog uses, each with the version that this program supports.
pub(super) fn kind_versions(catalog: &Catalog) -> BTreeMap<String, u32> {
    let versions = registry::kinds();
    let version = |kind: &str| versions.get(kind).copied().unwrap_or(0);
    let kinds = catalog.kinds();
    kinds
        .into_iter()
        .map(|kind| (kind.to_owned(), version(kind)))
        .collect_tree()
}

/// Checks that the definition and the resource kind versions have not changed since the plan was saved. This keeps the
/// run from making unreviewed changes. Rebuilding the program does not by itself invalidate the plan.
pub(super) fn check_unchanged(saved: &SavedPlan, session: &Session<'_>) -> Result<(), CliError> {
    let current = session.cluster.name();
    if saved.cluster != current {
        let planned = &saved.cluster;
        let message = format!("cannot apply the plan: it was made for cluster {planned:?}, not {current:?}");
        return Err(CliError::usage(message));
    }
    let kinds = registry::kinds();
    let planned = saved.hosts.values();
    let unsupported_kinds: BTreeSet<String> = planned
        .flat_map(|host| unsupported_kinds(&host.kinds, &kinds))
        .collect_tree();
    if !unsupported_kinds.is_empty() {
        let unsupported_kinds = Vec::from_iter(unsupported_kinds).join(", ");
        let message = format!(
            "cannot apply the plan: it contains resource kinds that this program does not have: {unsupported_kinds}"
        );
        return Err(CliError::usage(message).with_hint("make a new plan with `plan -o FILE` and have it reviewed"));
    }

    let differs = |(name, host): &(&HostName, &SavedHost)| {
        catalog_digest(&session.compiled, name).as_ref() != Some(&host.catalog)
    };
    let changed: Vec<&HostName> = saved.hosts.iter().filter(differs).map(|(name, _)| name).collect();
    if changed.is_empty() {
        return Ok(());
    }

    let names = fold_names(changed);
    let mut message = format!("cannot apply the plan: the definition of {names} has changed since the plan was made");
    // An upgrade changes catalogs without any edit.
    if saved.version != env!("CARGO_PKG_VERSION") {
        let (old, new) = (visible(&saved.version), env!("CARGO_PKG_VERSION"));
        message = format!("{message}; mesos-iac {old} made the plan, and this program has {new}");
    }
    Err(CliError::usage(message).with_hint(
        "make a new plan with `plan -o FILE`; use the same `--set` and \
         `--inputs` for `plan` and `apply`",
    ))
}

/// Keeps only the hosts that the plan covers.
pub(super) fn retain_planned_hosts(
    saved: &SavedPlan,
    hosts: &mut Vec<&CompiledHost>,
    limit: Option<&str>,
) -> Result<(), CliError> {
    hosts.retain(|host| saved.hosts.contains_key(host.name()));
    match limit {
        Some(limit) if hosts.is_empty() => {
            let message = format!("cannot apply the plan: `--limit {limit}` selects none of the hosts in the plan");
            let names = fold_names(saved.hosts.keys());
            Err(CliError::usage(message).with_hint(format!("select hosts that the plan includes: {names}")))
        }
        _ => Ok(()),
    }
}

fn catalog_digest(compiled: &Compiled, host: &HostName) -> Option<String> {
    compiled.host(host.as_str())?.catalog.digest().ok()
}
