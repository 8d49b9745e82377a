//! Tests every row of the table in `converge/refreshes.md`, which defines when a resource is restarted, reloaded or
//! rerun.

use mesos_iac::converge::{Control, ConvergeOptions, Event, Outcome, RefreshOutcome, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::{HostIdentity, Store, Takeover};
use mesos_iac::system::FakeSystem;
use mesos_iac::{Declared, HostName, RefreshAction, Refreshed, Reload, Rerun, ResourceId, Restart};
use serde::{Deserialize, Serialize};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

const TRUTH_TABLE: &str = include_str!("../../../mesos-iac/core/src/converge/refreshes.md");

/// Resource that writes a file. A test can make its `apply` or `refresh` fail by creating a marker file; see
/// [`must_fail`].
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.file", key = name)]
struct TestFile {
    name: String,
    text: String,
}

impl TestFile {
    fn file_path(&self) -> AbsPath {
        path(&format!("/srv/{}", self.name))
    }
}

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

/// Returns whether `step` must fail, which a test requests by creating the marker file `/tmp/STEP`.
fn must_fail(system: &dyn System, step: &str) -> Result<bool> {
    Ok(system.entry(&path(&format!("/tmp/{step}")))?.is_some())
}

impl Converge for TestFile {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let found = system
            .read(&self.file_path())?
            .map(|text| String::from_utf8(text).unwrap());
        let mut diff = Diff::new();
        diff.compare("text", Some(found.unwrap_or_default()), Some(self.text.clone()));
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        system.write_file(&self.file_path(), &FileWrite::new(self.text.as_bytes()))?;
        if must_fail(system, &self.name)? {
            return Err(Error::message("the test requested a failure"));
        }
        Ok(())
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        Ok(Some(format!("{:?}", system.read(&self.file_path())?)))
    }

    fn refresh(&self, system: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        if must_fail(system, &format!("refresh-{}", self.name))? {
            return Err(Error::message("the test requested a failed refresh"));
        }
        Ok(Refreshed::Done)
    }

    fn satisfies(&self, _: &Diff, _: RefreshAction) -> bool {
        true
    }

    fn is_refreshed_by_boot(&self, action: RefreshAction) -> bool {
        action != RefreshAction::Rerun
    }
}

impl Restart for TestFile {}
impl Reload for TestFile {}
impl Rerun for TestFile {}

/// Declaration of a [`TestFile`]. The fields are the file's name and text.
struct TestFileDeclaration(&'static str, String);

impl Declare for TestFileDeclaration {
    type Out = TestFile;

    fn identity(&self) -> Result<ResourceId> {
        Ok(id(self.0))
    }

    fn build(self, _: &HostView<'_>) -> Result<TestFile> {
        Ok(TestFile {
            name: self.0.to_owned(),
            text: self.1,
        })
    }
}

fn id(name: &str) -> ResourceId {
    ResourceId::new("it.file", name).unwrap()
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct RefreshKind {
    action: RefreshAction,
    is_immediate: bool,
}

/// Role in which a change of the resource `cause` refreshes the resource `target`. Of the three other resources, `root`
/// is a dependency of `cause`, `other` is a dependency of `target`, and `apart` is unrelated.
#[derive(Role, Clone, PartialEq)]
#[role(name = "refreshes")]
struct RefreshRole {
    relation: RefreshKind,
    policy: &'static str,
    text: &'static str,
    /// True if a change of the resource `root` restarts the resource `cause`.
    refreshes_cause: bool,
}

impl Declares for RefreshRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let root = cx.add(TestFileDeclaration("root", "root".into()));
        let other = cx.add(TestFileDeclaration("other", "other".into()));
        let _apart = cx.add(TestFileDeclaration("apart", "apart".into()));
        let cause = TestFileDeclaration("cause", self.text.into());
        let cause = match self.refreshes_cause {
            true => cx.add(cause.restart_on(root)),
            false => cx.add(cause.after(root)),
        };
        let target = TestFileDeclaration("target", "target".into()).after(other);
        let target: Declared<TestFileDeclaration> = match self.relation.action {
            RefreshAction::Restart => target.restart_on(cause),
            RefreshAction::Reload => target.reload_on(cause),
            RefreshAction::Rerun => target.rerun_on(cause),
        };
        let target = match self.policy {
            "despite_failures" => target.despite_failures(),
            "unless_anything_failed" => target.unless_anything_failed(),
            _ => target,
        };
        cx.add(if self.relation.is_immediate {
            target.immediately()
        } else {
            target
        });
        Ok(())
    }
}

/// Fake host, with its state directory and the definition to apply.
struct TestHost {
    system: FakeSystem,
    state: tempfile::TempDir,
    definition: RefreshRole,
}

impl TestHost {
    /// Creates a host on which only the resource `cause` differs from the definition.
    fn new(relation: RefreshKind, policy: &'static str) -> Self {
        let mut system = FakeSystem::new().with_boot("first");
        for name in ["root", "other", "apart", "target"] {
            system = system.with_file(&path(&format!("/srv/{name}")), name);
        }
        Self {
            system: system.with_file(&path("/srv/cause"), "old"),
            state: tempfile::tempdir().unwrap(),
            definition: RefreshRole {
                relation,
                policy,
                text: "new",
                refreshes_cause: false,
            },
        }
    }

    /// Overwrites `/srv/NAME` on the host, to simulate a manual edit.
    fn edit(&self, name: &str) {
        let file = path(&format!("/srv/{name}"));
        self.system.write_file(&file, &FileWrite::new(b"edited")).unwrap();
    }

    /// Makes `step` fail. A step is either the change of a resource, such as `cause`, or a refresh, such as
    /// `refresh-target`.
    fn make_fail(&self, step: &str) {
        let marker = path(&format!("/tmp/{step}"));
        self.system.write_file(&marker, &FileWrite::new(b"")).unwrap();
    }

    /// Applies the definition, and returns the outcome of the target's refresh. The run is killed at the first event
    /// for which `is_killed` returns true.
    fn run(&self, mut is_killed: impl FnMut(&Event, &Control) -> bool) -> String {
        let cluster = Cluster::new("lab").hosts(host("a").role(self.definition.clone()));
        let catalog = cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog;
        let identity = HostIdentity {
            cluster: "lab".into(),
            host: HostName::new("a").unwrap(),
            machine: None,
        };
        let options = ConvergeOptions::default();
        let mut outcomes = Vec::new();
        let result = catch_unwind(AssertUnwindSafe(|| {
            let mut store = Store::open(self.state.path(), &identity, &Takeover::default(), "the test").unwrap();
            converge(&catalog, &self.system, &mut store, &options, &mut |event| {
                if is_killed(&event, &options.control) {
                    // Simulate SIGKILL: unwinding skips all remaining steps of the executor.
                    std::panic::resume_unwind(Box::new("killed"));
                }
                if let Event::RefreshFinished { outcome, target, .. } = event
                    && target == id("target")
                {
                    outcomes.push(match outcome {
                        RefreshOutcome::Done => "delivered",
                        RefreshOutcome::Satisfied => "satisfied",
                        RefreshOutcome::Failed(_) => "failed",
                        RefreshOutcome::Held { .. } => "held",
                        RefreshOutcome::NotReached => "not reached",
                        _ => "unknown",
                    });
                }
            })
        }));
        match (result, outcomes.as_slice()) {
            (Err(_), _) => "killed".into(),
            (Ok(_), []) => "nothing".into(),
            (Ok(_), [outcome]) => (*outcome).into(),
            (Ok(_), several) => format!("several: {several:?}"),
        }
    }

    fn run_to_the_end(&self) -> String {
        self.run(|_, _| false)
    }

    fn run_killed_after_cause_changes(&self) -> String {
        self.run(|event, _| is_change_of_cause(event))
    }

    /// Simulates a run that is killed after it refreshes the target but before it records the refresh in the journal.
    /// Copies the journal when an event matches `refreshes`, and kills the run when an event matches `ends`. Then
    /// restores the copy, which lacks the record of the refresh.
    fn run_killed_after_refresh(&self, refreshes: impl Fn(&Event) -> bool, ends: impl Fn(&Event) -> bool) -> String {
        let journal = self.state.path().join("journal");
        let mut content = None;
        let outcome = self.run(|event, _| {
            if refreshes(event) {
                content = Some(std::fs::read(&journal).unwrap());
            }
            ends(event)
        });
        std::fs::write(&journal, content.unwrap()).unwrap();
        outcome
    }

    /// Restores the old content of `/srv/cause`, both in the definition and on the host.
    fn reset_cause(&mut self) {
        self.definition.text = "old";
        let file = path("/srv/cause");
        self.system.write_file(&file, &FileWrite::new(b"old")).unwrap();
    }

    /// Removes the marker files that `make_fail` creates, so that no step fails in the next run.
    fn stop_failing(&mut self) {
        for step in ["root", "other", "apart", "cause", "refresh-target"] {
            self.system.remove(&path(&format!("/tmp/{step}"))).unwrap();
        }
    }
}

fn is_change_of_cause(event: &Event) -> bool {
    matches!(event, Event::ResourceFinished { id: found, outcome: Outcome::Changed(_), .. } if *found == id("cause"))
}

/// Performs the run that a table row describes, and then a normal run. Returns the outcome of the target's refresh in
/// each of the two runs.
fn run_row(row: &str, relation: RefreshKind) -> (String, String) {
    let policy = row.split('`').nth(1).unwrap_or_default();
    let policy = ["despite_failures", "unless_anything_failed"]
        .into_iter()
        .find(|known| *known == policy);
    let mut host = TestHost::new(relation, policy.unwrap_or_default());
    let fail_dependency = |host: &TestHost| {
        host.edit("other");
        host.make_fail("other");
    };
    let fail_unrelated_resource = |host: &TestHost| {
        host.edit("apart");
        host.make_fail("apart");
    };
    let row: String = row.split(", `").next().unwrap().to_owned();
    let first = match row.as_str() {
        "is as desired" => {
            host.definition.text = "old";
            host.run_to_the_end()
        }
        "is changed" => host.run_to_the_end(),
        "is refreshed itself" => {
            host.definition.text = "old";
            host.definition.refreshes_cause = true;
            host.system
                .write_file(&path("/srv/cause"), &FileWrite::new(b"old"))
                .unwrap();
            host.edit("root");
            host.run_to_the_end()
        }
        "fails while it is changed" => {
            host.make_fail("cause");
            host.run_to_the_end()
        }
        "is skipped" => {
            host.edit("root");
            host.make_fail("root");
            host.run_to_the_end()
        }
        "is changed, and the target is started after that" => {
            host.edit("target");
            host.run_to_the_end()
        }
        "is changed, and the refresh fails" => {
            host.make_fail("refresh-target");
            host.run_to_the_end()
        }
        "is changed, and something else that the target needs fails"
        | "is changed, something that the target needs fails" => {
            fail_dependency(&host);
            host.run_to_the_end()
        }
        "is changed, and something that the target doesn't need fails"
        | "is changed, something that the target doesn't need fails" => {
            fail_unrelated_resource(&host);
            host.run_to_the_end()
        }
        "is changed, and the run is stopped" => host.run(|event, control| {
            if is_change_of_cause(event) {
                control.stop();
            }
            false
        }),
        "is changed, and the run is killed" => host.run_killed_after_cause_changes(),
        "is about to be changed, and the run is killed before the change" => {
            // The run writes the journal before its first change. Make that change fail, and kill the run when it
            // reports the failure. This leaves a journal but an unchanged host.
            host.system = std::mem::take(&mut host.system).failing_at(1);
            host.run(|event, _| {
                matches!(
                    event,
                    Event::ResourceFinished {
                        outcome: Outcome::Failed(_),
                        ..
                    }
                )
            })
        }
        "is changed, the run is killed, and the host reboots" => {
            let first = host.run_killed_after_cause_changes();
            host.system = std::mem::take(&mut host.system).with_boot("second");
            first
        }
        "is changed, the run is killed, and the definition and the host return to their previous state" => {
            let first = host.run_killed_after_cause_changes();
            host.reset_cause();
            first
        }
        "is changed, the run is killed after the delivery, and the definition and the host return to their previous state" =>
        {
            let refresh = format!("{} {}", relation.action, id("target"));
            let first = host.run_killed_after_refresh(
                |event| matches!(event, Event::Working(phase) if *phase == refresh),
                |event| matches!(event, Event::RefreshFinished { .. }),
            );
            host.reset_cause();
            first
        }
        "is changed, the run is killed after the target's start, and the definition and the host return to their previous state" =>
        {
            host.edit("target");
            let target = id("target").to_string();
            let first = host.run_killed_after_refresh(
                |event| matches!(event, Event::ResourceFinished { id: found, .. } if found.to_string() == target),
                |event| matches!(event, Event::RefreshFinished { .. }),
            );
            host.reset_cause();
            first
        }
        unknown => panic!("unknown row: {unknown}"),
    };
    host.stop_failing();
    (first, host.run_to_the_end())
}

/// Parses the Markdown table in `TRUTH_TABLE`, and returns the cells of each row below the header.
fn table_rows() -> Vec<[&'static str; 3]> {
    let lines = TRUTH_TABLE.lines().filter(|line| line.starts_with('|')).skip(2);
    let cells = |line: &'static str| {
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        cells.try_into().unwrap()
    };
    lines.map(cells).collect()
}

fn refresh_kinds() -> impl Iterator<Item = RefreshKind> {
    let actions = [RefreshAction::Restart, RefreshAction::Reload, RefreshAction::Rerun];
    actions
        .into_iter()
        .flat_map(|action| [false, true].map(|is_immediate| RefreshKind { action, is_immediate }))
}

#[test]
fn every_row_is_correct_for_all_refreshes() {
    let rows = table_rows();
    assert!(rows.len() > 10, "no table found in {TRUTH_TABLE}");
    let mut wrong = Vec::new();
    println!(
        "truth-table: {} rows, each for {} relations",
        rows.len(),
        refresh_kinds().count()
    );
    for [row, first, next] in rows {
        for relation in refresh_kinds() {
            // The table assumes a restart or reload, which a reboot makes unnecessary. A reboot does not run a pending
            // command, so for `Rerun` the next run must still deliver the refresh.
            let is_unsatisfied = row.ends_with("boots") && relation.action == RefreshAction::Rerun;
            let next = if is_unsatisfied { "delivered" } else { next };
            let found = run_row(row, relation);
            if found != (first.to_owned(), next.to_owned()) {
                wrong.push(format!(
                    "{relation:?}: the cause {row}: expected {:?}, found {found:?}",
                    (first, next)
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn killed_run_leaves_a_journal() {
    let host = TestHost::new(refresh_kinds().next().unwrap(), "");
    host.run_killed_after_cause_changes();
    assert!(Path::new(&host.state.path().join("journal")).exists());
}
