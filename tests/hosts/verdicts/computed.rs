//! Saved facts, and values that hosts compute. The definition is `tests/clusters/computed.rs`.

use crate::bed::eventually;
use crate::group::Group;
use crate::host::{Cases, Host, Test};
use crate::program::Program;
use std::time::Duration;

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
