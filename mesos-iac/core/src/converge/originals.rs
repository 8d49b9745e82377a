//! Keeps the first version of each file that a run takes over, whatever the kind of the resource.

use super::event::Event;
use super::executor::{Change, Run};
use crate::model::{Effect, OwnedResource, Ownership, PathKind};
use crate::words::{AbsPath, ResourceId};

/// Properties whose change leaves the content alone.
const ATTRIBUTES: [&str; 3] = ["mode", "owner", "group"];

impl Run<'_, '_> {
    /// Copies the files that a change may replace or edit, unless runs have written them. A file that cannot be copied
    /// gets a note, and is changed anyway.
    pub(super) fn keep_originals(&mut self, change: &Change<'_>) {
        let (entry, behavior) = (change.entry, change.entry.resource.behavior());
        let effects = behavior.effects();
        // A file that is declared absent, such as a leaked key, must leave no copy.
        let deletes_path = effects.removes && effects.writes.iter().any(|effect| matches!(effect, Effect::Path(_)));
        if self.originals.is_none()
            || deletes_path
            || self.store.ledger().owned.get(&entry.id).is_some_and(has_written)
            || change
                .diff
                .changes
                .iter()
                .all(|change| ATTRIBUTES.contains(&change.property.as_str()))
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
        for path in paths {
            if let Err(reason) = self.keep_original(&path) {
                self.emit(Event::Noted(format!(
                    "the first version of {path} is not kept: {reason}"
                )));
            }
        }
    }

    fn keep_original(&mut self, path: &AbsPath) -> Result<(), String> {
        let (Some(originals), Ok(real)) = (&mut self.originals, self.system.resolve(path)) else {
            return Ok(());
        };
        let is_same_file = |id: &ResourceId| {
            [path, &real]
                .iter()
                .any(|path| id.key.split(": ").next() == Some(path.as_str()))
        };
        let mut managed = self.store.ledger().owned.iter();
        if !matches!(self.system.entry(&real), Ok(Some(entry)) if entry.kind == PathKind::File)
            || originals.contains(&real)
            || managed.any(|(id, owned)| has_written(owned) && is_same_file(id))
        {
            return Ok(());
        }
        let content = self.system.read(&real).map_err(|error| error.to_string())?;
        content.map_or(Ok(()), |content| originals.add(&real, &content))
    }
}

/// Returns whether the content of a managed resource comes from a run.
fn has_written(owned: &OwnedResource) -> bool {
    owned.ownership == Ownership::Created && owned.inverse.is_some() || owned.had_secret()
}
