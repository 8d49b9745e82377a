//! PostgreSQL with Patroni, etcd and HAProxy, in staging and in production. The roles come from the crate in `roles`, and
//! two wrappers adjust them.
//!
//! ```text
//! export SUPERUSER_PASSWORD=… REPLICATION_PASSWORD=… SHOP_PASSWORD=…
//! cargo run --example replicated_database -- explain db-1 patroni.parameters
//! cargo run --example replicated_database -- lab up
//! cargo run --example replicated_database -- apply --lab
//! ```
//!
//! etcd and the API of Patroni have no logins here, so the hosts need a private network.

use database_roles::{Patroni, Postgres, Proxy};
use mesos_iac::prelude::*;
use std::time::Duration;

#[derive(Attributes)]
#[attributes(prefix = "company")]
struct Company {
    /// File with further variables for Patroni.
    #[attr(default = None)]
    environment_file: Option<AbsPath>,
}

/// Runs PostgreSQL by the rules of the company.
#[derive(Role, Clone)]
#[role(name = "company-postgres")]
#[include(Patroni)]
#[include(Proxy)]
#[defaults(Postgres::PARAMETERS += ("log_connections", "on"))]
struct CompanyPostgres;

impl Declares for CompanyPostgres {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.edit(
            yaml_setting(Patroni::CONFIG, "log.level").value("WARNING"),
            "less noise",
        );
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if let Some(path) = cx.get(Company::ENVIRONMENT_FILE)? {
            let unit = unit_file("patroni.service").drop_in("company");
            cx.add(unit.service("EnvironmentFile", path.as_str()));
        }
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time().pause(Duration::from_secs(5));
        Ok(Some(update.health_check(HostCheck::unit("haproxy"))))
    }
}

/// Adds the database of the shop.
#[derive(Role, Clone)]
#[role(name = "shop-database")]
#[include(CompanyPostgres)]
#[defaults(Postgres::PARAMETERS += ("log_statement", "ddl"))]
#[defaults(Postgres::HBA += "host shop shop samenet scram-sha-256")]
struct ShopDatabase;

impl Declares for ShopDatabase {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.on_leader_after_update(role::<Patroni>(), |cx| {
            cx.add(postgres_user("shop").password(&Secret::from_env("SHOP_PASSWORD")));
            cx.add(postgres_database("shop").owner("shop"));
        });
        Ok(())
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    let production = hosts("db-[1-3]").addrs(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    Cluster::new("replicated-database")
        .role(ShopDatabase)
        .set(Postgres::SUPERUSER_PASSWORD, Secret::from_env("SUPERUSER_PASSWORD"))
        .set(Postgres::REPLICATION_PASSWORD, Secret::from_env("REPLICATION_PASSWORD"))
        .environment(attributes_of("staging").set_entry(Postgres::PARAMETERS, "shared_buffers", "32MB"))
        .environment(attributes_of("production").after("staging"))
        .hosts(
            host("test")
                .addr("192.0.2.9")
                .os(Os::debian("12"))
                .environment("staging"),
        )
        .hosts(production.os(Os::debian("12")).environment("production"))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
