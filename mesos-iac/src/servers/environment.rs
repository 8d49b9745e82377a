//! Environment variables of apps and PHP pools, with the logins of the services that they use.

use super::checks::check_word;
use super::database::Database;
use super::endpoints::{Client, addresses_of};
use super::mariadb::MariaDatabase;
use super::redis::Redis;
use crate::prelude::*;
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Variable {
    Text(String),
    Secret(Secret),
    AddressesOf(String),
}

/// A database, and the user who logs in to it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Access {
    pub(super) database: String,
    pub(super) user: String,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Environment {
    pub(super) postgres: Option<Access>,
    pub(super) mariadb: Option<Access>,
    pub(super) uses_redis: bool,
    pub(super) variables: BTreeMap<String, Variable>,
}

/// Defines the methods that fill the field `environment` of a role.
macro_rules! environment_methods {
    () => {
        /// Gives access to a [`Database`](super::Database), and sets `PGHOST`, `PGPORT`, `PGDATABASE`, `PGUSER` and
        /// `PGPASSWORD`.
        pub fn database(self, name: impl Into<String>) -> Self {
            let name = name.into();
            self.database_as(name.clone(), name)
        }

        /// Like [`Self::database`], but logs in as a further user of the database.
        pub fn database_as(mut self, name: impl Into<String>, user: impl Into<String>) -> Self {
            let (database, user) = (name.into(), user.into());
            self.environment.postgres = Some(super::environment::Access { database, user });
            self
        }

        /// Gives access to a [`MariaDatabase`](super::MariaDatabase), and sets `DB_HOST`, `DB_PORT`, `DB_NAME`, `DB_USER`
        /// and `DB_PASSWORD`.
        pub fn maria_database(self, name: impl Into<String>) -> Self {
            let name = name.into();
            self.maria_database_as(name.clone(), name)
        }

        /// Like [`Self::maria_database`], but logs in as a further user of the database.
        pub fn maria_database_as(mut self, name: impl Into<String>, user: impl Into<String>) -> Self {
            let (database, user) = (name.into(), user.into());
            self.environment.mariadb = Some(super::environment::Access { database, user });
            self
        }

        /// Gives access to [`Redis`](super::Redis), and sets `REDIS_HOST`, `REDIS_PORT` and `REDIS_PASSWORD`.
        pub const fn redis(mut self) -> Self {
            self.environment.uses_redis = true;
            self
        }

        /// Gives access to a service, such as an [`App`](super::App). `variable` gets a list of `ADDRESS:PORT`, separated
        /// by commas.
        pub fn uses(mut self, service: impl Into<String>, variable: impl Into<String>) -> Self {
            let addresses = super::environment::Variable::AddressesOf(service.into());
            self.environment.variables.insert(variable.into(), addresses);
            self
        }

        /// Sets an environment variable.
        pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
            let value = super::environment::Variable::Text(value.into());
            self.environment.variables.insert(name.into(), value);
            self
        }

        /// Sets an environment variable to a secret.
        pub fn secret_env(mut self, name: impl Into<String>, value: Secret) -> Self {
            let value = super::environment::Variable::Secret(value);
            self.environment.variables.insert(name.into(), value);
            self
        }
    };
}
pub(super) use environment_methods;

impl Environment {
    /// Returns the clients that log in with a password.
    fn logins(&self) -> impl Iterator<Item = Client> {
        let postgres = self.postgres.iter().map(|access| Database::client(&access.database));
        let mariadb = self
            .mariadb
            .iter()
            .map(|access| MariaDatabase::client(&access.database));
        postgres.chain(mariadb).chain(self.uses_redis.then(Redis::client))
    }

    pub(super) fn expose_clients(&self, cx: &mut ExposeCx<'_>) {
        for client in self.logins() {
            cx.expose(client);
        }
        for variable in self.variables.values() {
            if let Variable::AddressesOf(service) = variable {
                cx.expose(Client::of(service));
            }
        }
    }

    /// Returns the roles of this host that must be ready before the program starts.
    pub(super) fn local_servers(&self, cx: &Cx<'_>) -> Vec<crate::Dependency> {
        let postgres = self
            .postgres
            .iter()
            .filter_map(|access| Database::local_role(cx, &access.database));
        let mariadb = self
            .mariadb
            .iter()
            .filter_map(|access| MariaDatabase::local_role(cx, &access.database));
        let mut roles: Vec<_> = postgres.chain(mariadb).collect();
        if self.uses_redis {
            crate::Dependencies::add_to(role::<Redis>().if_any(), &mut roles);
        }
        roles
    }

    /// Stops or warns before the file at `path` sends the service `unit` to another database.
    pub(super) fn guard_databases(
        &self,
        cx: &mut Cx<'_>,
        unit: &str,
        path: &str,
        variables: Handle<File>,
    ) -> Result<()> {
        let text = self.to_file(cx, None)?.redacted().unwrap_or_default();
        let is_place = |line: &&str| {
            let name = line.split('=').next().unwrap_or_default();
            ["PGHOST", "PGDATABASE", "DB_HOST", "DB_NAME", "REDIS_HOST"].contains(&name)
                && !self.variables.contains_key(name)
        };
        let places: Vec<&str> = text.lines().filter(is_place).collect();

        if !places.is_empty() {
            let ask = |name: &str, running: &str| {
                let question = safeguard(format!("{name}/{unit}")).script(include_str!("safeguards/other-database.sh"));
                question.arguments([running, path]).arguments(places.iter().copied())
            };
            cx.add(ask("moved-database", unit).before(variables));
            cx.add(ask("other-database", "").only_warns().before(variables));
        }
        Ok(())
    }

    /// Returns the content of the environment file. `first` has variables that the others override.
    pub(super) fn to_file(&self, cx: &Cx<'_>, first: Option<(&str, String)>) -> Result<Content> {
        let text = |name: &str, value: String| (name.to_owned(), Variable::Text(value));
        let mut variables = BTreeMap::from_iter(first.map(|(name, value)| text(name, value)));
        let postgres = self.postgres.iter().map(|access| {
            let names = ["PGHOST", "PGPORT", "PGDATABASE", "PGUSER", "PGPASSWORD"];
            (names, Database::login_as(cx, &access.database, &access.user))
        });
        let mariadb = self.mariadb.iter().map(|access| {
            let names = ["DB_HOST", "DB_PORT", "DB_NAME", "DB_USER", "DB_PASSWORD"];
            (names, MariaDatabase::login_as(cx, &access.database, &access.user))
        });
        for ([address, port, name, user, password], login) in postgres.chain(mariadb) {
            let login = login?;
            variables.extend([
                text(address, login.address),
                text(port, login.port.to_string()),
                text(name, login.name),
                text(user, login.user),
                (password.to_owned(), Variable::Secret(login.password)),
            ]);
        }
        if self.uses_redis {
            let login = Redis::login(cx)?;
            variables.extend([
                text("REDIS_HOST", login.address),
                text("REDIS_PORT", login.port.to_string()),
                ("REDIS_PASSWORD".to_owned(), Variable::Secret(login.password)),
            ]);
        }
        variables.extend(self.variables.clone());
        environment_file(cx, variables)
    }
}

/// Returns a file that both systemd and a shell can read.
pub(super) fn environment_file(cx: &Cx<'_>, variables: BTreeMap<String, Variable>) -> Result<Content> {
    let mut content = Content::text("# Managed by mesos-iac.\n");
    for (name, variable) in variables {
        if check_word("variable name", &name, "_")?.starts_with(|c: char| c.is_ascii_digit()) {
            return Err(Error::message(format!(
                "invalid variable name {name:?}: expected a letter or `_` at the start"
            )));
        }
        let value = match variable {
            Variable::Text(text) if text.contains(|c: char| c.is_control() && c != '\n') => {
                return Err(Error::message(format!(
                    "invalid value of variable {name}: expected text without control characters, except line feeds"
                )));
            }
            Variable::Text(text) => Content::text(text),
            Variable::Secret(secret) => Content::secret(secret.source().clone()),
            Variable::AddressesOf(service) => Content::text(addresses_of(cx, &service)?.join(",")),
        };
        content = content
            .and(Content::text(format!("{name}=\"")))
            .and(value.within(SecretForm::EnvironmentFile))
            .and(Content::text("\"\n"));
    }
    Ok(content)
}
