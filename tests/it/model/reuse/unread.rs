//! Tests the warning about values that nothing reads.

use super::cache::{CONFIG, Cache, Server, SessionCache};
use super::{one, warnings};
use crate::model::composition::part;
use mesos_iac::prelude::*;

#[track_caller]
fn assert_warnings(cluster: ClusterBuilder, expected: &[&str]) {
    assert_eq!(warnings(&cluster.build().unwrap()), expected);
}

#[test]
fn value_that_nothing_reads_is_reported() {
    const MESSAGE: &str = "the definition sets `reuse.listen`, but nothing reads it";
    let set = |name| host(name).set(Cache::LISTEN, "127.0.0.1:1");
    let amend = |hosts: Hosts| {
        one(hosts).amend(
            file(CONFIG),
            |it| it.content(template!(source = "{{ memory_mib }}", Cache)),
            "r",
        )
    };

    assert_warnings(one(set("a")), &[MESSAGE]);
    assert_warnings(amend(set("a").role(Server)), &[MESSAGE]);
    assert_warnings(one(set("a").role(Server)).without(file(CONFIG), "r"), &[MESSAGE]);
    assert_warnings(
        one(set("a")).hosts(host("b").role(Server)),
        &[&format!("{MESSAGE} on a")],
    );
    assert_warnings(
        amend(host("a").role(SessionCache)),
        &[&MESSAGE.replace("the definition", "role session-cache")],
    );
}

#[test]
fn value_that_something_may_read_is_not_reported() {
    let readers: [fn(&mut Cx<'_>); 8] = [
        |cx| assert!(!cx.get(Cache::TLS).unwrap()),
        |cx| assert!(cx.get(Cache::MAIL).unwrap().is_none()),
        |cx| assert!(!cx.holds(Cache::TLS).unwrap()),
        |cx| drop(cx.when(Cache::TLS, |cx| cx.get(Cache::CIPHERS))),
        |cx| {
            drop(cx.when(Cache::TLS, |cx| {
                cx.get(Cache::CERTIFICATE).and_then(|_| cx.get(Cache::CIPHERS))
            }));
        },
        |cx| _ = cx.add_when(false, file("/a").content(template!(source = "{{ ciphers }}", Cache))),
        |cx| _ = cx.add_when(Cache::TLS & Cache::CIPHERS.is("LOW"), package("openssl")),
        |cx| _ = cx.is_set(Cache::CIPHERS),
    ];
    for reader in readers {
        assert_warnings(
            one(host("a").role(part("reader", reader))).set(Cache::CIPHERS, "LOW"),
            &[],
        );
    }

    let searcher = part("searcher", |cx| cx.hosts_where(Cache::TLS).unwrap().len());
    assert_warnings(
        one(host("a").set(Cache::TLS, true)).hosts(host("b").role(searcher)),
        &[],
    );
    assert_warnings(
        one(host("a").role(Server)).hosts(host("b")).set(Cache::CIPHERS, "LOW"),
        &[],
    );
}

#[test]
fn group_without_hosts_is_reported() {
    let rocky = || one(host("a").os(Os::rocky("9")).role(Server));
    let group = |name| attributes_of(name).set(Cache::MEMORY_MIB, 1);

    assert_warnings(rocky().os(group("rocky")), &[]);
    assert_warnings(
        rocky().os(group("redhat")),
        &["no host has the os `redhat`, so its settings have no effect"],
    );
    assert_warnings(
        rocky().environment(group("live")),
        &["no host has the environment `live`, so its settings have no effect"],
    );
}
