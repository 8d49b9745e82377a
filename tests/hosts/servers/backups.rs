//! `Backups` to a directory and to S3. The example `php_company` covers SFTP and MariaDB.

use super::{Runs as _, Server as _};
use crate::host::{Host, Test};
use crate::pull::seaweed::{OPERATOR_LOGIN, Seaweed};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::os::fd::AsFd as _;

pub(super) const TESTS: &[Test] = &[
    ("data_returns_from_a_directory", data_returns_from_a_directory),
    ("restore_on_a_new_host_is_whole", restore_on_a_new_host_is_whole),
    ("trial_and_restore_lose_no_rows", trial_and_restore_lose_no_rows),
    ("data_returns_from_s3", data_returns_from_s3),
];

fn data_returns_from_a_directory(host: &Host<'_>) {
    host.start_with("");
    let program = host
        .roles("backups database redis echo")
        .with_env_var("PASSWORD", "sesame");
    let program = program
        .set("backups.repository=/mnt/backups")
        .entries("redis appendonly=yes");
    program.fails("mount the disk for the backups first");
    host.sh("mkdir /mnt/backups; echo '/dev/sdz /mnt/backups ext4 noauto' >/etc/fstab");
    program.fails("is not mounted");
    host.sh("rm /etc/fstab");
    program.converge();
    let psql = "PGPASSWORD=sesame psql -wAtq -h 127.0.0.1 -U shop -c";
    let redis = "redis-cli --no-auth-warning -a sesame";
    host.sh(&format!(
        "{psql} 'CREATE TABLE orders (item text); INSERT INTO orders VALUES (null)'"
    ));
    let write = |item: &str| {
        host.sh(&format!(
            "{psql} \"UPDATE orders SET item = '{item}'\" && {redis} set item {item} && runuser -u echo -- sh -c 'echo {item} >/var/lib/echo/item'"
        ));
    };
    let read = || {
        host.sh(&format!(
            "{psql} 'TABLE orders'; {redis} get item; cat /var/lib/echo/item; stat -c %U /var/lib/echo/item"
        ))
    };
    write("teapot");
    host.sh("systemctl is-active host-backup.timer host-backup-trial.timer && host-backup save && ! grep -r teapot /mnt/backups");
    host.sh("systemctl start host-backup-trial && journalctl -u host-backup-trial | grep 'can be restored'");
    write("kettle");
    host.sh("touch /var/lib/echo/item-wal && host-backup restore && [ ! -e /var/lib/echo/item-wal ]");
    assert_eq!(read(), "teapot\nteapot\nteapot\necho\n");
    host.sh("host-backup restore $(host-backup restic snapshots --json --tag before-restore | jq -r '.[0].id') redis");
    assert_eq!(read(), "teapot\nkettle\nteapot\necho\n");

    // Old snapshots go only after a complete one.
    let has_old_snapshot = || host.sh("host-backup list").contains("2001-01-01 02:00:00");
    host.sh("for hour in 1 2 3; do host-backup restic backup -q --tag complete --time \"2001-01-01 0$hour:00:00\" /etc/hostname; done");
    host.sh("systemctl stop redis-server && ! systemctl start host-backup && systemctl start redis-server");
    assert!(has_old_snapshot());
    let rotated = program.with_env_var("OTHER_PASSWORD", "rotated-password");
    rotated.converge();
    host.sh("systemctl start host-backup");
    assert!(!has_old_snapshot());

    host.sh("cd /mnt/backups/server/data && for file in */*; do truncate -s -40 $file; done; ! systemctl start host-backup-trial");
    rotated
        .apply()
        .assert_output_contains("the latest run of host-backup-trial failed");
}

fn restore_on_a_new_host_is_whole(host: &Host<'_>) {
    let sql = |text: &str| {
        host.sh(&format!(
            "cd / && runuser -u postgres -- psql -Atq -v ON_ERROR_STOP=1 shop -c \"{text}\""
        ))
    };
    let program = host.roles("backups database site").set("backups.repository=/mnt");
    host.start_with("");
    host.sh("install -d -o nosudo -m 751 /srv/releases/1 && echo page >/srv/releases/1/index.html && ln -s releases/1 /srv/a");
    program.apply();
    sql("CREATE ROLE analytics; CREATE ROLE audit; CREATE TABLE orders AS SELECT 7; GRANT SELECT ON orders TO analytics;
        ALTER DATABASE shop SET work_mem = '9MB'; REVOKE CONNECT ON DATABASE shop FROM PUBLIC; GRANT CONNECT ON DATABASE shop TO audit");
    let state = || {
        sql("SELECT o.*, current_setting('work_mem'), has_table_privilege('analytics', 'orders', 'SELECT'),
            has_database_privilege('analytics', 'shop', 'CONNECT'), has_database_privilege('audit', 'shop', 'CONNECT') FROM orders o")
            + &host.sh("stat -Lc '%U %a' /srv/a && cat /srv/a/index.html")
    };
    let expected = "7|9MB|t|f|t\nnosudo 751\npage\n";
    assert_eq!(state(), expected);
    let repository = host
        .bed
        .try_exec(host.name, "host-backup save >&2 && tar -cC /mnt .", b"")
        .stdout;

    host.start_with("");
    assert!(
        host.bed
            .try_exec(host.name, "tar -xC /mnt", &repository)
            .status
            .success()
    );
    program.apply();
    host.sh("! host-backup save && host-backup restore && host-backup save");
    assert_eq!(state(), expected);

    host.start_with("");
    assert!(
        host.bed
            .try_exec(host.name, "tar -xC /mnt", &repository)
            .status
            .success()
    );
    program.apply().assert_output_contains("the backups of an earlier host");
    host.sh("mkdir /srv/a && host-backup continue && host-backup save && [ ! -e /srv/a/index.html ]");
    assert_eq!(host.sh("host-backup restic snapshots --json | jq length"), "2\n");
    host.sh("rm -r /mnt/server; host-backup save 2>&1 | grep 'host-backup prepare' && host-backup prepare && host-backup save");
}

fn trial_and_restore_lose_no_rows(host: &Host<'_>) {
    host.start_with("");
    host.roles("backups maria").set("backups.repository=/mnt").apply();
    let sql = |text: &str| host.sh(&format!("mariadb -NB shop -e '{text}'"));
    sql(
        "CREATE TABLE t (a int); CREATE VIEW v AS SELECT a FROM t; CREATE TRIGGER shop.double BEFORE INSERT ON shop.t FOR EACH ROW SET NEW.a = 2",
    );
    host.sh("host-backup save");
    sql("DROP TRIGGER shop.double");
    host.sh("host-backup trial");
    // The view keeps the server from writing a dump.
    assert_eq!(
        sql("INSERT INTO t VALUES (1); ALTER TABLE t RENAME COLUMN a TO b; SELECT * FROM t"),
        "1\n"
    );
    host.sh("host-backup restore mariadb-shop 2>&1 | grep 'nothing was restored'");
    assert_eq!(sql("SELECT b FROM t"), "1\n");
    host.sh("host-backup restore-unsaved mariadb-shop");
    assert_eq!(sql("INSERT INTO t VALUES (1); SELECT a FROM v"), "2\n");
    host.roles("maria")
        .run(&["apply", "--prune"], 0)
        .assert_output_contains("/var/lib/host-backup");
    host.sh("ls /mnt/server/config && test ! -e /var/lib/host-backup");
}

fn data_returns_from_s3(host: &Host<'_>) {
    host.start_with("");
    Seaweed::install();
    let network = std::fs::File::open(format!("/proc/{}/ns/net", host.bed.init_pid(host.name))).unwrap();
    let start = std::thread::spawn(move || {
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
        Seaweed::start(None)
    });
    let (server, (key, secret)) = (start.join().unwrap(), OPERATOR_LOGIN.split_once(':').unwrap());
    let program = host
        .roles("backups echo")
        .set(&format!("backups.repository=s3:{}/fleet", server.endpoint()));
    let program = program
        .set(&format!("backups.access_key={key}"))
        .set("backups.secret_key=env:S3_KEY");
    let wrong = program.clone().with_env_var("S3_KEY", "wrong-key");
    wrong.fails("`/usr/local/sbin/host-backup prepare unasked` failed");
    program.with_env_var("S3_KEY", secret).converge();
    host.sh("echo teapot >/var/lib/echo/item && systemctl start host-backup && systemctl start host-backup-trial");
    assert_eq!(
        host.sh("rm /var/lib/echo/item && host-backup restore >&2 && cat /var/lib/echo/item"),
        "teapot\n"
    );
}
