//! Reads the files of the host. Stays out of other file systems, and tells a watchdog which path it reads.

use super::names::{ancestors, is_listed};
use crate::model::hex;
use md5::Md5;
use rustix::fs::OFlags;
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha512};
use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::Read as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Instant, UNIX_EPOCH};

/// Mount points at which a local disk counts as a part of the system.
const SYSTEM_MOUNTS: &str = "/boot /etc /home /opt /root /srv /usr /usr/local /var /var/lib /var/spool /var/www";
const LOCAL_TYPES: &str = "bcachefs btrfs ext2 ext3 ext4 f2fs jfs overlay reiserfs xfs zfs";

/// Limit on the names of one directory.
pub(super) const MAX_NAMES: usize = 200_000;

/// Limit on a database or log.
const MAX_TEXT_BYTES: u64 = 64 << 20;

/// Milliseconds since 1970.
pub(super) type Time = i64;

pub(super) const SECOND: Time = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    File,
    Directory,
    Link,
    Special,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Stat {
    pub(super) kind: Kind,
    pub(super) mode: u32,
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) size: u64,
    pub(super) modified: Time,
    pub(super) changed: Time,
    pub(super) created: Option<Time>,
}

impl From<Metadata> for Stat {
    fn from(data: Metadata) -> Self {
        let time =
            |seconds: i64, nanoseconds: i64| seconds.saturating_mul(SECOND).saturating_add(nanoseconds / 1_000_000);
        let created = data
            .created()
            .ok()
            .and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Self {
            kind: match data.file_type() {
                kind if kind.is_file() => Kind::File,
                kind if kind.is_dir() => Kind::Directory,
                kind if kind.is_symlink() => Kind::Link,
                _ => Kind::Special,
            },
            mode: data.mode() & 0o7777,
            uid: data.uid(),
            gid: data.gid(),
            size: data.len(),
            modified: time(data.mtime(), data.mtime_nsec()),
            changed: time(data.ctime(), data.ctime_nsec()),
            created: created
                .and_then(|time| time.as_millis().try_into().ok())
                .filter(|time| *time > 0),
        }
    }
}

/// The path of the latest access, and its time.
#[derive(Clone)]
pub(super) struct Progress(Arc<Mutex<(String, Instant)>>);

impl Progress {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new((String::new(), Instant::now()))))
    }

    pub(super) fn latest(&self) -> (String, Instant) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn record(&self, path: &str) {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        path.clone_into(&mut latest.0);
        latest.1 = Instant::now();
    }
}

pub(super) struct Disk {
    /// The places that no access may enter, each with the type of its file system.
    pub(super) foreign: BTreeMap<String, String>,
    pub(super) progress: Progress,
    pub(super) deadline: Instant,
}

impl Disk {
    pub(super) fn new(progress: Progress, deadline: Instant) -> Self {
        let table = fs::read("/proc/self/mountinfo").unwrap_or_default();
        Self {
            foreign: find_foreign_mounts(&String::from_utf8_lossy(&table)),
            progress,
            deadline,
        }
    }

    pub(super) fn is_foreign(&self, path: &str) -> bool {
        std::iter::once(path)
            .chain(ancestors(path))
            .any(|above| self.foreign.contains_key(above))
    }

    pub(super) fn is_late(&self) -> bool {
        Instant::now() > self.deadline
    }

    fn enter(&self, path: &str) -> Option<()> {
        self.progress.record(path);
        (!self.is_foreign(path)).then_some(())
    }

    /// Describes a path, without following a link at its end.
    pub(super) fn stat(&self, path: &str) -> Option<Stat> {
        self.enter(path)?;
        fs::symlink_metadata(path).ok().map(Stat::from)
    }

    pub(super) fn modified(&self, path: &str) -> Option<Time> {
        self.stat(path).map(|stat| stat.modified)
    }

    /// Returns whether a path is known not to exist.
    pub(super) fn lacks(&self, path: &str) -> bool {
        let is_missing = |error: std::io::Error| error.kind() == std::io::ErrorKind::NotFound;
        self.enter(path).is_some() && fs::symlink_metadata(path).is_err_and(is_missing)
    }

    /// Returns the sorted paths in a directory. A name that is not UTF-8 gets replacement characters.
    pub(super) fn list(&self, directory: &str) -> Vec<(String, Stat)> {
        let entries = self.enter(directory).and_then(|()| fs::read_dir(directory).ok());
        let mut found = BTreeMap::new();
        for entry in entries.into_iter().flatten().flatten().take(MAX_NAMES) {
            let path = entry.path().to_string_lossy().into_owned();
            self.progress.record(&path);
            if !self.foreign.contains_key(&path)
                && let Ok(data) = entry.metadata()
            {
                found.insert(path, Stat::from(data));
            }
        }
        found.into_iter().collect()
    }

    pub(super) fn target(&self, link: &str) -> Option<String> {
        self.enter(link)?;
        Some(fs::read_link(link).ok()?.to_string_lossy().into_owned())
    }

    /// Returns whether a path has capabilities or an ACL.
    pub(super) fn has_extra_rights(&self, path: &str) -> bool {
        let names = [
            "security.capability",
            "system.posix_acl_access",
            "system.posix_acl_default",
        ];
        let has = |name: &&str| rustix::fs::lgetxattr(path, *name, &mut [0_u8; 0]).is_ok();
        self.enter(path).is_some() && names.iter().any(has)
    }

    /// Resolves all links in a path.
    pub(super) fn resolve(&self, path: &str) -> Option<String> {
        self.enter(path)?;
        fs::canonicalize(path).ok()?.into_os_string().into_string().ok()
    }

    /// Opens a regular file. A pipe would block.
    fn open(&self, path: &str, flags: OFlags) -> Option<File> {
        self.enter(path)?;
        fs::metadata(path).ok().filter(Metadata::is_file)?;
        let flags = (flags | OFlags::NONBLOCK).bits().cast_signed();
        let file = File::options().read(true).custom_flags(flags).open(path).ok()?;
        file.metadata().ok()?.is_file().then_some(file)
    }

    /// Reads a file of at most `limit` bytes that is no link.
    pub(super) fn read(&self, path: &str, limit: u64) -> Option<Vec<u8>> {
        let (file, mut bytes) = (self.open(path, OFlags::NOFOLLOW)?, Vec::new());
        let length = file.take(limit + 1).read_to_end(&mut bytes).ok()?;
        (length as u64 <= limit).then_some(bytes)
    }

    /// Returns the text of a file, which is empty if the file cannot be read.
    pub(super) fn text(&self, path: &str) -> String {
        let mut bytes = Vec::new();
        if let Some(file) = self.open(path, OFlags::empty()) {
            drop(file.take(MAX_TEXT_BYTES).read_to_end(&mut bytes));
        }
        if bytes.starts_with(b"\x1f\x8b") {
            bytes = gunzip(&bytes).unwrap_or_default();
        }
        String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
    }

    /// Returns the digest of a file with the algorithm whose digests have `length` hexadecimal digits.
    pub(super) fn digest(&self, path: &str, length: usize) -> Option<String> {
        let mut file = self.open(path, OFlags::NOFOLLOW)?;
        digest_of(length, &mut |buffer| {
            self.progress.record(path);
            file.read(buffer).ok().filter(|_| !self.is_late())
        })
    }
}

pub(super) const MD5_LENGTH: usize = 32;

pub(super) fn digest_of_bytes(mut bytes: &[u8], length: usize) -> Option<String> {
    digest_of(length, &mut |buffer| bytes.read(buffer).ok())
}

type Source<'s> = &'s mut dyn FnMut(&mut [u8]) -> Option<usize>;

fn digest_of(length: usize, read: Source<'_>) -> Option<String> {
    fn with<D: Digest>(read: Source<'_>) -> Option<String> {
        let (mut hasher, mut buffer) = (D::new(), vec![0; 64 << 10]);
        loop {
            match read(&mut buffer)? {
                0 => return Some(hex(&hasher.finalize())),
                length => hasher.update(&buffer[..length]),
            }
        }
    }
    match length {
        MD5_LENGTH => with::<Md5>(read),
        40 => with::<Sha1>(read),
        64 => with::<Sha256>(read),
        128 => with::<Sha512>(read),
        _ => None,
    }
}

/// Unpacks a file of gzip, whose header has at most a name.
fn gunzip(bytes: &[u8]) -> Option<Vec<u8>> {
    let (header, mut rest) = bytes.split_at_checked(10)?;
    if header[3] & 8 != 0 {
        rest = &rest[rest.iter().position(|byte| *byte == 0)? + 1..];
    }
    miniz_oxide::inflate::decompress_to_vec_with_limit(rest, MAX_TEXT_BYTES.try_into().ok()?).ok()
}

fn find_foreign_mounts(table: &str) -> BTreeMap<String, String> {
    let mut foreign = BTreeMap::new();
    for (own, source) in table.lines().filter_map(|line| line.split_once(" - ")) {
        let (point, kind) = (own.split(' ').nth(4), source.split(' ').next());
        let (point, kind) = (unescape(point.unwrap_or("/")), kind.unwrap_or_default());
        if point != "/" && !(is_listed(SYSTEM_MOUNTS, &point) && is_listed(LOCAL_TYPES, kind)) {
            foreign.insert(point, kind.to_owned());
        }
    }
    foreign
}

/// Decodes a path of a table of mounts.
pub(super) fn unescape(field: &str) -> String {
    let spaced = field.replace(r"\040", " ").replace(r"\011", "\t");
    spaced
        .replace(r"\012", "\n")
        .replace(r"\043", "#")
        .replace(r"\134", r"\")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_disks_at_usual_places_are_entered() {
        let table = "1 0 8:1 / / rw - ext4 /dev/a rw\n2 1 8:2 / /var rw shared:1 - xfs /dev/b rw\n\
            3 1 0:9 / /home rw - nfs4 files:/home rw\n4 1 8:3 / /srv/my\\040data rw - ext4 /dev/c rw\n";
        let foreign: Vec<String> = find_foreign_mounts(table).into_keys().collect();
        assert_eq!(foreign, ["/home", "/srv/my data"]);
    }
}
