//! Roles for a replicated PostgreSQL server on Debian 12. [`Patroni`] runs the server, and elects its leader through
//! [`Etcd`]. [`Proxy`] sends clients to that leader.

mod etcd;
mod patroni;
mod proxy;

pub use etcd::Etcd;
pub use patroni::{Patroni, Postgres};
pub use proxy::{Proxy, ProxySettings};
