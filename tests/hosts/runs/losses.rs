//! Tests of runs in which a host is powered off, hangs or disconnects. The report must still list every host, and the
//! unaffected hosts must converge.

use super::{LAB_HOSTS, lab_program};
use crate::bed::{Bed, CUT, MEND, eventually};
use crate::program::TRANSPORTS;
use mesos_iac::lab::Lab;
use std::time::{Duration, Instant};

/// Asserts that the file `/etc/lab/greeting` on `host` contains `greeting`.
#[track_caller]
fn assert_greeting(bed: &Bed, host: &str, greeting: &str) {
    assert_eq!(
        bed.run_on(host, "cat /etc/lab/greeting"),
        format!("{greeting}\n"),
        "{host}"
    );
}

/// Waits until the run on `host` reaches its slow step, which is a `sleep` command.
fn wait_for_slow_step(bed: &Bed, host: &str) {
    eventually("the slow step", Duration::from_secs(20), || {
        bed.succeeds_on(host, "pgrep --full '^sleep ([3-9]|[0-9]{2,})$'")
    });
}

pub(crate) fn unreachable_host_does_not_stop_others(bed: &Bed) -> String {
    let (hosts, dead) = (&LAB_HOSTS[1..5], LAB_HOSTS[3]);
    let outage = bed.disrupt(Lab::power_off, Lab::start, dead);
    for transport in TRANSPORTS {
        let greeting = format!("without {dead} over {}", transport.0);
        let set = format!("lab.greeting={greeting}");
        let lab = lab_program(bed).limit(hosts).with_transport(transport).with_options([
            "--connect-timeout",
            "5s",
            "--set",
            &set,
        ]);
        let report = lab.run_and_parse_report(&["apply", "--detailed-exitcode"], 5);
        assert_eq!(report.results_by_host().len(), hosts.len());
        assert_eq!(
            (
                report.summary_number("hosts"),
                report.summary_number("hosts_unreachable")
            ),
            (hosts.len() as u64, 1)
        );
        for host in hosts {
            if *host == dead {
                assert_eq!(report.result(host), "unreachable");
            } else {
                assert_eq!(report.result(host), "converged");
                assert_greeting(bed, host, &greeting);
            }
        }
        lab.run(&["apply"], 5)
            .assert_output_contains(dead)
            .assert_output_contains("1 unreachable")
            .assert_no_control_characters();
    }
    drop(outage);
    lab_program(bed).limit(hosts).run(&["apply"], 0);
    format!(
        "1 unreachable host of {}: {} results, the others converge, exit 5; exit 0 after the host has booted",
        hosts.len(),
        hosts.len()
    )
}

pub(crate) fn silent_host_is_reported_as_unreachable(bed: &Bed) -> String {
    const RESPONSE_TIMEOUT: Duration = Duration::from_secs(12);
    let (hosts, lost) = (&LAB_HOSTS[1..5], LAB_HOSTS[4]);
    hosts
        .iter()
        .for_each(|host| drop(bed.run_on(host, "rm -f /etc/lab/after-the-pause")));
    let lab =
        lab_program(bed)
            .limit(hosts)
            .with_options(["--silence", "12s", "--set", "lab.pause=8", "--format", "json"]);
    let running = lab.start(&["apply"]);
    wait_for_slow_step(bed, lost);
    let cable = bed.disrupt(CUT, MEND, lost);
    let cut = Instant::now();
    // The response timeout counts from the host's last message, which may have arrived just before the disconnect. Wait
    // for the full timeout, plus a margin.
    let ran = running
        .wait_at_most(RESPONSE_TIMEOUT + Duration::from_secs(5))
        .expect(5);
    let elapsed = cut.elapsed();
    drop(cable);
    let report = ran.parse_report();
    assert_eq!(
        (report.results_by_host().len(), report.result(lost)),
        (hosts.len(), "unreachable")
    );
    ran.assert_output_contains("sent nothing for 12s");
    for host in hosts.iter().filter(|host| **host != lost) {
        assert_eq!(report.result(host), "converged");
        assert_eq!(bed.run_on(host, "cat /etc/lab/after-the-pause"), "awake\n");
    }
    format!(
        "a host disconnected during a run: reported after {:.0} s, {} results, the others converge, exit 5",
        elapsed.as_secs_f64(),
        hosts.len()
    )
}

pub(crate) fn hang_during_upload_is_reported(bed: &Bed) -> String {
    let (hanging, other) = (LAB_HOSTS[5], LAB_HOSTS[1]);
    // Upload the agent to the other host first, so that only one host has an upload during the short timeout.
    lab_program(bed).limit(&[other]).run(&["apply"], 0);
    bed.run_on(hanging, "rm -rf /var/lib/mesos-iac /opt/mesos-iac");
    // Replace `gzip` with a script that hangs, so that unpacking the agent never finishes.
    bed.write_file(hanging, "/usr/local/bin/gzip", "755", b"#!/bin/sh\nexec sleep 600\n");
    let started = Instant::now();
    let running = TRANSPORTS.map(|transport| {
        let lab = lab_program(bed).limit(&[hanging, other]).with_transport(transport);
        lab.with_options(["--silence", "3s", "--format", "json"])
            .start(&["apply"])
    });
    for program in running {
        let report = program.wait_at_most(Duration::from_secs(30)).expect(5).parse_report();
        assert_eq!(
            (report.result(hanging), report.result(other)),
            ("unreachable", "converged")
        );
    }
    let elapsed = started.elapsed();
    bed.run_on(hanging, "rm /usr/local/bin/gzip");
    lab_program(bed).limit(&[hanging]).run(&["apply"], 0);
    format!(
        "a host that hangs during the upload: reported after {:.0} s over both transports, the others converge, exit 5",
        elapsed.as_secs_f64()
    )
}

pub(crate) fn slow_upload_does_not_time_out(bed: &Bed) -> String {
    const RESPONSE_TIMEOUT: Duration = Duration::from_secs(4);
    let slow = LAB_HOSTS[5];
    bed.run_on(slow, "rm -rf /var/lib/mesos-iac /opt/mesos-iac");
    // Simulate a slow connection with a `gzip` that unpacks only 400 kB of the agent per second. The upload then takes
    // longer than the response timeout, but keeps making progress.
    bed.write_file(
        slow,
        "/usr/local/bin/gzip",
        "755",
        b"#!/bin/sh\n/usr/bin/gzip -dc | perl -e 'while (read STDIN, $part, 400_000) { syswrite STDOUT, $part; sleep 1 }'\n",
    );
    let started = Instant::now();
    let lab = lab_program(bed).limit(&[slow]).with_options(["--silence", "4s"]);
    lab.run(&["apply"], 0);
    let elapsed = started.elapsed();
    bed.run_on(slow, "rm /usr/local/bin/gzip");
    assert!(elapsed > RESPONSE_TIMEOUT, "the upload was too fast: {elapsed:?}");
    format!(
        "an upload of {:.0} s with a response timeout of 4 s: exit 0",
        elapsed.as_secs_f64()
    )
}

pub(crate) fn agent_stops_after_losing_its_controller(bed: &Bed) -> String {
    // The agent considers its controller lost after 30 seconds without a message. The slow step lasts longer, so that
    // the agent notices the loss during that step.
    const SLOW_STEP_DURATION: Duration = Duration::from_secs(36);
    let (cut_off, orphan) = (LAB_HOSTS[4], LAB_HOSTS[2]);
    // Upload the agent in a separate run first, so that the runs below do not have to upload it before their slow step.
    lab_program(bed).limit(&[cut_off, orphan]).run(&["apply"], 0);
    for host in [cut_off, orphan] {
        bed.run_on(host, "rm -f /etc/lab/after-the-pause");
    }
    let pause = format!("lab.pause={}", SLOW_STEP_DURATION.as_secs());
    let vanishing = lab_program(bed)
        .limit(&[cut_off])
        .with_options(["--set", &pause])
        .start(&["apply"]);
    wait_for_slow_step(bed, cut_off);
    let paused = Instant::now();
    let cable = bed.disrupt(CUT, MEND, cut_off);
    drop(vanishing);

    let killed = lab_program(bed)
        .limit(&[orphan])
        .with_options(["--set", "lab.pause=4"])
        .start(&["apply"]);
    wait_for_slow_step(bed, orphan);
    drop(killed);
    // The controller has been killed, but the agent must let the current step finish. Check that the step's `sleep` is
    // still running.
    assert!(bed.succeeds_on(orphan, "pgrep --full '^sleep ([3-9]|[0-9]{2,})$'"));
    assert_agent_stops(bed, orphan, Duration::from_secs(8));

    std::thread::sleep(SLOW_STEP_DURATION.saturating_sub(paused.elapsed()));
    assert_agent_stops(bed, cut_off, Duration::from_secs(8));
    drop(cable);
    let lab = lab_program(bed)
        .limit(&[cut_off, orphan])
        .with_options(["--set", "lab.pause=1"]);
    let next = lab.run(&["apply"], 0);
    assert_eq!(
        next.stdout.matches("unreported results of the run").count(),
        2,
        "{}",
        next.stdout
    );
    next.assert_output_contains("because the run was stopped");
    let again = lab.run(&["apply"], 0);
    assert!(!again.stdout.contains("unreported results"), "{}", again.stdout);
    "a killed controller, and a disconnected one: the agent completes its current step and stops; the next run reports what \
     it did, but the one after that does not"
        .to_owned()
}

pub(crate) fn agent_stops_after_interrupt(bed: &Bed) -> String {
    let host = LAB_HOSTS[2];
    let lab = lab_program(bed).limit(&[host]);
    lab.run(&["apply"], 0);
    bed.run_on(host, "rm -f /etc/lab/after-the-pause");
    let run = lab.clone().with_options(["--set", "lab.pause=4"]).start(&["apply"]);
    wait_for_slow_step(bed, host);
    run.interrupt();
    let ran = run.wait().expect(130);
    ran.assert_output_contains("stopping: each host finishes")
        .assert_output_contains("because the run was stopped");
    assert_agent_stops(bed, host, Duration::from_secs(2));
    let next = lab.with_options(["--set", "lab.pause=1"]).run(&["apply"], 0);
    assert!(!next.stdout.contains("unreported results"), "{}", next.stdout);
    assert!(bed.succeeds_on(host, "test -e /etc/lab/after-the-pause"));
    "Ctrl-C: the host completes its current step and stops, exit 130; the next run makes the remaining changes"
        .to_owned()
}

/// Asserts that the agent on `host` stops after the slow `sleep` step. The agent must exit within `limit`, without
/// executing the next step.
#[track_caller]
fn assert_agent_stops(bed: &Bed, host: &str, limit: Duration) {
    let is_gone = "! pgrep --full '[/]mesos-iac/agents/'";
    eventually("the exit of the agent", limit, || bed.succeeds_on(host, is_gone));
    assert!(
        !bed.succeeds_on(host, "pgrep --full '^sleep ([3-9]|[0-9]{2,})$'"),
        "{host}: the step is still running without an agent"
    );
    assert!(
        bed.succeeds_on(host, "test ! -e /etc/lab/after-the-pause"),
        "{host}: the agent executed the next step"
    );
}
