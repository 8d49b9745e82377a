//! Defines two HAProxy hosts and an app for fake Marathons on the machine that runs the tests.

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::workloads::marathon::{app, docker};
use std::time::Duration;

pub(crate) fn cluster() -> Result<Cluster> {
    let polling = HaProxy::new().marathons(["198.18.0.1:8079", "198.18.0.1:8080"]);
    let chosen = match std::env::var("FOLLOW") {
        // With this interval, only events explain an update.
        Ok(_) => polling.clone().follow_events().every(Duration::from_secs(3600)),
        Err(_) => polling.clone(),
    };

    let marathon = MarathonElsewhere::at(([198, 18, 0, 1], 8081), Version::new(1, 5, 15));
    let web = |image| {
        app("/web")
            .container(docker(image))
            .deploy_within(Duration::from_secs(1))
    };
    Cluster::new("releases")
        .hosts(host("stream").role(chosen))
        .hosts(host("timer").role(polling).role(marathon))
        .workloads(std::env::var("IMAGE").map(web))
        .build()
}
