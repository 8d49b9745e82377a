//! A role with a renamed and a deprecated attribute, a wrapper, and two environments.

use mesos_iac::prelude::*;
use std::collections::BTreeMap;

#[derive(Attributes)]
#[attributes(prefix = "reuse")]
pub(crate) struct Cache {
    /// Memory in MiB.
    #[attr(default = 64, was = ["memory", "memcached.size", ".cache_size"])]
    memory_mib: usize,
    #[attr(default = "0.0.0.0:11211")]
    listen: std::net::SocketAddr,
    #[attr(default = [("a", "1")])]
    options: BTreeMap<String, String>,
    #[attr(default = false)]
    tls: bool,
    certificate: String,
    #[attr(default = "HIGH")]
    ciphers: String,
    mail: Option<String>,
    #[deprecated(note = "the server chooses the number")]
    #[attr(default = 4)]
    threads: u8,
}

pub(crate) const CONFIG: &str = "/etc/cache.conf";

/// Ensures that a cache runs. It has no package.
#[derive(Role, Clone)]
#[role(name = "reused-cache", attributes = Cache)]
#[include(Tls, when = tls)]
#[resource(user("cache").system().shell("/bin/false"))]
#[resource(config = file(CONFIG).mode(0o640).content(template!(
    source = "-m {{ memory_mib }}\n-l {{ listen }}\n-o {{ options|tojson }}\n", Cache)))]
#[resource(unit = unit_file("cache.service").exec_start(["/bin/sleep", "1d"]).wanted_by("multi-user.target"))]
#[resource(service("cache").enabled().running().restart_on((config, unit)))]
pub(crate) struct Server;

#[derive(Role, Clone)]
#[role(name = "reused-tls")]
#[resource(file("/etc/cache.pem").content(template!(source = "{{ certificate }} {{ ciphers }}\n", Cache)))]
struct Tls;

#[derive(Role, Clone)]
#[role(name = "session-cache")]
#[include(Server)]
#[defaults(Cache::MEMORY_MIB = 512, Cache::LISTEN = "127.0.0.1:11211")]
pub(crate) struct SessionCache;

#[derive(Role, Clone)]
#[role(name = "tuned-cache")]
#[defaults(Cache::OPTIONS += ("b", "2"), Cache::OPTIONS += ("c", "3"))]
struct TunedCache;

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("reuse")
        .role(SessionCache)
        .environment(attributes_of("staging"))
        .environment(attributes_of("production").set(Cache::MEMORY_MIB, 2048))
        .hosts(host("test").environment("staging"))
        .hosts(
            host("live")
                .environment("production")
                .role(TunedCache)
                .set_entry(Cache::OPTIONS, "c", "4"),
        )
        .build()
}
