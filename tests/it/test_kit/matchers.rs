//! Tests builders as matchers.

use super::assert_fails;
use crate::model::composition::part;
use crate::model::reuse::cache::{CONFIG, Server};
use mesos_iac::prelude::*;
use mesos_iac::testing::{TestedHosts, test_hosts};
use serde::{Deserialize, Serialize};

/// Ensures that a queue exists.
#[derive(Debug, Clone, Serialize, Deserialize, Resource, Builder)]
#[resource(kind = "matchers.queue", key = name)]
#[builder(queue)]
#[serde(rename_all = "UPPERCASE")]
struct Queue {
    #[param(argument)]
    name: String,
    /// Sets the length.
    #[param(default = 10)]
    length: u32,
    /// Keeps the items on disk.
    durable: bool,
    /// Adds readers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    readers: Vec<String>,
}

impl Converge for Queue {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

fn tested() -> TestedHosts {
    let more = part("more", |cx| {
        cx.add(packages(["curl", "jq"]));
        cx.add(package("telnet").absent());
        cx.add(queue("mail").length(99).durable().readers(["eve"]))
    });
    test_hosts(Cluster::new("lab").hosts(host("a").role(Server).role(more)).build())
}

#[test]
fn matcher_ignores_the_properties_that_it_leaves_out() {
    tested()
        .host("a")
        .assert(user("cache"))
        .assert(user("cache").system().shell("/bin/false"))
        .assert(file(CONFIG).mode(0o640).before(resource::<Service>("cache")))
        .assert(service("cache").running().restart_on(resource::<File>(CONFIG)))
        .assert(packages(["jq", "curl"]))
        .assert(package("telnet").absent())
        .assert(queue("mail").durable())
        .assert(queue("mail").length(99))
        .assert_undeclared(package("htop"));
}

#[test]
fn matcher_names_each_difference() {
    let test = tested();
    let (host, config) = (test.host("a"), || resource::<File>(CONFIG));

    let message = "user[cache] on a: shell is \"/bin/false\", expected \"/bin/sh\"\n  declared at ";
    assert_fails(|| host.assert(user("cache").shell("/bin/sh")), message);
    assert_fails(|| host.assert(package("telnet")), "it is absent, expected present");
    assert_fails(|| host.assert(packages(["jq", "curk"])), "did you mean `curl`?");
    assert_fails(|| host.assert(file(CONFIG).owner("cache")), "owner is not set");
    assert_fails(|| host.assert(file(CONFIG).content("")), "content is \"-m 64\\n");
    assert_fails(
        || host.assert(service("cache").stopped()),
        "running is true, expected false",
    );
    assert_fails(
        || host.assert(service("cache").reload_on(config())),
        "missing `reload on file[",
    );
    assert_fails(|| host.assert(user("cache").after(config())), "missing `after file[");
    assert_fails(|| host.assert(queue("mail").length(10)), "LENGTH is 99, expected 10");
    assert_fails(|| host.assert_undeclared(package("telnet")), "expected no declaration");
    assert_fails(|| host.assert(queue("mail").readers([""; 0])), "READERS is [\"eve\"]");
    assert_fails(|| test.host("b"), "choose from a");
}

#[test]
fn failed_matcher_names_the_amendment() {
    let standby = host("a")
        .role(Server)
        .amend(service("cache"), |it| it.disabled().stopped(), "standby");
    let test = test_hosts(Cluster::new("lab").hosts(standby).build());

    assert_fails(
        || _ = test.host("a").assert(service("cache").running()),
        "standby  at tests/it/",
    );
}

#[test]
fn default_name_matches_on_each_family() {
    let web = part("web", |cx| {
        let program = cx.add(package("apache2").named_on(Family::RedHat, "httpd"));
        cx.add(
            service("apache2")
                .named_on(Family::RedHat, "httpd")
                .running()
                .restart_on(program),
        )
    });
    let test = test_hosts(
        Cluster::new("lab")
            .hosts(host("a").os(Os::rocky("9")).role(web))
            .build(),
    );
    let host = test.host("a");

    for name in ["apache2", "httpd"] {
        host.assert(package(name))
            .assert(service(name).running().restart_on(resource::<Package>(name)));
        assert_fails(|| host.assert(service(name).stopped()), "running is true");
        assert_fails(
            || host.assert_undeclared(package(name)),
            "package[httpd] on a: expected no",
        );
    }
}
