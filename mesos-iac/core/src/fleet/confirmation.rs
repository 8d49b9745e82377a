//! Proves that a new login to a host gets root's rights.

use super::access::{Credentials, Login};
use super::conversation::{find_subslice, last_lines};
use super::error::HostError;
use super::hosts::FleetOptions;
use crate::transport::TransportError;
use crate::words::HostName;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Pauses before the attempts. `ufw limit` admits an address again only after 30 seconds without an attempt.
const PAUSES: [Duration; 3] = [Duration::ZERO, Duration::from_secs(1), Duration::from_secs(31)];

/// Maximum number of output bytes to capture, including the banner of the login.
const MAX_OUTPUT: usize = 128 * 1024;

/// A forced command can succeed too, so the test looks for this output of its script.
const PROOF: &[u8] = b"mesos-iac login works";
const SCRIPT: &str = "echo mesos-iac \"login\" works";

/// The ways in which a host may accept a login after a run.
#[derive(Debug)]
pub(crate) struct LoginTest {
    within: Duration,
    candidates: Vec<Credentials>,
    /// Index of the candidate that has worked last, or `usize::MAX`.
    working: AtomicUsize,
}

impl LoginTest {
    pub(crate) const fn new(within: Duration, candidates: Vec<Credentials>) -> Self {
        Self {
            within,
            candidates,
            working: AtomicUsize::new(usize::MAX),
        }
    }

    pub(crate) fn logins(&self) -> Vec<String> {
        let mut logins: Vec<_> = self
            .candidates
            .iter()
            .map(|one| one.route.target().login().to_owned())
            .collect();
        logins.dedup();
        logins
    }

    pub(super) fn working(&self) -> Option<&Credentials> {
        self.candidates.get(self.working.load(Ordering::Relaxed))
    }

    /// Returns the error of the first candidate if none works within the time limit.
    pub(super) async fn run(&self, host: &HostName, options: &FleetOptions) -> Result<(), String> {
        let (deadline, mut reason) = (Instant::now() + self.within, String::new());
        for pause in PAUSES
            .into_iter()
            .take_while(|pause| Instant::now() + *pause < deadline)
        {
            sleep(pause).await;
            match timeout_at(deadline, self.try_candidates(host, options)).await {
                Ok(Ok(())) => return Ok(()),
                // Further attempts could lock the account, or make the host block this address.
                Ok(Err(error)) if is_rejection(&error) => return Err(error.to_string()),
                Ok(Err(error)) => reason = error.to_string(),
                Err(_) => reason = String::from("the connection timed out"),
            }
        }
        Err(reason)
    }

    async fn try_candidates(&self, host: &HostName, options: &FleetOptions) -> Result<(), HostError> {
        let (count, mut first_error) = (self.candidates.len(), None);
        let start = self.working().map_or(0, |_| self.working.load(Ordering::Relaxed));
        for index in (start..count).chain(0..start) {
            match prove(Login::open(host, &self.candidates[index], options, true).await).await {
                Ok(()) => {
                    self.working.store(index, Ordering::Relaxed);
                    return Ok(());
                }
                Err(error) if is_rejection(&error) => drop(first_error.get_or_insert(error)),
                Err(error) => return Err(error),
            }
        }
        first_error.map_or(Ok(()), Err)
    }
}

async fn prove(login: Result<Login<'_>, HostError>) -> Result<(), HostError> {
    let login = login?;
    let output = login.run_as_root(SCRIPT).await?.capture(&[], MAX_OUTPUT).await?;
    login.close().await;
    match find_subslice(&output.stdout, PROOF) {
        Some(_) => Ok(()),
        None => Err(HostError::NotRoot {
            why: match last_lines(&[output.stdout, output.stderr].concat()) {
                lines if lines.is_empty() => format!("the login ended with {}", output.status),
                lines => lines,
            },
            hint: String::new(),
        }),
    }
}

/// Returns whether the host has answered, and would give the same answer again.
const fn is_rejection(error: &HostError) -> bool {
    matches!(
        error,
        HostError::PasswordRejected(_)
            | HostError::NotRoot { .. }
            | HostError::Transport(
                TransportError::Authentication { .. } | TransportError::HostKey(_) | TransportError::Exec { .. }
            )
    )
}
