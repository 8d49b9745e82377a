//! Tests how a run behaves: when it restarts or reloads services, which cause it reports for a change, and which work
//! it does in parallel.

use mesos_iac::converge::{ConvergeOptions, Event, RefreshOutcome, converge};
use mesos_iac::plan::{Plan, Planned, beyond, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;
use mesos_iac::{ChangeCause, RefreshAction, UnitAction, Work};
use serde::{Deserialize, Serialize};
use std::num::NonZeroUsize;
use std::sync::{Condvar, Mutex};
use std::time::Duration;

/// Role with a service and three files. Changing the first file restarts the service, and changing the second reloads
/// it. The third file depends on the service.
#[derive(Role, Clone, PartialEq)]
#[role(name = "engine")]
struct ServerRole {
    is_immediate: bool,
    /// Content of the file that triggers a restart when it changes.
    restarts: &'static str,
    /// Content of the file that triggers a reload when it changes.
    reloads: &'static str,
    /// True if the file that triggers the reload is written after the file that triggers the restart.
    is_reload_last: bool,
}

const OLD_SERVER: ServerRole = ServerRole {
    is_immediate: false,
    restarts: "old",
    reloads: "old",
    is_reload_last: false,
};

impl Declares for ServerRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let restarts = file("/etc/restarts").content(self.restarts);
        let reloads = file("/etc/reloads").content(self.reloads);
        let (restarts, reloads) = if self.is_reload_last {
            let restarts = cx.add(restarts);
            (restarts, cx.add(reloads.after(restarts)))
        } else {
            let reloads = cx.add(reloads);
            (cx.add(restarts.after(reloads)), reloads)
        };
        let server = service("server").restart_on(restarts).reload_on(reloads);
        let server = cx.add(if self.is_immediate {
            server.immediately()
        } else {
            server
        });
        cx.add(file("/etc/needs-the-server").content("there").after(server));
        Ok(())
    }
}

fn catalog<R: Role>(role: R) -> Catalog {
    let cluster = Cluster::new("engine").hosts(host("one").role(role));
    cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog
}

fn run(catalog: &Catalog, system: &FakeSystem, store: &mut Store) -> Vec<Event> {
    let mut events = Vec::new();
    let summary = converge(catalog, system, store, &ConvergeOptions::default(), &mut |event| {
        events.push(event);
    });
    assert!(summary.is_success(), "{events:#?}");
    events
}

/// Returns a host to which `OLD_SERVER` has been applied. The service is running.
fn converged_host() -> (FakeSystem, Store) {
    let (system, mut store) = (FakeSystem::new(), Store::in_memory());
    system.control_unit("server.service", UnitAction::Start).unwrap();
    run(&catalog(OLD_SERVER), &system, &mut store);
    (system, store)
}

/// Returns the action of each successful refresh, together with the index of its event in `events`.
fn successful_refreshes(events: &[Event]) -> Vec<(usize, RefreshAction)> {
    let done = |(at, event): (usize, &Event)| match event {
        Event::RefreshFinished {
            action,
            outcome: RefreshOutcome::Done,
            ..
        } => Some((at, *action)),
        _ => None,
    };
    events.iter().enumerate().filter_map(done).collect()
}

/// Returns the position of the event that reports a resource as finished.
fn finish_event_position(events: &[Event], wanted: &str) -> usize {
    let is_wanted = |event: &Event| matches!(event, Event::ResourceFinished { id, .. } if id.to_string() == wanted);
    events.iter().position(is_wanted).unwrap()
}

#[test]
fn immediate_refresh_precedes_dependents() {
    for is_immediate in [true, false] {
        let (system, mut store) = converged_host();
        system
            .write_file(
                &AbsPath::new("/etc/needs-the-server").unwrap(),
                &FileWrite::new(b"edited"),
            )
            .unwrap();
        let edited = ServerRole {
            is_immediate,
            restarts: "new",
            ..OLD_SERVER
        };
        let events = run(&catalog(edited), &system, &mut store);
        let [(at, RefreshAction::Restart)] = successful_refreshes(&events)[..] else {
            panic!("{events:#?}");
        };
        assert!(finish_event_position(&events, "service[server]") < at);
        assert_eq!(
            at < finish_event_position(&events, "file[/etc/needs-the-server]"),
            is_immediate
        );
    }
}

#[test]
fn restart_supersedes_reload_in_either_order() {
    for (is_immediate, is_reload_last) in [(false, false), (false, true), (true, false), (true, true)] {
        let actions = |restarts, reloads| {
            let (system, mut store) = converged_host();
            let before = system.machine().actions;
            let edited = ServerRole {
                is_immediate,
                restarts,
                reloads,
                is_reload_last,
            };
            let reported = successful_refreshes(&run(&catalog(edited), &system, &mut store));
            let done = ["restart", "reload"].map(|verb| {
                let count = |actions: &std::collections::BTreeMap<String, u32>| {
                    actions
                        .get(&format!("{verb} server.service"))
                        .copied()
                        .unwrap_or_default()
                };
                count(&system.machine().actions) - count(&before)
            });
            (reported.into_iter().map(|(_, action)| action).collect::<Vec<_>>(), done)
        };
        assert_eq!(actions("new", "new"), (vec![RefreshAction::Restart], [1, 0]));
        assert_eq!(actions("new", "old"), (vec![RefreshAction::Restart], [1, 0]));
        assert_eq!(actions("old", "new"), (vec![RefreshAction::Reload], [0, 1]));
        assert_eq!(actions("old", "old"), (vec![], [0, 0]));
    }
}

/// Applies the catalog, but allows only the changes in the given saved plan. Returns the outcomes of the refreshes, and
/// the number of refreshes that remain pending.
fn run_within_plan(
    bounds: &Plan,
    catalog: &Catalog,
    system: &FakeSystem,
    store: &mut Store,
) -> (Vec<RefreshOutcome>, usize) {
    let options = ConvergeOptions {
        bounds: Some(bounds.bounds(catalog)),
        ..ConvergeOptions::default()
    };
    let mut refreshes = Vec::new();
    let summary = converge(catalog, system, store, &options, &mut |event| {
        if let Event::RefreshFinished { outcome, .. } = event {
            refreshes.push(outcome);
        }
    });
    assert!(summary.is_success(), "{summary:?}");
    (refreshes, store.ledger().owed.len())
}

#[test]
fn planned_reload_does_not_allow_restart() {
    let (system, mut store) = converged_host();
    let edited = catalog(ServerRole {
        reloads: "new",
        ..OLD_SERVER
    });
    let planned = plan(&edited, &system, store.ledger());
    // The plan above contains only a reload. Now make a restart pending as well: apply another definition that changes
    // `/etc/restarts`, and let the resulting restart fail. Then restore the file, so that the pending restart is the
    // only difference from the plan.
    let other = catalog(ServerRole {
        restarts: "new",
        ..OLD_SERVER
    });
    let system = system.failing_at(2);
    let options = ConvergeOptions {
        keeps_failed: true,
        ..ConvergeOptions::default()
    };
    assert_eq!(
        converge(&other, &system, &mut store, &options, &mut |_| {}).refreshes_failed,
        1
    );
    let restarts = AbsPath::new("/etc/restarts").unwrap();
    system.write_file(&restarts, &FileWrite::new(b"old")).unwrap();

    let now = plan(&edited, &system, store.ledger());
    let differences = beyond(&planned, &now, &edited);
    let [difference] = &differences[..] else {
        panic!("{differences:?}");
    };
    assert_eq!(
        difference.lines().join("\n"),
        "service[server]\nplanned:\n  reload\nnow:\n  restart"
    );
    // The comparison above finds the unplanned restart before the run starts. But a restart could become pending
    // between that comparison and the run, so the run itself must refuse the restart too.
    let before = system.machine().actions;
    let outcome = run_within_plan(&planned, &edited, &system, &mut store);
    assert_eq!(outcome, (vec![RefreshOutcome::OutOfBounds], 1));
    assert_eq!(system.machine().actions, before);
}

#[test]
fn unneeded_restart_does_not_violate_saved_plan() {
    let (system, mut store) = converged_host();
    system.control_unit("server.service", UnitAction::Stop).unwrap();
    let edited = catalog(ServerRole {
        restarts: "new",
        ..OLD_SERVER
    });
    let planned = plan(&edited, &system, store.ledger());
    assert_eq!(planned.refreshes, []);
    let outcome = run_within_plan(&planned, &edited, &system, &mut store);
    assert_eq!(outcome, (vec![RefreshOutcome::Satisfied], 0));
}

/// Role that declares the file `/etc/a` with the given content.
#[derive(Role, Clone, PartialEq)]
#[role(name = "engine-one-file")]
struct OneFile(&'static str);

impl Declares for OneFile {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/a").content(self.0));
        Ok(())
    }
}

#[test]
fn drift_and_changed_definition_are_distinct() {
    let (system, mut store) = (FakeSystem::new(), Store::in_memory());
    let edit_by_hand = |text: &str| {
        let path = AbsPath::new("/etc/a").unwrap();
        system.write_file(&path, &FileWrite::new(text.as_bytes())).unwrap();
    };
    // The closure `cause` plans and applies a definition in which `/etc/a` contains `text`. It returns the reason why
    // the file changed, and asserts that the plan and the run report the same reason.
    let mut cause = |text: &'static str| {
        let catalog = catalog(OneFile(text));
        let planned = plan(&catalog, &system, store.ledger()).resources.remove(0);
        let reported = run(&catalog, &system, &mut store)
            .into_iter()
            .find_map(|event| match event {
                Event::ResourceFinished { cause, .. } => Some(cause),
                _ => None,
            });
        assert_eq!(reported, Some(planned.cause));
        assert_eq!(planned.cause.is_none(), planned.planned == Planned::NoChange);
        planned.cause
    };
    assert_eq!(cause("one"), Some(ChangeCause::New));
    assert_eq!(cause("one"), None);
    edit_by_hand("edited");
    assert_eq!(cause("one"), Some(ChangeCause::Drift));
    assert_eq!(cause("two"), Some(ChangeCause::Definition));
    // If both the file and the definition were edited, the reported cause is the changed definition.
    edit_by_hand("edited");
    assert_eq!(cause("three"), Some(ChangeCause::Definition));
    // Edit the file by hand to "four", then apply a definition with the same content. The run changes nothing, but must
    // still record the new definition. Otherwise, the next manual edit would be reported as a changed definition
    // instead of drift.
    edit_by_hand("four");
    assert_eq!(cause("four"), None);
    edit_by_hand("three");
    assert_eq!(cause("four"), Some(ChangeCause::Drift));
}

/// Barrier that blocks a thread until a second thread arrives.
struct TwoThreadBarrier {
    arrived: Mutex<usize>,
    arrival: Condvar,
}

impl TwoThreadBarrier {
    const fn new() -> Self {
        Self {
            arrived: Mutex::new(0),
            arrival: Condvar::new(),
        }
    }

    /// Blocks until a second thread calls this method. The timeout keeps a failing test from hanging.
    fn wait_for_other_thread(&self, label: &str) -> Result<()> {
        let mut arrived = self.arrived.lock().unwrap();
        *arrived += 1;
        self.arrival.notify_all();
        let wait_result = self
            .arrival
            .wait_timeout_while(arrived, Duration::from_secs(60), |arrived| *arrived < 2);
        if wait_result.unwrap().1.timed_out() {
            return Err(Error::message(format!("{label}: no other thread arrived")));
        }
        Ok(())
    }
}

static CHECK_BARRIER: TwoThreadBarrier = TwoThreadBarrier::new();
static DRAFT_BARRIER: TwoThreadBarrier = TwoThreadBarrier::new();
static APPLY_BARRIER: TwoThreadBarrier = TwoThreadBarrier::new();

/// Resource that creates a file. Each of its methods `check`, `draft` and `apply` blocks until the same method is
/// called on another resource. The methods therefore succeed only if resources are processed in parallel.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.parallel", key = name)]
struct ParallelFile {
    name: String,
}

impl ParallelFile {
    fn path(&self) -> AbsPath {
        AbsPath::new(format!("/srv/{}", self.name)).unwrap()
    }
}

impl Converge for ParallelFile {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        CHECK_BARRIER.wait_for_other_thread("check")?;
        let mut diff = Diff::new();
        diff.compare("exists", Some(system.entry(&self.path())?.is_some()), Some(true));
        Ok(diff.into())
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn draft<'s>(&self, _: &'s dyn System, _: &Diff) -> Result<Option<Box<dyn mesos_iac::FileDraft + 's>>> {
        DRAFT_BARRIER.wait_for_other_thread("draft")?;
        Ok(None)
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        APPLY_BARRIER.wait_for_other_thread("change")?;
        Ok(system.write_file(&self.path(), &FileWrite::new(b""))?)
    }
}

#[derive(Role, Clone)]
#[role(name = "engine-parallel-files")]
struct ParallelFilesRole;

impl Declares for ParallelFilesRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for number in 0..16 {
            cx.add(ParallelFile {
                name: number.to_string(),
            });
        }
        Ok(())
    }
}

#[test]
fn files_are_checked_and_changed_in_parallel() {
    let options = ConvergeOptions {
        workers: NonZeroUsize::new(2).unwrap(),
        ..ConvergeOptions::default()
    };
    let mut events = Vec::new();
    let catalog = catalog(ParallelFilesRole);
    let system = FakeSystem::new();
    let summary = converge(&catalog, &system, &mut Store::in_memory(), &options, &mut |event| {
        events.push(event);
    });
    assert!(summary.is_success() && summary.changed == 16, "{events:#?}");
}

/// Role with a file, a directory and a link. These are the resource kinds that a run can change in parallel.
#[derive(Role, Clone)]
#[role(name = "engine-parallel-kinds")]
struct ParallelKindsRole;

impl Declares for ParallelKindsRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/srv/file").content(""));
        cx.add(directory("/srv/directory"));
        cx.add(symlink("/srv/link", "file"));
        Ok(())
    }
}

#[test]
fn files_and_links_are_changed_in_parallel() {
    let system = FakeSystem::new();
    let catalog = catalog(ParallelKindsRole);
    assert_eq!(catalog.resources().count(), 3);
    for entry in catalog.resources() {
        let behavior = entry.resource.behavior();
        let Check::Change(diff) = behavior.check(&system).unwrap() else {
            panic!("{} already exists", entry.id);
        };
        assert_eq!(behavior.work(&diff), Work::Beside, "{}", entry.id);
    }
}
