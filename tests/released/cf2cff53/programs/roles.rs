//! Uses every role of the library with each of its layouts and init systems, and deploys an app and jobs.

use mesos_iac::mirror::{Mirror, MirrorClient, MirrorServer};
use mesos_iac::prelude::*;
use mesos_iac::bridge::Timeout;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::flags::{agent, master};
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::*;
use mesos_iac::roles::zookeeper::{AdminServer, ZooKeeper, ZooKeeperHost, ZooKeeperLayout};
use mesos_iac::roles::{Source, Version};
use mesos_iac::workloads::chronos::{JobConstraint, JobContainer, job};
use mesos_iac::workloads::marathon::*;
use std::time::Duration;

const OLD: Version = Version::new(0, 23, 0);
const NEW: Version = Version::new(1, 11, 0);
const DIGEST: &str = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08";

fn secret() -> Secret {
    Secret::from_env("PASSWORD")
}

fn rocky() -> Os {
    Os::new("rocky", "9")
}

/// Returns a master with both frameworks, and an agent.
fn pair(os: Os, version: Version, layout: MesosLayout, marathon: (Version, MarathonLayout), chronos: (Version, ChronosLayout)) -> Result<Cluster> {
    let mesos = Mesos::new(version, layout).zookeeper("zk://192.0.2.9:2181/mesos".parse()?);
    let agent = mesos.agent().address(AgentAddress::OfInterface("eth*".to_owned())).attribute("rack", "r1")
        .resources(Resources::from([AgentResource::ports([31_000..=32_000])])).unit("Service", "OOMScoreAdjust", "-500");
    let master = host("master").addr("192.0.2.1").os(os.clone()).role(mesos.master().cluster("lab"))
        .role(Marathon::new(marathon.0, marathon.1, &mesos)).role(Chronos::new(chronos.0, &mesos).layout(chronos.1));
    Cluster::new("roles").hosts(master).hosts(host("agent").addr("192.0.2.2").os(os).role(agent)).build()
}

pub fn layouts() -> Vec<(&'static str, Result<Cluster>)> {
    let (debian, centos) = (|| Os::debian("12"), || Os::centos("7"));
    let old = |layout| (Version::new(0, 9, 0), layout);
    let new = |layout| (Version::new(1, 5, 15), layout);
    let (chronos_2, chronos_3) = (|layout| (Version::new(2, 4, 0), layout), |layout| (Version::new(3, 0, 2), layout));
    let (marathon, chronos) = (MarathonLayout::mesosphere, ChronosLayout::mesosphere);
    let archive = |prefix| Source::archive(prefix, "https://example.org/release.tgz", DIGEST);
    vec![
        ("systemd", pair(debian(), NEW, MesosLayout::mesosphere().pinned("1.11.0-1"), new(marathon()), chronos_3(chronos()))),
        ("upstart", pair(Os::centos("6"), OLD, MesosLayout::mesosphere().init(Init::Upstart), old(marathon().init(Init::Upstart)), chronos_2(chronos().init(Init::Upstart)))),
        ("sysv", pair(debian(), OLD, MesosLayout::mesosphere().init(Init::SysV), old(marathon()), chronos_2(chronos()))),
        ("rpm", pair(centos(), NEW, MesosLayout::mesosphere().pinned_on([Family::RedHat], "1.11.0-1.el7"), new(marathon()), chronos_3(chronos()))),
        ("apache_rpm", pair(rocky(), NEW, MesosLayout::apache_rpm(), (Version::new(1, 8, 222), marathon()), chronos_3(chronos()))),
        ("default_files", pair(debian(), OLD, MesosLayout::default_files(), old(MarathonLayout::archive("/opt/marathon")), chronos_2(ChronosLayout::archive("/opt/chronos")))),
        ("environment_file", pair(debian(), NEW, MesosLayout::environment_file(), new(MarathonLayout::archive("/opt/marathon").source(archive("/opt/marathon"))), chronos_3(ChronosLayout::archive("/opt/chronos").program("/opt/chronos/start")))),
        ("command_line", pair(rocky(), NEW, MesosLayout::command_line().prefix("/opt/mesos").source(archive("/opt/mesos")), new(marathon()), chronos_3(chronos()))),
        ("secured_old", secured(OLD, Version::new(0, 15, 3))),
        ("secured_new", secured(NEW, Version::new(1, 5, 15))),
        ("zookeeper", zookeeper()),
        ("docker", docker_engines()),
        ("haproxy", haproxy()),
        ("mirror", mirror()),
        ("workloads", workloads()),
    ]
}

fn secured(version: Version, marathon: Version) -> Result<Cluster> {
    let login = || Credential::new("agent", secret());
    let mut tls = Tls::new(AbsPath::new("/etc/tls/host.crt")?, AbsPath::new("/etc/tls/host.key")?).ca_file(AbsPath::new("/etc/tls/ca.crt")?)
        .ca_dir(AbsPath::new("/etc/tls/ca")?).support_downgrade(true).verify_server_cert(true).require_client_cert(true).verification_depth(3).ciphers(["AES256-SHA"]);
    if version == NEW {
        tls = tls.verify_ip_address(true).curves("auto").hostname_validation(HostnameValidation::OpenSsl);
    }
    let mesos = Mesos::new(version, MesosLayout::mesosphere()).path("/secured").digest("mesos", secret()).work_dir("/srv/mesos")
        .log_dir("/srv/log").open_files(4096).tls(tls).http_login(login()?);
    let acls = Acls::new().permissive(false).rule(AclAction::RunTasks, Entities::some(["marathon"]), Entities::Any)
        .rule(AclAction::RegisterFrameworks, Entities::Any, Entities::none()).rule(AclAction::TeardownFrameworks, Entities::none(), Entities::Any);
    let master = mesos.master().port(5055).credentials(Credentials::new().with(login()?)?).acls(acls).flag(master::OFFER_TIMEOUT, Duration::from_secs(90));
    let agent = mesos.agent().port(5056).credential(login()?).flag(agent::CONTAINERIZERS, ["docker", "mesos"]).drain_grace_period(Duration::from_secs(30));
    let marathon = Marathon::new(marathon, MarathonLayout::mesosphere(), &mesos).path("/apps").port(8085).credentials(secret()).principal("marathon", secret());
    let chronos = Chronos::new(Version::new(3, 0, 2), &mesos).path("/jobs").port(4405).principal("chronos", secret());
    Cluster::new("roles")
        .hosts(host("master").addr("192.0.2.1").os(Os::debian("12")).role(ZooKeeper::new()).set(ZooKeeperHost::ID, 1).role(master).role(marathon).role(chronos))
        .hosts(host("agent").addr("192.0.2.2").os(Os::debian("12")).role(agent))
        .hosts(host("control").addr("192.0.2.3").os(Os::debian("12")).role(mesos.control()))
        .build()
}

fn zookeeper() -> Result<Cluster> {
    let tuned = ZooKeeper::new().ensemble("tuned").tick(Duration::from_secs(3)).limits(20, 10).client_port(2182).peer_ports(2889, 3889).max_client_connections(100)
        .autopurge(5, 12).four_letter_words(["srvr", "ruok"]).admin_server(AdminServer::Port(8090)).heap_megabytes(512).data("/srv/zookeeper")
        .data_log("/srv/zookeeper-log").super_digest(secret()).setting("preAllocSize", "1024").java("openjdk-17-jre-headless");
    let mut cluster = Cluster::new("roles")
        .hosts(hosts("tuned-[1-2]").addrs(["192.0.2.1", "192.0.2.2"]).os(Os::debian("12")).set_each(ZooKeeperHost::ID, [1, 2]).role(tuned))
        .hosts_matching("tuned-2", |host| host.set(ZooKeeperHost::OBSERVER, true));
    let layouts = [
        ("server", rocky(), ZooKeeperLayout::zookeeper_server()),
        ("mesosphere", Os::centos("7"), ZooKeeperLayout::mesosphere()),
        ("photon", Os::any("photon"), ZooKeeperLayout::photon()),
        ("present", Os::debian("12"), ZooKeeperLayout::debian().present()),
    ];
    for (index, (name, os, layout)) in layouts.into_iter().enumerate() {
        let role = ZooKeeper::new().ensemble(name).layout(layout).heap_megabytes(256).admin_server(AdminServer::Off);
        cluster = cluster.hosts(host(name).addr(format!("192.0.2.1{index}").as_str()).os(os).set(ZooKeeperHost::ID, 1).role(role));
    }
    cluster.build()
}

fn docker_engines() -> Result<Cluster> {
    let engine = |major, minor| Docker::new(Version::new(major, minor, 0), Source::packages(["docker"])).insecure_registry("registry.example.org:5000").option("log-driver", "syslog");
    Cluster::new("roles")
        .hosts(host("old-debian").os(Os::debian("12")).role(engine(1, 8)))
        .hosts(host("old-centos").os(Os::centos("7")).role(engine(1, 8)))
        .hosts(host("new").os(Os::debian("12")).role(engine(20, 10)))
        .build()
}

fn haproxy() -> Result<Cluster> {
    let proxy = || HaProxy::new().marathons(["192.0.2.9:8080"]);
    let tuned = proxy().by_host_name("apps.example.org").http_port(8000).bind([192, 0, 2, 2]).credentials(secret()).every(Duration::from_secs(10))
        .stats("admin", secret()).groups(["external"]).timeout(Timeout::Tunnel, Duration::from_secs(600));
    Cluster::new("roles")
        .hosts(host("ports").addr("192.0.2.1").os(Os::debian("12")).role(proxy().lowest_port(2000).keep_free([9000])))
        .hosts(host("names").addr("192.0.2.2").os(Os::debian("12")).role(tuned))
        .hosts(host("rocky").addr("192.0.2.3").os(rocky()).role(proxy()))
        .hosts(host("ubuntu").addr("192.0.2.4").os(Os::new("ubuntu", "22.04")).role(proxy()))
        .build()
}

pub fn mirror() -> Result<Cluster> {
    let lock = include_str!("../stored/mirror/packages.lock");
    let (served, local) = (Mirror::new("served", "packages", lock)?, Mirror::new("local", "packages", lock)?);
    let remote = Mirror::new("remote", "packages", lock)?.url("http://mirror.example.org/shop");
    let client = || MirrorClient::new([&served]);
    Cluster::new("roles")
        .hosts(host("server").addr("192.0.2.1").os(Os::debian("12")).role(MirrorServer::new([&served])))
        .hosts(host("debian").os(Os::debian("12")).role(client()))
        .hosts(host("rocky").os(rocky()).role(client()))
        .hosts(host("suse").os(Os::new("opensuse-leap", "15.6")).role(client()))
        .hosts(host("local").os(Os::debian("12")).role(MirrorClient::new([&local])))
        .hosts(host("remote").os(rocky()).role(MirrorClient::new([&remote])))
        .build()
}

pub fn workloads() -> Result<Cluster> {
    let mesos = Mesos::new(NEW, MesosLayout::mesosphere()).zookeeper("zk://192.0.2.9:2181/mesos".parse()?);
    let image = docker("shop:4").bridge().force_pull().privileged().parameter("init", "true").volume(Volume::host("/data", "/srv/data").read_only())
        .map(PortMapping::new(80).service_port(10_000).name("http").label("a", "b"));
    let web = app("/web").container(image).args(["serve"]).cpus(0.5).mem(64).disk(10).instances(2).user("shop").env("A", "b").env_secret("PASSWORD", secret())
        .label("a", "b").fetch("https://example.org/shop.tgz").constraint(Constraint::group_by("rack", 1)).accepted_resource_roles(["*"])
        .health_check(HealthCheck::http("/health").port_index(0).grace_seconds(30).interval_seconds(10).time_out_seconds(5).max_failures(2))
        .readiness_check(ReadinessCheck::http("http", "/ready").interval_seconds(10).time_out_seconds(5)).minimum_health_capacity(0.5)
        .maximum_over_capacity(0.5).backoff(2, 1.5).max_launch_delay_seconds(60).kill_grace_seconds(20).deploy_within(Duration::from_secs(90));
    let worker = app("/worker").cmd("work").port(Port::new(10_001).name("jobs").udp()).health_check(HealthCheck::command("true")).depends_on("/web");
    let backup = job("backup").schedule("R/2030-01-01T02:00:00Z/P1D").time_zone("UTC").command("backup").description("Backup").owner("ops@example.org")
        .user("root").cpus(0.5).mem(64).disk(10).retries(1).env("A", "b").env_secret("PASSWORD", secret()).fetch("https://example.org/backup.tgz")
        .container(JobContainer::new("backup:1").bridge().force_pull()).constraint(JobConstraint::equals("rack", "r1"));
    Cluster::new("roles")
        .hosts(host("master").addr("192.0.2.1").os(Os::debian("12")).role(Marathon::new(Version::new(1, 5, 15), MarathonLayout::mesosphere(), &mesos)).role(Chronos::new(Version::new(3, 0, 2), &mesos)))
        .hosts(host("agent").addr("192.0.2.2").os(Os::debian("12")).role(mesos.agent().attribute("rack", "r1").flag(agent::CONTAINERIZERS, ["docker", "mesos"])))
        .workload(web).workload(worker).workload(backup).workload(job("report").after("backup").command("report").disabled())
        .build()
}
