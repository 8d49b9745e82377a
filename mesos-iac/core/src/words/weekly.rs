//! Times that return in each week, such as `Mon-Thu 09:00-16:00`.

use serde::{Deserialize, Serialize};

const MINUTES_IN_DAY: u64 = 24 * 60;

/// A range of local times on some days of the week. If it passes midnight, it belongs to the day of its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WeeklyTimes {
    /// The days, from Monday.
    days: [bool; 7],
    /// Minutes since midnight.
    start: u64,
    end: u64,
}

impl WeeklyTimes {
    /// Parses days such as `Mon-Thu,Sat`, and times such as `22:00-02:00`. The default is each day.
    pub(crate) fn parse(days: Option<&str>, times: &str) -> Result<Self, String> {
        let range = times
            .split_once('-')
            .and_then(|(start, end)| parse_minute(start).zip(parse_minute(end)));
        let Some((start, end)) = range.filter(|(start, end)| start != end && *start < MINUTES_IN_DAY) else {
            return Err(format!(
                "invalid times {times:?}: expected a range such as `09:00-16:00` or `00:00-24:00`"
            ));
        };
        let mut selected = [days.is_none(); 7];
        for range in days.into_iter().flat_map(|days| days.split(',')) {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last) = (parse_day(first)?, parse_day(last)?);
            (0..=(last + 7 - first) % 7).for_each(|offset| selected[(first + offset) % 7] = true);
        }
        Ok(Self {
            days: selected,
            start,
            end,
        })
    }

    /// Returns whether the range has this minute of this day. Monday is 0.
    pub(crate) fn contains(&self, day: u64, minute: u64) -> bool {
        let has_day = |wanted: u64| (0..).zip(self.days).any(|(day, is_set)| is_set && day == wanted % 7);
        match self.start < self.end {
            true => has_day(day) && (self.start..self.end).contains(&minute),
            false => has_day(day) && minute >= self.start || has_day(day + 6) && minute < self.end,
        }
    }
}

fn parse_day(text: &str) -> Result<usize, String> {
    let names = [
        "Monday",
        "Tuesday",
        "Wednesday",
        "Thursday",
        "Friday",
        "Saturday",
        "Sunday",
    ];
    let is_day = |name: &&str| name.eq_ignore_ascii_case(text) || name[..3].eq_ignore_ascii_case(text);
    let day = names.iter().position(is_day);
    day.ok_or_else(|| format!("invalid day {text:?}: expected Mon, Tue, Wed, Thu, Fri, Sat or Sun"))
}

fn parse_minute(text: &str) -> Option<u64> {
    let number = |digits: &str| {
        digits
            .parse::<u8>()
            .ok()
            .filter(|_| !digits.starts_with('+'))
            .map(u64::from)
    };
    let (hour, minute) = text.split_once(':').filter(|(_, minute)| minute.len() == 2)?;
    let total = number(hour)? * 60 + number(minute).filter(|minute| *minute < 60)?;
    (total <= MINUTES_IN_DAY).then_some(total)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_text;

    #[test]
    fn damaged_window_causes_no_panic() {
        check_text(&["Fri-Mon,wednesday 22:00-02:00", "00:00-24:00"], |text| {
            let (days, times) = text.split_once(' ').unzip();
            WeeklyTimes::parse(days, times.unwrap_or(text)).map(|window| window.contains(0, 60))
        });
    }
}
