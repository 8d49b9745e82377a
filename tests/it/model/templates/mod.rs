//! Tests templates in Ansible's dialect, filters of users, and saved facts.

mod answers;
mod dialect;
mod facts;

use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

/// Returns the text of `/out` after a run on the host `web`, or the problems of the definition.
fn rendered(cluster: &Cluster) -> String {
    match FakeCluster::new(cluster) {
        Ok(mut fakes) => {
            assert_eq!(fakes.apply().failures(), [""; 0]);
            fakes.host("web").system().text("/out").unwrap()
        }
        Err(problems) => problems.to_string(),
    }
}
