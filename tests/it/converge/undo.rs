//! Tests that `apply --confirm` reverts the changes of a run that is not confirmed.

use mesos_iac::converge::{ConvergeOptions, Event, Outcome, UndoOptions, converge, undo, undo_log};
use mesos_iac::fleet::FleetEvent;
use mesos_iac::plan::{lasting, lasting_text, plan};
use mesos_iac::prelude::*;
use mesos_iac::report::{Paint, Reporter as _, RunReporter};
use mesos_iac::state::{Armed, HostIdentity, StateError, Store, Takeover, UndoLog};
use mesos_iac::system::FakeSystem;
use mesos_iac::{HostName, HumanDuration, Ledger, Mode as Bits, UnitAction};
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

fn apply_without_confirming(state: &Path, system: &FakeSystem) -> Vec<Event> {
    apply_to_store(open_store(state).unwrap(), system)
}

fn apply_to_store(mut store: Store, system: &FakeSystem) -> Vec<Event> {
    let within = HumanDuration(Duration::from_secs(60));
    let options = ConvergeOptions {
        confirm: Some(Armed::new("anna@workstation".to_owned(), "token".to_owned(), within, 0)),
        ..ConvergeOptions::default()
    };
    let mut events = Vec::new();
    converge(&catalog(), system, &mut store, &options, &mut |event| {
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
    assert!(text.starts_with("`--confirm` cannot revert these changes: "), "{text}");
    for (command, is_verbose, expected) in [
        ("apply", false, ": 5 resources; `-v` lists them"),
        ("apply", true, &text),
        ("plan", false, &text),
    ] {
        let (mut out, host) = (Vec::new(), HostName::new("a").unwrap());
        let event = Event::Noted(text.clone());
        RunReporter::new(&mut out, Paint::plain(), &[], is_verbose, command, false)
            .take(&FleetEvent::Host { host, event })
            .unwrap();
        assert!(String::from_utf8(out).unwrap().contains(expected), "{command}");
    }
}

#[test]
fn failed_change_is_not_listed_as_staying() {
    let mut failures = 0;
    for nth in 1..20 {
        let directory = tempfile::tempdir().unwrap();
        let events = apply_without_confirming(directory.path(), &host_before_run().failing_at(nth));
        let is_failed_package = |event: &Event| matches!(event, Event::ResourceFinished { id, outcome: Outcome::Failed(_), .. } if id.key == "nftables" && id.kind.as_str() == "core.package");
        if events.iter().any(is_failed_package) {
            failures += 1;
            assert!(!format!("{events:?}").contains("these changes stay"), "{events:?}");
        }
    }
    assert!(failures > 0);
}

#[test]
fn revert_restores_everything_except_packages() {
    let directory = tempfile::tempdir().unwrap();
    let system = host_before_run();
    let before = revertible_state(&system);
    let events = apply_without_confirming(directory.path(), &system);
    assert_ne!(revertible_state(&system), before);
    assert!(
        events.iter().any(|event| matches!(event, Event::Armed(_))),
        "{events:?}"
    );
    let note = "these changes stay even if the host reverts the run: package[nftables]";
    assert!(events.contains(&Event::Noted(note.to_owned())), "{events:?}");

    let (steps, _) = UndoLog::of(directory.path()).steps().unwrap();
    let restarts = |system: &FakeSystem| system.machine().actions.get("restart ssh.service").copied();
    let restarted = restarts(&system);
    let undone = undo(&steps, &system, UndoOptions::default());
    assert_eq!(revertible_state(&system), before, "{undone:#?}");
    assert!(undone.is_whole, "{undone:#?}");
    assert_eq!(
        restarts(&system),
        restarted.map(|times| times + 1),
        "sshd reads its old file again"
    );
    // If a revert is interrupted, it is later repeated from the start. Reverting twice must therefore give the same
    // state as reverting once.
    undo(&steps, &system, UndoOptions::default());
    assert_eq!(revertible_state(&system), before);
}

#[test]
fn run_can_be_reverted_after_each_of_its_changes() {
    let change_count = {
        let directory = tempfile::tempdir().unwrap();
        let system = host_before_run();
        let changes_before = system.changes();
        apply_without_confirming(directory.path(), &system);
        system.changes() - changes_before
    };
    for nth in 1..=2 * change_count {
        let directory = tempfile::tempdir().unwrap();
        let system = host_before_run();
        let before = revertible_state(&system);
        let changes_before = system.changes();
        let system = system.failing_at(changes_before + nth);
        let events = apply_without_confirming(directory.path(), &system);
        let (steps, _) = UndoLog::of(directory.path()).steps().unwrap();
        let mut undone = undo(&steps, &system, UndoOptions::default());
        if !undone.is_whole {
            // If `nth` is beyond the run's last change, the simulated failure hits the revert instead. A second revert
            // must then complete the work.
            undone = undo(&steps, &system, UndoOptions::default());
        }
        assert!(undone.is_whole);
        assert_eq!(
            revertible_state(&system),
            before,
            "change {nth} of {change_count} failed: {events:#?} {undone:#?}"
        );
    }
}

#[test]
fn next_run_reverts_an_unconfirmed_run() {
    let directory = tempfile::tempdir().unwrap();
    let system = host_before_run();
    let before = revertible_state(&system);
    apply_without_confirming(directory.path(), &system);
    let waiting = UndoLog::of(directory.path()).wait_for_confirmation().unwrap();
    let result = open_store(directory.path()).unwrap_err();
    assert_eq!(result, StateError::Unconfirmed("anna@workstation".to_owned()));
    // Simulate the death of the process that waits for the confirmation.
    drop(waiting);
    let mut store = open_store(directory.path()).unwrap();
    let empty = Catalog {
        entries: Vec::new(),
        ..catalog()
    };
    let (mut notes, mut orphans) = (Vec::new(), 0);
    converge(
        &empty,
        &system,
        &mut store,
        &ConvergeOptions::default(),
        &mut |event| match event {
            Event::Noted(note) => notes.push(note),
            Event::OrphanFinished { .. } => orphans += 1,
            _ => {}
        },
    );
    assert_eq!(revertible_state(&system), before, "{notes:#?}");
    // The catalog is empty, so any resource still in the ledger would be an orphan. There must be none, because the
    // revert also removed the unconfirmed run's resources from the ledger.
    assert_eq!((orphans, store.ledger().owned.len()), (0, 0));
    assert!(
        notes[0].starts_with("an earlier run was not confirmed over a new connection, so it was reverted"),
        "{notes:#?}"
    );
    assert_eq!(UndoLog::of(directory.path()).armed().unwrap(), None);
}

/// If a revert cannot flush the restored files to disk, it must keep the undo log, because a crash could still lose the
/// restored content.
#[test]
fn undo_log_is_kept_if_the_disk_is_not_flushed() {
    let directory = tempfile::tempdir().unwrap();
    let system = host_before_run();
    let before = revertible_state(&system);
    apply_without_confirming(directory.path(), &system);
    let system = system.failing_to_sync();
    let log = UndoLog::of(directory.path());
    let mut owned = None;
    let notes = undo_log(&log, &system, UndoOptions::default(), &mut |ledger| {
        owned = Some(ledger.owned.len());
        Ok(())
    });
    assert_eq!((revertible_state(&system), owned), (before, Some(0)));
    let kept = directory.path().join("undo/not-undone");
    let first = format!(
        "an earlier run was not confirmed over a new connection, so it was reverted; the previous state is \
         stored in {}",
        kept.display()
    );
    assert_eq!(notes.first(), Some(&first));
    assert!(
        notes
            .last()
            .unwrap()
            .starts_with("the restored files may be lost in a power failure: cannot flush the disk"),
        "{notes:#?}"
    );
    assert!(std::fs::read_to_string(kept).unwrap().contains("/etc/ssh/sshd_config"));
    assert_eq!(log.armed().unwrap(), None);
}

#[test]
fn run_without_undo_log_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let system = host_before_run();
    let changes = system.changes();
    let store = open_store(directory.path()).unwrap();
    // Block the path of the `undo` directory with a file, so that the run cannot write its undo log.
    std::fs::write(directory.path().join("undo"), "").unwrap();
    let events = apply_to_store(store, &system);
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
    assert_eq!(system.changes(), changes);
}
