//! Creates the machines of a cluster.

mod attributes;

pub use attributes::Machine;
