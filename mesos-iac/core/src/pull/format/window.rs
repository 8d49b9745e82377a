//! Windows with the offsets of their time zones, so that a host needs no database of time zones.

use super::DAY;
use crate::words::weekly::WeeklyTimes;
use serde::{Deserialize, Serialize};

/// A time in each week in which hosts may change or reboot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Window {
    /// The window as the definition has it.
    pub(crate) text: String,
    pub(crate) is_for_reboots: bool,
    times: WeeklyTimes,
    zone: String,
    /// Seconds that the zone is ahead of UTC, each with the time from which that holds.
    offsets: Vec<(u64, i32)>,
}

impl Window {
    #[cfg(feature = "controller")]
    pub(crate) fn new(declared: &crate::model::define::windows::DeclaredWindow, now: u64) -> Self {
        let mut window = Self {
            text: declared.text.clone(),
            is_for_reboots: declared.is_for_reboots,
            times: declared.times,
            zone: declared.zone.clone(),
            offsets: Vec::new(),
        };
        window.renew(now);
        window
    }

    /// Computes the offsets for the next year. They stay if this program does not know the zone.
    #[cfg(feature = "controller")]
    pub(crate) fn renew(&mut self, now: u64) {
        let (zone, start) = (
            jiff::tz::TimeZone::get(&self.zone),
            jiff::Timestamp::from_second(now.cast_signed()),
        );
        let (Ok(zone), Ok(start)) = (zone, start) else { return };
        let changes = zone
            .following(start)
            .map(|change| {
                (
                    change.timestamp().as_second().cast_unsigned(),
                    change.offset().seconds(),
                )
            })
            .take_while(|(time, _)| *time < now + 366 * DAY);
        self.offsets = [(0, zone.to_offset(start).seconds())]
            .into_iter()
            .chain(changes)
            .collect();
    }

    fn contains(&self, time: u64) -> bool {
        let offset = self.offsets.iter().rfind(|(start, _)| *start <= time);
        let local = time.saturating_add_signed(offset.map_or(0, |(_, seconds)| i64::from(*seconds)));
        // 1970 began on a Thursday.
        self.times.contains((local / DAY + 3) % 7, local % DAY / 60)
    }
}

/// The windows of one host, either for changes or for reboots. Without a window, the host is always open.
pub(crate) struct Schedule<'w>(Vec<&'w Window>);

impl<'w> Schedule<'w> {
    #[cfg(feature = "controller")]
    pub(crate) fn of_changes(all: &'w [Window], own: &[usize]) -> Self {
        Self::select(all, own, false)
    }

    pub(crate) fn of_reboots(all: &'w [Window], own: &[usize]) -> Self {
        Self::select(all, own, true)
    }

    /// Returns the windows in which a run may start. A run for a due reboot needs only a reboot window.
    pub(crate) fn of_start(all: &'w [Window], own: &[usize], only_reboots: bool) -> Self {
        Self::select(all, own, only_reboots && !Self::of_reboots(all, own).is_empty())
    }

    fn select(all: &'w [Window], own: &[usize], is_for_reboots: bool) -> Self {
        let windows = own.iter().filter_map(|index| all.get(*index));
        Self(
            windows
                .filter(|window| window.is_for_reboots == is_for_reboots)
                .collect(),
        )
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn is_open(&self, time: u64) -> bool {
        self.is_empty() || self.0.iter().any(|window| window.contains(time))
    }

    /// Returns a text such as ``the change window `Sun 02:00-04:00 UTC` is closed until 2027-01-03T02:00:00Z``.
    #[cfg(feature = "controller")]
    pub(crate) fn describe_closed(&self, now: u64) -> String {
        let texts: Vec<_> = self.0.iter().map(|window| format!("`{}`", window.text)).collect();
        let kind = if self.0.iter().any(|window| window.is_for_reboots) {
            "reboot"
        } else {
            "change"
        };
        // The start of summer time can skip a window once.
        let mut minutes = (now / 60 + 1..=now / 60 + 15 * 24 * 60).map(|minute| minute * 60);
        let next = minutes.find(|time| self.is_open(*time) && !self.is_open(time - 60));
        let next = next.and_then(|time| jiff::Timestamp::from_second(time.cast_signed()).ok());
        let until = next.map(|time| format!(" until {time}")).unwrap_or_default();
        format!("the {kind} window {} is closed{until}", texts.join(" or "))
    }
}

#[cfg(test)]
#[cfg(feature = "controller")]
mod tests {
    use super::*;
    use crate::prelude::{Cluster, host};

    fn at(text: &str) -> u64 {
        text.parse::<jiff::Timestamp>().unwrap().as_second().cast_unsigned()
    }

    /// Returns a window as a head of January has it.
    fn window(text: &str) -> [Window; 1] {
        let cluster = Cluster::new("shop").hosts(host("web")).change_window("web", text);
        [Window::new(
            &cluster.build().unwrap().windows[0],
            at("2027-01-01T00:00Z"),
        )]
    }

    #[test]
    fn window_follows_summer_time() {
        for (text, time, is_open) in [
            ("Mon-Fri 09:00-16:00 Europe/Berlin", "2027-03-26T07:59Z", false),
            ("Mon-Fri 09:00-16:00 Europe/Berlin", "2027-03-26T08:00Z", true),
            ("Mon-Fri 09:00-16:00 Europe/Berlin", "2027-03-27T12:00Z", false),
            ("Mon-Fri 09:00-16:00 Europe/Berlin", "2027-03-29T07:00Z", true),
            ("Mon-Fri 09:00-16:00 Europe/Berlin", "2027-03-29T14:00Z", false),
            ("Mon-Fri 09:00-16:00 Europe/Berlin", "2027-11-01T14:59Z", true),
            ("Sun 02:00-03:00 Europe/Berlin", "2027-10-31T00:30Z", true),
            ("Sun 02:00-03:00 Europe/Berlin", "2027-10-31T01:30Z", true),
            ("Sun 22:00-02:00 Australia/Sydney", "2027-01-03T14:59Z", true),
            ("Sun 22:00-02:00 Australia/Sydney", "2027-01-02T14:59Z", false),
            ("00:00-00:30 Asia/Kolkata", "2027-06-01T18:45Z", true),
            ("Sat,Sun 00:00-24:00 America/Los_Angeles", "2027-01-04T07:59Z", true),
        ] {
            let windows = window(text);
            assert_eq!(
                Schedule::of_changes(&windows, &[0]).is_open(at(time)),
                is_open,
                "{text} {time}"
            );
            assert!(Schedule::of_reboots(&windows, &[0]).is_open(at(time)));
        }
    }

    #[test]
    fn window_in_a_skipped_hour_opens_a_week_later() {
        let windows = window("Sun 02:00-03:00 Europe/Berlin");
        assert_eq!(
            Schedule::of_changes(&windows, &[0]).describe_closed(at("2027-03-27T12:00Z")),
            "the change window `Sun 02:00-03:00 Europe/Berlin` is closed until 2027-04-04T00:00:00Z"
        );
    }
}
