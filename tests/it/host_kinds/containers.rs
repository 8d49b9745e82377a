//! Tests without hosts: Docker and Podman.

use super::code::{is_simulated, rejects};
use crate::compile::{compile, compile_errors, edges};
use mesos_iac::Ledger;
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;

#[test]
fn invalid_containers_are_rejected() {
    let web = || container("web").image("nginx");
    rejects(container("web"), "expected an `.image(…)`");
    rejects(container("a/b").image("nginx"), "invalid container");
    rejects(container("web").image("a b"), "invalid image");
    rejects(web().publish("80"), "invalid port");
    rejects(web().publish("80:80").network("host"), "no published ports");
    rejects(web().network("host").network("back"), "invalid network");
    rejects(web().volume("./data:/data"), "invalid volume");
    rejects(web().restart_policy("sometimes"), "`unless-stopped`");
    rejects(web().variable("A=B", "c"), "a name without `=`");
    rejects(web().host_config("Dns", "[1"), "a JSON value");
}

#[test]
fn other_invalid_objects_are_rejected() {
    rejects(container_network("back").subnet("10.0.0.1/24"), "invalid subnet");
    rejects(
        container_network("back").subnet("10.0.0.0/24").gateway("10.0.1.1"),
        "invalid gateway",
    );
    rejects(container_volume("../data"), "invalid volume");
    rejects(container_image("a").podman().follow_tag(), "needs Docker");
    rejects(compose_project("Shop").file("/a.yml"), "lower-case");
    rejects(compose_project("shop"), "a `.file(…)`");
}

#[test]
fn container_follows_its_parts() {
    let compiled = compile(|cx| {
        cx.add(
            container("web")
                .image("nginx")
                .network("back")
                .volume("data:/a")
                .volume("/etc/web:/b"),
        );
        cx.add(container_image("nginx:latest"));
        cx.add(container_network("back"));
        cx.add(container_volume("data"));
        cx.add(container_volume("data").podman());
        cx.add(file("/etc/web/site.conf").content(""));
        cx.add(service("docker").running());
    });
    let mut first: Vec<String> = edges(&compiled, "container[web]")
        .into_iter()
        .map(|edge| edge.0)
        .collect();
    first.sort();
    let expected = "container-image[nginx:latest] container-network[back] container-volume[data] \
                    file[/etc/web/site.conf] service[docker]";
    assert_eq!(first.join(" "), expected);
}

#[test]
fn published_ports_conflict() {
    let error = compile_errors(|cx| {
        cx.add(container("one").image("nginx").publish("80:80"));
        cx.add(container("two").image("nginx").publish("80:8080"));
    });
    assert!(error.contains("port 80 is also declared"), "{error}");
}

#[test]
fn stopped_engine_fails_unless_the_run_starts_it() {
    let directory = tempfile::tempdir().unwrap();
    let planned = |starts_engine: bool| {
        let socket = format!("{}/docker.sock", directory.path().display());
        let compiled = compile(move |cx| {
            cx.add(container_volume("data").socket(&socket));
            if starts_engine {
                cx.add(package("docker.io"));
            }
        });
        let mut plan = plan(
            &compiled.hosts[0].catalog,
            &FakeSystem::new().with_real_http(),
            &Ledger::default(),
        );
        plan.resources.pop().unwrap().planned
    };
    assert!(matches!(planned(false), Planned::Failed(error) if error.contains("service(\"docker\").running()")));
    assert!(matches!(planned(true), Planned::Unknown { .. }));
}

#[test]
fn simulated_hosts_do_not_fail() {
    is_simulated(|cx| {
        cx.add(container("web").image("nginx"));
        cx.add(container_image("nginx"));
        cx.add(container_network("back"));
        cx.add(container_volume("data").podman());
        cx.add(compose_project("shop").file("/srv/shop.yml"));
    });
}
