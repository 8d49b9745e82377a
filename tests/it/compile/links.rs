//! Tests conflicts in which a symbolic link makes the paths of two resources lead to the same file. If the definition
//! declares the link, compilation fails. If the link exists only on the host, the run detects the conflict before it
//! overwrites the file.

use crate::compile::catalogs::{compile, compile_errors};
use mesos_iac::Ledger;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::fleet::{FleetEvent, HostResult, Traffic};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::report::Declared;
use mesos_iac::state::Store;
use mesos_iac::system::Sandbox;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::os::unix::fs::symlink as link;
use std::path::PathBuf;
use tempfile::TempDir;

/// Resource that imitates a Debian package whose installation creates a symbolic link. The resource does not declare
/// the link, so compiling the definition cannot detect it.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.conf-package", key = path)]
struct LinkCreatingPackage {
    path: AbsPath,
    target: String,
}

impl Converge for LinkCreatingPackage {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if system.entry(&self.path)?.is_none() {
            diff.push("link", Shown::Absent, self.target.as_str());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        Ok(system.write_symlink(&self.path, &self.target)?)
    }
}

fn link_creating_package() -> LinkCreatingPackage {
    LinkCreatingPackage {
        path: AbsPath::new("/etc/zookeeper/conf").unwrap(),
        target: "conf_example".into(),
    }
}

/// Simulated host that applies a catalog to real files and links in a sandbox directory.
struct TestHost {
    directory: TempDir,
    catalog: Catalog,
    store: Store,
}

impl TestHost {
    fn new(declare: fn(&mut Cx<'_>)) -> Self {
        Self {
            directory: tempfile::tempdir().unwrap(),
            catalog: compile(declare).hosts.remove(0).catalog,
            store: Store::in_memory(),
        }
    }

    /// Maps a path on the host to its location in the sandbox directory. Creates the parent directory of that location.
    fn prepare_sandbox_path(&self, path: &str) -> PathBuf {
        let real_path = self.directory.path().join("a").join(path);
        std::fs::create_dir_all(real_path.parent().unwrap()).unwrap();
        real_path
    }

    fn open_sandbox(&self) -> Sandbox {
        Sandbox::open(self.directory.path(), &self.catalog, true).unwrap()
    }

    fn plan(&self) -> BTreeMap<String, Planned> {
        let plan = plan(&self.catalog, &self.open_sandbox(), &Ledger::default());
        let planned = plan.resources.into_iter();
        planned
            .map(|resource| (resource.id.to_string(), resource.planned))
            .collect()
    }

    fn apply_and_collect_outcomes(&mut self) -> BTreeMap<String, Outcome> {
        let mut outcomes = BTreeMap::new();
        let sandbox = self.open_sandbox();
        let options = ConvergeOptions::default();
        converge(&self.catalog, &sandbox, &mut self.store, &options, &mut |event| {
            if let Event::ResourceFinished { id, outcome, .. } = event {
                outcomes.insert(id.to_string(), outcome);
            }
        });
        outcomes
    }
}

fn failed_outcome(reason: &str) -> Outcome {
    Outcome::Failed(reason.into())
}

#[test]
fn conflict_through_declared_link_is_rejected() {
    let text = compile_errors(|cx| {
        cx.add(symlink("/etc/link", "/etc/real"));
        cx.add(file("/etc/link/x").content("one\n"));
        cx.add(file("/etc/real/x").content("two\n"));
    });
    assert!(
        text.contains(
            "[two-writers] a: file[/etc/real/x]: path /etc/real/x is also declared by file[/etc/link/x]: \
             because of symlink[/etc/link], both paths lead to /etc/real/x"
        ),
        "{text}"
    );
    assert_eq!(
        text.matches("by role test-recipe at tests/it/compile/links.rs:")
            .count(),
        3,
        "{text}"
    );
    // Two `directory` resources can conflict too. Here `/etc/link/d` leads to `/srv/b/c/d` through two links, one of
    // which is relative.
    let text = compile_errors(|cx| {
        cx.add(symlink("/srv/a", "b"));
        cx.add(symlink("/etc/link", "/srv/a/c"));
        cx.add(directory("/etc/link/d"));
        cx.add(directory("/srv/b/c/d"));
    });
    assert!(
        text.contains("path /srv/b/c/d is also declared by directory[/etc/link/d]"),
        "{text}"
    );
    // `/etc/link/x` and `/etc/real/y` end up in the same directory, but their names differ, so they do not conflict.
    // The link `/etc/round` forms a loop and cannot be resolved, so the compiler ignores it.
    compile(|cx| {
        cx.add(symlink("/etc/link", "/etc/real"));
        cx.add(file("/etc/link/x"));
        cx.add(file("/etc/real/y"));
        cx.add(symlink("/etc/round", "/etc/round/about"));
        cx.add(file("/etc/round/x"));
    });
}

#[test]
fn link_into_exclusive_directory_is_rejected() {
    let text = compile_errors(|cx| {
        cx.add(symlink("/etc/flags", "/etc/mesos-master"));
        cx.add(directory("/etc/mesos-master").exclusive());
        cx.add(file("/etc/flags/quorum").content("2\n"));
    });
    assert!(
        text.contains(
            "directory[/etc/mesos-master] would delete /etc/flags/quorum as an unmanaged file: because of \
             symlink[/etc/flags], its actual path is /etc/mesos-master/quorum"
        ),
        "{text}"
    );
    assert!(
        text.contains("hint: to keep the file, declare it with the path /etc/mesos-master/quorum"),
        "{text}"
    );
}

#[test]
fn file_is_not_overwritten_through_package_link() {
    let mut host = TestHost::new(|cx| {
        let package = cx.add(link_creating_package());
        let one = cx.add(file("/etc/zookeeper/conf/zoo.cfg").content("one\n").after(package));
        cx.add(file("/etc/zookeeper/conf_example/zoo.cfg").content("two\n").after(one));
    });
    host.prepare_sandbox_path("etc/zookeeper/conf_example/log4j");
    let first = host.apply_and_collect_outcomes();
    assert!(matches!(
        first["file[/etc/zookeeper/conf/zoo.cfg]"],
        Outcome::Changed(_)
    ));
    assert_eq!(
        first["file[/etc/zookeeper/conf_example/zoo.cfg]"],
        failed_outcome(
            "conflicts with file[/etc/zookeeper/conf/zoo.cfg]: both paths lead to \
             /etc/zookeeper/conf_example/zoo.cfg on this host"
        )
    );
    let written = host.prepare_sandbox_path("etc/zookeeper/conf_example/zoo.cfg");
    let content = || std::fs::read_to_string(&written).unwrap();
    assert_eq!(content(), "one\n");
    // In the first run, the package created the link `conf` → `conf_example`. The second run sees this link from the
    // start, so it detects the conflict before it writes either file. One file fails, and the other is skipped.
    let planned = host.plan();
    let second = host.apply_and_collect_outcomes();
    let [one, two] = ["conf", "conf_example"].map(|name| format!("file[/etc/zookeeper/{name}/zoo.cfg]"));
    let reason = "conflicts with file[/etc/zookeeper/conf_example/zoo.cfg]: both paths lead to \
               /etc/zookeeper/conf_example/zoo.cfg on this host";
    assert_eq!(
        (&second[&one], &planned[&one]),
        (&failed_outcome(reason), &Planned::Failed(reason.into()))
    );
    assert!(matches!(second[&two], Outcome::Skipped { .. }) && matches!(planned[&two], Planned::Skipped { .. }));
    assert_eq!(content(), "one\n");
}

#[test]
fn unordered_files_with_the_same_path_both_fail() {
    let mut host = TestHost::new(|cx| {
        let package = cx.add(link_creating_package());
        cx.add(file("/etc/zookeeper/conf/zoo.cfg").content("one\n").after(package));
        cx.add(
            file("/etc/zookeeper/conf_example/zoo.cfg")
                .content("two\n")
                .after(package),
        );
    });
    host.prepare_sandbox_path("etc/zookeeper/conf_example/log4j");
    let outcomes = host.apply_and_collect_outcomes();
    let failed = outcomes
        .values()
        .filter(|outcome| matches!(outcome, Outcome::Failed(_)));
    assert_eq!(failed.count(), 2, "{outcomes:?}");
    assert!(!host.prepare_sandbox_path("etc/zookeeper/conf_example/zoo.cfg").exists());
}

#[test]
fn plan_follows_links_that_will_be_created() {
    // The two files conflict only through `/etc/alias`, a link that exists on the host but is not declared.
    let mut host = TestHost::new(|cx| {
        cx.add(symlink("/etc/link", "/etc/alias"));
        cx.add(file("/etc/link/x").content("one\n"));
        cx.add(file("/etc/real/x").content("two\n"));
    });
    link("real", host.prepare_sandbox_path("etc/alias")).unwrap();
    let reason = "conflicts with file[/etc/real/x]: both paths lead to /etc/real/x on this host";
    assert_eq!(host.plan()["file[/etc/link/x]"], Planned::Failed(reason.into()));
    let outcomes = host.apply_and_collect_outcomes();
    assert_eq!(outcomes["file[/etc/link/x]"], failed_outcome(reason));
    assert!(matches!(outcomes["file[/etc/real/x]"], Outcome::Failed(_)));
    assert!(!host.prepare_sandbox_path("etc/real/x").exists());

    // On the host, `/etc/link` points to `old`, but the run will change the target to `/etc/real`. The plan must use
    // the new target.
    let mut host = TestHost::new(|cx| {
        cx.add(symlink("/etc/link", "/etc/real"));
        cx.add(file("/etc/link/x").content("new\n"));
        cx.add(file("/etc/old/x").content("other\n"));
    });
    std::fs::write(host.prepare_sandbox_path("etc/real/x"), "old\n").unwrap();
    std::fs::write(host.prepare_sandbox_path("etc/old/x"), "other\n").unwrap();
    link("old", host.prepare_sandbox_path("etc/link")).unwrap();
    let planned = host.plan();
    let outcomes = host.apply_and_collect_outcomes();
    for id in ["symlink[/etc/link]", "file[/etc/link/x]"] {
        let (Planned::WouldChange(planned), Outcome::Changed(actual)) = (&planned[id], &outcomes[id]) else {
            panic!("{id}: {:?}, {:?}", planned[id], outcomes[id]);
        };
        assert_eq!(planned, actual, "{id}");
    }
    assert_eq!(
        std::fs::read_to_string(host.prepare_sandbox_path("etc/real/x")).unwrap(),
        "new\n"
    );
    assert_eq!(host.plan()["file[/etc/old/x]"], Planned::NoChange);
    assert!(
        host.apply_and_collect_outcomes()
            .values()
            .all(|outcome| *outcome == Outcome::NoChange)
    );
}

#[test]
fn report_shows_where_both_files_are_declared() {
    let host = compile(|cx| {
        cx.add(file("/etc/link/x").content("one\n"));
        cx.add(file("/etc/real/x").content("two\n"));
    })
    .hosts
    .remove(0);
    let directory = tempfile::tempdir().unwrap();
    let sandbox = Sandbox::open(directory.path(), &host.catalog, true).unwrap();
    std::fs::create_dir_all(directory.path().join("a/etc")).unwrap();
    link("real", directory.path().join("a/etc/link")).unwrap();
    let event = FleetEvent::HostFinished {
        host: host.name().clone(),
        result: HostResult::Planned(plan(&host.catalog, &sandbox, &Ledger::default())),
        traffic: Traffic::default(),
    };
    let declared = Declared::new().host(host.name(), &host.provenance);
    let FleetEvent::HostFinished {
        result: HostResult::Planned(plan),
        ..
    } = declared.complete(event)
    else {
        panic!("unexpected event");
    };
    for resource in plan.resources {
        let Planned::Failed(reason) = resource.planned else {
            panic!("{}", resource.id)
        };
        assert!(reason.starts_with("conflicts with file["), "{reason}");
        assert_eq!(
            reason
                .matches("is declared by role test-recipe at tests/it/compile/links.rs:")
                .count(),
            2,
            "{reason}"
        );
    }
}
