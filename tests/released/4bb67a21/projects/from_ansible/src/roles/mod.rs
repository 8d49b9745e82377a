//! One module for each role.

pub mod common;
pub mod nginx;
