//! The first versions of the files that runs have taken over. Each lies at its own path below one directory.

use super::disk::{io_error, replace_atomically, sync_parent_directory};
use crate::words::AbsPath;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Name of the directory in the state directory.
pub(crate) const ORIGINALS_DIRECTORY: &str = "originals";

const MAX_FILE_BYTES: u64 = 1 << 20;
const MAX_TOTAL_BYTES: u64 = 64 << 20;

/// Space that even the smallest file takes.
const BLOCK_BYTES: u64 = 4096;

pub(crate) struct Originals {
    directory: PathBuf,
    /// Size of all copies, once it has been measured.
    used: Option<u64>,
}

impl Originals {
    pub(crate) fn of(state: &Path) -> Self {
        Self {
            directory: state.join(ORIGINALS_DIRECTORY),
            used: None,
        }
    }

    fn copy_of(&self, path: &AbsPath) -> PathBuf {
        self.directory.join(path.as_str().trim_start_matches('/'))
    }

    pub(crate) fn contains(&self, path: &AbsPath) -> bool {
        self.copy_of(path).is_file()
    }

    /// Stores the content of a file durably. Returns the reason if that is not possible.
    pub(crate) fn add(&mut self, path: &AbsPath, content: &[u8], modified: Option<SystemTime>) -> Result<(), String> {
        let size = BLOCK_BYTES.max(content.len() as u64);
        if size > MAX_FILE_BYTES {
            return Err("it exceeds the limit of 1 MiB".to_owned());
        }
        let used = *self.used.get_or_insert_with(|| measure(&self.directory));
        if used + size > MAX_TOTAL_BYTES {
            return Err(format!("{} has reached its limit of 64 MiB", self.directory.display()));
        }
        // A temporary name beside the copy could be that of another copy.
        let (draft, copy) = (self.directory.with_extension("draft"), self.copy_of(path));
        replace_atomically(&draft, content).map_err(|error| error.to_string())?;
        let place = || -> io::Result<()> {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(copy.parent().unwrap_or(&self.directory))?;
            // A survey dates the first version by this time.
            if let Some(time) = modified {
                drop(fs::File::open(&draft).and_then(|file| file.set_modified(time)));
            }
            fs::rename(&draft, &copy)?;
            sync_parent_directory(&copy)
        };
        place().map_err(|error| {
            fs::remove_file(&draft).ok();
            io_error("write", &copy, &error).to_string()
        })?;
        self.used = Some(used + size);
        Ok(())
    }
}

fn measure(directory: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => measure(&entry.path()),
        metadata => BLOCK_BYTES.max(metadata.map_or(0, |metadata| metadata.len())),
    };
    fs::read_dir(directory).into_iter().flatten().flatten().map(size).sum()
}
