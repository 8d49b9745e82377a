//! PostgreSQL from the distribution, with settings, access rules, users, databases and extensions.

use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

/// Settings of the role [`Postgresql`].
#[derive(Attributes)]
#[attributes(prefix = "postgresql")]
pub struct Settings {
    /// Major version of PostgreSQL, used in paths on Debian-family hosts. Debian 12 ships 15, and Debian 13 ships 17.
    #[attr(default = 15)]
    version: u8,
    /// TCP port.
    #[attr(default = 5432)]
    port: u16,
    /// Lines that override `postgresql.conf`, such as `max_connections = 200`.
    #[attr(default = Vec::new())]
    options: Vec<String>,
    /// Lines of `pg_hba.conf`. Local users can always log in under their own names.
    #[attr(default = ["host all all 127.0.0.1/32 scram-sha-256", "host all all ::1/128 scram-sha-256"])]
    access: Vec<String>,
    /// Users of the server.
    #[attr(default = Vec::new())]
    users: Vec<Account>,
    /// Databases of the server.
    #[attr(default = Vec::new())]
    databases: Vec<Database>,
}

/// A PostgreSQL user.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Account {
    /// Name of the user.
    pub name: String,
    /// Password for logins over TCP.
    pub password: Option<Secret>,
    /// Lets the user create databases.
    pub createdb: bool,
    /// Roles whose privileges the user gets, such as `pg_monitor`.
    pub member_of: Vec<String>,
}

impl AttributeValue for Account {
    const HOLDS_SECRETS: bool = true;
}

/// A database in UTF-8.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Database {
    /// Name of the database.
    pub name: String,
    /// User who owns the database.
    pub owner: String,
    /// Locale of the database. It must be installed on the host. Defaults to `C.UTF-8`.
    pub locale: Option<String>,
    /// Extensions to install, such as `pg_trgm`.
    pub extensions: Vec<String>,
    /// Users who may read all tables in the schema `public`, including tables that the owner creates later.
    pub readers: Vec<String>,
}

impl AttributeValue for Database {}

/// Ensures that PostgreSQL runs.
#[derive(Role, Clone)]
#[role(name = "postgresql")]
pub struct Postgresql;

impl Declares for Postgresql {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let settings: Settings = cx.attributes()?;
        let Settings { version, port, .. } = settings;
        let (directory, unit, cluster) = if cx.require_family()? == Family::Debian {
            // On Debian, installing the package also initializes the PostgreSQL data directory.
            let server = cx.add(package(format!("postgresql-{version}")).provides_user("postgres"));
            let directory = format!("/etc/postgresql/{version}/main");
            (directory, format!("postgresql@{version}-main"), (server, None))
        } else {
            let server = cx.add(package("postgresql-server").provides_user("postgres"));
            cx.add(package("postgresql-contrib"));
            let initdb = command(["postgresql-setup", "--initdb"]).creates("/var/lib/pgsql/data/PG_VERSION");
            let cluster = (server, Some(cx.add(initdb.after(server))));
            ("/var/lib/pgsql/data".to_owned(), "postgresql".to_owned(), cluster)
        };

        let options = format!("port = {port}\n{}", settings.options.join("\n"));
        let config = block(format!("{directory}/postgresql.conf"), "settings").content(options);
        let config = cx.add(config.after(cluster));
        let rules = format!("local all all peer\n{}\n", settings.access.join("\n"));
        let access = file(format!("{directory}/pg_hba.conf")).content(rules);
        let access = cx.add(access.owner("postgres").mode(0o600).after(cluster));
        // Restart immediately instead of at the end of the run. The user and database resources below connect to
        // `port`, and PostgreSQL listens on a changed port only after a restart.
        let server = service(unit).enabled().running().listens_on(port);
        cx.add(server.reload_on(access).restart_on(config).immediately());

        for account in settings.users {
            let mut user = postgres_user(account.name).port(port).createdb(account.createdb);
            if let Some(password) = &account.password {
                user = user.password(password);
            }
            cx.add(user.member_of(account.member_of));
        }
        for database in &settings.databases {
            add_database(cx, database, port);
        }
        Ok(())
    }
}

fn add_database(cx: &mut Cx<'_>, database: &Database, port: u16) {
    let Database { name, owner, .. } = database;
    let locale = database.locale.as_deref().unwrap_or("C.UTF-8");
    let created = postgres_database(name).port(port).owner(owner);
    cx.add(created.encoding("UTF8").locale(locale));
    for extension in &database.extensions {
        cx.add(postgres_extension(extension, name).port(port));
    }
    for reader in &database.readers {
        let select = || postgres_privileges(reader, name).port(port).grant(["SELECT"]);
        cx.add(select().on_all_tables("public"));
        cx.add(select().on_future_tables("public", owner));
    }
}
