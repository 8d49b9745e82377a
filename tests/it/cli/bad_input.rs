//! Tests invalid command lines and input files. Each error must state the invalid value, its location, the problem and
//! what to do next. No host may be changed.

use crate::support::{Lab, assert_snapshot};

fn assert_rejected(name: &str, arguments: &[&str]) {
    let lab = Lab::new("stacki_mesos");
    let arguments: Vec<&str> = arguments.iter().copied().chain(["--sandbox", "{lab}/hosts"]).collect();
    let ran = lab.run(&[&["apply"], &arguments[..]].concat()).expect(1);
    assert_eq!(ran.stdout, "");
    assert!(!lab.exists("hosts"), "a host was changed");
    assert_snapshot(&format!("bad_input__{name}"), ran);
}

#[test]
fn unknown_attribute_is_rejected() {
    assert_rejected("unknown_attribute", &["--set", "zookeper_ip=10.0.0.1"]);
    assert_rejected("unknown_attribute_unlike_any", &["--set", "rack=1"]);
}

#[test]
fn value_of_wrong_type_is_rejected() {
    assert_rejected("wrong_type", &["--set", "zookeeper_ip=10.0.0.1000"]);
    assert_rejected("wrong_type_bool", &["--set", "is_mesos_master=yes"]);
}

#[test]
fn set_option_without_value_is_rejected() {
    assert_rejected("set_without_value", &["--set", "zookeeper_ip"]);
}

#[test]
fn limit_that_matches_no_host_is_rejected() {
    assert_rejected("limit_no_match", &["--limit", "frontend-*"]);
    assert_rejected("limit_damaged", &["--limit", "backend-0-[4-0]"]);
}

#[test]
fn apply_rejects_a_host_name_as_its_argument() {
    assert_rejected("apply_host", &["backend-0-0"]);
    assert_rejected("apply_missing_plan", &["plan.json"]);
}

/// `list attributes`, `explain` and `lints` help users to fix a definition, so these commands must work even if the
/// definition has errors.
#[test]
fn inspection_commands_work_on_invalid_cluster() {
    let lab = Lab::new("ansible_mesos");
    let run = |arguments: &[&str], status: i32| {
        lab.run(&[arguments, &["--set", "zookeeper.id=1"]].concat())
            .expect(status)
    };
    assert_snapshot("broken_check", run(&["check"], 1));
    let listed = run(&["list", "attributes"], 0);
    assert!(listed.stdout.contains("zookeeper.id"), "{}", listed.stdout);
    let hosts = run(&["list", "hosts"], 1);
    assert!(hosts.stderr.contains("duplicate-name"), "{}", hosts.stderr);
    assert_snapshot("broken_explain", run(&["explain", "master-2", "zookeeper.id"], 0));
    assert_snapshot(
        "broken_explain_swapped",
        run(&["explain", "zookeeper.id", "master-2"], 1),
    );
    let page = run(&["lints", "two-masters"], 0);
    assert!(page.stdout.starts_with("two-masters"), "{}", page.stdout);
}

#[test]
fn graph_rejects_json_format() {
    let ran = Lab::new("stacki_mesos").run(&["graph", "--format", "json"]).expect(1);
    assert_snapshot("bad_input__graph_json", ran);
}

#[test]
fn options_of_other_tools_are_rejected() {
    assert_rejected("dry_run", &["--dry-run"]);
    assert_rejected("forks", &["--forks", "10"]);
}

#[test]
fn parallel_option_rejects_zero() {
    assert_rejected("parallel_zero", &["--parallel", "0"]);
}

#[test]
fn missing_or_invalid_inputs_are_rejected() {
    assert_rejected("inputs_missing", &["--inputs", "{lab}/nothing.toml"]);
    let lab = Lab::new("stacki_mesos");
    for (text, message) in [
        (
            "[host.backend-9]\naddress = '10.0.0.1'\n",
            "`backend-9` matches no host",
        ),
        (
            "[host.'backend-0-*']\naddress = '10.0.0.1'\n",
            "lab.toml:1: `backend-0-*` matches 5 hosts, but an address belongs to one host",
        ),
        ("[set]\nrack = 1\n", "lab.toml:2: unknown attribute `rack`"),
        (
            "[set]\nzookeeper_ip = 5\n",
            "lab.toml:2: invalid value for attribute `zookeeper_ip` of type IpAddr",
        ),
        ("[sett]\n", "unknown key `sett`"),
        (
            "[host.backend-0-0]\nuser = '-x'\n",
            "`host.backend-0-0.user`: invalid login \"-x\"",
        ),
        (
            "[host.'backend-*']\nport = 0\n",
            "`host.backend-*.port`: invalid port 0",
        ),
        (
            "[host.'backend-0-[0-1]']\nport = 23\n[host.'backend-0-[1-2]']\nport = 24\n",
            "backend-0-1: `backend-0-[0-1]` ({lab}/lab.toml:1) and `backend-0-[1-2]` ({lab}/lab.toml:3) set different values for `port`",
        ),
        (
            "[host.'*-1'.set]\nis_mesos_master = true\n[host.'backend-*'.set]\nis_mesos_master = false\n",
            "set different values for `set.is_mesos_master`",
        ),
        (
            "[host.backend-0-0.set]\na.b = 1\n'a.b' = 2\n",
            "`host.backend-0-0.set` sets `a.b` twice",
        ),
    ] {
        std::fs::write(lab.path("lab.toml"), text).unwrap();
        let ran = lab.run(&["check", "--inputs", "{lab}/lab.toml"]).expect(1);
        assert!(
            ran.stderr.contains(message) && ran.stderr.contains("lab.toml"),
            "{text}\n{}",
            ran.stderr
        );
    }
    let ran = lab.run(&["check", "--inputs", "{lab}"]).expect(1);
    assert!(
        ran.stderr.contains("hint: choose a readable TOML file"),
        "{}",
        ran.stderr
    );
    std::fs::write(lab.path("lab.toml"), b"[set]\nmesos_cluster_name = '\xff'\n").unwrap();
    let ran = lab.run(&["check", "--inputs", "{lab}/lab.toml"]).expect(1);
    assert!(
        ran.stderr.contains("hint: save the file as UTF-8 text"),
        "{}",
        ran.stderr
    );
}

#[test]
fn inputs_for_one_host_override_patterns() {
    let lab = Lab::new("stacki_mesos");
    // All three sections match `backend-0-1`. The first names the host exactly, so its values override those of the two
    // patterns. Only the patterns set `user`. They agree on its value, so they do not conflict.
    std::fs::write(
        lab.path("lab.toml"),
        "[host.backend-0-1]\nport = 22\nset.mesos_cluster_name = 'own'\n\
         [host.'backend-0-[0-2]']\nport = 23\nuser = 'deploy'\nset.mesos_cluster_name = 'numbers'\n\
         [host.'backend-0-1*']\nport = 24\nuser = 'deploy'\nset.mesos_cluster_name = 'stars'\n",
    )
    .unwrap();
    let ran = lab
        .run(&[
            "explain",
            "backend-0-1",
            "mesos_cluster_name",
            "--inputs",
            "{lab}/lab.toml",
        ])
        .expect(0);
    assert!(
        ran.stdout.contains("mesos_cluster_name on backend-0-1: own") && ran.stdout.contains("lab.toml:3"),
        "{}",
        ran.stdout
    );
}

#[test]
fn unusable_sandbox_is_reported_for_each_host() {
    let lab = Lab::new("stacki_mesos");
    std::fs::write(lab.path("hosts"), "a file").unwrap();
    let ran = lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(4);
    assert!(ran.stdout.contains("cannot use the sandbox"), "{}", ran.stdout);
    assert_eq!(
        ran.stdout.matches("REFUSED").count(),
        5,
        "expected one line for each host: {}",
        ran.stdout
    );
}

#[test]
fn invalid_agent_file_is_rejected() {
    let lab = Lab::new("stacki_mesos");
    std::fs::write(lab.path("agent"), "#!/bin/sh\n").unwrap();
    let ran = lab.run(&["plan", "--agent", "{lab}/agent"]).expect(1);
    assert!(ran.stderr.contains("not an ELF executable"), "{}", ran.stderr);
    let ran = lab.run(&["plan", "--agent", "{lab}/nothing"]).expect(1);
    assert!(ran.stderr.contains("cannot read the mesos-iac agent"), "{}", ran.stderr);
}

#[test]
fn every_unreachable_host_is_reported() {
    let lab = Lab::new("stacki_mesos");
    // Point all hosts at a closed local port.
    std::fs::write(
        lab.path("lab.toml"),
        "[host.'backend-0-*']\nconnect = '127.0.0.1'\nport = 1\n",
    )
    .unwrap();
    let ran = lab.run(&["plan", "--inputs", "{lab}/lab.toml"]).expect(5);
    assert_eq!(ran.stdout.matches("UNREACHABLE").count(), 5, "{}", ran.stdout);
    assert!(ran.stdout.contains("5 unreachable"), "{}", ran.stdout);
}

#[test]
fn non_ssh_server_is_reported_as_unreachable() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = std::thread::spawn(move || {
        use std::io::Write as _;
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(b"\x1b[2J220 not ssh\r\n").unwrap();
    });
    let lab = Lab::new("stacki_mesos");
    std::fs::write(
        lab.path("lab.toml"),
        format!("[host.backend-0-0]\nconnect = '127.0.0.1'\nport = {port}\n"),
    )
    .unwrap();
    let ran = lab
        .run(&[
            "plan",
            "--inputs",
            "{lab}/lab.toml",
            "--limit",
            "backend-0-0",
            "--connect-timeout",
            "5s",
        ])
        .expect(5);
    server.join().unwrap();
    assert!(
        ran.stdout.contains("UNREACHABLE") && !ran.stdout.contains('\u{1b}'),
        "{}",
        ran.stdout
    );
}

#[test]
fn ssh_config_is_not_ignored_without_ssh() {
    let lab = Lab::new("stacki_mesos");
    let inputs = "[host.backend-0-0]\nconnect = \"127.0.0.1\"\nport = 1\n";
    std::fs::write(lab.path("inputs.toml"), inputs).unwrap();
    let trust = |options: &[&str]| {
        let arguments = [&["trust", "backend-0-0", "--inputs", "inputs.toml"], options].concat();
        lab.run_with(&arguments, |command| {
            command.env("PATH", "/missing");
        })
    };
    trust(&[]).expect(5);
    std::fs::create_dir(lab.path(".ssh")).unwrap();
    std::fs::write(lab.path(".ssh/config"), "").unwrap();
    trust(&[]).expect(5);

    for (file, options) in [("other", &["--ssh-config", "other"][..]), (".ssh/config", &[])] {
        std::fs::write(lab.path(file), "HostName 127.0.0.2\n").unwrap();
        let ran = trust(options).expect(1);
        assert!(
            ran.stderr.contains("must be installed to read") && ran.stderr.contains(file),
            "{ran}"
        );
    }
    trust(&["--ssh-config", "none"]).expect(5);
}

#[test]
fn invalid_ssh_config_is_an_error_as_for_ssh() {
    let lab = Lab::new("stacki_mesos");
    // The listener never answers, so the connection times out.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::fs::write(
        lab.path("inputs.toml"),
        format!("[host.backend-0-0]\nconnect = \"127.0.0.1\"\nport = {port}\n"),
    )
    .unwrap();
    std::fs::create_dir(lab.path(".ssh")).unwrap();
    std::fs::write(lab.path(".ssh/config"), "IdentitiesOnly perhaps\n").unwrap();
    let trust = [
        "trust",
        "backend-0-0",
        "--inputs",
        "inputs.toml",
        "--connect-timeout",
        "1s",
    ];
    let ran = lab.run(&trust).expect(1);
    assert!(ran.stderr.contains(".ssh/config line 1"), "{ran}");
    lab.run(&[&trust[..], &["--ssh-config", "none"]].concat()).expect(5);
}
