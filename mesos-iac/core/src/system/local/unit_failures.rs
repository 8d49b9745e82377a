//! Decides whether a service keeps failing. Such a service is active at most moments, and only the journal has the
//! results of its earlier processes.

use super::systemd::{Systemd, run_diagnostic};
use super::unit_watch::Phase;
use crate::model::SystemError;
use std::sync::PoisonError;
use std::time::{Duration, UNIX_EPOCH};

/// Time after an automatic restart in which a question waits for the next failure.
const MAX_WAIT: Duration = Duration::from_secs(15);

/// Time after which a failure no longer counts.
const RECENT: Duration = Duration::from_secs(30 * 60);

/// Number of recent failures in a row that need no further proof.
const REPEATED: usize = 3;

/// Limit on the watch of a service that has failed repeatedly.
const MAX_WATCH: Duration = Duration::from_secs(120);

/// The latest attempts of systemd to run a service. Times count from 1970.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Attempts {
    /// Number of recent failures since the last clean end.
    failures: usize,
    /// Number of automatic restarts after clean ends, since the last failure.
    pub(super) clean_restarts: u32,
    /// Time for which the service must run to have recovered: twice as long as the attempt that failed last.
    recovery_time: Duration,
    last_start: Duration,
}

impl Attempts {
    pub(super) fn of(unit: &str) -> Self {
        let filter = format!("UNIT={unit}");
        run_diagnostic(["journalctl", "--sync"]);
        let journal = run_diagnostic(["journalctl", "-qb", "-n", "200", "-o", "short-unix", "_PID=1", &filter]);
        Self::parse(&journal.unwrap_or_default(), now())
    }

    fn parse(journal: &str, now: Duration) -> Self {
        let (mut attempts, mut has_failed, mut is_starting) = (Self::default(), false, false);
        let (mut last_result, mut is_automatic) = ("", false);
        for line in journal.lines() {
            let Some(time) = parse_time(line) else { continue };
            let is_restart = line.contains(": Scheduled restart job");
            let is_start = is_restart || line.contains("]: Start");

            if let Some((_, result)) = line.split_once(": Failed with result") {
                // A start by hand may follow a repair, so only the same result continues the row.
                if std::mem::replace(&mut last_result, result) != result && !is_automatic {
                    attempts.failures = 0;
                }
                has_failed = true;
                attempts.failures += usize::from(time + RECENT > now);
                attempts.clean_restarts = 0;
                attempts.recovery_time = (2 * time.saturating_sub(attempts.last_start)).max(Duration::from_secs(1));
            } else if is_restart && !has_failed {
                attempts.failures = 0;
                attempts.clean_restarts += 1;
            }
            if is_restart || is_start && !is_starting {
                attempts.last_start = time;
                is_automatic = is_restart;
            }
            has_failed &= !is_start;
            is_starting = is_start;
        }
        attempts
    }

    /// Returns how long a run must watch the next start.
    pub(super) fn watch_time(&self) -> Duration {
        match self.failures {
            0 | 1 => Duration::ZERO,
            _ => self.recovery_time.min(MAX_WATCH),
        }
    }

    fn age(&self) -> Duration {
        // The clock may have been set back.
        now().abs_diff(self.last_start)
    }

    fn has_recovered(&self) -> bool {
        self.failures == 0 || self.age() >= self.recovery_time
    }
}

impl Systemd {
    /// Returns whether a service awaits its restart after a failure, or has failed repeatedly without recovering.
    pub(super) fn keeps_failing(&self, unit: &str) -> Result<bool, SystemError> {
        let first = self.sample(unit)?;
        if first.restarts.unwrap_or(0) == 0 || !matches!(first.phase, Phase::Active | Phase::Loading) {
            return Ok(first.phase == Phase::AwaitsRestart);
        }
        let attempts = Attempts::of(unit);
        let seen = || self.seen_failing.lock().unwrap_or_else(PoisonError::into_inner);

        while !attempts.has_recovered() && attempts.age() < MAX_WAIT && !seen().contains(unit) {
            std::thread::sleep(Duration::from_millis(100));
            let sample = self.sample(unit)?;
            if sample.restarts != first.restarts
                || !matches!(sample.phase, Phase::Active | Phase::Loading | Phase::Stopping)
            {
                let has_failed_again = Attempts::of(unit).failures > 1
                    && sample.restarts >= first.restarts
                    && sample.phase != Phase::Ended;
                seen().extend(has_failed_again.then(|| unit.to_owned()));
                return Ok(has_failed_again);
            }
        }
        Ok(!attempts.has_recovered() && (attempts.failures >= REPEATED || seen().contains(unit)))
    }
}

fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

fn parse_time(line: &str) -> Option<Duration> {
    let microseconds = line.split_whitespace().next()?.replace('.', "").parse().ok()?;
    Some(Duration::from_micros(microseconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAILED: &str = "a.service: Failed with result 'exit-code'.";
    const RESTART: &str = "a.service: Scheduled restart job, restart counter is at 1.";

    fn parse(entries: &[(u64, &str)], now: u64) -> Attempts {
        let line = |(time, text): &(u64, &str)| format!("{time}.000000 web systemd[1]: {text}");
        let lines: Vec<_> = entries.iter().map(line).collect();
        Attempts::parse(&lines.join("\n"), Duration::from_secs(now))
    }

    #[test]
    fn only_recent_failures_in_a_row_count() {
        let mut entries = vec![
            (0, "Started a."),
            (8, FAILED),
            (10, RESTART),
            (11, "Started a."),
            (18, FAILED),
            (20, RESTART),
        ];
        let attempts = parse(&entries, 21);
        assert_eq!((attempts.failures, attempts.watch_time().as_secs()), (2, 16));
        assert_eq!(parse(&entries, 9000).failures, 0);

        entries.push((30, RESTART));
        let attempts = parse(&entries, 31);
        assert_eq!((attempts.failures, attempts.clean_restarts), (0, 1));
    }
}
