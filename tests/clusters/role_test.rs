//! A test of a role that `tests/hosts/lab` runs on lab hosts.

use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "restless")]
#[resource(command(["touch", "/srv/touched"]).unless(["false"]))]
struct Restless;

#[derive(Role, Clone)]
#[role(name = "with-download")]
#[resource(package("jq"))]
struct WithDownload;

/// Fake hosts pass all cases. In a lab, `restless` and `unverified` must fail.
pub(crate) fn run() {
    mesos_iac::test_role!(super::reuse::Server)
        .hosts(2)
        .case("download", |host| host.role(WithDownload))
        .case("restless", |host| host.role(Restless))
        .case("unverified", |host| host)
        .verify("*", ["systemctl", "is-active", "cache"])
        .verify("*-download", ["jq", "--version"])
        .verify("*-unverified", ["cat", "/missing"])
        .then("more memory", |cluster| {
            cluster.set(super::reuse::Cache::MEMORY_MIB, 128)
        })
        .verify("*", ["grep", "-qx", "-e", "-m 128", super::reuse::CONFIG])
        .run();
}
