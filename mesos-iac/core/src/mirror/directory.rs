//! Creates the lock file for a directory of packages, verifies the directory against the lock file, and exports the
//! directory as a repository.

use super::index::{self, FILES_KEY};
use super::lock::{Lock, LockError, LockedPackage, PackageFormat};
use super::{PACKAGES_DIRECTORY, deb, rpm};
use crate::collect::CollectTree as _;
use crate::model::Sha256Digest;
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Component, Path, PathBuf};

type Result<T, E = DirectoryError> = std::result::Result<T, E>;

/// Error from creating the lock file of a package directory, or from verifying or exporting the directory.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DirectoryError {
    #[error("cannot read {0}: {1}")]
    Read(PathBuf, io::Error),
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, io::Error),
    #[error("cannot lock {0}: {1}")]
    Lock(PathBuf, LockError),
    /// The directory contains invalid packages. The fields are the directory and one message per invalid package.
    #[error("the directory {0} contains invalid packages")]
    Invalid(PathBuf, Vec<String>),
    /// The directory differs from its lock file. The fields are the directory and one message per differing file.
    #[error("the directory {0} differs from its lock file")]
    Differs(PathBuf, Vec<String>),
    #[error("invalid output directory {0}: expected a new or empty directory outside of the packages")]
    Output(PathBuf),
}

/// The reason why a package file is invalid.
#[derive(Debug, thiserror::Error)]
pub(super) enum PackageError {
    #[error("unreadable: {0}")]
    Read(#[from] io::Error),
    #[error("not a package: the content does not match the file extension")]
    OtherType,
    #[error("truncated: {size} bytes, expected at least {expected}")]
    Truncated { size: u64, expected: u64 },
    #[error("damaged: missing {0}")]
    Missing(&'static str),
    #[error("cannot decompress the control file: {0}")]
    Control(io::Error),
    #[error("damaged: the payload does not match the digest in the header")]
    Payload,
}

/// The fields of a [`LockedPackage`] that are read from the package's own metadata.
pub(super) struct Metadata {
    pub(super) name: String,
    pub(super) version: String,
    pub(super) architecture: String,
    pub(super) properties: BTreeMap<String, String>,
    pub(super) relations: BTreeMap<String, Vec<String>>,
}

/// Reads all packages below `directory` and returns the content of a lock file for them.
pub(crate) fn create_lock(directory: &Path) -> Result<Lock> {
    let (mut packages, mut problems) = (Vec::new(), Vec::new());
    for (file, format) in list_package_files(directory)? {
        match read_package(directory, &file, format) {
            Ok(package) => packages.push(package),
            Err(error) => problems.push(format!("{file}: {error}")),
        }
    }
    if !problems.is_empty() {
        return Err(DirectoryError::Invalid(directory.into(), problems));
    }
    shorten_file_lists(&mut packages);
    Lock::new(packages).map_err(|error| DirectoryError::Lock(directory.into(), error))
}

fn read_package(directory: &Path, name: &str, format: PackageFormat) -> Result<LockedPackage, PackageError> {
    let (file, size) = open_regular_file(&directory.join(name))?;
    let metadata = match format {
        PackageFormat::Deb => deb::read_metadata(&file, size)?,
        PackageFormat::Rpm => rpm::read_metadata(&file, size)?,
    };
    Ok(LockedPackage {
        name: metadata.name,
        version: metadata.version,
        architecture: metadata.architecture,
        format,
        file: name.to_owned(),
        size,
        sha256: digest_from_offset(&file, 0)?,
        properties: metadata.properties,
        relations: metadata.relations,
    })
}

/// Shortens the file list of each rpm package to the paths that other packages may depend on. Keeps the paths that
/// start with `/etc/` or contain `bin/`, as is usual in rpm indexes. Also keeps each path that one of the `packages`
/// depends on.
fn shorten_file_lists(packages: &mut [LockedPackage]) {
    let relations = packages.iter().flat_map(|package| &package.relations);
    let dependencies = relations
        .filter(|(key, _)| *key != FILES_KEY)
        .flat_map(|(_, list)| list);
    let words = dependencies.flat_map(|dependency| dependency.split([' ', '(', ')']));
    let needed: BTreeSet<String> = words
        .filter(|word| word.starts_with('/'))
        .map(str::to_owned)
        .collect_tree();
    for files in packages
        .iter_mut()
        .filter_map(|package| package.relations.get_mut(FILES_KEY))
    {
        files.retain(|file| file.starts_with("/etc/") || file.contains("bin/") || needed.contains(file));
    }
}

/// Checks that `directory` contains exactly the packages listed in `lock`.
pub(crate) fn verify(directory: &Path, lock: &Lock) -> Result<()> {
    let mut files = list_package_files(directory)?;
    let mut problems = Vec::new();
    for package in &lock.packages {
        let path = directory.join(&package.file);
        let problem = match files.remove(&package.file) {
            Some(_) => describe_difference(&path, package).map_err(|error| DirectoryError::Read(path, error))?,
            None => Some("missing".to_owned()),
        };
        problems.extend(problem.map(|problem| format!("{}: {problem}", package.file)));
    }
    for (file, format) in files {
        let added = read_package(directory, &file, format).ok();
        let duplicate = added.and_then(|added| {
            lock.packages
                .iter()
                .find(|locked| locked.identity() == added.identity())
        });
        problems.push(match duplicate {
            Some(duplicate) => format!("{file}: added, duplicate of {}", duplicate.file),
            None => format!("{file}: added"),
        });
    }
    match problems.is_empty() {
        true => Ok(()),
        false => Err(DirectoryError::Differs(directory.into(), problems)),
    }
}

fn describe_difference(path: &Path, package: &LockedPackage) -> io::Result<Option<String>> {
    let (file, size) = open_regular_file(path)?;
    if size < package.size {
        return Ok(Some(format!(
            "truncated or replaced: {size} bytes, expected {}",
            package.size
        )));
    }
    let digest = digest_from_offset(&file, 0)?;
    if digest != package.sha256 {
        return Ok(Some(format!("changed: sha256 {digest}, expected {}", package.sha256)));
    }
    Ok((size != package.size).then(|| format!("{size} bytes, expected {}", package.size)))
}

/// Verifies `directory` against `lock`, then writes the packages and their indexes to `output`.
pub(crate) fn build_repository(directory: &Path, lock: &Lock, output: &Path) -> Result<()> {
    verify(directory, lock)?;
    let is_usable = is_usable_output(directory, output).map_err(|error| DirectoryError::Write(output.into(), error))?;
    if !is_usable {
        return Err(DirectoryError::Output(output.into()));
    }
    let write = || -> io::Result<()> {
        let pool = output.join(PACKAGES_DIRECTORY);
        fs::create_dir_all(&pool)?;
        for package in &lock.packages {
            // Avoid `fs::copy`: it preserves the mode, which may make the file unreadable for the web server.
            io::copy(
                &mut File::open(directory.join(&package.file))?,
                &mut File::create(pool.join(package.repository_file_name()))?,
            )?;
        }
        // Write the indexes last, so that an interrupted build does not look like a usable repository.
        let indexes = [
            (PackageFormat::Deb, index::build_apt_index(lock)),
            (PackageFormat::Rpm, index::build_rpm_index(lock, None)),
        ];
        let used = indexes
            .into_iter()
            .filter(|(format, _)| lock.packages_of(*format).next().is_some());
        for (name, text) in used.flat_map(|(_, index)| index) {
            let path = output.join(name);
            fs::create_dir_all(path.parent().unwrap_or(output))?;
            fs::write(path, text)?;
        }
        Ok(())
    };
    write().map_err(|error| DirectoryError::Write(output.into(), error))
}

/// Returns whether `output` is a new or empty directory outside of `directory`.
fn is_usable_output(directory: &Path, output: &Path) -> io::Result<bool> {
    let output = std::path::absolute(output)?;
    let existing = output.ancestors().find(|path| path.exists()).unwrap_or(&output);
    if !existing.is_dir() || existing.canonicalize()?.starts_with(directory.canonicalize()?) {
        return Ok(false);
    }
    if existing == output {
        return Ok(fs::read_dir(existing)?.next().is_none());
    }
    // Reject `..` in the part of the path that does not exist yet. For example, `new/../old` does not exist while `new`
    // is missing. But once `new` is created, the path leads to `old`, which may already contain files.
    let mut missing = output.components().skip(existing.components().count());
    Ok(missing.all(|part| part != Component::ParentDir))
}

/// Returns the relative path and format of each binary package below `directory`. Skips hidden entries. Does not follow
/// symbolic links to directories, because they may form cycles.
fn list_package_files(directory: &Path) -> Result<BTreeMap<String, PackageFormat>> {
    let failed = |error| DirectoryError::Read(directory.into(), error);
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        if entry.file_type().map_err(failed)?.is_dir() {
            let below = list_package_files(&entry.path())?.into_iter();
            files.extend(below.map(|(file, format)| (format!("{name}/{file}"), format)));
            continue;
        }
        let format = match name.to_ascii_lowercase().split('.').collect::<Vec<_>>()[..] {
            [_, .., "src" | "nosrc", "rpm"] => continue,
            [_, .., "rpm"] => PackageFormat::Rpm,
            [_, .., "deb"] => PackageFormat::Deb,
            _ => continue,
        };
        files.insert(name, format);
    }
    Ok(files)
}

/// Opens a regular file and returns it with its size. Rejects other file types, because opening a named pipe would
/// block.
fn open_regular_file(path: &Path) -> io::Result<(File, u64)> {
    let metadata = fs::metadata(path)?;
    match metadata.is_file() {
        true => Ok((File::open(path)?, metadata.len())),
        false => Err(io::Error::other("not a regular file")),
    }
}

pub(super) fn read_at(file: &File, position: u64, length: u64) -> Result<Vec<u8>, PackageError> {
    let (size, expected) = (file.metadata()?.len(), position + length);
    if size < expected {
        return Err(PackageError::Truncated { size, expected });
    }
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, position)?;
    Ok(bytes)
}

/// Returns the digest of the bytes from `position` to the end of the file.
pub(super) fn digest_from_offset(file: &File, mut position: u64) -> io::Result<Sha256Digest> {
    let (mut digest, mut buffer) = (Sha256::new(), vec![0; 128 * 1024]);
    while let length @ 1.. = file.read_at(&mut buffer, position)? {
        digest.update(&buffer[..length]);
        position += length as u64;
    }
    Ok(digest.into())
}
