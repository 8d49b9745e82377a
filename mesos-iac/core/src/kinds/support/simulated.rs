//! Records the state of the kernel and of disks on hosts that have only files.

use crate::kinds::prelude::*;
use sha2::{Digest as _, Sha256};

/// Directory in which simulated hosts record the state that a real host keeps in its kernel or on its disks.
const SIMULATED_STATE_DIRECTORY: &str = "/run/mesos-iac-simulated";

/// Name of the diff property for the state that a simulated host records.
const SIMULATED_STATE_PROPERTY: &str = "simulated state";

/// Returns whether the host is real, which means that it has a kernel and can run commands. Sandboxes and fake hosts
/// have only files.
pub(in crate::kinds) fn is_real_host(system: &dyn ReadSystem) -> Result<bool> {
    Ok(system.runs_commands() && exists(system, "/proc/sys")?)
}

fn simulated_state_path(resource: &dyn Resource) -> Result<AbsPath> {
    let name = hex(&Sha256::digest(resource.id()?.to_string())[..16]);
    Ok(AbsPath::new(format!("{SIMULATED_STATE_DIRECTORY}/{name}"))?)
}

/// Compares the desired state of a resource with the state that a simulated host has recorded.
pub(in crate::kinds) fn compare_simulated(
    resource: &dyn Resource,
    desired: Option<String>,
    diff: &mut Diff,
    system: &dyn ReadSystem,
) -> Result<()> {
    let current = Some(read_text(system, simulated_state_path(resource)?.as_str())?.unwrap_or_default())
        .filter(|text| !text.is_empty());
    if current != desired {
        diff.push(SIMULATED_STATE_PROPERTY, current, desired);
    }
    Ok(())
}

/// Applies the change that [`compare_simulated`] added to `diff`, by storing the desired state on the simulated host.
/// Returns `false` if `diff` has no such change.
pub(in crate::kinds) fn apply_simulated(resource: &dyn Resource, diff: &Diff, system: &dyn System) -> Result<bool> {
    let Some(change) = diff.change(SIMULATED_STATE_PROPERTY) else {
        return Ok(false);
    };
    let path = simulated_state_path(resource)?;
    if change.to == Shown::Absent {
        system.remove(&path)?;
    } else {
        create_parents(system, &path)?;
        system.write_file(&path, &FileWrite::new(change.to.to_string().as_bytes()))?;
    }
    Ok(true)
}

/// Returns the error for a result that a simulated host cannot determine.
pub(in crate::kinds) fn unknowable_error(what: String) -> Error {
    let system = "a simulated host".into();
    SystemError::Unknowable { system, what }.into()
}
