//! Tests the package repository of the test hosts, and the simulated daemons in `tests/hosts/images/fixtures`.

use crate::bed::{Bed, eventually};
use mesos_iac::lab::Lab;
use std::time::Duration;

const HOST: &str = "fixtures";
const INSTALL: &str = "DEBIAN_FRONTEND=noninteractive apt-get install --assume-yes";

#[track_caller]
fn wait_for(bed: &Bed, script: &str) {
    eventually(script, Duration::from_secs(60), || bed.succeeds_on(HOST, script));
}

/// Waits until a daemon has started with exactly these arguments, given as one string with spaces between them.
#[track_caller]
fn wait_for_arguments(bed: &Bed, daemon: &str, arguments: &str) {
    wait_for(
        bed,
        &format!("printf '%s\\n' {arguments} | cmp - /run/mesos-fixture/{daemon}.argv"),
    );
}

pub(super) fn zookeeper_installs_and_starts_at_boot(bed: &Bed) {
    let answers =
        "bash -c 'exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && timeout 5 cat <&3' | grep 'Mode: standalone'";
    bed.run_on(
        HOST,
        "apt-get install --simulate zookeeperd haproxy nginx-light rsyslog jq",
    );
    bed.run_on(HOST, &format!("{INSTALL} zookeeperd"));
    wait_for(bed, answers);
    bed.operate(Lab::reboot, &[HOST]);
    wait_for(bed, answers);
}

pub(super) fn mesos_and_marathon_start_with_their_flags(bed: &Bed) {
    bed.run_on(HOST, &format!("{INSTALL} mesos=1.11.0-fixture1"));
    bed.run_on(HOST, "systemctl is-active mesos-master");
    wait_for(bed, "journalctl | grep 'Failed to locate systemd cgroups hierarchy'");
    wait_for_arguments(
        bed,
        "mesos-master",
        "--zk=zk://localhost:2181/mesos --port=5050 --log_dir=/var/log/mesos --quorum=1 --work_dir=/var/lib/mesos",
    );
    bed.run_on(
        HOST,
        "mkdir -p /etc/marathon/conf && echo 8081 >/etc/marathon/conf/http_port",
    );
    bed.run_on(HOST, &format!("{INSTALL} marathon"));
    wait_for_arguments(
        bed,
        "marathon",
        "--http_port 8081 --zk zk://localhost:2181/marathon --master zk://localhost:2181/mesos",
    );

    bed.run_on(
        HOST,
        &format!("{INSTALL} mesos && grep fixture2 /usr/share/mesos/fixture/version"),
    );
    assert_eq!(
        bed.run_on(HOST, "dpkg-query -W -f '${Version}' mesos"),
        "1.11.0-fixture2"
    );
    bed.run_on(
        HOST,
        "cd /etc/mesos-slave && mkdir attributes && echo r1 >attributes/rack && echo ssd >attributes/disk &&
         touch '?no-switch_user' && systemctl restart mesos-slave",
    );
    for flag in ["--attributes=disk:ssd;rack:r1", "--no-switch_user"] {
        wait_for(bed, &format!("grep -x -- '{flag}' /run/mesos-fixture/mesos-slave.argv"));
    }
}

pub(super) fn mesos_rejects_duplicate_and_unknown_flags(bed: &Bed) {
    bed.run_on(HOST, &format!("{INSTALL} mesos"));
    bed.run_on(
        HOST,
        "echo 10.0.0.1 >/etc/mesos-slave/ip && echo IP=10.0.0.1 >>/etc/default/mesos-slave &&
         { systemctl restart mesos-slave || true; }",
    );
    wait_for(
        bed,
        "journalctl | grep 'already loaded via name' && test $(systemctl is-active mesos-slave) = activating",
    );
    // The wrapper turns every file into a flag, including the backup file of an editor.
    bed.run_on(
        HOST,
        "sed -i /IP=/d /etc/default/mesos-slave && touch /etc/mesos-slave/port~ && ! /usr/bin/mesos-init-wrapper slave",
    );
    wait_for(bed, "journalctl | grep 'unknown flag .port~'");
    bed.run_on(
        HOST,
        "rm -r /etc/mesos-slave/* && apt-get purge -y mesos && ! systemctl cat mesos-master",
    );
}
