use std::fmt;
use std::str::FromStr;

/// Schedule of a job: the number of runs, the start and the period. It is written in the ISO 8601 format
/// `R[n]/start/period`.
///
/// ```
/// use mesos_iac::workloads::chronos::Schedule;
///
/// let nightly: Schedule = "R/2026-01-01T03:00:00Z/P1D".parse().unwrap();
/// assert_eq!(nightly.to_string(), "R/2026-01-01T03:00:00Z/P1D");
/// // Three runs, ten minutes apart, starting immediately.
/// assert!("R3//PT10M".parse::<Schedule>().is_ok());
/// assert!("every day".parse::<Schedule>().is_err());
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schedule {
    /// Number of runs. `None` means unlimited.
    pub count: Option<u32>,
    /// Time of the first run. `None` means immediately.
    pub start: Option<String>,
    /// Time between runs.
    pub period: String,
}

/// Error for a text that is not a schedule. The first field of each variant contains the whole text. The second field,
/// if present, contains the invalid part.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleError {
    /// The schedule does not have exactly three parts separated by `/`.
    #[error("invalid schedule {0:?}: expected `R[n]/start/period`, such as `R/2026-01-01T03:00:00Z/P1D`")]
    Parts(String),
    /// Invalid number of runs.
    #[error(
        "invalid schedule {0:?}: expected a repeat count such as `R3` (three runs) or `R` (unlimited), found {1:?}"
    )]
    Count(String, String),
    /// The start is not a valid ISO 8601 date and time.
    #[error(
        "invalid schedule {0:?}: expected a start time such as `2026-01-01T03:00:00Z` (empty means now), found {1:?}"
    )]
    Start(String, String),
    /// Invalid period.
    #[error("invalid schedule {0:?}: expected a period such as `P1D` (a day) or `PT10M` (ten minutes), found {1:?}")]
    Period(String, String),
}

impl FromStr for Schedule {
    type Err = ScheduleError;

    fn from_str(text: &str) -> Result<Self, ScheduleError> {
        let parts: Vec<&str> = text.split('/').collect();
        let [count, start, period] = parts[..] else {
            return Err(ScheduleError::Parts(text.to_owned()));
        };
        let invalid_count = || ScheduleError::Count(text.to_owned(), count.to_owned());
        let count = match count.strip_prefix('R').ok_or_else(invalid_count)? {
            "" => None,
            digits if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
                Some(digits.parse().map_err(|_| invalid_count())?)
            }
            _ => return Err(invalid_count()),
        };
        if !start.is_empty() && !is_date_time(start) {
            return Err(ScheduleError::Start(text.to_owned(), start.to_owned()));
        }
        if !is_period(period) {
            return Err(ScheduleError::Period(text.to_owned(), period.to_owned()));
        }
        Ok(Self {
            count,
            start: (!start.is_empty()).then(|| start.to_owned()),
            period: period.to_owned(),
        })
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("R")?;
        if let Some(count) = self.count {
            write!(f, "{count}")?;
        }
        write!(f, "/{}/{}", self.start.as_deref().unwrap_or_default(), self.period)
    }
}

/// Returns whether the text is a valid time in the format `YYYY-MM-DDThh:mm[:ss[.fff]]`, optionally followed by `Z` or
/// a UTC offset. Rejects dates that do not exist, such as 30 February.
fn is_date_time(text: &str) -> bool {
    let Some((date, time)) = text.split_once('T') else {
        return false;
    };
    let numbers: Option<Vec<u32>> = date.split('-').map(parse_digits).collect();
    let Some([year, month, day]) = numbers.as_deref() else {
        return false;
    };
    let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let days = match month {
        2 if is_leap => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    if date.len() != 10 || !(1..=12).contains(month) || !(1..=days).contains(day) {
        return false;
    }
    let zone = time.find(['Z', '+', '-']).unwrap_or(time.len());
    let (time, zone) = time.split_at(zone);
    let is_zone = match zone.as_bytes() {
        b"" | b"Z" => true,
        [b'+' | b'-', ..] => is_time_of_day(&zone[1..], 5) || (zone.len() == 5 && parse_digits(&zone[1..]).is_some()),
        _ => false,
    };
    let whole = time.split_once('.').map_or(time, |(whole, _)| whole);
    let fraction = time.split_once('.').map(|(_, fraction)| fraction);
    let is_fraction = fraction.is_none_or(|fraction| whole.len() == 8 && parse_digits(fraction).is_some());
    is_zone && is_fraction && (is_time_of_day(whole, 8) || is_time_of_day(whole, 5))
}

fn is_time_of_day(text: &str, length: usize) -> bool {
    let numbers: Option<Vec<u32>> = text.split(':').map(parse_digits).collect();
    let in_range = |numbers: &[u32]| numbers.iter().zip([23, 59, 59]).all(|(number, max)| *number <= max);
    text.len() == length && numbers.is_some_and(|numbers| (2..=3).contains(&numbers.len()) && in_range(&numbers))
}

fn parse_digits(text: &str) -> Option<u32> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().ok()).flatten()
}

/// Returns whether the text is a non-zero period of the form `P[nY][nM][nW][nD][T[nH][nM][nS]]`.
pub(super) fn is_period(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('P') else {
        return false;
    };
    let (date, time) = match rest.split_once('T') {
        Some((_, "")) => return false,
        Some((date, time)) => (date, time),
        None => (rest, ""),
    };
    let mut sum = 0u64;
    for (part, units) in [(date, "YMWD"), (time, "HMS")] {
        let mut remaining = units;
        let mut number = String::new();
        for c in part.chars() {
            if c.is_ascii_digit() {
                number.push(c);
                continue;
            }
            let (Some(index), Ok(value)) = (remaining.find(c), number.parse::<u32>()) else {
                return false;
            };
            remaining = &remaining[index + 1..];
            sum += u64::from(value);
            number.clear();
        }
        if !number.is_empty() {
            return false;
        }
    }
    sum > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_valid_schedules_only() {
        for text in [
            "R/2026-01-01T03:00:00Z/P1D",
            "R5//PT10M",
            "R/2026-02-28T03:00:00.000+01:00/P1Y2M3W4DT5H6M7S",
            "R1/2024-02-29T23:59/PT1S",
            "R/2026-01-01T03:00:00-0500/P1D",
        ] {
            assert_eq!(text.parse::<Schedule>().unwrap().to_string(), text);
        }
        for text in [
            "",
            "R/P1D",
            "/2026-01-01T03:00:00Z/P1D",
            "r//P1D",
            "R-1//P1D",
            "R+1//P1D",
            "R//P",
            "R//PT",
            "R//1D",
            "R//P0D",
            "R//P1H",
            "R//PT1D",
            "R//P1D1M",
            "R/2026-02-29T00:00:00Z/P1D",
            "R/2026-13-01T00:00:00Z/P1D",
            "R/2026-01-01T24:00:00Z/P1D",
            "R/2026-01-01/P1D",
            "R/tomorrow/P1D",
            "R/2026-01-01T03:00:00Z/P1D/x",
            "R//PD",
            "R//P-1D",
        ] {
            assert!(text.parse::<Schedule>().is_err(), "{text}");
        }
    }
}
