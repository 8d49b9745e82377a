//! Tests of Marathon apps. They cover conflicts between apps, placement on Mesos agents, and the JSON rendered for each
//! Marathon version.

use crate::support::{assert_snapshot, repository};
use crate::workloads::rules::valid_app;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::{Marathon, MarathonApi, MarathonLayout};
use mesos_iac::roles::mesos::{AgentResource, Mesos, MesosAgent, MesosLayout, Resources};
use mesos_iac::workloads::AgentView;
use mesos_iac::workloads::marathon::{
    App, Constraint, HealthCheck, HealthProtocol, KillSelection, Network, Port, PortMapping, ReadinessCheck, Volume,
    app, app_group, docker, mesos_container,
};
use std::fmt::Write as _;

const V0_8: Version = Version::new(0, 8, 2);
const V0_11: Version = Version::new(0, 11, 1);
const V0_15: Version = Version::new(0, 15, 3);
const V1_1: Version = Version::new(1, 1, 7);
const V1_3: Version = Version::new(1, 3, 14);
const V1_4: Version = Version::new(1, 4, 13);
const V1_5: Version = Version::new(1, 5, 15);
const V1_10: Version = Version::new(1, 10, 26);

#[test]
fn port_that_no_agent_offers_is_rejected() {
    let mesos = Mesos::new(Version::new(1, 4, 0), MesosLayout::mesosphere())
        .zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap());
    let marathon = Marathon::new(V1_4, MarathonLayout::mesosphere(), &mesos);
    let with = |agent: MesosAgent, app: App| {
        let cluster = Cluster::new("lab")
            .hosts(host("m").addr("10.0.0.1").role(marathon.clone()))
            .hosts(host("a").addr("10.0.0.2").role(agent))
            .workload(app);
        cluster
            .build()
            .unwrap()
            .compile()
            .map(drop)
            .map_err(|problems| problems.to_string())
    };
    let nginx = || app("/nginx").container(docker("nginx").bridge().map(PortMapping::new(80).host_port(80)));
    let errors = with(mesos.agent(), nginx()).unwrap_err();
    assert!(errors.contains("no declared Mesos agent offers port 80"), "{errors}");
    assert!(errors.contains("a offers 31000-32000"), "{errors}");
    let wide = mesos
        .agent()
        .resources(Resources::from([AgentResource::ports([80..=80, 31_000..=32_000])]));
    with(wide, nginx()).unwrap();
    let required = |port| app("/x").cmd("x").port(Port::new(port)).require_ports();
    assert!(with(mesos.agent(), required(8000)).is_err());
    with(mesos.agent(), required(31_500)).unwrap();
}

#[test]
fn invalid_json_constraints_are_rejected() {
    let error = |parts: &[&str]| Constraint::read(parts).unwrap_err().to_string();
    let all = [
        error(&["rack"]),
        error(&["rack", "LIKE", "a", "b"]),
        error(&["", "UNIQUE"]),
        error(&["rack", "GROUPBY", "2"]),
        error(&["hostname", "UNIQUE", "x"]),
        error(&["rack", "LIKE"]),
        error(&["rack", "UNLIKE"]),
        error(&["rack", "IS"]),
        error(&["rack", "MAX_PER"]),
        error(&["rack", "MAX_PER", "two"]),
        error(&["rack", "GROUP_BY", "0"]),
        error(&["rack", "IS", "a b"]),
        error(&["rack", "LIKE", "r(1"]),
    ];
    assert_snapshot("workloads__constraints", all.join("\n") + "\n");
}

/// Returns an app that uses the settings common to all versions of Marathon.
fn app_for_all_versions() -> App {
    app("/web")
        .cmd("./serve --port $PORT0")
        .cpus(0.25)
        .mem(128)
        .disk(64)
        .instances(3)
        .user("www")
        .env("MODE", "production")
        .label("HAPROXY_GROUP", "external")
        .fetch("http://files.lab/site.tgz")
        .container(
            docker("registry.lab/site:4")
                .bridge()
                .map(PortMapping::new(8080).service_port(10000))
                .map(PortMapping::new(9090).host_port(31500))
                .volume(Volume::host("/srv/site", "/data").read_only()),
        )
        .constraint(Constraint::unique("hostname"))
        .constraint(Constraint::like("rack", "r[12]"))
        .health_check(
            HealthCheck::http("/health")
                .port_index(0)
                .grace_seconds(30)
                .interval_seconds(10)
                .max_failures(3),
        )
        .minimum_health_capacity(0.5)
        .backoff(1, 1.15)
}

/// Returns [`app_for_all_versions`] with additional settings that only later versions of Marathon support.
fn app_for_newer_versions() -> App {
    app_for_all_versions()
        .constraint(Constraint::max_per("rack", 2))
        .accepted_resource_roles(["*"])
        .health_check(
            HealthCheck::new(HealthProtocol::MesosHttp)
                .path("/live")
                .port_index(1)
                .delay_seconds(5),
        )
        .maximum_over_capacity(0.25)
        .max_launch_delay_seconds(300)
        .kill_grace_seconds(20)
        .kill_selection(KillSelection::OldestFirst)
        .depends_on("/db")
}

fn app_on_host_network() -> App {
    app("/agent")
        .cmd("./agent")
        .port(8125)
        .port(0)
        .require_ports()
        .constraint(Constraint::cluster("rack", "r1"))
}

fn app_on_named_network() -> App {
    app("/mesh").container(
        docker("mesh:1")
            .network(Network::Named("weave".into()))
            .map(PortMapping::new(80).name("web")),
    )
}

fn render_sample_apps() -> Vec<(String, Version, serde_json::Value)> {
    let mut all = Vec::new();
    for version in [V0_8, V0_11, V0_15, V1_1, V1_3, V1_4, V1_5, V1_10] {
        all.push((
            "everywhere".to_owned(),
            version,
            app_for_all_versions().render(version).unwrap(),
        ));
        all.push((
            "on-the-host".to_owned(),
            version,
            app_on_host_network().render(version).unwrap(),
        ));
        if version >= V1_3 {
            all.push((
                "named-network".to_owned(),
                version,
                app_on_named_network().render(version).unwrap(),
            ));
        }
        if version >= V1_4 {
            all.push((
                "later".to_owned(),
                version,
                app_for_newer_versions().render(version).unwrap(),
            ));
        }
        if version >= V1_1 {
            let mesos = valid_app()
                .container(
                    mesos_container()
                        .image("busybox")
                        .volume(Volume::persistent("data", 64)),
                )
                .port(Port::new(0).name("web").label("VIP", "/web:80"))
                .readiness_check(
                    ReadinessCheck::http("web", "/ready")
                        .interval_seconds(30)
                        .time_out_seconds(10),
                );
            all.push(("mesos-container".to_owned(), version, mesos.render(version).unwrap()));
        }
    }
    all
}

#[test]
fn apps_are_rendered_for_each_version() {
    let mut compared = 0;
    for (name, version, json) in render_sample_apps() {
        if name == "everywhere" && [V0_8, V1_4, V1_5].contains(&version) || name == "later" && version == V1_5 {
            let text = serde_json::to_string_pretty(&json).unwrap() + "\n";
            assert_snapshot(&format!("workloads__{name}_{version}"), text);
            compared += 1;
        }
    }
    assert_eq!(compared, 4);
}

/// `MARATHON_SCHEMAS` must name a directory with Marathon's schemas, stored as `vVERSION/AppDefinition.json`.
#[test]
#[ignore = "needs the schemas from Marathon's repository in MARATHON_SCHEMAS"]
fn marathon_schemas_accept_rendered_apps() {
    let schemas = std::env::var_os("MARATHON_SCHEMAS").expect("missing MARATHON_SCHEMAS: set it to a directory");
    let directory = tempfile::tempdir().unwrap();
    // The schemas cover Marathon 0.8 to 1.5.
    for (name, version, json) in render_sample_apps()
        .into_iter()
        .filter(|(_, version, _)| *version <= V1_5)
    {
        let path = directory.path().join(format!("v{version}"));
        std::fs::create_dir_all(&path).unwrap();
        std::fs::write(path.join(format!("{name}.app.json")), json.to_string()).unwrap();
    }
    let group = app_group("/shop").app(app("db").cmd("./db")).group(
        app_group("front")
            .depends_on("/shop/db")
            .app(app("web").cmd("./web").fetch("http://files.lab/web.tgz")),
    );
    for version in [V0_15, V1_1, V1_3, V1_4, V1_5] {
        let path = directory.path().join(format!("v{version}/shop.group.json"));
        std::fs::write(path, group.render(version).unwrap().to_string()).unwrap();
    }
    let script = repository().join("tests/schemas.py");
    let ran = std::process::Command::new("python3")
        .arg(script)
        .arg(schemas)
        .arg(directory.path())
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&ran.stdout);
    println!("{output}");
    assert!(ran.status.success(), "{output}{}", String::from_utf8_lossy(&ran.stderr));
}

/// Role that exposes a Marathon API.
#[derive(Role, Clone)]
#[role(name = "workloads-master")]
struct Master;

impl Declares for Master {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(MarathonApi::at(([127, 0, 0, 1], 8080).into(), V1_5));
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

#[derive(Attributes)]
#[attributes(prefix = "workloads")]
struct AgentAttributes {
    /// Rack of the agent.
    #[attr(default = "r1")]
    rack: String,
}

#[derive(Role, Clone)]
#[role(name = "workloads-agent")]
struct Agent;

impl Declares for Agent {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let rack: String = cx.get(AgentAttributes::RACK)?;
        let view = AgentView::new(cx.name().as_str()).attribute(AgentAttributes::RACK.name(), &rack);
        cx.expose(view);
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

fn lab_cluster() -> ClusterBuilder {
    Cluster::new("lab")
        .hosts(hosts("master-[0-1]").role(Master))
        .hosts(hosts("agent-[0-2]").role(Agent))
        .hosts_matching("agent-2", |host| host.set(AgentAttributes::RACK, "r2"))
}

fn app_with_fixed_port(id: &str) -> App {
    app(id).cmd("x").port(Port::new(31_000)).require_ports()
}

fn compile_errors(cluster: ClusterBuilder) -> String {
    let problems = cluster.build().unwrap().compile().unwrap_err();
    let mut errors = String::new();
    for problem in problems.iter() {
        let places = problem.places.len();
        let hint = problem.hint.as_deref().unwrap_or("none");
        writeln!(
            errors,
            "[{}] {}\n  {places} places, hint: {hint}",
            problem.code, problem.message
        )
        .unwrap();
    }
    errors
}

#[test]
fn conflicts_between_apps_are_rejected() {
    let plain = |id: &str| app(id).cmd("x");
    let cases = [
        (
            "duplicate app",
            compile_errors(
                lab_cluster()
                    .workload(plain("/web"))
                    .workload(app_group("/").app(plain("/web"))),
            ),
        ),
        (
            "app below an app",
            compile_errors(lab_cluster().workloads([plain("/shop"), plain("/shop/web")])),
        ),
        (
            "unknown dependency",
            compile_errors(
                lab_cluster()
                    .workload(plain("/web").depends_on("/dbs"))
                    .workload(plain("/db")),
            ),
        ),
        (
            "dependency cycle",
            compile_errors(lab_cluster().workloads([
                plain("/a").depends_on("/b"),
                plain("/b").depends_on("/c"),
                plain("/c").depends_on("/a"),
                plain("/d").depends_on("/a"),
            ])),
        ),
        (
            "no agent with this value",
            compile_errors(
                lab_cluster().workload(plain("/web").constraint(Constraint::cluster(AgentAttributes::RACK, "r3"))),
            ),
        ),
        (
            "no agent with this attribute",
            compile_errors(lab_cluster().workload(plain("/web").constraint(Constraint::like("storage", "ssd")))),
        ),
        (
            "too many instances for the racks",
            compile_errors(
                lab_cluster().workload(
                    plain("/web")
                        .instances(3)
                        .constraint(Constraint::unique(AgentAttributes::RACK)),
                ),
            ),
        ),
        (
            "too many instances for the agents",
            compile_errors(
                lab_cluster().workload(plain("/web").instances(4).constraint(Constraint::unique("hostname"))),
            ),
        ),
        (
            "too few groups",
            compile_errors(
                lab_cluster().workload(
                    plain("/web")
                        .instances(3)
                        .constraint(Constraint::group_by(AgentAttributes::RACK, 3)),
                ),
            ),
        ),
        (
            "too many instances with the same port",
            compile_errors(lab_cluster().workloads([
                app_with_fixed_port("/web").instances(2),
                app_with_fixed_port("/shop").instances(2),
            ])),
        ),
        (
            "app outside of its group",
            compile_errors(lab_cluster().workload(app_group("/shop").app(plain("/web")))),
        ),
        (
            "no Marathon",
            compile_errors(Cluster::new("lab").hosts(hosts("a")).workload(plain("/web"))),
        ),
    ];
    let mut output = String::new();
    for (name, errors) in cases {
        writeln!(
            output,
            "{name}
{errors}"
        )
        .unwrap();
    }
    assert_snapshot("workloads__conflicting_apps", output);
}

#[test]
fn apps_are_ordered_by_dependencies() {
    let compiled = lab_cluster()
        .workload(
            app("/web")
                .cmd("x")
                .instances(3)
                .constraint(Constraint::unique("hostname"))
                .depends_on("/data"),
        )
        .workload(
            app_group("/data")
                .app(app("db").cmd("x"))
                .app(app("cache").cmd("x").depends_on("/data/db")),
        )
        .build()
        .unwrap()
        .compile()
        .unwrap();
    let deployment = &compiled.deployments[0];
    let names: Vec<&str> = deployment
        .workloads
        .iter()
        .map(|workload| workload.name.as_str())
        .collect();
    assert_eq!(names, ["/data/db", "/data/cache", "/web"]);
    assert_eq!(deployment.catalogs.len(), 2);
    let entries = &deployment.catalogs[0].catalog.entries;
    let after: Vec<String> = entries[2].after.iter().map(|edge| edge.on.to_string()).collect();
    assert_eq!(after, ["marathon-app[/data/cache]", "marathon-app[/data/db]"]);
    assert_eq!(deployment.workloads[2].json["labels"]["mesos-iac.cluster"], "lab");
    // Apps belong to the deployment, so they must not appear in the catalog of any host.
    assert!(compiled.hosts.iter().all(|host| host.catalog.entries.is_empty()));
}

#[test]
fn constraints_use_attributes_of_mesos_agents() {
    use mesos_iac::roles::mesos::{Mesos, MesosLayout};
    let zookeeper = "zk://10.0.0.1:2181/mesos".parse().unwrap();
    let mesos = Mesos::new(Version::new(1, 4, 0), MesosLayout::mesosphere()).zookeeper(zookeeper);
    let with = |rack: &str| {
        let agent = host("agent-0")
            .addr("10.0.0.11")
            .role(mesos.agent().attribute("rack", AgentAttributes::RACK));
        Cluster::new("lab")
            .hosts(host("master-0").role(Master))
            .hosts(agent)
            .workload(app("/web").cmd("x").constraint(Constraint::cluster("rack", rack)))
    };
    assert!(with("r1").build().unwrap().compile().is_ok());
    let errors = compile_errors(with("r2"));
    assert!(
        errors.contains("closest match: agent-0 (rack is `r1`, not `r2`)"),
        "{errors}"
    );
}

/// An app that fits on no agent is rejected, because Marathon would never start it. An agent without declared resources
/// is assumed to be large enough.
#[test]
fn apps_too_large_for_all_agents_are_rejected() {
    let zookeeper = "zk://10.0.0.1:2181/mesos".parse().unwrap();
    let mesos = Mesos::new(Version::new(1, 4, 0), MesosLayout::mesosphere()).zookeeper(zookeeper);
    let agent = |name: &'static str, address: &'static str, resources| {
        let agent = mesos
            .agent()
            .attribute("rack", AgentAttributes::RACK)
            .resources(resources);
        host(name).addr(address).role(agent)
    };
    let with = |app: App| {
        let small = Resources::from([AgentResource::cpus(4.0), AgentResource::mem(8192)]);
        let large = Resources::from([AgentResource::cpus(8.0), AgentResource::mem(4096)]);
        Cluster::new("lab")
            .hosts(host("master-0").role(Master))
            .hosts(agent("agent-0", "10.0.0.11", small))
            .hosts(agent("agent-1", "10.0.0.12", large))
            .workload(app.cmd("x"))
    };
    let is_valid = |cluster: ClusterBuilder| cluster.build().unwrap().compile().is_ok();
    assert!(is_valid(with(app("/web").cpus(8.0).mem(4096))));
    // Any disk size is accepted, because the agents do not declare their disk space.
    assert!(is_valid(with(app("/web").cpus(0.5).disk(1_000_000))));
    let errors = compile_errors(with(app("/web").cpus(8.5).mem(4096)));
    assert!(
        errors.contains("app `/web`: no declared Mesos agent has enough resources for an instance, so none would"),
        "{errors}"
    );
    assert!(
        errors.contains("closest match: agent-1 (8 cpus instead of 8.5)"),
        "{errors}"
    );
    // Neither agent can run the app: one has too little memory, and the other has too few CPUs.
    let errors = compile_errors(with(app("/web").cpus(5.0).mem(8192)));
    assert!(
        errors.contains("closest match: agent-0 (4 cpus instead of 5)"),
        "{errors}"
    );
    let unknown = host("agent-2")
        .addr("10.0.0.13")
        .role(mesos.agent().attribute("rack", AgentAttributes::RACK));
    assert!(is_valid(with(app("/web").cpus(64.0)).hosts(unknown)));
}
