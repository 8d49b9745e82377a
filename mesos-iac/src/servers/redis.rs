//! Redis.

use super::alerts::Alert;
use super::backups::{Backups, Saved};
use super::checks::{check_line, check_port, check_word};
use super::endpoints::{Client, Clients, Port, address_of, no_host_has_it, reachable_endpoints};
use super::host::require_debian;
use crate::prelude::*;
use std::collections::BTreeMap;

const SERVICE: &str = "redis";
const CONFIG: &str = "/etc/redis/mesos-iac.conf";
const SNAPSHOT_SCRIPT: &str = "/usr/local/sbin/redis-snapshot";

/// Settings of [`Redis`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.redis")]
pub struct RedisSettings {
    /// TCP port.
    #[attr(default = 6379)]
    port: u16,
    /// Networks from which the firewall accepts connections, besides the clients in the cluster.
    #[attr(default = [])]
    networks: Vec<String>,
    /// Directives of `redis.conf` with their arguments. A change restarts the server.
    #[attr(default = BTreeMap::new())]
    options: BTreeMap<String, String>,
}

/// Ensures that Redis runs, and needs a password; see [`RedisSettings`]. Needs the Debian family.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::{Redis, RedisSettings};
///
/// let cache = host("cache")
///     .role(Redis::new(Secret::from_env("REDIS_PASSWORD")))
///     .set_entry(RedisSettings::OPTIONS, "maxmemory", "256mb");
/// ```
///
/// The host's `redis.conf` stays, and includes `/etc/redis/mesos-iac.conf` at its end. The server listens on all addresses
/// if it has clients on other hosts. Their connections are not encrypted. The role [`Backups`] saves the keys.
#[derive(Debug, Role, Clone)]
#[role(name = "redis")]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Redis {
    password: Secret,
}

/// The data that a client needs to connect to [`Redis`]; see [`Redis::login`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RedisLogin {
    /// Address of the server.
    pub address: String,
    /// TCP port of the server.
    pub port: u16,
    /// Password of the default user.
    pub password: Secret,
}

#[derive(Debug, Clone)]
struct ServedRedis {
    port: u16,
    password: Secret,
}

impl Endpoint for ServedRedis {}

impl Redis {
    /// Creates the role for a server with this password.
    pub const fn new(password: Secret) -> Self {
        Self { password }
    }

    /// Returns the endpoint that a role exposes to get access to the server.
    pub fn client() -> Client {
        Client::of(SERVICE).built_in()
    }

    /// Finds the server of the current host, or else the only one in the cluster.
    ///
    /// # Errors
    /// No host has the role, or several other hosts have it.
    pub fn login(cx: &Cx<'_>) -> Result<RedisLogin> {
        let servers = match cx.endpoint_here::<ServedRedis>() {
            Some(own) => vec![(cx.host(), own)],
            None => reachable_endpoints(cx),
        };
        match &servers[..] {
            [(host, served)] => Ok(RedisLogin {
                address: address_of(cx, host)?.to_owned(),
                port: served.port,
                password: served.password.clone(),
            }),
            [] => {
                let message = format!(
                    "missing Redis: {}; assign the role `Redis` to a host",
                    no_host_has_it(cx)
                );
                Err(cx.no_endpoint_of(|_: &Self| true, Error::message(message)))
            }
            [(one, _), (two, _), ..] => Err(Error::message(format!(
                "ambiguous Redis: {} and {} both have it; keep one, or put the hosts into environments",
                one.name(),
                two.name()
            ))),
        }
    }

    fn port(host: &HostView<'_>) -> Result<Port> {
        let port = Port::tcp(SERVICE, host.get(RedisSettings::PORT)?).built_in();
        port.open_to(host.get(RedisSettings::NETWORKS)?).checked()
    }

    /// Returns whether the role lets the server listen on all addresses.
    fn opens_addresses(cx: &Cx<'_>) -> Result<bool> {
        let RedisSettings { networks, options, .. } = cx.attributes()?;
        let has_clients = !networks.is_empty() || !Clients::of(cx).addresses(&Self::port(cx)?)?.is_empty();
        Ok(has_clients && !options.keys().any(|name| name.eq_ignore_ascii_case("bind")))
    }

    fn render(&self, cx: &Cx<'_>) -> Result<Content> {
        let RedisSettings { port, options, .. } = cx.attributes()?;
        let mut lines = BTreeMap::from([("port".to_owned(), check_port(port)?.to_string())]);
        if Self::opens_addresses(cx)? {
            lines.insert("bind".to_owned(), "* -::*".to_owned());
        }
        for (name, arguments) in options {
            let name = check_word("directive of Redis", &name, "-_")?.to_lowercase();
            let hint = match name.as_str() {
                "port" => "set `servers.redis.port`",
                "requirepass" => "pass the password to `Redis::new`",
                _ => {
                    lines.insert(name, check_line("argument", &arguments)?.to_owned());
                    continue;
                }
            };
            return Err(Error::message(format!("invalid directive `{name}`: {hint}")));
        }
        let lines: Vec<String> = lines
            .iter()
            .map(|(name, arguments)| format!("{name} {arguments}\n"))
            .collect();
        let password = Content::secret(self.password.source().clone()).within(SecretForm::Line);
        Ok(
            Content::text(format!("# Managed by mesos-iac.\n{}requirepass \"", lines.concat()))
                .and(password.within(SecretForm::Json))
                .and(Content::text("\"\n")),
        )
    }
}

impl Declares for Redis {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let (port, password) = (cx.get(RedisSettings::PORT)?, self.password.clone());
        cx.expose(Self::port(cx)?);
        cx.expose(ServedRedis { port, password });
        cx.expose(Saved::dump(SERVICE, [SNAPSHOT_SCRIPT, &port.to_string()]));
        cx.expose(Alert::service_down("redis-server"));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        require_debian(cx)?;
        let (port, content) = (cx.get(RedisSettings::PORT)?, self.render(cx)?);
        let public_text = content.redacted().unwrap_or_default();
        let server = cx.add(package("redis-server").provides_user("redis"));
        let config = cx.add(file(CONFIG).content(content).group("redis").mode(0o640).after(server));
        let include = cx.add(
            line("/etc/redis/redis.conf")
                .content(format!("include {CONFIG}"))
                .after(config),
        );
        let unit = service("redis-server").enabled().running().listens_on(port);
        // The clients on this host get a new password only after the restart has succeeded.
        let unit = cx.add(unit.restart_on((config, include)).immediately());
        cx.accepts_secret(&self.password);
        if cx.has_role::<Backups>() {
            let script = file(SNAPSHOT_SCRIPT).content(include_str!("scripts/redis-snapshot.sh"));
            cx.add(script.mode(0o755));
        }

        super::firewall::report_unused_networks(cx, RedisSettings::NETWORKS)?;
        let has_no_password = "if grep -qs '^requirepass' /etc/redis/redis.conf; then
                echo 'the server has a password, and clients that use another one than the declared one are locked out'
            else
                find /var/lib/redis -type f -size +100c 2>/dev/null | grep -q . || exit 0
                echo 'the server has data, and its clients now need the declared password'
            fi
            exit 1";
        cx.add(
            safeguard("redis-password")
                .script(has_no_password)
                .only_on_takeover()
                .only_warns()
                .before(config),
        );
        let decisions = [cx.is_set(RedisSettings::PORT), Self::opens_addresses(cx)?].map(|is_true| is_true.to_string());
        let existing = safeguard("redis-clients")
            .script(include_str!("safeguards/redis-server.sh"))
            .arguments(decisions);
        cx.add(existing.only_on_takeover().before(config));
        // The first question lets a plan show the refusal of the second one.
        let keeps_keys = include_str!("safeguards/redis-persistence.sh");
        let planned = safeguard("redis-keys")
            .script(keeps_keys)
            .arguments([CONFIG, &public_text]);
        cx.add(planned.only_warns().before(config));
        let restart = safeguard("redis-restart").script(keeps_keys).arguments([CONFIG]);
        cx.add(restart.tests_files().keeps_dependencies().before(unit));
        let settings = include_str!("safeguards/redis-settings.sh");
        cx.add(
            safeguard("redis-settings")
                .script(settings)
                .arguments([CONFIG, &port.to_string()])
                .after(unit),
        );
        Ok(())
    }
}
