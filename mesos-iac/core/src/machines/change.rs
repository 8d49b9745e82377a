//! Determines which machines to create, update or destroy, and passes these changes to the providers.

use super::error::{MachineError, Result};
use super::provider::providers;
use super::store::{
    KeyState, PinnedFingerprint, Record, Store, check_addresses, create_private_directory, remove_directory,
    write_private_file,
};
use super::{Files, MachineSpec, Provider, Request};
use crate::collect::CollectTree as _;
use crate::model::Cluster;
use crate::words::{HostName, fold_names};
use std::collections::BTreeSet;

/// The action to take for one machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Create,
    Update,
    Destroy,
    /// Stop managing a machine that its provider cannot destroy.
    Forget,
}

/// The changes that one provider has to make.
pub(crate) struct Change<'c> {
    pub(crate) provider: &'c dyn Provider,
    pub(crate) request: Request,
    /// Action, host name and description for each machine that changes.
    pub(crate) actions: Vec<(Action, HostName, String)>,
    pub(crate) files: Files,
}

impl<'c> Change<'c> {
    /// Returns the changes that make the launched machines match `desired`.
    pub(crate) fn plan_launch(cluster: &'c Cluster, store: &Store, mut desired: Vec<MachineSpec>) -> Result<Vec<Self>> {
        for machine in &mut desired {
            if let Some(record) = store.records.get(&machine.name) {
                reconcile_with_record(machine, record)?;
            }
        }
        let names: BTreeSet<&HostName> = desired.iter().map(|machine| &machine.name).collect_tree();
        let mut without_provider = cluster.hosts().iter().filter(|host| !names.contains(host.name()));
        if let Some(record) = without_provider.find_map(|host| store.records.get(host.name())) {
            return Err(immutable_property_error(&record.spec, "provider"));
        }
        desired.sort_by(|a, b| a.name.cmp(&b.name));
        Self::plan_for_each_provider(cluster, store, &desired)
    }

    /// Returns the changes that destroy the machines of `hosts`. All other machines keep their settings from the last
    /// `launch`.
    pub(crate) fn plan_terminate(cluster: &'c Cluster, store: &Store, hosts: &BTreeSet<HostName>) -> Result<Vec<Self>> {
        let launched = store.records.values().map(|record| &record.spec);
        let remaining: Vec<MachineSpec> = launched
            .filter(|machine| !hosts.contains(&machine.name))
            .cloned()
            .collect();
        let mut changes = Self::plan_for_each_provider(cluster, store, &remaining)?;
        changes.retain(|change| !change.request.removed.is_empty());
        // After an interrupted `launch`, the list `remaining` can contain machines that do not exist yet, and the
        // provider would create them. Fail instead, because `terminate` must not create machines.
        let unfinished: Vec<&HostName> = changes.iter().flat_map(|change| &change.request.added).collect();
        if !unfinished.is_empty() {
            return Err(MachineError::invalid(
                format!(
                    "cannot terminate only some machines: the creation of {} is incomplete",
                    fold_names(unfinished)
                ),
                "select the incomplete machines too, or repeat `launch` first",
            ));
        }
        Ok(changes)
    }

    fn plan_for_each_provider(cluster: &'c Cluster, store: &Store, desired: &[MachineSpec]) -> Result<Vec<Self>> {
        let providers = providers(cluster)?;
        for Record { spec, .. } in store.records.values() {
            if providers.iter().all(|provider| provider.name() != spec.provider) {
                return Err(spec.error(
                    format!("missing provider `{}`, which launched this machine", spec.provider),
                    "keep the provider in the definition until its machines are terminated",
                ));
            }
        }
        let changes = providers
            .into_iter()
            .map(|provider| Self::new(cluster, provider, store, desired));
        changes.filter_map(Result::transpose).collect()
    }

    /// Computes the change for one provider. Returns `None` if the provider has neither desired nor launched machines.
    fn new(
        cluster: &Cluster,
        provider: &'c dyn Provider,
        store: &Store,
        desired: &[MachineSpec],
    ) -> Result<Option<Self>> {
        let (mut machines, mut removed, mut actions) = (Vec::new(), Vec::new(), Vec::new());
        for machine in desired.iter().filter(|machine| machine.provider == provider.name()) {
            let (name, summary) = (machine.name.clone(), machine.summary());
            match store.records.get(&name).filter(|record| record.addresses.is_some()) {
                None => actions.push((Action::Create, name, summary)),
                Some(old) if old.spec.summary() == summary => {}
                Some(old) => actions.push((Action::Update, name, format!("{} -> {summary}", old.spec.summary()))),
            }
            machines.push((machine.clone(), store.read_or_create_seed(&machine.name)?));
        }
        let names: BTreeSet<&HostName> = desired.iter().map(|machine| &machine.name).collect_tree();
        let removal = provider.manual_step().map_or(Action::Destroy, |_| Action::Forget);
        for (name, record) in &store.records {
            if record.spec.provider == provider.name() && !names.contains(name) {
                actions.push((removal, name.clone(), record.spec.summary()));
                removed.push(name.clone());
            }
        }
        if machines.is_empty() && removed.is_empty() {
            return Ok(None);
        }
        let added = actions.iter().filter(|(action, ..)| *action == Action::Create);
        let request = Request {
            added: added.map(|(_, name, _)| name.clone()).collect(),
            has_launched: store
                .records
                .values()
                .any(|record| record.spec.provider == provider.name() && record.addresses.is_some()),
            own_command: store.own_command.clone(),
            cluster: cluster.name().to_owned(),
            id: store.id.clone(),
            directory: store.provider_directory(provider.name()),
            machines,
            removed,
        };
        Ok(Some(Self {
            files: provider.files(&request)?,
            provider,
            request,
            actions,
        }))
    }

    pub(crate) fn write_files(&self) -> Result<()> {
        create_private_directory(&self.request.directory)?;
        self.files
            .iter()
            .try_for_each(|(path, content)| write_private_file(&self.request.directory.join(path), content))
    }

    /// Runs the provider and records the result.
    pub(crate) fn apply(&self, store: &mut Store) -> Result<()> {
        // Record new machines before creating them, so that `terminate` can find them if this run is interrupted.
        for (machine, seed) in &self.request.machines {
            store.records.entry(machine.name.clone()).or_insert_with(|| Record {
                spec: machine.clone(),
                addresses: None,
                key: KeyState::Seeded(PinnedFingerprint(seed.fingerprint)),
            });
        }
        store.save()?;
        let mut reported = self.provider.apply(&self.request)?;
        for machine in self.request.specs() {
            let invalid = |reason: String| {
                MachineError::tool(format!(
                    "{}: invalid result of provider `{}`: {reason}",
                    machine.name, machine.provider
                ))
            };
            let missing = || {
                invalid(format!(
                    "the machine is missing; if it was deleted, run `terminate {}`",
                    machine.name
                ))
            };
            let addresses = reported.remove(&machine.name).ok_or_else(missing)?;
            check_addresses(&addresses).map_err(invalid)?;
            if let Some(record) = store.records.get_mut(&machine.name) {
                record.spec = machine.clone();
                record.addresses = Some(addresses);
            }
        }
        self.request
            .removed
            .iter()
            .try_for_each(|host| store.remove_machine_state(host))?;
        // Save the records first, and only then delete the provider's directory. A tool such as Terraform needs the
        // state in that directory to destroy machines. In the opposite order, an interruption would leave records that
        // `terminate` can no longer remove.
        store.save()?;
        if self.request.machines.is_empty() {
            remove_directory(&self.request.directory)?;
        }
        Ok(())
    }
}

/// Checks that the launched machine in `record` can be changed to the desired `machine`. After the first login, rejects
/// changes that would replace the machine, and copies the login user and login keys from `record` to `machine`.
fn reconcile_with_record(machine: &mut MachineSpec, record: &Record) -> Result<()> {
    if machine.provider != record.spec.provider {
        return Err(immutable_property_error(machine, "provider"));
    }
    // Before the first login (`Seeded`), allow any other change, even one that replaces the machine. The machine has no
    // data yet, and its replacement gets the same initial host key.
    if matches!(record.key, KeyState::Seeded(_)) {
        return Ok(());
    }
    machine.user.clone_from(&record.spec.user);
    machine.login_keys.clone_from(&record.spec.login_keys);
    // If the definition now declares the address that the provider assigned earlier, do not treat that as a change.
    let assigned = record
        .addresses
        .as_ref()
        .and_then(|addresses| addresses.address.as_ref());
    if assigned.is_some() && machine.address.as_ref() == assigned {
        machine.address.clone_from(&record.spec.address);
    }
    machine
        .find_change_needing_replacement(&record.spec)
        .map_or(Ok(()), |property| Err(immutable_property_error(machine, property)))
}

fn immutable_property_error(machine: &MachineSpec, property: &str) -> MachineError {
    machine.error(
        format!("cannot change the {property} of a launched machine"),
        format!(
            "restore the old value, or replace the machine and lose its data: `terminate {}`, then `launch`",
            machine.name
        ),
    )
}
