//! Tests that no task outlives its agent, or the ID of its agent, and that daemons keep their state.

use super::cluster::{AGENTS, Cluster, TIME_LIMIT, login, strings};
use crate::bed::{Bed, eventually};

/// Starts a cluster with one master, whose agents are not drained.
fn start(bed: &Bed) -> Cluster<'_> {
    let mut cluster = Cluster::define(bed);
    cluster.setup.is_small = true;
    cluster.setup.masters.hosts = strings(&["m1"]);
    cluster.setup.agents.drains = false;
    cluster.install()
}

pub(super) fn new_id_without_a_drain_ends_the_tasks(bed: &Bed) {
    let mut cluster = start(bed);
    let tasks = cluster.start_tasks();
    cluster.setup.agents.generation = 3;
    cluster.setup.agents.tasks_may_be_lost = true;
    cluster
        .run(&["plan"], 0)
        .assert_output_contains("all tasks if the agent gets a new ID");
    tasks.assert_running_on(&AGENTS);
    bed.run_on("a2", "systemctl stop mesos-slave");
    cluster.apply();
    tasks.assert_running_on(&[]);

    let tasks = cluster.start_tasks();
    cluster.set_agent_flag("work_dir", "/var/lib/mesos-2");
    cluster.run(&["apply", "--no-rolling", "--limit", "a1"], 0);
    tasks.assert_running_on(&["a2"]);
}

pub(super) fn late_task_of_an_old_id_is_ended(bed: &Bed) {
    let mut cluster = start(bed);
    let id = cluster.agent("a1")["id"].take();
    cluster.setup.agents.generation = 3;
    let mut cluster = cluster.install();
    let tasks = cluster.start_tasks();
    // Fake executors. Their children ignore SIGTERM, and have their own environment and session.
    let runs = |number: u32| bed.succeeds_on("a1", &format!("pgrep --full --exact 'sleep {number}'"));
    for (id, number) in [(id.as_str().unwrap(), 7001), ("another-agent", 7002)] {
        let command = format!("env -i --ignore-signal=TERM setsid sleep {number} & wait");
        bed.run_on(
            "a1",
            &format!("systemd-run -p KillMode=process -E MESOS_SLAVE_ID={id} sh -c '{command}'"),
        );
        eventually("the fake executor", TIME_LIMIT, || runs(number));
    }
    cluster
        .run(&["plan"], 0)
        .assert_output_contains("tasks of an earlier agent ID still run");
    cluster.set_agent_flag("gc_delay", "2days");
    cluster.apply();
    assert_eq!([7001, 7002].map(runs), [false, true]);
    tasks.assert_running_on(&AGENTS);
}

pub(super) fn prune_refuses_an_agent_that_is_not_retired(bed: &Bed) {
    let mut cluster = start(bed);
    let tasks = cluster.start_tasks();
    cluster.setup.agents.hosts = strings(&["a1"]);
    let assert_refused = || {
        cluster
            .run(&["apply", "--prune", "--limit", "a2"], 4)
            .assert_output_contains("`.retired()`");
        bed.run_on(
            "a2",
            "test -e /usr/sbin/mesos-agent -a -e /etc/mesos-slave/attributes/gen",
        );
        tasks.assert_running_on(&AGENTS);
    };
    assert_refused();
    assert!(cluster.is_active("a2"));
    bed.run_on("a2", "systemctl stop mesos-slave");
    assert_refused();

    cluster.setup.agents.retired = strings(&["a2"]);
    cluster.apply();
    tasks.assert_running_on(&["a1"]);
    cluster.setup.agents.retired.clear();
    cluster.run(&["apply", "--prune", "--limit", "a2"], 0);
    bed.run_on("a2", "test ! -e /usr/sbin/mesos-agent");
}

pub(super) fn master_refuses_to_stop_an_agent_with_tasks(bed: &Bed) {
    let mut cluster = start(bed);
    cluster.setup.agents.hosts.push("m1".to_owned());
    cluster.apply();
    let task = cluster.start_task("m1");
    cluster.setup.agents.hosts.pop();
    cluster.run(&["apply"], 4).assert_output_contains("`.retired()`");
    bed.run_on("m1", "systemctl is-active mesos-slave");
    assert!(task.is_running());
    cluster.setup.agents.retired = strings(&["m1"]);
    cluster.apply();
    assert!(!task.is_running());
}

pub(super) fn retirement_without_the_api_ends_the_tasks(bed: &Bed) {
    let mut cluster = start(bed);
    let tasks = cluster.start_tasks();
    cluster.setup.masters.credentials = vec![login("operator", "FIRST_SECRET")];
    cluster.set_master_flag("authenticate_http_readwrite", "true");
    cluster.setup.agents.retired.extend(cluster.setup.agents.hosts.pop());
    cluster
        .run(&["plan"], 0)
        .assert_output_contains("stops the agent and kills its tasks");
    cluster.run(&["apply", "--limit", "a2"], 0);
    tasks.assert_running_on(&["a1"]);
}

pub(super) fn new_directory_needs_the_state(bed: &Bed) {
    let mut cluster = start(bed);
    let tasks = cluster.start_tasks();
    if super::packages::supplied_package().is_none() {
        bed.run_on("m1", "install -D /dev/null /var/lib/mesos/replicated_log/CURRENT");
    }
    let moves = |cluster: &Cluster<'_>, daemon: &str, files: &str, target: &str| {
        let pid = || bed.run_on("m1", &format!("systemctl show -p MainPID {daemon}"));
        let before = pid();
        cluster
            .run(&["apply"], 4)
            .assert_output_contains(&format!("move {files} to {target}"));
        assert_eq!(pid(), before);

        let script = format!("systemctl stop {daemon} && install -d -o zookeeper {target} && mv {files} {target}");
        bed.run_on("m1", &script);
        cluster.apply();
    };

    cluster.set_master_flag("work_dir", "/srv/mesos");
    cluster.run(&["plan"], 4);
    moves(
        &cluster,
        "mesos-master",
        "/var/lib/mesos/replicated_log/*",
        "/srv/mesos/replicated_log",
    );
    cluster.setup.zookeeper_log = Some("/srv/log".to_owned());
    moves(
        &cluster,
        "zookeeper",
        "/var/lib/zookeeper/version-2/log.*",
        "/srv/log/version-2",
    );
    tasks.assert_running_on(&AGENTS);
}
