//! Life cycle tests for group memberships, SSH keys, passwords and sudo rules.

use super::CASES;
use super::firewalls::assert_lockout_is_reverted;
use super::life_cycle::{LifeCycle, Pruning};
use crate::group::Group;
use crate::host::{Host, Test};

pub(super) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group("accounts", &["accounts-1"], TESTS)
            .quick_tests(&["life_cycle_of_new_user_with_credentials"]),
        CASES.group("accounts-rocky", &["accounts-2:rocky9"], TESTS),
    ]
}

const TESTS: &[Test] = &[
    (
        "life_cycle_of_access_for_existing_user",
        life_cycle_of_access_for_existing_user,
    ),
    (
        "life_cycle_of_new_user_with_credentials",
        life_cycle_of_new_user_with_credentials,
    ),
    (
        "symlink_owned_by_user_is_not_followed",
        symlink_owned_by_user_is_not_followed,
    ),
    ("invalid_sudo_rule_is_not_installed", invalid_sudo_rule_is_not_installed),
    ("removed_login_key_is_restored", removed_login_key_is_restored),
];

fn life_cycle_of_access_for_existing_user(host: &Host<'_>) {
    host.sh("groupadd legacy && useradd -m -G users,legacy anna");
    LifeCycle {
        case: "access",
        is_applied: r#"test "$(id -Gn anna | tr ' ' '\n' | sort | xargs)" = 'adm anna ops users' &&
            ! getent group legacy && cd /home/anna &&
            test "$(stat -c '%U %a' .ssh .ssh/authorized_keys | xargs)" = 'anna 700 anna 600' &&
            ssh-keygen -lf .ssh/authorized_keys | grep backup &&
            test "$(grep -c '^restrict,command="echo a, b" ssh-' .ssh/authorized_keys)" = 1 &&
            runuser -u anna -- sudo -n /usr/bin/echo 'a,b=c:d#e' && ! runuser -u anna -- sudo -n /usr/bin/echo a"#,
        drift: "gpasswd -d anna adm && groupadd legacy && echo '# none' >/etc/sudoers.d/ops && cd /home/anna/.ssh &&
            sed -i 's/^restrict,//' authorized_keys && printf '%s' 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFqUH+gLWa8W9ppuhkyO3Z0uC9lHuT5KqYqbwwN51Jgf own' >>authorized_keys &&
            chmod 622 authorized_keys",
        pruning: Pruning::Undoes(
            r#"test "$(id -Gn anna)" = 'anna users' && ! getent group ops && ! test -e /etc/sudoers.d/ops &&
            test "$(cut -d ' ' -f 3 /home/anna/.ssh/authorized_keys)" = own"#,
        ),
    }
    .verify(host);
}

fn life_cycle_of_new_user_with_credentials(host: &Host<'_>) {
    host.sh("useradd carl && echo carl:example | chpasswd");
    LifeCycle {
        case: "new-user",
        is_applied: r#"grep -F 'bert:$6$testbed$jjvQQk2YqIJIWf54Va11' /etc/shadow && grep '^carl:!\$' /etc/shadow &&
            test "$(id -Gn bert)" = 'bert adm users' &&
            test "$(cut -d ' ' -f 3 /home/bert/.ssh/authorized_keys | sort | xargs)" = 'anna backup' &&
            ! grep -rF '$6$testbed$jjvQQk2YqIJIWf54Va11' /var/lib/mesos-iac --exclude-dir=agents"#,
        drift: "echo bert:other | chpasswd && usermod -U carl && usermod -aG sudo bert &&
            echo 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFqUH+gLWa8W9ppuhkyO3Z0uC9lHuT5KqYqbwwN51Jgf unknown' >>/home/bert/.ssh/authorized_keys",
        pruning: Pruning::Undoes("! id bert && id carl && ! grep backup /home/bert/.ssh/authorized_keys"),
    }
    .verify_except(host, &["group-member"]);
}

fn symlink_owned_by_user_is_not_followed(host: &Host<'_>) {
    host.sh("useradd -m dora && mkdir /srv/other && echo unchanged >/srv/other/authorized_keys");
    for link in [
        "ln -s /srv/other .ssh",
        "rm .ssh && mkdir .ssh && ln -s /srv/other/authorized_keys .ssh/",
    ] {
        host.sh(&format!("cd /home/dora && runuser -u dora -- sh -c '{link}'"));
        host.assert_plan_fails("linked-keys", "only links of root are followed");
        host.assert_apply_fails("linked-keys", "only links of root are followed");
        assert_eq!(host.sh("cat /srv/other/authorized_keys"), "unchanged\n");
    }
}

fn invalid_sudo_rule_is_not_installed(host: &Host<'_>) {
    host.assert_apply_fails("invalid-sudo", "syntax error");
    host.sh("! ls -A /etc/sudoers.d | grep invalid && visudo -c");
}

fn removed_login_key_is_restored(host: &Host<'_>) {
    assert_lockout_is_reverted(host, "lockout", "cat /root/.ssh/authorized_keys");
}
