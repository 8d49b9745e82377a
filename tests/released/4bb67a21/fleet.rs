//! Continues the rollout of a fleet that the release has enrolled. `store.sh` left it frozen, with a release that has
//! reached `web-1` and has one of the two approvals that `web-2` needs.
//!
//! The real hosts had the keys of simulated hosts, which answer for them here. The stored reports and the head grow
//! older, so no test depends on whether a real host is silent.

use crate::cf2cff53::command_line::Fields;
use crate::cf2cff53::stored_data::assert_contains;
use crate::frozen::Frozen;
use crate::pins::{self, assert_kept};
use crate::release_1ed8d685::stored_data::{PUBLISH, events};
use mesos_iac::testing::simulated_hosts::SimulatedFleet;
use serde_json::{Value, json};

fn restored_site() -> Frozen {
    let shop = Frozen::listed("4bb67a21/shop")
        .with("4bb67a21/stored/machines")
        .with("4bb67a21/stored/approvers");
    std::fs::rename(shop.path("machines"), shop.path(".machines")).unwrap();
    shop
}

fn read_proposal(shop: &Frozen) -> Value {
    events(shop, &[3], "approve --approver-key file:approvers/cleo", "proposal").remove(0)
}

fn approve(shop: &Frozen, approvers: &[&str], fields: &mut Fields) {
    let proposal = read_proposal(shop);
    let code = proposal["code"].as_str().unwrap();
    for name in approvers {
        fields.record(shop, 0, &format!("approve --approver-key file:approvers/{name} {code}"));
    }
}

#[track_caller]
fn assert_releases(fleet: &SimulatedFleet, releases: [u8; 2]) {
    for (host, release) in releases.into_iter().enumerate() {
        let bundle = fleet.applied_bundle(host).unwrap();
        let bundle = String::from_utf8_lossy(&bundle);
        assert!(
            bundle.contains(&format!(r#""{release}\n""#)),
            "host {host} lacks release {release}: {bundle}"
        );
    }
}

#[test]
fn status_shows_stage_approvals_and_freeze() {
    let shop = restored_site();
    let status = |event| events(&shop, &[0, 4, 5], "status --from store", event);
    let stored = pins::read("4bb67a21/stored/release.json").parse().unwrap();
    assert_contains(&status("pull_release")[0], &stored, "release");

    let hosts = status("pull_status");
    assert_eq!(hosts.len(), 2);
    for host in hosts {
        assert!(host["age"].is_number() && host["problem"].is_null(), "{host}");
    }
}

#[test]
fn second_approver_reads_the_plan_that_the_first_signed() {
    let mut signed: Value = pins::read("4bb67a21/stored/proposal.json").parse().unwrap();
    signed["approvers"] = json!(["ben"]);
    // Only a recent report confirms the comparison.
    signed.as_object_mut().unwrap().remove("is_comparison_confirmed");
    assert_contains(&read_proposal(&restored_site()), &signed, "proposal");
}

#[test]
fn rollback_needs_no_log() {
    let shop = restored_site();
    std::fs::remove_dir_all(shop.path(".machines/shop.pull/store/log")).unwrap();

    let plan = shop.expect(0, "rollback --to web-1 --plan");
    assert!(plan.stdout.contains("going back to release 2 on web-1"), "{plan}");
}

#[test]
fn staged_release_is_promoted_rolled_back_and_replaced() {
    let (shop, mut fields) = (restored_site(), Fields::default());
    assert!(shop.expect(1, PUBLISH).stderr.contains("winter sale"));
    fields.record(&shop, 0, "unfreeze");
    let enrolled = shop.read(".machines/shop.pull/hosts");
    let hosts = ["web-1", "web-2"].map(str::to_owned);
    let fleet = SimulatedFleet::enroll(&shop.path(".machines"), "shop", None, &hosts).unwrap();
    assert_eq!(
        shop.read(".machines/shop.pull/hosts"),
        enrolled.replace("x86_64", std::env::consts::ARCH)
    );
    let roll = |fields: &mut Fields, status, line: &str| fleet.follow(|| fields.record(&shop, status, line)).unwrap();

    let refused = fleet.follow(|| shop.expect(1, "promote *")).unwrap();
    assert!(refused.stderr.contains("1 of 2 approvals"), "{refused}");
    assert_releases(&fleet, [3, 2]);
    fields.record(&shop, 0, "status --from store");
    assert_eq!(read_proposal(&shop)["is_comparison_confirmed"], true);
    approve(&shop, &["cleo"], &mut fields);
    roll(&mut fields, 0, "promote *");
    assert_releases(&fleet, [3, 3]);

    roll(&mut fields, 3, "rollback");
    assert_releases(&fleet, [2, 3]);

    roll(&mut fields, 3, &format!("{PUBLISH} --set shop.release=4"));
    assert_releases(&fleet, [4, 3]);
    approve(&shop, &["ben", "cleo"], &mut fields);
    roll(&mut fields, 0, "promote *");
    assert_releases(&fleet, [4, 4]);

    for line in [
        "halt",
        "freeze --reason sale",
        "approve --new-key",
        "store approvals --off",
    ] {
        fields.record(&shop, 0, line);
    }
    // `waiting` depends on the speed of the simulated hosts, and only the benchmark reads `cpu`.
    fields
        .0
        .retain(|line| !line.contains("(waiting)") && !line.contains(" .cpu"));
    assert_kept("4bb67a21/pins/json/pull.txt", &fields.0);
}
