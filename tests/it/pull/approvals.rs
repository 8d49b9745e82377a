//! Approvals, with simulated hosts. The unit tests of `pull::client` show that hosts refuse a release without them.

use super::simulation::{SECRET, Simulation, assert_has, events};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

fn json(site: &Simulation, line: &str, code: i32) -> Value {
    site.run(&format!("{line} --format json"))
        .expect(code)
        .stdout
        .parse()
        .unwrap()
}

/// Makes the key of an approver in the file `name`, and returns the option that names it to the site.
fn make_key(site: &Simulation, name: &str) -> String {
    let key = json(site, "approve --new-key", 0);
    std::fs::rename(site.lab.path(key["key_file"].as_str().unwrap()), site.lab.path(name)).unwrap();
    format!("--approver {name}={}", key["public_key"].as_str().unwrap())
}

/// Reads and signs the plan, and returns its text.
fn approve(site: &Simulation, name: &str) -> String {
    let line = format!("approve --approver-key file:{name} --set simulated.release=invalid");
    let plan = site.run(&line).expect(3).stdout;
    let (_, code) = plan.rsplit_once("run `approve ").unwrap();
    site.run(&format!("{line} {}", code.trim_end_matches(['`', '\n'])))
        .expect(0);
    plan
}

/// Returns a site in which `web-0` and `web-1` need no approvals, and `ben` has approved the current release.
fn guarded() -> Simulation {
    let site = Simulation::published();
    let rules = format!("store approvals {} --for 'not web-[0-1]'", make_key(&site, "ben"));
    assert_has(
        &site.run(&rules).expect(0).stdout,
        &["1 of ben", "not needed for: web-[0-1]"],
    );
    site.roll_out("publish").expect(3);
    assert_has(
        &approve(&site, "ben"),
        &["compared with nothing", "+ file[/etc/release]"],
    );
    site.roll_out("promote * --waves 100%").expect(0);
    site
}

#[test]
fn release_waits_for_its_approval() {
    let site = guarded();
    assert_has(
        &site.run("approve --approver-key file:ben").expect(0).stdout,
        &["no release waits"],
    );
    assert_has(
        &site.roll_out("publish --set simulated.release=2").expect(3).stdout,
        &["need approvals: 7", "`approve`"],
    );
    assert_has(&site.roll_out("promote *").expect(1).stderr, &["0 of 1 approvals"]);
    assert_has(&site.status("").stdout, &["approvals: 0 of 1"]);
    assert_eq!(site.releases(), ["2", "2", "1", "1", "1", "1", "1"]);
    let plan = approve(&site, "ben");
    assert_has(
        &plan,
        &[
            "approved by ben",
            "web-[2-6]",
            "~ file[/etc/release]",
            "-plain-canary 1",
            "+plain-canary 2",
        ],
    );
    assert!(!plan.contains("/etc/large") && !plan.contains("warning"), "{plan}");
    site.clean_after_a_month();
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn approver_sees_that_a_secret_changes_but_not_its_value() {
    let mut site = guarded();
    site.variables.insert("TOKEN", "other-canary".to_owned());
    site.roll_out("publish").expect(3);
    let plan = approve(&site, "ben");
    assert_has(&plan, &["~ secret env:TOKEN"]);
    assert!(!plan.contains("other-canary") && !plan.contains(SECRET), "{plan}");
}

#[test]
fn approval_covers_only_the_release_that_was_read() {
    let site = guarded();
    site.roll_out("publish --set simulated.release=2").expect(3);
    let read = json(&site, "approve --approver-key file:ben", 3);
    site.roll_out("publish --set simulated.release=3").expect(3);
    let late = format!("approve --approver-key file:ben {}", read["code"].as_str().unwrap());
    assert_has(&site.run(&late).expect(1).stderr, &["is not the one with the code"]);
    approve(&site, "ben");
    site.roll_out("publish --set simulated.release=4").expect(3);
    site.roll_out("promote *").expect(1);
    assert_eq!(site.releases()[2..], ["1"; 5]);
}

#[test]
fn each_approver_counts_once() {
    let site = Simulation::published();
    let approvers = ["ben", "cleo", "dana"].map(|name| make_key(&site, name)).join(" ");
    site.run(&format!("store approvals {approvers} --needed 2")).expect(0);
    site.roll_out("publish --set simulated.release=2").expect(3);
    for _ in 0..2 {
        approve(&site, "ben");
    }
    assert_has(&site.roll_out("promote *").expect(1).stderr, &["1 of 2 approvals"]);
    approve(&site, "dana");
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn halt_needs_no_approval_but_going_back_and_pruning_do() {
    let site = guarded();
    site.roll_out("publish --set simulated.release=2").expect(3);
    approve(&site, "ben");
    site.roll_out("promote * --no-wait").expect(3);
    assert_eq!(site.releases()[2], "2");
    assert_has(&site.run("halt").expect(0).stdout, &["halted release"]);
    site.roll_out("rollback").expect(3);
    assert_eq!(site.releases()[2], "2");
    assert_has(&approve(&site, "ben"), &["+plain-canary 1"]);
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["1"; 7]);

    site.report(3, News::Orphan("file[/etc/extra]"));
    site.roll_out("publish --prune").expect(3);
    assert_has(&approve(&site, "ben"), &["web-3", "file[/etc/extra]"]);
}

#[test]
fn changed_object_never_changes_the_plan() {
    let site = guarded();
    let before = site.objects();
    site.roll_out("publish --set simulated.release=2").expect(3);
    let (line, mut refusals) = ("approve --approver-key file:ben --format json", 0);
    let plan = events(&site.run(line).expect(3), "proposal");
    let is_new = |path: &std::path::PathBuf| path.starts_with(site.object("objects")) && !before.contains_key(path);
    for (path, content) in site.objects().into_iter().filter(|(path, _)| is_new(path)) {
        std::fs::write(&path, [&content[..], b" "].concat()).unwrap();
        let output = site.run(line);
        match output.status {
            4 => refusals += 1,
            _ => assert_eq!(events(&output, "proposal"), plan),
        }
        std::fs::write(&path, content).unwrap();
    }
    assert!(refusals >= 7, "each covered host and pool has a copy: {refusals}");
}

#[test]
fn site_with_an_old_agent_cannot_demand_approvals() {
    let mut site = Simulation::published();
    site.fleet.join("workers", &["one"]).unwrap();
    let rules = format!("store approvals {}", make_key(&site, "ben"));
    site.report(3, News::OldAgent(0));
    site.report(7, News::OldAgent(0));
    std::fs::remove_file(site.report_file(5)).unwrap();
    let before = site.objects();
    assert_has(
        &site.run(&rules).expect(1).stderr,
        &["web-[3,5]", "workers.one.", "upgrades the agents"],
    );
    assert_eq!(site.objects(), before);
}

#[test]
fn rules_need_the_root_key_and_other_keys() {
    let site = guarded();
    let (cleo, before) = (make_key(&site, "cleo"), site.objects());
    let twice = format!("{cleo} {}", cleo.replace("cleo", "dana"));
    for (options, message) in [
        ("--approver ben=secret-canary", "invalid `--approver`"),
        (&format!("{cleo} --needed 2"), "2 of 1"),
        (&format!("{cleo} --needed 0"), "0 of 1"),
        (&format!("{cleo} --for db-1"), "matches no host"),
        (&twice, "no other use"),
    ] {
        let error = site.run(&format!("store approvals {options}")).expect(1).stderr;
        assert!(error.contains(message) && !error.contains("canary"), "{error}");
    }
    assert_has(
        &site.run("approve --approver-key file:cleo").expect(1).stderr,
        &["found 0 keys"],
    );
    site.keep_only_read_key();
    assert_has(
        &site.run("store approvals --off").expect(1).stderr,
        &["missing root key"],
    );
    assert_eq!(site.objects(), before);
}

#[test]
fn rotation_keeps_the_rules_and_off_ends_them() {
    let site = guarded();
    site.run("store rotate publish").expect(0);
    site.roll_out("publish --set simulated.release=2").expect(3);
    site.run("store approvals --off").expect(0);
    site.roll_out("publish --set simulated.release=2").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

/// Replaces the JSON of the object that `digest` names.
fn edit_object(site: &Simulation, digest: &mut Value, edit: &dyn Fn(&mut Value)) {
    let path = |digest: &str| site.object(&format!("objects/{digest}"));
    let mut object = serde_json::from_slice(&std::fs::read(path(digest.as_str().unwrap())).unwrap()).unwrap();
    edit(&mut object);
    let new: Vec<_> = Sha256::digest(object.to_string())
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    std::fs::write(path(&new.concat()), object.to_string()).unwrap();
    *digest = new.concat().into();
}

#[test]
fn publish_key_cannot_show_approvers_another_plan() {
    let site = guarded();
    let mut first = Value::Null;
    site.fleet
        .edit_head(|head| first = head["release"]["course"]["approved"].clone())
        .unwrap();
    site.roll_out("publish --set simulated.release=2").expect(3);
    approve(&site, "ben");
    site.roll_out("promote * --waves 100%").expect(0);
    site.roll_out("publish --set simulated.release=3").expect(3);
    let mut honest = Value::Null;
    site.fleet
        .edit_head(|head| honest = head["release"]["course"].clone())
        .unwrap();
    let examine = |code: i32, forge: &dyn Fn(&mut Value)| {
        let mut course = honest.clone();
        forge(&mut course);
        site.fleet.edit_head(|head| head["release"]["course"] = course).unwrap();
        site.run("approve --approver-key file:ben").expect(code).to_string()
    };
    let edit_rows = |course: &mut Value, edit: &dyn Fn(&mut Vec<Value>)| {
        edit_object(&site, &mut course["proposal"]["grants"], &|index| {
            for shard in index["shards"].as_array_mut().unwrap() {
                edit_object(&site, shard, &|shard| edit(shard["rows"].as_array_mut().unwrap()));
            }
        });
    };
    let name_older_base = |course: &mut Value| {
        course["approved"] = first.clone();
        edit_rows(course, &|rows| {
            for row in rows {
                row["join"] = Value::Null;
            }
        });
    };
    let other = json!("0".repeat(64));
    for (output, reason) in [
        (
            examine(4, &|course| course["proposal"]["serial"][1] = json!(9999)),
            "a later release",
        ),
        (
            examine(4, &|course| {
                course["proposal"]["serial"] = course["approved"]["serial"].clone();
            }),
            "not the newest",
        ),
        (examine(3, &name_older_base), "compared with nothing"),
        (
            examine(4, &|course| edit_rows(course, &|rows| rows.extend(rows.clone()))),
            "a host twice",
        ),
        (
            examine(4, &|course| {
                edit_rows(course, &|rows| {
                    for row in rows {
                        row["join"] = other.clone();
                    }
                });
            }),
            "without an approval",
        ),
        (
            examine(4, &|course| {
                edit_rows(course, &|rows| {
                    for row in rows {
                        row["review"]["content"] = other.clone();
                    }
                });
            }),
            "cannot verify",
        ),
    ] {
        assert_has(&output, &[reason]);
    }
    std::fs::remove_dir_all(site.object("reports/now")).unwrap();
    assert_has(&examine(3, &name_older_base), &["this plan hides changes"]);
}

#[test]
fn approvals_do_not_return_after_a_break() {
    let site = Simulation::published();
    let rules = format!("store approvals {}", make_key(&site, "ben"));
    site.run(&rules).expect(0);
    site.roll_out("publish").expect(3);
    approve(&site, "ben");
    site.roll_out("promote * --no-wait").expect(3);
    assert_has(&site.run(&rules).expect(1).stderr, &["during a rollout"]);
    site.run("halt").expect(0);
    site.run("store approvals --off").expect(0);
    site.run(&rules).expect(0);
    assert_has(
        &site.roll_out("promote --continue").expect(1).stderr,
        &["0 of 1 approvals"],
    );
}

#[test]
fn approval_skips_no_stage() {
    let site = guarded();
    site.roll_out("publish --set simulated.release=2 --to web-2").expect(3);
    let read = json(&site, "approve --approver-key file:ben", 3);
    let signed = site.run(&format!(
        "approve --approver-key file:ben {}",
        read["code"].as_str().unwrap()
    ));
    assert_has(&signed.expect(0).stdout, &["run `promote web-2`"]);
    assert_has(
        &site.roll_out("promote * --allow-down 1").expect(1).stderr,
        &["has not reached web-2"],
    );
    assert_eq!(site.releases(), ["1"; 7]);
    site.roll_out("promote web-2").expect(0);
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn approved_release_does_not_pass_a_broken_stage() {
    let (site, publish) = (guarded(), "publish --set simulated.release=2");
    site.roll_out(publish).expect(3);
    site.report(1, News::UnhealthyRole("web"));
    approve(&site, "ben");
    assert_has(
        &site.roll_out(publish).expect(1).stderr,
        &["web-1: a health check of web fails"],
    );
    assert_eq!(site.releases()[2..], ["1"; 5]);
}

#[test]
fn leaving_approver_keeps_the_rules_and_the_way_back() {
    let site = Simulation::published();
    let keys = ["ben", "cleo", "dana"].map(|name| make_key(&site, name));
    site.run(&format!(
        "store approvals {} --needed 2 --for 'not web-0'",
        keys.join(" ")
    ))
    .expect(0);
    let release = |names: [&str; 2]| {
        let [plan, _] = names.map(|name| approve(&site, name));
        site.roll_out("promote * --waves 100%").expect(0);
        plan
    };
    for value in ["2", "3"] {
        site.publish_value(value).expect(3);
        release(["ben", "cleo"]);
    }

    let rules = site
        .run(&format!("store approvals {}", keys[1..].join(" ")))
        .expect(0)
        .stdout;
    assert_has(&rules, &["2 of cleo, dana", "not needed for: web-0"]);
    site.roll_out("rollback").expect(3);
    let plan = release(["cleo", "dana"]);
    assert!(
        plan.contains("+plain-canary 2") && !plan.contains("/etc/large"),
        "{plan}"
    );
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn rollback_stops_its_release_before_the_approvals() {
    let site = guarded();
    site.publish_value("2").expect(3);
    approve(&site, "ben");
    site.roll_out("promote * --no-wait").expect(3);
    let reached = site.releases();

    site.roll_out("rollback --to 'not web-[0-1]'").expect(3);
    site.roll_out("promote --continue").expect(0);
    assert_eq!(site.releases(), reached);

    approve(&site, "ben");
    site.roll_out("promote 'not web-[0-1]' --waves 100%").expect(0);
    assert_eq!(site.releases(), ["2", "2", "1", "1", "1", "1", "1"]);
}

#[test]
fn stage_drops_no_hotfix_that_waits_for_approvals() {
    let site = guarded();
    site.publish_value("2 --to web-2").expect(3);
    site.run("halt").expect(0);
    site.roll_out("promote --continue --undo halt").expect(0);

    assert_has(
        &site.publish_value("3 --to web-0").expect(1).stderr,
        &["web-2: release 3", "waits for approvals"],
    );
}
