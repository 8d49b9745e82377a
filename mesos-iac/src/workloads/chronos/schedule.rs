use crate::kinds::iso8601::{Period, Time};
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
        if !start.is_empty() && Time::parse(start).is_none() {
            return Err(ScheduleError::Start(text.to_owned(), start.to_owned()));
        }
        if Period::parse(period).is_none() {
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
