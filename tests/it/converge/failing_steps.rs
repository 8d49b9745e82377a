//! Injects a failure at each step of a run, and then repeats the run. The host must reach the same state as without the
//! failure. Every refresh that a change triggers, such as a restart, must still happen. `tests/tools/kills` checks the same
//! after killing a run.

use crate::support::short_or_long;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, RefreshOutcome, Summary, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, Machine};
use mesos_iac::{RefreshAction, Refreshed, ResourceId, Restart};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

/// Returns the number of servers that the test role declares on its host. Each server has ten resources.
fn count_servers() -> usize {
    short_or_long(2, 6)
}

/// Resource that simulates a running daemon. On each start, it copies the content of its files to `/run/NAME`, so that
/// the test can see which version of the files the daemon has read.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.daemon", key = name)]
struct Daemon {
    name: String,
    files: Vec<AbsPath>,
}

impl Daemon {
    fn loaded_config_path(&self) -> AbsPath {
        path(&format!("/run/{}", self.name))
    }

    fn start(&self, system: &dyn System) -> Result<()> {
        let mut content = Vec::new();
        for file in &self.files {
            content.extend(system.read(file)?.unwrap_or_default());
        }
        Ok(system.write_file(&self.loaded_config_path(), &FileWrite::new(&content))?)
    }
}

impl Converge for Daemon {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        diff.compare(
            "running",
            Some(system.entry(&self.loaded_config_path())?.is_some()),
            Some(true),
        );
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        self.start(system)
    }

    fn refresh(&self, system: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        self.start(system)?;
        Ok(Refreshed::Done)
    }

    fn satisfies(&self, diff: &Diff, _: RefreshAction) -> bool {
        diff.has("running")
    }
}

impl Restart for Daemon {}

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

#[derive(Role, Clone)]
#[role(name = "servers")]
struct ServersRole {
    edition: usize,
}

impl Declares for ServersRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for server in 0..count_servers() {
            let name = format!("server-{server}");
            let directory = format!("/etc/{name}");
            let installed = cx.add(package(&*name));
            let account = cx.add(user(&*name));
            cx.add(mesos_iac::prelude::directory(&*directory).after(installed));
            let files = [0, 1, 2].map(|number| {
                let edition = if number == 1 { 1 } else { self.edition };
                let text = format!("{name}, file {number}, edition {edition}\n");
                cx.add(file(format!("{directory}/{number}")).content(text))
            });
            cx.add(symlink(format!("{directory}/current"), self.edition.to_string()));
            let daemon = Daemon {
                name: name.clone(),
                files: [0, 1].map(|number| path(&format!("{directory}/{number}"))).to_vec(),
            };
            cx.add(daemon.after(account).restart_on([files[0], files[1]]));
            cx.add(service(&*name).enabled().running().restart_on(files[0]));
            cx.add(command(["index", &*name]).refresh_only().rerun_on(files[2]));
        }
        Ok(())
    }
}

fn catalog(edition: usize) -> Catalog {
    let cluster = Cluster::new("failures").hosts(host("one").role(ServersRole { edition }));
    let catalog = cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog;
    assert_eq!(catalog.entries.len(), 10 * count_servers());
    catalog
}

fn run(catalog: &Catalog, system: &FakeSystem, store: &mut Store) -> (Summary, Vec<Event>) {
    // Use a single worker, so that the steps run in the same order every time.
    let options = ConvergeOptions {
        workers: NonZeroUsize::MIN,
        ..ConvergeOptions::default()
    };
    let mut events = Vec::new();
    let summary = converge(catalog, system, store, &options, &mut |event| events.push(event));
    (summary, events)
}

/// Creates a fake host and its state store. If `start` contains a catalog, applies that catalog to the host. Injects no
/// failure.
fn prepare_host(start: Option<&Catalog>) -> (FakeSystem, Store) {
    let system = (0..count_servers()).fold(FakeSystem::new(), |system, server| {
        system.with_command(["index", &*format!("server-{server}")], 0)
    });
    let mut store = Store::in_memory();
    if let Some(start) = start {
        assert!(run(start, &system, &mut store).0.is_success());
    }
    (system, store)
}

/// Returns the state of a host for comparison with another host. Omits the history of actions and the numeric user and
/// group IDs, which may differ after a failure.
fn comparable_host_state(system: &FakeSystem) -> (Machine, Vec<String>, BTreeMap<String, Option<String>>) {
    let found = system.machine();
    let accounts = found.users.keys().chain(found.groups.keys()).cloned().collect();
    let machine = Machine {
        actions: BTreeMap::new(),
        commands: Vec::new(),
        users: BTreeMap::new(),
        groups: BTreeMap::new(),
        ..found
    };
    let files = (0..count_servers()).flat_map(|server| {
        let within = (0..3).map(move |number| format!("/etc/server-{server}/{number}"));
        within.chain([format!("/run/server-{server}")])
    });
    let files = files.map(|file| (file.clone(), system.text(&file))).collect();
    (machine, accounts, files)
}

/// Returns the resources that missed a refresh after one of their triggers changed.
fn missed_refreshes(catalog: &Catalog, events: &[Event]) -> BTreeSet<ResourceId> {
    let mut not_refreshed = BTreeSet::new();
    for event in events {
        match event {
            Event::ResourceFinished {
                id,
                outcome: Outcome::Changed(_),
                ..
            } => {
                let is_refreshed =
                    |entry: &&mesos_iac::Entry| entry.refresh_on.iter().any(|subscription| subscription.on == *id);
                not_refreshed.extend(
                    catalog
                        .entries
                        .iter()
                        .filter(is_refreshed)
                        .map(|entry| entry.id.clone()),
                );
            }
            Event::RefreshFinished {
                target,
                outcome: RefreshOutcome::Done | RefreshOutcome::Satisfied,
                ..
            } => {
                not_refreshed.remove(target);
            }
            _ => {}
        }
    }
    not_refreshed
}

/// Type of step at which a failure is injected.
#[derive(Debug, Clone, Copy)]
enum StepKind {
    Change,
    Read,
}

impl StepKind {
    fn count(self, system: &FakeSystem) -> usize {
        match self {
            Self::Change => system.changes(),
            Self::Read => system.looks(),
        }
    }

    fn inject_failure(self, system: FakeSystem, nth: usize) -> FakeSystem {
        match self {
            Self::Change => system.failing_at(nth),
            Self::Read => system.failing_to_look_at(nth),
        }
    }
}

/// Applies `wanted` once per step of the given type, and makes a different step fail each time. Returns the number of
/// steps, and the total number of refreshes that these runs left pending.
fn fail_at_each_step(step: StepKind, start: Option<&Catalog>, wanted: &Catalog) -> (usize, usize) {
    let (undisturbed, mut store) = prepare_host(start);
    let before = step.count(&undisturbed);
    assert!(run(wanted, &undisturbed, &mut store).0.is_success());
    let steps = step.count(&undisturbed) - before;
    let mut pending = 0;
    for nth in 1..=steps {
        let (system, mut store) = prepare_host(start);
        let system = step.inject_failure(system, nth);
        let (failed, mut events) = run(wanted, &system, &mut store);
        // A run may succeed despite the injected failure. For example, if installing several packages at once fails,
        // the run retries them one by one. A successful run must leave the host in the same state as a run without
        // failures.
        assert!(
            !failed.is_success() || comparable_host_state(&system) == comparable_host_state(&undisturbed),
            "{step:?} {nth} failed, but the run succeeded"
        );
        pending += store.ledger().owed.len();
        let (summary, more) = run(wanted, &system, &mut store);
        assert!(summary.is_success(), "{step:?} {nth}: {summary:?}");
        events.extend(more);
        assert_eq!(
            comparable_host_state(&system),
            comparable_host_state(&undisturbed),
            "{step:?} {nth}"
        );
        assert_eq!(missed_refreshes(wanted, &events), BTreeSet::new(), "{step:?} {nth}");
        assert!(store.ledger().owed.is_empty(), "{step:?} {nth}");
        let (summary, _) = run(wanted, &system, &mut store);
        assert!(!summary.changed_anything(), "{step:?} {nth}: {summary:?}");
    }
    (steps, pending)
}

#[test]
fn repeated_run_recovers_from_any_failed_step() {
    let (first, edited) = (catalog(1), catalog(2));
    let mut results = Vec::new();
    for (run, start, wanted) in [
        ("a first run", None, &first),
        ("a run with an edited definition", Some(&first), &edited),
    ] {
        let (changes, pending) = fail_at_each_step(StepKind::Change, start, wanted);
        let (reads, more) = fail_at_each_step(StepKind::Read, start, wanted);
        assert!(changes >= 4 * count_servers() && reads > changes && pending + more > 0);
        results.push(format!(
            "{run} failed at each of {changes} changes and {reads} reads, with {} refreshes left for the next run",
            pending + more
        ));
    }
    println!("failures: {}; all recovered", results.join("; "));
}
