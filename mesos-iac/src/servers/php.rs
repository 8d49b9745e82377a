//! Pools of PHP-FPM.

use super::alerts::Alert;
use super::backups::Saved;
use super::checks::{check_line, check_word};
use super::environment::{Environment, environment_methods};
use super::host::{release_of, require_debian};
use super::units::{check_service_name, drop_in_safeguard};
use super::uploads::{PoolLimit, add_upload_limits};
use crate::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// Settings of each [`PhpPool`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.php")]
pub struct PhpSettings {
    /// Version of PHP, such as `8.2`. Defaults to the version of the distribution.
    #[attr(default_with = version_of_distribution)]
    version: String,
}

fn version_of_distribution(host: &HostView<'_>) -> Result<String> {
    let version = match release_of(host) {
        Some(("debian", "11")) => "7.4",
        Some(("debian", "12")) => "8.2",
        Some(("debian", "13")) => "8.4",
        Some(("ubuntu", "22")) => "8.1",
        Some(("ubuntu", "24")) => "8.3",
        Some(("ubuntu", "26")) => "8.5",
        _ => {
            return Err(Error::message(
                "unknown version of PHP for this operating system: set `servers.php.version`",
            ));
        }
    };
    Ok(version.to_owned())
}

/// A pool of PHP-FPM with a user of its own, for [`Site::php`](super::Site::php). A host can have many pools. Needs the
/// Debian family.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::{PhpPool, Site};
///
/// let pool = PhpPool::new("blog").extension("mbstring").setting("memory_limit", "256M").maria_database("blog");
/// let web = host("web").role(pool).role(Site::new("blog.example").root("/srv/blog").php("blog"));
/// ```
///
/// Each pool is the service `php-pool-NAME`, so pools share no cache and restart alone. The pools in `/etc/php` stay as they
/// are. The user and the group have the name of the pool. Scripts read the variables with `getenv`, and can write to
/// `/var/lib/php-pools/NAME`. The role installs the extensions that its databases need.
#[derive(Debug, Role, Clone)]
#[role(name = "php-pool", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct PhpPool {
    pub(super) name: String,
    extensions: BTreeSet<String>,
    options: BTreeMap<String, String>,
    settings: BTreeMap<String, String>,
    environment: Environment,
}

/// Endpoint that tells the sites of a host about a pool.
#[derive(Debug, Clone)]
pub(super) struct ServedPool(pub(super) String);

impl Endpoint for ServedPool {}

impl ServedPool {
    pub(super) fn unit(&self) -> String {
        format!("php-pool-{}", self.0)
    }

    pub(super) fn socket(&self) -> String {
        format!("/run/{}/socket", self.unit())
    }
}

impl PhpPool {
    /// Creates the role for the pool with this name.
    pub fn new(name: impl Into<String>) -> Self {
        let pool = Self {
            name: name.into(),
            extensions: BTreeSet::new(),
            options: BTreeMap::new(),
            settings: BTreeMap::new(),
            environment: Environment::default(),
        };
        pool.option("pm", "ondemand").option("pm.max_children", "8")
    }

    /// Installs an extension, such as `mbstring`, for all pools of the host.
    pub fn extension(mut self, name: impl Into<String>) -> Self {
        self.extensions.insert(name.into());
        self
    }

    /// Sets an option of the pool. The defaults are `pm = ondemand` and `pm.max_children = 8`.
    pub fn option(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.options.insert(name.into(), value.into());
        self
    }

    /// Sets a setting of `php.ini`, such as `memory_limit`. Scripts cannot change it.
    pub fn setting(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.settings.insert(name.into(), value.into());
        self
    }

    environment_methods!();

    fn home(&self) -> String {
        format!("/var/lib/php-pools/{}", self.name)
    }

    fn guard_settings(&self, cx: &mut Cx<'_>, program: &str, pool: Handle<Service>) {
        if !self.settings.is_empty() {
            let are_known = r#"known=$("$1" -i); shift; for name; do
                echo "$known" | grep -q "^$name =>" || { echo "PHP ignores the unknown setting $name"; exit 1; }; done"#;
            let question = safeguard(format!("php-settings/{}", self.name)).script(are_known);
            cx.add(
                question
                    .arguments([program])
                    .arguments(self.settings.keys())
                    .after(pool),
            );
        }
    }

    /// Returns the directory of the sessions, if the pool needs its own. Debian's cleaner knows only the lifetime in `php.ini`.
    /// It is outside of the home, which a restore replaces.
    fn sessions(&self) -> Option<String> {
        let has = |name| self.settings.contains_key(name);
        let is_needed = has("session.gc_maxlifetime") && !has("session.save_path") && !has("session.save_handler");
        is_needed.then(|| format!("{}.sessions", self.home()))
    }

    fn render(&self, cx: &Cx<'_>, served: &ServedPool) -> Result<String> {
        let (name, socket) = (&self.name, served.socket());
        let mut settings = self.settings.clone();
        add_upload_limits(cx, name, &mut settings);
        let mut text = format!(
            "; Managed by mesos-iac.\n[global]\nerror_log = syslog\nsyslog.ident = php-pool-{name}\n\
             process_control_timeout = 10s\n\n[{name}]\nuser = {name}\ngroup = {name}\nlisten = {socket}\n\
             listen.owner = www-data\nlisten.mode = 0600\nclear_env = no\ncatch_workers_output = yes\n"
        );
        if let Some(path) = self.sessions() {
            // Scripts can still choose another place or handler.
            text.extend([
                "php_value[session.save_path] = ",
                &path,
                "\nphp_value[session.gc_probability] = 1\n",
            ]);
        }
        let options = self.options.iter().map(|(name, value)| (name, name.clone(), value));
        let settings = settings.iter().filter(|(name, _)| !is_read_at_start(name));
        let settings = settings.map(|(name, value)| (name, format!("php_admin_value[{name}]"), value));
        for (name, key, value) in options.chain(settings) {
            check_word("name of a setting of PHP", name, "_.")?;
            text.extend([&key, " = ", &quote(value)?, "\n"]);
        }
        Ok(text)
    }
}

/// Returns whether the master process reads a setting before it starts a pool.
fn is_read_at_start(name: &str) -> bool {
    name.starts_with("opcache.") || name.starts_with("apc.")
}

/// Quotes a value for `php.ini`. PHP evaluates constants such as `E_ALL` and `off` only outside of quotes.
fn quote(value: &str) -> Result<String> {
    let is_constant = value.starts_with("E_") && check_word("", value, "_ &|~^").is_ok()
        || ["on", "off", "yes", "no", "true", "false"].contains(&value.to_lowercase().as_str());
    let escaped = check_line("value", value)?
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('$', "\\$");
    Ok(if is_constant { escaped } else { format!("\"{escaped}\"") })
}

impl Declares for PhpPool {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let served = ServedPool(check_service_name(cx, "name of a pool", &self.name)?.to_owned());
        self.environment.expose_clients(cx);
        cx.expose(Saved::directory(self.home()).stopping(served.unit()));
        cx.expose(Alert::service_down(&served.unit()));
        cx.expose(served);
        if let Some(limit) = PoolLimit::of(&self.name, &self.settings) {
            cx.expose(limit);
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        require_debian(cx)?;
        let (name, served, version) = (&self.name, ServedPool(self.name.clone()), cx.get(PhpSettings::VERSION)?);
        let program = format!("/usr/sbin/php-fpm{}", check_word("version of PHP", &version, ".")?);
        let Environment {
            postgres,
            mariadb,
            uses_redis,
            ..
        } = &self.environment;
        let needed = [
            ("fpm", true),
            ("pgsql", postgres.is_some()),
            ("mysql", mariadb.is_some()),
            ("redis", *uses_redis),
        ];
        let mut names: BTreeSet<&str> = self.extensions.iter().map(String::as_str).collect();
        names.extend(
            needed
                .into_iter()
                .filter_map(|(name, is_needed)| is_needed.then_some(name)),
        );
        // PHP 8.5 has this extension built in.
        names.retain(|name| *name != "opcache" || version.as_str() < "8.5");
        let install = |name| cx.add(package(format!("php{version}-{name}")).install_recommends(false));
        let packages: Vec<_> = names.into_iter().map(install).collect();

        cx.add(group(name).system());
        let account = user(name).system().group(name).initial_home(self.home());
        let account = cx.add(account);
        cx.add(directory("/var/lib/php-pools").mode(0o755));
        let home = cx.add(directory(self.home()).owner(name).group(name).mode(0o700));
        let sessions = (self.sessions()).map(|path| cx.add(directory(path).owner(name).group(name).mode(0o700)));
        cx.add(directory("/etc/php-pools"));
        let (config_path, variables_path) = (
            format!("/etc/php-pools/{name}.conf"),
            format!("/etc/php-pools/{name}.env"),
        );
        let config = file(&config_path).content(self.render(cx, &served)?);
        let config = config.verify([&program, "--test", "--fpm-config", "{}"]);
        let config = cx.add(config.after((packages.clone(), account, sessions)));
        let variables = file(&variables_path).content(self.environment.to_file(cx, None)?);
        let variables = cx.add(variables.mode(0o600).after(self.environment.local_servers(cx)));
        let mut words = [&program, "--nodaemonize", "--fpm-config", &config_path]
            .map(str::to_owned)
            .to_vec();
        for (name, value) in self.settings.iter().filter(|(name, _)| is_read_at_start(name)) {
            let name = check_word("name of a setting of PHP", name, "_.")?;
            words.extend(["-d".to_owned(), format!("{name}={}", quote(value)?)]);
        }
        let unit = unit_file(served.unit())
            .unit("Description", format!("PHP pool {name}"))
            .unit("After", "network.target")
            .service("Type", "notify")
            .exec_start(words)
            .service("ExecReload", "/bin/sh -c 'kill -USR2 $MAINPID'")
            .service("EnvironmentFile", variables_path)
            .service("RuntimeDirectory", served.unit())
            .service("Restart", "always")
            .service("RestartSec", "2")
            .service("ProtectSystem", "full")
            .service("PrivateTmp", "yes");
        let unit = cx.add(unit.wanted_by("multi-user.target"));
        let running = service(served.unit()).enabled().running();
        let running = running.after((home, self.environment.local_servers(cx)));
        let running = cx.add(running.restart_on((packages, variables, unit)).reload_on(config));

        declare_restart_after_update(cx, &version);
        self.environment
            .guard_databases(cx, &served.unit(), &format!("/etc/php-pools/{name}.env"), variables)?;
        cx.add(drop_in_safeguard(&served.unit()).after(running));
        self.guard_settings(cx, &program, running);
        Ok(())
    }
}

/// Restarts the pools with Debian's own service, which is the only one that an update of PHP restarts.
fn declare_restart_after_update(cx: &mut Cx<'_>, version: &str) {
    let unit = format!("php{version}-fpm.service");
    let restart = "-/bin/systemctl --no-block try-restart php-pool-*.service";

    cx.add(directory(format!("/etc/systemd/system/{unit}.d")));
    cx.add(unit_file(unit).drop_in("pools").service("ExecStartPost", restart));
}
