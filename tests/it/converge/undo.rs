//! Tests the revert of a run that no new login confirms.

use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::plan::{lasting, lasting_text, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::{Armed, HostIdentity, StateError, Store, Takeover, UndoLog};
use mesos_iac::system::FakeSystem;
use mesos_iac::{HostName, HumanDuration, Ledger, Mode as Bits, UnitAction};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::time::Duration;

/// Role that makes every kind of revertible change, including changes that can lock out an operator.
#[derive(Role, Clone)]
#[role(name = "lockout")]
struct LockoutRole;

impl Declares for LockoutRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = cx.add(
            file("/etc/ssh/sshd_config")
                .content("Port 2222\n")
                .mode(Bits::new(0o600).unwrap()),
        );
        cx.add(service("ssh").restart_on(config));
        let rules = cx.add(file("/etc/nftables.conf").content("table inet drop\n"));
        cx.add(service("nftables").enabled().running().restart_on(rules));
        cx.add(symlink("/etc/current", "/opt/new"));
        cx.add(directory("/etc/rules.d"));
        cx.add(file("/etc/rules.d/one").content("one\n"));
        cx.add(file("/etc/old").absent());
        cx.add(package("nftables"));
        Ok(())
    }
}

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

fn host_before_run() -> FakeSystem {
    let system = FakeSystem::new().with_directories_of([&path("/etc/ssh/sshd_config")]);
    let system = system.with_file(&path("/etc/ssh/sshd_config"), "Port 22\n");
    let system = system.with_file(&path("/etc/old"), "old\n");
    system.write_symlink(&path("/etc/current"), "/opt/old").unwrap();
    for action in [UnitAction::Enable, UnitAction::Start] {
        system.control_unit("ssh.service", action).unwrap();
    }
    system
}

fn catalog() -> Catalog {
    let cluster = Cluster::new("x").hosts(host("a").role(LockoutRole)).build().unwrap();
    cluster.compile().unwrap().hosts.remove(0).catalog
}

fn open_store(state: &Path) -> Result<Store, StateError> {
    let identity = HostIdentity {
        cluster: "x".to_owned(),
        host: HostName::new("a").unwrap(),
        machine: None,
    };
    Store::open(state, &identity, &Takeover::default(), "anna@workstation")
}

/// Applies the catalog without a controller, so that the run reverts itself.
fn apply_without_confirming(state: &Path, system: &FakeSystem) -> Vec<Event> {
    apply_to_store(open_store(state).unwrap(), system, usize::MAX)
}

/// Unwinds at the event with the index `last`, as if the agent had died.
fn apply_to_store(mut store: Store, system: &FakeSystem, last: usize) -> Vec<Event> {
    let within = HumanDuration(Duration::from_secs(60));
    let options = ConvergeOptions {
        confirm: Some(Armed::new("anna@workstation".to_owned(), within, 0)),
        ..ConvergeOptions::default()
    };
    let mut events = Vec::new();
    converge(&catalog(), system, &mut store, &options, &mut |event| {
        if events.len() == last {
            resume_unwind(Box::new(()));
        }
        events.push(event);
    });
    events
}

/// Describes the parts of the host's state that a revert must restore. Omits packages, because a revert does not
/// restore them.
fn revertible_state(system: &FakeSystem) -> String {
    let paths = [
        "/etc/ssh/sshd_config",
        "/etc/nftables.conf",
        "/etc/current",
        "/etc/rules.d",
        "/etc/rules.d/one",
        "/etc/old",
    ];
    let paths = paths.map(|text| {
        format!(
            "{text}: {:?} {:?}",
            system.entry(&path(text)).unwrap(),
            system.text(text)
        )
    });
    let units = ["ssh.service", "nftables.service"].map(|name| format!("{name}: {:?}", system.unit(name).unwrap()));
    paths.into_iter().chain(units).collect::<Vec<_>>().join("\n")
}

#[test]
fn irreversible_changes_are_listed_in_the_plan() {
    #[derive(Role, Clone)]
    #[role(name = "lasting")]
    struct IrreversibleChanges;
    impl Declares for IrreversibleChanges {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.add(user("mesos"));
            let conf = cx.add(file("/etc/conf").content("x\n"));
            cx.add(command(["build"]).name("build").creates("/srv/built"));
            cx.add(command(["again"]).name("again").refresh_only().rerun_on(conf));
            cx.add(package("there"));
            cx.add(
                download("/etc/big")
                    .url("https://example.com/big")
                    .sha256(&"0".repeat(64)),
            );
            Ok(())
        }
    }
    let cluster = Cluster::new("x")
        .hosts(host("a").role(LockoutRole).role(IrreversibleChanges))
        .build();
    let catalog = cluster.unwrap().compile().unwrap().hosts.remove(0).catalog;
    let system = host_before_run().with_package("there", "1");
    let plan = plan(&catalog, &system, &Ledger::default());
    let mut irreversible: Vec<String> = lasting(&catalog, &plan).iter().map(ToString::to_string).collect();
    irreversible.sort();
    assert_eq!(
        irreversible,
        [
            "command[again]",
            "command[build]",
            "download[/etc/big]",
            "package[nftables]",
            "user[mesos]"
        ]
    );
    let text = lasting_text(&catalog, &plan).unwrap();
    assert!(text.starts_with("a revert would keep these changes: "), "{text}");
}

/// Returns the actions of the run's revert, which must be complete.
#[track_caller]
fn actions_of_revert(events: &[Event]) -> String {
    let actions = events.iter().find_map(|event| match event {
        Event::RunReverted {
            actions,
            is_whole: true,
            ..
        } => Some(actions.join("\n")),
        _ => None,
    });
    actions.unwrap_or_else(|| panic!("{events:#?}"))
}

#[test]
fn revert_restores_everything_except_packages() {
    let (directory, system) = (tempfile::tempdir().unwrap(), host_before_run());
    let before = revertible_state(&system);
    let actions = actions_of_revert(&apply_without_confirming(directory.path(), &system));
    assert_eq!(revertible_state(&system), before, "{actions}");
    assert!(actions.ends_with("these changes stay: package[nftables]"), "{actions}");
    assert_eq!(
        system.machine().actions["restart ssh.service"],
        2,
        "sshd reads its old file again"
    );
    assert_eq!(UndoLog::of(directory.path()).armed().unwrap(), None);
}

#[test]
fn run_is_reverted_whichever_change_fails() {
    let (directory, system) = (tempfile::tempdir().unwrap(), host_before_run());
    let (first, before) = (system.changes(), revertible_state(&system));
    let options = ConvergeOptions::default();
    converge(
        &catalog(),
        &system,
        &mut open_store(directory.path()).unwrap(),
        &options,
        &mut drop,
    );
    for nth in 1..=system.changes() - first {
        let (directory, system) = (tempfile::tempdir().unwrap(), host_before_run().failing_at(nth));
        let events = apply_without_confirming(directory.path(), &system);
        assert_eq!(revertible_state(&system), before, "{nth}: {events:#?}");
    }
}

#[test]
fn next_run_reverts_a_run_that_has_died() {
    let events = apply_without_confirming(tempfile::tempdir().unwrap().path(), &host_before_run());
    let position = |matches: fn(&Event) -> bool| events.iter().position(matches).unwrap();
    let armed = position(|event| matches!(event, Event::Armed(_)));
    for last in armed..position(|event| matches!(event, Event::RunReverted { .. })) {
        let (directory, system) = (tempfile::tempdir().unwrap(), host_before_run());
        let (state, before) = (directory.path(), revertible_state(&system));
        catch_unwind(AssertUnwindSafe(|| {
            apply_to_store(open_store(state).unwrap(), &system, last)
        }))
        .unwrap_err();
        let guard = UndoLog::of(state).wait_for_confirmation().unwrap();
        assert_eq!(
            open_store(state).unwrap_err(),
            StateError::Unconfirmed("anna@workstation".to_owned())
        );
        drop(guard);

        let (mut store, mut notes) = (open_store(state).unwrap(), Vec::new());
        let empty = Catalog {
            entries: Vec::new(),
            ..catalog()
        };
        converge(&empty, &system, &mut store, &ConvergeOptions::default(), &mut |event| {
            notes.push(event);
        });
        assert_eq!(revertible_state(&system), before, "{last}: {notes:#?}");
        assert!(format!("{notes:?}").contains("was not confirmed over a new connection, so it was reverted"));
        let managed = store.ledger().owned.keys().map(ToString::to_string).collect::<Vec<_>>();
        assert!(managed.iter().all(|id| !id.contains("/etc/")), "{last}: {managed:?}");
    }
}

/// A crash could still lose the restored content.
#[test]
fn undo_log_is_kept_if_the_disk_is_not_flushed() {
    let (directory, system) = (tempfile::tempdir().unwrap(), host_before_run().failing_to_sync());
    let before = revertible_state(&system);
    let actions = actions_of_revert(&apply_without_confirming(directory.path(), &system));
    assert_eq!(revertible_state(&system), before);
    let kept = directory.path().join("undo/not-undone");
    assert!(
        actions.contains("may be lost in a power failure") && actions.ends_with(kept.to_str().unwrap()),
        "{actions}"
    );
    assert!(std::fs::read_to_string(kept).unwrap().contains("/etc/ssh/sshd_config"));
}

#[test]
fn run_without_undo_log_leaves_sshd_alone() {
    let directory = tempfile::tempdir().unwrap();
    let system = host_before_run();
    let store = open_store(directory.path()).unwrap();
    // Block the path of the `undo` directory with a file, so that the run cannot write its undo log.
    std::fs::write(directory.path().join("undo"), "").unwrap();
    let events = apply_to_store(store, &system, usize::MAX);
    let failed = |event: &Event| {
        matches!(
            event,
            Event::ResourceFinished {
                outcome: Outcome::Failed(_),
                ..
            }
        )
    };
    assert!(events.iter().any(failed), "{events:?}");
    let is_risky = |event: &Event| matches!(event, Event::ResourceFinished { id, outcome: Outcome::Changed(_), .. } if id.key.contains("ssh") || id.key == "/etc/nftables.conf");
    assert!(!events.iter().any(is_risky), "{events:?}");
    assert!(!system.machine().actions.contains_key("restart ssh.service"));
}
