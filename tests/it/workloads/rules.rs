//! Tests of Marathon's validation rules for apps. Each rule is checked with an invalid app and a similar valid app.

use crate::support::assert_snapshot;
use mesos_iac::roles::Version;
use mesos_iac::workloads::marathon::{
    App, Constraint, HealthCheck, HealthProtocol, KillSelection, Network, Port, PortMapping, ReadinessCheck, Volume,
    app, docker, mesos_container,
};
use serde_json::json;
use std::fmt::Write as _;
use std::time::Duration;

const V0_8: Version = Version::new(0, 8, 2);
const V0_11: Version = Version::new(0, 11, 1);
const V0_15: Version = Version::new(0, 15, 3);
const V1_1: Version = Version::new(1, 1, 7);
const V1_3: Version = Version::new(1, 3, 14);
const V1_4: Version = Version::new(1, 4, 13);
const V1_5: Version = Version::new(1, 5, 15);
const V1_10: Version = Version::new(1, 10, 26);

/// Returns an app that is valid in every version of Marathon.
pub(crate) fn valid_app() -> App {
    app("/web").cmd("./serve").cpus(0.5).mem(64).instances(2)
}

fn bridged_app() -> App {
    app("/web").container(docker("nginx:1.25").bridge().map(80))
}

/// Test case for a rule: its name, the version of Marathon, an app that violates the rule, and a similar valid app.
type RuleCase = (&'static str, Version, App, App);

fn rule_cases() -> Vec<RuleCase> {
    let id = |id: &str| App::clone(&app(id).cmd("x"));
    let constrained = |constraint: Constraint| valid_app().constraint(constraint);
    let mapped = |mapping: PortMapping| app("/web").container(docker("a").bridge().map(mapping));
    let checked = |check: HealthCheck| valid_app().port(0).health_check(check);
    let single = || valid_app().instances(1).label("MARATHON_SINGLE_INSTANCE_APP", "true");
    let named = Network::Named("weave".into());
    vec![
        ("id: absolute", V1_5, id("web"), id("/web")),
        ("id: characters", V1_5, id("/Shop/web_1"), id("/shop/web-1")),
        ("id: segments", V1_5, id("/shop//web"), id("/shop/web")),
        ("id: first and last character", V1_5, id("/shop/-web"), id("/shop/web")),
        ("id: relative segments", V1_5, id("/shop/../web"), id("/shop/web.lab")),
        ("cmd xor args", V1_5, valid_app().args(["x"]), bridged_app().args(["x"])),
        ("cmd or image required", V1_5, app("/web"), bridged_app()),
        ("cmd not empty", V1_5, app("/web").cmd(" "), valid_app()),
        (
            "no NUL byte",
            V1_5,
            valid_app().env("A", "a\0b"),
            valid_app().env("A", "a b"),
        ),
        (
            "labels: reserved names",
            V1_5,
            valid_app().label("mesos_iac.secret", "x"),
            valid_app().label("mesos-secret", "x"),
        ),
        (
            "env: reserved names",
            V1_5,
            valid_app().env("mesos_iac.secret_forms", "x"),
            valid_app().env("MESOS_SECRET", "x"),
        ),
        (
            "labels of ports: reserved names",
            V1_5,
            valid_app().port(Port::new(0).label("mesos_iac.secret", "x")),
            valid_app().port(Port::new(0).label("VIP_0", "x")),
        ),
        (
            "labels of mappings: reserved names",
            V1_5,
            mapped(PortMapping::new(1).label("mesos_iac.secret", "x")),
            mapped(PortMapping::new(1).label("VIP_0", "x")),
        ),
        ("cpus", V1_5, valid_app().cpus(0.0), valid_app().cpus(0.001)),
        ("mem", V0_8, valid_app().mem(-1), valid_app().mem(0)),
        (
            "gpus: containerizer",
            V1_5,
            bridged_app().gpus(1),
            valid_app().container(mesos_container()).gpus(1),
        ),
        ("gpus: version", V1_1, valid_app().gpus(1), valid_app()),
        (
            "accepted roles: not empty",
            V1_5,
            valid_app().accepted_resource_roles([""; 0]),
            valid_app().accepted_resource_roles(["*"]),
        ),
        (
            "accepted roles: version",
            V0_8,
            valid_app().accepted_resource_roles(["*"]),
            valid_app(),
        ),
        (
            "ports: only on the host network",
            V1_5,
            bridged_app().port(80),
            bridged_app().no_ports(),
        ),
        (
            "ports: unique",
            V1_5,
            valid_app().port(80).port(80),
            valid_app().port(0).port(0),
        ),
        (
            "ports: names",
            V1_5,
            valid_app().port(Port::new(0).name("Web")),
            valid_app().port(Port::new(0).name("web")),
        ),
        (
            "ports: unique names",
            V1_5,
            valid_app().port(Port::new(0).name("a")).port(Port::new(0).name("a")),
            valid_app(),
        ),
        (
            "ports: definitions by version",
            V0_15,
            valid_app().port(Port::new(0).udp()),
            valid_app().port(0),
        ),
        (
            "mappings: only on other networks",
            V1_5,
            valid_app().container(docker("a").map(80)),
            bridged_app(),
        ),
        (
            "mappings: unique service ports",
            V1_5,
            app("/web").container(
                docker("a")
                    .bridge()
                    .map(PortMapping::new(1).service_port(9))
                    .map(PortMapping::new(2).service_port(9)),
            ),
            bridged_app(),
        ),
        (
            "mappings: unique host ports",
            V1_5,
            app("/web").container(
                docker("a")
                    .bridge()
                    .map(PortMapping::new(1).host_port(9))
                    .map(PortMapping::new(2).host_port(9)),
            ),
            bridged_app(),
        ),
        (
            "mappings: bridges need a host port",
            V1_5,
            app("/web").container(docker("a").bridge().map(PortMapping::new(1).not_on_host())),
            app("/web").container(
                docker("a")
                    .network(named.clone())
                    .map(PortMapping::new(1).not_on_host()),
            ),
        ),
        (
            "mappings: names by version",
            V0_15,
            app("/web").container(docker("a").bridge().map(PortMapping::new(1).name("web"))),
            bridged_app(),
        ),
        (
            "mesos containers by version",
            V0_15,
            valid_app().container(mesos_container()),
            valid_app(),
        ),
        (
            "mesos containers: bridges by version",
            V1_4,
            valid_app().container(mesos_container().bridge()),
            valid_app().container(mesos_container()),
        ),
        (
            "mesos containers: no Docker options",
            V1_5,
            valid_app().container(mesos_container().privileged()),
            bridged_app().container(docker("a").privileged()),
        ),
        (
            "docker options by version",
            V0_8,
            valid_app().container(docker("a").privileged()),
            valid_app().container(docker("a")),
        ),
        (
            "named networks by version",
            V1_1,
            valid_app().container(docker("a").network(named.clone())),
            valid_app(),
        ),
        (
            "named networks: names",
            V1_5,
            valid_app().container(docker("a").network(Network::Named("My Net".into()))),
            valid_app().container(docker("a").network(named)),
        ),
        (
            "volumes: persistent ones are in the sandbox",
            V1_5,
            valid_app().container(mesos_container().volume(Volume::persistent("/data", 10))),
            valid_app().container(mesos_container().volume(Volume::persistent("data", 10))),
        ),
        (
            "volumes: persistent ones by version",
            V0_15,
            valid_app().container(docker("a").volume(Volume::persistent("data", 10))),
            valid_app().container(docker("a").volume(Volume::host("/srv", "/data"))),
        ),
        (
            "constraints: a regular expression",
            V1_5,
            constrained(Constraint::like("rack", "r(")),
            constrained(Constraint::like("rack", "r.*")),
        ),
        (
            "constraints: a number",
            V1_5,
            constrained(Constraint::max_per("rack", 0)),
            constrained(Constraint::max_per("rack", 1)),
        ),
        (
            "constraints: characters of IS",
            V1_10,
            constrained(Constraint::is("rack", "r 1")),
            constrained(Constraint::is("rack", "r1")),
        ),
        (
            "constraints: no duplicates",
            V1_5,
            valid_app()
                .constraint(Constraint::unique("hostname"))
                .constraint(Constraint::unique("hostname")),
            valid_app()
                .constraint(Constraint::unique("hostname"))
                .constraint(Constraint::unique("rack")),
        ),
        (
            "constraints: MAX_PER by version",
            V1_1,
            constrained(Constraint::max_per("rack", 2)),
            constrained(Constraint::group_by("rack", 2)),
        ),
        (
            "constraints: IS by version",
            V1_5,
            constrained(Constraint::is("rack", "r1")),
            constrained(Constraint::cluster("rack", "r1")),
        ),
        (
            "constraints: @fields by version",
            V1_5,
            constrained(Constraint::unique("@hostname")),
            constrained(Constraint::unique("hostname")),
        ),
        (
            "health: only one check by Mesos",
            V1_5,
            checked(HealthCheck::command("true")).health_check(HealthCheck::new(HealthProtocol::MesosTcp)),
            checked(HealthCheck::command("true")).health_check(HealthCheck::tcp()),
        ),
        (
            "health: port index",
            V1_5,
            checked(HealthCheck::tcp().port_index(1)),
            checked(HealthCheck::tcp().port_index(0)),
        ),
        (
            "health: port required",
            V1_5,
            valid_app().no_ports().health_check(HealthCheck::tcp()),
            checked(HealthCheck::tcp()),
        ),
        (
            "health: either port or port index",
            V1_5,
            checked(HealthCheck::tcp().port(1).port_index(0)),
            checked(HealthCheck::tcp().port(1)),
        ),
        (
            "health: paths",
            V1_5,
            checked(HealthCheck::http("health")),
            checked(HealthCheck::http("/health")),
        ),
        (
            "health: commands",
            V1_5,
            checked(HealthCheck::new(HealthProtocol::Command)),
            checked(HealthCheck::command("true")),
        ),
        (
            "health: checks by Mesos by version",
            V1_3,
            checked(HealthCheck::new(HealthProtocol::MesosTcp)),
            checked(HealthCheck::tcp()),
        ),
        (
            "health: delay by version",
            V1_3,
            checked(HealthCheck::tcp().delay_seconds(1)),
            checked(HealthCheck::tcp()),
        ),
        (
            "health: port by version",
            V0_11,
            checked(HealthCheck::tcp().port(1)),
            checked(HealthCheck::tcp()),
        ),
        (
            "readiness: only one check",
            V1_5,
            valid_app()
                .port(Port::new(0).name("web"))
                .readiness_check(ReadinessCheck::http("web", "/"))
                .readiness_check(ReadinessCheck::http("web", "/a")),
            valid_app()
                .port(Port::new(0).name("web"))
                .readiness_check(ReadinessCheck::http("web", "/")),
        ),
        (
            "readiness: existing port",
            V1_5,
            valid_app().port(0).readiness_check(ReadinessCheck::http("web", "/")),
            valid_app()
                .port(Port::new(0).name("web"))
                .readiness_check(ReadinessCheck::http("web", "/")),
        ),
        (
            "upgrade: fractions",
            V1_5,
            valid_app().minimum_health_capacity(1.5),
            valid_app().minimum_health_capacity(1.0),
        ),
        (
            "upgrade: over capacity by version",
            V0_8,
            valid_app().maximum_over_capacity(0.5),
            valid_app().minimum_health_capacity(0.5),
        ),
        (
            "single instance: instances",
            V1_5,
            single()
                .instances(2)
                .minimum_health_capacity(0.0)
                .maximum_over_capacity(0.0),
            single().minimum_health_capacity(0.0).maximum_over_capacity(0.0),
        ),
        (
            "single instance: 0/0",
            V1_5,
            single().minimum_health_capacity(0.5).maximum_over_capacity(0.0),
            single().minimum_health_capacity(0.0).maximum_over_capacity(0.0),
        ),
        (
            "backoff",
            V1_5,
            valid_app().backoff(1, 0.5),
            valid_app().backoff(1, 1.15),
        ),
        (
            "launch delay by version",
            V0_8,
            valid_app().max_launch_delay_seconds(60),
            valid_app(),
        ),
        (
            "kill grace by version",
            V1_1,
            valid_app().kill_grace_seconds(5),
            valid_app(),
        ),
        (
            "deployments: a week",
            V1_5,
            valid_app().deploy_within(Duration::from_secs(7 * 24 * 3600 + 1)),
            valid_app().deploy_within(Duration::from_secs(7 * 24 * 3600)),
        ),
        (
            "kill selection by version",
            V1_3,
            valid_app().kill_selection(KillSelection::OldestFirst),
            valid_app(),
        ),
        (
            "dependencies: absolute",
            V1_5,
            valid_app().depends_on("db"),
            valid_app().depends_on("/db"),
        ),
        (
            "dependencies: not on itself",
            V1_5,
            valid_app().depends_on("/web"),
            valid_app().depends_on("/web2"),
        ),
        (
            "user names",
            V1_5,
            valid_app().user("www\n"),
            valid_app().user("www-data"),
        ),
        (
            "fetch: URI required",
            V1_5,
            valid_app().fetch(""),
            valid_app().fetch("file:///a"),
        ),
        (
            "labels: name required",
            V1_5,
            valid_app().label("", "x"),
            valid_app().label("x", ""),
        ),
        (
            "env: names",
            V1_5,
            valid_app().env("A=B", "1"),
            valid_app().env("A", "1"),
        ),
        (
            "labels: reserved prefix",
            V1_5,
            valid_app().label("mesos-iac.cluster", "x"),
            valid_app().label("cluster", "x"),
        ),
        (
            "unchecked fields: no duplicates",
            V1_5,
            valid_app().unchecked_field("cpus", json!(1)),
            valid_app().unchecked_field("residency", json!({})),
        ),
        (
            "unchecked fields: by version",
            V1_5,
            valid_app().unchecked_field("uris", json!([])),
            valid_app().fetch("http://a/b.tgz"),
        ),
    ]
}

#[test]
fn invalid_apps_are_rejected() {
    let mut output = String::new();
    for (rule, version, invalid, valid) in rule_cases() {
        let problems = invalid.problems(version);
        assert!(!problems.is_empty(), "{rule}: the invalid app is accepted");
        let unexpected = valid.problems(version);
        assert!(
            unexpected.is_empty(),
            "{rule}: the valid app is rejected:\n{unexpected}"
        );
        writeln!(output, "{rule}").unwrap();
        for problem in problems.iter() {
            assert!(
                problem
                    .places
                    .iter()
                    .any(|place| place.at.file.ends_with("workloads/rules.rs")),
                "{rule}"
            );
            writeln!(
                output,
                "  {}\n    hint: {}",
                problem.message,
                problem.hint.as_deref().unwrap_or("none")
            )
            .unwrap();
        }
    }
    writeln!(output, "\n{} rules", rule_cases().len()).unwrap();
    assert_snapshot("workloads__invalid_apps", output);
}
