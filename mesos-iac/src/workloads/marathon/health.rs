use crate::workloads::json::ObjectBuilder;
use serde_json::{Value as Json, json};

/// Health check of an app, performed by Marathon or Mesos.
///
/// If a timing or limit is not set here, it keeps its current value in Marathon when the app is deployed.
#[derive(Debug, Clone, PartialEq)]
pub struct HealthCheck {
    pub(super) protocol: HealthProtocol,
    pub(super) path: Option<String>,
    pub(super) command: Option<String>,
    pub(super) port_index: Option<usize>,
    pub(super) port: Option<u16>,
    pub(super) grace: Option<u32>,
    pub(super) interval: Option<u32>,
    pub(super) timeout: Option<u32>,
    pub(super) failures: Option<u32>,
    pub(super) delay: Option<u32>,
}

/// Protocol of a health check. It also determines whether Marathon or Mesos performs the check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthProtocol {
    /// HTTP request by Marathon.
    Http,
    /// HTTPS request by Marathon.
    Https,
    /// TCP connection by Marathon.
    Tcp,
    /// Command that Mesos runs on the agent of the instance.
    Command,
    /// HTTP request by Mesos. Requires Marathon 1.4 or later.
    MesosHttp,
    /// HTTPS request by Mesos. Requires Marathon 1.4 or later.
    MesosHttps,
    /// TCP connection by Mesos. Requires Marathon 1.4 or later.
    MesosTcp,
}

impl HealthProtocol {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Http => "HTTP",
            Self::Https => "HTTPS",
            Self::Tcp => "TCP",
            Self::Command => "COMMAND",
            Self::MesosHttp => "MESOS_HTTP",
            Self::MesosHttps => "MESOS_HTTPS",
            Self::MesosTcp => "MESOS_TCP",
        }
    }

    /// Returns whether Mesos, rather than Marathon, performs the check. An app can have at most one check that Mesos
    /// performs.
    #[must_use]
    pub const fn is_of_mesos(self) -> bool {
        !matches!(self, Self::Http | Self::Https | Self::Tcp)
    }

    pub(super) const fn requires_marathon_1_4(self) -> bool {
        matches!(self, Self::MesosHttp | Self::MesosHttps | Self::MesosTcp)
    }
}

impl HealthCheck {
    /// Creates a check that uses `protocol` and has no other settings.
    #[must_use]
    pub const fn new(protocol: HealthProtocol) -> Self {
        Self {
            protocol,
            path: None,
            command: None,
            port_index: None,
            port: None,
            grace: None,
            interval: None,
            timeout: None,
            failures: None,
            delay: None,
        }
    }

    /// Creates a check in which Marathon requests a path over HTTP.
    #[must_use]
    pub fn http(path: impl Into<String>) -> Self {
        Self::new(HealthProtocol::Http).path(path)
    }

    /// Creates a check in which Marathon opens a TCP connection.
    #[must_use]
    pub const fn tcp() -> Self {
        Self::new(HealthProtocol::Tcp)
    }

    /// Creates a check in which Mesos runs `command` on the agent that hosts the app instance. Exit status 0 means
    /// healthy.
    #[must_use]
    pub fn command(command: impl Into<String>) -> Self {
        Self {
            command: Some(command.into()),
            ..Self::new(HealthProtocol::Command)
        }
    }

    /// Sets the path to request. It must start with `/`.
    #[must_use]
    pub fn path(mut self, path: impl Into<String>) -> Self {
        self.path = Some(path.into());
        self
    }

    /// Selects the health check's port by its index in the app's list of ports. The first port has the index 0.
    #[must_use]
    pub const fn port_index(mut self, index: usize) -> Self {
        self.port_index = Some(index);
        self
    }

    /// Selects the health check's port by number, as an alternative to [`port_index`](Self::port_index). Requires
    /// Marathon 0.12 or later.
    #[must_use]
    pub const fn port(mut self, port: u16) -> Self {
        self.port = Some(port);
        self
    }

    /// Sets how long failed checks are ignored after an instance starts.
    #[must_use]
    pub const fn grace_seconds(mut self, seconds: u32) -> Self {
        self.grace = Some(seconds);
        self
    }

    /// Sets the time between checks.
    #[must_use]
    pub const fn interval_seconds(mut self, seconds: u32) -> Self {
        self.interval = Some(seconds);
        self
    }

    /// Sets the timeout of a check.
    #[must_use]
    pub const fn time_out_seconds(mut self, seconds: u32) -> Self {
        self.timeout = Some(seconds);
        self
    }

    /// Sets the number of consecutive failures after which the instance is killed. 0 means never.
    #[must_use]
    pub const fn max_failures(mut self, failures: u32) -> Self {
        self.failures = Some(failures);
        self
    }

    /// Sets the delay between the start of an instance and its first check. Requires Marathon 1.4 or later.
    #[must_use]
    pub const fn delay_seconds(mut self, seconds: u32) -> Self {
        self.delay = Some(seconds);
        self
    }

    pub(super) fn to_json(&self) -> Json {
        let mut object = ObjectBuilder::new();
        object.set("protocol", self.protocol.as_str());
        object.set_if_some("path", self.path.as_deref());
        object.set_if_some(
            "command",
            self.command.as_ref().map(|command| json!({ "value": command })),
        );
        object
            .set_if_some("portIndex", self.port_index)
            .set_if_some("port", self.port);
        object.set_if_some("gracePeriodSeconds", self.grace);
        object.set_if_some("intervalSeconds", self.interval);
        object.set_if_some("timeoutSeconds", self.timeout);
        object.set_if_some("maxConsecutiveFailures", self.failures);
        object.set_if_some("delaySeconds", self.delay);
        object.build()
    }
}

/// Readiness check, which tells Marathon during a deployment whether a new instance is ready for work. An app can have
/// only one readiness check. Requires Marathon 1.0 or later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadinessCheck {
    pub(super) port_name: String,
    pub(super) path: String,
    pub(super) interval: Option<u32>,
    pub(super) timeout: Option<u32>,
}

impl ReadinessCheck {
    /// Creates a check that requests `path` from the port named `port_name` until the response has status 200.
    #[must_use]
    pub fn http(port_name: impl Into<String>, path: impl Into<String>) -> Self {
        Self {
            port_name: port_name.into(),
            path: path.into(),
            interval: None,
            timeout: None,
        }
    }

    /// Sets the time between checks.
    #[must_use]
    pub const fn interval_seconds(mut self, seconds: u32) -> Self {
        self.interval = Some(seconds);
        self
    }

    /// Sets the timeout of a check. It must be shorter than the interval.
    #[must_use]
    pub const fn time_out_seconds(mut self, seconds: u32) -> Self {
        self.timeout = Some(seconds);
        self
    }

    pub(super) fn to_json(&self) -> Json {
        let mut object = ObjectBuilder::new();
        object.set("protocol", "HTTP").set("path", self.path.as_str());
        object.set("portName", self.port_name.as_str());
        object
            .set_if_some("intervalSeconds", self.interval)
            .set_if_some("timeoutSeconds", self.timeout);
        object.build()
    }
}
