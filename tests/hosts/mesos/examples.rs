//! Tests that the examples for Debian 12 form a cluster on hosts that have only version 2 of control groups.

use super::cluster::HIDE_CGROUP_V1;
use super::packages::packages;
use crate::bed::{Bed, eventually};
use crate::examples::stage::Stage;
use crate::program::Program;
use std::time::Duration;

/// Applies an example whose last host is an agent, and waits until a master lists the agent as active.
fn assert_agent_becomes_active(bed: &Bed, program: Program<'_>, hosts: &'static [&'static str]) {
    let stage = Stage::new(bed, program, hosts);
    let (agent, masters) = hosts.split_last().unwrap();
    stage.run_on(agent, HIDE_CGROUP_V1);
    for host in hosts {
        packages().install(bed, stage.test_host(host));
    }
    stage.converge();
    eventually("an active agent", Duration::from_secs(120), || {
        (masters.iter()).any(|host| {
            stage
                .http_get(host, 5050, "/master/slaves")
                .contains(r#""active":true"#)
        })
    });
}

pub(super) fn stacki_mesos_starts_with_cgroup_v2(bed: &Bed) {
    let zookeeper = format!("zookeeper_ip={}", bed.address("stage-0"));
    let program = Program::example(bed, "stacki_mesos").with_options(["--set", &zookeeper]);
    assert_agent_becomes_active(bed, program, &["backend-0-0", "backend-0-1"]);
}

pub(super) fn cloud_native_stack_starts_with_cgroup_v2(bed: &Bed) {
    let hosts = &[
        "analytics-master-1",
        "analytics-master-2",
        "analytics-master-3",
        "analytics-agent-1",
    ];
    assert_agent_becomes_active(bed, Program::example(bed, "cloud_native_stack"), hosts);
}
