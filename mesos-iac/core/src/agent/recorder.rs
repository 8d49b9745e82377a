//! Turns the events of a run into its record in the history.
//!
//! Redaction finds only the values of declared secrets. Old file contents and the output of programs may hold
//! others, so a record gets neither contents nor error messages.

use super::protocol::{Mode, RunOptions};
use crate::converge::{Event, OrphanOutcome, Outcome, RefreshOutcome, Summary, TurnOutcome};
use crate::model::run::exchange::Exchange;
use crate::model::{Catalog, Change, ChangeCause, Entry, RemoteValue, Shown, System};
use crate::os;
use crate::state::Store;
use crate::state::history::{
    Action, HistoryDirectory, LogEntry, PropertyChange, RecordedChange, RunLog, RunOrigin, RunRecord, RunResult, now,
};
use crate::state::pushes::PULL_USER;
use crate::words::ResourceId;
use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Properties whose values are recorded. All others are recorded by name.
const PUBLIC_PROPERTIES: [&str; 13] = [
    "commit", "enabled", "exists", "gid", "group", "groups", "masked", "mode", "owner", "running", "shell", "uid",
    "version",
];

const MAX_VALUE_BYTES: usize = 200;
const MAX_PROPERTIES: usize = 32;

/// The inputs of the record of a run.
pub(crate) struct Recording<'a> {
    pub(crate) state: &'a Path,
    /// Origin of the run. `None` if the controller is not the command line.
    pub(crate) origin: Option<&'a RunOrigin>,
    /// Names of the secrets that the host has received.
    pub(crate) secrets: BTreeSet<String>,
}

pub(super) struct Recorder<'c> {
    entries: HashMap<&'c ResourceId, &'c Entry>,
    directory: HistoryDirectory,
    log: Arc<RunLog>,
    /// The list of held secrets if it has new names.
    secrets_file: io::Result<Option<File>>,
}

impl Recording<'_> {
    /// Returns whether the run may leave a trace in the stored state.
    pub(super) fn may_write(&self, exchange: &Exchange, options: &RunOptions) -> bool {
        !exchange.extras().is_supporting && (!options.leaves_state || self.origin.is_some())
    }

    /// Starts or resumes the record. Returns `None` for a run that must leave no trace in the stored state.
    pub(super) fn start<'c>(
        mut self,
        system: &dyn System,
        exchange: &Exchange,
        mode: Mode,
        catalog: &'c Catalog,
        options: &RunOptions,
        store: &mut Store,
    ) -> Option<Recorder<'c>> {
        if !self.may_write(exchange, options) {
            return None;
        }
        let command = if mode == Mode::Forget { "forget" } else { "apply" };
        let origin = self
            .origin
            .cloned()
            .unwrap_or_else(|| RunOrigin::new(command, options.who.clone()));
        let directory = HistoryDirectory::new(self.state, !system.is_simulated());
        // A pulled release starts anew after a reboot or a kill, but has only one record.
        let resumed = match options.who == PULL_USER {
            true => directory.resume_run(&origin).inspect(RunLog::finish_reboots),
            false => exchange.resumption().and_then(|_| directory.resume_run(&origin)),
        };
        // A run that leaves the state does not know whether a revert is due.
        directory.close_abandoned_runs(options.leaves_state || store.unconfirmed().is_some());
        let time = origin.time;
        let record = RunRecord::new(origin, catalog.cluster.clone(), catalog.host.clone());
        let log = Arc::new(resumed.unwrap_or_else(|| directory.start_run(record)));
        store.set_run_log(Arc::clone(&log));
        let values = catalog.all::<RemoteValue>().map(|(_, remote)| &remote.value);
        let values = values.filter(|value| value.is_secret && mode.needs_secrets());
        self.secrets.extend(values.map(|value| value.describe(&catalog.host)));
        Some(Recorder {
            entries: catalog.entries.iter().map(|entry| (&entry.id, entry)).collect(),
            secrets_file: directory.hold_secrets(&self.secrets, time),
            directory,
            log,
        })
    }
}

/// Returns a function that records each redacted event before it passes the event to `emit`.
pub(super) fn record_events(mut recorder: Option<Recorder<'_>>, emit: &mut dyn FnMut(Event)) -> impl FnMut(Event) {
    move |event| {
        // The controller disconnects after `RunFinished`, so the record must be complete by then.
        if let Event::RunFinished(summary) = &event {
            if let Some(Err(warning)) = recorder.take().map(|recorder| recorder.finish(summary)) {
                emit(Event::Noted(warning));
            }
        } else if let Some(recorder) = &recorder {
            recorder.record(&event);
        }
        emit(event);
    }
}

impl Recorder<'_> {
    fn record(&self, event: &Event) {
        match event {
            Event::Working(step) => self.log.append(LogEntry::Step(step.clone())),
            Event::Waiting(wait) => self.log.append(LogEntry::Step(format!("waiting {wait}"))),
            Event::Armed(_) => self.log.append(LogEntry::Armed),
            Event::RunReverted { actions, is_whole, .. } => {
                actions
                    .iter()
                    .filter_map(|line| refresh_of_revert(line))
                    .for_each(|refresh| self.log.append(refresh));
                self.log.append(LogEntry::Reverted {
                    is_complete: *is_whole,
                    time: now(),
                });
            }
            Event::Noted(line) => {
                record_revert(&self.directory, std::slice::from_ref(line));
                // This run has reverted an earlier one.
                if let Some(refresh) = refresh_of_revert(line) {
                    self.log.append(refresh);
                }
            }
            Event::TurnReverted(turn) => {
                let roles = format!("role={}", turn.roles.join(","));
                let append = |action| self.log.append(LogEntry::Change(RecordedChange::new(action, &roles)));
                if turn.failure.is_none() || !turn.actions.is_empty() {
                    append(Action::Reverted);
                }
                if turn.failure.is_some() {
                    append(Action::Failed);
                }
            }
            event => {
                if let Some(change) = to_change(event, &self.entries) {
                    self.log.append(LogEntry::Change(change));
                }
            }
        }
    }

    fn finish(self, summary: &Summary) -> Result<(), String> {
        let result = match summary {
            _ if matches!(self.log.result(), RunResult::Reverted | RunResult::PartlyReverted) => self.log.result(),
            _ if summary.is_success() => RunResult::Succeeded,
            Summary {
                stopped: true,
                failed: 0,
                refreshes_failed: 0,
                ..
            } => RunResult::Stopped,
            _ => RunResult::Failed,
        };
        if self.log.result() != RunResult::Rebooting {
            self.log.append(LogEntry::Ended {
                result,
                time: Some(now()),
            });
        }
        let closed = self.log.close().and(self.secrets_file).and_then(|file| match file {
            Some(file) if summary.changed_anything() => os::sync_all(&file),
            _ => Ok(()),
        });
        let path = self.directory.path().display();
        closed.map_err(|error| format!("cannot write the history in {path}: {error}; the run is not affected"))
    }
}

/// Marks the unconfirmed run as reverted if `lines` start with the summary of a revert.
pub(super) fn record_revert(directory: &HistoryDirectory, lines: &[String]) {
    let summary = lines.first().map(String::as_str).unwrap_or_default();
    let Some(result) = summary.strip_prefix("an earlier run was not confirmed over a new connection, ") else {
        return;
    };
    let is_complete = result.starts_with("so it was reverted");
    if is_complete || result.starts_with("and it could be reverted only in part") {
        let mut entries: Vec<_> = lines.iter().filter_map(|line| refresh_of_revert(line)).collect();
        entries.push(LogEntry::Reverted {
            is_complete,
            time: now(),
        });
        directory.close_unconfirmed_run(&entries);
    }
}

/// Returns the entry for a line of a revert, such as `restarted service[app]`.
fn refresh_of_revert(line: &str) -> Option<LogEntry> {
    let (verb, target) = line.split_once(' ')?;
    let actions = [Action::Restarted, Action::Reloaded, Action::Reran];
    let action = actions.into_iter().find(|action| action.name() == verb)?;
    let target: ResourceId = target.parse().ok()?;
    Some(LogEntry::Change(RecordedChange::new(action, target)))
}

fn to_change(event: &Event, entries: &HashMap<&ResourceId, &Entry>) -> Option<RecordedChange> {
    let (action, id) = match event {
        Event::ResourceFinished {
            id,
            outcome: Outcome::Changed(diff),
            cause,
            ..
        } => {
            let has_drifted = *cause == Some(ChangeCause::Drift);
            let action = if has_drifted { Action::Repaired } else { Action::Changed };
            let properties = diff.changes.iter().take(MAX_PROPERTIES).map(to_property).collect();
            return Some(RecordedChange {
                properties,
                ..RecordedChange::new(action, id).with_paths(entries.get(id).copied(), diff)
            });
        }
        Event::ResourceFinished {
            id,
            outcome: Outcome::Failed(_),
            ..
        } => (Action::Failed, id),
        Event::OrphanFinished { id, outcome, .. } => match outcome {
            OrphanOutcome::Removed(_) => (Action::Removed, id),
            OrphanOutcome::Released(_) => (Action::Released, id),
            OrphanOutcome::Failed(_) => (Action::Failed, id),
            OrphanOutcome::Kept(_) => return None,
        },
        Event::RefreshFinished {
            target,
            action,
            outcome,
            ..
        } => match outcome {
            RefreshOutcome::Done => (Action::from(*action), target),
            RefreshOutcome::Failed(_) => (Action::Failed, target),
            RefreshOutcome::Satisfied | RefreshOutcome::Unknown(_) => return None,
            _ => (Action::Pending, target),
        },
        Event::TurnFinished(turn) if matches!(turn.outcome, TurnOutcome::Failed(_)) => {
            return Some(RecordedChange::new(Action::Failed, format!("role={}", turn.role)));
        }
        _ => return None,
    };
    Some(RecordedChange::new(action, id))
}

fn to_property(change: &Change) -> PropertyChange {
    let text = |shown: &Shown| match shown {
        Shown::Absent => Some(shown.to_string()),
        Shown::Value(value) if value.len() <= MAX_VALUE_BYTES => Some(value.clone()),
        _ => None,
    };
    let is_public = PUBLIC_PROPERTIES.contains(&change.property.as_str());
    let (from, to) = text(&change.from).zip(text(&change.to)).filter(|_| is_public).unzip();
    PropertyChange {
        name: change.property.clone(),
        from,
        to,
    }
}
