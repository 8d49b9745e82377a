use super::HostName;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A reference to a value that a host observes during a run.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ValueRef {
    /// Host that observes the value.
    pub host: HostName,
    /// Name of the value, unique on that host.
    pub name: String,
    /// `true` if plans and reports must hide the value.
    pub is_secret: bool,
}

impl ValueRef {
    /// Names the value for a message about `host`: `value[NAME]`. If the value comes from a host other than `host`,
    /// returns `value[NAME] of OTHER_HOST`.
    pub(crate) fn describe(&self, host: &HostName) -> String {
        match self.host == *host {
            true => format!("value[{}]", self.name),
            false => format!("value[{}] of {}", self.name, self.host),
        }
    }
}

impl fmt::Display for ValueRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.host, self.name)
    }
}
