//! Schedules as `Iso8601Expressions` reads and prints them, in whole seconds, on a host that uses UTC.
//!
//! The fake knows the time zones `Europe/Berlin` and `GMT±HH:MM`. Other names mean UTC, as unknown names do in Java.

use super::Release;
use serde_json::Value as Json;
use std::fmt;
use std::time::UNIX_EPOCH;

const HOUR: i64 = 3600;
pub(super) const DAY: i64 = 24 * HOUR;

pub(super) fn now() -> i64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs().try_into().unwrap()
}

pub(super) struct Schedule {
    pub(super) repetitions: Option<i64>,
    pub(super) start: Time,
    period: Period,
}

impl Schedule {
    pub(super) fn of(job: &Json) -> Option<Self> {
        let (repetitions, rest) = job["schedule"].as_str()?.strip_prefix('R')?.split_once('/')?;
        let (start, period) = rest.split_once('/')?;
        Some(Self {
            repetitions: match repetitions {
                "" => None,
                digits => Some(parse_number(digits)?),
            },
            start: match start {
                "" => Time::utc(now()),
                _ => Time::parse(start, job["scheduleTimeZone"].as_str()?)?,
            },
            period: Period::parse(period)?,
        })
    }

    pub(super) fn advance(&mut self, periods: i64, repetitions: i64) {
        self.start = self.start.plus(self.period, periods);
        self.repetitions = self.repetitions.map(|left| left - repetitions);
    }

    /// Returns the number of periods by which `JobUtils` moves a past start, or `None` if it throws an exception.
    pub(super) fn count_skips(&self, now: i64, release: Release) -> Option<i64> {
        let [years, months, ..] = self.period.0;
        if release < (3, 0, 2) && months > 0 {
            return (0..i64::MAX).find(|skips| self.start.plus(self.period, *skips).timestamp >= now);
        }
        if release < (3, 0, 2) && years > 0 {
            return None;
        }

        // 2.x stops at the last run before now, and 3.0 at the next one.
        let length = Time::utc(now).plus(self.period, 1).timestamp - now;
        Some((now - self.start.timestamp).checked_div(length)? + i64::from(release.0 >= 3))
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let repetitions = self.repetitions.map(|left| left.to_string()).unwrap_or_default();
        write!(f, "R{repetitions}/{}/{}", self.start, self.period)
    }
}

/// Years, months, weeks, days, hours, minutes and seconds. Printing omits zeros, but converts no units.
#[derive(Clone, Copy)]
pub(super) struct Period([i64; 7]);

impl Period {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix('P')?;
        let (mut date, mut time) = text.split_once('T').unwrap_or((text, ""));
        let mut amounts = [0; 7];
        for (index, unit) in "YMWDHMS".char_indices() {
            let part = if index < 4 { &mut date } else { &mut time };
            if let Some((digits, rest)) = part.split_once(unit) {
                amounts[index] = parse_number(digits)?;
                *part = rest;
            }
        }
        (date.is_empty() && time.is_empty()).then_some(Self(amounts))
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let print = |(amount, unit): (i64, char)| {
            if amount == 0 {
                String::new()
            } else {
                format!("{amount}{unit}")
            }
        };
        let parts: Vec<String> = self.0.into_iter().zip("YMWDHMS".chars()).map(print).collect();
        match (parts[..4].concat().as_str(), parts[4..].concat().as_str()) {
            ("", "") => write!(f, "PT0S"),
            (date, "") => write!(f, "P{date}"),
            (date, time) => write!(f, "P{date}T{time}"),
        }
    }
}

#[derive(Clone, Copy)]
enum Zone {
    Fixed(i64),
    Berlin,
}

impl Zone {
    fn offset_at(self, timestamp: i64) -> i64 {
        if let Self::Fixed(offset) = self {
            return offset;
        }
        let (year, ..) = to_date(timestamp.div_euclid(DAY));
        let last_sunday = |month| {
            let last_day = to_days(year, month, 31);
            (last_day - (last_day + 4).rem_euclid(7)) * DAY
        };
        let is_summer = (last_sunday(3)..last_sunday(10)).contains(&(timestamp - HOUR));
        if is_summer { 2 * HOUR } else { HOUR }
    }

    fn to_timestamp(self, local: i64) -> i64 {
        local - self.offset_at(local - 2 * HOUR)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Time {
    pub(super) timestamp: i64,
    zone: Zone,
}

impl Time {
    pub(super) fn utc(timestamp: i64) -> Self {
        Self {
            timestamp,
            zone: Zone::Fixed(0),
        }
    }

    fn parse(text: &str, zone: &str) -> Option<Self> {
        let (date, time) = text.split_once('T').unwrap_or((text, "00"));
        let (clock, offset) = time.split_at(time.find(['Z', '+', '-']).unwrap_or(time.len()));
        let mut numbers = date.splitn(3, '-').map(parse_number);
        let (year, month, day) = (numbers.next()??, numbers.next()??, numbers.next()??);
        let days = to_days(year, month, day);

        // A time zone replaces the offset, and keeps the time of day.
        let zone = match zone {
            "" => Zone::Fixed(parse_offset(offset)?),
            "Europe/Berlin" => Zone::Berlin,
            _ => Zone::Fixed(zone.strip_prefix("GMT").and_then(parse_offset).unwrap_or(0)),
        };
        let timestamp = zone.to_timestamp(days * DAY + parse_clock(clock.split('.').next()?)?);
        (to_date(days) == (year, month, day)).then_some(Self { timestamp, zone })
    }

    /// Adds days and longer units to the local date, and shorter units to the timestamp.
    pub(super) fn plus(self, period: Period, times: i64) -> Self {
        let [years, months, weeks, days, hours, minutes, seconds] = period.0.map(|amount| amount * times);
        let mut timestamp = self.timestamp;
        if [years, months, weeks, days] != [0; 4] {
            let local = timestamp + self.zone.offset_at(timestamp);
            let (year, month, day) = to_date(local.div_euclid(DAY));
            let month = month + 12 * years + months;
            let end_of_month = to_days(year, month + 1, 0);
            let date = to_days(year, month, day).min(end_of_month) + 7 * weeks + days;
            timestamp = self.zone.to_timestamp(date * DAY + local.rem_euclid(DAY));
        }
        timestamp += hours * HOUR + minutes * 60 + seconds;
        Self { timestamp, ..self }
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let offset = self.zone.offset_at(self.timestamp);
        let local = self.timestamp + offset;
        let (year, month, day) = to_date(local.div_euclid(DAY));
        let clock = local.rem_euclid(DAY);
        let print = |seconds: i64| format!("{:02}:{:02}", seconds / HOUR, seconds / 60 % 60);

        write!(f, "{year}-{month:02}-{day:02}T{}:{:02}.000", print(clock), clock % 60)?;
        match offset {
            0 => write!(f, "Z"),
            1.. => write!(f, "+{}", print(offset)),
            _ => write!(f, "-{}", print(-offset)),
        }
    }
}

fn parse_number(digits: &str) -> Option<i64> {
    digits.parse::<u32>().ok().map(i64::from)
}

/// Converts `HH[:MM[:SS]]`, with or without colons, to seconds.
fn parse_clock(text: &str) -> Option<i64> {
    let digits = parse_number(&format!("{:0<6}", text.replace(':', "")))?;
    let (hours, minutes, seconds) = (digits / 10_000, digits / 100 % 100, digits % 100);
    (hours < 24 && minutes < 60 && seconds < 60).then_some(hours * HOUR + minutes * 60 + seconds)
}

fn parse_offset(text: &str) -> Option<i64> {
    match text.split_at_checked(1) {
        None | Some(("Z", "")) => Some(0),
        Some(("+", clock)) => parse_clock(clock),
        Some(("-", clock)) => Some(-parse_clock(clock)?),
        _ => None,
    }
}

/// Returns the number of days since 1970. Months and days outside their ranges carry over.
fn to_days(year: i64, month: i64, day: i64) -> i64 {
    // Years start in March here, so that the leap day comes last.
    let months = year * 12 + month - 3;
    let (year, month) = (months / 12, months % 12);
    year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day - 719_469
}

fn to_date(days: i64) -> (i64, i64, i64) {
    let year = (0..=1971 + days / 365)
        .rfind(|year| to_days(*year, 1, 1) <= days)
        .unwrap_or(0);
    let month = (1..=12).rfind(|month| to_days(year, *month, 1) <= days).unwrap_or(1);
    (year, month, days - to_days(year, month, 0))
}
