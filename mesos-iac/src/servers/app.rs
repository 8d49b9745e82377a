//! An application as a systemd service.

use super::checks::{check_port, check_word};
use super::endpoints::{Client, Exporter, Port, addresses_of};
use super::postgres::Database;
use crate::prelude::*;
use std::collections::BTreeMap;

/// Ensures that a program runs as a systemd service with a user of its own. A host can have many apps.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::App;
///
/// let shop = App::new("shop", ["/usr/bin/shop", "--workers", "4"])
///     .package("shop")
///     .version("1.4.0")
///     .port(8080)
///     .health_check("/health")
///     .database("shop")
///     .secret_env("API_TOKEN", Secret::from_env("SHOP_TOKEN"));
/// ```
///
/// The service, the user and the group have the name of the app; existing ones are taken over. So is the working
/// directory `/var/lib/NAME`. The app cannot write to `/usr` or `/etc`, nor read `/home`. Its variables are in
/// `/etc/apps/NAME.env`. The app restarts when its package, unit or variables change.
#[derive(Debug, Role, Clone)]
#[role(name = "app", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct App {
    pub(super) name: String,
    command: Vec<String>,
    package: Option<String>,
    version: Option<String>,
    port: Option<u16>,
    is_public: bool,
    health_path: Option<String>,
    metrics_path: Option<String>,
    database: Option<String>,
    variables: BTreeMap<String, Variable>,
}

#[derive(Debug, Clone, PartialEq)]
enum Variable {
    Text(String),
    Secret(Secret),
    AddressesOf(String),
}

impl App {
    /// Creates the role for an app. `command` is the path of the program, followed by its arguments.
    pub fn new<W: Into<String>>(name: impl Into<String>, command: impl crate::Words<W>) -> Self {
        Self {
            name: name.into(),
            command: command.into_words().map(Into::into).collect(),
            package: None,
            version: None,
            port: None,
            is_public: false,
            health_path: None,
            metrics_path: None,
            database: None,
            variables: BTreeMap::new(),
        }
    }

    /// Installs the package that contains the program. Without a package, another role must provide the program.
    pub fn package(mut self, name: impl Into<String>) -> Self {
        self.package = Some(name.into());
        self
    }

    /// Sets the version of the package.
    pub fn version(mut self, version: impl Into<String>) -> Self {
        self.version = Some(version.into());
        self
    }

    /// Sets the TCP port of the app, which gets it in the variable `PORT`. The app exposes it as a [`Port`] whose
    /// service has the name of the app.
    pub const fn port(mut self, port: u16) -> Self {
        self.port = Some(port);
        self
    }

    /// Opens the port for all addresses, not only for its clients.
    pub const fn public(mut self) -> Self {
        self.is_public = true;
        self
    }

    /// Updates one host at a time. An update continues once a `GET` request for this path returns status 200.
    pub fn health_check(mut self, path: impl Into<String>) -> Self {
        self.health_path = Some(path.into());
        self
    }

    /// Lets [`Prometheus`](super::Prometheus) scrape this path.
    pub fn metrics(mut self, path: impl Into<String>) -> Self {
        self.metrics_path = Some(path.into());
        self
    }

    /// Gives the app access to a [`Database`], and sets `PGHOST`, `PGPORT`, `PGDATABASE`, `PGUSER` and `PGPASSWORD`.
    pub fn database(mut self, name: impl Into<String>) -> Self {
        self.database = Some(name.into());
        self
    }

    /// Gives the app access to a service, such as another app. `variable` gets a list of `ADDRESS:PORT`, separated by
    /// commas.
    pub fn uses(mut self, service: impl Into<String>, variable: impl Into<String>) -> Self {
        self.variables
            .insert(variable.into(), Variable::AddressesOf(service.into()));
        self
    }

    /// Sets an environment variable.
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.variables.insert(name.into(), Variable::Text(value.into()));
        self
    }

    /// Sets an environment variable to a secret.
    pub fn secret_env(mut self, name: impl Into<String>, value: Secret) -> Self {
        self.variables.insert(name.into(), Variable::Secret(value));
        self
    }

    fn require_port(&self, method: &str) -> Result<u16> {
        let missing = || Error::message(format!("missing port: `.{method}(…)` needs `.port(…)`"));
        check_port(self.port.ok_or_else(missing)?)
    }

    fn environment_file(&self, cx: &Cx<'_>) -> Result<Content> {
        let text = |name: &str, value: String| (name.to_owned(), Variable::Text(value));
        let mut variables = BTreeMap::from_iter(self.port.map(|port| text("PORT", port.to_string())));
        if let Some(name) = &self.database {
            let login = Database::login(cx, name)?;
            variables.extend([
                text("PGHOST", login.address),
                text("PGPORT", login.port.to_string()),
                text("PGDATABASE", login.name),
                text("PGUSER", login.user),
                ("PGPASSWORD".to_owned(), Variable::Secret(login.password)),
            ]);
        }
        variables.extend(self.variables.clone());
        let mut content = Content::text("# Managed by mesos-iac.\n");
        for (name, variable) in variables {
            if check_word("variable name", &name, "_")?.starts_with(|c: char| c.is_ascii_digit()) {
                return Err(Error::message(format!(
                    "invalid variable name {name:?}: expected a letter or `_` at the start"
                )));
            }
            let value = match variable {
                Variable::Text(text) if text.contains(char::is_control) => {
                    return Err(Error::message(format!(
                        "invalid value of variable {name}: expected one line without control characters"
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
}

impl Declares for App {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        if self.port.is_some() || self.is_public {
            let port = Port::tcp(&self.name, self.require_port("public")?);
            cx.expose(if self.is_public { port.public() } else { port });
        }
        if let Some(path) = &self.metrics_path {
            cx.expose(Exporter::new(&self.name, self.require_port("metrics")?).path(path));
        }
        if let Some(name) = &self.database {
            cx.expose(Database::client(name));
        }
        for variable in self.variables.values() {
            if let Variable::AddressesOf(service) = variable {
                cx.expose(Client::of(service));
            }
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        // systemd reads the text after a dot as the type of the unit.
        let name = check_word("name of an app", &self.name, "-_")?;
        if [
            "root",
            "ssh",
            "sshd",
            "cron",
            "crond",
            "dbus",
            cx.login().unwrap_or("root"),
        ]
        .contains(&name)
        {
            return Err(Error::message(format!(
                "invalid name of an app {name:?}: expected a name that no other user or service of the host has"
            )));
        }
        if self.port.is_some() && self.variables.contains_key("PORT") {
            return Err(Error::message("duplicate variable PORT: `.port(…)` already sets it"));
        }
        let program = match (&self.package, &self.version) {
            (Some(name), Some(version)) => Some(cx.add(package(name).version(version))),
            (Some(name), None) => Some(cx.add(package(name))),
            (None, Some(_)) => return Err(Error::message("missing package: `.version(…)` needs `.package(…)`")),
            (None, None) => None,
        };
        cx.add(group(name).system());
        let account = cx.add(user(name).system().group(name));
        cx.add(directory("/etc/apps"));
        let path = format!("/etc/apps/{name}.env");
        let variables = cx.add(file(&path).content(self.environment_file(cx)?).mode(0o600));
        let mut unit = service_unit(name, name, &self.command)
            .service("EnvironmentFile", path)
            .service("StateDirectory", name)
            .service("WorkingDirectory", format!("/var/lib/{name}"))
            .service("ProtectHome", "yes")
            .service("PrivateTmp", "yes");
        if self.port.is_some_and(|port| port < 1024) {
            unit = unit.service("AmbientCapabilities", "CAP_NET_BIND_SERVICE");
        }
        let unit = cx.add(unit);
        let running = self
            .port
            .into_iter()
            .fold(service(name), crate::ServiceBuilder::listens_on);
        cx.add(
            running
                .enabled()
                .running()
                .after(account)
                .restart_on((program, variables, unit)),
        );
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let Some(path) = &self.health_path else {
            return Ok(None);
        };
        let check = HostCheck::http(self.require_port("health_check")?, path);
        Ok(Some(RollingUpdate::one_at_a_time().health_check(check)))
    }
}

/// Returns the unit of a daemon that runs without privileges.
pub(super) fn service_unit(name: &str, user: &str, command: &[String]) -> crate::UnitFileBuilder {
    unit_file(format!("{name}.service"))
        .unit("Description", name)
        .unit("Wants", "network-online.target")
        .unit("After", "network-online.target")
        .exec_start(command)
        .service("User", user)
        .service("Restart", "always")
        .service("RestartSec", "2")
        .service("NoNewPrivileges", "yes")
        .service("ProtectSystem", "full")
        .wanted_by("multi-user.target")
}
