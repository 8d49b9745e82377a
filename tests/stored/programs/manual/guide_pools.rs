//! docs/guide/pools.md

mod line_8 {
use mesos_iac::pools::pool;
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "worker")]
#[resource(package("nginx"))]
struct Worker;

fn cluster() -> Result<Cluster> {
    Cluster::new("shop").pool(pool("workers").role(Worker).at_most(500)).build()
}
}
