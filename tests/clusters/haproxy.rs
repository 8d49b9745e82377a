//! Defines two HAProxy hosts in front of a simulated Marathon: one host serves apps by port, the other by host name.

use mesos_iac::prelude::*;
use mesos_iac::roles::haproxy::HaProxy;
use std::time::Duration;

/// Addresses of the simulated Marathon, on the machine that runs the tests. The first address does not answer.
const MARATHON_ADDRESSES: [&str; 2] = ["198.18.0.1:8079", "198.18.0.1:8080"];

/// Defines the cluster.
///
/// # Errors
/// The definition is invalid.
pub(crate) fn cluster() -> Result<Cluster> {
    let haproxy = HaProxy::new()
        .marathons(MARATHON_ADDRESSES)
        .every(Duration::from_secs(5));
    Cluster::new("haproxy")
        .hosts(host("stage-8").role(haproxy.clone().lowest_port(80)))
        .hosts(host("stage-9").role(haproxy.by_host_name("example.com")))
        .build()
}
