//! Tests removing a property from an app's definition. The plan must show the removal, and a single deployment must
//! carry it out.

use crate::workloads::deploy::{deploy, plan_apps};
use crate::workloads::fake_marathon::FakeMarathon;
use mesos_iac::converge::Outcome;
use mesos_iac::plan::Planned;
use mesos_iac::workloads::marathon::{
    App, Container, HealthCheck, Network, Port, PortMapping, ReadinessCheck, Volume, app, docker,
};
use serde_json::{Value as Json, json};

const V0_8: (u16, u16) = (0, 8);
const V1_4: (u16, u16) = (1, 4);
const V1_5: (u16, u16) = (1, 5);

fn app_in_container(container: Container) -> App {
    app("/web").cmd("./web").container(container)
}

/// Returns the properties that deploying `app` would change. If the plan has no diff, returns the planned outcome
/// instead, such as `NoChange`.
fn planned_changes(marathon: &FakeMarathon, app: &App) -> Vec<String> {
    let plan = plan_apps(marathon, std::slice::from_ref(app));
    let Planned::WouldChange(diff) = &plan.resources[0].planned else {
        return vec![format!("{:?}", plan.resources[0].planned)];
    };
    let properties = diff.changes.iter().map(|change| change.property.clone());
    // Omit the property `tasks`. Every change in these tests replaces the app's tasks, so every diff contains this
    // property.
    properties.filter(|property| property != "tasks").collect()
}

/// Deploys `before`, then `after`. For the second deployment, returns the planned changes, the requests sent to
/// Marathon and the resulting app.
fn deploy_before_and_after(version: (u16, u16), before: App, after: &App) -> (Vec<String>, Vec<String>, Json) {
    let marathon = FakeMarathon::start_with_version(version);
    let outcomes = deploy(&marathon, std::slice::from_ref(&before), false);
    assert!(
        matches!(outcomes[0].1, Outcome::Changed(_)),
        "{version:?}: {outcomes:?}"
    );
    assert_eq!(planned_changes(&marathon, &before), ["NoChange"], "{version:?}");
    // Scale the app by hand. The definition does not set `instances`, so the next deployment must keep this value.
    marathon.state().apps.get_mut("/web").unwrap()["instances"] = json!(5);
    marathon.take_write_requests();
    let plan = planned_changes(&marathon, after);
    let outcomes = deploy(&marathon, std::slice::from_ref(after), false);
    assert!(
        matches!(outcomes[0].1, Outcome::Changed(_)),
        "{version:?}: {outcomes:?}"
    );
    let sent = marathon.take_write_requests();
    let outcomes = deploy(&marathon, std::slice::from_ref(after), false);
    assert_eq!(outcomes[0].1, Outcome::NoChange, "{version:?}");
    assert_eq!(marathon.take_write_requests(), [""; 0], "{version:?}");
    let app = marathon.state().apps["/web"].clone();
    assert_eq!(app["instances"], 5, "{version:?}: an undefined property was changed");
    (plan, sent, app)
}

#[test]
fn removed_docker_options_are_reset() {
    for version in [V1_4, V1_5] {
        let with = docker("web:1").privileged().force_pull().parameter("hostname", "web");
        let (plan, sent, app) =
            deploy_before_and_after(version, app_in_container(with), &app_in_container(docker("web:1")));
        let docker = &app["container"]["docker"];
        assert_eq!(
            plan,
            [
                "container.docker.forcePullImage",
                "container.docker.parameters",
                "container.docker.privileged"
            ]
        );
        assert_eq!(sent, ["PUT /v2/apps/web"]);
        assert_eq!(
            (&docker["privileged"], &docker["parameters"]),
            (&json!(false), &json!([]))
        );
    }
}

#[test]
fn volume_removed_from_definition_is_detached() {
    for version in [V0_8, V1_4, V1_5] {
        let with = docker("web:1").volume(Volume::host("/srv", "/data"));
        let (plan, sent, app) =
            deploy_before_and_after(version, app_in_container(with), &app_in_container(docker("web:1")));
        assert_eq!(plan, ["container.volumes"], "{version:?}");
        assert_eq!(sent, ["PUT /v2/apps/web"]);
        assert_eq!(app["container"]["volumes"], json!([]));
    }
}

#[test]
fn bridge_network_can_be_removed_and_added() {
    for (version, properties) in [
        (V0_8, ["container.docker.network", "container.docker.portMappings"]),
        (V1_4, ["container.docker.network", "container.docker.portMappings"]),
        (V1_5, ["container.portMappings", "networks"]),
    ] {
        let with = app_in_container(docker("web:1").bridge().map(80));
        let without = app_in_container(docker("web:1"));
        let (plan, sent, app) = deploy_before_and_after(version, with.clone(), &without);
        assert_eq!(plan, properties, "{version:?}");
        assert_eq!(sent, ["PUT /v2/apps/web"]);
        if version == V1_5 {
            assert_eq!(app["networks"], json!([{ "mode": "host" }]));
        }
        let (mut plan, ..) = deploy_before_and_after(version, without, &with);
        plan.sort();
        assert_eq!(plan, properties, "{version:?}");
    }
}

#[test]
fn removed_named_network_is_reset() {
    let with = docker("web:1").network(Network::Named("weave".into()));
    let (plan, sent, app) = deploy_before_and_after(V1_4, app_in_container(with), &app_in_container(docker("web:1")));
    assert_eq!(plan, ["container.docker.network", "portDefinitions", "ipAddress"]);
    assert_eq!(sent, ["PUT /v2/apps/web?partialUpdate=false"]);
    assert_eq!(app["ipAddress"], Json::Null);
}

#[test]
fn command_and_arguments_replace_each_other() {
    let recreate = ["DELETE /v2/apps/web", "POST /v2/apps"];
    let replace = ["PUT /v2/apps/web?partialUpdate=false"];
    for (version, properties, requests) in [
        (V0_8, &["args", "cmd", "app"][..], &recreate[..]),
        (V1_4, &["args", "cmd"], &replace),
        (V1_5, &["args", "cmd"], &replace),
    ] {
        let command = app("/web").cmd("./web").container(docker("web:1"));
        let arguments = app("/web").args(["--port", "80"]).container(docker("web:1"));
        let (plan, sent, json) = deploy_before_and_after(version, command.clone(), &arguments);
        assert_eq!(
            (plan, sent),
            (to_strings(properties), to_strings(requests)),
            "{version:?}"
        );
        assert_eq!(json["cmd"], Json::Null);
        let (mut plan, sent, json) = deploy_before_and_after(version, arguments, &command);
        plan[..2].sort();
        assert_eq!(
            (plan, sent),
            (to_strings(properties), to_strings(requests)),
            "{version:?}"
        );
        assert_eq!(json["args"].as_array().map_or(0, Vec::len), 0);
        // Remove the app's command, so that the container runs the image's default command.
        let (_, sent, json) = deploy_before_and_after(version, command, &app("/web").container(docker("web:1")));
        assert_eq!((&json["cmd"], sent), (&Json::Null, to_strings(requests)), "{version:?}");
        // Remove the container.
        let (plan, sent, json) =
            deploy_before_and_after(version, app_in_container(docker("web:1")), &app("/web").cmd("./web"));
        assert_eq!(
            (&json["container"], sent),
            (&Json::Null, to_strings(requests)),
            "{version:?}"
        );
        assert_eq!(plan[0], "container");
    }
}

fn to_strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

#[test]
fn app_with_persistent_volume_is_not_recreated() {
    let with = docker("web:1").volume(Volume::persistent("data", 64));
    let marathon = FakeMarathon::start_with_version((1, 1));
    deploy(&marathon, &[app_in_container(with.clone())], false);
    marathon.take_write_requests();
    let without = app("/web").container(with);
    let plan = plan_apps(&marathon, std::slice::from_ref(&without));
    let Planned::Failed(error) = &plan.resources[0].planned else {
        panic!("{plan:?}")
    };
    assert!(
        error.contains(
            "cannot remove `cmd` from app /web: Marathon before 1.4 has to recreate the app, which deletes its persistent"
        ),
        "{error}"
    );
    deploy(&marathon, &[without], false);
    assert_eq!(marathon.take_write_requests(), [""; 0]);
}

#[test]
fn removed_checks_and_port_names_are_reset() {
    for version in [V1_4, V1_5] {
        let plain = app("/web").cmd("./web").port(Port::new(80).name("web"));
        let with = plain
            .clone()
            .require_ports()
            .readiness_check(ReadinessCheck::http("web", "/ready"))
            .health_check(HealthCheck::http("/health"));
        let (plan, sent, _) = deploy_before_and_after(version, with, &plain);
        assert_eq!(plan, ["healthChecks", "readinessChecks", "requirePorts"], "{version:?}");
        assert_eq!(sent, ["PUT /v2/apps/web"]);
        let mapped = |mapping| app_in_container(docker("web:1").bridge().map(mapping));
        let (plan, ..) = deploy_before_and_after(
            version,
            mapped(PortMapping::new(80).name("web")),
            &mapped(PortMapping::new(80)),
        );
        assert!(plan[0].ends_with("portMappings"), "{plan:?}");
    }
}

#[test]
fn setting_from_elsewhere_keeps_its_value() {
    for version in [V0_8, V1_4, V1_5] {
        let web = || app("/web").cmd("./web").health_check(HealthCheck::http("/"));
        let marathon = FakeMarathon::start_with_version(version);
        deploy(&marathon, &[web().mem(64)], false);
        marathon.state().apps.get_mut("/web").unwrap()["healthChecks"][0]["intervalSeconds"] = json!(7);

        assert_eq!(planned_changes(&marathon, &web()), ["mem"]);
        deploy(&marathon, &[web()], false);
        assert_eq!(marathon.state().apps["/web"]["healthChecks"][0]["intervalSeconds"], 7);
    }
}

#[test]
fn app_of_an_earlier_release_is_scaled_without_a_mark() {
    let (marathon, web) = (FakeMarathon::start(), || app("/web").cmd("./web").mem(64));
    deploy(&marathon, &[web()], false);
    let labels = json!({ "mesos-iac.cluster": "lab" });
    marathon.state().apps.get_mut("/web").unwrap()["labels"] = labels.clone();

    assert_eq!(planned_changes(&marathon, &web()), ["NoChange"]);
    deploy(&marathon, &[web().instances(2)], false);
    assert_eq!(marathon.state().apps["/web"]["labels"], labels);
    deploy(&marathon, &[web().cpus(0.5)], false);
    assert_eq!(planned_changes(&marathon, &web()), ["cpus"]);
}
