//! Restores the stored backups with today's `host-backup`.

use crate::restored::{Restored, stored_path};
use std::process::Command;

#[test]
#[ignore = "needs root, restic and jq"]
fn stored_backups_are_restored_on_a_new_host() {
    const SCRIPT: &str = "host-backup prepare; test -e /var/lib/host-backup/awaits-restore
        host-backup trial; echo >/var/lib/table; host-backup restore; host-backup save
        cat /var/lib/table /var/lib/wiki/start; stat -c %a /var/lib/wiki";

    for commit in ["4bb67a21", "c284f939"] {
        let wiki = Restored::shop("backups").with(&format!("{commit}/backups"));
        wiki.expect(0, "apply --sandbox hosts");

        let mut restore = Command::new(stored_path("backup.sh"));
        let output = restore.arg(SCRIPT).current_dir(wiki.lab.path("")).output().unwrap();
        assert!(output.stdout.ends_with(b"row\npage\n750\n"), "{commit}: {output:?}");
    }
}
