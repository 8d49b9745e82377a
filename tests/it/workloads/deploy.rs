//! Tests deployments to a fake Marathon. Covers creating, updating, scaling and removing apps, and the reporting of
//! errors.

use crate::support::{Lab, assert_snapshot};
use crate::workloads::fake_marathon::{Behavior, FakeMarathon};
use mesos_iac::SecretSource;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::model::{Deployment, Ledger};
use mesos_iac::plan::{Plan, Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::MarathonApi;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::workloads::marathon::{App, Constraint, HealthCheck, PortMapping, app, docker};
use serde_json::json;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Role that exposes a Marathon API with this address and version.
#[derive(Role, Clone)]
#[role(name = "deploy-marathon")]
struct MarathonApiRole(SocketAddr, Version);

impl Declares for MarathonApiRole {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(MarathonApi::at(self.0, self.1).credentials(Secret::from_env("DEPLOY_CREDENTIALS")));
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

fn deployment(addr: SocketAddr, apps: &[App]) -> Deployment {
    deployment_for_version(addr, (1, 5), apps)
}

fn deployment_for_version(addr: SocketAddr, (major, minor): (u16, u16), apps: &[App]) -> Deployment {
    let version = Version::new(major, minor, 2);
    let cluster = Cluster::new("lab")
        .hosts(host("m-0").role(MarathonApiRole(addr, version)))
        .workloads(apps.to_vec());
    let compiled = cluster.build().unwrap().compile().unwrap();
    compiled.deployments[0].clone()
}

/// Returns a fake host that sends real HTTP requests, so that it can reach the fake Marathon.
fn fake_host() -> FakeSystem {
    FakeSystem::new()
        .with_real_http()
        .with_secret(SecretSource::Environment("DEPLOY_CREDENTIALS".into()), "anna:hunter2")
        .with_secret(SecretSource::Environment("DEPLOY_TOKEN".into()), "hunter3")
}

pub(crate) fn plan_apps(marathon: &FakeMarathon, apps: &[App]) -> Plan {
    let version = marathon.state().version;
    let deployment = deployment_for_version(marathon.addr, version, apps);
    let system = fake_host();
    plan(
        &deployment.catalogs[0].catalog,
        &PlanningSystem(&system),
        &Ledger::default(),
    )
}

pub(crate) fn deploy(marathon: &FakeMarathon, apps: &[App], prune: bool) -> Vec<(String, Outcome)> {
    deploy_on(&fake_host(), marathon, apps, prune)
}

fn deploy_on(system: &FakeSystem, marathon: &FakeMarathon, apps: &[App], prune: bool) -> Vec<(String, Outcome)> {
    let version = marathon.state().version;
    let mut deployment = deployment_for_version(marathon.addr, version, apps);
    let mut catalog = deployment.catalogs.remove(0);
    if prune {
        catalog.catalog.entries.extend(catalog.leftovers);
    }
    let mut outcomes = Vec::new();
    let mut on_event = |event| {
        if let Event::ResourceFinished { id, outcome, .. } = event {
            outcomes.push((id.key, outcome));
        }
    };
    let options = ConvergeOptions::default();
    converge(
        &catalog.catalog,
        system,
        &mut Store::in_memory(),
        &options,
        &mut on_event,
    );
    outcomes
}

fn shop_apps() -> Vec<App> {
    vec![
        app("/web")
            .cmd("./web")
            .instances(2)
            .env("MODE", "production")
            .env_secret("TOKEN", Secret::from_env("DEPLOY_TOKEN"))
            .constraint(Constraint::unique("hostname"))
            .depends_on("/db"),
        app("/db").cmd("./db").mem(256),
    ]
}

#[test]
fn network_of_another_release_fails_in_the_plan() {
    for (declared, running) in [((1, 4), (1, 8)), ((1, 5), (1, 4))] {
        let marathon = FakeMarathon::start_with_version(running);
        let planned = |web: App| {
            let catalog = &deployment_for_version(marathon.addr, declared, &[web]).catalogs[0].catalog;
            format!("{:?}", plan(catalog, &PlanningSystem(&fake_host()), &Ledger::default()))
        };

        for container in [docker("web:1"), docker("web:1").bridge().map(80)] {
            let text = planned(app("/web").container(container));
            assert!(
                text.contains(&format!("the server is Marathon 1.{}", running.1)),
                "{text}"
            );
        }
        // Later releases store a plain command of the old format unchanged.
        assert_eq!(
            planned(app("/web").cmd("./web")).contains("WouldChange"),
            declared < running
        );
    }
}

fn expect_deploy_error(marathon: &FakeMarathon) -> String {
    expect_deploy_error_on(&fake_host(), marathon)
}

fn expect_deploy_error_on(system: &FakeSystem, marathon: &FakeMarathon) -> String {
    let quick = |app: App| app.deploy_within(Duration::from_millis(500));
    let outcomes = deploy_on(system, marathon, &[quick(app("/web").cmd("./web").instances(2))], false);
    match &outcomes[0].1 {
        Outcome::Failed(error) => error.clone(),
        other => panic!("the deployment did not fail: {other:?}"),
    }
}

#[test]
fn deploy_creates_apps_in_dependency_order() {
    let marathon = FakeMarathon::start();
    let plan = plan_apps(&marathon, &shop_apps());
    assert!(
        plan.resources
            .iter()
            .all(|resource| matches!(resource.planned, Planned::WouldChange(_)))
    );
    assert_eq!(marathon.take_write_requests(), [""; 0], "the plan changed something");
    let outcomes = deploy(&marathon, &shop_apps(), false);
    let keys: Vec<&str> = outcomes.iter().map(|(key, _)| key.as_str()).collect();
    assert_eq!(keys, ["/db", "/web"]);
    assert!(
        outcomes
            .iter()
            .all(|(_, outcome)| matches!(outcome, Outcome::Changed(_))),
        "{outcomes:?}"
    );
    assert_eq!(marathon.take_write_requests(), ["POST /v2/apps", "POST /v2/apps"]);
    {
        let state = marathon.state();
        assert_eq!(
            state.apps["/web"]["env"],
            json!({ "MODE": "production", "TOKEN": "hunter3" })
        );
        assert_eq!(
            state.apps["/web"]["tasksRunning"], 2,
            "the run did not wait for the deployment"
        );
        assert_eq!(
            state.apps["/db"]["labels"],
            json!({ "mesos-iac.cluster": "lab", "mesos-iac.declared": "mem" })
        );
        assert!(
            state
                .authorization
                .iter()
                .all(|header| header == "Basic YW5uYTpodW50ZXIy")
        );
    }
    let outcomes = deploy(&marathon, &shop_apps(), true);
    assert!(
        outcomes.iter().all(|(_, outcome)| *outcome == Outcome::NoChange),
        "{outcomes:?}"
    );
    assert_eq!(marathon.take_write_requests(), [""; 0]);
}

#[test]
fn only_the_edited_app_is_redeployed() {
    let marathon = FakeMarathon::start();
    deploy(&marathon, &shop_apps(), false);
    marathon.take_write_requests();
    let mut edited = shop_apps();
    edited[1] = edited[1].clone().instances(3).env("LEVEL", "2");
    let plan = plan_apps(&marathon, &edited);
    let Planned::WouldChange(diff) = &plan.resources[0].planned else {
        panic!("{plan:?}")
    };
    let changes: Vec<String> = diff
        .changes
        .iter()
        .map(|change| format!("{}: {} → {}", change.property, change.from, change.to))
        .collect();
    assert_eq!(
        changes,
        ["env.LEVEL: absent → 2", "instances: 1 → 3", "tasks: running → replaced"]
    );
    assert_eq!(plan.resources[1].planned, Planned::NoChange);
    deploy(&marathon, &edited, false);
    assert_eq!(marathon.take_write_requests(), ["PUT /v2/apps/db"]);
    assert_eq!(marathon.state().apps["/db"]["instances"], 3);
}

#[test]
fn values_normalized_by_marathon_are_not_drift() {
    for version in [(1, 4), (1, 5)] {
        let marathon = FakeMarathon::start_with_version(version);
        let web = app("/web")
            .container(
                docker("nginx:1.25")
                    .bridge()
                    .map(PortMapping::new(80).host_port(31_080)),
            )
            .require_ports()
            .health_check(HealthCheck::http("/a").port_index(0))
            .health_check(HealthCheck::http("/b").port_index(0).grace_seconds(10))
            .health_check(HealthCheck::http("/a").port_index(0));
        let first = deploy(&marathon, std::slice::from_ref(&web), false);
        assert!(matches!(first[0].1, Outcome::Changed(_)), "{version:?}: {first:?}");
        let second = deploy(&marathon, &[web], false);
        assert_eq!(second[0].1, Outcome::NoChange, "{version:?}");
        assert_eq!(marathon.take_write_requests(), ["POST /v2/apps"], "{version:?}");
    }
}

#[test]
fn drifted_variables_are_reported_without_values() {
    let marathon = FakeMarathon::start();
    deploy(&marathon, &shop_apps(), false);
    marathon.state().apps.get_mut("/web").unwrap()["env"] =
        json!({ "MODE": "production", "TOKEN": "stolen", "OTHER": "hidden" });
    let plan = plan_apps(&marathon, &shop_apps());
    let text = serde_json::to_string(&plan).unwrap();
    for secret in ["stolen", "hidden", "hunter3", "hunter2"] {
        assert!(!text.contains(secret), "{secret} in {text}");
    }
    let Planned::WouldChange(diff) = &plan.resources[1].planned else {
        panic!("{plan:?}")
    };
    let properties: Vec<&str> = diff.changes.iter().map(|change| change.property.as_str()).collect();
    assert_eq!(properties, ["env.TOKEN", "env.OTHER", "tasks"]);
    // Scale the app, as an autoscaler would. The plan must show no change, because the definition does not set
    // `instances`.
    marathon.state().apps.get_mut("/db").unwrap()["instances"] = json!(7);
    assert_eq!(
        plan_apps(&marathon, &shop_apps()).resources[0].planned,
        Planned::NoChange
    );
}

#[test]
fn prune_removes_only_apps_of_this_cluster() {
    let marathon = FakeMarathon::start();
    deploy(&marathon, &shop_apps(), false);
    marathon.state().apps.insert(
        "/other-cluster".into(),
        json!({ "id": "/other-cluster", "labels": { "mesos-iac.cluster": "other" } }),
    );
    marathon
        .state()
        .apps
        .insert("/by-hand".into(), json!({ "id": "/by-hand", "labels": {} }));
    marathon.take_write_requests();
    let remaining = &shop_apps()[1..];
    deploy(&marathon, remaining, false);
    assert_eq!(marathon.take_write_requests(), [""; 0]);
    deploy(&marathon, remaining, true);
    assert_eq!(marathon.take_write_requests(), ["DELETE /v2/apps/web"]);
    let state = marathon.state();
    assert_eq!(
        state.apps.keys().collect::<Vec<_>>(),
        ["/by-hand", "/db", "/other-cluster"]
    );
}

#[test]
fn deploy_waits_for_earlier_deployment() {
    let marathon = FakeMarathon::start();
    marathon.set_behavior(Behavior::Stuck);
    let quick: Vec<App> = shop_apps()
        .into_iter()
        .map(|app| app.deploy_within(Duration::from_millis(300)))
        .collect();
    let outcomes = deploy(&marathon, &quick[1..], false);
    assert!(matches!(outcomes[0].1, Outcome::Failed(_)));
    marathon.set_behavior(Behavior::Normal);
    marathon.take_write_requests();
    let plan = plan_apps(&marathon, &shop_apps()[1..]);
    let Planned::WouldChange(diff) = &plan.resources[0].planned else {
        panic!("{plan:?}")
    };
    assert_eq!(diff.changes[0].property, "deployment");
    let outcomes = deploy(&marathon, &shop_apps()[1..], false);
    assert!(matches!(outcomes[0].1, Outcome::Changed(_)), "{outcomes:?}");
    assert_eq!(marathon.take_write_requests(), [""; 0], "the app was sent again");
}

#[test]
fn redirects_to_the_leader_are_followed() {
    let (leader, standby) = (FakeMarathon::start(), FakeMarathon::start());
    for location in [format!("http://{}", leader.addr), format!("//{}", leader.addr)] {
        standby.set_behavior(Behavior::RedirectTo(location));
        let outcomes = deploy(&standby, &shop_apps()[1..], false);
        assert!(!matches!(outcomes[0].1, Outcome::Failed(_)), "{outcomes:?}");
    }
    assert_eq!(leader.take_write_requests(), ["POST /v2/apps"]);
    standby.set_behavior(Behavior::RedirectTo(format!("http://{}", standby.addr)));
    assert!(
        expect_deploy_error(&standby).contains("redirected more than 3 times"),
        "{}",
        expect_deploy_error(&standby)
    );
    standby.set_behavior(Behavior::RedirectTo("https://leader.lab".into()));
    assert!(
        expect_deploy_error(&standby).contains("expected http"),
        "{}",
        expect_deploy_error(&standby)
    );
}

#[test]
fn errors_of_marathon_are_reported() {
    let cases = [
        (Behavior::Locked("d-77"), "create app /web: locked by deployment d-77"),
        (
            Behavior::Invalid,
            "create app /web: Marathon returned status 422: Object is not valid: /container/docker: must not be empty",
        ),
        (
            Behavior::NoLeader,
            "read app /web: Marathon returned status 503: Could not determine the current leader",
        ),
        (Behavior::Garbage, "invalid response: expected HTTP/1"),
        (Behavior::InvalidJson, "invalid JSON from Marathon"),
        (Behavior::Huge, "response larger than 33554432 bytes"),
        (Behavior::CutOff, "incomplete response"),
        (
            Behavior::Stuck,
            "deployment of app /web timed out after 500ms: deployment d-1 is at step 1 of 2; 0 of 2 instances are running",
        ),
    ];
    for (behavior, message) in cases {
        let marathon = FakeMarathon::start();
        marathon.set_behavior(behavior.clone());
        let error = expect_deploy_error(&marathon);
        assert!(error.contains(message), "{behavior:?}: {error}");
        assert!(!error.contains('\x1b'), "{behavior:?}: {error:?}");
    }
    let marathon = FakeMarathon::start();
    marathon.set_behavior(Behavior::RollsBack);
    let web = app("/web").cmd("./web").cpus(0.5);
    let outcomes = deploy(&marathon, &[web], false);
    let Outcome::Failed(error) = &outcomes[0].1 else {
        panic!("{outcomes:?}")
    };
    assert!(
        error.contains("app /web still differs after its deployment (cpus)"),
        "{error}"
    );
    // Get the address of a closed port: bind a free port, then release it.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    drop(listener);
    let unreachable = deployment(addr, &[app("/web").cmd("./web")]);
    let system = fake_host();
    let plan = plan(
        &unreachable.catalogs[0].catalog,
        &PlanningSystem(&system),
        &Ledger::default(),
    );
    let Planned::Failed(error) = &plan.resources[0].planned else {
        panic!("{plan:?}")
    };
    assert!(error.contains("Connection refused"), "{error}");
}

#[test]
fn secret_in_long_error_is_redacted() {
    // Error messages are cut to 300 characters, and repeated spaces are collapsed. Redaction must come first, because
    // it would not find a secret that either step has altered. In the cases below, the secret spans the cut, contains
    // two spaces, or both.
    for (before, value) in [(297, "hunter3"), (298, "hun  ter3"), (10, "hun  ter3")] {
        let marathon = FakeMarathon::start();
        marathon.set_behavior(Behavior::RejectsWith(format!(
            "{} {value} is wrong",
            "x".repeat(before - 1)
        )));
        let secret = SecretSource::Environment("DEPLOY_TOKEN".into());
        let system = fake_host().with_secret(secret, value);
        let error = expect_deploy_error_on(&system, &marathon);
        assert!(error.contains("«") && !error.contains("hu"), "{error}");
    }
}

#[test]
fn secret_with_nul_byte_is_not_sent() {
    let marathon = FakeMarathon::start();
    let token = SecretSource::Environment("DEPLOY_TOKEN".into());
    let system = fake_host().with_secret(token, "h\0u\0");
    let web = app("/web")
        .cmd("./web")
        .env_secret("TOKEN", Secret::from_env("DEPLOY_TOKEN"));
    let deployment = deployment(marathon.addr, std::slice::from_ref(&web));
    let plan = plan(
        &deployment.catalogs[0].catalog,
        &PlanningSystem(&system),
        &Ledger::default(),
    );
    let Planned::Failed(error) = &plan.resources[0].planned else {
        panic!("{plan:?}")
    };
    assert!(
        error.contains("env:DEPLOY_TOKEN: environment variables cannot contain NUL bytes"),
        "{error}"
    );
    let outcomes = deploy_on(&system, &marathon, &[web], false);
    assert!(matches!(outcomes[0].1, Outcome::Failed(_)), "{outcomes:?}");
    assert_eq!(marathon.take_write_requests(), [""; 0]);
}

#[test]
fn unresponsive_server_times_out() {
    use mesos_iac::model::{HttpQuestion, ReadSystem as _};
    let marathon = FakeMarathon::start();
    marathon.set_behavior(Behavior::Hangs);
    let started = Instant::now();
    let question = HttpQuestion {
        address: marathon.addr,
        target: "/v2/apps".into(),
        credentials: None,
        time_out: Duration::from_millis(300),
    };
    let error = fake_host().http_get(&question).unwrap_err().to_string();
    assert!(error.contains("timed out after 300ms"), "{error}");
    assert!(started.elapsed() < Duration::from_secs(60), "the request hangs");
}

#[test]
fn plan_is_unknown_if_host_cannot_send_requests() {
    let deployment = deployment("127.0.0.1:1".parse().unwrap(), &[app("/web").cmd("./web")]);
    let system = FakeSystem::new().with_secret(SecretSource::Environment("DEPLOY_CREDENTIALS".into()), "a:b");
    let plan = plan(
        &deployment.catalogs[0].catalog,
        &PlanningSystem(&system),
        &Ledger::default(),
    );
    assert!(matches!(plan.resources[0].planned, Planned::Unknown { .. }), "{plan:?}");
    assert_eq!(system.changes(), 0);
}

#[test]
fn deploy_writes_no_state_to_the_host() {
    use mesos_iac::agent::{Mode, RunOptions};
    use mesos_iac::fleet::{FleetEvent, HostResult, Stop, run_sandboxes};
    let directory = tempfile::tempdir().unwrap();
    let deployment = deployment("127.0.0.1:1".parse().unwrap(), &[app("/web").cmd("./web")]);
    let catalogs = [deployment.catalogs[0].catalog.clone()];
    let secret = SecretSource::Environment("DEPLOY_CREDENTIALS".into());
    let secrets = [(secret, mesos_iac::SecretText::new(b"a:b".to_vec()))].into();
    for (leaves_state, exists) in [(true, false), (false, true)] {
        let options = |_: &Catalog| RunOptions {
            leaves_state,
            ..RunOptions::default()
        };
        let mut is_finished = false;
        let mut on_event = |event| {
            is_finished |= matches!(
                event,
                FleetEvent::HostFinished {
                    result: HostResult::Converged(_),
                    ..
                }
            );
        };
        run_sandboxes(
            &catalogs,
            directory.path(),
            Mode::Apply,
            &options,
            &secrets,
            &Stop::new(),
            &mut on_event,
        );
        assert!(is_finished);
        assert_eq!(directory.path().join("m-0/.mesos-iac/state").exists(), exists);
    }
}

#[test]
fn deploy_warns_about_an_unplaceable_app() {
    let lab = Lab::of_cluster("unplaceable");
    let stderr = lab.run(&["deploy", "--plan", "--sandbox", "lab"]).expect(0).stderr;
    assert!(
        stderr.contains("warning: [unplaceable-workload] app `/web`"),
        "{stderr}"
    );
}

/// Runs `check`, `list`, `render` and `deploy` on a cluster with Marathon apps, and compares their output with
/// snapshots. No Marathon server is running.
#[test]
fn workload_commands_match_snapshots() {
    for (name, arguments, status) in [
        ("check", &["check"][..], 0),
        ("list", &["list", "workloads"], 0),
        ("render", &["render"], 0),
        (
            "plan",
            &["deploy", "--plan", "--sandbox", "lab", "--detailed-exitcode"],
            2,
        ),
        ("apply", &["deploy", "--sandbox", "lab"], 0),
        ("not_selected", &["deploy", "--plan", "--limit", "agent-0"], 1),
    ] {
        let ran = Lab::new("marathon_apps").run_with(arguments, |command| {
            command.env("DB_PASSWORD", "hunter2");
        });
        assert_snapshot(&format!("deploy__{name}"), ran.expect(status));
    }
    assert_snapshot("deploy__nothing", Lab::new("stacki_mesos").run(&["deploy"]).expect(1));
}
