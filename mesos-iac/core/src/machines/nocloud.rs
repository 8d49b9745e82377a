//! Writes the first-boot configuration files for cloud-init's data source `NoCloud`.

use super::error::Result;
use super::network::{Subnet, static_subnet};
use super::provider::named_method;
use super::{Addresses, Files, MachineSpec, Network, Provider, Request};
use crate::words::HostName;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// A provider that writes cloud-init configuration files for virtual machines that the user starts manually. The
/// provider's name is `nocloud`.
#[derive(Debug, Clone)]
#[must_use]
pub struct NoCloud {
    name: String,
    network: Option<Network>,
}

impl Default for NoCloud {
    fn default() -> Self {
        Self::new()
    }
}

impl NoCloud {
    /// Creates the provider. Machines get their addresses by DHCP.
    pub fn new() -> Self {
        Self {
            name: "nocloud".to_owned(),
            network: None,
        }
    }

    named_method!();

    /// Gives each machine its declared address as a static address in `network`. A host that declares an address must
    /// then also set [`Machine::MAC`](super::Machine::MAC), which identifies the network card to configure.
    pub fn network(mut self, network: impl Into<Network>) -> Self {
        self.network = Some(network.into());
        self
    }
}

impl Provider for NoCloud {
    fn name(&self) -> &str {
        &self.name
    }

    fn files(&self, request: &Request) -> Result<Files> {
        let subnet = static_subnet(self.network.as_ref(), request)?;
        let mut files = request.user_data();
        for (machine, seed) in &request.machines {
            // Derive the instance ID from the host key's fingerprint. cloud-init installs a host key only once per
            // instance ID, so a new key needs a new ID.
            let id = seed.fingerprint.to_string().replace(|c: char| !c.is_alphanumeric(), "");
            let metadata = json!({ "instance-id": id, "local-hostname": machine.name });
            files.insert(machine.file("meta-data"), format!("{metadata:#}\n"));
            if let (Some(subnet), Some(address)) = (&subnet, &machine.address) {
                let config = network_config(machine, address, subnet)?;
                files.insert(machine.file("network-config"), format!("{config:#}\n"));
            }
        }
        Ok(files)
    }

    fn apply(&self, request: &Request) -> Result<BTreeMap<HostName, Addresses>> {
        Ok(request.unchanged_addresses())
    }

    fn manual_step(&self) -> Option<&str> {
        Some("start each new machine with a volume labeled `cidata` that contains the files of hosts/NAME")
    }
}

fn network_config(machine: &MachineSpec, address: &str, subnet: &Subnet) -> Result<Json> {
    let mac = machine.mac.as_ref().ok_or_else(|| {
        machine.error(
            format!("missing hardware address of the network card for {address}"),
            "set `Machine::MAC`, or remove `.network(…)` to use DHCP",
        )
    })?;
    Ok(json!({
        "version": 1,
        "config": [{
            "type": "physical",
            "name": "eth0",
            "mac_address": mac,
            "subnets": [{
                "type": "static",
                "address": format!("{address}/{}", subnet.prefix),
                "gateway": subnet.gateway,
                "dns_nameservers": subnet.name_servers,
            }],
        }],
    }))
}
