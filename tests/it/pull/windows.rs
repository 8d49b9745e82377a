//! Windows for changes and for reboots, with simulated hosts.

use super::simulation::{Simulation, assert_has};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;

const OPEN: &str = "00:00-24:00 Europe/Berlin";

/// Returns a window that stays closed for more than a day.
pub(super) fn closed_window() -> String {
    let days = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() / (24 * 3600);
    let day = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"][usize::try_from(days % 7).unwrap()];
    format!("{day} 09:00-10:00 UTC")
}

#[test]
fn rollout_stops_at_a_closed_window() {
    let (mut site, window) = (Simulation::published(), closed_window());
    site.variables.insert("CHANGE_WINDOW", window.clone());
    let closed = format!("the change window `{window}` is closed until ");
    let publish = "publish --set simulated.release=2";
    assert_has(
        &site.roll_out(&format!("{publish} --plan")).expect(0).stdout,
        &["note: web-[4-6]: ", &closed],
    );
    assert_has(
        &site.roll_out(publish).expect(3).stdout,
        &["applied on 4 of 7", &closed],
    );
    assert_eq!(site.releases(), ["2", "2", "2", "2", "1", "1", "1"]);
    assert_has(&site.status("web-4").expect(0).stdout, &[&closed]);
    site.roll_out("promote --continue --notify 'cat >notice'").expect(3);
    assert_has(&site.lab.read("notice"), &[r#""result":"waiting""#]);
    site.roll_out("promote --continue --override").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
    assert_has(&site.status("").stdout, &["promote", "--override"]);
}

#[test]
fn open_window_changes_no_bundle() {
    let mut site = Simulation::published();
    site.variables.insert("CHANGE_WINDOW", OPEN.to_owned());
    assert_has(&site.roll_out("publish").expect(0).stdout, &["no host changes"]);
    site.roll_out("publish --set simulated.release=2").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn due_reboot_waits_for_its_window() {
    let mut site = Simulation::enrolled();
    site.variables.insert("REBOOT_WINDOW", closed_window());
    site.roll_out("publish --waves 100%").expect(0);
    site.report(2, News::DueReboot);
    assert_has(
        &site.status("").expect(0).stdout,
        &["a reboot is due; the reboot window"],
    );
    assert_has(
        &site.roll_out("promote --continue").expect(0).stdout,
        &["note: web-2: a reboot is due", "is current"],
    );
    site.variables.insert("REBOOT_WINDOW", OPEN.to_owned());
    assert_has(
        &site.roll_out("publish").expect(0).stdout,
        &["note: web-2: a due reboot takes place", "applied on 1 of 1"],
    );
    site.report(3, News::DueReboot);
    assert_has(
        &site.roll_out("promote --continue").expect(0).stdout,
        &["note: web-3: a due reboot takes place"],
    );
    assert_eq!(site.column("", "state"), ["current"; 7]);
}

#[test]
fn apply_names_a_closed_window_before_it_connects() {
    let mut site = Simulation::enrolled();
    site.variables.insert("CHANGE_WINDOW", closed_window());
    let apply = "apply --limit web-[3-4] --agent /bin/true --ssh-config none";
    assert_has(
        &site.run_with_secret(apply).expect(1).stderr,
        &["web-4: the change window", "--override"],
    );
    let passed = site.run_with_secret(&format!("{apply} --override")).expect(5);
    assert_has(&passed.stderr, &["`--override` ignores a window: web-4"]);
}

#[test]
fn invalid_window_is_an_error_of_the_definition() {
    let mut site = Simulation::enrolled();
    for (window, message) in [
        ("", "expected days, times and a time zone"),
        ("Mon 09:00-16:00", "expected days, times and a time zone"),
        ("Mon 09:00-16:00 CEST", "unknown time zone"),
        ("Mo 09:00-16:00 UTC", "invalid day"),
        ("Mon 9-16 UTC", "invalid times"),
        ("Mon 09:00-09:00 UTC", "invalid times"),
        ("Mon 09:00-24:01 UTC", "invalid times"),
    ] {
        site.variables.insert("CHANGE_WINDOW", window.to_owned());
        assert_has(&site.run("check").expect(1).stderr, &[message, "simulated_pull.rs"]);
    }
}

#[test]
fn publish_restores_windows_that_the_head_has_lost() {
    let mut site = Simulation::enrolled();
    site.variables.insert("CHANGE_WINDOW", OPEN.to_owned());
    site.roll_out("publish --waves 100%").expect(0);
    site.fleet
        .edit_head(|head| head["release"]["course"] = serde_json::json!({}))
        .unwrap();
    site.roll_out("publish").expect(0);
    assert_has(
        &String::from_utf8_lossy(&std::fs::read(site.object("head")).unwrap()),
        &[OPEN],
    );
}

#[test]
fn wave_soaks_once_although_the_window_is_closed() {
    let mut site = Simulation::published();
    site.variables.insert("CHANGE_WINDOW", closed_window());
    site.roll_out("publish --set simulated.release=2 --soak 1s --waves 100%")
        .expect(3);
    assert!(
        !site
            .roll_out("promote --continue")
            .expect(3)
            .stdout
            .contains("stay healthy")
    );
}

#[test]
fn end_of_a_window_is_shown_and_makes_a_due_reboot() {
    let mut site = Simulation::enrolled();
    site.variables.insert("REBOOT_WINDOW", closed_window());
    site.roll_out("publish --waves 100%").expect(0);
    site.report(2, News::DueReboot);
    site.variables.remove("REBOOT_WINDOW");
    assert_has(
        &site.roll_out("publish").expect(0).stdout,
        &["all windows end", "web-2: a due reboot takes place"],
    );
}
