//! Provides the Marathon role, and the endpoint that other roles use to find Marathon's API.

mod api;
mod layout;
mod role;

pub use api::{MarathonApi, MarathonElsewhere};
pub use layout::MarathonLayout;
pub use role::Marathon;
