//! Keeps the content that a change would destroy and that no run has written, whatever the kind of the resource.

use super::event::Event;
use super::executor::Run;
use crate::model::run::written::WrittenFiles;
use crate::model::{ChangeCause, Diff, Effect, Entry, OwnedResource, Ownership, PathKind, Sha256Digest, Shown, System};
use crate::state::originals::{Originals, describe_copy};
use crate::words::{AbsPath, ResourceId};
use std::collections::HashSet;
use std::path::Path;
use std::time::SystemTime;

/// Properties whose change leaves the content alone.
pub(super) const ATTRIBUTES: [&str; 3] = ["mode", "owner", "group"];

/// The copies of a host, with the digests that decide about new ones.
pub(super) struct OriginalsIndex {
    copies: Originals,
    /// Read at the first change of a file.
    written: Option<WrittenFiles>,
    /// Files to which this run has only added lines, although they have content without a copy.
    uncopied: HashSet<AbsPath>,
    start_of_digests: Option<SystemTime>,
}

impl OriginalsIndex {
    pub(super) fn of(state: &Path) -> Self {
        let copies = Originals::of(state);
        Self {
            start_of_digests: copies.find_start_of_digests(),
            copies,
            written: None,
            uncopied: HashSet::new(),
        }
    }

    fn written(&mut self) -> &mut WrittenFiles {
        self.written.get_or_insert_with(|| self.copies.read_written())
    }

    /// Returns whether a file with this digest needs no copy, or `None` if no run has recorded the file.
    fn is_safe(&mut self, path: &AbsPath, digest: &Sha256Digest) -> Option<bool> {
        let has_copy = self.copies.contains(path);
        let versions = self.written().0.get(path)?;
        let is_kept = versions.kept.as_ref() == Some(digest);
        Some(versions.is_declared(digest) || is_kept && (has_copy || versions.declared[0].is_some()))
    }

    /// Returns whether a file without a digest is so new that no run can have written its content.
    fn is_edited(&self, path: &AbsPath, system: &dyn System) -> bool {
        let file = system.open_file(path).ok().flatten();
        let modified = file.and_then(|file| file.metadata().ok()?.modified().ok());
        self.start_of_digests.is_some() && modified > self.start_of_digests
    }

    fn copy(&mut self, path: &AbsPath, digest: Sha256Digest, system: &dyn System) -> Result<String, String> {
        let name = if let Some(file) = system.open_file(path).map_err(|error| error.to_string())? {
            self.copies.add_file(path, file)?
        } else {
            let content = system.read(path).map_err(|error| error.to_string())?;
            self.copies
                .add(path, &mut content.unwrap_or_default().as_slice(), None)?
        };

        self.written().0.entry(path.clone()).or_default().kept = Some(digest);
        self.uncopied.remove(path);
        Ok(name)
    }
}

impl Run<'_, '_> {
    /// Copies the files that a declared change may replace, edit or delete. After an error, the change must not begin.
    pub(super) fn keep_originals(&mut self, entry: &Entry, diff: &Diff) -> Result<(), String> {
        if self
            .originals
            .as_mut()
            .is_some_and(|originals| originals.written().find_replaced(entry, diff).is_some())
        {
            return Ok(());
        }

        let effects = entry.resource.behavior().effects();
        // A file that is declared absent, such as a leaked key, must leave no copy.
        if effects.removes && effects.writes.iter().any(|effect| matches!(effect, Effect::Path(_))) {
            return Ok(());
        }

        self.keep_files(entry, diff, &|run, paths| {
            let ledger = run.store.ledger();
            let desired = entry.digest_with_secrets(run.system, run.store.key());
            let is_drift = desired.is_some_and(|desired| ledger.cause(&entry.id, &desired) == ChangeCause::Drift);
            // Without a digest, a changed definition hides an edit by hand. An old secret must leave no copy, though.
            let is_certain =
                |owned: &OwnedResource| owned.had_secret() || owned.desired.is_none() || only_adds(entry, diff);
            let is_own = ledger
                .owned
                .get(&entry.id)
                .is_some_and(|owned| has_written(owned) && is_certain(owned));
            !is_drift && (is_own || run.find_writer(entry, paths).is_some_and(is_certain))
        })
    }

    /// Like [`Self::keep_originals`], for the `inverse` that removes the orphan `id`.
    pub(super) fn keep_originals_of_orphan(
        &mut self,
        id: &ResourceId,
        inverse: &Entry,
        diff: &Diff,
    ) -> Result<(), String> {
        self.keep_files(inverse, diff, &|run, _| {
            run.store.ledger().owned.get(id).is_some_and(OwnedResource::had_secret)
        })
    }

    /// `is_own` decides about a file without digests. It gets the path of the file, and its real path.
    fn keep_files(
        &mut self,
        entry: &Entry,
        diff: &Diff,
        is_own: &dyn Fn(&Self, [&AbsPath; 2]) -> bool,
    ) -> Result<(), String> {
        for (path, real, digest) in self.list_changed_files(entry, diff) {
            let Some(digest) = digest else { continue };
            let is_safe = self
                .originals
                .as_mut()
                .and_then(|originals| originals.is_safe(&real, &digest));
            let is_edited = |originals: &OriginalsIndex| originals.is_edited(&real, self.system);
            let is_safe =
                is_safe.unwrap_or_else(|| is_own(self, [&path, &real]) && !self.originals.iter().any(is_edited));
            let Some(originals) = self.originals.as_mut().filter(|_| !is_safe) else {
                continue;
            };

            let has_copy = originals.copies.contains(&real);
            if only_adds(entry, diff) && has_copy {
                originals.uncopied.insert(real);
                continue;
            }
            let name = originals.copy(&real, digest, self.system)?;
            // The report of a takeover already names the file.
            if has_copy || self.store.ledger().is_managed(&entry.id) {
                self.emit(Event::Noted(format!("{path}: {}", describe_copy(&name))));
            }
        }
        Ok(())
    }

    /// Returns a resource that has written a file, according to the ledger.
    fn find_writer(&self, entry: &Entry, paths: [&AbsPath; 2]) -> Option<&OwnedResource> {
        let is_same_file = |id: &ResourceId| {
            paths
                .iter()
                .any(|path| id.key.split(": ").next() == Some(path.as_str()))
        };
        // An earlier edit may have created the file. It may also have left a person's lines, which a new content loses.
        let is_content = |effect: &Effect| {
            matches!(effect, Effect::Path(_)) || matches!(effect, Effect::FilePart(..)) && is_edit(entry)
        };
        let has_content = |owned: &OwnedResource| {
            owned.had_secret()
                || has_written(owned) && removed_parts(owned).is_some_and(|parts| parts.iter().any(is_content))
        };
        let managed = self.store.ledger().owned.iter();
        let writers = managed.filter(|(id, owned)| is_same_file(id) && has_content(owned));
        writers.map(|(_, owned)| owned).max_by_key(|owned| owned.had_secret())
    }

    /// Records the content that a successful change has left in its files.
    pub(super) fn record_written(&mut self, entry: &Entry, diff: &Diff) {
        if let Some(written) = self
            .originals
            .as_mut()
            .filter(|_| diff.has("content"))
            .map(OriginalsIndex::written)
            && let Some((path, new)) = written.find_replaced(entry, diff)
        {
            return written
                .0
                .entry(path.clone())
                .or_default()
                .add_declared(Sha256Digest::of(new.as_bytes()));
        }

        for (_, real, digest) in self.list_changed_files(entry, diff) {
            let Some(originals) = self
                .originals
                .as_mut()
                .filter(|originals| !originals.uncopied.contains(&real))
            else {
                continue;
            };
            let files = &mut originals.written().0;
            match digest {
                None => drop(files.remove(&real)),
                Some(digest) if is_edit(entry) && !diff.has("exists") => {
                    files.entry(real).or_default().kept = Some(digest);
                }
                Some(digest) => files.entry(real).or_default().add_declared(digest),
            }
        }
    }

    pub(super) fn store_written(&mut self) {
        if let Some(originals) = &self.originals
            && let Some(written) = &originals.written
        {
            originals.copies.store_written(written).ok();
        }
    }

    /// Returns the path, the real path and the digest of each file whose content a change may affect. A path without a
    /// regular file has no digest.
    fn list_changed_files(&self, entry: &Entry, diff: &Diff) -> Vec<(AbsPath, AbsPath, Option<Sha256Digest>)> {
        // If a change is only unfinished, its first attempt has made the copies, and the files are now its own.
        let keeps_content = |property: &str| {
            let own = property.split(" of ").next().unwrap_or(property);
            ATTRIBUTES.contains(&own) || [Diff::UNFINISHED, "real path"].contains(&property)
        };
        if self.originals.is_none() || diff.changes.iter().all(|change| keeps_content(&change.property)) {
            return Vec::new();
        }

        // The removal of a link leaves its target alone.
        let behavior = entry.resource.behavior();
        let own_place = behavior.location(self.system).ok().flatten();
        let describe = |path: AbsPath| {
            let is_own = *path.as_str() == *entry.id.key;
            let real = own_place
                .clone()
                .filter(|_| is_own)
                .or_else(|| self.system.resolve(&path).ok())?;
            let is_file = matches!(self.system.entry(&real), Ok(Some(found)) if found.kind == PathKind::File);
            let digest = is_file.then(|| self.system.digest(&real).ok()?).flatten();
            Some((path, real, digest))
        };
        entry
            .affected_paths(diff, self.system)
            .into_iter()
            .filter_map(describe)
            .collect()
    }
}

fn only_adds(entry: &Entry, diff: &Diff) -> bool {
    is_edit(entry) && diff.changes.iter().all(|change| change.from == Shown::Absent)
}

fn is_edit(entry: &Entry) -> bool {
    entry.resource.behavior().effects().edited_file().is_some()
}

/// Returns the parts of the host that pruning would remove with a resource.
pub(super) fn removed_parts(owned: &OwnedResource) -> Option<Vec<Effect>> {
    Some(owned.inverse.as_ref()?.resource().ok()?.behavior().effects().writes)
}

/// Returns whether the content of a managed resource comes from a run.
fn has_written(owned: &OwnedResource) -> bool {
    owned.ownership == Ownership::Created && owned.inverse.is_some() || owned.had_secret()
}
