//! Tests that plans predict runs, and that saved plans limit them.

mod exactness;
mod packages;
mod predictions;
mod saved_plan;
