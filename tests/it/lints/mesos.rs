//! Cases for the lints that compare Mesos with its frameworks, its workloads and its ZooKeeper.

use super::{ByHand, Case, by_hand, cluster_with_files, findings, one_host_cluster};
use mesos_iac::lint::{self, Lint};
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::flags::{Flags, Program, chronos};
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{
    AclAction, Acls, AgentAddress, Credential, Credentials, Entities, MasterUrl, Mesos, MesosAgent, MesosLayout,
    MesosMaster,
};
use mesos_iac::roles::{Version, lints};
use mesos_iac::workloads::chronos::job;
use mesos_iac::workloads::marathon::{App, HealthCheck, Volume, app, docker, mesos_container};

pub(super) const DOMAIN: &str = r#"{"fault_domain":{"region":{"name":"north"},"zone":{"name":"a"}}}"#;

fn flags<P: Program>(flags: &[(&str, &str)]) -> Flags<P> {
    (flags.iter()).fold(Flags::new(), |all, (name, value)| all.set_text(*name, *value))
}

pub(super) fn mesos() -> Mesos {
    Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap())
}

pub(super) fn master(settings: &[(&str, &str)]) -> MesosMaster {
    mesos().master().flags(flags(settings))
}

pub(super) fn agent(settings: &[(&str, &str)]) -> MesosAgent {
    mesos().agent().flags(flags(settings))
}

pub(super) fn marathon(settings: &[(&str, &str)]) -> Marathon {
    Marathon::new(Version::new(1, 4, 13), MarathonLayout::mesosphere(), &mesos()).flags(flags(settings))
}

pub(super) fn cluster(master: MesosMaster, agent: MesosAgent) -> ClusterBuilder {
    Cluster::new("lab")
        .hosts(host("m").addr("10.0.0.1").role(master))
        .hosts(host("a").addr("10.0.0.2").role(agent))
}

pub(super) fn with_framework(cluster: ClusterBuilder, framework: impl Role) -> ClusterBuilder {
    cluster.hosts(host("f").addr("10.0.0.3").role(framework))
}

pub(super) fn with_app(agent_flags: &[(&str, &str)], marathon_flags: &[(&str, &str)], app: App) -> ClusterBuilder {
    with_framework(cluster(master(&[]), agent(agent_flags)), marathon(marathon_flags)).workload(app)
}

pub(super) fn sleeper() -> App {
    app("/a").cmd("sleep 9").cpus(1.0).mem(64)
}

pub(super) fn web_app() -> App {
    let web = app("/web").container(docker("nginx")).port(80);
    web.health_check(HealthCheck::http("/"))
}

fn manual_master() -> ByHand {
    let role = by_hand()
        .pinned_package("mesos", "1.11.0-1")
        .running_service("mesos-master");
    role.file("/etc/mesos/zk", "zk://10.0.0.9:2181/mesos\n")
}

pub(super) fn with_credentials_file(content: &str) -> ClusterBuilder {
    let role = manual_master().file("/etc/mesos-master/credentials", "/etc/mesos/logins\n");
    one_host_cluster(role.file("/etc/mesos/logins", content))
}

/// Returns Marathon 1.4 with the principal `marathon`, but without the switch that makes it log in.
fn manual_marathon(secret: &str) -> ByHand {
    (by_hand()
        .pinned_package("marathon", "1.4.13-1")
        .running_service("marathon"))
    .file("/etc/marathon/conf/master", "zk://10.0.0.9:2181/mesos\n")
    .file("/etc/marathon/conf/mesos_authentication_principal", "marathon\n")
    .file("/etc/marathon/conf/mesos_authentication_secret_file", "/etc/secret\n")
    .file("/etc/secret", secret)
}

pub(super) fn zoo_cfg(lines: &str) -> ClusterBuilder {
    let text = format!("tickTime=2000\ndataDir=/var/lib/zookeeper\n{lines}\n");
    one_host_cluster(by_hand().file("/etc/zookeeper/conf/zoo.cfg", text))
}

fn haproxy(text: &'static str) -> ClusterBuilder {
    cluster_with_files([("/etc/haproxy/haproxy.cfg", text)])
}

pub(super) fn chronos_with_master(url: &str) -> ClusterBuilder {
    let chronos =
        Chronos::new(Version::new(3, 0, 2), &mesos()).flag(chronos::MASTER, url.parse::<MasterUrl>().unwrap());
    with_framework(cluster(master(&[]), agent(&[])), chronos)
}

fn on_debian(agent: MesosAgent) -> ClusterBuilder {
    Cluster::new("lab").hosts(host("a").addr("10.0.0.2").os(Os::debian("12")).role(agent))
}

pub(super) fn cases() -> Vec<Case> {
    const DOCKER: &[(&str, &str)] = &[("containerizers", "docker,mesos")];
    const SLOW: &[(&str, &str)] = &[("executor_registration_timeout", "10mins")];
    vec![
        Case {
            lint: &lints::ACCESS_DENIED,
            bad: || cluster(master(&[]).acls(Acls::new().permissive(false)), agent(&[])),
            good: || cluster(master(&[]).acls(Acls::new()), agent(&[])),
        },
        Case {
            lint: &lints::DOMAIN_MISMATCH,
            bad: || cluster(master(&[]), agent(&[("domain", DOMAIN)])),
            good: || cluster(master(&[("domain", DOMAIN)]), agent(&[("domain", DOMAIN)])),
        },
        Case {
            lint: &lints::CGROUP_V2_DEFAULT,
            bad: || on_debian(agent(&[("launcher", "posix")])),
            good: || on_debian(agent(&[]).without_cgroups()),
        },
        Case {
            lint: &lints::FLAG_NEEDS_BUILD,
            bad: || on_debian(agent(&[("xfs_kill_containers", "true")])),
            good: || on_debian(agent(&[("enforce_container_disk_quota", "true")])),
        },
        Case {
            lint: &lints::RESOURCE_NAME,
            bad: || on_debian(agent(&[("resources", "cpu(redis):1")])),
            good: || on_debian(agent(&[("resources", "cpus(redis):1;tpus:1;licenses:4")])),
        },
        Case {
            lint: &lints::UNPLACEABLE_WORKLOAD,
            bad: || with_app(&[], &[], web_app()),
            good: || with_app(DOCKER, &[], web_app()),
        },
        Case {
            lint: &lints::PORT_NOT_REQUIRED,
            bad: || with_app(DOCKER, &[], web_app()),
            good: || with_app(&[("resources", "ports:[80-80]")], &[], web_app().require_ports()),
        },
        Case {
            lint: &lints::LAUNCH_TIMEOUT,
            bad: || with_app(SLOW, &[], sleeper()),
            good: || with_app(SLOW, &[("task_launch_timeout", "600000")], sleeper()),
        },
        Case {
            lint: &lints::FRAMEWORK_SECRET_FILE,
            bad: || one_host_cluster(manual_marathon("marathon sesame")),
            good: || one_host_cluster(manual_marathon("sesame")),
        },
        Case {
            lint: &lints::CREDENTIALS_INVALID,
            bad: || with_credentials_file("agent sesame\n"),
            good: || with_credentials_file(r#"{"credentials":[{"principal":"agent","secret":"sesame"}]}"#),
        },
        Case {
            lint: &lints::FLAG_FILE_MISSING,
            bad: || one_host_cluster(manual_master().file("/etc/mesos-master/credentials", "/etc/mesos/logins\n")),
            good: || with_credentials_file("{}"),
        },
        Case {
            lint: &lints::FLAG_CONFLICT,
            bad: || one_host_cluster(manual_master().file("/etc/mesos-master/authenticate_http_readonly", "true\n")),
            good: || one_host_cluster(manual_master().file("/etc/mesos-master/authenticate_http_readonly", "false\n")),
        },
        Case {
            lint: &lints::ZK_WRONG_PORT,
            bad: || cluster(master(&[]), agent(&[("master", "zk://10.0.0.1:5050/mesos")])),
            good: || cluster(master(&[]), agent(&[("master", "10.0.0.1:5050")])),
        },
        Case {
            lint: &lints::FRAMEWORK_UNREGISTERED,
            bad: || chronos_with_master("zk://10.0.0.1:5050/mesos"),
            good: || chronos_with_master("10.0.0.1:5050"),
        },
        Case {
            lint: &lints::ZOOKEEPER_SETTING_MISSING,
            bad: || zoo_cfg(""),
            good: || zoo_cfg("secureClientPort=2281"),
        },
        Case {
            lint: &lints::ZOOKEEPER_SETTING_VALUE,
            bad: || zoo_cfg("clientPort=2181\nmaxClientCnxns=60 # enough"),
            good: || zoo_cfg("clientPort=2181\nmaxClientCnxns=60\nsyncEnabled=FALSE"),
        },
        Case {
            lint: &lints::ZOOKEEPER_SETTING_NAME,
            bad: || zoo_cfg("clientPort=2181\nmaxClientCnxn=60"),
            good: || zoo_cfg("clientPort=2181\nown.property=60"),
        },
        Case {
            lint: &lints::HAPROXY_MODE_MISMATCH,
            bad: || haproxy("frontend f\n mode http\n bind :80\n default_backend b\nbackend b\n mode tcp\n"),
            good: || haproxy("defaults\n mode http\nfrontend f\n bind :80\n default_backend b\nbackend b\n"),
        },
    ]
}

/// Asserts that the messages of a lint contain `expected`. An empty text asserts that the lint finds nothing.
#[track_caller]
fn assert_reports(cluster: ClusterBuilder, lint: &Lint, expected: &str) {
    let found = findings(&cluster.build().unwrap()).found.into_iter();
    let messages: String = (found.filter(|finding| finding.lint == lint))
        .map(|finding| finding.problem.message)
        .collect();
    assert!(
        messages.contains(expected) && messages.is_empty() == expected.is_empty(),
        "{messages:?}"
    );
}

#[test]
fn placement_knows_roles_and_all_resources() {
    let check = |resources, role, app, expected| {
        let cluster = with_app(&[("resources", resources)], &[("mesos_role", role)], app);
        assert_reports(cluster, &lints::UNPLACEABLE_WORKLOAD, expected);
    };
    let accepting = |role| sleeper().accepted_resource_roles([role]);
    let reserved = "cpus:1;cpus(prod):1;mem:64;mem(prod):64;ports(prod):[80-80];ports:[31000-31001]";
    check(reserved, "prod", accepting("prod").no_ports(), "");
    check(reserved, "test", accepting("prod"), "its framework has the role `test`");
    check("cpus:4", "prod", accepting("prod"), "lacks 1 cpus for the role `prod`");
    check(reserved, "prod", sleeper().port(80).require_ports(), "");
    check(reserved, "test", sleeper().port(80).require_ports(), "lacks port 80");
    check(reserved, "prod/web", sleeper().cpus(2.0), "");
    check(reserved, "test", sleeper().cpus(2.0), "lacks 2 cpus");
    check(reserved, "test", sleeper().port(0).port(0).port(0), "lacks 3 ports");
    let small = || sleeper().cpus(0.1).mem(400);
    check("mem:1024", "test", small().instances(2), "");
    check("mem:1024", "test", small().instances(3), "for 2 of its 3 instances");
    check(
        "cpus:0.3;cpus(prod):1",
        "test",
        small().instances(4),
        "for 3 of its 4 instances",
    );
    assert_reports(
        with_app(&[("resources", "mem:500")], &[], small()).workload(app("/other").cmd("true")),
        &lints::UNPLACEABLE_WORKLOAD,
        "need 528 mem together, but the declared Mesos agents have 500",
    );
    check("disk(prod):900;disk:10", "test", sleeper().disk(20), "lacks 20 disk");
    let volume = mesos_container().volume(Volume::persistent("data", 20));
    check(
        "disk(prod):900;disk:10",
        "test",
        sleeper().container(volume),
        "lacks 20 disk",
    );
    check("cpus:4", "test", sleeper().gpus(1), "lacks 1 gpus");
    let image = sleeper().container(mesos_container().image("nginx"));
    check("cpus:4", "test", image, "lacks the flag `image_providers`");

    let chronos = Chronos::new(Version::new(3, 0, 2), &mesos());
    let cluster = with_framework(cluster(master(&[]), agent(&[("containerizers", "docker")])), chronos);
    let job = job("backup").schedule("R/2030-01-01T02:00:00Z/P1D").command("true");
    assert_reports(
        cluster.workload(job),
        &lints::UNPLACEABLE_WORKLOAD,
        "containerizer `mesos`",
    );
}

#[test]
fn frameworks_need_a_principal_that_masters_know() {
    let secret = || Secret::from_env("SECRET");
    let strict = || {
        let logins = Credentials::new().with(Credential::new("marathon", secret()).unwrap());
        let master = master(&[("authenticate_frameworks", "true")]).credentials(logins.unwrap());
        cluster(master, agent(&[]))
    };
    let chronos = || Chronos::new(Version::new(3, 0, 2), &mesos());
    for (cluster, expected) in [
        (with_framework(strict(), marathon(&[])), "Marathon has no principal"),
        (
            with_framework(strict(), marathon(&[]).principal("marathon", secret())),
            "",
        ),
        (
            with_framework(strict(), marathon(&[]).principal("other", secret())),
            "principal `other`",
        ),
        (with_framework(strict(), manual_marathon("sesame")), "does not log in"),
        (with_framework(strict(), chronos()), "Chronos has no principal"),
        (
            with_framework(strict(), chronos().principal("chronos", secret())),
            "principal `chronos`",
        ),
    ] {
        assert_reports(cluster, &lints::CREDENTIALS_MISMATCH, expected);
    }
}

#[test]
fn marathon_switch_with_a_value_is_an_error() {
    let role = |value| {
        let role = by_hand()
            .pinned_package("marathon", "1.5.15-1")
            .running_service("marathon");
        one_host_cluster(role.file(
            "/etc/default/marathon",
            format!("MARATHON_MESOS_AUTHENTICATION={value}\n"),
        ))
    };
    assert_reports(role("enabled"), &lints::FLAG_VALUE_FORM, "takes no value");
    assert_reports(role(""), &lints::FLAG_VALUE_FORM, "");
}

#[test]
fn denied_actions_are_named() {
    let needed = [
        ("get_endpoints", "paths"),
        ("drain_agents", "agents"),
        ("reactivate_agents", "agents"),
        ("register_agents", "agents"),
        ("reserve_resources", "roles"),
        ("register_frameworks", "roles"),
    ];
    for missing in needed.map(|(action, _)| action).into_iter().chain([""]) {
        let allowed = needed.iter().filter(|(action, _)| *action != missing);
        let acls = allowed.fold(Acls::new().permissive(false), |acls, (action, objects)| {
            acls.rule(AclAction::other(*action, *objects), Entities::Any, Entities::Any)
        });
        let cluster = cluster(master(&[]).acls(acls), agent(&[("resources", "cpus(prod):1")]));
        assert_reports(with_framework(cluster, marathon(&[])), &lints::ACCESS_DENIED, missing);
    }
}

#[test]
fn zoo_cfg_settings_have_types() {
    for setting in [
        "initLimit=ten",
        "syncLimit=0",
        "secureClientPort=70000",
        "autopurge.purgeInterval=1h",
        "reconfigEnabled=yes",
        "peerType=voter",
        "cnxTimeout=5s",
        "sessionRequireClientSASLAuth=yes",
        "dataLogDir=",
        "weight.1=half",
        "group.1=1,2",
    ] {
        let name = setting.split('=').next().unwrap();
        assert_reports(zoo_cfg(setting), &lints::ZOOKEEPER_SETTING_VALUE, name);
    }
}

#[test]
fn packages_provide_their_directories() {
    for (package, path) in [
        ("mesos", "/etc/mesos-master/quorum"),
        ("mesos", "/etc/mesos-slave/ip"),
        ("zookeeperd", "/etc/zookeeper/conf/myid"),
    ] {
        let role = by_hand().package(package).file(path, "1\n");
        assert_reports(one_host_cluster(role), &lint::MISSING_DIRECTORY, "");
    }
}

#[test]
fn image_providers_may_have_any_case() {
    let isolation = ("isolation", "filesystem/linux,docker/runtime");
    let cluster = cluster(master(&[]), agent(&[isolation, ("image_providers", "docker")]));
    assert!(findings(&cluster.build().unwrap()).errors().is_empty());
}

#[test]
fn docker_images_need_their_isolator() {
    let agent = agent(&[("isolation", "filesystem/linux"), ("image_providers", "docker")]);
    let errors = on_debian(agent).build().unwrap().compile().unwrap_err().to_string();
    assert!(errors.contains("requires the isolator `docker/runtime`"), "{errors}");
}

#[test]
fn retired_agent_needs_permission_to_go() {
    let acls = Acls::new().rule(
        AclAction::other("mark_agents_gone", "agents"),
        Entities::Any,
        Entities::none(),
    );
    for (agent, expected) in [(agent(&[]), ""), (agent(&[]).retired(), "mark_agents_gone")] {
        assert_reports(
            cluster(master(&[]).acls(acls.clone()), agent),
            &lints::ACCESS_DENIED,
            expected,
        );
    }
}

#[test]
fn agent_with_interface_needs_no_address() {
    let agent = agent(&[]).address(AgentAddress::OfInterface("eno*".into()));
    let cluster = Cluster::new("lab").hosts(host("a").role(agent)).build().unwrap();
    assert!(findings(&cluster).errors().is_empty());
}

#[test]
fn directory_of_a_flag_must_be_declared() {
    let cluster = cluster(
        master(&[]),
        agent(&[("resource_provider_config_dir", "/etc/providers")]),
    );
    assert_reports(cluster, &lints::FLAG_FILE_MISSING, "/etc/providers");
}

#[test]
fn retired_masters_must_leave_a_quorum() {
    let compile = |retired: &str, kept: &str| {
        let cluster = Cluster::new("lab").hosts(hosts(retired).role(master(&[]).retired()));
        let cluster = cluster.hosts(hosts(kept).addr("10.0.0.1").role(master(&[])));
        cluster
            .build()
            .unwrap()
            .compile()
            .map(drop)
            .map_err(|error| error.to_string())
    };
    assert!(
        compile("m[1-2]", "m3")
            .unwrap_err()
            .contains("cannot shrink from 3 to 1")
    );
    assert_eq!(compile("m1", "m2"), Ok(()));
}
