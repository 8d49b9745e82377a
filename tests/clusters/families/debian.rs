#![expect(clippy::unnecessary_wraps, reason = "cases return results")]

use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("nothing", |_| Ok(())),
    ("library", |cx| declare_package(cx, "libevent-2.1-7")),
    ("hello", |cx| declare_package(cx, "hello")),
    ("tree", |cx| declare_package(cx, "tree")),
    ("signed", |cx| {
        cx.add(
            apt_repository("signed")
                .uri("file:/srv/vendor")
                .suite("./")
                .signed_by_file("/usr/share/keyrings/signed.asc"),
        );
        Ok(())
    }),
    ("second_port", |cx| declare_ssh_socket_ports(cx, &["2200"])),
    ("moved_socket", |cx| declare_ssh_socket_ports(cx, &["", "2201"])),
    ("reload", |cx| {
        let config = cx.add(file("/etc/ssh/sshd_config.d/tries.conf").content("MaxAuthTries 5\n"));
        cx.add(service("ssh").running().reload_on(config));
        Ok(())
    }),
    ("moved_sshd", |cx| {
        let config = cx.add(file("/etc/ssh/sshd_config.d/port.conf").content("Port 2202\n"));
        cx.add(service("ssh").running().restart_on(config));
        Ok(())
    }),
];

fn declare_package(cx: &mut Cx<'_>, name: &str) -> Result<()> {
    cx.add(package(name));
    Ok(())
}

fn declare_ssh_socket_ports(cx: &mut Cx<'_>, ports: &[&str]) -> Result<()> {
    cx.add(directory("/etc/systemd/system/ssh.socket.d"));
    let drop_in = unit_file("ssh.socket").drop_in("ports");
    let drop_in = cx.add(
        ports
            .iter()
            .fold(drop_in, |unit, port| unit.set("Socket", "ListenStream", *port)),
    );
    cx.add(service("ssh.socket").running().restart_on(drop_in));
    Ok(())
}
