//! Detects unit files that systemd has not read yet.
//!
//! To detect changes, this module stores a digest of all unit files whenever it reloads systemd. systemd's own property
//! `NeedDaemonReload` is not enough: it stays false when a unit gets its first drop-in, or when a new file overrides a
//! packaged unit file. The property also describes only one unit, but starting that unit can start others whose files
//! have changed, such as its requirements or a timer's service.

use super::cache::file_fingerprint;
use crate::model::hex;
use crate::sort::OrderBy as _;
use rustix::fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags, openat, statat};
use sha2::{Digest as _, Sha256};
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

/// The files and directories from which systemd and its generators derive units.
const UNIT_SOURCES: [&str; 9] = [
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

/// File with the digest of the unit files that systemd has loaded. The file is in `/run` and is lost at a reboot. That
/// is harmless, because systemd then loads all units anyway.
const DIGEST_FILE: &str = "/run/mesos-iac.units";

/// A digest of the metadata of all unit files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct UnitFilesDigest(String);

impl UnitFilesDigest {
    pub(super) fn current() -> Self {
        let mut digest = Sha256::new();
        // On most systems, `/lib` is a link to `/usr/lib`. In that case, skip the sources in `/lib`, so that no file is
        // read twice.
        let is_merged = Path::new("/lib").is_symlink();
        for source in UNIT_SOURCES
            .iter()
            .filter(|source| !(is_merged && source.starts_with("/lib/")))
        {
            hash_entry(&mut digest, CWD, OsStr::new(source), 0);
        }
        Self(hex(&digest.finalize()))
    }

    /// Returns whether systemd is known to have loaded this version of the unit files.
    pub(super) fn is_loaded(&self) -> bool {
        fs::read_to_string(DIGEST_FILE).is_ok_and(|loaded| loaded == self.0)
    }

    /// Records that systemd has loaded this version of the unit files. An error is harmless, because it only causes
    /// another reload.
    pub(super) fn record_as_loaded(&self) {
        let temporary = format!("{DIGEST_FILE}.{}", std::process::id());
        let _recorded = fs::write(&temporary, &self.0).and_then(|()| fs::rename(&temporary, DIGEST_FILE));
    }
}

/// Adds the name and metadata of a directory entry to the digest. For a directory, also adds its contents, two levels
/// deep. That is enough to reach drop-ins such as `nginx.service.d/override.conf`.
fn hash_entry(digest: &mut Sha256, parent: BorrowedFd<'_>, name: &OsStr, depth: u8) {
    // `statat` follows symbolic links here. So if a unit file is a link, editing the file that it points to changes the
    // digest.
    let Ok(stat) = statat(parent, name, AtFlags::empty()) else {
        return;
    };
    digest.update(name.as_bytes());
    // Hash only the metadata, because hashing the content of hundreds of files would be slow.
    file_fingerprint(&stat)
        .iter()
        .for_each(|field| digest.update(field.to_le_bytes()));
    digest.update(stat.st_ctime.to_le_bytes());
    digest.update(stat.st_ctime_nsec.to_le_bytes());
    // Do not descend into `.wants` and `.requires` directories. Only the names of their links matter to systemd.
    // Adding, removing or renaming a link changes the directory's timestamp, which is hashed above.
    let has_only_links = [".wants", ".requires"]
        .iter()
        .any(|suffix| name.as_bytes().ends_with(suffix.as_bytes()));
    if FileType::from_raw_mode(stat.st_mode) == FileType::Directory
        && depth < 2
        && !has_only_links
        && let Ok(directory) = openat(parent, name, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())
    {
        for entry in visible_names(directory.as_fd()) {
            hash_entry(digest, directory.as_fd(), &entry, depth + 1);
        }
    }
}

/// Returns the sorted names in a directory. Skips hidden files, such as the temporary files of a write in progress.
fn visible_names(directory: BorrowedFd<'_>) -> Vec<OsString> {
    let entries = Dir::read_from(directory).into_iter().flatten().flatten();
    let mut names: Vec<OsString> = entries
        .map(|entry| OsStr::from_bytes(entry.file_name().to_bytes()).to_owned())
        .filter(|name| !name.as_bytes().starts_with(b"."))
        .collect();
    names.order();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest_of(directory: &Path) -> String {
        let mut digest = Sha256::new();
        hash_entry(&mut digest, CWD, directory.as_os_str(), 0);
        hex(&digest.finalize())
    }

    #[test]
    fn drop_ins_and_linked_files_affect_the_digest() {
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
