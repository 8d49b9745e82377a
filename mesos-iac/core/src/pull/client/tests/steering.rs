//! Freezes, windows and soaks hold a host, by the clock of the store.

use super::fixture::{DRIFT_SECONDS, FakeHost, PUBLISH, ended};
use crate::pull::client::agents::{MAX_CRASHES, TRIAL_TICKS};
use crate::pull::client::job::{Job, Task};
use crate::pull::format::{DAY, EarlierRelease, Pause, Progress};
use crate::pull::store::Login;
use crate::state::pushes::PushLog;

fn pause(until: u64) -> Pause {
    Pause {
        is_freeze: false,
        author: "user".to_owned(),
        reason: "sale".to_owned(),
        until,
    }
}

fn tasks(jobs: &[Job]) -> Vec<&'static str> {
    let name = |job: &Job| match &job.task {
        Task::Release(attempt) if attempt.defers_reboots => "release without a reboot",
        Task::Release(_) => "release",
        Task::Repair => "repair",
        Task::Plan => "plan",
        Task::Health => "health",
    };
    jobs.iter().map(name).collect()
}

/// Makes the clock of the host lag behind that of the store.
fn set_back(host: &mut FakeHost, seconds: i64) {
    (host.time, host.clock_offset) = (host.time.saturating_add_signed(-seconds), seconds);
}

/// Gives the next release a window that opens two hours after the start of a test.
#[cfg(feature = "controller")]
fn add_window(host: &mut FakeHost, is_for_reboots: bool) {
    let cluster = crate::prelude::Cluster::new("shop").hosts(crate::prelude::host("web"));
    let cluster = cluster.change_window("web", "02:00-03:00 UTC").build().unwrap();
    let mut window = crate::pull::format::Window::new(&cluster.windows[0], host.time);
    window.is_for_reboots = is_for_reboots;
    (host.course.windows, host.row.windows) = (vec![window], vec![0]);
}

#[test]
fn freeze_stops_releases_and_repairs_unless_overridden() {
    let (mut host, _) = FakeHost::current();
    host.head.freeze = Some(Pause {
        is_freeze: true,
        ..pause(Pause::ENDLESS)
    });
    host.row.is_watched = true;
    host.publish("two");
    assert_eq!(tasks(&host.check_drift()), ["plan"]);
    host.amend(|release| (release.course.overrides, release.open) = (true, 0));
    assert_eq!(tasks(&host.check_drift()), ["plan"]);
    let pushes = PushLog::of(&host.directory.state);
    assert_eq!(pushes.describe_pause().unwrap(), "frozen by user: sale");
    host.amend(|release| release.open = 1);
    assert_eq!(tasks(&host.tick()), ["release"]);
    host.amend(|release| release.is_complete = true);
    assert_eq!(tasks(&host.check_drift()), ["plan"]);
    host.head.freeze = None;
    host.sign(PUBLISH);
    assert_eq!(tasks(&host.tick()), ["repair"]);
}

#[test]
fn wrong_clock_ends_neither_a_head_nor_a_pause() {
    for behind in [5 * 3600, -5 * 3600, -40 * DAY.cast_signed()] {
        let (mut host, _) = FakeHost::current();
        let start = host.time;
        host.head.pauses.insert(host.row.id, pause(start + 60));
        set_back(&mut host, behind);
        host.publish("two");
        assert_eq!(tasks(&host.tick()), ["plan"]);
        let report = host.report();
        assert_eq!(
            (report.time, report.clock_offset, report.problem),
            (start, behind, None)
        );
        host.time += 60;
        assert_eq!(tasks(&host.tick()), ["release"]);
    }
}

#[test]
#[cfg(feature = "controller")]
fn change_window_follows_the_clock_of_the_store() {
    let (mut host, _) = FakeHost::current();
    add_window(&mut host, false);
    set_back(&mut host, -2 * 3600);
    host.publish("two");
    assert_eq!(tasks(&host.tick()), ["plan"]);
    host.time += 2 * 3600;
    assert_eq!(tasks(&host.tick()), ["release"]);
    host.time += 3600 - DRIFT_SECONDS;
    assert_eq!(tasks(&host.check_drift()), ["plan"]);
}

#[test]
#[cfg(feature = "controller")]
fn reboot_waits_for_its_window_and_a_new_turn() {
    let (mut host, _) = FakeHost::current();
    add_window(&mut host, true);
    host.publish("two");
    assert_eq!(tasks(&host.tick()), ["release without a reboot"]);
    host.time += 2 * 3600;
    assert_eq!(tasks(&host.tick()), ["repair"]);
    host.row.repeats = true;
    host.publish_row();
    assert_eq!(tasks(&host.tick()), ["release"]);
    assert!(host.tick().is_empty());
}

#[test]
fn due_reboot_needs_no_change_window() {
    let (mut host, _) = FakeHost::current();
    add_window(&mut host, true);
    let cluster = crate::prelude::Cluster::new("shop").hosts(crate::prelude::host("web"));
    let cluster = cluster.change_window("web", "09:00-10:00 UTC").build().unwrap();
    host.course
        .windows
        .push(crate::pull::format::Window::new(&cluster.windows[0], host.time));
    host.row.windows.push(1);
    host.time += 2 * 3600;
    host.row.repeats = true;

    for (reboots, task) in [(false, "plan"), (true, "release")] {
        host.row.reboots = reboots;
        host.publish_row();
        assert_eq!(tasks(&host.tick()), [task]);
    }
}

#[test]
fn soaking_host_repairs_nothing() {
    let (mut host, _) = FakeHost::current();
    host.course.soaks = true;
    host.publish("two");
    host.tick();
    assert_eq!(tasks(&host.check_drift()), ["plan"]);
}

#[test]
fn agent_that_has_long_worked_is_not_replaced() {
    let (mut host, _) = FakeHost::current();
    let agent = Some(host.use_agent("second agent"));
    host.publish("two");
    (0..TRIAL_TICKS).for_each(|_| drop(host.tick()));
    (0..MAX_CRASHES).for_each(|_| assert!(!host.client().rescue().unwrap()));
    host.tick();
    assert_eq!(
        (host.report().agent, host.report().progress),
        (agent, Progress::Applied)
    );
}

#[test]
fn push_sees_the_pause_of_the_latest_tick() {
    let (mut host, _) = FakeHost::current();
    host.head.pauses.insert(host.row.id, pause(crate::pull::now() + DAY));
    host.sign(PUBLISH);
    host.tick();
    let pushes = PushLog::of(&host.directory.state);
    assert_eq!(pushes.describe_pause().unwrap(), "paused by user: sale");
}

#[test]
fn going_back_brings_a_missed_login_but_no_replaced_one() {
    let (mut host, _) = FakeHost::current();
    for (given, is_rollback, used) in [("a:1", false, "a:1"), ("a:2", true, "a:2"), ("a:1", true, "a:2")] {
        (host.header.login, host.course.is_rollback) = (Login::parse(given), is_rollback);
        host.publish(given);
        host.tick();
        assert_eq!(host.client().login(), Login::parse(used).as_ref());
    }
}

#[test]
fn outage_in_the_trial_of_an_agent_is_no_failure() {
    let (mut host, _) = FakeHost::current();
    host.use_agent("meets an outage");
    host.publish("two");
    assert!(host.tick().is_empty());
    assert_eq!(host.report().progress, Progress::Running);
    assert!(host.report().problem.unwrap().contains("waits: 503"));
}

#[test]
fn going_back_brings_no_login_from_before_the_enrollment() {
    let (mut host, object) = FakeHost::current();
    (host.settings.login, host.settings.floor) = (Login::parse("a:new"), host.head.version);
    host.save_settings();
    (host.header.login, host.course.is_rollback) = (Login::parse("a:stolen"), true);
    host.course.previous = Some(EarlierRelease {
        number: 1,
        index: object,
        manifest: object,
    });
    host.publish("earlier");
    assert_eq!(tasks(&host.tick()), ["release"]);
    assert_eq!(host.client().login(), Login::parse("a:new").as_ref());
}

#[test]
fn interrupted_host_starts_no_other_bundle_in_a_freeze() {
    let (mut host, _) = FakeHost::current();
    let interrupted = host.publish("two");
    host.tick_with(None);
    host.head.freeze = Some(Pause {
        is_freeze: true,
        ..pause(Pause::ENDLESS)
    });
    host.publish("three");
    host.amend(|release| release.is_complete = true);
    assert_eq!(tasks(&host.tick()), ["release"]);
    host.tick();
    assert_eq!(
        (host.report().bundle, host.report().progress),
        (Some(interrupted), Progress::Applied)
    );
}

#[test]
fn override_of_another_stage_retries_no_failed_bundle() {
    let (mut host, _) = FakeHost::current();
    host.publish("two");
    host.tick_with(Some(ended(Progress::Failed("no space".to_owned()))));
    host.head.freeze = Some(Pause {
        is_freeze: true,
        ..pause(Pause::ENDLESS)
    });
    (host.row.place, host.row.is_watched, host.course.overrides) = (2, true, true);
    host.publish_row();
    assert_eq!(tasks(&host.check_drift()), ["plan"]);
    host.amend(|release| release.open = 2);
    assert_eq!(tasks(&host.tick()), ["release"]);
}
