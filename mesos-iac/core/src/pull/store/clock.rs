//! The time of the store, as this process has last heard it. The clock of a host may be wrong by hours.

use crate::pull::format::DAY;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

const UNKNOWN: i64 = i64::MIN;

static OFFSET: AtomicI64 = AtomicI64::new(UNKNOWN);

pub(super) fn note(time: u64) {
    OFFSET.store(
        time.cast_signed().saturating_sub(crate::pull::now().cast_signed()),
        Relaxed,
    );
}

/// Returns the seconds that the clock of this machine is behind that of the store.
pub(crate) fn offset() -> Option<i64> {
    Some(OFFSET.load(Relaxed)).filter(|offset| *offset != UNKNOWN)
}

pub(super) fn now() -> u64 {
    crate::pull::now().saturating_add_signed(offset().unwrap_or(0))
}

/// Parses the header `Date`, such as `Sun, 06 Nov 1994 08:49:37 GMT`. The agent has no calendar library.
pub(super) fn parse_date(text: &str) -> Option<u64> {
    const MONTHS: [&str; 12] = [
        "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec", "Jan", "Feb",
    ];
    let [_, day, month, year, hour, minute, second, "GMT"] = text.trim().split([' ', ':']).collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let number = |text: &str| text.parse::<u16>().ok().map(u64::from);
    // A year that starts in March has its leap day at the end.
    let month = (0..).zip(MONTHS).find(|(_, name)| *name == month)?.0;
    let year = number(year)?.checked_sub(month / 10)?;
    let days = year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + number(day)?;
    Some(days.checked_sub(719_469)? * DAY + number(hour)? * 3600 + number(minute)? * 60 + number(second)?)
}
