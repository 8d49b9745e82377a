//! Restores of awkward data, and restores that meet a damaged dump, a full disk, a kill or a stopped server.

use super::{Runs as _, Server as _};
use crate::host::{Host, Test};
use crate::program::Program;

pub(super) const TESTS: &[Test] = &[
    ("mariadb_survives_each_restore", mariadb_survives_each_restore),
    ("postgres_survives_each_restore", postgres_survives_each_restore),
    ("redis_survives_each_restore", redis_survives_each_restore),
    ("files_survive_each_restore", files_survive_each_restore),
    (
        "mariadb_restores_into_a_changed_server",
        mariadb_restores_into_a_changed_server,
    ),
    ("backup_names_what_it_lacks", backup_names_what_it_lacks),
];

fn start<'b>(host: &Host<'b>, roles: &str) -> Program<'b> {
    host.start_with("");
    let program = host.roles(&format!("backups {roles}")).set("backups.repository=/mnt");
    program.with_env_var("PASSWORD", "sesame")
}

/// An item of a backup, with the scripts that test it.
struct Item<'a> {
    name: &'a str,
    directory: &'a str,
    service: &'a str,
    /// Prints all data.
    read: &'a str,
    change: &'a str,
    /// Program after whose first call on live data the restore is killed.
    killer: &'a str,
    /// Loses the files while the server is stopped, and takes the steps of the manual.
    lose: &'a str,
}

impl Item<'_> {
    fn assert_survives(&self, host: &Host<'_>, program: &Program<'_>) {
        let Self {
            name,
            directory,
            service,
            killer,
            ..
        } = self;
        let restore = format!("host-backup restore-unsaved {name}");
        host.sh(&format!(
            "systemctl stop {service} && mv {directory} /old && mkdir {directory} && mount -t tmpfs -o size=1g tmpfs {directory} &&
             cp -aT /old {directory} && rm -r /old && systemctl start {service} && host-backup save && host-backup trial"
        ));
        let saved = host.sh(self.read);
        host.sh(self.change);
        let changed = host.sh(self.read);
        assert_ne!(changed, saved);

        let cut = r#"case $* in dump*/+*) ;; dump*) /usr/bin/restic "$@" | head -c 1000000; exit ;; esac; exec /usr/bin/restic "$@""#;
        host.sh(&format!("! {}", with_fake("restic", cut, &restore)));
        assert_eq!(host.sh(self.read), changed, "after a damaged dump");

        host.sh(&format!(
            "fallocate -l $(($(df --output=avail {directory} | tail -n 1) - 2000))K {directory}/filler && ! {restore} &&
             rm {directory}/filler && systemctl start {service}"
        ));
        assert_eq!(host.sh(self.read), changed, "after a full disk");
        assert_eq!(host.sh("host-backup notes"), "");

        let kill = format!(r#"PATH=${{PATH#*:}} {killer} "$@" || exit; [ ! -e "$UNFINISHED" ] || kill -KILL 0"#);
        host.sh(&format!(
            "! {}",
            with_fake(killer, &kill, &format!("setsid --wait {restore}"))
        ));
        let advice = host.sh("! host-backup save 2>&1");
        let (_, advice) = advice.split_once("a restore did not finish: run `").unwrap();
        host.sh(advice.split('`').next().unwrap());
        assert_eq!(host.sh(self.read), saved, "after a kill");

        host.sh(&format!(
            "host-backup save && {} && systemctl stop {service} && {restore}",
            self.change
        ));
        assert_eq!(host.sh(self.read), saved, "with a stopped server");

        host.sh(&format!(
            "systemctl stop {service} && umount {directory} && rmdir {directory} && {}",
            self.lose
        ));
        if self.lose != "true" {
            program.apply();
        }
        host.sh(&restore);
        assert_eq!(host.sh(self.read), saved, "after the loss of all files");
    }
}

/// Returns a script that runs `command` while `script` replaces a program.
fn with_fake(program: &str, script: &str, command: &str) -> String {
    format!(
        "(fake=$(mktemp -d -p /root); printf '#!/bin/sh\\n%s\\n' '{script}' >$fake/{program}; chmod +x $fake/*; PATH=$fake:$PATH {command})"
    )
}

fn mariadb_survives_each_restore(host: &Host<'_>) {
    let program = start(host, "maria");
    program.apply();
    host.sh(r#"mariadb --default-character-set=utf8mb4 shop -e "CREATE SEQUENCE ids;
        CREATE TABLE a (one longblob, two longblob); INSERT INTO a VALUES (repeat(x'00ff', 8000000), repeat('x', 16000000));
        CREATE TABLE t (id int DEFAULT nextval(ids), old text CHARSET latin1, new text CHARSET utf8mb4, far text CHARSET sjis);
        CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.far = '茶'; INSERT INTO t (old, new) VALUES ('Grüße', '🫖');
        CREATE FUNCTION f() RETURNS int RETURN 7; CREATE VIEW v AS SELECT id, hex(old), hex(new), hex(far), shop.f() FROM t""#);

    let item = Item {
        name: "mariadb-shop",
        directory: "/var/lib/mysql",
        service: "mariadb",
        read: "mariadb -NB shop -e 'SELECT md5(one), md5(two), @@max_allowed_packet FROM a; SELECT * FROM v; SHOW CREATE TABLE t;
            SELECT trigger_name FROM information_schema.triggers WHERE trigger_schema = database(); SHOW DATABASES'",
        change: "mariadb shop -e 'INSERT INTO t () VALUES ()'",
        killer: "mariadb",
        lose: "mariadb-install-db --user=mysql --skip-test-db",
    };
    item.assert_survives(host, &program);
}

fn postgres_survives_each_restore(host: &Host<'_>) {
    let program = start(host, "database");
    program.apply();
    let version = host.sh("ls /etc/postgresql").trim().to_owned();
    let psql = "cd / && runuser -u postgres -- psql -Atq -v ON_ERROR_STOP=1 shop -c";
    host.sh(&format!(
        r#"{psql} "CREATE TABLE t (id serial, word text COLLATE \"de-x-icu\", data bytea); SELECT lo_from_bytea(7, 'large');
        INSERT INTO t (word, data) SELECT 'Grüße 🫖', string_agg(sha512(int4send(n)), '') FROM generate_series(1, 200000) n;
        CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
        CREATE VIEW v AS SELECT id, word, md5(data), lo_get(7), tgname FROM t, pg_trigger; ALTER DATABASE shop SET work_mem = '9MB'""#
    ));

    let directory = format!("/var/lib/postgresql/{version}/main");
    let item = Item {
        name: "postgres-shop",
        directory: &directory,
        service: &format!("postgresql@{version}-main"),
        read: &format!("{psql} 'TABLE v; SHOW work_mem'"),
        change: &format!("{psql} 'INSERT INTO t DEFAULT VALUES'"),
        killer: "runuser",
        lose: &format!("pg_dropcluster {version} main && pg_createcluster {version} main"),
    };
    item.assert_survives(host, &program);

    let saved = host.sh(item.read);
    host.sh("cd / && runuser -u postgres dropdb shop && host-backup restore-unsaved");
    assert_eq!(host.sh(item.read), saved);
}

fn redis_survives_each_restore(host: &Host<'_>) {
    let program = start(host, "redis").entries(&format!("redis bind={}\nredis appendonly=yes", host.address()));
    program.converge();
    let redis = format!("redis-cli --no-auth-warning -a sesame -h {}", host.address());
    host.sh(&format!(
        "head -c 9000000 /dev/urandom | {redis} -x set blob && {redis} -n 3 hset Grüße a 🫖"
    ));

    let item = Item {
        name: "redis",
        directory: "/var/lib/redis",
        service: "redis-server",
        read: &format!("{redis} get blob | md5sum && {redis} -n 3 hgetall Grüße"),
        change: &format!("{redis} append blob x"),
        killer: "mv",
        lose: "true",
    };
    item.assert_survives(host, &program);
}

fn files_survive_each_restore(host: &Host<'_>) {
    // A site's root keeps other files, and the directory of a service does not.
    for (role, service, directory) in [("site", "nginx", "/srv/a"), ("echo", "echo", "/var/lib/echo")] {
        let program = start(host, role);
        program.apply();
        host.sh(&format!(
            "mkdir -p {directory}/uploads && cd {directory} && head -c 9000000 /dev/urandom >blob && ln -s blob link &&
             echo page >'uploads/Grüße\n\\ -1' && setfacl -Rm u:nosudo:rwX uploads && setfacl -dm g:adm:rx . uploads"
        ));

        let item = Item {
            name: directory,
            directory,
            service,
            read: &format!(
                "cd {directory} && ls -A && readlink link && md5sum blob uploads/* && getfacl . blob uploads uploads/*"
            ),
            change: &format!("cd {directory} && echo x >>blob && setfacl -Rb uploads && cd /"),
            killer: "find",
            lose: "true",
        };
        item.assert_survives(host, &program);

        // A snapshot of 0.1.3 has no list of ACLs.
        let acls = format!(
            "cd {directory} && md5sum blob && getfacl .{}",
            if role == "site" { " uploads" } else { "" }
        );
        let before = host.sh(&acls);
        host.sh(&with_fake(
            "getfacl",
            "rm /var/lib/host-backup/dumps/+acl-*",
            "host-backup save",
        ));
        host.sh(&format!("rm {directory}/blob && host-backup restore-unsaved"));
        assert_eq!(host.sh(&acls), before);
    }
}

fn backup_names_what_it_lacks(host: &Host<'_>) {
    let program = start(host, "site").set("backups.directories=[\"/srv/file\"]");
    host.sh("mkdir /srv/a /srv/media && ln -s ../media /srv/a/uploads && ln -s . /srv/a/self && echo old >/srv/file");
    program.apply();
    assert_eq!(host.sh("host-backup save 2>&1 | grep -c 'no backup has'"), "1\n");
    program.apply().assert_output_contains("no backup has /srv/media");

    host.sh("rm /srv/file && ! host-backup save");
    assert!(host.sh("host-backup restore 2>&1").contains("has a newer /srv/a"));
    assert_eq!(host.sh("cat /srv/file"), "old\n");

    // `key passwd` holds the exclusive lock while it waits for the new password.
    host.sh("mkfifo /root/fifo; setsid host-backup restic key passwd --new-password-file /root/fifo >/dev/null 2>&1 &
        timeout 60 sh -c 'until ls /mnt/server/locks | grep -v tmp; do sleep 1; done' && kill -KILL -$! && sleep 1 && host-backup save");

    host.sh("mkdir /srv/backups");
    let moved = host.roles("backups site").set("backups.repository=/srv/backups");
    for _ in 0..2 {
        moved.fails("this host has made backups in /mnt/server");
    }
    host.sh("mv -T /mnt/server /srv/backups/server");
    moved.apply();
    host.sh("host-backup restore");
}

fn mariadb_restores_into_a_changed_server(host: &Host<'_>) {
    start(host, "maria echo").apply();
    let sql = |text: &str| host.sh(&format!("mariadb -NB shop -e '{text}'"));
    sql("CREATE USER gone@localhost; GRANT ALL ON shop.* TO gone@localhost; CREATE SEQUENCE s;
        CREATE TABLE t (id int PRIMARY KEY DEFAULT nextval(s)); INSERT t VALUES (7); CREATE TABLE h (id int) WITH SYSTEM VERSIONING;
        CREATE DEFINER = gone@localhost FUNCTION f() RETURNS int RETURN 1; CREATE DEFINER = gone@localhost VIEW v AS SELECT id + f() FROM t;
        CREATE DATABASE crm; CREATE TABLE crm.notes (id int REFERENCES shop.t (id))");
    host.sh("cd /var/lib/echo && mkdir disk && mount -t tmpfs tmpfs disk && echo saved | tee own >disk/file");
    assert!(
        host.sh("host-backup save 2>&1")
            .contains("earlier versions of the rows in shop.h")
    );

    sql("DROP USER gone@localhost; DELETE FROM t");
    assert_eq!(
        host.sh("cd /var/lib/echo && rm own disk/file && host-backup restore-unsaved >&2 && cat own disk/file"),
        "saved\nsaved\n"
    );
    assert_eq!(sql("SELECT * FROM v"), "8\n");

    host.sh("! mariadb -ugone -e '' && mariadb-snapshot shop dump | mariadb-snapshot renamed restore");
    sql("DROP DATABASE crm; DROP DATABASE shop; INSERT renamed.t VALUES ()");
}
