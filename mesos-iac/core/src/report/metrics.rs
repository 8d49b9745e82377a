//! Writes the status of hosts in the text format of Prometheus. Labels contain only validated names.

use super::results::{FleetResults, host_states};
use super::state::pending_refreshes;
use crate::fleet::verdict::{HostState, ResourceState};
use crate::words::HostName;
use std::io::{self, Write};

/// A value with its host, and with its label `state` if the metric has one.
type Sample<'h> = (&'h HostName, Option<String>, u64);

/// Writes all metrics. `now` is in seconds since 1970. A host without a plan has no counts, because zero would look
/// healthy.
pub(crate) fn write_metrics(out: &mut dyn Write, cluster: &str, results: &FleetResults, now: u64) -> io::Result<()> {
    // Names of clusters and hosts have no characters that need escaping.
    let mut gauge = |name: &str, help: &str, samples: Vec<Sample<'_>>| {
        writeln!(out, "# HELP mesos_iac_{name} {help}\n# TYPE mesos_iac_{name} gauge")?;
        samples.into_iter().try_for_each(|(host, state, value)| {
            let state = state
                .map(|state| format!(",state=\"{}\"", state.replace(' ', "_")))
                .unwrap_or_default();
            writeln!(
                out,
                "mesos_iac_{name}{{cluster=\"{cluster}\",host=\"{host}\"{state}}} {value}"
            )
        })
    };
    let (states, plans) = (host_states(&results.plans, &results.messages), &results.plans);

    let samples = states.keys().map(|host| (*host, None, now));
    gauge(
        "status_timestamp_seconds",
        "Time of the last attempt to check the host.",
        samples.collect(),
    )?;

    let samples = states.iter().flat_map(|(host, own)| {
        HostState::ALL.map(|state| (*host, Some(state.label().text), u64::from(state == *own)))
    });
    gauge(
        "host_state",
        "1 for the most severe state of the host, 0 for the others.",
        samples.collect(),
    )?;

    let samples = plans.iter().flat_map(|(host, plan)| {
        ResourceState::ALL.map(|state| {
            let resources = plan.resources.iter().filter(|one| ResourceState::of(one) == state);
            let unlisted = results
                .unlisted_unchanged
                .get(host)
                .filter(|_| state == ResourceState::Unchanged);
            (
                host,
                Some(state.name().to_owned()),
                (resources.count() + unlisted.unwrap_or(&0)) as u64,
            )
        })
    });
    gauge("resources", "Number of declared resources.", samples.collect())?;

    let samples = plans.iter().map(|(host, plan)| (host, None, plan.orphans.len() as u64));
    gauge(
        "orphaned_resources",
        "Number of managed resources that are no longer declared.",
        samples.collect(),
    )?;

    let samples = plans
        .iter()
        .map(|(host, plan)| (host, None, pending_refreshes(plan).count() as u64));
    gauge(
        "pending_refreshes",
        "Number of pending restarts, reloads and reruns.",
        samples.collect(),
    )
}
