use serde::Serialize;
use std::fmt;

/// The constraints for a rolling update of a role's hosts: their order, how many may be down at once, and the health
/// check. A role declares a [`RollingUpdate`](crate::model::RollingUpdate) instead, which has further settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Rollout {
    /// The order of the hosts.
    pub order: RolloutOrder,
    /// The maximum number of hosts that may be down at once, including hosts that were down before the update.
    pub max_down: MaxDown,
    /// The health check that all hosts of the role must pass before the next host is changed.
    pub gate: Gate,
}

/// The order in which the hosts of a role are changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RolloutOrder {
    /// In order of declaration.
    Declared,
    /// The current leader is changed last, so that leadership moves only once.
    LeaderLast,
}

/// The number of hosts of a role that may be down at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum MaxDown {
    /// A fixed number.
    Count(u16),
    /// A percentage, rounded down, but at least one host.
    Percent(u8),
    /// One host at a time, provided that the remaining hosts form a majority.
    OneWithQuorum,
}

/// A health check for the hosts of a role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Gate {
    /// Passes if every ZooKeeper server reports through the `srvr` command that it is standalone or belongs to a quorum
    /// that has a leader.
    ZooKeeper {
        /// The client port.
        port: u16,
    },
    /// Passes if every Mesos master knows a leader, and reports `registrar/log/recovered` as 1 in `/metrics/snapshot`.
    /// The check does not use `/health`, which returns 200 even without a quorum.
    MesosMaster {
        /// The HTTP port of the master.
        port: u16,
    },
    /// Passes if the leading master has accepted the Mesos agent. If that master cannot be asked, passes if the agent
    /// has found it.
    MesosAgent {
        /// The HTTP port of the agent.
        port: u16,
    },
    /// Passes if a `GET` request for the path returns status 200.
    Http {
        /// The HTTP port.
        port: u16,
        /// The path, such as `/ping`.
        path: String,
    },
    /// Passes if the systemd unit is active and stays active.
    Unit {
        /// The name of the unit.
        name: String,
    },
}

impl MaxDown {
    /// Returns how many hosts may be down at once, out of a total of `hosts`.
    ///
    /// ```
    /// # use mesos_iac::MaxDown;
    /// assert_eq!(MaxDown::OneWithQuorum.of(3), 1);
    /// assert_eq!(MaxDown::OneWithQuorum.of(2), 0, "one of two hosts is not a majority");
    /// assert_eq!(MaxDown::OneWithQuorum.of(1), 1, "a single host is down while it restarts");
    /// assert_eq!(MaxDown::Percent(10).of(5), 1);
    /// ```
    #[must_use]
    pub const fn of(self, hosts: usize) -> usize {
        match self {
            Self::Count(count) => count as usize,
            Self::Percent(percent) => match hosts * percent as usize / 100 {
                0 => 1,
                some => some,
            },
            Self::OneWithQuorum => match hosts {
                0 => 0,
                1 => 1,
                2 => 0,
                _ => 1,
            },
        }
    }
}

impl fmt::Display for Rollout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let order = match self.order {
            RolloutOrder::Declared => "in order of declaration",
            RolloutOrder::LeaderLast => "leader last",
        };
        write!(f, "{order}, {}, continue when {}", self.max_down, self.gate)
    }
}

impl fmt::Display for MaxDown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Count(count) => write!(f, "at most {count} down at once"),
            Self::Percent(percent) => write!(f, "at most {percent} % down at once"),
            Self::OneWithQuorum => f.write_str("one down at once, if the remaining hosts are a majority"),
        }
    }
}

impl fmt::Display for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ZooKeeper { port } => write!(f, "`srvr` on port {port} shows one leader"),
            Self::MesosMaster { port } => write!(f, "metrics on port {port} show one leader and a recovered log"),
            Self::MesosAgent { port } => write!(f, "metrics on port {port} show a registered agent"),
            Self::Http { port, path } => write!(f, "GET {path} on port {port} returns 200"),
            Self::Unit { name } => write!(f, "{name} is active"),
        }
    }
}
