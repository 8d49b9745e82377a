//! Tests that a plan predicts the changes and the failures of a run.

use crate::compile::catalogs::compile;
use mesos_iac::Ledger;
use mesos_iac::converge::{Event, Outcome};
use mesos_iac::plan::{Because, Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::testing::FakeHost;
use std::collections::BTreeMap;

/// Plans and applies a definition on a new host. Returns the plan of each resource, and the errors of failed resources.
fn plan_and_apply(
    recipe: impl Fn(&mut Cx<'_>) + Send + Sync + 'static,
) -> (BTreeMap<String, Planned>, BTreeMap<String, String>) {
    let compiled = compile(recipe);
    let mut host = FakeHost::with_system(FakeSystem::new());
    let planned = plan(
        &compiled.hosts[0].catalog,
        &PlanningSystem(host.system()),
        &Ledger::default(),
    );
    host.converge(&compiled.hosts[0]);
    let failed = host.events().iter().filter_map(|event| match event {
        Event::ResourceFinished {
            id,
            outcome: Outcome::Failed(reason),
            ..
        } => Some((id.to_string(), reason.clone())),
        _ => None,
    });
    let planned = planned
        .resources
        .into_iter()
        .map(|resource| (resource.id.to_string(), resource.planned));
    (planned.collect(), failed.collect())
}

#[test]
fn plan_fails_if_parent_directory_is_missing() {
    let (planned, failed) = plan_and_apply(|cx| {
        cx.add(file("/srv/a/file").content("x"));
        cx.add(directory("/srv/b/directory"));
        cx.add(symlink("/srv/c/link", "/srv"));
        // /srv/d is managed, but nothing creates /srv/d/missing.
        cx.add(directory("/srv/d"));
        cx.add(file("/srv/d/missing/file").content("x"));
        cx.add(file("/srv/a/file.d").absent());
    });
    let expected = [
        "directory[/srv/b/directory]",
        "file[/srv/a/file]",
        "file[/srv/d/missing/file]",
        "symlink[/srv/c/link]",
    ];
    assert_eq!(failed.keys().map(String::as_str).collect::<Vec<_>>(), expected);
    for (id, reason) in &failed {
        assert_eq!(planned[id], Planned::Failed(reason.clone()), "{id}");
    }
    assert_eq!(
        failed["file[/srv/a/file]"],
        "cannot create /srv/a/file: its directory /srv/a doesn't exist"
    );
    assert!(matches!(planned["directory[/srv/d]"], Planned::WouldChange(_)));
    assert_eq!(planned["file[/srv/a/file.d]"], Planned::NoChange);
}

#[test]
fn plan_accepts_directory_that_is_created_first() {
    let (planned, failed) = plan_and_apply(|cx| {
        cx.add(directory("/srv/a"));
        cx.add(directory("/srv/a/b"));
        cx.add(file("/srv/a/b/file").content("x"));
    });
    assert!(failed.is_empty(), "{failed:?}");
    for (id, planned) in &planned {
        assert!(matches!(planned, Planned::WouldChange(_)), "{id}: {planned:?}");
    }
}

#[test]
fn plan_is_unknown_if_directory_may_be_created() {
    let (planned, _) = plan_and_apply(|cx| {
        let installed = cx.add(package("app"));
        cx.add(file("/srv/a/file").content("x").after(installed));
        // `/srv/b/file` depends on the command indirectly, through `/srv/between`.
        let created = cx.add(command(["make"]).creates("/srv/made"));
        let between = cx.add(file("/srv/between").content("x").after(created));
        cx.add(file("/srv/b/file").content("x").after(between));
        // This file depends on neither, but the run lets it wait for the package.
        cx.add(file("/srv/c/file").content("x"));
    });
    for (id, first) in [
        ("file[/srv/a/file]", "package[app]"),
        ("file[/srv/b/file]", "file[/srv/between]"),
    ] {
        let Planned::Unknown {
            because: Because::Upstream(upstream),
            as_it_stands: Some(_),
            ..
        } = &planned[id]
        else {
            panic!("{id}: {:?}", planned[id]);
        };
        assert_eq!(upstream.to_string(), first, "{id}");
    }
    assert!(matches!(&planned["file[/srv/c/file]"], Planned::Unknown { because, .. } if *because == Because::Packages));

    // A command is no reason to wait, so the plan can be sure that `/srv/c` will be missing.
    let (planned, _) = plan_and_apply(|cx| {
        cx.add(command(["make"]).creates("/srv/made"));
        cx.add(file("/srv/c/file").content("x"));
    });
    assert!(matches!(planned["file[/srv/c/file]"], Planned::Failed(_)));
}
