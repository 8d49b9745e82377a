//! Servers that keep working after their import, and whose imported settings are then edited.

use super::project::Project;
use super::survey::survey;
use crate::host::Host;

const ORDER: &str = "curl -fs 127.0.0.1/shop/order.php";
const API: &str = "curl -fs 127.0.0.1:8000";
const SITE: &str = "curl -fsk https://127.0.0.1:8443";

const UNIT_FILE: &str = "templates/etc/systemd/system/api.service.j2";
const SITE_FILE: &str = "files/etc/nginx/conf.d/shop.conf";
const SSH_FILE: &str = "files/etc/ssh/sshd_config";

pub(super) fn imported_servers_live_on(host: &Host<'_>) {
    let hosts = &host.all_in_group();
    hosts
        .iter()
        .for_each(|host| drop(host.sh(include_str!("planted/living.sh"))));
    let project = Project::import("living", hosts, &[], true);
    assert_choices(&project);
    project.program.run(&["apply"], 0);

    assert_eq!(host.sh(ORDER), "2 5M");
    hosts[1].sh(API);
    host.sh(
        "set -e; /root/rates.sh; /var/backups/dump.sh; echo anna:PLANTED-second | chpasswd
        echo pass >>/opt/worker/worker.py
        REQUESTS_CA_BUNDLE=/run/acme.crt certbot renew -q --force-renewal --no-random-sleep-on-renew
        readlink /etc/letsencrypt/live/shop.example.org/cert.pem | grep cert2",
    );
    project.program.run(&["plan", "--detailed-exitcode"], 0);

    assert_edits_take_effect(&project, hosts);
    assert_typos_stop_no_daemon(&project, host);

    let found = &survey(&project.program, &[])[host.name];
    assert_eq!(
        found
            .items
            .iter()
            .filter(|item| item.contains("/srv/api"))
            .collect::<Vec<_>>(),
        ["path:/srv/api"]
    );
    assert!(
        found.json["not_examined"]
            .to_string()
            .contains("/var/www/html/shop (files of www-data)")
    );
}

fn assert_choices(project: &Project<'_>) {
    for name in [
        "/backup",
        "/etc/before-upgrade.tgz",
        "/etc/letsencrypt/live",
        "/etc/shop-rates.conf",
        "/srv/api",
        "/var/www/html/shop",
    ] {
        assert!(project.left_over.contains(name), "{name}");
    }
    assert!(!project.left_over.contains("/root/.pgpass"));
    for script in ["files/root/rates.sh", "files/var/backups/dump.sh"] {
        assert!(project.read(script).starts_with("#!/bin/sh\n"));
    }
    assert!(project.read(UNIT_FILE).contains(" }}\"\n"));
    assert!(
        project.report["restarts_nothing"]
            .to_string()
            .contains("/etc/tunnel/peer.conf")
    );

    let role = project.read("src/roles/api.rs");
    assert!(role.contains("service(\"api\")") && !role.contains("venv"), "{role}");

    // Every user can read the password in the unit, but not the key in the closed directory. The import allows the error.
    let check = project.program.run(&["check", "-v"], 0);
    let findings = format!("{}{}", check.stdout, check.stderr);
    let exposed = findings
        .lines()
        .filter_map(|line| line.split_once(" contains a secret"));
    let exposed: std::collections::BTreeSet<_> = exposed.map(|(start, _)| start).collect();
    assert_eq!(
        exposed,
        ["allowed: /etc/systemd/system/api.service"].into(),
        "{findings}"
    );
    let program: String = project.read("src/main.rs").split_whitespace().collect();
    assert!(
        program.contains("SECRET_READABLE,\"file[/etc/systemd/system/api.service]\""),
        "{program}"
    );
}

fn assert_edits_take_effect(project: &Project<'_>, hosts: &[Host<'_>]) {
    let host = &hosts[0];
    project.edit(&[
        (UNIT_FILE, "=first", "=second"),
        (SITE_FILE, "first", "second"),
        (SSH_FILE, "MaxAuthTries 5", "VersionAddendum second"),
        ("files/etc/php/8.2/apache2/php.ini", "= 5M", "= 7M"),
        (
            "files/etc/postfix/main.cf",
            "inet_interfaces = 127.0.0.1",
            "inet_interfaces = all",
        ),
    ]);
    host.sh("umount /mnt/uploads");
    project.program.run(&["apply"], 0);

    assert_eq!([ORDER, SITE].map(|request| host.sh(request)), ["3 7M", "second"]);
    host.sh("mountpoint /mnt/uploads && grep ' 00000000:0019 ' /proc/net/tcp");
    host.sh("bash -c 'head -n 1 </dev/tcp/127.0.0.1/22' | grep second");
    hosts
        .iter()
        .for_each(|host| assert_eq!(host.sh(API), "second red PLANTED"));

    project.edit(&[("files/srv/api/.env", "red", "blue")]);
    project.program.run(&["apply"], 0);
    hosts
        .iter()
        .for_each(|host| assert_eq!(host.sh(API), "second blue PLANTED"));
}

fn assert_typos_stop_no_daemon(project: &Project<'_>, host: &Host<'_>) {
    project.edit(&[
        (SITE_FILE, "return", "retrun"),
        (SSH_FILE, "VersionAddendum second", "Verison third"),
        ("files/etc/nftables.conf", "dport 7", "dport 9"),
        ("files/etc/postgresql/15/main/pg_hba.conf", "/24 md5", "/24 mb5"),
    ]);
    project
        .program
        .run(&["apply"], 4)
        .assert_output_contains("retrun")
        .assert_output_contains("Verison")
        .assert_output_contains("delete the table inet bans")
        .assert_output_contains("invalid authentication method");

    assert_eq!(host.sh(SITE), "second");
    host.sh("systemctl restart nginx ssh postgresql && pg_isready && nft list table inet bans");
}
