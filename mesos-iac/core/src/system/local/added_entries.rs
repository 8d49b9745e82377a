//! Moves the entries that people and programs have added or changed from the directory of an old archive to that of the
//! new one. The entries of the old archive go to the directory of the previous release, if a run has asked for that.
//!
//! Other users may write to these trees while root walks them. So each step starts at an open directory, and follows no link.

use crate::model::{ARCHIVE_LIST, archive_marker};
use crate::words::AbsPath;
use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, RenameFlags, Stat};
use std::collections::HashSet;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// A function that copies an open file to the host's `originals`, under its former path.
pub(super) type Keep<'k> = &'k dyn Fn(&AbsPath, File) -> io::Result<()>;

/// Content of the marker until the change to a new archive is complete.
pub(super) const INCOMPLETE: &[u8] = b"incomplete\n";

/// Records the entries of a directory that an archive has just filled.
pub(super) fn write_list(top: &Path) -> io::Result<()> {
    fn describe_all(directory: &File, prefix: &Path, list: &mut Vec<u8>) -> io::Result<()> {
        for (name, stat) in read_entries(directory)? {
            list.extend(describe(&prefix.join(&name), &stat).into_iter().chain([0]));
            if is_directory(&stat) {
                describe_all(&open(directory, &name, OFlags::DIRECTORY)?, &prefix.join(&name), list)?;
            }
        }
        Ok(())
    }

    let (top, mut list) = (File::open(top)?, Vec::new());
    describe_all(&top, Path::new(""), &mut list)?;
    // The archive may be the copy of such a directory.
    rustix::fs::unlinkat(&top, ARCHIVE_LIST, AtFlags::empty()).ok();
    open(
        &top,
        Path::new(ARCHIVE_LIST),
        OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL,
    )?
    .write_all(&list)
}

/// Moves the added and changed entries of `old` to `new`. An entry goes to `keep` if `new` has its path, or is exclusive.
pub(super) fn move_added_entries(old: &Path, new: &AbsPath, is_exclusive: bool, keep: Keep<'_>) -> io::Result<()> {
    let previous = super::previous::find(new);
    let marker = PathBuf::from(archive_marker(new).map_err(io::Error::other)?.file_name());
    let was_complete = std::fs::read(old.join(&marker)).is_ok_and(|text| text != INCOMPLETE);
    let previous = previous.filter(|previous| was_complete && !previous.as_path().join(&marker).exists());
    let saved = previous
        .as_ref()
        .and_then(|previous| File::open(previous.as_path()).ok());

    let old = File::open(old)?;
    // A directory without a marker was never in use.
    let Ok(marked) = open(&old, &marker, OFlags::RDONLY).and_then(|marker| marker.metadata()) else {
        return Ok(());
    };
    let mut list = Vec::new();
    let origin =
        match open(&old, Path::new(ARCHIVE_LIST), OFlags::RDONLY).and_then(|mut file| file.read_to_end(&mut list)) {
            Ok(_) => Origin::Listed(list.split(|byte| *byte == 0).collect()),
            Err(_) => Origin::NotAfter(marked),
        };

    let target = File::open(new.as_path()).ok().filter(|_| !is_exclusive);
    let mover = Mover {
        origin,
        marker,
        top: new,
        keep,
    };
    mover.move_entries(&old, target.as_ref(), saved.as_ref(), Path::new(""), true)?;

    if let Some((previous, saved)) = previous.zip(saved) {
        match mover.origin {
            Origin::Listed(_) => {
                open(&saved, Path::new(ARCHIVE_LIST), OFlags::WRONLY | OFlags::CREATE)?.write_all(&list)?;
            }
            // The moves have changed the times, which told the entries apart.
            Origin::NotAfter(_) => write_list(previous.as_path())?,
        }
        copy_attributes(&rustix::fs::fstat(&old)?, &saved)?;
        rustix::fs::renameat(&old, &mover.marker, &saved, &mover.marker)?;
    }
    target.map_or(Ok(()), |target| Ok(crate::os::flush_file_system(&target)?))
}

/// The test for the entries of the old archive.
enum Origin<'o> {
    Listed(HashSet<&'o [u8]>),
    /// Releases before 0.2 wrote no list, but wrote this marker last.
    NotAfter(std::fs::Metadata),
}

struct Mover<'m> {
    origin: Origin<'m>,
    marker: PathBuf,
    top: &'m AbsPath,
    keep: Keep<'m>,
}

impl Mover<'_> {
    fn is_from_archive(&self, directory: &File, path: &Path, stat: &Stat) -> io::Result<bool> {
        Ok(match &self.origin {
            _ if self.was_moved_in(stat) => false,
            Origin::Listed(entries) => entries.contains(&*describe(path, stat)),
            Origin::NotAfter(marker) => {
                let name = path.file_name().unwrap_or_default();
                let handle = rustix::fs::openat(
                    directory,
                    name,
                    crate::os::reference_flags() | OFlags::NOFOLLOW,
                    Mode::empty(),
                );
                let entry = File::from(handle?).metadata()?;
                // `cp -p` keeps the time of the last change, but not the time of birth.
                entry.modified()? <= marker.modified()? && entry.created().ok() <= marker.created().ok()
            }
        })
    }

    /// Returns whether an old entry has got its place long after the marker got its owner. `mv` changes only this time.
    fn was_moved_in(&self, stat: &Stat) -> bool {
        matches!(&self.origin, Origin::NotAfter(marker) if stat.st_ctime > marker.ctime() + 60 && stat.st_mtime <= marker.mtime())
    }

    /// `may_be_own` is false in a directory that a person has moved in.
    fn move_entries(
        &self,
        old: &File,
        new: Option<&File>,
        saved: Option<&File>,
        prefix: &Path,
        may_be_own: bool,
    ) -> io::Result<()> {
        for (name, stat) in read_entries(old)? {
            let path = prefix.join(&name);
            if path == self.marker || path == Path::new(ARCHIVE_LIST) {
                continue;
            }
            let is_own = may_be_own && self.is_from_archive(old, &path, &stat)?;
            let free_place = new.filter(|new| rustix::fs::statat(new, &name, AtFlags::SYMLINK_NOFOLLOW).is_err());

            if is_own && !is_directory(&stat) {
                discard(old, &name, saved)?;
            } else if let Some(new) = free_place {
                if !is_directory(&stat) || !may_be_own || self.discard_own(old, &name, saved, &path, is_own)? {
                    rustix::fs::renameat(old, &name, new, &name)?;
                }
            } else if is_directory(&stat) {
                let (old, saved) = (open(old, &name, OFlags::DIRECTORY)?, mirror(saved, &name, &stat)?);
                let new = new.and_then(|new| open(new, &name, OFlags::DIRECTORY).ok());
                let may_be_own = may_be_own && !self.was_moved_in(&stat);
                self.move_entries(&old, new.as_ref(), saved.as_ref(), &path, may_be_own)?;
            } else if let Some(new) = new.filter(|new| is_link(old, &name) && !is_link(new, &name)) {
                // A person has replaced the entry of the archive with a link to the data.
                rustix::fs::renameat_with(old, &name, new, &name, RenameFlags::EXCHANGE)?;
            } else {
                if FileType::from_raw_mode(stat.st_mode) == FileType::RegularFile {
                    let former = self
                        .top
                        .join(&crate::words::visible(&path.to_string_lossy()))
                        .map_err(io::Error::other)?;
                    (self.keep)(&former, open(old, &name, OFlags::RDONLY)?)?;
                }
                discard(old, &name, saved)?;
            }
        }
        Ok(())
    }

    /// Discards the entries of the old archive in a directory. Returns whether the directory must stay.
    fn discard_own(
        &self,
        parent: &File,
        name: &Path,
        saved: Option<&File>,
        path: &Path,
        is_own: bool,
    ) -> io::Result<bool> {
        let stat = rustix::fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?;
        if !is_own && matches!(self.origin, Origin::Listed(_)) || self.was_moved_in(&stat) {
            return Ok(true);
        }

        let (directory, mut stays) = (open(parent, name, OFlags::DIRECTORY)?, !is_own);
        let saved = mirror(saved, name, &stat)?;
        for (name, stat) in read_entries(&directory)? {
            let path = path.join(&name);
            let is_own = self.is_from_archive(&directory, &path, &stat)?;
            match is_directory(&stat) {
                true if self.discard_own(&directory, &name, saved.as_ref(), &path, is_own)? => stays = true,
                true => rustix::fs::unlinkat(&directory, &name, AtFlags::REMOVEDIR)?,
                false if is_own => discard(&directory, &name, saved.as_ref())?,
                false => stays = true,
            }
        }
        Ok(stays)
    }
}

/// Moves an entry to the previous release, or else deletes it.
fn discard(directory: &File, name: &Path, saved: Option<&File>) -> io::Result<()> {
    Ok(match saved {
        Some(saved) => rustix::fs::renameat(directory, name, saved, name),
        None => rustix::fs::unlinkat(directory, name, AtFlags::empty()),
    }?)
}

/// Creates and opens the counterpart of an old directory in the previous release.
fn mirror(saved: Option<&File>, name: &Path, stat: &Stat) -> io::Result<Option<File>> {
    let Some(saved) = saved else { return Ok(None) };
    // It exists after an interrupted change.
    rustix::fs::mkdirat(saved, name, Mode::RWXU).ok();
    let directory = open(saved, name, OFlags::DIRECTORY)?;
    copy_attributes(stat, &directory)?;
    Ok(Some(directory))
}

fn copy_attributes(stat: &Stat, directory: &File) -> io::Result<()> {
    std::os::unix::fs::fchown(directory, Some(stat.st_uid), Some(stat.st_gid))?;
    Ok(rustix::fs::fchmod(directory, Mode::from_raw_mode(stat.st_mode))?)
}

/// Returns the line of an entry in the list. A change of the content changes the line, but one of the owner or mode does not.
fn describe(path: &Path, stat: &Stat) -> Vec<u8> {
    let state = match FileType::from_raw_mode(stat.st_mode) {
        FileType::Directory => "directory".to_owned(),
        _ => format!("{}:{}", stat.st_size, stat.st_mtime),
    };
    [state.as_bytes(), b" ", path.as_os_str().as_bytes()].concat()
}

fn is_directory(stat: &Stat) -> bool {
    FileType::from_raw_mode(stat.st_mode) == FileType::Directory
}

fn is_link(directory: &File, name: &Path) -> bool {
    rustix::fs::readlinkat(directory, name, Vec::new()).is_ok()
}

fn open(directory: &File, name: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    Ok(rustix::fs::openat(directory, name, flags, Mode::RUSR | Mode::WUSR)?.into())
}

fn read_entries(directory: &File) -> io::Result<Vec<(PathBuf, Stat)>> {
    let mut entries = Vec::new();
    for entry in Dir::read_from(directory)? {
        let name = PathBuf::from(OsStr::from_bytes(entry?.file_name().to_bytes()));
        // A program may delete its files at any time.
        if let Ok(stat) = rustix::fs::statat(directory, &name, AtFlags::SYMLINK_NOFOLLOW)
            && ![".", ".."].map(Path::new).contains(&name.as_path())
        {
            entries.push((name, stat));
        }
    }
    Ok(entries)
}
