//! Checks that prevent resources from escaping the sandbox, or overwriting its internal files or each other.

use super::local::letter_case::{Spellings, describe_collision, ignores_case};
use super::sandbox::SandboxError;
use crate::model::{Catalog, Effect};
use crate::words::AbsPath;
use std::collections::HashMap;
use std::fs::FileType;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Directory that holds the sandbox's model and state. The path is relative to the root of the simulated host.
pub(super) const RESERVED_DIR: &str = ".mesos-iac";

/// Returns whether a path of the host is reserved for the sandbox.
pub(super) fn is_reserved(path: &AbsPath) -> bool {
    path.as_path().starts_with(Path::new("/").join(RESERVED_DIR))
}

/// Rejects catalogs with paths that are reserved for the sandbox.
///
/// # Errors
/// A resource writes to a reserved path.
pub(super) fn reject_reserved_paths(catalog: &Catalog) -> Result<(), SandboxError> {
    for entry in &catalog.entries {
        for effect in entry.resource.behavior().effects().writes {
            if let Effect::Path(path) = effect
                && is_reserved(&path)
            {
                return Err(SandboxError::Own {
                    resource: entry.id.clone(),
                });
            }
        }
    }
    Ok(())
}

/// Rejects a host whose paths differ only in letter case, if the file system of the `sandboxes` ignores it.
///
/// # Errors
/// Two declared paths collide, or the host collides with the directory of another one.
pub(super) fn reject_case_collisions(sandboxes: &Path, catalog: &Catalog) -> Result<(), SandboxError> {
    if !ignores_case(sandboxes) {
        return Ok(());
    }
    let host = Path::new(catalog.host.as_str());
    let fail = |why| SandboxError::Path {
        path: sandboxes.join(host),
        why,
    };
    Spellings::default().check(sandboxes, host).map_err(fail)?;
    let reserved = Path::new("/").join(RESERVED_DIR);
    let mut by_folded_path = HashMap::from([(reserved.to_string_lossy().into_owned(), reserved)]);
    for entry in &catalog.entries {
        for effect in entry.resource.behavior().effects().writes {
            let (Effect::Path(path) | Effect::FilePart(path, _)) = effect else {
                continue;
            };
            for path in path.as_path().ancestors() {
                let folded = path.to_string_lossy().to_lowercase();
                let first = by_folded_path.entry(folded).or_insert_with(|| path.to_owned());
                if first != path {
                    return Err(fail(describe_collision(first, path)));
                }
            }
        }
    }
    Ok(())
}

/// Checks the file types in an existing sandbox. The sandbox's `.mesos-iac` directory may contain only directories and
/// regular files: a symbolic link could lead out of the sandbox, and reading a pipe could block.
///
/// # Errors
/// A path has a file type that isn't allowed, or it can't be read.
pub(super) fn check_file_types(directory: &Path) -> Result<(), SandboxError> {
    let fail = |path: &Path, reason: String| SandboxError::Path {
        path: path.to_owned(),
        why: reason,
    };
    let mut directories = vec![directory.to_owned(), directory.join(RESERVED_DIR)];
    for directory in &directories {
        match file_type(directory).map_err(|error| fail(directory, error.to_string()))? {
            None => return Ok(()),
            Some(file_type) if file_type.is_dir() => {}
            Some(file_type) => return Err(fail(directory, describe_type_mismatch(file_type, "a directory"))),
        }
    }
    directories.remove(0);
    while let Some(directory) = directories.pop() {
        let entries = list_entries(&directory).map_err(|error| fail(&directory, error.to_string()))?;
        for (path, file_type) in entries {
            if file_type.is_dir() {
                directories.push(path);
            } else if !file_type.is_file() {
                return Err(fail(&path, describe_type_mismatch(file_type, "a file or directory")));
            }
        }
    }
    Ok(())
}

fn list_entries(directory: &Path) -> io::Result<Vec<(PathBuf, FileType)>> {
    let mut entries = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        entries.push((entry.path(), entry.file_type()?));
    }
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(entries)
}

/// Returns the type of a path without following links, or `None` if it doesn't exist.
fn file_type(path: &Path) -> io::Result<Option<FileType>> {
    match std::fs::symlink_metadata(path) {
        Ok(metadata) => Ok(Some(metadata.file_type())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn describe_type_mismatch(file_type: FileType, expected: &str) -> String {
    let found = if file_type.is_symlink() {
        "a symbolic link, which may lead out of the sandbox"
    } else if file_type.is_file() {
        "a file"
    } else if file_type.is_dir() {
        "a directory"
    } else {
        "a device, socket or pipe"
    };
    format!("expected {expected}, found {found}; remove it, or use another directory")
}
