//! The interface through which resources inspect and change a machine.

use crate::model::{
    Facts, Fetch, HttpAnswer, HttpChange, HttpQuestion, Invocation, Output, PackageChange, PackageForecast,
    PackageMaintenance, PackageOptions, PackageRequest, PackageSource, PrivateData, Probe, Sha256Digest, SocketRequest,
    SystemError, UnitAction, UnitDetails, UnitState, Unpack, Uploads,
};
use crate::words::{AbsPath, CommandLine, Mode, SecretSource, SecretText, ValueRef};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// The maximum size in bytes of a file's content, whether declared in a definition or returned by [`ReadSystem::read`].
/// The limit is far above the size of a configuration file.
pub const MOST_BYTES: u64 = 64 * 1024 * 1024;

/// A placeholder script that simulated systems install instead of the agent.
const AGENT_PLACEHOLDER: &str = "#!/bin/sh\n\
    # Placeholder for the mesos-iac agent, which is only installed on real hosts.\n\
    echo 'this is only a placeholder: the mesos-iac agent is installed on real hosts' >&2\nexit 1\n";

type Result<T> = std::result::Result<T, SystemError>;

/// An entry of the file system. Symbolic links are not followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathEntry {
    /// The type of the entry.
    pub kind: PathKind,
    /// The permission bits. `None` if the system can't determine them.
    pub mode: Option<Mode>,
    /// The owner's name, or the numeric ID if it has no name. `None` if the system can't determine the owner.
    pub owner: Option<String>,
    /// The group's name, or the numeric ID if it has no name. `None` if the system can't determine the group.
    pub group: Option<String>,
}

/// The type of an entry in the file system.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum PathKind {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link with its target.
    Symlink(String),
    /// A device, socket or pipe.
    Other,
}

impl fmt::Display for PathKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::File => "a file",
            Self::Directory => "a directory",
            Self::Symlink(_) => "a symbolic link",
            Self::Other => "a device, socket or pipe",
        })
    }
}

/// An entry of the user database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Account {
    /// The numeric user id.
    pub uid: u32,
    /// The numeric id of the primary group.
    pub gid: u32,
    /// The name of the primary group, or its numeric ID if the name is unknown.
    pub group: String,
    /// The full name (GECOS).
    pub comment: String,
    /// The home directory.
    pub home: String,
    /// The login shell.
    pub shell: String,
    /// The names of the supplementary groups, sorted.
    pub groups: Vec<String>,
}

/// An entry of the group database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupEntry {
    /// The numeric group id.
    pub gid: u32,
    /// The names of the group's members, sorted.
    pub members: Vec<String>,
}

/// The new content of a file, with its attributes.
#[derive(Debug, Clone, Copy)]
pub struct FileWrite<'a> {
    /// The complete content.
    pub content: &'a [u8],
    /// The owner, group and mode of the file. A field that is `None` keeps the value of the existing file.
    pub attributes: &'a Attributes,
    /// A command that must accept the new file before it is moved into place. `{}` is replaced by the path of the new
    /// file.
    pub verify: Option<&'a CommandLine>,
}

/// The owner, group and mode of a path. A field that is `None` keeps the current value.
///
/// New paths default to owner root, group root, and mode 0644 for files or 0755 for directories.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attributes {
    /// The permission bits.
    pub mode: Option<Mode>,
    /// The owner's name.
    pub owner: Option<String>,
    /// The group's name.
    pub group: Option<String>,
}

impl<'a> FileWrite<'a> {
    /// Creates a request to write `content`. An existing file keeps its attributes, and a new file gets the defaults.
    #[must_use]
    pub const fn new(content: &'a [u8]) -> Self {
        Self {
            content,
            attributes: &Attributes::UNMANAGED,
            verify: None,
        }
    }
}

impl Attributes {
    /// Attributes that leave the owner, group and mode unchanged.
    pub const UNMANAGED: Self = Self {
        mode: None,
        owner: None,
        group: None,
    };
}

/// A type of change to a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum PathChange {
    /// Set the owner, group or mode.
    Attributes,
    /// Create a path, or replace a file or link.
    Write,
    /// Replace the entry at a path with one of another type. If the old entry is a directory, it must be empty.
    Replace,
    /// Remove a path.
    Remove,
    /// Replace a directory by the content of an archive.
    Unpack,
}

/// The changes to a user account. A field that is `None` keeps the current value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccountChange {
    /// The numeric user id.
    pub uid: Option<u32>,
    /// The primary group's name.
    pub group: Option<String>,
    /// The full name.
    pub comment: Option<String>,
    /// The home directory.
    pub home: Option<AbsPath>,
    /// The login shell.
    pub shell: Option<AbsPath>,
    /// The complete list of supplementary groups.
    pub groups: Option<Vec<String>>,
    /// True if a new user gets a system account. Ignored for existing users.
    pub system: bool,
    /// True if the home directory of a new user is created. Ignored for existing users.
    pub create_home: bool,
}

/// The read-only view of a machine.
pub trait ReadSystem: Send + Sync {
    /// Returns the facts of the machine.
    ///
    /// # Errors
    /// A fact can't be read.
    fn facts(&self) -> Result<Facts>;

    /// Returns the entry at a path, or `None` if the path doesn't exist. If the path is a symbolic link, returns the
    /// link itself.
    ///
    /// # Errors
    /// The path can't be read.
    fn entry(&self, path: &AbsPath) -> Result<Option<PathEntry>>;

    /// Resolves all symbolic links in a path, including the last component. Missing components are kept as they are.
    ///
    /// # Errors
    /// Links form a cycle, or a link is unsafe to follow because it belongs to an untrusted user.
    fn resolve(&self, path: &AbsPath) -> Result<AbsPath>;

    /// Returns the content of a regular file, or `None` if the file doesn't exist. Links are followed as in
    /// [`ReadSystem::resolve`].
    ///
    /// # Errors
    /// The path can't be read, is not a regular file, or is larger than [`MOST_BYTES`].
    fn read(&self, path: &AbsPath) -> Result<Option<Vec<u8>>>;

    /// Returns the SHA-256 digest of a regular file of any size, or `None` if the file doesn't exist. Links are
    /// followed.
    ///
    /// # Errors
    /// The path can't be read or is not a regular file.
    fn digest(&self, path: &AbsPath) -> Result<Option<Sha256Digest>>;

    /// Checks that `change` can be made to `path`, without attempting it. The change may still fail for a reason that
    /// is not listed below. Links are not followed.
    ///
    /// # Errors
    /// The path or its directory is immutable, read-only, a mount point or unsafe to change.
    fn require_changeable(&self, path: &AbsPath, change: PathChange) -> Result<()> {
        let is_full = || {
            let is_directory = self.entry(path)?.is_some_and(|entry| entry.kind == PathKind::Directory);
            Ok::<_, SystemError>(is_directory && self.list(path)?.is_some_and(|names| !names.is_empty()))
        };
        match change == PathChange::Replace && is_full()? {
            true => Err(SystemError::NotEmpty { path: path.clone() }),
            false => Ok(()),
        }
    }

    /// Returns the sorted names of a directory's entries, or `None` if the directory doesn't exist.
    ///
    /// # Errors
    /// The path can't be read or is not a directory.
    fn list(&self, path: &AbsPath) -> Result<Option<Vec<String>>>;

    /// Counts the entries in a directory tree, including the top directory. Does not follow links or enter mount
    /// points. If `unlike` holds attributes, counts only the entries that don't match them.
    ///
    /// # Errors
    /// A directory can't be read, or an entry is unsafe to change.
    fn count_tree(
        &self,
        path: &AbsPath,
        unlike: Option<&crate::model::TreeAttributes<'_>>,
    ) -> Result<crate::model::TreeCount> {
        super::tree::count_entries(self, path, unlike)
    }

    /// Returns the inode flags of a file or directory, as shown by `lsattr`. Links are followed.
    ///
    /// # Errors
    /// The path doesn't exist, or its file system has no flags.
    fn flags(&self, path: &AbsPath) -> Result<u32> {
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the file attributes of {path}"),
        })
    }

    /// Returns an extended attribute of a file or directory, or `None` if the attribute is not set. Links are followed.
    ///
    /// # Errors
    /// The path doesn't exist or can't be read.
    fn extended_attribute(&self, path: &AbsPath, name: &str) -> Result<Option<Vec<u8>>> {
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the attribute {name} of {path}"),
        })
    }

    /// Returns the installed version of a package, or `None` if the package is not fully installed.
    ///
    /// # Errors
    /// The package database can't be read.
    fn package(&self, name: &str) -> Result<Option<String>>;

    /// Returns whether a package is installed in the given version. For an rpm package, `version` may omit the epoch
    /// and the release.
    ///
    /// # Errors
    /// The package database can't be read.
    fn package_has_version(&self, name: &str, version: &str) -> Result<bool> {
        Ok(self.package(name)?.as_deref() == Some(version))
    }

    /// Returns whether an installation or removal of the package was interrupted.
    ///
    /// # Errors
    /// The package database can't be read.
    fn package_is_unfinished(&self, name: &str) -> Result<bool>;

    /// Returns whether a package was installed only as a dependency. The package manager may remove such a package once
    /// nothing depends on it.
    ///
    /// # Errors
    /// The package manager's list of automatically installed packages can't be read.
    fn package_is_automatic(&self, name: &str) -> Result<bool> {
        let _ = name;
        Ok(false)
    }

    /// Returns the installed package that provides the virtual package `package`. Returns `None` if no provider is
    /// installed, or if `package` names a real package.
    ///
    /// # Errors
    /// The package database can't be read.
    fn package_provider(&self, package: &PackageRequest) -> Result<Option<String>> {
        let _ = package;
        Ok(None)
    }

    /// Simulates one transaction that installs and removes the given packages, without changing the host. Returns the
    /// packages that would change, including dependencies, with their exact versions.
    ///
    /// # Errors
    /// The system can't simulate transactions ([`SystemError::Unknowable`]), or the package manager fails.
    fn foresee_packages(&self, install: &[PackageRequest], remove: &[String]) -> Result<PackageForecast> {
        let _ = (install, remove);
        Err(SystemError::Unknowable {
            system: "this system".into(),
            what: "the effects of a package transaction".into(),
        })
    }

    /// Like [`ReadSystem::foresee_packages`], with options.
    ///
    /// # Errors
    /// The same as for [`ReadSystem::foresee_packages`].
    fn foresee_packages_with(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast> {
        let _ = options;
        self.foresee_packages(install, remove)
    }

    /// Returns the changes that [`System::maintain_packages`] would make.
    ///
    /// # Errors
    /// The same as for [`ReadSystem::foresee_packages`].
    fn foresee_package_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>> {
        let _ = maintenance;
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: "the packages that are outdated or unused".into(),
        })
    }

    /// Returns whether a package is held, that is, protected from upgrades. Returns `None` if the system doesn't track
    /// holds.
    ///
    /// # Errors
    /// The holds can't be read, or the package manager doesn't support holds.
    fn package_is_held(&self, name: &str) -> Result<Option<bool>> {
        let _ = name;
        Ok(None)
    }

    /// Returns whether a removed package has left its configuration files behind.
    ///
    /// # Errors
    /// The package database can't be read, or doesn't track leftover configuration files.
    fn package_has_leftovers(&self, name: &str) -> Result<bool> {
        let _ = name;
        Ok(false)
    }

    /// Returns the version to which an installed package can be upgraded, or `None` if the package lists have no newer
    /// version.
    ///
    /// # Errors
    /// The package manager fails.
    fn newer_package_version(&self, name: &str) -> Result<Option<String>> {
        let _ = name;
        Ok(None)
    }

    /// Reads the package name and version from a package file. Returns `None` if this system can't read package files.
    ///
    /// # Errors
    /// The file is missing or is not a package.
    fn package_in_file(&self, file: &AbsPath) -> Result<Option<PackageRequest>> {
        let _ = file;
        Ok(None)
    }

    /// Returns whether the package manager has downloaded the package lists of a repository.
    ///
    /// # Errors
    /// The lists can't be inspected.
    fn knows_package_source(&self, source: &PackageSource) -> Result<bool>;

    /// Returns the state of a unit, given by its full name (`zookeeper.service`).
    ///
    /// # Errors
    /// The service manager doesn't respond.
    fn unit(&self, name: &str) -> Result<UnitState>;

    /// Returns the detailed properties of an existing unit, or `None` if the system knows only the unit's
    /// [`UnitState`].
    ///
    /// # Errors
    /// The service manager doesn't respond.
    fn unit_details(&self, name: &str) -> Result<Option<UnitDetails>> {
        let _ = name;
        Ok(None)
    }

    /// Returns the account of a user, or `None` if the user doesn't exist.
    ///
    /// # Errors
    /// The user database can't be read.
    fn user(&self, name: &str) -> Result<Option<Account>>;

    /// Returns the entry of a group, or `None` if the group doesn't exist.
    ///
    /// # Errors
    /// The group database can't be read.
    fn group(&self, name: &str) -> Result<Option<GroupEntry>>;

    /// Runs a command that answers a yes-or-no question.
    ///
    /// # Errors
    /// The command can't be started, times out, or exits with a status other than 0 or 1. A plan also rejects a probe
    /// that isn't marked as read-only.
    fn probe(&self, probe: &Probe) -> Result<bool>;

    /// Sends a `GET` request from the host. Redirects are followed.
    ///
    /// # Errors
    /// The server can't be reached in time, or the response is invalid or larger than
    /// [`MOST_HTTP_BYTES`](crate::model::MOST_HTTP_BYTES). A response with a status such as 404 or 500 is returned as
    /// `Ok`.
    fn http_get(&self, question: &HttpQuestion) -> Result<HttpAnswer> {
        Err(SystemError::Unknowable {
            system: "this system".into(),
            what: format!("the response of http://{}{}", question.address, question.target),
        })
    }

    /// Sends a `GET` request that accepts any media type. Redirects are returned, not followed. Returns `None` if this
    /// system has no HTTP client of its own.
    #[doc(hidden)]
    fn http_get_once(&self, question: &HttpQuestion) -> Option<Result<HttpAnswer>> {
        let _ = question;
        None
    }

    /// Connects to a TCP port or Unix socket from the host, sends a message, and reads the reply until the service
    /// closes the connection. A resource's `check` must send only messages that change nothing.
    ///
    /// # Errors
    /// Nothing listens ([`SystemError::NotListening`]), or the reply is late or larger than 16 MiB
    /// ([`SystemError::Socket`]).
    fn socket_request(&self, request: &SocketRequest) -> Result<Vec<u8>> {
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the reply of {}", request.address),
        })
    }

    /// Runs a probe with private data, such as a password, and returns the exit status and output. A nonzero exit
    /// status is not an error.
    ///
    /// # Errors
    /// The command can't be started or times out. A plan also rejects a probe that isn't marked as read-only.
    fn probe_with(&self, probe: &Probe, data: &PrivateData) -> Result<Output> {
        let _ = data;
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the result of `{}`", probe.invocation.command),
        })
    }

    /// Returns the cache of answers that resource checks share, or `None` if each check must query the host itself. Set
    /// `runs_commands` if the wanted answer comes from a command. A plan needs to know this, because any earlier change
    /// may affect a command's output.
    #[doc(hidden)]
    fn shared_answers(&self, runs_commands: bool) -> Option<&crate::model::SharedAnswers> {
        let _ = runs_commands;
        None
    }

    /// Returns whether the machine is simulated. A simulated machine never changes by itself, so waiting for a change
    /// is useless.
    fn is_simulated(&self) -> bool {
        !self.runs_commands()
    }

    /// Returns whether `program`, which is a name or a path, can be started.
    ///
    /// # Errors
    /// A directory in which the program is looked up can't be read.
    fn has_program(&self, program: &str) -> Result<bool> {
        let _ = program;
        Ok(true)
    }

    /// Returns whether this system runs commands. If it does not, the effects of commands are unknown.
    fn runs_commands(&self) -> bool {
        true
    }

    /// Returns whether this system creates missing parent directories. Real hosts don't.
    fn makes_directories(&self) -> bool {
        false
    }

    /// Returns whether a user or group must exist before it can own a path, as on real hosts.
    fn needs_accounts(&self) -> bool {
        true
    }

    /// Returns the executable of the running program, so that it can be installed on the machine as the agent.
    /// Simulated systems return a placeholder, which prints an error when started.
    ///
    /// # Errors
    /// The program can't be read.
    fn own_program(&self) -> Result<Vec<u8>> {
        Ok(AGENT_PLACEHOLDER.as_bytes().to_vec())
    }

    /// Returns a unique identifier of the current boot, or `None` if it is unknown.
    ///
    /// # Errors
    /// The identifier can't be read.
    fn boot(&self) -> Result<Option<String>>;

    /// Returns the value of a secret.
    ///
    /// # Errors
    /// This run has no value for the secret.
    fn reveal(&self, secret: &SecretSource) -> Result<SecretText>;

    /// Keeps an observed value in memory, so that [`ReadSystem::reveal`] can return it and [`ReadSystem::redacted`] can
    /// hide it.
    fn remember(&self, value: &ValueRef, bytes: &SecretText) {
        let _ = (value, bytes);
    }

    /// Runs a read-only command, and returns its exit status and the last `limit` bytes of its output.
    ///
    /// # Errors
    /// The command can't be started or times out.
    fn capture(&self, invocation: &Invocation, limit: usize) -> Result<Output> {
        let _ = limit;
        let probe = Probe {
            invocation: invocation.clone(),
            read_only: true,
        };
        self.probe_with(&probe, &PrivateData::default())
    }

    /// Like [`ReadSystem::capture`], but passes private data to the command.
    ///
    /// # Errors
    /// The command can't be started or times out.
    fn capture_with(&self, invocation: &Invocation, data: &PrivateData, limit: usize) -> Result<Output> {
        let _ = limit;
        let probe = Probe {
            invocation: invocation.clone(),
            read_only: true,
        };
        self.probe_with(&probe, data)
    }

    /// Replaces each of this run's secret values in `text` with the name of the secret's source.
    ///
    /// All output of a run passes through this method. Call it before truncating a text, because a truncated secret may
    /// not be recognized.
    fn redacted(&self, text: String) -> String;

    /// Returns the secrets that [`ReadSystem::redacted`] hides, so that a run can add the earlier ones of the host.
    #[doc(hidden)]
    fn known_secrets(&self) -> Option<&crate::model::KnownSecrets> {
        None
    }
}

/// A fully written file that has not yet been moved to its final path. Dropping the draft deletes the file.
pub trait FileDraft: Send {
    /// Moves the file to its final path atomically.
    ///
    /// # Errors
    /// The move failed. The old file is unchanged.
    fn place(self: Box<Self>) -> Result<()>;
}

/// The interface for changing a machine.
pub trait System: ReadSystem {
    /// Creates a file or replaces its content atomically.
    ///
    /// # Errors
    /// The parent directory doesn't exist, the path is not a regular file, `verify` rejects the file, the owner or
    /// group doesn't exist, or a file operation fails.
    fn write_file(&self, path: &AbsPath, write: &FileWrite<'_>) -> Result<()>;

    /// Writes a draft: a new file under a temporary name next to `path`. Call [`System::sync`] to flush the draft to
    /// disk, and then [`FileDraft::place`] to move it to `path`. Returns `None` if drafts have no advantage on this
    /// system; use [`System::write_file`] in that case.
    ///
    /// # Errors
    /// The same as for [`System::write_file`].
    fn draft_file<'s>(&'s self, path: &AbsPath, write: &FileWrite<'_>) -> Result<Option<Box<dyn FileDraft + 's>>> {
        let _ = (path, write);
        Ok(None)
    }

    /// Cleans up after an interrupted run: deletes leftover temporary files (drafts) in `directories`, and waits for
    /// the end of a running package transaction.
    ///
    /// # Errors
    /// A directory can't be read, a draft can't be deleted, or the package transaction doesn't end in time.
    fn sweep(&self, directories: &[AbsPath]) -> Result<()> {
        let _ = directories;
        Ok(())
    }

    /// Cleans up after a killed package manager, if no package of its transaction remains to be changed.
    ///
    /// # Errors
    /// The transaction doesn't end in time, or a configuration file can't be restored.
    #[doc(hidden)]
    fn close_package_transaction(&self) -> Result<()> {
        Ok(())
    }

    /// Flushes all files written by `draft_file` and all earlier changes to disk, so that they survive a power failure.
    ///
    /// # Errors
    /// Writing failed.
    fn sync(&self) -> Result<()> {
        Ok(())
    }

    /// Flushes all local file systems if a command has run since the last call. A command can write to any of them.
    ///
    /// # Errors
    /// Writing failed.
    #[doc(hidden)]
    fn sync_commands(&self) -> Result<()> {
        Ok(())
    }

    /// Creates a directory, whose parent must exist. An existing directory gets the given attributes.
    ///
    /// # Errors
    /// The same as for [`System::write_file`].
    fn create_directory(&self, path: &AbsPath, attributes: &Attributes) -> Result<()>;

    /// Downloads a file, verifies its digest and moves it into place atomically. A failed download leaves no file
    /// behind.
    ///
    /// # Errors
    /// The download fails, the digest differs, or one of the errors of [`System::write_file`] occurs.
    fn fetch(&self, path: &AbsPath, fetch: &Fetch<'_>) -> Result<()>;

    /// Like [`System::fetch`], but verifies no digest. The file gets the modification time that the server reports.
    ///
    /// # Errors
    /// The download fails, or one of the errors of [`System::write_file`] occurs.
    fn fetch_unverified(&self, path: &AbsPath, url: &str, attributes: &Attributes) -> Result<()> {
        let _ = attributes;
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the content of {url}, for {path}"),
        })
    }

    /// Sets the source from which [`System::receive_file`] gets its files.
    fn set_uploads(&mut self, uploads: Box<dyn Uploads>) {
        drop(uploads);
    }

    /// Asks the cluster program to upload the file with the digest `sha256`, such as a package for a mirror. Verifies
    /// the digest, and moves the file to `path` atomically.
    ///
    /// # Errors
    /// The upload fails, the digest differs, or one of the errors of [`System::write_file`] occurs.
    fn receive_file(&self, path: &AbsPath, sha256: &Sha256Digest) -> Result<()> {
        let _ = sha256;
        Err(SystemError::Unsupported {
            what: format!("the upload of {path}"),
            why: "this system cannot receive files".into(),
        })
    }

    /// Unpacks an archive into a temporary directory, which then atomically replaces `directory` and all of its
    /// content.
    ///
    /// # Errors
    /// The archive is missing or invalid, its digest differs, or a file operation fails.
    fn unpack(&self, directory: &AbsPath, unpack: &Unpack<'_>) -> Result<()>;

    /// Creates a symbolic link, or replaces one atomically.
    ///
    /// # Errors
    /// The same as for [`System::write_file`].
    fn write_symlink(&self, path: &AbsPath, target: &str) -> Result<()>;

    /// Like [`System::write_file`], but replaces a link or an empty directory at the path. A link is not followed.
    ///
    /// # Errors
    /// The same as for [`System::write_file`].
    fn replace_with_file(&self, path: &AbsPath, write: &FileWrite<'_>) -> Result<()> {
        if self.entry(path)?.is_some_and(|entry| entry.kind != PathKind::File) {
            self.remove(path)?;
        }
        self.write_file(path, write)
    }

    /// Like [`System::write_symlink`], but replaces a file or an empty directory at the path.
    ///
    /// # Errors
    /// The same as for [`System::write_file`].
    fn replace_with_symlink(&self, path: &AbsPath, target: &str) -> Result<()> {
        let is_link = |kind: &PathKind| matches!(kind, PathKind::Symlink(_));
        if self.entry(path)?.is_some_and(|entry| !is_link(&entry.kind)) {
            self.remove(path)?;
        }
        self.write_symlink(path, target)
    }

    /// Changes the owner, group and mode of a file or directory.
    ///
    /// # Errors
    /// The path doesn't exist or is a link, the owner or group doesn't exist, or a file operation fails.
    fn set_attributes(&self, path: &AbsPath, attributes: &Attributes) -> Result<()>;

    /// Removes a file, link or empty directory. Does nothing if the path doesn't exist.
    ///
    /// # Errors
    /// The directory isn't empty, or a file operation fails.
    fn remove(&self, path: &AbsPath) -> Result<()>;

    /// Removes a directory with its content, without following links or entering mount points.
    ///
    /// # Errors
    /// The directory contains a mount point, or a file operation fails.
    fn remove_tree(&self, path: &AbsPath) -> Result<()> {
        super::tree::remove_recursively(self, path)
    }

    /// Sets the owner, group and mode of each entry in a tree, unless the entry already matches `attributes`.
    /// [`ReadSystem::count_tree`] counts the entries that this method would change.
    ///
    /// # Errors
    /// The same as for [`System::set_attributes`].
    fn set_tree_attributes(&self, path: &AbsPath, attributes: &crate::model::TreeAttributes<'_>) -> Result<()> {
        super::tree::set_attributes(self, path, attributes)
    }

    /// Like [`System::replace_with_file`], but copies the content from `source`, a regular file of any size.
    ///
    /// # Errors
    /// The source can't be read, or one of the errors of [`System::write_file`] occurs.
    fn copy_file(&self, source: &AbsPath, path: &AbsPath, attributes: &Attributes) -> Result<()> {
        let missing = || SystemError::Other(format!("cannot read {source}: no such file"));
        let write = FileWrite {
            content: &self.read(source)?.ok_or_else(missing)?,
            attributes,
            verify: None,
        };
        self.replace_with_file(path, &write)
    }

    /// Sets the inode flags of a file or directory, replacing those that [`ReadSystem::flags`] returns.
    ///
    /// # Errors
    /// The path doesn't exist, or its file system rejects the flags.
    fn set_flags(&self, path: &AbsPath, flags: u32) -> Result<()> {
        let _ = flags;
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the file attributes of {path}"),
        })
    }

    /// Sets an extended attribute of a file or directory, or removes it if `value` is `None`. Links are followed.
    ///
    /// # Errors
    /// The path doesn't exist or is unsafe to change, or its file system rejects the attribute.
    fn set_extended_attribute(&self, path: &AbsPath, name: &str, value: Option<&[u8]>) -> Result<()> {
        let _ = value;
        Err(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the attribute {name} of {path}"),
        })
    }

    /// Installs packages in one transaction that removes no packages and starts no services.
    ///
    /// # Errors
    /// The package manager fails.
    fn install_packages(&self, packages: &[PackageRequest]) -> Result<()>;

    /// Removes packages but keeps their configuration files.
    ///
    /// # Errors
    /// The package manager fails.
    fn remove_packages(&self, names: &[String]) -> Result<()>;

    /// Like [`System::install_packages`], with options. Packages with different values of the option `recommends` are
    /// installed in separate transactions.
    ///
    /// # Errors
    /// The package manager fails.
    fn install_packages_with(&self, packages: &[PackageRequest], options: &PackageOptions) -> Result<()> {
        let _ = options;
        self.install_packages(packages)
    }

    /// Like [`System::remove_packages`], with options.
    ///
    /// # Errors
    /// The package manager fails.
    fn remove_packages_with(&self, names: &[String], options: &PackageOptions) -> Result<()> {
        let _ = options;
        self.remove_packages(names)
    }

    /// Protects an installed package from upgrades, or lifts the protection if `is_held` is `false`.
    ///
    /// # Errors
    /// The package manager fails.
    fn hold_package(&self, name: &str, is_held: bool) -> Result<()> {
        let _ = (name, is_held);
        Ok(())
    }

    /// Upgrades all packages or removes the unused ones, in one transaction that starts no services.
    ///
    /// # Errors
    /// The package manager fails, or the system has no package manager.
    fn maintain_packages(&self, maintenance: PackageMaintenance<'_>) -> Result<()> {
        self.foresee_package_maintenance(maintenance).map(drop)
    }

    /// Downloads the package lists of all repositories.
    ///
    /// # Errors
    /// The same as for [`System::read_package_source`].
    fn update_package_lists(&self) -> Result<()> {
        Ok(())
    }

    /// Marks a package as manually installed, to protect it from automatic removal.
    ///
    /// # Errors
    /// The package manager fails.
    fn keep_package(&self, name: &str) -> Result<()> {
        let _ = name;
        Ok(())
    }

    /// Downloads the package lists of a single repository.
    ///
    /// # Errors
    /// The repository can't be reached, its signature is invalid, or the package manager fails.
    fn read_package_source(&self, source: &PackageSource) -> Result<()>;

    /// Performs an action on a unit and waits for the action to finish.
    ///
    /// # Errors
    /// The service manager rejects the action, or the unit fails.
    fn control_unit(&self, name: &str, action: UnitAction) -> Result<()>;

    /// Like [`System::control_unit`], but sets how long a service is watched for failures after a start, restart or
    /// reload.
    ///
    /// # Errors
    /// The service manager rejects the action, or the unit fails while it is being watched.
    fn control_and_watch_unit(&self, name: &str, action: UnitAction, _time: Duration) -> Result<()> {
        self.control_unit(name, action)
    }

    /// Returns the number of starts, restarts and reloads that have reached their watch.
    #[doc(hidden)]
    fn count_watches(&self) -> usize {
        0
    }

    /// Watches a running unit that other changes may have disturbed. They began at `since`, and the last one was made
    /// `ago`. `time` is the declared time of the unit's watches.
    #[doc(hidden)]
    fn watch_unit(
        &self,
        name: &str,
        _since: std::time::SystemTime,
        _ago: Duration,
        _time: Option<Duration>,
    ) -> Result<()> {
        match self.unit(name)?.is_running() {
            true => Ok(()),
            false => Err(SystemError::Other(format!("{name} ended during the run"))),
        }
    }

    /// Returns the pairs of indices of the units that must not start at the same time, with the lower index first.
    /// Returns `None` if the system starts units only one at a time.
    #[doc(hidden)]
    fn related_units(&self, _units: &[String]) -> Option<Vec<(usize, usize)>> {
        None
    }

    /// Enables and disables units with one reload of the service manager. Returns `false` if the caller must repeat
    /// the changes one at a time.
    #[doc(hidden)]
    fn change_unit_links(&self, _changes: &[(String, UnitAction)]) -> bool {
        false
    }

    /// Runs tasks that each start, restart or reload a unit, if possible at the same time.
    #[doc(hidden)]
    fn control_units_together(&self, tasks: Vec<Box<dyn FnOnce() + Send + '_>>) {
        tasks.into_iter().for_each(|task| task());
    }

    /// Makes the service manager reload its unit files.
    ///
    /// # Errors
    /// The service manager rejects the request.
    fn reload_units(&self) -> Result<()>;

    /// Reloads the service manager if any unit file has changed since the last reload.
    ///
    /// # Errors
    /// The same as for [`System::reload_units`].
    fn reload_changed_units(&self) -> Result<()> {
        Ok(())
    }

    /// Loads a new unit without reloading all other units. Returns `false` if that is not possible.
    fn load_new_unit(&self, _name: &str) -> bool {
        false
    }

    /// Creates a user.
    ///
    /// # Errors
    /// The tool that manages accounts fails.
    fn create_user(&self, name: &str, change: &AccountChange) -> Result<()>;

    /// Changes a user.
    ///
    /// # Errors
    /// The tool that manages accounts fails.
    fn change_user(&self, name: &str, change: &AccountChange) -> Result<()>;

    /// Removes a user but keeps the home directory. Does nothing if the user doesn't exist.
    ///
    /// # Errors
    /// The tool that manages accounts fails.
    fn remove_user(&self, name: &str) -> Result<()>;

    /// Creates a group.
    ///
    /// # Errors
    /// The tool that manages accounts fails.
    fn create_group(&self, name: &str, gid: Option<u32>, system: bool) -> Result<()>;

    /// Changes the numeric id of a group.
    ///
    /// # Errors
    /// The tool that manages accounts fails.
    fn change_group(&self, name: &str, gid: u32) -> Result<()>;

    /// Removes a group. Does nothing if the group doesn't exist.
    ///
    /// # Errors
    /// The tool that manages accounts fails.
    fn remove_group(&self, name: &str) -> Result<()>;

    /// Sends a modifying HTTP request, such as `PUT`, from the host. Redirects are followed.
    ///
    /// # Errors
    /// The same as for [`ReadSystem::http_get`]. The server may have made the change despite the error.
    fn http_send(&self, question: &HttpQuestion, change: HttpChange, body: &[u8]) -> Result<HttpAnswer> {
        let _ = body;
        Err(SystemError::Unknowable {
            system: "this system".into(),
            what: format!("the result of {change} http://{}{}", question.address, question.target),
        })
    }

    /// Opens a regular file, if the system has real files. Unlike `read`, this has no limit of size.
    #[doc(hidden)]
    fn open_file(&self, _path: &AbsPath) -> Result<Option<std::fs::File>> {
        Ok(None)
    }

    /// Copies a file to the host's `originals`. A kind calls this before it overwrites a file that its diff does not name.
    #[doc(hidden)]
    fn keep_original(&self, _path: &AbsPath) -> Result<()> {
        Ok(())
    }

    /// Keeps a file, or the directory of an archive, when the next change replaces it. Returns a text that identifies that
    /// release, if there is one.
    #[doc(hidden)]
    fn keep_release(&self, _path: &AbsPath) -> Result<Option<String>> {
        Ok(None)
    }

    /// Returns the text of [`System::keep_release`] for the release that is now at `path`.
    #[doc(hidden)]
    fn identify_release(&self, _path: &AbsPath) -> Option<String> {
        None
    }

    /// Brings back what [`System::keep_release`] has kept. Returns whether there was anything.
    #[doc(hidden)]
    fn restore_release(&self, _path: &AbsPath) -> Result<bool> {
        Ok(false)
    }

    /// Deletes what [`System::keep_release`] has kept.
    #[doc(hidden)]
    fn discard_release(&self, _path: &AbsPath) -> Result<()> {
        Ok(())
    }

    /// Sets the name of the current run. Where supported, the run's commands start in a cgroup with this name, so that
    /// a later run can find leftover processes. If setting up the cgroup fails, [`System::notes`] reports it.
    fn announce_run(&self, run: &str) {
        let _ = run;
    }

    /// Moves this process into the cgroup that `announce_run` named, unless it is already there. A run calls this
    /// method before its first change.
    fn enclose(&self) {}

    /// Returns the name and ID of each process that the run has left running, such as `sleep (4711)`.
    fn left_running(&self) -> Vec<String> {
        Vec::new()
    }

    /// Starts a separate process that reverts the run's changes unless the run is confirmed in time. If the host
    /// reboots before the confirmation, the changes are reverted during boot, before the network starts.
    ///
    /// # Errors
    /// The process can't be started, or this system doesn't support automatic reverts.
    fn start_guard(&self) -> Result<()> {
        Err(SystemError::Unsupported {
            what: "the revert of a run".into(),
            why: "it needs a running systemd".into(),
        })
    }

    /// Starts a separate process that restores the files of failed services if this process dies. It reads a service
    /// as JSON from each line, and ends when the result is dropped.
    #[doc(hidden)]
    fn start_service_guard(&self) -> Option<Box<dyn std::io::Write>> {
        None
    }

    /// Cancels the revert that `start_guard` scheduled for the next boot.
    ///
    /// # Errors
    /// The unit that performs the revert can't be removed.
    fn end_guard(&self) -> Result<()> {
        Ok(())
    }

    /// Kills the leftover processes of the run named `run`, and returns the name and ID of each process.
    ///
    /// # Errors
    /// A process can't be killed.
    fn end_run(&self, run: &str) -> Result<Vec<String>> {
        let _ = run;
        Ok(Vec::new())
    }

    /// Returns the notes that were recorded since the last call. For example, a note may report that a file could not
    /// be replaced atomically.
    fn notes(&self) -> Vec<String> {
        Vec::new()
    }

    /// Runs a command and returns its exit status and output. A nonzero exit status is not an error.
    ///
    /// # Errors
    /// The command can't be started or times out.
    fn run(&self, invocation: &Invocation) -> Result<Output>;

    /// Runs a command as [`System::run_with`] does, but keeps the last `limit` bytes of each output stream.
    #[doc(hidden)]
    fn run_and_capture(&self, invocation: &Invocation, data: &PrivateData, limit: usize) -> Result<Output> {
        let _ = limit;
        match data.is_empty() {
            true => self.run(invocation),
            false => self.run_with(invocation, data),
        }
    }

    /// Runs a command with private data, such as a password, and returns its exit status and output.
    ///
    /// # Errors
    /// This system doesn't support private data, or one of the errors of [`System::run`] occurs.
    fn run_with(&self, invocation: &Invocation, data: &PrivateData) -> Result<Output> {
        let _ = data;
        Err(SystemError::Unsupported {
            what: format!("private data for `{}`", invocation.command),
            why: "this system cannot pass it on".into(),
        })
    }
}
