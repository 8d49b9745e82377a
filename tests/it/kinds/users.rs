//! Tests the resources for users, groups and commands. Checks the host's state after a run, and checks that a plan
//! predicts when an account change would fail.

use crate::compile::catalogs::compile;
use mesos_iac::converge::{ConvergeOptions, Event, RefreshOutcome, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::{HostIdentity, Store, Takeover};
use mesos_iac::system::FakeSystem;
use mesos_iac::{AccountChange, ChangeCause, Ledger, SecretSource};

fn compile_catalog(declare: fn(&mut Cx<'_>)) -> Catalog {
    compile(declare).hosts.remove(0).catalog
}

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

/// Applies a catalog, asserts that no resource fails or has an unknown result, and returns the events.
#[track_caller]
fn apply(catalog: &Catalog, system: &FakeSystem, store: &mut Store) -> Vec<Event> {
    let mut events = Vec::new();
    let summary = converge(catalog, system, store, &ConvergeOptions::default(), &mut |event| {
        events.push(event);
    });
    assert_eq!((summary.failed, summary.unknown), (0, 0), "{events:#?}");
    events
}

fn plan_resources(declare: fn(&mut Cx<'_>), system: &FakeSystem) -> Vec<Planned> {
    let plan = plan(&compile_catalog(declare), system, &Ledger::default());
    plan.resources.into_iter().map(|resource| resource.planned).collect()
}

#[test]
fn missing_home_of_existing_user_is_created() {
    let catalog = compile_catalog(|cx| {
        cx.add(user("anna").home("/srv/people/anna").create_home());
    });
    let system = FakeSystem::new().with_file(&path("/etc/skel/.config/x"), "x");
    let change = AccountChange {
        home: Some(path("/srv/people/anna")),
        ..AccountChange::default()
    };
    system.create_user("anna", &change).unwrap();
    let mut store = Store::in_memory();
    apply(&catalog, &system, &mut store);
    assert_eq!(system.text("/srv/people/anna/.config/x").as_deref(), Some("x"));
    let home = system.entry(&path("/srv/people/anna")).unwrap().unwrap();
    assert_eq!(home.owner.as_deref(), Some("anna"));
    let changes = system.changes();
    apply(&catalog, &system, &mut store);
    assert_eq!(system.changes(), changes);
}

#[test]
fn next_run_finishes_half_created_home_directory() {
    let catalog = compile_catalog(|cx| {
        cx.add(user("anna").home("/srv/people/anna").create_home());
    });
    let host = || {
        let system = FakeSystem::new().with_file(&path("/etc/skel/.config/x"), "x");
        system.create_user("anna", &AccountChange::default()).unwrap();
        system
    };
    let complete = host();
    apply(&catalog, &complete, &mut Store::in_memory());
    let mut failures = 0;
    for step in 0..=complete.changes() {
        let (system, mut store) = (host().failing_at(step), Store::in_memory());
        failures += converge(&catalog, &system, &mut store, &ConvergeOptions::default(), &mut drop).failed;
        apply(&catalog, &system, &mut store);
        assert_eq!(
            system.text("/srv/people/anna/.config/x").as_deref(),
            Some("x"),
            "{step}"
        );
        assert_eq!(system.list(&path("/srv/people")).unwrap().unwrap(), ["anna"]);
    }
    assert!(failures >= 5, "{failures}");
}

#[test]
fn plan_fails_if_uid_is_taken() {
    let system = || FakeSystem::new().with_file(&path("/etc/passwd"), "old:x:1500:1500::/home/old:/bin/sh\n");
    let new_user = |cx: &mut Cx<'_>| {
        cx.add(user("new").uid(1500));
    };
    let taken = plan_resources(new_user, &system());
    assert!(
        matches!(&taken[..], [Planned::Failed(reason)] if reason.contains("belongs to user old")),
        "{taken:?}"
    );
    let host = system();
    host.create_user("old", &AccountChange::default()).unwrap();
    let freed = plan_resources(
        |cx| {
            cx.add(user("new").uid(1500));
            cx.add(user("old").absent());
        },
        &host,
    );
    assert!(
        freed.iter().all(|planned| matches!(planned, Planned::WouldChange(_))),
        "{freed:?}"
    );
}

#[test]
fn command_reruns_after_restart_of_its_service() {
    let catalog = compile_catalog(|cx| {
        let config = cx.add(file("/etc/shop").content("port = 80\n"));
        let shop = cx.add(service("shop").running().restart_on(config));
        cx.add(command(["check-shop"]).refresh_only().rerun_on(shop));
    });
    let system = FakeSystem::new().with_command(["check-shop"], 0);
    let mut store = Store::in_memory();
    apply(&catalog, &system, &mut store);
    system
        .write_file(&path("/etc/shop"), &FileWrite::new(b"edited"))
        .unwrap();
    let refreshes: Vec<String> = plan(&catalog, &system, store.ledger())
        .refreshes
        .iter()
        .map(|refresh| refresh.target.to_string())
        .collect();
    assert_eq!(refreshes, ["service[shop]", "command[check-shop]"]);
    let done: Vec<String> = apply(&catalog, &system, &mut store)
        .into_iter()
        .filter_map(|event| match event {
            Event::RefreshFinished {
                target,
                outcome: RefreshOutcome::Done,
                ..
            } => Some(target.to_string()),
            _ => None,
        })
        .collect();
    assert_eq!(done, refreshes);
}

#[test]
fn service_restarts_after_rerun_of_its_command() {
    let catalog = compile_catalog(|cx| {
        let source = cx.add(file("/etc/aliases").content("root: anna\n"));
        let compiled = cx.add(command(["newaliases"]).refresh_only().rerun_on(source));
        cx.add(service("postfix").running().restart_on(compiled));
    });
    let system = FakeSystem::new().with_command(["newaliases"], 0);
    let mut store = Store::in_memory();
    apply(&catalog, &system, &mut store);
    let restarts = || system.machine().actions["restart postfix.service"];
    let before = restarts();
    let edit = FileWrite::new(b"edited");
    system.write_file(&path("/etc/aliases"), &edit).unwrap();
    apply(&catalog, &system, &mut store);
    assert_eq!(restarts(), before + 1);
}

#[test]
fn rotated_secret_counts_as_definition_change() {
    let catalog = compile_catalog(|cx| {
        cx.add(file("/etc/password").content(Secret::from_env("PASSWORD")));
    });
    let source = SecretSource::Environment("PASSWORD".into());
    let mut store = Store::in_memory();
    let system = FakeSystem::new().with_secret(source.clone(), "old");
    apply(&catalog, &system, &mut store);
    let cause = |system: &FakeSystem, store: &Store| plan(&catalog, system, store.ledger()).resources[0].cause;
    let system = system.with_secret(source, "new");
    assert_eq!(cause(&system, &store), Some(ChangeCause::Definition));
    apply(&catalog, &system, &mut store);
    assert_eq!(cause(&system, &store), None);
    system
        .write_file(&path("/etc/password"), &FileWrite::new(b"edited"))
        .unwrap();
    assert_eq!(cause(&system, &store), Some(ChangeCause::Drift));
}

#[test]
fn stored_secret_digest_differs_between_hosts() {
    let catalog = compile_catalog(|cx| {
        cx.add(file("/etc/password").content(Secret::from_env("PASSWORD")));
    });
    let entry = catalog.resources().next().unwrap();
    let system = FakeSystem::new().with_secret(SecretSource::Environment("PASSWORD".into()), "guessable");
    let identity = HostIdentity {
        cluster: catalog.cluster.clone(),
        host: catalog.host.clone(),
        machine: None,
    };
    let [mut first, second] = std::array::from_fn(|_| {
        let directory = tempfile::tempdir().unwrap();
        let mut store = Store::open(directory.path(), &identity, &Takeover::default(), "anna").unwrap();
        apply(&catalog, &system, &mut store);
        store.ledger().clone()
    });
    let stored = |ledger: &Ledger| ledger.owned[&entry.id].desired.clone().unwrap();
    assert_ne!(stored(&first).rsplit(':').next(), stored(&second).rsplit(':').next());

    // `plan` must report a manual edit as drift even if it cannot check the secret against the stored digest. Test both
    // cases in which it cannot. In `first`, the digest has the format of release 0.1.0, which omits secrets. In
    // `second`, the digest needs a per-host key that `plan` cannot read here.
    first.owned.get_mut(&entry.id).unwrap().desired = Some(entry.digest().unwrap());
    let system = system.with_file(&path("/etc/password"), "edited");
    for ledger in [first, second] {
        assert_eq!(
            plan(&catalog, &system, &ledger).resources[0].cause,
            Some(ChangeCause::Drift)
        );
    }
}

#[test]
fn catalog_omits_value_of_secret_command_input() {
    let catalog = compile_catalog(|cx| {
        let password = Secret::from_env("PASSWORD");
        let sql = Content::text("SELECT '")
            .and(SecretForm::Sql.of(&password))
            .and(Content::text("'"));
        cx.add(command(["psql"]).input(sql).refresh_only());
        cx.add(command(["true"]).refresh_only());
    });
    let secrets: Vec<String> = catalog.secrets().unwrap().iter().map(ToString::to_string).collect();
    assert_eq!(secrets, ["env:PASSWORD"]);
    let json = serde_json::to_string(&catalog).unwrap();
    assert_eq!(json.matches("\"private\"").count(), 1, "{json}");
}
