use super::mesos::{Daemon, read_mesos};
use super::{haproxy, marathon, zoo_cfg};
use crate::lint::LintHost;
use crate::words::ResourceId;
use std::ops::RangeInclusive;

/// A daemon that listens on a TCP port or a range of ports.
#[derive(Debug)]
pub(crate) struct Listener<'c> {
    pub(crate) ports: RangeInclusive<u16>,
    /// Address on which the daemon listens, or `None` for all addresses.
    pub(crate) address: Option<String>,
    /// Description for lint messages, such as `Marathon (default port)`. It names the daemon and where its port is set.
    pub(crate) description: String,
    /// Resource that sets the port, or `None` for a default port.
    pub(crate) id: Option<&'c ResourceId>,
}

/// Returns the daemons that listen on TCP ports on a host. Each port is the configured one, or else the daemon's
/// default.
pub(crate) fn read_listeners<'c>(host: &LintHost<'c>) -> Vec<Listener<'c>> {
    let mut listeners = Vec::new();
    for daemon in Daemon::BOTH {
        let Some(mesos) = read_mesos(host, daemon) else {
            continue;
        };
        let setting = mesos.get("port");
        listeners.extend(mesos.port().map(|port| Listener {
            ports: port..=port,
            address: None,
            description: match setting {
                Some(setting) => format!("the Mesos {daemon} (set by {})", setting.source),
                None => format!("the Mesos {daemon} (default port)"),
            },
            id: setting.and_then(|setting| setting.id),
        }));
    }
    if let Some(marathon) = marathon::read_marathon(host) {
        let setting = marathon.get("http_port");
        let port = setting.map_or(Some(8080), |setting| setting.value.trim().parse().ok());
        let is_disabled = marathon.get("disable_http").is_some();
        listeners.extend(port.filter(|_| !is_disabled).map(|port| Listener {
            ports: port..=port,
            address: None,
            description: match setting {
                Some(setting) => format!("Marathon (set by {})", setting.source),
                None => "Marathon (default port)".to_owned(),
            },
            id: setting.and_then(|setting| setting.id),
        }));
    }
    for config in zoo_cfg::read_configs(host) {
        let mut add = |port: Option<u16>, purpose: &str| {
            listeners.extend(port.map(|port| Listener {
                ports: port..=port,
                address: None,
                description: format!("ZooKeeper ({purpose})"),
                id: Some(config.file.id),
            }));
        };
        add(config.client_port(), "client port");
        let own = config
            .id()
            .and_then(|id| config.servers.iter().find(|server| server.id == id));
        add(own.map(|server| server.ports.0), "peer port");
        add(own.map(|server| server.ports.1), "election port");
        let admin = config.get("admin.serverPort").and_then(|(port, _)| port.parse().ok());
        let is_disabled = config
            .get("admin.enableServer")
            .is_some_and(|(value, _)| value == "false");
        add(admin.filter(|_| !is_disabled), "AdminServer");
    }
    for (file, sections) in haproxy::read_configs(host) {
        for section in &sections {
            listeners.extend(section.bind_addresses().map(|(line, address, ports)| Listener {
                ports,
                address: (!matches!(address, "" | "*" | "0.0.0.0" | "::" | "[::]")).then(|| address.to_owned()),
                description: format!("HAProxy (line {} of {})", line.number, file.path),
                id: Some(file.id),
            }));
        }
    }
    listeners
}
