//! Errors of the lab.

use crate::model::Os;
use crate::words::HostName;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// Error of an operation on a lab.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LabError {
    /// The program is not running as root.
    #[error("the lab needs root, to mount file systems and create network namespaces")]
    NotRoot,
    /// Required programs or files are missing on this machine. Each pair names the missing item and the Debian package
    /// that provides it.
    #[error("missing on this machine: {}", .0.iter().map(|tool| tool.0).collect::<Vec<_>>().join(", "))]
    MissingTools(Vec<(&'static str, &'static str)>),
    /// The lab cannot build an image of this operating system.
    #[error("cannot build an image of {0}: expected {known}", known = super::image::describe_known_releases())]
    UnknownSystem(Os),
    /// A setting is invalid.
    #[error("invalid {subject}: {reason}")]
    Invalid {
        /// Name and value of the setting.
        subject: String,
        /// Reason why the value is invalid, or the expected form of the value.
        reason: String,
    },
    /// The lab cannot give a host its declared address. The fields are the host, the address and the reason.
    #[error("{0} cannot have the address {1} in the lab: {2}")]
    Address(HostName, IpAddr, String),
    /// A host declares an address that an existing host already uses, for example because the host was renamed in the
    /// definition. The fields are the new host and the existing host.
    #[error("{0} cannot have its address in the lab: {1} has that address")]
    AddressInUse(HostName, HostName),
    /// The host already exists, but was created with a different value for a setting. The fields are the host and the
    /// name of that setting.
    #[error("the lab host {0} already exists with another {1}")]
    Changed(HostName, &'static str),
    /// The lab has no network, because no host was started.
    #[error("the lab is not running")]
    NotUp,
    /// A host does not exist.
    #[error("the lab has no host {0}")]
    UnknownHost(HostName),
    /// A host exists, but is off.
    #[error("the lab host {0} is not running")]
    NotRunning(HostName),
    /// A command failed, an image could not be built, or a host did not boot.
    #[error("{problem}")]
    Failed {
        /// Description of the failure.
        problem: String,
        /// Last lines that the failed command, build or host printed.
        output: String,
    },
    /// The kernel refused to mount the overlay file system of a host.
    #[error("cannot mount an overlay at {path}: {1}", path = .0.display())]
    Overlay(PathBuf, io::Error),
    /// A file operation failed. Contains the action, the path and the cause.
    #[error("cannot {0} {path}: {2}", path = .1.display())]
    Io(&'static str, PathBuf, io::Error),
    /// The program is not running on Linux.
    #[error("the lab needs Linux, because its hosts are containers that share the kernel")]
    NotLinux,
}

impl LabError {
    /// Returns a hint that tells the user what to do next, if there is one.
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::NotRoot => "run the program with `sudo`; `apply --sandbox DIR` works without root".to_owned(),
            Self::NotLinux => "use `apply --sandbox DIR`, or run the program in a Linux virtual machine".to_owned(),
            Self::MissingTools(tools) => {
                let mut packages: Vec<&str> = tools.iter().map(|tool| tool.1).collect();
                packages.dedup();
                format!("on Debian or Ubuntu, run `apt-get install {}`", packages.join(" "))
            }
            Self::UnknownSystem(_) => "supply a root directory of that system: `lab up HOST --image DIR`".to_owned(),
            Self::Address(..) => "set another address for the lab with `--inputs FILE`".to_owned(),
            Self::AddressInUse(_, old) => format!("if {old} was renamed or removed, run `lab down {old}`"),
            Self::Changed(host, _) => format!("run `lab down {host}`, and then `lab up {host}`"),
            Self::NotUp => "run `lab up`".to_owned(),
            Self::UnknownHost(host) | Self::NotRunning(host) => format!("run `lab up {host}`"),
            Self::Overlay(..) => "set MESOS_IAC_LAB_DIR to a directory on ext4, XFS or Btrfs".to_owned(),
            Self::Invalid { .. } | Self::Failed { .. } | Self::Io(..) => return None,
        })
    }

    /// Returns the last lines that a failed program or host printed.
    pub fn output(&self) -> &str {
        match self {
            Self::Failed { output, .. } => output,
            _ => "",
        }
    }

    pub(super) fn invalid(subject: impl Into<String>, reason: impl Into<String>) -> Self {
        Self::Invalid {
            subject: subject.into(),
            reason: reason.into(),
        }
    }

    pub(super) fn failed(problem: impl Into<String>, output: &[u8]) -> Self {
        let output = String::from_utf8_lossy(output).replace('\r', "");
        let lines: Vec<&str> = output.lines().collect();
        Self::Failed {
            problem: problem.into(),
            output: lines[lines.len().saturating_sub(20)..].join("\n"),
        }
    }

    /// Creates an error that shows the end of a log file.
    pub(super) fn failed_with_log(problem: &str, log: &Path) -> Self {
        Self::failed(
            format!("{problem} (log: {})", log.display()),
            &std::fs::read(log).unwrap_or_default(),
        )
    }
}

/// Adds the action and the path to an I/O error.
pub(super) trait Context<T> {
    fn context(self, action: &'static str, path: impl AsRef<Path>) -> Result<T, LabError>;
}

impl<T, E: Into<io::Error>> Context<T> for Result<T, E> {
    fn context(self, action: &'static str, path: impl AsRef<Path>) -> Result<T, LabError> {
        self.map_err(|error| LabError::Io(action, path.as_ref().to_owned(), error.into()))
    }
}
