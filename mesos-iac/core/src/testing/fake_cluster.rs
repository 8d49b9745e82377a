use super::fake_host::{FakeHost, describe_change, describe_failure, with_placeholder_secret};
use crate::agent::{Mode, Refusal, RunContext, RunOptions, execute_run};
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::converge::{Control, Event, Summary};
use crate::coordinator::{
    HostContext, HostFailure, Progress, Roster, RunSettings, Stages, resolve_only_option, run_in_process,
    validate_only_option,
};
use crate::model::run::updates::{CompiledHostCheck, HostUpdates};
use crate::model::{Cluster, HostSelection, Problems, ReadSystem as _, probe};
use crate::plan::{Plan, PredictedResult};
use crate::system::FakeSystem;
use crate::words::{HostName, fold_names};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

/// Simulated hosts that run together: they exchange observed values, and take turns in rolling updates.
///
/// Only one host runs at a time, as with `--parallel 1`. The next host runs when the current one finishes or has to
/// wait for another host.
///
/// Methods that take a host name or a selection such as `"app-*"` or `"role=app"` panic if no host matches.
#[derive(Debug)]
pub struct FakeCluster {
    cluster: Cluster,
    compiled: Compiled,
    hosts: BTreeMap<HostName, FakeHost>,
    limit: Option<BTreeSet<HostName>>,
    only: Vec<String>,
    unreachable: BTreeSet<HostName>,
    settings: RunSettings,
    options: RunOptions,
    /// Number of events after which the next run stops.
    interruption: Option<usize>,
    /// Number of hosts that work at the same time.
    parallel: NonZeroUsize,
    has_fake_leader: bool,
}

/// The command whose result [`FakeCluster::leader`] defines.
const FAKE_LEADER_CHECK: &str = "fake-leader-check";

impl FakeCluster {
    /// Creates a [`FakeHost`] for each host of a cluster, without applying anything. A pool gets one member,
    /// which has the name of the pool.
    ///
    /// # Errors
    /// The cluster does not compile.
    pub fn new(cluster: &Cluster) -> Result<Self, Problems> {
        Ok(Self::of(cluster, cluster.compile()?, NonZeroUsize::MIN))
    }

    pub(super) fn of(cluster: &Cluster, compiled: Compiled, parallel: NonZeroUsize) -> Self {
        let compiled = compiled.with_pools_as_hosts();
        let create = |host: &CompiledHost| (host.name().clone(), create_host(&compiled, host));
        let hosts = crate::workers::map(parallel, Vec::from_iter(&compiled.hosts), create);

        Self {
            cluster: cluster.clone().with_pools_as_hosts(),
            hosts: hosts.into_iter().collect_tree(),
            parallel,
            compiled,
            limit: None,
            only: Vec::new(),
            unreachable: BTreeSet::new(),
            settings: RunSettings::default(),
            options: RunOptions::default(),
            interruption: None,
            has_fake_leader: false,
        }
    }

    /// Replaces the cluster definition. Existing hosts keep their files and their stored state.
    ///
    /// # Errors
    /// The cluster does not compile.
    pub fn redefine(&mut self, cluster: &Cluster) -> Result<&mut Self, Problems> {
        self.replace_definition(cluster, cluster.compile()?);
        Ok(self)
    }

    pub(super) fn find_new_hosts(&self, cluster: &Cluster) -> Vec<HostName> {
        let names = cluster.hosts_and_pools().iter().map(|host| host.name().clone());
        names.filter(|name| !self.hosts.contains_key(name)).collect()
    }

    pub(super) fn replace_definition(&mut self, cluster: &Cluster, compiled: Compiled) {
        self.compiled = compiled.with_pools_as_hosts();
        self.cluster = cluster.clone().with_pools_as_hosts();
        for host in &self.compiled.hosts {
            let known = self.hosts.entry(host.name().clone());
            let fake = known.or_insert_with(|| create_host(&self.compiled, host));
            let mut secrets = host.catalog.secrets().unwrap_or_default();
            secrets.retain(|secret| fake.system.reveal(secret).is_err());
            fake.system = secrets
                .into_iter()
                .fold(std::mem::take(&mut fake.system), with_placeholder_secret);
        }
    }

    /// Applies `change` to the `FakeSystem` of each matching host, for example to add files or to define the output of
    /// commands.
    #[track_caller]
    pub fn prepare(&mut self, pattern: &str, change: impl Fn(FakeSystem) -> FakeSystem) -> &mut Self {
        let names = self.find_matching_hosts(pattern);
        for (_, host) in self.hosts.iter_mut().filter(|(name, _)| names.contains(*name)) {
            host.system = change(std::mem::take(&mut host.system));
        }
        self
    }

    /// Makes a host the leader of its roles, in place of their checks of `leader_last`. It stays the leader in later
    /// runs.
    #[track_caller]
    pub fn leader(&mut self, host: &str) -> &mut Self {
        self.has_fake_leader = true;
        self.prepare("*", |system| system.with_command([FAKE_LEADER_CHECK], 1))
            .prepare(host, |system| system.with_command([FAKE_LEADER_CHECK], 0))
    }

    fn replace_leader_checks(&mut self) {
        let fake = probe([FAKE_LEADER_CHECK])
            .ok()
            .map(|it| CompiledHostCheck::Probe(it.read_only()));
        for update in self
            .compiled
            .updates
            .values_mut()
            .flat_map(|updates| &mut updates.roles)
        {
            update.rules.leader_check = update.rules.leader_check.take().and_then(|_| fake.clone());
        }
    }

    /// Selects the hosts of the next run, like `--limit`.
    #[track_caller]
    pub fn limit(&mut self, pattern: &str) -> &mut Self {
        self.limit = Some(self.find_matching_hosts(pattern));
        self
    }

    /// Restricts the next run to one resource or role, like `--only`. A role is written as `role=NAME`. Call this
    /// method again to select more.
    ///
    /// # Panics
    /// Panics if no host has such a resource or role.
    #[track_caller]
    #[expect(clippy::panic, reason = "a misspelled name must fail the test")]
    pub fn only(&mut self, name: &str) -> &mut Self {
        self.only.push(name.to_owned());
        if let Err(error) = validate_only_option(&self.compiled, &Vec::from_iter(&self.compiled.hosts), &self.only) {
            panic!("{error}; {}", error.hint);
        }
        self
    }

    /// Makes the matching hosts unreachable in the next run.
    #[track_caller]
    pub fn disconnect(&mut self, pattern: &str) -> &mut Self {
        self.unreachable.extend(self.find_matching_hosts(pattern));
        self
    }

    /// Removes orphaned resources in the next run, like `--prune`.
    pub const fn prune(&mut self) -> &mut Self {
        self.options.prune = true;
        self
    }

    /// Sets the number of failed hosts that rolling updates tolerate in the next run, like `--max-failures`.
    pub const fn max_failures(&mut self, hosts: usize) -> &mut Self {
        self.settings.turns.max_failures = hosts;
        self
    }

    /// Sets the number of unavailable hosts per role that rolling updates ignore in the next run, like `--allow-down`.
    pub const fn allow_down(&mut self, hosts: usize) -> &mut Self {
        self.settings.turns.allowed_down = hosts;
        self
    }

    /// Leaves the failed turns and the rejected files of the next run as they are, like `--keep-failed`.
    pub const fn keep_failed(&mut self) -> &mut Self {
        self.settings.turns.keeps_failed = true;
        self.options.keeps_failed = true;
        self
    }

    /// Changes all hosts at once in the next run, like `--no-rolling`.
    pub const fn no_rolling(&mut self) -> &mut Self {
        self.settings.turns.is_disabled = true;
        self
    }

    /// Pauses the rolling updates of the next run after this many batches, like `--pause-after`.
    ///
    /// # Panics
    /// Panics if `batches` is 0.
    #[track_caller]
    pub const fn pause_after(&mut self, batches: usize) -> &mut Self {
        assert!(batches > 0, "invalid number of batches 0: expected 1 or more");
        self.settings.turns.pause_after = Some(batches);
        self
    }

    /// Stops all hosts once the next run has emitted this many events. This simulates a controller that crashes or
    /// disconnects.
    pub const fn interrupt_after(&mut self, events: usize) -> &mut Self {
        self.interruption = Some(events);
        self
    }

    /// Plans the changes without making them.
    #[must_use]
    pub fn plan(&mut self) -> FakeRun {
        self.run(Mode::Plan)
    }

    /// Applies the definition.
    pub fn apply(&mut self) -> FakeRun {
        self.run(Mode::Apply)
    }

    /// Returns a simulated host, which gives access to its system and to its events from the last run.
    ///
    /// # Panics
    /// Panics if the cluster has no host with this name.
    #[must_use]
    #[track_caller]
    pub fn host(&self, name: &str) -> &FakeHost {
        let host = self.hosts.iter().find(|(host, _)| host.as_str() == name);
        let Some((_, host)) = host else {
            self.panic_on_unknown_host(name)
        };
        host
    }

    #[track_caller]
    fn find_matching_hosts(&self, text: &str) -> BTreeSet<HostName> {
        let selected = HostSelection::parse(text)
            .ok()
            .and_then(|selection| match selection.uses_only_names() {
                // Hosts that `redefine` has removed still exist.
                true => {
                    let names = self.hosts.keys().collect::<Vec<_>>();
                    let selected = selection.select_names(&names).ok()?;
                    Some(selected.into_iter().map(|index| names[index].clone()).collect_tree())
                }
                false => {
                    let selected = selection.select(&self.cluster).ok()?;
                    Some(
                        selected
                            .into_iter()
                            .map(|index| self.cluster.hosts()[index].name().clone())
                            .collect_tree(),
                    )
                }
            });
        let Some(names) = selected else {
            self.panic_on_unknown_host(text)
        };
        names
    }

    #[track_caller]
    #[expect(clippy::panic, reason = "a misspelled host must fail the test")]
    fn panic_on_unknown_host(&self, text: &str) -> ! {
        panic!(
            "`{text}` matches no host: choose from {}",
            fold_names(self.hosts.keys())
        )
    }

    fn run(&mut self, mode: Mode) -> FakeRun {
        if self.has_fake_leader {
            self.replace_leader_checks();
        }
        let (limit, unreachable) = (self.limit.take(), std::mem::take(&mut self.unreachable));
        let is_selected = |host: &&CompiledHost| limit.as_ref().is_none_or(|names| names.contains(host.name()));
        let mut selected: Vec<&CompiledHost> = self.compiled.hosts.iter().filter(is_selected).collect();
        let only = std::mem::take(&mut self.only);
        self.settings.only = resolve_only_option(&self.compiled, &selected, &only);
        selected.retain(|host| only.is_empty() || self.settings.only.contains_key(host.name()));
        let mut stages = Stages::new(&self.cluster, &selected, mode, std::mem::take(&mut self.settings));
        self.hosts.values_mut().for_each(|host| host.events.clear());
        let reachable = self.hosts.iter_mut().filter(|(name, _)| !unreachable.contains(*name));
        let reachable: BTreeMap<_, _> = reachable.map(|(name, host)| (name, Mutex::new(host))).collect_tree();
        let (interruption, events) = (self.interruption.take(), AtomicUsize::new(1));
        let options = std::mem::take(&mut self.options);
        let run_host = |control: &Control, host: &HostContext<'_>, emit: &mut dyn FnMut(Event)| {
            let emit = &mut |event| {
                if interruption.is_some_and(|limit| events.fetch_add(1, Ordering::Relaxed) >= limit) {
                    control.stop();
                }
                emit(event);
            };
            let fake = reachable
                .get(host.participant.name())
                .ok_or(FakeHostError::Unreachable)?;
            run_on_fake_host(
                &mut fake.lock().unwrap_or_else(PoisonError::into_inner),
                host,
                mode,
                &options,
                emit,
            )
        };
        let mut run = FakeRun::default();
        while let Some(stage) = stages.take_next() {
            run.errors.extend(stage.blocked.iter().map(|(host, obstacle)| {
                let (environment, earlier) = (&obstacle.environment, &obstacle.host);
                format!("{host}: not started: environment {environment} goes first, and is incomplete on {earlier}")
            }));

            // The end of a stage stops its control.
            let control = Control::new();
            let is_selected = |name: &HostName| stage.hosts.iter().any(|host| host.name() == name);
            run_in_process(
                &Roster::new(&self.compiled, &stage.hosts, mode, &stage.settings),
                self.parallel.get(),
                || control.clone(),
                |host, emit| run_host(&control, host, emit),
                |host, progress| match progress {
                    Progress::Event(event) => {
                        stages.record_event(host, &event);
                        run.events.push((host.clone(), event));
                    }
                    Progress::Finished(Err(error)) => {
                        if is_selected(host) {
                            stages.record_failure(host);
                        }
                        run.errors.push(format!("{host}: {error}"));
                    }
                    Progress::Started | Progress::Finished(Ok(())) => {}
                },
            );
        }
        run
    }
}

/// Creates a simulated host with a placeholder value for each of its secrets. [`FakeHost::new`] covers the secrets in
/// the catalog, and this function adds those that rolling updates use.
fn create_host(compiled: &Compiled, host: &CompiledHost) -> FakeHost {
    let mut fake = FakeHost::new(host);
    let entries = compiled
        .updates
        .get(host.name())
        .into_iter()
        .flat_map(HostUpdates::auxiliary_entries);
    let secrets = entries.flat_map(|entry| entry.secrets().unwrap_or_default());
    fake.system = secrets.fold(fake.system, with_placeholder_secret);
    fake
}

#[derive(Debug, thiserror::Error)]
enum FakeHostError {
    #[error("the host is unreachable")]
    Unreachable,
    #[error(transparent)]
    Refused(Refusal),
}

impl HostFailure for FakeHostError {
    fn cause(&self) -> &'static str {
        match self {
            Self::Unreachable => "unreachable",
            Self::Refused(_) => "rejected the run",
        }
    }
}

fn run_on_fake_host(
    fake: &mut FakeHost,
    host: &HostContext<'_>,
    mode: Mode,
    options: &RunOptions,
    emit: &mut dyn FnMut(Event),
) -> Result<(), FakeHostError> {
    let context = RunContext {
        system: &fake.system,
        state: None,
        memory: Some(&mut fake.store),
        recording: None,
        machine: None,
        exchange: &host.exchange,
    };
    let emit = &mut |event: Event| {
        fake.events.push(event.clone());
        emit(event);
    };
    let catalog = &host.participant.catalog;
    execute_run(context, mode, catalog, options, host.control.clone(), emit).map_err(FakeHostError::Refused)
}

/// The results of a run on a [`FakeCluster`].
#[derive(Debug, Clone, Default)]
pub struct FakeRun {
    events: Vec<(HostName, Event)>,
    errors: Vec<String>,
}

impl FakeRun {
    /// Returns the events of all hosts in the order in which they occurred.
    #[must_use]
    pub fn events(&self) -> &[(HostName, Event)] {
        &self.events
    }

    /// Returns the changes and refreshes in the order in which they occurred, as lines such as `web1: file[/etc/motd]`
    /// and `web1: restart of service[nginx]`. For a plan, returns the expected changes and refreshes, grouped by host.
    #[must_use]
    pub fn changes(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.describe_events(describe_change).collect();
        for (host, event) in &self.events {
            let Event::Planned(plan) = event else { continue };
            let resources = plan.resources.iter();
            let changed = resources.filter(|resource| {
                resource.planned.predicted_result() == PredictedResult::Changes && !resource.id.is_observed_value()
            });
            lines.extend(changed.map(|resource| format!("{host}: {}", resource.id)));
            let refreshes = plan.refreshes.iter();
            lines.extend(refreshes.map(|refresh| format!("{host}: {} of {}", refresh.action, refresh.target)));
        }
        lines
    }

    /// Returns a line for each unreachable host, and for each resource, refresh or rolling-update turn that failed.
    #[must_use]
    pub fn failures(&self) -> Vec<String> {
        self.errors
            .iter()
            .cloned()
            .chain(self.describe_events(describe_failure))
            .collect()
    }

    /// Returns the run's summary for a host, or `None` if the run applied nothing on that host.
    #[must_use]
    pub fn summary(&self, host: &str) -> Option<Summary> {
        self.events.iter().find_map(|(name, event)| match event {
            Event::RunFinished(summary) if name.as_str() == host => Some(*summary),
            _ => None,
        })
    }

    /// Returns the plan of a host, or `None` if the run made no plan for that host.
    #[must_use]
    pub fn plan(&self, host: &str) -> Option<&Plan> {
        self.events.iter().find_map(|(name, event)| match event {
            Event::Planned(plan) if name.as_str() == host => Some(plan),
            _ => None,
        })
    }

    fn describe_events(&self, describe: fn(&Event) -> Option<String>) -> impl Iterator<Item = String> {
        self.events
            .iter()
            .filter_map(move |(host, event)| Some(format!("{host}: {}", describe(event)?)))
    }
}
