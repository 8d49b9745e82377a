//! Draws the live lines: progress lines at the bottom of the terminal that show the activity of each host.

use crate::converge::{Event, Turn, Wait, WaitReason};
use crate::fleet::FleetEvent;
use crate::words::{HostName, fold_names, visible};
use indicatif::{ProgressBar, ProgressState, ProgressStyle, WeakProgressBar};
use std::collections::HashMap;
use std::fmt::Write;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Progress bar that currently draws the live lines, if any. It is global, because every thread that prints to the
/// terminal must hide the lines first.
static CURRENT_BAR: Mutex<Option<WeakProgressBar>> = Mutex::new(None);

/// Hides the live lines while `print` runs, so that their next redraw does not overwrite the printed text.
pub(crate) fn print_above_live_lines<R>(print: impl FnOnce() -> R) -> R {
    let shown = lock(&CURRENT_BAR).as_ref().and_then(WeakProgressBar::upgrade);
    match shown {
        Some(bar) => bar.suspend(print),
        None => print(),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Progress lines on standard error that are redrawn in place. Dropping this value removes the lines.
pub(super) struct LiveLines {
    bar: ProgressBar,
    hosts: Arc<Mutex<ActiveHosts>>,
}

impl LiveLines {
    pub(super) fn start(names: &[HostName]) -> Self {
        let hosts = Arc::new(Mutex::new(ActiveHosts::new(names)));
        let drawn = Arc::clone(&hosts);
        // Format the lines at each redraw rather than at each event. Events then stay cheap, and the lines adapt when
        // the terminal is resized.
        let draw = move |_: &ProgressState, out: &mut dyn Write| {
            let lines = lock(&drawn).format_lines(TerminalSize::detect(), Instant::now());
            out.write_str(&lines.join("\n")).ok();
        };
        let bar = ProgressBar::no_length();
        // The template is a valid constant, so parsing cannot fail and the error needs no handling.
        if let Ok(style) = ProgressStyle::with_template("{hosts}") {
            bar.set_style(style.with_key("hosts", draw));
        }
        bar.enable_steady_tick(Duration::from_millis(120));
        *lock(&CURRENT_BAR) = Some(bar.downgrade());
        Self { bar, hosts }
    }

    /// Returns whether the live lines are shown. They are hidden if the terminal cannot redraw lines, as with
    /// `TERM=dumb`.
    pub(super) fn is_visible(&self) -> bool {
        !self.bar.is_hidden()
    }

    pub(super) fn record(&self, event: &FleetEvent) {
        lock(&self.hosts).record(event, Instant::now());
    }
}

impl Drop for LiveLines {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

#[derive(Clone, Copy)]
struct TerminalSize {
    rows: usize,
    columns: usize,
}

impl TerminalSize {
    fn detect() -> Self {
        match rustix::termios::tcgetwinsize(std::io::stderr()) {
            Ok(size) if size.ws_row > 0 && size.ws_col > 0 => Self {
                rows: size.ws_row.into(),
                columns: size.ws_col.into(),
            },
            _ => Self { rows: 24, columns: 80 },
        }
    }
}

/// The hosts that have started and not finished.
struct ActiveHosts {
    positions: HashMap<HostName, usize>,
    active: HashMap<HostName, Activity>,
    finished: usize,
    started: Instant,
}

impl ActiveHosts {
    fn new(names: &[HostName]) -> Self {
        Self {
            positions: names.iter().cloned().zip(0..).collect(),
            active: HashMap::new(),
            finished: 0,
            started: Instant::now(),
        }
    }

    fn record(&mut self, event: &FleetEvent, now: Instant) {
        match event {
            FleetEvent::HostStarted { host } => {
                let last = self.positions.len();
                self.positions.entry(host.clone()).or_insert(last);
                self.active.insert(host.clone(), Activity::new(now));
            }
            FleetEvent::HostWelcomed { host, .. } => {
                if let Some(activity) = self.active.get_mut(host) {
                    activity.enter_phase(CHECKING_PHASE, now);
                }
            }
            // A host that is not in `positions` was not selected and only supports the run. Show such a host only while
            // it is waiting, for example for its health check.
            FleetEvent::Host { host, event } if !self.positions.contains_key(host) => match event {
                Event::Waiting(_) => {
                    let activity = self.active.entry(host.clone()).or_insert_with(|| Activity::new(now));
                    activity.record(event, now);
                }
                _ => drop(self.active.remove(host)),
            },
            FleetEvent::Host { host, event } => {
                if let Some(activity) = self.active.get_mut(host) {
                    activity.record(event, now);
                }
            }
            FleetEvent::HostFinished { host, .. } => {
                self.active.remove(host);
                self.finished += 1;
            }
            FleetEvent::AgentUploaded { .. }
            | FleetEvent::HostReplied { .. }
            | FleetEvent::HostAlive { .. }
            | FleetEvent::HostConfirmed { .. } => {}
        }
    }

    /// Returns a copy of `wait` that names the hosts being waited for. In a rolling update, the waiting host does not
    /// know them, so this function fills in the hosts that are currently updating the role.
    fn with_awaited_hosts(&self, wait: &Wait) -> Wait {
        let mut wait = wait.clone();
        if let WaitReason::Turn(role) | WaitReason::Update(role) = &wait.reason
            && wait.hosts.is_empty()
        {
            let updating = self
                .active
                .iter()
                .filter(|(_, activity)| activity.turns.iter().any(|turn| turn.role == *role));
            wait.hosts.extend(updating.map(|(host, _)| host.clone()));
            wait.hosts.sort();
        }
        wait
    }

    /// Returns a heading and a line per host. The lines fill at most half of the terminal, to leave room for results.
    fn format_lines(&self, size: TerminalSize, now: Instant) -> Vec<String> {
        let mut hosts: Vec<(&HostName, &Activity)> = self.active.iter().collect();
        // The terminal may not have room for all hosts. List the hosts that are being updated first, because they delay
        // the run. Hosts that only wait for other hosts come last.
        hosts.sort_by_cached_key(|(host, activity)| {
            (
                activity.turns.is_empty(),
                activity.waits_for_other_hosts(),
                self.positions.get(*host),
            )
        });
        let waiting = hosts.iter().filter(|(_, activity)| activity.wait.is_some()).count();
        let mut lines = vec![format!(
            "{}/{} hosts finished, {} working, {waiting} waiting ({} s)",
            self.finished,
            self.positions.len(),
            hosts.len() - waiting,
            now.duration_since(self.started).as_secs()
        )];
        let room = (size.rows / 2).saturating_sub(1);
        let (shown, hidden) = hosts.split_at(match hosts.len() <= room {
            true => hosts.len(),
            false => room.saturating_sub(1),
        });
        let width = shown.iter().map(|(host, _)| host.as_str().len()).max().unwrap_or(0);
        for (host, activity) in shown {
            lines.push(format!(
                "  {host:width$}  {}",
                visible(&activity.format_status(self, now))
            ));
        }
        if room > 0 && !hidden.is_empty() {
            let names = fold_names(hidden.iter().map(|(host, _)| *host));
            lines.push(format!("  and {} more: {names}", hidden.len()));
        }
        lines.iter().map(|line| shorten(line, size.columns)).collect()
    }
}

/// Phase that is shown while a host checks resources and is not changing any.
const CHECKING_PHASE: &str = "checking";

/// The current work of one host.
struct Activity {
    phase: String,
    wait: Option<Wait>,
    turns: Vec<Turn>,
    /// Time at which the current wait or phase started.
    since: Instant,
    finished_resources: usize,
    resources: usize,
}

impl Activity {
    fn new(now: Instant) -> Self {
        Self {
            phase: "connecting".to_owned(),
            wait: None,
            turns: Vec::new(),
            since: now,
            finished_resources: 0,
            resources: 0,
        }
    }

    fn enter_phase(&mut self, phase: &str, now: Instant) {
        phase.clone_into(&mut self.phase);
        self.since = now;
    }

    fn record(&mut self, event: &Event, now: Instant) {
        match event {
            Event::RunStarted { resources } => {
                self.resources = *resources;
                self.enter_phase(CHECKING_PHASE, now);
            }
            Event::Working(phase) => self.enter_phase(phase, now),
            Event::ResourceFinished { .. } => {
                self.finished_resources += 1;
                self.enter_phase(CHECKING_PHASE, now);
            }
            Event::Waiting(wait) => {
                let old = self.wait.replace(wait.clone());
                if old.is_none_or(|old| old.reason != wait.reason) {
                    self.since = now;
                }
            }
            Event::Resumed => (self.wait, self.since) = (None, now),
            Event::TurnStarted(turn) => self.turns.push(turn.clone()),
            Event::TurnFinished(result) => self.turns.retain(|turn| turn.role != result.role),
            _ => {}
        }
    }

    /// Returns whether the host waits for the progress of other hosts.
    fn waits_for_other_hosts(&self) -> bool {
        let reason = self.wait.as_ref().map(|wait| &wait.reason);
        matches!(
            reason,
            Some(WaitReason::Value(_) | WaitReason::Turn(_) | WaitReason::Update(_) | WaitReason::OtherUpdates)
        )
    }

    fn format_status(&self, all: &ActiveHosts, now: Instant) -> String {
        let mut parts = Vec::new();
        if self.resources > 0 {
            // `finished_resources` can exceed the total, because it includes the resources that drain the host and the
            // total does not. Cap the count, so that the line never shows `[12/10]`.
            parts.push(format!(
                "[{}/{}]",
                self.finished_resources.min(self.resources),
                self.resources
            ));
        }
        parts.extend(self.turns.last().map(|turn| format!("batch {}:", turn.batch)));
        parts.push(match &self.wait {
            Some(wait) => format!("waiting {}", all.with_awaited_hosts(wait)),
            None => self.phase.clone(),
        });
        let seconds = now.duration_since(self.since).as_secs();
        if seconds > 0 {
            parts.push(format!("({seconds} s)"));
        }
        parts.join(" ")
    }
}

/// Shortens a line to the width of the terminal by removing its middle. The end is kept, because the line of a waiting
/// host ends with the hosts that it waits for.
fn shorten(line: &str, columns: usize) -> String {
    // Estimate the display width. Characters below U+1100 take at most one column. Counting all other characters as two
    // columns may overestimate the width, but never lets a line wrap.
    let width = |c: char| if c < '\u{1100}' { 1 } else { 2 };
    if line.chars().map(width).sum::<usize>() <= columns {
        return line.to_owned();
    }
    let fitting_bytes = |chars: &mut dyn Iterator<Item = char>, room: usize| -> usize {
        let fitting = chars.scan(room, |room, c| {
            *room = room.checked_sub(width(c))?;
            Some(c.len_utf8())
        });
        fitting.sum()
    };
    let room = columns.saturating_sub(1);
    let head = fitting_bytes(&mut line.chars(), room - room / 2);
    let tail = fitting_bytes(&mut line.chars().rev(), room / 2);
    format!("{}…{}", &line[..head], &line[line.len() - tail..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn supporting_host_is_shown_during_health_check() {
        let [selected, supporting] = ["app-1", "app-2"].map(|name| HostName::new(name).unwrap());
        let mut hosts = ActiveHosts::new(&[selected]);
        let mut lines_after = |event| {
            let (host, now) = (supporting.clone(), Instant::now());
            hosts.record(&FleetEvent::Host { host, event }, now);
            hosts
                .format_lines(TerminalSize { rows: 24, columns: 80 }, now)
                .split_off(1)
        };
        assert!(lines_after(Event::Supporting).is_empty());
        let wait = Event::Waiting(Wait::new(WaitReason::HealthCheck("app".to_owned())));
        assert_eq!(lines_after(wait), ["  app-2  waiting for the health check of app"]);
        assert!(lines_after(Event::Resumed).is_empty());
    }
}
