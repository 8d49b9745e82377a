//! Keeps the first version of each file that a run takes over, whatever the kind of the resource.

use super::event::Event;
use super::executor::{Change, Run};
use crate::model::{Diff, Effect, OwnedResource, Ownership, PathKind};
use crate::words::{AbsPath, ResourceId};

/// Properties whose change leaves the content alone.
pub(super) const ATTRIBUTES: [&str; 3] = ["mode", "owner", "group"];

impl Run<'_, '_> {
    /// Copies the files that a change may replace or edit, unless runs have written them. A file that cannot be copied
    /// gets a note, and is changed anyway.
    pub(super) fn keep_originals(&mut self, change: &Change<'_>) {
        let (entry, behavior) = (change.entry, change.entry.resource.behavior());
        let effects = behavior.effects();
        // A file that is declared absent, such as a leaked key, must leave no copy.
        let deletes_path = effects.removes && effects.writes.iter().any(|effect| matches!(effect, Effect::Path(_)));
        // If a change is only unfinished, its first attempt has made the copies, and the files are now its own.
        let keeps_content = |property: &str| ATTRIBUTES.contains(&property) || property == Diff::UNFINISHED;
        if self.originals.is_none()
            || deletes_path
            || self.store.ledger().owned.get(&entry.id).is_some_and(has_written)
            || change.diff.changes.iter().all(|change| keeps_content(&change.property))
        {
            return;
        }
        let mut paths = entry.changed_paths(&change.diff);
        paths.extend(
            behavior
                .revert()
                .and_then(|revert| revert.paths(self.system).ok())
                .unwrap_or_default(),
        );
        let is_edit = effects
            .writes
            .iter()
            .any(|effect| matches!(effect, Effect::FilePart(..)));
        for path in paths {
            if let Err(reason) = self.keep_original(&path, is_edit) {
                self.emit(Event::Noted(format!(
                    "the first version of {path} is not kept: {reason}"
                )));
            }
        }
    }

    fn keep_original(&mut self, path: &AbsPath, is_edit: bool) -> Result<(), String> {
        let (Some(originals), Ok(real)) = (&mut self.originals, self.system.resolve(path)) else {
            return Ok(());
        };
        let is_same_file = |id: &ResourceId| {
            [path, &real]
                .iter()
                .any(|path| id.key.split(": ").next() == Some(path.as_str()))
        };
        // An earlier edit may have created the file. It may also have left a person's lines, which a new content loses.
        let is_content =
            |effect: &Effect| matches!(effect, Effect::Path(_)) || is_edit && matches!(effect, Effect::FilePart(..));
        let has_content = |owned: &OwnedResource| {
            owned.had_secret()
                || has_written(owned) && removed_parts(owned).is_some_and(|parts| parts.iter().any(is_content))
        };
        let mut managed = self.store.ledger().owned.iter();
        if !matches!(self.system.entry(&real), Ok(Some(entry)) if entry.kind == PathKind::File)
            || originals.contains(&real)
            || managed.any(|(id, owned)| is_same_file(id) && has_content(owned))
        {
            return Ok(());
        }
        let content = self.system.read(&real).map_err(|error| error.to_string())?;
        let metadata = std::fs::metadata(real.as_path())
            .ok()
            .filter(|_| self.system.runs_commands() && !self.system.is_simulated());
        let modified = metadata.and_then(|metadata| metadata.modified().ok());
        content.map_or(Ok(()), |content| originals.add(&real, &content, modified))
    }
}

/// Returns the parts of the host that pruning would remove with a resource.
pub(super) fn removed_parts(owned: &OwnedResource) -> Option<Vec<Effect>> {
    Some(owned.inverse.as_ref()?.resource().ok()?.behavior().effects().writes)
}

/// Returns whether the content of a managed resource comes from a run.
fn has_written(owned: &OwnedResource) -> bool {
    owned.ownership == Ownership::Created && owned.inverse.is_some() || owned.had_secret()
}
