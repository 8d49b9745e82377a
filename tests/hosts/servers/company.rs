//! The example `php_company` with real servers for ACME, SFTP, mail and webhooks.

use super::outside::{await_alert, sftp_inputs, start_acme, start_receivers};
use super::{OTHER_PASSWORD, PASSWORD, Runs as _, Server as _};
use crate::bed::eventually;
use crate::families::upstream::can_connect;
use crate::host::{Host, Test};
use mesos_iac::lab::Lab;
use std::fmt::Write as _;
use std::time::Duration;

pub(super) const HOSTS_12: &[&str] = &[
    "web:servers12",
    "db:servers12",
    "monitor:servers12",
    "outside:servers12",
];
pub(super) const HOSTS_13: &[&str] = &[
    "web:servers13",
    "db:servers13",
    "monitor:servers13",
    "outside:servers12",
];

pub(super) const TESTS: &[Test] = &[("company_runs_for_years", company_runs_for_years)];

/// Lifetime of certificates. certbot renews them after half of it at the latest.
const CERTIFICATE_SECONDS: u32 = 400;

fn company_runs_for_years(web: &Host<'_>) {
    let (all, bed) = (web.all_in_group(), web.bed);
    let [_, db, monitor, outside] = &all[..] else {
        panic!("the group has four hosts")
    };
    let acme = start_acme(outside, web, "blog.example.org shop.example.org", CERTIFICATE_SECONDS);
    let mut inputs = format!(
        "[set]\n{}servers.acme.server = '{acme}'\nservers.acme.renewal_times = 'minutely'\n\
         servers.alerts.smtp_server = '{}:2525'\nservers.alerts.smtp_requires_tls = false\n\
         servers.alerts.delay = '5s'\nservers.alerts.group_wait = '1s'\nservers.prometheus.scrape_interval = '5s'\n",
        sftp_inputs(outside),
        outside.address()
    );
    for host in [web, db, monitor] {
        writeln!(inputs, "[host.{}]\naddress = '{}'", host.name, host.address()).unwrap();
    }
    let program = web
        .cluster("company")
        .with_options(["--inputs", &bed.write_temp_file("company.toml", inputs)])
        .with_env_var("BLOG_PASSWORD", OTHER_PASSWORD)
        .with_env_var("SHOP_PASSWORD", PASSWORD)
        .with_env_var("REDIS_PASSWORD", PASSWORD)
        .with_env_var("BACKUP_PASSWORD", "the-backup-password")
        .with_env_var(
            "BACKUP_SSH_KEY",
            &std::fs::read_to_string(bed.private_key_path()).unwrap(),
        )
        .with_env_var("ALERT_WEBHOOK", &start_receivers(outside));
    program.run(&["plan", "--detailed-exitcode"], 2);
    program.converge();

    let visit = |site: &str| outside.sh(&format!("curl -sSL --cacert /srv/root.pem {site}.example.org"));
    let serial =
        || outside.sh("openssl s_client -connect shop.example.org:443 </dev/null | openssl x509 -noout -serial");
    let first_serial = serial();
    db.sh("mariadb shop -e \"CREATE TABLE orders AS SELECT 'teapot' AS item\"");
    assert_eq!(visit("blog"), "blog has 0 tables and 1 visits\n");
    assert_eq!(visit("shop"), "shop has 1 tables and 2 visits\n");
    outside.sh("curl -sI --cacert /srv/root.pem https://shop.example.org/index.php/ --no-keepalive -o /dev/null -w '%{http_version}' | grep -x 2");
    assert!([3306, 6379, 9100].iter().all(|port| !can_connect(outside, db, *port)));
    for host in [web, db] {
        host.sh("systemctl start host-backup && systemctl start host-backup-trial || { journalctl -u 'host-backup*' >&2; false; }");
    }

    db.sh("systemctl stop mariadb");
    await_alert(outside, "db: mariadb.service is not running");
    eventually("the mail", Duration::from_secs(60), || {
        outside.succeeds("grep -q 'FIRING.*ServiceDown' /srv/mails")
    });

    bed.operate(Lab::reimage, &[db.name]);
    db.sh("[ ! -e /var/lib/mysql ]");
    program
        .apply()
        .assert_output_contains("the repository has the backups of an earlier host");
    db.sh("! systemctl start host-backup && host-backup restore && systemctl start host-backup");
    assert_eq!(db.sh("mariadb -NB shop -e 'SELECT item FROM orders'"), "teapot\n");
    assert_eq!(visit("shop"), "shop has 1 tables and 4 visits\n");

    eventually("a renewal", Duration::from_secs(CERTIFICATE_SECONDS.into()), || {
        std::thread::sleep(Duration::from_secs(3));
        serial() != first_serial
    });
    assert!(visit("blog").starts_with("blog has"));
    // A run counts an unfinished renewal as a change, and the timers start one each minute. So hold their lock.
    web.sh(
        "systemd-run -q flock /var/lib/acme/lock sh -c 'touch /run/renewals-wait; sleep 900'
        timeout 120 sh -c 'until test -e /run/renewals-wait; do sleep 0.1; done'",
    );
    program.run(&["apply", "--detailed-exitcode"], 0);
}
