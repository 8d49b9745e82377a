use super::disk::{self, io_error};
use super::error::StateError;
use std::fmt;
use std::path::Path;

const KEY_FILE: &str = "key";

/// A random key for computing digests of secrets. The key never leaves the host, so someone who sees a digest cannot
/// test guesses of the secret against it.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct HostDigestKey(Vec<u8>);

impl fmt::Debug for HostDigestKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HostKey(secret)")
    }
}

impl HostDigestKey {
    /// Reads the key from the state directory. Returns `None` if no run has used the host yet.
    ///
    /// # Errors
    /// The key can't be read.
    pub(crate) fn read(directory: &Path) -> Result<Option<Self>, StateError> {
        Ok(disk::read(&directory.join(KEY_FILE))?.map(Self))
    }

    /// Creates the key unless it exists. The caller must hold the host's lock.
    ///
    /// # Errors
    /// The key can't be written.
    pub(super) fn create_if_missing(directory: &Path) -> Result<(), StateError> {
        let path = directory.join(KEY_FILE);
        if path.exists() {
            return Ok(());
        }
        let key = crate::random::bytes::<32>().map_err(|error| io_error("create", &path, &error.into()))?;
        disk::replace_atomically(&path, &key)
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn creates_a_different_key_for_each_host() {
        let (one, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        assert!(HostDigestKey::read(one.path()).unwrap().is_none());
        for directory in [&one, &other, &one] {
            HostDigestKey::create_if_missing(directory.path()).unwrap();
        }
        let key = |directory: &tempfile::TempDir| HostDigestKey::read(directory.path()).unwrap().unwrap();
        assert_eq!(key(&one).bytes().len(), 32);
        assert!(key(&one) == key(&one) && key(&one) != key(&other));
    }
}
