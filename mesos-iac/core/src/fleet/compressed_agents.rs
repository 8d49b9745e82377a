//! Keeps compressed agents on the controller, so that each agent is compressed only once.

use crate::atomic_file::{self, ORDINARY};
use crate::model::Sha256Digest;
use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Number of files that the directory keeps.
const MAX_FILES: usize = 8;

/// Number of hexadecimal digits at the start of each file.
const CHECKSUM_LENGTH: usize = 64;

/// Returns the compressed agent with this name, unless it is missing or damaged.
pub(super) fn load(directory: &Path, name: &str) -> Option<Arc<[u8]>> {
    let file = fs::read(directory.join(name)).ok()?;
    let (checksum, compressed) = file.split_at_checked(CHECKSUM_LENGTH)?;
    (Sha256Digest::of(compressed).to_string().as_bytes() == checksum).then(|| compressed.into())
}

/// Stores a compressed agent behind its own checksum, and deletes the oldest files.
pub(super) fn store(directory: &Path, name: &str, compressed: &[u8]) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let content = [Sha256Digest::of(compressed).to_string().as_bytes(), compressed].concat();
    atomic_file::replace(&directory.join(name), ORDINARY, &content)?;

    let mut files: Vec<_> = fs::read_dir(directory)?.flatten().collect();
    files.sort_by_cached_key(|file| file.metadata().and_then(|metadata| metadata.modified()).ok());
    files
        .iter()
        .rev()
        .skip(MAX_FILES)
        .try_for_each(|file| fs::remove_file(file.path()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_file_is_not_used() {
        let (directory, digest) = (tempfile::tempdir().unwrap(), "a".repeat(64));
        let path = directory.path();
        store(path, &digest, b"agent").unwrap();
        assert_eq!(load(path, &digest).as_deref(), Some(&b"agent"[..]));
        fs::File::options()
            .write(true)
            .open(path.join(&digest))
            .unwrap()
            .set_len(66)
            .unwrap();
        assert_eq!(load(path, &digest), None);
    }

    #[test]
    fn directory_stays_small() {
        let directory = tempfile::tempdir().unwrap();
        for number in 0..2 * MAX_FILES {
            store(directory.path(), &format!("{number:064}"), b"agent").unwrap();
        }
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), MAX_FILES);
    }
}
