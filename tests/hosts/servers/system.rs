//! `Firewall`, `DockerHost`, `SecurityUpdates`, `TimeSync`, and services that do not run.

use super::{Runs as _, Server as _};
use crate::families::upstream::can_connect;
use crate::host::{Host, Test};
use crate::life_cycles::containers::CONFIGURE_DOCKER;

pub(super) const TESTS: &[Test] = &[
    (
        "firewall_replaces_old_rules_without_a_gap",
        firewall_replaces_old_rules_without_a_gap,
    ),
    ("published_ports_pass_the_firewall", published_ports_pass_the_firewall),
    ("updates_are_in_force", updates_are_in_force),
    ("time_sources_are_kept", time_sources_are_kept),
    ("timesyncd_returns_after_pruning", timesyncd_returns_after_pruning),
    ("failed_start_names_its_cause", failed_start_names_its_cause),
    (
        "dead_daemon_of_an_init_script_restarts",
        dead_daemon_of_an_init_script_restarts,
    ),
];

fn firewall_replaces_old_rules_without_a_gap(host: &Host<'_>) {
    host.start_with("nftables busybox-static");
    let outside = host.outside();
    outside.install("iputils-ping");
    host.sh("echo 'flush ruleset
            table inet filter { chain input { type filter hook input priority 0; policy drop
                ct state { established, related } accept; iif lo accept; ip protocol icmp accept; tcp dport { 22, 9000-9009 } accept; }; }' >/etc/nftables.conf
        systemctl enable --now nftables && busybox httpd -p 8080 && busybox httpd -p 9001");
    host.roles("firewall")
        .apply()
        .assert_output_contains("programs listen on port 8080 9001")
        .assert_output_contains("the table `inet filter` drops incoming packets too");
    host.roles("firewall published")
        .fails("the table `inet filter` blocks port 8080");
    host.sh("systemctl stop nftables && nft list table inet firewall && systemctl start nftables");
    let program = host.roles("firewall published retired-rules");
    program.converge();
    assert!(can_connect(&outside, host, 8080) && !can_connect(&outside, host, 9001));
    let ping = format!("ping -c 1 -W 2 {}", host.address());
    assert!(outside.succeeds(&ping));
    program.set("firewall.blocks_pings=true").converge();
    assert!(!outside.succeeds(&ping));
}

fn published_ports_pass_the_firewall(host: &Host<'_>) {
    host.start_with("busybox-static crun");
    let outside = host.outside();
    host.sh(&CONFIGURE_DOCKER.replace(r#""ip-forward": false, "iptables": false, "#, ""));
    host.install("docker.io $(apt-cache pkgnames docker-cli)");
    host.roles("docker")
        .set(r#"docker.packages=["jq"]"#)
        .stops("has Docker from docker.io");
    host.sh("tar -C /bin -c busybox | docker import - web
        for port in 8080 8090; do docker run -d --name web-$port -p $port:80 web /busybox httpd -f; done");
    assert!(can_connect(&outside, host, 8090));
    let pid = host.pid_of("docker");
    host.roles("docker firewall published").converge();
    assert!(can_connect(&outside, host, 8080) && !can_connect(&outside, host, 8090) && can_connect(host, host, 8090));
    let to_outside = format!(
        "docker run --rm web /busybox nc -w 2 {} 22 </dev/null | grep SSH",
        outside.address()
    );
    host.sh(&to_outside);
    assert_eq!(host.pid_of("docker"), pid);
    assert!(
        !host
            .roles("docker firewall published")
            .apply()
            .stdout
            .contains("docker-networks")
    );
    host.sh(
        "docker network create plain && docker network create -o com.docker.network.bridge.name=br-lan lan
        docker network create -o com.docker.network.bridge.name=shop0 shop",
    );
    host.roles("docker firewall")
        .fails("would treat br-lan as a network of containers")
        .assert_output_contains("does not know the bridge shop0");
    host.prune();
    assert!(can_connect(&outside, host, 8080) && can_connect(&outside, host, 22));
}

fn updates_are_in_force(host: &Host<'_>) {
    host.start_with("unattended-upgrades");
    host.sh(r#"set -e; cd /etc/apt/apt.conf.d; echo 'APT::Periodic::Enable "0";' >02periodic
        echo 'Unattended-Upgrade::Origins-Pattern:: "origin=Vendor";' >52local
        mkdir -p /srv/vendor; cd /srv/vendor
        build() {
            rm -rf tree; mkdir -p tree/DEBIAN tree/etc; echo "version $2" >tree/etc/$1.conf; echo /etc/$1.conf >tree/DEBIAN/conffiles
            printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: x\nDescription: x\n' $1 $2 >tree/DEBIAN/control
            dpkg-deb --build tree $1.deb >/dev/null
        }
        for name in edited vendor-held; do
            build $name 1; dpkg --install $name.deb; build $name 2
            { cat tree/DEBIAN/control; printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' $name.deb $(wc -c <$name.deb) "$(sha256sum $name.deb)"; } >>Packages
        done
        printf 'Origin: Vendor\nDate: %s\nSHA256:\n %.64s %s Packages\n' "$(date -Ru -d yesterday)" "$(sha256sum Packages)" $(wc -c <Packages) >Release
        echo 'deb [trusted=yes] copy:/srv/vendor ./' >>/etc/apt/sources.list; echo own >/etc/edited.conf"#);
    host.sh(r#"echo 'Unattended-Upgrade::Automatic-Reboot "true";' >/etc/apt/apt.conf.d/53reboots"#);
    host.roles("updates").stops("the host reboots after updates");
    host.sh("rm /etc/apt/apt.conf.d/53reboots");
    let program = host
        .roles("updates")
        .set(r#"updates.origins=["origin=Other"]"#)
        .set(r#"updates.excluded=["vendor-*"]"#);
    let program = program.set("updates.reboot_time=04:30");
    program.converge();
    host.sh("apt-config dump | grep origin=Other && apt-config dump | grep 'codename},label=Debian\";'");
    let versions = host.sh("/usr/lib/apt/apt.systemd.daily; cat /etc/edited.conf; dpkg-query -W edited vendor-held");
    assert_eq!(versions, "own\nedited\t2\nvendor-held\t1\n");
    host.sh("apt-config dump | grep 'Automatic-Reboot-Time \"04:30\"' && cd /etc/apt/apt.conf.d && mv 02periodic 99periodic");
    program.stops("remove it from /etc/apt/apt.conf.d/99periodic");
    host.prune();
    host.sh("apt-config dump | grep origin=Vendor && command -v unattended-upgrade");
}

fn timesyncd_returns_after_pruning(host: &Host<'_>) {
    host.start_with("systemd-timesyncd");
    host.roles("time").converge();
    host.sh("systemctl is-active chrony && test ! -e /lib/systemd/systemd-timesyncd");
    host.prune();
    // The unit's condition keeps it from running in a container.
    host.sh("systemctl is-enabled systemd-timesyncd && test -x /lib/systemd/systemd-timesyncd && ! pgrep chronyd");
}

fn time_sources_are_kept(host: &Host<'_>) {
    host.start_with("chrony");
    host.sh("mkdir -p /run/chrony-dhcp && echo 'server 192.0.2.4' >/run/chrony-dhcp/eth0.sources");
    host.roles("time").stops("server 192.0.2.4");
    host.sh("echo 'pool ntp-bootstrap.ubuntu.com iburst nts certset 1' >/run/chrony-dhcp/eth0.sources");
    host.roles("time").run(&["plan"], 0);
    host.sh("echo 'server 192.0.2.5' >/etc/chrony/sources.d/own.sources");
    host.sh("echo 'pool ntp.corp.test' >/etc/chrony/sources.d/pool.sources");
    host.roles("time")
        .stops("server 192.0.2.5")
        .assert_output_contains("ntp.corp.test");
    host.roles("time").set(r#"time.sources=["192.0.2.5"]"#).converge();
    host.sh("chronyc -n sources | grep 192.0.2.5");
    let program = host
        .roles("time")
        .set(r#"time.sources=["192.0.2.5", "a-long-name-without-an-address.corp.test"]"#);
    program.converge();
    host.sh(r"echo 'server 192.0.2.6' >/etc/chrony/own.conf; cd /etc/systemd/system; mkdir chrony.service.d
        printf '[Service]\nExecStart=\nExecStart=!/usr/sbin/chronyd -x -f /etc/chrony/own.conf\n' >chrony.service.d/own.conf
        systemctl daemon-reload && systemctl restart chrony");
    program.stops("chronyd does not use the source 192.0.2.5");
    host.sh("rm -r /etc/systemd/system/chrony.service.d && systemctl daemon-reload && systemctl restart chrony");
    host.prune();
    host.sh("systemctl restart chrony && chronyc -n sources | grep 192.0.2.5");
}

fn failed_start_names_its_cause(host: &Host<'_>) {
    host.start_with("");
    let write_unit = |lines: &str| {
        host.sh(&format!(
            r"printf '{lines}\nExecStart=/bin/sleep 999\n' >/etc/systemd/system/legacy.service && systemctl daemon-reload"
        ))
    };
    write_unit(r"[Unit]\nConditionPathExists=/srv/missing\n[Service]");
    host.roles("legacy").fails("ConditionPathExists=/srv/missing");
    write_unit(r"[Service]\nExecStart=/bin/true");
    host.roles("legacy").fails("more than one ExecStart=");
}

fn dead_daemon_of_an_init_script_restarts(host: &Host<'_>) {
    host.start_with("");
    host.sh(r"printf '%s\n' '#!/bin/sh' 'case $1 in start) sleep 7777 & ;; status) pgrep -fx sleep.7777 || exit 3 ;; esac' >/etc/init.d/legacy
        chmod 755 /etc/init.d/legacy && systemctl daemon-reload");
    let program = host.roles("legacy");
    assert!(!program.apply().stdout.contains("finds no daemon"));
    host.sh("pkill -fx sleep.7777");
    program.run(&["status", "--drift-exitcode"], 2);
    program.converge();

    host.sh("pkill -fx sleep.7777 && sed -i 's/sleep 7777/true/' /etc/init.d/legacy");
    program.fails("`/etc/init.d/legacy status` finds no daemon");
}
