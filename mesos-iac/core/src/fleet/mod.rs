//! Executes a run on many hosts. Each host is handled by its own async task, and produces exactly one result even if
//! that task panics.
//!
//! [`run_hosts`] runs agents over SSH, and [`run_sandboxes`] works in local directories. Both functions emit
//! [`FleetEvent`]s, so the same reporting code serves both.

mod access;
mod adhoc;
mod agent_command;
mod bootstrap;
mod compressed_agents;
mod confirmation;
mod conversation;
mod elf;
mod error;
mod event;
mod hosts;
mod large_texts;
mod mirrors;
mod program;
mod reboot;
mod relay;
mod sandboxes;
mod secrets;
mod stop;
mod sudo;
mod sudo_password;
mod upload;
pub(crate) mod verdict;

pub(crate) use access::{Access, Credentials};
pub use adhoc::{CommandResult, run_command};
pub(crate) use adhoc::{run_command_with_access, run_command_with_output_limit};
pub(crate) use agent_command::run_agent_command;
pub(crate) use confirmation::LoginTest;
pub use elf::{Elf, ElfError};
pub use error::HostError;
pub use event::{FleetEvent, HostResult, Traffic};
pub use hosts::{FleetOptions, HostTask, run_hosts};
pub(crate) use hosts::{QueuedTask, run_hosts_with_access, run_hosts_with_coordinator};
pub(crate) use large_texts::LargeTexts;
pub(crate) use mirrors::Mirrors;
pub use program::{AgentProgram, AgentPrograms, ProgramError};
pub(crate) use sandboxes::SandboxRun;
pub use sandboxes::run_sandboxes;
pub use secrets::{SecretError, resolve_secrets};
pub(crate) use secrets::{resolve as resolve_secret, resolve_secrets_in};
pub use stop::Stop;
pub(crate) use sudo_password::SudoPassword;
