//! Copies of the content that runs have replaced or deleted, but had not written. The first version of a file lies at its
//! own path below one directory. Later versions have the suffixes `.~1~`, `.~2~` and so on.

use super::disk::{io_error, sync_parent_directory};
use crate::model::run::written::{WRITTEN_FILE, WrittenFiles};
use crate::sort::OrderBy as _;
use crate::words::AbsPath;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Name of the directory in the state directory.
pub(crate) const ORIGINALS_DIRECTORY: &str = "originals";

/// An empty file with the time of the last run that recorded no digests.
const UPGRADE_FILE: &str = "written-since";

/// Number of versions that stay beside the first one.
const MAX_LATER_VERSIONS: usize = 4;

pub(crate) struct Originals {
    directory: PathBuf,
}

impl Originals {
    pub(crate) fn of(state: &Path) -> Self {
        Self {
            directory: state.join(ORIGINALS_DIRECTORY),
        }
    }

    /// Returns the time after which no run has written a file without recording its digest. The first call on a host of 0.1
    /// stores that time, because later runs replace the ledger.
    pub(crate) fn find_start_of_digests(&self) -> Option<SystemTime> {
        let file = |name| self.directory.with_file_name(name);
        let modified = |name| fs::metadata(file(name)).ok()?.modified().ok();
        modified(UPGRADE_FILE).or_else(|| {
            let time = modified(super::store::LEDGER_FILE)?;
            if modified(WRITTEN_FILE).is_none() {
                create_private(&file(UPGRADE_FILE))
                    .and_then(|stamp| stamp.set_modified(time))
                    .ok();
            }
            Some(time)
        })
    }

    fn first_copy_of(&self, path: &AbsPath) -> PathBuf {
        self.directory.join(path.as_str().trim_start_matches('/'))
    }

    pub(crate) fn contains(&self, path: &AbsPath) -> bool {
        self.first_copy_of(path).is_file()
    }

    /// Stores a version of a file durably. Returns the name under which `originals` lists it.
    pub(crate) fn add(
        &self,
        path: &AbsPath,
        content: &mut dyn Read,
        modified: Option<SystemTime>,
    ) -> Result<String, String> {
        // A temporary name beside the copy could be that of another copy.
        let (draft, first) = (self.directory.join(".mesos-iac-draft"), self.first_copy_of(path));
        let mut store = || -> io::Result<PathBuf> {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
            let mut file = create_private(&draft)?;
            io::copy(content, &mut file)?;
            // A survey dates the first version by this time.
            modified.map_or(Ok(()), |time| file.set_modified(time))?;
            crate::os::sync_all(&file)?;

            // The path may be in a directory that once was a file.
            if let Some(former_file) = first.ancestors().skip(1).find(|above| above.is_file()) {
                add_later_version(former_file, former_file)?;
            }
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(first.parent().unwrap_or(&self.directory))?;
            let copy = match first.exists() {
                true => add_later_version(&draft, &first)?,
                false => fs::rename(&draft, &first).map(|()| first.clone())?,
            };
            sync_parent_directory(&copy).map(|()| copy)
        };

        match store() {
            Ok(copy) => Ok(format!(
                "/{}",
                copy.strip_prefix(&self.directory).unwrap_or(&copy).display()
            )),
            Err(error) => {
                fs::remove_file(&draft).ok();
                Err(format!(
                    "cannot keep the old content of {path}, so it stays unchanged: {}",
                    io_error("write", &first, &error)
                ))
            }
        }
    }

    /// Like [`Self::add`], for a file of this machine.
    pub(crate) fn add_file(&self, path: &AbsPath, mut file: File) -> Result<String, String> {
        let modified = file.metadata().and_then(|metadata| metadata.modified()).ok();
        self.add(path, &mut file, modified)
    }

    pub(crate) fn read_written(&self) -> WrittenFiles {
        WrittenFiles::parse(&fs::read(self.directory.with_file_name(WRITTEN_FILE)).unwrap_or_default())
    }

    /// Stores the digests without a flush. If they are lost, a later run only makes a needless copy.
    pub(crate) fn store_written(&self, written: &WrittenFiles) -> io::Result<()> {
        let draft = self.directory.with_extension("draft");
        let stored = create_private(&draft).and_then(|mut file| file.write_all(&written.to_json()));
        stored
            .and_then(|()| fs::rename(&draft, self.directory.with_file_name(WRITTEN_FILE)))
            .inspect_err(|_| drop(fs::remove_file(&draft)))
    }
}

/// Returns the note that tells the user about the copy `name`.
pub(crate) fn describe_copy(name: &str) -> String {
    format!(
        "the host keeps its old content; `fetch {} --original` copies it",
        crate::words::shell::quote(name)
    )
}

fn create_private(path: &Path) -> io::Result<File> {
    File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)
}

/// Moves `file` to the next free name after the copy `first`, and deletes the versions beyond the limit.
fn add_later_version(file: &Path, first: &Path) -> io::Result<PathBuf> {
    let prefix = format!("{}.~", first.file_name().unwrap_or_default().to_string_lossy());
    let version = |number: u64| first.with_file_name(format!("{prefix}{number}~"));
    let parse = |entry: fs::DirEntry| {
        entry
            .file_name()
            .to_str()?
            .strip_prefix(&prefix)?
            .strip_suffix('~')?
            .parse()
            .ok()
    };
    let mut numbers: Vec<u64> = fs::read_dir(first.parent().unwrap_or(first))?
        .flatten()
        .filter_map(parse)
        .collect();
    numbers.order();

    let newest = version(numbers.last().map_or(1, |last| last.saturating_add(1)));
    fs::rename(file, &newest)?;
    for number in numbers.into_iter().rev().skip(MAX_LATER_VERSIONS - 1) {
        fs::remove_file(version(number))?;
    }
    Ok(newest)
}
