//! Tests that today's program takes over a store and hosts of release 0.1.2 or 0.1.3, and upgrades their agents.

use super::site::{Definition, POOL, Site, json_events};
use super::steering::closed_window;
use super::{Test, tests};
use crate::builds;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::path::Path;

pub(super) const MEMBERS: [&str; 2] = ["member-1", "member-2"];

pub(super) const TESTS: &[Test] = tests![
    release_upgrades_old_agents_without_a_restart,
    old_agent_catches_up_in_a_mixed_fleet,
    halted_rollout_of_the_old_release_is_repaired,
];

pub(super) const STAGED_TESTS: &[Test] = tests![
    commands_for_real_hosts_keep_json_fields,
    staged_release_is_promoted_and_agents_are_upgraded,
    old_and_new_programs_take_turns,
    promotion_outlasts_a_stage_of_the_old_program,
    pruning_outlasts_a_stage_of_the_old_program,
    status_checks_a_pool_of_the_old_program_or_fails,
];

pub(super) fn use_old_release(definition: &mut Definition) {
    use_release(definition, builds::first_release_that_pulls());
}

pub(super) fn use_release_with_stages(definition: &mut Definition) {
    use_release(definition, builds::first_release_with_stages());
}

fn use_release(definition: &mut Definition, release: &builds::Release) {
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
    assert_agents_since(builds::first_release_that_pulls(), site, old, new);
}

#[track_caller]
fn assert_agents_since(release: &builds::Release, site: &Site<'_>, old: &[&str], new: &[&str]) {
    let (uses_old, uses_new) = (uses(&release.agent), uses(builds::agent()));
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
    let demand = site.prepare_approvals();
    site.run(&demand, 1)
        .assert_output_contains(&format!("obeys them on {late}\n"));

    site.run(&format!("resume {late}"), 0);
    site.await_local_status(late, "problem: none");
    site.publish("", 0);
    site.await_state(site.nodes, "current");
    site.assert_rolled_out(site.nodes);
    assert_agents(site, &[], site.nodes);
    site.run(&demand, 0);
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
    let old = builds::first_release_with_stages();
    let (staging, production) = site.nodes.split_at(1);
    let stage = format!("--to={}", staging[0]);
    site.run(&format!("{} --for={}", site.prepare_approvals(), production[0]), 0);
    site.raise(site.nodes);
    site.publish(&stage, 0);
    approve(site);
    site.assert_rolled_out(staging);

    // Today's program accepts the stage and the approval of the old release.
    use_todays_program(site);
    site.await_state(production, "behind");
    promote(site, 0);
    site.assert_rolled_out(site.nodes);
    assert_agents_since(old, site, site.nodes, &[]);

    // The old agent accepts today's approval of the new agent, and no app restarts.
    site.clear_events();
    let before = site.apps(site.nodes);
    site.publish(&stage, 0);
    promote(site, 1);
    site.await_tick(production);
    assert_agents_since(old, site, production, staging);
    approve(site);
    promote(site, 0);
    assert_agents_since(old, site, &[], site.nodes);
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

fn old_and_new_programs_take_turns(site: &mut Site<'_>) {
    let (staging, production) = site.nodes.split_at(1);
    let (stage, late) = (format!("--to={}", staging[0]), production[0]);
    let first = site.state.definition.clone();
    site.run(&format!("pause {late} --for=1h --reason=off"), 0);
    site.await_state(&[late], "paused");
    site.raise(&[late]);
    site.publish("", 0).assert_output_contains("catches up by itself");

    // The old agent keeps its place beside a stage of today's program.
    use_todays_program(site);
    site.publish(&format!("{stage} --allow-down=1"), 0);
    site.run(&format!("resume {late}"), 0);
    site.await_release(late);
    site.await_local_status(late, "applied");
    assert_agents_since(builds::first_release_with_stages(), site, production, staging);

    // The old program drops the releases of the hosts, and today's program finds them in the log.
    use_release_with_stages(&mut site.state.definition);
    site.publish(&stage, 0);
    use_todays_program(site);
    let rollback = site
        .start_rollout(&format!("rollback --to={late}"), "")
        .wait()
        .expect(0);
    rollback.assert_output_contains("an earlier mesos-iac has written");
    site.state.definition = first;
    site.assert_released(site.nodes);
    site.discard();
}

fn promotion_outlasts_a_stage_of_the_old_program(site: &mut Site<'_>) {
    let (staging, production) = site.nodes.split_at(1);
    let stage = format!("--to={}", staging[0]);
    use_todays_program(site);
    site.set("CHANGE_WINDOW", &closed_window());
    site.raise(site.nodes);
    site.publish(&stage, 0);
    promote(site, 3);
    let promoted = site.state.definition.clone();
    site.raise(site.nodes);
    site.publish(&stage, 0).assert_output_contains("stays due");

    use_release_with_stages(&mut site.state.definition);
    site.raise(site.nodes);
    site.publish(&stage, 0);

    use_todays_program(site);
    site.start_rollout("promote", "--continue --override").wait().expect(0);
    site.assert_released(staging);
    site.state.definition = promoted;
    site.assert_released(production);
    site.discard();
}

fn pruning_outlasts_a_stage_of_the_old_program(site: &mut Site<'_>) {
    let (staging, production) = (site.nodes[0], site.nodes[1]);
    let stage = format!("--to={staging}");
    use_todays_program(site);
    site.set("CASE", "leaver");
    site.publish("", 0);
    site.set("CASE", "left");
    site.publish(&format!("{stage} --prune"), 0);

    use_release_with_stages(&mut site.state.definition);
    site.raise(site.nodes);
    site.publish(&stage, 0);
    site.bed.run_on(production, "id leaver");

    use_todays_program(site);
    site.publish(&stage, 0);
    promote(site, 0);
    site.bed.run_on(production, "! id leaver");
    site.discard();
}

fn status_checks_a_pool_of_the_old_program_or_fails(site: &mut Site<'_>) {
    const STATUS: &str = "status --from=store";
    let path = site.bed.path(".machines/pulling.pull/site.json");
    let read = || std::fs::read_to_string(&path).unwrap();
    let (without_pool, without_key) = (site.state.definition.clone(), read());
    site.set_release(&[POOL], "1");
    site.write_join_script();
    let old_key = read();
    site.run(&format!("store rotate {POOL}"), 0);
    site.publish("", 0);
    let current_key = read();

    for definition in [without_pool, site.state.definition.clone()] {
        site.state.definition = definition;
        use_todays_program(site);
        for settings in [&without_key, &old_key] {
            std::fs::write(&path, settings).unwrap();
            let metrics = site.bed.path("status.prom");
            site.run(&format!("{STATUS} --metrics={}", metrics.display()), 4)
                .assert_output_contains("lacks their current keys: workers")
                .assert_output_contains("2 current");
            let metrics = std::fs::read_to_string(metrics).unwrap();
            assert!(
                metrics.contains("check_incomplete{cluster=\"pulling\"} 1\n"),
                "{metrics}"
            );
            site.run(&format!("{STATUS} --limit=node-01"), 0);
        }
        std::fs::write(&path, &current_key).unwrap();
        site.run(STATUS, 0)
            .assert_output_contains("pool workers: 0 of at most 10");
    }

    // The key of the release is no longer valid.
    site.run(&format!("store rotate {POOL}"), 0);
    site.run(STATUS, 0);
    site.discard();
}

fn collect_fields(path: &str, value: &Value, fields: &mut BTreeSet<String>) {
    for (name, field) in value.as_object().into_iter().flatten() {
        collect_fields(&format!("{path}.{name}"), field, fields);
    }
    for item in value.as_array().into_iter().flatten() {
        collect_fields(path, item, fields);
    }
    fields.insert(path.to_owned());
}

/// These commands have no sandbox, so `tests/released` cannot pin their output.
fn commands_for_real_hosts_keep_json_fields(site: &mut Site<'_>) {
    let list_fields = |site: &Site<'_>| {
        let mut fields = BTreeSet::new();
        for command in ["unmanaged --all", "originals", "fetch /etc/passwd --output=copies"] {
            let ran = site.run(&format!("{command} --limit=node-01 --format=json"), 0);
            for line in ran.stdout.lines() {
                collect_fields(command, &line.parse().unwrap(), &mut fields);
            }
        }
        fields
    };

    let released = list_fields(site);
    use_todays_program(site);
    assert_eq!(&released - &list_fields(site), BTreeSet::new());
    site.discard();
}
