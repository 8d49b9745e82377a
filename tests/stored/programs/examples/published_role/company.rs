//! The settings of one company, as a wrapper of the role of another crate.

use cache::{Cache, Memcached};
use mesos_iac::prelude::*;

/// Ensures that a cache for sessions listens on the address of the host.
#[derive(Role, Clone)]
#[role(name = "session-cache")]
#[include(Memcached)]
#[defaults(Cache::MEMORY = 512, Cache::LISTEN = cx.addr()?)]
pub struct SessionCache;
