//! Finds the access that runs have given and that the definition no longer gives. Plans and runs share these rules.

use super::call_kind::call_kind_catching_panics;
use super::find_resource_needing_orphan;
use super::types::{Because, Doubt, Planned, PlannedResource};
use crate::kinds::{Edit, Service};
use crate::model::run::granted::StoredGrant;
use crate::model::{
    Access, Catalog, ChangeCause, Check, Diff, Effect, Entry, Error, Granted, Ledger, Orphan, Ownership, ReadSystem,
    RefreshAction, Resource, RunContext, SystemError,
};
use crate::words::ResourceId;
use std::collections::{HashMap, HashSet};

/// Kind in the ID under which reports show the revocation of a grant.
pub(crate) const ACCESS_KIND: &str = "core.access";

/// A recorded grant that its resource no longer makes.
pub(crate) struct Revocation {
    /// The name of the grant, as a key.
    pub(crate) id: ResourceId,
    pub(crate) grantor: ResourceId,
    pub(crate) is_login: bool,
    /// The resource that revokes the grant. `None` if there is nothing to revoke.
    pub(crate) resource: Result<Option<Box<dyn Resource>>, String>,
    /// True if programs may need the access of an orphan.
    pub(crate) serves_programs: bool,
    /// True if these programs may move to the login of a declared resource of the same kind when they restart.
    pub(crate) is_replaced: bool,
    /// The dropped role whose programs may still need the access.
    pub(crate) dropped_role: Option<String>,
}

/// The state of a grant on the host.
pub(crate) enum GrantState {
    Gone,
    InForce(Diff),
    /// The revocation would lock out this run, or a program.
    Waiting(String),
    Unknown(String),
}

/// Returns the revocations of a host. `resolve` returns a declaration with its observed values, or `None` if they are
/// unknown or its condition is false. The grants of such a declaration stay.
pub(crate) fn find_revocations<'c>(
    catalog: &'c Catalog,
    ledger: &Ledger,
    resolve: &dyn Fn(&'c Entry) -> Option<&'c Entry>,
    system: &dyn ReadSystem,
) -> Vec<Revocation> {
    if ledger.granted.is_empty() {
        return Vec::new();
    }

    let (mut declared, mut given) = (HashMap::new(), HashSet::new());
    // A plan has an anchor in place of a resource whose condition is false.
    for entry in &catalog.entries {
        let recorded = ledger.granted.get(&entry.id);
        if recorded.is_none() && entry.resource.behavior().access().is_none() {
            continue;
        }
        let resolved = resolve(entry);
        declared.insert(&entry.id, resolved);
        match resolved {
            Some(entry) => given.extend(grant_names(&*entry.resource)),
            None => given.extend(recorded.into_iter().flat_map(|granted| granted.grants.keys().cloned())),
        }
    }

    let kinds: HashSet<_> = declared.keys().map(|id| &id.kind).collect();
    let (mut revocations, mut seen) = (Vec::new(), HashSet::new());
    for (grantor, granted) in &ledger.granted {
        let declaration = declared.get(grantor).copied().flatten();
        let is_orphaned = !declared.contains_key(grantor);
        for (name, stored) in granted
            .grants
            .iter()
            .filter(|(name, _)| is_orphaned || !given.contains(*name))
        {
            let Ok(id) = ResourceId::new(ACCESS_KIND, name) else {
                continue;
            };
            let is_own = !stored.is_login
                || ledger
                    .owned
                    .get(grantor)
                    .is_some_and(|it| it.ownership == Ownership::Created);
            let resource = match declaration {
                _ if given.contains(name) || !is_own || !seen.insert(name) => Ok(None),
                Some(entry) => {
                    stored
                        .revocation
                        .resource()
                        .map(|revocation| match entry.resource.behavior().access() {
                            Some(access) => access.narrow_revocation(revocation),
                            None => Some(revocation),
                        })
                }
                None => select_for_orphan(grantor, granted, stored, catalog, ledger, system),
            };

            let access = resource
                .iter()
                .flatten()
                .find_map(|resource| resource.behavior().access());
            let serves_programs = is_orphaned
                && access.is_none_or(|access| !access.concerns_person(system))
                && (granted.role.is_some() || access.is_some_and(Access::serves_programs));
            let has_gone = |(role, instances): &&(String, usize)| {
                serves_programs && catalog.roles.get(role).is_none_or(|role| role.instances < *instances)
            };
            let dropped_role = granted.role.as_ref().filter(has_gone).map(|(role, _)| role.clone());
            let has_successor = serves_programs && dropped_role.is_none() && kinds.contains(&grantor.kind);
            let is_replaced = has_successor && access.is_some_and(Access::outlasts_restarts);
            revocations.push(Revocation {
                id,
                grantor: grantor.clone(),
                is_login: stored.is_login,
                resource,
                serves_programs,
                is_replaced,
                dropped_role,
            });
        }
    }
    revocations
}

/// Returns a service that people restart, and for which `is_pending` holds.
pub(crate) fn find_stale_service<'c>(
    catalog: &'c Catalog,
    is_pending: &dyn Fn(&'c Entry) -> bool,
) -> Option<&'c ResourceId> {
    let is_stale = |entry: &&'c Entry| {
        entry
            .as_kind::<Service>()
            .is_some_and(|service| service.leaves_pending(RefreshAction::Restart))
            && is_pending(entry)
    };
    catalog.resources().find(is_stale).map(|entry| &entry.id)
}

pub(crate) fn grant_names(resource: &dyn Resource) -> impl Iterator<Item = String> + use<> {
    let grants = resource.behavior().access().map(Access::grants);
    grants.into_iter().flatten().map(|grant| grant.name)
}

/// Returns the revocation for an orphan, unless a declared one has taken its object over.
fn select_for_orphan(
    grantor: &ResourceId,
    granted: &Granted,
    stored: &StoredGrant,
    catalog: &Catalog,
    ledger: &Ledger,
    system: &dyn ReadSystem,
) -> Result<Option<Box<dyn Resource>>, String> {
    // The inverse knows the state before the first change, such as the mask of an ACL.
    let inverse = ledger.owned.get(grantor).and_then(|owned| owned.inverse.as_ref());
    let inverse = inverse.filter(|_| granted.is_only_access && granted.grants.len() == 1);
    let revocation = inverse.unwrap_or(&stored.revocation);
    let resource = revocation.resource()?;

    let orphan = Orphan {
        id: grantor.clone(),
        ownership: Ownership::Created,
        inverse: Some(revocation.clone()),
    };
    let has_successor = find_resource_needing_orphan(&orphan, catalog, system).is_some()
        || Edit::find_edit_managing_orphaned_lines(&*resource, catalog, system).is_some();
    let narrowed = resource
        .behavior()
        .access()
        .and_then(|access| access.narrow_on_host(system));
    Ok(Some(narrowed.unwrap_or(resource)).filter(|_| !has_successor))
}

impl Revocation {
    pub(crate) fn resource(&self) -> Option<&dyn Resource> {
        self.resource.as_ref().ok()?.as_deref()
    }

    pub(crate) fn check(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> GrantState {
        let behavior = match &self.resource {
            Ok(Some(resource)) => resource.behavior(),
            Ok(None) => return GrantState::Gone,
            Err(reason) => return GrantState::Unknown(self.describe_failure(reason)),
        };
        // Without its server or firewall, a grant has no effect.
        let is_missing = |program: &str| system.has_program(program).is_ok_and(|exists| !exists);
        if behavior.programs().into_iter().any(is_missing) || behavior.access().is_some_and(|it| it.is_needless(system))
        {
            return GrantState::Gone;
        }

        match call_kind_catching_panics("check", || behavior.check(system)) {
            Ok(Check::NoChange) | Err(Error::System(SystemError::Unknowable { .. })) => GrantState::Gone,
            Ok(Check::Change(diff)) => match behavior.access().and_then(|access| access.reason_to_wait(system, run)) {
                Some(reason) => GrantState::Waiting(format!("{} stays: {reason}", self.id)),
                None => GrantState::InForce(diff),
            },
            Err(error) => GrantState::Unknown(self.describe_failure(&error.to_string())),
        }
    }

    pub(crate) fn describe_failure(&self, reason: &str) -> String {
        let id = crate::words::shell::quote(&self.id.to_string());
        format!("cannot revoke the access: {reason}\nto keep the access, run `forget {id}`")
    }

    /// Returns why only `--prune` may revoke the grant.
    pub(crate) fn describe_hold(&self) -> Option<String> {
        let (role, grantor) = (self.dropped_role.as_ref()?, self.grantor.to_string());
        Some(format!(
            "the role {role} is no longer declared, but its programs may still need this access; declare the role \
             again, revoke the access with `--prune`, or keep it with `forget {}`",
            crate::words::shell::quote(&grantor)
        ))
    }

    /// Returns why the grant stays while `service` has not restarted.
    pub(crate) fn describe_wait(&self, service: Option<&ResourceId>) -> Option<String> {
        let service = service.filter(|_| self.is_replaced)?;
        Some(format!("{service} may use it until its pending restart"))
    }

    /// Returns the entry of the plan, if a run may change the host or fail. `changing` has the objects that the
    /// declared resources may change, each with its resource. `stale` is a service whose restart would stay pending.
    pub(super) fn plan(
        &self,
        changing: &HashMap<Effect, &ResourceId>,
        stale: Option<&ResourceId>,
        system: &dyn ReadSystem,
        run: &RunContext<'_>,
    ) -> Option<PlannedResource> {
        let unknown = |because, as_it_stands| Planned::Unknown {
            doubt: Doubt::Whether,
            because,
            as_it_stands,
        };
        // An absent user, for example, takes its memberships along.
        let reads = self.resource().map(|resource| resource.behavior().effects().reads);
        let first = reads
            .iter()
            .flatten()
            .find_map(|effect| changing.get(effect))
            .filter(|first| ***first != self.grantor);

        let hold = self.describe_hold().or_else(|| self.describe_wait(stale));
        let planned = match (self.check(system, run), hold, first) {
            (GrantState::Gone | GrantState::Waiting(_), ..) => return None,
            (GrantState::InForce(diff), Some(hold), _) => unknown(Because::Unknowable(hold), Some(diff)),
            (GrantState::InForce(diff), None, Some(first)) => unknown(Because::Upstream((*first).clone()), Some(diff)),
            (GrantState::InForce(diff), None, None) => Planned::WouldChange(diff),
            (GrantState::Unknown(_), _, Some(first)) => unknown(Because::Upstream((*first).clone()), None),
            (GrantState::Unknown(reason), _, None) => Planned::Failed(reason),
        };
        Some(PlannedResource {
            id: self.id.clone(),
            cause: matches!(planned, Planned::WouldChange(_)).then_some(ChangeCause::Definition),
            planned,
            seal: None,
        })
    }
}

/// Returns a note on the access that an earlier release may have given without a record.
pub(super) fn describe_unknown_grants(ledger: &Ledger) -> Option<String> {
    // The ID of a key or a membership says all.
    let is_unknown = |(id, granted): &(&ResourceId, &Granted)| {
        granted.is_partial && !(granted.is_only_access && granted.grants.len() == 1) && ledger.owned.contains_key(*id)
    };
    let ids: Vec<&ResourceId> = ledger.granted.iter().filter(is_unknown).map(|(id, _)| id).collect();
    (!ids.is_empty()).then(|| {
        format!(
            "an earlier release has not recorded all access that it gave, so whatever has left these declarations stays: {}",
            ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
        )
    })
}
