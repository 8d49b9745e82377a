//! Tests that a host reverts a run whose controller or agent is gone. The area `strandings` has more lockouts.

use super::LAB_HOSTS;
use crate::bed::{Bed, eventually};
use crate::program::Program;
use mesos_iac::lab::Lab;
use std::thread;
use std::time::Duration;

/// Time after which a host reverts a run that has not been confirmed.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(6);

const IS_REVERT_PENDING: &str = "test -e /var/lib/mesos-iac/undo/armed.json";

/// Script that lists any files, units and settings that a reverted run has left behind.
const LIST_LEFTOVERS: &str = "
test -e /var/lib/mesos-iac/undo/armed.json && echo 'it is armed'
test -s /var/lib/mesos-iac/undo/log && echo 'it remembers how the host was'
ls /etc/systemd/system/*undo* /etc/systemd/system/*/*undo* 2>/dev/null
systemctl list-units --plain --no-legend 'mesos-iac-undo*'
grep -q drop /etc/nftables.conf && echo 'the firewall is in place'
nft list ruleset | grep drop
grep -v 'Port 22$' /etc/ssh/sshd_config.d/lockout.conf
true
";

/// Removes the state of earlier tests, and applies the definition with settings that keep SSH working.
fn reset_and_apply_baseline<'b>(bed: &'b Bed, host: &str) -> Program<'b> {
    bed.run_on(host, "rm -rf /var/lib/mesos-iac /opt/mesos-iac");
    let program = Program::cluster(bed, "lockout")
        .with_options(["--inputs", &bed.inputs_file(), "--connect-timeout", "2s"])
        .limit(&[host]);
    program.run(&["apply"], 0);
    program
}

/// Asserts that the reverted run left nothing behind and that the host matches the definition. Also asserts that
/// exactly one later run reports the revert.
#[track_caller]
fn assert_reverted(bed: &Bed, program: &Program<'_>, host: &str) {
    assert_eq!(bed.run_on(host, LIST_LEFTOVERS), "", "{host}");
    let next = program.run(&["apply", "--detailed-exitcode"], 0);
    next.assert_output_contains("an earlier run was not confirmed over a new connection, so it was reverted");
    let again = program.run(&["apply", "--detailed-exitcode"], 0);
    assert!(!again.stdout.contains("was not confirmed"), "{}", again.stdout);
}

pub(crate) fn lockout_is_reverted_by_reboot(bed: &Bed) -> String {
    let host = LAB_HOSTS[8];
    let program = reset_and_apply_baseline(bed, host);
    // The test of the login waits for the closed port, so the run is still open at the reboot.
    let run = program
        .clone()
        .with_options(["--set", "lockout.firewall=true"])
        .start(&["apply", "--confirm", "10m"]);
    eventually("the lockout", Duration::from_secs(60), || {
        bed.succeeds_on(host, "nft list ruleset | grep -q drop")
    });
    bed.operate(Lab::power_off, &[host]);
    drop(run);
    bed.operate(Lab::start, &[host]);
    assert_reverted(bed, &program, host);
    "a firewall rule that locks out SSH, and a power failure before the revert: reachable again, 0 changes left"
        .to_owned()
}

pub(crate) fn confirmed_run_is_kept(bed: &Bed) -> String {
    let host = LAB_HOSTS[8];
    let program = reset_and_apply_baseline(bed, host);
    let greeted = program.with_options(["--set", "lockout.greeting=hi", "--set", "lockout.sshd_line=# hi"]);
    let within = format!("{}s", CONFIRM_TIMEOUT.as_secs());
    greeted.run(&["apply", "--confirm", &within], 0);
    assert!(!bed.succeeds_on(host, IS_REVERT_PENDING));
    let waits = "systemctl list-units --plain --no-legend 'mesos-iac-undo*' | grep -q .";
    eventually("the end of the timer", Duration::from_secs(5), || {
        !bed.succeeds_on(host, waits)
    });
    thread::sleep(CONFIRM_TIMEOUT + Duration::from_secs(1));
    assert_eq!(bed.run_on(host, "cat /etc/lockout-greeting"), "hi");
    greeted.run(&["apply", "--detailed-exitcode"], 0);
    format!(
        "a run is confirmed over a new connection, and kept after the time limit of {} s",
        CONFIRM_TIMEOUT.as_secs()
    )
}

pub(crate) fn killed_run_is_reverted(bed: &Bed) -> String {
    let host = LAB_HOSTS[7];
    let program = reset_and_apply_baseline(bed, host);
    let agent = "/var/lib/mesos-iac/agents/[0-9a-f]* agent$";
    let run = program
        .clone()
        .with_options(["--set", "lockout.greeting=hi", "--set", "lockout.firewall=true"])
        .start(&["apply", "--confirm", "5s"]);
    eventually("the first change", Duration::from_secs(30), || {
        bed.succeeds_on(host, IS_REVERT_PENDING)
    });
    // Ignore a failure of `pkill`, because the agent may already have exited. Either way, the run stays unconfirmed.
    bed.run_on(host, &format!("pkill -KILL --full '{agent}' || true"));
    run.wait();
    eventually("reverting the run", Duration::from_secs(30), || {
        !bed.succeeds_on(host, IS_REVERT_PENDING)
    });
    assert_eq!(bed.run_on(host, LIST_LEFTOVERS), "");
    assert_eq!(bed.run_on(host, "cat /etc/lockout-greeting"), "hello");
    program
        .run(&["apply"], 0)
        .assert_output_contains("an earlier run was not confirmed");
    program.run(&["apply", "--detailed-exitcode"], 0);
    "an agent that is killed before the run is confirmed: the host reverts the run".to_owned()
}
