//! Reads the facts about a host that its plan lacks. This module never changes the host.

use super::drains::is_drain_in_place;
use super::health::RoleInspector;
use super::takeovers::find_takeovers;
use crate::collect::CollectTree as _;
use crate::model::run::checks::run_checks;
use crate::model::run::turns::{Health, TurnStatus};
use crate::model::run::updates::{CompiledHostCheck, DrainRule, HostUpdates, RoleUpdate};
use crate::model::{Catalog, ChangeCause, Error, Ledger, ReadSystem, SystemError, short_role_name};
use crate::plan::{Because, Certainty, Inspection, Plan, Planned};
use crate::state::UnfinishedRoles;
use crate::words::ResourceId;

pub(crate) struct HostInspector<'i> {
    pub(crate) system: &'i dyn ReadSystem,
    pub(crate) ledger: &'i Ledger,
    pub(crate) unfinished: &'i UnfinishedRoles,
    pub(crate) updates: Option<&'i HostUpdates>,
    /// True if the answer of a check may contain a secret that cannot be masked. Only the check is named then.
    pub(crate) hides_answers: bool,
    pub(crate) lacks_secrets: bool,
}

impl HostInspector<'_> {
    /// Inspects a planned host. `checked` has the health of the roles that the plan has already checked.
    pub(crate) fn inspect(&self, catalog: &Catalog, plan: &Plan, checked: &TurnStatus) -> Inspection {
        let mut inspection = Inspection {
            takeovers: find_takeovers(catalog, plan, self.system, self.ledger),
            drained_hosts: self.drains().map(|rule| rule.target.host.clone()).collect_tree(),
            ..Inspection::default()
        };
        for (index, update) in self.updates.iter().flat_map(|updates| &updates.roles).enumerate() {
            let name = || short_role_name(&update.role).to_owned();
            let status = self.role(update).initial_status(self.unfinished);
            let is_outdated = has_new_definition(update, plan);
            inspection.open_turns.extend(status.is_open.then(name));
            let has_passed = checked
                .roles
                .get(index)
                .is_some_and(|role| role.health == Health::Healthy);
            if has_passed || status.is_new && plan.may_change_any_of(&update.resources) {
                continue;
            }
            self.check_role(update, &mut inspection);
            // No new definition explains why the managed services have stopped.
            if is_outdated
                && inspection.failed_checks.contains_key(&name())
                && self.role(update).health(false) != Health::Stopped
            {
                inspection.outdated_roles.insert(name());
            }
        }
        inspection
    }

    /// Runs the health checks of a role up to the first failure.
    pub(crate) fn check_role(&self, update: &RoleUpdate, inspection: &mut Inspection) {
        let name = || short_role_name(&update.role).to_owned();
        if update.rules.health_checks.is_empty()
            && let Err(error) = self.role(update).run_health_checks()
        {
            inspection.failed_checks.insert(name(), error.to_string());
        }
        for check in &update.rules.health_checks {
            let can_run = !(self.lacks_secrets && needs_secret(check));
            match can_run.then(|| run_checks(self.system, std::slice::from_ref(check))) {
                Some(Ok(())) => {}
                None | Some(Err(Error::System(SystemError::GuardNotRun { .. }))) => {
                    inspection.unchecked_roles.insert(name());
                }
                Some(Err(error)) => {
                    let reason = match self.hides_answers {
                        true => name_check(check),
                        false => error.to_string(),
                    };
                    inspection.failed_checks.insert(name(), reason);
                    return;
                }
            }
        }
    }

    /// Returns the drains that earlier runs have left in place.
    pub(crate) fn drains(&self) -> impl Iterator<Item = &DrainRule> {
        let rules = self.updates.iter().flat_map(|updates| &updates.drains);
        rules.filter(|rule| self.ledger.owned.contains_key(&rule.normal.id) && is_drain_in_place(rule, self.system))
    }

    /// Keeps the drains of `inspection` from counting as drift. A plan still shows that `apply` would end them, unless
    /// it is made for `status`.
    pub(crate) fn excuse_drains(&self, inspection: &Inspection, plan: &mut Plan, is_status: bool) {
        if inspection.drained_hosts.is_empty() {
            return;
        }
        let drained: Vec<_> = self.drains().map(|rule| &rule.normal.id).collect();
        for resource in &mut plan.resources {
            if resource.cause != Some(ChangeCause::Drift) || !drained.contains(&&resource.id) {
                continue;
            }
            resource.cause = None;
            if is_status {
                resource.planned = Planned::NoChange;
                plan.refreshes.retain_mut(|refresh| {
                    refresh.certainty == Certainty::Pending || {
                        refresh.because.retain(|cause| *cause != resource.id);
                        !refresh.because.is_empty()
                    }
                });
            }
        }
    }

    /// Returns the updates for the forecast of batches, in which a check that lacks its secret counts as passed.
    pub(crate) fn runnable_updates(&self) -> Option<HostUpdates> {
        let mut updates = self.updates?.clone();
        for role in &mut updates.roles {
            for checks in [&mut role.rules.health_checks, &mut role.rules.preconditions] {
                checks.retain(|check| !(self.lacks_secrets && needs_secret(check)));
            }
        }
        Some(updates)
    }

    fn role<'r>(&'r self, update: &'r RoleUpdate) -> RoleInspector<'r> {
        RoleInspector {
            update,
            system: self.system,
            ledger: self.ledger,
        }
    }
}

fn needs_secret(check: &CompiledHostCheck) -> bool {
    matches!(check, CompiledHostCheck::Resource(entry) if entry.needs_secret())
}

/// Returns whether a resource of the role, or one that refreshes the role, has a definition that is not applied.
fn has_new_definition(update: &RoleUpdate, plan: &Plan) -> bool {
    let refreshes = plan.refreshes.iter();
    let refreshes = refreshes.filter(|refresh| update.resources.contains(&refresh.target));
    let triggers: Vec<&ResourceId> = refreshes.flat_map(|refresh| &refresh.because).collect();
    plan.resources.iter().any(|resource| {
        let is_unapplied = matches!(resource.cause, Some(ChangeCause::New | ChangeCause::Definition))
            || matches!(&resource.planned, Planned::Unknown { because, .. } if *because == Because::Secret);
        is_unapplied && (update.resources.contains(&resource.id) || triggers.contains(&&resource.id))
    })
}

/// Describes a check with text of the definition only.
fn name_check(check: &CompiledHostCheck) -> String {
    match check {
        CompiledHostCheck::Probe(probe) => format!("`{}`", probe.invocation.command),
        CompiledHostCheck::Http { port, path, .. } => format!("GET {path} on port {port}"),
        CompiledHostCheck::Unit(name) => format!("unit {name}"),
        CompiledHostCheck::Resource(entry) => entry.id.to_string(),
    }
}
