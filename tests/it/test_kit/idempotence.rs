//! Tests that the assertions take the steps of a real run.

use super::assert_fails;
use crate::model::composition::{compile, part};
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeHost, assert_idempotent, check_idempotent, one_host_per_family, test_hosts};
use std::collections::HashSet;
use std::sync::atomic::{AtomicUsize, Ordering};

pub(super) fn unordered_text() -> String {
    ('a'..='z').collect::<HashSet<_>>().into_iter().collect()
}

fn cluster_of(hosts: Hosts) -> Result<Cluster> {
    Cluster::new("lab").hosts(hosts).build()
}

fn unordered_cluster() -> Result<Cluster> {
    let text = unordered_text();
    cluster_of(host("a").role(part("list", move |cx| cx.add(file("/etc/list").content(text.clone())))))
}

#[test]
fn content_that_differs_between_builds_is_named() {
    const MESSAGE: &str = "a: file[/etc/list] differs between two builds";
    let role = part("list", |cx| cx.add(file("/etc/list").content(unordered_text())));

    assert_fails(|| assert_idempotent!(cluster_of(host("a").role(role))), MESSAGE);
    assert_fails(|| assert_idempotent!(unordered_cluster()), MESSAGE);
    assert_fails(
        || assert_idempotent!(super::idempotence::unordered_cluster(), |system| system),
        MESSAGE,
    );
    assert_fails(|| assert_idempotent!(|| unordered_cluster()), MESSAGE);
}

#[test]
fn local_function_is_called_again() {
    let local = unordered_cluster;
    assert_fails(|| assert_idempotent!(local()), "differs between two builds");
}

#[test]
fn errors_of_lints_fail_each_assertion() {
    let cluster = || {
        cluster_of(host("a").role(part("unit", |cx| {
            cx.add(unit_file("a.service").exec_start(["/bin/a"]));
            cx.add(service("a").enabled())
        })))
    };

    assert_fails(|| assert_idempotent!(cluster()), "enabled-without-install");
    assert_fails(
        || mesos_iac::assert_grouped_snapshot!("never", cluster()),
        "enabled-without-install",
    );
    assert_fails(|| test_hosts(cluster()), "enabled-without-install");
}

#[test]
fn converged_host_reports_its_failed_resource() {
    let compiled = compile(host("a").role(part("data", |cx| cx.add(directory("/srv/a").owner("stranger")))));
    assert_fails(|| FakeHost::converged(&compiled.hosts[0]), "directory[/srv/a]: ");
}

#[test]
fn large_cluster_reports_each_odd_host_in_order() {
    let role = part("data", |cx| {
        let owner = if cx.name().as_str().ends_with('7') {
            "stranger"
        } else {
            "root"
        };
        cx.add(directory("/srv/a").owner(owner))
    });
    let cluster = cluster_of(hosts("a[1-40]").role(role));

    let report = check_idempotent(cluster.as_ref().unwrap(), |system| system).unwrap_err();
    let hosts: Vec<_> = report.lines().filter_map(|line| line.split(':').next()).collect();
    assert_eq!(hosts, ["a7", "a17", "a27", "a37"].repeat(2));
    assert_fails(|| assert_idempotent!(cluster), &report);
}

#[test]
fn roles_of_a_large_cluster_run_in_the_order_of_hosts() {
    let next = AtomicUsize::new(1);
    let role = part("id", move |cx| {
        cx.add(file("/id").content(format!("a{}", next.fetch_add(1, Ordering::Relaxed))))
    });

    let test = test_hosts(cluster_of(hosts("a[1-100]").role(role)));
    assert!(test.hosts().all(|host| host.text("/id") == host.name()));
}

#[test]
fn hosts_of_families_have_fixed_facts() {
    let role = part("memory", |cx| {
        cx.when(true, |cx| {
            Ok(cx.add(file("/m").content(cx.facts()?.memory_mib().to_string())))
        })
    });
    let cluster = |name: &str| {
        let cluster = one_host_per_family(Family::ALL).role(role.clone());
        cluster.hosts_matching("suse", |host| host.fake_fact(name, 512)).build()
    };

    let test = test_hosts(cluster("memory_mib"));
    assert_eq!(
        ["debian", "suse"].map(|name| test.host(name).text("/m")),
        ["4096", "512"]
    );
    assert_idempotent!(cluster("memory_mib"));
    assert_fails(|| test_hosts(cluster("memory_mb")), "did you mean `memory_mib`?");
    assert_fails(|| test_hosts(cluster("kernel")), "invalid fake fact `kernel`");
}
