//! Builds the rolling updates of ZooKeeper, Mesos, Marathon and Chronos.

use super::flags::{Flags, Program};
use super::mesos::{Mesos, MesosAgent, MesosMaster};
use super::zookeeper::ZooKeeper;
use crate::kinds::daemon_api::DaemonApi;
use crate::kinds::daemon_check::{DaemonCheck, PassCondition};
use crate::model::{Cx, MaxUnavailable, Result, RollingUpdate};

/// Address that health checks connect to if a daemon listens on all interfaces.
pub(super) const LOOPBACK: &str = "127.0.0.1";

/// Default of `--https_port` in Marathon and Chronos.
const DEFAULT_HTTPS_PORT: u16 = 8443;

/// The health check and the optional leader check that a rolling update runs on a daemon's host.
pub(super) struct DaemonChecks {
    name: &'static str,
    health: PassCondition,
    leader: Option<PassCondition>,
}

impl DaemonChecks {
    pub(super) fn zookeeper(may_be_standalone: bool) -> Self {
        let modes = ["leader", "follower", "observer"].into_iter();
        let modes = modes.chain(may_be_standalone.then_some("standalone"));
        Self {
            name: "zookeeper",
            health: PassCondition::ZooKeeperMode(modes.map(str::to_owned).collect()),
            leader: Some(PassCondition::ZooKeeperMode(vec!["leader".to_owned()])),
        }
    }

    pub(super) const fn mesos_master(quorum: u32, peers: Option<Vec<DaemonApi>>) -> Self {
        Self {
            name: "mesos-master",
            health: PassCondition::MasterInQuorum { quorum, peers },
            leader: Some(PassCondition::LeadingMaster),
        }
    }

    pub(super) const fn mesos_agent(health: PassCondition) -> Self {
        Self {
            name: "mesos-agent",
            health,
            leader: None,
        }
    }

    /// Keeps the checks if the daemon's API can be read (`is_readable`). Otherwise drops the leader check, and reduces
    /// the health check to testing that the daemon's port is open.
    pub(super) fn keep_api_checks_if(mut self, is_readable: bool) -> Self {
        if !is_readable {
            (self.health, self.leader) = (PassCondition::OpenPort, None);
        }
        self
    }

    pub(super) fn into_update(self, api: &DaemonApi, limit: MaxUnavailable) -> RollingUpdate {
        let check = |expected| DaemonCheck {
            name: self.name.to_owned(),
            api: api.clone(),
            expected,
        };
        let update = RollingUpdate::new(limit).health_check(check(self.health));
        match self.leader {
            Some(leader) => update.leader_last(check(leader)),
            None => update,
        }
    }
}

/// The settings of Marathon or Chronos that determine its rolling update.
pub(super) struct FrameworkUpdateSettings<'a, P> {
    pub(super) name: &'static str,
    pub(super) mesos: &'a Mesos,
    pub(super) flags: &'a Flags<P>,
    pub(super) port: u16,
    /// ZooKeeper path of the framework's state. Instances with the same path elect one leader and are updated as one
    /// group.
    pub(super) state_path: &'a str,
    /// Path of the HTTP endpoint that returns the current leader, such as `/v2/leader`, if the release has one.
    pub(super) leader_path: Option<&'a str>,
}

impl<P: Program> FrameworkUpdateSettings<'_, P> {
    pub(super) fn build_update(&self, cx: &Cx<'_>) -> Result<RollingUpdate> {
        let flags = self.flags;
        let has_http = !flags.is_on("disable_http");
        let https_port = flags.value_as_text("https_port").and_then(|port| port.parse().ok());
        let (address, port) = match has_http {
            true => (flags.value_as_text("http_address"), self.port),
            false => (
                flags.value_as_text("https_address"),
                https_port.unwrap_or(DEFAULT_HTTPS_PORT),
            ),
        };
        let api = DaemonApi::for_host(
            address.unwrap_or(LOOPBACK),
            port,
            flags.value_as_content("http_credentials"),
        );
        let hostname = flags.value_as_text("hostname").unwrap_or(cx.addr()?);
        let checks = DaemonChecks {
            name: self.name,
            health: PassCondition::Ping,
            leader: self.leader_path.map(|path| PassCondition::LeadingFramework {
                path: path.to_owned(),
                address: format!("{hostname}:{port}"),
            }),
        };
        Ok(checks
            .keep_api_checks_if(has_http)
            .into_update(&api, MaxUnavailable::Count(1))
            .group(format!(
                "{} {}",
                self.mesos.update_group_name(),
                self.state_path.escape_debug()
            ))
            .after::<ZooKeeper>()
            .after::<MesosMaster>()
            .after::<MesosAgent>())
    }
}
