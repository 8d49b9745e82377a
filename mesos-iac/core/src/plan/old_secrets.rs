//! Hides content that an earlier run wrote from a secret. The current run may not know that secret, and so cannot
//! redact it.

use crate::kinds::{Edit, File};
use crate::model::{
    Catalog, Diff, Effect, Entry, FileWrite, Kind as _, Ledger, OwnedResource, ReadSystem, Result, Shown, System,
};
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeSet, HashMap, HashSet};

/// The list of the files that got a secret and have not been replaced since. The ledger cannot tell, because a secret
/// stays in its file when the resource is redeclared or no longer managed.
const LIST_FILE: &str = "/var/lib/mesos-iac/secret-files";

/// The resources and files that may hold a secret of an earlier run.
pub(crate) struct OldSecrets {
    /// The digest of each resource's last declaration. `None` if its first change was interrupted.
    resources: HashMap<ResourceId, Option<String>>,
    /// The files that hold a secret which no declared resource names.
    files: HashSet<String>,
}

impl OldSecrets {
    pub(crate) fn new(catalog: &Catalog, ledger: &Ledger, system: &dyn ReadSystem) -> Self {
        let may_hold_secret = |(_, owned): &(_, &OwnedResource)| owned.desired.is_none() || owned.had_secret();
        let digest = |owned: &OwnedResource| Some(owned.desired.as_ref()?.split(':').next()?.to_owned());
        let suspects = || ledger.owned.iter().filter(may_hold_secret);
        let declared: HashSet<&ResourceId> = catalog.entries.iter().map(|entry| &entry.id).collect();
        let mut files = read_list(system);
        for (id, _) in suspects().filter(|(id, owned)| declared.contains(id) && owned.had_secret()) {
            files.remove(file_of(id));
        }
        let orphans = suspects().filter(|(id, _)| !declared.contains(id));
        Self {
            resources: suspects().map(|(id, owned)| (id.clone(), digest(owned))).collect(),
            files: orphans.map(|(id, _)| file_of(id).to_owned()).chain(files).collect(),
        }
    }

    /// Adds the files that have a secret to the host's list, and removes those whose whole content has been replaced.
    /// Removes none unless the content `is_final`, because a revert would restore the secret.
    pub(crate) fn update_list(catalog: &Catalog, ledger: &Ledger, system: &dyn System, is_final: bool) -> Result<()> {
        let old = read_list(system);
        let mut files = old.clone();
        for entry in catalog
            .entries
            .iter()
            .filter(|entry| is_final && old.contains(entry.id.key.as_str()))
        {
            // After an interrupted revert, the ledger has the new declaration, but the file has the old secret.
            let is_replaced = |file: &File| match (system.read(file.path()), file.content()) {
                (Ok(None), _) => !file.is_present(),
                (Ok(Some(found)), Some(content)) => {
                    !content.is_secret() && content.reveal(system).is_ok_and(|declared| declared == found)
                }
                _ => false,
            };
            let applied = ledger.owned.get(&entry.id).and_then(|owned| owned.desired.as_deref());
            if applied == entry.digest().ok().as_deref() && entry.as_kind::<File>().is_some_and(is_replaced) {
                files.remove(entry.id.key.as_str());
            }
        }
        let is_text = |id: &ResourceId| [File::KIND, Edit::KIND].contains(&id.kind.as_str());
        let with_secret = ledger
            .owned
            .iter()
            .filter(|(id, owned)| is_text(id) && owned.had_secret());
        files.extend(with_secret.map(|(id, _)| file_of(id).to_owned()));
        let path = AbsPath::new(LIST_FILE)?;
        if files == old
            || system.is_simulated()
            || system.entry(&path.parent().unwrap_or_else(AbsPath::root))?.is_none()
        {
            return Ok(());
        }
        Ok(system.write_file(&path, &FileWrite::new(serde_json::json!(files).to_string().as_bytes()))?)
    }

    /// Replaces the old content in the diff of `entry` if that content may hold a secret.
    pub(crate) fn hide(&self, entry: &Entry, diff: &mut Diff) {
        let is_in_file = |effect: &Effect| match effect {
            Effect::Path(path) | Effect::FilePart(path, _) => self.files.contains(path.as_str()),
            _ => false,
        };
        // An unchanged declaration still names its secrets, so its kind hides them.
        let has_changed = self
            .resources
            .get(&entry.id)
            .is_some_and(|digest| *digest != entry.digest().ok());
        if has_changed || !self.files.is_empty() && entry.resource.behavior().effects().writes.iter().any(is_in_file) {
            for change in diff.changes.iter_mut().filter(|change| change.from != Shown::Absent) {
                if change.property.ends_with("content") || change.property.starts_with("line") {
                    change.from = Shown::Secret;
                    if entry.as_kind::<Edit>().is_some_and(Edit::has_back_references) && change.to != Shown::Absent {
                        change.to = Shown::Secret;
                    }
                }
            }
        }
    }
}

/// Returns the path in the key of a file or an edit. The key of an edit is `PATH: PART`.
fn file_of(id: &ResourceId) -> &str {
    id.key.split(": ").next().unwrap_or_default()
}

fn read_list(system: &dyn ReadSystem) -> BTreeSet<String> {
    let path = AbsPath::new(LIST_FILE).ok().filter(|_| !system.is_simulated());
    let list = path.and_then(|path| serde_json::from_slice(&system.read(&path).ok()??).ok());
    list.unwrap_or_default()
}
