//! Defines the test cases for group memberships, SSH keys, passwords and sudo rules.

use crate::Case;
use mesos_iac::prelude::*;

const ANNA_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";
const BACKUP_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJq/1CzLdJuhSEsPSxKX5xUZrGpDg1104Ujoclu9YUK7 backup";

pub(super) const CASES: &[Case] = &[
    ("access", |cx| {
        cx.add(group("ops"));
        cx.add(group_member("ops", "anna"));
        cx.add(group_member("adm", "anna"));
        cx.add(group("legacy").absent());
        let command = r#"command="echo a, b""#;
        cx.add(authorized_key("anna", BACKUP_KEY).option("restrict").option(command));
        let rule = sudo_rule("ops").group("ops").group("domain admins");
        cx.add(rule.command("/usr/bin/echo a,b=c:d#e").no_password());
        Ok(())
    }),
    ("new-user", |cx| {
        let hash = Secret::from_command(["openssl", "passwd", "-6", "-salt", "testbed", "example"]);
        let hash = hash.map_err(|error| Error::message(error.to_string()))?;
        cx.add(user("bert").create_home().groups(["users"]).password_hash(hash));
        cx.add(group_member("adm", "bert"));
        cx.add(authorized_keys("bert", [ANNA_KEY]));
        cx.add(authorized_key("bert", BACKUP_KEY));
        cx.add(user("carl").lock_password());
        Ok(())
    }),
    ("linked-keys", |cx| {
        cx.add(authorized_key("dora", ANNA_KEY));
        Ok(())
    }),
    ("invalid-sudo", |cx| {
        cx.add(sudo_rule("invalid").line("anna ALL=(root"));
        Ok(())
    }),
    ("lockout", |cx| {
        cx.add(authorized_keys("root", [ANNA_KEY]));
        Ok(())
    }),
];
