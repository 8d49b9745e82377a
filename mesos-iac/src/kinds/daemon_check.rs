//! Health checks and leader checks that the built-in roles run during rolling updates.

use super::daemon_api::{Client, DaemonApi, Metrics};
use super::http_api::redact_and_shorten;
use crate::model::{Check, Converge, Diff, Error, ReadSystem, Result, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};

/// A read-only check of a daemon on this host. If the check fails, the returned diff gives the reason.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.daemon-check", key = name)]
pub(crate) struct DaemonCheck {
    pub(crate) name: String,
    pub(crate) api: DaemonApi,
    pub(crate) expected: PassCondition,
}

/// The condition under which a [`DaemonCheck`] passes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub(crate) enum PassCondition {
    OpenPort,
    /// ZooKeeper's `srvr` command reports one of the listed modes. An ensemble member reports a mode only while it is
    /// part of a quorum.
    ZooKeeperMode(Vec<String>),
    /// The Mesos master has recovered its replicated log and can reach a quorum, and exactly one master is the leader.
    MasterInQuorum {
        quorum: u32,
        /// Connection settings of the other Mesos masters, or `None` if the other masters are unknown.
        peers: Option<Vec<DaemonApi>>,
    },
    LeadingMaster,
    RegisteredAgent,
    /// `/ping` returns status 200.
    Ping,
    /// A request for `path` returns a JSON object whose `leader` field equals `address`.
    LeadingFramework {
        path: String,
        address: String,
    },
}

impl Converge for DaemonCheck {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let daemon = self.api.connect(system)?;
        let mut diff = Diff::new();
        match &self.expected {
            PassCondition::OpenPort => {}
            PassCondition::ZooKeeperMode(modes) => {
                let reply = daemon.send_tcp_message("srvr")?;
                let mode = reply.lines().find_map(|line| line.strip_prefix("Mode: "));
                if !modes.iter().any(|expected| mode == Some(expected)) {
                    let found = redact_and_shorten(mode.unwrap_or(&reply), system);
                    diff.push("the reply to `srvr`", format!("{found:?}"), modes.join(" or "));
                }
            }
            PassCondition::MasterInQuorum { quorum, peers } => {
                let metrics = daemon.fetch_metrics()?;
                // `ensemble_size` counts the masters that take part in the replicated log. Require only a quorum, so
                // that one stopped master does not make the others look unhealthy. Skip missing metrics: a master does
                // not report these metrics if it runs an old Mesos release or has no replicated log.
                for (name, minimum) in [("registrar/log/recovered", 1), ("registrar/log/ensemble_size", *quorum)] {
                    if let Some(value) = metrics.get(name).filter(|value| *value < minimum.into()) {
                        diff.push(name, value.to_string(), format!("at least {minimum}"));
                    }
                }
                match count_leaders(&daemon, &metrics, peers.as_deref(), system)? {
                    1 => {}
                    leaders => diff.push("the number of leading masters", leaders.to_string(), "1"),
                }
            }
            PassCondition::LeadingMaster => {
                add_diff_unless_metric_is_positive(&daemon.fetch_metrics()?, Metrics::MASTER_ELECTED, &mut diff);
            }
            PassCondition::RegisteredAgent => {
                add_diff_unless_metric_is_positive(&daemon.fetch_metrics()?, Metrics::AGENT_REGISTERED, &mut diff);
            }
            PassCondition::Ping => daemon.require_success("/ping", &daemon.get("/ping")?)?,
            PassCondition::LeadingFramework { path, address } => {
                let leader = &daemon.get_json(path)?["leader"];
                if leader != address {
                    diff.push(
                        "leader",
                        redact_and_shorten(&leader.to_string(), system),
                        address.as_str(),
                    );
                }
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Err(Error::message(format!(
            "cannot apply the check of {}: it is read-only",
            self.name
        )))
    }
}

fn add_diff_unless_metric_is_positive(metrics: &Metrics, name: &str, diff: &mut Diff) {
    if !metrics.is_positive(name) {
        diff.push(name, metrics.get(name).map_or("missing", |_| "0"), "1");
    }
}

fn count_leaders(
    master: &Client<'_>,
    metrics: &Metrics,
    peers: Option<&[DaemonApi]>,
    system: &dyn ReadSystem,
) -> Result<usize> {
    let mut leaders = usize::from(metrics.is_positive(Metrics::MASTER_ELECTED));
    let mut is_complete = peers.is_some();
    for peer in peers.unwrap_or_default() {
        match peer.connect(system).and_then(|peer| peer.fetch_metrics()) {
            Ok(metrics) => leaders += usize::from(metrics.is_positive(Metrics::MASTER_ELECTED)),
            Err(_) => is_complete = false,
        }
    }
    if leaders > 0 || is_complete {
        return Ok(leaders);
    }
    // The leader may be a master that could not be queried, for example because it still uses its old port or password.
    // So ask the local master, which responds with status 503 if it knows of no leader.
    Ok(usize::from(master.get("/master/maintenance/status")?.status != 503))
}
