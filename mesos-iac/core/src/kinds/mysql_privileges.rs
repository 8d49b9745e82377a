use super::sql::{Mysql, invalid, require_converged, unknown};
use super::sql_privileges::{GRANT_OPTION, Held, Privileges};
use crate::model::{
    Check, Converge, Declare, Diff, Effects, Error, HostView, ReadSystem, Resource, Result, Shown, System,
};
use crate::words::ResourceId;
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};

/// The privileges on a database. The first [`TABLE_PRIVILEGES`] of them also exist on tables.
const PRIVILEGES: [&str; 20] = [
    "SELECT",
    "INSERT",
    "UPDATE",
    "DELETE",
    "CREATE",
    "DROP",
    "REFERENCES",
    "INDEX",
    "ALTER",
    "CREATE VIEW",
    "SHOW VIEW",
    "TRIGGER",
    "DELETE HISTORY",
    "CREATE TEMPORARY TABLES",
    "LOCK TABLES",
    "EXECUTE",
    "CREATE ROUTINE",
    "ALTER ROUTINE",
    "EVENT",
    "SHOW CREATE ROUTINE",
];
const TABLE_PRIVILEGES: usize = 13;

/// The privileges of a `MySQL` or `MariaDB` account at one level; see [`mysql_privileges()`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mysql-privileges", key = key)]
pub struct MysqlPrivileges {
    key: String,
    server: Mysql,
    user: String,
    host: String,
    database: String,
    table: Option<String>,
    privileges: Privileges,
}

/// Builder for [`MysqlPrivileges`]; see [`mysql_privileges()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct MysqlPrivilegesBuilder(MysqlPrivileges);

/// Ensures that a `MySQL` or `MariaDB` account has or lacks privileges on a database, a table or the server.
///
/// The database `*` means the whole server. In other names, `_` and `%` are not wildcards. Only grants at exactly this
/// level count.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(mysql_privileges("shop", "shop").host("10.0.%").grant(["ALL"]));
/// cx.add(mysql_privileges("exporter", "*").grant(["PROCESS", "REPLICATION CLIENT"]).revoke_others());
/// # Ok(())
/// # }
/// ```
pub fn mysql_privileges(user: impl Into<String>, database: impl Into<String>) -> MysqlPrivilegesBuilder {
    MysqlPrivilegesBuilder(MysqlPrivileges {
        user: user.into(),
        host: "localhost".to_owned(),
        database: database.into(),
        ..MysqlPrivileges::default()
    })
}

impl MysqlPrivilegesBuilder {
    /// Sets the host part of the account, such as `10.0.%` or `%`. Defaults to `localhost`.
    pub fn host(mut self, host: impl Into<String>) -> Self {
        self.0.host = host.into().to_lowercase();
        self
    }

    /// Grants these privileges, such as `SELECT` or `ALL`.
    pub fn grant(mut self, privileges: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.0.privileges.grant.extend(Privileges::names(privileges));
        self
    }

    /// Revokes these privileges.
    pub fn revoke(mut self, privileges: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.0.privileges.revoke.extend(Privileges::names(privileges));
        self
    }

    /// Revokes all privileges on the same objects that this resource does not grant.
    pub const fn revoke_others(mut self) -> Self {
        self.0.privileges.revoke_others = true;
        self
    }

    /// Lets the user grant the privileges to others.
    pub const fn with_grant_option(mut self) -> Self {
        self.0.privileges.grant_option = true;
        self
    }

    /// Selects one table or view of the database.
    pub fn on_table(mut self, name: impl Into<String>) -> Self {
        self.0.table = Some(name.into());
        self
    }

    /// Reads the socket, user and password of the client from this option file, in addition to the usual files.
    pub fn option_file(mut self, path: impl Into<String>) -> Self {
        self.0.server.option_file = Some(path.into());
        self
    }
}

impl Declare for MysqlPrivilegesBuilder {
    type Out = MysqlPrivileges;

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.mysql-privileges", self.0.key())?)
    }

    fn build(mut self, _: &HostView<'_>) -> Result<MysqlPrivileges> {
        self.0.validate()?;
        self.0.key = self.0.key();
        Ok(self.0)
    }
}

impl MysqlPrivileges {
    fn key(&self) -> String {
        let table = self.table.as_deref().unwrap_or("*");
        format!("{}@{} on {}.{table}", self.user, self.host, self.database)
    }

    /// Returns the privileges that exist at this level on any server. `None` for the global level, which has all.
    fn possible(&self) -> Option<&'static [&'static str]> {
        match self.table {
            Some(_) => Some(&PRIVILEGES[..TABLE_PRIVILEGES]),
            None => (self.database != "*").then_some(&PRIVILEGES),
        }
    }

    /// Returns the privileges, and their level as `GRANT` names it. Returns `None` if the account is missing and nothing is
    /// to be granted.
    fn held(&self, system: &dyn ReadSystem) -> Result<Option<(Held, String)>> {
        let grantee = Mysql::text(&format!("'{}'@'{}'", self.user, self.host));
        let select = |tag: &str, level: &str, names: &[(&str, &str)]| {
            let conditions = names
                .iter()
                .map(|(column, name)| format!(" AND CAST({column} AS BINARY) = {}", Mysql::text(name)));
            format!(
                "SELECT '{tag}', PRIVILEGE_TYPE, 1, IS_GRANTABLE = 'YES' FROM information_schema.{level}_PRIVILEGES \
                 WHERE CAST(GRANTEE AS BINARY) = {grantee}{};",
                conditions.collect::<Vec<_>>().concat()
            )
        };
        let escaped = self.database.replace('_', "\\_").replace('%', "\\%");
        let grants = match &self.table {
            Some(table) => select(
                "plain",
                "TABLE",
                &[("TABLE_SCHEMA", &self.database), ("TABLE_NAME", table)],
            ),
            None if self.database == "*" => select("plain", "USER", &[]),
            None => {
                select("plain", "SCHEMA", &[("TABLE_SCHEMA", &self.database)])
                    + &select("escaped", "SCHEMA", &[("TABLE_SCHEMA", &escaped)])
            }
        };
        let account = Mysql::account_row(&self.user, &self.host);
        let client = self.server.client(system)?;
        let sql = format!(
            "SELECT 'user' {account}; {grants} SHOW VARIABLES LIKE 'partial_revokes'; SELECT 'known'; SHOW PRIVILEGES;"
        );
        let rows = client.query(system, &sql)?;
        if !rows.has("user") {
            return match self.privileges.grant.is_empty() {
                true => Ok(None),
                false => Err(unknown("account", &format!("{}@{}", self.user, self.host))),
            };
        }
        let listed = rows
            .0
            .iter()
            .filter_map(|row| row.first())
            .skip_while(|tag| *tag != "known")
            .skip(1);
        let is_possible = |name: &String| match self.possible() {
            Some(possible) => possible.contains(&name.as_str()),
            None => ![GRANT_OPTION, "PROXY", "USAGE"].contains(&name.as_str()),
        };
        let known = listed.map(|name| name.to_uppercase()).filter(is_possible).collect();
        // The server uses only the best match among the grants for a database, so a new grant for the escaped name would
        // hide an existing one for the plain name. With partial revokes, names have no wildcards.
        let is_plain = rows.first("partial_revokes") == Some(["ON"]) || rows.has("plain") && !rows.has("escaped");
        let (tag, level) = match &self.table {
            Some(table) => (
                "plain",
                format!("{}.{}", Mysql::identifier(&self.database), Mysql::identifier(table)),
            ),
            None if self.database == "*" => ("plain", "*.*".to_owned()),
            None if is_plain => ("plain", format!("{}.*", Mysql::identifier(&self.database))),
            None => ("escaped", format!("{}.*", Mysql::identifier(&escaped))),
        };
        Ok(Some((Held::new(known, 1, &rows, tag)?, level)))
    }
}

impl Converge for MysqlPrivileges {
    fn validate(&self) -> Result<()> {
        self.server.validate()?;
        Mysql::check_name("user name", &self.user, 128)?;
        Mysql::check_name("host", &self.host, 255)?;
        Mysql::check_name("database name", &self.database, 64)?;
        if let Some(table) = &self.table {
            Mysql::check_name("table name", table, 64)?;
            if self.database == "*" || table == "*" {
                return Err(invalid(
                    "table",
                    &format!("{}.{table}", self.database),
                    "one table of one database",
                ));
            }
        }
        self.privileges.validate(self.possible())
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some((held, _)) = self.held(system)? else {
            return Ok(Check::NoChange);
        };
        let diff = self.privileges.compare(&held)?;
        if self.database == "*" && diff.changes.iter().any(|change| change.to == Shown::Absent) {
            let login = format!("{}@{}", self.user, self.host);
            let rows = self
                .server
                .client(system)?
                .query(system, "SELECT 'login', CURRENT_USER();")?;
            if rows.first("login") == Some([&login]) {
                return Err(Error::message(format!(
                    "cannot revoke global privileges of `{login}`: mesos-iac logs in with this account; select another \
                     login with `.option_file(…)`"
                )));
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let Some((held, level)) = self.held(system)? else {
            return Ok(());
        };
        let account = Mysql::account(&self.user, &self.host);
        let statements = self.privileges.statements(&held, &level, &account, GRANT_OPTION)?;
        self.server.client(system)?.execute(system, &statements)?;
        require_converged(self, system, "inspect the account with `SHOW GRANTS`")
    }

    fn creates(&self, system: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        self.held(system)?
            .map_or(Ok(false), |(held, _)| self.privileges.are_new(&held))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let mut privileges = self.privileges.inverse()?;
        // The grant option belongs to the level, and would outlast the privileges.
        privileges.revoke_option = self.privileges.grant_option;
        Some(Box::new(Self {
            privileges,
            ..self.clone()
        }))
    }

    fn effects(&self) -> Effects {
        self.server
            .effects()
            .write(Mysql::object("privileges of", &self.key))
            .read(Mysql::object("user", &format!("{}@{}", self.user, self.host)))
            .read(Mysql::object("database", &self.database))
    }
}
