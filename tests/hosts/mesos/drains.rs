//! Tests drains, and the ACLs that they need.

use super::cluster::{AGENTS, Cluster, strings, turns};
use crate::bed::{Bed, eventually};
use serde_json::json;
use std::time::Duration;

const JOURNAL: &str = "/var/lib/mesos-iac-mesos-drain.json";

pub(super) fn tasks_end_only_if_the_plan_says_so(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    cluster.set_agent_flag("gc_delay", "2days");
    cluster.setup.agents.drains = false;
    assert!(!cluster.run(&["plan"], 0).stdout.contains("drains"));
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), AGENTS);
    tasks.assert_running_on(&AGENTS);

    cluster.set_agent_flag("gc_delay", "3days");
    cluster.setup.agents.drains = true;
    let plan = cluster.run(&["plan"], 0);
    plan.assert_output_contains("drains the agent and kills its tasks");
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), AGENTS);
    tasks.assert_running_on(&[]);
    cluster.start_tasks();
}

pub(super) fn agent_in_maintenance_is_updated(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let (path, address) = ("/master/maintenance/schedule", bed.address("a1"));
    let schedule = json!({"windows": [{
        "machine_ids": [{"hostname": address, "ip": address}],
        "unavailability": {"start": {"nanoseconds": 1}},
    }]});
    assert_eq!(cluster.ask_leader(path, &schedule.to_string()).0, 200);
    let tasks = cluster.start_tasks();
    cluster.set_agent_flag("gc_delay", "4days");
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), AGENTS);
    tasks.assert_running_on(&["a1"]);
    assert_eq!(cluster.ask_leader(path, "").1, schedule);

    // These ACLs hide the schedule.
    allow(
        &mut cluster,
        &[("get_endpoints", "paths"), ("register_frameworks", "roles")],
    );
    for action in ["register_agents", "drain_agents", "reactivate_agents"] {
        allow(&mut cluster, &[(action, "agents")]);
    }
    // Restart the masters in a run of their own. An agent that has not registered again would go first.
    cluster.apply();
    cluster.set_agent_flag("gc_delay", "4.5days");
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), AGENTS);
    assert_eq!(Cluster::start(bed).ask_leader(path, "{}").0, 200);
}

pub(super) fn unacknowledged_task_is_named(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let task = cluster.start_task("a1");
    task.signal_framework("STOP");
    cluster.set_agent_flag("gc_delay", "5days");
    let run = cluster.run(&["apply"], 4);
    run.assert_output_contains(&format!("task \"task-{}\" of the framework", task.number));
    assert!(!cluster.is_active("a1") && cluster.is_active("a2"));
    task.signal_framework("CONT");
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), AGENTS);
    cluster.start_tasks();
}

fn allow(cluster: &mut Cluster<'_>, actions: &[(&str, &str)]) {
    let actions = actions
        .iter()
        .map(|(name, field)| ((*name).to_owned(), (*field).to_owned()));
    (cluster.setup.masters.allowed_actions.get_or_insert_default()).extend(actions);
}

#[track_caller]
fn assert_check_rejects(cluster: &Cluster<'_>, texts: &[&str]) {
    let run = cluster.run(&["check"], 1);
    for text in texts {
        run.assert_output_contains(text);
    }
}

pub(super) fn acls_need_the_rules_that_check_names(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    allow(&mut cluster, &[("run_task", "users")]);
    assert_check_rejects(&cluster, &["run_task", "run_tasks"]);
    cluster.setup.masters.allowed_actions = None;
    allow(
        &mut cluster,
        &[("run_tasks", "users"), ("register_frameworks", "roles")],
    );
    allow(&mut cluster, &[("register_agents", "agents")]);
    assert_check_rejects(&cluster, &["get_endpoints", "drain_agents", "reactivate_agents"]);

    // The master refuses the drain. A later run must not end a drain that an operator starts.
    allow(
        &mut cluster,
        &[("get_endpoints", "paths"), ("reactivate_agents", "agents")],
    );
    cluster.setup.allowed_lints = strings(&["access-denied"]);
    cluster.apply();
    let tasks = cluster.start_tasks();
    cluster.set_agent_flag("gc_delay", "6days");
    cluster.run(&["apply"], 4).assert_output_contains("403");
    tasks.assert_running_on(&AGENTS);
    assert!(!bed.succeeds_on("a1", &format!("test -e {JOURNAL}")));
    cluster.setup.allowed_lints.clear();
    allow(&mut cluster, &[("drain_agents", "agents")]);
    cluster.run(&["apply", "--limit", "m*"], 0);
    eventually("the agent", Duration::from_secs(60), || cluster.is_active("a1"));
    cluster.call("DRAIN_AGENT", "a1", json!({}));
    cluster.run(&["apply"], 0);
    assert_eq!(cluster.agent("a1")["drain_info"]["state"], "DRAINED");
    cluster.call("REACTIVATE_AGENT", "a1", json!({}));

    cluster.setup.agents.resources += ";cpus(prod):1";
    assert_check_rejects(&cluster, &["reserve_resources", "prod"]);
    allow(&mut cluster, &[("reserve_resources", "roles")]);
    cluster.apply();
    cluster.start_tasks();
}
