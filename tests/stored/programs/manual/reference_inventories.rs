//! docs/reference/inventories.md

mod line_6 {
fn main() {
use mesos_iac::import::ansible;
use mesos_iac::prelude::*;
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};

const HOSTS: &str = "
[primaries]
zk-1 ip=10.0.0.1 zoo_id=1 consul_bootstrap=true

[workers]
worker-[01:20] ansible_user=admin
";

fn cluster() -> Result<Cluster> {
    let inventory = ansible::ini("hosts", HOSTS)?; // or: ansible::read("inventories/production")?
    let cluster = Cluster::new("lab")
        .hosts(inventory.group("all").os(Os::debian("12")))
        .hosts_in(inventory.group("primaries"), |host| host.role(ZooKeeper::new()))
        .build()?;
    inventory
        .attributes()
        .named("zoo_id", ZooKeeperHost::ID)
        .address_from("ip")
        .ignore(["consul_*"])
        .apply_to(cluster)
}

assert_eq!(cluster().unwrap().compile().unwrap().hosts.len(), 21);
}
}

mod line_142 {
fn main() {
use mesos_iac::import::ansible::{self, VaultPasswords};

let passwords = VaultPasswords::from_env().unwrap();
let inventory = ansible::read_encrypted("inventories/production", &passwords).unwrap();
}
}

mod line_157 {
fn main() {
use mesos_iac::import::stacki;
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Site {
    rack: u16,
    is_master: bool,
}

const HOSTS: &str = "
NAME,APPLIANCE,RACK,RANK,IP,MAC,INTERFACE,NETWORK
backend-0-0,backend,0,0,10.1.255.254,02:00:00:00:00:01,eth0,private
";
const ATTRIBUTES: &str = "
target,is_master
global,false
backend-0-0,true
";

fn cluster() -> Result<Cluster> {
    let table = stacki::hosts("hosts.csv", HOSTS)?; // or: stacki::read_hosts("hosts.csv")?
    let cluster = Cluster::new("lab").appliance(appliance("backend")).hosts(table.all()).build()?;
    let cluster = table.attributes().ignore(["rank", "mac", "interface", "network"]).apply_to(cluster)?;
    stacki::attributes("attributes.csv", ATTRIBUTES)?.attributes().apply_to(cluster)
}

assert_eq!(cluster().unwrap().assignments(0, "is_master").len(), 2);
}
}
