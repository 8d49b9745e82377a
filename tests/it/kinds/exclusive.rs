//! Tests exclusive directories, from which a run removes all entries that no resource owns. The plan must list those
//! entries, and a revert must restore them.

use crate::compile::catalogs::{compile, compile_errors};
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::{Armed, HostIdentity, Store, Takeover};
use mesos_iac::system::{FakeSystem, Sandbox};
use mesos_iac::{HostName, HumanDuration, Ledger, ResourceId};
use std::time::Duration;

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

/// Declares a Mesos master's flag directory as exclusive, with an exception for `*.local` files. Also declares files in
/// that directory, and a command that creates one more file there.
fn declare_flag_directory(cx: &mut Cx<'_>) {
    let directory = cx.add(directory("/etc/mesos-master").exclusive().keeping(["*.local"]));
    let quorum = cx.add(file("/etc/mesos-master/quorum").content("2\n"));
    cx.add(command(["make-ip"]).name("ip").creates("/etc/mesos-master/ip"));
    cx.add(file("/etc/mesos-master/attributes/rack").content("1\n"));
    cx.add(file("/etc/mesos-master/gone").absent());
    cx.add(service("mesos-master").running().restart_on((directory, quorum)));
}

fn compile_catalog(declare: fn(&mut Cx<'_>)) -> Catalog {
    compile(declare).hosts.remove(0).catalog
}

/// Returns a host with files left by an earlier definition, by a package and by an operator.
fn host_with_unowned_entries() -> FakeSystem {
    let mut system = FakeSystem::new().with_command(["make-ip"], 0);
    for (at, content) in [
        ("/etc/mesos-master/quorum", "2\n"),
        ("/etc/mesos-master/ip", "10.0.0.1\n"),
        ("/etc/mesos-master/attributes/rack", "1\n"),
        ("/etc/mesos-master/attributes/unmanaged", "x\n"),
        ("/etc/mesos-master/zk.local", "kept\n"),
        ("/etc/mesos-master/gone", "declared absent\n"),
        ("/etc/mesos-master/work_dir", "/var/lib/mesos\n"),
        ("/etc/mesos-master/old.d/a", "a\n"),
        ("/etc/mesos-master/old.d/sub/b", "b\n"),
        ("/srv/elsewhere", "unrelated\n"),
    ] {
        system = system.with_file(&path(at), content);
    }
    system.write_symlink(&path("/etc/mesos-master/link"), "/srv").unwrap();
    system
}

/// Returns the directory entries that a diff removes.
fn removed_entries(diff: &Diff) -> Vec<String> {
    let shown = diff.changes.iter().map(|change| {
        assert_eq!(change.to, Shown::Absent);
        format!("{}: {}", change.property, change.from)
    });
    shown.collect()
}

const UNOWNED_ENTRIES: [&str; 6] = [
    "entry link: a symbolic link to /srv",
    "entry old.d: a directory",
    "entry old.d/a: a file",
    "entry old.d/sub: a directory",
    "entry old.d/sub/b: a file",
    "entry work_dir: a file",
];

fn plan_flag_directory(catalog: &Catalog, system: &FakeSystem) -> Planned {
    let id: ResourceId = "directory[/etc/mesos-master]".parse().unwrap();
    let plan = plan(catalog, system, &Ledger::default());
    let found = plan.resources.into_iter().find(|resource| resource.id == id);
    found.unwrap().planned
}

fn run(catalog: &Catalog, system: &FakeSystem, store: &mut Store, options: &ConvergeOptions) -> Vec<Event> {
    let mut events = Vec::new();
    converge(catalog, system, store, options, &mut |event| events.push(event));
    events
}

fn changed_resources(events: &[Event]) -> Vec<(String, Diff)> {
    let changed = events.iter().filter_map(|event| match event {
        Event::ResourceFinished {
            id,
            outcome: Outcome::Changed(diff),
            ..
        } => Some((id.to_string(), diff.clone())),
        Event::ResourceFinished {
            outcome: Outcome::Failed(error),
            ..
        } => panic!("{error}"),
        _ => None,
    });
    changed.collect()
}

#[test]
fn catalog_records_which_entries_are_owned() {
    let flags = compile_catalog(declare_flag_directory);
    let json = flags.to_canonical_json().unwrap();
    let owned = r#""exclusive":{"keeping":["*.local"],"owned":["attributes","gone","ip","quorum"]}"#;
    assert!(json.contains(owned), "{json}");
    let flags: &Directory = flags.get("/etc/mesos-master").unwrap();
    assert!(flags.is_exclusive() && flags.keeps("ip") && flags.keeps("x.local") && !flags.keeps("zk"));
    // Declaring the same exclusive directory twice is not a conflict.
    compile_catalog(|cx| {
        for _ in 0..2 {
            cx.add(directory("/etc/mesos-master").exclusive());
        }
    });
}

#[test]
fn unowned_entries_are_removed_as_planned() {
    let (catalog, system) = (compile_catalog(declare_flag_directory), host_with_unowned_entries());
    let Planned::WouldChange(diff) = plan_flag_directory(&catalog, &system) else {
        panic!("{:?}", plan_flag_directory(&catalog, &system));
    };
    assert_eq!(removed_entries(&diff), UNOWNED_ENTRIES);

    system.control_unit("mesos-master.service", UnitAction::Start).unwrap();
    let mut store = Store::in_memory();
    let events = run(&catalog, &system, &mut store, &ConvergeOptions::default());
    let (first, diff) = &changed_resources(&events)[0];
    assert_eq!(
        (first.as_str(), removed_entries(diff)),
        (
            "directory[/etc/mesos-master]",
            UNOWNED_ENTRIES.map(str::to_owned).to_vec()
        )
    );
    let remaining = system.list(&path("/etc/mesos-master")).unwrap().unwrap();
    assert_eq!(remaining, ["attributes", "ip", "quorum", "zk.local"]);
    assert_eq!(
        system.text("/etc/mesos-master/attributes/unmanaged").as_deref(),
        Some("x\n")
    );
    assert_eq!(system.text("/srv/elsewhere").as_deref(), Some("unrelated\n"));
    assert_eq!(system.machine().actions.get("restart mesos-master.service"), Some(&1));

    let again = run(&catalog, &system, &mut store, &ConvergeOptions::default());
    assert_eq!(changed_resources(&again), []);
    assert_eq!(system.machine().actions.get("restart mesos-master.service"), Some(&1));
}

#[test]
fn entry_created_after_the_check_is_kept() {
    let (catalog, system) = (compile_catalog(declare_flag_directory), host_with_unowned_entries());
    let directory: &Directory = catalog.get("/etc/mesos-master").unwrap();
    let Check::Change(diff) = directory.check(&system).unwrap() else {
        panic!("the check found no entries");
    };
    let system = system.with_file(&path("/etc/mesos-master/new"), "new\n");
    directory.apply(&system, &diff).unwrap();
    assert_eq!(system.text("/etc/mesos-master/new").as_deref(), Some("new\n"));
    let Check::Change(diff) = directory.check(&system).unwrap() else {
        panic!("the check did not find the new entry");
    };
    assert_eq!(removed_entries(&diff), ["entry new: a file"]);
}

#[test]
fn revert_restores_removed_entries() {
    let temporary = tempfile::tempdir().unwrap();
    let (catalog, system) = (compile_catalog(declare_flag_directory), host_with_unowned_entries());
    let state = |system: &FakeSystem| {
        let entries = [
            "link",
            "old.d",
            "old.d/a",
            "old.d/sub",
            "old.d/sub/b",
            "work_dir",
            "gone",
        ];
        let state = entries.map(|name| {
            let at = format!("/etc/mesos-master/{name}");
            format!("{at}: {:?} {:?}", system.entry(&path(&at)).unwrap(), system.text(&at))
        });
        state.join("\n")
    };
    let before = state(&system);
    let identity = HostIdentity {
        cluster: "x".to_owned(),
        host: HostName::new("a").unwrap(),
        machine: None,
    };
    let mut store = Store::open(temporary.path(), &identity, &Takeover::default(), "anna@workstation").unwrap();
    let within = HumanDuration(Duration::from_secs(60));
    // No controller confirms the run, so it reverts itself.
    let options = ConvergeOptions {
        confirm: Some(Armed::new("anna@workstation".to_owned(), within, 0)),
        ..ConvergeOptions::default()
    };
    changed_resources(&run(&catalog, &system, &mut store, &options));
    assert_eq!(state(&system), before);
}

#[test]
fn plan_is_unknown_until_package_is_installed() {
    fn declare_directory_and_package(cx: &mut Cx<'_>) {
        declare_flag_directory(cx);
        cx.add(package("mesos").provides_path("/etc/mesos-master"));
    }
    let catalog = compile_catalog(declare_directory_and_package);
    // The package is not installed yet, and installing it may add files to the directory. The plan therefore cannot
    // know which files will have to be removed. The result is `Unknown` even if the directory has no unmanaged files
    // now.
    assert!(matches!(
        plan_flag_directory(&catalog, &host_with_unowned_entries()),
        Planned::Unknown { .. }
    ));
    let only_managed_files = FakeSystem::new().with_file(&path("/etc/mesos-master/quorum"), "2\n");
    assert!(matches!(
        plan_flag_directory(&catalog, &only_managed_files),
        Planned::Unknown { .. }
    ));

    let installed = only_managed_files.with_package("mesos", "1.11.0");
    assert_eq!(plan_flag_directory(&catalog, &installed), Planned::NoChange);
}

#[test]
fn exclusive_directory_rejects_links() {
    let catalog = compile_catalog(|cx| {
        cx.add(directory("/etc/mesos-master").exclusive());
        cx.add(file("/etc/flags/quorum").content("2\n"));
    });
    let elsewhere = || FakeSystem::new().with_file(&path("/srv/elsewhere"), "unrelated\n");
    let system = elsewhere();
    system.write_symlink(&path("/etc/mesos-master"), "/srv").unwrap();
    let Planned::Failed(error) = plan_flag_directory(&catalog, &system) else {
        panic!("entries would be removed through a link");
    };
    assert!(error.contains("/etc/mesos-master: it is a link to /srv"), "{error}");

    // Now make `/etc/flags` a symlink to the exclusive directory, so that the managed file `/etc/flags/quorum` is
    // really inside that directory. Use real files, because `FakeSystem` does not follow links in the middle of a path.
    let temporary = tempfile::tempdir().unwrap();
    let root = temporary.path().join("a");
    std::fs::create_dir_all(root.join("etc/mesos-master")).unwrap();
    std::fs::write(root.join("etc/mesos-master/quorum"), "1\n").unwrap();
    std::os::unix::fs::symlink("mesos-master", root.join("etc/flags")).unwrap();
    let sandbox = Sandbox::open(temporary.path(), &catalog, true).unwrap();
    let plan = plan(&catalog, &sandbox, &Ledger::default());
    let failed = plan.resources.iter().filter_map(|resource| match &resource.planned {
        Planned::Failed(error) => Some(format!("{}: {error}", resource.id)),
        _ => None,
    });
    assert_eq!(
        failed.collect::<Vec<_>>(),
        [
            "directory[/etc/mesos-master]: cannot remove unmanaged files: file[/etc/flags/quorum] would be \
             deleted too, because a link leads from its path to /etc/mesos-master/quorum",
            "file[/etc/flags/quorum]: directory[/etc/mesos-master] would delete it as an unmanaged file: because of a \
             link, its actual path is /etc/mesos-master/quorum; declare it with this path",
        ]
    );
}

#[test]
fn unowned_entries_are_removed_in_a_sandbox() {
    let temporary = tempfile::tempdir().unwrap();
    let catalog = compile_catalog(|cx| {
        cx.add(directory("/etc/mesos-master").exclusive());
        cx.add(file("/etc/mesos-master/quorum").content("2\n"));
    });
    let flags = temporary.path().join("a/etc/mesos-master");
    std::fs::create_dir_all(flags.join("old.d/sub")).unwrap();
    std::fs::write(flags.join("work_dir"), "x\n").unwrap();
    std::os::unix::fs::symlink(temporary.path(), flags.join("link")).unwrap();
    let sandbox = Sandbox::open(temporary.path(), &catalog, true).unwrap();
    let mut store = Store::in_memory();
    let summary = converge(&catalog, &sandbox, &mut store, &ConvergeOptions::default(), &mut |_| {});
    assert_eq!((summary.changed, summary.failed), (2, 0));
    assert_eq!(sandbox.list(&path("/etc/mesos-master")).unwrap().unwrap(), ["quorum"]);
    let again = converge(&catalog, &sandbox, &mut store, &ConvergeOptions::default(), &mut |_| {});
    assert_eq!((again.changed, again.failed), (0, 0));
}

#[test]
fn invalid_exclusive_directories_are_errors() {
    for (error, message) in [
        (
            compile_errors(|cx| {
                cx.add(directory("/etc").exclusive());
            }),
            "invalid exclusive directory /etc: it is a top-level directory",
        ),
        (
            compile_errors(|cx| {
                cx.add(directory("/home/alice").exclusive());
            }),
            "invalid exclusive directory /home/alice: it is a home directory",
        ),
        (
            compile_errors(|cx| {
                cx.add(directory("/etc/mesos").keeping(["x"]));
            }),
            "`.keeping(…)` requires `.exclusive()`",
        ),
        (
            compile_errors(|cx| {
                cx.add(directory("/etc/mesos").exclusive().keeping(["a/b"]));
            }),
            "invalid pattern \"a/b\": expected the name of a directory entry",
        ),
        (
            compile_errors(|cx| {
                cx.add(directory("/etc/mesos").exclusive().absent());
            }),
            "`.absent()` cannot be combined with `.exclusive()`",
        ),
    ] {
        assert!(error.contains(message), "{error}");
    }
}
