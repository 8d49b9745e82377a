//! Cases for the lints of attributes and of the server roles.

use super::Case;
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::servers::{self, Client, Port, SshHardening, SshSettings};
use mesos_iac::testing::one_host_per_family;

const CONTACT: Key<String> = Key::new("lints.contact");
const OWNER: Key<String> = Key::new("lints.site_owner");

#[derive(Role, Clone)]
#[role(name = "cache-and-client")]
#[expose(Port::tcp("cache", 11211))]
#[expose(Client::of(self.0))]
struct CacheAndClient(&'static str);

#[derive(Role, Clone)]
#[role(name = "listening-cache")]
#[include(servers::Firewall)]
#[resource(service("memcached").running().listens_on(11211))]
struct ListeningCache;

fn cluster() -> ClusterBuilder {
    one_host_per_family(Family::Debian).attribute(OWNER)
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lint::TEMPLATE_IN_ATTRIBUTE,
            bad: || cluster().set(CONTACT, "{{ site_owner }}@example.org"),
            good: || cluster().set(CONTACT, "{{ $labels.site_owner }} {{.Name}}"),
        },
        Case {
            lint: &servers::UNKNOWN_SERVICE,
            bad: || cluster().role(CacheAndClient("cahce")),
            good: || cluster().role(CacheAndClient("cache")),
        },
        Case {
            lint: &servers::UNEXPOSED_PORT,
            bad: || cluster().role(ListeningCache),
            good: || cluster().role(ListeningCache).role(CacheAndClient("cache")),
        },
        Case {
            lint: &servers::SSH_LOCKOUT,
            bad: || cluster().role(SshHardening).set(SshSettings::PORTS, [2222]),
            good: || cluster().role(SshHardening).set(SshSettings::PORTS, [22, 2222]),
        },
    ]
}
