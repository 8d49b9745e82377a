//! `halt`, `freeze` and `rollback`, with simulated hosts.

use super::simulation::{Simulation, assert_has};
use mesos_iac::testing::simulated_hosts::{SimulatedFleet, SimulatedNews as News};
use std::time::Duration;

#[test]
fn halt_ends_a_running_publisher() {
    let site = Simulation::published();
    assert_has(&site.run("halt").expect(0).stdout, &["no rollout is running"]);
    let output = std::thread::scope(|scope| {
        let publisher =
            scope.spawn(|| site.roll_out("publish --set simulated.release=2 --soak 5m --notify 'cat >notice'"));
        let has_first_wave = |release: serde_json::Value| release["release"] == 2 && release["waves"] == 1;
        while !publisher.is_finished() && !has_first_wave(site.release()) {
            std::thread::sleep(Duration::from_millis(100));
        }
        assert_has(
            &site.run("halt --reason errors").expect(0).stdout,
            &["halted release 2"],
        );
        publisher.join().unwrap()
    });
    assert_has(
        &output.expect(4).stderr,
        &["halted by ", ": errors", "promote --continue"],
    );
    assert_has(&site.lab.read("notice"), &[r#""result":"halted""#]);
    assert_eq!(site.releases()[1..], ["1"; 6]);
    site.roll_out("promote --continue --soak 1s --undo halt").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn halted_rollout_fails_the_status_without_a_failed_host() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --no-wait").expect(3);
    site.run("halt").expect(0);
    let status = site.status("").expect(4).stdout;
    assert!(
        status.contains("rollout: halted") && !status.contains("failed"),
        "{status}"
    );
}

#[test]
fn freeze_holds_all_hosts_until_an_override_or_its_end() {
    let mut site = Simulation::published();
    site.fleet.join("workers", &["one"]).unwrap();
    site.run("freeze --reason sale").expect(0);
    site.fleet.tick().unwrap();
    assert_eq!(site.column("", "state"), ["paused"; 8]);
    let before = site.objects();
    assert_has(
        &site.roll_out("publish --set simulated.release=2").expect(1).stderr,
        &["has frozen all hosts: sale", "--override"],
    );
    assert_eq!(site.objects(), before);
    site.roll_out("publish --set simulated.release=2 --override").expect(0);
    assert_eq!(site.releases(), ["2"; 8]);
    assert_has(&site.status("").stdout, &["--override", "8 paused"]);
    site.roll_out("rollback").expect(1);
    site.run("unfreeze").expect(0);
    site.roll_out("rollback").expect(0);
    assert_eq!(site.releases(), ["1"; 8]);
}

#[test]
fn rollback_needs_no_old_checkout_and_repeats_safely() {
    let mut site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    site.fleet.failure = Some("no space".to_owned());
    for release in [3, 4] {
        site.roll_out(&format!("publish --set simulated.release={release}"))
            .expect(4);
    }
    site.fleet.failure = None;
    let output = site.roll_out("rollback --set simulated.release=invalid").expect(0);
    assert_has(&output.stdout, &["going back to release 2", "applied on 1 of 1"]);
    assert_has(&site.roll_out("rollback").expect(1).stderr, &["is undone already"]);
    assert_eq!(site.releases(), ["2"; 7]);
    site.roll_out("rollback 1 --to web-3").expect(0);
    assert_eq!(site.releases(), ["2", "2", "2", "1", "2", "2", "2"]);
}

#[test]
fn rollback_says_what_it_cannot_undo() {
    let mut site = Simulation::published();
    site.variables.insert("TOKEN", "new-token".to_owned());
    site.roll_out("publish --set simulated.release=extra --waves 100%")
        .expect(0);
    let before = site.objects();
    let plan = site.roll_out("rollback --plan").expect(0).stdout;
    assert_has(
        &plan,
        &[
            "prune on ",
            "  - file[/etc/extra]",
            "and data stay: command[migrate]",
            "secrets get their earlier values: env:TOKEN",
        ],
    );
    assert_eq!(site.objects(), before);
}

#[test]
fn rollback_to_a_lost_bundle_changes_nothing() {
    let site = Simulation::published();
    let objects = site.objects();
    let (first, _) = objects
        .iter()
        .find(|(_, object)| site.fleet.hosts[2].open_bundle(object).is_some())
        .unwrap();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    std::fs::remove_file(first).unwrap();
    assert_has(
        &site.roll_out("rollback").expect(1).stderr,
        &["has lost a part", "run `publish`"],
    );
    assert_eq!(site.release()["release"], 2);
}

#[test]
fn rollback_ignores_releases_of_a_replaced_key() {
    let site = Simulation::published();
    site.run("store rotate publish").expect(0);
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    site.roll_out("rollback").expect(1);
    assert_has(&site.roll_out("rollback 1").expect(1).stderr, &["current publish key"]);
}

#[test]
fn freeze_hides_no_failure_and_no_old_agent() {
    let site = Simulation::published();
    site.run("freeze --reason sale --for 14d").expect(0);
    site.fleet.tick().unwrap();
    site.report(1, News::OldAgent(0));
    assert_has(
        &site.status("").expect(0).stdout,
        &["in a freeze by", "the agent ignores a freeze"],
    );
    site.report(2, News::UnhealthyRole("web"));
    site.status("").expect(4);
}

#[test]
fn freeze_with_a_length_ends_by_itself() {
    let site = Simulation::published();
    let now = || std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let before = now();
    site.run("freeze --for 1h").expect(0);
    let until = site.release()["freeze"]["until"].as_u64().unwrap();
    assert!((before..=now()).contains(&(until - 3600)), "{until}");
    site.roll_out("publish --set simulated.release=2").expect(1);

    site.run("unfreeze").expect(0);
    site.run("freeze --for 1s --reason brief").expect(0);
    let head = std::fs::read(site.object("head")).unwrap();
    assert_has(&String::from_utf8_lossy(&head), &[r#""reason":"brief""#]);
    std::thread::sleep(Duration::from_secs(1));
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
}

#[test]
fn rollback_skips_a_release_without_new_bundles() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    site.report(1, News::Orphan("file[/etc/extra]"));
    site.roll_out("publish --set simulated.release=2 --prune").expect(0);
    site.roll_out("rollback --waves 100%").expect(0);
    assert_eq!(site.releases(), ["1"; 7]);
}

#[test]
fn new_member_joins_with_the_bundle_of_a_rollback() {
    let mut site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    site.roll_out("rollback --no-wait").expect(3);
    site.fleet.join("workers", &["one"]).unwrap();
    assert_eq!(site.releases()[7], "1");
}

#[test]
fn host_that_cannot_go_back_is_never_promoted() {
    let mut site = Simulation::published();
    let new = SimulatedFleet::enroll(&site.lab.path(".machines"), "simulated", None, &["web-7".to_owned()]);
    site.fleet.hosts.extend(new.unwrap().hosts);
    site.roll_out("publish --set simulated.release=2 --to web-0").expect(0);
    assert_has(
        &site.roll_out("rollback").expect(3).stdout,
        &["cannot undo on web-7", "cannot go back: 1"],
    );
    assert_has(&site.roll_out("promote *").expect(3).stdout, &["cannot undo on web-7"]);
    assert_has(
        &site.status("").expect(0).stdout,
        &["web-7      behind: the host cannot go back"],
    );
    assert_eq!(site.releases(), ["1", "1", "1", "1", "1", "1", "1", "-"]);
    site.roll_out("publish").expect(0);
    assert_eq!(site.releases(), ["1"; 8]);
}

#[test]
fn rollback_of_only_a_new_host_names_the_reason() {
    let mut site = Simulation::published();
    let new = SimulatedFleet::enroll(&site.lab.path(".machines"), "simulated", None, &["web-7".to_owned()]);
    site.fleet.hosts.extend(new.unwrap().hosts);
    site.publish_value("2").expect(0);

    let output = site.roll_out("rollback --to web-7").expect(1);
    assert_has(&output.stderr, &["the selected hosts must keep their bundles"]);
    assert_has(&output.stdout, &["cannot undo on web-7", "no bundle for this key"]);
    assert_eq!(site.releases(), ["2"; 8]);
}

#[test]
fn cleaning_keeps_the_release_of_a_rollback() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    site.clean_after_a_month();
    site.roll_out("rollback --waves 100%").expect(0);
    assert_eq!(site.releases(), ["1"; 7]);
}

#[test]
fn complete_release_stays_a_target_after_a_halted_reboot() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    site.report(1, News::DueReboot);
    site.roll_out("promote --continue --no-wait").expect(3);
    site.run("halt").expect(0);
    site.publish_value("3 --undo halt").expect(0);
    assert_has(
        &site.roll_out("rollback --plan").expect(0).stdout,
        &["going back to release 2"],
    );
    site.roll_out("publish --set simulated.release=4 --waves 100%")
        .expect(0);
    site.roll_out("rollback 2 --waves 100%").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn unfinished_rollback_stays_in_its_stage() {
    let mut site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    assert_has(
        &site.roll_out("rollback --to web-[0-1] --no-wait").expect(3).stdout,
        &["run `promote --continue`"],
    );
    site.fleet.join("workers", &["one"]).unwrap();
    site.roll_out("promote --continue").expect(0);
    assert_eq!(site.releases(), ["1", "1", "2", "2", "2", "2", "2", "2"]);
}

#[test]
fn promoted_rollback_prunes_nothing_unasked() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    site.report(5, News::Orphan("file[/etc/extra]"));
    site.roll_out("publish --set simulated.release=3 --prune --no-wait")
        .expect(3);
    site.run("halt").expect(0);
    site.roll_out("rollback --to web-0").expect(0);
    let output = site.roll_out("promote *").expect(0).stdout;
    assert!(!output.contains("prune on"), "{output}");
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn release_with_a_halted_promotion_is_no_target() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --to web-0").expect(0);
    site.roll_out("promote * --no-wait").expect(3);
    site.run("halt").expect(0);
    site.publish_value("3 --undo halt").expect(0);
    assert_has(&site.roll_out("rollback 2").expect(1).stderr, &["no complete release"]);
    site.roll_out("rollback --waves 100%").expect(0);
    // Only the stage has completed release 2.
    assert_eq!(site.releases(), ["2", "1", "1", "1", "1", "1", "1"]);
}
