//! Kickstart files, which automate the installation of distributions in the Red Hat family.

use super::error::{MachineError, Result};
use super::network::{Subnet, static_subnet};
use super::provider::named_method;
use super::{Addresses, Files, MachineSpec, Network, Provider, Request};
use crate::words::HostName;
use crate::words::shell::quote;
use crate::words::url::Url;
use std::collections::BTreeMap;

/// A provider that writes kickstart files for machines that the user boots manually. The provider's name is
/// `kickstart`.
///
/// [`Machine::IMAGE`](super::Machine::IMAGE) is the URL of an installation tree, or `cdrom`.
#[derive(Debug, Clone)]
#[must_use]
pub struct Kickstart {
    name: String,
    disk: String,
    network: Option<Network>,
    additions: String,
}

impl Kickstart {
    /// Creates the provider. The installer erases `disk`, such as `sda`, and does not touch any other disk.
    pub fn erasing(disk: impl Into<String>) -> Self {
        Self {
            name: "kickstart".to_owned(),
            disk: disk.into(),
            network: None,
            additions: String::new(),
        }
    }

    named_method!();

    /// Gives each machine its declared address as a static address in `network`, instead of using DHCP.
    pub fn network(mut self, network: impl Into<Network>) -> Self {
        self.network = Some(network.into());
        self
    }

    /// Adds kickstart commands or sections to each file, after the generated commands.
    pub fn with<D>(mut self, text: impl crate::words::Text<D>) -> Self {
        let text = text.as_text();
        let lines = text.trim_start_matches('\u{feff}').lines();
        self.additions.extend(lines.flat_map(|line| [line, "\n"]));
        self
    }
}

impl Provider for Kickstart {
    fn name(&self) -> &str {
        &self.name
    }

    fn files(&self, request: &Request) -> Result<Files> {
        let Self { disk, additions, .. } = self;
        if disk.is_empty() || !disk.chars().all(|c| c.is_ascii_alphanumeric() || "/-_.:".contains(c)) {
            return Err(MachineError::invalid(
                format!("invalid disk {disk:?}: expected one device, such as `sda` or `disk/by-id/…`"),
                "correct the argument of `Kickstart::erasing`",
            ));
        }
        let subnet = static_subnet(self.network.as_ref(), request)?;
        let mut files = Files::new();
        for (machine, seed) in &request.machines {
            let (source, network) = (
                installation_source_command(machine)?,
                network_command(machine, subnet.as_ref()),
            );
            let script = seed.script(machine);
            let text = format!(
                "text
{source}
lang en_US.UTF-8
keyboard us
timezone UTC --utc
{network}
rootpw --lock
services --enabled=sshd
ignoredisk --only-use={disk}
clearpart --all --initlabel --drives={disk}
bootloader
autopart --nohome
reboot
{additions}
%packages
@core
openssh-server
sudo
%end

%post --erroronfail
{script}%end
"
            );
            files.insert(machine.file("ks.cfg"), text);
        }
        Ok(files)
    }

    fn apply(&self, request: &Request) -> Result<BTreeMap<HostName, Addresses>> {
        Ok(request.unchanged_addresses())
    }

    fn manual_step(&self) -> Option<&str> {
        Some("boot the installer on each new machine, and pass hosts/NAME/ks.cfg with `inst.ks=`")
    }
}

fn installation_source_command(machine: &MachineSpec) -> Result<String> {
    let image = machine.checked_image("the URL of an installation tree, or `cdrom`", |image| {
        image == "cdrom" || Url::parse(image).is_some_and(|url| matches!(url.scheme, "http" | "https" | "ftp"))
    })?;
    Ok(match image {
        "cdrom" => image.to_owned(),
        url => format!("url --url={}", quote(url)),
    })
}

fn network_command(machine: &MachineSpec, subnet: Option<&Subnet>) -> String {
    let device = machine.mac.as_deref().unwrap_or("link");
    let command = format!("network --device={device} --activate --hostname={}", machine.name);
    let (Some(subnet), Some(address)) = (subnet, &machine.address) else {
        return format!("{command} --bootproto=dhcp");
    };
    let name_servers = match subnet.name_servers.as_slice() {
        [] => "--nodns".to_owned(),
        servers => format!("--nameserver={}", servers.join(",")),
    };
    let (netmask, gateway) = (subnet.netmask(), subnet.gateway);
    format!("{command} --bootproto=static --ip={address} --netmask={netmask} --gateway={gateway} {name_servers}")
}
