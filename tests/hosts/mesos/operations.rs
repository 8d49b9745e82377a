//! Tests the operations of `docs/guide/mesos-operations.md` while tasks run.

use super::cluster::{AGENTS, Cluster, MASTERS, login, strings, turns};
use super::packages::packages;
use crate::bed::Bed;

pub(super) fn upgrade_restarts_the_leading_master_last(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let leads_zookeeper = "bash -c 'exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && grep leader <&3'";
    let follower = MASTERS.into_iter().find(|host| !bed.succeeds_on(host, leads_zookeeper));
    let leader = follower.unwrap();
    cluster.elect(leader);
    let tasks = cluster.start_tasks();
    cluster.setup.packages = packages().revision("test2");
    cluster.setup.agents.drains = false;
    let report = cluster.apply();
    assert_eq!(turns(&report, "mesos-master").last().unwrap(), leader);
    // The order is open: an agent that has not yet registered with the new leader goes first.
    let mut updated_agents = turns(&report, "mesos-agent");
    updated_agents.sort();
    assert_eq!(updated_agents, AGENTS);
    for host in MASTERS.into_iter().chain(AGENTS) {
        bed.run_on(host, "dpkg-query --show mesos | grep test2");
    }
    tasks.assert_running_on(&AGENTS);
    cluster.start_tasks();
}

pub(super) fn new_port_reaches_the_leading_master_last(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    cluster.elect("m1");
    let tasks = cluster.start_tasks();
    cluster.setup.masters.port = 5055;
    assert_eq!(turns(&cluster.apply(), "mesos-master"), ["m2", "m3", "m1"]);
    tasks.assert_running_on(&AGENTS);
    cluster.start_tasks();
}

pub(super) fn update_ends_with_an_elected_master(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    // The masters first name the stopped leader at the address of its new process, and then at a closed port.
    for port in [5050, 5055] {
        cluster.setup.masters.port = port;
        cluster.set_master_flag("zk_session_timeout", "15secs");
        cluster.run(&["apply", "--limit", "m*"], 0);
        let leads = |host: &&str| cluster.request(host, port, "/master/slaves", "", None).0 == 200;
        assert_eq!(MASTERS.into_iter().filter(leads).count(), 1, "{port}");
    }
}

pub(super) fn agent_of_one_standby_master_is_refused(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let (tasks, leader) = (cluster.start_tasks(), cluster.leader());
    let standby = MASTERS.into_iter().find(|host| *host != leader).unwrap();
    cluster.set_agent_flag("master", &format!("{}:5050", bed.address(standby)));
    cluster.run(&["apply"], 1).assert_output_contains("fixed-master");
    tasks.assert_running_on(&AGENTS);
}

/// Turns on authentication in two runs.
fn require_logins(cluster: &mut Cluster<'_>) {
    let (agent, operator) = (login("agent", "FIRST_SECRET"), login("operator", "FIRST_SECRET"));
    let setup = &mut cluster.setup;
    setup.masters.credentials = vec![agent.clone(), operator.clone(), login("framework", "FRAMEWORK_SECRET")];
    setup.agents.credential = Some(agent);
    setup.agents.http_credentials = vec![operator.clone()];
    setup.http_login = Some(operator);
    setup.agents.drains = false;
    cluster.apply();
    for switch in [
        "agents",
        "frameworks",
        "http_frameworks",
        "http_readonly",
        "http_readwrite",
    ] {
        cluster.set_master_flag(&format!("authenticate_{switch}"), "true");
    }
    cluster.set_master_flag("http_framework_authenticators", "basic");
    cluster.set_agent_flag("authenticate_http_readonly", "true");
    cluster.set_agent_flag("authenticate_http_readwrite", "true");
    cluster.apply();
}

pub(super) fn logins_are_turned_on_and_rotated(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    require_logins(&mut cluster);
    let statuses = |cluster: &Cluster<'_>, login| {
        [("m1", 5050), ("m2", 5050), ("m3", 5050), ("a1", 5051), ("a2", 5051)]
            .map(|(host, port)| cluster.request(host, port, "/metrics/snapshot", "", login).0)
    };
    let old = login("operator", "FIRST_SECRET");
    assert_eq!(statuses(&cluster, None), [401; 5]);
    assert_eq!(
        cluster
            .request("a1", 5051, "/api/v1", r#"{"type":"GET_FLAGS"}"#, None)
            .0,
        401
    );
    assert_eq!(statuses(&cluster, Some(&old)), [200; 5]);
    tasks.assert_running_on(&AGENTS);

    let (agent, operator) = (login("agent-2", "SECOND_SECRET"), login("operator-2", "SECOND_SECRET"));
    let setup = &mut cluster.setup;
    setup.masters.credentials.extend([agent.clone(), operator.clone()]);
    setup.agents.credential = Some(agent);
    setup.agents.http_credentials.push(operator.clone());
    cluster.apply();
    let setup = &mut cluster.setup;
    setup.masters.credentials.drain(..2);
    setup.agents.http_credentials.remove(0);
    setup.http_login = Some(operator.clone());
    cluster.apply();
    assert_eq!(statuses(&cluster, Some(&old)), [401; 5]);
    assert_eq!(statuses(&cluster, Some(&operator)), [200; 5]);
    tasks.assert_running_on(&AGENTS);

    // A secret that changes in place restarts every daemon that reads it.
    let (agent, operator) = (login("agent-2", "FIRST_SECRET"), login("operator-2", "FIRST_SECRET"));
    let setup = &mut cluster.setup;
    setup.masters.credentials.splice(1.., [agent.clone(), operator.clone()]);
    setup.agents.credential = Some(agent);
    setup.agents.http_credentials = vec![operator.clone()];
    setup.http_login = Some(operator.clone());
    cluster.apply();
    assert_eq!(statuses(&cluster, Some(&operator)), [200; 5]);
    tasks.assert_running_on(&AGENTS);
    cluster.start_tasks();

    // Going back takes three runs.
    for flags in [&mut cluster.setup.masters.flags, &mut cluster.setup.agents.flags] {
        flags.retain(|name, _| !name.contains("authenticat"));
    }
    cluster.apply();
    cluster.setup.agents.credential = None;
    cluster.apply();
    cluster.setup.masters.credentials.clear();
    cluster.setup.http_login = None;
    cluster.apply();
    assert_eq!(statuses(&cluster, None), [200; 5]);
    tasks.assert_running_on(&AGENTS);
}

pub(super) fn master_joins_last_and_leaves_first(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    let changes = |cluster: &Cluster<'_>| {
        let others = MASTERS.map(|host| cluster.last_change(host, "mesos-master"));
        (cluster.last_change("a1", "mesos-master"), others)
    };
    cluster.setup.masters.hosts.push("a1".to_owned());
    cluster.setup.masters.changing_from = Some(3);
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), [""; 0]);
    let (joined, others) = changes(&cluster);
    assert!(others.iter().all(|restarted| *restarted < joined));

    // No master gets the smaller quorum while the surplus one runs.
    cluster.setup.masters.hosts.pop();
    cluster.setup.masters.changing_from = Some(4);
    cluster
        .run(&["apply", "--limit", "m*"], 4)
        .assert_output_contains("`.retired()`");
    assert_eq!(changes(&cluster), (joined, others));
    cluster.setup.masters.hosts.push("a1".to_owned());

    // The surplus master leads, and its host stays an agent.
    cluster.elect("a1");
    cluster.setup.masters.hosts.pop();
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), [""; 0]);
    let (left, others) = changes(&cluster);
    assert!(others.iter().all(|restarted| left < *restarted));
    assert!(!bed.succeeds_on("a1", "systemctl is-active mesos-master"));
    tasks.assert_running_on(&AGENTS);
    cluster.start_tasks();
}

pub(super) fn agent_is_replaced(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    cluster.setup.agents.hosts.push("a3".to_owned());
    let domain = r#"{"fault_domain":{"region":{"name":"north"},"zone":{"name":"a"}}}"#;
    cluster.set_agent_flag("domain", domain);
    cluster.setup.allowed_lints = strings(&["domain-mismatch"]);
    cluster
        .run(&["apply", "--limit", "a3"], 4)
        .assert_output_contains("not accepted");
    cluster.setup.agents.flags.clear();
    cluster.apply();
    let replacement = cluster.start_task("a3");
    cluster.setup.agents.hosts = strings(&["a1", "a3"]);
    cluster.setup.agents.retired = strings(&["a2"]);
    let plan = cluster.run(&["plan"], 0);
    plan.assert_output_contains("drains the agent, kills its tasks and marks it gone");
    cluster.apply();
    tasks.assert_running_on(&["a1"]);
    assert!(replacement.is_running() && cluster.agent("a2").is_null());
    assert!(!bed.succeeds_on(
        "a2",
        "systemctl is-active mesos-slave || systemctl is-enabled mesos-slave"
    ));
    assert_eq!(cluster.apply().summary_number("changed"), 0);

    bed.run_on("a3", "systemctl stop mesos-slave");
    cluster.setup.agents.retired.extend(cluster.setup.agents.hosts.pop());
    cluster.apply();
    assert!(cluster.agent("a3").is_null() && !replacement.is_running());

    cluster.setup.agents.hosts.push(cluster.setup.agents.retired.remove(0));
    cluster.apply();
    cluster.start_task("a2");
}

pub(super) fn masters_shrink_to_one(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    cluster.setup.allowed_lints = strings(&["two-masters"]);
    for (surplus, changing_from) in [("m3", Some(3)), ("m2", None)] {
        cluster.setup.masters.hosts.pop();
        cluster.setup.masters.retired = strings(&[surplus]);
        cluster.setup.masters.changing_from = changing_from;
        cluster.apply();
        assert!(!bed.succeeds_on(surplus, "systemctl is-active mesos-master"));
    }
    tasks.assert_running_on(&AGENTS);
    cluster.start_tasks();
}

pub(super) fn agents_restart_by_role(bed: &Bed) {
    let cluster = Cluster::start(bed);
    let tasks = cluster.start_tasks();
    let starts = || AGENTS.map(|host| cluster.last_change(host, "mesos-slave"));
    let before = starts();
    let command = [
        "run",
        "--limit",
        "role=mesos-agent",
        "--",
        "systemctl",
        "restart",
        "mesos-slave",
    ];
    cluster.run(&command, 0);
    assert!(before.iter().zip(starts()).all(|(before, after)| *before < after));
    assert!(!bed.succeeds_on("m1", "systemctl is-active mesos-slave"));
    cluster.wait_for_agents();
    cluster.start_tasks();
    tasks.assert_running_on(&AGENTS);
}

pub(super) fn zookeeper_grows_with_its_data(bed: &Bed) {
    let mut cluster = Cluster::define(bed);
    cluster.setup.masters.hosts.clear();
    cluster.setup.agents.hosts.clear();
    let mut apply_without = |hosts: &[&str], status| {
        cluster.setup.without_zookeeper = strings(hosts);
        cluster.run(&["apply"], status)
    };
    let client = |host, words| {
        bed.run_on(
            host,
            &format!("timeout 60 sh -c 'until /usr/share/zookeeper/bin/zkCli.sh {words}; do sleep 1; done'"),
        )
    };
    apply_without(&["m2", "m3"], 0);
    client("m1", "create /apps teapot");

    apply_without(&[], 4).assert_output_contains("grow to 2 voters first");
    assert!(client("m1", "get /apps").contains("teapot"));

    apply_without(&["m3"], 0);
    apply_without(&[], 0);
    assert!(client("m3", "get /apps").contains("teapot"));
}
