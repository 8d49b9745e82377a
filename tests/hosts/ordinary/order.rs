//! Tests resources that need something from a package without depending on it, and the standard contents of fake hosts.

use crate::host::{Host, Test};
use crate::packages::PackageRepository;
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeSystem;

pub(crate) const TESTS: &[Test] = &[
    ("fake_host_matches_debian", fake_host_matches_debian),
    ("obvious_order_converges_in_one_run", |host| {
        offer(host, "plain", "1");
        let plan = host.program("obvious-order").run(&["plan"], 0);
        assert_eq!(
            plan.stdout.matches("until the packages are installed").count(),
            1,
            "{}",
            plan.stdout
        );
        host.apply("obvious-order");
        assert_daemon_is_set_up(host, "plain");
    }),
    ("saved_plan_covers_the_waiting_resources", |host| {
        offer(host, "saved", "1");
        let (program, plan) = (host.program("saved-order"), host.bed.path("order.plan"));
        program.run(&["plan", "-o", plan.to_str().unwrap()], 0);
        program.run(&["apply", plan.to_str().unwrap()], 0);
        host.assert_converged("saved-order");
        assert_daemon_is_set_up(host, "saved");
    }),
    ("waits_work_with_prune", |host| {
        offer(host, "confirmed", "1");
        let program = host.program("confirmed-order");
        program.run(&["apply", "--prune"], 0);
        host.assert_converged("confirmed-order");
        assert_daemon_is_set_up(host, "confirmed");
    }),
    ("changes_after_the_packages_are_reverted", |host| {
        offer(host, "reverted", "1");
        let run = host.program("reverted-order").run(&["apply", "--confirm", "5s"], 4);
        run.assert_output_contains("file[/opt/reverted.cron]")
            .assert_output_contains("file[/etc/reverted.key]");
        host.sh("test -e /opt/reverted.cron && ! test -e /etc/reverted.key");
    }),
    ("file_that_an_upgrade_restores_is_removed", |host| {
        for (name, case) in [("pinned", "pinned-upgrade"), ("upgraded", "whole-upgrade")] {
            offer(host, name, "1");
            host.sh(&format!("apt-get -qq install daemon-{name} && rm /opt/{name}.cron"));
            offer(host, name, "2");
            let plan = host.program(case).run(&["plan"], 0);
            plan.assert_output_contains(&format!("are installed: file[/opt/{name}.cron]"));
            let changed = host.apply(case).changed_resources(host.name);
            assert_eq!(changed.last().unwrap(), &format!("file[/opt/{name}.cron] exists"));
        }
    }),
    ("waits_continue_after_a_reboot", |host| {
        offer(host, "late", "1");
        host.sh("touch /run/testbed-reboot");
        host.apply("package-after-reboot");
        host.sh("! test -e /run/testbed-reboot && ! test -e /opt/late.cron && stat -c %G /etc/late.key | grep -x late");
    }),
    ("misspelled_group_fails_after_the_packages", |host| {
        offer(host, "typo", "1");
        host.assert_apply_fails("misspelled-group", "`.provides_group(…)`");
        host.assert_plan_fails("misspelled-group", "unknown group `tpyo`");
    }),
];

/// Offers the package `daemon-NAME`, which has a user, a group, a unit and files that its name does not suggest.
fn offer(host: &Host<'_>, name: &str, version: &str) {
    let repository = PackageRepository::build(&format!(
        r"cd packages; mkdir -p a/DEBIAN a/opt/{name} a/lib/systemd/system
        printf 'Package: daemon-{name}\nVersion: {version}\nArchitecture: all\nMaintainer: x\nDescription: x\n' >a/DEBIAN/control
        printf '#!/bin/sh\nid {name} || useradd -rU {name}\n' >a/DEBIAN/postinst; chmod 755 a/DEBIAN/postinst
        printf '[Service]\nExecStart=/bin/sleep infinity\n' >a/lib/systemd/system/{name}.service
        echo packaged | tee a/opt/{name}/main.conf >a/opt/{name}.cron; cd .."
    ));
    repository.copy_to(host.bed, host.name, "/srv/daemons");
    host.sh(
        "echo 'deb [trusted=yes] file:/srv/daemons ./' >/etc/apt/sources.list.d/daemons.list && apt-get -qq update",
    );
}

pub(crate) fn assert_daemon_is_set_up(host: &Host<'_>, name: &str) {
    let state = host.sh(&format!(
        "stat -c %G /etc/{name}.key /tmp/{name}; cat /opt/{name}/main.conf; id -Gn {name}-admin; systemctl is-active {name}
         ! test -e /opt/{name}.cron"
    ));
    assert_eq!(
        state,
        format!("{name}\n{name}\npackaged\nedited\n{name}-admin {name}\nactive\n")
    );
}

/// Compares the accounts and directories of a fake host with those of the real one.
fn fake_host_matches_debian(host: &Host<'_>) {
    let fake = FakeSystem::new();
    let (users, groups) = (host.sh("getent passwd"), host.sh("getent group"));
    for (name, user) in fake.machine().users {
        let (start, end) = (
            format!("{name}:x:{}:{}:", user.uid, user.gid),
            format!(":{}:{}", user.home, user.shell),
        );
        assert!(
            users
                .lines()
                .any(|line| line.starts_with(&start) && line.ends_with(&end)),
            "{name}"
        );
    }
    let standard = host.sh("cut -d: -f1,3 /usr/share/base-passwd/group.master | LC_ALL=C sort -t: -k1,1");
    let known = fake
        .machine()
        .groups
        .into_iter()
        .map(|(name, group)| format!("{name}:{}", group.gid));
    assert_eq!(
        known.collect::<Vec<_>>(),
        standard.lines().collect::<Vec<_>>(),
        "{groups}"
    );

    let mut open = vec![AbsPath::root()];
    while let Some(directory) = open.pop() {
        assert!(host.succeeds(&format!("test -d {directory}")), "{directory} is missing");
        let names = fake.list(&directory).unwrap().unwrap();
        open.extend(names.iter().map(|name| directory.join(name).unwrap()));
    }
}
