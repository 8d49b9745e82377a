//! Tests how package changes are planned. Covers exact versions, dependencies, and changes that are unknown until a
//! package is installed.

use crate::compile::catalogs::compile;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, RefreshOutcome, converge};
use mesos_iac::plan::{Difference, Doubt, Plan, Planned, beyond, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::testing::FakeHost;
use mesos_iac::{Compiled, Diff, Ledger};
use std::time::Duration;

/// Returns a host whose repositories offer `zookeeperd` and its dependencies.
fn host_with_repository() -> FakeSystem {
    FakeSystem::new()
        .with_candidate("zookeeperd", "3.8.0-11", &["zookeeper"])
        .with_candidate("zookeeper", "3.8.0-11", &["libzookeeper"])
        .with_candidate("libzookeeper", "3.8.0-9", &[])
}

fn plan_first_host(compiled: &Compiled, system: &FakeSystem) -> Plan {
    plan(&compiled.hosts[0].catalog, &PlanningSystem(system), &Ledger::default())
}

fn find_planned<'p>(plan: &'p Plan, id: &str) -> &'p Planned {
    let resource = plan.resources.iter().find(|resource| resource.id.to_string() == id);
    &resource
        .unwrap_or_else(|| panic!("{id} is missing in the plan"))
        .planned
}

fn outcomes(host: &FakeHost) -> Vec<(String, Outcome)> {
    let outcome = |event: &Event| match event {
        Event::ResourceFinished { id, outcome, .. } => Some((id.to_string(), outcome.clone())),
        _ => None,
    };
    host.events().iter().filter_map(outcome).collect()
}

fn version_diff(from: Option<&str>, to: &str) -> Diff {
    let mut diff = Diff::new();
    diff.push("version", from, to);
    diff
}

/// Returns which aspect of a planned change is unknown, and why. Panics unless `planned` is `Planned::Unknown`.
fn unknown_aspect_and_reason(planned: &Planned) -> (Doubt, String) {
    match planned {
        Planned::Unknown { doubt, because, .. } => (*doubt, because.to_string()),
        planned => panic!("expected an unknown plan, found {planned:?}"),
    }
}

#[test]
fn independent_packages_share_a_transaction() {
    let compiled = compile(|cx| {
        for name in ["zookeeper", "mesos", "marathon", "openjdk"] {
            cx.add(package(name));
        }
        let conf = cx.add(file("/etc/apt.conf").content("x\n").after(resource::<Package>("mesos")));
        // The next two packages must wait for the file, so they are installed together in a second transaction.
        cx.add(package("chronos").after(conf));
        cx.add(package("haproxy").after(conf));
    });
    let system = FakeSystem::new().with_directories_of([&AbsPath::new("/etc/apt.conf").unwrap()]);
    let mut store = Store::in_memory();
    let options = ConvergeOptions::default();
    let catalog = &compiled.hosts[0].catalog;
    let summary = converge(catalog, &system, &mut store, &options, &mut |_| {});
    assert_eq!((summary.changed, summary.failed), (7, 0));
    assert_eq!(system.changes(), 3, "two package transactions and a file");
}

/// dpkg reports a failure if any package on the host is unconfigured. The packages that dpkg did install or remove must
/// still count as changed.
#[test]
fn installs_are_reported_despite_dpkg_failure() {
    let compiled = compile(|cx| {
        cx.add(package("nosuch"));
        cx.add(package("zookeeper"));
        cx.add(package("libzookeeper"));
    });
    let mut host = FakeHost::with_system(host_with_repository().with_unconfigured_package("foreign"));
    host.converge(&compiled.hosts[0]);
    let failed = outcomes(&host)
        .into_iter()
        .filter(|(_, outcome)| matches!(outcome, Outcome::Failed(_)));
    let failed: Vec<String> = failed.map(|(id, _)| id).collect();
    assert_eq!(failed, ["package[nosuch]"]);
    assert!(host.system().machine().packages.contains_key("zookeeper"));

    let compiled = compile(|cx| {
        cx.add(package("zookeeper"));
        cx.add(package("old").absent());
    });
    let system = host_with_repository()
        .with_unconfigured_package("foreign")
        .with_package("old", "1");
    let mut host = FakeHost::with_system(system);
    host.converge(&compiled.hosts[0]);
    let outcomes = outcomes(&host);
    let all_changed = |all: &[(String, Outcome)]| all.iter().all(|(_, outcome)| matches!(outcome, Outcome::Changed(_)));
    assert!(outcomes.len() == 2 && all_changed(&outcomes), "{outcomes:?}");
    let noted = |event: &&Event| matches!(event, Event::Noted(reason) if reason.contains("configure foreign"));
    assert_eq!(host.events().iter().filter(noted).count(), 1, "{:?}", host.events());
}

#[test]
fn plan_shows_exact_versions_and_dependencies() {
    let compiled = compile(|cx| {
        cx.add(package("zookeeperd"));
        cx.add(package("old").absent());
    });
    let mut host = FakeHost::with_system(host_with_repository().with_package("old", "1"));
    let plan = plan_first_host(&compiled, host.system());
    assert_eq!(
        find_planned(&plan, "package[zookeeperd]"),
        &Planned::WouldChange(version_diff(None, "3.8.0-11"))
    );
    let [transaction] = &*plan.transactions else {
        panic!("one transaction: {:?}", plan.transactions);
    };
    let dependencies: Vec<String> = transaction.along.iter().map(ToString::to_string).collect();
    assert_eq!(dependencies, ["libzookeeper 3.8.0-9", "zookeeper 3.8.0-11"]);
    host.converge(&compiled.hosts[0]);
    for (id, outcome) in outcomes(&host) {
        let Planned::WouldChange(diff) = find_planned(&plan, &id) else {
            panic!("{id} is not planned to change");
        };
        assert_eq!(outcome, Outcome::Changed(diff.clone()), "{id}");
    }
    assert!(
        plan_first_host(&compiled, host.system()).transactions.is_empty(),
        "a plan without changes has no transactions"
    );
}

#[test]
fn missing_package_fails_without_blocking_others() {
    let compiled = compile(|cx| {
        let bad = cx.add(package("nosuch"));
        cx.add(package("zookeeper"));
        cx.add(package("zookeeperd").after(bad));
    });
    let mut host = FakeHost::with_system(host_with_repository());
    let plan = plan_first_host(&compiled, host.system());
    let Planned::Failed(reason) = find_planned(&plan, "package[nosuch]") else {
        panic!("{:?}", find_planned(&plan, "package[nosuch]"));
    };
    assert!(matches!(
        find_planned(&plan, "package[zookeeperd]"),
        Planned::Skipped { .. }
    ));
    // `zookeeperd` is skipped, so the planned package transaction must not include it.
    let [transaction] = &*plan.transactions else {
        panic!("one transaction: {:?}", plan.transactions);
    };
    assert!(!transaction.of.iter().any(|id| id.key == "zookeeperd"));
    host.converge(&compiled.hosts[0]);
    for (id, outcome) in outcomes(&host) {
        match find_planned(&plan, &id) {
            Planned::WouldChange(diff) => assert_eq!(outcome, Outcome::Changed(diff.clone())),
            Planned::Failed(_) => assert_eq!(outcome, Outcome::Failed(reason.clone())),
            _ => assert!(matches!(outcome, Outcome::Skipped { .. })),
        }
    }
}

#[test]
fn changed_repository_makes_versions_unknown() {
    let compiled = compile(|cx| {
        cx.add(file("/etc/apt/sources.list.d/lab.list").content("deb …\n"));
        cx.add(package("nosuch"));
        cx.add(package("zookeeper"));
        cx.add(package("libzookeeper").version("3.8.0-9"));
    });
    let plan = plan_first_host(&compiled, &host_with_repository());
    let source = "depends on the change of file[/etc/apt/sources.list.d/lab.list]";
    assert_eq!(
        unknown_aspect_and_reason(find_planned(&plan, "package[nosuch]")),
        (Doubt::Whether, source.to_owned())
    );
    assert_eq!(
        unknown_aspect_and_reason(find_planned(&plan, "package[zookeeper]")),
        (Doubt::How, source.to_owned())
    );
    // `libzookeeper` is pinned to a version, so its plan is exact even though the repository changes.
    let exact = Planned::WouldChange(version_diff(None, "3.8.0-9"));
    assert_eq!(find_planned(&plan, "package[libzookeeper]"), &exact);
}

#[test]
fn plan_is_unknown_if_package_is_a_dependency() {
    let compiled = compile(|cx| {
        let daemon = cx.add(package("zookeeperd"));
        let between = cx.add(file("/srv/between").content("x").after(daemon));
        cx.add(package("libzookeeper").after(between));
    });
    let mut host = FakeHost::with_system(host_with_repository());
    let plan = plan_first_host(&compiled, host.system());
    assert_eq!(plan.transactions.len(), 2);
    let first = "depends on the change of package[zookeeperd]";
    assert_eq!(
        unknown_aspect_and_reason(find_planned(&plan, "package[libzookeeper]")),
        (Doubt::Whether, first.to_owned())
    );
    host.converge(&compiled.hosts[0]);
    assert!(outcomes(&host).contains(&("package[libzookeeper]".into(), Outcome::NoChange)));
}

#[test]
fn plan_is_unknown_for_contents_of_new_package() {
    let recipe = |cx: &mut Cx<'_>, with_package: bool| {
        if with_package {
            cx.add(
                package("zookeeperd")
                    .provides_unit("zookeeper")
                    .provides_user("zookeeper"),
            );
        }
        cx.add(service("zookeeper").enabled().running());
        cx.add(file("/etc/zookeeperd/zoo.cfg").content("x"));
        cx.add(file("/srv/data").content("x").owner("zookeeper"));
        cx.add(file("/etc/zookeeperd/old").absent());
        cx.add(service("other").running());
    };
    let bare = || {
        host_with_repository()
            .without_unit("zookeeper.service")
            .without_unit("other.service")
    };
    let plan = plan_first_host(&compile(move |cx| recipe(cx, true)), &bare());
    let expected = (
        Doubt::Whether,
        "depends on the change of package[zookeeperd]".to_owned(),
    );
    for id in [
        "service[zookeeper]",
        "file[/etc/zookeeperd/zoo.cfg]",
        "file[/srv/data]",
        "file[/etc/zookeeperd/old]",
    ] {
        assert_eq!(unknown_aspect_and_reason(find_planned(&plan, id)), expected, "{id}");
    }
    // No package declares `other.service`, but the new one may contain it.
    let waits = (Doubt::Whether, "waits for the packages of this run".to_owned());
    assert_eq!(unknown_aspect_and_reason(find_planned(&plan, "service[other]")), waits);

    let compiled = compile(move |cx| recipe(cx, false));
    let mut host = FakeHost::with_system(bare());
    let plan = plan_first_host(&compiled, host.system());
    host.converge(&compiled.hosts[0]);
    for (id, outcome) in outcomes(&host) {
        match (find_planned(&plan, &id), outcome) {
            (Planned::Failed(planned), Outcome::Failed(reason)) => assert_eq!(planned, &reason, "{id}"),
            (Planned::NoChange, Outcome::NoChange) => {}
            (planned, outcome) => panic!("{id}: planned {planned:?}, but the outcome was {outcome:?}"),
        }
    }
}

#[test]
fn guard_result_is_unknown_if_dependency_changes() {
    let compiled = compile(|cx| {
        let input = cx.add(file("/srv/input").content("x"));
        let guard = || probe(["test", "-e", "/srv/output"]).map(mesos_iac::Probe::read_only);
        cx.add(command(["convert"]).unless(guard()).after(input));
        cx.add(command(["other"]).unless(guard()));
    });
    let system = FakeSystem::new()
        .with_command(["test", "-e", "/srv/output"], 1)
        .with_command(["convert"], 0);
    let plan = plan_first_host(&compiled, &system);
    let expected = (Doubt::Whether, "depends on the change of file[/srv/input]".to_owned());
    assert_eq!(
        unknown_aspect_and_reason(find_planned(&plan, "command[convert]")),
        expected
    );
    assert!(matches!(find_planned(&plan, "command[other]"), Planned::WouldChange(_)));
}

#[test]
fn plan_explains_why_package_version_is_unknown() {
    let compiled = compile(|cx| {
        cx.add(package("zookeeperd"));
    });
    let plan = plan_first_host(&compiled, &FakeSystem::new());
    let open = version_diff(None, "the repository's candidate");
    assert_eq!(find_planned(&plan, "package[zookeeperd]"), &Planned::WouldChange(open));
    let reason = plan.transactions[0].unknown.as_deref();
    assert_eq!(
        reason,
        Some("a fake host cannot determine the effects of a package transaction")
    );
}

#[test]
fn saved_plan_installs_only_planned_versions() {
    let compiled = compile(|cx| {
        // Allow a retry, to check that the second attempt is limited to the planned versions too.
        cx.add(package("zookeeperd").retry(1, Duration::from_millis(1)));
    });
    let catalog = &compiled.hosts[0].catalog;
    let saved = plan_first_host(&compiled, &host_with_repository());
    assert!(beyond(&saved, &plan_first_host(&compiled, &host_with_repository()), catalog).is_empty());

    // A newer version of the package, or of one of its dependencies, invalidates the saved plan.
    let newer = || host_with_repository().with_candidate("zookeeperd", "3.8.0-12", &["zookeeper"]);
    let differences = |system: &FakeSystem| {
        let differences = beyond(&saved, &plan_first_host(&compiled, system), catalog);
        let lines: Vec<String> = differences.iter().flat_map(Difference::lines).collect();
        lines.join("\n")
    };
    assert_eq!(
        differences(&newer()),
        "package[zookeeperd]\nplanned:\n  version: absent → 3.8.0-11\nnow:\n  version: absent → 3.8.0-12"
    );
    assert_eq!(
        differences(
            &host_with_repository()
                .with_candidate("libzookeeper", "3.8.0-10", &["libssl"])
                .with_candidate("libssl", "3", &[])
        ),
        "package[zookeeperd]\nplanned:\n  no change of libssl\nnow:\n  also changes libssl 3\n\
         package[zookeeperd]\nplanned:\n  also changes libzookeeper 3.8.0-9\nnow:\n  also changes libzookeeper 3.8.0-10"
    );

    // Simulate a newer version that appears after the saved plan was verified, but before the package is installed. The
    // run must fail instead of installing that version.
    let host = newer();
    let options = ConvergeOptions {
        bounds: Some(saved.bounds(catalog)),
        versions: saved.versions(),
        ..ConvergeOptions::default()
    };
    let summary = converge(catalog, &host, &mut Store::in_memory(), &options, &mut |_| {});
    assert_eq!((summary.changed, summary.failed), (0, 1));
    assert!(host.machine().packages.is_empty());
}

#[test]
fn plan_predicts_postponed_and_unneeded_restarts() {
    let compiled = compile(|cx| {
        let cause = cx.add(file("/srv/cause").content("x"));
        let fails = cx.add(file("/nowhere/file").content("x"));
        // A failed dependency blocks the restart, unless `despite_failures` is set.
        cx.add(service("held").running().restart_on(cause).after(fails));
        cx.add(service("careful").running().restart_on(cause).unless_anything_failed());
        cx.add(
            service("despite")
                .running()
                .restart_on(cause)
                .despite_failures()
                .after(fails),
        );
        // A stopped service needs no restart.
        cx.add(service("stopped").restart_on(cause));
        cx.add(service("plain").running().restart_on(cause));
        cx.add(command(["always"]).refresh_only().rerun_on(cause));
    });
    let mut host = FakeHost::with_system(FakeSystem::new().with_command(["always"], 0));
    for unit in ["held", "careful", "despite", "plain"] {
        host.system()
            .control_unit(&format!("{unit}.service"), UnitAction::Start)
            .unwrap();
    }
    let plan = plan_first_host(&compiled, host.system());
    let predicted: Vec<(String, bool)> = plan
        .refreshes
        .iter()
        .map(|refresh| (refresh.target.key.clone(), refresh.held.is_some()))
        .collect();
    host.converge(&compiled.hosts[0]);
    let mut actual: Vec<(String, bool)> = host
        .events()
        .iter()
        .filter_map(|event| match event {
            Event::RefreshFinished { target, outcome, .. } => match outcome {
                RefreshOutcome::Done => Some((target.key.clone(), false)),
                RefreshOutcome::Held { .. } => Some((target.key.clone(), true)),
                _ => None,
            },
            _ => None,
        })
        .collect();
    actual.sort();
    let mut sorted = predicted.clone();
    sorted.sort();
    assert_eq!(sorted, actual);
    assert_eq!(sorted.iter().filter(|(_, held)| *held).count(), 2, "{sorted:?}");
}

#[test]
fn plan_predicts_refresh_after_failed_change() {
    let compiled = compile(|cx| {
        // Writing this file fails, because `/nowhere` does not exist. Before it tries to write, the run marks the
        // restarts of both services as pending.
        let cause = cx.add(file("/nowhere/file").content("x"));
        cx.add(service("held").running().restart_on(cause));
        cx.add(service("despite").running().restart_on(cause).despite_failures());
    });
    let mut host = FakeHost::with_system(FakeSystem::new());
    for unit in ["held", "despite"] {
        let start = UnitAction::Start;
        host.system().control_unit(&format!("{unit}.service"), start).unwrap();
    }
    let plan = plan_first_host(&compiled, host.system());
    let predicted: Vec<(&str, bool)> = plan
        .refreshes
        .iter()
        .map(|refresh| (&*refresh.target.key, refresh.held.is_some()))
        .collect();
    assert_eq!(predicted, [("held", true), ("despite", false)]);
    host.converge(&compiled.hosts[0]);
    let actual: Vec<(&str, bool)> = host
        .events()
        .iter()
        .filter_map(|event| match event {
            Event::RefreshFinished { target, outcome, .. } => {
                Some((&*target.key, matches!(outcome, RefreshOutcome::Held { .. })))
            }
            _ => None,
        })
        .collect();
    assert_eq!(actual, predicted);
}

#[test]
fn service_plan_is_unknown_if_unit_file_is_new() {
    let compiled = compile(|cx| {
        cx.add(file("/etc/systemd/system/own.service").content("[Service]\n"));
        cx.add(service("own").enabled());
        cx.add(file("/etc/default/other").content("x"));
        cx.add(service("other").enabled());
    });
    let plan = plan_first_host(&compiled, &FakeSystem::new());
    let first = "depends on the change of file[/etc/systemd/system/own.service]";
    assert_eq!(
        unknown_aspect_and_reason(find_planned(&plan, "service[own]")),
        (Doubt::Whether, first.to_owned())
    );
    assert!(matches!(find_planned(&plan, "service[other]"), Planned::WouldChange(_)));
}
