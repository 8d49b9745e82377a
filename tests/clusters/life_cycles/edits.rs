//! Test definitions for resources that manage only part of a file.

use crate::Case;
use mesos_iac::prelude::*;

const SSHD_CONFIG: &str = "/etc/ssh/sshd_config";
const VERIFY_SSHD: [&str; 4] = ["/usr/sbin/sshd", "-t", "-f", "{}"];
/// Validation command that rejects a file whose size setting is `huge`, with the message `invalid size huge`. The
/// command does not contain that message literally. Otherwise a test that looks for the message could pass just because
/// the command was printed.
const VERIFY_SIZE: [&str; 3] = [
    "awk",
    r#"/huge/ { print "invalid size", $NF >"/dev/stderr"; exit 1 }"#,
    "{}",
];

pub(super) const CASES: &[Case] = &[
    ("line", |cx| {
        let limit = line(SSHD_CONFIG).matching("^MaxAuthTries ").content("MaxAuthTries 9");
        cx.add(limit.insert_after("^#MaxAuthTries").verify(VERIFY_SSHD));
        Ok(())
    }),
    ("line-before", |cx| {
        cx.add(line("/srv/rules").content("allow anna").insert_before("^deny "));
        Ok(())
    }),
    ("line-backrefs", |cx| {
        let port = line("/srv/listen").matching(r"^listen (\S+):80$");
        cx.add(port.content(r"listen \1:8080").backrefs());
        Ok(())
    }),
    ("line-create", |cx| {
        cx.add(line("/srv/created").content("first").create());
        Ok(())
    }),
    ("line-absent", |cx| {
        cx.add(line("/srv/terminals").matching("^pts/").absent());
        Ok(())
    }),
    ("block", |cx| {
        let rules = block(SSHD_CONFIG, "backup").content("Match User backup\n  MaxSessions 3\n");
        cx.add(rules.verify(VERIFY_SSHD));
        Ok(())
    }),
    ("setting", |cx| {
        cx.add(ini_setting("/etc/systemd/journald.conf", "Journal", "SystemMaxUse").value("77M"));
        Ok(())
    }),
    ("replacement", |cx| {
        cx.add(replacement("/etc/login.defs", r"^(PASS_MAX_DAYS\s+)99999$").with(r"\190"));
        Ok(())
    }),
    ("hosts", |cx| {
        cx.add(hosts_entry("db.example.org").address("192.0.2.9").aliases(["db"]));
        Ok(())
    }),
    ("rejected", |cx| {
        cx.add(line(SSHD_CONFIG).content("NoSuchOption yes").verify(VERIFY_SSHD));
        Ok(())
    }),
    ("rejected-block", |cx| {
        cx.add(
            block(SSHD_CONFIG, "wrong")
                .content("NoSuchOption yes\n")
                .verify(VERIFY_SSHD),
        );
        Ok(())
    }),
    ("rejected-setting", |cx| {
        let size = ini_setting("/srv/verified.ini", "main", "size").value("huge");
        cx.add(size.verify(VERIFY_SIZE));
        Ok(())
    }),
    ("rejected-replacement", |cx| {
        cx.add(
            replacement("/srv/verified.ini", "= 1$")
                .with("= huge")
                .verify(VERIFY_SIZE),
        );
        Ok(())
    }),
    ("foreign", |cx| {
        let path = "/srv/foreign.ini";
        cx.add(ini_setting(path, "main", "size").value("2"));
        cx.add(line(path).content("last=1"));
        let password: Secret = Secret::from_env("EDITS_PASSWORD");
        cx.add(
            ini_setting("/srv/private.ini", "client", "password")
                .value(password)
                .create(),
        );
        Ok(())
    }),
];
