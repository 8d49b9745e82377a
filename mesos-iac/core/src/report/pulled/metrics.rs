//! The metrics that only hosts that pull have.

use super::host::{PullState, PulledHost};
use super::output::ROLLOUT_STATES;
use super::{PoolStatus, PullStatus};
use std::io::{self, Write};

/// Name, help and value of a metric.
type Gauge<T> = (&'static str, &'static str, fn(&T) -> Option<u64>);

const OF_CLUSTER: [Gauge<PullStatus>; 5] = [
    ("release", "Number of the latest release.", |status| {
        Some(status.head.version.release)
    }),
    (
        "head_timestamp_seconds",
        "Time at which the head was written.",
        |status| Some(status.head.written),
    ),
    (
        "head_expiry_timestamp_seconds",
        "Time from which hosts refuse the head.",
        |status| Some(status.head.expires),
    ),
    (
        "unenrolled_hosts",
        "Number of selected hosts and pools that do not pull.",
        |status| Some(status.unenrolled.len() as u64),
    ),
    (
        "check_incomplete",
        "1 if selected hosts or pools were not checked.",
        |status| Some(status.is_incomplete().into()),
    ),
];

// A silent host has no counts, because zero would look healthy.
const OF_HOST: [Gauge<PulledHost>; 5] = [
    ("report_timestamp_seconds", "Time of the latest valid report.", |host| {
        host.reported
    }),
    ("report_invalid", "1 if the report is damaged or forged.", |host| {
        Some(host.has_invalid_report.into())
    }),
    (
        "problem",
        "1 if the host reports a problem, such as a refused head.",
        |host| unless_silent(host, host.problem.is_some().into()),
    ),
    (
        "unhealthy_roles",
        "Number of roles with a failing health check.",
        |host| unless_silent(host, host.unhealthy_roles.len()),
    ),
    (
        "omitted_differences",
        "Number of differences that other metrics lack.",
        |host| unless_silent(host, host.omitted),
    ),
];

const OF_POOL: [Gauge<PoolStatus>; 5] = [
    ("pool_members", "Number of members.", |pool| Some(pool.members as u64)),
    ("pool_limit", "Maximum number of members.", |pool| {
        Some(pool.at_most as u64)
    }),
    (
        "pool_absent_members",
        "Number of members of the release that have left or are silent.",
        |pool| Some(pool.absent as u64),
    ),
    ("pool_invalid_reports", "Number of damaged or forged reports.", |pool| {
        Some(pool.invalid_reports as u64)
    }),
    (
        "pool_overfull",
        "1 if more members report than the limit allows.",
        |pool| Some(pool.is_overfull.into()),
    ),
];

fn unless_silent(host: &PulledHost, count: usize) -> Option<u64> {
    (host.state != PullState::Silent).then_some(count as u64)
}

impl PullStatus {
    pub(crate) fn write_metrics(&self, out: &mut dyn Write) -> io::Result<()> {
        for (name, help, value) in OF_CLUSTER {
            self.write_gauge(out, name, help, value(self).map(|value| (String::new(), value)))?;
        }
        let samples =
            ROLLOUT_STATES.map(|state| (format!(",state=\"{state}\""), u64::from(state == self.rollout_state())));
        self.write_gauge(
            out,
            "rollout_state",
            "1 for the state of the rollout, 0 for the others.",
            samples,
        )?;
        let samples = self.hosts.iter().flat_map(|host| {
            PullState::ALL.map(|state| {
                (
                    format!(",host=\"{}\",state=\"{}\"", host.host, state.describe().0),
                    u64::from(state == host.state),
                )
            })
        });
        self.write_gauge(
            out,
            "host_state",
            "1 for the state of the host, 0 for the others.",
            samples,
        )?;
        for (name, help, value) in OF_HOST {
            let samples = self
                .hosts
                .iter()
                .filter_map(|host| Some((format!(",host=\"{}\"", host.host), value(host)?)));
            self.write_gauge(out, name, help, samples)?;
        }
        for (name, help, value) in OF_POOL {
            let samples = self
                .pools
                .iter()
                .filter_map(|pool| Some((format!(",pool=\"{}\"", pool.pool), value(pool)?)));
            self.write_gauge(out, name, help, samples)?;
        }
        Ok(())
    }

    /// Writes one metric. A sample has the labels that follow `cluster`, and a value.
    fn write_gauge(
        &self,
        out: &mut dyn Write,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (String, u64)>,
    ) -> io::Result<()> {
        let (name, cluster) = (format!("mesos_iac_pull_{name}"), &self.head.cluster);
        writeln!(out, "# HELP {name} {help}\n# TYPE {name} gauge")?;
        samples
            .into_iter()
            .try_for_each(|(labels, value)| writeln!(out, "{name}{{cluster=\"{cluster}\"{labels}}} {value}"))
    }
}
