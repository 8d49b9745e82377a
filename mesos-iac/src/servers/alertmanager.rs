//! Alertmanager, which sends alerts to people.

use super::alerts::{Alert, UNHEARD_ALERT};
use super::checks::{check_duration, check_port};
use super::endpoints::{Exporter, Port};
use super::firewall::{Firewall, MISSING_FIREWALL};
use super::host::require_debian;
use super::prometheus::Prometheus;
use super::prometheus_daemon::Daemon;
use crate::prelude::*;
use serde_json::json;

pub(super) const SERVICE: &str = "alertmanager";
const NAME: &str = "prometheus-alertmanager";
const CONFIG: &str = "/etc/prometheus/alertmanager.yml";

/// Settings of [`Alertmanager`] and of the rules for alerts.
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.alerts")]
pub struct AlertSettings {
    /// Mail addresses that get the alerts.
    #[attr(default = [])]
    mail_to: Vec<String>,
    /// Sender of these mails. Defaults to the first recipient.
    #[attr(default = None)]
    mail_from: Option<String>,
    /// SMTP server as `HOST:PORT`.
    #[attr(default = None)]
    smtp_server: Option<String>,
    /// User for that server.
    #[attr(default = None)]
    smtp_user: Option<String>,
    /// Password of that user.
    #[attr(default = None)]
    smtp_password: Option<Secret>,
    /// Refuses an SMTP server without STARTTLS.
    #[attr(default = true)]
    smtp_requires_tls: bool,
    /// URLs that get the alerts as JSON. They are secrets, because they often contain a token.
    #[attr(default = Vec::new())]
    webhooks: Vec<Secret>,
    /// Time for which a problem must last before it raises an alert, in the syntax of Prometheus.
    #[attr(default = "2m")]
    delay: String,
    /// Replaces `delay` for drift, pulling and disks that fill slowly.
    #[attr(default = "30m")]
    long_delay: String,
    /// Age of the metrics of `status` that raises an alert, in hours.
    #[attr(default = 30)]
    max_status_age_hours: u16,
    /// Time for which related alerts are collected into one message.
    #[attr(default = "30s")]
    group_wait: String,
    /// Time after which a message is repeated.
    #[attr(default = "4h")]
    repeat_interval: String,
    /// Share of free space or inodes below which a file system raises an alert.
    #[attr(default = 10)]
    min_free_percent: u8,
    /// Names of alerts that Prometheus does not evaluate.
    #[attr(default = [])]
    muted: Vec<String>,
    /// TCP port of Alertmanager.
    #[attr(default = 9093)]
    port: u16,
    /// Further flags of Alertmanager.
    #[attr(default = [])]
    flags: Vec<String>,
}

/// Ensures that the [`Alert`]s of the cluster reach people by mail or webhook; see [`AlertSettings`]. Needs the Debian
/// family, and a host with [`Prometheus`].
///
/// The role listens only on the loopback interface, unless Prometheus runs on another host. Two hosts with this role both
/// send each alert. To send a test, run `amtool alert add Test` on the host.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "alertmanager")]
pub struct Alertmanager;

fn quoted(secret: &Secret) -> Content {
    let value = Content::secret(secret.source().clone()).within(SecretForm::Json);
    Content::text("\"").and(value).and(Content::text("\"\n"))
}

fn render(cx: &Cx<'_>) -> Result<Content> {
    let settings: AlertSettings = cx.attributes()?;
    if settings.mail_to.is_empty() && settings.webhooks.is_empty() {
        return Err(Error::message(
            "missing receiver of alerts: set `servers.alerts.mail_to` or `servers.alerts.webhooks`",
        ));
    }
    let (wait, repeat) = (
        check_duration(cx, AlertSettings::GROUP_WAIT)?,
        check_duration(cx, AlertSettings::REPEAT_INTERVAL)?,
    );
    let mut content = Content::text(format!(
        "# Managed by mesos-iac.\nroute:\n  receiver: people\n  group_by: [alertname, environment]\n  group_wait: {wait}\n  \
         group_interval: {wait}\n  repeat_interval: {repeat}\nreceivers:\n  - name: people\n"
    ));
    if let Some(first) = settings.mail_to.first() {
        let missing = || Error::message("missing SMTP server: set `servers.alerts.smtp_server` to `HOST:PORT`");
        let server = settings
            .smtp_server
            .as_ref()
            .filter(|server| server.contains(':'))
            .ok_or_else(missing)?;
        let user = settings
            .smtp_user
            .as_ref()
            .map(|user| format!("        auth_username: {}\n", json!(user)));
        content = content.and(Content::text(format!(
            "    email_configs:\n      - send_resolved: true\n        to: {}\n        from: {}\n        smarthost: {}\n        \
             require_tls: {}\n{}",
            json!(settings.mail_to.join(", ")),
            json!(settings.mail_from.as_ref().unwrap_or(first)),
            json!(server),
            // This port has TLS from the start, and so offers no STARTTLS.
            settings.smtp_requires_tls && !server.ends_with(":465"),
            user.unwrap_or_default(),
        )));
        if let Some(password) = &settings.smtp_password {
            content = content
                .and(Content::text("        auth_password: "))
                .and(quoted(password));
        }
    }
    for (index, url) in settings.webhooks.iter().enumerate() {
        let heading = if index == 0 { "    webhook_configs:\n" } else { "" };
        content = content
            .and(Content::text(format!("{heading}      - url: ")))
            .and(quoted(url));
    }
    Ok(content)
}

impl Declares for Alertmanager {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let port = check_port(cx.get(AlertSettings::PORT)?)?;
        cx.expose(Port::tcp(SERVICE, port).built_in());
        cx.expose(Exporter::new(SERVICE, port));
        let fails = "increase(alertmanager_notifications_failed_total[15m]) > 0";
        cx.expose(Alert::new("AlertsUndelivered", fails).summary("alerts cannot be sent by {{ $labels.integration }}"));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        require_debian(cx)?;
        let (port, sources) = (cx.get(AlertSettings::PORT)?, cx.hosts_with::<Prometheus>());
        if sources.is_empty() {
            let finding = UNHEARD_ALERT.finding("no host evaluates the rules for this Alertmanager");
            cx.report(finding.hint("add the role `Prometheus` to a host"));
        }
        let is_local = sources.iter().all(|host| *host == cx.host());
        if !is_local && !cx.has_role::<Firewall>() {
            let finding = MISSING_FIREWALL.finding("Alertmanager answers all addresses, without a login");
            cx.report(finding.hint("add the role `Firewall`"));
        }
        let program = cx.add(package(NAME).install_recommends(false).provides_user("prometheus"));
        // The package leaves files there, so pruning must not take the directory for its own.
        cx.add(directory("/etc/prometheus").after(program));
        let config = file(CONFIG).content(render(cx)?).group("prometheus").mode(0o640);
        let config = cx.add(config.verify(["/usr/bin/amtool", "check-config", "{}"]).after(program));
        let command = [
            format!("/usr/bin/{NAME}"),
            format!("--config.file={CONFIG}"),
            format!(
                "--web.listen-address={}:{port}",
                if is_local { "127.0.0.1" } else { "" }
            ),
            "--cluster.listen-address=".to_owned(),
            // `--web.external-url` would otherwise move the path to which Prometheus sends alerts.
            "--web.route-prefix=/".to_owned(),
        ];
        let daemon = Daemon {
            name: NAME,
            command: command.to_vec(),
            flags: cx.get(AlertSettings::FLAGS)?,
            decided: vec![("--web.listen-address", cx.is_set(AlertSettings::PORT))],
            advice: "set `servers.alerts.port` or `servers.alerts.flags`",
        };
        let unit = cx.add(daemon.unit(cx).service("StateDirectory", "prometheus"));
        let running = cx.add(
            service(NAME)
                .enabled()
                .running()
                .listens_on(port)
                .restart_on((program, unit, config)),
        );
        daemon.declare_safeguards(cx, (unit, config), running);
        let advice = "declare its receivers in `AlertSettings`, or keep it with `.replace(file(…), …)`";
        let own = safeguard("alertmanager-config")
            .script(include_str!("safeguards/unedited.sh"))
            .arguments([CONFIG, advice]);
        cx.add(own.only_on_takeover().before((config, unit)));
        Ok(())
    }
}
