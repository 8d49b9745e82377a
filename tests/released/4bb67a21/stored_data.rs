//! Uses the state of hosts, the saved definition and the backup in `stored/`. `store.sh` shows how the release wrote them.

use crate::frozen::Frozen;
use crate::pins;
use crate::support::repository;
use std::process::Command;

const ON_FIRST_HOST: &str = "--sandbox sandbox --limit web-1";

fn restored_sandbox() -> Frozen {
    Frozen::listed("4bb67a21/shop").with("4bb67a21/stored/sandbox")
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
    std::fs::remove_file(shop.path("sandbox/web-1/.mesos-iac/state/ledger.json")).unwrap();
    for name in ["motd", "app.extra"] {
        shop.write(&format!("sandbox/web-1/etc/{name}"), "later\n");
    }
    shop.expect(0, &format!("apply {ON_FIRST_HOST}"));

    let original = |name| shop.read(&format!("sandbox/web-1/.mesos-iac/state/originals/etc/{name}"));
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
    let shop = Frozen::listed("4bb67a21/shop");
    shop.write("old.json", &pins::read("4bb67a21/stored/definition.json"));
    shop.expect(0, "diff --against-file old.json --detailed-exitcode");
    shop.expect(
        4,
        "diff --against-file old.json --fail-on restart --set shop.has_extra=false",
    );
}

/// The snapshot of `servers` pins each byte of `host-backup`. Run this test before that pin changes.
#[test]
#[ignore = "needs root, restic and jq"]
fn stored_backup_is_restored_on_a_new_host() {
    let mut wiki = Frozen::listed("4bb67a21/shop").with("4bb67a21/stored/backups");
    wiki.variables.push(("DEFINITION", "backups"));
    wiki.expect(0, "apply --sandbox hosts");

    let script = "host-backup prepare; test -e /var/lib/host-backup/awaits-restore
        host-backup trial; echo >/var/lib/table; host-backup restore; host-backup save
        cat /var/lib/table /var/lib/wiki/start; stat -c %a /var/lib/wiki";
    let mut restore = Command::new(repository().join("tests/released/4bb67a21/backup.sh"));
    let output = restore.arg(script).current_dir(wiki.path("")).output().unwrap();
    assert!(output.stdout.ends_with(b"row\npage\n750\n"), "{output:?}");
}
