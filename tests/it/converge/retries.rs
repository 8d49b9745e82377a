//! Tests that failed resources and refreshes are retried as often as the definition allows.

use mesos_iac::UnitAction;
use mesos_iac::converge::{Control, ConvergeOptions, Event, Outcome, RefreshOutcome, Summary, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, Sandbox};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

const SHORT_PAUSE: Duration = Duration::from_millis(1);

/// Resource that never changes anything. Its check fails until a file exists.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "it.late", key = name)]
struct AwaitedFile {
    name: String,
    file: String,
}

impl Converge for AwaitedFile {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let path = AbsPath::new(&self.file)?;
        match system.entry(&path)? {
            Some(_) => Ok(Check::NoChange),
            None => Err(Error::message("the service is not up yet")),
        }
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

/// Role with a configuration file, a service and an [`AwaitedFile`] resource. Each is retried up to `limit` times.
#[derive(Role, Clone)]
#[role(name = "retries")]
struct RetryingRole {
    limit: u32,
    pause: Duration,
}

impl Declares for RetryingRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = cx.add(file("/etc/a.conf").content("a\n").retry(self.limit, self.pause));
        cx.add(service("a").restart_on(config).retry(self.limit, self.pause));
        let late = AwaitedFile {
            name: "late".to_owned(),
            file: "/run/late".to_owned(),
        };
        let late = cx.add(late.retry(self.limit, self.pause));
        cx.add(file("/etc/b.conf").content("b\n").after(late));
        Ok(())
    }
}

fn catalog(limit: u32, pause: Duration) -> Catalog {
    let cluster = Cluster::new("x").hosts(host("a").role(RetryingRole { limit, pause }));
    cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog
}

/// Returns a fake host on which `a.service` is running.
fn host_with_running_service() -> FakeSystem {
    let system = FakeSystem::new();
    system.control_unit("a.service", UnitAction::Start).unwrap();
    system
}

fn apply_catalog(catalog: &Catalog, system: &dyn System, control: Control) -> (Summary, Vec<Event>) {
    let options = ConvergeOptions {
        control,
        ..ConvergeOptions::default()
    };
    let mut events = Vec::new();
    let summary = converge(catalog, system, &mut Store::in_memory(), &options, &mut |event| {
        events.push(event);
    });
    (summary, events)
}

fn format_retries(events: &[Event]) -> Vec<String> {
    let retries = events.iter().filter_map(|event| match event {
        Event::Retrying { id, nth, of, .. } => Some(format!("{id} {nth}/{of}")),
        _ => None,
    });
    retries.collect()
}

fn outcome<'e>(events: &'e [Event], wanted: &str) -> &'e Outcome {
    let outcome = events.iter().find_map(|event| match event {
        Event::ResourceFinished { id, outcome, .. } if id.to_string() == wanted => Some(outcome),
        _ => None,
    });
    outcome.unwrap_or_else(|| panic!("{wanted} in {events:?}"))
}

#[test]
fn failed_change_and_refresh_are_retried() {
    for (nth, retry) in [(1, "file[/etc/a.conf] 1/2"), (3, "service[a] 1/2")] {
        let system = host_with_running_service().with_file(&AbsPath::new("/run/late").unwrap(), "");
        let system = system.failing_at(nth);
        let (summary, events) = apply_catalog(&catalog(2, SHORT_PAUSE), &system, Control::new());
        assert_eq!(format_retries(&events), [retry], "{events:#?}");
        assert!(summary.is_success(), "{summary:?}");
        assert_eq!(system.text("/etc/a.conf").as_deref(), Some("a\n"));
        assert!(events.iter().any(|event| matches!(
            event,
            Event::RefreshFinished {
                outcome: RefreshOutcome::Done,
                ..
            }
        )));
    }
}

#[test]
fn nothing_is_retried_with_limit_zero() {
    let system = host_with_running_service().failing_at(1);
    let (summary, events) = apply_catalog(&catalog(0, SHORT_PAUSE), &system, Control::new());
    assert!(format_retries(&events).is_empty());
    assert_eq!(summary.failed, 2, "{summary:?}");
}

#[test]
fn resource_fails_after_its_last_retry() {
    let (_, events) = apply_catalog(&catalog(3, SHORT_PAUSE), &host_with_running_service(), Control::new());
    let late = "it.late[late]";
    assert_eq!(format_retries(&events), [1, 2, 3].map(|nth| format!("{late} {nth}/3")));
    assert!(matches!(outcome(&events, late), Outcome::Failed(reason) if reason.contains("is not up yet")));
    assert!(matches!(outcome(&events, "file[/etc/b.conf]"), Outcome::Skipped { .. }));
}

#[test]
fn stopped_run_does_not_wait_for_a_retry() {
    let control = Control::new();
    let stopping = control.clone();
    let started = Instant::now();
    let thread = std::thread::spawn(move || {
        std::thread::sleep(Duration::from_millis(200));
        stopping.stop();
    });
    // A fake host normally skips the pause between attempts, but this test needs the pause. As a side effect,
    // `with_real_http` makes the fake host count as a real one.
    let system = host_with_running_service().with_real_http();
    let (summary, _) = apply_catalog(&catalog(1, Duration::from_secs(600)), &system, control);
    thread.join().unwrap();
    assert!(
        summary.stopped && started.elapsed() < Duration::from_secs(60),
        "{summary:?}"
    );
}

#[test]
fn simulated_hosts_retry_without_a_pause() {
    let pause = Duration::from_secs(30);
    let (catalog, directory) = (catalog(1, pause), tempfile::tempdir().unwrap());
    let sandbox = Sandbox::open(directory.path(), &catalog, true).unwrap();
    for system in [&host_with_running_service() as &dyn System, &sandbox] {
        let started = Instant::now();
        let (_, events) = apply_catalog(&catalog, system, Control::new());
        assert_eq!(format_retries(&events), ["it.late[late] 1/1"]);
        assert!(started.elapsed() < pause);
    }
}

#[test]
fn invalid_retry_settings_are_rejected() {
    for (limit, pause, reason) in [
        (1, Duration::MAX, "expected at most"),
        (u32::MAX, SHORT_PAUSE, "expected at most"),
        (1, Duration::from_micros(300), "expected whole milliseconds"),
    ] {
        let cluster = Cluster::new("x")
            .hosts(host("a").role(RetryingRole { limit, pause }))
            .build();
        let error = cluster.unwrap().compile().unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}
