//! Compares the complete output of each command with a snapshot.

use crate::support::{Lab, assert_snapshot};

fn assert_output_matches_snapshot(name: &str, arguments: &[&str], status: i32) {
    let ran = Lab::new("stacki_mesos").run(arguments).expect(status);
    assert_snapshot(&format!("output__{name}"), ran);
}

#[test]
fn output_of_check_matches_snapshots() {
    assert_output_matches_snapshot("check", &["check"], 0);
    assert_output_matches_snapshot("check_json", &["check", "--format", "json"], 0);
    assert_output_matches_snapshot(
        "check_json_problems",
        &["check", "--format", "json", "--set", "rack=1"],
        1,
    );
}

#[test]
fn output_of_list_matches_snapshots() {
    for subject in ["hosts", "roles", "attributes", "resources"] {
        assert_output_matches_snapshot(&format!("list_{subject}"), &["list", subject], 0);
    }
    assert_output_matches_snapshot("list_attributes_all", &["list", "attributes", "--all"], 0);
    assert_output_matches_snapshot("list_hosts_all", &["list", "hosts", "--all"], 1);
    // The definition reads only one attribute of the ZooKeeper role, but `list attributes` must show all attributes of
    // that role.
    let with_zookeeper = Lab::new("stacki_appliances").run(&["list", "attributes"]).expect(0);
    assert!(with_zookeeper.stdout.contains("zookeeper.observer"), "{with_zookeeper}");
    assert_output_matches_snapshot(
        "list_hosts_json",
        &["list", "hosts", "--format", "json", "--limit", "backend-0-0"],
        0,
    );
}

#[test]
fn output_of_explain_matches_snapshots() {
    assert_output_matches_snapshot("explain_attribute", &["explain", "backend-0-0", "is_mesos_master"], 0);
    assert_output_matches_snapshot(
        "explain_resource",
        &["explain", "backend-0-0", "file[/etc/mesos/zk]"],
        0,
    );
    assert_output_matches_snapshot(
        "explain_service",
        &["explain", "backend-0-0", "service[mesos-master]"],
        0,
    );
    assert_output_matches_snapshot(
        "explain_left_out",
        &["explain", "backend-0-1", "/etc/mesos-master/ip"],
        0,
    );
    assert_output_matches_snapshot("explain_block", &["explain", "backend-0-1", "service[zookeeper]"], 0);
    assert_output_matches_snapshot(
        "explain_block_everywhere",
        &[
            "explain",
            "backend-0-0",
            "service[zookeeper]",
            "--set",
            "is_mesos_master=false",
        ],
        1,
    );
    assert_output_matches_snapshot("explain_host", &["explain", "backend-0-1"], 0);
    assert_output_matches_snapshot(
        "explain_unknown_resource",
        &["explain", "backend-0-1", "file[/etc/mesos/zkk]"],
        1,
    );
    assert_output_matches_snapshot("explain_unknown", &["explain", "backend-0-1", "zookeper_ip"], 1);
    assert_output_matches_snapshot(
        "explain_attribute_json",
        &["explain", "backend-0-0", "is_mesos_master", "--format", "json"],
        0,
    );
}

#[test]
fn output_of_render_matches_snapshots() {
    assert_output_matches_snapshot("render", &["render", "--limit", "backend-0-[0-1]"], 0);
    let lab = Lab::new("stacki_mesos");
    lab.run(&["render", "-o", "{lab}/files"]).expect(0);
    assert_eq!(lab.read("files/backend-0-2/etc/mesos-slave/ip"), "10.1.255.252\n");
}

#[test]
fn render_shows_rules_of_nftables() {
    let lab = Lab::new("web_shop");
    lab.run(&["render", "-o", "{lab}/files"]).expect(0);
    let rules = lab.read("files/lb/etc/mesos-iac-nftables/inet-firewall.nft");
    assert!(rules.contains("tcp dport 22 accept"), "{rules}");
}

#[test]
fn output_of_graph_matches_snapshots() {
    assert_output_matches_snapshot("graph_dot", &["graph", "--limit", "backend-0-0"], 0);
    assert_output_matches_snapshot(
        "graph_mermaid",
        &["graph", "--as", "mermaid", "--limit", "backend-0-1"],
        0,
    );
}

#[test]
fn output_of_apply_matches_snapshots() {
    assert_output_matches_snapshot("apply", &["apply", "--sandbox", "{lab}/hosts"], 0);
    assert_output_matches_snapshot(
        "apply_verbose",
        &["apply", "-v", "--sandbox", "{lab}/hosts", "--limit", "backend-0-1"],
        0,
    );
    let json = Lab::new("stacki_mesos")
        .run(&[
            "apply",
            "--format",
            "json",
            "--sandbox",
            "{lab}/hosts",
            "--limit",
            "backend-0-1",
        ])
        .expect(0);
    let lines: Vec<serde_json::Value> = json
        .stdout
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert_eq!(lines.last().unwrap()["type"], "finished");
    assert_eq!(lines.iter().filter(|line| line["type"] == "host_finished").count(), 1);
}

#[test]
fn help_and_usage_match_snapshots() {
    assert_output_matches_snapshot("help", &["--help"], 0);
    assert_output_matches_snapshot("usage_unknown_command", &["aply"], 1);
    assert_output_matches_snapshot("usage_no_command", &[], 1);
}

#[test]
fn error_for_invalid_number_shows_valid_range() {
    let lab = Lab::new("stacki_mesos");
    for (option, value, expected) in [
        ("--pause-after", "0", "a whole number, 1 or more"),
        ("--pause-after", "one", "a whole number, 1 or more"),
        ("--parallel", "0", "a whole number, 1 or more"),
        ("--parallel", "-2", "a whole number, 1 or more"),
        ("--max-failures", "10%", "a whole number, 0 or more"),
        ("--max-failures", "-1", "a whole number, 0 or more"),
        ("--allow-down", "", "a whole number, 0 or more"),
        ("--allow-down", "99999999999999999999", "at most"),
    ] {
        let ran = lab.run(&["apply", "--sandbox", "hosts", option, value]).expect(1);
        let start = format!("error: invalid value '{value}' for '{option} <");
        assert!(ran.stderr.starts_with(&start), "{ran}");
        assert!(ran.stderr.contains(&format!(">': expected {expected}")), "{ran}");
    }
}
