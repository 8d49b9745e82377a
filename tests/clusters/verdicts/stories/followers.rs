//! Services that follow their inputs without a trigger, and kinds that bring what they need.

use super::Step::{Apply, Run, Sh, Unchanged};
use super::Story;
use mesos_iac::prelude::*;

/// A unit that writes `word` to `/run/NAME.said` at its start.
fn speaker(name: &str, word: &str) -> mesos_iac::UnitFileBuilder {
    let script = format!("echo {word} $EXTRA >/run/{name}.said; exec sleep infinity");
    unit_file(format!("{name}.service")).exec_start(["/bin/sh".to_owned(), "-c".to_owned(), script])
}

fn socket(port: &str) -> mesos_iac::UnitFileBuilder {
    unit_file("door.socket").set("Socket", "ListenStream", format!("127.0.0.1:{port}"))
}

fn site(answer: &str) -> mesos_iac::FileBuilder {
    file("/etc/nginx/conf.d/a.conf").content(format!("server {{ listen 127.0.0.1:8080; return 200 {answer}; }}\n"))
}

/// A unit that listens on a port, and then runs the Perl code `rest`.
fn listener(name: &str, port: u16, rest: &str) -> mesos_iac::UnitFileBuilder {
    let listen = format!("IO::Socket::INET->new(LocalAddr => '127.0.0.1:{port}', Listen => 9, ReuseAddr => 1)");
    let code = format!("my $s = {listen} or die $!; {rest}");
    unit_file(format!("{name}.service")).exec_start(["/usr/bin/perl", "-MIO::Socket::INET", "-e", &code])
}

fn tuning(line: &str) -> mesos_iac::FileBuilder {
    file("/etc/postgresql/15/main/conf.d/site.conf").content(format!("{line}\n"))
}

fn listen(cx: &mut Cx<'_>, services: &[(&str, u16)]) {
    for (name, port) in services {
        cx.add(listener(name, *port, "sleep"));
        cx.add(service(*name).running());
    }
}

pub(super) const STORIES: &[Story] = &[
    (
        "services_are_renamed_together",
        &[
            super::Step::Define(|cx| listen(cx, &[("api", 8096), ("web", 8097), ("worker", 8098)])),
            Apply,
            super::Step::Define(|cx| {
                listen(cx, &[("api2", 8096), ("web2", 8097)]);
                cx.add(command(["false"]).creates("/never").after(resource::<Service>("web2")));
            }),
            Run("apply --prune", 4, "restarted service[worker]"),
            Sh("for name in api2 web2 worker; do systemctl is-active $name; done; systemctl stop api2 web2 worker"),
        ],
    ),
    (
        "renamed_service_takes_the_port_with_prune",
        &[
            define![listener("former", 8095, "sleep"), service("former").running()],
            Apply,
            define![listener("broken", 8095, "die"), service("broken").running()],
            Run("apply", 4, "already in use"),
            Run("apply --prune", 4, "restarted service[former]"),
            Sh("systemctl is-active former"),
            define![listener("renamed", 8095, "sleep"), service("renamed").running()],
            Run("apply --prune", 0, "stopped service[former]"),
            Unchanged,
            Sh("systemctl is-active renamed; not systemctl cat former; systemctl stop renamed"),
        ],
    ),
    (
        "setting_that_postgres_ignores_fails_the_run",
        &[
            Sh("packages postgresql; systemctl start postgresql; pg 'ALTER SYSTEM SET shared_buffers = 999'"),
            define![tuning("work_mem = 16MB"), service("postgresql").running()],
            Apply,
            define![tuning("work_mem = 16XB"), service("postgresql").running()],
            Run("apply", 4, "site.conf:1: work_mem"),
            Sh("systemctl restart postgresql; test $(pg 'SHOW work_mem') = 16MB"),
            define![tuning("max_wal_senders = 5"), service("postgresql").running()],
            Run("apply", 4, "only a restart applies it"),
            Run("apply", 4, "so the service runs with its previous settings"),
            super::Step::Define(|cx| {
                let file = cx.add(tuning("max_wal_senders = 5"));
                cx.add(service("postgresql").running().restart_on(file));
            }),
            Apply,
            Sh("test $(pg 'SHOW max_wal_senders') = 5"),
            define![tuning(""), service("postgresql").running()],
            Run("apply", 4, "max_wal_senders: only a restart"),
            Run("apply --keep-failed", 4, "max_wal_senders: only a restart"),
            Run("apply", 4, "max_wal_senders: only a restart"),
            define![
                tuning("max_wal_senders = 5\nssl_cert_file = '/missing'"),
                service("postgresql").running()
            ],
            Run("apply", 4, "SSL configuration was not reloaded"),
        ],
    ),
    (
        "restart_that_a_person_postpones_fails_no_reload",
        &[
            Sh(
                "cd /etc/postgresql/15/main; rm conf.d/site.conf; systemctl restart postgresql
            echo 'max_connections = 77' >>postgresql.conf; sleep 0.1",
            ),
            define![tuning("work_mem = 8MB"), service("postgresql").running()],
            Apply,
            Sh("test $(pg 'SHOW work_mem') = 8MB"),
            define![tuning("max_wal_senders = 6"), service("postgresql").running()],
            Run("apply --keep-failed", 4, "only a restart applies it"),
            Run("apply", 4, "only a restart applies it"),
            Sh("rm /etc/postgresql/15/main/conf.d/site.conf; systemctl restart postgresql"),
        ],
    ),
    (
        "reload_of_postgres_is_checked_without_a_login",
        &[
            Sh(
                "sed -i '1i local all postgres reject' /etc/postgresql/15/main/pg_hba.conf
            systemctl reload postgresql; sleep 0.5; not pg 'SELECT 1'",
            ),
            define![tuning("work_mem = 8MB"), service("postgresql").running()],
            Apply,
            define![tuning("work_mem = 8XB"), service("postgresql").running()],
            Run("apply", 4, "contains errors"),
            define![tuning("max_wal_senders = 6"), service("postgresql").running()],
            Run("apply", 4, "without restarting"),
            Sh(
                "cd /etc/postgresql/15/main; echo 'log_destination = syslog' >>postgresql.conf
            systemctl stop postgresql; : >/var/log/postgresql/postgresql-15-main.log; systemctl start postgresql",
            ),
            Run("apply", 4, "allow one of them"),
            Sh(
                "cd /etc/postgresql/15/main; grep 8MB conf.d/site.conf; sed -i 1d pg_hba.conf; systemctl stop postgresql",
            ),
        ],
    ),
    (
        "service_follows_its_unit",
        &[
            define![speaker("app", "one"), service("app").running()],
            Apply,
            define![speaker("app", "two"), service("app").running()],
            Run("plan", 0, "restart"),
            Apply,
            Sh("grep -x two /run/app.said; systemctl show -P MainPID app >/run/pid"),
            define![
                speaker("app", "two")
                    .unit("Description", "Speaker")
                    .wanted_by("multi-user.target"),
                service("app").running()
            ],
            Apply,
            Sh("systemctl show -P MainPID app | cmp /run/pid"),
            define![
                speaker("app", "two"),
                unit_file("app.service")
                    .drop_in("extra")
                    .service("Environment", "EXTRA=more"),
                service("app").running()
            ],
            Apply,
            Sh("grep -x 'two more' /run/app.said"),
            define![speaker("app", "two"), service("app").running()],
            Run("apply --prune", 0, ""),
            Sh("grep -x two /run/app.said"),
        ],
    ),
    (
        "service_follows_the_files_of_its_unit",
        &[
            define![
                speaker("env", "is").service("EnvironmentFile", "/srv/env"),
                file("/srv/env").content("EXTRA=old\n"),
                service("env").running()
            ],
            Apply,
            define![
                speaker("env", "is").service("EnvironmentFile", "/srv/env"),
                file("/srv/env").content("EXTRA=new\n"),
                service("env").running()
            ],
            Apply,
            Sh("grep -x 'is new' /run/env.said"),
        ],
    ),
    (
        "restart_by_hand_stays_pending",
        &[
            define![speaker("db", "one"), service("db").running().restart_by_hand()],
            Apply,
            define![speaker("db", "two"), service("db").running().restart_by_hand()],
            Run("apply", 0, ""),
            Run("status", 0, "pending"),
            Run("apply", 0, ""),
            Run("pending", 0, "service[db]"),
            Sh("grep -x one /run/db.said; systemctl restart db"),
            Unchanged,
            Run("pending", 0, ""),
            super::Step::Lacks("service[db]"),
        ],
    ),
    (
        "job_is_not_repeated",
        &[
            define![
                unit_file("job.service")
                    .service("Type", "oneshot")
                    .service("RemainAfterExit", "yes")
                    .exec_start(["/bin/mkdir", "/run/first"]),
                service("job").running()
            ],
            Apply,
            define![
                unit_file("job.service")
                    .service("Type", "oneshot")
                    .service("RemainAfterExit", "yes")
                    .exec_start(["/bin/mkdir", "/run/second"]),
                service("job").running()
            ],
            Apply,
            Sh("test ! -e /run/second"),
        ],
    ),
    (
        "socket_moves_to_its_new_port",
        &[
            Sh("packages iproute2; unit door 'exec sleep infinity'"),
            define![socket("8071"), service("door.socket").running()],
            Apply,
            define![socket("8072"), service("door.socket").running()],
            Apply,
            Sh("ss -Hltn >/run/ports; grep :8072 /run/ports; not grep :8071 /run/ports"),
        ],
    ),
    (
        "nginx_serves_its_new_site",
        &[
            Sh("packages nginx-light curl; systemctl start nginx"),
            define![site("one"), service("nginx").running()],
            Apply,
            Sh("systemctl show -P MainPID nginx >/run/pid"),
            define![site("two"), service("nginx").running()],
            Apply,
            Sh("curl -s 127.0.0.1:8080 | grep two; systemctl show -P MainPID nginx | cmp /run/pid"),
        ],
    ),
    (
        "service_follows_its_package",
        &[
            Sh(r"for version in 1 2 3; do
                mkdir -p /run/d$version/DEBIAN /run/d$version/lib/systemd/system /run/d$version/usr/share; cd /run/d$version
                printf 'Package: teller\nVersion: %s\nArchitecture: all\nMaintainer: a\nDescription: a\n' $version >DEBIAN/control
                printf '[Service]\nExecStart=/bin/sh /usr/share/teller\n' >lib/systemd/system/teller.service
                echo echo $version '>/run/teller.said; exec sleep infinity' >usr/share/teller
                dpkg-deb -b . /srv/teller$version.deb
            done"),
            define![
                package("teller").from_file("/srv/teller1.deb"),
                service("teller").running()
            ],
            Apply,
            define![
                package("teller").from_file("/srv/teller2.deb"),
                service("teller").running()
            ],
            Apply,
            Sh("grep -x 2 /run/teller.said"),
            Sh(r"mkdir /srv/teller; cd /srv/teller; cp ../teller3.deb .
                { dpkg-deb -f teller3.deb; printf 'Filename: ./teller3.deb\nSize: %s\nSHA256: %.64s\n' $(stat -c %s *.deb) $(sha256sum <teller3.deb | cut -c-64); } >Packages
                echo 'deb [trusted=yes] file:/srv/teller ./' >/etc/apt/sources.list.d/teller.list; apt-get update -qq
                unit bystander 'exec sleep infinity'; systemctl start bystander"),
            define![
                package_upgrade(),
                service("teller").running(),
                service("bystander").running()
            ],
            Run("apply", 0, "service[teller]"),
            super::Step::Lacks("service[bystander]"),
            Sh("grep -x 3 /run/teller.said; rm /etc/apt/sources.list.d/teller.list /var/cache/mesos-iac-package-lists"),
        ],
    ),
    (
        "timer_runs",
        &[
            define![
                unit_file("backup.service").exec_start(["/bin/true"]),
                timer("backup").on_calendar("daily")
            ],
            Apply,
            Sh("systemctl is-active backup.timer; systemctl is-enabled backup.timer"),
        ],
    ),
    (
        "overridden_setting_of_sshd_fails",
        &[
            Sh("echo 'MaxAuthTries 9' >/etc/ssh/sshd_config.d/10-cloud.conf"),
            define![line("/etc/ssh/sshd_config").content("MaxAuthTries 3")],
            Run("apply", 4, "is not in force"),
            Run("apply", 4, "is not in force"),
            Sh("rm /etc/ssh/sshd_config.d/10-cloud.conf"),
            Run("apply", 0, ""),
        ],
    ),
    (
        "job_of_an_unknown_user_fails",
        &[
            Sh("mkdir -p /etc/cron.d"),
            define![cron_job("report").schedule("0 3 * * *").command("true").user("nosuch")],
            Run("apply", 4, "nosuch"),
        ],
    ),
    (
        "latest_package_gets_fresh_lists",
        &[
            Sh(
                "packages hello; backports; sed -i /NotAutomatic/d /srv/backports/Release
            find /var/lib/apt /var/cache/apt -exec touch -h -d '90 days ago' {} +",
            ),
            define![package("hello").latest()],
            Apply,
            Sh("dpkg-query -W hello | grep 99"),
        ],
    ),
];
