use crate::Etcd;
use mesos_iac::prelude::*;
use serde_json::json;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

pub(crate) const PORT: u16 = 5432;
pub(crate) const API_PORT: u16 = 8008;

/// Succeeds on the leader, and on a replica that receives its changes.
const IS_SERVING: &str = "psql -Atc \"SELECT NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver WHERE \
                          status = 'streaming')\" | grep -qx t";

/// Settings of the role [`Patroni`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "patroni")]
pub struct Postgres {
    /// Password of the user `postgres`.
    superuser_password: Secret,
    /// Password with which the replicas log in.
    replication_password: Secret,
    /// Entries of `postgresql.conf`.
    #[attr(default = [("shared_buffers", "128MB")])]
    parameters: BTreeMap<String, String>,
    /// Lines of `pg_hba.conf` for clients.
    #[attr(default = Vec::new())]
    hba: Vec<String>,
}

/// Ensures that the host runs the PostgreSQL server of its environment, as its leader or as a replica.
#[derive(Debug, Role, Clone)]
#[role(name = "patroni")]
#[include(Etcd)]
#[expose(Server { name: cx.name().to_string(), ip: cx.ip()? })]
#[resource(common = package("postgresql-common"))]
#[resource(no_default_server = line("/etc/postgresql-common/createcluster.conf")
    .matching("^#? *create_main_cluster")
    .content("create_main_cluster = false")
    .after(common))]
#[resource(package("postgresql-15").provides_user("postgres").after(no_default_server))]
#[resource(packages(["patroni", "python3-etcd"]))]
pub struct Patroni;

#[derive(Debug, Clone)]
pub(crate) struct Server {
    pub(crate) name: String,
    pub(crate) ip: IpAddr,
}

impl Endpoint for Server {}

impl Patroni {
    /// Path of the configuration, for edits.
    pub const CONFIG: &str = "/etc/patroni/config.yml";
}

impl Declares for Patroni {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let settings: Postgres = cx.attributes()?;
        let mut hba = vec![
            "local all postgres peer".to_owned(),
            "local replication all scram-sha-256".to_owned(),
        ];
        for Server { ip, .. } in cx.peers() {
            let network = format!("{ip}/{}", if ip.is_ipv4() { 32 } else { 128 });
            hba.push(format!("host replication replicator {network} scram-sha-256"));
            hba.push(format!("host postgres postgres {network} scram-sha-256"));
        }
        hba.extend(settings.hba);

        let (api, server) = (SocketAddr::new(cx.ip()?, API_PORT), SocketAddr::new(cx.ip()?, PORT));
        let config = json!({
            "scope": "postgres",
            "name": cx.name().as_str(),
            "log": { "level": "INFO" },
            "restapi": { "listen": api, "connect_address": api },
            "etcd3": { "host": "127.0.0.1:2379" },
            "bootstrap": {
                "initdb": ["data-checksums"],
                "dcs": { "loop_wait": 2, "synchronous_mode": true, "postgresql": { "use_pg_rewind": true } },
            },
            "postgresql": {
                "listen": server,
                "connect_address": server,
                "bin_dir": "/usr/lib/postgresql/15/bin",
                "data_dir": "/var/lib/postgresql/patroni",
                "use_unix_socket": true,
                "use_unix_socket_repl": true,
                "authentication": {
                    "superuser": { "username": "postgres", "password": settings.superuser_password },
                    "replication": { "username": "replicator", "password": settings.replication_password },
                },
                "parameters": settings.parameters,
                "pg_hba": hba,
            },
        });
        let programs = [resource::<Package>("patroni"), resource::<Package>("python3-etcd")];
        let config = file(Self::CONFIG).yaml(config).group("postgres").mode(0o640);
        let config = cx.add(config.after(programs));
        cx.add(service("patroni").enabled().running().restart_on(config));

        cx.on_leader_before_update(role::<Self>(), |cx| {
            cx.add(postgres_user("postgres").password(&settings.superuser_password));
            cx.add(postgres_user("replicator").password(&settings.replication_password));
        });
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time()
            .after::<Etcd>()
            .health_check(HostCheck::http(API_PORT, "/health"))
            .health_check(probe(["sh", "-c", IS_SERVING])?.user("postgres"))
            .leader_last(HostCheck::http(API_PORT, "/primary"));
        Ok(Some(update.new_hosts_last()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_hosts() {
        let count_replicas = "SELECT pg_is_in_recovery() OR count(*) = 2 FROM pg_stat_replication";
        let is_replicated = format!("runuser -u postgres -- psql -Atc '{count_replicas}' | grep -qx t");

        mesos_iac::test_role!(Patroni)
            .hosts(3)
            .cluster(|cluster| {
                cluster
                    .set(Postgres::SUPERUSER_PASSWORD, Secret::from_env("SUPERUSER_PASSWORD"))
                    .set(Postgres::REPLICATION_PASSWORD, Secret::from_env("REPLICATION_PASSWORD"))
            })
            .then("more memory", |cluster| {
                cluster.set_entry(Postgres::PARAMETERS, "shared_buffers", "160MB")
            })
            .verify("*", ["sh", "-c", &is_replicated])
            .run();
    }
}
