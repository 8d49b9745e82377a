//! MariaDB and its databases.

use super::alerts::Alert;
use super::backups::{Backups, Saved};
use super::checks::{check_line, check_port, check_word};
use super::endpoints::{Client, Clients, Port};
use super::host::require_debian;
use super::logins::{DatabaseLogin, DatabaseUser, ServedDatabase, user_methods};
use crate::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

const CONFIG: &str = "/etc/mysql/mariadb.conf.d/99-mesos-iac.cnf";
const SNAPSHOT_SCRIPT: &str = "/usr/local/sbin/mariadb-snapshot";

/// Options that the server rejects without a value, so that the empty text must be their value.
const MAY_BE_EMPTY: [&str; 7] = [
    "ft_stopword_file",
    "init_connect",
    "log_disabled_statements",
    "log_slow_filter",
    "old_mode",
    "secure_file_priv",
    "sql_mode",
];

/// Settings of [`MariaDb`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.mariadb")]
pub struct MariaDbSettings {
    /// TCP port.
    #[attr(default = 3306)]
    port: u16,
    /// Options of the server, with unquoted values. An option without a value has the empty text, and `''` is an empty value. A change restarts the
    /// server.
    #[attr(default = BTreeMap::new())]
    options: BTreeMap<String, String>,
}

/// Ensures that MariaDB runs; see [`MariaDbSettings`]. Each [`MariaDatabase`] includes this role. Needs the Debian family.
///
/// The host's own configuration stays, and `/etc/mysql/mariadb.conf.d/99-mesos-iac.cnf` overrides it. The server listens
/// on all addresses if a database has clients on other hosts. Their connections need a password, but not TLS.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "mariadb")]
pub struct MariaDb;

impl Declares for MariaDb {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(Port::tcp("mariadb", cx.get(MariaDbSettings::PORT)?).built_in());
        cx.expose(Alert::service_down("mariadb"));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        require_debian(cx)?;
        let port = check_port(cx.get(MariaDbSettings::PORT)?)?;
        let text = render_config(cx, port)?;
        let has_address = cx
            .get(MariaDbSettings::OPTIONS)?
            .keys()
            .any(|name| name.replace('-', "_") == "bind_address");
        let opens_addresses = !has_address && text.contains("\nbind_address");
        let server = cx.add(
            package("mariadb-server")
                .install_recommends(false)
                .provides_user("mysql"),
        );
        let config = cx.add(file(CONFIG).content(text).mode(0o644).after(server));
        // Restart immediately, because the resources of the databases need the server.
        let unit = service("mariadb").enabled().running().listens_on(port);
        let unit = cx.add(unit.restart_on(config).immediately());

        let decisions = [cx.is_set(MariaDbSettings::PORT), opens_addresses].map(|is_true| is_true.to_string());
        let existing = safeguard("mariadb-server")
            .script(include_str!("safeguards/mariadb-server.sh"))
            .arguments(decisions);
        cx.add(existing.only_on_takeover().before((server, config, unit)));
        let settings = safeguard("mariadb-settings")
            .script(include_str!("safeguards/mariadb-settings.sh"))
            .arguments([CONFIG]);
        cx.add(settings.after(unit));
        cx.add(
            safeguard("mariadb-restart")
                .script(include_str!("safeguards/mariadb-directory.sh"))
                .tests_files()
                .keeps_dependencies()
                .before(unit),
        );
        Ok(())
    }
}

fn render_config(cx: &Cx<'_>, port: u16) -> Result<String> {
    let mut options = BTreeMap::from([("port".to_owned(), port.to_string())]);
    let clients = Clients::of(cx);
    for database in ServedDatabase::here(cx, MariaDatabase::NAMES.0) {
        if !database.client_networks(&clients)?.is_empty() {
            options.insert("bind_address".to_owned(), "*".to_owned());
        }
    }
    for (name, value) in cx.get(MariaDbSettings::OPTIONS)? {
        let name = check_word("option of MariaDB", &name, "-_")?.replace('-', "_");
        if name == "port" {
            return Err(Error::message("invalid option `port`: set `servers.mariadb.port`"));
        }
        options.insert(
            name,
            check_line("value", &value)?.replace('\\', "\\\\").replace('"', "\\\""),
        );
    }
    let line = |(name, value): (String, String)| match value.as_str() {
        "" if !MAY_BE_EMPTY.contains(&name.as_str()) => format!("{name}\n"),
        "''" => format!("{name} = \"\"\n"),
        _ => format!("{name} = \"{value}\"\n"),
    };
    let lines: String = options.into_iter().map(line).collect();
    Ok(format!("# Managed by mesos-iac.\n[mariadbd]\n{lines}"))
}

/// A database of [`MariaDb`]. A host can have many databases.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::MariaDatabase;
///
/// let blog = MariaDatabase::new("blog", Secret::from_env("BLOG_PASSWORD")).reader("reports", Secret::from_env("REPORTS"));
/// ```
///
/// A user of the same name has all rights on the database. Each user has an account for this host, and one for each
/// client. The role [`Backups`] saves the database.
#[derive(Debug, Role, Clone)]
#[role(name = "maria-database", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct MariaDatabase {
    name: String,
    users: Vec<DatabaseUser>,
    networks: Vec<String>,
}

impl MariaDatabase {
    const NAMES: (&str, &str) = ("mariadb", "MariaDatabase");

    /// Creates the role for a database. `password` is the password of its owner.
    pub fn new(name: impl Into<String>, password: Secret) -> Self {
        let name = name.into();
        let database = Self {
            name: name.clone(),
            users: Vec::new(),
            networks: Vec::new(),
        };
        database.user(name, password)
    }

    user_methods!();
}

/// Returns the host part of the account for a network.
fn account_host((address, length): (IpAddr, u8)) -> Result<String> {
    match address {
        IpAddr::V4(_) if length == 32 => Ok(address.to_string()),
        IpAddr::V6(_) if length == 128 => Ok(address.to_string()),
        _ if length == 0 => Ok("%".to_owned()),
        IpAddr::V4(address) => {
            let mask = Ipv4Addr::from(u32::MAX << (32 - length));
            Ok(format!("{}/{mask}", address & mask))
        }
        IpAddr::V6(_) => Err(Error::message(format!(
            "invalid network {address}/{length}: MariaDB accepts only single IPv6 addresses"
        ))),
    }
}

impl Declares for MariaDatabase {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        cx.include(MariaDb);
        Ok(())
    }

    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let reserved = "root mysql sys information_schema performance_schema mariadb.sys debian-sys-maint";
        let is_reserved = |user: &&DatabaseUser| reserved.split(' ').any(|name| user.name.eq_ignore_ascii_case(name));
        if let Some(user) = self.users.iter().find(is_reserved) {
            return Err(Error::message(format!(
                "invalid name {:?}: expected a name that MariaDB does not use",
                user.name
            )));
        }
        cx.expose(Saved::dump(
            format!("mariadb-{}", self.name),
            [SNAPSHOT_SCRIPT, &self.name],
        ));
        self.served(cx.get(MariaDbSettings::PORT)?).expose(cx)
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let name = &self.name;
        let networks = self
            .served(cx.get(MariaDbSettings::PORT)?)
            .client_networks(&Clients::of(cx))?;
        let mut hosts = BTreeSet::from(["localhost".to_owned(), "127.0.0.1".to_owned()]);
        hosts.extend(networks.into_iter().map(account_host).collect::<Result<Vec<_>>>()?);

        let database = cx.add(mysql_database(name).after(resource::<Service>("mariadb")));
        let moved = safeguard(format!("mariadb-data/{name}"))
            .script(include_str!("safeguards/mariadb-data.sh"))
            .arguments([name]);
        cx.add(moved.before(database));
        let exists = r#"mariadb -D "$1" -e '' 2>/dev/null || { echo 'it starts empty; if it had another host or name, load its data'; exit 1; }"#;
        let empty = safeguard(format!("mariadb-empty/{name}"))
            .script(exists)
            .arguments([name]);
        cx.add(empty.only_warns().before(database));
        for user in &self.users {
            let mut accounts = Vec::new();
            for host in &hosts {
                accounts.push(
                    cx.add(
                        mysql_user(&user.name)
                            .host(host)
                            .password(&user.password)
                            .after(database),
                    ),
                );
                let privileges = mysql_privileges(&user.name, name).host(host);
                cx.add(match user.is_read_only {
                    true => privileges.grant(["SELECT", "SHOW VIEW"]).revoke_others(),
                    false => privileges.grant(["ALL"]),
                });
            }
            let is_new = r#"[ -z "$(mariadb -NBe "SELECT 1 FROM mysql.user WHERE User = '$1'" 2>/dev/null)" ] && exit
                echo 'the user exists, and clients that use another password are locked out'
                exit 1"#;
            let existing = safeguard(format!("mariadb-password/{name}/{}", user.name))
                .script(is_new)
                .arguments([&user.name]);
            // Later clients get accounts too, so only a local account shows the first run.
            let local = hosts.iter().zip(accounts).find(|(host, _)| *host == "localhost");
            cx.add(
                existing
                    .only_on_takeover()
                    .only_warns()
                    .before(local.map(|(_, account)| account)),
            );
        }
        if cx.has_role::<Backups>() {
            let script = file(SNAPSHOT_SCRIPT).content(include_str!("scripts/mariadb-snapshot.sh"));
            cx.add(script.mode(0o755));
        }
        Ok(())
    }
}
