use super::program::ProgramError;
use crate::agent::Refusal;
use crate::plan::Difference;
use crate::state::StateError;
use crate::transport::TransportError;
use crate::words::{HostName, HumanDuration};

/// An error that prevented or interrupted a run on a host.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum HostError {
    /// The host is unreachable, or disconnected before the agent started.
    #[error(transparent)]
    Transport(#[from] TransportError),
    /// The agent rejected the run. Nothing was changed.
    #[error("{0}")]
    Refused(Refusal),
    /// The agent could not be started.
    #[error("cannot start the mesos-iac agent: {why}")]
    Start {
        /// Output of the host.
        why: String,
        /// Next step for the user.
        hint: Option<String>,
    },
    /// `sudo` on the named host rejected the password. If no host has accepted the password before, the controller does
    /// not try it on any further host.
    #[error("cannot become root: sudo on {0} rejected the password")]
    PasswordRejected(HostName),
    /// Becoming root with a sudo password failed for a reason other than a wrong password.
    #[error("cannot become root: {why}")]
    NotRoot {
        /// Description of the problem, followed by the host's output.
        why: String,
        /// Next step for the user.
        hint: String,
    },
    /// The host sent output that is not part of the agent's protocol.
    #[error("invalid response from the host: {0}")]
    Garbage(String),
    /// No usable agent executable is available for the host.
    #[error(transparent)]
    Program(#[from] ProgramError),
    /// The agent could not be uploaded.
    #[error("cannot upload the mesos-iac agent: {0}")]
    Upload(String),
    /// The upload of the agent made no progress within the response timeout.
    #[error("cannot upload the mesos-iac agent: no progress for {0}")]
    Stalled(HumanDuration),
    /// The connection ended before the run was complete.
    #[error("disconnected from the mesos-iac agent: {0}")]
    Lost(String),
    /// The agent sent nothing within the response timeout.
    #[error("timed out: the mesos-iac agent sent nothing for {0}")]
    Silent(HumanDuration),
    /// The connection was lost after a change that may lock out.
    #[error("disconnected after a change that may lock out: {why}; the host reverts the changes")]
    Unconfirmed {
        /// Reason for the loss.
        why: String,
    },
    /// The host did not come back after a reboot.
    #[error("the host is not back from its reboot: {0}")]
    Rebooting(String),
    /// The run was stopped before it reached this host.
    #[error("not started: the run was stopped before it reached this host")]
    Stopped,
    /// The run stopped after a failure on the named host, and never reached this host.
    #[error("not started: the run stopped after a failure on {0}")]
    StoppedAfter(HostName),
    /// The named host of an earlier environment has failed, or its update is paused.
    #[error("not started: environment {environment} goes first, and is incomplete on {host}")]
    Blocked {
        /// Name of the earlier environment.
        environment: String,
        /// Name of its host.
        host: HostName,
    },
    /// A command was still running after its timeout had expired.
    #[error("cannot stop the command, which timed out after {0}: it may still be running")]
    NotEnded(HumanDuration),
    /// A request could not be encoded.
    #[error("cannot encode the catalog: {0}")]
    Request(String),
    /// A sandbox is unusable.
    #[error(transparent)]
    Sandbox(#[from] crate::system::SandboxError),
    /// The async task for this host panicked. This indicates a bug.
    #[error("internal error: the task that handles this host panicked: {0}")]
    Panicked(String),
}

impl HostError {
    /// Returns whether the host counts as unreachable or disconnected. A host also counts as unreachable if the
    /// controller cannot become root, upload the agent or start the agent.
    #[must_use]
    pub const fn is_unreachable(&self) -> bool {
        !matches!(
            self,
            Self::Refused(_)
                | Self::Program(_)
                | Self::Sandbox(_)
                | Self::Request(_)
                | Self::Stopped
                | Self::StoppedAfter(_)
                | Self::Blocked { .. }
        )
    }

    /// Returns whether the host is locked by another run.
    #[must_use]
    pub const fn is_locked(&self) -> bool {
        matches!(self, Self::Refused(Refusal::State(StateError::Locked(_))))
    }

    /// Returns whether the host no longer matches the saved plan.
    pub(crate) const fn needs_new_plan(&self) -> bool {
        matches!(
            self,
            Self::Refused(Refusal::Plan(_) | Refusal::LostState { .. } | Refusal::Outdated)
        )
    }

    /// Returns whether the run was stopped before it reached this host.
    #[must_use]
    pub const fn is_stopped(&self) -> bool {
        matches!(self, Self::Stopped | Self::StoppedAfter(_) | Self::Blocked { .. })
    }

    /// Returns lines that describe how the host differs from the saved plan, if the host refused the run for that
    /// reason. Returns no lines for any other error.
    #[must_use]
    pub fn details(&self) -> Vec<String> {
        match self {
            Self::Refused(Refusal::Plan(differences)) => differences.iter().flat_map(Difference::lines).collect(),
            _ => Vec::new(),
        }
    }

    /// Returns a hint that tells the user what to do next, if this error has one.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Transport(error) => error.hint(),
            Self::Start { hint, .. } => hint.clone(),
Self::NotRoot { hint, .. } => Some(hint.clone()),
Self::PasswordRejected(_) => Some("check the password; if hosts have different passwords, select each group with `--limit`".into()),
            Self::Program(error) => Some(error.hint()),
            Self::Refused(Refusal::Protocol { .. }) => {
                Some("build `mesos-iac-agent` and this program from the same release of mesos-iac".into())
            }
            Self::Refused(Refusal::Kinds(_) | Refusal::Request(_)) => {
                Some("build `mesos-iac-agent` from the same sources as this program, or omit `--agent`".into())
            }
            Self::Refused(Refusal::State(error)) => Some(error.hint().into()),
            Self::Refused(Refusal::Plan(_)) => Some("create and review a new plan; nothing was changed".into()),
            Self::Refused(Refusal::LostState { .. }) => Some(
                "create a new plan: the host was reinstalled or restored from a backup; nothing was changed".into(),
            ),
            Self::Refused(Refusal::Outdated) => Some(
                "create a new plan, or run `apply FILE --force` to add the changes in this plan to those of the \
                 other definition; nothing was changed"
                    .into(),
            ),
            Self::Refused(Refusal::Facts(_)) => {
                Some("correct the definition, or the host; `facts` shows the actual values".into())
            }
            Self::Refused(Refusal::NotRoot(_)) => {
                Some("log in as root, or as a user who may run `sudo` or `doas`".into())
            }
            Self::Garbage(_) => Some(
                "log in with `ssh` and check what the login prints. A run that had started stops by itself; `plan` \
                 shows the remaining changes"
                    .into(),
            ),
            Self::Stalled(_) => Some("check the disk and the network of the host; nothing was changed".into()),
            Self::Lost(_) | Self::Silent(_) => Some(
                "check the host and the network. A run in progress stops after its current resource; `plan` \
                 shows the remaining changes"
                    .into(),
            ),
            Self::Unconfirmed { .. } => Some(
                "wait until the host has reverted the changes, then correct the definition; the next run lists what was \
                 reverted"
                    .into(),
            ),
            Self::Rebooting(_) => Some("check the console of the host; when it is back, run `apply` again".into()),
            Self::NotEnded(_) => Some("log in with `ssh` and check whether the command is still running".into()),
            _ => None,
        }
    }
}
