//! Tests `test_role!`.

use super::assert_fails;
use super::idempotence::unordered_text;
use crate::model::composition::part;
use crate::model::reuse::cache::{Cache, Server};
use crate::support::run_role_test;
use mesos_iac::prelude::*;
use mesos_iac::test_role;

#[derive(Role, Clone)]
#[role(name = "tested", attributes = Cache)]
#[include(Server)]
#[after(role::<Server>())]
#[resource(package("gdb"), when = self.debug)]
#[resource(package("ssldump"), when = self.debug && tls)]
#[resource(package("zram-tools"), when = { cx.facts()?.memory_mib() < 1024 })]
#[resource(package("epel-release"), when = { Condition::family(Family::RedHat) })]
struct Tested {
    debug: bool,
}

#[test]
fn role_test_names_what_its_cases_leave_out() {
    let test = test_role!(Tested { debug: false })
        .on([Os::debian("12"), Os::alma("9")])
        .case("debug", |host| host.role(Tested { debug: true }))
        .case("small", |host| {
            host.fake_fact("memory_mib", 512).set(Cache::MEMORY_MIB, 8)
        })
        .rejects("missing value for attribute `reuse.certificate`", |host| {
            host.set(Cache::TLS, true)
        });
    let test = run_role_test(test);

    test.host("almalinux-9-small").assert(package("zram-tools"));
    assert_fails(
        || _ = test.host("debian-12").assert(package("gdb")),
        "because `self.debug` is false",
    );
    let gaps = "  never set: reuse.tls\n  never true: reuse.tls\n  never true: self.debug and reuse.tls\n";
    assert!(test.snapshot().ends_with(gaps));
}

#[test]
fn role_test_applies_its_steps_to_several_hosts() {
    let test = test_role!(Server)
        .hosts(2)
        .then("more memory", |cluster| cluster.set(Cache::MEMORY_MIB, 128))
        .then("third host", |cluster| cluster.hosts(host("test-3").role(Server)));
    let text = run_role_test(test).snapshot();
    assert!(
        text.contains("test-2: file[/etc/cache.conf]") && text.contains("test-3: user[cache]"),
        "{text}"
    );

    let test = test_role!(Server).then("tls", |cluster| cluster.set(Cache::TLS, true));
    assert_fails(|| run_role_test(test.named("failing_step")), "in the step \"tls\"");
}

#[test]
fn role_test_fails_at_each_step() {
    let fails_with = |declare: fn(&mut Cx<'_>), message| {
        let test = test_role!(Server).case("odd", move |host| host.role(part("odd", declare)));
        assert_fails(|| run_role_test(test), message);
    };

    fails_with(|cx| _ = cx.add(file("relative")), "on debian-12-odd:\n");
    fails_with(
        |cx| _ = cx.add(file("/a").content(unordered_text())),
        "file[/a] differs between two builds",
    );
    fails_with(
        |cx| {
            unordered_text()
                .chars()
                .for_each(|name| _ = cx.add(user(format!("u{name}"))));
        },
        "in one build",
    );
    fails_with(|cx| _ = cx.add(directory("/run/a")), "lost-at-boot");
    fails_with(
        |cx| _ = cx.add(directory("/a").owner("stranger")),
        "unknown user `stranger`",
    );
}

#[test]
fn role_test_rejects_cases_without_effect() {
    let test = || test_role!(Server).case("a", |host| host);

    assert_fails(|| test().case("a", |host| host).run(), "duplicate host debian-12-a");
    assert_fails(|| test().verify("*-b", ["true"]).run(), "matches no host");
    assert_fails(
        || test().rejects("error", |host| host).run(),
        "but the definition is valid",
    );
    assert_fails(
        || run_role_test(test().case("b", |host| host.set(Cache::MAIL, None))),
        "nothing reads it",
    );
}
