//! Opens new connections for `apply --confirm`, to prove that a host is still reachable.

use super::access::Access;
use super::conversation::last_lines;
use super::error::HostError;
use super::hosts::{FleetOptions, HostTask};
use std::time::{Duration, Instant};

/// Delay between two connection attempts.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Maximum number of output bytes to capture during a connection test.
const MAX_OUTPUT: usize = 4096;

/// Repeats `attempt` until it succeeds or `limit` expires. On failure, returns the error message of the last attempt.
pub(super) async fn retry_within<T>(
    limit: Duration,
    mut attempt: impl AsyncFnMut() -> Result<T, HostError>,
) -> Result<T, String> {
    let deadline = Instant::now() + limit;
    loop {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let reason = match tokio::time::timeout(remaining, attempt()).await {
            Ok(Ok(value)) => return Ok(value),
            // Do not retry with a rejected password, because further attempts could lock the account.
            Ok(Err(error @ HostError::PasswordRejected(_))) => return Err(error.to_string()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the connection timed out".to_owned(),
        };
        if Instant::now() + RETRY_DELAY >= deadline {
            return Err(reason);
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Checks that a new connection can run a command as root. The command is `true`. A second agent would not work for
/// this test, because the running agent still holds the lock on the host.
pub(super) async fn test_connection(task: &HostTask, options: &FleetOptions, access: &Access) -> Result<(), String> {
    let limit = task.confirmation.as_ref().map(|confirmation| confirmation.within);
    let attempt = async || {
        let login = access.log_in(task, options, true).await?;
        let output = login.run_as_root("true").await?.capture(&[], MAX_OUTPUT).await?;
        login.close().await;
        match output.status.code {
            Some(0) => Ok(()),
            _ => Err(HostError::NotRoot {
                why: last_lines(&output.stderr),
                hint: String::new(),
            }),
        }
    };
    retry_within(limit.unwrap_or_default(), attempt).await
}
