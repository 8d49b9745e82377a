//! Decides which resources of a host may change during a rolling update. A role may change only during its turn, so
//! this module also decides for which roles the host requests the next turn.

use super::schedule::Schedule;
use crate::model::run::turns::{RoleProgress, RoleStatus};
use crate::model::run::updates::RoleUpdate;
use crate::model::{Catalog, Entry, RemoteValue};
use crate::words::ResourceId;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// Gate that holds back a role's changes until the role gets its turn in a rolling update. Roles are identified by
/// their index in `updates`.
#[derive(Default)]
pub(super) struct TurnGate<'c> {
    updates: &'c [RoleUpdate],
    /// Maps each resource to the roles that contain it. Roles that are being installed for the first time are omitted,
    /// because they need no turn. If new hosts go last, the services of such a role are listed.
    owners: HashMap<&'c ResourceId, Vec<usize>>,
    /// Roles whose turn is in progress.
    pub(super) granted: BTreeSet<usize>,
    /// Resources that wait for a turn, by their position in the catalog.
    pub(super) deferred: BTreeMap<usize, &'c Entry>,
    /// Finished resources whose refresh waits for a turn. An implied trigger can fire after its service has finished.
    pub(super) late: BTreeMap<&'c ResourceId, &'c Entry>,
}

/// A turn that the host could request.
pub(super) struct TurnRequest {
    pub(super) roles: BTreeSet<usize>,
    /// True if a resource of these roles still waits for a value from another host. The roles may then remain
    /// unfinished after the turn.
    pub(super) is_partial: bool,
}

impl<'c> TurnGate<'c> {
    pub(super) fn new(updates: &'c [RoleUpdate], roles: &[RoleStatus]) -> Self {
        let mut owners = HashMap::<_, Vec<usize>>::new();
        for (role, update) in updates.iter().enumerate() {
            let gated: Vec<&ResourceId> = match roles[role].is_new {
                false => update.resources.iter().collect(),
                true if update.rules.new_hosts_go_last => update.services.iter().map(|(id, _)| id).collect(),
                true => Vec::new(),
            };
            for id in gated {
                owners.entry(id).or_default().push(role);
            }
        }
        Self {
            updates,
            owners,
            ..Self::default()
        }
    }

    /// Lets a resource change without a turn.
    pub(super) fn exempt(&mut self, id: &ResourceId) {
        self.owners.remove(id);
    }

    pub(super) fn owning_roles(&self, entry: &Entry) -> &[usize] {
        self.owners.get(&entry.id).map_or(&[], Vec::as_slice)
    }

    /// Returns whether the resource may be changed or refreshed now.
    pub(super) fn may_change_now(&self, entry: &Entry) -> bool {
        self.may_change_during(entry, &self.granted)
    }

    /// Returns whether the resource may change during a turn of `roles`. Restarting a shared service interrupts every
    /// role that contains it, so all of those must be in `roles`. Changing another shared resource, such as a package,
    /// interrupts no role by itself, so one of its roles is enough.
    pub(super) fn may_change_during(&self, entry: &Entry, roles: &BTreeSet<usize>) -> bool {
        let owners = self.owning_roles(entry);
        let is_service = |role: &usize| self.updates[*role].services.iter().any(|(id, _)| *id == entry.id);
        match owners.is_empty() || entry.is_reboot() || !entry.refresh_on.is_empty() || owners.iter().any(is_service) {
            true => owners.iter().all(|role| roles.contains(role)),
            false => owners.iter().any(|role| roles.contains(role)),
        }
    }

    pub(super) fn has_deferred_resources(&self, role: usize) -> bool {
        self.deferred
            .values()
            .chain(self.late.values())
            .any(|entry| self.owning_roles(entry).contains(&role))
    }

    /// Starts a turn of `roles`.
    pub(super) fn grant(&mut self, roles: BTreeSet<usize>) {
        let owners = &self.owners;
        self.late
            .retain(|id, _| !owners.get(id).into_iter().flatten().any(|role| roles.contains(role)));
        self.granted = roles;
    }

    /// Builds the request for a turn of `role`. If `role` cannot finish until other roles on this host are updated, the
    /// request includes exactly those roles too. Otherwise the host would need a second turn in the middle of the
    /// first.
    pub(super) fn build_request(
        &self,
        role: usize,
        status: &[RoleStatus],
        catalog: &Catalog,
        schedule: &Schedule,
    ) -> TurnRequest {
        let is_pending = |role: &usize| {
            (!status[*role].is_new || self.updates[*role].rules.new_hosts_go_last)
                && status[*role].progress == RoleProgress::Pending
        };
        let mut roles = BTreeSet::from([role]);
        loop {
            let work = self.remaining_work(&roles, catalog, schedule);
            let is_own = |entry: &&Entry| self.owning_roles(entry).iter().any(|role| roles.contains(role));
            let foreign = work
                .iter()
                .map(|index| &catalog.entries[*index])
                .chain(self.late.values().copied().filter(is_own))
                .filter(|entry| !self.may_change_during(entry, &roles));
            let precedes = |other: &usize| {
                roles
                    .iter()
                    .any(|role| self.updates[*role].after.contains(&self.updates[*other].role))
            };
            // The repair of an open turn may restart a service that none of its deferred resources reveals.
            let shares_open_turn = |other: &usize| {
                let services = &self.updates[*other].services;
                let shares_service = |role: &usize| self.updates[*role].services.iter().any(|it| services.contains(it));
                status[*other].is_open && roles.iter().any(shares_service)
            };
            let needed = foreign
                .flat_map(|entry| self.owning_roles(entry))
                .copied()
                .chain((0..status.len()).filter(|other| precedes(other) || shares_open_turn(other)));
            let Some(missing) = needed.filter(is_pending).find(|role| !roles.contains(role)) else {
                let is_partial = work
                    .iter()
                    .any(|index| catalog.entries[*index].as_kind::<RemoteValue>().is_some());
                return TurnRequest { roles, is_partial };
            };
            roles.insert(missing);
        }
    }

    /// Returns the catalog positions of the unfinished resources that `roles` contain or depend on.
    fn remaining_work(&self, roles: &BTreeSet<usize>, catalog: &Catalog, schedule: &Schedule) -> Vec<usize> {
        let mut needed: HashSet<&ResourceId> = roles.iter().flat_map(|role| &self.updates[*role].resources).collect();
        let mut work = Vec::new();
        for (index, entry) in catalog.entries.iter().enumerate().rev() {
            if needed.contains(&entry.id) && !schedule.is_finished(index) {
                needed.extend(entry.after.iter().map(|edge| &edge.on));
                work.push(index);
            }
        }
        work
    }
}
