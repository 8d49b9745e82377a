//! A cluster with two environments. Production overrides a default of the wrapper.

use cache::Cache;
use company::SessionCache;
use mesos_iac::prelude::*;

fn cluster() -> Result<Cluster> {
    let production = hosts("cache-[1-2]").addrs(["192.0.2.1", "192.0.2.2"]);
    Cluster::new("shop")
        .role(SessionCache)
        .environment(attributes_of("staging"))
        .environment(attributes_of("production").set(Cache::MEMORY, 2048))
        .hosts(host("test").addr("192.0.2.9").environment("staging"))
        .hosts(production.environment("production"))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}

fn hosts_match_the_snapshot() {
    mesos_iac::assert_grouped_snapshot!("cluster", cluster());
}
