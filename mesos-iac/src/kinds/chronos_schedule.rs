//! Compares ISO 8601 schedules. Chronos advances a job's schedule with every run. For example, two runs turn
//! `R5/2026-01-01T03:00:00Z/P1D` into `R3/2026-01-03T03:00:00.000Z/P1D`.

const SECONDS_PER_HOUR: i64 = 3600;
const SECONDS_PER_DAY: i64 = 24 * SECONDS_PER_HOUR;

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

/// A point in time.
struct Time {
    /// Date and time as written, ignoring the UTC offset, in whole seconds since 1970-01-01 00:00.
    local: i64,
    /// UTC offset in seconds, positive east of UTC. `None` if the text has no offset.
    offset: Option<i64>,
}

impl Time {
    fn parse(time: &str) -> Option<Self> {
        let number = |start: usize, end: usize| time.get(start..end)?.parse::<i64>().ok();
        let (year, month, day) = (number(0, 4)?, number(5, 7)?, number(8, 10)?);
        let (hour, minute) = (number(11, 13)?, number(14, 16)?);
        let mut rest = time.get(16..)?;
        let mut second = 0;
        if let Some(seconds) = rest.strip_prefix(':') {
            second = seconds.get(..2)?.parse::<i64>().ok()?;
            rest = seconds.get(2..)?;
            if let Some(fraction) = rest.strip_prefix('.') {
                rest = fraction.trim_start_matches(|c: char| c.is_ascii_digit());
            }
        }
        let offset = match rest.as_bytes() {
            [] => None,
            [b'Z'] => Some(0),
            [sign @ (b'+' | b'-'), ..] => {
                let digits: String = rest[1..].chars().filter(char::is_ascii_digit).collect();
                let hhmm = digits.parse::<i64>().ok().filter(|_| digits.len() == 4)?;
                let seconds = (hhmm / 100) * SECONDS_PER_HOUR + (hhmm % 100) * 60;
                Some(if *sign == b'+' { seconds } else { -seconds })
            }
            _ => return None,
        };
        // Convert the date to days since 1970. The formula starts each year in March, so that the leap day is the last
        // day of the year.
        let year = if month <= 2 { year - 1 } else { year };
        let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
        let days = year * 365 + year / 4 - year / 100 + year / 400 + day_of_year - 719_468;
        Some(Self {
            local: days * SECONDS_PER_DAY + hour * SECONDS_PER_HOUR + minute * 60 + second,
            offset,
        })
    }

    /// Returns the time as a Unix timestamp. A time without a UTC offset is treated as UTC.
    fn unix_timestamp(&self) -> i64 {
        self.local - self.offset.unwrap_or_default()
    }
}

/// Time between two runs of a job. Months and days are stored separately from seconds, because their length varies.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Period {
    months: i64,
    days: i64,
    seconds: i64,
}

impl Period {
    /// Parses a period such as `P1DT12H`. Returns `None` if the period is invalid or zero.
    fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix('P')?;
        let (date, time) = text.split_once('T').unwrap_or((text, ""));
        let mut period = Self::default();
        for (part, is_time) in [(date, false), (time, true)] {
            let mut number = 0i64;
            for c in part.chars() {
                if let Some(digit) = c.to_digit(10) {
                    number = number.checked_mul(10)?.checked_add(i64::from(digit))?;
                    continue;
                }
                let (sum, factor) = match (is_time, c) {
                    (false, 'Y') => (&mut period.months, 12),
                    (false, 'M') => (&mut period.months, 1),
                    (false, 'W') => (&mut period.days, 7),
                    (false, 'D') => (&mut period.days, 1),
                    (true, 'H') => (&mut period.seconds, SECONDS_PER_HOUR),
                    (true, 'M') => (&mut period.seconds, 60),
                    (true, 'S') => (&mut period.seconds, 1),
                    _ => return None,
                };
                *sum = sum.checked_add(number.checked_mul(factor)?)?;
                number = 0;
            }
        }
        // Reject a period whose length in seconds overflows, because `is_same_schedule` computes that length without
        // checking for overflow.
        period.days.checked_mul(SECONDS_PER_DAY)?.checked_add(period.seconds)?;
        (period != Self::default()).then_some(period)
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
