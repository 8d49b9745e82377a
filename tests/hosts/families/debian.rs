//! Tests on Debian releases other than 12. Some tests imitate Ubuntu's default settings.

use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::ordinary::packages as apt_packages;
use mesos_iac::lab::Lab;
use std::process::Command;
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[
    (
        "library_is_installed_by_its_old_name",
        library_is_installed_by_its_old_name,
    ),
    (
        "conflict_with_deb822_source_fails_in_plan",
        conflict_with_deb822_source_fails_in_plan,
    ),
    ("rejected_signature_is_explained", rejected_signature_is_explained),
    // Repeat these package tests on each release, because they depend on the wording of apt's messages.
    (
        "virtual_package_is_satisfied_by_provider",
        apt_packages::virtual_package_is_satisfied_by_provider,
    ),
    (
        "ambiguous_package_error_shows_providers",
        apt_packages::ambiguous_package_error_shows_providers,
    ),
    (
        "version_error_shows_available_versions",
        apt_packages::version_error_shows_available_versions,
    ),
    (
        "held_package_error_suggests_unhold",
        apt_packages::held_package_error_suggests_unhold,
    ),
    (
        "apply_waits_for_apt_archive_lock",
        apt_packages::apply_waits_for_apt_archive_lock,
    ),
    (
        "unattended_upgrade_is_not_disturbed",
        unattended_upgrade_is_not_disturbed,
    ),
    ("needrestart_restarts_nothing", needrestart_restarts_nothing),
    ("lockout_by_sshd_is_reverted", |host| {
        assert_reverted(host, "moved_sshd", 2202);
    }),
];

/// Tests for releases whose `sshd` accepts a listening socket from systemd.
pub(crate) const SOCKET_TESTS: &[Test] = &[
    (
        "ssh_socket_restarts_while_sshd_runs",
        ssh_socket_restarts_while_sshd_runs,
    ),
    (
        "socket_activated_sshd_survives_reload",
        socket_activated_sshd_survives_reload,
    ),
    ("lockout_by_ssh_socket_is_reverted", lockout_by_ssh_socket_is_reverted),
    (
        "lockout_by_generator_is_reverted_at_boot",
        lockout_by_generator_is_reverted_at_boot,
    ),
];

fn wait_for(host: &Host<'_>, condition: &str) {
    eventually(condition, Duration::from_secs(120), || host.succeeds(condition));
}

fn library_is_installed_by_its_old_name(host: &Host<'_>) {
    host.apply("library");
    let suffix = if host.name == "debian13" { "t64" } else { "" };
    host.sh(&format!("dpkg -s libevent-2.1-7{suffix}"));
}

fn conflict_with_deb822_source_fails_in_plan(host: &Host<'_>) {
    let file = "/etc/apt/sources.list.d/vendor.sources";
    host.sh(&format!(
        "printf '%s\\n' 'Types: deb' 'URIs: file:/srv/vendor' 'Suites: ./' 'Signed-By: /usr/share/keyrings/other.gpg' >{file}"
    ));
    let ran = host.program("signed").start(&["plan"]).wait();
    host.sh(&format!("rm {file}"));
    ran.expect(4).assert_output_contains(file);
}

fn rejected_signature_is_explained(host: &Host<'_>) {
    const SIGN_REPOSITORY: &str = "export GNUPGHOME=$PWD
        trap 'gpgconf --kill all' EXIT
        for name in right wrong; do
            gpg --batch --passphrase '' --quick-generate-key $name ed25519 sign never
            gpg --armor --export $name >$name.asc
        done
        gpg --local-user right --output InRelease --clearsign Release
        gpg --with-colons --list-keys right | grep ^pub | cut -d : -f 5";
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("Release"), host.sh("cat /srv/apt/Release")).unwrap();
    let signed = Command::new("sh")
        .args(["-ec", SIGN_REPOSITORY])
        .current_dir(&directory)
        .output()
        .unwrap();
    assert!(signed.status.success(), "{signed:?}");
    let key_id = String::from_utf8(signed.stdout).unwrap();
    assert_eq!(key_id.trim().len(), 16);
    let upload = |name: &str, path: &str| {
        host.bed.write_file(
            host.name,
            path,
            "0644",
            &std::fs::read(directory.path().join(name)).unwrap(),
        );
    };
    host.sh("mkdir /srv/vendor && cp /srv/apt/Packages* /srv/vendor/");
    upload("InRelease", "/srv/vendor/InRelease");
    upload("wrong.asc", "/usr/share/keyrings/signed.asc");
    host.assert_apply_fails("signed", key_id.trim());
    upload("right.asc", "/usr/share/keyrings/signed.asc");
    host.apply("signed");
    host.sh("rm /etc/apt/sources.list.d/signed.sources");
}

/// Starts a service that runs a copy of `sleep`. Returns a script that prints the process ID of the service.
fn start_daemon(host: &Host<'_>, name: &str) -> String {
    host.sh(&format!(
        "cp /bin/sleep /usr/sbin/{name}
         printf '[Service]\\nType=exec\\nExecStart=/usr/sbin/{name} 1000\\n' >/etc/systemd/system/{name}.service
         systemctl start {name}"
    ));
    format!("systemctl show --property MainPID {name}")
}

/// Script that makes unattended-upgrades upgrade the package `patched`. The package's `postinst` script waits until
/// `/run/continue` exists, and then restarts `patched.service`.
const START_UNATTENDED_UPGRADE: &str = r#"set -e
apt-get -qq --no-install-recommends install unattended-upgrades
mkdir -p /srv/updates/tree/DEBIAN
cd /srv/updates
build() {
    printf 'Package: patched\nVersion: %s\nArchitecture: all\nMaintainer: x <x@example.com>\nDescription: x\n' $1 >tree/DEBIAN/control
    dpkg-deb --build tree patched.deb
}
build 1
dpkg --install patched.deb
printf '%s\n' '#!/bin/sh' 'touch /run/upgrading' 'until test -e /run/continue; do sleep 0.1; done' \
    'deb-systemd-invoke restart patched.service' >tree/DEBIAN/postinst
chmod 0755 tree/DEBIAN/postinst
build 2
cp tree/DEBIAN/control Packages
printf 'Filename: ./patched.deb\nSize: %s\nSHA256: %.64s\n' $(stat -c %s patched.deb) "$(sha256sum patched.deb)" >>Packages
echo 'deb [trusted=yes] copy:/srv/updates ./' >/etc/apt/sources.list.d/updates.list
echo 'Unattended-Upgrade { Origins-Pattern { "o=*"; }; OnlyOnACPower "false"; };' >/etc/apt/apt.conf.d/60updates
apt-get -qq update
systemd-run --unit upgrade unattended-upgrade --verbose"#;

fn unattended_upgrade_is_not_disturbed(host: &Host<'_>) {
    let process = start_daemon(host, "patched");
    let before = host.sh(&process);
    host.sh(START_UNATTENDED_UPGRADE);
    wait_for(host, "test -e /run/upgrading");
    host.program("hello").run(&["plan", "--detailed-exitcode"], 2);
    let run = host.program("hello").start(&["apply", "--detailed-exitcode"]);
    // Wait until the agent is blocked on dpkg's lock, which the unattended upgrade holds. A faulty agent would ignore
    // the lock and create `policy-rc.d`. Stop waiting in that case too, so that the assertion below reports the bug.
    wait_for(
        host,
        "ls -l /proc/$(pgrep -nf '^/var/lib/mesos-iac/agents/')/fd | grep lock-frontend || test -e /usr/sbin/policy-rc.d",
    );
    host.sh("touch /run/continue");
    run.wait().expect(2);
    host.sh("hello");
    assert_ne!(host.sh(&process), before, "the upgrade could not restart its service");
}

fn needrestart_restarts_nothing(host: &Host<'_>) {
    host.sh("NEEDRESTART_SUSPEND=1 apt-get -qq --no-install-recommends install needrestart");
    host.sh(r#"echo '$nrconf{restart} = "a";' >/etc/needrestart/conf.d/automatic.conf"#);
    let process = start_daemon(host, "outdated");
    let before = host.sh(&process);
    host.sh("cp --remove-destination /bin/sleep /usr/sbin/outdated");
    host.apply("tree");
    assert_eq!(host.sh(&process), before);
    host.sh("apt-get -qq remove tree");
    assert_ne!(host.sh(&process), before, "needrestart does not work on this host");
}

/// Switches SSH to socket activation: `ssh.socket` starts one `sshd` for all connections, as on Ubuntu 24.04.
fn enable_socket_activation(host: &Host<'_>) {
    host.sh("systemctl is-active ssh.socket || { systemctl disable --now ssh.service && systemctl enable --now ssh.socket; }");
}

fn port_check_script(port: u16) -> String {
    format!("ss -Hltn sport = {port} | grep .")
}

fn ssh_socket_restarts_while_sshd_runs(host: &Host<'_>) {
    enable_socket_activation(host);
    host.program("second_port").run(&["apply"], 0);
    host.sh(&port_check_script(2200));
    host.assert_converged("second_port");
}

fn socket_activated_sshd_survives_reload(host: &Host<'_>) {
    enable_socket_activation(host);
    assert_eq!(host.apply("reload").refreshed_resources(host.name).len(), 1);
    assert!(!host.succeeds("journalctl --unit ssh.service | grep fatal"));
}

fn lockout_by_ssh_socket_is_reverted(host: &Host<'_>) {
    enable_socket_activation(host);
    assert_reverted(host, "moved_socket", 2201);
}

/// Applies a definition that locks the test out by moving SSH to `port`, and verifies that the host reverts the change.
fn assert_reverted(host: &Host<'_>, case: &str, port: u16) {
    host.program(case)
        .run(&["apply", "--confirm", "5s"], 4)
        .assert_output_contains("a new login works again");
    assert!(!host.succeeds(&port_check_script(port)));
}

/// A systemd generator that derives the port of `ssh.socket` from the configuration of `sshd`, like the generator of
/// Ubuntu 24.04.
const FAKE_GENERATOR: &str = r#"#!/bin/sh
port=$(sed -n 's/^Port //p' /etc/ssh/sshd_config.d/*.conf)
test -n "$port" || exit 0
mkdir "$1/ssh.socket.d"
printf '[Socket]\nListenStream=\nListenStream=%s\n' "$port" >"$1/ssh.socket.d/zz-port.conf"
"#;

fn lockout_by_generator_is_reverted_at_boot(host: &Host<'_>) {
    enable_socket_activation(host);
    host.sh("mkdir -p /etc/systemd/system-generators");
    host.bed.write_file(
        host.name,
        "/etc/systemd/system-generators/fake-sshd",
        "0755",
        FAKE_GENERATOR.as_bytes(),
    );
    let run = host.program("moved_sshd").start(&["apply", "--confirm", "10m"]);
    wait_for(host, &port_check_script(2202));
    host.bed.operate(Lab::power_off, &[host.name]);
    drop(run);
    host.bed.operate(Lab::start, &[host.name]);
    host.program("nothing")
        .run(&["apply"], 0)
        .assert_output_contains("was reverted");
    assert!(!host.succeeds(&port_check_script(2202)));
}
