//! Converts between Gregorian dates and days since 1970. The agent has no calendar library.

/// Returns the number of days from 1970-01-01 to a date, or `None` if the date does not exist.
#[doc(hidden)]
#[must_use]
pub fn days_since_1970(year: i64, month: i64, day: i64) -> Option<i64> {
    if u32::try_from(year).is_err() || !(1..=12).contains(&month) {
        return None;
    }

    let months = year * 12 + month - 1;
    let (start, end) = (first_day_of(months), first_day_of(months + 1));
    (1..=end - start).contains(&day).then(|| start + day - 1)
}

/// Returns the year, month and day that is `days` after 1970-01-01.
pub(crate) fn date_after(days: i64) -> (i64, i64, i64) {
    // 400 years have 4,800 months and 146,097 days. The estimate is never too early.
    let mut months = 1970 * 12 + days * 4800 / 146_097 + 1;
    while first_day_of(months) > days {
        months -= 1;
    }

    (months / 12, months % 12 + 1, days - first_day_of(months) + 1)
}

/// Returns the days from 1970-01-01 to the start of a month. January of the year 0 is month 0.
fn first_day_of(months: i64) -> i64 {
    // A year that starts in March has its leap day at the end.
    let (year, month) = ((months - 2).div_euclid(12), (months - 2).rem_euclid(12));
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leap_days + (153 * month + 2) / 5 - 719_468
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_day_of_400_years_converts_both_ways() {
        for days in 0..146_097 {
            let (year, month, day) = date_after(days);
            assert_eq!(days_since_1970(year, month, day), Some(days));
        }
        assert_eq!(date_after(0), (1970, 1, 1));
        assert_eq!(date_after(11_016), (2000, 2, 29));
    }

    #[test]
    fn impossible_dates_are_rejected() {
        for (year, month, day) in [
            (2100, 2, 29),
            (2023, 2, 29),
            (2024, 4, 31),
            (2024, 13, 1),
            (2024, 1, 0),
            (i64::MAX, 1, 1),
        ] {
            assert_eq!(days_since_1970(year, month, day), None, "{year}-{month}-{day}");
        }
    }
}
