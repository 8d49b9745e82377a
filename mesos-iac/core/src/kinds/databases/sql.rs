//! Wrappers for the PostgreSQL and MySQL command-line clients on a host. The clients read SQL from standard input and
//! print tab-separated rows.

use crate::kinds::prelude::*;
use crate::sort::OrderBy as _;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// Name of the diff property that is set if an object must be created or dropped.
pub(super) const EXISTS_PROPERTY: &str = "exists";

const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum size of the output of a query.
const MAX_OUTPUT_BYTES: usize = 256 << 20;

/// Major versions that appear in the names of PostgreSQL's packages and units.
const POSTGRES_VERSIONS: RangeInclusive<u8> = 10..=20;

/// The sorted rows that one or more queries returned. The first column of each row is a tag that identifies its query.
pub(super) struct Rows(Vec<Vec<String>>);

impl Rows {
    fn parse(text: &str) -> Self {
        let columns = |line: &str| line.split('\t').map(str::to_owned).collect();
        let mut rows: Vec<Vec<String>> = text.lines().map(columns).collect();
        rows.order();
        Self(rows)
    }

    /// Finds the rows whose first columns equal `key`, and returns the next `N` columns of each row.
    pub(super) fn find_all<const N: usize>(&self, key: &[&str]) -> impl Iterator<Item = [&str; N]> + use<'_, N> {
        let length = key.len();
        let compare = |row: &Vec<String>| row.iter().take(length).map(String::as_str).cmp(key.iter().copied());
        let start = self.0.partition_point(|row| compare(row).is_lt());
        let end = self.0.partition_point(|row| compare(row).is_le());
        let rows = self.0[start..end].iter();
        rows.map(move |row| std::array::from_fn(|index| row.get(length + index).map_or("", String::as_str)))
    }

    pub(super) fn find_first<const N: usize>(&self, key: &[&str]) -> Option<[&str; N]> {
        self.find_all(key).next()
    }

    pub(super) fn has(&self, key: &[&str]) -> bool {
        self.find_first::<0>(key).is_some()
    }

    /// Returns the privilege names that `SHOW PRIVILEGES` listed. Its rows have no tag, but they are the only rows that
    /// start with a capital letter, because all tags are in lower case.
    pub(super) fn privilege_names(&self) -> impl Iterator<Item = &str> {
        let names = self.find_all(&[]).map(|[name]| name);
        names
            .take_while(|name| *name < "a")
            .filter(|name| name.starts_with(|c: char| c.is_ascii_uppercase()))
    }
}

/// A database client program, configured to connect to one server.
pub(super) struct Client {
    server: &'static str,
    invocation: Invocation,
    /// Statements that run at the start of each session. They override server and database settings that would affect
    /// the later statements.
    preamble: &'static str,
    /// The SQL statement that makes a session read-only.
    read_only: &'static str,
}

impl Client {
    /// Returns a client for the user's own statements. They expect the server's defaults instead of the preamble.
    pub(super) fn for_user(mut self, options: &[&str], timeout: Duration) -> Result<Self> {
        let command = &self.invocation.command;
        let words = [command.program()]
            .into_iter()
            .chain(command.arguments().iter().map(String::as_str));
        self.invocation.command = CommandLine::new(words.chain(options.iter().copied()))?;
        Ok(Self {
            invocation: self.invocation.timeout(timeout),
            preamble: "",
            ..self
        })
    }

    /// Runs a script as it is. Its last statement needs no semicolon.
    pub(super) fn execute_script(&self, system: &dyn System, script: Vec<u8>) -> Result<()> {
        let input = PrivateData {
            input: Some(script),
            ..PrivateData::default()
        };
        self.require_success(&system.run_with(&self.invocation, &input)?)
    }

    /// Runs `sql` in a read-only session and returns the resulting rows.
    pub(super) fn query(&self, system: &dyn ReadSystem, sql: &str) -> Result<Rows> {
        let invocation = self.invocation.clone().timeout(QUERY_TIMEOUT);
        let input = self.input_with_preamble(&format!("{}\n{sql}", self.read_only));
        let output = system.capture_with(&invocation, &input, MAX_OUTPUT_BYTES)?;
        self.require_success(&output)?;
        if output.stdout.len() >= MAX_OUTPUT_BYTES {
            return Err(Error::message(format!(
                "{}: the list of objects is too long: expected less than {MAX_OUTPUT_BYTES} bytes",
                self.server
            )));
        }
        Ok(Rows::parse(&String::from_utf8_lossy(&output.stdout)))
    }

    /// Runs the statements in order, and stops with an error if one of them fails.
    pub(super) fn execute(&self, system: &dyn System, statements: &[String]) -> Result<()> {
        let input = self.input_with_preamble(&format!("{};", statements.join(";\n")));
        self.require_success(&system.run_with(&self.invocation, &input)?)
    }

    fn input_with_preamble(&self, sql: &str) -> PrivateData {
        PrivateData {
            input: Some(format!("{}\n{sql}\n", self.preamble).into_bytes()),
            ..PrivateData::default()
        }
    }

    fn require_success(&self, output: &Output) -> Result<()> {
        if output.ended == Ended::Exit(0) {
            return Ok(());
        }
        // Report only one line, because some clients also print the statement, which may contain a password hash.
        let stderr = String::from_utf8_lossy(&output.stderr);
        // In a script, notices have the same prefix as the error that ends it.
        let is_from_script = |line: &&str| line.starts_with("psql:<stdin>:");
        let is_error = |line: &&str| line.starts_with("ERROR") || line.starts_with("psql:") && !is_from_script(line);
        let line = stderr
            .lines()
            .find(is_error)
            .or_else(|| stderr.lines().rfind(is_from_script))
            .or_else(|| stderr.lines().last());
        let mut reason = line.map_or_else(|| output.ended.to_string(), str::to_owned);
        // PostgreSQL names the objects in the way in its `DETAIL`, one on each line.
        let details = stderr.split_once("\nDETAIL:").unwrap_or_default().1.lines();
        for detail in details.take_while(|line| !line.contains(":  ")).take(10) {
            reason.extend(["; ", detail.trim()]);
        }
        if reason.ends_with("in a read-only transaction") {
            reason.push_str("; a standby gets this from its primary, so declare it in `cx.on_leader_before_update(…)`");
        }
        Err(Error::message(format!("{}: {reason}", self.server)))
    }
}

/// The PostgreSQL server of a host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Postgres {
    pub(super) port: Option<u16>,
}

impl Postgres {
    /// Name of the superuser, and also of the database in which server-wide statements run.
    pub(super) const ADMIN: &str = "postgres";

    /// A psql command that prints one row with four columns: the tag `client`, psql's version, the host and the port.
    pub(super) const PRINT_CONNECTION: &str = r"\echo 'client\t':VERSION_NUM'\t':HOST'\t':PORT";

    pub(super) fn client(self, database: &str) -> Result<Client> {
        Self::psql_client("psql", self.port.map(|port| format!("--port={port}")), database)
    }

    /// Returns a client that runs the `psql` binary directly. Takes the version, host and port from the output of
    /// [`Self::PRINT_CONNECTION`] in `rows`.
    ///
    /// On Debian, the `psql` command is a slow Perl wrapper that selects the binary and the server. This client skips
    /// the wrapper.
    pub(super) fn direct_client(self, system: &dyn ReadSystem, rows: &Rows, database: &str) -> Result<Client> {
        if let Some([version, host, port]) = rows.find_first(&["client"])
            && let Ok(version) = version.parse::<u32>()
            && host.starts_with('/')
            && let program = format!("/usr/lib/postgresql/{}/bin/psql", version / 10_000)
            && system.has_program(&program)?
        {
            return Self::psql_client(&program, [format!("--host={host}"), format!("--port={port}")], database);
        }
        self.client(database)
    }

    fn psql_client(program: &str, options: impl IntoIterator<Item = String>, database: &str) -> Result<Client> {
        // psql would read a database name that contains `=` as a connection string. So pass a real connection string,
        // with the name quoted inside it.
        let database = database.replace('\\', "\\\\").replace('\'', "\\'");
        let mut words = vec![format!("--dbname=dbname='{database}' client_encoding=UTF8")];
        words.extend(options);
        let fixed = [program, "-XqAtw", "-F\t", "-vON_ERROR_STOP=1", "-vVERBOSITY=terse"];
        Ok(Client {
            server: "PostgreSQL",
            invocation: invoke(fixed.map(str::to_owned).into_iter().chain(words))?.user(Self::ADMIN),
            // The owner of a database can set its default search path and role. Reset both. Otherwise, the owner could
            // make this superuser session call the owner's functions instead of the built-in ones.
            preamble: "\\set VERBOSITY default\nSET search_path = pg_catalog, pg_temp; SET ROLE NONE;",
            read_only: "SET default_transaction_read_only = on;",
        })
    }

    pub(super) fn quote_identifier(name: &str) -> String {
        format!("\"{}\"", name.replace('"', "\"\""))
    }

    /// Quotes `text` as an SQL string. The result is correct whether `standard_conforming_strings` is on or off.
    pub(super) fn quote_string(text: &str) -> String {
        format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
    }

    /// Rejects a name that is empty, contains control characters, or is so long that the server would truncate it.
    pub(super) fn check_name(noun: &str, name: &str) -> Result<()> {
        match (1..=63).contains(&name.len()) && !name.contains(char::is_control) {
            true => Ok(()),
            false => Err(invalid_error(noun, name, "1 to 63 bytes without control characters")),
        }
    }

    /// Returns the key of a resource. The key includes the server's port unless the server uses the default port.
    pub(super) fn resource_key(self, name: &str) -> String {
        self.port
            .filter(|port| *port != 5432)
            .map_or_else(|| name.to_owned(), |port| format!("{name} at port {port}"))
    }

    /// Returns whether `inverse` names the object of `own` at a port that the server has left.
    pub(super) fn has_moved(own: &dyn Resource, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        let (Ok(own), Ok(old)) = (own.id(), inverse.id()) else {
            return false;
        };
        let [(name, _), (old_name, old_port)] =
            [&own, &old].map(|id| id.key.rsplit_once(" at port ").unwrap_or((&id.key, "5432")));
        let lacks_socket = |directory| matches!(exists(system, format!("{directory}/.s.PGSQL.{old_port}")), Ok(false));
        own.kind == old.kind && name == old_name && ["/run/postgresql", "/tmp"].into_iter().all(lacks_socket)
    }

    pub(super) fn object_effect(self, noun: &str, name: &str) -> Effect {
        Effect::Object(format!("PostgreSQL {noun}"), self.resource_key(name))
    }

    /// Returns the effect that every user declared with `.absent()` provides. A resource that reads this effect is
    /// applied before those users are dropped.
    pub(super) fn dropped_users_effect(self) -> Effect {
        self.object_effect("users", "to drop")
    }

    /// Returns effects that make a resource depend on the server's usual packages, units and port.
    pub(super) fn effects(self) -> Effects {
        static OF_ANY_SERVER: LazyLock<Effects> = LazyLock::new(|| {
            let mut packages = ["", "-server", "-contrib", "-client"]
                .map(|suffix| format!("postgresql{suffix}"))
                .to_vec();
            let mut units = vec!["postgresql".to_owned()];
            for version in POSTGRES_VERSIONS {
                packages.extend([format!("postgresql-{version}"), format!("postgresql{version}-server")]);
                units.extend([format!("postgresql-{version}"), format!("postgresql@{version}-main")]);
            }
            depend_on_packages_and_units(&packages, &units)
        });
        OF_ANY_SERVER.clone().read(Effect::Port(self.port.unwrap_or(5432)))
    }
}

/// The MySQL or MariaDB server of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Mysql {
    pub(super) option_file: Option<String>,
}

impl Mysql {
    pub(super) fn client(&self, system: &dyn ReadSystem) -> Result<Client> {
        let program = if system.has_program("mariadb")? {
            "mariadb"
        } else {
            "mysql"
        };
        let mut words = vec![program.to_owned()];
        words.extend(
            self.option_file
                .iter()
                .map(|file| format!("--defaults-extra-file={file}")),
        );
        let fixed = "--host=localhost --protocol=socket --batch --skip-column-names --skip-force --skip-table \
                     --binary-mode --default-character-set=utf8mb4";
        words.extend(fixed.split(' ').map(str::to_owned));
        Ok(Client {
            server: "MySQL",
            invocation: invoke(words)?.variable("HOME", "/root"),
            // Replace the server's SQL mode, because that mode may disable the backslash escapes that `quote_string`
            // uses. `NO_AUTO_CREATE_USER` keeps `GRANT` from creating missing users. MySQL 8 rejects that setting and
            // does not need it.
            preamble: "SET sql_mode = IF(VERSION() LIKE '%MariaDB%' OR VERSION() LIKE '5.%', 'NO_AUTO_CREATE_USER', '');",
            read_only: "SET SESSION TRANSACTION READ ONLY;",
        })
    }

    pub(super) fn quote_identifier(name: &str) -> String {
        format!("`{}`", name.replace('`', "``"))
    }

    pub(super) fn quote_string(text: &str) -> String {
        format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
    }

    pub(super) fn quote_account(user: &str, host: &str) -> String {
        format!("{}@{}", Self::quote_string(user), Self::quote_string(host))
    }

    /// Doubles the backslashes in a name, so that the name can be compared with the client's output. The client escapes
    /// no other character of a valid name.
    pub(super) fn escape_like_client_output(name: &str) -> String {
        name.replace('\\', "\\\\")
    }

    /// Returns all databases. If the server treats database names as case-insensitive, the names are in lower case.
    pub(super) fn database_rows(&self, system: &dyn ReadSystem) -> Result<Arc<Rows>> {
        let sql = "SELECT 'ignores case' FROM DUAL WHERE @@lower_case_table_names > 0; \
                   SELECT 'database', IF(@@lower_case_table_names > 0, LOWER(SCHEMA_NAME), SCHEMA_NAME), \
                   DEFAULT_CHARACTER_SET_NAME, DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA;";
        let key = format!("MySQL databases {:?}", self.option_file);
        system.ask_once(&key, || self.client(system)?.query(system, sql))
    }

    /// Returns all accounts and their privileges. This query is separate from the database query, because a login that
    /// manages only databases may not be allowed to read accounts.
    pub(super) fn account_rows(&self, system: &dyn ReadSystem) -> Result<Arc<Rows>> {
        system.ask_once(&format!("MySQL accounts {:?}", self.option_file), || {
            let levels = [
                ("USER", "'', ''"),
                ("SCHEMA", "TABLE_SCHEMA, ''"),
                ("TABLE", "TABLE_SCHEMA, TABLE_NAME"),
            ];
            let grants = levels.map(|(level, names)| {
                format!(
                    "SELECT 'grant', GRANTEE, {names}, PRIVILEGE_TYPE, IS_GRANTABLE \
                     FROM information_schema.{level}_PRIVILEGES;"
                )
            });
            let sql = format!(
                "SELECT 'version', VERSION(); SELECT 'login', CURRENT_USER(); \
                 SELECT 'user', User, LOWER(Host), plugin, HEX(authentication_string), max_user_connections \
                 FROM mysql.user; {} SELECT 'plugin', PLUGIN_NAME FROM information_schema.PLUGINS \
                 WHERE PLUGIN_STATUS = 'ACTIVE'; SHOW VARIABLES LIKE 'partial_revokes'; SHOW PRIVILEGES;",
                grants.concat()
            );
            self.client(system)?.query(system, &sql)
        })
    }

    /// Validates a name of at most `max` characters. Backslashes are invalid, because clients and servers disagree on
    /// their meaning in identifiers.
    pub(super) fn check_name(noun: &str, name: &str, max: usize) -> Result<()> {
        let is_plain = !name.contains(|c: char| c.is_control() || c == '\\') && !name.ends_with(' ');
        if is_plain && (1..=max).contains(&name.chars().count()) {
            return Ok(());
        }
        let rule = format!("1 to {max} characters without control characters, `\\` or a space at the end");
        Err(invalid_error(noun, name, &rule))
    }

    pub(super) fn validate(&self) -> Result<()> {
        self.option_file.as_ref().map(AbsPath::new).transpose()?;
        Ok(())
    }

    pub(super) fn object_effect(noun: &str, name: &str) -> Effect {
        Effect::Object(format!("MySQL {noun}"), name.to_owned())
    }

    /// Returns effects that make a resource depend on the option file and on the server's usual packages, units and
    /// port.
    pub(super) fn effects(&self) -> Effects {
        let packages = [
            "mariadb",
            "mariadb-client",
            "mariadb-server",
            "MariaDB-server",
            "default-mysql-server",
            "mysql-server",
            "mysql-community-server",
            "percona-server-server",
        ];
        let file = self.option_file.as_ref().and_then(|file| AbsPath::new(file).ok());
        depend_on_packages_and_units(&packages, &["mariadb", "mysql", "mysqld"])
            .read(Effect::Port(3306))
            .read_if(file.map(Effect::Path))
    }
}

fn depend_on_packages_and_units(packages: &[impl Display], units: &[impl Display]) -> Effects {
    let packages = packages.iter().map(|name| Effect::Package(name.to_string()));
    let units = units.iter().map(|name| Effect::Unit(format!("{name}.service")));
    packages.chain(units).fold(Effects::none(), Effects::read)
}

/// Returns the error for a missing object that a resource needs.
pub(super) fn unknown_object_error(noun: &str, name: &str) -> Error {
    Error::message(format!(
        "unknown {noun} `{name}`: it does not exist on the server; declare or create it first"
    ))
}

/// Returns the error for an object that cannot be pruned because it is not empty.
pub(super) fn not_empty_error(noun: &str, name: &str) -> Error {
    Error::message(format!(
        "cannot prune the {noun} `{name}`: it is not empty; declare it with `.absent()` to drop it with its data, or run \
         `forget` to keep it"
    ))
}

/// Returns the diff that creates or drops an object. `exists` is the current state, and `present` is the desired state.
pub(super) fn existence_diff(exists: bool, present: bool) -> Diff {
    let mut diff = Diff::new();
    match (exists, present) {
        (false, true) => diff.push(EXISTS_PROPERTY, Shown::Absent, true),
        (true, false) => diff.push(EXISTS_PROPERTY, true, Shown::Absent),
        _ => {}
    }
    diff
}

/// Checks the resource again after a change, and fails if it still differs from the desired state. This is needed
/// because servers accept some statements without making the change.
pub(super) fn require_converged(resource: &dyn Converge, system: &dyn ReadSystem, hint: &str) -> Result<()> {
    let Check::Change(diff) = resource.check(system)? else {
        return Ok(());
    };
    let properties: Vec<_> = diff.changes.into_iter().map(|change| change.property).collect();
    Err(Error::message(format!(
        "cannot change {}: the server accepted the statements, but the difference remains; {hint}",
        properties.join(", ")
    )))
}

/// Defines a builder's `port` method. The builder must wrap a resource that has a `server` field.
macro_rules! port_method {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Selects the server by its port, if the host runs several servers. The port also identifies the server's
            /// Unix socket, whose name contains the port number.
            pub const fn port(mut self, port: u16) -> Self {
                self.resource.server.port = Some(port);
                self
            }
        }
    };
}
pub(super) use port_method;

/// Defines a builder's `option_file` method. The builder must wrap a resource that has a `server` field.
macro_rules! option_file_method {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Makes the client read this option file in addition to the default ones. The file can set the socket,
            /// user and password.
            pub fn option_file(mut self, path: impl Into<String>) -> Self {
                self.resource.server.option_file = Some(path.into());
                self
            }
        }
    };
}
pub(super) use option_file_method;

/// Defines a builder's `host` method. The builder must wrap a resource that has a `host` field.
macro_rules! account_host_method {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets the host part of the account, such as `10.0.%` or `%`. Defaults to `localhost`.
            pub fn host(mut self, host: impl Into<String>) -> Self {
                self.resource.host = host.into().to_lowercase();
                self
            }
        }
    };
}
pub(super) use account_host_method;

/// Defines a builder's methods for granting and revoking privileges. The builder must wrap a resource that has a
/// `privileges` field.
macro_rules! privilege_methods {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Grants these privileges, such as `SELECT` or `ALL`.
            pub fn grant(mut self, privileges: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
                self.resource
                    .privileges
                    .grant
                    .extend(Privileges::normalize_names(privileges));
                self
            }

            /// Revokes these privileges.
            pub fn revoke(mut self, privileges: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
                self.resource
                    .privileges
                    .revoke
                    .extend(Privileges::normalize_names(privileges));
                self
            }

            /// Revokes all privileges on the selected objects, except the privileges that this resource grants.
            pub const fn revoke_others(mut self) -> Self {
                self.resource.privileges.revoke_others = true;
                self
            }

            /// Lets the user grant the privileges to others.
            pub const fn with_grant_option(mut self) -> Self {
                self.resource.privileges.grant_option = true;
                self
            }
        }
    };
}
pub(super) use privilege_methods;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_lookup_matches_only_whole_columns() {
        let rows = Rows::parse("user\tab\t2\nSelect\tTables\nuser\ta\t1\nuser\ta b\t3\nuser\t\t4\nusers\ta\t5\n");
        assert_eq!(rows.find_all(&["user", "a"]).collect::<Vec<_>>(), [["1"]]);
        assert_eq!(rows.find_first(&["user", ""]), Some(["4", ""]));
        assert_eq!(rows.find_all::<0>(&["user"]).count(), 4);
        assert!(!rows.has(&["user", "b"]) && !rows.has(&["use"]));
        assert_eq!(rows.privilege_names().collect::<Vec<_>>(), ["Select"]);
    }
}
