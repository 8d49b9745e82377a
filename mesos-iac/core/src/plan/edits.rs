//! Tracks the content that each edited file would have after the changes planned so far.

use super::types::Planned;
use crate::kinds::{Edit, File};
use crate::model::{Entry, ReadSystem};
use crate::words::{AbsPath, ResourceId};
use std::collections::HashMap;

/// The content of a file after the earlier entries of the plan are applied.
pub(super) enum PlannedContent<'c> {
    Known(Vec<u8>),
    /// The content is unknown, because the plan cannot predict the result of the entry with this ID.
    Unknown(&'c ResourceId),
}

/// Map from the real path of each edited file to its planned content.
#[derive(Default)]
pub(super) struct EditedFiles<'c>(HashMap<AbsPath, PlannedContent<'c>>);

impl<'c> EditedFiles<'c> {
    pub(super) fn get(&self, path: &AbsPath, system: &dyn ReadSystem) -> Option<&PlannedContent<'c>> {
        if self.0.is_empty() {
            return None;
        }
        self.0.get(&system.resolve(path).ok()?)
    }

    /// Records the content that a file would have after `entry` is applied. Does nothing unless `entry` is an edit, or
    /// a `file` resource that sets only the initial content of a new file.
    pub(super) fn record(&mut self, entry: &'c Entry, planned: &Planned, system: &dyn ReadSystem) {
        let Some((path, content)) = self.content_after_entry(entry, planned, system) else {
            return;
        };
        if let Ok(path) = system.resolve(path)
            && !matches!(self.0.get(&path), Some(PlannedContent::Unknown(_)))
        {
            self.0.insert(path, content);
        }
    }

    fn content_after_entry(
        &self,
        entry: &'c Entry,
        planned: &Planned,
        system: &dyn ReadSystem,
    ) -> Option<(&'c AbsPath, PlannedContent<'c>)> {
        let new_file = || entry.as_kind::<File>().filter(|file| file.keeps_content());
        match (planned, entry.as_kind::<Edit>()) {
            (Planned::WouldChange(_), Some(edit)) => {
                let current = match self.get(edit.path(), system) {
                    Some(PlannedContent::Known(content)) => Some(content.clone()),
                    _ => system.read(edit.path()).ok()?,
                };
                let edited = edit.apply_to_content(current.as_deref(), system).ok()??;
                Some((edit.path(), PlannedContent::Known(edited.content)))
            }
            (Planned::WouldChange(diff), None) if diff.has("content") => {
                let file = new_file()?;
                Some((file.path(), PlannedContent::Known(file.reveal_content(system).ok()?)))
            }
            (Planned::Unknown { .. }, Some(edit)) => Some((edit.path(), PlannedContent::Unknown(&entry.id))),
            (Planned::Unknown { .. }, None) => Some((new_file()?.path(), PlannedContent::Unknown(&entry.id))),
            _ => None,
        }
    }
}
