use super::{apply, assert_contains, file_text, hosts_with_input, unknown_reason, write_file};
use mesos_iac::agent::{Mode as RunMode, RunOptions};
use mesos_iac::fleet::{FleetEvent, HostResult, Stop, run_sandboxes};
use mesos_iac::prelude::*;
use mesos_iac::report::{dot, mermaid};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

#[derive(Debug, Clone)]
struct ExposedValue(Observed);

impl Endpoint for ExposedValue {}

/// Role that exposes the content of `/in` to other hosts. For each host in `sources`, the role writes that host's
/// exposed value to the file `/from-HOST`.
#[derive(Role, Clone, Default)]
#[role(name = "value-peer")]
struct Peer {
    sources: &'static [&'static str],
    /// File to expose instead of `/in`. The file is observed with `.early()`, so the host reads it without waiting for
    /// the role's resources.
    early: Option<&'static str>,
    is_secret: bool,
}

impl Declares for Peer {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let observation = self
            .early
            .map_or_else(|| content_of("/in"), |path| content_of(path).early());
        let value = cx.observe(if self.is_secret {
            observation.secret()
        } else {
            observation
        })?;
        cx.expose(ExposedValue(value));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (peer, ExposedValue(value)) in cx.endpoints() {
            if self.sources.contains(&peer.name().as_str()) {
                cx.add(file(format!("/from-{}", peer.name())).content(value));
            }
        }
        cx.add(file("/own").content("own"));
        Ok(())
    }
}

/// Returns a cluster in which the hosts `a`, `b` and `c` each get one of `roles`, in this order.
fn cluster_of_peers(roles: impl IntoIterator<Item = Peer>) -> Cluster {
    let hosts = ["a", "b", "c"]
        .into_iter()
        .zip(roles)
        .map(|(name, role)| host(name).role(role));
    hosts
        .fold(Cluster::new("peers"), ClusterBuilder::hosts)
        .build()
        .unwrap()
}

const fn peer(sources: &'static [&'static str], early: Option<&'static str>) -> Peer {
    Peer {
        sources,
        early,
        is_secret: false,
    }
}

/// Returns a cluster in which host `a` uses the value that host `b` exposes.
fn consumer_and_provider(is_secret: bool) -> Cluster {
    cluster_of_peers([
        peer(&["b"], Some("/own")),
        Peer {
            is_secret,
            ..Peer::default()
        },
    ])
}

#[test]
fn secret_reaches_other_host_but_is_never_shown() {
    let mut fakes = hosts_with_input(&consumer_and_provider(true), "hunter2\n");
    let first = fakes.apply();
    assert_eq!(first.changes(), ["b: file[/own]", "a: file[/own]", "a: file[/from-b]"]);
    assert_eq!(file_text(&fakes, "a", "/from-b").unwrap(), "hunter2");
    let entry = fakes.host("a").system().entry(&AbsPath::new("/from-b").unwrap());
    assert_eq!(entry.unwrap().unwrap().mode, Some(Mode::SECRET));
    write_file(&mut fakes, "a", "/own", "a copy of hunter2");
    let shown = format!("{first:?} {:?}", fakes.plan());
    assert_contains(&shown, "a copy of «b: /in»");
    assert!(!shown.contains("hunter2"), "{shown}");
}

#[test]
fn plan_explains_why_a_value_is_unknown() {
    let mut fakes = hosts_with_input(&consumer_and_provider(false), "token");
    let run = fakes.plan();
    assert_eq!(
        unknown_reason(&run, "b", "value[/in]"),
        "depends on the change of file[/own]"
    );
    assert_eq!(
        unknown_reason(&run, "a", "file[/from-b]"),
        "needs value[/in] of b, which is known after apply"
    );
    apply(&mut fakes);
    assert!(!fakes.plan().plan("a").unwrap().is_uncertain());
}

#[test]
fn only_users_of_a_failed_value_are_skipped() {
    let mut fakes = hosts_with_input(&consumer_and_provider(false), "token");
    let run = fakes.prepare("b", |system| system.failing_at(1)).apply();
    assert_eq!(run.changes(), ["a: file[/own]"]);
    assert_contains(run.failures().concat(), "no value from b: file[/own] failed");
}

#[test]
fn hosts_can_pass_values_back_and_forth() {
    let cluster = cluster_of_peers([
        peer(&["b", "c"], Some("/from-c")),
        peer(&["a"], Some("/from-a")),
        peer(&["a", "b"], Some("/in")),
    ]);
    let mut fakes = hosts_with_input(&cluster, "key");
    assert!(!fakes.plan().plan("a").unwrap().fails());
    apply(&mut fakes);
    assert_eq!(file_text(&fakes, "a", "/from-b").unwrap(), "key");
    let run = fakes.plan();
    for host in ["a", "b", "c"] {
        let plan = run.plan(host).unwrap();
        assert!(!plan.changes_anything() && !plan.fails(), "{plan:?}");
    }
}

#[test]
fn shortest_dependency_cycle_is_reported() {
    let problems = cluster_of_peers([peer(&["b"], None), peer(&["c"], None), peer(&["a", "b"], None)])
        .compile()
        .unwrap_err();
    let messages: Vec<&str> = problems.iter().map(|problem| problem.message.as_str()).collect();
    assert_eq!(
        messages,
        [
            "hosts wait for each other: value[/in] on b after file[/from-c] on b after value[/in] on c after \
          file[/from-b] on c after value[/in] on b"
        ]
    );
    assert_contains(
        cluster_of_peers([peer(&["a"], None)]).compile().unwrap_err(),
        "add `.early()`",
    );
}

#[test]
fn graph_shows_dependencies_between_hosts() {
    let compiled = consumer_and_provider(false).compile().unwrap();
    let hosts: Vec<_> = compiled.hosts.iter().collect();
    assert_contains(dot(&hosts, false), r#""b/value[/in]" -> "a/remote-value[b: /in]""#);
    assert_contains(mermaid(&hosts, false), "n1_2 --> n0_2");
}

#[derive(Debug, Clone)]
struct MigrationDone(Observed<()>);

impl Endpoint for MigrationDone {}

#[derive(Role, Clone)]
#[role(name = "value-migration")]
struct Migration;

impl Declares for Migration {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let migrated = cx.observe(completed("migration"))?;
        cx.expose(MigrationDone(migrated));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(command(["migrate"]).creates("/migrated"));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "value-shop")]
struct Shop;

impl Declares for Shop {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (_, MigrationDone(migrated)) in cx.endpoints() {
            cx.after(migrated);
        }
        cx.add(service("shop").running());
        Ok(())
    }
}

#[test]
fn services_start_only_after_the_migration() {
    let cluster = Cluster::new("shop")
        .hosts(hosts("app-[1-3]").role(Shop))
        .hosts_matching("app-3", |host| host.role(Migration));
    let mut fakes = hosts_with_input(&cluster.build().unwrap(), "");
    let limited = fakes.limit("app-1").apply();
    assert_contains(limited.failures().concat(), "command[migrate] is not applied");
    assert_eq!(limited.changes(), [""; 0]);
    assert_eq!(
        fakes
            .prepare("*", |system| system.with_command(["migrate"], 1))
            .apply()
            .changes(),
        [""; 0]
    );
    fakes.prepare("*", |system| {
        system.with_command_that_makes(["migrate"], &AbsPath::new("/migrated").unwrap())
    });
    assert_eq!(
        apply(fakes.limit("app-[2-3]")),
        [
            "app-3: command[migrate]",
            "app-3: service[shop]",
            "app-2: service[shop]"
        ]
    );
    assert_eq!(apply(fakes.limit("app-1")), ["app-1: service[shop]"]);
}

type ResultsByHost = BTreeMap<String, HostResult>;

/// Plans or applies the cluster in sandboxes. A host that has a plan in `saved` may make only the changes in that plan.
fn run_in_sandboxes(cluster: &Cluster, directory: &Path, mode: RunMode, saved: &ResultsByHost) -> ResultsByHost {
    let catalogs: Vec<_> = cluster
        .compile()
        .unwrap()
        .hosts
        .into_iter()
        .map(|host| host.catalog)
        .collect();
    let options = |catalog: &Catalog| RunOptions {
        bounds: match saved.get(catalog.host.as_str()) {
            Some(HostResult::Planned(plan)) => Some(plan.clone()),
            _ => None,
        },
        ..RunOptions::default()
    };
    let mut results = ResultsByHost::new();
    run_sandboxes(
        &catalogs,
        directory,
        mode,
        &options,
        &BTreeMap::new(),
        &Stop::default(),
        &mut |event| {
            if let FleetEvent::HostFinished { host, result, .. } = event {
                results.insert(host.to_string(), result);
            }
        },
    );
    results
}

#[test]
fn saved_plan_is_rejected_if_a_value_changed() {
    for is_secret in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let (source, copy) = (directory.path().join("b/in"), directory.path().join("a/from-b"));
        let run = |mode, saved: &ResultsByHost| {
            run_in_sandboxes(&consumer_and_provider(is_secret), directory.path(), mode, saved)
        };
        let first = run(RunMode::Apply, &ResultsByHost::new());
        assert!(matches!(first["a"], HostResult::Converged(summary) if summary.is_success() && summary.unknown == 2));
        fs::write(&source, "hunter2").unwrap();
        let saved = run(RunMode::Plan, &ResultsByHost::new());
        assert_eq!(format!("{saved:?}").contains("hunter2"), !is_secret);

        fs::write(&source, "rotated").unwrap();
        assert_contains(
            format!("{:?}", run(RunMode::Apply, &saved)["a"]),
            "the observed value differs from the plan",
        );
        assert!(!copy.exists());
        fs::write(&source, "hunter2").unwrap();
        run(RunMode::Apply, &saved);
        assert_eq!(fs::read_to_string(&copy).unwrap(), "hunter2");

        let search = std::process::Command::new("grep")
            .args(["-rl", "hunter2"])
            .arg(directory.path())
            .output()
            .unwrap();
        assert_eq!(
            String::from_utf8_lossy(&search.stdout).lines().count(),
            2,
            "the value must not be stored"
        );
    }
}
