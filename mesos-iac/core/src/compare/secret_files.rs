//! Finds the secrets whose files differ between two versions of a definition. Nothing is decrypted.

use super::definition::{StoredDefinition, entries_of_variants};
use crate::collect::CollectTree as _;
use crate::model::{Catalog, Entry, Sha256Digest};
use crate::words::SecretSource;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// A run rejects a longer file of secrets.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// Returns the files of a secret, each with whether it is encrypted.
fn files_of(source: &SecretSource) -> Vec<(&str, bool)> {
    match source.innermost() {
        SecretSource::File(path) => vec![(path.as_str(), false)],
        SecretSource::Age(address) | SecretSource::Sops(address) | SecretSource::AnsibleVault(address) => {
            address.split('#').take(1).map(|path| (path, true)).collect()
        }
        SecretSource::Derived { sources, .. } => sources.iter().flat_map(files_of).collect(),
        // Any word may name a script or a file, also within `sh -c` or after `--file=`.
        SecretSource::Command(line) => {
            let words = line.arguments().iter().map(String::as_str).chain([line.program()]);
            let parts = words.flat_map(|word| word.split([' ', '=', '<', '|', ';', '\'', '"']).chain([word]));
            parts.map(|path| (path, false)).collect()
        }
        _ => Vec::new(),
    }
}

fn digest(path: &Path) -> Option<Sha256Digest> {
    // Reading a pipe would take the secret away, or wait forever.
    let (file, mut bytes) = (path.is_file().then(|| std::fs::File::open(path))?.ok()?, Vec::new());
    file.take(MAX_FILE_BYTES).read_to_end(&mut bytes).ok()?;
    Some(Sha256Digest::of(&bytes))
}

/// Returns the digest of each encrypted file by its path. The digest of a plain file would let a reader test guesses.
pub(super) fn encrypted_files(secrets: &BTreeSet<SecretSource>) -> BTreeMap<String, Sha256Digest> {
    let files: BTreeSet<_> = secrets.iter().flat_map(files_of).collect_tree();
    let encrypted = files.into_iter().filter(|(_, is_encrypted)| *is_encrypted);
    encrypted
        .filter_map(|(path, _)| Some((path.to_owned(), digest(path.as_ref())?)))
        .collect_tree()
}

/// The paths of the files of secrets that differ.
pub(super) struct ChangedSecrets<'d>(BTreeSet<&'d str>);

impl<'d> ChangedSecrets<'d> {
    /// Finds the changed files. `old_file` returns the old version of a file, if that is at hand.
    pub(super) fn new(
        old: &StoredDefinition,
        new: &'d StoredDefinition,
        old_file: &dyn Fn(&Path) -> Option<PathBuf>,
    ) -> Self {
        let mut paths: BTreeSet<&str> = new
            .secrets
            .iter()
            .flat_map(files_of)
            .map(|(path, _)| path)
            .collect_tree();
        paths.retain(|&path| match old_file(path.as_ref()) {
            Some(before) => digest(&before) != digest(path.as_ref()),
            None => old
                .encrypted_files
                .get(path)
                .is_some_and(|before| Some(before) != new.encrypted_files.get(path)),
        });
        Self(paths)
    }

    /// Returns why a secret of the entry may have a new value.
    pub(super) fn find_in(&self, catalog: &Catalog, entry: &Entry) -> Option<String> {
        if self.0.is_empty() {
            return None;
        }
        let mut secrets = entries_of_variants(catalog, entry).flat_map(|entry| entry.secrets().unwrap_or_default());
        let secret = secrets.find(|source| files_of(source).iter().any(|(path, _)| self.0.contains(path)))?;
        Some(format!("the file of the secret {secret} has changed"))
    }
}
