//! A property over the options of apps: after an edit, Marathon holds what a first deployment would give.

use super::deploy::deploy;
use super::fake_marathon::FakeMarathon;
use crate::support::short_or_long;
use mesos_iac::converge::Outcome;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::workloads::marathon::*;
use serde_json::{Value as Json, json};

const RELEASES: [(u16, u16); 16] = [
    (0, 7),
    (0, 8),
    (0, 9),
    (0, 11),
    (0, 14),
    (0, 15),
    (1, 1),
    (1, 3),
    (1, 4),
    (1, 5),
    (1, 6),
    (1, 7),
    (1, 8),
    (1, 9),
    (1, 10),
    (1, 11),
];

fn web() -> App {
    app("/web")
        .cmd("./web")
        .deploy_within(std::time::Duration::from_secs(1))
}

/// Returns families of apps that differ in one option. The test edits each app into each other one of its family.
#[rustfmt::skip]
fn families() -> Vec<Vec<App>> {
    let image = || docker("web:1");
    let named = || image().network(Network::Named("weave".into()));
    let (mapping, http) = (|| PortMapping::new(80), || HealthCheck::http("/a"));
    let (ready, mesos_http) = (|| ReadinessCheck::http("web", "/a"), || HealthCheck::new(HealthProtocol::MesosHttp).path("/a"));
    let stateful = || web().container(image().volume(Volume::persistent("data", 64)));

    let option = |set: &dyn Fn(App, u32) -> App| vec![web(), set(web(), 2), set(web(), 3)];
    let containers = |all: Vec<Container>| all.into_iter().map(|one| web().container(one)).collect();
    let mappings = |all: Vec<PortMapping>| containers(all.into_iter().map(|one| image().bridge().map(one)).collect());
    let checks = |all: Vec<HealthCheck>| all.into_iter().map(|one| web().port(0).port(0).health_check(one)).collect();
    let with_ready = |check| web().port(Port::new(0).name("web")).readiness_check(check);
    vec![
        option(&|app, n| app.cmd(format!("./web {n}"))),
        option(&|app, n| app.cpus(n.into())),
        option(&App::mem),
        option(&App::disk),
        option(&App::gpus),
        option(&|app, n| app.user(format!("user{n}"))),
        option(&|app, n| app.env("A", n.to_string())),
        option(&|app, n| app.env_secret(format!("A{n}"), Secret::from_env("DEPLOY_TOKEN"))),
        option(&|app, n| app.secret_at(format!("/env/A{n}"), Secret::from_env("DEPLOY_TOKEN"))),
        option(&|app, n| app.label("a", n.to_string())),
        option(&|app, n| app.fetch(format!("http://files.example/v{n}.tgz"))),
        option(&|app, n| app.constraint(Constraint::like("rack", format!("r{n}")))),
        option(&|app, n| app.minimum_health_capacity(f64::from(n) / 4.0)),
        option(&|app, n| app.maximum_over_capacity(f64::from(n) / 4.0)),
        option(&|app, n| app.backoff(n, n.into())),
        option(&App::max_launch_delay_seconds),
        option(&App::kill_grace_seconds),
        option(&|app, n| app.unchecked_field("executor", json!(format!("/bin/e{n}")))),
        option(&|app, n| app.unchecked_json("/backoffSeconds", n.to_string())),
        option(&|app, n| app.health_check(HealthCheck::http(format!("/{n}")))),
        vec![web().instances(0), web().instances(2)],
        vec![web(), web().depends_on("/db")],
        vec![web(), web().accepted_resource_roles(["*"]), web().accepted_resource_roles(["shop"])],
        vec![web(), web().kill_selection(KillSelection::OldestFirst)],
        vec![web(), app("/web").args(["a"]), app("/web").args(["b"]), app("/web").container(image())],
        vec![web(), web().no_ports(), web().port(0).port(0), web().port(8000), web().port(8001).require_ports()],
        vec![web().port(0), web().port(Port::new(0).name("a")), web().port(Port::new(0).udp()), web().port(Port::new(0).label("a", "b"))],
        vec![web(), web().port(0).port(0), web().container(image().bridge().map(80)), web().container(image().bridge().map(80).map(81))],
        containers(vec![image(), docker("web:2"), mesos_container(), mesos_container().image("web:1")]),
        containers(vec![image(), image().privileged(), image().force_pull(), image().parameter("a", "b")]),
        containers(vec![image(), image().volume(Volume::host("/a", "/b")), image().volume(Volume::host("/a", "/b").read_only())]),
        containers(vec![image(), image().bridge().map(80), named().map(80), named().map(mapping().not_on_host())]),
        mappings(vec![mapping(), mapping().host_port(80), mapping().host_port(81), PortMapping::new(81)]),
        mappings(vec![mapping(), mapping().service_port(80), mapping().service_port(81)]),
        mappings(vec![mapping(), mapping().protocol(Protocol::Udp), mapping().name("a"), mapping().label("a", "b")]),
        checks(vec![http(), HealthCheck::http("/"), HealthCheck::tcp(), HealthCheck::command("true")]),
        checks(vec![http(), http().port_index(1), http().port(8080)]),
        checks(vec![http(), http().grace_seconds(0), http().interval_seconds(30), http().time_out_seconds(2), http().max_failures(0)]),
        checks(vec![http(), http().delay_seconds(2), mesos_http(), mesos_http().delay_seconds(2)]),
        vec![web(), with_ready(ready()), with_ready(ready().interval_seconds(20)), with_ready(ready().time_out_seconds(2))],
        vec![stateful(), stateful().minimum_health_capacity(0.0), stateful().mem(64), web()],
    ]
}

/// Returns the stored app, without the mark and the ports that Marathon has chosen.
fn stored(marathon: &FakeMarathon) -> Json {
    fn clean(json: &mut Json) {
        match json {
            Json::Object(fields) => {
                fields.remove("mesos-iac.declared");
                fields.values_mut().for_each(clean);
            }
            Json::Array(items) => items.iter_mut().for_each(clean),
            _ if matches!(json.as_u64(), Some(10_000..20_000)) => *json = 0.into(),
            _ => {}
        }
    }
    let mut app = marathon.state().apps.get("/web").cloned().unwrap_or_default();
    clean(&mut app);
    // Before 1.5, Marathon derives these from the mappings, and does not use them.
    if app["container"]["docker"]["portMappings"].get(0).is_some() {
        app["portDefinitions"].take();
    }
    app
}

fn deploy_web(marathon: &FakeMarathon, web: &App) -> Outcome {
    let has_dependency = format!("{web:?}").contains("\"/db\"");
    let database = has_dependency.then(|| app("/db").cmd("./db").no_ports());
    let apps: Vec<App> = database.into_iter().chain([web.clone()]).collect();
    deploy(marathon, &apps, false).pop().unwrap().1
}

/// Returns whether a first deployment has failed because the release lacks a feature.
fn is_unsupported(release: (u16, u16), error: &str) -> bool {
    let reason = match release {
        (0, 7) => Some("health check of a missing port"),
        (1, 1) => Some("image in a Mesos container"),
        (1, 9) => Some("still differs after its deployment (acceptedResourceRoles)"),
        (1, 10..) => Some("resources of another role"),
        _ => None,
    };
    error.starts_with("cannot deploy app") || reason.is_some_and(|reason| error.contains(reason))
}

/// Returns whether an outcome is one of the refusals that the manual lists.
fn is_refusal(outcome: &Outcome) -> bool {
    let reasons = [
        "can only change it",
        "cannot change",
        "residency and volumes",
        "deletes its persistent",
    ];
    matches!(outcome, Outcome::Failed(error) if reasons.iter().any(|reason| error.contains(reason)))
}

#[test]
fn edited_app_equals_a_new_one() {
    let (mut faults, mut count) = (Vec::new(), 0);
    let releases = short_or_long(&[(1, 5)][..], &RELEASES);
    for &release in releases {
        let version = Version::new(release.0, release.1, 2);
        let marathon = FakeMarathon::start_with_version(release);
        marathon.state().is_instant = true;

        for (family, apps) in families().into_iter().enumerate() {
            let mut firsts = Vec::new();
            for (index, app) in apps
                .iter()
                .enumerate()
                .filter(|(_, app)| app.problems(version).is_empty())
            {
                marathon.state().apps.clear();
                match deploy_web(&marathon, app) {
                    Outcome::Changed(_) => {
                        let state = marathon.state().apps.clone();
                        firsts.push((index, state, stored(&marathon)));
                    }
                    Outcome::Failed(error) if is_unsupported(release, &error) => {}
                    other => faults.push(format!("{version}, app {family}.{index}: {other:?}")),
                }
            }

            // Without labels, 0.7 has no mark, so only the edits of the first app remove nothing.
            for (from, state, before) in firsts.iter().take(if release == (0, 7) { 1 } else { usize::MAX }) {
                for (to, _, expected) in firsts.iter().filter(|(to, ..)| to != from) {
                    marathon.state().apps.clone_from(state);
                    let outcome = deploy_web(&marathon, &apps[*to]);
                    let after = stored(&marathon);
                    if is_refusal(&outcome) && after == *before {
                        continue;
                    }

                    count += 1;
                    let again = deploy_web(&marathon, &apps[*to]);
                    if after != *expected || again != Outcome::NoChange {
                        let differences = describe_differences(&after, expected);
                        faults.push(format!(
                            "{version}, app {family}.{from} to {to}: {differences}; then {again:?}"
                        ));
                    }
                }
            }
        }
    }
    assert!(
        faults.is_empty() && count > 250 * releases.len(),
        "{count} edits:\n{}",
        faults.join("\n")
    );
}

pub(super) fn describe_differences(found: &Json, expected: &Json) -> String {
    let names = [found, expected]
        .into_iter()
        .filter_map(Json::as_object)
        .flat_map(|fields| fields.keys());
    let names: std::collections::BTreeSet<_> = names.filter(|name| found[name] != expected[name]).collect();
    let lines = names
        .into_iter()
        .map(|name| format!("{name} is {}, not {}", found[name], expected[name]));
    lines.collect::<Vec<_>>().join("; ")
}
