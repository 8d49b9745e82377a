//! Replaces local files atomically: a reader finds the old content or the new one, also after a crash.
//!
//! The content goes to a draft in the same directory, which then gets the name of the file. A symbolic link with that
//! name is replaced, not followed. The umask applies to each `mode`.

#[cfg(feature = "controller")]
use crate::file_access::keep_readers;
use crate::os;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Mode of a file that only its owner can read.
pub(crate) const PRIVATE: u32 = 0o600;

/// Mode of a file whose readers depend only on the umask.
#[cfg(feature = "controller")]
pub(crate) const ORDINARY: u32 = 0o666;

/// A function that fills a draft.
type Fill<'f> = &'f dyn Fn(&mut File) -> io::Result<()>;

/// Replaces or creates a file.
#[cfg(feature = "controller")]
pub(crate) fn replace(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    replace_with(path, mode, &|file| file.write_all(content))
}

/// Replaces or creates a file with the content that `fill` writes.
#[cfg(feature = "controller")]
pub(crate) fn replace_with(path: &Path, mode: u32, fill: Fill<'_>) -> io::Result<()> {
    write_and_rename(&choose_draft(path)?, path, mode, fill)
}

/// Replaces or creates a file, and gives it the owner, group, mode and ACL of `model`, if that file exists.
#[cfg(feature = "controller")]
pub(crate) fn replace_like(path: &Path, model: &Path, fill: Fill<'_>) -> io::Result<()> {
    // A user who opens the empty draft could still read it after a change of its mode.
    let mode = if model.exists() { PRIVATE } else { ORDINARY };
    replace_with(path, mode, &|file| keep_readers(model, file).and_then(|()| fill(file)))
}

/// Replaces or creates a file through a draft that no other process uses. A fixed name keeps the drafts of killed
/// processes from piling up.
pub(crate) fn replace_through(draft: &Path, path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    fs::remove_file(draft).ok();
    write_and_rename(draft, path, mode, &|file| file.write_all(content))
}

/// Returns a unique path next to `path`. The name is hidden and has no extension, so collectors of metrics skip it.
#[cfg(feature = "controller")]
pub(crate) fn choose_draft(path: &Path) -> io::Result<std::path::PathBuf> {
    let number = u64::from_ne_bytes(crate::random::bytes()?);
    Ok(path.with_file_name(format!(".mesos-iac-{number:x}")))
}

fn write_and_rename(draft: &Path, path: &Path, mode: u32, fill: Fill<'_>) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(mode).open(draft)?;
    let written = fill(&mut file).and_then(|()| os::sync_all(&file));
    // An executable cannot start while it is open for writing.
    drop(file);

    let renamed = written.and_then(|()| fs::rename(draft, path));
    renamed.inspect_err(|_| drop(fs::remove_file(draft)))?;

    let directory = File::open(directory_of(path));
    match directory.and_then(|directory| os::sync_all(&directory)) {
        // A writable directory may be unreadable, and some file systems cannot flush a directory.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::PermissionDenied | ErrorKind::InvalidInput | ErrorKind::Unsupported
            ) =>
        {
            Ok(())
        }
        flushed => flushed,
    }
}

fn directory_of(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

#[cfg(feature = "controller")]
#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
    use std::path::PathBuf;

    fn create_old_file() -> (tempfile::TempDir, PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(&path, "old").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o664)).unwrap();
        (directory, path)
    }

    #[track_caller]
    fn assert_only_file(path: &Path, content: &str, mode: u32) {
        assert_eq!(fs::read_to_string(path).unwrap(), content);
        assert_eq!(path.metadata().unwrap().mode() & 0o777, mode);
        assert_eq!(fs::read_dir(directory_of(path)).unwrap().count(), 1);
    }

    #[test]
    fn private_file_is_private_before_its_first_byte() {
        let (_directory, path) = create_old_file();
        let fill = |file: &mut File| {
            assert_eq!(file.metadata()?.mode() & 0o077, 0);
            assert_eq!(fs::read(&path)?, b"old");
            file.write_all(b"new")
        };

        replace_with(&path, PRIVATE, &fill).unwrap();
        assert_only_file(&path, "new", 0o600);
    }

    #[test]
    fn new_file_gets_the_mode_of_its_model() {
        let (_directory, path) = create_old_file();
        replace_like(&path, &path, &|file| file.write_all(b"new")).unwrap();
        assert_only_file(&path, "new", 0o664);
    }

    #[test]
    fn failure_keeps_the_old_file_and_leaves_no_draft() {
        let (directory, path) = create_old_file();
        replace_with(&path, PRIVATE, &|_| Err(ErrorKind::StorageFull.into())).unwrap_err();

        let obstacle = directory.path().join("directory");
        fs::create_dir(&obstacle).unwrap();
        replace(&obstacle, PRIVATE, b"new").unwrap_err();
        fs::remove_dir(obstacle).unwrap();

        assert_only_file(&path, "old", 0o664);
    }

    #[test]
    fn links_at_the_file_and_the_draft_are_not_followed() {
        let (_other, target) = create_old_file();
        let directory = tempfile::tempdir().unwrap();
        let [draft, path] = ["draft", "file"].map(|name| directory.path().join(name));
        symlink(&target, &draft).unwrap();
        symlink(&target, &path).unwrap();

        replace_through(&draft, &path, PRIVATE, b"new").unwrap();
        assert_only_file(&path, "new", 0o600);
        assert_only_file(&target, "old", 0o664);
    }

    #[test]
    fn bare_name_is_in_the_current_directory() {
        assert_eq!(directory_of(Path::new("mirror.lock")), Path::new("."));
    }
}
