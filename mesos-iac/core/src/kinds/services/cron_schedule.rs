//! Validates cron schedules before they reach a host. On the host, an error is easy to miss: cron skips a file that has
//! an invalid line, and reports this only in its own log.

use crate::kinds::prelude::*;

/// One of the five time fields of a crontab line.
struct Field {
    name: &'static str,
    min: u8,
    max: u8,
    /// Names that can be used instead of numbers, such as `jan`. The first name has the value `min`.
    names: &'static [&'static str],
}

const FIELDS: [Field; 5] = [
    Field::numeric("minute", 0, 59),
    Field::numeric("hour", 0, 23),
    Field::numeric("day of month", 1, 31),
    Field {
        name: "month",
        min: 1,
        max: 12,
        names: &[
            "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
        ],
    },
    Field {
        name: "day of week",
        min: 0,
        max: 7,
        names: &["sun", "mon", "tue", "wed", "thu", "fri", "sat"],
    },
];

/// Shortcuts that can replace the five time fields of a schedule.
const SHORTCUTS: [&str; 8] = [
    "@reboot",
    "@yearly",
    "@annually",
    "@monthly",
    "@weekly",
    "@daily",
    "@midnight",
    "@hourly",
];

/// Days per month, in a leap year.
const DAYS_IN_MONTH: [u8; 12] = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

impl Field {
    const fn numeric(name: &'static str, min: u8, max: u8) -> Self {
        Self {
            name,
            min,
            max,
            names: &[],
        }
    }

    /// Parses the text of this field, such as `1,5-9`, and returns all the numbers that it matches.
    fn parse(&self, text: &str) -> std::result::Result<Vec<u8>, String> {
        let mut numbers = Vec::new();
        for part in text.split(',') {
            let matched = self.parse_list_item(part);
            numbers.extend(matched.map_err(|reason| format!("invalid {} {text:?}: {reason}", self.name))?);
        }
        Ok(numbers)
    }

    /// Parses one item of a comma-separated list, such as `5`, `1-9`, `1-9/2`, `*` or `*/2`.
    fn parse_list_item(&self, part: &str) -> std::result::Result<Vec<u8>, String> {
        let (range, step) = match part.split_once('/') {
            Some((range, step)) => match step.parse::<u8>() {
                Ok(step) if step > 0 => (range, Some(step)),
                _ => return Err(format!("step must be a positive number, not {step:?}")),
            },
            None => (part, None),
        };
        let (first, last) = match range.split_once('-') {
            _ if range == "*" => (self.min, self.max),
            Some((first, last)) => (self.parse_value(first)?, self.parse_value(last)?),
            None if step.is_some() => return Err("a step requires `*` or a range, such as `0-30/5`".to_owned()),
            None => self.parse_value(range).map(|value| (value, value))?,
        };
        if first > last {
            // A range such as `fri-sun` counts as reversed, because `sun` means 0. Sunday can also be written as 7, so
            // suggest that number.
            let hint = if range.to_ascii_lowercase().ends_with("-sun") {
                format!(": write `{first}-7`")
            } else {
                String::new()
            };
            return Err(format!("range {range} is reversed{hint}"));
        }
        Ok((first..=last).step_by(usize::from(step.unwrap_or(1))).collect())
    }

    /// Parses a number, or the name of a month or weekday.
    fn parse_value(&self, text: &str) -> std::result::Result<u8, String> {
        let index = self.names.iter().position(|name| text.eq_ignore_ascii_case(name));
        match index.and_then(|index| u8::try_from(index).ok()) {
            Some(index) => Ok(index + self.min),
            None => self.parse_number(text),
        }
    }

    fn parse_number(&self, text: &str) -> std::result::Result<u8, String> {
        // Check the digits first, because `u8::from_str` accepts a leading `+` and cron does not.
        let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let number = text.parse::<u8>().ok().filter(|_| is_number);
        number
            .filter(|number| (self.min..=self.max).contains(number))
            .ok_or_else(|| format!("expected {}-{}, found {text:?}", self.min, self.max))
    }
}

/// Validates a schedule and returns it with single spaces between its fields.
///
/// # Errors
/// The schedule is malformed, or its date never occurs.
pub(super) fn normalize_schedule(text: &str) -> Result<String> {
    let invalid = |reason: String| Error::message(format!("invalid cron schedule {text:?}: {reason}"));
    let fields: Vec<&str> = text.split_whitespace().collect();
    if let [shortcut] = fields[..]
        && shortcut.starts_with('@')
    {
        return match SHORTCUTS.contains(&shortcut) {
            true => Ok(shortcut.to_owned()),
            false => Err(invalid(format!("expected one of {}", SHORTCUTS.join(", ")))),
        };
    }
    if fields.len() != FIELDS.len() {
        return Err(invalid(format!(
            "expected 5 fields (minute, hour, day of month, month, day of week) or a shortcut such as `@daily`, found {}",
            fields.len()
        )));
    }
    let mut parsed = Vec::with_capacity(FIELDS.len());
    for (field, text) in FIELDS.iter().zip(&fields) {
        parsed.push(field.parse(text).map_err(invalid)?);
    }
    let (days, months) = (&parsed[2], &parsed[3]);
    // Reject an impossible date such as February 30, but only if the day-of-week field starts with `*`. With any other
    // value in that field, cron also runs the job on the given weekdays, even if the date never occurs.
    let any_weekday = fields[4].starts_with('*');
    let date_occurs = (1_u8..)
        .zip(DAYS_IN_MONTH)
        .any(|(month, length)| months.contains(&month) && days.iter().any(|day| *day <= length));
    if any_weekday && !date_occurs {
        return Err(invalid("this date never occurs".to_owned()));
    }
    Ok(fields.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_text;

    #[test]
    fn accepts_valid_schedules() {
        for valid in [
            "* * * * *",
            "*/5 0-6/2 1,15 jan Mon",
            "0 4 29 2 *",
            "0 0 31 2 mon",
            "0 6 * jan-MAR/2 mon-fri",
            "0 6 * * 1-sat,sun",
            "59 23 31 12 7",
            "@reboot",
            "@daily",
        ] {
            assert_eq!(normalize_schedule(valid).unwrap(), valid);
        }
        assert_eq!(normalize_schedule(" 0  4 * *\t* ").unwrap(), "0 4 * * *");
    }

    #[test]
    fn rejects_invalid_schedules() {
        for (text, reason) in [
            ("* * * *", "found 4"),
            ("", "found 0"),
            ("60 * * * *", "invalid minute \"60\": expected 0-59"),
            ("* 24 * * *", "invalid hour \"24\""),
            ("* * 0 * *", "invalid day of month \"0\""),
            ("* * * 13 *", "invalid month \"13\""),
            ("* * * * 8", "invalid day of week \"8\""),
            ("*/0 * * * *", "step must be a positive number, not \"0\""),
            ("5/10 * * * *", "a step requires `*` or a range"),
            ("30-10 * * * *", "range 30-10 is reversed"),
            ("* * * jan-march *", "expected 1-12, found \"march\""),
            ("* * * * fri-sun", "range fri-sun is reversed: write `5-7`"),
            ("1,,2 * * * *", "found \"\""),
            ("+1 * * * *", "found \"+1\""),
            ("0 0 30 2 *", "this date never occurs"),
            ("0 0 31 4,6,9,11 *", "this date never occurs"),
            ("@sometimes", "expected one of @reboot"),
        ] {
            let error = normalize_schedule(text).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn damaged_schedule_causes_no_panic() {
        let samples = ["*/5 0-6/2 1,15 jan-MAR mon-7", "0 4 29 2 *", "@daily"];
        check_text(&samples, normalize_schedule);
    }
}
