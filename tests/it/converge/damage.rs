//! Tests a run on a host whose state files are damaged. The run must back up the damaged files and report all affected
//! resources.

use crate::compile::catalogs::compile;
use mesos_iac::HostName;
use mesos_iac::converge::{ConvergeOptions, Event, OrphanOutcome, RefreshOutcome, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::{HostIdentity, Store, Takeover};
use mesos_iac::system::FakeSystem;
use std::path::Path;
use tempfile::TempDir;

fn declare_services(cx: &mut Cx<'_>) {
    let conf = cx.add(file("/etc/zoo.cfg").content("new\n"));
    cx.add(service("zookeeper").running().restart_on(conf));
    cx.add(service("mesos-slave").running().reload_on(conf));
    cx.add(command(["rebuild"]).name("rebuild").refresh_only().rerun_on(conf));
    cx.add(service("cron").running());
}

/// Declares the resources of [`declare_services`] and one more file. A later run with only [`declare_services`] makes
/// that file an orphan.
fn declare_services_and_orphan(cx: &mut Cx<'_>) {
    declare_services(cx);
    cx.add(file("/etc/orphan").content("orphan\n"));
}

struct Host {
    system: FakeSystem,
    state: TempDir,
}

impl Host {
    /// Creates a host and applies the resources of [`declare_services_and_orphan`] to it.
    fn new() -> Self {
        let system = FakeSystem::new()
            .with_directories_of([&path("/etc/zoo.cfg")])
            .with_command(["rebuild"], 0);
        let host = Self {
            system,
            state: tempfile::tempdir().unwrap(),
        };
        host.run(declare_services_and_orphan, false);
        host
    }

    fn ledger_path(&self) -> std::path::PathBuf {
        self.state.path().join("ledger.json")
    }

    fn run(&self, declare: fn(&mut Cx<'_>), prune: bool) -> Vec<Event> {
        let catalog = compile(declare).hosts.remove(0).catalog;
        let mut store = open_store(self.state.path());
        let options = ConvergeOptions {
            prune,
            ..ConvergeOptions::default()
        };
        let mut events = Vec::new();
        converge(&catalog, &self.system, &mut store, &options, &mut |event| {
            events.push(event);
        });
        events
    }
}

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

fn open_store(state: &Path) -> Store {
    let identity = HostIdentity {
        cluster: "test".to_owned(),
        host: HostName::new("a").unwrap(),
        machine: None,
    };
    Store::open(state, &identity, &Takeover::default(), "anna@here").unwrap()
}

/// Describes each refresh in `events` with its outcome, such as `restart service[zookeeper]: done`.
fn refreshes(events: &[Event]) -> Vec<String> {
    let reported = events.iter().filter_map(|event| match event {
        Event::RefreshFinished {
            target,
            action,
            is_recovered,
            outcome,
            ..
        } => {
            let outcome = match outcome {
                RefreshOutcome::Unknown(_) => "unknown",
                RefreshOutcome::Done => "done",
                other => panic!("{target}: {other:?}"),
            };
            assert!(is_recovered, "{target}");
            Some(format!("{action} {target}: {outcome}"))
        }
        _ => None,
    });
    reported.collect()
}

fn damage_message(events: &[Event]) -> Option<&str> {
    events.iter().find_map(|event| match event {
        Event::Damaged(message) => Some(&**message),
        _ => None,
    })
}

fn is_success(events: &[Event]) -> bool {
    let Some(Event::RunFinished(summary)) = events.last() else {
        panic!("the run did not finish")
    };
    summary.is_success()
}

#[test]
fn refreshes_run_even_if_their_record_is_damaged() {
    let host = Host::new();
    let text = std::fs::read_to_string(host.ledger_path()).unwrap();
    let pending = r#""owed":[[{"kind":"core.service","key":"zookeeper"},{"action":"Bananas"}],[{"kind":"core.command","key":"rebuild"},7]]"#;
    let damaged = text.replace(r#""owed":[]"#, pending);
    assert_ne!(damaged, text);
    std::fs::write(host.ledger_path(), &damaged).unwrap();
    let events = host.run(declare_services, true);
    assert_eq!(
        refreshes(&events),
        ["restart service[zookeeper]: done", "rerun command[rebuild]: done"]
    );
    let message = damage_message(&events).unwrap();
    assert!(
        message.starts_with("ledger.json: invalid pending restart or reload of service[zookeeper]: "),
        "{message}"
    );
    assert!(
        message
            .contains("a restart, reload or rerun is assumed to be pending for command[rebuild], service[zookeeper];"),
        "{message}"
    );
    assert!(!is_success(&events));
    // If the stored state is damaged, the run must not remove orphans.
    let is_kept = |event: &Event| matches!(event, Event::OrphanFinished { outcome: OrphanOutcome::Kept(reason), .. } if reason.contains("state is damaged"));
    assert!(events.iter().any(is_kept));
    assert_eq!(
        std::fs::read_to_string(host.state.path().join("ledger.json.damaged")).unwrap(),
        damaged
    );
    // The previous run repaired the state, so this one reports no damage.
    let events = host.run(declare_services, true);
    assert_eq!(
        (damage_message(&events), refreshes(&events).len(), is_success(&events)),
        (None, 0, true)
    );
    let is_removed = |event: &Event| {
        matches!(
            event,
            Event::OrphanFinished {
                outcome: OrphanOutcome::Removed(_),
                ..
            }
        )
    };
    assert!(events.iter().any(is_removed));
}

#[test]
fn truncated_ledger_causes_no_restart() {
    let host = Host::new();
    let text = std::fs::read_to_string(host.ledger_path()).unwrap();
    std::fs::write(host.ledger_path(), &text[..40]).unwrap();
    let events = host.run(declare_services, true);
    assert_eq!(
        refreshes(&events),
        [
            "restart service[zookeeper]: unknown",
            "reload service[mesos-slave]: unknown",
            "rerun command[rebuild]: unknown",
        ]
    );
    let message = damage_message(&events).unwrap();
    assert!(message.starts_with("ledger.json: unreadable: EOF"), "{message}");
    assert!(
        message.contains("if in doubt, restart service[zookeeper], service[mesos-slave], command[rebuild];"),
        "{message}"
    );
    assert!(!is_success(&events));
    let events = host.run(declare_services, true);
    assert_eq!((damage_message(&events), is_success(&events)), (None, true));
    assert!(
        host.system.entry(&path("/etc/orphan")).unwrap().is_some(),
        "a file without a record was removed"
    );
}
