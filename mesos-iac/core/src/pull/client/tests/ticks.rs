//! The choices of ticks, with a fake worker.

use super::fixture::{DRIFT_SECONDS, FakeHost, OTHER, OWN, PUBLISH, body, ended, key};
use crate::model::run::turns::RoleStatus;
use crate::pull::client::agents::MAX_CRASHES;
use crate::pull::client::choice::MAX_STARTS;
use crate::pull::client::directory::STATE;
use crate::pull::client::enroll::{join_if_new, try_settings};
use crate::pull::client::job::{Findings, Job, JobResult, Task};
use crate::pull::format::{Pause, Progress};
use crate::pull::store::Login;

/// Returns whether the only job, which must apply a release, has a turn.
fn has_turn(jobs: &[Job]) -> bool {
    let [
        Job {
            task: Task::Release(attempt),
            ..
        },
    ] = jobs
    else {
        panic!("{jobs:?}")
    };
    attempt.has_turn
}

#[test]
fn idle_tick_is_one_request_and_writes_nothing() {
    let (mut host, _) = FakeHost::current();
    let [_, copy] = host.directory.copies(STATE);
    std::fs::remove_file(&copy).unwrap();
    host.time += 60;
    assert!(host.tick().is_empty());
    assert_eq!(host.bucket().requests, ["GET head"]);
    assert!(!copy.exists());
}

#[test]
fn bundle_waits_for_its_wave() {
    let (mut host, _) = FakeHost::current();
    host.row.place = 2;
    host.publish("two");
    assert!(host.tick().is_empty());
    host.amend(|release| release.open = 2);
    assert!(has_turn(&host.tick()));
}

#[test]
fn killed_run_continues_in_a_halt_and_without_the_store() {
    let (mut host, _) = FakeHost::current();
    host.publish("two");
    host.tick_with(None);
    assert_eq!(host.report().progress, Progress::Running);
    assert!(host.client().send_farewell().is_err());
    host.halt();
    assert!(has_turn(&host.tick_with(None)));
    host.bucket().is_away = true;
    assert!(has_turn(&host.tick()));
    host.bucket().is_away = false;
    assert!(host.tick().is_empty());
    assert_eq!(host.report().progress, Progress::Applied);
}

#[test]
fn run_that_always_dies_fails() {
    let (mut host, _) = FakeHost::current();
    host.publish("two");
    (0..MAX_STARTS).for_each(|_| assert!(has_turn(&host.tick_with(None))));
    assert!(host.tick().is_empty());
    assert!(matches!(host.report().progress, Progress::Failed(_)));
}

#[test]
fn postponed_bundle_does_not_start_after_a_halt() {
    let (mut host, old) = FakeHost::current();
    host.publish("two");
    host.tick_with(Some(JobResult::Postponed("locked".to_owned())));
    host.halt();
    assert!(host.tick().is_empty());
    assert_eq!(
        (host.report().bundle, host.report().progress),
        (Some(old), Progress::Applied)
    );
}

#[test]
fn run_continues_after_its_reboot() {
    let (mut host, _) = FakeHost::current();
    host.publish("two");
    host.tick_with(Some(ended(Progress::Running)));
    assert_eq!(host.boots.replace(0), 1);
    assert!(host.tick().is_empty(), "the reboot has not happened");
    let jobs = host.tick();
    assert!(matches!(&jobs[0].task, Task::Release(attempt) if attempt.has_turn && attempt.reboots == 1));
}

#[test]
fn failed_bundle_gets_a_turn_only_from_a_new_release() {
    let (mut host, _) = FakeHost::current();
    host.publish("two");
    host.results
        .borrow_mut()
        .extend(vec![Some(ended(Progress::Failed("no".to_owned()))); 2]);
    assert!(has_turn(&host.tick()));
    assert!(host.tick().is_empty());
    assert!(!has_turn(&host.check_drift()));
    host.publish_row();
    assert!(has_turn(&host.tick()));
}

#[test]
fn earlier_bundle_repairs_after_a_revert() {
    let (mut host, bundle) = FakeHost::current();
    host.publish("two");
    host.tick_with(Some(ended(Progress::Reverted("cut off".to_owned()))));
    host.publish_row();
    assert_eq!(
        host.check_drift(),
        [Job {
            bundle,
            task: Task::Repair
        }]
    );
    assert!(matches!(host.report().progress, Progress::Reverted(_)));
}

#[test]
fn paused_host_only_plans_until_the_pause_ends() {
    let (mut host, bundle) = FakeHost::current();
    let pause = Pause {
        is_freeze: false,
        author: "user".to_owned(),
        reason: "swap".to_owned(),
        until: host.time + DRIFT_SECONDS + 1,
    };
    host.head.pauses.insert(host.row.id, pause.clone());
    host.publish("two");
    assert_eq!(
        host.check_drift(),
        [Job {
            bundle,
            task: Task::Plan
        }]
    );
    assert_eq!(host.report().pause, Some(pause));
    host.time += 1;
    assert!(has_turn(&host.tick()));
}

#[test]
fn clock_that_is_set_back_stops_neither_checks_nor_reports() {
    let (mut host, bundle) = FakeHost::current();
    host.settings.repairs_drift = false;
    host.save_settings();
    let number = host.report().number;
    host.time /= 2;
    assert_eq!(
        host.tick(),
        [Job {
            bundle,
            task: Task::Plan
        }]
    );
    assert!(host.report().number > number);
}

#[test]
fn roll_call_is_answered_once_with_fresh_health() {
    let mut host = FakeHost::enrolled();
    let findings = Findings {
        roles: [("app".to_owned(), RoleStatus::default())].into(),
        ..Findings::default()
    };
    host.results
        .borrow_mut()
        .extend(vec![Some(JobResult::Ended(Progress::Applied, Box::new(findings))); 3]);
    let bundle = host.publish("one");
    host.tick();
    (host.row.place, host.row.is_watched) = (0, true);
    host.publish_row();
    assert_eq!(
        host.tick(),
        [Job {
            bundle,
            task: Task::Health
        }]
    );
    assert_eq!(host.report().seen, host.head.version);
    host.sign(PUBLISH);
    assert_eq!(
        host.tick(),
        [Job {
            bundle,
            task: Task::Health
        }]
    );
    assert_eq!(host.bucket().requests, ["GET head", "GET keys/2"]);
    host.amend(|release| release.is_complete = true);
    assert!(host.tick().is_empty());
}

#[test]
fn new_login_is_used_only_if_it_works() {
    let (mut host, _) = FakeHost::current();
    for (password, works) in [("wrong", false), ("right", true)] {
        host.header.login = Some(Login {
            user: "hosts".to_owned(),
            password: password.to_owned(),
        });
        host.publish(password);
        host.tick();
        host.tick();
        assert_eq!(
            (host.client().login().is_some(), host.report().problem.is_none()),
            (works, works)
        );
    }
}

#[test]
fn broken_agent_fails_the_release_and_can_be_replaced() {
    let (mut host, _) = FakeHost::current();
    let first = host.report().agent;
    let has_failed = |host: &FakeHost| {
        host.tick().is_empty() && matches!(host.report().progress, Progress::Failed(_)) && host.report().agent == first
    };
    host.use_agent("broken");
    host.publish("two");
    assert!(has_failed(&host));
    host.use_agent("crashes later");
    host.publish("three");
    assert!(has_turn(&host.tick()));
    (1..=MAX_CRASHES).for_each(|count| assert_eq!(host.client().rescue().unwrap(), count == MAX_CRASHES));
    assert!(has_failed(&host));
    let repaired = host.use_agent("repaired");
    host.publish("four");
    assert!(has_turn(&host.tick()));
    assert_eq!(
        (host.report().agent, host.report().progress),
        (Some(repaired), Progress::Applied)
    );
}

#[test]
fn cloned_member_joins_with_the_proven_bundle() {
    let mut host = FakeHost::enrolled();
    host.settings.pool_key = Some(key(OTHER).expose());
    host.save_settings();
    (host.row.id, host.row.place) = (key(OTHER).public().row_id(), 0);
    let proven = host.publish_to(OTHER, &body("one", false));
    host.row.proven = Some(proven);
    host.publish_to(OTHER, &body("two", false));
    host.halt();
    assert_eq!(host.tick()[0].bundle, proven);
    host.machine = "clone";
    assert!(join_if_new(&host, &host.directory).unwrap());
    assert_ne!(host.client().keys.own.public(), key(OWN).public());
    assert_eq!(host.tick()[0].bundle, proven);
    host.amend(|release| (release.halted, release.is_complete) = (None, true));
    assert!(host.tick().is_empty(), "a member changes only with its own row");
}

#[test]
fn member_takes_a_login_that_is_newer_than_its_script() {
    for is_script_older in [true, false] {
        let mut host = FakeHost::enrolled();
        host.settings.pool_key = Some(key(OTHER).expose());
        (host.row.id, host.row.place) = (key(OTHER).public().row_id(), 0);
        host.header.login = Some(Login {
            user: "hosts".to_owned(),
            password: "right".to_owned(),
        });
        host.publish_to(OTHER, &body("one", false));
        host.amend(|release| release.is_complete = true);
        if !is_script_older {
            host.settings.floor = host.head.version;
        }
        host.save_settings();
        assert_eq!(host.tick().len(), 1);
        assert_eq!(host.client().login().is_some(), is_script_older);
    }
}

#[test]
fn member_keeps_its_bundle_until_a_script_has_another() {
    const ROTATED: u8 = 6;
    let mut host = FakeHost::enrolled();
    let publish = |host: &mut FakeHost, pool: u8| {
        (host.row.id, host.row.place) = (key(pool).public().row_id(), 0);
        host.publish_to(pool, &body("one", false));
        host.amend(|release| release.is_complete = true);
        host.tick();
        host.client().state.problem
    };
    host.settings.pool_key = Some(key(OTHER).expose());
    host.save_settings();
    assert_eq!(publish(&mut host, OTHER), None);
    assert_eq!(publish(&mut host, OTHER), None, "a member needs no row of its own");

    let refusal = |host: &FakeHost, pool: u8, step: u64| {
        let mut script = host.settings.clone();
        (script.pool_key, script.floor.step) = (Some(key(pool).expose()), step);
        try_settings(host, &host.directory, script)
            .err()
            .map(|error| error.to_string())
    };
    assert_eq!(refusal(&host, OTHER, 1), None);
    assert!(refusal(&host, OTHER, 0).unwrap().contains("a newer script"));
    assert!(refusal(&host, ROTATED, 1).unwrap().contains("no bundle"));
    assert!(publish(&mut host, ROTATED).unwrap().contains("new join script"));
    assert_eq!(refusal(&host, ROTATED, 1), None);
}

#[test]
fn findings_of_a_newer_agent_stay_readable() {
    let json = r#"{"roles":{"app":{"new":1}},"plan":{"new":1},"unchanged":3,"new":1}"#;
    assert_eq!(
        serde_json::from_str::<Findings>(json).unwrap(),
        Findings {
            unchanged: 3,
            ..Findings::default()
        }
    );
}
