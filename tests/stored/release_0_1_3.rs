//! Uses the data in `4bb67a21/`. `store.sh` left the fleet frozen, with a release that has reached `web-1` and has one of
//! the two approvals that `web-2` needs.
//!
//! The real hosts had the keys of simulated hosts, which answer for them here. The stored reports and the head grow
//! older, so no test depends on whether a real host is silent.

use crate::restored::{PUBLISH, Restored, assert_contains, assert_releases, read_json, stored_path};
use mesos_iac::testing::simulated_hosts::SimulatedFleet;
use serde_json::{Value, json};

const SETTINGS: &str = ".machines/shop.pull/site.json";
const ON_FIRST_HOST: &str = "--sandbox sandbox --limit web-1";

fn restored_sandbox() -> Restored {
    Restored::shop("windows").with("4bb67a21/sandbox")
}

/// Only the relations know that the app has read the orphan.
#[test]
fn stored_relations_restart_the_reader_of_an_orphan() {
    let prune = format!("apply --prune --set shop.has_extra=false {ON_FIRST_HOST}");
    let pruned = restored_sandbox().expect(0, &prune);
    assert!(pruned.stdout.contains("restart  service[app]"), "{pruned}");
}

#[test]
fn stored_original_outlasts_another_takeover() {
    let shop = restored_sandbox();
    std::fs::remove_file(shop.lab.path("sandbox/web-1/.mesos-iac/state/ledger.json")).unwrap();
    for name in ["motd", "app.extra"] {
        shop.write(&format!("sandbox/web-1/etc/{name}"), "later\n");
    }
    shop.expect(0, &format!("apply {ON_FIRST_HOST}"));

    let original = |name| {
        shop.lab
            .read(&format!("sandbox/web-1/.mesos-iac/state/originals/etc/{name}"))
    };
    assert_eq!(["motd", "app.extra"].map(original), ["written by hand\n", "later\n"]);
}

#[test]
fn stored_digests_hide_an_earlier_secret() {
    let shop = restored_sandbox();
    shop.write("sandbox/web-1/etc/motd", "try Xk3vq8Tz-earlier today\n");
    let plan = shop.expect(0, &format!("plan {ON_FIRST_HOST}"));
    assert!(plan.stdout.contains("try «earlier secret» today"), "{plan}");
}

#[test]
fn saved_definition_is_compared() {
    let shop = Restored::shop("windows").with("4bb67a21/definition.json");
    shop.expect(0, "diff --against-file definition.json --detailed-exitcode");
    shop.expect(
        4,
        "diff --against-file definition.json --fail-on restart --set shop.has_extra=false",
    );
}

fn restored_site() -> Restored {
    Restored::shop("windows")
        .with_site("4bb67a21")
        .with("4bb67a21/approvers")
}

fn read_proposal(shop: &Restored) -> Value {
    shop.events(&[3], "approve --approver-key file:approvers/cleo", "proposal")
        .remove(0)
}

fn approve(shop: &Restored, approvers: &[&str]) {
    let proposal = read_proposal(shop);
    let code = proposal["code"].as_str().unwrap();
    for name in approvers {
        shop.expect(0, &format!("approve --approver-key file:approvers/{name} {code}"));
    }
}

#[test]
fn status_shows_stage_approvals_and_freeze() {
    let shop = restored_site();
    let status = |event| shop.events(&[0, 4, 5], "status --from store", event);
    let stored = read_json(&stored_path("4bb67a21/release.json"));
    assert_contains(&status("pull_release")[0], &stored, "release");

    let hosts = status("pull_status");
    assert_eq!(hosts.len(), 2);
    for host in hosts {
        assert!(host["age"].is_number() && host["problem"].is_null(), "{host}");
    }
}

/// The site has no setting for decisions, and its manifest has no releases of hosts.
#[test]
fn older_site_keeps_its_stage() {
    let shop = restored_site();
    shop.expect(0, "unfreeze");
    let refused = shop.expect(1, &format!("{PUBLISH} --set shop.release=4"));
    assert!(refused.stderr.contains("`--undo stage`"), "{refused}");

    shop.expect(0, "store init");
    assert_eq!(read_json(&shop.lab.path(SETTINGS))["keeps_decisions"], true);
}

/// The manifest has no keys of pools until a release converts it.
#[test]
fn status_fails_for_a_pool_that_it_cannot_check() {
    let shop = restored_site();
    let hosts = ["web-1", "web-2"].map(str::to_owned);
    SimulatedFleet::enroll(&shop.lab.path(".machines"), "shop", None, &hosts).unwrap();
    shop.expect(0, "status --from store");

    let mut settings = read_json(&shop.lab.path(SETTINGS));
    settings["pools"]["workers"]["key"] = settings["pools"]["workers"]["earlier_keys"][0].clone();
    for pools in [settings["pools"].clone(), json!({})] {
        settings["pools"] = pools;
        shop.write(SETTINGS, &settings.to_string());
        for selection in ["", "w*"] {
            let failed = shop.expect(4, &format!("status --from store {selection}"));
            assert!(failed.stderr.contains("cannot check the hosts and pools"), "{failed}");
        }
        shop.expect(0, "status --from store web-1");
    }
}

#[test]
fn second_approver_reads_the_plan_that_the_first_signed() {
    let mut signed: Value = read_json(&stored_path("4bb67a21/proposal.json"));
    signed["approvers"] = json!(["ben"]);
    // Only a recent report confirms the comparison.
    signed.as_object_mut().unwrap().remove("is_comparison_confirmed");
    assert_contains(&read_proposal(&restored_site()), &signed, "proposal");
}

#[test]
fn rollback_needs_no_log() {
    let shop = restored_site();
    std::fs::remove_dir_all(shop.lab.path(".machines/shop.pull/store/log")).unwrap();

    let plan = shop.expect(0, "rollback --to web-1 --plan");
    assert!(plan.stdout.contains("going back to release 2 on web-1"), "{plan}");
}

#[test]
fn staged_release_is_promoted_rolled_back_and_replaced() {
    let shop = restored_site();
    assert!(shop.expect(1, PUBLISH).stderr.contains("winter sale"));
    shop.expect(0, "unfreeze");
    let enrolled = shop.lab.read(".machines/shop.pull/hosts");
    let hosts = ["web-1", "web-2"].map(str::to_owned);
    let fleet = SimulatedFleet::enroll(&shop.lab.path(".machines"), "shop", None, &hosts).unwrap();
    assert_eq!(
        shop.lab.read(".machines/shop.pull/hosts"),
        enrolled.replace("x86_64", std::env::consts::ARCH)
    );
    let roll = |status, line: &str| fleet.follow(|| shop.expect(status, line)).unwrap();

    let refused = fleet.follow(|| shop.expect(1, "promote *")).unwrap();
    assert!(refused.stderr.contains("1 of 2 approvals"), "{refused}");
    assert_releases(&fleet, &[3, 2]);
    shop.expect(0, "status --from store");
    assert_eq!(read_proposal(&shop)["is_comparison_confirmed"], true);
    approve(&shop, &["cleo"]);
    roll(0, "promote *");
    assert_releases(&fleet, &[3, 3]);

    roll(3, "rollback");
    assert_releases(&fleet, &[2, 3]);

    roll(3, &format!("{PUBLISH} --set shop.release=4 --undo rollback"));
    assert_releases(&fleet, &[4, 3]);
    approve(&shop, &["ben", "cleo"]);
    roll(0, "promote *");
    assert_releases(&fleet, &[4, 4]);

    for line in [
        "halt",
        "freeze --reason sale",
        "approve --new-key",
        "store approvals --off",
    ] {
        shop.expect(0, line);
    }
}
