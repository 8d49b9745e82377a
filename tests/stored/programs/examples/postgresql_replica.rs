//! PostgreSQL with a streaming replica. The primary generates a certificate and a password. The replica receives both,
//! and copies the database as soon as the primary is ready.
//!
//! Try it with `cargo run --example postgresql_replica -- render db-2`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;

const SETTINGS_FILE: &str = "/etc/postgresql/15/main/conf.d/replication.conf";
const CERTIFICATE_FILE: &str = "/etc/postgresql/15/main/primary.crt";
const REPLICA_DATA_DIR: &str = "/var/lib/postgresql/15/replica";
/// Path of the replication password on the primary. Only `postgres` can read its directory.
const PASSWORD_FILE: &str = "/var/lib/postgresql/15/main/replicator.password";
const PG_HBA_CONF: &str = "local all all peer\nhostssl replication replicator samenet scram-sha-256\n";

/// Address and credentials that a replica needs to connect to the primary.
#[derive(Debug, Clone)]
struct PrimaryEndpoint {
    address: String,
    certificate: Observed,
    password: Observed,
}

impl Endpoint for PrimaryEndpoint {}

/// The server that accepts writes.
#[derive(Role, Clone)]
#[role(name = "postgresql-primary")]
struct Primary;

impl Declares for Primary {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        // `cx.observe` reads the certificate and the password from the primary host after this role is applied. The
        // replica needs both values, so it waits until the primary is ready.
        let primary = PrimaryEndpoint {
            address: cx.addr()?.to_owned(),
            certificate: cx.observe(content_of("/etc/ssl/certs/ssl-cert-snakeoil.pem").verbatim())?,
            password: cx.observe(content_of(PASSWORD_FILE).secret())?,
        };
        cx.expose(primary);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        declare_package(cx);
        let settings = cx.add(file(SETTINGS_FILE).content("listen_addresses = '*'\nwal_keep_size = 1GB\n"));
        let access = cx.add(file("/etc/postgresql/15/main/pg_hba.conf").content(PG_HBA_CONF));
        let server = cx.add(
            service("postgresql@15-main")
                .running()
                .restart_on(settings)
                .reload_on(access),
        );
        let generate = command(["openssl", "rand", "-hex", "-out", PASSWORD_FILE, "24"]);
        let password = cx.add(generate.user("postgres").creates(PASSWORD_FILE));
        let account = command(["psql"]).input(include_str!("templates/replicator.sql"));
        cx.add(account.user("postgres").refresh_only().rerun_on(password).after(server));
        Ok(())
    }
}

/// A read-only copy of the primary.
#[derive(Role, Clone)]
#[role(name = "postgresql-replica")]
struct Replica;

impl Declares for Replica {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let primary = cx.endpoints::<PrimaryEndpoint>().pop();
        let (_, primary) = primary.ok_or_else(|| Error::message("no host has the role `postgresql-primary`"))?;
        declare_package(cx);
        let certificate = cx.add(file(CERTIFICATE_FILE).content(primary.certificate));
        let login = Content::text("*:*:*:replicator:").and(primary.password);
        let login = cx.add(file("/var/lib/postgresql/.pgpass").content(login).owner("postgres"));
        let address = primary.address;
        let source = format!("host={address} user=replicator sslmode=verify-ca sslrootcert={CERTIFICATE_FILE}");
        let copy = cx.add(
            command([
                "pg_basebackup",
                "-R",
                "-c",
                "fast",
                "-D",
                REPLICA_DATA_DIR,
                "-d",
                &source,
            ])
            .name("copy the primary")
            .user("postgres")
            .creates(&format!("{REPLICA_DATA_DIR}/standby.signal"))
            .after((certificate, login)),
        );
        let settings = file(SETTINGS_FILE).content(format!("data_directory = '{REPLICA_DATA_DIR}'\n"));
        let settings = cx.add(settings.after(copy));
        cx.add(service("postgresql@15-main").running().restart_on(settings));
        Ok(())
    }
}

fn declare_package(cx: &mut Cx<'_>) {
    cx.add(
        package("postgresql-15")
            .provides_path("/etc/postgresql/15")
            .provides_path("/var/lib/postgresql")
            .provides_unit("postgresql@15-main")
            .provides_user("postgres"),
    );
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("postgresql")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .hosts(host("db-1").addr("10.0.0.11").role(Primary))
        .hosts(host("db-2").addr("10.0.0.12").role(Replica))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
