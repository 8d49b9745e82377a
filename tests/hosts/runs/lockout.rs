//! Tests of `apply --confirm` with changes that block SSH logins. The hosts must revert these changes on their own.

use super::LAB_HOSTS;
use crate::bed::{Bed, eventually};
use crate::builds;
use crate::program::{FinishedRun, Program};
use mesos_iac::lab::Lab;
use std::thread;
use std::time::{Duration, Instant};

/// Time after which a host reverts a run that has not been confirmed.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(6);

const IS_REVERT_PENDING: &str = "test -e /var/lib/mesos-iac/undo/armed.json";

/// Script that lists any files, units and settings that a reverted run has left behind.
const LIST_LEFTOVERS: &str = "
test -e /var/lib/mesos-iac/undo/armed.json && echo 'it is armed'
test -s /var/lib/mesos-iac/undo/steps && echo 'it remembers how the host was'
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
        .with_agent(builds::agent())
        .limit(&[host]);
    program.run(&["apply"], 0);
    program
}

/// Runs `apply --confirm` with a setting that blocks SSH logins. `by` is that setting, in the form `NAME=VALUE`.
fn apply_lockout_setting(program: &Program<'_>, by: &str, within: Duration) -> FinishedRun {
    let within = format!("{}s", within.as_secs());
    let run = program
        .clone()
        .with_options(["--set", by])
        .start(&["apply", "--confirm", &within]);
    run.wait()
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

pub(crate) fn lockout_is_reverted(bed: &Bed) -> String {
    let cases = [
        (LAB_HOSTS[6], "lockout.firewall=true"),
        (LAB_HOSTS[7], "lockout.port=2222"),
    ];
    let cases = cases.map(|(host, by)| (host, by, reset_and_apply_baseline(bed, host)));
    let durations = thread::scope(|scope| {
        let running = cases.map(|(host, by, program)| {
            scope.spawn(move || {
                let ran = apply_lockout_setting(&program, by, CONFIRM_TIMEOUT).expect(5);
                ran.assert_output_contains("the host reverts the changes unless this program reconnects within 6s")
                    .assert_output_contains("cannot confirm the run");
                let started = Instant::now();
                eventually("reverting the run", Duration::from_secs(30), || {
                    !bed.succeeds_on(host, IS_REVERT_PENDING)
                });
                assert_reverted(bed, &program, host);
                started.elapsed()
            })
        });
        running.map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    let slowest = durations.into_iter().max().unwrap_or_default();
    format!(
        "a firewall rule and an sshd_config that lock out SSH: exit 5, reverted by the hosts {} s after the run, 0 changes \
         left, at most {:.0} s after the program ended",
        CONFIRM_TIMEOUT.as_secs(),
        slowest.as_secs_f64()
    )
}

pub(crate) fn lockout_is_reverted_by_reboot(bed: &Bed) -> String {
    let host = LAB_HOSTS[8];
    let program = reset_and_apply_baseline(bed, host);
    let cases = [
        ("lockout.firewall=true", "nft list ruleset | grep -q drop"),
        // The invalid option keeps `sshd` from starting. SSH logins fail until the test reboots the host, which reverts
        // the change.
        (
            "lockout.sshd_line=NoSuchOption yes",
            "grep -q NoSuchOption /etc/ssh/sshd_config.d/lockout.conf && ! systemctl is-active --quiet ssh",
        ),
    ];
    for (by, is_locked_out) in cases {
        // The host reverts an unconfirmed run after the `--confirm` timeout or after a reboot. This test covers the
        // reboot, so use a timeout that does not expire during the test.
        let run = program
            .clone()
            .with_options(["--set", by])
            .start(&["apply", "--confirm", "10m"]);
        eventually(by, Duration::from_secs(60), || bed.succeeds_on(host, is_locked_out));
        // The run holds the host's lock while it makes changes. Once the lock is free, the run has finished and the
        // host is waiting for the confirmation.
        eventually("the end of the run", Duration::from_secs(60), || {
            bed.succeeds_on(host, "flock --nonblock /var/lib/mesos-iac/lock true")
        });
        drop(run);
        assert!(
            bed.succeeds_on(host, IS_REVERT_PENDING),
            "{by}: the host no longer waits for the confirmation"
        );
        bed.operate(Lab::reboot, &[host]);
        assert_reverted(bed, &program, host);
    }
    "a firewall rule that locks out SSH, an sshd_config with which sshd does not start, and a reboot while the host waits: \
     reachable again in both cases, 0 changes left"
        .to_owned()
}

pub(crate) fn confirmed_run_is_kept(bed: &Bed) -> String {
    let host = LAB_HOSTS[8];
    let program = reset_and_apply_baseline(bed, host);
    let greeted = program.with_options(["--set", "lockout.greeting=hi"]);
    let within = format!("{}s", CONFIRM_TIMEOUT.as_secs());
    greeted
        .run(&["apply", "--confirm", &within], 0)
        .assert_output_contains("reconnected successfully");
    assert!(!bed.succeeds_on(host, IS_REVERT_PENDING));
    let waits = "systemctl list-units --plain --no-legend 'mesos-iac-undo*' | grep -q .";
    eventually("the end of the timer", Duration::from_secs(5), || {
        !bed.succeeds_on(host, waits)
    });
    thread::sleep(CONFIRM_TIMEOUT + Duration::from_secs(1));
    assert_eq!(bed.run_on(host, "cat /etc/lockout-greeting"), "hi");
    greeted.run(&["apply", "--detailed-exitcode"], 0);
    // A run without changes needs no confirmation.
    greeted.run(&["apply", "--confirm", &within, "--detailed-exitcode"], 0);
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
