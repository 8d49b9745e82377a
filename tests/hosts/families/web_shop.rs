//! Tests the example `web_shop` on hosts of the Debian and Red Hat families.

use super::upstream::{can_connect, converge, download, get, prepare};
use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::packages::PackageRepository;
use crate::program::Program;
use mesos_iac::lab::Lab;
use serde_json::Value;
use std::fmt::Write as _;
use std::time::Duration;

pub(crate) const HOSTS: &[&str] = &["lb", "app-1", "app-2:rocky9", "db", "monitor", "test:rocky9"];

pub(crate) const TESTS: &[Test] = &[("shop_works_after_one_run", shop_works_after_one_run)];

const PASSWORD: &str = r#"it's a "$ecret\"#;

/// The app, which is an HTTP server that answers with its version and its database.
const APP: &str = r#"#!/usr/bin/perl
use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 9, ReuseAddr => 1) or die;
$SIG{PIPE} = "IGNORE";
while (my $client = $server->accept) {
    my $request = <$client>;
    while (<$client>) { last if /^\s*$/ }
    my $body = $request =~ m{/metrics} ? "orders_total 1" : "shop VERSION with $ENV{PGHOST}";
    print $client "HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\n$body\n";
}
"#;

fn shop_works_after_one_run(lb: &Host<'_>) {
    let all = lb.all_in_group();
    let [_, app_1, app_2, db, monitor, test] = &all[..] else {
        panic!("the group has six hosts")
    };
    let steps = ["debian", "debian", "rocky", "debian", "debian", "rocky prometheus-site"];
    prepare(&all.iter().zip(steps).collect::<Vec<_>>());
    let program = Program::example(lb.bed, "web_shop")
        .with_options(["--inputs", &lb.bed.inputs_file()])
        .with_options(["--inputs", &publish_packages(app_1, [app_2, test])])
        .with_env_var("DATABASE_PASSWORD", PASSWORD);
    program.run(&["plan", "--detailed-exitcode"], 2);
    converge(&program);

    let production = format!("shop 1.4.0 with {}", db.bed.address(db.name));
    assert!(get(db, lb, 80, "/").contains(&production));
    assert!(get(db, test, 80, "/").contains("shop 1.5.0 with 127.0.0.1"));
    assert_all_targets_up(monitor, 8);
    assert_all_targets_up(test, 3);
    check_firewall(&all);
    check_database(app_2, db);
    check_database(test, test);

    let program = program.with_options(["--set", "shop.release=1.5.0"]);
    let upgrade = program.run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    let counts = ["changed", "refreshes"].map(|name| upgrade.summary_number(name));
    assert_eq!(counts, [2, 2]);
    let turns = upgrade.turn_events();
    assert!(turns[0].contains("app-1") && turns[1].contains("app-1"), "{turns:?}");

    lb.bed
        .operate(Lab::reboot, &all.iter().map(|host| host.name).collect::<Vec<_>>());
    eventually("an answer after the reboot", Duration::from_secs(60), || {
        get(db, lb, 80, "/").contains("shop 1.5.0")
    });
    assert_all_targets_up(monitor, 8);
    check_firewall(&all);
    assert_eq!(query_as_app(app_2, "SELECT item FROM orders"), "teapot\n");
    program.run(&["apply", "--detailed-exitcode"], 0);
}

/// Builds two versions of the app for each family. Returns an inputs file with the repositories and download sites.
fn publish_packages(debian: &Host<'_>, rocky: [&Host<'_>; 2]) -> String {
    let write_app = format!(
        "for version in 1.4.0 1.5.0; do
            tree=packages/shop-app_$version
            mkdir -p $tree/DEBIAN $tree/usr/bin
            sed s/VERSION/$version/ >$tree/usr/bin/shop-app <<'END'\n{APP}END
            chmod 0755 $tree/usr/bin/shop-app"
    );
    let control =
        r"printf 'Package: shop-app\nVersion: %s\nArchitecture: all\nMaintainer: x\nDescription: shop\n' $version";
    let repository = PackageRepository::build(&format!("{write_app}\n{control} >$tree/DEBIAN/control\ndone"));
    repository.copy_to(debian.bed, debian.name, "/srv/shop");
    for host in rocky {
        host.sh(&format!(
            r#"set -e; cd /var/tmp; export GNUPGHOME=/srv/rpm-signing
            {write_app}
                printf '%s\n' 'Name: shop-app' "Version: $version" 'Release: 1' 'Summary: shop' 'License: MIT' 'AutoReqProv: no' \
                    %description %install "cp -a $PWD/$tree/usr %{{buildroot}}" %files /usr/bin/shop-app >shop.spec
                rpmbuild -bb --quiet --define '_topdir /var/tmp/shop' --define '_rpmdir /srv/shop' shop.spec
            done
            rpmsign --addsign /srv/shop/*/*.rpm && createrepo_c --quiet --no-database /srv/shop"#
        ));
    }
    let rpm_key = rocky[0].sh("cat /etc/pki/rpm-gpg/RPM-GPG-KEY-testbed");
    let mut inputs = format!(
        "[set]\nshop.repository = 'file:///srv/shop/'\nshop.key = {:?}\n",
        repository.key
    );
    for name in ["node_exporter", "prometheus"] {
        let (url, digest) = download(rocky[1], &format!("{name}.tar.gz"));
        writeln!(
            inputs,
            "servers.{name}.url = '{url}'\nservers.{name}.sha256 = '{digest}'"
        )
        .unwrap();
    }
    inputs += "servers.prometheus.scrape_interval = '2s'\n";
    writeln!(inputs, "[host.'app-2, test'.set]\nshop.key = {rpm_key:?}").unwrap();
    // The download site is on `test`, whose firewall would block it during the run. Let `app-2` download beforehand.
    let url = download(rocky[1], "node_exporter.tar.gz").0;
    rocky[0].sh(&format!("curl -fsS -o /var/cache/node_exporter.tar.gz {url}"));
    debian.bed.write_temp_file("shop.toml", inputs)
}

#[track_caller]
fn assert_all_targets_up(prometheus: &Host<'_>, count: usize) {
    eventually("all targets are up", Duration::from_secs(90), || {
        let answer = get(prometheus, prometheus, 9090, "/api/v1/targets");
        let body = answer.split_once("\r\n\r\n").map_or("", |(_, body)| body);
        let json: Value = serde_json::from_str(body).unwrap_or_default();
        let targets = json["data"]["activeTargets"].as_array();
        targets.is_some_and(|targets| targets.len() == count && targets.iter().all(|target| target["health"] == "up"))
    });
}

/// Compares the open ports with the list of all connections that the shop needs.
fn check_firewall(all: &[Host<'_>]) {
    // Listen on an undeclared port, so that only the firewall can make connections to it fail.
    let listener = "perl -MIO::Socket::INET -e 'my $s = IO::Socket::INET->new(LocalPort => 7000, Listen => 9); 1 while $s->accept'";
    for host in all {
        host.sh(&format!("systemd-run --quiet {listener}"));
        eventually("the listener", Duration::from_secs(10), || {
            can_connect(host, host, 7000)
        });
    }
    let is_needed = |from: &str, to: &str, port| match port {
        22 => true,
        80 => ["lb", "test"].contains(&to),
        5432 => from.starts_with("app-") && to == "db",
        8080 => ["lb", "monitor"].contains(&from) && to.starts_with("app-"),
        9100 => from == "monitor" && to != "test",
        _ => false,
    };
    for from in all {
        for to in all.iter().filter(|to| to.name != from.name) {
            let ports = [22, 80, 5432, 7000, 8080, 9090, 9100];
            let address = to.bed.address(to.name);
            let open = from.sh(&format!(
                "for port in {}; do timeout 2 bash -c \": </dev/tcp/{address}/$port\" && echo $port & done | sort -n",
                ports.map(|port| port.to_string()).join(" ")
            ));
            let needed = ports.into_iter().filter(|port| is_needed(from.name, to.name, *port));
            let open: Vec<u16> = open.lines().map(|port| port.parse().unwrap()).collect();
            assert_eq!(open, needed.collect::<Vec<_>>(), "from {} to {}", from.name, to.name);
        }
    }
}

/// Runs an SQL query with the environment variables of the running app.
fn query_as_app(app: &Host<'_>, sql: &str) -> String {
    let environment = "xargs -0 -a /proc/$(systemctl show -P MainPID shop)/environ";
    let psql = r#"sh -c 'exec env "$@" /opt/debian/usr/lib/postgresql/15/bin/psql -Atc "$0"'"#;
    app.sh(&format!("{environment} {psql} \"{sql}\""))
}

fn check_database(app: &Host<'_>, db: &Host<'_>) {
    query_as_app(app, "CREATE TABLE orders AS SELECT 'teapot' AS item");
    let psql = format!(
        "/opt/debian/usr/lib/postgresql/15/bin/psql -h {}",
        db.bed.address(db.name)
    );
    app.sh(&format!(
        "PGPASSWORD=wrong {psql} -U shop -c '' 2>&1 | grep 'password authentication failed'"
    ));
    db.sh("systemctl is-active postgres-backup-shop.timer && systemctl start postgres-backup-shop");
    db.sh("pg_restore -f - /var/backups/postgres/shop/*.dump | grep -x teapot");
}
