//! The role for Chronos, and the endpoint through which other roles find its API.

pub(super) mod layout;
mod role;

pub use layout::ChronosLayout;
pub use role::{Chronos, ChronosApi};
