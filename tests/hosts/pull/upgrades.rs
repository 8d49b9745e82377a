//! Tests that today's program takes over a store and hosts of the last release, and upgrades their agents.

use super::site::{Definition, POOL, Site, json_events};
use super::{Test, tests};
use crate::builds;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::path::Path;

pub(super) const MEMBERS: [&str; 2] = ["member-1", "member-2"];

pub(super) const TESTS: &[Test] = tests![
    release_upgrades_old_agents_without_a_restart,
    old_agent_catches_up_in_a_mixed_fleet,
    halted_rollout_of_the_old_release_is_repaired,
];

pub(super) const STAGED_TESTS: &[Test] = tests![
    staged_release_is_promoted_and_agents_are_upgraded,
    halted_stage_is_continued_and_rolled_back,
];

pub(super) fn use_old_release(definition: &mut Definition) {
    let release = builds::earlier_release();
    definition.program = Some(release.clusters.clone());
    definition.agent = Some(release.agent.clone());
}

fn use_todays_program(site: &mut Site<'_>) {
    (site.state.definition.program, site.state.definition.agent) = (None, None);
}

fn digest_of(agent: &Path) -> String {
    let digest = Sha256::digest(std::fs::read(agent).unwrap());
    digest
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .concat()
}

/// Returns a script that succeeds if the timer starts this agent.
fn uses(agent: &Path) -> String {
    format!("sha256sum </var/lib/mesos-iac/pull/current | grep {}", digest_of(agent))
}

#[track_caller]
fn assert_agents(site: &Site<'_>, old: &[&str], new: &[&str]) {
    let (uses_old, uses_new) = (uses(&builds::earlier_release().agent), uses(builds::agent()));
    assert_ne!(uses_old, uses_new, "both releases have the same agent");
    for (hosts, script) in [(old, uses_old), (new, uses_new)] {
        for host in hosts {
            site.bed.run_on(host, &script);
        }
    }
}

/// Returns the notes of the runs in the store.
fn notes(site: &Site<'_>) -> Vec<Value> {
    let history: Value = serde_json::from_str(&site.run("history --from=store --format=json", 0).stdout).unwrap();
    let runs = history["runs"].as_array().unwrap().iter();
    runs.map(|run| run["note"].clone()).filter(Value::is_string).collect()
}

fn release_upgrades_old_agents_without_a_restart(site: &mut Site<'_>) {
    let [member, latecomer] = MEMBERS;
    let fleet = [site.nodes, &[member]].concat();
    site.roll_out("--note=old");
    site.bed.run_on(member, "sh /mnt/share/join.sh");
    site.await_release(member);
    site.await_members(1);
    assert_agents(site, &fleet, &[]);

    use_todays_program(site);
    site.await_state(site.nodes, "current");
    site.clear_events();
    let before = site.apps(&fleet);
    site.publish("", 0);
    assert_agents(site, &[], &fleet);
    assert_eq!((site.apps(&fleet), site.events()), (before, Vec::new()));

    site.roll_out("--note=new");
    assert_eq!(notes(site), ["old", "new"]);
    let drift = "echo drifted >/etc/text && mesos-iac-agent pull && ! grep drifted /etc/text";
    site.bed.run_on(site.nodes[0], drift);

    // User data keeps the join script of the old release.
    site.bed.run_on(latecomer, "sh /mnt/share/join.sh");
    site.await_release(latecomer);
    site.await_members(2);
    assert_agents(site, &[], &[latecomer]);
    site.discard();
}

/// The old agent must read each kind of object that today's program writes: heads, key lists, rows and a bundle.
fn old_agent_catches_up_in_a_mixed_fleet(site: &mut Site<'_>) {
    let (late, others) = (site.nodes[0], &site.nodes[1..]);
    use_todays_program(site);
    site.run(&format!("pause {late} --for=1h --reason=late"), 0);
    site.await_state(&[late], "paused");
    let before = site.apps(&[late]);
    site.raise(site.nodes);
    site.raise(&[POOL]);
    site.publish("--allow-down=1", 0);
    site.assert_rolled_out(others);
    for key in ["root", "read"] {
        site.run(&format!("store rotate {key}"), 0);
    }
    site.await_tick(&[late]);
    site.await_local_status(late, "problem: none");
    site.await_state(&[late], "paused");
    assert_agents(site, &[late], others);
    assert_eq!(site.apps(&[late]), before);

    site.run(&format!("resume {late}"), 0);
    site.await_local_status(late, "problem: none");
    site.publish("", 0);
    site.await_state(site.nodes, "current");
    site.assert_rolled_out(site.nodes);
    assert_agents(site, &[], site.nodes);
    site.discard();
}

fn halted_rollout_of_the_old_release_is_repaired(site: &mut Site<'_>) {
    site.set_release(site.nodes, "broken");
    site.publish("", 4);
    let broken = site.nodes_with("start");
    assert_eq!(broken.len(), 1);

    use_todays_program(site);
    site.await_state(&broken, "failed");
    site.raise(site.nodes);
    site.publish("", 0);
    site.assert_released(site.nodes);
    site.assert_turns_within(1);
    site.await_state(site.nodes, "current");
    assert_agents(site, &[], site.nodes);
    site.discard();
}

#[track_caller]
fn approve(site: &Site<'_>) {
    let proposal = json_events(&site.run("approve --format=json", 3), "proposal").remove(0);
    site.run(&format!("approve {}", proposal["code"].as_str().unwrap()), 0);
}

#[track_caller]
fn promote(site: &Site<'_>, status: i32) {
    site.start_rollout("promote *", "").wait().expect(status);
}

fn staged_release_is_promoted_and_agents_are_upgraded(site: &mut Site<'_>) {
    let (staging, production) = site.nodes.split_at(1);
    let stage = format!("--to={}", staging[0]);
    site.run(
        &format!("{} --for={}", site.prepare_approvals(), production.join(",")),
        0,
    );
    site.raise(site.nodes);
    site.publish(&stage, 0);
    approve(site);
    site.assert_rolled_out(staging);

    // Today's program accepts the stage and the approval of the old release.
    use_todays_program(site);
    site.await_state(production, "behind");
    promote(site, 0);
    site.assert_rolled_out(site.nodes);
    assert_agents(site, site.nodes, &[]);

    // The old agent accepts today's approval of the new agent, and no app restarts.
    site.clear_events();
    let before = site.apps(site.nodes);
    site.publish(&stage, 0);
    promote(site, 1);
    site.await_tick(production);
    assert_agents(site, production, staging);
    approve(site);
    promote(site, 0);
    assert_agents(site, &[], site.nodes);
    assert_eq!((site.apps(site.nodes), site.events()), (before, Vec::new()));

    // The demand for approvals outlasts the upgrade.
    site.raise(site.nodes);
    site.publish("", 3);
    site.await_tick(production);
    site.assert_rolled_out(staging);
    approve(site);
    promote(site, 0);
    site.assert_rolled_out(site.nodes);
    site.await_state(site.nodes, "current");
    site.discard();
}

fn halted_stage_is_continued_and_rolled_back(site: &mut Site<'_>) {
    let (staging, production) = site.nodes.split_at(2);
    let first = site.state.definition.clone();
    site.raise(site.nodes);
    site.publish(&format!("--to={}", staging.join(",")), 0);
    site.run("halt --reason=slow", 0);
    site.run("freeze --reason=sale", 0);

    use_todays_program(site);
    site.run("promote *", 1).assert_output_contains("sale");
    site.run("unfreeze", 0);
    site.run("promote *", 1).assert_output_contains("--undo halt");
    site.start_rollout("promote", "--continue --undo=halt").wait().expect(0);
    site.assert_rolled_out(staging);
    site.await_state(production, "behind");

    promote(site, 0);
    site.assert_rolled_out(site.nodes);
    site.start_rollout("rollback", "").wait().expect(0);
    site.state.definition = first;
    site.assert_released(site.nodes);
    site.discard();
}
