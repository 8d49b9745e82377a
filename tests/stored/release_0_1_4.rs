//! Uses the data in `c284f939/`, which `store.sh` describes.
//!
//! The real hosts had the keys of simulated hosts, which answer for them here. The stored reports and the head grow
//! older, so no test depends on whether a real host is silent.

use crate::restored::{PUBLISH, Restored, assert_contains, assert_releases, read_json, stored_path};
use mesos_iac::testing::simulated_hosts::SimulatedFleet;
use std::process::Command;

const SECOND_RELEASE: &str = "--set staged.release=2 --set staged.has_extras=false";

fn restored_sandbox() -> Restored {
    Restored::shop("staged").with("c284f939/sandbox")
}

/// Returns the site in a checkout of `revision`, which counts back from the commit of the staged release.
fn restored_site(revision: &str) -> Restored {
    let shop = Restored::shop("staged").with_site("c284f939");
    let script =
        r#"git init -q && echo '*' >.git/info/exclude && git fetch -q "$0" HEAD && git checkout -q "FETCH_$1""#;
    let mut checkout = Command::new("sh");
    checkout
        .args(["-c", script])
        .arg(stored_path("c284f939/commits.bundle"));
    assert!(
        checkout
            .arg(revision)
            .current_dir(&shop.lab.directory)
            .status()
            .unwrap()
            .success()
    );
    shop
}

pub(crate) fn enroll(shop: &Restored) -> SimulatedFleet {
    let hosts = ["web-1", "web-2", "web-3", "web-4"].map(str::to_owned);
    SimulatedFleet::enroll(&shop.lab.path(".machines"), "shop", None, &hosts).unwrap()
}

#[test]
fn pending_restart_is_run_and_orphans_are_pruned() {
    let (shop, options) = (
        restored_sandbox(),
        format!("--sandbox sandbox --limit web-1 {SECOND_RELEASE}"),
    );
    let pending = shop.expect(0, &format!("pending {options}"));
    assert!(pending.stdout.contains("restart service[app]"), "{pending}");

    let applied = shop.expect(0, &format!("apply --allow-down 3 {options}"));
    assert!(applied.stdout.contains("restart  service[app]"), "{applied}");
    let pruned = shop.json(&[0], &format!("apply --prune --allow-down 3 {options}"));
    assert_eq!(pruned.last().unwrap()["removed"], 2);
    assert!(!shop.lab.exists("sandbox/web-1/etc/app.extra"));
}

#[test]
fn history_opens_whole() {
    restored_sandbox().assert_shows("history --sandbox sandbox web-1 --all", "c284f939/history.json");
}

#[test]
fn saved_plan_is_applied_only_with_its_definition() {
    let shop = restored_sandbox().with("c284f939/plan.json");
    let apply = "apply plan.json --sandbox sandbox --allow-down 3 --prune";
    let refused = shop.expect(1, apply);
    assert!(
        refused.stderr.contains("the definition of web-[1-2] has changed"),
        "{refused}"
    );

    shop.expect(0, &format!("{apply} {SECOND_RELEASE}"));
    assert_eq!(shop.lab.read("sandbox/web-2/etc/app.release"), "2\n");
    assert!(!shop.lab.exists("sandbox/web-2/etc/app.extra"));
}

#[test]
fn saved_definition_is_compared() {
    let shop = Restored::shop("staged").with("c284f939/definition.json");
    let diff = "diff --against-file definition.json --detailed-exitcode";
    shop.expect(0, diff);
    let changed = shop.expect(2, &format!("{diff} {SECOND_RELEASE}"));
    assert!(changed.stdout.contains("user[leaver]"), "{changed}");
}

#[test]
fn status_and_history_show_stage_halt_and_freeze() {
    let shop = restored_site("HEAD");
    let release = shop.events(&[4, 5], "status --from store", "pull_release").remove(0);
    assert_contains(&release, &read_json(&stored_path("c284f939/release.json")), "release");
    shop.assert_shows(
        "history --from store --since 2027-01-01",
        "c284f939/history-in-store.json",
    );
}

#[test]
fn stage_continues_after_freeze_and_halt() {
    let shop = restored_site("HEAD");
    let fleet = enroll(&shop);
    let roll = |status, line: &str| fleet.follow(|| shop.expect(status, line)).unwrap();

    assert!(roll(1, "promote *").stderr.contains("winter sale"));
    shop.expect(0, "unfreeze");
    assert!(roll(1, "promote *").stderr.contains("slow pages"));
    roll(0, "promote --continue --undo halt");
    assert_releases(&fleet, &[5, 5, 2, 2]);

    assert!(
        roll(1, "promote *")
            .stderr
            .contains("release 4 (by anna@controller) has taken back")
    );
    roll(0, "promote * --undo rollback");
    assert_releases(&fleet, &[5, 5, 5, 5]);
    roll(0, "rollback");
    assert_releases(&fleet, &[2, 2, 2, 2]);
}

#[test]
fn stored_decisions_are_kept() {
    for (revision, options, password, decisions) in [
        ("HEAD", SECOND_RELEASE, None, "halt,stage"),
        ("HEAD", SECOND_RELEASE, Some("Xk3vq8Tz-earlier"), "halt,stage,secret"),
        (
            "HEAD",
            "--set staged.release=3 --set staged.has_extras=false",
            None,
            "halt,stage,rollback",
        ),
        ("HEAD~3", "", None, "halt,stage,commit,access"),
    ] {
        let mut shop = restored_site(revision);
        shop.password = password.unwrap_or(shop.password);
        shop.expect(0, "unfreeze");

        let refused = enroll(&shop).follow(|| shop.expect(1, &format!("{PUBLISH} {options}")));
        let refused = refused.unwrap();
        assert!(refused.stderr.contains(&format!("`--undo {decisions}`")), "{refused}");
    }
}
