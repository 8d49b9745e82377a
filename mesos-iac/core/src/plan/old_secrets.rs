//! Hides content that an earlier run wrote from a secret. The current run may not know that secret, and so cannot
//! redact it.

use crate::model::{Catalog, Diff, Effect, Entry, Ledger, OwnedResource, Shown};
use crate::words::ResourceId;
use std::collections::{HashMap, HashSet};

/// The resources and files that may hold a secret of an earlier run.
pub(crate) struct OldSecrets {
    /// The digest of each resource's last declaration. `None` if its first change was interrupted.
    resources: HashMap<ResourceId, Option<String>>,
    /// The files to which orphans wrote a secret.
    files: HashSet<String>,
}

impl OldSecrets {
    pub(crate) fn new(catalog: &Catalog, ledger: &Ledger) -> Self {
        let may_hold_secret = |(_, owned): &(_, &OwnedResource)| owned.desired.is_none() || owned.had_secret();
        let digest = |owned: &OwnedResource| Some(owned.desired.as_ref()?.split(':').next()?.to_owned());
        let suspects = || ledger.owned.iter().filter(may_hold_secret);
        let declared: HashSet<&ResourceId> = catalog.entries.iter().map(|entry| &entry.id).collect();
        // The key of a file is its path. The key of an edit is `PATH: PART`.
        let file = |(id, _): (&ResourceId, _)| id.key.split(": ").next().map(str::to_owned);
        Self {
            resources: suspects().map(|(id, owned)| (id.clone(), digest(owned))).collect(),
            files: suspects()
                .filter(|(id, _)| !declared.contains(id))
                .filter_map(file)
                .collect(),
        }
    }

    /// Replaces the old content in the diff of `entry` if that content may hold a secret.
    pub(crate) fn hide(&self, entry: &Entry, diff: &mut Diff) {
        let is_in_file = |effect: &Effect| matches!(effect, Effect::Path(path) | Effect::FilePart(path, _) if self.files.contains(path.as_str()));
        // An unchanged declaration still names its secrets, so its kind hides them.
        let has_changed = self
            .resources
            .get(&entry.id)
            .is_some_and(|digest| *digest != entry.digest().ok());
        if has_changed || !self.files.is_empty() && entry.resource.behavior().effects().writes.iter().any(is_in_file) {
            for change in diff.changes.iter_mut().filter(|change| change.from != Shown::Absent) {
                if change.property.ends_with("content") || change.property.starts_with("line") {
                    change.from = Shown::Secret;
                }
            }
        }
    }
}
