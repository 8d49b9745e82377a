//! Tests the rolling updates of the role library on hosts to which an example has already been applied. ZooKeeper is
//! real. Mesos and Marathon are simulated by fixtures that respond to health checks and drain requests.

use super::stage::{ELECTION_TIMEOUT, Stage};
use crate::bed::eventually;
use crate::program::Report;

const AGENT_EVENTS_FILE: &str = "/run/mesos-fixture/state/mesos-slave.events";
const SCHEDULE_PATH: &str = "/master/maintenance/schedule";

/// Mesos maintenance schedule that an operator has set. Rolling updates must preserve it.
const OPERATOR_SCHEDULE: &str =
    r#"{"windows":[{"machine_ids":[{"hostname":"other"}],"unavailability":{"start":{"nanoseconds":1}}}]}"#;

/// Makes the first host the leader by restarting the simulated Marathon on all other hosts.
pub(crate) fn make_first_marathon_leader(stage: &Stage<'_>, hosts: &[&str]) {
    for host in hosts {
        if *host != hosts[0] {
            stage.run_on(host, "systemctl restart marathon");
        }
        eventually("Marathon", ELECTION_TIMEOUT, || {
            !stage.http_get(host, 8080, "/fixture/started").is_empty()
        });
    }
}

/// Makes the first host the leading master by restarting each other master that leads.
pub(crate) fn make_first_master_leader(stage: &Stage<'_>, hosts: &[&str]) {
    eventually("the election", 3 * ELECTION_TIMEOUT, || {
        let leads = |host: &&&str| {
            stage
                .http_get(host, 5050, "/metrics/snapshot")
                .contains(r#""master/elected":1"#)
        };
        let leader = hosts.iter().find(leads);
        if let Some(other) = leader.filter(|leader| **leader != hosts[0]) {
            stage.run_on(other, "systemctl restart mesos-master");
        }
        leader == hosts.first()
    });
}

/// Asserts that the rolling update covered exactly the expected roles and hosts, in that order and one host at a time.
#[track_caller]
pub(crate) fn assert_update_order(report: &Report, expected: &[(&str, &[&str])]) {
    let mut events = Vec::new();
    for (role, hosts) in expected {
        for host in *hosts {
            events.extend(["TurnStarted", "TurnFinished"].map(|event| format!("{event} {role} {host}")));
        }
    }
    assert_eq!(report.turn_events(), events);
}

/// Writes an unmanaged flag file for a daemon, so that the next run removes the flag and restarts the daemon.
fn add_unmanaged_flag(stage: &Stage<'_>, host: &str, daemon: &str) {
    stage.run_on(host, &format!("echo 1 >/etc/{daemon}/logbufsecs"));
}

/// Returns and clears the events that a simulated Mesos agent has recorded.
fn take_agent_events(stage: &Stage<'_>, host: &str) -> String {
    let events = stage.run_on(host, &format!("cat {AGENT_EVENTS_FILE} && : >{AGENT_EVENTS_FILE}"));
    events.lines().collect::<Vec<_>>().join(", ")
}

/// Checks a rolling update that changes ZooKeeper, the masters and the agents in one run. The run also upgrades the
/// second agent from Mesos 1.8.
pub(crate) fn assert_rolling_update_of_cluster(stage: &Stage<'_>, masters: [&'static str; 3], agents: [&str; 2]) {
    stage.run_on(agents[1], "dpkg -i /srv/apt/mesos_1.8.1-1_*.deb");
    eventually("the start of the old agent", ELECTION_TIMEOUT, || {
        stage
            .run_on(agents[1], &format!("cat {AGENT_EVENTS_FILE}"))
            .contains("1.8.1")
    });
    add_unmanaged_flag(stage, agents[0], "mesos-slave");
    make_first_master_leader(stage, &masters);
    eventually("the schedule", ELECTION_TIMEOUT, || {
        (stage.http_request(masters[0], 5050, SCHEDULE_PATH, OPERATOR_SCHEDULE)).contains(" 200 ")
    });
    for host in masters {
        add_unmanaged_flag(stage, host, "mesos-master");
        stage.run_on(host, "echo '# edited' >>/etc/zookeeper/conf/zoo.cfg");
    }
    for host in agents {
        take_agent_events(stage, host);
    }
    let (mut servers, leader) = (masters, stage.wait_for_leader(&masters));
    servers.sort_by_key(|host| *host == leader);

    assert_update_order(
        &stage.program.run_and_parse_report(&["apply"], 0),
        &[
            ("zookeeper", &servers),
            ("mesos-master", &[masters[1], masters[2], masters[0]]),
            ("mesos-agent", &agents),
        ],
    );
    assert_eq!(
        agents.map(|host| take_agent_events(stage, host)),
        [
            "DRAIN_AGENT, started 1.11.0-1, REACTIVATE_AGENT",
            "scheduled, started 1.11.0-1, unscheduled"
        ]
    );
    let schedules = masters.map(|host| stage.http_get(host, 5050, SCHEDULE_PATH));
    assert!(
        schedules.iter().any(|answer| answer.ends_with(OPERATOR_SCHEDULE)),
        "{schedules:?}"
    );
}

/// Stops one Mesos master and breaks one Mesos agent. Asserts that each failure stops the rolling update of the
/// affected role, and that a later run finishes updating the agents.
pub(crate) fn assert_failures_stop_updates(stage: &Stage<'_>, masters: [&str; 3], agents: [&str; 2]) {
    stage.run_on(masters[2], "systemctl stop mesos-master");
    add_unmanaged_flag(stage, masters[0], "mesos-master");
    let program = stage.program.clone().replace_limit(masters[0]);
    program
        .run(&["apply", "--allow-down", "1"], 4)
        .assert_output_contains("mesos-master would lose its quorum");

    let drop_ins = "/run/systemd/system/mesos-slave.service.d";
    stage.run_on(
        agents[0],
        &format!(
            r"mkdir {drop_ins} && printf '[Service]\nRestart=no\nExecStartPre=/bin/test -e /run/repaired\n' >{drop_ins}/broken.conf &&
              systemctl daemon-reload"
        ),
    );
    for host in agents {
        add_unmanaged_flag(stage, host, "mesos-slave");
    }
    stage.program.run(&["apply"], 4);
    let events = || agents.map(|host| take_agent_events(stage, host));
    assert_eq!(events(), ["DRAIN_AGENT", ""]);

    stage.run_on(agents[0], "touch /run/repaired");
    assert_update_order(
        &stage.program.run_and_parse_report(&["apply"], 0),
        &[("mesos-agent", &agents)],
    );
    assert_eq!(
        events(),
        [
            "started 1.11.0-1, REACTIVATE_AGENT",
            "DRAIN_AGENT, started 1.11.0-1, REACTIVATE_AGENT"
        ]
    );
    stage.assert_apply_changes_nothing();
}
