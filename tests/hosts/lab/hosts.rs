//! Tests the properties of test hosts, and the operations of the lab on them.

use crate::bed::{Bed, CUT, MEND, eventually};
use mesos_iac::lab::{HostState, Lab};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

pub(super) const HOSTS: [&str; 2] = ["self-0", "self-1"];
const HOST: &str = HOSTS[0];
const OTHER: &str = HOSTS[1];

/// Runs a script over SSH with strict host key checking. Returns its output, or `None` if it or the login fails.
fn ssh_with(bed: &Bed, known_hosts: &Path, options: &[&str], host: &str, script: &str) -> Option<String> {
    let mut ssh = bed.controller_command(Path::new("ssh"));
    ssh.args([
        "-Fnone",
        "-oBatchMode=yes",
        "-oStrictHostKeyChecking=yes",
        "-oConnectTimeout=10",
    ])
    .arg(format!("-oUserKnownHostsFile={}", known_hosts.display()))
    .arg(format!("-oHostKeyAlias={host}"))
    .args(["-i", bed.private_key_path()]);
    let output = ssh.args(options).args([bed.address(host), script]).output().unwrap();
    output
        .status
        .success()
        .then(|| String::from_utf8(output.stdout).unwrap())
}

fn ssh(bed: &Bed, user: &str, host: &str, script: &str) -> Option<String> {
    ssh_with(bed, bed.known_hosts(), &["-l", user], host, script)
}

fn succeeds_over_ssh(bed: &Bed, host: &str, script: &str) -> bool {
    ssh(bed, "root", host, script).is_some()
}

pub(super) fn users_log_in_with_the_key_only(bed: &Bed) {
    for host in HOSTS {
        assert_eq!(ssh(bed, "root", host, "hostname").unwrap(), format!("{host}\n"));
        assert_eq!(ssh(bed, "deploy", host, "sudo -n id -un").unwrap(), "root\n");
        assert_eq!(bed.run_on(host, "systemctl is-system-running"), "running\n");
    }
    assert_eq!(ssh(bed, "nosudo", HOST, "id -un").unwrap(), "nosudo\n");
    assert_eq!(ssh(bed, "nosudo", HOST, "sudo -n true"), None);
    assert_eq!(ssh(bed, "root", HOST, "true").unwrap(), "");
    let without_key = ["-lroot", "-oPubkeyAuthentication=no"];
    assert_eq!(ssh_with(bed, bed.known_hosts(), &without_key, HOST, "true"), None);
}

pub(super) fn hosts_are_separate_and_have_no_other_route(bed: &Bed) {
    assert_ne!(machine_id(bed, HOST), machine_id(bed, OTHER));
    bed.run_on(HOST, &format!("bash -c 'exec 3<>/dev/tcp/{}/22'", bed.address(OTHER)));
    assert_eq!(
        bed.run_on(HOST, "ip route").trim_end(),
        "198.18.0.0/16 dev eth0 proto kernel scope link src 198.18.0.11"
    );
    bed.run_on(HOST, "systemctl restart cron");
    assert_eq!(
        bed.run_on(OTHER, "systemctl is-active cron ssh dbus"),
        "active\n".repeat(3)
    );
}

fn machine_id(bed: &Bed, host: &str) -> String {
    bed.run_on(host, "cat /etc/machine-id")
}

pub(super) fn reboot_keeps_files_and_changes_the_boot_id(bed: &Bed) {
    let boot_id = || ssh(bed, "root", HOST, "cat /root/kept /proc/sys/kernel/random/boot_id");
    bed.run_on(HOST, "touch /root/kept");
    let first = boot_id().unwrap();
    bed.operate(Lab::reboot, &[HOST]);
    let second = boot_id().unwrap();
    assert_ne!(first, second);
    // Ignore the result, because the reboot may end the connection first.
    ssh(bed, "root", HOST, "systemctl reboot");
    eventually(
        "the reboot that the host starts itself",
        Duration::from_secs(60),
        || boot_id().is_some_and(|third| third != second),
    );
}

pub(super) fn powered_off_host_starts_with_its_files(bed: &Bed) {
    bed.run_on(HOST, "touch /root/kept");
    let outage = bed.disrupt(Lab::power_off, Lab::start, HOST);
    assert_eq!(bed.describe_host(HOST).state, HostState::Off);
    assert!(!succeeds_over_ssh(bed, HOST, "true"));
    let root = bed.lab.directory().join("hosts").join(HOST).join("root");
    let processes = Command::new("pgrep").arg("--full").arg(root).output().unwrap();
    assert_eq!(processes.status.code(), Some(1), "{processes:?}");
    drop(outage);
    assert!(succeeds_over_ssh(bed, HOST, "test -e /root/kept"));
}

pub(super) fn disconnected_host_keeps_running(bed: &Bed) {
    let cable = bed.disrupt(CUT, MEND, HOST);
    assert!(!succeeds_over_ssh(bed, HOST, "true"));
    bed.run_on(HOST, "systemctl is-active ssh");
    assert_eq!(bed.describe_host(HOST).state, HostState::Cut);
    drop(cable);
    assert!(succeeds_over_ssh(bed, HOST, "true"));
}

pub(super) fn reset_restores_files_and_keeps_host_keys(bed: &Bed) {
    bed.run_on(HOST, "touch /root/kept");
    let keys = std::fs::read_to_string(bed.known_hosts()).unwrap();
    bed.operate(Lab::reset, &HOSTS);
    assert!(succeeds_over_ssh(bed, HOST, "test ! -e /root/kept"));
    assert_eq!(std::fs::read_to_string(bed.known_hosts()).unwrap(), keys);
}

pub(super) fn reimage_and_rekey_replace_host_keys(bed: &Bed) {
    let old_keys = bed.write_temp_file("known_hosts.old", std::fs::read(bed.known_hosts()).unwrap());
    let matches_old_keys = |host| ssh_with(bed, Path::new(&old_keys), &["-lroot"], host, "true").is_some();
    assert!(HOSTS.into_iter().all(matches_old_keys));
    let old_id = machine_id(bed, HOST);
    bed.operate(Lab::reimage, &[HOST]);
    bed.operate(Lab::rekey, &[OTHER]);
    for host in HOSTS {
        assert!(!matches_old_keys(host), "{host}");
        assert!(succeeds_over_ssh(bed, host, "true"), "{host}");
    }
    assert_ne!(machine_id(bed, HOST), old_id);
    assert_eq!(bed.describe_host(HOST).address.to_string(), bed.address(HOST));
}
