//! Metrics that commands on a host print.

use super::checks::shell_words;
use crate::prelude::*;
use std::time::Duration;

const METRICS_SCRIPT: &str = "/usr/local/sbin/host-metrics";

/// Endpoint for a command that prints metrics in the text format of Prometheus. If the cluster has an [`Alertmanager`](super::Alertmanager),
/// root runs the command every minute, and the [`NodeExporter`](super::NodeExporter) of the host publishes its output.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "an endpoint has no effect until it is passed to `cx.expose`"]
pub struct Metrics(Vec<String>);

impl Endpoint for Metrics {}

impl Metrics {
    /// Creates the endpoint for a program with its arguments.
    pub fn printed_by<W: Into<String>>(command: impl crate::Words<W>) -> Self {
        Self(command.into_words().map(Into::into).collect())
    }
}

/// Declares the timer that writes the [`Metrics`] of the host to a file in `directory`.
pub(super) fn declare_metrics(cx: &mut Cx<'_>, directory: Handle<Directory>) {
    let commands = cx.endpoints_here::<Metrics>();
    let lines: String = commands
        .iter()
        .map(|Metrics(words)| shell_words(words) + "\n")
        .collect();
    let script = format!(
        "#!/bin/sh\n# Managed by mesos-iac.\nset -C; cd /var/lib/node-exporter && rm -f host.new || exit\n\
         {{\n{lines}}} >host.new\nmv host.new host.prom\n"
    );
    let script = cx.add(file(METRICS_SCRIPT).content(script).mode(0o755));
    let unit = unit_file("host-metrics")
        .unit("Description", "Metrics for alerts")
        .service("Type", "oneshot")
        .exec_start([METRICS_SCRIPT])
        .service("TimeoutStartSec", "50")
        .service("LogLevelMax", "notice")
        .service("SyslogLevel", "notice");
    let unit = cx.add(unit);
    let schedule = timer("host-metrics")
        .on_active(Duration::from_secs(1))
        .on_unit_active(Duration::from_secs(60));
    let schedule = cx.add(schedule.accuracy(Duration::from_secs(1)));
    let running = service("host-metrics.timer").enabled().running();
    cx.add(running.restart_on((schedule, script)).after((unit, directory)));
}
