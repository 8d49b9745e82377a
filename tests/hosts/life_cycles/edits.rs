//! Life cycle tests for resources that manage only part of a file.

use super::CASES;
use super::life_cycle::{LifeCycle, Pruning};
use crate::group::Group;
use crate::host::Test;

pub(super) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group("edits", &["edits-1"], TESTS)
            .quick_tests(&["line", "block", "ini_setting"]),
        CASES.group("edits-rocky", &["edits-2:rocky9"], TESTS),
    ]
}

const TESTS: &[Test] = &[
    ("line", |host| {
        host.sh("cp /etc/ssh/sshd_config /srv/before");
        LifeCycle {
            case: "line",
            is_applied: "sshd -T | grep -qx 'maxauthtries 9'",
            drift: "sed -i 's/^MaxAuthTries 9/MaxAuthTries 8/' /etc/ssh/sshd_config",
            pruning: Pruning::Undoes("cmp /etc/ssh/sshd_config /srv/before"),
        }
        .verify(host);
    }),
    ("line_is_inserted_before_the_first_match", |host| {
        host.sh(r"printf 'allow root\ndeny bert\ndeny all\n' | tee /srv/before >/srv/rules");
        LifeCycle {
            case: "line-before",
            is_applied: r"printf 'allow root\nallow anna\ndeny bert\ndeny all\n' | cmp - /srv/rules",
            drift: "sed -i /anna/d /srv/rules",
            pruning: Pruning::Undoes("cmp /srv/rules /srv/before"),
        }
        .verify(host);
    }),
    ("line_with_backrefs_only_replaces", |host| {
        host.sh("echo 'listen web:80' >/srv/listen");
        LifeCycle {
            case: "line-backrefs",
            is_applied: "echo 'listen web:8080' | cmp - /srv/listen",
            drift: "echo 'listen web:80' >/srv/listen",
            pruning: Pruning::Keeps("it existed before"),
        }
        .verify(host);
        host.sh("echo other >/srv/listen");
        host.assert_converged("line-backrefs");
    }),
    ("line_creates_a_missing_file", |host| {
        LifeCycle {
            case: "line-create",
            is_applied: "echo first | cmp - /srv/created",
            drift: "rm /srv/created",
            pruning: Pruning::Undoes("test ! -s /srv/created"),
        }
        .verify(host);
    }),
    ("absent_line_removes_all_matches", |host| {
        host.sh(r"printf 'pts/0\ntty1\npts/1\n' >/srv/terminals");
        LifeCycle {
            case: "line-absent",
            is_applied: "echo tty1 | cmp - /srv/terminals",
            drift: "echo pts/2 >>/srv/terminals",
            pruning: Pruning::Keeps("it existed before"),
        }
        .verify(host);
    }),
    ("block", |host| {
        host.sh("cp /etc/ssh/sshd_config /srv/before");
        LifeCycle {
            case: "block",
            is_applied: "sshd -T -C user=backup | grep -qx 'maxsessions 3'",
            drift: "sed -i '/MaxSessions 3/d' /etc/ssh/sshd_config",
            pruning: Pruning::Undoes("cmp /etc/ssh/sshd_config /srv/before"),
        }
        .verify(host);
    }),
    ("ini_setting", |host| {
        host.sh("cp /etc/systemd/journald.conf /srv/before");
        LifeCycle {
            case: "setting",
            is_applied: "grep -A1 '^#SystemMaxUse=' /etc/systemd/journald.conf | grep -qx 'SystemMaxUse = 77M'",
            drift: "sed -i s/77M/1M/ /etc/systemd/journald.conf",
            pruning: Pruning::Undoes("cmp /etc/systemd/journald.conf /srv/before"),
        }
        .verify(host);
    }),
    ("replacement", |host| {
        LifeCycle {
            case: "replacement",
            is_applied: r"grep -qx 'PASS_MAX_DAYS\s*90' /etc/login.defs",
            drift: "sed -i '/^PASS_MAX_DAYS/s/90/99999/' /etc/login.defs",
            pruning: Pruning::Keeps("it existed before"),
        }
        .verify(host);
    }),
    ("hosts_entry", |host| {
        host.sh("cp /etc/hosts /srv/before");
        LifeCycle {
            case: "hosts",
            is_applied: "getent -s files hosts db | grep -q '^192.0.2.9 *db.example.org db$'",
            drift: "sed s/192.0.2.9/192.0.2.8/ /etc/hosts >/srv/hosts; cat /srv/hosts >/etc/hosts",
            pruning: Pruning::Undoes("cmp /etc/hosts /srv/before"),
        }
        .verify(host);
    }),
    ("verify_keeps_the_old_file", |host| {
        host.sh("cp /etc/ssh/sshd_config /srv/before");
        for case in ["rejected", "rejected-block"] {
            host.assert_apply_fails(case, "NoSuchOption");
            host.sh("cmp /etc/ssh/sshd_config /srv/before");
        }
    }),
    ("verify_rejects_settings_and_replacements", |host| {
        host.sh(r"printf '[main]\nsize = 1\n' | tee /srv/before >/srv/verified.ini");
        for case in ["rejected-setting", "rejected-replacement"] {
            host.assert_apply_fails(case, "invalid size huge");
            host.sh("cmp /srv/verified.ini /srv/before");
        }
    }),
    ("keeps_bytes_links_owner_and_mode", |host| {
        host.sh(
            r"cd /srv; printf '; caf\351\r\n[main]\r\nsize=1' >real.ini; ln -s real.ini foreign.ini
                  chown daemon:adm real.ini; chmod 640 real.ini",
        );
        let program = host.program("foreign").with_env_var("EDITS_PASSWORD", "correct-horse");
        for command in ["plan", "apply"] {
            let ran = program.run(&[command, "--detailed-exitcode"], 2);
            assert!(!ran.stdout.contains("correct-horse"), "{}", ran.stdout);
        }
        host.sh(
            r"cd /srv; printf '; caf\351\r\n[main]\r\nsize=2\r\nlast=1' | cmp real.ini && test -L foreign.ini &&
                  grep -qx 'password = correct-horse' private.ini && ! grep -r correct-horse /var/lib/mesos-iac",
        );
        let attributes = host.sh("stat -c '%U %G %a' /srv/real.ini /srv/private.ini");
        assert_eq!(attributes, "daemon adm 640\nroot root 600\n");
    }),
];
