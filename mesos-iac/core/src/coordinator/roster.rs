//! Determines the hosts that take part in a run, and the data that each of them receives.

use super::dispatch::Listener;
use super::only::affects_rolling_updates;
use super::turns::{RollingUpdateOptions, TurnScheduler};
use super::values::ValueRelay;
use super::{Coordinator, SelectedResourcesByHost};
use crate::agent::Mode;
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::model::run::exchange::{Phase, RunExtras, ValueId};
use crate::model::run::updates::HostUpdates;
use crate::model::{Catalog, CatalogPart, Ledger};
use crate::words::{HostName, ResourceId};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Options that coordinate the hosts of a run, or that differ between hosts.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent")]
pub(crate) struct RunSettings {
    pub(crate) turns: RollingUpdateOptions,
    /// Resources that `--only` selects on each host. Empty without this option.
    pub(crate) only: SelectedResourcesByHost,
    /// True if `apply` creates a plan before it changes anything, because a saved plan was given.
    pub(crate) plans_first: bool,
    /// True if the run deploys workloads for a cluster scheduler. Such a run involves only the selected hosts, and has
    /// no rolling updates.
    pub(crate) is_deployment: bool,
    /// Text of `--note`, for the history of the hosts.
    #[cfg(feature = "controller")]
    pub(crate) note: Option<String>,
    /// True if the run passes closed windows, pauses and a freeze (`--override`).
    #[cfg(feature = "controller")]
    pub(crate) overrides: bool,
    /// True if the run reads no secrets (`--without-secrets`).
    pub(crate) lacks_secrets: bool,
    #[cfg(feature = "controller")]
    pub(crate) inquiry: Option<Inquiry>,
}

/// A request for observed values and for the health of all rolling roles, which a plan answers.
#[cfg(feature = "controller")]
#[derive(Debug, Clone)]
pub(crate) struct Inquiry {
    pub(crate) values: BTreeSet<ValueId>,
    pub(crate) listener: Listener,
}

/// A host in a run. The host is either selected by the user, or added as a supporting host because the run needs its
/// values or needs it for a rolling update.
#[derive(Debug)]
pub(crate) struct Participant<'c> {
    pub(crate) catalog: Cow<'c, Catalog>,
    pub(crate) extras: RunExtras,
}

#[cfg(feature = "controller")]
impl<'c> Participant<'c> {
    /// Returns a host that pulls. It exports no values.
    pub(crate) fn pulling(catalog: &'c Catalog, updates: Option<&HostUpdates>) -> Self {
        let mut turns = updates.cloned();
        if let Some(updates) = &mut turns {
            add_triggers_to_updates(updates, catalog);
        }
        Self {
            catalog: Cow::Borrowed(catalog),
            extras: RunExtras {
                imports: catalog.imported_values(),
                turns,
                may_reboot: catalog.entries.iter().any(crate::model::Entry::is_reboot),
                ..RunExtras::default()
            },
        }
    }
}

impl Participant<'_> {
    pub(crate) fn name(&self) -> &HostName {
        &self.catalog.host
    }

    /// Returns whether the host receives coordination data (`extras`) in addition to its catalog. A host without that
    /// data never waits for other hosts.
    pub(crate) fn has_coordination_data(&self) -> bool {
        self.extras != RunExtras::default()
    }

    /// Prepares a plan without secrets.
    fn withhold_secrets(&mut self) {
        let auxiliary = self.extras.turns.iter().flat_map(HostUpdates::auxiliary_entries);
        let has_secrets = self
            .catalog
            .entries
            .iter()
            .chain(auxiliary)
            .any(crate::model::Entry::needs_secret);
        // The values and errors of another host may contain the secrets of that host.
        self.extras.lacks_secrets = has_secrets || !self.extras.imports.is_empty();
    }

    /// Returns whether the run never changes this host, even during `apply`. This is true for a supporting (unselected)
    /// host, unless it drains other hosts during a rolling update, as a load balancer does.
    #[cfg(feature = "controller")]
    pub(crate) fn is_read_only(&self) -> bool {
        self.extras.is_supporting && self.extras.turns.as_ref().is_none_or(|turns| turns.drains.is_empty())
    }

    /// Returns the host's catalog plus the extra resources that its rolling updates use. The result determines which
    /// resource kinds and secrets the host needs.
    #[cfg(feature = "controller")]
    pub(crate) fn catalog_with_update_resources(&self) -> Cow<'_, Catalog> {
        let mut catalog = Cow::Borrowed(&*self.catalog);
        for entry in self.extras.turns.iter().flat_map(HostUpdates::auxiliary_entries) {
            catalog.to_mut().entries.push(entry.clone());
        }
        catalog
    }
}

/// The hosts of a run.
#[derive(Debug)]
pub(crate) struct Roster<'c> {
    /// Selected hosts, followed by supporting hosts.
    pub(crate) participants: Vec<Participant<'c>>,
    phases: &'static [Phase],
    turns: TurnScheduler,
    listener: Option<Listener>,
}

impl<'c> Roster<'c> {
    /// Creates a roster of the selected hosts. Also adds unselected hosts as supporting hosts if the run needs their
    /// observed values, or needs them for a rolling update.
    pub(crate) fn new(compiled: &Compiled, selected: &[&'c CompiledHost], mode: Mode, settings: &RunSettings) -> Self {
        let mut roster = Self::new_without_exports(selected.iter().map(|host| &host.catalog), mode, settings);
        if mode == Mode::Apply {
            roster.add_shared_secrets(compiled);
        }
        if roster.phases.is_empty() || settings.is_deployment {
            roster.derive_exports();
            return roster;
        }
        let mut updated = selected.to_vec();
        updated.retain(|host| affects_rolling_updates(compiled, host, &settings.only));
        let (scheduler, mut turns) = TurnScheduler::for_run(compiled, &updated, mode, &settings.turns);
        roster.turns = scheduler;
        if mode == Mode::Plan && settings.turns.is_disabled {
            // `status` predicts no batches, but needs the health checks and the drains.
            let updates = updated
                .iter()
                .filter_map(|host| compiled.updates.get_key_value(host.name()));
            turns.extend(updates.map(|(host, updates)| (host.clone(), updates.clone())));
        }
        roster.add_supporting_hosts(compiled, turns.keys(), settings);
        for participant in &mut roster.participants {
            participant.extras.turns = turns.remove(participant.name());
            if let Some(updates) = &mut participant.extras.turns {
                participant.extras.skips_turns = mode == Mode::Apply && settings.turns.is_disabled;
                participant.extras.reverts_failed_turns =
                    mode == Mode::Apply && !settings.turns.is_disabled && !settings.turns.keeps_failed;
                add_triggers_to_updates(updates, &participant.catalog);
            }
            if settings.lacks_secrets {
                participant.withhold_secrets();
            }
        }
        if mode == Mode::Apply {
            roster.add_servers(compiled, selected);
        }
        roster.derive_exports();
        #[cfg(feature = "controller")]
        if let Some(inquiry) = &settings.inquiry {
            roster.add_inquiry(inquiry);
        }
        roster
    }

    #[cfg(feature = "controller")]
    fn add_inquiry(&mut self, inquiry: &Inquiry) {
        for Participant { catalog, extras } in &mut self.participants {
            let own = inquiry.values.iter().filter(|id| id.host == catalog.host);
            extras.exports.extend(own.map(|id| id.key.clone()));
            extras.checks_all_roles = extras.turns.is_some();
        }
        self.listener = Some(inquiry.listener.clone());
    }

    /// Creates a roster with one host per catalog. The hosts exchange values with each other, but the roster has no
    /// supporting hosts and no rolling updates.
    #[cfg(feature = "controller")]
    pub(crate) fn from_catalogs(catalogs: &'c [Catalog], mode: Mode, settings: &RunSettings) -> Self {
        let mut roster = Self::new_without_exports(catalogs.iter(), mode, settings);
        roster.derive_exports();
        roster
    }

    fn new_without_exports(catalogs: impl Iterator<Item = &'c Catalog>, mode: Mode, settings: &RunSettings) -> Self {
        let phases: &[Phase] = match mode {
            Mode::Plan => &[Phase::Plan],
            Mode::Apply if settings.plans_first => &[Phase::Plan, Phase::Apply],
            Mode::Apply => &[Phase::Apply],
            Mode::Orphans | Mode::Look | Mode::Forget => &[],
        };
        let participant = |catalog: &'c Catalog| Participant {
            catalog: Cow::Borrowed(catalog),
            extras: RunExtras {
                imports: if phases.is_empty() {
                    BTreeSet::new()
                } else {
                    let part = CatalogPart::new(catalog, settings.only.get(&catalog.host), &Ledger::default());
                    part.filter_catalog(catalog).imported_values()
                },
                only: settings.only.get(&catalog.host).cloned(),
                may_reboot: mode == Mode::Apply && catalog.entries.iter().any(crate::model::Entry::is_reboot),
                ..RunExtras::default()
            },
        };
        Self {
            participants: catalogs.map(participant).collect(),
            phases,
            turns: TurnScheduler::default(),
            listener: None,
        }
    }

    /// Adds supporting hosts to the roster. An unselected host is added if it is in `required`, or if the run needs one
    /// of its observed values, directly or indirectly.
    fn add_supporting_hosts<'h>(
        &mut self,
        compiled: &Compiled,
        required: impl Iterator<Item = &'h HostName>,
        settings: &RunSettings,
    ) {
        let mut others: BTreeMap<_, _> = compiled
            .hosts
            .iter()
            .map(|host| (host.name(), &host.catalog))
            .collect_tree();
        let mut needed = BTreeSet::new();
        for participant in &self.participants {
            others.remove(participant.name());
            needed.extend(participant.extras.imports.iter().cloned());
        }
        let mut keys: BTreeMap<_, _> = required.map(|host| (host.clone(), BTreeSet::new())).collect_tree();
        while let Some(ValueId { host, key }) = needed.pop_first() {
            let Some(catalog) = others.get(&host) else { continue };
            let keys = keys.entry(host).or_default();
            if keys.insert(key) {
                needed.extend(catalog.observations_only(keys).imported_values());
            }
        }
        for (host, keys) in keys {
            let Some(catalog) = others.get(&host) else { continue };
            let catalog = catalog.observations_only(&keys);
            self.participants.push(Participant {
                extras: RunExtras {
                    imports: catalog.imported_values(),
                    is_supporting: true,
                    plans_first: settings.plans_first,
                    ..RunExtras::default()
                },
                catalog: Cow::Owned(catalog),
            });
        }
    }

    /// Sets each host's exports to the values that other hosts import from it. Drops an import if its producer is not
    /// in the run, because the importing host would wait for that value forever.
    fn derive_exports(&mut self) {
        let names = self.participants.iter().map(|participant| participant.name().clone());
        let mut exports: BTreeMap<_, _> = names.map(|name| (name, BTreeSet::new())).collect_tree();
        for participant in &mut self.participants {
            participant.extras.imports.retain(|id| exports.contains_key(&id.host));
            for id in &participant.extras.imports {
                exports.entry(id.host.clone()).or_default().insert(id.key.clone());
            }
        }
        for participant in &mut self.participants {
            participant.extras.exports = exports.remove(participant.name()).unwrap_or_default();
        }
    }

    #[cfg(feature = "controller")]
    pub(crate) fn supporting_hosts(&self) -> impl Iterator<Item = &Participant<'c>> {
        self.participants.iter().filter(|host| host.extras.is_supporting)
    }

    pub(super) const fn plans_first(&self) -> bool {
        self.phases.len() > 1
    }

    /// Returns the coordinator of a run in which at most `parallel` hosts work at once.
    pub(crate) fn build_coordinator(&self, parallel: usize) -> Coordinator {
        let mut values = ValueRelay::default();
        for participant in &self.participants {
            for id in &participant.extras.imports {
                for phase in self.phases {
                    values.subscribe(participant.name(), id, *phase);
                }
            }
        }
        let names = self.participants.iter().map(|participant| participant.name().clone());
        let mut coordinator = Coordinator::new(names, parallel).with_relay_and_scheduler(values, self.turns.clone());
        coordinator.listener.clone_from(&self.listener);
        for (host, Participant { extras, .. }) in self.participants.iter().enumerate() {
            // A server is needed only if the secret of a client changes.
            let is_optional = extras.exports.iter().all(|key| extras.logins.contains_key(key));
            if extras.is_supporting && is_optional && (extras.turns.is_some() || !extras.logins.is_empty()) {
                coordinator.put_on_standby(host);
                coordinator
                    .standby_servers
                    .extend(extras.turns.is_none().then_some(host));
            }
        }
        coordinator
    }
}

/// Adds each role's triggers to its rolling update, so that they change only during the role's turn. A trigger is a
/// resource outside the role whose change restarts or reloads the role. Reverting an unconfirmed run also fires the
/// triggers. Without turns, that revert could restart the role on all hosts at once. The revert of a failed turn
/// must restore the triggers too.
fn add_triggers_to_updates(updates: &mut HostUpdates, catalog: &Catalog) {
    let rolling: BTreeSet<_> = updates
        .roles
        .iter()
        .flat_map(|role| role.resources.clone())
        .collect_tree();
    for role in &mut updates.roles {
        // A trigger has triggers of its own, such as the source file of a command that generates a configuration.
        loop {
            let own = catalog
                .entries
                .iter()
                .filter(|entry| role.resources.contains(&entry.id));
            let triggers = own.flat_map(|entry| &entry.refresh_on).map(|trigger| &trigger.on);
            let is_foreign = |id: &&ResourceId| !rolling.contains(*id) && !role.resources.contains(*id);
            let foreign: Vec<_> = triggers.filter(is_foreign).cloned().collect();
            if foreign.is_empty() {
                break;
            }
            role.resources.extend(foreign);
        }
    }
}
