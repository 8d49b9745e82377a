//! Tests that all commands give a host the same verdict, and that plans show reviewers the risks first.

use super::progress::{installed_lab, parse_json_lines, run};
use super::report_fleet::Fleet;
use crate::support::{Lab, assert_snapshot};
use mesos_iac::state::{HostIdentity, Store, Takeover};
use serde_json::{Value, json};
use std::fs;

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("missing {part:?} in:\n{text}"))
            .1;
    }
}

/// Asserts the state of `host` in each command and format, with one of its reasons.
#[track_caller]
fn assert_verdict(lab: &Lab, options: &str, host: &str, state: &str, reason: &str) {
    for command in ["status --metrics metrics", "plan -o plan", "pending"] {
        let ran = run(lab, &format!("{command} {options} --format json --detailed-exitcode"));
        assert_ne!(ran.status, 0, "{command}");
        assert_eq!(parse_json_lines(&ran).pop().unwrap()["states"][host], state, "{ran}");
        assert_in_order(&run(lab, &format!("{command} {options}")).stdout, &[reason]);
    }
    assert_in_order(
        &lab.read("metrics"),
        &[&format!("host=\"{host}\",state=\"{state}\"}} 1\n")],
    );
    for language in ["text", "markdown", "html"] {
        assert_in_order(
            &run(lab, &format!("status {options} --as {language}")).stdout,
            &[reason],
        );
        assert_in_order(&lab.run(&["show", "plan", "--as", language]).stdout, &[reason]);
    }
}

#[test]
fn failed_turn_is_unhealthy_and_its_drain_is_no_drift() {
    let (lab, broken) = (installed_lab(), "--set release=broken");
    run(&lab, &format!("apply --keep-failed {broken}")).expect(4);
    assert_snapshot(
        "verdicts__failed_turn",
        run(&lab, &format!("status {broken}")).expect(4),
    );
    assert_verdict(&lab, broken, "app-1", "unhealthy", "the update of app is unfinished");
    assert_verdict(&lab, broken, "lb", "pending", "drains app-1");
    run(&lab, "status lb --drift-exitcode").expect(0);
    // The plan of the repair must not fail.
    run(&lab, "plan -o plan").expect(0);
    run(&lab, "apply plan").expect(0);
    run(&lab, "status --detailed-exitcode").expect(0);
}

#[test]
fn failed_check_counts_without_a_turn() {
    let lab = installed_lab();
    fs::write(lab.path("hosts/app-3/etc/sick"), "").unwrap();
    assert_verdict(&lab, "app-3", "app-3", "unhealthy", "a health check of app fails");
    run(&lab, "status").expect(4);
    // The check may belong to the new definition.
    assert_verdict(
        &lab,
        "--set release=2",
        "app-3",
        "outdated",
        "a health check of app fails",
    );
}

#[test]
fn drift_does_not_hide_a_failed_check() {
    let lab = installed_lab();
    fs::write(lab.path("hosts/app-3/etc/works"), "false").unwrap();
    assert_verdict(&lab, "app-3", "app-3", "unhealthy", "a health check of app fails");
    run(&lab, "status").expect(4);
}

#[test]
fn partial_plan_calls_no_host_up_to_date() {
    let (lab, plan) = (installed_lab(), "plan app-3 --only /etc/works");
    let ran = run(&lab, &format!("{plan} --format json --detailed-exitcode")).expect(0);
    assert_eq!(parse_json_lines(&ran).pop().unwrap()["states"]["app-3"], "unknown");
    let page = run(&lab, &format!("{plan} --as html")).expect(0).stdout;
    assert!(!page.contains("up to date"));
}

#[test]
fn unchecked_load_balancer_leaves_its_servers_unknown() {
    let lab = installed_lab();
    let identity = |host| lab.path(&format!("hosts/{host}/.mesos-iac/state/identity.json"));
    fs::copy(identity("db"), identity("lb")).unwrap();
    assert_verdict(&lab, "lb,app-4", "app-4", "unknown", "lb was not checked");
    let page = lab.run(&["show", "plan", "--as", "markdown"]).stdout;
    assert_in_order(&page, &["1 could not be checked", "the host refused the plan"]);
}

#[test]
fn saved_plan_names_unreachable_hosts() {
    let fleet = Fleet::applied(1);
    fleet.run_unreachable("plan web-1 -o plan").expect(5);
    for language in ["text", "markdown", "html"] {
        let shown = fleet.run_exactly(&format!("show plan --as {language}")).expect(0);
        assert_in_order(&shown.stdout, &["the plan omits the host"]);
    }
}

#[test]
fn unreadable_turns_count_as_open() {
    let lab = installed_lab();
    fs::write(lab.path("hosts/app-3/.mesos-iac/state/turns.json"), "{").unwrap();
    assert_verdict(&lab, "app-3", "app-3", "pending", "the update of app is unfinished");
}

#[test]
fn drained_host_is_pending_without_an_open_turn() {
    let lab = installed_lab();
    fs::write(lab.path("hosts/lb/etc/app-4"), "drained").unwrap();
    assert_verdict(&lab, "lb,app-4", "app-4", "pending", "lb keeps the host out of service");
    fs::write(lab.path("hosts/lb/etc/app-4"), "edited").unwrap();
    run(&lab, "status lb --drift-exitcode").expect(2);
}

#[test]
fn host_with_another_run_is_unknown() {
    let lab = installed_lab();
    let identity = HostIdentity {
        cluster: "shop".to_owned(),
        host: "db".parse().unwrap(),
        machine: None,
    };
    let state = lab.path("hosts/db/.mesos-iac/state");
    let _store = Store::open(&state, &identity, &Takeover::default(), "anna").unwrap();
    assert_verdict(&lab, "db", "db", "unknown", "another run may still change the host");
}

/// Returns a fleet whose `web-1` has files that the definition manages only with `--set has_legacy=true`.
fn fleet_with_legacy() -> Fleet {
    let fleet = Fleet::applied(3);
    for name in ["file", "secret", "edited", "custom", "obsolete", "moded"] {
        fleet.write(&format!("hosts/web-1/etc/{name}"), "limit 1\n");
    }
    fleet.write("hosts/web-1/etc/equal", "new\n");
    for host in ["web-2", "web-3"] {
        fleet.write(&format!("hosts/{host}/etc/edited"), "other\n");
    }
    fleet
}

fn list_takeovers(fleet: &Fleet, options: &str) -> Vec<String> {
    let lines = parse_json_lines(
        &fleet
            .run(&format!("plan --set has_legacy=true --format json {options}"))
            .expect(0),
    );
    let lists = lines
        .iter()
        .filter_map(|line| line["event"]["Inspected"]["takeovers"].as_array());
    let path = |id: &Value| id["key"].as_str().unwrap().split(':').next().unwrap().to_owned();
    let mut paths: Vec<_> = lists.flatten().map(path).collect();
    paths.sort();
    assert_eq!(lines.last().unwrap()["takeovers"], json!(paths.len()));
    paths
}

#[test]
fn only_first_change_of_existing_thing_is_a_takeover() {
    let fleet = fleet_with_legacy();
    let expected = ["custom", "edited", "file", "moded", "obsolete", "secret"].map(|name| format!("/etc/{name}"));
    assert_eq!(list_takeovers(&fleet, "web-1"), expected);
    assert_eq!(list_takeovers(&fleet, "web-1 --without-secrets"), expected);
    assert_eq!(list_takeovers(&fleet, "web-2"), [""; 0]);
    let text = fleet.run("plan --set has_legacy=true -o plan").expect(0).stdout;
    assert_in_order(
        &text,
        &["~ file[/etc/file], takeover  web-1\n", "\nplan: ", ", 6 takeovers"],
    );
    assert!(text.starts_with(&fleet.run_exactly("show plan").expect(0).stdout));
    fleet.run("apply plan --set has_legacy=true").expect(0);
    fleet.write("hosts/web-1/etc/file", "drift\n");
    assert_eq!(list_takeovers(&fleet, "web-1"), [""; 0]);
}

#[test]
fn new_host_has_no_takeovers() {
    for example in ["stacki_mesos", "rolling_apps"] {
        let plan = run(&Lab::new(example), "plan").expect(0).stdout;
        assert!(!plan.contains("takeover"), "{plan}");
    }
}

#[test]
fn risks_come_first_in_each_format() {
    let fleet = fleet_with_legacy();
    fleet
        .run("apply --limit web-2,db-1 --set has_legacy=true --set extra_file=old")
        .expect(0);
    fleet.write("hosts/web-2/etc/obsolete", "");
    fleet.obstruct("web-3");
    let plan = |language| {
        fleet
            .run(&format!("plan --set has_legacy=true --set release=42 --as {language}"))
            .expect(4)
            .stdout
    };
    let marks = [
        "! file[",
        ", takeover",
        "obsolete], drifted",
        "- file[/etc/old]",
        "↻ restart",
        "~ file[/etc/shop/shop.conf]",
    ];
    assert_in_order(&plan("text"), &marks);
    for language in ["markdown", "html"] {
        assert_in_order(
            &plan(language),
            &[
                "Failures",
                "Takeovers",
                "Removals",
                "Removed from",
                "Restarts and",
                "Changes",
            ],
        );
    }
}

#[test]
fn hosts_with_equal_changed_lines_share_an_entry() {
    let fleet = fleet_with_legacy();
    fleet.run("apply --set has_legacy=true").expect(0);
    for host in ["web-1", "web-2", "web-3"] {
        let path = format!("hosts/{host}/etc/edited");
        let limit = if host == "web-3" { "limit 7" } else { "limit 5" };
        fleet.write(&path, fleet.lab.read(&path).replace("limit 2", limit));
    }
    let command = "plan --set has_legacy=true --set release=42";
    assert_snapshot("verdicts__shared_entries", fleet.run(command).expect(0));
    for (options, count) in [("--as markdown", 1), ("--as html", 1), ("-v", 3)] {
        let text = fleet.run(&format!("{command} {options}")).expect(0).stdout;
        assert_eq!(text.matches(" name web-").count(), count, "{text}");
    }
}

#[test]
fn each_page_has_its_time_and_commit() {
    let lab = installed_lab();
    let run_at = |commit: &str, line: &str| {
        let arguments: Vec<_> = line.split(' ').collect();
        lab.run_with(&arguments, |command| _ = command.env("MESOS_IAC_COMMIT", commit))
            .expect(0)
            .stdout
    };
    run_at("abc", "diff --save old");
    let stamp = ["As of {time}, commit abc (dirty)"];
    assert_in_order(&run_at("abc-dirty", "history --sandbox hosts --as html"), &stamp);
    for language in ["markdown", "html"] {
        for command in [
            "status --sandbox hosts",
            "plan -o plan --sandbox hosts",
            "diff --against-file old",
        ] {
            assert_in_order(&run_at("abc-dirty", &format!("{command} --as {language}")), &stamp);
        }
        assert_in_order(&run_at("later", &format!("show plan --as {language}")), &stamp);
    }
}
