//! Settings that must take effect, defaults of the host that must stay, and what stays after a role.

use super::{Runs as _, Server as _};
use crate::bed::eventually;
use crate::host::{Host, Test};
use std::time::Duration;

pub(super) const TESTS: &[Test] = &[
    ("kept_database_keeps_its_backups", kept_database_keeps_its_backups),
    (
        "pool_follows_updates_and_keeps_data",
        pool_follows_updates_and_keeps_data,
    ),
    (
        "firewall_waits_for_a_moved_database",
        firewall_waits_for_a_moved_database,
    ),
    (
        "dropped_site_keeps_its_port_until_pruned",
        dropped_site_keeps_its_port_until_pruned,
    ),
    ("ssh_survives_socket_activation", ssh_survives_socket_activation),
    ("login_of_the_run_stays_possible", login_of_the_run_stays_possible),
    ("reader_of_later_tables_is_pruned", reader_of_later_tables_is_pruned),
    ("sudo_rs_and_uutils_work", sudo_rs_and_uutils_work),
    ("mail_leaves_through_port_465", mail_leaves_through_port_465),
];

fn kept_database_keeps_its_backups(host: &Host<'_>) {
    host.start_with("");
    let roles = |names: &str| host.roles(&format!("backups {names}")).set("backups.repository=/mnt");
    let sql = |text: &str| host.sh(&format!("runuser -u postgres -- psql -XAt blog -c \"{text}\""));
    roles("database").apply();
    roles("database-blog").stops("clients lose their access to the database shop");
    roles("database database-blog").apply();
    roles("database database-blog")
        .with_env_var("PASSWORD", &format!("md5{}", "1".repeat(32)))
        .fails("MD5 verifier");
    sql("CREATE TABLE posts AS SELECT 'first' AS title");
    sql("CREATE DATABASE by_hand");
    host.sh("host-backup save 2>&1 | grep 'no backup has.*postgres-by_hand'");

    let moved = roles("database blog-elsewhere").with_options(["--limit", host.name]);
    moved.stops("the database blog moves to another host");
    sql("ALTER DATABASE blog CONNECTION LIMIT 0");
    moved
        .run(&["apply"], 4)
        .assert_output_contains("database[blog] is no longer declared");

    for names in ["database", ""] {
        roles(names)
            .run(&["apply", "--prune"], 4)
            .assert_output_contains("it is not empty");
        assert_eq!(sql("SELECT similarity(title, 'first') FROM posts"), "1\n");
        host.sh("systemctl is-active postgres-backup-blog.timer && systemctl is-active host-backup.timer && systemctl start postgres-backup-blog");
        host.sh("systemctl start host-backup && host-backup restic ls latest | grep postgres-blog");
    }

    host.sh("runuser -u postgres -- dropdb blog");
    host.prune();
    host.sh("runuser -u postgres -- psql by_hand -c '' && ls /var/backups/postgres/blog/*.dump && test ! -e /var/lib/host-backup");
}

fn firewall_waits_for_a_moved_database(host: &Host<'_>) {
    host.start_with("");
    let roles = |names: &str| {
        host.roles(&format!("firewall {names}"))
            .with_options(["--limit", host.name])
    };
    let is_open = |port: &str| host.sh("nft list table inet firewall").contains(port);
    roles("blog-remote maria-remote").apply();

    for (names, port, closing) in [
        (
            "blog-remote maria-elsewhere",
            "dport 3306",
            "mariadb -e 'DROP DATABASE shop'",
        ),
        (
            "blog-elsewhere",
            "dport 5432",
            "runuser -u postgres -- psql -c 'ALTER DATABASE blog CONNECTION LIMIT 0'",
        ),
    ] {
        roles(names).stops("the firewall would block its clients");
        assert!(is_open(port));

        host.sh(closing);
        roles(names).run(&["apply", "--prune"], 0);
        assert!(!is_open(port));
    }
}

fn dropped_site_keeps_its_port_until_pruned(host: &Host<'_>) {
    host.start_with("");
    let is_open = || {
        host.outside()
            .succeeds(&format!("timeout 2 bash -c '</dev/tcp/{}/80'", host.address()))
    };
    let rule = |port| format!(r#"firewall.rules=["tcp dport {port} accept"]"#);
    host.roles("firewall site").set(&rule(8081)).apply();

    // Other ports of the table do not wait.
    host.roles("firewall").set(&rule(8082)).run(&["apply"], 4);
    host.sh("nft list table inet firewall >/run/table; grep 8082 /run/table && ! grep 8081 /run/table");
    assert!(is_open());

    let dropped = host.roles("firewall");
    dropped
        .run(&["plan"], 0)
        .assert_output_contains("may still need a port");
    for _ in 0..2 {
        dropped
            .run(&["apply"], 4)
            .assert_output_contains("may still need a port");
    }
    assert!(is_open());

    dropped.run(&["apply", "--prune"], 0);
    assert!(!is_open());
    dropped.apply();

    // A leaver has no ports, and so holds none.
    host.roles("firewall ben").set(&rule(8080)).apply();
    dropped.apply();
    host.sh("! nft list table inet firewall | grep 8080");

    host.roles("firewall blog-remote").apply();
    host.sh("runuser -u postgres -- psql blog -c 'CREATE TABLE posts ()'");
    dropped
        .run(&["apply", "--prune"], 4)
        .assert_output_contains("it is not empty");
    host.sh("nft list table inet firewall | grep 5432");
}

fn pool_follows_updates_and_keeps_data(host: &Host<'_>) {
    host.start_with("nginx");
    host.sh("echo 'log_format short $status;' >/etc/nginx/conf.d/formats.conf");
    let site = host.roles("php").with_env_var("MEMORY_LIMIT", "64M");
    site.with_env_var("DIRECTIVES", "access_log /var/log/nginx/short.log short;")
        .converge();

    host.install("--reinstall php8.4-fpm");
    eventually("the pool runs the new program", Duration::from_secs(60), || {
        host.succeeds("test /proc/$(systemctl show -P MainPID php-pool-shop)/exe -ef /usr/sbin/php-fpm8.4")
    });

    host.sh("runuser -u shop -- touch /var/lib/php-pools/shop/data");
    host.prune();
    assert_eq!(host.sh("stat -c %U /var/lib/php-pools/shop/data"), "shop\n");
}

fn ssh_survives_socket_activation(host: &Host<'_>) {
    host.start_with("");
    host.roles("ssh").set("ssh.ports=[22]").apply();
    host.sh("echo 'Port 2222' >/etc/ssh/sshd_config.d/other.conf");
    host.roles("ssh")
        .run(&["apply", "--confirm=10s"], 4)
        .assert_output_contains("a new login works again");
    host.sh("rm /etc/ssh/sshd_config.d/other.conf");
    host.roles("ssh").apply();

    host.start_with("");
    for _ in 0..5 {
        host.sh("systemctl disable --now ssh && systemctl reset-failed && systemctl enable --now ssh.socket");
        host.roles("ssh-service").converge();
        host.pid_of("ssh");
    }

    // Only a local run can come before the first login.
    host.install_program();
    host.sh(
        r"systemctl disable --now ssh && systemctl enable --now ssh.socket && test ! -e /run/sshd &&
        printf '[host.server]\nconnect = %s\n' \'local\' >/opt/inputs &&
        CLUSTER=servers ROLES=ssh DEBIAN=13 TESTBED_HOSTS=server /opt/cluster apply --agent /opt/agent --inputs /opt/inputs >&2",
    );

    host.sh("echo 'AllowUsers root jo' >>/etc/ssh/sshd_config");
    host.roles("ssh")
        .entries("ssh AllowUsers=root")
        .apply()
        .assert_output_contains("also lets jo log in");
}

fn login_of_the_run_stays_possible(host: &Host<'_>) {
    host.start_with("nftables");
    for user in ["root", "deploy"] {
        let roles = |names| host.roles(names).with_options(["--user", user]);
        roles("firewall")
            .set(r#"ssh.networks=["192.0.2.0/24", "::/1"]"#)
            .run(&["apply", "--confirm=10s"], 4)
            .assert_output_contains("a new login works again");
    }
    host.roles("ssh")
        .set(r#"ssh.options={"AllowGroups": "staff"}"#)
        .run(&["apply"], 4)
        .assert_output_contains("a new login works again");

    let (network, _) = host.address().split_once('.').unwrap();
    host.roles("firewall")
        .set(&format!(r#"ssh.networks=["{network}.0.0.0/8"]"#))
        .converge();
}

fn reader_of_later_tables_is_pruned(host: &Host<'_>) {
    host.start_with("");
    let sql = |text: &str| host.sh(&format!("runuser -u postgres -- psql -XAt shop -c \"{text}\""));
    host.roles("database-users").apply();
    sql("SET ROLE shop; CREATE TABLE orders AS SELECT 1");

    host.roles("database").run(&["apply", "--prune"], 0);
    assert_eq!(sql("SELECT *, to_regrole('reports') FROM orders"), "1|\n");
}

fn sudo_rs_and_uutils_work(host: &Host<'_>) {
    host.start_with("sudo-rs rust-coreutils");
    host.sh(
        "ln -s /usr/lib/cargo/bin/coreutils/* /usr/local/bin && ln -sf sudo-rs /usr/bin/sudo &&
        ls --version && ! ls --version | grep GNU && sudo --version 2>&1 | grep sudo-rs",
    );

    host.roles("ben echo ssh").with_options(["--user", "deploy"]).converge();
    assert_eq!(host.sh("runuser -u ben -- sudo -n id -un"), "root\n");
}

fn mail_leaves_through_port_465(host: &Host<'_>) {
    host.start_with("python3-aiosmtpd openssl ca-certificates");
    host.sh("cd /usr/local/share/ca-certificates && install -D /dev/null /var/lib/prometheus/node-exporter/jobs.prom &&
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=mail -addext subjectAltName=IP:127.0.0.1 -keyout /srv/key -out mail.crt &&
        update-ca-certificates && systemd-run -q -p StandardOutput=append:/srv/mails \
            python3 -u -m aiosmtpd -n -l 127.0.0.1:465 --smtpscert $PWD/mail.crt --smtpskey /srv/key");

    let program = host
        .roles("alertmanager exporter")
        .set("alerts.smtp_server=127.0.0.1:465")
        .set("alerts.group_wait=1s");
    program
        .set(r#"alerts.mail_to=["ops@example.org"]"#)
        .apply()
        .assert_output_contains("jobs.prom will no longer be published");
    host.sh("amtool --alertmanager.url=http://127.0.0.1:9093 alert add Test");
    eventually("the mail", Duration::from_secs(60), || {
        host.succeeds("grep FIRING /srv/mails")
    });
}
