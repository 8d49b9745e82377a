//! Tests reboots of hosts. The test of `connect = 'local'` runs the program inside a test host, so that a bug cannot
//! reboot the machine that runs the tests.

use crate::bed::eventually;
use crate::host::{Host, Test};
use mesos_iac::lab::Lab;
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[
    (
        "rolling_update_continues_after_reboot",
        rolling_update_continues_after_reboot,
    ),
    (
        "killed_controller_causes_no_second_reboot",
        killed_controller_causes_no_second_reboot,
    ),
    (
        "persistent_trigger_reboots_only_once",
        persistent_trigger_reboots_only_once,
    ),
    ("refused_or_slow_reboot_fails", refused_or_slow_reboot_fails),
    (
        "local_host_and_sandbox_are_not_rebooted",
        local_host_and_sandbox_are_not_rebooted,
    ),
];

/// Path of a fake `systemctl`, which comes before the real one in `PATH`.
const FAKE_SYSTEMCTL: &str = "/usr/local/sbin/systemctl";

fn boot_id(host: &Host<'_>) -> String {
    host.sh("cat /proc/sys/kernel/random/boot_id").trim().to_owned()
}

/// Removes the files of earlier tests, and creates the file `path`. Returns the current boot ID.
fn reset_and_create_file(host: &Host<'_>, path: &str) -> String {
    host.sh(&format!(
        "rm -f /etc/boots /etc/testbed-reboot /run/testbed-reboot {FAKE_SYSTEMCTL}; touch {path}"
    ));
    boot_id(host)
}

/// Installs a fake `systemctl` that runs `script` instead of rebooting the host.
fn install_fake_reboot(host: &Host<'_>, script: &str) {
    let script = format!("#!/bin/sh\n[ \"$2\" = reboot ] || exec /bin/systemctl \"$@\"\n{script}\n");
    host.bed.write_file(host.name, FAKE_SYSTEMCTL, "755", script.as_bytes());
}

fn rolling_update_continues_after_reboot(host: &Host<'_>) {
    let before: Vec<_> = host
        .all_in_group()
        .iter()
        .map(|node| reset_and_create_file(node, "/run/testbed-reboot"))
        .collect();
    let balancer = &host.all_in_group()[1];
    balancer.sh("printf ready >/etc/state-of-node-1");
    let program = host.program_for_all("reboot-rolling").limit(&["node-*"]);
    let plan = host.bed.path("reboot.plan");
    program
        .run(&["plan", "-o", plan.to_str().unwrap()], 0)
        .assert_output_contains("because /run/testbed-reboot exists");
    let ran = program.run(&["apply", plan.to_str().unwrap(), "--format=json"], 0);
    let turn = ["TurnStarted", "Reboot", "TurnFinished"];
    let expected = [&["DrainStarted"][..], &turn, &["DrainFinished"], &turn].concat();
    let events: Vec<_> = ran.stdout.split('"').filter(|word| expected.contains(word)).collect();
    assert_eq!(events, expected, "{}", ran.stdout);
    // Check that the drain ended after the reboot. `/etc/boots` is written right after the reboot, and
    // `/etc/state-of-node-1` is last written when the drain ends. Both hosts share a clock, so the modification times
    // of these files are comparable.
    let modified = |node: &Host<'_>, path| node.sh(&format!("date -r {path} +%s%N")).trim().parse::<u64>().unwrap();
    assert!(modified(host, "/etc/boots") <= modified(balancer, "/etc/state-of-node-1"));
    assert_eq!(balancer.sh("cat /etc/state-of-node-1"), "ready");
    let report = ran.parse_report();
    for ((node, old), changes) in host.all_in_group().iter().zip(&before).zip([1, 3]) {
        let new = boot_id(node);
        assert!(new != *old && !ran.stdout.contains(old));
        assert_eq!(node.sh("cat /etc/boots"), format!("{new} {}\n", before.join(" ")));
        assert_eq!(report.changed_resources(node.name).len(), changes);
        assert_eq!(report.events(node.name, "RunStarted").count(), 1);
    }
    program.run(&["apply", "--detailed-exitcode"], 0);
}

fn killed_controller_causes_no_second_reboot(host: &Host<'_>) {
    reset_and_create_file(host, "/etc/testbed-options");
    install_fake_reboot(host, "touch /run/requested");
    let program = host.program("reboot-watching");
    let running = program.start(&["apply"]);
    eventually("the reboot is requested", Duration::from_secs(120), || {
        host.succeeds("test -e /run/requested")
    });
    drop(running);
    program
        .run(&["plan"], 0)
        .assert_output_contains("because a watched resource has changed");
    host.sh(&format!("rm {FAKE_SYSTEMCTL}"));
    host.bed.operate(Lab::reboot, &[host.name]);
    assert_eq!(
        program.run_and_parse_report(&["apply"], 0).changed_resources(host.name),
        [""; 0]
    );
    assert_eq!(host.sh("cat /etc/boots").trim(), boot_id(host));
}

fn persistent_trigger_reboots_only_once(host: &Host<'_>) {
    const EXPECTED_ERROR: &str = "/etc/testbed-reboot exists even after a reboot";
    let first = reset_and_create_file(host, "/etc/testbed-reboot");
    let program = host.program("reboot-plain");
    program
        .run(&["apply", "--transport=openssh", "--user=deploy"], 4)
        .assert_output_contains(EXPECTED_ERROR);
    let second = boot_id(host);
    host.assert_apply_fails("reboot-plain", EXPECTED_ERROR);
    assert!(first != second && second == boot_id(host));
    host.sh("test ! -e /etc/boots && rm /etc/testbed-reboot");
    program.run(&["apply"], 0);
    assert!(!host.succeeds("test -e /run/mesos-iac-rebooted-host"));
}

fn refused_or_slow_reboot_fails(host: &Host<'_>) {
    let before = reset_and_create_file(host, "/run/testbed-reboot");
    install_fake_reboot(host, "echo inhibited >&2; exit 1");
    host.assert_apply_fails("reboot-plain", "cannot reboot: inhibited");
    install_fake_reboot(host, "true");
    host.program("reboot-hasty")
        .run(&["apply"], 5)
        .assert_output_contains("not back from its reboot: timed out after 500ms");
    assert!(boot_id(host) == before && !host.succeeds("test -e /etc/boots"));
}

fn local_host_and_sandbox_are_not_rebooted(host: &Host<'_>) {
    const APPLY_COMMAND: &str = "CLUSTER=ordinary MESOS_IAC_AGENT=/opt/agent /opt/cluster --inputs /opt/inputs \
        --set ordinary.case=reboot-plain apply --limit node-1";
    let before = reset_and_create_file(host, "/run/testbed-reboot");
    host.install_program();
    host.bed
        .write_file(host.name, "/opt/inputs", "644", b"[host.'*']\nconnect = 'local'\n");
    let output = host.sh(&format!("{APPLY_COMMAND} 2>&1; test $? = 4"));
    assert!(
        output.contains("cannot reboot the machine that runs this program"),
        "{output}"
    );
    let sandbox = format!("{APPLY_COMMAND} --sandbox /opt/sandbox");
    host.sh(&format!(
        "{sandbox} && install -D /dev/null /opt/sandbox/node-1/run/testbed-reboot"
    ));
    assert!(host.sh(&sandbox).contains("reboot[host]"));
    host.sh("test -e /run/testbed-reboot -a ! -e /opt/sandbox/node-1/run/testbed-reboot");
    assert_eq!(boot_id(host), before);
}
