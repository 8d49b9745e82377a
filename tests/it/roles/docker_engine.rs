//! Tests the settings of the example `docker_engine` that the tests on hosts do not cover.

use crate::examples::docker_engine::{Docker, Settings};
use crate::support::run_role_test;
use mesos_iac::prelude::*;

#[test]
fn role_docker_engine() {
    let test = mesos_iac::test_role!(Docker)
        .on([Os::ubuntu("24.04"), Os::fedora("41")])
        .case("channel", |host| host.set(Settings::CHANNEL, "test"))
        .case("pinned", |host| host.set(Settings::VERSION, Some("5:27.3.1-1".into())))
        .rejects("unknown release", |host| host.os(Os::debian("10")))
        .rejects("expected a JSON object", |host| host.set(Settings::DAEMON_JSON, "[]"));

    run_role_test(test)
        .host("fedora-41-pinned")
        .assert(package("docker-ce-cli").version("5:27.3.1-1"));
}
