//! Opens and uses the data in `stored/`, which the programs of the release wrote. `store.sh` shows how.
//!
//! The stored reports and the head grow older, so no test here depends on whether a host is silent or a pause has ended.
//! The unit tests in `pull/client/tests/stored_hosts.rs` open the state of the stored hosts.

use crate::cf2cff53::stored_data::assert_contains;
use crate::frozen::Frozen;
use crate::pins;
use serde_json::{Value, json};

/// No host runs this agent, so a small program saves the time of compressing one.
pub(crate) const PUBLISH: &str = "publish --agent /bin/true --ssh-config none";

/// Returns the program with its site and store in the default place.
pub(super) fn restored_site() -> Frozen {
    let shop = Frozen::listed("1ed8d685/shop").with("1ed8d685/stored/machines");
    std::fs::rename(shop.path("machines"), shop.path(".machines")).unwrap();
    shop
}

/// Asserts that a command prints all that it printed in the release.
#[track_caller]
fn assert_shows(program: &Frozen, line: &str, stored: &str) {
    let shown = program.expect(0, &format!("{line} --format json")).stdout;
    let [shown, printed] = [shown, pins::read(&format!("1ed8d685/stored/{stored}"))]
        .map(|text| serde_json::from_str::<Value>(&text).unwrap());
    assert_contains(&shown, &printed, stored);
}

/// Runs a command, and returns its JSON lines with this event.
#[track_caller]
pub(crate) fn events(program: &Frozen, statuses: &[i32], line: &str, event: &str) -> Vec<Value> {
    let ran = program.run(&format!("{line} --format json").split(' ').collect::<Vec<_>>());
    assert!(statuses.contains(&ran.status), "`{line}`: {ran}");
    let lines = ran
        .stdout
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["event"] == event).collect()
}

#[test]
fn history_opens_whole_and_continues() {
    let shop = Frozen::listed("1ed8d685/shop").with("1ed8d685/stored/sandbox");
    assert_shows(&shop, "history --sandbox sandbox web-1 --all", "history.json");
    assert_shows(
        &shop,
        "secrets held --sandbox sandbox --limit web-1",
        "held-secrets.json",
    );
    shop.expect(0, "apply --sandbox sandbox --limit web-1 --note upgraded");
    let history = shop
        .expect(0, "history --sandbox sandbox web-1 --all --format json")
        .stdout;
    let history: Value = serde_json::from_str(&history).unwrap();
    let notes: Vec<_> = history["runs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|run| &run["note"])
        .collect();
    assert_eq!(json!(notes), json!(["first run", null, null, "upgraded"]));
}

#[test]
fn saved_definition_is_compared() {
    let shop = Frozen::listed("1ed8d685/shop");
    shop.write("old.json", &pins::read("1ed8d685/stored/definition.json"));
    shop.expect(0, "diff --against-file old.json --detailed-exitcode");
    let changed = shop.expect(
        2,
        "diff --against-file old.json --detailed-exitcode --set pulled.release=2",
    );
    assert!(changed.stdout.contains("file[/etc/app.release]"), "{changed}");
}

#[test]
fn runs_in_the_store_open_whole() {
    let line = "history --from store --since 2026-01-01";
    assert_shows(&restored_site(), line, "history-in-store.json");
}

#[test]
fn head_and_reports_are_read() {
    let shop = restored_site();
    let status = |event| events(&shop, &[4, 5], "status --from store", event);
    let release =
        json!({ "release": 3, "rollout": "halted", "origin": { "note": "broken release" }, "not_enrolled": [] });
    assert_contains(&status("pull_release")[0], &release, "release");
    let hosts = status("pull_status");
    for name in ["web-1", "web-2", "web-3"] {
        let host = hosts.iter().find(|line| line["host"] == name).unwrap();
        assert!(host["age"].is_number() && host["problem"].is_null(), "{host}");
    }
}

/// Only the manifest knows the resources of the stored release.
#[test]
fn manifest_shows_what_a_release_changes() {
    let shop = restored_site();
    let line = format!("{PUBLISH} --plan --set pulled.release=broken --set pulled.greeting=new --allow-down 9");
    let changes = json!(events(&shop, &[0], &line, "change")).to_string();
    assert!(changes.contains("file[/etc/greeting]"), "{changes}");
    // The stored rollout has halted, so the hosts still lack its change.
    assert!(changes.contains("file[/etc/app.release]"), "{changes}");
    for unchanged in ["/etc/password", "/etc/large", "service[app]"] {
        assert!(!changes.contains(unchanged), "{changes}");
    }
}

#[test]
fn keys_of_the_site_sign_and_rotate() {
    let shop = restored_site();
    for line in [
        "publish --renew",
        "pause web-3 --for 1h --reason upgrade",
        "resume web-3",
        "enroll --pool workers -o join.sh",
        "store rotate publish --keep-release",
        "store rotate root",
        "store clean --plan",
    ] {
        shop.expect(0, line);
    }
    let release = events(&shop, &[4, 5], "status --from store", "pull_release").remove(0);
    assert_eq!(release["origin"]["note"], "broken release");
    assert_eq!(
        shop.read(".machines/shop.pull/hosts"),
        pins::read("1ed8d685/stored/machines/shop.pull/hosts")
    );
}
