//! Compares ISO 8601 schedules. Chronos advances a job's schedule with every run. For example, two runs turn
//! `R5/2026-01-01T03:00:00Z/P1D` into `R3/2026-01-03T03:00:00.000Z/P1D`.

use super::iso8601::{Period, SECONDS_PER_DAY, SECONDS_PER_HOUR, Time};

/// Returns whether `current` is the `desired` schedule, either unchanged or advanced by some runs of the job.
///
/// If the job has a time zone (`has_time_zone`), Chronos replaces the UTC offset of the start time with the offset of
/// that zone. This function then ignores the offsets and compares local times. It does the same if the desired start
/// time has no offset.
///
/// For a job whose period includes hours, minutes or seconds, daylight saving time shifts the local times of later runs
/// by an hour. A local start time therefore also matches if it is exactly one hour before or after an expected run.
pub(super) fn is_same_schedule(desired: &str, current: &str, has_time_zone: bool) -> bool {
    if desired == current {
        return true;
    }
    let (Some(desired), Some(current)) = (Schedule::parse(desired), Schedule::parse(current)) else {
        return false;
    };
    let has_valid_count = match (desired.repetitions, current.repetitions) {
        (None, None) => true,
        (Some(desired), Some(current)) => current <= desired,
        _ => false,
    };
    if !has_valid_count || !is_same_period(desired.period, current.period) {
        return false;
    }
    if desired.start.is_empty() {
        // The definition sets no start time, so any start time matches.
        return true;
    }
    let (Some(first), Some(next)) = (Time::parse(desired.start), Time::parse(current.start)) else {
        return false;
    };
    let is_local = has_time_zone || first.offset.is_none();
    let passed = match is_local {
        true => next.local - first.local,
        false => next.unix_timestamp() - first.unix_timestamp(),
    };
    let Some(period) = Period::parse(desired.period) else {
        return false;
    };
    let is_run = |passed: i64| match period {
        // Months and years vary in length, so accept any date from the first run onward. The time of day must match
        // that of the first run, unless the period also has hours, minutes or seconds.
        Period {
            months: 1.., seconds, ..
        } => passed >= 0 && (seconds > 0 || passed % SECONDS_PER_DAY == 0),
        Period { days, seconds, .. } => passed >= 0 && passed % (days * SECONDS_PER_DAY + seconds) == 0,
    };
    let can_shift = is_local && passed > 0 && period.seconds > 0;
    is_run(passed) || can_shift && (is_run(passed - SECONDS_PER_HOUR) || is_run(passed + SECONDS_PER_HOUR))
}

/// Returns whether `current` looks advanced, although the time for those runs has not come. The definition then has
/// an earlier start than before.
pub(super) fn is_ahead_without_runs(desired: &str, current: &str) -> bool {
    let compare = || {
        let (desired, current) = (Schedule::parse(desired)?, Schedule::parse(current)?);
        let (first, next) = (Time::parse(desired.start)?, Time::parse(current.start)?);
        if first.local == next.local || first.unix_timestamp() == next.unix_timestamp() {
            return None;
        }

        // One more day allows for time zones, and for runs that Chronos has queued in advance.
        let Period { months, days, seconds } = Period::parse(current.period)?;
        let last_run = next.unix_timestamp() - (months * 31 + days + 1) * SECONDS_PER_DAY - seconds;
        Some(last_run > super::mesos_api::unix_time().as_secs().cast_signed())
    };
    compare() == Some(true)
}

/// Describes the run that Chronos starts as soon as it gets the schedule, if there can be one. `catches_up` is
/// `true` for Chronos 3, which also makes up for a run that is older than the epsilon.
pub(super) fn describe_immediate_run(schedule: &str, has_time_zone: bool, catches_up: bool) -> Option<&'static str> {
    let schedule = Schedule::parse(schedule).filter(|schedule| schedule.repetitions != Some(0))?;
    if schedule.start.is_empty() {
        return Some("at once, because the start is empty");
    }

    let start = Time::parse(schedule.start)?;
    // The agent has no time zone database. No zone is more than 14 hours from UTC.
    let (start, margin) = match has_time_zone {
        true => (start.local, 14 * SECONDS_PER_HOUR),
        false => (start.unix_timestamp(), 0),
    };
    let passed = super::mesos_api::unix_time().as_secs().cast_signed() - start;

    (passed >= -margin).then_some(match catches_up {
        true if passed >= margin => "at once, because the start is past",
        true => "at once, if the start is past in its time zone",
        false => "at once, if a run was due within the epsilon",
    })
}

/// Returns whether two periods are equal, such as `PT15M` and `P0DT0H15M0S`.
pub(super) fn is_same_period(desired: &str, current: &str) -> bool {
    let parsed = Period::parse(desired);
    desired == current || parsed.is_some() && parsed == Period::parse(current)
}

/// A schedule of the form `R[REPETITIONS]/[START]/PERIOD`.
struct Schedule<'a> {
    /// Number of repetitions, or `None` to repeat the job forever.
    repetitions: Option<u32>,
    start: &'a str,
    period: &'a str,
}

impl<'a> Schedule<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut parts = text.strip_prefix('R')?.split('/');
        let (repetitions, start, period) = (parts.next()?, parts.next()?, parts.next()?);
        let repetitions = match repetitions {
            "" => None,
            digits => Some(digits.parse().ok()?),
        };
        parts.next().is_none().then_some(Self {
            repetitions,
            start,
            period,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedule_still_matches_after_job_runs() {
        for (desired, current, is_same) in [
            ("R/2026-01-01T03:00:00Z/P1D", "R/2026-03-01T03:00:00.000Z/P1D", true),
            ("R/2026-01-01T03:00:00Z/P1D", "R/2026-03-01T04:00:00.000Z/P1D", false),
            ("R/2026-01-01T03:00:00Z/P1D", "R/2025-12-31T03:00:00.000Z/P1D", false),
            (
                "R/2026-01-01T03:00:00+01:00/P1D",
                "R/2026-01-09T02:00:00.000Z/P1D",
                true,
            ),
            (
                "R5/2026-01-01T03:00:00Z/PT10M",
                "R3/2026-01-01T03:20:00.000Z/PT10M",
                true,
            ),
            (
                "R5/2026-01-01T03:00:00Z/PT10M",
                "R6/2026-01-01T03:20:00.000Z/PT10M",
                false,
            ),
            (
                "R5/2026-01-01T03:00:00Z/PT10M",
                "R/2026-01-01T03:20:00.000Z/PT10M",
                false,
            ),
            ("R//PT10M", "R/2026-01-01T03:21:07.123Z/PT10M", true),
            ("R//PT10M", "R/2026-01-01T03:21:07.123Z/PT20M", false),
            ("R/2026-01-31T03:00:00Z/P1M", "R/2026-02-28T03:00:00.000Z/P1M", true),
            ("R/2024-02-28T00:00:00Z/P2D", "R/2024-03-01T00:00:00.000Z/P2D", true),
            ("R/2026-01-01T03:00:00Z/P1D", "nonsense", false),
            // Chronos may return the same period in another notation.
            (
                "R/2026-01-01T03:00:00Z/P0DT0H15M0S",
                "R/2026-01-01T03:15:00.000Z/PT15M",
                true,
            ),
            ("R/2026-01-01T03:00:00Z/P7D", "R/2026-01-08T03:00:00.000Z/P1W", true),
            ("R/2026-01-01T03:00:00Z/PT1M", "R/2026-02-01T03:00:00.000Z/P1M", false),
            // A start time without a UTC offset is in the host's time zone.
            ("R/2026-01-01T03:00/P1D", "R/2026-01-09T03:00:00.000+01:00/P1D", true),
            ("R/2026-01-01T03:00/P1D", "R/2026-01-09T04:00:00.000+01:00/P1D", false),
        ] {
            assert_eq!(
                is_same_schedule(desired, current, false),
                is_same,
                "{desired} {current}"
            );
        }
    }

    #[test]
    fn job_with_time_zone_is_compared_in_local_time() {
        for (desired, current, is_same) in [
            (
                "R/2026-01-01T03:00:00Z/P1D",
                "R/2026-01-01T03:00:00.000+01:00/P1D",
                true,
            ),
            // Daylight saving time began between the desired start (January) and the current start (July).
            (
                "R/2026-01-01T03:00:00Z/P1D",
                "R/2026-07-01T03:00:00.000+02:00/P1D",
                true,
            ),
            (
                "R/2026-01-01T03:00:00Z/P1D",
                "R/2026-07-01T04:00:00.000+02:00/P1D",
                false,
            ),
            (
                "R/2026-01-01T03:00:00Z/P1D",
                "R/2026-01-01T04:00:00.000+01:00/P1D",
                false,
            ),
            (
                "R/2026-01-01T03:00:00Z/P1M",
                "R/2026-07-01T03:00:00.000+02:00/P1M",
                true,
            ),
            (
                "R/2026-01-01T03:00:00Z/PT12H",
                "R/2026-07-01T04:00:00.000+02:00/PT12H",
                true,
            ),
            (
                "R/2026-01-01T03:00:00Z/PT12H",
                "R/2026-07-01T05:00:00.000+02:00/PT12H",
                false,
            ),
            (
                "R/2026-01-01T03:00:00Z/PT12H",
                "R/2026-01-01T02:00:00.000+01:00/PT12H",
                false,
            ),
        ] {
            assert_eq!(is_same_schedule(desired, current, true), is_same, "{desired} {current}");
        }
    }

    #[test]
    fn converts_times_to_seconds_since_1970() {
        let instant = |text: &str| Time::parse(text).map(|time| time.unix_timestamp());
        assert_eq!(instant("1970-01-01T00:00:00Z"), Some(0));
        assert_eq!(instant("2026-01-01T00:00:00Z"), Some(1_767_225_600));
        assert_eq!(instant("2024-02-29T12:30:15.5+02:00"), Some(1_709_202_615));
    }
}
