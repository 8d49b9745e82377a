//! Tests the protocol between a cluster program and its agents.

mod message_counts;
mod old_secrets;
mod protocol;
