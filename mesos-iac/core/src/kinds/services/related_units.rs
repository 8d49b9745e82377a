//! The units that follow a service: its parts, and those that stop with it.

use super::Service;
use crate::kinds::prelude::*;
use crate::model::UnitAction;

/// Returns the real name of a unit, and then the running units that systemd would stop with it.
pub(crate) fn list_units_stopped_with(name: &str, system: &dyn ReadSystem) -> Vec<String> {
    let (mut found, mut open) = (Vec::new(), vec![full_unit_name(name)]);
    while let Some(unit) = open.pop() {
        if let Ok(Some(details)) = system.unit_details(&unit)
            && !found.contains(&details.name)
            && system.unit(&unit).is_ok_and(|state| state.is_running())
        {
            found.push(details.name);
            open.extend(details.stops_too);
        }
    }
    found
}

fn wanted_parts(system: &dyn System, unit: &str) -> Result<Option<Vec<String>>> {
    Ok(system.unit_details(unit)?.and_then(|details| details.wanted_parts))
}

/// Runs the generators of systemd before a unit without a process acts, because they derive its parts from files.
/// Returns the running parts that the unit no longer wants.
pub(super) fn regenerate_parts(system: &dyn System, unit: &str) -> Result<Vec<String>> {
    let Some(mut old) = wanted_parts(system, unit)? else {
        return Ok(Vec::new());
    };
    system.reload_units()?;

    let new = wanted_parts(system, unit)?.unwrap_or_default();
    old.retain(|part| !new.contains(part) && system.unit(part).is_ok_and(|state| !state.is_stopped()));
    Ok(old)
}

impl Service {
    /// Restarts or reloads a unit. A restart ends those of its `former_parts` that can no longer start.
    pub(super) fn refresh_with_parts(
        &self,
        system: &dyn System,
        unit: &str,
        action: UnitAction,
        former_parts: &[String],
    ) -> Result<()> {
        let former_parts = if action == UnitAction::Restart {
            former_parts
        } else {
            &[]
        };
        former_parts
            .iter()
            .try_for_each(|part| system.control_unit(part, UnitAction::Stop))?;
        let result = self.control_unit(system, unit, action);
        for part in former_parts {
            system
                .control_unit(part, UnitAction::Start)
                .or_else(|_| system.control_unit(part, UnitAction::Stop))?;
        }
        result?;

        for part in wanted_parts(system, unit)?.iter().flatten() {
            if action == UnitAction::Reload
                && system
                    .unit_details(part)?
                    .is_some_and(|details| details.has_never_started && details.can_start)
            {
                self.control_unit(system, part, UnitAction::Start)?;
            }
        }
        Ok(())
    }

    /// Enables a running unit between a stop and a start, and starts the units that the stop takes along.
    pub(super) fn enable_while_stopped(&self, system: &dyn System, unit: &str) -> Result<()> {
        if unit == "ssh.service" {
            run(system, &["/usr/sbin/sshd", "-t"])?;
        }
        let stopped = list_units_stopped_with(unit, system);

        system.control_unit(unit, UnitAction::Stop)?;
        let enabled = system.control_unit(unit, UnitAction::Enable);
        self.start(system, unit)?;
        for other in stopped.iter().skip(1) {
            system.control_unit(other, UnitAction::Start)?;
        }
        Ok(enabled?)
    }
}
