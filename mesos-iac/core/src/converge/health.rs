//! Determines the status and health of a role on this host, as input for a rolling update. This module never changes
//! the host.

use super::event::Event;
use crate::model::run::checks::{check_unit_is_active, run_checks, run_health_check};
use crate::model::run::turns::{Health, RoleProgress, RoleStatus, TurnStatus};
use crate::model::run::updates::{HostUpdates, RoleUpdate};
use crate::model::{CatalogPart, Error, Ledger, ReadSystem, Result, short_role_name};
use crate::plan::{Plan, Planned, PlannedOrphan};
use crate::state::UnfinishedRoles;

/// Reads the status and health of one role on this host.
pub(super) struct RoleInspector<'i> {
    pub(super) update: &'i RoleUpdate,
    pub(super) system: &'i dyn ReadSystem,
    pub(super) ledger: &'i Ledger,
}

impl RoleInspector<'_> {
    /// Returns the status of the role at the start of a run.
    pub(super) fn initial_status(&self, unfinished: &UnfinishedRoles) -> RoleStatus {
        let mut managed = self
            .update
            .distinctive
            .iter()
            .filter_map(|id| self.ledger.owned.get(id));
        let was_applied = managed.any(|managed| managed.desired.is_some()) || !self.ledger.damage.is_none();
        let is_open = unfinished.updating.contains(&self.update.role) || (unfinished.is_damaged && was_applied);
        let is_installed = was_applied && !unfinished.installing.contains(&self.update.role);
        // Another role may have managed the services before, to keep them disabled.
        let is_installed = is_installed && !(self.update.rules.new_hosts_go_last && self.is_disabled());
        RoleStatus {
            is_new: !(is_open || is_installed || self.is_serving(was_applied)),
            is_open,
            ..RoleStatus::default()
        }
    }

    /// Returns whether the role is already running and healthy on this host. This can be true even if no run has
    /// completed the installation, for example because another tool set up the host.
    fn is_serving(&self, was_applied: bool) -> bool {
        let services = &self.update.services;
        // Health checks can pass even where the role is not installed, so require more evidence. If the role has
        // services, they must all be active. Otherwise, an earlier run must have applied some of the role's resources.
        let has_evidence = !services.is_empty() || (was_applied && !self.update.rules.health_checks.is_empty());
        has_evidence
            && services
                .iter()
                .all(|(_, unit)| check_unit_is_active(self.system, unit).is_ok())
            && self.run_health_checks().is_ok()
    }

    /// Runs each health check once, and stops at the first failure. A check whose result cannot be determined, as in a
    /// sandbox, counts as passed.
    pub(super) fn run_health_checks(&self) -> Result<()> {
        if self.update.rules.health_checks.is_empty() && self.is_stopped() {
            return Err(Error::message("no service of the role is running"));
        }
        run_checks(self.system, &self.update.rules.health_checks)
    }

    /// Runs each precondition once, and stops at the first failure. A check whose result cannot be determined counts as
    /// passed.
    pub(super) fn check_preconditions(&self) -> Result<()> {
        run_checks(self.system, &self.update.rules.preconditions)
    }

    /// Runs the checks of a first installation, like [`Self::check_preconditions`].
    pub(super) fn check_installation(&self) -> Result<()> {
        run_checks(self.system, &self.update.rules.install_checks)
    }

    /// Returns the health of the role. `is_passed` is true if [`RoleInspector::run_health_checks`] succeeded.
    pub(super) fn health(&self, is_passed: bool) -> Health {
        match is_passed {
            true => Health::Healthy,
            false if self.is_stopped() => Health::Stopped,
            false => Health::Unhealthy,
        }
    }

    /// Returns whether the role has services, and all of them are stopped.
    pub(super) fn is_stopped(&self) -> bool {
        // Count a service as stopped only if the ledger already lists it as managed. A newly declared service may be
        // inactive just because it has never been started, while its predecessor still runs.
        let is_stopped = |(id, unit): &(_, String)| {
            let state = self.system.unit(unit);
            self.ledger.owned.contains_key(id)
                && state.is_ok_and(|state| matches!(&*state.active, "inactive" | "failed" | "auto-restart"))
        };
        !self.update.services.is_empty() && self.update.services.iter().all(is_stopped)
    }

    /// Returns whether the role has services, and all of them are stopped and do not start at boot.
    fn is_disabled(&self) -> bool {
        let is_disabled =
            |(_, unit): &(_, String)| self.system.unit(unit).is_ok_and(|state| state.file_state != "enabled");
        self.is_stopped() && self.update.services.iter().all(is_disabled)
    }

    pub(super) fn is_leader(&self) -> bool {
        let check = self.update.rules.leader_check.as_ref();
        check.is_some_and(|check| run_health_check(self.system, check).is_ok())
    }
}

/// Returns the status of this host's roles during a `plan` run. The scheduler uses the status to predict the batches.
/// Reports failed preconditions, and turns that only `--prune` would take, to `emit`.
pub(crate) fn planned_status(
    updates: &HostUpdates,
    plan: &Plan,
    part: &CatalogPart,
    system: &dyn ReadSystem,
    ledger: &Ledger,
    unfinished: &UnfinishedRoles,
    emit: &mut dyn FnMut(Event),
) -> TurnStatus {
    let removes = |orphan: &PlannedOrphan| !matches!(orphan.removal, Planned::NoChange | Planned::Skipped { .. });
    let mut status = TurnStatus::default();
    for (index, update) in updates.roles.iter().enumerate() {
        let inspector = RoleInspector { update, system, ledger };
        let mut role = inspector.initial_status(unfinished);
        let is_interrupted = role.is_open && part.may_affect_any(&update.resources);
        let name = short_role_name(&update.role);
        if let Some(effect) = &update.rules.effect
            && !role.is_new
            && plan.orphans.iter().any(removes)
        {
            emit(Event::Noted(format!(
                "`apply --prune` takes a turn of {name}, which {effect}"
            )));
        }
        let takes_turns = !role.is_new || update.rules.new_hosts_go_last;
        if takes_turns && (is_interrupted || plan.may_change_any_of(&update.resources)) {
            // A plan that fails already shows an error, which is often that of the precondition.
            if !plan.fails()
                && let Err(error) = inspector.check_preconditions()
            {
                emit(Event::Noted(format!("`apply` would not update {name}: {error}")));
            }
            role.health = inspector.health(inspector.run_health_checks().is_ok());
            role.is_leader = inspector.is_leader();
            if is_interrupted && role.health != Health::Healthy && plan.orphans.iter().any(removes) {
                emit(Event::Noted(format!(
                    "the last turn of {name} has failed, so `apply` removes the orphaned files that its services watch"
                )));
            }
            status.requested.push(index);
        } else {
            role.progress = RoleProgress::Done;
        }
        status.roles.push(role);
    }
    status
}

/// Returns the status of a role outside a run, with the result of its health checks.
pub(crate) fn current_status(
    update: &RoleUpdate,
    system: &dyn ReadSystem,
    ledger: &Ledger,
    unfinished: &UnfinishedRoles,
) -> RoleStatus {
    let inspector = RoleInspector { update, system, ledger };
    let mut status = inspector.initial_status(unfinished);
    status.health = inspector.health(inspector.run_health_checks().is_ok());
    if !status.is_new && !status.is_open {
        status.progress = RoleProgress::Done;
    }
    status
}
