//! Tests that a plan predicts its run exactly. Random catalogs are planned and then applied on random file trees, and
//! the two results are compared.

use mesos_iac::converge::{ConvergeOptions, Event, Outcome, RefreshOutcome, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::PlanningSystem;
use mesos_iac::system::local::LocalSystem;
use mesos_iac::{Diff, RefreshAction, Refreshed, Rerun, ResourceId};
use proptest::collection::vec;
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::os::unix::fs::{PermissionsExt as _, symlink as make_symlink};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Existing or desired content of a path.
#[derive(Debug, Clone, PartialEq)]
enum Content {
    File { content: u8, mode: Option<u8> },
    Directory { mode: Option<u8> },
    Link { target: u8 },
    Absent,
}

/// Path on the test host, with the content that it has before the run and the content that the definition declares.
#[derive(Debug, Clone, PartialEq)]
struct TestPath {
    /// Number that names the parent directory. For example, 1 means `/srv/1`.
    parent: u8,
    existing: Content,
    desired: Content,
    /// True if a change to this file, directory or link reruns a [`Watcher`].
    is_watched: bool,
}

const MODES: [u32; 3] = [0o644, 0o600, 0o755];

fn arbitrary_content() -> impl Strategy<Value = Content> {
    let mode = || proptest::option::of(0_u8..3);
    prop_oneof![
        3 => (0_u8..3, mode()).prop_map(|(content, mode)| Content::File { content, mode }),
        1 => mode().prop_map(|mode| Content::Directory { mode }),
        1 => (0_u8..3).prop_map(|target| Content::Link { target }),
        1 => Just(Content::Absent),
    ]
}

fn arbitrary_paths() -> impl Strategy<Value = Vec<TestPath>> {
    let test_path = (0_u8..3, arbitrary_content(), arbitrary_content(), any::<bool>()).prop_map(
        |(parent, existing, desired, is_watched)| TestPath {
            parent,
            existing,
            desired,
            is_watched,
        },
    );
    vec(test_path, 1..20)
}

/// Resource that runs only when another resource changes.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.watcher", key = name)]
struct Watcher {
    name: String,
}

impl Converge for Watcher {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }

    fn refresh(&self, _: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        Ok(Refreshed::Done)
    }
}

impl Rerun for Watcher {}

#[derive(Role, Clone, PartialEq)]
#[role(name = "exactness-paths")]
struct TestPathsRole(Vec<TestPath>);

fn absolute_path(number: usize, test_path: &TestPath) -> String {
    // Of the three parent directories, `/srv/0` exists before the run, `/srv/1` is created by the run, and `/srv/2`
    // never exists.
    format!("/srv/{}/{number}", test_path.parent)
}

impl Declares for TestPathsRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(directory("/srv/0"));
        cx.add(directory("/srv/1"));
        let octal = |mode: u8| format!("{:04o}", MODES[usize::from(mode)]);
        for (number, test_path) in self.0.iter().enumerate() {
            let path = absolute_path(number, test_path);
            let watcher = |name: String| Watcher { name };
            macro_rules! add {
                ($declared:expr) => {{
                    let handle = cx.add($declared);
                    if test_path.is_watched {
                        cx.add(watcher(number.to_string()).rerun_on(handle));
                    }
                }};
            }
            match &test_path.desired {
                Content::File { content, mode } => {
                    let file = file(path).content(format!("content {content}\n"));
                    add!(match mode {
                        Some(mode) => file.mode(octal(*mode).as_str()),
                        None => file,
                    });
                }
                Content::Directory { mode } => {
                    let directory = directory(path);
                    add!(match mode {
                        Some(mode) => directory.mode(octal(*mode).as_str()),
                        None => directory,
                    });
                }
                Content::Link { target } => add!(symlink(path, format!("target-{target}"))),
                Content::Absent => add!(file(path).absent()),
            }
        }
        Ok(())
    }
}

/// Populates `root` with the files, directories and links that must exist before the run.
fn create_existing_paths(root: &Path, paths: &[TestPath]) {
    for directory in ["srv", "srv/0"] {
        std::fs::create_dir(root.join(directory)).unwrap();
    }
    for (number, test_path) in paths.iter().enumerate().filter(|(_, test_path)| test_path.parent == 0) {
        let path = root.join(absolute_path(number, test_path).trim_start_matches('/'));
        let chmod = |mode: &Option<u8>| {
            if let Some(mode) = mode {
                let mode = MODES[usize::from(*mode)];
                std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            }
        };
        match &test_path.existing {
            Content::File { content, mode } => {
                std::fs::write(&path, format!("content {content}\n")).unwrap();
                chmod(mode);
            }
            Content::Directory { mode } => {
                std::fs::create_dir(&path).unwrap();
                chmod(mode);
            }
            Content::Link { target } => make_symlink(format!("target-{target}"), &path).unwrap(),
            Content::Absent => {}
        }
    }
}

static PLANNED_RESOURCE_COUNT: AtomicUsize = AtomicUsize::new(0);
static UNKNOWN_RESOURCE_COUNT: AtomicUsize = AtomicUsize::new(0);

fn compare_plan_with_run(paths: &[TestPath]) -> std::result::Result<(), TestCaseError> {
    let root = tempfile::tempdir().unwrap();
    create_existing_paths(root.path(), paths);
    let cluster = Cluster::new("exactness").hosts(host("one").role(TestPathsRole(paths.to_vec())));
    let catalog = cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog;
    let system = LocalSystem::with_root(root.path()).unwrap();
    let mut store = Store::in_memory();
    let planned = plan(&catalog, &PlanningSystem(&system), store.ledger());
    let mut outcomes = BTreeMap::<ResourceId, Outcome>::new();
    let mut refreshed = Vec::new();
    converge(
        &catalog,
        &system,
        &mut store,
        &ConvergeOptions::default(),
        &mut |event| match event {
            Event::ResourceFinished { id, outcome, .. } => drop(outcomes.insert(id, outcome)),
            Event::RefreshFinished {
                target,
                outcome: RefreshOutcome::Done,
                ..
            } => refreshed.push(target),
            _ => {}
        },
    );
    for resource in &planned.resources {
        PLANNED_RESOURCE_COUNT.fetch_add(1, Ordering::Relaxed);
        let outcome = &outcomes[&resource.id];
        match &resource.planned {
            Planned::NoChange => prop_assert_eq!(outcome, &Outcome::NoChange, "{}", resource.id),
            Planned::WouldChange(diff) => prop_assert_eq!(outcome, &Outcome::Changed(diff.clone()), "{}", resource.id),
            Planned::Unknown { .. } => drop(UNKNOWN_RESOURCE_COUNT.fetch_add(1, Ordering::Relaxed)),
            Planned::Failed(error) => prop_assert_eq!(outcome, &Outcome::Failed(error.clone()), "{}", resource.id),
            Planned::Skipped { because } => {
                prop_assert_eq!(
                    outcome,
                    &Outcome::Skipped {
                        because: because.clone()
                    },
                    "{}",
                    resource.id
                );
            }
            _ => panic!("unexpected plan of {}", resource.id),
        }
    }
    let mut planned_refreshes: Vec<ResourceId> = planned
        .refreshes
        .iter()
        .filter(|refresh| refresh.held.is_none())
        .map(|refresh| refresh.target.clone())
        .collect();
    planned_refreshes.sort();
    refreshed.sort();
    prop_assert_eq!(planned_refreshes, refreshed);
    // Plan again after the run. This plan must predict the result of every resource, and may show changes only for
    // resources that failed or were skipped in the run.
    let again = plan(&catalog, &PlanningSystem(&system), store.ledger());
    for resource in &again.resources {
        let is_known = !matches!(resource.planned, Planned::Unknown { .. });
        prop_assert!(is_known, "{} is unknown on a converged host", resource.id);
        let failed = matches!(outcomes[&resource.id], Outcome::Failed(_) | Outcome::Skipped { .. });
        prop_assert!(
            failed || resource.planned == Planned::NoChange,
            "{}: {:?}",
            resource.id,
            resource.planned
        );
    }
    Ok(())
}

#[test]
fn plan_equals_result_of_run() {
    let mut runner = proptest::test_runner::TestRunner::new(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(150)
    });
    runner
        .run(&arbitrary_paths(), |paths| compare_plan_with_run(&paths))
        .unwrap();
    let (planned, unknown) = (
        PLANNED_RESOURCE_COUNT.load(Ordering::Relaxed),
        UNKNOWN_RESOURCE_COUNT.load(Ordering::Relaxed),
    );
    println!(
        "exactness: 150 random catalogs planned, applied and compared: {planned} resources, {unknown} of them unknown; 0 unknown on converged hosts"
    );
}
