//! Tests the records of runs in sandboxes, and the commands that list them.

use crate::support::{Lab, ProgramOutput, assert_snapshot};
use mesos_iac::agent::{Mode, RunOptions};
use mesos_iac::fleet::{Stop, run_sandboxes};
use mesos_iac::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

const HISTORY: &str = "hosts/web-1/.mesos-iac/state/history";
const TOKEN: &str = "xyzzy-7c1e5f";

/// A run in format 1, which later releases must read. `TIME` and `ID` are placeholders.
const STORED_RUN: &str = r#"{"format":1,"origin":{"time":TIME,"id":"ID","command":"apply","person":"ops@bastion","commit":{"id":"0123456789abcdef","is_dirty":true},"note":"one\n\u001b[2J<b>"},"cluster":"history","host":"web-1","started":TIME,"ended":null,"result":"running","step":null,"changes":[],"omitted":0}
{"changing":["file[/etc/a]","package[b]"]}
{"change":{"action":"repaired","resource":"file[/etc/a]","properties":[{"name":"content","from":null,"to":null},{"name":"mode","from":"0600","to":"0644"}]}}
{"step":"packages"}
"#;
const STORED_END: &str = "{\"ended\":{\"result\":\"succeeded\",\"time\":1772357409000}}\n";

/// Runs a command in the sandbox. Only `apply` and `deploy` get secrets.
fn run(lab: &Lab, line: &str) -> ProgramOutput {
    let words: Vec<_> = line.split(' ').chain(["--sandbox", "hosts"]).collect();
    lab.run_with(&words, |command| {
        command
            .env("USER", "ci")
            .envs((words[0] == "deploy").then_some(("DB_PASSWORD", TOKEN)))
            .envs((words[0] == "apply").then_some(("HISTORY_TOKEN", TOKEN)));
    })
}

#[track_caller]
fn read_json(lab: &Lab, line: &str) -> Value {
    serde_json::from_str(&run(lab, &format!("{line} --format=json")).expect(0).stdout).unwrap()
}

/// Returns one field of all runs that `history` lists.
#[track_caller]
fn column(lab: &Lab, options: &str, pointer: &str) -> Vec<Value> {
    let json = read_json(lab, format!("history {options}").trim());
    let runs = json["runs"].as_array().unwrap().iter();
    runs.map(|run| run.pointer(pointer).cloned().unwrap_or_default())
        .collect()
}

fn store(lab: &Lab, name: &str, content: impl AsRef<[u8]>) {
    let path = lab.path(&format!("{HISTORY}/{name}"));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// Stores a run at 09:30 UTC on a day of March 2026.
fn store_run(lab: &Lab, day: u64, ending: &str) {
    let time = 1_772_357_400_000 + (day - 1) * 86_400_000;
    let text = STORED_RUN
        .replace("TIME", &time.to_string())
        .replace("ID", &format!("day{day}"));
    store(lab, &format!("changed/{day:08}-day.jsonl"), text + ending);
}

fn sh(lab: &Lab, script: &str) -> String {
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).env_clear().env("PATH", "/usr/bin:/bin");
    let output = shell.current_dir(lab.path("")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[test]
fn run_on_many_hosts_is_listed_once() {
    let lab = Lab::of_cluster("history");
    for line in ["apply", "apply --set history.release=2 --note=second", "plan"] {
        run(&lab, line).expect(0);
    }
    assert_eq!(column(&lab, "--all", "/note"), [json!(null), json!("second")]);
    let text = run(&lab, "history --last=1").expect(0).stdout;
    let end = "  note: second\n  web-[1-3]  succeeded\n    changed    file[/etc/release]  content\n    restarted  service[cron]\n";
    assert!(
        text.starts_with("older runs are not shown") && text.ends_with(end),
        "{text}"
    );
}

#[test]
fn options_select_hosts_resources_and_persons() {
    let lab = Lab::of_cluster("history");
    run(&lab, "apply --note=first").expect(0);
    run(&lab, "apply --note=idle").expect(0);
    run(&lab, "apply --note=token --set history.case=secret").expect(0);
    run(&lab, "apply --note=prune --prune").expect(0);
    for (options, notes) in [
        ("", &["first", "token", "prune"][..]),
        ("--all --since=1h", &["first", "idle", "token", "prune"]),
        ("--until=1w", &[]),
        ("web-2", &["first"]),
        ("--resource=/etc/token", &["token", "prune"]),
        ("--resource=core.package[*] --resource=x --last=1", &["first"]),
        ("--person=ci --last=2", &["token", "prune"]),
        ("--person=c", &[]),
    ] {
        assert_eq!(column(&lab, options, "/note"), notes, "{options}");
    }
    assert_eq!(
        column(&lab, "--resource=/etc/token", "/groups/0/changes/0/action"),
        ["changed", "removed"]
    );
    let id = column(&lab, "--last=1", "/id").remove(0);
    let text = run(&lab, &format!("history --run={:.8}", id.as_str().unwrap()))
        .expect(0)
        .stdout;
    assert!(
        text.contains("succeeded, no changes") && text.matches("note:").count() == 1,
        "{text}"
    );
}

#[test]
fn forget_and_deploy_are_recorded() {
    let lab = Lab::of_cluster("history");
    run(&lab, "apply --set history.case=secret").expect(0);
    run(&lab, "forget file[/etc/token]").expect(0);
    assert_eq!(column(&lab, "", "/command"), ["apply", "forget"]);
    let lab = Lab::new("marathon_apps");
    run(&lab, "deploy").expect(0);
    assert_eq!(column(&lab, "--all --last=1", "/command"), ["deploy"]);
}

#[test]
fn stored_runs_are_printed_and_selected_by_time() {
    let lab = Lab::of_cluster("history");
    store_run(&lab, 1, STORED_END);
    store_run(&lab, 2, "{\"change\":{\"act");
    store_run(&lab, 3, &format!("\"armed\"\n{STORED_END}"));
    store_run(
        &lab,
        4,
        "{\"confirmed\":{\"is_complete\":false}}\n{\"reverted\":{\"is_complete\":true,\"time\":1}}\n",
    );
    store_run(&lab, 5, "\"rebooting\"\n");
    assert_snapshot("history__text", run(&lab, "history"));
    assert_snapshot("history__json", run(&lab, "history --run=day1 --format=json"));
    for (options, ids) in [
        ("--since=2026-03-02 --until=2026-03-02", &["day2"][..]),
        ("--until=2026-03-02T09:29", &["day1"]),
        ("--until=2026-03-02T10:29+01:00", &["day1"]),
        ("--since=2026-03-04T09:30:00Z", &["day4", "day5"]),
    ] {
        assert_eq!(column(&lab, options, "/id"), ids, "{options}");
    }
    fs::rename(lab.path("hosts/web-1"), lab.path("hosts/web-2")).unwrap();
    assert_eq!(column(&lab, "--last=1", "/groups/0/recorded_as"), ["history/web-1"]);
}

#[test]
fn invalid_options_are_rejected() {
    let lab = Lab::of_cluster("history");
    for (line, message) in [
        ("history", "cannot read the sandbox hosts"),
        ("history --since=2026-02-30", "expected an age"),
        ("history --since=1d --until=2d", "invalid period"),
        ("history --last=0", "1 or more"),
        ("history db", "matches no host"),
        (&format!("apply --note={}", "ü".repeat(1001)), "at most 1000 characters"),
    ] {
        let ran = run(&lab, line).expect(1);
        assert!(ran.stderr.contains(message) && !lab.exists("hosts"), "{ran}");
    }
}

#[test]
fn commit_and_dirty_tree_come_from_git() {
    let lab = Lab::of_cluster("history");
    let commit = "git add a; git -c user.name=ci -c user.email=ci@example.org commit -qm a";
    for script in ["git init -q; touch a", commit, "echo >a"] {
        sh(&lab, script);
        assert_eq!(run(&lab, "apply").expect(0).stderr, "");
    }
    let [clean, dirty] = [false, true].map(|dirty| json!({ "id": sh(&lab, "git rev-parse HEAD"), "is_dirty": dirty }));
    sh(&lab, "echo damaged >.git/index");
    assert!(
        run(&lab, "apply")
            .expect(0)
            .stderr
            .contains("the history gets no commit")
    );
    assert_eq!(
        column(&lab, "--all", "/commit"),
        [json!(null), clean, dirty, json!(null)]
    );
}

#[test]
fn history_keeps_names_of_secrets_but_no_values() {
    let lab = Lab::of_cluster("history");
    sh(
        &lab,
        "mkdir -p hosts/web-1/etc; echo password=xyzzy >hosts/web-1/etc/release",
    );
    run(&lab, &format!("apply --set history.case=secret --note={TOKEN}")).expect(0);
    let original = "hosts/web-1/.mesos-iac/state/originals/etc/release";
    assert_eq!(sh(&lab, &format!("cat {original}; rm {original}")), "password=xyzzy");
    assert_eq!(sh(&lab, "grep -rl xyzzy hosts"), "hosts/web-1/etc/token");
    assert_eq!(
        column(&lab, "web-2 --set history.case=secret", "/note"),
        ["«env:HISTORY_TOKEN»"]
    );
    assert_eq!(read_json(&lab, "secrets held")[0]["hosts"], json!(["web-1"]));

    let stored = "{\"format\":1,\"name\":\"env:HISTORY_TOKEN\",\"first\":1000000000000,\"last\":1000000000000}\n";
    store(&lab, "secrets.jsonl", stored);
    run(&lab, "apply --set history.case=secret").expect(0);
    let last = column(&lab, "--all --last=1", "/time").remove(0);
    run(&lab, "apply --prune").expect(0);
    fs::remove_dir_all(lab.path(&format!("{HISTORY}/changed"))).unwrap();
    let held =
        json!([{ "secret": "env:HISTORY_TOKEN", "first": "2001-09-09T01:46:40Z", "last": last, "hosts": ["web-1"] }]);
    assert_eq!(read_json(&lab, "secrets held"), held);
    assert_eq!(lab.read(&format!("{HISTORY}/secrets.jsonl")).len(), stored.len());
}

#[test]
fn runs_without_changes_push_out_only_their_kind() {
    let lab = Lab::of_cluster("history");
    let count = |name: &str| fs::read_dir(lab.path(&format!("{HISTORY}/{name}"))).unwrap().count();
    for number in 1..=1000 {
        store_run(&lab, number, STORED_END);
        store(&lab, &format!("unchanged/{number}-a.jsonl"), "");
        store(&lab, &format!("failed/{number}-a.jsonl"), "");
    }
    run(&lab, "apply").expect(0);
    run(&lab, "apply").expect(0);
    sh(&lab, "cd hosts/web-1/etc; rm release; mkdir -p release/a");
    run(&lab, "apply").expect(4);
    assert_eq!(
        ["changed", "failed", "unchanged", "open"].map(count),
        [1000, 200, 50, 0]
    );
    assert_eq!(column(&lab, "--person=ops --until=2026-03-02", "/id"), ["day2"]);
    assert_eq!(
        column(&lab, "web-1 --all --person=ci", "/groups/0/result"),
        ["succeeded", "succeeded", "failed"]
    );

    sh(
        &lab,
        &format!("rm -r hosts/web-1/etc/release; truncate -s 3M {HISTORY}/changed/*"),
    );
    run(&lab, "apply").expect(0);
    assert_eq!(count("changed"), 6);
}

#[test]
fn damaged_history_blocks_no_run() {
    let lab = Lab::of_cluster("history");
    store_run(&lab, 1, &format!("damaged\n{STORED_END}"));
    store(&lab, "open/binary", b"\xff\x1b\n");
    store(&lab, "open/empty", "");
    store(&lab, "open/directory/a", "");
    store(&lab, "open/huge", vec![b'['; 5 << 20]);
    store(&lab, "open/newer", "{\"format\":2}\n");
    store(&lab, "secrets.jsonl", b"\xff{");
    run(&lab, "apply --set history.case=secret --note=next").expect(0);
    let ran = run(&lab, "history web-1").expect(4);
    assert!(
        ran.stdout.contains("day1") && ran.stdout.contains("note: next"),
        "{ran}"
    );
    assert!(
        ran.stderr.matches("FAILED").count() == 5 && ran.stderr.contains("unknown format 2"),
        "{ran}"
    );
    let ran = run(&lab, "secrets held").expect(4);
    assert!(
        ran.stdout.contains("env:HISTORY_TOKEN") && ran.stderr.contains("line 1"),
        "{ran}"
    );

    sh(&lab, &format!("rm -r {HISTORY}; touch {HISTORY}"));
    let ran = run(&lab, "apply --set history.release=2").expect(0);
    assert!(ran.stdout.contains("cannot write the history"), "{ran}");
    assert_eq!(lab.read("hosts/web-1/etc/release"), "release 2\n");
}

#[derive(Role, Clone)]
#[role(name = "long-names")]
struct LongNames;

impl Declares for LongNames {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let parent = format!("/{}", "a".repeat(250)).repeat(12);
        for number in 0..800 {
            cx.add(directory(format!("{parent}/{number}")));
        }
        Ok(())
    }
}

#[test]
fn huge_run_counts_the_changes_that_it_omits() {
    let lab = Lab::of_cluster("history");
    let cluster = Cluster::new("history")
        .hosts(host("web-1").role(LongNames))
        .build()
        .unwrap();
    let catalogs = [cluster.compile().unwrap().hosts.remove(0).catalog];
    run_sandboxes(
        &catalogs,
        &lab.path("hosts"),
        Mode::Apply,
        &|_| RunOptions::default(),
        &BTreeMap::new(),
        &Stop::new(),
        &mut drop,
    );
    let group = column(&lab, "", "/groups/0").remove(0);
    let listed = group["changes"].as_array().unwrap().len();
    assert!((600..700).contains(&listed), "{listed}");
    assert_eq!(
        (&group["omitted"], &group["result"]),
        (&json!(800 - listed), &json!("succeeded"))
    );
    assert!(
        run(&lab, "history --resource=*/799")
            .stdout
            .contains("did not fit into the record")
    );
}
