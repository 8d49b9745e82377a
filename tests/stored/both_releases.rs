//! Uses the stores in `both/`. In each, a stage of 0.1.3 has dropped the releases of hosts that 0.1.4 had recorded, and
//! today's program finds them in the log.

use crate::release_0_1_4::enroll;
use crate::restored::{PUBLISH, Restored, assert_releases, stored_path};
use std::process::Command;

fn restored_site(case: &str) -> Restored {
    let shop = Restored::shop("staged");
    let mut tar = Command::new("tar");
    tar.args(["--no-same-owner", "-xpzf"]);
    tar.arg(stored_path(&format!("both/{case}.tar.gz")));
    assert!(tar.current_dir(&shop.lab.directory).status().unwrap().success());
    shop
}

#[test]
fn pruning_outlasts_a_stage_of_0_1_3() {
    let shop = restored_site("pruning");
    let fleet = enroll(&shop);
    let roll = |line: &str| fleet.follow(|| shop.expect(0, line)).unwrap();

    let staged = roll(&format!("{PUBLISH} --to web-1 --set staged.has_extras=false"));
    assert!(
        staged.stderr.contains("an earlier mesos-iac has written release 3"),
        "{staged}"
    );
    let promoted = roll("promote *");
    let (_, pruned) = promoted.stdout.split_once("prune on web-[2-4]").unwrap_or_default();
    assert!(pruned.contains("- user[leaver]"), "{promoted}");
}

#[test]
fn rollout_outlasts_a_stage_of_0_1_3() {
    let shop = restored_site("rollout");
    let fleet = enroll(&shop);

    fleet.follow(|| shop.expect(0, "promote --continue")).unwrap();
    assert_releases(&fleet, &[4, 2, 2, 2]);
    fleet.follow(|| shop.expect(0, "rollback --to web-2")).unwrap();
    assert_releases(&fleet, &[4, 1, 2, 2]);
}

#[test]
fn halted_rollout_stays_withdrawn_after_a_stage_of_0_1_3() {
    let shop = restored_site("halt");
    let fleet = enroll(&shop);

    let continued = fleet.follow(|| shop.expect(0, "promote --continue")).unwrap();
    assert!(continued.stdout.contains("no host changes"), "{continued}");
    assert!((1..4).all(|host| fleet.applied_bundle(host).unwrap().is_empty()));
}
