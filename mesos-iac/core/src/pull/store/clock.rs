//! The time of the store, as this process has last heard it. The clock of a host may be wrong by hours.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::UNIX_EPOCH;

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

/// Parses the header `Date`, such as `Sun, 06 Nov 1994 08:49:37 GMT`.
pub(super) fn parse_date(text: &str) -> Option<u64> {
    let time = httpdate::parse_http_date(text.trim()).ok()?;
    Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs())
}
