//! Tests that no new agent strands a host.

use super::site::Site;
use super::{Test, tests};
use crate::builds;
use crate::support::{repository, write_program};
use std::fs;
use std::path::Path;
use std::process::Command;

pub(super) const TESTS: &[Test] = tests![
    release_upgrades_the_agent,
    fake_agent_that_fails_its_trial_is_not_used,
    fake_agent_that_crashes_or_hangs_is_replaced,
];

const DROP_INS: &str = "/run/systemd/system/mesos-iac-pull.service.d";

/// Returns a script that succeeds if the timer starts the agent with this name in the shared directory.
fn uses(name: &str) -> String {
    format!("cmp /var/lib/mesos-iac/pull/current /mnt/share/{name}")
}

#[track_caller]
fn assert_all_use(site: &Site<'_>, name: &str) {
    for host in site.nodes {
        site.bed.run_on(host, &uses(name));
    }
}

/// Selects a copy of a program as the agent. The name is appended to its content, which gives it another digest.
fn select_agent(site: &mut Site<'_>, program: &Path, name: &str) {
    write_program(
        &site.shared(name),
        &[&fs::read(program).unwrap(), name.as_bytes()].concat(),
    );
    site.state.definition.agent = Some(site.shared(name));
}

/// Selects `fake_agent.c`, and keeps the agent that the hosts use now under the name `agent`.
fn select_fake_agent(site: &mut Site<'_>, name: &str) {
    site.bed.run_on(
        site.nodes[0],
        "cp --remove-destination /var/lib/mesos-iac/pull/current /mnt/share/agent",
    );
    let (source, fake) = (
        repository().join("tests/hosts/pull/fake_agent.c"),
        site.bed.path("fake"),
    );
    assert!(
        Command::new("cc")
            .args(["-static", "-o"])
            .args([&fake, &source])
            .status()
            .unwrap()
            .success()
    );
    select_agent(site, &fake, name);
}

fn release_upgrades_the_agent(site: &mut Site<'_>) {
    let before = site.apps(site.nodes);
    select_agent(site, builds::agent(), "newer");
    site.publish("", 0);
    assert_all_use(site, "newer");
    assert_eq!(site.apps(site.nodes), before);
    site.roll_out("");
}

fn fake_agent_that_fails_its_trial_is_not_used(site: &mut Site<'_>) {
    let (before, working) = (site.apps(site.nodes), site.state.definition.agent.clone());
    select_fake_agent(site, "unfit");
    for host in site.nodes {
        site.bed.run_on(host, "touch /run/crash-try");
    }
    site.raise(site.nodes);
    site.publish("", 4).assert_output_contains("trial");
    site.await_tick(site.nodes);
    assert_all_use(site, "agent");
    assert_eq!(site.apps(site.nodes), before);
    site.state.definition.agent = working;
    site.roll_out("");
    for host in site.nodes {
        site.bed.run_on(host, "rm /run/crash-try");
    }
}

fn fake_agent_that_crashes_or_hangs_is_replaced(site: &mut Site<'_>) {
    select_fake_agent(site, "unstable");
    site.roll_out("");
    assert_all_use(site, "unstable");
    let (crashing, hanging) = (site.nodes[0], site.nodes[1]);
    site.bed
        .run_on(crashing, "touch /run/crash-tick /run/crash-work /run/crash-rescue");
    // The drop-in must not hide the loss of the unit's own limit.
    let hang = format!(
        "grep -q '^WatchdogSec=[1-9]' /etc/systemd/system/mesos-iac-pull.service && mkdir -p {DROP_INS} &&
        printf '[Service]\\nWatchdogSec=3\\nLimitCORE=0\\n' >{DROP_INS}/short.conf && systemctl daemon-reload &&
        touch /run/hang-tick /run/hang-rescue"
    );
    site.bed.run_on(hanging, &hang);
    for host in site.nodes {
        site.await_success(host, &uses("agent"));
    }
    site.bed
        .run_on(hanging, &format!("rm -r {DROP_INS} && systemctl daemon-reload"));
    site.await_state(site.nodes, "failed");
    select_agent(site, builds::agent(), "repaired");
    site.roll_out("");
    assert_all_use(site, "repaired");
    site.discard();
}
