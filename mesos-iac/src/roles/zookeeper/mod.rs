//! The role for ZooKeeper servers. The hosts that have this role form a ZooKeeper ensemble.

mod layout;
mod role;

pub use layout::{HeapIn, ZooKeeperLayout};
pub use role::{AdminServer, ZooKeeper, ZooKeeperHost, ZooKeeperServer};
