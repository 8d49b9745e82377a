//! Records each secret before a run can write it, so that later runs hide the value without knowing it.

use crate::model::{Catalog, KnownSecrets, Ledger, ReadSystem, SecretDigests};
use crate::plan::read_unrecorded_secrets;
use crate::state::{DigestFile, StateError};
use crate::words::SecretText;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// The connection between the secrets of a run and the digests on its host.
pub(super) struct SecretRecord<'r> {
    system: &'r dyn ReadSystem,
    known: &'r KnownSecrets,
    file: DigestFile,
}

impl<'r> SecretRecord<'r> {
    /// Makes `system` hide the recorded secrets. Returns `None` for a system of another crate.
    pub(super) fn load(state: &Path, system: &'r dyn ReadSystem) -> Option<Self> {
        let record = Self {
            system,
            known: system.known_secrets()?,
            file: DigestFile::of(state),
        };
        record.reload();
        Some(record)
    }

    /// Reads the digests again, because another run may have written a new secret.
    pub(super) fn reload(&self) {
        self.known
            .set_recorded(self.file.read().ok().map(Option::unwrap_or_default));
    }

    pub(super) fn describe_damage(&self) -> Option<String> {
        self.known.recorded().is_none().then(|| {
            format!(
                "{} is damaged, so all text from this host is hidden; restore the file, or delete it if earlier \
                 secrets may be shown",
                self.file.path().display()
            )
        })
    }

    /// Hides the secrets that an earlier release has written without a record.
    pub(super) fn add_unrecorded(&self, catalog: &Catalog, ledger: &Ledger, key: &[u8]) {
        if let Some(digests) = self.digests_unless_covering(ledger) {
            for (path, text) in read_unrecorded_secrets(catalog, ledger, key, &digests, self.system) {
                self.known
                    .add_earlier(path.to_string(), SecretText::new(text.into_bytes()));
            }
        }
    }

    /// Writes the digests of new secrets to disk. `received` names the declared secrets of this host, because a sandbox
    /// also knows those of other hosts.
    pub(super) fn save(&self, received: &BTreeSet<String>) -> Result<(), StateError> {
        // A damaged file stays, so that everything remains hidden until a person decides.
        let Some(digests) = self.known.recorded() else {
            return Ok(());
        };
        let mut values = self.known.take_unsaved(received);
        values.retain(|(_, value)| !digests.contains(value.expose()));
        if !values.is_empty() {
            let saved = self.file.update(|digests| {
                for (source, value) in &values {
                    digests.add(source, value.expose());
                }
            })?;
            self.known.set_recorded(Some(saved));
        }
        Ok(())
    }

    /// Notes that all secrets in `ledger` are recorded, so that the next run does not search the files.
    pub(super) fn mark_as_covered(&self, ledger: &Ledger) {
        if self
            .digests_unless_covering(ledger)
            .is_some_and(|digests| !digests.is_empty())
        {
            let entries = entries_with_secrets(ledger);
            // After an error, the next run only repeats the search.
            self.file
                .update(|digests| digests.covered_entries = digests.digest(entries.as_bytes()))
                .ok();
        }
    }

    fn digests_unless_covering(&self, ledger: &Ledger) -> Option<Arc<SecretDigests>> {
        let digests = self.known.recorded()?;
        (digests.covered_entries != digests.digest(entries_with_secrets(ledger).as_bytes())).then_some(digests)
    }
}

/// Returns a text that changes whenever a run of any release writes another secret.
fn entries_with_secrets(ledger: &Ledger) -> String {
    let entries = ledger.owned.values().filter(|owned| owned.had_secret());
    entries.filter_map(|owned| owned.desired.as_deref()).collect()
}
