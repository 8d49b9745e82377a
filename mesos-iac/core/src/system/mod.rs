//! Machines that a catalog can be applied to: the host itself, a sandbox directory, and a fake host in memory.

mod fake;
pub mod local;
mod machine;
mod planning;
mod sandbox;
mod sandbox_checks;

pub use fake::FakeSystem;
pub use machine::Machine;
pub use planning::PlanningSystem;
pub use sandbox::{Sandbox, SandboxError};
