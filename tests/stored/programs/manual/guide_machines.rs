//! docs/guide/machines.md

mod line_6 {
use mesos_iac::machines::{Machine, Terraform};
use mesos_iac::prelude::*;

fn cluster() -> Result<Cluster> {
    Cluster::new("shop")
        .provider(Terraform::aws("eu-central-1").ssh_from("203.0.113.0/24"))
        .set(Machine::IMAGE, "ami-0123456789abcdef0")
        .appliance(appliance("web").set(Machine::CPUS, 4).set(Machine::APART, true))
        .hosts(hosts("web-[1-3]").appliance("web").user("deploy"))
        .build()
}
}

mod line_97 {
fn main() {
use mesos_iac::machines::{Terraform, json};

let provider = Terraform::resource("digitalocean_droplet", |machine, user_data| {
    json!({ "name": machine.name, "image": machine.image, "size": machine.flavor, "user_data": user_data })
})
.address_from("ipv4_address_private")
.connect_from("ipv4_address")
.with(json!({ "terraform": { "required_providers": { "digitalocean": { "source": "digitalocean/digitalocean" } } } }));
}
}
