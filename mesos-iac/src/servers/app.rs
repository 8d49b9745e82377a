//! An application as a systemd service.

use super::alerts::Alert;
use super::backups::Saved;
use super::checks::check_port;
use super::endpoints::{Exporter, Port};
use super::environment::{Environment, environment_methods};
use super::units::{check_service_name, drop_in_safeguard, service_unit};
use crate::prelude::*;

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
/// The service, the user and the group have the name of the app; existing ones are taken over. So is
/// `/var/lib/NAME`, the working directory and the home of a new user. The app cannot write to `/usr` or `/etc`, nor read
/// `/home`. Its variables are in `/etc/apps/NAME.env`. The app restarts when its package, unit or variables change.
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
    environment: Environment,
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
            environment: Environment::default(),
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

    /// Updates one host at a time. An update continues, and a first installation succeeds, once a `GET` request for
    /// this path returns status 200.
    pub fn health_check(mut self, path: impl Into<String>) -> Self {
        self.health_path = Some(path.into());
        self
    }

    /// Lets [`Prometheus`](super::Prometheus) scrape this path.
    pub fn metrics(mut self, path: impl Into<String>) -> Self {
        self.metrics_path = Some(path.into());
        self
    }

    environment_methods!();

    fn require_port(&self, method: &str) -> Result<u16> {
        let missing = || Error::message(format!("missing port: `.{method}(…)` needs `.port(…)`"));
        check_port(self.port.ok_or_else(missing)?)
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
        self.environment.expose_clients(cx);
        cx.expose(Saved::directory(format!("/var/lib/{}", self.name)).stopping(&self.name));
        cx.expose(Alert::service_down(&self.name));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let name = check_service_name(cx, "name of an app", &self.name)?;
        if self.port.is_some() && self.environment.variables.contains_key("PORT") {
            return Err(Error::message("duplicate variable PORT: `.port(…)` already sets it"));
        }
        let program = match (&self.package, &self.version) {
            (Some(name), Some(version)) => Some(cx.add(package(name).version(version))),
            (Some(name), None) => Some(cx.add(package(name))),
            (None, Some(_)) => return Err(Error::message("missing package: `.version(…)` needs `.package(…)`")),
            (None, None) => None,
        };
        cx.add(group(name).system());
        let account = cx.add(user(name).system().group(name).initial_home(format!("/var/lib/{name}")));
        cx.add(directory("/etc/apps"));
        let path = format!("/etc/apps/{name}.env");
        let variables = self
            .environment
            .to_file(cx, self.port.map(|port| ("PORT", port.to_string())))?;
        let variables = cx.add(
            file(&path)
                .content(variables)
                .mode(0o600)
                .after(self.environment.local_servers(cx)),
        );
        self.environment.guard_databases(cx, name, &path, variables)?;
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
        let running = running
            .enabled()
            .running()
            .after((account, self.environment.local_servers(cx)));
        let running = cx.add(running.restart_on((program, variables, unit)));

        cx.add(
            safeguard(format!("app-restart/{name}"))
                .keeps_dependencies()
                .before(running),
        );
        cx.add(drop_in_safeguard(name).after(running));
        let is_visible = r#"home=$(getent passwd "$1" | cut -d : -f 6); case $home in /home/*) ;; *) exit ;; esac
            echo "the service cannot read its home $home, so libpq uses no TLS; stop it, and run \`usermod --home /var/lib/$1 $1\`"
            exit 1"#;
        if self.environment.postgres.is_some() {
            let home = safeguard(format!("app-home/{name}"))
                .script(is_visible)
                .arguments([name]);
            cx.add(home.only_warns().before(variables));
        }
        let is_new = r#"old=$(systemctl show -p User --value "$1"); systemctl -q is-active "$1" || exit 0
            head -n 2 "/etc/systemd/system/$1.service" 2>/dev/null | grep -qx "Description=$1" && [ -e "/etc/apps/$1.env" ] && exit
            echo "the service $1 already runs as ${old:-root}, and the role would replace its unit and its variables; compare them with \`systemctl cat $1\`"
            exit 1"#;
        let existing = safeguard(format!("app-service/{name}"))
            .script(is_new)
            .arguments([name]);
        cx.add(existing.only_on_takeover().only_warns().before(unit));
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let Some(path) = &self.health_path else {
            return Ok(None);
        };
        let port = self.require_port("health_check")?;
        let check = || HostCheck::http(port, path);
        Ok(Some(
            RollingUpdate::one_at_a_time()
                .health_check(check())
                .install_check(check()),
        ))
    }
}
