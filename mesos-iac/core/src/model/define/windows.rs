//! The windows in which hosts may change or reboot.

use super::{Cluster, ClusterBuilder, HostSelection};
use crate::model::{Code, Problem, Problems};
use crate::words::Location;
use crate::words::weekly::WeeklyTimes;

/// Number of windows that fit into the head of a store with all pauses.
const MAX_WINDOWS: usize = 32;
const MAX_TEXT_BYTES: usize = 100;

#[derive(Debug, Clone)]
#[cfg_attr(
    not(feature = "controller"),
    expect(dead_code, reason = "only the cluster program reads windows")
)]
pub(crate) struct DeclaredWindow {
    pub(crate) text: String,
    pub(crate) is_for_reboots: bool,
    pub(crate) times: WeeklyTimes,
    pub(crate) zone: String,
    hosts: HostSelection,
    at: Location,
}

impl ClusterBuilder {
    /// Lets the selected hosts change only within a window. `hosts` is a selection as in `--limit`.
    ///
    /// `window` has the days, the local times, and a time zone of the IANA database. Without days, it opens daily. A
    /// window that passes midnight belongs to the day of its start. Several windows of a host add up.
    ///
    /// ```
    /// use mesos_iac::prelude::*;
    ///
    /// Cluster::new("shop")
    ///     .hosts(hosts("web-[1-4]"))
    ///     .change_window("web-[2-4]", "Mon-Thu 09:00-16:00 Europe/Berlin")
    ///     .reboot_window("*", "Tue 09:00-10:00 Europe/Berlin")
    ///     .build()?;
    /// # Ok::<(), mesos_iac::Error>(())
    /// ```
    #[track_caller]
    pub fn change_window(self, hosts: &str, window: &str) -> Self {
        self.add_window(hosts, window, false)
    }

    /// Lets a `reboot()` of the selected hosts take place only within a window, written as for
    /// [`change_window`](Self::change_window). A reboot is a change, so it needs an open change window too.
    #[track_caller]
    pub fn reboot_window(self, hosts: &str, window: &str) -> Self {
        self.add_window(hosts, window, true)
    }

    #[track_caller]
    fn add_window(mut self, hosts: &str, text: &str, is_for_reboots: bool) -> Self {
        let at = Location::caller();
        let parsed = match self.windows.len() {
            MAX_WINDOWS.. => Err(format!("expected at most {MAX_WINDOWS} windows in a cluster")),
            _ => parse(text).and_then(|window| Ok((window, HostSelection::parse(hosts)?))),
        };
        match parsed {
            Ok(((times, zone), hosts)) => self.windows.push(DeclaredWindow {
                text: text.split_whitespace().collect::<Vec<_>>().join(" "),
                is_for_reboots,
                times,
                zone: zone.to_owned(),
                hosts,
                at,
            }),
            Err(reason) => self.problems.push(
                Problem::new(Code::InvalidValue, format!("window {text:?}: {reason}"))
                    .at("declared", at)
                    .hint("write it as `Mon-Thu 09:00-16:00 Europe/Berlin`"),
            ),
        }
        self
    }
}

fn parse(text: &str) -> Result<(WeeklyTimes, &str), String> {
    let (days, times, zone) = match text.split_whitespace().collect::<Vec<_>>()[..] {
        _ if text.len() > MAX_TEXT_BYTES => return Err(format!("expected at most {MAX_TEXT_BYTES} bytes")),
        [times, zone] if times.contains(':') => (None, times, zone),
        [days, times, zone] => (Some(days), times, zone),
        _ => return Err("expected days, times and a time zone".to_owned()),
    };
    #[cfg(feature = "controller")]
    if !jiff::tz::TimeZone::get(zone).is_ok_and(|zone| !zone.is_unknown()) {
        return Err(format!(
            "unknown time zone {zone:?}: expected a name such as `Europe/Berlin` or `UTC`"
        ));
    }
    Ok((WeeklyTimes::parse(days, times)?, zone))
}

impl Cluster {
    /// Returns the indices of the windows of each host and pool. Fails if a window selects an unknown host.
    pub(crate) fn windows_by_host(&self) -> Result<Vec<Vec<usize>>, Problems> {
        let (mut all, mut problems) = (vec![Vec::new(); self.hosts_and_pools().len()], Problems::new());
        for (index, window) in self.windows.iter().enumerate() {
            match window.hosts.select_with_pools(self) {
                Ok(hosts) => hosts.into_iter().for_each(|host| all[host].push(index)),
                Err(error) => {
                    let problem = error.into_problem("window: ", self.hosts_and_pools());
                    problems.push(problem.at("declared", window.at.clone()));
                }
            }
        }
        problems.into_result(all)
    }
}
