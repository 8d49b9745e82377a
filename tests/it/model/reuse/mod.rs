//! Tests the means of a published role: defaults, former names, and reports about values.

#[path = "../../../clusters/reuse.rs"]
pub(crate) mod cache;
mod defaults;
mod unread;
mod values;

use mesos_iac::prelude::*;

fn one(hosts: Hosts) -> ClusterBuilder {
    Cluster::new("lab").hosts(hosts)
}

fn warnings(cluster: &Cluster) -> Vec<String> {
    let found = mesos_iac::lint::check(cluster, &cluster.compile().unwrap()).found;
    found.into_iter().map(|finding| finding.problem.message).collect()
}

/// Returns the memory in the configuration of each host.
fn memory(cluster: Result<Cluster>) -> Vec<usize> {
    let test = mesos_iac::testing::test_hosts(cluster);
    let parse = |text: String| text.split_whitespace().nth(1).unwrap().parse().unwrap();
    test.hosts().map(|host| parse(host.text(cache::CONFIG))).collect()
}
