//! fail2ban for SSH.

use super::alerts::Alert;
use super::checks::{check_word, parse_network};
use super::host::require_debian;
use super::ssh::{self, SshSettings};
use crate::prelude::*;

/// fail2ban reads this file last.
const CONFIG: &str = "/etc/fail2ban/jail.d/zz-mesos-iac.local";

/// Settings of [`Fail2ban`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.fail2ban")]
pub struct Fail2banSettings {
    /// Number of failed SSH logins after which an address is banned. Defaults to the host's setting, which starts as 5.
    #[attr(default = None)]
    attempts: Option<u16>,
    /// Length of such a ban in seconds. Defaults to the host's setting, which starts as ten minutes.
    #[attr(default = None)]
    ban_seconds: Option<u32>,
    /// Addresses and networks that are never banned, besides those in `servers.ssh.networks`.
    #[attr(default = [])]
    ignored: Vec<String>,
    /// Names of further jails of the package, such as `nginx-http-auth`.
    #[attr(default = [])]
    jails: Vec<String>,
}

/// Ensures that fail2ban bans addresses whose SSH logins fail; see [`Fail2banSettings`]. Needs the Debian family.
///
/// The host's own jails and ignored addresses stay. To end a ban, run `fail2ban-client unban ADDRESS`.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "fail2ban")]
pub struct Fail2ban;

fn render(cx: &Cx<'_>) -> Result<String> {
    let settings: Fail2banSettings = cx.attributes()?;
    let mut ignored = [settings.ignored, cx.get(SshSettings::NETWORKS)?].concat();
    ignored
        .iter()
        .try_for_each(|network| parse_network(network).map(drop))?;
    ignored.insert(0, "%(known/ignoreip)s 127.0.0.0/8 ::1".to_owned());
    let ignored = format!("ignoreip = {}", ignored.join(" "));
    let ports: Vec<String> = ssh::ports(cx)?.iter().map(|port| port.number().to_string()).collect();
    let mut lines = [
        "# Managed by mesos-iac.",
        "[sshd]",
        "enabled = true",
        "backend = systemd",
    ]
    .map(str::to_owned)
    .to_vec();
    lines.extend([
        format!("port = {}", ports.join(",")),
        "banaction = nftables".to_owned(),
        ignored.clone(),
    ]);
    if settings.attempts == Some(0) {
        return Err(Error::message(
            "invalid `servers.fail2ban.attempts` 0: expected 1 or more",
        ));
    }
    lines.extend(settings.attempts.map(|attempts| format!("maxretry = {attempts}")));
    lines.extend(settings.ban_seconds.map(|seconds| format!("bantime = {seconds}")));
    for jail in settings.jails.iter().filter(|jail| *jail != "sshd") {
        let name = check_word("name of a jail", jail, "-_")?;
        lines.push(format!("\n[{name}]\nenabled = true\nbanaction = nftables\n{ignored}"));
    }
    Ok(lines.join("\n") + "\n")
}

impl Declares for Fail2ban {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(Alert::service_down("fail2ban"));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        require_debian(cx)?;
        let tools = cx.add(packages(["nftables", "python3-systemd"]));
        let server = cx.add(package("fail2ban").install_recommends(false).after(tools));
        // A jail fails if its log is missing.
        cx.after(role::<super::Nginx>().if_any());
        // `known/ignoreip` needs an earlier value.
        let base = file("/etc/fail2ban/jail.d/00-mesos-iac.conf");
        let base = cx.add(
            base.content("# Managed by mesos-iac.\n[DEFAULT]\nignoreip =\n")
                .after(server),
        );
        let config = cx.add(file(CONFIG).content(render(cx)?).after(base));
        let unit = cx.add(service("fail2ban").enabled().running().restart_on(config));
        let is_unedited = "! grep -s '^ignoreip *= *[^ ]' /etc/fail2ban/jail.conf && exit
            echo 'the role would drop these addresses of /etc/fail2ban/jail.conf; move the line to jail.local'
            exit 1";
        cx.add(
            safeguard("fail2ban-ignored")
                .script(is_unedited)
                .only_on_takeover()
                .before(base),
        );
        let test = "fail2ban-client --test 2>&1 | grep -E 'ERROR|^OK' | head -n 3 | tee /dev/stderr | grep -q ^OK";
        cx.add(safeguard("fail2ban-restart").script(test).tests_files().before(unit));
        let jails = safeguard("fail2ban-jails")
            .script(include_str!("safeguards/fail2ban-jails.sh"))
            .arguments([CONFIG]);
        cx.add(jails.after(unit));
        Ok(())
    }
}
