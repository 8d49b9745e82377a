//! Property tests that apply random dependency graphs in which some resources fail.

use mesos_iac::converge::{ConvergeOptions, Event, Outcome, RefreshOutcome, Summary, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;
use mesos_iac::{RefreshAction, Refreshed, Rerun, ResourceId, Work};
use proptest::collection::vec;
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

/// A test resource that writes a file. It fails the test if it runs before its dependencies have written their files.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.step", key = number)]
struct Step {
    number: usize,
    needs: Vec<usize>,
    is_parallel: bool,
}

impl Step {
    fn step_path(number: usize) -> AbsPath {
        AbsPath::new(format!("/srv/{number}")).unwrap()
    }

    /// Returns the path of the marker file that makes the step fail.
    fn failure_marker(number: usize) -> AbsPath {
        AbsPath::new(format!("/tmp/{number}")).unwrap()
    }

    fn step_content(number: usize) -> Vec<u8> {
        format!("step {number}\n").into_bytes()
    }
}

impl Converge for Step {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let found = system.read(&Self::step_path(self.number))?;
        let mut diff = Diff::new();
        diff.compare("done", Some(found == Some(Self::step_content(self.number))), Some(true));
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        for needed in &self.needs {
            let is_done = system.read(&Self::step_path(*needed))? == Some(Self::step_content(*needed));
            assert!(is_done, "step {} ran before step {needed}", self.number);
        }
        if system.entry(&Self::failure_marker(self.number))?.is_some() {
            return Err(Error::message("the step has a trap"));
        }
        let content = Self::step_content(self.number);
        Ok(system.write_file(&Self::step_path(self.number), &FileWrite::new(&content))?)
    }

    fn work(&self, _: &Diff) -> Work {
        if self.is_parallel { Work::Beside } else { Work::Alone }
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let found = system.read(&Self::step_path(self.number))?;
        Ok(Some(format!("{found:?}")))
    }

    fn refresh(&self, system: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        let mark = AbsPath::new(format!("/run/{}", self.number)).unwrap();
        system.write_file(&mark, &FileWrite::new(b"refreshed\n"))?;
        Ok(Refreshed::Done)
    }
}

impl Rerun for Step {}

/// Declaration of a [`Step`], to which dependencies can be added.
struct StepBuilder(Step);

impl Declare for StepBuilder {
    type Out = Step;

    fn identity(&self) -> Result<ResourceId> {
        Ok(step_id(self.0.number))
    }

    fn build(self, _: &HostView<'_>) -> Result<Step> {
        Ok(self.0)
    }
}

fn step_id(number: usize) -> ResourceId {
    ResourceId::new("it.step", number.to_string()).unwrap()
}

/// Randomly generated properties of a step.
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "the properties are independent")]
struct StepProperties {
    /// Sort key for the order in which the steps are declared. This order is independent of the dependencies.
    position: u32,
    /// Bit mask of the steps that this step depends on. Only the bits of lower-numbered steps count.
    needs: u32,
    /// Bit mask of the steps that trigger a rerun of this step when they change. Only the bits of lower-numbered steps
    /// count.
    rerun_on: u32,
    is_parallel: bool,
    is_immediate: bool,
    /// True if the step's file already exists before the run.
    is_done: bool,
    fails: bool,
    /// True if the step depends on the previous stage. Ignored in graphs without stages.
    is_after_previous_stage: bool,
    /// True if this step's stage depends on the stage before the previous one. Only the value in the first step of each
    /// stage is used.
    has_stage_dependency: bool,
}

/// Number of steps in a stage.
const STEPS_PER_STAGE: usize = 4;

/// Returns whether the steps are divided into stages. About half of the generated graphs have stages.
fn has_stages(graph: &[StepProperties]) -> bool {
    graph.first().is_some_and(|properties| properties.position % 2 == 1)
}

/// Returns the range of step indices that belong to stage `number`.
fn steps_in_stage(number: usize, graph: &[StepProperties]) -> std::ops::Range<usize> {
    number * STEPS_PER_STAGE..graph.len().min((number + 1) * STEPS_PER_STAGE)
}

impl StepProperties {
    /// Returns the steps before step `number` whose bits are set in `mask`.
    fn earlier_steps(mask: u32, number: usize) -> impl Iterator<Item = usize> {
        (0..number).filter(move |other| mask & (1 << (other % 32)) != 0)
    }
}

fn arbitrary_graph() -> impl Strategy<Value = Vec<StepProperties>> {
    // A bit mask selects the earlier steps that a step depends on. The closure `sparse` combines two random numbers
    // with `&`, so only about a quarter of the bits are set.
    let sparse = || (any::<u32>(), any::<u32>()).prop_map(|(one, other)| one & other);
    let properties = (
        any::<u32>(),
        sparse(),
        sparse(),
        any::<u32>(),
        any::<[bool; 4]>(),
        any::<[bool; 3]>(),
    )
        .prop_map(
            |(
                position,
                needs,
                some,
                others,
                [is_parallel, is_immediate, is_done, fails],
                [fails_too, is_after_previous_stage, has_stage_dependency],
            )| StepProperties {
                position,
                needs,
                rerun_on: some & others,
                is_parallel,
                is_immediate,
                is_done,
                fails: fails && fails_too,
                is_after_previous_stage,
                has_stage_dependency,
            },
        );
    vec(properties, 1..24)
}

#[derive(Role, Clone)]
#[role(name = "steps")]
struct StepsRole(Vec<StepProperties>);

impl StepsRole {
    /// Declares the steps in the range, sorted by their `position`. `before` is the previous stage, if any.
    fn declare_steps(&self, steps: std::ops::Range<usize>, cx: &mut Cx<'_>, before: Option<Stage>) {
        let graph = &self.0;
        let mut numbers: Vec<usize> = steps.collect();
        numbers.sort_by_key(|number| graph[*number].position);
        for number in numbers {
            let properties = &graph[number];
            let named = |mask| {
                let named =
                    StepProperties::earlier_steps(mask, number).map(|other| resource::<Step>(other.to_string()));
                named.collect::<Vec<_>>()
            };
            let step = StepBuilder(Step {
                number,
                needs: dependencies_of(graph, number).into_iter().collect(),
                is_parallel: properties.is_parallel,
            });
            let declared = step
                .after(named(properties.needs))
                .after(before.filter(|_| properties.is_after_previous_stage))
                .rerun_on(named(properties.rerun_on));
            cx.add(if properties.is_immediate {
                declared.immediately()
            } else {
                declared
            });
        }
    }
}

impl Declares for StepsRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let graph = &self.0;
        if !has_stages(graph) {
            self.declare_steps(0..graph.len(), cx, None);
            return Ok(());
        }
        let mut stages: Vec<Stage> = Vec::new();
        for number in 0..graph.len().div_ceil(STEPS_PER_STAGE) {
            let steps = steps_in_stage(number, graph);
            let two_before = number.checked_sub(2).map(|number| stages[number]);
            let added = cx.stage(number.to_string(), |cx| {
                cx.after(two_before.filter(|_| graph[steps.start].has_stage_dependency));
                self.declare_steps(steps, cx, stages.last().copied());
            });
            stages.push(added);
        }
        Ok(())
    }
}

/// Returns the steps that step `number` depends on, either directly or through a dependency on their whole stage.
fn dependencies_of(graph: &[StepProperties], number: usize) -> BTreeSet<usize> {
    let mut needs: BTreeSet<usize> =
        StepProperties::earlier_steps(graph[number].needs | graph[number].rerun_on, number).collect();
    if has_stages(graph) {
        let own_stage = number / STEPS_PER_STAGE;
        if graph[number].is_after_previous_stage && own_stage >= 1 {
            needs.extend(steps_in_stage(own_stage - 1, graph));
        }
        if graph[own_stage * STEPS_PER_STAGE].has_stage_dependency && own_stage >= 2 {
            needs.extend(steps_in_stage(own_stage - 2, graph));
        }
    }
    needs
}

fn compile(graph: &[StepProperties]) -> Catalog {
    let cluster = Cluster::new("graphs")
        .hosts(host("one").role(StepsRole(graph.to_vec())))
        .build()
        .unwrap();
    cluster.compile().unwrap().hosts.remove(0).catalog
}

/// Returns a host that already has the file of each step with `is_done` set. If `has_failures` is set, the host also
/// has the marker files that make steps fail.
fn prepare_host(graph: &[StepProperties], has_failures: bool) -> FakeSystem {
    let mut system = FakeSystem::new();
    for (number, properties) in graph.iter().enumerate() {
        if properties.is_done {
            system = system.with_file(&Step::step_path(number), Step::step_content(number));
        }
        if properties.fails && has_failures {
            system = system.with_file(&Step::failure_marker(number), "");
        }
    }
    system
}

fn run(catalog: &Catalog, system: &FakeSystem, store: &mut Store, workers: usize) -> (Vec<Event>, Summary) {
    let options = ConvergeOptions {
        workers: NonZeroUsize::new(workers).unwrap(),
        ..ConvergeOptions::default()
    };
    let mut events = Vec::new();
    let summary = converge(catalog, system, store, &options, &mut |event| events.push(event));
    (events, summary)
}

/// Returns the outcomes of the steps in the order of their events.
fn outcomes(events: &[Event]) -> Vec<(ResourceId, Outcome)> {
    let outcome = |event: &Event| match event {
        Event::ResourceFinished { id, outcome, .. } => Some((id.clone(), outcome.clone())),
        _ => None,
    };
    events.iter().filter_map(outcome).collect()
}

fn refresh_outcomes(events: &[Event]) -> BTreeMap<ResourceId, RefreshOutcome> {
    let mut refreshes = BTreeMap::new();
    for event in events {
        if let Event::RefreshFinished { target, outcome, .. } = event {
            let earlier = refreshes.insert(target.clone(), outcome.clone());
            assert_eq!(earlier, None, "{target} had two refreshes in one run");
        }
    }
    refreshes
}

fn read_step_files(system: &FakeSystem, count: usize) -> Vec<(Option<String>, Option<String>)> {
    let files = |number| {
        (
            system.text(&format!("/srv/{number}")),
            system.text(&format!("/run/{number}")),
        )
    };
    (0..count).map(files).collect()
}

/// Numbers of the steps that are expected to fail, be skipped or change. They are computed independently of the
/// scheduler.
struct ExpectedOutcomes {
    failed: BTreeSet<usize>,
    skipped: BTreeSet<usize>,
    changed: BTreeSet<usize>,
}

fn expected_outcomes(graph: &[StepProperties]) -> ExpectedOutcomes {
    let mut expected = ExpectedOutcomes {
        failed: BTreeSet::new(),
        skipped: BTreeSet::new(),
        changed: BTreeSet::new(),
    };
    for (number, properties) in graph.iter().enumerate() {
        let is_blocked = |other: &usize| expected.failed.contains(other) || expected.skipped.contains(other);
        if dependencies_of(graph, number).iter().any(is_blocked) {
            expected.skipped.insert(number);
        } else if properties.is_done {
        } else if properties.fails {
            expected.failed.insert(number);
        } else {
            expected.changed.insert(number);
        }
    }
    expected
}

/// Returns a copy of the catalog with shuffled entries. Each entry still comes after its dependencies.
fn shuffle_catalog(catalog: &Catalog, seed: u64) -> Catalog {
    let mut catalog = catalog.clone();
    let mut remaining = std::mem::take(&mut catalog.entries);
    let mut state = seed | 1;
    while !remaining.is_empty() {
        let done: BTreeSet<&ResourceId> = catalog.entries.iter().map(|entry| &entry.id).collect();
        let is_ready = |entry: &mesos_iac::Entry| entry.after.iter().all(|edge| done.contains(&edge.on));
        let ready: Vec<usize> = (0..remaining.len()).filter(|at| is_ready(&remaining[*at])).collect();
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        let at = ready[usize::try_from(state % ready.len() as u64).unwrap()];
        catalog.entries.push(remaining.remove(at));
    }
    catalog
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(200) })]

    #[test]
    fn failure_skips_only_dependent_resources(graph in arbitrary_graph(), workers in 1_usize..5) {
        let (catalog, system) = (compile(&graph), prepare_host(&graph, true));
        let (events, _) = run(&catalog, &system, &mut Store::in_memory(), workers);
        let expected = expected_outcomes(&graph);
        let mut finished = BTreeSet::new();
        for (id, outcome) in outcomes(&events) {
            let number: usize = id.key.parse().unwrap();
            for needed in dependencies_of(&graph, number) {
                prop_assert!(finished.contains(&needed), "{number} finished before {needed}");
            }
            prop_assert!(finished.insert(number));
            prop_assert_eq!(matches!(outcome, Outcome::Failed(_)), expected.failed.contains(&number), "{}", number);
            prop_assert_eq!(matches!(outcome, Outcome::Skipped { .. }), expected.skipped.contains(&number), "{}", number);
            prop_assert_eq!(matches!(outcome, Outcome::Changed(_)), expected.changed.contains(&number), "{}", number);
        }
        prop_assert_eq!(finished.len(), graph.len());
    }

    #[test]
    fn each_refresh_happens_once_despite_failures(graph in arbitrary_graph(), workers in 1_usize..5) {
        let (catalog, system) = (compile(&graph), prepare_host(&graph, true));
        let mut store = Store::in_memory();
        let first = refresh_outcomes(&run(&catalog, &system, &mut store, workers).0);
        let expected = expected_outcomes(&graph);
        let is_blocked = |number: usize| expected.failed.contains(&number) || expected.skipped.contains(&number);
        for (number, properties) in graph.iter().enumerate() {
            let has_cause = StepProperties::earlier_steps(properties.rerun_on, number).any(|cause| expected.changed.contains(&cause));
            let outcome = first.get(&step_id(number));
            if has_cause {
                let is_held = matches!(outcome, Some(RefreshOutcome::Held { .. }));
                prop_assert_eq!(is_held, is_blocked(number), "{}: {:?}", number, outcome);
                prop_assert_eq!(outcome == Some(&RefreshOutcome::Done), !is_blocked(number), "{}: {:?}", number, outcome);
            } else {
                // None of the steps in `rerun_on` made a successful change, so this step must not be refreshed now. If
                // one of those steps failed, it may have made a partial change, so the refresh may stay pending
                // (`Held`).
                prop_assert!(matches!(outcome, None | Some(RefreshOutcome::Held { .. })), "{}: {:?}", number, outcome);
            }
        }
        for (number, _) in graph.iter().enumerate() {
            system.remove(&Step::failure_marker(number)).unwrap();
        }
        let (events, summary) = run(&catalog, &system, &mut store, workers);
        prop_assert!(summary.is_success());
        let second = refresh_outcomes(&events);
        for (number, properties) in graph.iter().enumerate() {
            let has_cause = StepProperties::earlier_steps(properties.rerun_on, number).any(|cause| !graph[cause].is_done);
            let was_done = first.get(&step_id(number)) == Some(&RefreshOutcome::Done);
            let is_done = second.get(&step_id(number)) == Some(&RefreshOutcome::Done);
            prop_assert_eq!(was_done || is_done, has_cause, "{}", number);
        }
        let (events, summary) = run(&catalog, &system, &mut store, workers);
        prop_assert_eq!((summary.changed, summary.refreshed, refresh_outcomes(&events).len()), (0, 0, 0));
    }

    #[test]
    fn every_valid_order_has_the_same_result(
        graph in arbitrary_graph(),
        seeds in any::<[u64; 2]>(),
        workers in 1_usize..5,
    ) {
        let catalog = compile(&graph);
        let result = |catalog: &Catalog, workers| {
            let system = prepare_host(&graph, true);
            run(catalog, &system, &mut Store::in_memory(), workers);
            read_step_files(&system, graph.len())
        };
        let as_compiled = result(&catalog, 1);
        for seed in seeds {
            prop_assert_eq!(&result(&shuffle_catalog(&catalog, seed), workers), &as_compiled);
        }
    }

    #[test]
    fn catalogs_are_deterministic_and_deserializable(graph in arbitrary_graph()) {
        let catalog = compile(&graph);
        let json = serde_json::to_string(&catalog).unwrap();
        prop_assert_eq!(&json, &serde_json::to_string(&compile(&graph)).unwrap());
        let back: Catalog = serde_json::from_str(&json).unwrap();
        prop_assert_eq!(back.digest().unwrap(), catalog.digest().unwrap());
        prop_assert!(back == catalog);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(40) })]

    #[test]
    fn next_run_recovers_from_any_failed_change(graph in arbitrary_graph()) {
        let catalog = compile(&graph);
        let undisturbed = prepare_host(&graph, false);
        run(&catalog, &undisturbed, &mut Store::in_memory(), 1);
        for step in 1..=undisturbed.changes() {
            let mut store = Store::in_memory();
            let system = prepare_host(&graph, false).failing_at(step);
            let (_, summary) = run(&catalog, &system, &mut store, 1);
            prop_assert!(!summary.is_success(), "change {} failed, but the run succeeded", step);
            let (_, summary) = run(&catalog, &system, &mut store, 1);
            prop_assert!(summary.is_success());
            prop_assert_eq!(read_step_files(&system, graph.len()), read_step_files(&undisturbed, graph.len()), "{}", step);
        }
    }
}
