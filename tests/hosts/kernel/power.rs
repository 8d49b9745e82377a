//! Power failures and reverts at boot. `POWER_SEED=N` selects other moments.

use super::machine::{Machine, RUN_LIMIT};
use crate::bed::{Bed, eventually};
use crate::packages::PackageRepository;
use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use std::time::{Duration, Instant};

/// Prepares packages that write a line to the console when dpkg begins to unpack them.
const PACKAGES: &str = r"for n in 3 7 11 15 19; do
    p=packages/probe-$n; mkdir -p $p/DEBIAN $p/opt/probe-$n
    printf 'Package: probe-%s\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n' $n >$p/DEBIAN/control
    printf '#!/bin/sh\necho unpacking-%s. >/dev/ttyS0\n' $n >$p/DEBIAN/preinst; chmod +x $p/DEBIAN/preinst
    for i in $(seq 300); do seq 999 >$p/opt/probe-$n/$i; done
done";

pub(super) fn one_run_repairs_each_of_20_power_failures(bed: &Bed) {
    let seed: u8 = std::env::var("POWER_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
    let machine = Machine::start(bed, "yama");
    machine.sh_with_input(
        "mkdir /srv/repo; tar -xC /srv/repo; chmod -R a+rX /srv/repo; sync",
        &PackageRepository::build(PACKAGES).archive,
    );
    let time_of = |cases, revision| {
        let started = Instant::now();
        machine.run(cases, revision, &["apply"], 0);
        started.elapsed()
    };
    let (upload, _, change) = (time_of("", 0), time_of("power", 0), time_of("power", 1));
    let mut interrupted = 0;
    for revision in 2..22 {
        let (has_upload, has_package) = (revision % 4 == 2, revision % 4 == 3);
        let cases = if has_package { "power,package" } else { "power" };
        if has_upload {
            machine.sh("rm -r /var/lib/mesos-iac/agents; sync");
        }
        let mut running = machine.program(cases, revision).start(&["apply"]);
        let span = if has_package {
            eventually("dpkg unpacks", RUN_LIMIT, || {
                machine.console().contains(&format!("unpacking-{revision}."))
            });
            Duration::from_millis(700)
        } else if has_upload {
            upload
        } else {
            change
        };
        std::thread::sleep(span * (random.next_u32() % 1000) / 1000);
        interrupted += u32::from(!running.has_ended());
        machine.operate("cut");
        drop(running.kill());
        machine.operate("start");

        machine.apply(cases, revision);
        machine.sh(&format!(
            "test \"$(cat /etc/power/* | sort -u | xargs)\" = 'end revision {revision}'; systemctl is-active power
             for step in 0 1 2; do tail -1 /var/log/rerun-$step | grep -a 'end revision {revision}$'; done
             grep -x 'revision {revision}' /etc/power.conf; test $(ls -A /etc/power | wc -l) = 60"
        ));
        if has_package {
            machine.sh(&format!(
                "test -z \"$(dpkg --audit; dpkg --verify probe-{revision})\"; tail -1 /var/log/rerun-package | grep -a {revision}$"
            ));
        }
    }
    println!("power: seed {seed}: {interrupted} of 20 power failures interrupted a run");
    assert!(interrupted >= 10);
}

pub(super) fn finished_work_survives_a_power_failure(bed: &Bed) {
    let machine = Machine::start(bed, "yama");
    machine.sh(
        "mkfs.xfs -q /dev/vdb; mkfs.ext4 -q /dev/vdc; mkdir /var/lib/mesos-iac /srv/e
         printf '/dev/vdb /var/lib/mesos-iac xfs defaults\\n/dev/vdc /srv/e ext4 defaults\\n' >>/etc/fstab; mount -a
         chmod 700 /var/lib/mesos-iac; sync",
    );
    machine.run("creates", 1, &["apply"], 0);
    machine.cut_power_and_boot();
    machine.sh("test $(wc -c </etc/token-1) = 64; test -s /var/lib/mesos-iac/agents/*; truncate -s 0 /var/lib/mesos-iac/agents/*");
    machine.run("unflushed,elsewhere", 2, &["apply"], 0);
    machine.cut_power_and_boot();
    machine.sh("grep 'revision 2' /etc/map.db; grep 'revision 2' /srv/e/other.db");
}

pub(super) fn boot_reverts_unconfirmed_run(bed: &Bed) {
    let machine = Machine::start(bed, "yama");
    machine.apply("sshd,generated,early", 1);
    let program = machine.program("sshd,generated,early,bad-fstab", 2);
    let running = program.start(&["apply", "--confirm", "20m"]);
    eventually("sshd leaves its port", RUN_LIMIT, || {
        !machine.succeeds("true") && !machine.succeeds("true")
    });
    machine.operate("cut");
    drop(running.kill());
    machine.operate("start");
    let is_restored = "test $(hostname) = early-1 && grep -x 10 /proc/sys/vm/swappiness && grep -x 101 /proc/sys/vm/vfs_cache_pressure";
    eventually("the old settings are in force", RUN_LIMIT, || {
        machine.succeeds(is_restored)
    });
    machine.apply("sshd,generated,early", 1);
    machine.sh("grep -x 'Port 22' /etc/generated.conf; test $(grep -c vdz /etc/fstab) = 0");
}
