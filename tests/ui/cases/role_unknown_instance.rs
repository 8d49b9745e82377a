use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "site", instance = name)]
#[resource(package("nginx"))]
struct Site {
    domain: String,
}

fn main() {}
