//! Converts the three stores in which 0.1 saved previous states to records of the undo log.

use super::disk;
use super::error::StateError;
use super::ledger::read_ledger;
use super::undo::{UndoAction, UndoRecord, read_lines};
use super::undo_step::UndoStep;
use crate::model::{Ledger, OwnedResource};
use crate::words::ResourceId;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const FALLBACKS_FILE: &str = "fallbacks-1.json";
const TURNS_FILE: &str = "turn-undo";
const STEPS_FILE: &str = "undo/steps";
const LEDGER_FILE: &str = "undo/ledger.json";

/// The state of one trigger of a service at the time when the service last worked.
#[derive(Deserialize)]
struct Fallback {
    service: ResourceId,
    trigger: ResourceId,
    managed: Option<OwnedResource>,
    steps: Vec<UndoStep>,
}

pub(super) fn list_files(state: &Path) -> Vec<PathBuf> {
    let files = [FALLBACKS_FILE, TURNS_FILE, STEPS_FILE, LEDGER_FILE].map(|name| state.join(name));
    files.into_iter().filter(|file| file.exists()).collect()
}

/// Returns the records of all three stores. The lines of turns had today's format, behind `header`.
pub(super) fn read(
    state: &Path,
    ledger: &Ledger,
    header: &[u8],
    damage: &mut Option<StateError>,
) -> Result<Vec<UndoRecord>, StateError> {
    let json = disk::read(&state.join(FALLBACKS_FILE))?.unwrap_or_default();
    let fallbacks: Vec<Fallback> = serde_json::from_slice(&json).unwrap_or_default();
    let convert = |Fallback {
                       service,
                       trigger,
                       managed,
                       steps,
                   }| UndoRecord {
        services: BTreeSet::from([service]),
        ..UndoRecord::new(UndoAction::Change { id: trigger, managed }, steps)
    };
    let mut records: Vec<UndoRecord> = fallbacks.into_iter().map(convert).collect();
    records.extend(read_lines(&state.join(TURNS_FILE), header, damage)?);

    let steps: Vec<UndoStep> = read_lines(&state.join(STEPS_FILE), b"", damage)?;
    let (Some(first), true) = (steps.first().cloned(), state.join(LEDGER_FILE).exists()) else {
        return Ok(records);
    };
    let unconfirmed = |action, steps| UndoRecord {
        is_unconfirmed: true,
        ..UndoRecord::new(action, steps)
    };
    records.push(unconfirmed(UndoAction::Start, steps));

    // The steps name no resources. A change without steps would count as one that stays, and a repeated step is ignored.
    let before = read_ledger(&state.join(LEDGER_FILE))?.owned;
    let added = ledger.owned.keys().filter(|id| !before.contains_key(id));
    for id in before
        .keys()
        .chain(added)
        .filter(|id| before.get(id) != ledger.owned.get(id))
    {
        let action = UndoAction::Change {
            id: id.clone(),
            managed: before.get(id).cloned(),
        };
        records.push(unconfirmed(action, vec![first.clone()]));
    }
    Ok(records)
}
