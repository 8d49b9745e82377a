//! Rules for alerts.

use super::alertmanager::{AlertSettings, Alertmanager};
use super::checks::{check_duration, check_word, is_duration};
use super::endpoints::Exporter;
use super::metrics::Metrics;
use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use crate::prelude::*;
use serde_json::json;
use std::collections::BTreeMap;

/// Endpoint for a rule that [`Prometheus`](super::Prometheus) evaluates if the cluster has an [`Alertmanager`].
///
/// ```standalone_crate
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Alert;
///
/// #[derive(Role, Clone)]
/// #[role(name = "mail")]
/// #[expose(Alert::service_down("postfix"))]
/// #[expose(Alert::new("HighLoad", "node_load15{$hosts} > 8").lasting("1h").summary("the load is {{ $value }}"))]
/// struct Mail;
/// ```
///
/// Equal alerts of several hosts become one rule. `$hosts` in the expression selects the hosts that expose the alert.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[must_use = "an endpoint has no effect until it is passed to `cx.expose`"]
pub struct Alert {
    name: String,
    expression: String,
    summary: String,
    delay: Option<String>,
    /// The label `unit`, which tells apart rules with the same name.
    unit: Option<String>,
}

impl Endpoint for Alert {}

impl Alert {
    /// Creates an alert that fires while an expression of Prometheus has results.
    pub fn new(name: impl Into<String>, expression: impl Into<String>) -> Self {
        let name = name.into();
        Self {
            summary: name.clone(),
            name,
            expression: expression.into(),
            delay: None,
            unit: None,
        }
    }

    /// Creates the alert `ServiceDown` for a service of systemd.
    pub fn service_down(service: &str) -> Self {
        let (unit, state) = unit_state(service, "active");
        // systemd stops listing a unit that is neither active nor enabled.
        let expression = format!(r#"up{{job="node",$hosts}} == 1 unless on (host) {state}"#);
        Self::new("ServiceDown", expression).about(unit, "is not running")
    }

    /// Creates an alert for a one-shot service whose latest run has failed.
    pub fn job_failed(name: impl Into<String>, service: &str) -> Self {
        let (unit, state) = unit_state(service, "failed");
        Self::new(name, state).about(unit, "has failed")
    }

    fn about(mut self, unit: String, problem: &str) -> Self {
        self.summary = format!("{unit} {problem}");
        self.unit = Some(unit);
        self
    }

    /// Sets the time for which the expression must hold, such as `15m`. Defaults to `servers.alerts.delay`.
    pub fn lasting(mut self, duration: impl Into<String>) -> Self {
        self.delay = Some(duration.into());
        self
    }

    /// Sets the message, as a template of Prometheus. The name of the host is put before it.
    pub fn summary(mut self, text: impl Into<String>) -> Self {
        self.summary = text.into();
        self
    }
}

/// Returns the full name of a service, and the expression that holds while it is in a state.
fn unit_state(service: &str, state: &str) -> (String, String) {
    let unit = format!("{}.service", service.trim_end_matches(".service"));
    let name = json!(unit);
    (
        unit,
        format!(r#"node_systemd_unit_state{{name={name},state="{state}",$hosts}} == 1"#),
    )
}

/// Returns whether the current host sees an [`Alertmanager`].
pub(super) fn has_alertmanager(cx: &Cx<'_>) -> bool {
    !cx.hosts_with::<Alertmanager>().is_empty()
}

/// Exposes the alerts that concern every host.
pub(super) fn expose_host_alerts(cx: &mut ExposeCx<'_>) -> Result<()> {
    let long = check_duration(cx, AlertSettings::LONG_DELAY)?;
    cx.expose(Alert::new("HostDown", r#"up{job="node",$hosts} == 0"#).summary("the host does not answer"));
    let is_looping = "increase(node_systemd_service_restart_total{$hosts}[15m]) > 3";
    cx.expose(Alert::new("ServiceRestarts", is_looping).summary("{{ $labels.name }} crashes and restarts repeatedly"));
    let real = r#"{fstype!~"tmpfs|ramfs|squashfs|iso9660",$hosts}"#;
    let is_writable = format!("and node_filesystem_readonly{real} == 0");
    let share = f64::from(cx.get(AlertSettings::MIN_FREE_PERCENT)?) / 100.0;
    for (name, free, all, noun) in [
        ("DiskFull", "avail_bytes", "size_bytes", "space"),
        ("InodesFull", "files_free", "files", "inodes"),
    ] {
        let is_low = format!("node_filesystem_{free}{real} / node_filesystem_{all}{real} < {share} {is_writable}");
        let summary = format!("{{{{ $labels.mountpoint }}}} has {{{{ $value | humanizePercentage }}}} free {noun}");
        cx.expose(Alert::new(name, is_low).summary(summary));
    }
    let fills = format!(
        "predict_linear(node_filesystem_avail_bytes{real}[6h], 86400) < 0 \
         and node_filesystem_avail_bytes{real} / node_filesystem_size_bytes{real} < 0.4"
    );
    cx.expose(
        Alert::new("DiskFills", fills)
            .lasting(&long)
            .summary("{{ $labels.mountpoint }} will be full within a day"),
    );
    let is_stale = r#"time() - node_textfile_mtime_seconds{file=~".*/host\\.prom",$hosts} > 600 or node_textfile_scrape_error{$hosts} == 1"#;
    cx.expose(Alert::new("MetricsOld", is_stale).summary("the metrics of backups and certificates are old or invalid"));
    for (name, expression, summary) in [
        (
            "HostDrifted",
            "mesos_iac_agent_differences{$hosts} > 0",
            "the host differs from its release",
        ),
        (
            "HostStoppedPulling",
            "mesos_iac_agent_is_pulling{$hosts} == 0",
            "the host no longer pulls",
        ),
        (
            "PullFailed",
            "mesos_iac_agent_has_failed{$hosts} == 1",
            "the host cannot apply its release",
        ),
    ] {
        let summary = format!("{summary}: see `mesos-iac-agent status`");
        cx.expose(Alert::new(name, expression).lasting(&long).summary(summary));
    }
    cx.expose(Metrics::printed_by([
        "sh",
        "-c",
        include_str!("scripts/pull-metrics.sh"),
    ]));
    Ok(())
}

/// Exposes the alerts that Prometheus evaluates once for the cluster.
pub(super) fn expose_cluster_alerts(cx: &mut ExposeCx<'_>) -> Result<()> {
    let long = check_duration(cx, AlertSettings::LONG_DELAY)?;
    let is_down = r#"up{job!="node"} == 0 unless on (host) up{job="node"} == 0"#;
    cx.expose(Alert::new("ExporterDown", is_down).summary("the job {{ $labels.job }} does not answer"));

    // These are the metrics of `status --metrics`. Their label `host` has been renamed.
    let has_failed = r#"mesos_iac_host_state{state=~"failed|unhealthy|unreachable"} == 1
        or mesos_iac_pull_host_state{state=~"failed|unhealthy"} == 1"#;
    let is_old = format!(
        "time() - mesos_iac_status_timestamp_seconds > {} * 3600",
        cx.get(AlertSettings::MAX_STATUS_AGE_HOURS)?
    );
    for (name, expression, summary) in [
        (
            "HostDrifted",
            r#"mesos_iac_host_state{state="drifted"} == 1"#,
            "`status` finds drift",
        ),
        (
            "HostStoppedPulling",
            r#"mesos_iac_pull_host_state{state="silent"} == 1"#,
            "the store has no recent report",
        ),
        (
            "StatusFailed",
            has_failed,
            "`status` finds the host {{ $labels.state }}",
        ),
    ] {
        let expression = format!(r#"label_replace({expression}, "host", "$1", "exported_host", "(.+)")"#);
        cx.expose(Alert::new(name, expression).lasting(&long).summary(summary));
    }

    let has_lost_members = "mesos_iac_pull_pool_members == 0 and mesos_iac_pull_pool_absent_members > 0";
    let expires = "mesos_iac_pull_head_expiry_timestamp_seconds - time() < 7 * 86400";
    for (name, expression, summary) in [
        (
            "StatusOld",
            &format!("max by (host, cluster) ({is_old})")[..],
            "the metrics of `status` are old",
        ),
        (
            "StatusIncomplete",
            "mesos_iac_pull_check_incomplete == 1",
            "`status` has not checked all selected hosts",
        ),
        (
            "RolloutHalted",
            r#"mesos_iac_pull_rollout_state{state="halted"} == 1"#,
            "the rollout is halted",
        ),
        ("ReleaseExpires", expires, "the release expires; run `publish --renew`"),
        (
            "PoolEmpty",
            has_lost_members,
            "all members of {{ $labels.pool }} have left or are silent",
        ),
        (
            "PoolOverfull",
            "mesos_iac_pull_pool_overfull == 1",
            "{{ $labels.pool }} has more members than its limit",
        ),
    ] {
        cx.expose(Alert::new(name, expression).lasting(&long).summary(summary));
    }
    Ok(())
}

/// Returns the file with the rules of all visible hosts. Texts are quoted as in JSON, which is also valid YAML.
pub(super) fn render_rules(cx: &mut Cx<'_>) -> Result<String> {
    let (delay, muted) = (check_duration(cx, AlertSettings::DELAY)?, cx.get(AlertSettings::MUTED)?);
    let mut hosts = BTreeMap::<Alert, Vec<String>>::new();
    for (host, alert) in cx.endpoints::<Alert>() {
        hosts
            .entry(alert)
            .or_default()
            .push(regex::escape(host.name().as_str()).replace(r"\-", "-"));
    }
    for name in muted
        .iter()
        .filter(|name| hosts.keys().all(|alert| alert.name != **name))
    {
        let finding = UNHEARD_ALERT.finding(format!("`servers.alerts.muted` names the unknown alert {name:?}"));
        cx.report(finding.hint("correct the name, or remove it"));
    }

    let mut text = "# Managed by mesos-iac.\ngroups:\n  - name: mesos-iac\n    rules:\n".to_owned();
    for (alert, mut hosts) in hosts.into_iter().filter(|(alert, _)| !muted.contains(&alert.name)) {
        let name = check_word("name of an alert", &alert.name, "_")?;
        let delay = alert.delay.as_ref().unwrap_or(&delay);
        if !is_duration(delay) {
            return Err(Error::message(format!(
                "invalid time {delay:?} of alert {name}: expected a duration such as 15s, 2h or 30d"
            )));
        }
        if alert.expression.replace("$hosts", "").contains("$host") {
            return Err(Error::message(format!(
                "invalid expression of alert {name}: expected `$hosts` in place of `$host`"
            )));
        }
        hosts.dedup();
        let expression = json!(
            alert
                .expression
                .replace("$hosts", &format!("host=~{}", json!(hosts.join("|"))))
        );
        let summary = json!(format!("{{{{ $labels.host }}}}: {}", alert.summary));
        let labels = alert
            .unit
            .map(|unit| format!("        labels: {{unit: {}}}\n", json!(unit)));
        text.extend([
            format!(
                "      - alert: {}\n        expr: {expression}\n        for: {delay}\n",
                json!(name)
            ),
            labels.unwrap_or_default(),
            format!("        annotations: {{summary: {summary}}}\n"),
        ]);
    }
    Ok(text)
}

/// Lint for alerts that no one evaluates, or whose metrics are missing.
pub static UNHEARD_ALERT: Lint = Lint {
    name: "unheard-alert",
    level: Level::Warning,
    summary: "the cluster has `Alertmanager`, but lacks `Prometheus`, or a host with alerts lacks `NodeExporter`",
    page: include_str!("pages/unheard-alert.md"),
};

lint_rule!(check_exporters => [&UNHEARD_ALERT]);

fn check_exporters(cx: &LintCx<'_>) {
    let watchers = cx
        .hosts()
        .iter()
        .filter(|host| super::host::has_role(host, "alertmanager"));
    let environments: Vec<_> = watchers.map(|host| host.view().environment()).collect();
    for host in cx
        .hosts()
        .iter()
        .filter(|host| environments.contains(&host.view().environment()))
    {
        let is_local = |exporter: &Exporter| exporter.address.is_some_and(|address| address.is_loopback());
        if host.endpoints().any(is_local) && !super::host::has_role(host, "prometheus") {
            let finding = UNHEARD_ALERT.finding("Prometheus cannot scrape an exporter on the loopback interface");
            cx.report(finding.on(host.name()).hint("change the address of the exporter"));
        }
        let has_alerts = host
            .endpoints::<Alert>()
            .any(|alert| alert.expression.contains("$hosts"));
        if has_alerts && !super::host::has_role(host, "node-exporter") {
            let finding = UNHEARD_ALERT.finding("the alerts of this host have no metrics");
            cx.report(finding.on(host.name()).hint("add the role `NodeExporter`"));
        }
    }
}
