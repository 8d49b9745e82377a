//! Checks whether the SSH agent responds.
//!
//! All hosts share one thread, and libssh2 blocks that thread while it waits for the SSH agent. An unresponsive agent
//! would therefore stop the work on all hosts. Such agents are common: for example, the connection of a forwarded agent
//! can hang. This module sends a test request first, and the agent is used only if it answers in time.

use std::io;
use std::path::Path;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;

/// Time limit for the SSH agent to list its keys.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The message `SSH_AGENTC_REQUEST_IDENTITIES`: its length, then its type (draft-ietf-sshm-ssh-agent, section 3.4).
const LIST_KEYS_REQUEST: [u8; 5] = [0, 0, 0, 1, 11];
/// Message type `SSH_AGENT_IDENTITIES_ANSWER`: the reply in which the agent lists its keys.
const LIST_KEYS_ANSWER_TYPE: u8 = 12;

/// Returns the number of keys that the agent holds.
///
/// # Errors
/// The agent cannot be used. The error text gives the reason.
pub(super) async fn count_keys(socket: &Path) -> Result<u32, String> {
    match tokio::time::timeout(RESPONSE_TIMEOUT, request_key_count(socket)).await {
        Ok(Ok(count)) => Ok(count),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_elapsed) => Err(format!("no answer within {} s", RESPONSE_TIMEOUT.as_secs())),
    }
}

async fn request_key_count(socket: &Path) -> io::Result<u32> {
    let mut agent = UnixStream::connect(socket).await?;
    agent.write_all(&LIST_KEYS_REQUEST).await?;
    let mut answer = [0; 9];
    agent.read_exact(&mut answer[..5]).await?;
    if answer[4] != LIST_KEYS_ANSWER_TYPE {
        return Err(io::Error::other("the agent refuses to list its keys"));
    }
    agent.read_exact(&mut answer[5..]).await?;
    let [.., a, b, c, d] = answer;
    Ok(u32::from_be_bytes([a, b, c, d]))
}
