//! Tests roles that a host has several times.

use super::{assert_rejected, cluster, compile, part, triggers};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

#[derive(Debug, Clone)]
struct Url(String);
impl Endpoint for Url {}

#[derive(Role, Clone)]
#[role(name = "composed-web")]
#[resource(service("nginx").enabled().running())]
struct Web;

#[derive(Role, Clone)]
#[role(name = "vhost", instance = domain)]
#[include(Web)]
#[expose(Url(self.domain.into()))]
#[resource(config = file(format!("/etc/{}.conf", self.domain)).content(self.text))]
#[resource(service("nginx").reload_on(config))]
struct Site {
    domain: &'static str,
    text: &'static str,
}

fn sites() -> Hosts {
    let site = |domain| Site { domain, text: "x" };
    host("one")
        .role(site("a.test"))
        .role(site("b.test"))
        .role(site("a.test"))
}

#[test]
fn instances_are_separate_roles() {
    let compiled = compile(sites().role(part("list", |cx| {
        assert_eq!(cx.hosts_with::<Site>().len(), 1);
        let urls: Vec<String> = cx.endpoints::<Url>().into_iter().map(|(_, url)| url.0).collect();
        assert_eq!(urls, ["a.test", "b.test"]);
        cx.add(service("all").restart_on(role::<Site>()));
        cx.add(service("one").restart_on(role::<Site>().instance("b.test")));
    })));
    let roles = compiled.hosts[0].provenance.roles.iter();
    assert_eq!(
        roles.map(|origin| origin.role.as_str()).collect::<Vec<_>>(),
        [
            "it.composed-web",
            "it.vhost[a.test]",
            "it.vhost[b.test]",
            "it.part[list]"
        ]
    );
    assert_eq!(
        triggers(&compiled, "nginx"),
        ["file[/etc/a.test.conf]", "file[/etc/b.test.conf]"]
    );
    assert_eq!(
        triggers(&compiled, "all"),
        ["file[/etc/a.test.conf]", "file[/etc/b.test.conf]", "service[nginx]"]
    );
    assert_eq!(triggers(&compiled, "one"), ["file[/etc/b.test.conf]", "service[nginx]"]);
}

#[test]
fn only_selects_one_instance_or_all() {
    #[derive(Role, Clone)]
    #[role(name = "note", instance = 0)]
    #[resource(file(format!("/etc/{}", self.0)).content("x"))]
    struct Note(&'static str);

    let mut fake = FakeCluster::new(&cluster(host("one").role(Note("a.x")).role(Note("b.x")))).unwrap();
    assert_eq!(fake.only("role=note[b.x]").plan().changes(), ["one: file[/etc/b.x]"]);
    assert_eq!(fake.only("role=note").plan().changes().len(), 2);
}

#[test]
fn bad_instances_are_rejected() {
    #[derive(Role, Clone)]
    #[role(name = "endless", instance = 0)]
    #[include(Endless(self.0 * 2 + 1))]
    #[include(Endless(self.0 * 2 + 2))]
    struct Endless(u128);

    assert_rejected(
        sites().role(Site {
            domain: "a.test",
            text: "y",
        }),
        "vhost[a.test] is assigned twice",
    );
    assert_rejected(host("one").role(part("a b", |_| ())), "invalid instance name");
    assert_rejected(host("one").role(part("..", |_| ())), "invalid instance name");
    assert_rejected(host("one").role(Endless(0)), "without end");
    let typo = part("typo", |cx| {
        cx.add(package("xx").after(role::<Site>().instance("c.test")))
    });
    assert_rejected(sites().role(typo), "Site[c.test], which this host does not have");
}

#[derive(Role, Clone)]
#[role(name = "shard", instance = 0)]
struct Shard(&'static str, &'static str);

impl Declares for Shard {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = cx.add(file(format!("/etc/{}", self.0)).content(self.1));
        cx.add(service(self.0).running().restart_on(config));
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some(RollingUpdate::one_at_a_time()))
    }
}

#[test]
fn each_instance_has_its_own_rolling_update() {
    let release = |text| cluster(hosts("db-[1-2]").role(Shard("a", "1")).role(Shard("b", text)));
    let mut fake = FakeCluster::new(&release("1")).unwrap();
    assert!(fake.apply().failures().is_empty());
    let run = fake.redefine(&release("2")).unwrap().apply();
    let expected = ["file[/etc/b]", "restart of service[b]"];
    let expected = ["db-1", "db-2"].map(|host| expected.map(|change| format!("{host}: {change}")));
    assert_eq!(run.changes(), expected.concat());
    assert!(format!("{:?}", run.events()).contains("shard[b]"));
}

#[test]
fn drain_covers_only_its_instance() {
    let release = |a, b| {
        let balancer = part("balancer", |cx| {
            cx.add(file("/etc/backend").content("up"));
            let backend = cx.hosts_with::<Shard>()[0];
            let drained = file("/etc/backend").content("down");
            cx.during_update_of_instance::<Shard>(&backend, "a", drained).unwrap();
        });
        cluster(
            host("db")
                .role(Shard("a", a))
                .role(Shard("b", b))
                .and(host("lb").role(balancer)),
        )
    };
    let mut fake = FakeCluster::new(&release("1", "1")).unwrap();
    fake.apply();
    let mut drains = |a, b| {
        let run = fake.redefine(&release(a, b)).unwrap().apply();
        assert_eq!(run.failures(), [""; 0]);
        format!("{:?}", run.events()).matches("DrainStarted").count()
    };
    assert_eq!([drains("1", "2"), drains("2", "2")], [0, 1]);
}

#[test]
fn drain_needs_a_known_instance() {
    let balancer = part("balancer", |cx| {
        let (backend, drained) = (cx.host(), || file("/etc/backend").content("down"));
        let error = cx.during_update_of::<Shard>(&backend, drained()).unwrap_err();
        assert!(
            error.to_string().contains("one has a; use `during_update_of_instance`"),
            "{error}"
        );
        let error = cx
            .during_update_of_instance::<Shard>(&backend, "b", drained())
            .unwrap_err();
        assert!(
            error.to_string().contains("unknown instance `b` of Shard on one"),
            "{error}"
        );
    });
    compile(host("one").role(Shard("a", "1")).role(balancer));
}

#[test]
fn later_update_waits_for_all_instances() {
    #[derive(Role, Clone)]
    #[role(name = "shard-reader")]
    struct Reader(&'static str);

    impl Declares for Reader {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            let config = cx.add(file("/etc/reader").content(self.0));
            cx.add(service("reader").running().restart_on(config));
            Ok(())
        }

        fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
            Ok(Some(RollingUpdate::one_at_a_time().after::<Shard>()))
        }
    }

    let release = |text| {
        let shards = host("db-a")
            .role(Shard("a", text))
            .and(host("db-b").role(Shard("b", text)));
        cluster(host("app").role(Reader(text)).and(shards))
    };
    let mut fake = FakeCluster::new(&release("1")).unwrap();
    fake.apply();
    let changes = fake.redefine(&release("2")).unwrap().apply().changes();
    assert_eq!(
        changes[4..],
        ["app: file[/etc/reader]", "app: restart of service[reader]"]
    );
}

#[test]
fn each_instance_observes_after_its_own_resources() {
    #[derive(Debug, Clone)]
    struct Token(&'static str, Observed);
    impl Endpoint for Token {}

    #[derive(Role, Clone)]
    #[role(name = "issuer", instance = 0)]
    #[resource(file(format!("/etc/{}", self.0)).content(self.0))]
    #[expose(Token(self.0, cx.observe(content_of(format!("/etc/{}", self.0)))?))]
    struct Issuer(&'static str);

    let reader = part("reader", |cx| {
        for (_, Token(name, value)) in cx.endpoints() {
            cx.add(file(format!("/etc/copy-{name}")).content(value));
        }
    });
    let hosts = host("one")
        .role(Issuer("a"))
        .role(Issuer("b"))
        .and(host("two").role(reader));
    let mut fake = FakeCluster::new(&cluster(hosts)).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    let copies = ["/etc/copy-a", "/etc/copy-b"].map(|path| fake.host("two").system().text(path).unwrap());
    assert_eq!(copies, ["a", "b"]);
}

#[test]
fn endpoint_here_rejects_several_instances() {
    let single = || part("single", |cx| cx.endpoint_here::<Url>());
    assert_rejected(
        sites().role(single()),
        "roles vhost[a.test] and vhost[b.test] both expose it",
    );
    compile(
        host("one")
            .role(Site {
                domain: "a.test",
                text: "x",
            })
            .role(single()),
    );
    compile(sites().role(part("all", |cx| assert_eq!(cx.endpoints_here::<Url>().len(), 2))));
}

/// Shows why `include` cannot imply an order: the included service reloads on a file of the including role.
#[test]
fn order_after_included_role_would_be_a_cycle() {
    let site = part("site", |cx| {
        cx.after(role::<Web>());
        let config = cx.add(file("/etc/site.conf").content("x"));
        cx.add(service("nginx").enabled().running().reload_on(config));
    });
    assert_rejected(host("one").role(Web).role(site), "cycle");
}
