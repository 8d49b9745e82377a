use super::lock::Holder;
use crate::words::{HostName, visible};
use serde::{Deserialize, Serialize};
use std::fmt;

/// An error that prevents the use of a host's state. The host was not changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum StateError {
    /// The host is locked by another run.
    #[error("cannot lock the host: another run is in progress{}", .0.as_ref().map(|holder| format!(": {holder}")).unwrap_or_default())]
    Locked(Option<Holder>),
    /// The guard is about to revert an earlier run.
    #[error("cannot lock the host: an interrupted run by {} is being reverted", visible(.0))]
    Unconfirmed(String),
    /// An earlier run was never confirmed and must be reverted first. The saved plan cannot be applied, because it
    /// doesn't include that revert.
    #[error("cannot apply the plan: an unconfirmed run by {} must be reverted first", visible(.0))]
    UndoDue(String),
    /// The state belongs to another cluster, host or machine.
    #[error("cannot use the state stored on the host: {0}")]
    Foreign(Mismatch),
    /// The state was written by a newer release.
    #[error(
        "cannot read the state stored on the host: {file} has format {found}, and this release knows \
         formats up to {known}"
    )]
    Newer {
        /// Path of the file.
        file: String,
        /// The format version of the file.
        found: u32,
        /// The newest supported format.
        known: u32,
    },
    /// A state file with invalid content.
    #[error("corrupt state file {file}: {why}")]
    Damaged {
        /// Path or name of the file.
        file: String,
        /// Description of the problem in the file.
        why: String,
    },
    /// A file operation that failed, for example because the disk is full.
    #[error("cannot {action} {file}: {why}")]
    Io {
        /// The failed operation, as a verb such as `read`.
        action: String,
        /// Path of the file.
        file: String,
        /// Error message of the operating system.
        why: String,
    },
    /// The checkout is older than the commit of the host's last run.
    #[error(
        "cannot apply commit {}: it lacks {} of the last run on the host",
        visible(own),
        visible(lacks)
    )]
    OlderCheckout {
        /// Commit of the checkout.
        own: String,
        /// The commit or the changes of the last run.
        lacks: String,
    },
    /// The host pulls, and is paused or frozen. The text has the author and the reason.
    #[error("cannot change the host: it is {}", visible(.0))]
    Paused(String),
    /// The host pulls, and the run may bring a release that is halted, waits or was taken back.
    #[error("cannot change the host: {}", visible(.0))]
    HeldRelease(String),
}

/// The reason why the stored state does not belong to the host that the run targets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Mismatch {
    /// The state belongs to another cluster.
    Cluster {
        /// Cluster name in the stored state.
        found: String,
        /// Name of the cluster that the run targets.
        expected: String,
    },
    /// The state belongs to another host of the cluster.
    Host {
        /// Host name in the stored state.
        found: HostName,
        /// Name of the host that the run targets.
        expected: HostName,
    },
    /// The state was made on another machine. The host was reinstalled, or cloned from an image that contains the
    /// state.
    Machine,
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster { found, expected } => {
                write!(f, "it belongs to the cluster {found:?}, not to {expected:?}")
            }
            Self::Host { found, expected } => write!(f, "it belongs to the host {found}, not to {expected}"),
            Self::Machine => f.write_str("it was made on another machine (/etc/machine-id differs)"),
        }
    }
}

impl StateError {
    /// Returns a hint that tells the user what to do next.
    #[must_use]
    pub fn hint(&self) -> &'static str {
        match self {
            Self::UndoDue(_) => "run `apply` without a plan file: it reverts that run, then applies the definition",
            Self::Unconfirmed(_) => "wait until that run is reverted, and try again",
            Self::Locked(_) => "wait until that run has finished, and try again",
            Self::Foreign(Mismatch::Cluster { .. }) => {
                "if the host now belongs to this cluster, run `apply --adopt` once; resources of the other \
                 cluster stay as they are"
            }
            Self::Foreign(Mismatch::Host { .. }) => {
                "if the host was renamed in the definition, run `apply --renamed-from OLD` once; if two hosts \
                 have the same address in the definition, correct the wrong one"
            }
            Self::Foreign(Mismatch::Machine) => {
                "if the machine was reinstalled or cloned on purpose, run `apply --reimaged` once, which \
                 discards the stored state"
            }
            Self::Newer { .. } => "use the release of mesos-iac that wrote the file, or a newer release",
            Self::Damaged { .. } => {
                "move the file to another directory and try again; only the content of this \
                 file is lost"
            }
            Self::OlderCheckout { .. } => {
                "get that work into the main branch, delete its branch, run `git pull --prune`, and build again; \
                 `history` names its author; `--undo` takes it back"
            }
            Self::Paused(_) => "end that with `resume` or `unfreeze`, and wait for the next tick; or add `--override`",
            Self::HeldRelease(_) => {
                "apply from the commit that the host runs, which `status --from store` names; or add `--override`"
            }
            Self::Io { .. } => "check the disk of the host, and try again",
        }
    }
}
