//! A role that many clusters use.

use mesos_iac::prelude::*;
use std::net::IpAddr;

/// Settings of [`Memcached`].
#[derive(Attributes)]
#[attributes(prefix = "cache")]
pub struct Cache {
    /// Memory for items, in MiB.
    #[attr(default = 64)]
    memory: u32,
    /// Address on which the server listens.
    #[attr(default = "127.0.0.1")]
    listen: IpAddr,
    /// Installs the client programs.
    #[attr(default = false)]
    has_tools: bool,
}

/// Ensures that memcached runs.
#[derive(Role, Clone)]
#[role(name = "memcached", attributes = Cache)]
#[resource(program = package("memcached"))]
#[resource(package("libmemcached-tools"), when = has_tools)]
#[resource(config = file("/etc/memcached.conf").content(template!("memcached.conf.j2", Cache)).after(program))]
#[resource(service("memcached").enabled().running().restart_on(config))]
pub struct Memcached;

fn memcached() {
    let test = mesos_iac::test_role!(Memcached)
        .case("tools", |host| host.set(Cache::HAS_TOOLS, true))
        .verify("*-tools", ["memcstat", "--servers=127.0.0.1"])
        .deny_warnings()
        .run();

    test.host("debian-12").assert(service("memcached").running());
}
