//! Reports of runs that lost the connection to their controller. The host stores the events of such a run, and sends
//! them to the controller during the next run.

use crate::converge::{Event, OrphanOutcome, Outcome};
use crate::state::{KeptReport, Reports, StateError};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

/// Size limit of a stored report in bytes.
const MAX_REPORT_BYTES: usize = 4 * 1024 * 1024;

/// The report of this run, and the stored reports of earlier runs.
pub(super) struct UnreportedResults {
    reports: Reports,
    started_by: String,
    started: u64,
    /// Events of this run that belong in the report.
    events: Vec<Event>,
    /// Names of the stored reports that this run has sent to the controller.
    sent: Vec<String>,
}

impl UnreportedResults {
    pub(super) fn new(state: &Path, started_by: &str) -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self {
            reports: Reports::of(state),
            started_by: started_by.to_owned(),
            started: now.as_secs(),
            events: Vec::new(),
            sent: Vec::new(),
        }
    }

    /// Emits the stored reports of earlier runs.
    pub(super) fn emit_earlier_reports(&mut self, emit: &mut dyn FnMut(Event)) {
        // If the stored reports cannot be listed, assume that there are none. An unreadable directory causes an error
        // later, when the run opens the host's stored state.
        for name in self.reports.names().unwrap_or_default() {
            match self.reports.read(&name) {
                Ok(report) => emit(Event::Earlier {
                    who: report.who,
                    ago: self.started.saturating_sub(report.began),
                    events: report.events,
                }),
                Err(error) => {
                    // Rename a damaged report, so that the next run does not hit the same error. Leave the report in
                    // place after other errors: for example, it may have a newer format that a newer release can read.
                    if matches!(error, StateError::Damaged { .. }) {
                        self.reports.set_aside(&name).ok();
                    }
                    emit(Event::Noted(format!(
                        "{error}: the results of an earlier run are unknown"
                    )));
                    continue;
                }
            }
            self.sent.push(name);
        }
    }

    /// Adds an event to the report. Skips progress events, unchanged resources and the reports of earlier runs.
    pub(super) fn record(&mut self, event: &Event) {
        if event.is_worth_keeping() && !matches!(event, Event::Earlier { .. }) {
            self.events.push(event.clone());
        }
    }

    /// Returns whether this run has recorded no events and sent no earlier reports. In that case, the controller has
    /// nothing to acknowledge.
    pub(super) const fn is_empty(&self) -> bool {
        self.events.is_empty() && self.sent.is_empty()
    }

    /// Shortens a report that exceeds `MAX_REPORT_BYTES`, so that it fits into one message. Events that may contain
    /// file contents are replaced by a note with their count.
    fn shorten_if_too_long(&mut self) {
        let is_long = serde_json::to_vec(&self.events).is_ok_and(|json| json.len() > MAX_REPORT_BYTES);
        if is_long {
            let count = self.events.len();
            self.events.retain(|event| !may_contain_file_contents(event));
            let removed = count - self.events.len();
            self.events.push(Event::Noted(format!(
                "{removed} more changes were made; the report is too long to list them"
            )));
        }
    }

    /// Deletes the stored reports after the controller has acknowledged them.
    pub(super) fn delete_acknowledged_reports(self) {
        for name in self.sent {
            // Ignore errors: at worst, the next run sends the report again.
            self.reports.remove(&name).ok();
        }
    }

    /// Stores the report of this run, so that the next run can send it to the controller.
    pub(super) fn save(mut self) {
        self.shorten_if_too_long();
        if !self.events.is_empty() {
            // Ignore errors, because the controller has disconnected and cannot be notified. Even without this report,
            // the host's journal still lists all changes and pending refreshes.
            self.reports
                .keep(&KeptReport::new(self.started_by, self.started, self.events))
                .ok();
        }
    }
}

/// Returns whether the event may contain the contents of files.
const fn may_contain_file_contents(event: &Event) -> bool {
    matches!(
        event,
        Event::ResourceFinished {
            outcome: Outcome::Changed(_) | Outcome::OutOfBounds(_),
            ..
        } | Event::OrphanFinished {
            outcome: OrphanOutcome::Removed(_),
            ..
        }
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Diff, Shown};

    fn unreported_results(state: &Path) -> UnreportedResults {
        UnreportedResults::new(state, "anna@workstation")
    }

    fn change_event(text: &str) -> Event {
        let mut diff = Diff::new();
        diff.push("content", Shown::Absent, Shown::Text(text.to_owned()));
        Event::ResourceFinished {
            id: "file[/a]".parse().unwrap(),
            outcome: Outcome::Changed(diff),
            cause: None,
            milliseconds: 1,
        }
    }

    fn read_earlier_reports(state: &Path) -> Vec<Event> {
        let mut events = Vec::new();
        unreported_results(state).emit_earlier_reports(&mut |event| events.push(event));
        events
    }

    #[test]
    fn shortens_long_reports() {
        let directory = tempfile::tempdir().unwrap();
        let mut run = unreported_results(directory.path());
        let text = "x".repeat(200_000);
        (0..30).for_each(|_| run.record(&change_event(&text)));
        run.record(&Event::Noted("kept".to_owned()));
        run.save();
        let earlier = read_earlier_reports(directory.path());
        let [Event::Earlier { events, .. }] = earlier.as_slice() else {
            panic!("{earlier:?}")
        };
        let notes = ["kept", "30 more changes were made; the report is too long to list them"];
        assert_eq!(*events, notes.map(|note| Event::Noted(note.to_owned())));
    }

    #[test]
    fn only_damaged_reports_are_renamed() {
        let directory = tempfile::tempdir().unwrap();
        let reports = directory.path().join("reports");
        std::fs::create_dir(&reports).unwrap();
        std::fs::write(reports.join("1.json"), "{\"format\":99}").unwrap();
        std::fs::write(reports.join("2.json"), "{").unwrap();
        assert_eq!(read_earlier_reports(directory.path()).len(), 2);
        assert_eq!(read_earlier_reports(directory.path()).len(), 1);
        assert!(reports.join("1.json").exists() && reports.join("2.damaged").exists());
    }

    #[test]
    fn reads_reports_in_format_1() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("reports")).unwrap();
        let text = concat!(
            r#"{"format":1,"who":"anna@workstation","began":7,"events":["#,
            r#"{"Noted":"a"},"#,
            r#"{"ResourceFinished":{"id":{"kind":"core.file","key":"/a"},"outcome":{"Failed":"why"},"cause":"Drift","milliseconds":3}},"#,
            r#"{"RefreshFinished":{"target":{"kind":"core.service","key":"a"},"action":"Restart","because":[],"is_recovered":false,"outcome":"Done"}}]}"#,
        );
        std::fs::write(directory.path().join("reports/1.json"), text).unwrap();
        let earlier = read_earlier_reports(directory.path());
        assert!(
            matches!(earlier.as_slice(), [Event::Earlier { events, .. }] if events.len() == 3),
            "{earlier:?}"
        );
    }
}
