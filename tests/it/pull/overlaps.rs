//! Commands for some hosts while others have another release. `web-0` is staging.

use super::simulation::{DAY, PUBLISH, SECRET, Simulation, assert_has};
use super::windows::closed_window;
use crate::support::example_program_path;
use mesos_iac::testing::simulated_hosts::{SimulatedFleet, SimulatedNews as News};
use serde_json::json;

const PRODUCTION: &str = "--to 'not web-0' --waves 100%";
const HOSTS: &str = ".machines/simulated.pull/hosts";
const UNCHECKED: &str = "cannot check the hosts and pools that this checkout may lack";

#[test]
fn production_goes_back_while_a_stage_is_open() {
    let site = Simulation::published();
    for value in ["2", "3 --to web-0", "4 --to web-0"] {
        site.publish_value(value).expect(0);
    }
    assert_has(
        &site.status("").stdout,
        &["release 2 runs on web-[1-6]", "release 4 runs on web-0"],
    );
    assert_eq!(site.column("web-[0-1]", "previous_release"), [3, 1]);
    site.clean_after_a_month();

    let rollback = format!("rollback {PRODUCTION}");
    assert_has(
        &site.roll_out(&rollback).expect(0).stdout,
        &["going back to release 1 on", "release 4 no longer waits"],
    );
    assert_has(&site.roll_out(&rollback).expect(1).stderr, &["is undone already"]);
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["4", "1", "1", "1", "1", "1", "1"]);
}

#[test]
fn plan_lists_the_change_of_a_halted_release() {
    let mut site = Simulation::published();
    site.publish_value("2 --gate false").expect(4);
    site.variables.insert("TOKEN", "new-token".to_owned());

    let plan = site.publish_value("2 --plan").expect(0).stdout;
    assert_has(
        &plan,
        &[
            "change on web-0:\n  ~ file[/etc/token]\n",
            ":\n  ~ file[/etc/release]\n  ~ file[/etc/token]\n",
            "web-[1-6]: from release 1 ",
        ],
    );
}

#[test]
fn plan_of_a_pushed_host_omits_past_changes() {
    let mut site = Simulation::published();
    site.variables.insert("TOKEN", "new-token".to_owned());
    site.publish_value("1").expect(0);
    site.publish_value("2 --to web-0").expect(0);
    site.report(1, News::PushBy("ben"));

    let plan = site.roll_out("promote * --plan").expect(0).stdout;
    assert!(
        plan.contains("change on web-[1-6]") && !plan.contains("/etc/token"),
        "{plan}"
    );
}

#[test]
fn removal_names_the_release_that_waits() {
    let site = Simulation::published();
    site.publish_value("2 --to web-0").expect(0);

    let removal = site.run("enroll web-4 --remove --force --ssh-config none").expect(0);
    assert_has(&removal.stdout, &["with `--to`", "release 2 waits"]);
}

#[test]
fn late_host_gets_its_release_beside_a_stage() {
    let site = Simulation::published();
    site.run("pause web-3 --for 1h --reason off").expect(0);
    assert_has(&site.publish_value("2").expect(0).stdout, &["catches up by itself"]);
    site.report(4, News::UnhealthyRole("web"));
    site.publish_value("3 --to web-0").expect(0);
    site.publish_value("4 --to web-0").expect(0);
    assert_has(&site.status("").stdout, &["release 1 runs on web-3; release 2 is due"]);

    site.run("resume web-3").expect(0);
    assert_eq!(site.releases(), ["4", "2", "2", "2", "2", "2", "2"]);
}

#[test]
fn late_host_stays_behind_after_a_rollback_of_others() {
    let site = Simulation::published();
    site.run("pause web-3 --for 1h --reason off").expect(0);
    site.publish_value("2").expect(0);
    site.publish_value("3 --to web-0").expect(0);
    site.roll_out("rollback --to web-0").expect(0);

    assert_has(
        &site.roll_out("promote --continue").expect(0).stdout,
        &["behind: web-3:"],
    );
    site.run("resume web-3").expect(0);
    site.roll_out("promote --continue").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn promotion_keeps_its_gate_through_later_stages() {
    let mut site = Simulation::published();
    site.variables.insert("CHANGE_WINDOW", closed_window());
    site.publish_value("2 --to web-0").expect(0);
    site.roll_out("promote * --gate true --waves 100%").expect(3);
    for value in ["2 --to web-0", "3 --to web-0"] {
        assert_has(&site.publish_value(value).expect(0).stdout, &["release 2 stays due"]);
    }

    assert_has(
        &site.roll_out("promote --continue").expect(1).stderr,
        &["missing `--gate`"],
    );
    site.roll_out("promote --continue --gate true").expect(3);
    let output = site
        .roll_out("promote --continue --gate 'test $MESOS_IAC_RELEASE = 2' --notify 'cat >notice' --override")
        .expect(0);
    assert_has(&site.lab.read("notice"), &[r#""release":2,"#]);
    assert_has(
        &output.stdout,
        &["continuing release 2\n", "the rollout of release 2 is complete"],
    );
    assert!(!output.stdout.contains("release 3"), "{output}");
    assert_eq!(site.releases(), ["3", "2", "2", "2", "2", "2", "2"]);
}

#[test]
fn interrupted_promotion_names_the_newer_release() {
    let mut site = Simulation::published();
    site.publish_value("2 --to web-0").expect(0);

    // The gate stands for CI, which stages the next merge during the promotion.
    let program = example_program_path("clusters").display().to_string();
    site.variables
        .extend([("PROGRAM", program), ("TOKEN", SECRET.to_owned())]);
    let stage = format!("\"$PROGRAM\" {PUBLISH} --to web-0 --set simulated.release=3");
    assert_has(
        &site.roll_out(&format!("promote * --gate '{stage}'")).expect(6).stderr,
        &["release 3 has followed release 2", "`promote --continue`"],
    );

    site.roll_out("promote --continue --gate true --waves 100%").expect(0);
    assert_eq!(site.releases(), ["3", "2", "2", "2", "2", "2", "2"]);
}

/// Removes the key of `web-6` from the checkout.
fn forget_last_host(site: &Simulation) {
    let hosts = site.lab.read(HOSTS);
    let others = hosts.split_inclusive('\n').filter(|line| !line.starts_with("web-6 "));
    std::fs::write(site.lab.path(HOSTS), others.collect::<String>()).unwrap();
}

#[test]
fn status_checks_a_host_that_the_checkout_lacks() {
    let mut site = Simulation::published();
    assert_eq!(site.release()["not_defined"], json!([]));
    site.variables.insert("LAST_HOST", "5".to_owned());

    site.report(6, News::Problem("cannot check for drift: no bundle"));
    assert_has(&site.status("").expect(4).stdout, &["web-6", "no bundle"]);

    // The host is retired, and switched off.
    site.report(6, News::Age(DAY.cast_signed()));
    assert_has(
        &site.status("").expect(4).stdout,
        &["not in this checkout, so not checked: web-6\n"],
    );

    // The checkout is older than the host.
    forget_last_host(&site);
    for last_host in ["5", "7"] {
        site.variables.insert("LAST_HOST", last_host.to_owned());
        assert_has(&site.status("").expect(5).stdout, &["1 silent"]);
    }
    assert_has(&site.status("web-[5-6]").expect(5).stdout, &["1 silent"]);
    site.status("web-5").expect(0);
    site.status("web-5,web-7").expect(4);
}

#[test]
fn status_matches_patterns_against_the_release() {
    let mut site = Simulation::published();
    site.fleet.join("builders", &["late"]).unwrap();
    site.variables
        .extend([("LAST_HOST", "5".to_owned()), ("BUILDERS", "0".to_owned())]);
    forget_last_host(&site);

    site.report(7, News::Problem("cannot check for drift: no bundle"));
    for selection in ["*", "*ers", "!web-*"] {
        assert_has(&site.status(selection).expect(4).stdout, &["builders.late."]);
    }
    site.status("web-*").expect(0);

    site.report(6, News::Problem("cannot check for drift: no bundle"));
    for selection in ["web-*", "web-[5-9]", "!web-0,!*ers", "web-*,&*-[5-6]"] {
        assert_has(&site.status(selection).expect(4).stdout, &["web-6", "no bundle"]);
    }
    for selection in ["web-5", "web-[0-5]", "web-*,!web-[5-6]", "workers"] {
        assert!(!site.status(selection).expect(0).stdout.contains("web-6"));
    }

    // The release has no labels.
    assert_has(
        &site.status("role=simulated,!web-0").expect(4).stdout,
        &["not in this checkout, so not checked: builders,web-6\n"],
    );
    assert!(
        !site
            .status("role=simulated,&web-*,!*-[5-6]")
            .expect(0)
            .stdout
            .contains("not checked")
    );
    site.status("role=simulated,web-*").expect(4);
}

#[test]
fn status_takes_a_newer_key_and_limit_from_the_release() {
    let mut site = Simulation::published();
    let path = ".machines/simulated.pull/hosts";
    let outdated = site.lab.read(path);
    let new = SimulatedFleet::enroll(&site.lab.path(".machines"), "simulated", None, &["web-6".to_owned()]);
    site.fleet.hosts[6] = new.unwrap().hosts.remove(0);
    site.variables.insert("BUILDERS", "3".to_owned());
    site.publish_value("2").expect(0);
    site.fleet.join("builders", &["a", "b", "c"]).unwrap();

    std::fs::write(site.lab.path(path), outdated).unwrap();
    site.variables.remove("BUILDERS");
    assert_has(&site.status("").expect(0).stdout, &["3 of at most 3 members"]);

    site.report(6, News::Problem("cannot check for drift: no bundle"));
    for selection in ["", "web-6"] {
        assert_has(&site.status(selection).expect(4).stdout, &["web-6", "no bundle"]);
    }
}

#[test]
fn status_checks_a_pool_whose_key_the_checkout_lacks() {
    let mut site = Simulation::published();
    let path = site.lab.path(".machines/simulated.pull/site.json");
    let outdated = std::fs::read_to_string(&path).unwrap();
    site.run("store rotate builders").expect(0);
    site.publish_value("2").expect(0);
    // No release names the member.
    site.fleet.join("builders", &["late"]).unwrap();
    site.report(7, News::Problem("cannot check for drift: no bundle"));

    let current = std::fs::read_to_string(&path).unwrap();
    let mut without_key: serde_json::Value = serde_json::from_str(&outdated).unwrap();
    without_key["pools"]
        .as_object_mut()
        .unwrap()
        .remove("builders")
        .unwrap();
    for settings in [outdated, without_key.to_string(), current] {
        std::fs::write(&path, settings).unwrap();
        assert_has(&site.status("web-0,builders").expect(4).stdout, &["builders.late."]);
        site.status("web-0").expect(0);

        site.variables.insert("BUILDERS", "0".to_owned());
        assert_has(&site.status("").expect(4).stdout, &["builders.late.", "no bundle"]);
        site.variables.remove("BUILDERS");
    }

    // The key of the release is no longer valid.
    site.run("store rotate builders").expect(0);
    assert_has(&site.status("").expect(0).stdout, &["invalid reports: 1"]);
}

#[test]
fn status_fails_if_a_damaged_manifest_may_hide_hosts() {
    for (variable, value, host) in [("LAST_HOST", "5", 6), ("BUILDERS", "0", 7)] {
        let mut site = Simulation::published();
        site.fleet.join("builders", &["late"]).unwrap();
        site.fleet.tick().unwrap();
        let mut objects = site.objects();
        objects.retain(|path, _| path.starts_with(site.object("objects")));

        // A current checkout needs only the index.
        objects.retain(|path, content| {
            std::fs::remove_file(path).unwrap();
            let errors = site.status("").stderr;
            assert!(!errors.contains(UNCHECKED), "{errors}");
            std::fs::write(path, content).unwrap();
            errors.is_empty()
        });

        site.variables.insert(variable, value.to_owned());
        if variable == "LAST_HOST" {
            forget_last_host(&site);
        }
        site.report(host, News::Problem("cannot check for drift: no bundle"));
        let mut hiding_objects = 0;
        for (path, content) in &objects {
            std::fs::write(path, "damaged").unwrap();
            let status = site.status("").expect(4);
            if !status.stdout.contains("no bundle") {
                assert_has(&status.stderr, &[UNCHECKED]);
                site.status("web-0").expect(0);
                hiding_objects += 1;
            }
            std::fs::write(path, content).unwrap();
        }
        assert_ne!(hiding_objects, 0, "{variable}");
    }
}

/// Rotates the read key and deletes the replaced one, so that the manifest is unreadable.
fn replace_read_key(site: &mut Simulation) {
    let keys = std::fs::read_dir(site.lab.path(".machines/simulated.pull/private")).unwrap();
    let mut keys = keys.map(|entry| entry.unwrap().path());
    let replaced = keys.find(|path| path.to_string_lossy().contains("/private/read-"));
    site.run("store rotate read").expect(0);
    std::fs::remove_file(replaced.unwrap()).unwrap();

    // A simulated fleet keeps its first key list, and reports only news.
    let hosts = std::mem::take(&mut site.fleet.hosts);
    site.fleet = SimulatedFleet::enroll(&site.lab.path(".machines"), "simulated", None, &[]).unwrap();
    site.fleet.hosts = hosts;
    (0..site.fleet.hosts.len()).for_each(|host| site.report(host, News::Age(0)));
}

#[test]
fn status_needs_a_current_checkout_after_a_new_read_key() {
    let mut site = Simulation::published();
    replace_read_key(&mut site);

    site.status("").expect(0);
    // The host `web-7` does not pull.
    assert_has(
        &site.run("status --from store web-5,web-7").expect(4).stdout,
        &["not enrolled, so not checked: web-7"],
    );
    site.status("web-* --metrics metrics").expect(0);
    let sample = |value: u8| format!("mesos_iac_pull_check_incomplete{{cluster=\"simulated\"}} {value}\n");
    assert_has(&site.lab.read("metrics"), &[&sample(0)]);

    let hosts = site.lab.read(HOSTS);
    forget_last_host(&site);
    for selection in ["", "web-[5-6]"] {
        assert_has(&site.status(selection).expect(4).stderr, &[UNCHECKED]);
    }
    site.variables.insert("LAST_HOST", "5".to_owned());
    assert_has(&site.status("web-* --metrics metrics").expect(4).stderr, &[UNCHECKED]);
    assert_has(&site.lab.read("metrics"), &[&sample(1)]);
    assert_has(&site.status("role=simulated").expect(4).stderr, &[UNCHECKED]);
    for selection in ["web-5", "web-[0-5]", "web-4,web-5,!web-4", "role=simulated,&web-[0-1]"] {
        site.status(selection).expect(0);
    }

    // The checkout has the key of a host that its definition lacks.
    std::fs::write(site.lab.path(HOSTS), hosts).unwrap();
    assert_has(&site.status("").expect(0).stdout, &["7 current"]);
    site.report(6, News::Problem("cannot check for drift: no bundle"));
    assert_has(&site.status("").expect(4).stdout, &["web-6", "no bundle"]);
}

#[test]
fn status_knows_the_members_of_a_pool_without_a_manifest() {
    let mut site = Simulation::published();
    site.fleet.join("builders", &["a", "b"]).unwrap();
    site.publish_value("2").expect(0);
    site.fleet.failure = Some("no space left".to_owned());
    site.publish_value("3 --to builders").expect(4);
    site.fleet.failure = None;
    site.publish_value("4 --to web-0").expect(0);
    replace_read_key(&mut site);
    site.report(8, News::Farewell);
    for selection in ["", "web-*", "!builders"] {
        assert_eq!(site.status(selection).stderr, "");
    }

    let mut site = Simulation::published();
    site.fleet.join("builders", &["a"]).unwrap();
    site.publish_value("2").expect(0);
    replace_read_key(&mut site);
    site.run("store rotate builders").expect(0);
    site.status("").expect(0);
}

#[test]
fn reboot_needs_neither_promotion_nor_change_window() {
    let mut site = Simulation::published();
    site.variables.extend([
        ("CHANGE_WINDOW", closed_window()),
        ("REBOOT_WINDOW", "00:00-24:00 UTC".to_owned()),
    ]);
    site.publish_value("2 --to web-0").expect(0);
    site.report(5, News::DueReboot);

    let output = site.roll_out("promote --continue").expect(0).stdout;
    assert_has(&output, &["web-5: a due reboot takes place", "applied on 1 of 1"]);
    assert_eq!(site.releases()[5], "1");
}

#[test]
fn promote_refuses_another_release_than_expected() {
    let site = Simulation::published();
    site.publish_value("2 --to web-0").expect(0);
    site.publish_value("3 --to web-0").expect(0);

    assert_has(&site.roll_out("promote 2").expect(1).stderr, &["--release 2"]);
    assert_has(
        &site.roll_out("promote * --release 2").expect(1).stderr,
        &["the store has release 3"],
    );
    site.roll_out("promote * --release 3 --waves 100%").expect(0);
}

#[test]
fn rollback_prunes_only_what_it_undoes() {
    let site = Simulation::published();
    site.publish_value("extra --to web-0").expect(0);
    site.report(3, News::Orphan("file[/etc/old]"));
    let plan = site.roll_out("rollback --plan").expect(0).stdout;
    assert!(plan.contains("prune on web-0,") && !plan.contains("/etc/old"), "{plan}");

    site.report(0, News::Orphan("file[/etc/old]"));
    let plan = site.roll_out("rollback --plan").expect(0).stdout;
    assert!(plan.contains("prune on web-0,") && !plan.contains("/etc/old"), "{plan}");
}

#[test]
fn halted_pruning_waits_for_the_next_promotion() {
    let site = Simulation::published();
    (1..7).for_each(|host| site.report(host, News::Orphan("file[/etc/old]")));
    site.publish_value("1 --prune --gate false").expect(4);
    assert_has(
        &site.publish_value("2 --to web-0").expect(0).stdout,
        &["release 2 is unfinished; its pruning waits for `promote`"],
    );

    assert_has(
        &site.roll_out("promote --continue").expect(0).stdout,
        &["no host changes"],
    );
    assert_has(
        &site.roll_out("promote * --plan").expect(0).stdout,
        &["prune on web-[2-6]"],
    );
}

#[test]
fn rotation_names_the_stage_that_it_withdraws() {
    let site = Simulation::published();
    site.publish_value("2 --to web-0").expect(0);

    assert_has(
        &site.run("store rotate publish").expect(0).stdout,
        &["had not reached all hosts"],
    );
}

#[test]
fn publisher_with_a_late_clock_fails() {
    let site = Simulation::published();
    (0..7).for_each(|host| site.report(host, News::Age(-31 * DAY.cast_signed())));

    assert_has(&site.publish_value("2").expect(4).stderr, &["30 days behind"]);
}

#[test]
fn rollback_undoes_a_release_that_was_published_twice() {
    let site = Simulation::published();
    site.publish_value("2 --to web-0").expect(0);
    site.roll_out("promote * --gate false").expect(4);
    site.publish_value("2 --gate true").expect(0);

    site.roll_out("rollback --waves 100%").expect(0);
    assert_eq!(site.releases(), ["1"; 7]);
}

#[test]
fn promoted_rollback_continues_no_halted_release() {
    let site = Simulation::published();
    site.publish_value("2 --gate false").expect(4);
    site.publish_value("3 --to web-0").expect(0);
    site.publish_value("4 --to web-0").expect(0);

    site.roll_out("rollback 3").expect(0);
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["3", "1", "1", "1", "1", "1", "1"]);
}
