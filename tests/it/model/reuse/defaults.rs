//! Tests the defaults that roles give.

use super::cache::{self, Cache, Server, SessionCache};
use super::{memory, one};
use crate::model::composition::{assert_rejected, part};
use crate::support::{Lab, assert_snapshot};
use mesos_iac::prelude::*;
use mesos_iac::testing::test_hosts;

#[derive(Role, Clone)]
#[role(name = "page-cache")]
#[include(Server)]
#[defaults(Cache::MEMORY_MIB = self.0)]
struct PageCache(usize);

#[derive(Role, Clone)]
#[role(name = "both-caches", attributes = Cache)]
#[include(SessionCache)]
#[include(PageCache(128))]
#[defaults(Cache::MAIL = Some(cx.get(Cache::CERTIFICATE)?))]
#[defaults(Cache::MEMORY_MIB = 1024, Cache::TLS = true)]
#[defaults(Cache::CERTIFICATE = format!("for {} MiB", cx.get(Cache::MEMORY_MIB)?), when = tls)]
struct BothCaches;

#[test]
fn each_scope_overrides_the_default_of_a_role() {
    assert_eq!(memory(cache::cluster()), [512, 2048]);

    let wrapped = || host("a").os(Os::debian("12")).role(SessionCache);
    for cluster in [
        one(wrapped()).set(Cache::MEMORY_MIB, 1),
        one(wrapped()).os(attributes_of("debian").set(Cache::MEMORY_MIB, 1)),
        one(wrapped().appliance("small")).appliance(appliance("small").set(Cache::MEMORY_MIB, 1)),
        one(wrapped().set(Cache::MEMORY_MIB, 1)),
    ] {
        assert_eq!(memory(cluster.build()), [1]);
    }
    assert_eq!(memory(one(wrapped()).hosts(host("b").role(Server)).build()), [512, 64]);
}

#[test]
fn disagreement_is_an_error_until_it_is_settled() {
    let rivals = |size| host("a").role(SessionCache).role(PageCache(size));
    assert_rejected(
        rivals(128),
        "two defaults: 128 from role page-cache, and 512 from role session-cache",
    );

    assert_eq!(memory(one(rivals(512)).build()), [512]);
    assert_eq!(memory(one(rivals(128)).set(Cache::MEMORY_MIB, 1).build()), [1]);
    assert_eq!(memory(one(rivals(128).role(BothCaches)).build()), [1024]);
}

#[test]
fn default_decides_an_earlier_include() {
    let test = test_hosts(one(host("a").role(Server).role(BothCaches)).build());
    assert_eq!(test.host("a").text("/etc/cache.pem"), "for 1024 MiB HIGH\n");
}

#[test]
fn other_hosts_see_the_default_of_a_role() {
    let client = part("client", |cx| {
        let server = cx.hosts_with::<Server>()[0];
        cx.add(file("/server").content(server.get(Cache::LISTEN).unwrap().to_string()))
    });

    let test = test_hosts(one(host("a").role(client)).hosts(host("b").role(SessionCache)).build());
    assert_eq!(test.host("a").text("/server"), "127.0.0.1:11211");
}

#[test]
fn invalid_and_circular_defaults_are_rejected() {
    #[derive(Role, Clone)]
    #[role(name = "odd-defaults")]
    #[defaults(Cache::MEMORY_MIB = cx.get(Cache::MEMORY_MIB)? * 2, when = self.0)]
    #[defaults(Cache::LISTEN = "nowhere", when = !self.0)]
    struct Odd(bool);

    assert_rejected(host("a").role(Odd(true)), "depends on itself");
    assert_rejected(host("a").role(Odd(false)), "invalid value for attribute `reuse.listen`");
}

#[test]
fn explain_names_roles_and_their_reads() {
    let lab = Lab::of_cluster("reuse");
    let outputs = [
        "live reuse.memory",
        "live reuse.options",
        "live role=tuned-cache",
        "test role=session-cache",
        "test role=reused-cache",
        "test role=session-cache --format json",
        "test reuse.threads --set reuse.threads=2",
        "test role=cache",
        "test session-cache",
    ]
    .map(|line| {
        format!(
            "$ explain {line}\n{}\n",
            lab.run(&["explain"].into_iter().chain(line.split(' ')).collect::<Vec<_>>())
        )
    });

    assert_snapshot("explain_roles", outputs.concat());
}
