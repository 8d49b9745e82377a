//! The times at which a host checks for drift, reports, and asks again after a refusal.

use super::fixture::{DRIFT_SECONDS, FakeHost, PUBLISH};
use crate::pull::format::DAY;

#[test]
fn drift_is_checked_once_in_each_interval() {
    let (mut host, _) = FakeHost::current();
    for (seconds, jobs) in [(DRIFT_SECONDS - 1, 0), (1, 1), (DRIFT_SECONDS - 1, 0), (1, 1)] {
        host.time += seconds;
        assert_eq!(host.tick().len(), jobs);
    }
}

#[test]
fn host_without_news_reports_hourly() {
    let (mut host, _) = FakeHost::current();
    let start = host.time;
    for (elapsed, reported) in [(3599, 0), (3600, 3600), (7199, 3600), (7200, 7200)] {
        host.time = start + elapsed;
        host.tick();
        assert_eq!(host.report().time, start + reported);
    }
}

#[test]
fn expired_release_runs_after_its_renewal() {
    let (mut host, old) = FakeHost::current();
    let new = host.publish("two");
    host.time = host.head.expires;
    host.tick();
    assert_eq!(host.report().bundle, Some(old));
    host.head.expires += DAY;
    host.sign(PUBLISH);
    host.tick();
    assert_eq!((host.report().bundle, host.report().problem), (Some(new), None));
}
