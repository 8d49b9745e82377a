//! PostgreSQL, its databases and their backups.

use super::checks::{check_line, check_port, check_word, is_debian, parse_network};
use super::endpoints::{Client, Clients, Port, address_of, no_host_has_it, reachable_endpoints};
use crate::nearest;
use crate::prelude::*;
use std::collections::BTreeMap;

const BACKUP_SCRIPT: &str = "/usr/local/sbin/postgres-backup";

/// Settings of [`Postgres`] and of the backups of each [`Database`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.postgres")]
pub struct PostgresSettings {
    /// Major version on the Debian family. Defaults to the version of the distribution. A change starts a new, empty
    /// server. It does not migrate the data, and the dumps of the new server displace the old ones.
    #[attr(default_with = version_of_distribution)]
    version: u8,
    /// TCP port.
    #[attr(default = 5432)]
    port: u16,
    /// Settings of `postgresql.conf`, with unquoted values. A change restarts the server.
    #[attr(default = [("listen_addresses", "*")])]
    options: BTreeMap<String, String>,
    /// Further lines of `pg_hba.conf`.
    #[attr(default = [])]
    access: Vec<String>,
    /// Directory that contains a directory of backups for each database.
    #[attr(default = "/var/backups/postgres")]
    backup_directory: AbsPath,
    /// Times of the backups, as a calendar expression of systemd.
    #[attr(default = "02:30")]
    backup_times: String,
    /// Number of backups to keep for each database.
    #[attr(default = 14)]
    backups_kept: u16,
}

fn version_of_distribution(host: &HostView<'_>) -> Result<u8> {
    let os = host.os();
    let release = os.and_then(|os| Some((os.id.as_str(), os.version.as_deref()?.split('.').next()?)));
    match release {
        Some(("debian", "11")) => Ok(13),
        Some(("debian", "12")) => Ok(15),
        Some(("debian", "13")) => Ok(17),
        Some(("ubuntu", "22")) => Ok(14),
        Some(("ubuntu", "24")) if os.is_some_and(|os| os.version.as_deref() == Some("24.04")) => Ok(16),
        _ => Err(Error::message(
            "unknown version of PostgreSQL for this operating system: set `servers.postgres.version`",
        )),
    }
}

/// Ensures that PostgreSQL runs; see [`PostgresSettings`]. Each [`Database`] includes this role.
///
/// Local users log in under their own names. Over TCP, the server accepts only the owner of each database, from this
/// host and from the clients of that database. These connections need a password, but not TLS.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "postgres")]
pub struct Postgres;

/// A database of [`Postgres`] with daily backups. A host can have many databases.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Database;
///
/// let db = host("db").role(Database::new("shop", Secret::from_env("SHOP_PASSWORD")).extension("pg_trgm"));
/// ```
///
/// A user of the same name owns the database. The timer `postgres-backup-NAME.timer` writes dumps for `pg_restore`. A
/// failed dump removes no older backup. The backups stay on the host.
#[derive(Debug, Role, Clone)]
#[role(name = "database", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Database {
    name: String,
    password: Secret,
    extensions: Vec<String>,
    networks: Vec<String>,
}

impl Database {
    /// Creates the role for a database in UTF-8. `password` is the password of its owner.
    pub fn new(name: impl Into<String>, password: Secret) -> Self {
        Self {
            name: name.into(),
            password,
            extensions: Vec::new(),
            networks: Vec::new(),
        }
    }

    /// Installs an extension, such as `pg_trgm`.
    pub fn extension(mut self, name: impl Into<String>) -> Self {
        self.extensions.push(name.into());
        self
    }

    /// Also accepts connections from addresses or networks outside the cluster, such as `10.8.0.0/24`.
    pub fn open_to<N: Into<String>>(mut self, networks: impl IntoIterator<Item = N>) -> Self {
        self.networks.extend(networks.into_iter().map(Into::into));
        self
    }

    /// Returns the endpoint that a role exposes to get access to the database with this name.
    pub fn client(name: impl AsRef<str>) -> Client {
        Client::of(service_name(name.as_ref()))
    }

    /// Finds the database with this name in the cluster.
    ///
    /// # Errors
    /// No host has the database, or several hosts have it.
    pub fn login(cx: &Cx<'_>, name: impl AsRef<str>) -> Result<DatabaseLogin> {
        let name = name.as_ref();
        let all = reachable_endpoints::<ServedDatabase>(cx);
        let found: Vec<_> = all.iter().filter(|(_, served)| served.database.name == name).collect();
        match found[..] {
            [(host, served)] => Ok(DatabaseLogin {
                address: address_of(cx, host)?.to_owned(),
                port: served.port,
                name: name.to_owned(),
                user: name.to_owned(),
                password: served.database.password.clone(),
            }),
            [] => {
                let known = all.iter().map(|(_, served)| served.database.name.as_str());
                let hint = nearest(name, known, "assign the role `Database` to a host");
                let error = Error::message(format!("unknown database `{name}`: {}; {hint}", no_host_has_it(cx)));
                Err(cx.no_endpoint_of(|database: &Self| database.name == name, error))
            }
            [(one, _), (two, _), ..] => Err(Error::message(format!(
                "ambiguous database `{name}`: {} and {} both have it; rename one, or use `.separate_environments()`",
                one.name(),
                two.pool_name().unwrap_or_else(|| two.name())
            ))),
        }
    }
}

fn service_name(database: &str) -> String {
    format!("postgres/{database}")
}

/// The data that a client needs to connect to a [`Database`]; see [`Database::login`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct DatabaseLogin {
    /// Address of the server.
    pub address: String,
    /// TCP port of the server.
    pub port: u16,
    /// Name of the database.
    pub name: String,
    /// User who owns the database.
    pub user: String,
    /// Password of that user.
    pub password: Secret,
}

#[derive(Debug, Clone)]
struct ServedDatabase {
    database: Database,
    port: u16,
}

impl Endpoint for ServedDatabase {}

impl Declares for Database {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(Postgres);
        Ok(())
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let name = &self.name;
        // The role would set the password of the superuser, or take over a template.
        if ["postgres", "template0", "template1"].contains(&name.as_str())
            || name.starts_with("pg_")
            || !name.starts_with(char::is_alphabetic)
        {
            return Err(Error::message(format!(
                "invalid database name {name:?}: expected a name that starts with a letter and that PostgreSQL does not use"
            )));
        }
        let port = cx.get(PostgresSettings::PORT)?;
        cx.expose(Port::tcp(service_name(name), port).open_to(&self.networks).checked()?);
        let database = self.clone();
        cx.expose(ServedDatabase { database, port });
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (name, port) = (&self.name, cx.get(PostgresSettings::PORT)?);
        let server = resource::<Service>(Layout::of(cx)?.unit);
        cx.add(
            postgres_user(name)
                .port(port)
                .password(&self.password)
                .superuser(false)
                .after(server),
        );
        let database = postgres_database(name).port(port).owner(name);
        let database = cx.add(database.encoding("UTF8").locale("C.UTF-8"));
        for extension in &self.extensions {
            cx.add(postgres_extension(extension, name).port(port));
        }

        let kept = cx.get(PostgresSettings::BACKUPS_KEPT)?;
        if kept == 0 {
            return Err(Error::message(
                "invalid `servers.postgres.backups_kept` 0: expected 1 or more",
            ));
        }
        let all_backups = cx.get(PostgresSettings::BACKUP_DIRECTORY)?;
        let backups = all_backups.join(name)?;
        // The Red Hat family has no /var/backups.
        for path in all_backups
            .ancestors()
            .filter(|path| path.as_str().matches('/').count() > 1)
        {
            cx.add(directory(path.as_str()));
        }
        cx.add(directory(all_backups.as_str()));
        let own = cx.add(directory(backups.as_str()).owner("postgres").mode(0o700));
        let script = cx.add(
            file(BACKUP_SCRIPT)
                .content(include_str!("postgres-backup.sh"))
                .mode(0o755),
        );
        let unit = unit_file(format!("postgres-backup-{name}.service"))
            .unit("Description", format!("Backup of the database {name}"))
            .unit("After", format!("{}.service", Layout::of(cx)?.unit))
            .service("Type", "oneshot")
            .service("User", "postgres")
            .exec_start([
                BACKUP_SCRIPT,
                backups.as_str(),
                name,
                &port.to_string(),
                &kept.to_string(),
            ]);
        let unit = cx.add(unit);
        let schedule = timer(format!("postgres-backup-{name}")).on_calendar(&cx.get(PostgresSettings::BACKUP_TIMES)?);
        let schedule = cx.add(schedule.persistent());
        let running = service(format!("postgres-backup-{name}.timer")).enabled().running();
        cx.add(running.restart_on(schedule).after((database, own, script, unit)));
        Ok(())
    }
}

/// The names that the packages of a distribution use.
struct Layout {
    package: String,
    config_directory: String,
    unit: String,
    program: String,
}

impl Layout {
    fn of(host: &HostView<'_>) -> Result<Self> {
        if !is_debian(host)? {
            return Ok(Self {
                package: "postgresql-server".to_owned(),
                config_directory: "/var/lib/pgsql/data".to_owned(),
                unit: "postgresql".to_owned(),
                program: "/usr/bin/postgres".to_owned(),
            });
        }
        let version = host.get(PostgresSettings::VERSION)?;
        Ok(Self {
            package: format!("postgresql-{version}"),
            config_directory: format!("/etc/postgresql/{version}/main"),
            unit: format!("postgresql@{version}-main"),
            program: format!("/usr/lib/postgresql/{version}/bin/postgres"),
        })
    }
}

impl Declares for Postgres {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(Port::tcp("postgres", cx.get(PostgresSettings::PORT)?));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (layout, port) = (Layout::of(cx)?, check_port(cx.get(PostgresSettings::PORT)?)?);
        let server = cx.add(package(layout.package).provides_user("postgres"));
        // Debian's package initializes the data directory itself.
        let data = (!is_debian(cx)?).then(|| {
            let extensions = cx.add(package("postgresql-contrib"));
            let initdb = command(["postgresql-setup", "--initdb"]).creates("/var/lib/pgsql/data/PG_VERSION");
            cx.add(initdb.after((server, extensions)))
        });

        let mut options = vec![format!("port = {port}")];
        for (name, value) in cx.get(PostgresSettings::OPTIONS)? {
            if check_word("setting of PostgreSQL", &name, "_.")?.eq_ignore_ascii_case("port") {
                return Err(Error::message("invalid setting `port`: set `servers.postgres.port`"));
            }
            let value = check_line("value", &value)?.replace('\\', "\\\\").replace('\'', "''");
            options.push(format!("{name} = '{value}'"));
        }
        let config = block(format!("{}/postgresql.conf", layout.config_directory), "settings");
        // With `-C`, the server only reads its configuration.
        let script = r#"exec "$0" -C port -D "$1" --config_file="$2""#;
        let config = config.verify(["sh", "-c", script, &layout.program, &layout.config_directory, "{}"]);
        let config = cx.add(config.content(options.join("\n")).after((server, data)));
        let access = file(format!("{}/pg_hba.conf", layout.config_directory)).content(access_rules(cx)?);
        let access = cx.add(access.owner("postgres").mode(0o600).after((server, data)));
        // Restart immediately, because the resources of the databases connect to `port`, which may have changed.
        let unit = service(layout.unit).enabled().running().listens_on(port);
        let unit = cx.add(unit.reload_on(access).restart_on(config).immediately());
        // A reload succeeds even if the server rejects the file.
        let query = "SELECT 1 / (count(error) = 0)::int FROM pg_hba_file_rules";
        let psql = [
            "runuser",
            "-u",
            "postgres",
            "--",
            "psql",
            "-X",
            "-p",
            &port.to_string(),
            "-c",
            query,
        ];
        let message = "the server rejects pg_hba.conf, and would not start again: see its log, and correct `servers.postgres.access`";
        cx.add(
            assertion(message)
                .name("pg_hba.conf is valid")
                .command(psql)
                .after((unit, access)),
        );
        Ok(())
    }
}

/// Checks the form of a line of `pg_hba.conf`. Only the server can check the rest.
fn check_access_rule(line: &str) -> Result<&str> {
    let is_address = |word: &str| word.parse::<std::net::IpAddr>().is_ok();
    let words: Vec<&str> = check_line("line of pg_hba.conf", line)?.split_whitespace().collect();
    let is_valid = match words[..] {
        ["local", _, _, _, ..] => true,
        [kind, _, _, address, next, ..] => kind.starts_with("host") && is_address(address) == is_address(next),
        _ => false,
    };
    match is_valid || line.contains('"') {
        true => Ok(line),
        false => Err(Error::message(format!(
            "invalid line {line:?} in `servers.postgres.access`: expected `host DATABASE USER ADDRESS/LENGTH METHOD` or \
             `local DATABASE USER METHOD`"
        ))),
    }
}

fn access_rules(cx: &Cx<'_>) -> Result<String> {
    let mut lines = vec!["# Managed by mesos-iac.".to_owned(), "local all all peer".to_owned()];
    for line in cx.get(PostgresSettings::ACCESS)? {
        lines.push(check_access_rule(&line)?.to_owned());
    }
    let clients = Clients::of(cx);
    for ServedDatabase { database, .. } in cx.endpoints_here() {
        let name = &database.name;
        let clients = clients.addresses(&service_name(name))?;
        let networks = clients.iter().map(ToString::to_string).chain(database.networks);
        lines.push(format!("host \"{name}\" \"{name}\" samehost scram-sha-256"));
        for network in networks {
            let (address, length) = parse_network(&network)?;
            lines.push(format!("host \"{name}\" \"{name}\" {address}/{length} scram-sha-256"));
        }
    }
    Ok(lines.join("\n") + "\n")
}
