use crate::workloads::json::{ObjectBuilder, string_pairs_to_json};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Protocol of a port.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Protocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
    /// UDP and TCP. Only for port mappings. Requires Marathon 1.0 or later.
    UdpAndTcp,
}

impl Protocol {
    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::UdpAndTcp => "udp,tcp",
        }
    }
}

/// Port requested from a Mesos agent by an app that uses the host network.
///
/// The port number is the service port, on which load balancers expose the app. If the number is 0, Marathon chooses
/// one. The port on which an instance listens may differ from the service port, unless [`App::require_ports`] is set.
/// The instance finds its own port in the environment variable `$PORT0`.
///
/// [`App::require_ports`]: super::App::require_ports
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Port {
    pub(super) number: u16,
    pub(super) protocol: Protocol,
    pub(super) name: Option<String>,
    pub(super) labels: BTreeMap<String, String>,
}

impl Port {
    /// Creates a TCP port with this number.
    #[must_use]
    pub fn new(number: u16) -> Self {
        Self {
            number,
            ..Self::default()
        }
    }

    /// Sets the name by which readiness checks and service discovery refer to the port.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// Sets the protocol to UDP.
    #[must_use]
    pub const fn udp(mut self) -> Self {
        self.protocol = Protocol::Udp;
        self
    }

    /// Adds a label.
    #[must_use]
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    /// Returns whether the port has settings besides its number.
    pub(super) fn has_extra_settings(&self) -> bool {
        self.name.is_some() || !self.labels.is_empty() || self.protocol != Protocol::Tcp
    }

    pub(super) fn to_json(&self) -> Json {
        let mut object = ObjectBuilder::new();
        object.set("port", self.number).set("protocol", self.protocol.as_str());
        object.set_if_some("name", self.name.as_deref());
        if !self.labels.is_empty() {
            object.set("labels", string_pairs_to_json(&self.labels));
        }
        object.build()
    }
}

impl From<u16> for Port {
    fn from(number: u16) -> Self {
        Self::new(number)
    }
}

/// Mapping from a Mesos agent's port to a container's port. Not available for containers on the host network.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct PortMapping {
    pub(super) container: u16,
    pub(super) host: Option<u16>,
    pub(super) service: Option<u16>,
    pub(super) protocol: Protocol,
    pub(super) name: Option<String>,
    pub(super) labels: BTreeMap<String, String>,
}

impl PortMapping {
    /// Creates a mapping for the given container port. If that port is 0, the container uses the same port number as
    /// the host.
    #[must_use]
    pub fn new(container: u16) -> Self {
        Self {
            container,
            host: Some(0),
            ..Self::default()
        }
    }

    /// Sets the port on the Mesos agent. Defaults to 0, which lets Mesos choose a port.
    #[must_use]
    pub const fn host_port(mut self, port: u16) -> Self {
        self.host = Some(port);
        self
    }

    /// Publishes no port on the Mesos agent, so the port is reachable only within the container's network. Not allowed
    /// on a bridge network.
    #[must_use]
    pub const fn not_on_host(mut self) -> Self {
        self.host = None;
        self
    }

    /// Sets the port on which load balancers expose the service. By default, Marathon chooses one.
    #[must_use]
    pub const fn service_port(mut self, port: u16) -> Self {
        self.service = Some(port);
        self
    }

    /// Sets the protocol. Defaults to TCP.
    #[must_use]
    pub const fn protocol(mut self, protocol: Protocol) -> Self {
        self.protocol = protocol;
        self
    }

    /// Sets the name. Requires Marathon 1.0 or later.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// Adds a label. Requires Marathon 1.0 or later.
    #[must_use]
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    pub(super) fn to_json(&self) -> Json {
        let mut object = ObjectBuilder::new();
        object.set("containerPort", self.container);
        object
            .set_if_some("hostPort", self.host)
            .set_if_some("servicePort", self.service);
        object.set("protocol", self.protocol.as_str());
        object.set_if_some("name", self.name.as_deref());
        if !self.labels.is_empty() {
            object.set("labels", string_pairs_to_json(&self.labels));
        }
        object.build()
    }
}

impl From<u16> for PortMapping {
    fn from(container: u16) -> Self {
        Self::new(container)
    }
}
