//! Optional settings of the bridge. They are stored under the key `options` of the configuration file. They are not
//! fields of [`BridgeConfig`](super::BridgeConfig), because a new field would break programs that construct that public
//! struct.

use crate::words::HumanDuration;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// A timeout of HAProxy for connections to apps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Timeout {
    /// Maximum time to wait for a connection to a task. Defaults to 5 s.
    Connect,
    /// Maximum time to wait for data from the client. Defaults to 50 s.
    Client,
    /// Maximum time to wait for data from the task. Defaults to 50 s.
    Server,
    /// Maximum idle time of a long-lived connection, such as a WebSocket. By default, the client and server timeouts
    /// apply.
    Tunnel,
}

impl fmt::Display for Timeout {
    /// Writes the name that the timeout has in HAProxy's configuration.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Connect => "connect",
            Self::Client => "client",
            Self::Server => "server",
            Self::Tunnel => "tunnel",
        })
    }
}

/// Optional settings of the bridge.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Options {
    /// Load balancer groups to serve. The bridge serves an app only if its label `HAPROXY_GROUP` lists one of these
    /// groups. If the set is empty, the bridge serves all apps.
    pub(crate) groups: BTreeSet<String>,
    /// Timeouts that the definition sets. They override the defaults.
    pub(crate) timeouts: BTreeMap<Timeout, HumanDuration>,
    /// Longest pause between two updates of a bridge that follows Marathon's events. `None` for other bridges.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) follow: Option<HumanDuration>,
}

/// Shortest and longest allowed timeout. HAProxy stores a timeout as a signed 32-bit number of milliseconds, which
/// overflows at just under 25 days.
const TIMEOUT_RANGE: (Duration, Duration) = (Duration::from_millis(1), Duration::from_secs(24 * 24 * 3600));

impl Options {
    /// Returns whether the labels of an app let this bridge serve its port `index`.
    pub(crate) fn selects_port<'a>(&self, index: usize, label: impl Fn(&str) -> Option<&'a str>) -> bool {
        let groups = label(&format!("HAPROXY_{index}_GROUP")).or_else(|| label("HAPROXY_GROUP"));
        let mut groups = groups.unwrap_or_default().split(',');

        label(&format!("HAPROXY_{index}_ENABLED")).is_none_or(super::labels::label_value_enables_port)
            && (self.groups.is_empty() || groups.any(|group| self.groups.contains(group.trim())))
    }

    /// Validates the timeouts and group names. Returns an error for the first invalid value.
    pub(crate) fn check(&self) -> Result<(), String> {
        let is_valid = |time: Duration| (TIMEOUT_RANGE.0..=TIMEOUT_RANGE.1).contains(&time);
        if let Some((timeout, time)) = self.timeouts.iter().find(|(_, time)| !is_valid(time.0)) {
            return Err(format!("invalid {timeout} timeout {time}: expected 1ms to 576h"));
        }
        let is_invalid = |group: &&String| group.trim() != group.as_str() || group.is_empty() || group.contains(',');
        match self.groups.iter().find(is_invalid) {
            Some(group) => Err(format!(
                "invalid group {group:?}: expected a value of the label `HAPROXY_GROUP`, such as `external`"
            )),
            None => Ok(()),
        }
    }

    /// Returns a timeout in milliseconds. Returns `None` if the timeout is not set and has no default.
    pub(super) fn timeout_in_milliseconds(&self, timeout: Timeout) -> Option<u128> {
        let default = match timeout {
            Timeout::Connect => Some(Duration::from_secs(5)),
            Timeout::Client | Timeout::Server => Some(Duration::from_secs(50)),
            Timeout::Tunnel => None,
        };
        let time = self.timeouts.get(&timeout).map(|time| time.0).or(default);
        time.map(|time| time.as_millis())
    }
}
