//! Validates timer schedules (systemd calendar events). systemd itself would ignore an invalid schedule and only log an
//! error.

use crate::kinds::prelude::*;
use std::ops::RangeInclusive;

const SHORTHANDS: [&str; 13] = [
    "minutely",
    "hourly",
    "daily",
    "weekly",
    "monthly",
    "quarterly",
    "yearly",
    "annually",
    "anually",
    "semiannually",
    "semi-annually",
    "biannually",
    "bi-annually",
];

const WEEKDAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

/// Rejects schedules that systemd would ignore.
///
/// # Errors
/// The schedule is not in the format of `systemd.time(7)`.
pub(super) fn validate_schedule(times: &str) -> Result<()> {
    check_expression(times).map_err(|reason| {
        Error::message(format!(
            "invalid timer schedule {times:?}: {reason}; see `man systemd.time`, or try `systemd-analyze calendar`"
        ))
    })
}

fn check_expression(times: &str) -> std::result::Result<(), String> {
    let times = times.to_ascii_lowercase();
    let mut words: Vec<&str> = times.split_whitespace().collect();
    let is_word = |word: &&str| word.starts_with(|c: char| c.is_ascii_alphabetic());
    // The schedule may end with a time zone, such as `UTC`. Drop the zone without validating it, because the valid
    // names depend on the time zone database of the host.
    if words.len() > 1 && words.last().is_some_and(is_word) {
        words.pop();
    }
    if let Some(first) = words.first().copied().filter(is_word) {
        if SHORTHANDS.contains(&first) {
            return match words.len() {
                1 => Ok(()),
                _ => Err(format!("unexpected text after {first:?}")),
            };
        }
        check_weekdays(first)?;
        words.remove(0);
        if words.is_empty() {
            return Ok(());
        }
    }
    match *words {
        [date, time] => check_date(date).and_then(|()| check_time(time)),
        [time] if time.contains(':') => check_time(time),
        [date] => check_date(date),
        _ => Err("expected weekdays, a date and a time, such as `Mon *-*-* 04:00:00`".to_owned()),
    }
}

fn check_weekdays(list: &str) -> std::result::Result<(), String> {
    let days = list.split([',', '-']).flat_map(|days| days.split(".."));
    for day in days.filter(|day| !day.is_empty()) {
        if !WEEKDAYS.iter().any(|name| *name == day || name.get(..3) == Some(day)) {
            return Err(format!(
                "unknown word {day:?}, expected a weekday such as `Mon`, or a word such as `daily`"
            ));
        }
    }
    Ok(())
}

fn check_date(date: &str) -> std::result::Result<(), String> {
    if let Some(seconds) = date.strip_prefix('@') {
        let is_number = !seconds.is_empty() && seconds.bytes().all(|byte| byte.is_ascii_digit());
        return if is_number {
            Ok(())
        } else {
            Err(format!("invalid timestamp {date:?}"))
        };
    }
    let parts: Vec<&str> = date.split(['-', '~']).collect();
    match *parts {
        [year, month, day] => {
            check_date_or_time_component("year", year, 0..=9999)?;
            check_date_or_time_component("month", month, 1..=12)?;
            check_date_or_time_component("day", day, 1..=31)
        }
        [month, day] => {
            check_date_or_time_component("month", month, 1..=12)?;
            check_date_or_time_component("day", day, 1..=31)
        }
        _ => Err(format!("invalid date {date:?}, expected `YEAR-MONTH-DAY`")),
    }
}

fn check_time(time: &str) -> std::result::Result<(), String> {
    let parts: Vec<&str> = time.split(':').collect();
    let (hour, minute, second) = match *parts {
        [hour, minute] => (hour, minute, "0"),
        [hour, minute, second] => (hour, minute, second),
        _ => return Err(format!("invalid time {time:?}, expected `HOUR:MINUTE:SECOND`")),
    };
    check_date_or_time_component("hour", hour, 0..=23)?;
    check_date_or_time_component("minute", minute, 0..=59)?;
    check_date_or_time_component("second", second, 0..=59)
}

/// Checks one component of a date or time: `*`, or a list of numbers and ranges, each with an optional `/STEP`.
fn check_date_or_time_component(name: &str, part: &str, range: RangeInclusive<u32>) -> std::result::Result<(), String> {
    let expected = || format!("invalid {name} {part:?}, expected {}-{}", range.start(), range.end());
    if part == "*" {
        return Ok(());
    }
    // systemd allows a decimal fraction only in the seconds.
    if name != "second" && part.split("..").any(|text| text.contains('.')) {
        return Err(expected());
    }
    for item in part.split(',') {
        let (values, repetition) = item
            .split_once('/')
            .map_or((item, None), |(values, n)| (values, Some(n)));
        let is_repetition = |n: &str| parse_integer_part(n).is_some() && n.contains(|c| matches!(c, '1'..='9'));
        if !repetition.is_none_or(is_repetition) {
            return Err(expected());
        }
        let (from, to) = values.split_once("..").unwrap_or((values, values));
        if ![from, to]
            .into_iter()
            .all(|value| parse_integer_part(value).is_some_and(|value| range.contains(&value)))
        {
            return Err(expected());
        }
    }
    Ok(())
}

/// Parses a number and drops any decimal fraction, which systemd allows in the seconds of a time.
fn parse_integer_part(text: &str) -> Option<u32> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let is_number = !fraction.is_empty() && whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
    is_number.then(|| whole.parse().ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_text;

    /// Checks that the example schedules from `systemd.time(7)` are accepted.
    #[test]
    fn accepts_documented_schedules() {
        for times in [
            "Thu,Fri 2012-*-1,5 11:12:13",
            "Sat,Thu,Mon..Wed,Sat..Sun",
            "Mon,Sun 12-*-* 2,1:23",
            "Wed *-1",
            "Wed..Wed,Wed *-1",
            "Wed, 17:48",
            "Wed..Sat,Tue 12-10-15 1:2:3",
            "*-*-7 0:0:0",
            "10-15",
            "monday *-12-* 17:00",
            "Mon,Fri *-*-3,1,2 *:30:45",
            "12,14,13,12:20,10,30",
            "12..14:10,20,30",
            "mon,fri *-1/2-1,3 *:30:45",
            "03-05 08:05:40",
            "Sat,Sun 08:05:40",
            "05:40:23.4200004/3.1700005",
            "2003-02..04-05",
            "2003-03-05 05:40 UTC",
            "daily UTC",
            "weekly Pacific/Auckland",
            "annually",
            "*:2/3",
            "*-02~03",
            "Mon *-05~07/1",
            "*:0/5",
            "@1395716396",
            "Mon-Fri 10:00",
            "*-*~1",
            "*:*:1/0.5",
            "*:*:1.5..3.5",
        ] {
            assert_eq!(check_expression(times), Ok(()), "{times}");
        }
    }

    #[test]
    fn rejects_schedules_that_systemd_ignores() {
        for times in [
            "every monday",
            "noon",
            "0 4 * * *",
            "Mon 25:00",
            "04:60",
            "*-13-01",
            "*-*-32",
            "daily 04:00",
            "04",
            "4am",
            "*:0/0",
            "1:2:3:4",
            "*/2:00",
            "24:00",
            "Mon 10",
            "1.5:00",
            "*:0/1.5",
            "*-*-1.5",
            "*:*:1.",
            "*:*:1/x.y",
            "*:*:1/0.0",
        ] {
            assert!(check_expression(times).is_err(), "{times}");
        }
    }

    #[test]
    fn damaged_schedule_causes_no_panic() {
        let samples = [
            "Mon..Wed,Fri 2012-*-1,5 11:0/5:1.5..3.5",
            "*-05~07/1",
            "daily UTC",
            "@1395716396",
        ];
        check_text(&samples, validate_schedule);
    }
}
