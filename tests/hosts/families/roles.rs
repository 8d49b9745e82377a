//! Tests the role library and the examples on rpm hosts, with fixture packages and the real HAProxy.

use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::support::repository;
use std::process::Command;
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[("all_roles_converge_and_upgrade", all_roles_converge_and_upgrade)];
pub(crate) const STACKI_TESTS: &[Test] = &[("stacki_master_converges", stacki_master_converges)];
pub(crate) const PHOTON_TESTS: &[Test] = &[("photon_agent_converges", photon_agent_converges)];

fn build_fixture_rpms(host: &Host<'_>, arguments: &str) {
    let directory = repository().join("tests/hosts/images");
    let archive = Command::new("tar")
        .args(["-c", "fixtures"])
        .current_dir(directory)
        .output()
        .unwrap();
    assert!(archive.status.success());
    host.bed
        .write_file(host.name, "/root/fixtures.tar", "0644", &archive.stdout);
    host.sh(&format!(
        "cd /root && tar -xf fixtures.tar && fixtures/build-rpms.sh {arguments}"
    ));
}

fn wait_until_script_succeeds(host: &Host<'_>, script: &str) {
    eventually(script, Duration::from_secs(60), || host.succeeds(script));
}

/// Waits until a fixture daemon has accepted its flags, including the address of ZooKeeper.
fn wait_for_daemon(host: &Host<'_>, name: &str) {
    wait_until_script_succeeds(
        host,
        &format!("grep -q zk:// /run/mesos-fixture/{name}.argv && systemctl is-active {name}"),
    );
}

/// Gives the schedulers other earlier places in ZooKeeper. Only a shared server with the same path has their state.
fn assert_schedulers_keep_their_state(host: &Host<'_>) {
    for (file, edit, status) in [
        ("marathon/conf/zk", "s,$,-old,", 4),
        ("marathon/conf/zk", "s,//[^/]*,//user:sesame@192.0.2.1:2181,", 4),
        ("marathon/conf/zk", "s|//|//192.0.2.1:2181,|", 0),
        ("chronos/conf/zk_path", "s,.*,/old,", 4),
    ] {
        host.sh(&format!("cp /etc/{file} /root/flag && sed -i '{edit}' /etc/{file}"));
        let output = host.program("1").run(&["apply"], status).stdout;
        assert!(
            status == 0 || output.contains("starts empty") && !output.contains("sesame"),
            "{output}"
        );
        host.sh(&format!("cp /root/flag /etc/{file}"));
    }
}

fn all_roles_converge_and_upgrade(host: &Host<'_>) {
    build_fixture_rpms(host, "/srv/fixtures 1.11.0 24.0.7");
    assert!(
        host.program("1")
            .run_and_parse_report(&["plan"], 0)
            .planned_resources()
            .len()
            > 5
    );
    host.apply("1");
    for name in ["mesos-master", "mesos-slave", "marathon", "chronos"] {
        wait_for_daemon(host, name);
    }
    wait_until_script_succeeds(host, "grep -qx 1 /var/lib/zookeeper/started-with-id");
    host.sh("systemctl is-active docker && grep journald /etc/docker/daemon.json");
    assert_eq!(
        host.program("1")
            .run_and_parse_report(&["plan"], 0)
            .summary_number("unknown"),
        0
    );

    // HAProxy must load the files in `/etc/haproxy/marathon`, where the Marathon bridge writes its configuration. Test
    // that with a file that opens port 9100.
    host.sh(r"printf 'frontend extra\n bind 127.0.0.1:9100\n monitor-uri /\n' >/etc/haproxy/marathon/extra.cfg");
    host.sh("systemctl reload haproxy");
    for port in [9089, 9100] {
        let request = format!(r#"exec 3<>/dev/tcp/127.0.0.1/{port}; printf "GET / HTTP/1.0\r\n\r\n" >&3; head -1 <&3"#);
        wait_until_script_succeeds(host, &format!("bash -c '{request}' | grep -q 200"));
    }

    assert_schedulers_keep_their_state(host);
    host.sh("rm /run/mesos-fixture/mesos-*");
    let upgrade = host.apply("2");
    let restarted = upgrade.refreshed_resources(host.name);
    assert_eq!(restarted.len(), 2, "{restarted:?}");
    wait_for_daemon(host, "mesos-master");
    wait_for_daemon(host, "mesos-slave");
    assert_eq!(host.sh("cat /usr/share/mesos/fixture/version"), "1.11.0-2\n");
    assert_eq!(host.sh("cat /etc/mesos-master/work_dir*"), "/var/lib/mesos\n");
}

fn stacki_master_converges(host: &Host<'_>) {
    build_fixture_rpms(host, "/srv/rpm 0.22.1 1.8.1");
    host.apply("example");
    wait_for_daemon(host, "mesos-master");
    wait_for_daemon(host, "marathon");
    wait_until_script_succeeds(host, "grep -qx 1 /var/lib/zookeeper/started-with-id");
    assert!(!host.succeeds("systemctl is-active mesos-slave"));
}

fn photon_agent_converges(host: &Host<'_>) {
    build_fixture_rpms(host, "/srv/rpm 0.23.0 1.8.1");
    host.sh(
        "ip link add eno1 type veth peer name other && ip address add 198.18.240.1/32 dev eno1 && ip link set eno1 up && \
         echo 198.18.240.1 photon-1 >>/etc/hosts",
    );
    host.apply("example");
    wait_for_daemon(host, "mesos-slave");
    assert_eq!(
        host.sh("rpm -q --queryformat '%{VERSION} ' mesos docker"),
        "0.23.0 1.8.1 "
    );
}
