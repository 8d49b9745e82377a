//! Tests rollouts on 50 hosts.

use super::site::{PASSWORD, POOL, Site, json_events, poll};
use super::{Test, tests};
use mesos_iac::lab::Lab;

pub(super) const TESTS: &[Test] = tests![
    waves_begin_with_one_host_of_each_change,
    drift_is_repaired_or_only_reported,
    member_joins_and_leaves,
    host_that_was_off_catches_up,
    release_that_cuts_off_the_store_reverts,
    broken_release_stops_after_the_first_wave,
];

fn waves_begin_with_one_host_of_each_change(site: &mut Site<'_>) {
    let nodes = site.nodes;
    site.raise(nodes);
    site.set("RARE", "changed");
    site.hold_turns();
    let mut publisher = site.start_publisher(&format!("--waves={}%,50%", 300_usize.div_ceil(nodes.len())));
    let first = site.await_turns(3, &mut publisher);
    site.await_tick(&site.nodes_except(&first));
    let rare_files = |host: &&str| site.bed.run_on(host, "echo $(grep -ls changed /etc/single /etc/pair)");
    let mut changes: Vec<_> = site.nodes_with("down").iter().map(rare_files).collect();
    changes.sort();
    assert_eq!(changes, ["\n", "/etc/pair\n", "/etc/single\n"]);
    site.continue_turns();
    let waves = json_events(&publisher.wait().expect(0), "wave_opened");
    let most = site.assert_rolled_out(nodes);

    let waves: Vec<_> = waves.iter().map(|wave| wave["hosts"].as_array().unwrap()).collect();
    let sizes: Vec<_> = waves.iter().map(|wave| wave.len()).collect();
    assert!(
        sizes.len() >= 3 && sizes.iter().all(|size| *size <= nodes.len() / 2),
        "{sizes:?}"
    );
    let wave_of = |host: &str| {
        waves
            .iter()
            .position(|wave| wave.iter().any(|name| name == host))
            .unwrap()
    };
    assert!(
        site.events().iter().map(|(host, _)| wave_of(host)).is_sorted(),
        "the waves overlap: {waves:?}"
    );
    site.await_state(nodes, "current");
    println!("waves of {sizes:?} hosts; at most {most} were down at once");
}

fn drift_is_repaired_or_only_reported(site: &mut Site<'_>) {
    let hosts @ [repairs, reports, stopped, rolling] = ["node-01", "node-02", "node-03", "node-04"];
    let running = site.nodes_except(&[stopped]);
    let before = site.apps(&running);
    site.enroll(&[repairs, stopped, rolling], "--drift-every=2s");
    site.enroll(&[reports], "--drift-every=2s --drift=report");
    site.await_tick(&hosts);
    for host in [repairs, reports] {
        site.bed.run_on(host, "printf drift >/etc/password");
    }
    site.bed.run_on(stopped, "systemctl stop app");
    // The repair of a running role would need a turn.
    site.bed.run_on(rolling, "printf drift >/etc/app.release");

    site.await_success(repairs, &format!("grep -qx {PASSWORD} /etc/password"));
    site.await_release(stopped);
    site.await_state(&[reports, rolling], "drifted");
    site.assert_file(&[reports], "/etc/password", "drift");
    site.assert_file(&[rolling], "/etc/app.release", "drift");
    assert_eq!(site.apps(&running), before);

    site.bed.run_on(rolling, "cat /run/app/loaded >/etc/app.release");
    site.enroll(&hosts, "");
    site.await_success(reports, &format!("grep -qx {PASSWORD} /etc/password"));
    site.await_state(site.nodes, "current");
}

fn member_joins_and_leaves(site: &mut Site<'_>) {
    let member = "member-1";
    site.bed.run_on(member, "sh /mnt/share/join.sh");
    site.await_release(member);
    site.await_members(1);
    site.clear_events();
    site.raise(&[POOL]);
    site.publish("", 0);
    site.assert_rolled_out(&[member]);
    // The shutdown may kill the command.
    site.bed.succeeds_on(member, "systemctl --no-block poweroff");
    site.await_members(0);
}

fn host_that_was_off_catches_up(site: &mut Site<'_>) {
    let hosts @ [off, on] = ["node-01", "node-02"];
    site.bed.operate(Lab::power_off, &[off]);
    site.raise(&hosts);
    site.publish("--roll-call=30s", 0);
    site.assert_rolled_out(&[on]);
    site.bed.operate(Lab::start, &[off]);
    site.await_release(off);
    assert_eq!(site.nodes_with("up"), hosts);
    site.await_state(site.nodes, "current");
}

fn release_that_cuts_off_the_store_reverts(site: &mut Site<'_>) {
    let (hosts, working) = (&site.nodes[..4], site.state.definition.clone());
    site.set_release(hosts, "cut");
    site.publish("--confirm=5s", 4);
    let cut = site.nodes_with("disconnected");
    assert_eq!(cut.len(), 1, "{cut:?}");
    site.state.definition = working;
    // No bundle starts this service, so only the revert can have done so.
    site.bed.run_on(cut[0], "systemctl is-active store-link");
    site.await_local_status(cut[0], ", reverted");
    site.await_state(&cut, "failed");
    poll("the end of the reverted turn", || site.nodes_with("up") == cut);
    site.await_tick(hosts);
    site.assert_released(site.nodes);
    site.assert_turns_within(1);
    assert_eq!(site.nodes_with("start"), cut);
    assert_eq!(
        site.events()
            .iter()
            .filter(|(_, event)| event == "disconnected")
            .count(),
        1
    );
    site.publish("", 0);
    site.assert_released(hosts);
}

fn broken_release_stops_after_the_first_wave(site: &mut Site<'_>) {
    let (mut before, working) = (site.apps(site.nodes), site.state.definition.clone());
    site.set_release(site.nodes, "broken");
    site.publish("", 4);
    site.await_tick(site.nodes);
    let broken = site.nodes_with("down");
    assert_eq!(broken.len(), 1, "{broken:?}");
    site.assert_file(&broken, "/run/app/loaded", "broken\n");
    assert!(site.nodes_with("up").is_empty(), "the broken host is back in service");
    site.await_state(&broken, "failed");

    site.state.definition = working;
    let waves = json_events(&site.publish("", 0), "wave_opened");
    let called: Vec<_> = waves.iter().map(|wave| &wave["hosts"]).collect();
    assert_eq!(called, [&serde_json::json!(broken)]);
    site.assert_released(&broken);
    site.assert_turns_within(1);
    before.remove(broken[0]);
    assert_eq!(site.apps(&site.nodes_except(&broken)), before);
}
