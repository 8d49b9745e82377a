//! Saved facts, and values that hosts compute. The definition is `tests/clusters/computed.rs`.

use crate::bed::eventually;
use crate::group::Group;
use crate::host::{Cases, Host, Test};
use crate::program::Program;
use std::time::{Duration, Instant};

const CASES: Cases = Cases {
    program: |bed| Program::cluster(bed, "computed").with_env_var("FACTS", &bed.path("facts.json").to_string_lossy()),
    selector: "test.case",
};

pub(super) fn group() -> Group {
    const TESTS: &[Test] = &[
        ("setting_is_a_quarter_of_the_memory", setting_is_a_quarter_of_the_memory),
        ("changed_fact_stops_only_its_users", changed_fact_stops_only_its_users),
        ("default_route_agrees_with_ip", default_route_agrees_with_ip),
        ("address_on_loopback_is_no_route", address_on_loopback_is_no_route),
        ("deprecated_address_is_no_default", deprecated_address_is_no_default),
        ("fqdn_comes_from_dns", fqdn_comes_from_dns),
        (
            "default_address_is_the_route_source",
            default_address_is_the_route_source,
        ),
        ("floating_address_stops_nothing", floating_address_stops_nothing),
        ("token_from_json_reaches_other_host", token_from_json_reaches_other_host),
        ("failures_hide_computed_secrets", failures_hide_computed_secrets),
        ("tree_reaches_other_host", tree_reaches_other_host),
    ];
    CASES
        .group("computed", &["client", "issuer"], TESTS)
        .quick_tests(&["setting_is_a_quarter_of_the_memory"])
}

fn setting_is_a_quarter_of_the_memory(client: &Host<'_>) {
    client
        .program_for_all("memory")
        .run(&["check"], 1)
        .assert_output_contains("run `facts --save`");
    client.program_for_all("memory").run(&["facts", "--save"], 0);
    client.apply("memory");
    let quarter = client.sh("free -m | awk '/^Mem/ { print int($2 / 4) }'");
    assert_eq!(
        client.sh("cat /srv/saved /srv/template /srv/observed | tr -d 'size= '"),
        quarter.repeat(3)
    );
}

fn changed_fact_stops_only_its_users(client: &Host<'_>) {
    client.program_for_all("addresses").run(&["facts", "--save"], 0);
    client.apply("addresses");
    client.sh("ip address add 192.0.2.9/32 dev lo");
    for command in ["plan", "apply"] {
        let refused = client.program("addresses").run(&[command], 4);
        refused.assert_output_contains(r#"`addresses` lost [] and gained ["192.0.2.9"]"#);
    }
    client.program("memory").run(&["apply"], 0);
    client.program("addresses").run(&["facts", "--save"], 0);
    client.apply("addresses");
    client.sh("grep '192.0.2.9 issuer' /srv/addresses");
}

fn address_on_loopback_is_no_route(client: &Host<'_>) {
    client.sh("ip address add 2001:db8::9/128 dev lo");
    client.program_for_all("route").run(&["facts", "--save"], 0);
    client.apply("route");
    assert_eq!(client.sh("cat /srv/route; ip -6 route show default"), "None");
}

fn deprecated_address_is_no_default(client: &Host<'_>) {
    client.sh("set -e; ip link add v0 up type veth peer name v1; ip link set v1 up
        ip address add 2001:db8::3/64 dev v0 nodad; ip address add 2001:db8::2/64 dev v0 nodad preferred_lft 0
        ip -6 route add default via 2001:db8::1; ip route get 2001:db8:1::1 | grep 'src 2001:db8::3'");

    client.program_for_all("route").run(&["facts", "--save"], 0);
    client.apply("route");
    client.sh("grep 2001:db8::3 /srv/route");
}

fn token_from_json_reaches_other_host(client: &Host<'_>) {
    let issuer = &client.all_in_group()[1];
    issuer.sh(
        r#"apt-get -qq --no-install-recommends install curl busybox-static && echo '{"auth": {"token": "s3cr3t"}}' >/srv/login.json &&
           systemd-run -q busybox httpd -f -p 127.0.0.1:8004 -h /srv"#,
    );
    eventually("the server", Duration::from_secs(20), || {
        issuer.succeeds("ss -ltn | grep :8004")
    });
    let ran = client.program_for_all("token").run(&["apply", "-vv"], 0);
    assert!(!(ran.stdout + &ran.stderr).contains("s3cr3t"));
    assert_eq!(client.sh("cat /srv/token; stat -c ' %a' /srv/token"), "s3cr3t 600\n");
    client
        .program_for_all("token")
        .run(&["apply", "--detailed-exitcode"], 0);
}

fn failures_hide_computed_secrets(client: &Host<'_>) {
    client.sh(r#"echo '{"word": "hunter2", "pin": 907153, "code": "zq!wx"}' >/srv/secret.json"#);
    let ran = client.program("rejected").run(&["apply", "-vv"], 4);
    ran.assert_output_contains("plain shop x «")
        .assert_output_contains("dialect «");
    let output = ran.stdout + &ran.stderr;
    for secret in ["hunter2", "aHVudGVyMg", "907153", "ZQ!WX"] {
        assert!(!output.contains(secret), "{output}");
    }
}

fn tree_reaches_other_host(client: &Host<'_>) {
    let (issuer, program) = (&client.all_in_group()[1], client.program_for_all("tree"));
    for _ in 0..2 {
        let digest = issuer.sh("mkdir -p /srv/pki && head -c 5000 /dev/urandom >/srv/pki/key && md5sum /srv/pki/key");
        program.run(&["apply"], 0);
        assert_eq!(client.sh("md5sum /srv/pki/key"), digest);
        program.run(&["apply", "--detailed-exitcode"], 0);
    }
}

fn default_route_agrees_with_ip(client: &Host<'_>) {
    client.sh("ip link set eth0 mtu 1480 && ip route add default via 198.18.0.1");
    client.program_for_all("memory").run(&["facts", "--save"], 0);
    let mac =
        client.sh("ip route del default && ip link set eth0 mtu 1500 && ip -br link show eth0 | awk '{ print $3 }'");
    let saved: serde_json::Value =
        serde_json::from_slice(&std::fs::read(client.bed.path("facts.json")).unwrap()).unwrap();
    let route = &saved["hosts"]["client"]["default_ipv4"];
    assert!(
        route["interface"] == "eth0" && route["mtu"] == 1480 && route["mac"] == mac.trim(),
        "{saved}"
    );
}

/// A name server on the loopback interface that has the same address for every name, and no other records.
const NAME_SERVER: &str = r#"
use IO::Socket::INET;
my $socket = IO::Socket::INET->new(LocalAddr => "127.0.0.2:53", Proto => "udp") or die;
while ($socket->recv(my $query, 512)) {
    my ($id, $name, $type) = unpack("n x10 Z* n", $query);
    my $answer = $type == 1 ? pack("n3 N n C4", 0xc00c, 1, 1, 0, 4, 127, 0, 0, 77) : "";
    $socket->send(pack("n6 Z* n2", $id, 0x8580, 1, $answer ? 1 : 0, 0, 0, $name, $type, 1) . $answer);
}"#;

fn fqdn_comes_from_dns(client: &Host<'_>) {
    client.sh(&format!(
        r"echo '{NAME_SERVER}' >/srv/dns.pl && systemd-run -q --unit=dns perl /srv/dns.pl &&
          mkdir /srv/etc && cp -a /etc/hosts /etc/nsswitch.conf /srv/etc &&
          (test ! -e /etc/resolv.conf -a ! -L /etc/resolv.conf || mv /etc/resolv.conf /srv/etc) &&
          echo '127.0.0.1 localhost' >/etc/hosts && sed -i 's/^hosts:.*/hosts: files dns/' /etc/nsswitch.conf &&
          printf 'nameserver 127.0.0.2\nsearch example.org\n' >/etc/resolv.conf"
    ));
    eventually("the name server", Duration::from_secs(20), || {
        client.succeeds("hostname -f | grep example.org")
    });
    client.program("fqdn").run(&["facts", "--save"], 0);
    client.apply("fqdn");
    assert_eq!(client.sh("cat /srv/fqdn"), client.sh("hostname -f"));

    client.sh("echo 'options timeout:30 attempts:5' >>/etc/resolv.conf && systemctl kill --signal=STOP dns");
    let start = Instant::now();
    client
        .program("fqdn")
        .run(&["plan"], 4)
        .assert_output_contains("`fqdn` was");
    assert!(start.elapsed() < Duration::from_secs(100));
    client.sh("systemctl kill --signal=KILL dns; rm /etc/resolv.conf && cp -a /srv/etc/* /etc");
}

fn default_address_is_the_route_source(client: &Host<'_>) {
    for (device, address) in [("eth0", "192.0.2.11"), ("lo", "192.0.2.12")] {
        client.sh(&format!(
            "ip address add {address}/32 dev {device} && ip route add default via 198.18.0.1 src {address}"
        ));
        client.program("source").run(&["facts", "--save"], 0);
        client.apply("source");
        client.sh(&format!(
            "ip route del default && ip address del {address}/32 dev {device}"
        ));
        assert_eq!(client.sh("cat /srv/source"), address);
    }
}

fn floating_address_stops_nothing(client: &Host<'_>) {
    let program = client.program("primary");
    client.sh("ip address add 192.0.2.20/32 dev eth0");
    program.run(&["facts", "--save"], 0);
    client.apply("primary");
    client.sh("ip address del 192.0.2.20/32 dev eth0");
    program.run(&["apply", "--detailed-exitcode"], 0);
    client.sh("ip address add 192.0.2.21/32 dev eth0 && ip address add 2001:db8::21/128 dev eth0");
    program.run(&["apply", "--detailed-exitcode"], 0);
    client.sh("ip address del 192.0.2.21/32 dev eth0 && ip address del 2001:db8::21/128 dev eth0");

    // Another primary address would end the connection, so change the saved one.
    let (path, primary) = (client.bed.path("facts.json"), client.sh("cat /srv/primary"));
    let saved = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, saved.replace(&format!("{primary:?}"), r#""192.0.2.22""#)).unwrap();
    program.run(&["plan"], 4).assert_output_contains("`eth0` was");
    std::fs::write(&path, saved).unwrap();
}
