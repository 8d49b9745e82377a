//! The users of a database, and how its clients find it. PostgreSQL and MariaDB share this.

use super::checks::{check_word, parse_network};
use super::endpoints::{Clients, Port, address_of, no_host_has_it, reachable_endpoints};
use crate::nearest;
use crate::prelude::*;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The data that a client needs to connect to a database; see [`Database::login`](super::Database::login).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct DatabaseLogin {
    /// Address of the server.
    pub address: String,
    /// TCP port of the server.
    pub port: u16,
    /// Name of the database.
    pub name: String,
    /// User who logs in. By default, this is the owner of the database.
    pub user: String,
    /// Password of that user.
    pub password: Secret,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct DatabaseUser {
    pub(super) name: String,
    pub(super) password: Secret,
    pub(super) is_read_only: bool,
}

/// Endpoint of a database.
#[derive(Debug, Clone)]
pub(super) struct ServedDatabase {
    /// The server, as in the name of the service: `postgres` or `mariadb`.
    pub(super) server: &'static str,
    pub(super) name: String,
    pub(super) port: u16,
    /// The owner, followed by the other users.
    pub(super) users: Vec<DatabaseUser>,
    pub(super) networks: Vec<String>,
}

impl Endpoint for ServedDatabase {}

impl ServedDatabase {
    pub(super) fn expose(self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let mut names = BTreeSet::new();
        for user in &self.users {
            if !names.insert(check_word("name of a user", &user.name, "-_.")?) {
                return Err(Error::message(format!(
                    "duplicate user {} of database {}: remove one `.user(…)` or `.reader(…)`",
                    user.name, self.name
                )));
            }
        }
        cx.expose(Port::tcp(self.service(), self.port).open_to(&self.networks).checked()?);
        cx.expose(self);
        Ok(())
    }

    pub(super) fn service(&self) -> String {
        format!("{}/{}", self.server, self.name)
    }

    /// Returns the databases of a server on the current host.
    pub(super) fn here(cx: &Cx<'_>, server: &str) -> Vec<Self> {
        let mut all = cx.endpoints_here::<Self>();
        all.retain(|database| database.server == server);
        all
    }

    /// Returns the databases that only other hosts have.
    pub(super) fn elsewhere(cx: &Cx<'_>) -> impl Iterator<Item = Self> {
        let own: BTreeSet<_> = cx.endpoints_here::<Self>().iter().map(Self::service).collect();
        let all = cx.endpoints::<Self>().into_iter().map(|(_, database)| database);
        all.filter(move |database| !own.contains(&database.service()))
    }

    /// Returns the networks of the clients on other hosts, each as an address and a prefix length.
    pub(super) fn client_networks(&self, clients: &Clients<'_, '_>) -> Result<Vec<(IpAddr, u8)>> {
        let clients = clients.addresses(&Port::tcp(self.service(), self.port))?;
        let networks = clients.iter().map(ToString::to_string).chain(self.networks.clone());
        networks.map(|network| parse_network(&network)).collect()
    }
}

/// Finds a database of `server` in the cluster. `not_found` gets the error for an unknown name.
pub(super) fn find_login(
    cx: &Cx<'_>,
    (server, role): (&str, &str),
    (name, user): (&str, &str),
    not_found: impl FnOnce(Error) -> Error,
) -> Result<DatabaseLogin> {
    let mut all = reachable_endpoints::<ServedDatabase>(cx);
    all.retain(|(_, served)| served.server == server);
    let found: Vec<_> = all.iter().filter(|(_, served)| served.name == name).collect();
    match found[..] {
        [(host, served)] => {
            let Some(user) = served.users.iter().find(|known| known.name == user) else {
                let known = served.users.iter().map(|known| known.name.as_str());
                let hint = nearest(user, known, "add it with `.user(…)` or `.reader(…)`");
                return Err(Error::message(format!(
                    "unknown user `{user}` of database `{name}`: {hint}"
                )));
            };
            Ok(DatabaseLogin {
                address: address_of(cx, host)?.to_owned(),
                port: served.port,
                name: name.to_owned(),
                user: user.name.clone(),
                password: user.password.clone(),
            })
        }
        [] => {
            let known = all.iter().map(|(_, served)| served.name.as_str());
            let hint = nearest(name, known, &format!("assign the role `{role}` to a host"));
            let message = format!("unknown database `{name}`: {}; {hint}", no_host_has_it(cx));
            Err(not_found(Error::message(message)))
        }
        [(one, _), (two, _), ..] => Err(Error::message(format!(
            "ambiguous database `{name}`: {} and {} both have it; rename one, or put the hosts into environments",
            one.name(),
            two.pool_name().unwrap_or_else(|| two.name())
        ))),
    }
}

/// Defines the methods that fill the fields `users` and `networks` of a role.
macro_rules! user_methods {
    () => {
        /// Adds a user with the rights of the owner.
        pub fn user(mut self, name: impl Into<String>, password: Secret) -> Self {
            self.users.push(DatabaseUser {
                name: name.into(),
                password,
                is_read_only: false,
            });
            self
        }

        /// Adds a user who can only read the tables.
        pub fn reader(mut self, name: impl Into<String>, password: Secret) -> Self {
            self.users.push(DatabaseUser {
                name: name.into(),
                password,
                is_read_only: true,
            });
            self
        }

        /// Also accepts connections from addresses or networks outside the cluster, such as `10.8.0.0/24`.
        pub fn open_to<N: Into<String>>(mut self, networks: impl IntoIterator<Item = N>) -> Self {
            self.networks.extend(networks.into_iter().map(Into::into));
            self
        }

        /// Finds the database with this name in the cluster, and returns the login of its owner.
        ///
        /// # Errors
        /// No host has the database, or several hosts have it.
        pub fn login(cx: &Cx<'_>, name: impl AsRef<str>) -> Result<DatabaseLogin> {
            Self::login_as(cx, name.as_ref(), name.as_ref())
        }

        /// Like [`Self::login`], but returns the login of another user of the database.
        ///
        /// # Errors
        /// No host or several hosts have the database, or it has no such user.
        pub fn login_as(cx: &Cx<'_>, name: impl AsRef<str>, user: impl AsRef<str>) -> Result<DatabaseLogin> {
            let name = name.as_ref();
            super::logins::find_login(cx, Self::NAMES, (name, user.as_ref()), |error| {
                cx.no_endpoint_of(|database: &Self| database.name == name, error)
            })
        }

        /// Returns the endpoint that a role exposes to get access to the database with this name.
        pub fn client(name: impl AsRef<str>) -> Client {
            Client::of(format!("{}/{}", Self::NAMES.0, name.as_ref()))
        }

        /// Returns the role of a database, if the current host has it.
        pub(super) fn local_role(cx: &Cx<'_>, name: &str) -> Option<crate::Dependency> {
            let is_here = ServedDatabase::here(cx, Self::NAMES.0)
                .iter()
                .any(|served| served.name == name);
            is_here.then(|| role::<Self>().instance(name))
        }

        fn served(&self, port: u16) -> ServedDatabase {
            ServedDatabase {
                server: Self::NAMES.0,
                name: self.name.clone(),
                port,
                users: self.users.clone(),
                networks: self.networks.clone(),
            }
        }
    };
}
pub(super) use user_methods;
