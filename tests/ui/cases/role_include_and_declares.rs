use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "time")]
#[resource(package("chrony"))]
struct Time;

#[derive(Role, Clone)]
#[role(name = "base")]
#[include(Time)]
struct Base;

impl Declares for Base {
    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

fn main() {}
