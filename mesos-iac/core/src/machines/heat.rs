//! Templates for OpenStack Heat.

use super::error::{MachineError, Result};
use super::network::{ALL_ADDRESSES, DEFAULT_RANGE, parse_range};
use super::provider::{merge_json, named_method};
use super::spec::Flavor;
use super::store::{read_if_exists, write_private_file};
use super::tool::Tool;
use super::{Addresses, Files, MachineSpec, Network, Provider, Request};
use crate::words::HostName;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

const TEMPLATE_FILE: &str = "template.json";
/// Name of the file that stores a copy of the last successfully applied template.
const APPLIED_TEMPLATE_FILE: &str = "applied.json";

const DEFAULT_FLAVORS: [(&str, u32, u32); 4] = [
    ("m1.small", 1, 2048),
    ("m1.medium", 2, 4096),
    ("m1.large", 4, 8192),
    ("m1.xlarge", 8, 16_384),
];

/// A provider that creates a Heat stack by running the `openstack` command. The provider's name is `heat`.
///
/// The stack has a network, a router and a security group. Each machine gets a floating IP address for SSH.
#[derive(Debug, Clone)]
#[must_use]
pub struct Heat {
    name: String,
    network: Network,
    external_network: String,
    has_floating_ips: bool,
    ssh_from: String,
    flavors: Vec<Flavor>,
    additions: Json,
}

#[derive(Deserialize)]
struct Stack {
    description: Option<String>,
    stack_status: String,
}

#[derive(Deserialize)]
struct StackOutput {
    output_value: BTreeMap<HostName, Addresses>,
}

impl Default for Heat {
    fn default() -> Self {
        Self::new()
    }
}

impl Heat {
    /// Creates the provider. The `openstack` command reads the cloud settings and credentials from its usual
    /// environment variables and files.
    pub fn new() -> Self {
        Self {
            name: "heat".to_owned(),
            network: Network::new(DEFAULT_RANGE),
            external_network: "public".to_owned(),
            has_floating_ips: true,
            ssh_from: ALL_ADDRESSES.to_owned(),
            flavors: Vec::new(),
            additions: json!({}),
        }
        .flavors(DEFAULT_FLAVORS)
    }

    named_method!();

    /// Sets the network to create. Defaults to 10.0.0.0/16.
    pub fn network(mut self, network: impl Into<Network>) -> Self {
        self.network = network.into();
        self
    }

    /// Selects the existing external network to which the stack's router connects. Defaults to `public`.
    pub fn external_network(mut self, name: impl Into<String>) -> Self {
        self.external_network = name.into();
        self
    }

    /// Turns off the allocation of floating IP addresses. SSH then connects to the machines' private addresses, for
    /// example through a VPN or a jump host.
    pub fn without_floating_ips(mut self) -> Self {
        self.has_floating_ips = false;
        self
    }

    /// Allows SSH connections only from this range, such as `203.0.113.0/24`. Defaults to all addresses.
    pub fn ssh_from(mut self, range: impl Into<String>) -> Self {
        self.ssh_from = range.into();
        self
    }

    /// Sets the flavors that the cloud offers, each as its name, number of processors and memory in MiB. The defaults
    /// range from `m1.small` to `m1.xlarge`.
    pub fn flavors<N: Into<String>>(mut self, flavors: impl IntoIterator<Item = (N, u32, u32)>) -> Self {
        self.flavors = flavors
            .into_iter()
            .map(|(name, cpus, memory)| (name.into(), cpus, memory))
            .collect();
        self
    }

    /// Merges a JSON object into the template, to add resources or override properties.
    pub fn with(mut self, addition: Json) -> Self {
        merge_json(&mut self.additions, addition);
        self
    }

    fn build_template(&self, request: &Request) -> Result<Json> {
        let (mut resources, mut outputs) = (self.network_resources(request)?, Map::new());
        for machine in request.specs() {
            let addresses = self.add_port(machine, &mut resources);
            self.add_server(machine, &mut resources)?;
            outputs.insert(machine.name.to_string(), addresses);
        }
        let mut template = json!({
            "heat_template_version": "2018-08-31",
            "resources": resources,
            "outputs": { "machines": { "value": outputs } },
        });
        merge_json(&mut template, self.additions.clone());
        merge_json(&mut template, json!({ "description": stack_description(request) }));
        Ok(template)
    }

    fn network_resources(&self, request: &Request) -> Result<Json> {
        parse_range(&self.ssh_from)?;
        let subnet = self.network.check(request, 1)?;
        // The network's DHCP servers take their own addresses from the subnet's allocation pool. Limit the pool to a
        // range that contains no declared host address, so that the addresses cannot collide.
        let [start, end] = subnet.largest_free_range().ok_or_else(|| {
            let message = format!("network {} has no free address for its DHCP server", subnet.range);
            MachineError::invalid(message, "pass a larger range to `.network(…)`")
        })?;
        Ok(json!({
            "network": build_resource("OS::Neutron::Net", json!({ "name": request.cluster })),
            "subnet": build_resource("OS::Neutron::Subnet", json!({
                "network": resource_reference("network"),
                "cidr": subnet.range,
                "gateway_ip": subnet.gateway,
                "dns_nameservers": subnet.name_servers,
                "allocation_pools": [{ "start": start, "end": end }],
            })),
            "router": build_resource("OS::Neutron::Router", json!({
                "external_gateway_info": { "network": self.external_network },
            })),
            "router-interface": build_resource("OS::Neutron::RouterInterface", json!({
                "router": resource_reference("router"),
                "subnet": resource_reference("subnet"),
            })),
            "security-group": build_resource("OS::Neutron::SecurityGroup", json!({ "rules": [
                { "protocol": "tcp", "port_range_min": 22, "port_range_max": 22, "remote_ip_prefix": self.ssh_from },
                { "remote_mode": "remote_group_id" },
            ] })),
        }))
    }

    /// Adds the Neutron port and floating IP address of a machine to `resources`. Returns the Heat expressions that
    /// evaluate to the machine's addresses.
    fn add_port(&self, machine: &MachineSpec, resources: &mut Json) -> Json {
        let [port, floating_ip] = ["port", "floating-ip"].map(|kind| format!("{kind}-{}", machine.name));
        let mut fixed_ip = json!({ "subnet": resource_reference("subnet") });
        if let Some(address) = &machine.address {
            fixed_ip["ip_address"] = json!(address);
        }
        let properties = json!({
            "network": resource_reference("network"),
            "fixed_ips": [fixed_ip],
            "mac_address": machine.mac,
            "security_groups": [resource_reference("security-group")],
        });
        resources[&port] = build_resource("OS::Neutron::Port", properties);
        let mut addresses = json!({ "address": { "get_attr": [port, "fixed_ips", 0, "ip_address"] } });
        if self.has_floating_ips {
            let properties = json!({ "floating_network": self.external_network, "port_id": resource_reference(&port) });
            resources[&floating_ip] = build_resource("OS::Neutron::FloatingIP", properties);
            resources[&floating_ip]["depends_on"] = json!("router-interface");
            addresses["connect"] = json!({ "get_attr": [floating_ip, "floating_ip_address"] });
        }
        addresses
    }

    fn add_server(&self, machine: &MachineSpec, resources: &mut Json) -> Result<()> {
        let name = &machine.name;
        let image = machine.checked_image("the name or ID of an image of the cloud", |_| true)?;
        let mut properties = json!({
            "name": name,
            "flavor": machine.choose_flavor(&self.flavors)?,
            "networks": [{ "port": resource_reference(&format!("port-{name}")) }],
            "config_drive": true,
            "user_data": { "get_file": machine.file("user-data") },
            "user_data_format": "RAW",
            "user_data_update_policy": "IGNORE",
        });
        if let Some(size) = machine.disk_gib {
            let disk = json!({ "image": image, "volume_size": size, "boot_index": 0, "delete_on_termination": true });
            properties["block_device_mapping_v2"] = json!([disk]);
        } else {
            properties["image"] = json!(image);
        }
        if let Some(group) = &machine.apart {
            let group = format!("apart-{group}");
            resources[&group] = build_resource("OS::Nova::ServerGroup", json!({ "policies": ["anti-affinity"] }));
            properties["scheduler_hints"] = json!({ "group": resource_reference(&group) });
        }
        let server = format!("server-{name}");
        resources[&server] = build_resource("OS::Nova::Server", properties);
        for (number, size) in (1..).zip(&machine.data_disks_gib) {
            let disk = format!("disk-{number}-{name}");
            resources[&disk] = build_resource(
                "OS::Cinder::Volume",
                json!({ "size": size, "volume_type": machine.disk_type }),
            );
            let properties =
                json!({ "instance_uuid": resource_reference(&server), "volume_id": resource_reference(&disk) });
            resources[format!("attachment-{number}-{name}")] =
                build_resource("OS::Cinder::VolumeAttachment", properties);
        }
        Ok(())
    }

    /// Returns the name of the Heat stack. The prefix `mesos-iac-` ensures that the name starts with a letter, as Heat
    /// requires.
    fn stack_name(&self, request: &Request) -> String {
        format!("mesos-iac-{}-{}", request.cluster, self.name)
    }

    /// Returns the Heat stack if it exists. Fails if the stack was launched from another machine directory
    /// (`--machines`). This machine directory has no records of that stack's servers, so an update would destroy them.
    fn find_stack(&self, request: &Request) -> Result<Option<Stack>> {
        let name = self.stack_name(request);
        match openstack_tool(request).run_for_json::<Stack>(&[
            "stack",
            "show",
            "--no-resolve-outputs",
            "-f",
            "json",
            &name,
        ]) {
            Ok(stack) if stack.description == Some(stack_description(request)) => Ok(Some(stack)),
            Ok(_) => Err(MachineError::invalid(
                format!("stack {name} exists, but was not launched from this machine directory"),
                "select its directory with `--machines`, or rename the cluster",
            )),
            Err(MachineError::Tool { output, .. }) if output.contains("Stack not found") => Ok(None),
            Err(error) => Err(error),
        }
    }
}

impl Provider for Heat {
    fn name(&self) -> &str {
        &self.name
    }

    fn files(&self, request: &Request) -> Result<Files> {
        let mut files = request.user_data();
        files.insert(
            TEMPLATE_FILE.to_owned(),
            format!("{:#}\n", self.build_template(request)?),
        );
        Ok(files)
    }

    fn preview(&self, request: &Request) -> Result<Vec<String>> {
        let (name, applied) = (self.stack_name(request), read_applied_template(request)?);
        let stack = self.find_stack(request)?;
        if stack.is_none() && !applied.is_null() {
            // An earlier `launch` created the stack, but the stack is not found now. The user may have selected the
            // wrong OpenStack project. Fail, because `terminate` would otherwise drop the records of machines that are
            // still running.
            let file = request.directory.join(APPLIED_TEMPLATE_FILE);
            return Err(MachineError::invalid(
                format!("missing stack {name}, which an earlier `launch` created"),
                format!(
                    "check the cloud and project of `openstack`; if the stack was deleted, remove {} and run `terminate`",
                    file.display()
                ),
            ));
        }
        if request.machines.is_empty() {
            return Ok(stack.iter().map(|_| format!("delete stack {name}")).collect());
        }
        let resources = |template: &Json| template["resources"].as_object().cloned().unwrap_or_default();
        let (old, new) = (resources(&applied), resources(&self.build_template(request)?));
        let changed = new.iter().filter_map(|(name, resource)| match old.get(name) {
            None => Some(format!("create {name}")),
            Some(old) => (old != resource).then(|| format!("update or replace {name}")),
        });
        let deleted = old
            .keys()
            .filter(|name| !new.contains_key(*name))
            .map(|name| format!("delete {name}"));
        let unfinished = stack.filter(|stack| !stack.is_complete());
        let repair = unfinished.map(|stack| format!("update stack {name}, whose status is {}", stack.stack_status));
        Ok(repair.into_iter().chain(changed).chain(deleted).collect())
    }

    fn apply(&self, request: &Request) -> Result<BTreeMap<HostName, Addresses>> {
        let (tool, name, stack) = (
            openstack_tool(request),
            self.stack_name(request),
            self.find_stack(request)?,
        );
        let copy = request.directory.join(APPLIED_TEMPLATE_FILE);
        if request.machines.is_empty() {
            // Empty the file `copy` before deleting the stack, so that an interrupted `terminate` can be repeated.
            // `preview` would fail if the stack were missing and the file still contained a template.
            write_private_file(&copy, "")?;
            if stack.is_some() {
                tool.run(&["stack", "delete", "--yes", "--wait", &name])?;
            }
            return Ok(BTreeMap::new());
        }
        let template = self.build_template(request)?;
        if !stack.as_ref().is_some_and(Stack::is_complete) || read_applied_template(request)? != template {
            let verb = stack.map_or("create", |_| "update");
            tool.run(&["stack", verb, "--wait", "--template", TEMPLATE_FILE, &name])?;
            write_private_file(&copy, &template.to_string())?;
        }
        let output: StackOutput = tool.run_for_json(&["stack", "output", "show", "-f", "json", &name, "machines"])?;
        Ok(output.output_value)
    }
}

impl Stack {
    fn is_complete(&self) -> bool {
        self.stack_status.ends_with("_COMPLETE")
    }
}

fn openstack_tool(request: &Request) -> Tool<'_> {
    Tool {
        program: "openstack",
        fallback: None,
        directory: &request.directory,
    }
}

/// Returns the last applied template. Returns JSON `null` if no valid copy is stored.
fn read_applied_template(request: &Request) -> Result<Json> {
    let text = read_if_exists(&request.directory.join(APPLIED_TEMPLATE_FILE))?;
    Ok(text
        .and_then(|text| serde_json::from_str(&text).ok())
        .unwrap_or_default())
}

fn stack_description(request: &Request) -> String {
    format!(
        "Cluster {} of mesos-iac, machine directory {}",
        request.cluster, request.id
    )
}

/// Builds a Heat resource of type `type_name`, and omits all properties whose value is null.
fn build_resource(type_name: &str, mut properties: Json) -> Json {
    if let Json::Object(properties) = &mut properties {
        properties.retain(|_, value| !value.is_null());
    }
    json!({ "type": type_name, "properties": properties })
}

fn resource_reference(resource: &str) -> Json {
    json!({ "get_resource": resource })
}
