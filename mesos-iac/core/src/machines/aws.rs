//! The Terraform configuration for Amazon EC2.

use super::error::{MachineError, Result};
use super::network::{ALL_ADDRESSES, DEFAULT_RANGE, parse_range};
use super::terraform::{Target, add_output, block_label, escape_template, user_data_expression};
use super::{MachineSpec, Network, Request, Terraform};
use crate::model::Arch;
use serde_json::{Value as Json, json};

/// EC2 instance types to choose from. Each entry has the x86-64 name, the arm64 name, the number of CPUs and the memory
/// in GiB.
const INSTANCE_TYPES: [(&str, &str, u32, u32); 8] = [
    ("t3.small", "t4g.small", 2, 2),
    ("t3.medium", "t4g.medium", 2, 4),
    ("m6i.large", "m6g.large", 2, 8),
    ("m6i.xlarge", "m6g.xlarge", 4, 16),
    ("m6i.2xlarge", "m6g.2xlarge", 8, 32),
    ("m6i.4xlarge", "m6g.4xlarge", 16, 64),
    ("m6i.8xlarge", "m6g.8xlarge", 32, 128),
    ("m6i.16xlarge", "m6g.16xlarge", 64, 256),
];

/// Number of addresses that AWS reserves at the start of a subnet.
const RESERVED_ADDRESS_COUNT: u32 = 4;

/// Maximum size of a spread placement group in one availability zone.
const MAX_SPREAD_GROUP_SIZE: usize = 7;

/// Letters for the device names of additional disks, from `/dev/sdf` to `/dev/sdz`.
const DEVICE_LETTERS: &str = "fghijklmnopqrstuvwxyz";

/// Settings for Amazon EC2; see [`Terraform::aws`].
#[derive(Debug)]
pub struct Aws {
    region: String,
    zone: Option<String>,
    range: String,
    ssh_from: String,
}

impl Terraform<Aws> {
    /// Creates EC2 instances in a new VPC with one subnet. Each instance gets a public address for SSH.
    pub fn aws(region: impl Into<String>) -> Self {
        Self::for_target(Aws {
            region: region.into(),
            zone: None,
            range: DEFAULT_RANGE.to_owned(),
            ssh_from: ALL_ADDRESSES.to_owned(),
        })
    }

    /// Sets the availability zone. By default, AWS chooses one.
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.target.zone = Some(zone.into());
        self
    }

    /// Sets the address range of the VPC. Defaults to 10.0.0.0/16.
    pub fn network(mut self, range: impl Into<String>) -> Self {
        self.target.range = range.into();
        self
    }

    /// Allows SSH connections only from this range, such as `203.0.113.0/24`. Defaults to all addresses.
    pub fn ssh_from(mut self, range: impl Into<String>) -> Self {
        self.target.ssh_from = range.into();
        self
    }
}

impl Target for Aws {
    fn configuration(&self, request: &Request) -> Result<Json> {
        let mut configuration = json!({
            "terraform": { "required_providers": { "aws": { "source": "hashicorp/aws", "version": "~> 6.0" } } },
            "provider": { "aws": {
                "region": escape_template(&self.region),
                "default_tags": { "tags": { "mesos-iac-cluster": request.cluster } },
            } },
            "resource": self.network_resources(request)?,
        });
        for machine in request.specs() {
            let instance = add_instance(request, machine, &mut configuration["resource"])?;
            add_disks(machine, &instance, &mut configuration["resource"])?;
            add_output(
                &mut configuration,
                machine,
                &instance,
                Some("private_ip"),
                Some("public_ip"),
            );
        }
        Ok(configuration)
    }
}

impl Aws {
    fn network_resources(&self, request: &Request) -> Result<Json> {
        parse_range(&self.ssh_from)?;
        let subnet = Network::new(&self.range).check(request, RESERVED_ADDRESS_COUNT)?;
        if !(16..=28).contains(&subnet.prefix) {
            let message = format!("invalid network {}: AWS expects a prefix length of 16-28", self.range);
            return Err(MachineError::invalid(message, "correct the argument of `.network(…)`"));
        }
        let (vpc, group) = ("${aws_vpc.cluster.id}", "${aws_security_group.cluster.id}");
        Ok(json!({
            "aws_vpc": { "cluster": { "cidr_block": self.range, "tags": { "Name": request.cluster } } },
            "aws_subnet": { "cluster": {
                "vpc_id": vpc,
                "cidr_block": self.range,
                "availability_zone": self.zone.as_deref().map(escape_template),
                "map_public_ip_on_launch": true,
            } },
            "aws_internet_gateway": { "cluster": { "vpc_id": vpc } },
            "aws_route": { "internet": {
                "route_table_id": "${aws_vpc.cluster.main_route_table_id}",
                "destination_cidr_block": ALL_ADDRESSES,
                "gateway_id": "${aws_internet_gateway.cluster.id}",
            } },
            "aws_security_group": { "cluster": { "vpc_id": vpc } },
            "aws_vpc_security_group_ingress_rule": {
                "ssh": {
                    "security_group_id": group,
                    "ip_protocol": "tcp",
                    "from_port": 22,
                    "to_port": 22,
                    "cidr_ipv4": self.ssh_from,
                },
                "peers": { "security_group_id": group, "ip_protocol": "-1", "referenced_security_group_id": group },
            },
            "aws_vpc_security_group_egress_rule": {
                "all": { "security_group_id": group, "ip_protocol": "-1", "cidr_ipv4": ALL_ADDRESSES },
            },
        }))
    }
}

/// Adds the EC2 instance for `machine` to `resources`, and returns the instance's Terraform address.
fn add_instance(request: &Request, machine: &MachineSpec, resources: &mut Json) -> Result<String> {
    let image = machine.checked_image("the ID of an AMI, which starts with `ami-`", |image| {
        image.starts_with("ami-")
    })?;
    let is_arm = machine.arch == Some(Arch::aarch64());
    let types =
        INSTANCE_TYPES.map(|(x86, arm, cpus, gib)| (if is_arm { arm } else { x86 }.to_owned(), cpus, gib * 1024));
    let mut instance = json!({
        "ami": escape_template(image),
        "instance_type": escape_template(&machine.choose_flavor(&types)?),
        "subnet_id": "${aws_subnet.cluster.id}",
        "private_ip": machine.address,
        "vpc_security_group_ids": ["${aws_security_group.cluster.id}"],
        "root_block_device": { "volume_size": machine.disk_gib, "encrypted": true },
        "metadata_options": { "http_tokens": "required" },
        "user_data": user_data_expression(machine),
        "tags": { "Name": machine.name },
        "depends_on": ["aws_route.internet"],
        "lifecycle": { "ignore_changes": ["user_data"] },
    });
    if let Some(group) = &machine.apart {
        let size = request.specs().filter(|other| other.apart == machine.apart).count();
        if size > MAX_SPREAD_GROUP_SIZE {
            return Err(MachineError::invalid(
                format!(
                    "cannot place {size} machines of `{group}` apart: AWS allows {MAX_SPREAD_GROUP_SIZE} in one zone"
                ),
                "split the hosts into several appliances, or unset `Machine::APART`",
            ));
        }
        let group = block_label("apart", group);
        let name = format!("{}-{}-{group}-{}", request.cluster, machine.provider, request.id);
        resources["aws_placement_group"][&group] = json!({ "name": name, "strategy": "spread" });
        instance["placement_group"] = json!(format!("${{aws_placement_group.{group}.name}}"));
    }
    let label = block_label("host", machine.name.as_str());
    resources["aws_instance"][&label] = instance;
    Ok(format!("aws_instance.{label}"))
}

/// Adds the machine's data disks to `resources`. Each disk is a Terraform resource of its own, so that Terraform can
/// change the disks without replacing the EC2 instance.
fn add_disks(machine: &MachineSpec, instance: &str, resources: &mut Json) -> Result<()> {
    if machine.data_disks_gib.len() > DEVICE_LETTERS.len() {
        let problem = format!("too many data disks: expected at most {}", DEVICE_LETTERS.len());
        return Err(machine.error(problem, "set fewer, larger disks in `Machine::DATA_DISKS_GIB`"));
    }
    for (letter, size) in DEVICE_LETTERS.chars().zip(&machine.data_disks_gib) {
        let disk = block_label(&format!("sd{letter}"), machine.name.as_str());
        resources["aws_ebs_volume"][&disk] = json!({
            "availability_zone": "${aws_subnet.cluster.availability_zone}",
            "size": size,
            "type": escape_template(machine.disk_type.as_deref().unwrap_or("gp3")),
            "encrypted": true,
        });
        resources["aws_volume_attachment"][&disk] = json!({
            "device_name": format!("/dev/sd{letter}"),
            "volume_id": format!("${{aws_ebs_volume.{disk}.id}}"),
            "instance_id": format!("${{{instance}.id}}"),
            // Stop the instance before this disk is detached, because AWS cannot detach a mounted disk from a running
            // instance.
            "stop_instance_before_detaching": true,
        });
    }
    Ok(())
}
