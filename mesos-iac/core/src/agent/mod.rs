//! The agent on a host: reads a catalog from a byte stream, applies it to the machine, and writes events back.
//!
//! A [`Frame`] holds the bytes of a message. The messages are [`Request`] and [`Answer`]. [`serve`] runs the agent.

pub(crate) mod blobs;
mod details;
pub(crate) mod exchange;
mod frame;
mod guard;
mod handshake;
mod protocol;
mod recorder;
mod secret_record;
mod serve;
mod service_guard;
mod unreported;
pub(crate) mod uploads;
mod work;

pub use frame::{Frame, FrameError, MOST_JSON, decode_header, encode};
pub(crate) use guard::{revert_at_boot, revert_unless_confirmed};
#[cfg(feature = "controller")]
pub(crate) use handshake::unsupported_kinds;
pub use handshake::{GREETING, PROTOCOL};
pub use protocol::{
    Answer, Confirm, Hello, Mode, Refusal, Request, RunOptions, SecretValue, Welcome, decode_answer, encode_requests,
};
#[cfg(feature = "controller")]
pub(crate) use protocol::{DEFAULT_TIME_LIMIT, Question, Reply};
pub(crate) use recorder::Recording;
pub use serve::{Machinery, serve};
pub(crate) use serve::{check_hello, machine_id};
pub(crate) use service_guard::restore_failed_services;
pub(crate) use work::{RunContext, execute_run};

/// Environment variable that makes the agent report its commands and times.
pub(crate) const TRACE_VARIABLE: &str = "MESOS_IAC_TRACE";

#[cfg(feature = "controller")]
pub(crate) use frame::deflate_frames;
