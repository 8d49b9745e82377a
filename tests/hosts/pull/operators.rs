//! Tests pushes, pauses and the other commands of operators on hosts that pull.

use super::site::{PASSWORD, Site, json_events};
use super::{Test, tests};
use serde_json::Value;
use std::fs;

pub(super) const QUICK_TESTS: &[Test] = tests![release_reaches_hosts_and_history, removed_host_stops_pulling];

pub(super) const TESTS: &[Test] = tests![
    timers_have_different_offsets,
    push_stays_until_it_is_replaced,
    agreeing_release_ends_a_push,
    pauses_stop_repairs_and_releases,
    leader_drain_and_late_value_are_refused,
    pull_of_a_balancer_keeps_an_open_drain,
    quorum_needs_the_printed_command,
];

const HOST: &str = "node-01";
const PUSHED: &str = "h3Tn8wBc5Yd1-canary";

fn read_head(site: &Site<'_>) -> Vec<u8> {
    fs::read(site.shared("store/head")).unwrap()
}

fn release_reaches_hosts_and_history(site: &mut Site<'_>) {
    site.set("MESOS_IAC_PERSON", "author");
    site.roll_out("--note=second");
    site.await_state(site.nodes, "current");
    let [stored, on_hosts] = ["--from=store", ""].map(|source| {
        let ran = site.run(&format!("history {source} --person=author --format=json"), 0);
        serde_json::from_str::<Value>(&ran.stdout).unwrap()["runs"].take()
    });
    assert_eq!(stored, on_hosts);
    assert_eq!(stored[0]["note"], "second", "{stored}");
    for text in ["node-01", "node-02", "/etc/app.release", "service[app"] {
        assert!(stored[0].to_string().contains(text), "{text} is missing in {stored}");
    }

    let head = read_head(site);
    assert_eq!(json_events(&site.publish("", 0), "summary")[0]["changed"], 0);
    assert!(
        read_head(site) == head,
        "`publish` without a change has written the head"
    );
    site.run("publish --renew", 0);
    assert!(read_head(site) != head, "the head is not renewed");
    site.await_tick(site.nodes);
    site.assert_rolled_out(site.nodes);
}

fn removed_host_stops_pulling(site: &mut Site<'_>) {
    let (before, others) = (site.apps(&[HOST]), site.nodes_except(&[HOST]));
    let inputs = fs::read_to_string(site.bed.path("nodes.toml")).unwrap();
    let swapped = format!(
        "[host.{HOST}]\naddress = '{}'\n[host.node-02]\naddress = '{}'\n",
        site.bed.address("node-02"),
        site.bed.address(HOST)
    );
    site.bed.write_temp_file("nodes.toml", swapped);
    let refused = site.start(&format!("enroll {HOST} --remove")).wait();
    site.bed.write_temp_file("nodes.toml", inputs);
    let printed = refused.expect(4).stdout;
    assert!(printed.contains("pulls as node-02 of pulling"), "{printed}");

    site.run(&format!("enroll {HOST} --remove"), 0);
    let remains = "systemctl list-units --no-legend 'mesos-iac-pull*'
        find /etc/systemd /usr/local/sbin /var/lib/mesos-iac -name '*pull*' -o -name mesos-iac-agent -type l";
    assert_eq!(site.bed.run_on(HOST, remains), "");
    site.raise(site.nodes);
    site.publish("", 0);
    site.assert_rolled_out(&others);
    assert_eq!(site.apps(&[HOST]), before);
    site.enroll(&[HOST], "");
    site.publish("", 0);
    site.assert_rolled_out(site.nodes);
}

/// Pushes another password, which leaves the digest of the catalog as it is.
fn push_password(site: &mut Site<'_>) {
    site.enroll(&[HOST], "--drift-every=1s");
    site.set("PASSWORD", PUSHED);
    site.run(&format!("apply --limit={HOST}"), 0);
    site.await_state(&[HOST], "pushed");
    site.await_tick(&[HOST]);
    site.assert_file(&[HOST], "/etc/password", PUSHED);
}

fn timers_have_different_offsets(site: &mut Site<'_>) {
    let script = "systemctl show -P TimersMonotonic mesos-iac-pull.timer | grep -o 'OnActiveUSec=[^;]*'";
    let offsets: Vec<_> = site.nodes.iter().map(|host| site.bed.run_on(host, script)).collect();
    // A tick of one second has only 1,000 offsets, so two of the three hosts may share one.
    assert!(offsets.iter().any(|offset| *offset != offsets[0]), "{offsets:?}");
}

fn push_stays_until_it_is_replaced(site: &mut Site<'_>) {
    push_password(site);
    let before = site.apps(&[HOST]);
    site.set("PASSWORD", PASSWORD);
    site.raise(&[HOST]);
    site.publish("", 3).assert_output_contains("--replace-pushed");
    site.await_tick(&[HOST]);
    site.assert_file(&[HOST], "/etc/password", PUSHED);
    assert_eq!(site.apps(&[HOST]), before);

    site.publish("--replace-pushed", 0);
    site.assert_file(site.nodes, "/etc/password", PASSWORD);
    site.assert_rolled_out(&[HOST]);
    // The option does not cover a later push.
    push_password(site);
    site.set("PASSWORD", PASSWORD);
    site.publish("--replace-pushed", 0);
    site.assert_file(&[HOST], "/etc/password", PASSWORD);
}

fn agreeing_release_ends_a_push(site: &mut Site<'_>) {
    push_password(site);
    site.publish("", 0);
    site.assert_file(site.nodes, "/etc/password", PUSHED);
    site.await_state(site.nodes, "current");
    site.set("PASSWORD", PASSWORD);
    site.publish("--undo=secret", 0);
    site.assert_file(site.nodes, "/etc/password", PASSWORD);
}

fn pauses_stop_repairs_and_releases(site: &mut Site<'_>) {
    site.enroll(&[HOST], "--drift-every=1s");
    for is_local in [false, true] {
        let command = |site: &Site<'_>, line: &str| match is_local {
            true => site.bed.run_on(HOST, &format!("mesos-iac-agent {line}")),
            false => site.run(&format!("{line} {HOST}"), 0).stdout,
        };
        command(site, "pause --for=1h --reason=disk-swap");
        site.await_tick(&[HOST]);
        site.await_local_status(HOST, "disk-swap");
        site.await_state(&[HOST], "paused");
        site.bed.run_on(HOST, "printf drift >/etc/password");
        site.clear_events();
        site.raise(site.nodes);
        // The paused host uses up the limit of the role.
        site.publish("--roll-call=8s", 4).assert_output_contains("limit of 1");
        site.assert_rolled_out(&[]);
        site.publish("--allow-down=1", 0);
        site.await_tick(&[HOST]);
        site.assert_rolled_out(&site.nodes_except(&[HOST]));
        site.assert_file(&[HOST], "/etc/password", "drift");

        command(site, "resume");
        site.await_release(HOST);
        site.assert_file(&[HOST], "/etc/password", PASSWORD);
        site.assert_rolled_out(site.nodes);
    }
    site.enroll(&[HOST], "");
}

fn leader_drain_and_late_value_are_refused(site: &mut Site<'_>) {
    let (head, published) = (read_head(site), site.state.definition.clone());
    site.raise(&[HOST]);
    for (case, reason) in [
        ("leader", "because its leader goes last"),
        ("drain", "because node-02 drains it"),
        ("late-value", "is known only after apply"),
    ] {
        site.set("CASE", case);
        let ran = site.publish("", 1);
        ran.assert_output_contains(reason);
        ran.assert_output_contains("`apply --limit node-01`");
        assert!(read_head(site) == head, "{case}: the head has changed");
    }
    site.state.definition = published;
    site.assert_rolled_out(&[]);
}

fn pull_of_a_balancer_keeps_an_open_drain(site: &mut Site<'_>) {
    let (balancer, apply) = ("node-02", format!("apply --limit={HOST}"));
    site.set("CASE", "drain");
    site.publish("", 0);
    let published = site.state.definition.clone();
    site.set_release(&[HOST], "broken");
    site.run(&format!("{apply} --keep-failed"), 4);
    site.assert_file(&[balancer], "/etc/backend", "drained");

    // The repaired password shows that the pull has applied the bundle.
    site.bed.run_on(balancer, "rm /etc/password && mesos-iac-agent pull");
    site.assert_file(&[balancer], "/etc/password", PASSWORD);
    site.assert_file(&[balancer], "/etc/backend", "drained");

    site.state.definition = published;
    site.await_state(&[balancer], "pending");
    site.await_state(&[HOST], "failed");
    let skipped = site.publish("", 4);
    skipped.assert_output_contains("the latest push has not succeeded");
    skipped.assert_output_contains(" fails: ");
    site.run(&apply, 0);
    site.await_state(site.nodes, "current");
    site.assert_file(&[balancer], "/etc/backend", "ready");
    site.set("CASE", "");
    site.publish("", 0);
}

fn quorum_needs_the_printed_command(site: &mut Site<'_>) {
    site.set("CASE", "quorum");
    site.raise(site.nodes);
    let head = read_head(site);
    let refusal = site.publish("--format=human", 1);
    refusal.assert_output_contains("quorum");
    assert!(read_head(site) == head, "the refused release has changed the head");
    let start = refusal
        .stderr
        .find("apply --limit")
        .expect("the refusal names no command");
    let command = refusal.stderr[start..].split(['`', '\n']).next().unwrap();
    site.run(&command.replace('\'', ""), 0);
    site.await_tick(site.nodes);
    site.assert_rolled_out(site.nodes);
    site.publish("", 0);
    site.await_state(site.nodes, "current");
    site.assert_rolled_out(site.nodes);
    site.discard();
}
