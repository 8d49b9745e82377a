//! Database migrations that run once, on one host, before any app server starts the new release. If a migration fails,
//! the app servers stay on the old release.
//!
//! Try it with `cargo run --example schema_migration -- apply --sandbox target/orders --set orders.release=2`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;

/// The migration of each release, starting with release 1.
const MIGRATIONS: [&str; 2] = [
    "CREATE TABLE migrations (release int PRIMARY KEY, at timestamptz); CREATE TABLE orders (item text)",
    "ALTER TABLE orders ADD COLUMN quantity int DEFAULT 1",
];

#[derive(Attributes)]
#[attributes(prefix = "orders")]
struct OrdersSettings {
    /// Release of the app and its schema.
    #[attr(default = 1)]
    release: u16,
}

/// The signal that the schema is up to date.
#[derive(Debug, Clone)]
struct SchemaMigrated(Observed<()>);

impl Endpoint for SchemaMigrated {}

/// PostgreSQL with the schema of the app.
#[derive(Role, Clone)]
#[role(name = "orders-database")]
struct Database;

impl Declares for Database {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let migrated = cx.observe(completed("schema migration"))?;
        cx.expose(SchemaMigrated(migrated));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(
            package("postgresql-15")
                .provides_unit("postgresql@15-main")
                .provides_user("postgres"),
        );
        let server = cx.add(service("postgresql@15-main").running());
        let psql = |sql: &str| command(["psql", "--command", sql]).user("postgres");
        let mut previous = None;
        for (release, sql) in (1..=cx.get(OrdersSettings::RELEASE)?).zip(MIGRATIONS) {
            let is_done = format!("DO 'BEGIN ASSERT {release} IN (SELECT release FROM migrations); END'");
            // psql runs the migration and the `INSERT` that records it in one transaction, so either both take effect
            // or neither does.
            let migration = psql(&format!("{sql}; INSERT INTO migrations VALUES ({release}, now())"))
                .name(format!("migration {release}"))
                .unless(psql(&is_done).read_only());
            previous = Some(cx.add(migration.after((server, previous))));
        }
        Ok(())
    }
}

/// An app server.
#[derive(Role, Clone)]
#[role(name = "orders-app")]
struct App;

impl Declares for App {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let database = cx.endpoints().pop();
        let (_, SchemaMigrated(migrated)) =
            database.ok_or_else(|| Error::message("no host has the role `orders-database`"))?;
        let program = file("/usr/local/bin/demo-app").content(include_str!("templates/demo-app.pl"));
        let unit = unit_file("app.service")
            .exec_start(["/usr/local/bin/demo-app", &cx.get(OrdersSettings::RELEASE)?.to_string()])
            .service("User", "www-data")
            .wanted_by("multi-user.target");
        // Write the files only after the migration, so that a reboot cannot start the new release with the old schema.
        let program = cx.add(program.mode(0o755).after(&migrated));
        let unit = cx.add(unit.after(&migrated));
        cx.add(service("app").enabled().running().restart_on((program, unit)));
        Ok(())
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("orders")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .hosts(host("db").addr("10.0.0.11").role(Database))
        .hosts(hosts("app-[1-2]").addrs(["10.0.0.21", "10.0.0.22"]).role(App))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
