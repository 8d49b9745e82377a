//! Keeps sidecars in sync with their parents. A sidecar is a container that joins a namespace of another container, its
//! parent.
//!
//! A sidecar refers to its parent by ID, so the sidecar must be recreated whenever the parent is recreated. Each time
//! the parent starts, it gets new namespaces, so the sidecar must be restarted too.

use super::engine::{Engine, json_text, short_id};
use super::settings::{DECLARATION_LABEL, Settings};
use super::watch::is_running;
use crate::kinds::prelude::*;
use serde_json::Value;

/// Returns the ID or name of the parent container whose namespace `sidecar` joins. `field` is the `HostConfig` field
/// for that namespace.
fn parent_reference<'c>(sidecar: &'c Value, field: &str) -> Option<&'c str> {
    json_text(&sidecar["HostConfig"][field]).strip_prefix("container:")
}

/// Adds a difference for each parent container that was recreated after `sidecar` was created.
pub(super) fn compare_parents(
    system: &dyn ReadSystem,
    engine: &Engine,
    settings: &Settings,
    sidecar: &Value,
    diff: &mut Diff,
) -> Result<()> {
    for (name, field) in settings.joined_containers() {
        if let Some(bound) = parent_reference(sidecar, field).filter(|bound| *bound != name)
            && let Some(parent) = engine.inspect_container(system, name)?
        {
            let id = short_id(json_text(&parent["Id"]));
            diff.compare(&format!("ID of {name}"), Some(short_id(bound)), Some(id));
        }
    }
    Ok(())
}

/// Returns whether a running sidecar uses outdated namespaces. This happens if a parent started later than the sidecar,
/// because each start creates new namespaces.
pub(super) fn has_outdated_namespace(
    system: &dyn ReadSystem,
    engine: &Engine,
    settings: &Settings,
    sidecar: &Value,
) -> Result<bool> {
    if !is_running(sidecar) || settings.first_value("one-shot").is_some() {
        return Ok(false);
    }
    for (name, _) in settings.joined_containers() {
        let parent = engine.inspect_container(system, name)?.unwrap_or_default();
        if is_running(&parent) && json_text(&parent["State"]["StartedAt"]) > json_text(&sidecar["State"]["StartedAt"]) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Restarts the running sidecars of a parent that has just started. Ignores containers that other programs created.
pub(super) fn restart_sidecars(system: &dyn System, engine: &Engine, parent: &str) -> Result<()> {
    let id = engine.inspect_container(system, parent)?.unwrap_or_default()["Id"].take();
    for listed in engine.list(system, "/containers/json", "label", DECLARATION_LABEL)? {
        let name = json_text(&listed["Names"][0]).trim_start_matches('/');
        let sidecar = engine.inspect_container(system, name)?.unwrap_or_default();
        let settings = Settings::from_container_label(&sidecar).unwrap_or_default();
        let mut fields = settings.joined_containers().map(|(_, field)| field);
        let is_bound =
            fields.any(|field| parent_reference(&sidecar, field).is_some_and(|bound| id == bound || bound == parent));
        if is_bound && has_outdated_namespace(system, engine, &settings, &sidecar)? {
            engine.send_container_action(system, name, "restart")?;
        }
    }
    Ok(())
}
