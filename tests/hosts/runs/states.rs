//! Tests of the state that each host stores between runs, and of the lock that protects this state.

use super::{LAB_HOSTS, lab_program};
use crate::bed::{Bed, eventually};
use crate::program::Program;
use std::time::Duration;

const STATE_DIRECTORY: &str = "/var/lib/mesos-iac";

/// Waits until `host` runs `sleep` with exactly `seconds` as its argument. Waiting for any `sleep` could return too
/// early, because uploading the agent also runs short sleeps.
fn wait_for_sleep(bed: &Bed, host: &str, seconds: u32) {
    let find_sleep = format!("pgrep --full --exact 'sleep {seconds}'");
    // The time includes the first upload of the agent, while all other groups start too.
    eventually("the slow step", Duration::from_secs(90), || {
        bed.succeeds_on(host, &find_sleep)
    });
}

pub(crate) fn second_apply_is_locked_out_by_the_first(bed: &Bed) -> String {
    let host = LAB_HOSTS[6];
    let lab = lab_program(bed).limit(&[host]);
    let slow = lab
        .clone()
        .with_options(["--set", "lab.pause=9", "--set", "lab.greeting=first"]);
    bed.run_on(host, "rm -rf /etc/lab");
    let first = slow.start(&["apply"]);
    wait_for_sleep(bed, host, 9);
    let second = lab.clone().with_options(["--set", "lab.greeting=second"]);
    let refused = second.run(&["apply"], 6);
    refused
        .assert_output_contains("LOCKED")
        .assert_output_contains("another run is in progress")
        .assert_output_contains("command[pause]");
    // `plan` changes nothing, so it needs no lock.
    second.run(&["plan"], 0);
    first.wait().expect(0);
    assert_eq!(
        bed.run_on(host, "cat /etc/lab/greeting"),
        "first\n",
        "the second run changed the file"
    );
    second.run(&["apply"], 0);
    assert_eq!(bed.run_on(host, "cat /etc/lab/greeting"), "second\n");
    "two concurrent applies: one converges, the other exits with 6 and names the first one and its current step"
        .to_owned()
}

/// Asserts that a run is rejected with `reason` and leaves the host unchanged. If `override_option` is not empty, also
/// asserts that the run succeeds with that option.
#[track_caller]
fn assert_rejected_unless_overridden(
    bed: &Bed,
    program: &Program<'_>,
    host: &str,
    reason: &str,
    override_option: &[&str],
) {
    let dump_state = format!(
        "cat {STATE_DIRECTORY}/*.json {STATE_DIRECTORY}/journal; ls -l --time-style=full-iso {STATE_DIRECTORY} /etc/lab"
    );
    let without_lock = |text: String| text.lines().filter(|line| !line.ends_with(" lock")).collect::<String>();
    let before = without_lock(bed.run_on(host, &dump_state));
    program
        .run(&["apply"], 4)
        .assert_output_contains("REFUSED")
        .assert_output_contains(reason)
        .assert_output_contains("hint:")
        .assert_no_control_characters();
    assert_eq!(
        without_lock(bed.run_on(host, &dump_state)),
        before,
        "{reason}: the rejected run changed files"
    );
    if !override_option.is_empty() {
        program.run(&[&["apply"], override_option].concat(), 0);
        program.run(&["apply", "--detailed-exitcode"], 0);
    }
}

pub(crate) fn foreign_state_is_rejected_with_its_reason(bed: &Bed) -> String {
    let (host, other) = (LAB_HOSTS[6], LAB_HOSTS[7]);
    let lab = lab_program(bed).limit(&[host]);
    lab_program(bed).limit(&[host, other]).run(&["apply"], 0);
    let exec = |script: &str| drop(bed.run_on(host, script));

    // Change the machine ID, as if the host had been reinstalled or cloned.
    exec("cp /etc/machine-id /run/machine-id && tr 0-9a-f 1-9a-f0 </run/machine-id >/etc/machine-id");
    assert_rejected_unless_overridden(bed, &lab, host, "it was made on another machine", &["--reimaged"]);
    exec("cp /run/machine-id /etc/machine-id");
    assert_rejected_unless_overridden(bed, &lab, host, "it was made on another machine", &["--reimaged"]);
    let golden = bed.run_on(
        other,
        &format!("tar -C {STATE_DIRECTORY} --exclude agents -cf - . | base64"),
    );
    bed.write_file(host, "/run/golden", "600", golden.as_bytes());
    exec(&format!("base64 -d /run/golden | tar -C {STATE_DIRECTORY} -xf -"));
    assert_rejected_unless_overridden(bed, &lab, host, "it was made on another machine", &["--reimaged"]);

    // Apply another cluster's definition to the same host.
    let kills = Program::cluster(bed, "kills").with_hosts().limit(&[host]);
    assert_rejected_unless_overridden(bed, &kills, host, "it belongs to the cluster \"lab\"", &["--adopt"]);
    assert_rejected_unless_overridden(bed, &lab, host, "it belongs to the cluster \"kills\"", &["--adopt"]);

    // Swap the addresses of `host` and `other`. A run on `other` then finds the stored state of `host`.
    let inputs = format!(
        "[host.{other}]\naddress = \"{}\"\n[host.{host}]\naddress = \"{}\"\n",
        bed.address(host),
        bed.address(other)
    );
    let renamed = lab_program(bed)
        .limit(&[other])
        .with_options(["--inputs", &bed.write_temp_file("renamed.toml", inputs)]);
    assert_rejected_unless_overridden(bed, &renamed, host, "it belongs to the host", &["--renamed-from", host]);
    assert_rejected_unless_overridden(bed, &lab, host, "it belongs to the host", &["--renamed-from", other]);

    // Simulate a ledger in the format of a newer release.
    exec(&format!(
        "cp -a {STATE_DIRECTORY} /run/state && sed -i 's/\"format\":1/\"format\":2/' {STATE_DIRECTORY}/ledger.json"
    ));
    assert_rejected_unless_overridden(bed, &lab, host, "has format 2", &[]);
    exec(&format!(
        "rm -rf {STATE_DIRECTORY} && cp -a /run/state {STATE_DIRECTORY} && rm -rf /run/state"
    ));
    lab.run(&["apply", "--detailed-exitcode"], 0);
    // Damage the ledger. Both `plan` and `apply` report the damage. `apply` still runs, and moves the ledger to
    // `ledger.json.damaged`.
    exec(&format!("truncate -s 40 {STATE_DIRECTORY}/ledger.json"));
    lab.run(&["plan"], 4).assert_output_contains("ledger.json: unreadable");
    lab.run(&["apply"], 4)
        .assert_output_contains("ledger.json: unreadable")
        .assert_output_contains("orphaned resources are not removed until a run has repaired the stored state");
    exec(&format!(
        "test $(stat -c %s {STATE_DIRECTORY}/ledger.json.damaged) = 40"
    ));
    lab.run(&["apply", "--detailed-exitcode"], 0);
    "8 rejections, each with its reason (reinstalled, cloned, other cluster, other host, newer state): exit 4, 0 files \
     changed; the suggested options take over the host; damaged state is reported, set aside and replaced by the next run"
        .to_owned()
}

pub(crate) fn truncated_journal_is_recovered(bed: &Bed) -> String {
    let host = LAB_HOSTS[6];
    let lab = lab_program(bed).limit(&[host]);
    lab.run(&["apply"], 0);
    // Kill a run, so that it leaves a journal. The test then truncates the journal to simulate writes that never
    // reached the disk.
    let slow = lab
        .clone()
        .with_options(["--set", "lab.pause=20", "--set", "lab.greeting=cut"]);
    let run = slow.start(&["apply"]);
    wait_for_sleep(bed, host, 20);
    assert!(bed.succeeds_on(host, "pkill -KILL --full '[/]mesos-iac/agents/'"));
    run.wait();
    bed.run_on(
        host,
        &format!("test -s {STATE_DIRECTORY}/journal && truncate -s -7 {STATE_DIRECTORY}/journal"),
    );
    bed.run_on(host, "pkill -KILL --exact sleep; true");
    lab.with_options(["--set", "lab.greeting=cut"]).run(&["apply"], 0);
    assert_eq!(bed.run_on(host, "cat /etc/lab/greeting"), "cut\n");
    "a journal without its last 7 bytes: complete entries are read, exit 0".to_owned()
}

pub(crate) fn full_state_disk_prevents_changes(bed: &Bed) -> String {
    let host = LAB_HOSTS[6];
    let lab = lab_program(bed).limit(&[host]);
    lab.run(&["apply"], 0);
    bed.run_on(
        host,
        &format!(
            "cp -a {STATE_DIRECTORY} /run/state && size=$(($(du -sm /run/state | cut -f 1) + 1)) && \
             mount -t tmpfs -o size=${{size}}m none {STATE_DIRECTORY} && cp -a /run/state/. {STATE_DIRECTORY}/ && \
             {{ dd if=/dev/zero of={STATE_DIRECTORY}/filler bs=4k 2>/dev/null; true; }}"
        ),
    );
    let full = lab.clone().with_options(["--set", "lab.greeting=no room"]);
    let ran = full.run(&["apply"], 4);
    ran.assert_output_contains("No space left")
        .assert_no_control_characters();
    assert!(
        !bed.succeeds_on(host, "grep -q 'no room' /etc/lab/greeting"),
        "a change was made without a journal entry"
    );
    bed.unmount(host, STATE_DIRECTORY);
    bed.run_on(host, "rm -rf /run/state");
    full.run(&["apply"], 0);
    assert_eq!(bed.run_on(host, "cat /etc/lab/greeting"), "no room\n");
    "no disk space for the state: exit 4, 0 resources changed; with free space: exit 0".to_owned()
}
