//! Tests the server roles without hosts. The area `servers` of the tests on hosts asks their daemons.

use crate::model::composition::part;
use mesos_iac::prelude::*;
use mesos_iac::servers::*;
use mesos_iac::testing::{assert_idempotent, one_host_per_family};
use mesos_iac::{Compiled, lint};

const KEY: &str = include_str!("../../../examples/templates/anna.pub");

fn both_families() -> ClusterBuilder {
    one_host_per_family([Family::Debian, Family::RedHat])
}

fn app() -> App {
    App::new("shop", ["/usr/bin/shop"])
}

fn database(name: &str) -> Database {
    Database::new(name, Secret::from_env("PASSWORD"))
}

#[test]
fn each_role_converges_alone_on_both_families() {
    macro_rules! assert_each {
        ($($role:expr),*) => { $(
            assert_idempotent!(both_families().role($role).build());
            let cluster = both_families().role($role).build().unwrap();
            assert_eq!(lint::check(&cluster, &cluster.compile().unwrap()).found, []);
        )* };
    }
    assert_each!(
        Account::new("anna").key(KEY).sudo(),
        TimeSync,
        TimeServer,
        SecurityUpdates,
        Nginx
    );
    assert_each!(
        Site::new("a.test").root("/srv"),
        Postgres,
        database("a"),
        app(),
        NodeExporter,
        Firewall
    );
    assert_idempotent!(both_families().role(Prometheus).build());
}

/// Returns the rules of a host's firewall that open ports.
fn open_ports(compiled: &Compiled, host: &str) -> Vec<String> {
    let entries = compiled.host(host).unwrap().catalog.entries.iter();
    let table = entries.filter(|entry| entry.id.kind.as_str() == "core.nftables-table");
    let text: String = table
        .map(|entry| serde_json::to_string(&entry.resource).unwrap())
        .collect();
    let rules = text
        .split("\\n")
        .filter(|line| line.contains(" dport ") && !line.contains("DHCP"));
    rules.map(|line| line.trim_start().to_owned()).collect()
}

#[test]
fn new_host_needs_no_other_edit() {
    let shop = |apps: &[&str]| {
        let apps = hosts(format!("app-[1-{}]", apps.len())).addrs(apps.iter().copied());
        let cluster = Cluster::new("shop")
            .role(Firewall)
            .role(NodeExporter)
            .hosts(
                host("lb")
                    .addr("10.0.0.1")
                    .role(Site::new("a.test").proxy_to("shop"))
                    .role(Prometheus),
            )
            .hosts(
                host("db")
                    .addr("10.0.0.2")
                    .role(database("shop").open_to(["10.8.0.0/24"])),
            )
            .hosts(apps.role(app().port(8080).database("shop")))
            .hosts_matching("*", |host| host.os(Os::debian("12")));
        cluster.build().unwrap().compile().unwrap()
    };
    let compiled = shop(&["10.0.0.3", "fd00::4"]);
    let expected = [
        "tcp dport 22 accept # ssh",
        "ip saddr { 10.0.0.3 } tcp dport 5432 accept # postgres/shop",
        "ip6 saddr { fd00::4 } tcp dport 5432 accept # postgres/shop",
        "ip saddr 10.8.0.0/24 tcp dport 5432 accept # postgres/shop",
        "ip saddr { 10.0.0.1 } tcp dport 9100 accept # metrics",
    ];
    assert_eq!(open_ports(&compiled, "db"), expected);
    assert_eq!(
        open_ports(&compiled, "app-2")[1],
        "ip saddr { 10.0.0.1 } tcp dport 8080 accept # shop"
    );
    assert_eq!(
        open_ports(&compiled, "lb"),
        ["tcp dport 22 accept # ssh", "tcp dport 80 accept # nginx"]
    );
    for (host, path, line) in [
        ("lb", "/etc/nginx/nginx.conf", "server [fd00::4]:8080;"),
        ("lb", "/etc/prometheus/prometheus.yml", r#"["[fd00::4]:9100"]"#),
        ("db", "/etc/postgresql/15/main/pg_hba.conf", "fd00::4/128 scram-sha-256"),
    ] {
        let text = |compiled: &Compiled| {
            compiled
                .host(host)
                .unwrap()
                .catalog
                .get::<File>(path)
                .unwrap()
                .text()
                .unwrap()
        };
        assert!(
            text(&compiled).contains(line) && !text(&shop(&["10.0.0.3"])).contains(line),
            "{path}"
        );
    }
}

#[test]
fn invalid_settings_are_rejected() {
    let one = || one_host_per_family(Family::Debian);
    let site = |domain| Site::new(domain).root("/srv");
    let tls = |site: Site| site.tls_files("/a.crt", "/a.key");
    let other = |name: &str| host(name).os(Os::debian("12")).addr("db.example");
    for (cluster, message) in [
        (
            one_host_per_family(Family::Suse).role(TimeSync),
            "unsupported family suse",
        ),
        (one().role(Site::new("a.test")), "the site has no content"),
        (one().role(site("a.test").alias("b; c")), "invalid name of a site"),
        (
            one().role(Site::new("a.test").root("/srv/$x")),
            "expected text without `$`",
        ),
        (
            one().role(Site::new("a.test").redirect_to("a.test")),
            "expected `http://`",
        ),
        (
            one().role(site("a.test")).role(site("b.test").alias("A.test")),
            "both have the name",
        ),
        (
            one().role(site("a.test").port(443)).role(tls(site("b.test"))),
            "only one uses TLS",
        ),
        (
            one().role(Site::new("a.test").proxy_to("shap")).role(app().port(1)),
            "did you mean `shop`?",
        ),
        (
            one().role(app().database("shap")).role(database("shop")),
            "did you mean `shop`?",
        ),
        (
            one().role(app().health_check("/")),
            "`.health_check(…)` needs `.port(…)`",
        ),
        (one().role(app().version("1")), "`.version(…)` needs `.package(…)`"),
        (one().role(app().env("A", "x\rB=y")), "without control characters"),
        (one().role(app().env("A B", "x")), "invalid variable name"),
        (one().role(app().port(1).env("PORT", "2")), "duplicate variable PORT"),
        (one().role(App::new("cron", ["/usr/bin/x"])), "invalid name of an app"),
        (
            one().role(Prometheus).role(app().port(1).metrics("/m?x=1")),
            "and no query",
        ),
        (
            one().role(Account::new("root").key("# follows")),
            "would lock out the login",
        ),
        (
            one()
                .role(Postgres)
                .set(PostgresSettings::ACCESS, ["host all all 10.0.0.1 md5"]),
            "ADDRESS/LENGTH",
        ),
        (one().role(database("postgres")), "invalid database name"),
        (one().role(database("pg_x")), "invalid database name"),
        (one().role(database("a").open_to(["10.0.0.0/33"])), "invalid network"),
        (
            one().role(Postgres).set_entry(PostgresSettings::OPTIONS, "port", "1"),
            "set `servers.postgres.port`",
        ),
        (
            one().role(database("a")).set(PostgresSettings::BACKUPS_KEPT, 0),
            "expected 1 or more",
        ),
        (
            one().role(Prometheus).set(PrometheusSettings::RETENTION, "2 weeks"),
            "expected a duration",
        ),
        (
            one().role(TimeSync).set(TimeSettings::SOURCES, ["a b"]),
            "invalid source of time",
        ),
        (one().role(Account::new("root")), "would lock out the login"),
        (
            one().role(database("a")).hosts(other("b").role(app().database("a"))),
            "ambiguous database `a`",
        ),
        (
            one()
                .role(Firewall)
                .role(NodeExporter)
                .hosts(other("b").role(Prometheus)),
            "expected an IP address",
        ),
    ] {
        let error = cluster.build().unwrap().compile().expect_err(message).to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn role_ssh_hardening() {
    let option = |name, value| move |host: Host| host.user("deploy").set_entry(SshSettings::OPTIONS, name, value);
    let test = mesos_iac::test_role!(SshHardening)
        .on([Os::debian("12"), Os::rocky("9")])
        .case("port", |host| host.port(2222))
        .case("users", option("AllowUsers", "anna deploy@10.*"))
        .rejects("ssh-lockout", option("AllowUsers", "anna"))
        .rejects("ssh-lockout", |host| host.set(SshSettings::ALLOWS_ROOT, false))
        .rejects("ssh-lockout", |host| host.set(SshSettings::PORTS, [2222]))
        .rejects("use one spelling", option("x11forwarding", "yes"))
        .rejects("expected one line", option("Banner", "a\nb"));
    crate::support::run_role_test(test);
}

#[test]
fn users_adjust_library_roles_without_a_fork() {
    let shop = both_families()
        .role(Site::new("a.test").root("/srv"))
        .role(part("certificate", |cx| cx.add(file("/etc/a.pem").content("x"))))
        .amend(
            service("nginx"),
            |it| it.stopped().reload_on(resource::<File>("/etc/a.pem")),
            "standby",
        )
        .amend(package("nginx"), |it| it.version("1.22.1"), "tested");
    assert_idempotent!(shop.build());
}

#[test]
fn lockout_of_the_login_is_found() {
    let is_locked_out = |cluster: ClusterBuilder| {
        let cluster = cluster.hosts_matching("*", |host| host.user("deploy")).build().unwrap();
        let found = lint::check(&cluster, &cluster.compile().unwrap()).found;
        format!("{found:?}").contains("ssh-lockout")
    };
    for (keyword, value, expected) in [
        ("AllowUsers", "admin*", true),
        ("AllowUsers", "admin* d?p*@10.*", false),
        ("DenyUsers", "dep*", true),
        ("DenyUsers", "dep", false),
        ("PubkeyAuthentication", "No", true),
        ("AuthenticationMethods", "password", true),
        ("AuthenticationMethods", "password publickey", false),
    ] {
        let cluster = both_families()
            .role(SshHardening)
            .set_entry(SshSettings::OPTIONS, keyword, value);
        assert_eq!(is_locked_out(cluster), expected, "{keyword} {value}");
    }
    let account = || Account::new("deploy").key(KEY);
    assert!(is_locked_out(both_families().role(account())));
    assert!(!is_locked_out(both_families().role(account().sudo())));
}

#[test]
fn account_takes_lists_of_keys_and_groups() {
    let single = Account::new("anna").key("a").key("b").member_of("adm");
    let lists = Account::new("anna").keys(["a", "b"]).groups(["adm"]);
    assert_eq!(format!("{lists:?}"), format!("{single:?}"));
}
