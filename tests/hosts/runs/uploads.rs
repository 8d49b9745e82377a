//! Tests the upload of the agent, including the errors that make an upload fail.

use super::{LAB_HOSTS, lab_program};
use crate::bed::Bed;
use crate::builds;
use crate::builds::EDITED_GREETING;
use crate::program::TRANSPORTS;
use std::path::Path;
use std::process::Command;

/// Default directory for uploaded agents on a host.
const AGENT_DIRECTORY: &str = "/var/lib/mesos-iac/agents";

/// Removes all agents from a host.
fn remove_agents(bed: &Bed, host: &str) {
    bed.run_on(
        host,
        "rm -rf /var/lib/mesos-iac /opt/mesos-iac /usr/local/lib/mesos-iac /root/.mesos-iac",
    );
}

/// Asserts that `directory` contains exactly `count` agent files, and that each file is named after the SHA-256 digest
/// of its content.
#[track_caller]
fn assert_intact_agent_count(bed: &Bed, host: &str, directory: &str, count: usize) {
    let script =
        format!("cd {directory} && for file in $(ls -A); do echo $file $(sha256sum <$file | cut -c 1-64); done");
    let files = bed.run_on(host, &script);
    assert_eq!(files.lines().count(), count, "{host}: {files}");
    for line in files.lines() {
        let (name, digest) = line.split_once(' ').unwrap();
        assert_eq!(name, digest, "{host}: the digest does not match the file name");
    }
}

/// Copies a program by running `cp`, so that this process never opens the copy for writing. Otherwise a child process
/// of a concurrent test could inherit the open file descriptor, and starting the copy would fail with "text file busy".
fn copy_program(from: &Path, to: &Path) {
    let copied = Command::new("cp")
        .args(["--remove-destination", "--"])
        .args([from, to])
        .status()
        .unwrap();
    assert!(copied.success());
}

/// Makes an agent look as if it had been built from other sources.
fn change_source_digests(agent: &Path) {
    let mut sed = Command::new("sed");
    sed.args(["-i", "s/~sources:[0-9a-f]/~sources:x/g"]).arg(agent);
    assert!(sed.status().unwrap().success());
}

pub(crate) fn agent_of_other_version_gets_a_warning(bed: &Bed) -> String {
    let agent = bed.path("outdated-agent");
    copy_program(builds::agent(), &agent);
    let lab = lab_program(bed).with_agent(&agent).limit(&[LAB_HOSTS[1]]);
    assert!(!lab.run(&["apply"], 0).stderr.contains("another version"));
    change_source_digests(&agent);
    lab.run(&["apply"], 0).assert_output_contains("may ignore settings");
    "an agent from other sources: used with a warning after `--agent`".to_owned()
}

pub(crate) fn concurrent_uploads_leave_one_complete_agent(bed: &Bed) -> String {
    let hosts = &LAB_HOSTS[1..5];
    let lab = lab_program(bed).limit(hosts);
    let (mut converged, mut locked) = (0, 0);
    // Each round starts two runs at once. In the second round, the runs pause for 4 seconds, so one run probably finds
    // the host locked by the other.
    let pauses = ["0", "4"];
    for (round, pause) in pauses.into_iter().enumerate() {
        hosts.iter().for_each(|host| remove_agents(bed, host));
        let greeting = format!("round {round}");
        let set = [format!("lab.pause={pause}"), format!("lab.greeting={greeting}")];
        let lab = lab.clone().with_options(["--set", &set[0], "--set", &set[1]]);
        // Start two runs at once, one per transport, so that both upload the same agent.
        let running = TRANSPORTS.map(|transport| {
            lab.clone()
                .with_transport(transport)
                .start(&["apply", "--format", "json"])
        });
        let reports = running.map(|program| {
            let ran = program.wait().expect_one_of(&[0, 6]);
            let (status, report) = (ran.status, ran.parse_report());
            let was_locked = report.summary_number("hosts_locked") > 0;
            assert_eq!(
                status,
                Some(if was_locked { 6 } else { 0 }),
                "exit status 6 is for locked hosts only"
            );
            report
        });
        for host in hosts {
            let results = [&reports[0], &reports[1]].map(|report| report.result(host));
            let well = results.iter().filter(|result| **result == "converged").count();
            let refused = results.iter().filter(|result| **result == "locked").count();
            assert!(well > 0 && well + refused == TRANSPORTS.len(), "{host}: {results:?}");
            (converged, locked) = (converged + well, locked + refused);
            assert_intact_agent_count(bed, host, AGENT_DIRECTORY, 1);
            assert_eq!(bed.run_on(host, "cat /etc/lab/greeting"), format!("{greeting}\n"));
        }
        // Both transports find the agent, regardless of which one uploaded it.
        for transport in TRANSPORTS {
            let report = lab
                .clone()
                .with_transport(transport)
                .run_and_parse_report(&["apply"], 0);
            assert_eq!(report.summary_number("agent_bytes"), 0);
        }
    }
    format!(
        "{} times two concurrent first applies on {} hosts: {converged} converged, {locked} locked, 1 complete agent \
         on each host",
        pauses.len(),
        hosts.len()
    )
}

pub(crate) fn upload_skips_noexec_directory(bed: &Bed) -> String {
    let host = LAB_HOSTS[5];
    remove_agents(bed, host);
    bed.run_on(
        host,
        "mkdir /var/lib/mesos-iac && mount -t tmpfs -o noexec none /var/lib/mesos-iac",
    );
    let lab = lab_program(bed).limit(&[host]);
    for (transport, sends) in TRANSPORTS.into_iter().zip([true, false]) {
        let report = lab
            .clone()
            .with_transport(transport)
            .run_and_parse_report(&["apply"], 0);
        assert_eq!(report.summary_number("agent_bytes") > 0, sends);
        assert_intact_agent_count(bed, host, "/opt/mesos-iac/agents", 1);
        assert_intact_agent_count(bed, host, AGENT_DIRECTORY, 0);
    }
    bed.unmount(host, "/var/lib/mesos-iac");
    "with /var/lib/mesos-iac mounted noexec the agent is uploaded to /opt/mesos-iac, exit 0".to_owned()
}

pub(crate) fn upload_to_full_disk_fails_cleanly(bed: &Bed) -> String {
    let host = LAB_HOSTS[6];
    remove_agents(bed, host);
    bed.run_on(
        host,
        "mkdir /var/lib/mesos-iac && mount -t tmpfs -o size=256k none /var/lib/mesos-iac",
    );
    for transport in TRANSPORTS {
        let ran = lab_program(bed)
            .limit(&[host])
            .with_transport(transport)
            .run(&["apply"], 5);
        ran.assert_output_contains("cannot upload the mesos-iac agent")
            .assert_output_contains("no space")
            .assert_no_control_characters();
        assert_intact_agent_count(bed, host, AGENT_DIRECTORY, 0);
    }
    bed.unmount(host, "/var/lib/mesos-iac");
    lab_program(bed).limit(&[host]).run(&["apply"], 0);
    "a full disk: exit 5, no files left behind; with free space: exit 0".to_owned()
}

pub(crate) fn upload_ignores_login_messages(bed: &Bed) -> String {
    let host = LAB_HOSTS[7];
    remove_agents(bed, host);
    let noise = "printf 'Welcome to \\033[2J\\033]0;owned\\007 %s\\n' \"$HOSTNAME\"; echo 'and again' >&2\n";
    for home in ["/root", "/home/deploy"] {
        let before = bed.run_on(host, &format!("cat {home}/.bashrc"));
        bed.write_file(
            host,
            &format!("{home}/.bashrc"),
            "644",
            format!("{noise}{before}").as_bytes(),
        );
    }
    for transport in TRANSPORTS {
        let lab = lab_program(bed).limit(&[host]).with_transport(transport);
        lab.run(&["apply"], 0).assert_no_control_characters();
        lab.run(&["apply", "--detailed-exitcode"], 0)
            .assert_no_control_characters();
        // The checks above prove nothing unless a login really prints the `Welcome` message with its escape sequences.
        // Verify this with the subcommand `run`, whose output includes the message.
        lab.run(&["run", "--", "echo", "through"], 0)
            .assert_output_contains("through")
            .assert_output_contains("Welcome")
            .assert_no_control_characters();
    }
    "a login that prints escape sequences: exit 0 over both transports, no escape sequences in the output".to_owned()
}

pub(crate) fn upload_fails_without_sudo_rights(bed: &Bed) -> String {
    let host = LAB_HOSTS[1];
    for (transport, _) in TRANSPORTS {
        let lab = lab_program(bed).limit(&[host]).with_transport((transport, "nosudo"));
        lab.run(&["apply"], 5)
            .assert_output_contains("sudo: a password is required")
            .assert_output_contains("NOPASSWD")
            .assert_no_control_characters();
    }
    "a user without sudo rights: exit 5 over both transports, with a hint".to_owned()
}

pub(crate) fn edited_program_uploads_no_agent(bed: &Bed) -> String {
    let host = LAB_HOSTS[6];
    lab_program(bed).limit(&[host]).run(&["apply"], 0);
    let edited = lab_program(bed)
        .with_executable(builds::edited_clusters())
        .limit(&[host]);
    let [before, after] =
        [&builds::clusters(), builds::edited_clusters()].map(|program| std::fs::read(program).unwrap());
    assert!(before != after, "both programs are identical");
    let report = edited.run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    assert_eq!(report.changed_resources(host), ["file[/etc/lab/greeting] content"]);
    assert_eq!(
        bed.run_on(host, "cat /etc/lab/greeting"),
        format!("{EDITED_GREETING}\n")
    );
    let (agents, messages) = (
        report.summary_number("agent_bytes"),
        report.summary_number("message_bytes"),
    );
    assert_eq!(agents, 0);
    lab_program(bed).limit(&[host]).run(&["apply"], 0);
    format!(
        "an edited program of {} bytes: {agents} bytes sent for agents, {messages} for messages",
        after.len()
    )
}
