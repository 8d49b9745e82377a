//! Cleans up after interrupted and unconfirmed runs.

use super::event::{Event, RefreshOutcome};
use super::executor::Run;
use super::refreshes::refresh_finished_event;
use super::undo::{UndoOptions, revert_unconfirmed};
use crate::collect::CollectTree as _;
use crate::model::{Catalog, Effect, Ledger};
use crate::plan::reevaluate_pending_refreshes;
use crate::words::AbsPath;
use std::collections::BTreeSet;

impl<'c> Run<'c, '_> {
    /// Cleans up after earlier runs: removes their temporary files and ends their processes, reverts an unconfirmed
    /// run, and takes over pending refreshes.
    pub(super) fn recover(&mut self, catalog: &'c Catalog) {
        self.report_damage(catalog);
        if self.store.broke_off() {
            self.set_phase("cleaning up after an interrupted run");
            self.clean_up_interrupted_run(catalog);
        } else if let Err(error) = self.system.close_package_transaction() {
            // A run outlives its killed package manager. A child of that program, or a person, may then make the
            // remaining changes, so that no resource asks for the cleanup.
            self.emit(Event::Noted(format!(
                "cannot clean up after an interrupted package transaction: {error}"
            )));
        }
        let was_unconfirmed = self.store.unconfirmed().is_some();
        self.load_undo_log();
        self.recover_turn_log();
        if !was_unconfirmed && (self.options.confirm.is_some() || self.exchange.extras().reverts_failed_turns) {
            // List the secrets that a revert could restore, and drop those that confirmed runs have replaced.
            self.update_secret_files(catalog);
        }
        self.boot = self.system.boot().unwrap_or_default();
        if self.store.ledger().owed.is_empty() {
            return;
        }
        let evaluated = reevaluate_pending_refreshes(catalog, self.system, self.store.ledger(), self.boot.as_deref());
        self.record_in_journal(evaluated.records);
        for note in evaluated.notes {
            self.emit(Event::Noted(note));
        }
        for (target, refresh) in evaluated.satisfied {
            self.emit(refresh_finished_event(
                &target,
                &refresh,
                true,
                RefreshOutcome::Satisfied,
            ));
        }
        self.recovered = self.store.ledger().owed.keys().cloned().collect_tree();
    }
}

impl Run<'_, '_> {
    /// Reports damage to the stored state, and lists the resources whose pending refreshes may have been lost.
    fn report_damage(&mut self, catalog: &Catalog) {
        let damage = self.store.ledger().damage.clone();
        if damage.is_none() {
            return;
        }
        self.emit(Event::Damaged(damage.told(catalog)));
        for id in damage.unknown(catalog) {
            let subscriptions = catalog
                .entry(id)
                .map(|entry| entry.refresh_on.as_slice())
                .unwrap_or_default();
            let Some(action) = subscriptions.iter().map(|subscription| subscription.action).max() else {
                continue;
            };
            if self.store.ledger().owed.contains_key(id) {
                continue;
            }
            let reason = "cannot determine whether this is still necessary: the stored state is damaged".to_owned();
            self.emit(Event::RefreshFinished {
                target: id.clone(),
                action,
                because: subscriptions
                    .iter()
                    .map(|subscription| subscription.on.clone())
                    .collect(),
                is_recovered: true,
                outcome: RefreshOutcome::Unknown(reason),
            });
        }
    }

    /// Reads the undo log, and reverts an earlier run that was never confirmed. A guard process on the host normally
    /// reverts such a run. This function is the fallback in case that process has exited early.
    fn load_undo_log(&mut self) {
        let mut log = std::mem::take(&mut self.store.undo);
        let damage = log.load(self.store.ledger()).err();
        self.releases = super::releases::list_releases(&log);
        let notes = if log.is_armed() {
            self.set_phase("reverting an unconfirmed run");
            self.system.enclose();
            let (system, store) = (self.system, &mut *self.store);
            let restore = &mut |entries, pending| store.promise(pending).and_then(|()| store.restore_managed(entries));
            let reverted = revert_unconfirmed(&mut log, damage, system, UndoOptions::default(), restore);
            self.end_guard();
            reverted.into_report()
        } else {
            damage.iter().map(ToString::to_string).collect()
        };
        self.store.undo = log;
        notes.into_iter().for_each(|line| self.emit(Event::Noted(line)));
    }

    /// Cleans up after an interrupted run: waits for the run's package transaction, removes the run's temporary files,
    /// and terminates the run's other processes.
    fn clean_up_interrupted_run(&mut self, catalog: &Catalog) {
        let earlier: Vec<String> = self
            .store
            .runs()
            .map(|(earlier, _)| earlier.to_vec())
            .unwrap_or_default();
        let result = self
            .system
            .sweep(&managed_directories(catalog, self.store.ledger()))
            .and_then(|()| {
                let terminated = earlier.iter().map(|run| self.system.end_run(run));
                terminated.collect::<Result<Vec<_>, _>>()
            });
        match result {
            Ok(terminated) => {
                self.store.end_earlier_runs();
                let terminated = terminated.concat();
                if !terminated.is_empty() {
                    let terminated = terminated.join(", ");
                    self.emit(Event::Noted(format!(
                        "terminated processes of an interrupted run: {terminated}"
                    )));
                }
            }
            Err(error) => self.emit(Event::Noted(format!(
                "cannot clean up after an interrupted run: {error}"
            ))),
        }
    }
}

/// Returns the directories in which the catalog or its orphans manage files.
fn managed_directories(catalog: &Catalog, ledger: &Ledger) -> Vec<AbsPath> {
    let orphans = ledger.orphans(catalog);
    let written = catalog
        .entries
        .iter()
        .flat_map(|entry| entry.resource.behavior().effects().writes)
        .chain(orphans.iter().flat_map(super::prune::objects_owned_by));
    let directories: BTreeSet<AbsPath> = written
        .filter_map(|effect| match effect {
            Effect::Path(path) | Effect::FilePart(path, _) => path.parent(),
            _ => None,
        })
        .collect_tree();
    directories.into_iter().collect()
}
