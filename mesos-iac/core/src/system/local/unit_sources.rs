//! Detects unit files that systemd has not read yet.
//!
//! systemd's own property `NeedDaemonReload` misses the first drop-in of a unit, and files that take precedence over
//! those of a package. The property also covers only one unit, although starting a unit can start others, such as its
//! requirements or the service of a timer. This module therefore stores a digest of all unit files at each reload.

use crate::model::hex;
use sha2::{Digest as _, Sha256};
use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Everything from which systemd and its generators derive units.
const SOURCES: [&str; 9] = [
    "/etc/systemd/system",
    "/run/systemd/system",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
    "/etc/systemd/system-generators",
    "/etc/init.d",
    "/etc/fstab",
    "/etc/crypttab",
];

/// File with the digest of the unit files that systemd has loaded. It is in `/run`, because a boot reloads all units
/// anyway.
const LOADED: &str = "/run/mesos-iac.units";

/// A digest of the metadata of all unit files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct UnitSources(String);

impl UnitSources {
    pub(super) fn current() -> Self {
        let mut digest = Sha256::new();
        // On most systems, `/lib` is a link to `/usr/lib`.
        let is_merged = Path::new("/lib").is_symlink();
        for source in SOURCES
            .iter()
            .filter(|source| !(is_merged && source.starts_with("/lib/")))
        {
            add(&mut digest, Path::new(source), 0);
        }
        Self(hex(&digest.finalize()))
    }

    /// Returns whether systemd is known to have loaded this version of the unit files.
    pub(super) fn is_loaded(&self) -> bool {
        fs::read_to_string(LOADED).is_ok_and(|loaded| loaded == self.0)
    }

    /// Records that systemd has loaded this version of the unit files. An error is harmless, because it only causes
    /// another reload.
    pub(super) fn record_as_loaded(&self) {
        let temporary = format!("{LOADED}.{}", std::process::id());
        let _recorded = fs::write(&temporary, &self.0).and_then(|()| fs::rename(&temporary, LOADED));
    }
}

/// Adds a path and its metadata to the digest. Descends two directory levels, which covers the drop-ins and links of
/// units.
fn add(digest: &mut Sha256, path: &Path, depth: u8) {
    // Follow links, so that a change to a linked unit file changes the digest.
    let Ok(metadata) = fs::metadata(path) else { return };
    digest.update(path.as_os_str().as_bytes());
    digest.update(identity(&metadata));
    if metadata.is_dir() && depth < 2 {
        for entry in entries(path) {
            add(digest, &entry, depth + 1);
        }
    }
}

/// Returns a fingerprint of a file's metadata. Hashing the content would be slow for hundreds of files.
fn identity(metadata: &Metadata) -> [u8; 40] {
    let mut bytes = [0; 40];
    let fields = [
        metadata.ino(),
        metadata.size(),
        metadata.mtime().unsigned_abs(),
        metadata.mtime_nsec().unsigned_abs(),
        metadata.ctime().unsigned_abs() ^ (metadata.ctime_nsec().unsigned_abs() << 32),
    ];
    for (chunk, field) in bytes.chunks_exact_mut(8).zip(fields) {
        chunk.copy_from_slice(&field.to_le_bytes());
    }
    bytes
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(directory) else {
        return Vec::new();
    };
    // Skip hidden files, such as the temporary files of a write in progress.
    let is_unit = |path: &PathBuf| {
        !path
            .file_name()
            .is_some_and(|name: &OsStr| name.as_bytes().starts_with(b"."))
    };
    let mut paths: Vec<PathBuf> = entries.filter_map(Result::ok).map(|entry| entry.path()).collect();
    paths.retain(is_unit);
    paths.sort_unstable_by(|a, b| a.as_os_str().cmp(b.as_os_str()));
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest_of(directory: &Path) -> String {
        let mut digest = Sha256::new();
        add(&mut digest, directory, 0);
        hex(&digest.finalize())
    }

    #[test]
    fn digest_changes_with_drop_ins_and_linked_files() {
        let directory = tempfile::tempdir().unwrap();
        let units = directory.path().join("system");
        fs::create_dir(&units).unwrap();
        let elsewhere = directory.path().join("x.service");
        fs::write(&elsewhere, "1").unwrap();
        let mut digests = vec![digest_of(&units)];
        std::os::unix::fs::symlink(&elsewhere, units.join("x.service")).unwrap();
        digests.push(digest_of(&units));
        fs::create_dir(units.join("x.service.d")).unwrap();
        digests.push(digest_of(&units));
        fs::write(units.join("x.service.d/a.conf"), "2").unwrap();
        digests.push(digest_of(&units));
        fs::write(&elsewhere, "34").unwrap();
        digests.push(digest_of(&units));
        assert_eq!(digest_of(&units), digests[4]);
        digests.sort();
        digests.dedup();
        assert_eq!(digests.len(), 5);
    }
}
