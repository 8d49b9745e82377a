//! `status --from` and `history --from`, with simulated hosts.

use super::simulation::{DAY, PUBLISH, SECRET, Simulation, assert_has, events};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;
use serde_json::{Value, json};
use std::fs;

const STATES: [&str; 7] = ["current", "drifted", "behind", "pushed", "failed", "paused", "silent"];

/// Lets `web-1` report the real plan of a sandbox in which a plain and a secret file have drifted.
fn report_drift(site: &Simulation) {
    site.run_with_secret("apply --sandbox box --limit web-1").expect(0);
    for file in ["release", "token"] {
        fs::write(site.lab.path(&format!("box/web-1/etc/{file}")), "edited\n").unwrap();
    }
    let status = site
        .run_with_secret("status web-1 --sandbox box --format json")
        .expect(0);
    site.report(
        1,
        News::Plan(serde_json::from_value(events(&status, "host_finished")[0]["plan"].clone()).unwrap()),
    );
}

#[test]
fn each_state_has_its_exit_code_and_is_in_each_format() {
    let site = Simulation::enrolled();
    let first_report = fs::read(site.report_file(2)).unwrap();
    assert_has(&site.status("").expect(0).stdout, &["release: none", "7 behind"]);
    site.publish("--note first").expect(0);
    site.run("pause web-5 --for 4h --reason disk-swap").expect(0);
    site.fleet.tick().unwrap();
    report_drift(&site);
    fs::write(site.report_file(2), first_report).unwrap();
    site.report(3, News::PushBy("operator"));
    site.report(4, News::Failure("no space"));
    site.report(6, News::Age(4 * 3600));

    assert_eq!(site.column("", "state"), STATES);
    for (host, codes) in [[0, 0, 0], [0, 2, 2], [0, 2, 0], [0, 2, 0], [4; 3], [0, 2, 0], [5; 3]]
        .into_iter()
        .enumerate()
    {
        let found = ["", "--detailed-exitcode", "--drift-exitcode"]
            .map(|option| site.status(&format!("web-{host} {option}")).status);
        assert_eq!(found, codes, "{}", STATES[host]);
    }
    for language in ["text", "markdown", "html"] {
        let text = site
            .run(&format!("status --from store --as {language} --metrics metrics"))
            .expect(5)
            .stdout;
        assert_has(&text, &[&STATES.map(|state| format!("1 {state}")).join(", ")]);
        assert_has(
            &text,
            &["release 1: ", "note: first", "rollout: complete", "not checked: web-7"],
        );
        assert_has(
            &text,
            &[
                "file[/etc/release]",
                "operator changed",
                "no space",
                "disk-swap",
                "is 4h old",
            ],
        );
    }
    for (host, state) in STATES.iter().enumerate() {
        let sample =
            format!("mesos_iac_pull_host_state{{cluster=\"simulated\",host=\"web-{host}\",state=\"{state}\"}} 1\n");
        assert_has(&site.lab.read("metrics"), &[&sample]);
    }
    let totals = events(&site.status("--format json"), "finished").remove(0);
    assert_eq!(
        ["hosts", "hosts_changed", "hosts_failed", "hosts_unreachable"].map(|name| totals[name].clone()),
        [7, 3, 1, 1]
    );
}

#[test]
fn drift_looks_the_same_as_without_a_store() {
    let site = Simulation::published();
    report_drift(&site);
    let direct = site
        .run_with_secret("status web-1 --sandbox box --metrics direct")
        .expect(0)
        .stdout;
    let stored = site.status("web-1 --metrics stored").expect(0).stdout;
    assert_has(&stored, &direct.lines().collect::<Vec<_>>());
    let direct = site.lab.read("direct");
    assert_has(
        &site.lab.read("stored"),
        &direct
            .lines()
            .filter(|line| !line.contains("timestamp"))
            .collect::<Vec<_>>(),
    );
    let diffs = site.status("-v").expect(0).stdout;
    assert!(diffs.contains("plain-canary") && !diffs.contains(SECRET), "{diffs}");
}

#[test]
fn reading_needs_only_the_read_key() {
    let site = Simulation::published();
    site.keep_only_read_key();
    let before = site.objects();
    site.run("check --set simulated.release=invalid").expect(1);
    for command in ["status web-[0-6] --detailed-exitcode", "history"] {
        site.run(&format!("{command} --from shared --set simulated.release=invalid"))
            .expect(0);
    }
    assert_eq!(site.objects(), before);
    let gets = ["web-0", "web-[0-6]", "web-*"].map(|hosts| {
        events(&site.status(&format!("{hosts} --format json")), "pull_release")[0]["traffic"]["gets"]
            .as_u64()
            .unwrap()
    });
    assert_eq!(gets[1] - gets[0], 6);
    assert_eq!(gets[2], gets[1]);
}

#[test]
fn bad_options_and_outages_are_errors() {
    let site = Simulation::enrolled();
    for command in ["status", "history"] {
        for (options, message) in [
            ("elsewhere", "unknown store"),
            ("store --sandbox box", "cannot be used with"),
            ("store --as html --format json", "cannot use `--as`"),
            ("store db-1", "matches no host"),
            ("store web-7", "no selected host is enrolled"),
            ("store --machines other", "store init"),
            ("store --read-key env:MISSING", "MISSING"),
        ] {
            assert_has(
                &site.run(&format!("{command} --from {options}")).expect(1).stderr,
                &[message],
            );
        }
    }
    fs::rename(site.lab.path("shared"), site.lab.path("away")).unwrap();
    site.status("--store-patience 1s").expect(5);
}

#[test]
fn texts_of_hosts_stay_text() {
    let (site, text) = (Simulation::published(), "\u{1b}[2J<img src=x>");
    for (host, news) in [
        News::Revert(text),
        News::PushBy(text),
        News::Problem(text),
        News::UnhealthyRole(text),
    ]
    .into_iter()
    .enumerate()
    {
        site.report(host, news);
    }
    for language in ["text", "markdown", "html"] {
        let page = site
            .status(&format!("--as {language} --metrics metrics"))
            .expect(4)
            .stdout;
        assert_eq!(page.matches("img src=x").count(), 4, "{page}");
        assert!(
            !page.contains('\u{1b}') && (language == "text" || !page.contains("<img")),
            "{page}"
        );
    }
    let samples = [
        r#"problem{cluster="simulated",host="web-2"} 1"#,
        r#"unhealthy_roles{cluster="simulated",host="web-3"} 1"#,
    ];
    assert_has(&site.lab.read("metrics"), &samples);
}

#[test]
fn store_cannot_hide_a_freeze() {
    let site = Simulation::published();
    let old_head = fs::read(site.object("head")).unwrap();
    for (age, code, message) in [(5400, 2, "overdue"), (4 * 3600, 5, "silent"), (-9 * 3600, 5, "ahead")] {
        // The file is new, but the signed time is not.
        site.report(0, News::Age(age));
        assert_has(&site.status("--detailed-exitcode").expect(code).stdout, &[message]);
        assert!(site.column("web-0", "age")[0].as_i64().unwrap() >= age);
    }
    site.report(0, News::Age(0));
    // No host sees the release, so none answers the roll call.
    site.run_with_secret(&format!("{PUBLISH} --set simulated.release=2 --roll-call 1s"))
        .expect(4);
    assert_eq!(site.column("", "state"), ["behind"; 7]);
    fs::write(site.object("head"), old_head).unwrap();
    assert_has(&site.status("").expect(4).stderr, &["this machine has seen"]);
}

#[test]
fn neither_store_nor_host_can_forge_a_report() {
    let site = Simulation::published();
    fs::copy(site.report_file(0), site.report_file(1)).unwrap();
    let mut changed = fs::read(site.report_file(2)).unwrap();
    changed[40] ^= 1;
    fs::write(site.report_file(2), changed).unwrap();
    fs::write(site.report_file(3), vec![0; 1 << 20]).unwrap();
    fs::remove_file(site.report_file(4)).unwrap();
    assert_eq!(site.column("web-[1-4]", "state"), ["silent"; 4]);
    assert_eq!(
        site.column("web-[0-4]", "has_invalid_report"),
        [false, true, true, true, false]
    );
    assert_has(
        &site.status("").expect(5).stdout,
        &["belongs to another host", "damaged", "no report", "3 current"],
    );
}

#[test]
fn members_have_unique_names_and_leave() {
    let mut site = Simulation::published();
    site.fleet.join("workers", &["web-0.a", "web-0.b"]).unwrap();
    let names = site.column("workers", "host");
    let [first, second] = [0, 1].map(|index| names[index].as_str().unwrap());
    assert!(first != second && first.starts_with("workers.web-0."), "{names:?}");
    assert_eq!(site.column("workers", "state"), ["current"; 2]);
    assert_eq!(site.column(first, "pool"), ["workers"]);
    site.status("workers.other.*").expect(1);

    site.fleet.store_run(&[7], 0, "operator", "file[/a]").unwrap();
    site.publish("--set simulated.release=2").expect(0);
    site.report(7, News::Farewell);
    site.report(8, News::Age(4 * 3600));
    assert_has(
        &site.status("workers").expect(0).stdout,
        &["0 of at most 2 members; left or silent since the release: 2"],
    );
    fs::remove_file(site.report_file(7)).unwrap();
    site.run("store rotate workers").expect(0);
    assert_has(
        &site.run("history workers --from store").expect(0).stdout,
        &[&format!("  {first}  succeeded\n")],
    );
    assert!(persons(&site, "builders", 0).is_empty());
}

#[test]
fn pool_key_reports_for_no_other_pool_or_host() {
    let mut site = Simulation::published();
    site.fleet.join("workers", &["web-0"]).unwrap();
    let elsewhere = site.object(&site.fleet.hosts[7].report_name().replace("workers", "builders"));
    fs::create_dir_all(elsewhere.parent().unwrap()).unwrap();
    for target in [elsewhere, site.report_file(0)] {
        fs::copy(site.report_file(7), target).unwrap();
    }
    assert_eq!(site.column("web-0,builders", "state"), ["silent"]);
    assert_has(
        &site.status("builders").stdout,
        &["0 of at most 2 members; invalid reports: 1"],
    );
}

#[test]
fn pool_key_invents_no_members_beyond_the_limit() {
    let mut site = Simulation::enrolled();
    site.fleet.join("workers", &["real"]).unwrap();
    site.publish("").expect(0);
    site.fleet.join("workers", &["a", "b", "c", "d"]).unwrap();
    assert_has(
        &site.status("workers").expect(4).stdout,
        &["workers.real.", "status: 2 hosts", "further members are ignored"],
    );
    site.publish("--set simulated.release=2").expect(0);
    assert_eq!(site.release()["places"], 7 + 2);
}

#[track_caller]
fn history(site: &Simulation, options: &str, code: i32) -> Value {
    serde_json::from_str(
        &site
            .run(&format!("history --from store --format json {options}"))
            .expect(code)
            .stdout,
    )
    .unwrap()
}

#[track_caller]
fn persons(site: &Simulation, options: &str, code: i32) -> Vec<Value> {
    history(site, options, code)["runs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|run| run["person"].clone())
        .collect()
}

/// Stores the runs of the persons `a` to `d` on `web-0` and `web-1`, and returns their names for `web-0`.
fn with_history() -> (Simulation, [String; 4]) {
    let site = Simulation::enrolled();
    let names = [("a", 60), ("b", 10), ("c", 3), ("d", 0)].map(|(person, days)| {
        site.fleet
            .store_run(&[0, 1], days * DAY, person, &format!("file[/{person}]"))
            .unwrap()
            .remove(0)
    });
    (site, names)
}

#[test]
fn history_has_all_filters_and_formats() {
    let (site, _) = with_history();
    let run = format!("--run {}", history(&site, "", 0)["runs"][1]["id"].as_str().unwrap());
    for (options, expected) in [
        ("", &["a", "b", "c", "d"][..]),
        ("--since 5d", &["c", "d"]),
        ("--since 20d --until 5d", &["b"]),
        ("--since 2999-01-01", &[]),
        ("--last 1", &["d"]),
        ("--person a", &["a"]),
        ("--resource /c", &["c"]),
        (run.as_str(), &["b"]),
        ("web-2", &[]),
    ] {
        assert_eq!(persons(&site, options, 0), expected, "{options}");
    }
    for language in ["text", "html"] {
        let output = site
            .run(&format!("history --from store --last 2 --as {language}"))
            .expect(0);
        assert_has(&output.stdout, &["web-[0-1]", "file[/d]", "older runs are not shown"]);
        assert_has(&output.stderr, &["not listed: web-7"]);
    }
}

#[test]
fn history_reads_only_the_needed_days_and_hosts() {
    let (site, names) = with_history();
    // The store must be older than its runs, or `--since 5d` would cover its whole life.
    let created = std::time::SystemTime::now() - std::time::Duration::from_secs(80 * 24 * 3600);
    fs::File::open(site.object("keys/1"))
        .unwrap()
        .set_modified(created)
        .unwrap();
    fs::write(site.object(&names[1]), "damaged").unwrap();
    assert_eq!(persons(&site, "web-0", 4), ["a", "c", "d"]);
    for options in ["web-1", "workers", "--since 5d", "--until 20d", "--last 1"] {
        assert_eq!(history(&site, options, 0)["problems"], json!([]));
    }
}

#[test]
fn history_shows_each_lost_run() {
    let (site, names) = with_history();
    for (name, number) in names.iter().zip(1..) {
        fs::rename(site.object(name), site.lab.path("lost")).unwrap();
        assert_eq!(
            history(&site, "", 4)["problems"][0]["error"],
            format!("lost runs: the store lacks number {number}")
        );
        fs::rename(site.lab.path("lost"), site.object(name)).unwrap();
    }
    names
        .iter()
        .for_each(|name| fs::remove_file(site.object(name)).unwrap());
    assert_has(
        &site.run("history --from store").expect(4).stderr,
        &["web-0  FAILED lost runs", "number 1-4"],
    );
}

#[test]
fn late_run_of_an_old_release_is_no_loss() {
    let (site, _) = with_history();
    site.fleet.store_run(&[0], 20 * DAY, "late", "file[/e]").unwrap();
    assert_eq!(persons(&site, "--since 1d", 0), ["d"]);
}

#[test]
fn run_under_another_name_is_refused() {
    let (site, names) = with_history();
    let foreign = site.fleet.store_run(&[2], 0, "e", "file[/e]").unwrap();
    for (source, message) in [(&names[2], "another day or number"), (&foreign[0], "another host")] {
        fs::copy(site.object(source), site.object(&names[3])).unwrap();
        assert_has(&site.run("history web-0 --from store").expect(4).stderr, &[message]);
        assert_eq!(persons(&site, "web-0", 4), ["a", "b", "c"]);
    }
}

#[test]
fn status_and_publish_agree_on_broken_hosts() {
    let plan = json!({
        "resources": [{ "id": { "kind": "core.file", "key": "/a" }, "planned": { "Failed": "denied" } }],
        "transactions": [], "refreshes": [], "orphans": [], "generation": 1,
    });
    for (news, state, reason) in [
        (News::UnhealthyRole("web"), "unhealthy", "a health check of web fails"),
        (News::Problem("cannot check for drift: killed"), "failed", "killed"),
        (News::Problem("cannot repair drift: no space"), "failed", "no space"),
        (News::Plan(serde_json::from_value(plan).unwrap()), "failed", "file[/a]"),
    ] {
        let site = Simulation::published();
        site.report(1, news);
        assert_eq!(site.column("web-[0-1]", "state"), ["current", state]);
        assert_has(&site.status("--metrics metrics").expect(4).stdout, &[reason]);
        let sample = format!("host_state{{cluster=\"simulated\",host=\"web-1\",state=\"{state}\"}} 1\n");
        assert_eq!(site.lab.read("metrics").matches(&sample).count(), 2);
        assert_has(
            &site.run_with_secret(PUBLISH).expect(4).stdout,
            &["failed: web-1: ", reason],
        );
        site.run_with_secret(&format!("{PUBLISH} --max-failures 1")).expect(0);
    }
}

#[test]
fn publish_reports_a_push_and_fails_for_an_unhealthy_one() {
    let site = Simulation::published();
    site.report(1, News::PushBy("operator"));
    assert_has(
        &site.run_with_secret(PUBLISH).expect(3).stdout,
        &["a push holds back: 1"],
    );
    site.report(1, News::UnhealthyRole("web"));
    site.run_with_secret(PUBLISH).expect(4);
}

#[test]
fn doubtful_report_is_not_current() {
    let site = Simulation::published();
    site.report(0, News::Age(5400));
    site.report(1, News::Age(-1800));
    site.report(2, News::Problem("the head is refused"));
    assert_eq!(site.column("web-[0-2]", "state"), ["unknown"; 3]);
    assert_has(&site.status("--as html").expect(0).stdout, &["As of {time}, commit"]);
}

#[test]
fn drift_does_not_hide_a_failed_check() {
    let site = Simulation::published();
    report_drift(&site);
    site.report(1, News::UnhealthyRole("web"));
    assert_eq!(site.column("web-1", "state"), ["unhealthy"]);
    site.status("").expect(4);
}

#[test]
fn unmet_condition_is_not_current() {
    let site = Simulation::published();
    let waits = json!({ "Waits": { "timeout": "1s", "answer": "nothing listens" } });
    for (because, state) in [(json!("GuardNotRun"), "current"), (waits, "unknown")] {
        let planned = json!({ "Unknown": { "doubt": "Whether", "because": because } });
        let plan = json!({
            "resources": [{ "id": { "kind": "core.wait-for", "key": "80" }, "planned": planned }],
            "transactions": [], "refreshes": [], "orphans": [], "generation": 1,
        });
        site.report(1, News::Plan(serde_json::from_value(plan).unwrap()));
        assert_eq!(site.column("web-1", "state"), [state]);
    }
}
