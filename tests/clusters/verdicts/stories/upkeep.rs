//! The work of systemd and of packages: timers, generators and aliases.

use super::Step::{Apply, Define, Run, Sh};
use super::{PRUNE, Story};
use mesos_iac::prelude::*;

fn tunnels(cx: &mut Cx<'_>, names: &[&str]) {
    let files: Vec<_> = names
        .iter()
        .map(|name| cx.add(file(format!("/etc/vpn/{name}")).content("exec sleep infinity")))
        .collect();
    cx.add(service("vpn").running().restart_on(files));
}

/// Installs units and a generator in the layout of Debian's `openvpn`.
const FAKE_VPN: &str = r"mkdir -p /etc/vpn /etc/systemd/system-generators; cd /etc/systemd
    printf '%s\n' '#!/bin/sh' 'mkdir $1/vpn.service.wants' \
        'for name in $(ls /etc/vpn); do ln -s /etc/systemd/system/vpn@.service $1/vpn.service.wants/vpn@$name.service; done' >system-generators/vpn
    chmod 755 system-generators/vpn
    printf '[Unit]\nPartOf=vpn.service\n[Service]\nExecStart=/bin/sh /etc/vpn/%%i\nRestart=on-failure\n' >system/vpn@.service
    unit vpn true Type=oneshot ExecReload=/bin/true RemainAfterExit=yes";

pub(super) const STORIES: &[Story] = &[
    (
        "service_waits_for_the_package_of_its_program",
        &[
            define![
                package("busybox-static"),
                unit_file("nap").exec_start(["/bin/busybox", "sleep", "9999"]),
                service("nap").running()
            ],
            Apply,
        ],
    ),
    (
        "timer_of_a_new_package_runs",
        &[
            define![package("logrotate")],
            Apply,
            Sh("systemctl is-active logrotate.timer; systemctl stop logrotate.timer"),
            Run("plan", 0, "logrotate.timer is enabled, but does not run"),
            Sh("apt-get purge -y logrotate"),
            define![package("logrotate"), service("logrotate.timer").stopped()],
            Apply,
            Sh("not systemctl is-active logrotate.timer"),
        ],
    ),
    (
        "generated_parts_follow_their_files",
        &[
            Sh(FAKE_VPN),
            Define(|cx| tunnels(cx, &["a"])),
            Apply,
            Define(|cx| tunnels(cx, &["a", "b"])),
            Apply,
            Sh("systemctl is-active vpn@a; systemctl is-active vpn@b"),
            Define(|cx| tunnels(cx, &["b"])),
            PRUNE,
            Sh("systemctl is-active vpn@a | grep -xE 'inactive|failed'; systemctl is-active vpn@b"),
            Define(|cx| {
                let tunnel = cx.add(file("/etc/vpn/c").content("exec sleep infinity"));
                cx.add(service("vpn").running().reload_on(tunnel));
            }),
            Run("apply", 0, ""),
            Sh("systemctl is-active vpn@c"),
        ],
    ),
    (
        "mask_covers_only_the_alias",
        &[
            Sh("unit long 'exec sleep infinity' [Install] Alias=short.service; systemctl enable long"),
            define![service("ctrl-alt-del.target").masked(), service("short").masked()],
            Apply,
            Sh(
                "test \"$(systemctl show -P LoadState ctrl-alt-del.target reboot.target short long | xargs)\" = 'masked loaded masked loaded'",
            ),
        ],
    ),
    (
        "replaced_program_is_named",
        &[
            Sh(
                "cp /bin/sleep /srv; unit old 'exec /srv/sleep infinity'; systemctl start old; sleep 1; install /bin/sleep /srv",
            ),
            define![service("old").running()],
            Run("apply", 0, "it runs an older version of /srv/sleep"),
        ],
    ),
];
