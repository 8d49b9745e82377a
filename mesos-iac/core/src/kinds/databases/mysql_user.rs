use super::sql::{
    EXISTS_PROPERTY, Mysql, Rows, account_host_method, existence_diff, option_file_method, require_converged,
};
use super::sql_password::{Password, redact_hash};
use crate::kinds::prelude::*;

const NATIVE_PLUGIN: &str = "mysql_native_password";
const SHA2_PLUGIN: &str = "caching_sha2_password";

/// Ensures that a MySQL or MariaDB account exists.
///
/// An account needs either `.password(…)` or `.unix_socket()`. The name `""` selects the anonymous account, which can
/// only be declared with `.absent()`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(mysql_user("shop").host("10.0.%").password(&Secret::from_env("SHOP_PASSWORD")));
/// cx.add(mysql_user("").absent());
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mysql-user", key = key)]
#[builder(mysql_user, check = validate)]
pub struct MysqlUser {
    #[param(computed = key)]
    key: String,
    #[param(skip)]
    server: Mysql,
    #[param(argument)]
    name: String,
    #[param(skip, default = "localhost")]
    host: String,
    /// Drops the account.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    password: Option<Secret>,
    /// Lets the system user of the same name log in over the socket, without a password.
    unix_socket: bool,
    /// Sets the maximum number of connections, or 0 for the default of the server. Unmanaged by default.
    #[param(method = connection_limit(limit))]
    connection_limit: Option<u32>,
    /// True in the revocation of the login.
    #[param(skip)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    ends_login: bool,
}

#[reference]
impl MysqlUserBuilder {
    /// Sets the password. The server receives only its hash.
    pub fn password(mut self, password: &Secret) -> Self {
        self.resource.password = Some(password.clone());
        self
    }
}

account_host_method!(MysqlUserBuilder);
option_file_method!(MysqlUserBuilder);

impl MysqlUser {
    fn key(&self) -> String {
        format!("{}@{}", self.name, self.host)
    }

    /// Returns the authentication plugin that the account should use. If a password is declared, an existing account
    /// keeps its current plugin, provided that it is a supported password plugin.
    fn desired_plugin(&self, rows: &Rows) -> Result<&'static str> {
        let is_old = rows
            .find_first(&["version"])
            .is_some_and(|[version]| version.starts_with("5."));
        Ok(
            match rows
                .find_first(&["user", &self.name, &self.host])
                .map(|[plugin]| plugin)
            {
                _ if self.unix_socket && is_mariadb(rows) => "unix_socket",
                _ if self.unix_socket => "auth_socket",
                // MySQL 8.4 turns this plugin off, and MySQL 9 lacks it.
                Some(NATIVE_PLUGIN) if !rows.has(&["plugin", NATIVE_PLUGIN]) => SHA2_PLUGIN,
                Some(NATIVE_PLUGIN) => NATIVE_PLUGIN,
                Some(SHA2_PLUGIN) => SHA2_PLUGIN,
                None | Some("" | "unix_socket" | "auth_socket") => {
                    if is_mariadb(rows) || is_old {
                        NATIVE_PLUGIN
                    } else {
                        SHA2_PLUGIN
                    }
                }
                Some(other) => {
                    return Err(Error::message(format!(
                        "cannot verify the password of `{}`: the account uses the plugin {other}, expected {NATIVE_PLUGIN} or \
                     {SHA2_PLUGIN}; change the plugin with `ALTER USER`",
                        self.key
                    )));
                }
            },
        )
    }
}

impl MysqlUser {
    /// Returns whether the declared socket login is the second login method of the account that mesos-iac logs in with,
    /// as for `root` on MariaDB. The table of users shows only the first method.
    fn has_additional_socket_login(&self, rows: &Rows, system: &dyn ReadSystem) -> Result<bool> {
        if !self.unix_socket || !is_mariadb(rows) || !rows.has(&["login", &self.key]) {
            return Ok(false);
        }
        let shown = self.server.client(system)?.query(system, "SHOW CREATE USER;")?;
        Ok(shown
            .find_all(&[])
            .any(|[statement]| statement.contains(" OR unix_socket")))
    }

    /// Returns the host of another account with this name that also matches the clients of this one.
    fn find_wider_account(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let (name, host) = (Mysql::quote_string(&self.name), Mysql::quote_string(&self.host));
        let hidden = format!(
            "SELECT 'hides', Host FROM mysql.user WHERE User = {name} AND Host <> {host} AND ({host} LIKE Host OR Host LIKE '%/%' AND \
             INET_ATON({host}) & INET_ATON(SUBSTRING_INDEX(Host, '/', -1)) = INET_ATON(SUBSTRING_INDEX(Host, '/', 1)));"
        );
        let rows = self.server.client(system)?.query(system, &hidden)?;
        Ok(rows.find_first(&["hides"]).map(|[wider]| wider.to_owned()))
    }
}

impl Mysql {
    /// Returns the sort of objects that run with the rights of an account, such as `views`.
    pub(super) fn find_defined_objects(&self, account: &str, system: &dyn ReadSystem) -> Result<Option<String>> {
        let account = Self::quote_string(account);
        let queries = ["TRIGGERS", "VIEWS", "ROUTINES", "EVENTS"].map(|objects| {
            format!(
                "SELECT 'defines', '{objects}' FROM information_schema.{objects} WHERE DEFINER = {account} LIMIT 1;"
            )
        });
        let rows = self.client(system)?.query(system, &queries.concat())?;
        Ok(rows.find_first(&["defines"]).map(|[objects]| objects.to_lowercase()))
    }
}

impl Pruning for MysqlUser {
    fn reason_to_end_only_login(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        Ok(self.server.find_defined_objects(&self.key, system)?.map(|objects| {
            format!(
                "{objects} run as {}, so the account keeps its rights, but loses its login",
                self.key
            )
        }))
    }

    /// Sets a password that no client has. Unlike a lock, it ends when the account is declared again.
    fn end_login(&self, system: &dyn System) -> Result<()> {
        if let Some(wider) = self.find_wider_account(system)? {
            return Err(Error::message(format!(
                "cannot end the login of `{}`: it defines objects, and without its login it would lock out clients of the account for \
                 {wider}; declare it again, or give the objects another definer",
                self.key
            )));
        }

        let login = match self.server.account_rows(system)?.has(&["plugin", NATIVE_PLUGIN]) {
            true => format!("{NATIVE_PLUGIN} AS '{IMPOSSIBLE_NATIVE_HASH}'"),
            false => format!("{SHA2_PLUGIN} AS '{IMPOSSIBLE_SHA2_HASH}'"),
        };
        let account = Mysql::quote_account(&self.name, &self.host);
        self.server
            .client(system)?
            .execute(system, &[format!("ALTER USER {account} IDENTIFIED WITH {login}")])?;
        self.end_sessions(system)
    }
}

impl Converge for MysqlUser {
    merge_method!({
        key: equal, server: equal, name: equal, host: equal, present: equal, unix_socket: equal, password: either,
        connection_limit: either, ends_login: equal,
    });

    fn validate(&self) -> Result<()> {
        self.server.validate()?;
        Mysql::check_name("host", &self.host, 255)?;
        if self.present || !self.name.is_empty() {
            Mysql::check_name("user name", &self.name, 128)?;
        }
        match self.present && self.password.is_some() == self.unix_socket {
            true => Err(Error::message(format!(
                "invalid login method of `{}`: expected either `.password(…)` or `.unix_socket()`",
                self.key()
            ))),
            false => Ok(()),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let rows = self.server.account_rows(system)?;
        if self.ends_login {
            let ended = [IMPOSSIBLE_NATIVE_HASH, IMPOSSIBLE_SHA2_HASH].map(|hash| hex(hash.as_bytes()));
            let logs_in = rows
                .find_first(&["user", &self.name, &self.host])
                .is_some_and(|[_, stored]| !ended.iter().any(|hash| hash.eq_ignore_ascii_case(stored)));
            let mut diff = Diff::new();
            diff.compare("login", Some(logs_in), Some(false));
            return Ok(diff.into());
        }

        let mut diff = existence_diff(rows.has(&["user", &self.name, &self.host]), self.present);
        let user = rows.find_first(&["user", &self.name, &self.host]);
        if self.present {
            let plugin = self.desired_plugin(&rows)?;
            if self.unix_socket && !rows.has(&["plugin", plugin]) {
                return Err(Error::message(format!(
                    "cannot use the socket login for `{}`: the server has not loaded its \
                     plugin; run `INSTALL PLUGIN {plugin} SONAME \
                     'auth_socket.so'`",
                    self.key
                )));
            }
            if !self.has_additional_socket_login(&rows, system)? {
                diff.compare("plugin", user.map(|[plugin, _, _]| plugin), Some(plugin));
            }
            if let Some(secret) = &self.password {
                let password = Password::reveal(system, secret)?;
                match user.map(|[_, stored, _]| stored) {
                    None | Some("") => diff.push("password", Shown::Absent, Shown::Secret),
                    Some(stored) if decode_hex(stored).is_some_and(|stored| password.matches_mysql_hash(&stored)) => {}
                    Some(_) => diff.push("password", Shown::Secret, Shown::Secret),
                }
            }
            let limit = self.connection_limit.map(|limit| limit.to_string());
            diff.compare("connection limit", user.map(|[_, _, limit]| limit), limit.as_deref());
        }
        if rows.find_first(&["login"]) == Some([&self.key]) && (diff.has(EXISTS_PROPERTY) || diff.has("plugin")) {
            return Err(Error::message(format!(
                "cannot drop `{}` or change its login method: mesos-iac logs in with this account; select another \
                 login with `.option_file(…)`",
                self.key
            )));
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let client = self.server.client(system)?;
        let account = Mysql::quote_account(&self.name, &self.host);
        // An account without a login would still hide a wider one from the clients of its host.
        if self.ends_login
            && (self.find_wider_account(system)?.is_none() || self.reason_to_end_only_login(system)?.is_some())
        {
            return self.end_login(system);
        }
        if !self.present {
            client.execute(system, &[format!("DROP USER {account}")])?;
            return self.end_sessions(system);
        }
        let rows = self.server.account_rows(system)?;
        let plugin = self.desired_plugin(&rows)?;
        let password = self.password.as_ref().map(|secret| Password::reveal(system, secret));
        let hash = match password.transpose()? {
            Some(password) if plugin == SHA2_PLUGIN => Some(password.mysql_sha2_hash()?),
            password => password.map(|password| password.mysql_native_hash()),
        };
        let quoted = hash.as_deref().map(Mysql::quote_string);
        let mut statements = Vec::new();
        match quoted {
            _ if !diff.has("plugin") && !diff.has("password") => {}
            // Unlike `ALTER USER`, `SET PASSWORD` keeps additional login methods, such as the socket login that `root`
            // has in MariaDB.
            Some(hash) if !diff.has("plugin") && plugin == NATIVE_PLUGIN && is_mariadb(&rows) => {
                statements.push(format!("SET PASSWORD FOR {account} = {hash}"));
            }
            hash => {
                let verb = if diff.has(EXISTS_PROPERTY) { "CREATE" } else { "ALTER" };
                let hash = hash.map(|hash| format!(" AS {hash}")).unwrap_or_default();
                statements.push(format!("{verb} USER {account} IDENTIFIED WITH {plugin}{hash}"));
            }
        }
        if let Some(limit) = self.connection_limit {
            statements.push(format!("ALTER USER {account} WITH MAX_USER_CONNECTIONS {limit}"));
        }
        client
            .execute(system, &statements)
            .map_err(|error| redact_hash(error, hash.as_deref()))?;
        // Check that the change took effect, unless mesos-iac itself logs in with the changed account. The client's
        // option file may then still hold the old password, so the check could fail to log in.
        match rows.find_first(&["login"]) == Some([&self.key]) {
            true => Ok(()),
            false => require_converged(self, system, "inspect the account with `SHOW CREATE USER`"),
        }
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(self.present && diff.has(EXISTS_PROPERTY))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let inverse = Self {
            key: self.key.clone(),
            server: self.server.clone(),
            name: self.name.clone(),
            host: self.host.clone(),
            ..Self::default()
        };
        self.present.then(|| Box::new(inverse) as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        self.server
            .effects()
            .write(Mysql::object_effect("user", &self.key))
            .removing(!self.present)
    }
}

fn is_mariadb(rows: &Rows) -> bool {
    rows.find_first(&["version"])
        .is_some_and(|[version]| version.contains("MariaDB"))
}

fn decode_hex(digits: &str) -> Option<Vec<u8>> {
    let byte = |start: usize| u8::from_str_radix(digits.get(start..start + 2)?, 16).ok();
    (0..digits.len()).step_by(2).map(byte).collect()
}

/// The hashes of no password, for both plugins.
const IMPOSSIBLE_NATIVE_HASH: &str = "*0000000000000000000000000000000000000000";
const IMPOSSIBLE_SHA2_HASH: &str = "$A$005$000000000000000000000000000000000000000000000000000000000000000";

/// Start of the message of `KILL` for a session that has ended by itself.
const UNKNOWN_SESSION: &str = "ERROR 1094";

impl MysqlUser {
    /// Ends the sessions of an account that has lost its login, because they keep their privileges. The server does not
    /// tell which account of a name a session has, so this waits for the last one.
    fn end_sessions(&self, system: &dyn System) -> Result<()> {
        let (name, host) = (Mysql::quote_string(&self.name), Mysql::quote_string(&self.host));
        let sql = format!(
            "SELECT 'session', id FROM information_schema.processlist WHERE user = BINARY {name} AND id <> CONNECTION_ID() \
             AND NOT EXISTS (SELECT 1 FROM mysql.user WHERE User = {name} AND Host <> {host} \
             AND authentication_string NOT IN ('{IMPOSSIBLE_NATIVE_HASH}', '{IMPOSSIBLE_SHA2_HASH}'));"
        );

        let client = self.server.client(system)?;
        let sessions = client.query(system, &sql)?;
        let kill = |[id]: [&str; 1]| {
            let error = client.execute(system, &[format!("KILL {id}")]).err()?.to_string();
            (!error.contains(UNKNOWN_SESSION)).then(|| format!("\nsession {id}: {error}"))
        };
        let failures: String = sessions.find_all(&["session"]).filter_map(kill).collect();
        match failures.is_empty() {
            true => Ok(()),
            false => Err(Error::message(format!(
                "cannot end the sessions of `{}`; end them with `KILL`{failures}",
                self.key
            ))),
        }
    }
}

impl Access for MysqlUser {
    fn grants(&self) -> Vec<Grant> {
        let revocation = Self {
            key: self.key.clone(),
            server: self.server.clone(),
            name: self.name.clone(),
            host: self.host.clone(),
            ends_login: true,
            ..Self::default()
        };
        Vec::from_iter(
            self.present
                .then(|| Grant::new(format!("login of MySQL user {}", self.key), revocation)),
        )
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn outlasts_restarts(&self) -> bool {
        true
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }

    fn reason_to_wait(&self, system: &dyn ReadSystem, _: &RunContext<'_>) -> Option<String> {
        let is_login = self.server.account_rows(system).ok()?.has(&["login", &self.key]);
        is_login.then(|| "mesos-iac logs in with this account".to_owned())
    }
}
