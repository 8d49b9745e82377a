//! `Account`, `SshHardening`, `Fail2ban` and `StrictHardening`.

use super::{PASSWORD, Runs as _, Server as _};
use crate::bed::eventually;
use crate::families::upstream::{can_connect, run_as, run_over_ssh};
use crate::host::{Host, Test};
use std::time::Duration;

pub(super) const TESTS: &[Test] = &[
    ("leaver_loses_all_access", leaver_loses_all_access),
    ("pruned_account_loses_its_key", pruned_account_loses_its_key),
    ("root_stays_until_the_login_works", root_stays_until_the_login_works),
    (
        "passwords_end_in_the_running_server",
        passwords_end_in_the_running_server,
    ),
    (
        "ports_are_those_of_the_running_server",
        ports_are_those_of_the_running_server,
    ),
    ("bad_address_leaves_sshd_running", bad_address_leaves_sshd_running),
    (
        "fail2ban_bans_and_keeps_own_settings",
        fail2ban_bans_and_keeps_own_settings,
    ),
    ("strict_level_passes_audits", strict_level_passes_audits),
];

fn can_log_in(host: &Host<'_>, options: &[&str]) -> bool {
    run_over_ssh(host, options, "true").status.success()
}

fn leaver_loses_all_access(host: &Host<'_>) {
    host.start_with("");
    host.roles("ben amended helpful carl").converge();
    assert_eq!(run_as(host, "ben", "sudo -n id -u"), "0\n");
    assert!(!run_over_ssh(host, &["-l", "carl"], "sudo -n true").status.success());
    let with_password = host.bed.try_exec(
        host.name,
        "runuser -u carl -- sudo -S id -u carl",
        format!("{PASSWORD}\n").as_bytes(),
    );
    assert_eq!(with_password.stdout, b"4711\n");
    host.sh("echo 'ben ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/90-cloud-init-users
        echo '* * * * * touch /tmp/job' | crontab -u ben -
        systemctl start cron && systemd-run -q -u own-service --uid ben sleep 9999");
    run_as(
        host,
        "ben",
        "nohup sleep 8888 >/dev/null 2>&1 & sudo -b sleep 7777 >/dev/null 2>&1",
    );

    let left = host.roles("ben-left amended helpful");
    left.apply()
        .assert_output_contains("rules of sudo still name it")
        .assert_output_contains("started as other users")
        .assert_output_contains("own-service.service still runs");
    host.sh("rm -f /tmp/job; ! pgrep -u ben -f 8888 && pgrep -u ben -f 9999 && [ \"$(id -nG ben)\" = ben ]");
    host.sh("! setpriv --reuid ben --regid ben --clear-groups sudo -n true");
    assert!(
        !host
            .bed
            .try_exec(
                host.name,
                "runuser -u nosudo -- su ben -c true",
                format!("{PASSWORD}\n").as_bytes()
            )
            .status
            .success()
    );
    // A key in a file that no resource manages must not even open a tunnel.
    host.sh("cp /root/.ssh/authorized_keys /home/ben/.ssh/authorized_keys2");
    let tunnel = run_over_ssh(host, &["-v", "-l", "ben"], "true");
    assert!(!String::from_utf8_lossy(&tunnel.stderr).contains("Authenticated to"));
    eventually("cron refuses the job", Duration::from_secs(75), || {
        host.succeeds("sleep 1; journalctl | grep -q 'cron:account.*ben has expired'")
    });
    host.sh("[ ! -e /tmp/job ] && crontab -l -u ben");

    host.roles("ben").converge();
    assert_eq!(run_as(host, "ben", "sudo -n id -u"), "0\n");
}

fn pruned_account_loses_its_key(host: &Host<'_>) {
    host.start_with("");
    host.sh("useradd -m ben && echo notes >/home/ben/notes");
    host.roles("ben").converge();
    assert!(can_log_in(host, &["-l", "ben"]));
    host.prune();
    assert!(!can_log_in(host, &["-l", "ben"]));
    host.sh("grep -x notes /home/ben/notes && id ben");
}

fn root_stays_until_the_login_works(host: &Host<'_>) {
    host.start_with("");
    let as_root = |roles| host.roles(roles).with_options(["--user", "root"]);
    as_root("ssh ops-in-missing-group").fails("missing");
    assert!(can_log_in(host, &["-l", "root"]));
    for line in ["AllowUsers root", "AuthorizedKeysFile /root/.ssh/%u .ssh/root"] {
        host.sh(&format!(
            "ln -f /root/.ssh/authorized_keys /root/.ssh/root; echo '{line}' >/etc/ssh/sshd_config.d/own.conf"
        ));
        as_root("ssh ops").fails("a new login fails after the changes");
        assert!(can_log_in(host, &["-l", "root"]), "{line}");
    }
    host.sh("rm /etc/ssh/sshd_config.d/own.conf");
    as_root("ssh ops").apply();
    assert!(!can_log_in(host, &["-l", "root"]) && can_log_in(host, &["-l", "ops"]));
    host.roles("ssh login-ops").run(&["apply", "--prune"], 0);
    assert_eq!(run_as(host, "ops", "sudo -n id -u"), "0\n");
    host.sh("useradd -m -o -u $(id -u ops) twin");
    host.roles("ssh ops-left").fails("cannot disable user twin");
    assert!(can_log_in(host, &["-l", "ops"]));
}

fn passwords_end_in_the_running_server(host: &Host<'_>) {
    host.start_with("");
    let accepts_passwords = || {
        let answer = run_over_ssh(host, &["-oPreferredAuthentications=none"], "true");
        String::from_utf8_lossy(&answer.stderr).contains("password")
    };
    // A saved plan asks the safeguards again.
    let plan = host.bed.write_temp_file("ssh.plan", "");
    host.roles("ssh").run(&["plan", "-o", &plan], 0);
    host.sh("useradd -m -s /bin/sh ben && echo ben:sesame | chpasswd
        sed -i '1i PasswordAuthentication yes' /etc/ssh/sshd_config && systemctl restart ssh");
    let saved = host.roles("ssh").run(&["apply", &plan], 4);
    saved.assert_output_contains("would be locked out: ben");
    host.roles("ssh").stops("would be locked out: ben");
    host.sh("[ ! -e /etc/ssh/sshd_config.d/00-hardening.conf ]");

    let program = host.roles("ssh ben");
    program.fails("still accepts passwords");
    host.sh("sed -i 1d /etc/ssh/sshd_config");
    assert!(accepts_passwords());
    program.stops("and restart ssh");
    host.sh("systemctl restart ssh");
    program.apply();
    assert!(!accepts_passwords());

    host.sh("echo 'SSHD_OPTS=\"-o X11Forwarding=yes\"' >/etc/default/ssh && systemctl restart ssh");
    program.stops("overrides X11Forwarding");
    host.sh(r": >/etc/default/ssh; printf 'Match User ben\nPasswordAuthentication yes\n' >>/etc/ssh/sshd_config; systemctl restart ssh");
    program
        .apply()
        .assert_output_contains("`Match User ben` in /etc/ssh/sshd_config still allows passwords");
}

fn ports_are_those_of_the_running_server(host: &Host<'_>) {
    host.start_with("");
    host.sh(r"printf 'Port 22\nPort 2200\n' >>/etc/ssh/sshd_config && systemctl restart ssh");
    host.roles("ssh")
        .set("ssh.ports=[22]")
        .fails("listens on port 22 2200 instead of 22");
    host.sh(
        "sed -i '/^Port /d' /etc/ssh/sshd_config; systemctl disable --now ssh && systemctl enable --now ssh.socket",
    );
    let moved = host.roles("ssh").set("ssh.ports=[22, 2222]");
    moved.fails("ListenStream=");
    host.sh("systemctl disable --now ssh.socket; systemctl stop ssh; systemctl enable --now ssh");
    moved.apply();
    host.prune();
    assert!(
        can_log_in(host, &["-p", "2222"]),
        "pruning keeps the port that people use"
    );
}

fn bad_address_leaves_sshd_running(host: &Host<'_>) {
    host.start_with("");
    let program = host.roles("ssh");
    program.converge();
    program
        .entries("ssh ListenAddress=192.0.2.1")
        .fails("runs with its previous settings");
    assert!(can_log_in(host, &[]));
    program.run(&["apply", "--detailed-exitcode"], 0);
    host.sh("[ ! -e /var/lib/mesos-iac/undo/log ]");
}

fn fail2ban_bans_and_keeps_own_settings(host: &Host<'_>) {
    host.start_with("fail2ban python3-systemd");
    let outside = host.outside();
    host.sh(r"printf '[DEFAULT]\nignoreip = 192.0.2.7\nbantime = 4321\nbackend = systemd\n' >/etc/fail2ban/jail.local; systemctl restart fail2ban");
    let program = host.roles("fail2ban firewall").set("fail2ban.attempts=2");
    host.sh("sed -i.orig 's/^#ignoreip =.*/ignoreip = 192.0.2.8/' /etc/fail2ban/jail.conf");
    program.fails("ignoreip = 192.0.2.8");
    host.sh("cd /etc/fail2ban && mv jail.conf.orig jail.conf");
    program.converge();
    host.sh("fail2ban-client get sshd ignoreip | grep 192.0.2.7 && fail2ban-client get sshd bantime | grep -x 4321");
    let guess = format!(
        "ssh -oBatchMode=yes -oStrictHostKeyChecking=no -oConnectTimeout=2 admin@{} true; sleep 1",
        host.address()
    );
    eventually("the ban", Duration::from_secs(60), || {
        outside.sh(&guess);
        host.succeeds(&format!("nft list ruleset | grep -q {}", outside.address()))
    });
    assert!(!can_connect(&outside, host, 22));
    program
        .set("fail2ban.jails=[\"no-such-jail\"]")
        .fails("previous settings");
    program.run(&["apply", "--detailed-exitcode"], 0);
    host.prune();
    host.sh("systemctl is-active fail2ban && grep 192.0.2.7 /etc/fail2ban/jail.local");
}

/// Prints the index of lynis and its remaining suggestions.
fn strict_level_passes_audits(host: &Host<'_>) {
    host.start_with("lynis ssh-audit iproute2");
    host.sh("mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net; ssh-keygen -A");
    host.sh(
        "cd /etc/ssh; echo 'HostKey /etc/ssh/ssh_host_ecdsa_key' >>sshd_config; mv sshd_config.d/testbed.conf /srv",
    );
    let program = host.roles("strict ben firewall time updates exporter");
    program.run(&["plan"], 4).assert_output_contains("only an ECDSA key");
    host.sh("mv /srv/testbed.conf /etc/ssh/sshd_config.d && systemctl restart ssh");
    program.converge();
    host.sh("lynis audit system --quick --quiet --no-colors >/dev/null 2>&1; true");
    let index = host.sh("sed -n 's/^hardening_index=//p' /var/log/lynis-report.dat");
    let failures = host.sh("ssh-audit --no-colors 127.0.0.1 | grep -F '[fail]'; true");
    let index: u8 = index.trim().parse().unwrap();
    let remaining = host.sh(r"sed -n 's/^\(suggestion\|warning\)\[\]=//p' /var/log/lynis-report.dat");
    println!("  lynis: index {index}\n{remaining}");
    assert_eq!(failures, "");
    assert!(index >= 78, "lynis has the index {index}");
    assert!(can_log_in(host, &["-l", "ben"]));
    host.sh("stat -c %a /home/ben | grep -x '7[05]0' && grep -x 0 /proc/sys/net/ipv4/conf/all/accept_redirects");
    host.sh("systemd-analyze security --threshold 30 prometheus-node-exporter");
    assert!(!program.apply().stdout.contains("strict-settings"));
    host.sh(
        r#"printf '[Coredump]\nStorage=external\n' >/etc/systemd/coredump.conf.d/zz.conf
        echo '$nrconf{restart} = "l";' >/etc/needrestart/conf.d/zz.conf"#,
    );
    program
        .apply()
        .assert_output_contains("Storage=external of /etc/systemd/coredump.conf.d/zz.conf keeps core dumps")
        .assert_output_contains("zz.conf overrides the restarts");
    host.sh("rm /etc/systemd/coredump.conf.d/zz.conf /etc/needrestart/conf.d/zz.conf");
    host.prune();
    assert!(can_log_in(host, &[]));
}
