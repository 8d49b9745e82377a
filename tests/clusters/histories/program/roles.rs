//! A generator for each role of the library, and for the kinds that need more than one declaration on one host.

use crate::definition::{Class, HOSTS, Item};
use crate::generator::{Body, Generator, SSH_KEY};
use mesos_iac::mirror::{Mirror, MirrorClient, MirrorServer};
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonElsewhere, MarathonLayout};
use mesos_iac::roles::mesos::{Credential, Credentials, Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};
use mesos_iac::servers::{
    Account, AlertSettings, Alertmanager, App, BackupSettings, Backups, Database, DockerHost, DockerHostSettings,
    Fail2ban, Fail2banSettings, Firewall, FirewallSettings, MariaDatabase, NodeExporter, NodeExporterSettings, PhpPool,
    PostgresSettings, Prometheus, PrometheusSettings, Redis, RedisSettings, SecurityUpdates, Site, SshHardening,
    SshSettings, StrictHardening, StrictSettings, TimeServer, TimeSettings, TimeSync, UpdateSettings,
};
use mesos_iac::workloads::{chronos::job, marathon::app};

/// Builds generators from rows of the form `CLASS NAME: CLUSTER, ROLE, …;`. The first host gets the roles.
macro_rules! table {
    (|$cluster:ident, $item:ident| $($class:ident $name:literal: $changed:expr, $($role:expr),+;)+) => {
        &[$(Generator {
            name: $name,
            class: Class::$class,
            body: Body::Roles(|$cluster, $item| {
                let cluster = $changed;
                $(let cluster = assign(cluster, HOSTS[0], $role);)+
                Ok(cluster)
            }),
        }),+]
    };
}

const MARATHON: Version = Version::new(1, 5, 15);

pub(crate) const TABLE: &[Generator] = table! { |cluster, it|
    General "account": cluster, it.option(Account::new(it.name()).key(format!("{SSH_KEY} {}", it.word())), Account::sudo);
    General "app": cluster, App::new(it.key(), ["/bin/sleep", "infinity"]).env("WORD", it.word()).secret_env("TOKEN", it.secret());
    General "site": cluster, Site::new(format!("{}.test", it.name())).redirect_to(format!("http://{}.test/", it.word()));
    General "database": cluster.set(PostgresSettings::BACKUPS_KEPT, it.pick([1, 2, 3])),
        it.option(Database::new(it.name(), it.secret()), |role| role.extension("pg_trgm"));
    General "ssh-hardening": cluster.set_entry(SshSettings::OPTIONS, "MaxSessions", it.pick(["7", "8", "9"])), SshHardening;
    General "firewall": cluster.set(FirewallSettings::RULES, [format!("tcp dport {} drop", it.port())]), Firewall;
    General "node-exporter": cluster.set(NodeExporterSettings::PORT, it.port()), NodeExporter;
    General "survey": cluster.ignore(mesos_iac::unmanaged::path(it.path(&it.word())), "a test"),
        Account::new(it.name()).key(format!("{SSH_KEY} {}", it.word()));
    General "remote-value": assign(cluster, HOSTS[1], Speaker(it.clone())), Listener(it.clone());
    SandboxOnly "facts": cluster.facts_file("facts.json"), FactReader(it.clone());
    SandboxOnly "prometheus": cluster.set(PrometheusSettings::RETENTION, it.pick(["1d", "2d", "3d"])), Prometheus;
    SandboxOnly "alertmanager": cluster.set(AlertSettings::WEBHOOKS, vec![it.secret()]).set(AlertSettings::PORT, it.port()), Alertmanager;
    SandboxOnly "backups": cluster.set(BackupSettings::REPOSITORY, it.path("backups")).set(BackupSettings::PASSWORD, it.secret())
        .set(BackupSettings::DIRECTORIES, vec![AbsPath::new(it.path(&it.word()))?]), Backups;
    SandboxOnly "docker-host": cluster.set(DockerHostSettings::PACKAGES, [it.pick(["docker.io", "docker-ce", "moby-engine"])]), DockerHost;
    SandboxOnly "fail2ban": cluster.set(Fail2banSettings::ATTEMPTS, Some(it.pick([3, 4, 5]))), Fail2ban;
    SandboxOnly "maria-database": cluster, it.option(MariaDatabase::new(it.name(), it.secret()), |role| role.open_to(["10.0.0.0/8"]));
    SandboxOnly "php-pool": cluster, PhpPool::new(it.key()).setting("user_agent", it.word()).secret_env("TOKEN", it.secret());
    SandboxOnly "redis": cluster.set(RedisSettings::PORT, it.port()), Redis::new(it.secret());
    SandboxOnly "strict-hardening": cluster.set(StrictSettings::BANNER, it.word()), StrictHardening;
    SandboxOnly "security-updates": cluster.set(UpdateSettings::EXCLUDED, [it.word()]), SecurityUpdates;
    SandboxOnly "time": assign(cluster.set(TimeSettings::SOURCES, [format!("{}.test", it.word())]), HOSTS[1], TimeSync), TimeServer;
    SandboxOnly "mirror": assign(cluster, HOSTS[1], MirrorClient::new([&mirror(it)?])), MirrorServer::new([&mirror(it)?]).port(it.port());
    SandboxOnly "docker": cluster,
        Docker::new(Version::new(20, 10, 0), Source::packages(["docker.io"])).option("log-driver", it.pick(["syslog", "journald", "local"]));
    SandboxOnly "haproxy": cluster, it.option(HaProxy::new().marathons([format!("127.0.0.1:{}", it.port())]), |role| role.stats("admin", it.login()));
    SandboxOnly "zookeeper": cluster.set(ZooKeeperHost::ID, 1),
        it.option(ZooKeeper::new().heap_megabytes(it.pick([64, 128, 256])), |role| role.super_digest(it.secret()));
    SandboxOnly "mesos": cluster,
        mesos(it)?.master().cluster(it.word()).credentials(Credentials::new().with(Credential::new("agent", it.secret())?)?),
        mesos(it)?.agent().credential(Credential::new("agent", Secret::from_env(format!("COPY{}", it.slot)))?);
    SandboxOnly "mesos-control": cluster, mesos(it)?.control();
    SandboxOnly "marathon": cluster, Marathon::new(MARATHON, MarathonLayout::mesosphere(), &mesos(it)?).port(it.port()).credentials(it.login());
    SandboxOnly "marathon-app": cluster.workload(app(format!("/{}", it.name())).cmd(it.word()).env_secret("TOKEN", it.secret())),
        MarathonElsewhere::at(([127, 0, 0, 1], 8080), MARATHON);
    SandboxOnly "chronos": cluster.workload(job(it.name()).schedule("R/2030-01-01T02:00:00Z/P1D").command(it.word()).env_secret("TOKEN", it.secret())),
        Chronos::new(Version::new(3, 0, 2), &mesos(it)?).port(it.port());
};

fn assign(cluster: ClusterBuilder, host: &str, role: impl Role + Clone) -> ClusterBuilder {
    cluster.hosts_matching(host, move |host| host.role(role.clone()))
}

fn mesos(item: &Item) -> Result<Mesos> {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
    Ok(
        item.option(mesos.zookeeper("zk://198.18.0.12:2181/mesos".parse()?), |mesos| {
            mesos.open_files(4096)
        }),
    )
}

fn mirror(item: &Item) -> Result<Mirror> {
    Mirror::new(
        item.name(),
        "packages",
        include_str!("../../../stored/cf2cff53/mirror/packages.lock"),
    )
}

#[derive(Debug, Clone)]
struct Word(Observed<String>);

impl Endpoint for Word {}

#[derive(Role, Clone)]
#[role(name = "speaker")]
struct Speaker(Item);

impl Declares for Speaker {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let word = cx.observe(content_of(self.0.path("spoken")).named("spoken"))?;
        cx.expose(Word(word));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file(self.0.path("spoken")).content(self.0.word()));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "listener")]
struct Listener(Item);

impl Declares for Listener {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (_, Word(word)) in cx.endpoints() {
            cx.add(file(self.0.path("heard")).content(word));
        }
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "fact-reader")]
#[resource(file(self.0.path("facts")).content(format!("{} {}", self.0.word(), cx.facts()?.hostname())))]
struct FactReader(Item);
