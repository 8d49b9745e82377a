//! Tests a master and two agents that pull from a directory.

use super::cluster::{AGENTS, Cluster, TIME_LIMIT, strings};
use crate::bed::{Bed, eventually};
use crate::builds;
use crate::program::RunningProgram;
use serde_json::Value as Json;

/// Host that joins the pool. The pool has the same name, so that `start_task` finds the member's resource.
const MEMBER: &str = "a3";
const PUBLISH: &str = "publish --roll-call=1m --wave-timeout=3m";

fn spawn(cluster: &Cluster<'_>, line: &str) -> RunningProgram {
    let agent = ["--agent", builds::agent().to_str().unwrap()];
    cluster.spawn(&line.split(' ').chain(agent).collect::<Vec<_>>())
}

#[track_caller]
fn run(cluster: &Cluster<'_>, line: &str) {
    spawn(cluster, line).wait_at_most(4 * TIME_LIMIT).expect(0);
}

fn last_changes(cluster: &Cluster<'_>) -> [u64; 3] {
    [("m1", "mesos-master"), ("a1", "mesos-slave"), ("a2", "mesos-slave")]
        .map(|(host, unit)| cluster.last_change(host, unit))
}

/// Pushes the first settings, and publishes them. Asserts that the change to pulling restarts no daemon.
fn start(bed: &Bed) -> Cluster<'_> {
    let mut cluster = Cluster::define(bed);
    cluster.setup.is_small = true;
    cluster.setup.masters.hosts = strings(&["m1"]);
    run(&cluster, "apply");
    cluster.wait_for_agents();
    let before = last_changes(&cluster);
    if !bed.path("share/store/head").exists() {
        cluster.run(&["store", "init", "share/store", "--host-address=/mnt/store"], 0);
        run(&cluster, "enroll --every=1s");
    }
    run(&cluster, PUBLISH);
    assert_eq!(last_changes(&cluster), before);
    cluster
}

/// Publishes a new flag for the agents. Asserts that the master sees them drained one at a time, and with their IDs.
fn roll_out(cluster: &mut Cluster<'_>, hosts: &[&str]) {
    let ids = |cluster: &Cluster<'_>| -> Vec<_> { hosts.iter().map(|host| cluster.agent(host)["id"].take()).collect() };
    let before = ids(cluster);
    let tasks: Vec<_> = hosts.iter().map(|host| cluster.start_task(host)).collect();
    cluster.set_agent_flag("gc_delay", "2days");
    let (mut publisher, mut drained) = (spawn(cluster, PUBLISH), Vec::new());
    eventually("the end of the rollout", 4 * TIME_LIMIT, || {
        let (_, list) = cluster.ask_leader("/master/slaves", "");
        let agents = list["slaves"].as_array().unwrap();
        let is_drained = |agent: &&Json| agent["drain_info"].is_object();
        let usable = agents
            .iter()
            .filter(|agent| agent["active"] == true && !is_drained(agent));
        assert!(usable.count() >= hosts.len() - 1, "{list}");
        drained.extend(agents.iter().filter(is_drained).map(|agent| agent["id"].clone()));
        publisher.has_ended()
    });
    publisher.wait().expect(0);
    drained.dedup();
    assert!(
        drained.len() == hosts.len() && before.iter().all(|id| drained.contains(id)),
        "{drained:?}"
    );
    assert_eq!(ids(cluster), before);
    for (host, task) in hosts.iter().zip(tasks) {
        assert!(!task.is_running() && cluster.is_active(host), "{host}");
        let (_, flags) = cluster.request(host, 5051, "/flags", "", None);
        assert!(flags.contains(r#""gc_delay":"2days""#), "{flags}");
        cluster.start_task(host);
    }
}

pub(super) fn release_drains_one_agent_at_a_time(bed: &Bed) {
    let mut cluster = start(bed);
    let before = cluster.last_change("m1", "mesos-master");
    roll_out(&mut cluster, &AGENTS);
    assert_eq!(cluster.last_change("m1", "mesos-master"), before);
    cluster.run(&["status", "--from=store", "--detailed-exitcode"], 0);
}

pub(super) fn change_of_the_master_needs_apply(bed: &Bed) {
    let mut cluster = start(bed);
    let before = last_changes(&cluster);
    cluster.set_master_flag("offer_timeout", "7mins");
    spawn(&cluster, PUBLISH)
        .wait()
        .expect(1)
        .assert_output_contains("apply --limit m1");
    assert_eq!(last_changes(&cluster), before);

    run(&cluster, "apply --limit m1");
    let pushed = last_changes(&cluster);
    run(&cluster, PUBLISH);
    assert_eq!(last_changes(&cluster), pushed);
    assert_eq!(
        cluster.ask_leader("/master/flags", "").1["flags"]["offer_timeout"],
        "7mins"
    );
    cluster.run(&["status", "--from=store"], 0);
}

pub(super) fn pool_member_registers_and_is_drained(bed: &Bed) {
    let mut cluster = start(bed);
    cluster.setup.pool = Some(MEMBER.to_owned());
    run(&cluster, &format!("enroll --pool={MEMBER} -o share/join.sh --every=1s"));
    run(&cluster, PUBLISH);
    bed.run_on(MEMBER, "sh /mnt/share/join.sh");
    eventually("an active member", TIME_LIMIT, || {
        cluster.is_active(MEMBER) && bed.succeeds_on(MEMBER, "mesos-iac-agent status | grep ', applied'")
    });
    roll_out(&mut cluster, &["a1", "a2", MEMBER]);
}
