//! Sets the SELinux labels of new files, directories and links.
//!
//! The kernel labels a new path according to its directory and its name. That label can be wrong, for example because a
//! file is created under a temporary name and then renamed. This module therefore asks `matchpathcon` which label the
//! SELinux policy defines for the final path.

use super::convert::{self, command};
use super::errors::{kernel_error, path_error, reason};
use super::files::Files;
use super::process::{Call, SEARCH_PATH};
use super::root::TrailingLink;
use crate::model::SystemError;
use crate::words::AbsPath;
use rustix::fs::{FileType, Mode, OFlags, XattrFlags};
use rustix::io::Errno;
use std::os::fd::{AsFd, AsRawFd as _};
use std::path::Path;
use std::sync::{LazyLock, Once};
use std::time::Duration;

type Result<T> = std::result::Result<T, SystemError>;

const LABEL_ATTRIBUTE: &str = "security.selinux";

/// A program that SELinux allows systemd to start. The agent gets the same label as this program.
const ORDINARY_PROGRAM: &str = "/bin/true";

/// Path of the mesos-iac agent that systemd services run. SELinux policies would label this path as a library, so the
/// agent gets the label of `ORDINARY_PROGRAM` instead.
const INSTALLED_AGENT: &str = "/usr/local/lib/mesos-iac/agent";

/// Time limit of `matchpathcon`.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of paths in one call of `matchpathcon`.
const PATHS_PER_CALL: usize = 200;

/// `true` if SELinux is in enforcing or permissive mode. The check looks for the file `enforce`, because the directory
/// `/sys/fs/selinux` can exist even while SELinux is disabled.
static IS_ENABLED: LazyLock<bool> = LazyLock::new(|| Path::new("/sys/fs/selinux/enforce").exists());

/// An SELinux label, with the path and file type that it was looked up for.
pub(super) struct Label {
    text: String,
    kind: FileType,
    /// The final (not temporary) path of the file, for error messages.
    path: AbsPath,
}

impl Label {
    /// Sets the label on the entry `name` in `directory`. If the entry is a link, labels the link itself.
    pub(super) fn set_at(&self, directory: impl AsFd, name: &str) -> Result<()> {
        let action = format!("set the SELinux label {} of", self.text);
        let failed = |error| kernel_error(&action, &self.path, error);
        let flags = crate::os::reference_flags() | OFlags::NOFOLLOW;
        let opened = rustix::fs::openat(directory, name, flags, Mode::empty()).map_err(failed)?;
        if FileType::from_raw_mode(rustix::fs::fstat(&opened).map_err(failed)?.st_mode) != self.kind {
            return Err(path_error(&action, &self.path, "another process replaced it"));
        }
        self.set(opened)
    }

    /// Labels an open file, directory or link.
    pub(super) fn set(&self, file: impl AsFd) -> Result<()> {
        // Set the label through `/proc`, because `fsetxattr` rejects a descriptor that refers to a symbolic link.
        let opened = format!("/proc/self/fd/{}", file.as_fd().as_raw_fd());
        set_label_xattr(&opened, format!("{}\0", self.text).as_bytes())
            .map_err(|error| kernel_error(&format!("set the SELinux label {} of", self.text), &self.path, error))
    }
}

fn set_label_xattr(path: &str, label: &[u8]) -> std::result::Result<(), Errno> {
    match rustix::fs::setxattr(path, LABEL_ATTRIBUTE, label, XattrFlags::empty()) {
        // Ignore the error: file systems such as FAT cannot store a label for each file.
        Err(Errno::NOTSUP) => Ok(()),
        result => result,
    }
}

impl Files {
    /// Returns the label for a new path. The caller must resolve links in the path first. Returns `None` if the host
    /// does not use SELinux, or if the policy defines no label for the path.
    pub(super) fn label_for(&self, path: &AbsPath, kind: FileType) -> Result<Option<Label>> {
        if !self.can_label(path) {
            return Ok(None);
        }
        let model = match path.as_str() {
            INSTALLED_AGENT => &convert::path(ORDINARY_PROGRAM)?,
            _ => path,
        };
        let label = look_up_labels(&[model], kind)?.pop().flatten();
        Ok(label.map(|label| Label {
            path: path.clone(),
            ..label
        }))
    }

    /// Labels the directory `temp` and everything in it, before `temp` is moved to `destination`. Each entry gets the
    /// label for its final path.
    pub(super) fn label_tree(&self, temp: &AbsPath, destination: &AbsPath) -> Result<()> {
        if !self.can_label(destination) {
            return Ok(());
        }
        let entries = list_tree(temp, destination).map_err(|error| path_error("read", temp, reason(&error)))?;
        for kind in [FileType::Directory, FileType::RegularFile, FileType::Symlink] {
            let of_kind: Vec<_> = entries.iter().filter(|entry| entry.kind == kind).collect();
            for batch in of_kind.chunks(PATHS_PER_CALL) {
                let destinations: Vec<_> = batch.iter().map(|entry| &entry.destination).collect();
                for (entry, label) in batch.iter().zip(look_up_labels(&destinations, kind)?) {
                    let Some(label) = label else { continue };
                    let dir_entry = self
                        .root()
                        .look_up_to_change("label", &entry.temp, TrailingLink::Stay)?;
                    label.set_at(&dir_entry, &dir_entry.name)?;
                }
            }
        }
        Ok(())
    }

    /// Returns whether the host uses SELinux and has `matchpathcon`. A missing `matchpathcon` is not an error, because
    /// the run may have to write files before it can install that program.
    fn can_label(&self, path: &AbsPath) -> bool {
        static MISSING_PROGRAM_NOTE: Once = Once::new();
        if self.root().place().is_some() || !*IS_ENABLED {
            return false;
        }
        let mut directories = SEARCH_PATH.split(':').map(Path::new);
        let has_program = directories.any(|directory| directory.join("matchpathcon").exists());
        if !has_program {
            let text = "new paths get the SELinux label of their directory, because matchpathcon is missing; install \
                        libselinux-utils (Debian: selinux-utils), and run `restorecon` for them";
            MISSING_PROGRAM_NOTE.call_once(|| self.add_note(path, text));
        }
        has_program
    }
}

struct TreeEntry {
    temp: AbsPath,
    destination: AbsPath,
    kind: FileType,
}

/// Lists the directory `temp` and everything below it. Skips entries whose names are invalid in an [`AbsPath`], so
/// those entries keep the label that they inherited from their directory.
fn list_tree(temp: &AbsPath, destination: &AbsPath) -> std::io::Result<Vec<TreeEntry>> {
    let mut entries = Vec::new();
    let mut queue = vec![(temp.clone(), destination.clone())];
    while let Some((temp, destination)) = queue.pop() {
        let kind = FileType::from_raw_mode(rustix::fs::lstat(temp.as_path())?.st_mode);
        if kind == FileType::Directory {
            for child in std::fs::read_dir(temp.as_path())? {
                if let Some(name) = child?.file_name().to_str() {
                    queue.extend(temp.join(name).ok().zip(destination.join(name).ok()));
                }
            }
        }
        entries.push(TreeEntry {
            temp,
            destination,
            kind,
        });
    }
    Ok(entries)
}

/// Returns the label of each path, or `None` where the policy defines none, as in `/tmp`.
fn look_up_labels(paths: &[&AbsPath], kind: FileType) -> Result<Vec<Option<Label>>> {
    let type_name = match kind {
        FileType::Directory => "dir",
        FileType::Symlink => "lnk_file",
        _ => "file",
    };
    // `-n` omits the paths, and `-N` prints labels as the kernel expects them.
    let words = ["matchpathcon", "-n", "-N", "-m", type_name];
    let command = command(words.into_iter().chain(paths.iter().map(|path| path.as_str())))?;
    let output = Call::new(&command, TIMEOUT).run_checked()?;
    let text = String::from_utf8_lossy(&output.stdout);
    if text.lines().count() != paths.len() {
        return Err(SystemError::Other(format!(
            "invalid output of `{command}`: expected one SELinux label per path, found {text:?}"
        )));
    }
    let labels = text.lines().zip(paths).map(|(line, path)| {
        (line != "<<none>>").then(|| Label {
            text: line.to_owned(),
            kind,
            path: (*path).clone(),
        })
    });
    Ok(labels.collect())
}

/// Gives `program` the SELinux label of an ordinary executable. With the default label of files in `/var/lib`, systemd
/// would not be allowed to start the program.
pub(super) fn label_as_executable(program: &str) -> Result<()> {
    if !*IS_ENABLED {
        return Ok(());
    }
    let program = convert::path(program)?;
    let failed = |error| {
        kernel_error(
            &format!("copy the SELinux label of {ORDINARY_PROGRAM} to"),
            &program,
            error,
        )
    };
    let mut label = vec![0; 4096];
    let length = rustix::fs::getxattr(ORDINARY_PROGRAM, LABEL_ATTRIBUTE, &mut label).map_err(failed)?;
    label.truncate(length);
    set_label_xattr(program.as_str(), &label).map_err(failed)
}
