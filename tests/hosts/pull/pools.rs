//! Tests a cluster that consists of one pool.

use super::site::{POOL, Site};
use super::{Test, tests};
use mesos_iac::lab::Lab;
use serde_json::Value;
use std::collections::BTreeSet;

pub(super) const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];

pub(super) const TESTS: &[Test] = tests![clones_join_with_their_own_keys, new_pool_key_excludes_old_members];

const KEY_FILE: &str = "/var/lib/mesos-iac/pull/key.json";

/// Copies everything that mesos-iac has written to hosts with other machine IDs, and boots them.
fn boot_clones(site: &Site<'_>, original: &str, clones: &[&str]) {
    let files = "var/lib/mesos-iac etc/systemd/system usr/local/sbin etc/app.release etc/password etc/text";
    site.bed.run_on(
        original,
        &format!("tar -C / --ignore-failed-read -cf /mnt/share/disk.tar {files}"),
    );
    for clone in clones {
        site.bed.run_on(clone, "tar -C / -xf /mnt/share/disk.tar");
    }
    site.bed.operate(Lab::reboot, clones);
    for clone in clones {
        site.await_release(clone);
    }
}

fn clones_join_with_their_own_keys(site: &mut Site<'_>) {
    let [template, first, second] = MEMBERS;
    site.bed.run_on(template, "sh /mnt/share/join.sh --template");
    boot_clones(site, template, &[first, second]);
    site.await_members(2);
    site.bed
        .run_on(template, &format!("test ! -e {KEY_FILE} && test ! -e /etc/password"));
    // The clone of a member starts with the key of that member.
    site.await_tick(&[first]);
    boot_clones(site, first, &[template]);
    site.await_members(3);
    let keys = MEMBERS.map(|host| {
        let identity: Value = serde_json::from_str(&site.bed.run_on(host, &format!("cat {KEY_FILE}"))).unwrap();
        identity["key"].as_str().unwrap().to_owned()
    });
    assert_eq!(BTreeSet::from(keys).len(), 3);

    site.clear_events();
    site.lengthen_turns();
    site.raise(&[POOL]);
    site.publish("", 0);
    site.assert_rolled_out(&MEMBERS);
    site.bed.run_on(first, "mesos-iac-agent leave");
    site.await_members(2);
    site.discard();
}

fn new_pool_key_excludes_old_members(site: &mut Site<'_>) {
    let [kept, excluded, _] = MEMBERS;
    let without_head = "mv /mnt/store/head /mnt/store/away
        MESOS_IAC_JOIN_ATTEMPTS=2 sh /mnt/share/join.sh 2>&1
        mv /mnt/store/away /mnt/store/head";
    let printed = site.bed.run_on(kept, without_head);
    assert!(
        printed.contains("trying again in 1 s: cannot read the store"),
        "{printed}"
    );
    for host in [kept, excluded] {
        site.bed.run_on(host, "sh /mnt/share/join.sh");
        site.await_release(host);
    }
    let before = site.apps(&[excluded]);
    site.run(&format!("store rotate {POOL}"), 0);
    site.raise(&[POOL]);
    site.publish("", 0);
    site.bed.run_on(kept, "cp /mnt/share/join.sh /root/old.sh");
    site.write_join_script();
    site.bed.run_on(kept, "sh /mnt/share/join.sh");
    site.await_release(kept);
    site.bed.run_on(kept, "! sh /root/old.sh && mesos-iac-agent pull");
    site.await_members(1);
    site.await_local_status(excluded, "new join script");
    site.await_tick(&[excluded]);
    assert_eq!(site.apps(&[excluded]), before);
    site.discard();
}
