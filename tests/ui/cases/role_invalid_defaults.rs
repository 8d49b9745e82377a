use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "wrapper")]
#[defaults(PORT, 80)]
#[defaults(PORT = 80, PORT = 81)]
struct Wrapper;

fn main() {}
