use super::sql::{
    Mysql, account_host_method, option_file_method, privilege_methods, require_converged, unknown_object_error,
};
use super::sql_privileges::{GRANT_OPTION, HeldPrivileges, Privileges};
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeSet;

/// The privileges that can be granted on a database. The first [`TABLE_PRIVILEGE_COUNT`] items can also be granted on a
/// table.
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
const TABLE_PRIVILEGE_COUNT: usize = 13;

/// Ensures that a MySQL or MariaDB account has or lacks privileges on a database, a table or the server.
///
/// Pass `*` as the database to select the whole server. In a database name, `_` and `%` are not wildcards. The check
/// compares only the grants at the selected level: server, database or table.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(mysql_privileges("shop", "shop").host("10.0.%").grant(["ALL"]));
/// cx.add(mysql_privileges("exporter", "*").grant(["PROCESS", "REPLICATION CLIENT"]).revoke_others());
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mysql-privileges", key = key)]
#[builder(mysql_privileges, check = validate)]
pub struct MysqlPrivileges {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Mysql,
    #[param(argument)]
    user: String,
    #[param(skip, default = "localhost")]
    host: String,
    #[param(argument)]
    database: String,
    /// Selects one table or view of the database.
    #[param(method = on_table(name))]
    table: Option<String>,
    #[param(skip)]
    privileges: Privileges,
}

account_host_method!(MysqlPrivilegesBuilder);
privilege_methods!(MysqlPrivilegesBuilder);
option_file_method!(MysqlPrivilegesBuilder);

impl MysqlPrivileges {
    fn key(&self) -> String {
        let table = self.table.as_deref().unwrap_or("*");
        format!("{}@{} on {}.{table}", self.user, self.host, self.database)
    }

    /// Returns the privileges that can be granted on the selected table or database, in at least one server version.
    /// Returns `None` if the whole server is selected, because any privilege can be granted there.
    fn grantable_privileges(&self) -> Option<&'static [&'static str]> {
        match self.table {
            Some(_) => Some(&PRIVILEGES[..TABLE_PRIVILEGE_COUNT]),
            None => (self.database != "*").then_some(&PRIVILEGES),
        }
    }

    /// Returns the privileges that the account has, and the target to write after `ON` in a `GRANT` statement. Returns
    /// `None` if the account is missing and there is nothing to grant. Otherwise, a missing account is an error.
    fn read_held_privileges(&self, system: &dyn ReadSystem) -> Result<Option<(HeldPrivileges, String)>> {
        let rows = self.server.account_rows(system)?;
        if !rows.has(&["user", &self.user, &self.host]) {
            return match self.privileges.grant.is_empty() {
                true => Ok(None),
                false => Err(unknown_object_error("account", &format!("{}@{}", self.user, self.host))),
            };
        }
        let is_possible = |name: &String| match self.grantable_privileges() {
            Some(possible) => possible.contains(&name.as_str()),
            None => ![GRANT_OPTION, "PROXY", "USAGE"].contains(&name.as_str()),
        };
        let known = rows.privilege_names().map(str::to_uppercase).filter(is_possible);
        let mut held = HeldPrivileges {
            known: known.collect_tree(),
            ..HeldPrivileges::default()
        };
        let grantee = format!("'{}'@'{}'", self.user, self.host);
        let has_grants =
            |database: &str| rows.has(&["grant", &grantee, &Mysql::escape_like_client_output(database), ""]);
        let escaped = self.database.replace('_', "\\_").replace('%', "\\%");
        // In a grant, `_` and `%` in a database name are wildcards, so the name is normally escaped. Use the unescaped
        // name in two cases:
        // - `partial_revokes` is on. This setting turns the wildcards off.
        // - The account already has grants for the unescaped name (`my_db`), but none for the escaped name (`my\_db`).
        //   The server uses only the name that matches best, so a new grant for `my\_db` would hide the existing
        //   grants.
        let is_plain = rows.has(&["partial_revokes", "ON"]) || has_grants(&self.database) && !has_grants(&escaped);
        let (database, table) = match &self.table {
            Some(table) => (&*self.database, &**table),
            None if self.database == "*" => ("", ""),
            None if is_plain => (&*self.database, ""),
            None => (&*escaped, ""),
        };
        let grants = rows.find_all(&["grant", &grantee, &Mysql::escape_like_client_output(database), table]);
        held.add(grants.map(|[name, option]| (name, option == "YES")), 1);
        let level = [database, table].map(|name| match name {
            "" => "*".to_owned(),
            name => Mysql::quote_identifier(name),
        });
        Ok(Some((held, level.join("."))))
    }
}

impl MysqlPrivileges {
    /// Checks the account's other grants that match the database. The server uses only the best match, so a new grant
    /// hides them, and a revoked one uncovers them. Returns the grant for the unescaped name if it must be revoked too.
    fn check_other_matching_grants(
        &self,
        held: &HeldPrivileges,
        system: &dyn ReadSystem,
    ) -> Result<Option<(HeldPrivileges, String)>> {
        let rows = self.server.account_rows(system)?;
        if self.table.is_some()
            || self.database == "*"
            || self.privileges.is_pruning
            || rows.has(&["partial_revokes", "ON"])
        {
            return Ok(None);
        }
        let (granted, revoked) = self.privileges.resolve_grants_and_revokes(held)?;
        let before: BTreeSet<&str> = held.counts.keys().map(String::as_str).collect_tree();
        let after = &(&before | &granted) - &revoked;
        let (grantee, escaped) = (
            format!("'{}'@'{}'", self.user, self.host),
            self.database.replace('_', "\\_").replace('%', "\\%"),
        );
        let grants =
            |pattern: &str| rows.find_all::<2>(&["grant", &grantee, &Mysql::escape_like_client_output(pattern), ""]);
        for [pattern, table, name] in rows.find_all(&["grant", &grantee]) {
            let pattern = pattern.replace("\\\\", "\\");
            if !table.is_empty()
                || pattern == escaped
                || pattern == self.database
                || !matches_pattern(&pattern, &self.database)
            {
                continue;
            }
            let problem = match revoked.contains(name) {
                true if after.is_empty() => "would keep",
                false
                    if before.is_empty() && !after.is_empty() && !after.contains(name) && held.known.contains(name) =>
                {
                    "would lose"
                }
                _ => continue,
            };
            return Err(Error::message(format!(
                "cannot change the privileges of {}: the account {problem} {name}, \
                 which it has through the pattern `{pattern}`, \
                 because the server uses only the best matching grant; declare all privileges that the account needs here, with \
 `.revoke_others()`",
                self.key
            )));
        }
        let has_both =
            escaped != self.database && grants(&escaped).next().is_some() && grants(&self.database).next().is_some();
        Ok((has_both && after.is_empty()).then(|| {
            let mut hidden = HeldPrivileges {
                known: held.known.clone(),
                ..HeldPrivileges::default()
            };
            hidden.add(grants(&self.database).map(|[name, option]| (name, option == "YES")), 1);
            (hidden, format!("{}.*", Mysql::quote_identifier(&self.database)))
        }))
    }
}

/// Returns whether the pattern of a grant, with the wildcards `%` and `_`, matches the name of a database.
fn matches_pattern(pattern: &str, name: &str) -> bool {
    let (mut expression, mut characters) = (String::from("^"), pattern.chars());
    while let Some(c) = characters.next() {
        expression.push_str(&match c {
            '%' => ".*".to_owned(),
            '_' => ".".to_owned(),
            '\\' => regex::escape(&characters.next().unwrap_or(c).to_string()),
            c => regex::escape(&c.to_string()),
        });
    }
    regex::Regex::new(&(expression + "$")).is_ok_and(|expression| expression.is_match(name))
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
                return Err(invalid_error(
                    "table",
                    &format!("{}.{table}", self.database),
                    "one table of one database",
                ));
            }
        }
        self.privileges.validate(self.grantable_privileges())
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some((held, _)) = self.read_held_privileges(system)? else {
            return Ok(Check::NoChange);
        };
        let mut diff = self.privileges.compare(&held)?;
        if let Some((hidden, _)) = self.check_other_matching_grants(&held, system)? {
            let more = self.privileges.compare(&hidden)?.changes;
            diff.changes.extend(
                more.into_iter()
                    .filter(|change| !held.counts.contains_key(&change.property)),
            );
        }
        if self.database == "*" && diff.changes.iter().any(|change| change.to == Shown::Absent) {
            let login = format!("{}@{}", self.user, self.host);
            if self.server.account_rows(system)?.has(&["login", &login]) {
                return Err(Error::message(format!(
                    "cannot revoke global privileges of `{login}`: mesos-iac logs in with this account; select another \
                     login with `.option_file(…)`"
                )));
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let Some((held, level)) = self.read_held_privileges(system)? else {
            return Ok(());
        };
        let account = Mysql::quote_account(&self.user, &self.host);
        let mut statements = match self.check_other_matching_grants(&held, system)? {
            Some((hidden, level)) => {
                self.privileges
                    .grant_and_revoke_statements(&hidden, &level, &account, GRANT_OPTION)?
            }
            None => Vec::new(),
        };
        statements.extend(
            self.privileges
                .grant_and_revoke_statements(&held, &level, &account, GRANT_OPTION)?,
        );
        if self
            .privileges
            .compare(&held)?
            .change(GRANT_OPTION)
            .is_some_and(|change| change.to == Shown::Absent)
        {
            // Each dynamic privilege of MySQL, such as `BACKUP_ADMIN`, has its own grant option. Only a new grant
            // clears it. Revoke the privilege first: after `REVOKE GRANT OPTION`, the server lists it twice.
            let (_, revoked) = self.privileges.resolve_grants_and_revokes(&held)?;
            for (name, (_, grantable)) in &held.counts {
                if *grantable > 0 && name.contains('_') && !revoked.contains(name.as_str()) {
                    let renewal = [
                        format!("REVOKE {name} ON {level} FROM {account}"),
                        format!("GRANT {name} ON {level} TO {account}"),
                    ];
                    statements.splice(0..0, renewal);
                }
            }
        }
        self.server.client(system)?.execute(system, &statements)?;
        require_converged(self, system, "inspect the account with `SHOW GRANTS`")
    }

    fn creates(&self, system: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        self.read_held_privileges(system)?
            .map_or(Ok(false), |(held, _)| self.privileges.are_all_grants_new(&held))
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        self.server
            .effects()
            .write(Mysql::object_effect("privileges of", &self.key))
            .read(Mysql::object_effect("user", &format!("{}@{}", self.user, self.host)))
            .read(Mysql::object_effect("database", &self.database))
    }
}

impl Access for MysqlPrivileges {
    fn grants(&self) -> Vec<Grant> {
        let grant = |(name, privileges)| {
            Grant::new(
                format!("{name} of MySQL user {}", self.key),
                Self {
                    privileges,
                    ..self.clone()
                },
            )
        };
        self.privileges.revocations().map(grant).collect()
    }

    fn is_only_access(&self) -> bool {
        !self.privileges.grant.is_empty()
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn outlasts_restarts(&self) -> bool {
        true
    }

    fn reason_to_wait(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Option<String> {
        let account = format!("{}@{}", self.user, self.host);
        let is_declared = run.is_managed(&Mysql::object_effect("user", &account))
            || run
                .declared::<Self>()
                .any(|other| other.user == self.user && other.host == self.host);
        let objects = self
            .server
            .find_defined_objects(&account, system)
            .ok()
            .filter(|_| !is_declared)??;
        Some(format!("{objects} run as {account}"))
    }

    fn narrow_revocation(&self, revocation: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        let privileges = self
            .privileges
            .narrow_revocation(&as_kind::<Self>(&*revocation)?.privileges)?;
        Some(Box::new(Self {
            privileges,
            ..self.clone()
        }))
    }
}
