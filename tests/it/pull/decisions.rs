//! Decisions of people that a later command would undo, with real Git. `web-0` is staging.

use super::simulation::{Simulation, assert_has};
use std::process::Command;

const COMMIT: &str = "git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m";

fn sh(site: &Simulation, script: &str) {
    assert!(
        Command::new("sh")
            .args(["-ec", script])
            .current_dir(site.lab.path(""))
            .status()
            .unwrap()
            .success()
    );
}

/// Returns a site whose second commit has disabled a leaver.
fn with_leaver() -> Simulation {
    let mut site = Simulation::enrolled();
    site.variables
        .insert("CARGO_MANIFEST_DIR", site.lab.path("").display().to_string());
    site.variables.insert("MESOS_IAC_PERSON", "anna".to_owned());
    for (value, state) in [("1", "active"), ("2", "disabled")] {
        sh(&site, &format!("git init -q; {COMMIT} {value}"));
        site.variables.insert("LEAVER", state.to_owned());
        site.publish_value(value).expect(0);
    }
    site
}

#[test]
fn halt_stays_until_a_person_ends_it() {
    for (options, status) in [("--no-wait", 3), ("--to web-0", 0), ("--gate false", 4)] {
        let site = Simulation::published();
        site.publish_value(&format!("2 {options}")).expect(status);
        assert_has(
            &site.run("halt --reason errors").expect(0).stdout,
            &["halted release 2"],
        );

        for command in [
            "publish --set simulated.release=2",
            "publish --to web-0",
            "promote *",
            "promote --continue",
        ] {
            assert_has(
                &site.roll_out(&format!("{command} --gate true")).expect(1).stderr,
                &["halted by ", ": errors"],
            );
        }
        site.publish_value("3 --to web-0 --undo halt").expect(0);
        site.roll_out("promote --continue").expect(0);
        assert_eq!(site.releases(), ["3", "1", "1", "1", "1", "1", "1"]);
    }
}

#[test]
fn older_commit_brings_no_leaver_back() {
    let mut site = with_leaver();
    sh(&site, "git checkout -q HEAD~");
    site.variables.insert("LEAVER", "active".to_owned());

    let refusal = site.publish_value("1").expect(1).stderr;
    assert_has(
        &refusal,
        &[
            "lacks release 2 (commit ",
            "by anna",
            "user[leaver]",
            "--undo commit,access",
        ],
    );
    site.publish_value("1 --to web-0 --undo commit,access").expect(0);
    assert_has(
        &site.roll_out("promote *").expect(1).stderr,
        &["web-[1-6]", "user[leaver]"],
    );
    assert_eq!(site.releases()[1..], ["2"; 6]);
}

#[test]
fn hotfix_says_what_becomes_of_the_stage() {
    let site = with_leaver();
    sh(&site, &format!("{COMMIT} 3"));
    site.publish_value("3 --to web-0").expect(0);
    sh(&site, &format!("git switch -qc hotfix HEAD~; {COMMIT} fix"));

    assert_has(
        &site.publish_value("fix --to 'not web-0'").expect(0).stdout,
        &[
            "release 3 no longer waits",
            "note: web-0: release 3 (commit ",
            "publish a commit that contains it",
        ],
    );
    assert_has(&site.status("web-0").stdout, &["lacks the commit of the host"]);
}

#[test]
fn older_checkout_keeps_a_host_that_it_lacks() {
    let mut site = with_leaver();
    site.variables.insert("CHANGE_WINDOW", "00:00-24:00 UTC".to_owned());
    site.run("pause web-5 --for 1h --reason off").expect(0);
    sh(&site, &format!("{COMMIT} 3"));
    site.publish_value("3 --to web-[4-5]").expect(0);

    let hosts = ".machines/simulated.pull/hosts";
    sh(
        &site,
        &format!("git switch -qc old HEAD~; cp {hosts} all; sed -i '/^web-5 /d' {hosts}"),
    );
    site.variables.remove("CHANGE_WINDOW");
    assert_has(
        &site.publish_value("4 --to web-0,web-5").expect(1).stderr,
        &["web-5: the definition lacks release 3", "without a release"],
    );
    site.publish_value("4 --to web-0").expect(0);
    assert_has(
        &site.publish_value("4 --to web-0").expect(0).stdout,
        &["release 4 is current"],
    );

    sh(&site, &format!("cp all {hosts}"));
    site.run("resume web-5").expect(0);
    assert_eq!(site.releases(), ["4", "2", "2", "2", "3", "3", "2"]);
    site.roll_out("promote 'not web-4' --waves 100%").expect(0);
    assert_eq!(site.column("web-[3-5]", "release"), [4, 3, 3]);
}

#[test]
fn later_commit_keeps_an_uncommitted_end_of_access() {
    let mut site = with_leaver();
    sh(&site, &format!("touch users; git add users; {COMMIT} 3"));
    site.variables.insert("LEAVER", "active".to_owned());
    site.publish_value("3").expect(0);
    sh(&site, "echo disabled >users");
    site.variables.insert("LEAVER", "disabled".to_owned());
    site.publish_value("3").expect(0);

    sh(&site, &format!("git checkout -q users; {COMMIT} 4"));
    site.publish_value("4 --to web-0").expect(0);
    site.variables.insert("LEAVER", "active".to_owned());
    assert_has(
        &site.publish_value("4 --to web-1").expect(1).stderr,
        &[
            "uncommitted changes of release 4",
            "user[leaver]",
            "--undo commit,access",
        ],
    );
}

#[test]
fn uncommitted_end_of_access_outlasts_further_releases() {
    let mut site = with_leaver();
    sh(&site, &format!("touch users; git add users; {COMMIT} 3"));
    site.variables.insert("LEAVER", "active".to_owned());
    site.publish_value("3").expect(0);
    sh(&site, "echo disabled >users");
    site.variables.insert("LEAVER", "disabled".to_owned());
    site.publish_value("3").expect(0);
    site.publish_value("4").expect(0);

    // Another person has other uncommitted changes.
    site.variables.insert("LEAVER", "active".to_owned());
    for (person, script) in [("ben", "echo other >users"), ("anna", "git checkout -q users")] {
        sh(&site, script);
        site.variables.insert("MESOS_IAC_PERSON", person.to_owned());
        assert_has(
            &site.publish_value("4").expect(1).stderr,
            &["access may return", "user[leaver]", "--undo access"],
        );
    }
}

#[test]
fn shallow_clone_brings_no_earlier_leaver_back() {
    let mut site = with_leaver();
    sh(
        &site,
        &format!("git branch old HEAD~; git clone -q --depth 1 -b old \"file://$PWD\" shallow; {COMMIT} 3"),
    );
    site.publish_value("3").expect(0);

    site.variables
        .insert("CARGO_MANIFEST_DIR", site.lab.path("shallow").display().to_string());
    site.variables.insert("LEAVER", "active".to_owned());
    assert_has(
        &site.publish_value("1 --undo commit").expect(1).stderr,
        &["access may return", "user[leaver]", "--undo access"],
    );
}

#[test]
fn shallow_clone_can_promote_but_not_publish() {
    let mut site = with_leaver();
    sh(
        &site,
        &format!("{COMMIT} 3; git clone -q --depth 1 \"file://$PWD\" shallow"),
    );
    site.publish_value("3 --to web-0").expect(0);
    site.variables
        .insert("CARGO_MANIFEST_DIR", site.lab.path("shallow").display().to_string());

    assert_has(
        &site.publish_value("4 --to web-1").expect(1).stderr,
        &["this clone is shallow", "fetch-depth: 0"],
    );
    site.variables.insert("LEAVER", "active".to_owned());
    assert_has(
        &site.publish_value("4 --to web-1 --undo commit").expect(1).stderr,
        &["user[leaver]", "--undo access"],
    );
    site.roll_out("promote * --waves 100%").expect(0);
}

#[test]
fn rollback_stops_before_access_or_a_secret_returns() {
    let mut site = with_leaver();
    site.variables.insert("TOKEN", "new-token".to_owned());
    site.publish_value("3").expect(0);

    let refused = site.roll_out("rollback 1").expect(1);
    assert_has(&refused.stderr, &["user[leaver]", "env:TOKEN", "--undo access,secret"]);
    assert_eq!(site.releases(), ["3"; 7]);
    let output = site.roll_out("rollback 1 --undo access,secret --waves 100%").expect(0);
    assert!(!output.stdout.contains("data stay"), "{output}");
    assert_has(&site.publish_value("3").expect(1).stderr, &["--undo rollback"]);
}

#[test]
fn outdated_source_brings_no_secret_back() {
    let mut site = Simulation::published();
    site.variables.insert("TOKEN", "new-token".to_owned());
    site.publish_value("1 --to 'not web-0'").expect(0);
    site.variables.remove("TOKEN");
    site.publish_value("2 --to web-0").expect(0);

    assert_has(
        &site.roll_out("promote *").expect(1).stderr,
        &[
            "web-[1-6],workers: secrets return from before release 2 (",
            "env:TOKEN",
            "--undo secret",
        ],
    );
    site.variables.insert("TOKEN", "new-token".to_owned());
    site.publish_value("2 --to web-0").expect(0);
    site.roll_out("promote * --waves 100%").expect(0);
}

#[test]
fn rollback_outlasts_a_hotfix_but_not_its_correction() {
    let mut site = with_leaver();
    sh(&site, &format!("{COMMIT} bad"));
    site.publish_value("bad").expect(0);
    site.roll_out("rollback --to 'not web-0' --waves 100%").expect(0);

    sh(&site, "git checkout -q HEAD~");
    site.variables.insert("TOKEN", "new-token".to_owned());
    site.publish_value("2 --to 'not web-0'").expect(0);
    sh(&site, "git checkout -q -");
    site.publish_value("bad --to web-0").expect(0);
    assert_has(
        &site.roll_out("promote *").expect(1).stderr,
        &["release 4 (by anna) has taken back", "--undo rollback"],
    );

    sh(&site, &format!("{COMMIT} revert"));
    site.publish_value("2 --to *").expect(0);
    let plan = site.publish_value("bad --plan").expect(0);
    assert!(!plan.stderr.contains("taken back"), "{plan}");
}

#[test]
fn edit_after_a_rollback_needs_a_person() {
    let site = Simulation::published();
    site.publish_value("bad").expect(0);
    site.roll_out("rollback --waves 100%").expect(0);

    assert_has(
        &site.publish_value("edited").expect(1).stderr,
        &[
            "release 3 (",
            "has taken back a change of file[/etc/release]",
            "--undo rollback",
        ],
    );
    site.publish_value("edited --to web-0 --undo rollback").expect(0);
    assert_has(&site.roll_out("promote *").expect(1).stderr, &["--undo rollback"]);
    site.roll_out("promote * --waves 100% --undo rollback").expect(0);
    site.publish_value("next").expect(0);
}

#[test]
fn rollback_of_a_stage_protects_the_later_stages() {
    let site = Simulation::published();
    site.publish_value("bad --to web-0").expect(0);
    site.roll_out("rollback").expect(0);
    assert_has(
        &site.publish_value("bad --to web-1").expect(1).stderr,
        &["web-1: release 3", "--undo rollback"],
    );
}

#[test]
fn scheduled_job_repeats_no_failed_rollout() {
    let site = Simulation::published();
    site.publish_value("2 --gate false").expect(4);
    assert_has(
        &site.roll_out("promote --continue --gate true").expect(1).stderr,
        &["the gate", "--undo halt"],
    );
    site.roll_out("promote --continue --gate true --undo halt").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn history_has_both_ends_of_a_decision() {
    let mut site = Simulation::published();
    site.publish_value("2 --no-wait").expect(3);
    site.variables.insert("MESOS_IAC_PERSON", "anna".to_owned());
    for command in [
        "halt --reason errors",
        "freeze --reason sale",
        "pause web-1 --for 1h --reason disk",
    ] {
        site.run(command).expect(0);
    }

    site.variables.insert("MESOS_IAC_PERSON", "ben".to_owned());
    for command in ["unfreeze", "resume web-1"] {
        site.run(command).expect(0);
    }
    site.roll_out("promote --continue --undo halt").expect(0);

    let history = |options: &str| site.run(&format!("history --from store {options}")).expect(0).stdout;
    assert_has(
        &history("--person anna"),
        &["halts release 2: errors", "`unfreeze`: sale", "pauses web-1"],
    );
    for format in ["", "--as html", "--format json"] {
        let ends = [
            "ends; it was halted by anna: errors",
            "ends the freeze of anna",
            "ends the pause of web-1",
        ];
        assert_has(&history(&format!("--person ben {format}")), &ends);
    }
}

#[test]
fn freeze_and_pause_never_get_shorter() {
    let site = Simulation::published();
    site.run("pause web-1 --for 1h --reason disk").expect(0);
    assert_has(
        &site.run("pause web-1 --for 1s --reason brief").expect(0).stdout,
        &["longer pauses stay"],
    );
    site.run("freeze --reason sale").expect(0);
    assert_has(
        &site.run("freeze --for 1s --reason brief").expect(0).stdout,
        &["kept the longer freeze", "sale"],
    );

    std::thread::sleep(std::time::Duration::from_secs(2));
    assert_has(&site.publish_value("2").expect(1).stderr, &["sale"]);
    site.run("unfreeze").expect(0);
    site.fleet.tick().unwrap();
    assert_eq!(site.column("web-[0-1]", "state"), ["current", "paused"]);
}

#[test]
fn status_fails_for_a_host_that_it_has_not_checked() {
    let site = Simulation::published();
    let output = site.run("status --from store --metrics out.prom").expect(4);
    assert_has(&output.stdout, &["not checked: web-7"]);
    assert_has(
        &site.lab.read("out.prom"),
        &["check_incomplete{cluster=\"simulated\"} 1"],
    );
    site.run("status --from store 'not web-7'").expect(0);
}

#[test]
fn further_orphan_cancels_no_pruning() {
    let mut site = with_leaver();
    site.publish_value("extra").expect(0);
    site.variables.remove("LEAVER");
    site.publish_value("extra --to web-0 --prune").expect(0);

    site.publish_value("5 --to web-0").expect(0);
    let plan = site.roll_out("promote * --plan").expect(0).stdout;
    let (_, pruned) = plan.split_once("prune on web-[1-").expect(&plan);
    assert!(
        pruned.contains("user[leaver]") && !pruned.contains("/etc/extra"),
        "{plan}"
    );
}
