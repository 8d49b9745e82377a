//! The names of the secrets that a host has ever held, as JSON lines.
//!
//! Every run updates the times, but a run without changes must not wait for the disk. So the file is never replaced or
//! shortened, and no line moves: a power failure can lose an update, but no earlier name.

use super::directory::{MAX_FILE_BYTES, damage, open_file, read_file};
use super::entries::{parse_versioned, to_line};
use super::query::HistoryItem;
use super::record::{HISTORY_FORMAT, HeldSecret};
use crate::file_lock::FileLock;
use rustix::fs::OFlags;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// Sets the last time of the `names`, and adds the new ones. Returns the file if it has grown.
pub(super) fn update(path: &Path, names: &BTreeSet<String>, time: u64) -> io::Result<Option<File>> {
    if names.is_empty() {
        return Ok(None);
    }
    // `deploy` does not lock the host, so two runs can get here at once.
    let lock = FileLock::wait(open_file(path, OFlags::RDWR | OFlags::CREATE)?)?;
    let mut content = read_file(lock.file())?;
    if content.last().is_some_and(|byte| *byte != b'\n') {
        content.push(b'\n');
    }
    let mut new = names.clone();
    for line in content.split_inclusive_mut(|byte| *byte == b'\n') {
        if let Ok(mut held) = parse_versioned::<HeldSecret>(line) {
            held.last = held.last.max(time);
            let updated = to_line(&held);
            if updated.len() == line.len() && new.remove(&held.name) {
                line.copy_from_slice(&updated);
            }
        }
    }
    let has_grown = !new.is_empty();
    for name in new {
        content.extend(to_line(&HeldSecret {
            format: HISTORY_FORMAT,
            name,
            first: time,
            last: time,
        }));
    }
    if content.len() > MAX_FILE_BYTES {
        return Err(io::Error::other("the names of secrets exceed 4 MiB"));
    }
    lock.file().write_all_at(&content, 0)?;
    has_grown.then(|| lock.file().try_clone()).transpose()
}

pub(super) fn read(path: &Path) -> Vec<HistoryItem> {
    let content = match open_file(path, OFlags::RDONLY).and_then(|file| read_file(&file)) {
        Ok(content) => content,
        Err(error) if error.kind() == ErrorKind::NotFound => return Vec::new(),
        Err(error) => return vec![damage(path, error)],
    };
    let (mut secrets, mut first_damage) = (BTreeMap::<String, HeldSecret>::new(), None);
    for (line, number) in content.split_inclusive(|byte| *byte == b'\n').zip(1..) {
        match parse_versioned::<HeldSecret>(line) {
            Ok(held) => {
                let known = secrets.entry(held.name.clone()).or_insert_with(|| held.clone());
                (known.first, known.last) = (known.first.min(held.first), known.last.max(held.last));
            }
            Err(reason) => {
                first_damage.get_or_insert_with(|| damage(path, format!("line {number}: {reason}")));
            }
        }
    }
    secrets
        .into_values()
        .map(HistoryItem::Secret)
        .chain(first_damage)
        .collect()
}
