//! Tests Marathon apps that were created or edited by hand, and therefore have settings that the definition lacks.

use crate::workloads::deploy::{deploy, plan_apps};
use crate::workloads::fake_marathon::FakeMarathon;
use mesos_iac::converge::Outcome;
use mesos_iac::plan::Planned;
use mesos_iac::workloads::marathon::{App, Port, app, docker};
use serde_json::{Value as Json, json};

/// Plans the deployment of one app, and returns each change as `property: old → new`.
fn planned_changes(marathon: &FakeMarathon, app: &App) -> Vec<String> {
    let plan = plan_apps(marathon, std::slice::from_ref(app));
    let Planned::WouldChange(diff) = &plan.resources[0].planned else {
        panic!("{plan:?}")
    };
    let line = |change: &mesos_iac::model::Change| format!("{}: {} → {}", change.property, change.from, change.to);
    diff.changes.iter().map(line).collect()
}

/// Deploys the app and checks that a second deployment changes nothing.
fn deploy_twice(marathon: &FakeMarathon, app: &App) {
    let outcomes = deploy(marathon, std::slice::from_ref(app), false);
    assert!(matches!(outcomes[0].1, Outcome::Changed(_)), "{outcomes:?}");
    let outcomes = deploy(marathon, std::slice::from_ref(app), false);
    assert_eq!(outcomes[0].1, Outcome::NoChange);
}

fn set_fields_by_hand(marathon: &FakeMarathon, fields: Json) {
    let mut state = marathon.state();
    let app = state.apps.get_mut("/web").unwrap();
    for (name, value) in fields.as_object().unwrap() {
        app[name] = value.clone();
    }
}

#[test]
fn scaling_keeps_the_options_of_fetched_files() {
    let marathon = FakeMarathon::start();
    let web = || app("/web").cmd("./web").fetch("http://x/web");
    deploy_twice(&marathon, &web().instances(2));
    let fetch = json!([{ "uri": "http://x/web", "executable": true, "extract": true, "cache": false }]);
    set_fields_by_hand(&marathon, json!({ "fetch": fetch }));
    let scaled = web().instances(3);
    assert_eq!(planned_changes(&marathon, &scaled), ["instances: 2 → 3"]);
    deploy_twice(&marathon, &scaled);
    assert_eq!(marathon.state().apps["/web"]["fetch"], fetch);
}

#[test]
fn plan_shows_removed_port_names_and_labels() {
    let marathon = FakeMarathon::start();
    let web = || {
        app("/web")
            .cmd("./web")
            .port(Port::new(8000).name("web").label("VIP_0", "web:80"))
    };
    deploy_twice(&marathon, &web());
    let planned = planned_changes(&marathon, &app("/web").cmd("./web").port(8000));
    assert!(planned[0].starts_with("portDefinitions: "), "{planned:?}");
    assert_eq!(planned[1], "tasks: running → replaced");
    deploy_twice(&marathon, &app("/web").cmd("./web").port(8000));
}

#[test]
fn replacing_an_app_keeps_unsupported_fields() {
    let marathon = FakeMarathon::start_with_version((1, 10));
    deploy_twice(&marathon, &app("/web").cmd("./web"));
    let manual_fields = json!({
        "resourceLimits": { "cpus": 2 }, "check": { "exec": { "command": { "shell": "true" } } },
        "unreachableStrategy": "disabled",
    });
    set_fields_by_hand(&marathon, manual_fields.clone());
    set_fields_by_hand(
        &marathon,
        json!({ "residency": { "taskLostBehavior": "WAIT_FOREVER" } }),
    );
    // Remove `cmd` from the definition. This change requires replacing the whole app in Marathon, and the
    // `manual_fields` must survive the replacement.
    let image = app("/web").container(docker("nginx:1.25"));
    let planned = planned_changes(&marathon, &image);
    assert!(
        planned.iter().any(|line| line.starts_with("residency: ")),
        "{planned:?}"
    );
    deploy_twice(&marathon, &image);
    let running = marathon.state().apps["/web"].clone();
    for (name, value) in manual_fields.as_object().unwrap() {
        assert_eq!(running[name], *value, "{name}");
    }
    assert!(running["cmd"].is_null() && running["residency"].is_null(), "{running}");
}

#[test]
fn plan_shows_that_adoption_replaces_tasks() {
    let marathon = FakeMarathon::start();
    deploy_twice(&marathon, &app("/web").cmd("./web"));
    set_fields_by_hand(&marathon, json!({ "labels": {} }));
    let planned = planned_changes(&marathon, &app("/web").cmd("./web"));
    assert_eq!(
        planned,
        ["labels.mesos-iac.cluster: absent → lab", "tasks: running → replaced"]
    );
    set_fields_by_hand(&marathon, json!({ "instances": 0 }));
    assert_eq!(planned_changes(&marathon, &app("/web").cmd("./web")).len(), 1);
}
