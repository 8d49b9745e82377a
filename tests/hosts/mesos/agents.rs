//! Tests changes of agents that Mesos refuses, and changes that must not kill tasks.

use super::cluster::{AGENTS, Cluster, HIDE_CGROUP_V1, MASTERS, login, strings};
use crate::bed::{Bed, eventually};
use serde_json::json;
use std::time::Duration;

pub(super) fn fresh_hosts_with_cgroup_v2_run_tasks(bed: &Bed) {
    for host in AGENTS {
        bed.run_on(host, &format!("rm -r /var/lib/apt/lists/* && {HIDE_CGROUP_V1}"));
    }
    let mut cluster = Cluster::define(bed);
    cluster.setup.agents.uses_cgroups = true;
    cluster.run(&["check"], 0).assert_output_contains("cgroup-v2-default");
    // Mesos fails before it creates a launcher, so no control group is touched.
    cluster.run(&["apply"], 4);
    bed.run_on("a1", "journalctl | grep 'Failed to locate systemd cgroups hierarchy'");
    Cluster::start(bed).start_tasks();
}

pub(super) fn refused_agent_stops_the_update(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    let domain = json!({"fault_domain": {"region": {"name": "north"}, "zone": {"name": "a"}}});
    cluster.set_agent_flag("domain", &domain.to_string());
    cluster.run(&["apply"], 1).assert_output_contains("domain-mismatch");
    tasks.assert_running_on(&AGENTS);
    cluster.setup.allowed_lints = strings(&["domain-mismatch"]);
    cluster.run(&["apply"], 4).assert_output_contains("not accepted");
    tasks.assert_running_on(&["a2"]);
    // The revert has removed the domain. The agent has not stored it, so it keeps its ID.
    assert!(cluster.is_active("a1"));

    let cluster = Cluster::define(bed);
    cluster.run(&["apply", "--detailed-exitcode"], 0);
    tasks.assert_running_on(&["a2"]);
    cluster.start_tasks();
}

pub(super) fn wrong_secret_is_refused_before_any_restart(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    cluster.setup.masters.credentials = vec![login("agent", "FIRST_SECRET")];
    cluster.setup.agents.credential = Some(login("agent", "FIRST_SECRET"));
    cluster.apply();
    let tasks = cluster.start_tasks();
    for (master, agent) in [("SECOND_SECRET", "FIRST_SECRET"), ("FIRST_SECRET", "SECOND_SECRET")] {
        cluster.setup.masters.credentials = vec![login("agent", master)];
        cluster.setup.agents.credential = Some(login("agent", agent));
        cluster
            .run(&["apply"], 4)
            .assert_output_contains("would refuse the Mesos agents");
        tasks.assert_running_on(&AGENTS);
        assert!(AGENTS.iter().all(|host| cluster.is_active(host)));
    }
}

pub(super) fn new_address_or_port_needs_a_new_id(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    cluster.setup.agents.drains = false;
    for (flag, value) in [
        ("ip", "198.18.0.114"),
        ("advertise_ip", "198.18.0.114"),
        ("advertise_port", "6051"),
    ] {
        cluster.setup.agents.flags = [(flag.to_owned(), value.to_owned())].into();
        cluster
            .run(&["apply", "--limit", "a1"], 4)
            .assert_output_contains("tasks_may_be_lost");
        tasks.assert_running_on(&AGENTS);
    }
}

pub(super) fn raised_attribute_needs_a_new_id(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let (tasks, id) = (cluster.start_tasks(), cluster.agent("a1")["id"].take());
    cluster.setup.agents.generation = 3;
    for command in ["plan", "apply"] {
        cluster.run(&[command], 4).assert_output_contains("tasks_may_be_lost");
    }
    tasks.assert_running_on(&AGENTS);
    cluster.setup.agents.tasks_may_be_lost = true;
    cluster.apply();
    assert_ne!(cluster.agent("a1")["id"], id);
    cluster.setup.agents.tasks_may_be_lost = false;
    assert_eq!(cluster.apply().summary_number("changed"), 0);
}

pub(super) fn reservation_limits_smaller_resources(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    let reservation = json!({"resources": [{
        "name": "mem", "type": "SCALAR", "scalar": {"value": 768},
        "reservations": [{"type": "DYNAMIC", "role": "database"}],
    }]});
    cluster.call("RESERVE_RESOURCES", "a2", reservation.clone());
    let is_stored = || bed.succeeds_on("a2", "grep -r database /var/lib/mesos/meta/resources/*.state");
    eventually("the reservation", Duration::from_secs(30), is_stored);
    "cpus:2;mem:512;disk:1024".clone_into(&mut cluster.setup.agents.resources);
    cluster.setup.agents.tasks_may_be_lost = true;
    cluster.run(&["apply"], 4).assert_output_contains("database");
    tasks.assert_running_on(&AGENTS);

    cluster.call("UNRESERVE_RESOURCES", "a2", reservation);
    eventually("the end of the reservation", Duration::from_secs(30), || !is_stored());
    cluster.apply();
    cluster.start_tasks();
}

pub(super) fn new_layout_hides_password_and_prunes_nothing(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    cluster.run(&["apply", "--prune"], 0);
    cluster.setup.has_default_files = true;
    cluster.setup.digest = Some("FIRST_SECRET".to_owned());
    cluster.apply();
    for (host, port, path) in [("a1", 5051, "/flags"), (&cluster.leader(), 5050, "/master/flags")] {
        let (status, flags) = cluster.request(host, port, path, "", None);
        assert!(status == 200 && !flags.contains("first_secret"), "{flags}");
    }
    let tasks = cluster.start_tasks();
    let report = cluster.run(&["apply", "--prune", "--format", "json"], 0).parse_report();
    assert_eq!(report.turn_events(), [""; 0]);
    tasks.assert_running_on(&AGENTS);
    assert!(MASTERS.contains(&cluster.leader().as_str()));
}
