//! Strict settings for the OpenSSH server.

use super::account::{Account, NeedsNoPassword};
use super::checks::{check_line, check_port, check_word, report_lost_defaults};
use super::endpoints::Port;
use super::hardening::{SSH_OPTIONS, StrictHardening};
use super::host::is_debian;
use crate::lint::{Level, Lint};
use crate::lint_rule;
use crate::prelude::*;
use std::collections::BTreeMap;
use std::net::IpAddr;

pub(super) const SERVICE: &str = "ssh";
const CONFIG: &str = "/etc/ssh/sshd_config.d/00-hardening.conf";

/// The keywords of which the server uses all values, instead of the first one.
const CUMULATIVE: &str = "acceptenv allowgroups allowusers denygroups denyusers hostcertificate hostkey include \
    listenaddress subsystem";

/// Settings of [`SshHardening`]. The [`Firewall`](super::Firewall) uses `ports` and `networks` even without that role.
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.ssh")]
pub struct SshSettings {
    /// Ports of the SSH server. If the list is empty, the server keeps its ports, and the firewall opens the host's
    /// `.port(…)`, or 22.
    #[attr(default = [])]
    ports: Vec<u16>,
    /// Networks from which the firewall accepts SSH connections. If the list is empty, it accepts all addresses.
    #[attr(default = [])]
    networks: Vec<String>,
    /// Lets root log in with a key. Defaults to true, unless the host declares another `.user(…)`.
    #[attr(default_with = |host| Ok(host.login().is_none_or(|user| user == "root")))]
    allows_root: bool,
    /// Keywords of `sshd_config` with their arguments.
    #[attr(default = [
        ("AllowAgentForwarding", "no"),
        ("ClientAliveInterval", "300"),
        ("KbdInteractiveAuthentication", "no"),
        ("LogLevel", "VERBOSE"),
        ("LoginGraceTime", "30"),
        ("MACs", "hmac-sha2-512-etm@openssh.com,hmac-sha2-256-etm@openssh.com,hmac-sha2-512,hmac-sha2-256"),
        ("PasswordAuthentication", "no"),
        ("PermitEmptyPasswords", "no"),
        ("X11Forwarding", "no"),
    ])]
    options: BTreeMap<String, String>,
}

/// Ensures that the SSH server accepts only keys; see [`SshSettings`]. Needs OpenSSH 8.7 or later.
///
/// The settings are in `/etc/ssh/sshd_config.d/00-hardening.conf`, so they override later files in that directory.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "ssh-hardening")]
pub struct SshHardening;

/// Lint for SSH settings that reject the login of the host.
pub static SSH_LOCKOUT: Lint = Lint {
    name: "ssh-lockout",
    level: Level::Error,
    summary: "the SSH settings reject the login that the host declares",
    page: include_str!("pages/ssh-lockout.md"),
};

lint_rule!([&SSH_LOCKOUT]);

/// Returns the endpoints of the SSH server.
pub(super) fn ports(host: &HostView<'_>) -> Result<Vec<Port>> {
    let (mut numbers, networks) = (host.get(SshSettings::PORTS)?, host.get(SshSettings::NETWORKS)?);
    if numbers.is_empty() {
        numbers.push(host.ssh_port().unwrap_or(22));
    }
    let port = |number| {
        Port::tcp(SERVICE, number)
            .built_in()
            .public_unless_limited_to(&networks)
            .checked()
    };
    numbers.into_iter().map(port).collect()
}

/// Returns a safeguard that runs `sshd -T`. That needs `/run/sshd`, which `ssh.socket` creates only at the first login.
fn sshd_safeguard(name: &str, script: &str) -> crate::SafeguardBuilder {
    safeguard(name).script(format!(
        "[ -d /run/sshd ] || [ ! -e /etc/debian_version ] || install -d /run/sshd\n{script}"
    ))
}

impl Declares for SshHardening {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        ports(cx)?.into_iter().for_each(|port| cx.expose(port));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        // Reject the families whose SSH server has another layout.
        let name = if is_debian(cx)? { "ssh" } else { "sshd" };
        let mut settings: SshSettings = cx.attributes()?;
        let is_strict = cx.has_role::<StrictHardening>();
        match is_strict {
            true => settings.make_strict(),
            false => report_lost_defaults(cx, SshSettings::OPTIONS)?,
        }
        super::firewall::report_unused_networks(cx, SshSettings::NETWORKS)?;
        let (login, accounts) = (cx.login().unwrap_or("root"), cx.endpoints_here::<NeedsNoPassword>());
        // Root must keep its login until the other one works.
        let has_account = !settings.allows_root && accounts.iter().any(|account| account.0 == login);
        let account = has_account.then(|| role::<Account>().instance(login));
        if let Some(problem) = settings.find_lockout(cx) {
            let finding = SSH_LOCKOUT
                .finding(problem)
                .at("host declared", cx.declared_at().clone());
            cx.report(finding.hint("change the setting, or the login of the host"));
        }
        let server = cx.add(package("openssh-server"));
        let text = settings.render()?;
        let config = file(CONFIG).content(text);
        let config = cx.add(
            config
                .mode(0o600)
                .verify(["/usr/sbin/sshd", "-t", "-f", "{}"])
                .after((server, account)),
        );
        // A configuration from an older release lacks this line, and the server would then ignore the settings.
        let include = line("/etc/ssh/sshd_config").content("Include /etc/ssh/sshd_config.d/*.conf");
        let include = include.insert_at_start().verify(["/usr/sbin/sshd", "-t", "-f", "{}"]);
        let include = cx.add(include.after(config));
        // Restart immediately, so that the firewall finds the server on its new ports.
        let unit = service("ssh").named_on(Family::RedHat, "sshd");
        let unit = cx.add(unit.restart_on((config, include)).immediately());
        cx.add(settings.assertion_of_effect().after((unit, config, include)));

        // Without the role's file, the server would leave the ports that people and firewalls know.
        if !settings.ports.is_empty() {
            cx.add(safeguard("ssh-restart").keeps_dependencies().before(unit));
        }
        let server =
            sshd_safeguard("ssh-server", include_str!("safeguards/ssh-server.sh")).arguments([name, CONFIG, login]);
        cx.add(server.after(unit));
        if settings
            .option("PasswordAuthentication")
            .is_some_and(|value| value == "no")
        {
            let matches = safeguard("ssh-matches").script(include_str!("safeguards/ssh-matches.sh"));
            cx.add(matches.only_warns().after(unit));
            let declared = accounts.into_iter().map(|account| account.0);
            let passwords =
                sshd_safeguard("ssh-passwords", include_str!("safeguards/ssh-passwords.sh")).arguments(declared);
            cx.add(passwords.only_on_takeover().before(config));
        }
        if settings
            .option("AllowUsers")
            .or(settings.option("AllowGroups"))
            .is_some()
        {
            let allowed = sshd_safeguard("ssh-allowed", include_str!("safeguards/ssh-allowed.sh"));
            cx.add(allowed.arguments([CONFIG]).only_warns().after(unit));
        }
        if is_strict {
            cx.add(sshd_safeguard("ssh-host-keys", include_str!("safeguards/ssh-host-keys.sh")).before(config));
        }
        Ok(())
    }
}

impl SshSettings {
    fn option(&self, name: &str) -> Option<&String> {
        let mut options = self.options.iter();
        options.find_map(|(keyword, value)| keyword.eq_ignore_ascii_case(name).then_some(value))
    }

    /// Adds the default and the strict options, except those to which the definition gives another value.
    fn make_strict(&mut self) {
        let mut all = Self::OPTIONS.default_value().unwrap_or_default();
        self.options.retain(|keyword, value| all.get(keyword) != Some(value));
        all.extend(SSH_OPTIONS.map(|(keyword, value)| (keyword.to_owned(), value.to_owned())));
        all.retain(|keyword, _| self.option(keyword).is_none());
        self.options.extend(all);
    }

    /// Returns whether `ListenAddress` leaves out the port or the address family with which others reach the host.
    fn is_unreachable(&self, host: &HostView<'_>, port: u16) -> bool {
        let own = host.addr().ok().and_then(|address| address.parse::<IpAddr>().ok());
        let is_local = own.is_some_and(|address| address.is_loopback());
        let family = self.option("AddressFamily").zip(own);
        let Some(word) = self.option("ListenAddress").and_then(|value| value.split(' ').next()) else {
            return family.is_some_and(|(family, own)| family == if own.is_ipv4() { "inet6" } else { "inet" });
        };
        let with_port = word.rsplit_once(':').filter(|_| word.parse::<IpAddr>().is_err());
        let address = with_port.map_or(word, |(address, _)| address).trim_matches(['[', ']']);
        let is_loopback =
            address == "localhost" || address.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
        with_port.is_some_and(|(_, other)| other.parse() != Ok(port)) || is_loopback && !is_local
    }

    fn render(&self) -> Result<String> {
        let root = if self.allows_root { "prohibit-password" } else { "no" };
        let mut lines = vec!["# Managed by mesos-iac.".to_owned(), format!("PermitRootLogin {root}")];
        for port in &self.ports {
            lines.push(format!("Port {}", check_port(*port)?));
        }
        let mut seen = BTreeMap::new();
        for (keyword, arguments) in &self.options {
            let lower_case = check_word("keyword of sshd_config", keyword, "")?.to_lowercase();
            let hint = match (lower_case.as_str(), seen.insert(lower_case.clone(), keyword)) {
                ("port", _) => "set `servers.ssh.ports`".to_owned(),
                ("permitrootlogin", _) => "set `servers.ssh.allows_root`".to_owned(),
                ("match", _) => "declare a file for the block in /etc/ssh/sshd_config.d".to_owned(),
                (_, Some(other)) => format!("`{other}` is the same keyword; use one spelling"),
                (_, None) => {
                    lines.push(format!("{keyword} {}", check_line("argument", arguments)?));
                    continue;
                }
            };
            return Err(Error::message(format!(
                "invalid keyword `{keyword}` in `servers.ssh.options`: {hint}"
            )));
        }
        Ok(lines.join("\n") + "\n")
    }

    /// Returns an assertion that the whole configuration has the same values as the role's file alone.
    fn assertion_of_effect(&self) -> crate::AssertionBuilder {
        let keywords = self.options.keys().map(|keyword| keyword.to_lowercase());
        let single = keywords.filter(|keyword| !CUMULATIVE.split(' ').any(|other| other == keyword));
        let pattern = format!(
            "^({}) ",
            single.fold("permitrootlogin".to_owned(), |all, one| format!("{all}|{one}"))
        );
        let script = r#"[ "$(/usr/sbin/sshd -T | grep -E "$1")" = "$(/usr/sbin/sshd -T -f "$0" | grep -E "$1")" ]"#;
        let message = format!(
            "an earlier line overrides {CONFIG}: compare it with `sshd -T`, and move `Include` to the top of sshd_config"
        );
        assertion(message)
            .name("ssh settings are in force")
            .command(["sh", "-c", script, CONFIG, &pattern])
    }

    /// Describes a setting that rejects the declared login of the host.
    fn find_lockout(&self, host: &HostView<'_>) -> Option<String> {
        let (user, port) = (host.login().unwrap_or("root"), host.ssh_port().unwrap_or(22));
        let option = |name: &str| self.option(name);
        let is_match = |pattern: &str| {
            let pattern = regex::escape(pattern).replace(r"\*", ".*").replace(r"\?", ".");
            regex::Regex::new(&format!("^{pattern}$")).is_ok_and(|pattern| pattern.is_match(user))
        };
        let may_match = |entry: &str| entry.split('@').next().is_some_and(is_match);
        let is_key_enough = |methods: &str| ["any", "publickey"].contains(&methods);
        if user == "root" && !self.allows_root {
            Some("`servers.ssh.allows_root` locks out root".to_owned())
        } else if !self.ports.is_empty() && !self.ports.contains(&port) {
            Some(format!("`servers.ssh.ports` closes port {port}"))
        } else if option("AllowUsers").is_some_and(|users| !users.split(' ').any(may_match))
            || option("DenyUsers").is_some_and(|users| users.split(' ').any(is_match))
            || option("PubkeyAuthentication").is_some_and(|value| value.eq_ignore_ascii_case("no"))
            || option("AuthorizedKeysFile").is_some_and(|files| files == "none")
                && option("AuthorizedKeysCommand")
                    .or(option("TrustedUserCAKeys"))
                    .is_none()
            || ["MaxAuthTries", "MaxSessions"]
                .into_iter()
                .filter_map(option)
                .any(|limit| limit == "0")
            || self.is_unreachable(host, port)
            || option("AuthenticationMethods").is_some_and(|lists| !lists.split(' ').any(is_key_enough))
        {
            Some(format!("`servers.ssh.options` locks out {user}"))
        } else {
            None
        }
    }
}
