//! Tests of Docker and Podman resources. These tests need no real host.

use super::code::{assert_rejected, assert_runs_on_simulated_hosts};
use crate::compile::catalogs::{compile, compile_errors, direct_dependencies_of};
use mesos_iac::Ledger;
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use std::time::Duration;

#[test]
fn invalid_containers_are_rejected() {
    let web = || container("web").image("nginx");
    assert_rejected(container("web"), "expected an `.image(…)`");
    assert_rejected(container("a/b").image("nginx"), "invalid container");
    assert_rejected(container("web").image("a b"), "invalid image");
    assert_rejected(web().publish("80"), "invalid port");
    assert_rejected(web().publish("80:80").network("host"), "no published ports");
    assert_rejected(web().network("host").network("back"), "invalid network");
    assert_rejected(web().volume("./data:/data"), "invalid volume");
    assert_rejected(web().restart_policy("sometimes"), "`unless-stopped`");
    assert_rejected(web().variable("A=B", "c"), "a name without `=`");
    assert_rejected(web().host_config("Dns", "[1"), "a JSON value");
    assert_rejected(web().memory(512), "at least 6 MiB");
    assert_rejected(web().hostname("a b"), "invalid host name");
    assert_rejected(web().label("", "x"), "invalid label");
    assert_rejected(web().label("mesos-iac.declaration", "x"), "invalid label");
    assert_rejected(web().tmpfs("tmp"), "invalid tmpfs");
    assert_rejected(web().volumes_from("db:readonly"), "invalid source of volumes");
    assert_rejected(web().pid_mode("private"), "`host` or `container:NAME`");
    assert_rejected(web().ipc_mode("container:"), "invalid IPC mode");
    assert_rejected(web().cgroupns_mode("none"), "`host` or `private`");
    assert_rejected(web().security_opt(""), "invalid security option");
    assert_rejected(web().sysctl("a b", "1"), "invalid sysctl");
    assert_rejected(web().ulimit("nofile", 2, 1), "at most the hard value");
    for count in [0.0, -1.0, f64::NAN, f64::INFINITY] {
        assert_rejected(web().cpus(count), "invalid number of CPUs");
    }
}

#[test]
fn invalid_lifecycle_options_are_rejected() {
    let web = || container("web").image("nginx");
    assert_rejected(web().health_check([""; 0]), "a program and its arguments");
    assert_rejected(web().health_interval(Duration::ZERO), "invalid health interval");
    assert_rejected(web().health_retries(0), "at least 1");
    assert_rejected(web().timeout(Duration::from_secs(1)), "`.timeout(…)` only with");
    assert_rejected(web().one_shot().restart_policy("always"), "without a restart policy");
    assert_rejected(web().one_shot().wait_until_healthy(), "without `.wait_until_healthy()`");
    assert_rejected(web().restart_retries(3), "`.restart_policy(\"on-failure\")`");
    assert_rejected(web().memory(1 << 30).host_config("Memory", "1"), "no other option sets");
}

#[test]
fn options_unsupported_by_podman_are_rejected() {
    let web = || container("web").image("nginx").podman();
    assert_rejected(web().health_check(["sh", "-c", "exit 7"]), "Podman split it");
    assert_rejected(web().health_retries(5), "Podman cannot adjust");
    assert_rejected(web().cgroupns_mode("host"), "Podman ignore it");
}

#[test]
fn container_depends_on_containers_it_refers_to() {
    let compiled = compile(|cx| {
        let tool = container("tool").image("busybox").volumes_from("data:ro");
        cx.add(tool.pid_mode("container:app").ipc_mode("container:db"));
        for name in ["app", "data", "db", "unrelated"] {
            cx.add(container(name).image("busybox"));
        }
    });
    let mut first: Vec<String> = direct_dependencies_of(&compiled, "container[tool]")
        .into_iter()
        .map(|edge| edge.0)
        .collect();
    first.sort();
    assert_eq!(first, ["container[app]", "container[data]", "container[db]"]);
}

#[test]
fn invalid_non_container_objects_are_rejected() {
    assert_rejected(container_network("back").subnet("10.0.0.1/24"), "invalid subnet");
    assert_rejected(
        container_network("back").subnet("10.0.0.0/24").gateway("10.0.1.1"),
        "invalid gateway",
    );
    assert_rejected(container_volume("../data"), "invalid volume");
    assert_rejected(container_image("a").podman().follow_tag(), "needs Docker");
    assert_rejected(compose_project("Shop").file("/a.yml"), "lower-case");
    assert_rejected(compose_project("shop"), "a `.file(…)`");
}

#[test]
fn container_is_ordered_after_objects_it_uses() {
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
    let mut first: Vec<String> = direct_dependencies_of(&compiled, "container[web]")
        .into_iter()
        .map(|edge| edge.0)
        .collect();
    first.sort();
    let expected = "container-image[nginx:latest] container-network[back] container-volume[data] \
                    file[/etc/web/site.conf] service[docker]";
    assert_eq!(first.join(" "), expected);
}

#[test]
fn two_containers_cannot_publish_the_same_port() {
    let error = compile_errors(|cx| {
        cx.add(container("one").image("nginx").publish("80:80"));
        cx.add(container("two").image("nginx").publish("80:8080"));
    });
    assert!(error.contains("port 80 is also declared"), "{error}");
}

#[test]
fn plan_fails_if_engine_will_not_be_started() {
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
fn container_resources_run_on_simulated_hosts() {
    assert_runs_on_simulated_hosts(|cx| {
        cx.add(container("web").image("nginx"));
        cx.add(container_image("nginx"));
        cx.add(container_network("back"));
        cx.add(container_volume("data").podman());
        cx.add(compose_project("shop").file("/srv/shop.yml"));
    });
}
