//! Parses the times and periods of ISO 8601 that Chronos reads and writes.

use mesos_iac_core::internal::days_since_1970;

pub(super) const SECONDS_PER_HOUR: i64 = 3600;
pub(super) const SECONDS_PER_DAY: i64 = 24 * SECONDS_PER_HOUR;

/// A point in time.
pub(crate) struct Time {
    /// Date and time as written, ignoring the UTC offset, in whole seconds since 1970-01-01 00:00.
    pub(super) local: i64,
    /// UTC offset in seconds, positive east of UTC. `None` if the text has no offset.
    pub(super) offset: Option<i64>,
}

impl Time {
    /// Parses `YYYY-MM-DDThh:mm[:ss[.fff]]`, optionally followed by `Z` or a UTC offset. Rejects dates that do not
    /// exist, such as 30 February.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (date, time) = text.split_once('T')?;
        let (time, zone) = time.split_at(time.find(['Z', '+', '-']).unwrap_or(time.len()));
        let seconds = match time.split_once('.') {
            Some((whole, fraction)) => parse_digits(fraction).and(parse_time_of_day(whole, 8)),
            None => parse_time_of_day(time, 8).or_else(|| parse_time_of_day(time, 5)),
        };
        let offset = match zone.split_at_checked(1) {
            None => None,
            Some(("Z", "")) => Some(0),
            Some((sign @ ("+" | "-"), text)) => {
                let compact = parse_digits(text).filter(|_| text.len() == 4);
                let compact = compact.map(|hhmm| hhmm / 100 * SECONDS_PER_HOUR + hhmm % 100 * 60);
                Some(compact.or_else(|| parse_time_of_day(text, 5))? * if sign == "+" { 1 } else { -1 })
            }
            Some(_) => return None,
        };
        Some(Self {
            local: parse_date(date)? * SECONDS_PER_DAY + seconds?,
            offset,
        })
    }

    /// Returns the time as a Unix timestamp. A time without a UTC offset is treated as UTC.
    pub(crate) fn unix_timestamp(&self) -> i64 {
        self.local - self.offset.unwrap_or_default()
    }
}

/// Returns the number of days since 1970.
fn parse_date(text: &str) -> Option<i64> {
    let numbers: Vec<i64> = text.split('-').map(parse_digits).collect::<Option<_>>()?;
    let [year, month, day] = numbers[..] else { return None };
    days_since_1970(year, month, day).filter(|_| text.len() == 10)
}

/// Returns the seconds since midnight of `hh:mm` or `hh:mm:ss`, which has `length` bytes.
fn parse_time_of_day(text: &str, length: usize) -> Option<i64> {
    let numbers: Vec<i64> = text.split(':').map(parse_digits).collect::<Option<_>>()?;
    match numbers[..] {
        _ if text.len() != length => None,
        [hour @ ..24, minute @ ..60] => Some(hour * SECONDS_PER_HOUR + minute * 60),
        [hour @ ..24, minute @ ..60, second @ ..60] => Some(hour * SECONDS_PER_HOUR + minute * 60 + second),
        _ => None,
    }
}

fn parse_digits(text: &str) -> Option<i64> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse::<u32>().ok().filter(|_| is_number).map(i64::from)
}

/// Time between two runs of a job. Months and days are stored separately from seconds, because their length varies.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Period {
    pub(super) months: i64,
    pub(super) days: i64,
    pub(super) seconds: i64,
}

impl Period {
    /// Parses `P[nY][nM][nW][nD][T[nH][nM][nS]]`. Returns `None` if the period is invalid or zero.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix('P').filter(|text| !text.ends_with('T'))?;
        let (date, time) = text.split_once('T').unwrap_or((text, ""));
        let [years, months, weeks, days] = parse_amounts(date, ['Y', 'M', 'W', 'D'])?;
        let [hours, minutes, seconds] = parse_amounts(time, ['H', 'M', 'S'])?;
        let period = Self {
            months: years * 12 + months,
            days: weeks * 7 + days,
            seconds: hours * SECONDS_PER_HOUR + minutes * 60 + seconds,
        };
        (period != Self::default()).then_some(period)
    }
}

/// Returns the number before each unit, or 0 if the unit is missing. The units must be in this order.
fn parse_amounts<const N: usize>(mut text: &str, units: [char; N]) -> Option<[i64; N]> {
    let mut amounts = [0; N];
    for (amount, unit) in amounts.iter_mut().zip(units) {
        if let Some((number, rest)) = text.split_once(unit) {
            (*amount, text) = (parse_digits(number)?, rest);
        }
    }
    text.is_empty().then_some(amounts)
}
