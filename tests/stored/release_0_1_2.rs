//! Opens and uses the data in `1ed8d685/`, which the programs of the release wrote. `store.sh` shows how.
//!
//! The stored reports and the head grow older, so no test here depends on whether a host is silent or a pause has ended.
//! The unit tests in `pull/client/tests/stored_hosts.rs` open the state of the stored hosts.

use crate::restored::{PUBLISH, Restored, assert_contains, stored_path};
use serde_json::{Value, json};

fn restored_site() -> Restored {
    Restored::shop("pulled").with_site("1ed8d685")
}

#[test]
fn history_opens_whole_and_continues() {
    let shop = Restored::shop("pulled").with("1ed8d685/sandbox");
    shop.assert_shows("history --sandbox sandbox web-1 --all", "1ed8d685/history.json");
    shop.assert_shows(
        "secrets held --sandbox sandbox --limit web-1",
        "1ed8d685/held-secrets.json",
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
    let shop = Restored::shop("pulled").with("1ed8d685/definition.json");
    shop.expect(0, "diff --against-file definition.json --detailed-exitcode");
    let changed = shop.expect(
        2,
        "diff --against-file definition.json --detailed-exitcode --set pulled.release=2",
    );
    assert!(changed.stdout.contains("file[/etc/app.release]"), "{changed}");
}

#[test]
fn runs_in_the_store_open_whole() {
    let line = "history --from store --since 2026-01-01";
    restored_site().assert_shows(line, "1ed8d685/history-in-store.json");
}

#[test]
fn head_and_reports_are_read() {
    let shop = restored_site();
    let status = |event| shop.events(&[4, 5], "status --from store", event);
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
    let changes = json!(shop.events(&[0], &line, "change")).to_string();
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
        &format!("enroll --pool workers -o join.sh {}", shop.write_fake_agent()),
        "store rotate publish --keep-release",
        "store rotate root",
        "store clean --plan",
    ] {
        shop.expect(0, line);
    }
    let release = shop.events(&[4, 5], "status --from store", "pull_release").remove(0);
    assert_eq!(release["origin"]["note"], "broken release");
    assert_eq!(
        shop.lab.read(".machines/shop.pull/hosts"),
        std::fs::read_to_string(stored_path("1ed8d685/machines/shop.pull/hosts")).unwrap()
    );
}
