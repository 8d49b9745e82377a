//! In-memory benchmark of the engine. It times compiling and linting a large cluster. It also times compiling and
//! converging large resource graphs, and the bridge's rendering of many tasks.
//!
//! Run it with `cargo bench -p mesos-iac --bench engine`. The last lines of the output contain the results.
#![expect(clippy::print_stdout, reason = "benchmarks print their results")]
#![expect(clippy::expect_used, reason = "a benchmark cannot run with an invalid definition")]

use criterion::{BenchmarkId, Criterion, SamplingMode};
use mesos_iac::bridge::{self, BridgeConfig, HostNames, Routing};
use mesos_iac::converge::{ConvergeOptions, converge};
#[cfg(feature = "roles")]
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;
use mesos_iac::words::CommandLine;
use mesos_iac::{Rerun, ResourceId, Work};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hint::black_box;
use std::ops::Range;
use std::time::{Duration, Instant};

/// Target duration for compiling [`HOST_COUNT`] hosts.
const COMPILE_GOAL: Duration = Duration::from_secs(1);

/// Target duration for checking all lints on [`HOST_COUNT`] hosts.
#[cfg(feature = "roles")]
const LINT_GOAL: Duration = Duration::from_secs(1);

/// Target duration for compiling or converging a graph of [`LARGE_GRAPH_SIZE`] resources.
const GRAPH_GOAL: Duration = Duration::from_millis(200);

/// Number of hosts in the large cluster.
const HOST_COUNT: usize = 1000;

/// Number of resources per host.
const RESOURCES_PER_HOST: usize = 100;

/// Number of resources in a large graph.
const LARGE_GRAPH_SIZE: usize = 10_000;

/// Number of resources in a smaller graph. Timing both sizes shows how the duration grows with the size.
const HALF_GRAPH_SIZE: usize = LARGE_GRAPH_SIZE / 2;

/// Number of resources in a row of [`GraphShape::Grid`]. With `LARGE_GRAPH_SIZE` resources, the grid is square.
const GRID_WIDTH: usize = 100;

fn main() {
    let mut criterion = Criterion::default()
        .sample_size(10)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(3))
        .without_plots()
        .configure_from_args();
    let mut figures = vec![measure_compile(&mut criterion), measure_bridge(&mut criterion)];
    #[cfg(feature = "roles")]
    figures.push(measure_lints(&mut criterion));
    for shape in [
        GraphShape::Chain,
        GraphShape::Fan,
        GraphShape::Grid,
        GraphShape::Funnel,
        GraphShape::Halves,
    ] {
        figures.extend(measure_graph(&mut criterion, shape));
    }
    criterion.final_summary();
    figures.into_iter().flatten().for_each(|figure| println!("{figure}"));
}

/// Returns the median duration of `work`. Returns `None` if criterion skips this benchmark.
fn measure_median(
    criterion: &mut Criterion,
    group: &str,
    name: BenchmarkId,
    mut work: impl FnMut(),
) -> Option<Duration> {
    let mut durations = Vec::new();
    let mut group = criterion.benchmark_group(group);
    group.sampling_mode(SamplingMode::Flat);
    group.bench_function(name, |bencher| {
        bencher.iter_custom(|times| {
            let each = (0..times).map(|_| {
                let started = Instant::now();
                work();
                started.elapsed()
            });
            let each: Vec<Duration> = each.collect();
            durations.extend_from_slice(&each);
            each.iter().sum()
        });
    });
    group.finish();
    durations.sort_unstable();
    durations.get(durations.len() / 2).copied()
}

/// Attributes that the benchmark's file template uses.
#[derive(Attributes)]
#[attributes(prefix = "bench")]
struct BenchAttributes {
    #[attr(default = "MesosCluster")]
    mesos_cluster_name: String,
}

#[derive(Template)]
#[template(source = "cluster={{ cluster_name }}\nnumber={{ number }}\nhost={{ host }}\n")]
struct ConfigTemplate {
    cluster_name: String,
    number: usize,
    host: String,
}

/// Role with the resources of a typical host: packages, a user, directories, a service, and files from a template.
#[derive(Role, Clone)]
#[role(name = "daemon")]
struct DaemonRole;

impl Declares for DaemonRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(package("mesos"));
        cx.add(package("zookeeper"));
        cx.add(user("mesos").system().shell("/usr/sbin/nologin"));
        for path in ["/etc/mesos", "/etc/mesos-slave", "/var/lib/mesos", "/var/log/mesos"] {
            cx.add(directory(path).owner("mesos").mode("0755"));
        }
        let host = cx.host().name().to_string();
        let mut files = Vec::new();
        // The role declares seven resources above and one service below. Add enough files to reach
        // `RESOURCES_PER_HOST`.
        for number in 7..RESOURCES_PER_HOST - 1 {
            let flag = ConfigTemplate {
                cluster_name: cx.get(BenchAttributes::MESOS_CLUSTER_NAME)?,
                number,
                host: host.clone(),
            };
            files.push(
                cx.add(
                    file(format!("/etc/mesos-slave/flag{number}"))
                        .content(flag)
                        .owner("mesos"),
                ),
            );
        }
        cx.add(service("mesos-slave").enabled().running().restart_on(files));
        Ok(())
    }
}

fn large_cluster() -> Cluster {
    let last = HOST_COUNT - 1;
    Cluster::new("bench")
        .hosts(hosts(&format!("node[0-{last}]")).role(DaemonRole))
        .build()
        .expect("the definition is in order")
}

/// Measures the time to run all lints on all hosts. Every host triggers a lint, so the time includes creating findings.
#[cfg(feature = "roles")]
fn measure_lints(criterion: &mut Criterion) -> Option<String> {
    let cluster = large_cluster();
    let compiled = cluster.compile().expect("the definition is in order");
    assert!(lint::check(&cluster, &compiled).found.len() >= HOST_COUNT);
    let name = BenchmarkId::new("lints", format!("{HOST_COUNT}x{RESOURCES_PER_HOST}"));
    let median = measure_median(criterion, "cluster", name, || {
        black_box(lint::check(&cluster, &compiled));
    })?;
    let (median, goal, lints) = (median.as_secs_f64(), LINT_GOAL.as_secs_f64(), lint::all().len());
    Some(format!(
        "benches: {lints} lints over {HOST_COUNT} hosts of {RESOURCES_PER_HOST} resources: {median:.2} s (goal: at most {goal} s)"
    ))
}

fn measure_compile(criterion: &mut Criterion) -> Option<String> {
    let cluster = large_cluster();
    let compiled = cluster.compile().expect("the definition is in order");
    assert!(
        compiled
            .hosts
            .iter()
            .all(|host| host.catalog.entries.len() == RESOURCES_PER_HOST)
    );
    assert_eq!(compiled.hosts.len(), HOST_COUNT);
    drop(compiled);
    let name = BenchmarkId::new("compile", format!("{HOST_COUNT}x{RESOURCES_PER_HOST}"));
    let median = measure_median(criterion, "cluster", name, || {
        black_box(cluster.compile().expect("the definition is in order"));
    })?;
    let (median, goal) = (median.as_secs_f64(), COMPILE_GOAL.as_secs_f64());
    Some(format!(
        "benches: compile of {HOST_COUNT} hosts of {RESOURCES_PER_HOST} resources: {median:.2} s (goal: at most {goal} s)"
    ))
}

/// Pattern of the dependencies between the resources of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GraphShape {
    /// Each resource depends on the previous one.
    Chain,
    /// The first resource is a directory. All other resources are inside it, so they depend on it automatically.
    Fan,
    /// Each resource depends on its neighbors to the left and above.
    Grid,
    /// The last resource reruns when any other resource changes.
    Funnel,
    /// Each resource in the second half depends on the whole first half.
    Halves,
}

impl fmt::Display for GraphShape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Chain => "chain",
            Self::Fan => "fan",
            Self::Grid => "grid",
            Self::Funnel => "funnel",
            Self::Halves => "pair of halves",
        })
    }
}

/// Dummy resource that declares a write to `path`, but never touches the file. If `differs` is set, `check` always
/// reports that a change is needed.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "bench.node", key = path)]
struct DummyNode {
    path: AbsPath,
    differs: bool,
}

impl Converge for DummyNode {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        diff.compare("done", Some(!self.differs), Some(true));
        Ok(diff.into())
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn refresh(&self, _: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        Ok(Refreshed::Done)
    }

    fn effects(&self) -> Effects {
        Effects::none().write(Effect::Path(self.path.clone()))
    }
}

impl Rerun for DummyNode {}

/// Builder for a [`DummyNode`].
struct DummyNodeBuilder(DummyNode);

impl Declare for DummyNodeBuilder {
    type Out = DummyNode;

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("bench.node", self.0.path.as_str())?)
    }

    fn build(self, _: &HostView<'_>) -> Result<DummyNode> {
        Ok(self.0)
    }
}

#[derive(Role, Clone)]
#[role(name = "graph")]
struct GraphRole {
    shape: GraphShape,
    count: usize,
}

impl Declares for GraphRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if self.shape != GraphShape::Halves {
            return self.declare_nodes(0..self.count, cx);
        }
        let half = self.count / 2;
        let first = cx.stage("first", |cx| self.declare_nodes(0..half, cx));
        cx.stage("then", |cx| {
            cx.after(first);
            self.declare_nodes(half..self.count, cx)
        });
        Ok(())
    }
}

impl GraphRole {
    fn declare_nodes(&self, numbers: Range<usize>, cx: &mut Cx<'_>) -> Result<()> {
        let mut nodes = Vec::with_capacity(numbers.len());
        for number in numbers {
            let path = match (self.shape, number) {
                (GraphShape::Fan, 0) => AbsPath::new("/srv")?,
                _ => AbsPath::new(format!("/srv/{number}"))?,
            };
            let node = DummyNodeBuilder(DummyNode { path, differs: true });
            nodes.push(match self.shape {
                GraphShape::Chain => cx.add(node.after(nodes.last().copied())),
                GraphShape::Grid => {
                    let left = (number % GRID_WIDTH > 0).then(|| nodes[number - 1]);
                    let above = number.checked_sub(GRID_WIDTH).map(|above| nodes[above]);
                    cx.add(node.after((left, above)))
                }
                GraphShape::Funnel if number + 1 == self.count => cx.add(node.rerun_on(nodes.clone())),
                GraphShape::Fan | GraphShape::Funnel | GraphShape::Halves => cx.add(node),
            });
        }
        Ok(())
    }
}

/// Measures how long a resource graph takes to compile and to converge. Only the engine's own work is timed: every
/// resource needs a change that does nothing, and the journal stays in memory.
fn measure_graph(criterion: &mut Criterion, shape: GraphShape) -> [Option<String>; 2] {
    let [mut compiles, mut runs] = [[None; 2]; 2];
    for (place, count) in [HALF_GRAPH_SIZE, LARGE_GRAPH_SIZE].into_iter().enumerate() {
        let cluster = Cluster::new("bench")
            .hosts(host("one").role(GraphRole { shape, count }))
            .build()
            .expect("the definition is in order");
        let compile = || cluster.compile().expect("the definition is in order");
        let catalog = compile().hosts.remove(0).catalog;
        assert_eq!(catalog.resources().count(), count);
        compiles[place] = measure_median(criterion, "compile", BenchmarkId::new(shape.to_string(), count), || {
            black_box(compile());
        });
        let system = FakeSystem::new();
        runs[place] = measure_median(
            criterion,
            "converge",
            BenchmarkId::new(shape.to_string(), count),
            || {
                let mut store = Store::in_memory();
                let options = ConvergeOptions::default();
                let summary = converge(&catalog, &system, &mut store, &options, &mut |event| {
                    black_box(event);
                });
                assert_eq!(summary.changed, count, "{summary:?}");
            },
        );
    }
    [("compile", compiles), ("converge", runs)].map(|(pass, [half, large])| {
        let (half, large) = (half?.as_secs_f64(), large?.as_secs_f64());
        let (ratio, goal) = (large / half, GRAPH_GOAL.as_secs_f64());
        Some(format!(
            "benches: {pass} of a {shape} of {LARGE_GRAPH_SIZE} resources: {large:.3} s (goal: at most {goal} s), {ratio:.2} x that of {HALF_GRAPH_SIZE}"
        ))
    })
}

/// Compares the time to read and render 10,000 tasks of Marathon with that for 1,000.
fn measure_bridge(criterion: &mut Criterion) -> Option<String> {
    let mut config = BridgeConfig {
        format: bridge::BRIDGE_FORMAT,
        marathons: Vec::new(),
        credentials: BTreeMap::new(),
        routing: Routing::Ports { lowest: 1 },
        bind: [0, 0, 0, 0].into(),
        haproxy: "2.6".parse().expect("the version is valid"),
        reserved_ports: BTreeSet::new(),
        output: AbsPath::new("/unused.cfg").expect("the path is valid"),
        validate: CommandLine::new(["true", "{}"]).expect("the command is valid"),
        reload: CommandLine::new(["true"]).expect("the command is valid"),
        state: AbsPath::new("/unused").expect("the path is valid"),
    };
    let domain = "example.com".to_owned();
    let routings = [config.routing.clone(), Routing::HostNames { domain, port: 80 }];
    let describe_app = |app: usize| {
        let tasks: Vec<_> = (0..10).map(|task| format!("10.0.0.{task}:{}", 31_000 + app)).collect();
        format!("app{app}\t{}\t{}\n", 10_000 + app, tasks.join("\t"))
    };

    let [small, large] = [1_000, 10_000].map(|tasks| {
        let text: String = (0..tasks / 10).map(describe_app).collect();
        measure_median(criterion, "bridge", BenchmarkId::new("tasks", tasks), || {
            for routing in &routings {
                config.routing = routing.clone();
                let file = bridge::render(
                    &config,
                    &bridge::parse_tasks(&text),
                    &HostNames::new(),
                    &BTreeSet::new(),
                );
                assert_eq!(file.servers, tasks);
            }
        })
    });

    let ratio = large?.div_duration_f64(small?);
    Some(format!(
        "benches: bridge with 10000 tasks: {ratio:.1} x the time of 1000"
    ))
}
