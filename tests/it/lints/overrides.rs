//! Tests settings that override the defaults of the Mesos roles, and rules that depend on a release or a package.

use super::mesos::{agent, cluster, marathon, master, mesos, sleeper, with_app, with_framework, zoo_cfg};
use super::{Case, by_hand, one_host_cluster};
use mesos_iac::lint::Lint;
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::flags::Flags;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::Resources;
use mesos_iac::roles::{Version, lints};
use mesos_iac::testing::FakeCluster;
use mesos_iac::workloads::chronos::job;
use mesos_iac::workloads::marathon::{App, Volume, mesos_container};

const PRINCIPAL: (&str, &str) = ("mesos_authentication_principal", "marathon");
const ONE_MEMBER: &str = "clientPort=2181\nstandaloneEnabled=false\nserver.1=a:2888:3888";

fn case(lint: &'static Lint, bad: fn() -> ClusterBuilder, good: fn() -> ClusterBuilder) -> Case {
    Case { lint, bad, good }
}

fn with_master(flags: &[(&str, &str)]) -> ClusterBuilder {
    cluster(master(flags), agent(&[]))
}

fn with_agent(flags: &[(&str, &str)]) -> ClusterBuilder {
    cluster(master(&[]), agent(flags))
}

fn more_masters() -> Hosts {
    hosts("m[2-3]").addrs(["10.0.0.12", "10.0.0.13"])
}

fn with_election(agent_flags: &[(&str, &str)]) -> ClusterBuilder {
    with_agent(agent_flags).hosts(more_masters().role(master(&[])))
}

fn with_two_of_five_retired(from: usize) -> ClusterBuilder {
    let staying = hosts("n[1-3]").addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    Cluster::new("lab")
        .hosts(staying.role(master(&[]).changing_from(from)))
        .hosts(more_masters().role(master(&[]).retired()))
}

fn with_myid(os: Os, data: &str, myid: &'static str) -> ClusterBuilder {
    let config = format!("dataDir={data}\nserver.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n");
    let role = by_hand().file("/etc/zookeeper/conf/zoo.cfg", config).file(myid, "1\n");
    Cluster::new("lab").hosts(host("a").os(os).role(role))
}

fn with_variables(version: &'static str, text: &str) -> ClusterBuilder {
    one_host_cluster(
        by_hand()
            .pinned_package("marathon", version)
            .file("/etc/default/marathon", text),
    )
}

fn marathon_release(version: Version) -> Marathon {
    Marathon::new(version, MarathonLayout::mesosphere(), &mesos())
}

pub(super) fn database() -> App {
    sleeper().container(mesos_container().volume(Volume::persistent("data", 20)))
}

fn with_job(patch: u16, year: u16) -> ClusterBuilder {
    let job = job("a")
        .schedule(format!("R/{year}-01-01T02:00:00Z/P1D"))
        .command("true");
    with_framework(with_agent(&[]), Chronos::new(Version::new(3, 0, patch), &mesos())).workload(job)
}

pub(super) fn cases() -> Vec<Case> {
    [mesos_cases(), zookeeper_cases(), framework_cases()]
        .into_iter()
        .flatten()
        .collect()
}

fn mesos_cases() -> Vec<Case> {
    vec![
        case(
            &lints::FIXED_MASTER,
            || with_election(&[("master", "10.0.0.1:5050")]),
            || with_agent(&[("master", "10.0.0.1:5050")]),
        ),
        case(
            &lints::FIXED_MASTER,
            || with_election(&[("master", "m2:5050")]),
            || with_election(&[("master", "leader.mesos:5050")]),
        ),
        case(
            &lints::FRAMEWORK_UNREGISTERED,
            || with_framework(with_election(&[]), marathon(&[("master", "10.0.0.12:5050")])),
            || with_framework(with_election(&[]), marathon(&[])),
        ),
        case(
            &lints::UNCOUNTED_MASTERS,
            || with_two_of_five_retired(3),
            || with_two_of_five_retired(5),
        ),
        case(
            &lints::UNCOUNTED_MASTERS,
            || cluster(master(&[]).changing_from(1), agent(&[])).hosts(more_masters().role(master(&[]).retired())),
            || cluster(master(&[]).changing_from(1), agent(&[])),
        ),
        case(
            &lints::WILDCARD_ADDRESS,
            || with_master(&[("ip", "0.0.0.0")]),
            || with_master(&[("ip", "0.0.0.0"), ("advertise_ip", "10.0.0.1")]),
        ),
        case(
            &lints::WILDCARD_ADDRESS,
            || with_agent(&[("advertise_ip", "0.0.0.0")]),
            || with_agent(&[]),
        ),
        case(
            &lints::WILDCARD_ADDRESS,
            || with_agent(&[("hostname", "0.0.0.0")]),
            || with_agent(&[("hostname", "a")]),
        ),
        case(
            &lints::FETCHER_TIMEOUT,
            || with_agent(&[("fetcher_stall_timeout", "2mins")]),
            || {
                with_agent(&[
                    ("fetcher_stall_timeout", "2mins"),
                    ("executor_registration_timeout", "5mins"),
                ])
            },
        ),
        case(
            &lints::FETCHER_TIMEOUT,
            || with_agent(&[("executor_registration_timeout", "30secs")]),
            || with_agent(&[]),
        ),
    ]
}

fn zookeeper_cases() -> Vec<Case> {
    const LINKED: &str = "/etc/zookeeper/conf/myid";
    vec![
        case(
            &lints::ZOOKEEPER_ID_MISSING,
            || with_myid(Os::debian("12"), "/srv/zk", LINKED),
            || with_myid(Os::debian("12"), "/srv/zk/", "/srv/zk/myid"),
        ),
        case(
            &lints::ZOOKEEPER_ID_MISSING,
            || with_myid(Os::rocky("9"), "/var/lib/zookeeper", LINKED),
            || with_myid(Os::debian("12"), "/var/lib/zookeeper", LINKED),
        ),
        case(
            &lints::ZOOKEEPER_ID_MISSING,
            || zoo_cfg(ONE_MEMBER),
            || zoo_cfg(&ONE_MEMBER.replace("false", "true")),
        ),
        case(
            &lints::ZOOKEEPER_SETTING_MISSING,
            || zoo_cfg("clientPort=2181\nstandaloneEnabled=false"),
            || zoo_cfg("standaloneEnabled=false\ndynamicConfigFile=/etc/zookeeper/servers"),
        ),
        case(
            &lints::ZOOKEEPER_SETTING_MISSING,
            || zoo_cfg(ONE_MEMBER),
            || zoo_cfg(&format!("{ONE_MEMBER}\ninitLimit=10\nsyncLimit=5")),
        ),
    ]
}

fn framework_cases() -> Vec<Case> {
    let reserving = || with_app(&[], &[("mesos_role", "other"), PRINCIPAL], database());
    vec![
        case(
            &lints::VOLUME_ROLE,
            || with_app(&[], &[("mesos_role", "*,other")], database()),
            reserving,
        ),
        case(
            &lints::VOLUME_ROLE,
            || with_app(&[], &[("mesos_role", "*")], database()),
            || with_app(&[], &[("mesos_role", "*")], sleeper()),
        ),
        case(
            &lints::VOLUME_FLAG_MISSING,
            || with_app(&[], &[PRINCIPAL], database()),
            reserving,
        ),
        case(
            &lints::VOLUME_FLAG_MISSING,
            || with_app(&[], &[("mesos_role", "other")], database()),
            reserving,
        ),
        case(&lints::OLD_JOB_START, || with_job(0, 2014), || with_job(2, 2014)),
        case(&lints::OLD_JOB_START, || with_job(0, 2020), || with_job(0, 2999)),
        case(
            &lints::UNKNOWN_FLAG,
            || with_variables("1.1.7-1", "MARATHON_HOME=/opt\n"),
            || {
                with_variables(
                    "1.1.7-1",
                    "MARATHON_APP_ID=a\nMARATHON_NO_LOGGER=\nMARATHON_DISABLE_HA=\n",
                )
            },
        ),
        case(
            &lints::UNKNOWN_FLAG,
            || with_variables("1.1.1-1", "MARATHON_HOME=/opt\n"),
            || with_variables("0.8.1-1", "MARATHON_HOME=/opt\n"),
        ),
        case(
            &lints::UNKNOWN_FLAG,
            || with_variables("1.8.244-1", "MARATHON_HTTP_PROT=80\n"),
            || {
                let marathon = marathon_release(Version::new(1, 8, 244)).flags(Flags::new().unchecked("custom", "1"));
                with_framework(with_agent(&[]), marathon)
            },
        ),
        case(
            &lints::FLAG_VALUE_FORM,
            || with_variables("1.8.244-1", "MARATHON_HTTP_PORT=web\n"),
            || with_variables("1.8.244-1", "MARATHON_HTTP_PORT=\"8081\"\n"),
        ),
    ]
}

#[test]
fn flags_override_resources_and_attributes() {
    let define = |flags: &[(&str, &str)]| {
        let agent = agent(flags).resources("cpus:1".parse::<Resources>().unwrap());
        cluster(master(&[]), agent.attribute("rack", "r1")).build().unwrap()
    };
    let flags = [("resources", "cpus:2"), ("attributes", "rack:r2")];
    let mut fake = FakeCluster::new(&define(&[])).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    assert_eq!(fake.redefine(&define(&flags)).unwrap().apply().failures(), [""; 0]);
    for (name, value) in [("resources/cpus", "2"), ("attributes/rack", "r2")] {
        let text = fake.host("a").system().text(&format!("/etc/mesos-slave/{name}"));
        assert_eq!(text.unwrap().trim_end(), value);
    }
    let json = r#"[{"name":"cpus","type":"SCALAR","scalar":{"value":2}}]"#;
    let error = define(&[("resources", json)]).compile().unwrap_err().to_string();
    assert!(
        error.contains("the flag `resources` cannot override `.resources(…)`"),
        "{error}"
    );
}
