//! The example `php_company` from `lab up` to the removal of its last role, while a client writes rows.

use super::outside::{sftp_inputs, start_acme, start_receivers};
use super::{CASES, Server as _};
use crate::bed::{Bed, eventually};
use crate::builds;
use crate::host::Host;
use crate::program::{FinishedRun, Program};
use crate::testbed::Testbed;
use mesos_iac::lab::Lab;
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

const HOSTS: [(&str, &str); 4] = [
    ("web", "10.0.0.11"),
    ("db", "10.0.0.21"),
    ("monitor", "10.0.0.31"),
    ("outside", "10.0.0.99"),
];

const LAYOUT: &str = "web 10.0.0.11 account strict firewall time exporter backups blog-site shop-site
    db 10.0.0.21 account strict firewall time exporter backups blog-data shop-data redis
    monitor 10.0.0.31 account strict firewall time exporter backups prometheus alerts";

/// Like many applications, the page creates its schema in an empty database.
const ORDER_PAGE: &str = r#"<?php
$db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
$db->query('CREATE TABLE IF NOT EXISTS orders (id bigint, tax int)');
$db->query('CREATE TRIGGER IF NOT EXISTS tax BEFORE INSERT ON orders FOR EACH ROW SET NEW.tax = 1');
$db->query('INSERT orders (id) VALUES (' . ($id = hrtime(true)) . ')');
echo "$id\n";
"#;

struct Company<'b> {
    program: Program<'b>,
    layout: String,
    outside: Host<'b>,
}

impl Company<'_> {
    fn edit(&mut self, old: &str, new: &str) {
        assert!(self.layout.contains(old), "{old}");
        self.layout = self.layout.replace(old, new);
    }

    #[track_caller]
    fn run(&self, line: &str, status: i32) -> FinishedRun {
        let program = self.program.clone().with_env_var("LAYOUT", &self.layout);
        program
            .start(&line.split(' ').collect::<Vec<_>>())
            .wait_at_most(Duration::from_secs(900))
            .expect(status)
    }

    #[track_caller]
    fn assert_has_all_orders(&self, server: &Host<'_>) {
        let confirmed = self.outside.sh("cat /srv/confirmed");
        let stored = server.sh("mariadb -NB shop -e 'SELECT id FROM orders WHERE tax = 1'");

        let stored: BTreeSet<_> = stored.lines().collect();
        assert_eq!(confirmed.lines().find(|id| !stored.contains(id)), None);
    }

    #[track_caller]
    fn assert_takes_orders(&self, server: &Host<'_>) {
        let count = || self.outside.sh("wc -l </srv/confirmed");
        let before = count();
        eventually("a new order", Duration::from_secs(90), || count() != before);
        self.assert_has_all_orders(server);
    }
}

/// Creates the hosts, and applies the example as the guide of the lab does.
fn start<'b>(web: &Host<'b>, home: &Bed) -> Company<'b> {
    let (bed, outside) = (web.bed, web.outside());
    let run = |line: &str, variables: &[(&str, &str)]| {
        let mut command = Command::new(builds::clusters());
        command
            .envs([("CLUSTER", "servers"), ("ROLES", "company"), ("DEBIAN", "13")])
            .envs(variables.iter().copied());
        let output = command
            .env("MESOS_IAC_AGENT", builds::agent())
            .env("MESOS_IAC_LAB_DIR", home.path("labs"))
            .current_dir(home.path(""))
            .args(line.split(' '))
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
        );
    };
    for (release, layout) in [("13", ""), ("12", "outside 10.0.0.99")] {
        let system = Testbed::open().unwrap().system(&format!("servers{release}")).unwrap();
        let line = format!(
            "lab up --image {} --mount {}:/srv/apt",
            system.layers[0].display(),
            system.repository.display()
        );
        run(&line, &[("DEBIAN", release), ("LAYOUT", layout)]);
    }
    // The servers outside are in the lab, and need no proxy.
    web.all_in_group()
        .iter()
        .for_each(|host| drop(host.sh(": >/etc/environment")));
    outside.sh("install -D -o nosudo /root/.ssh/authorized_keys /home/nosudo/.ssh/authorized_keys");

    let acme = start_acme(&outside, web, "blog.example.org shop.example.org", 90 * 86_400);
    let inputs = format!(
        "[host.web]\nconnect = '10.0.0.11'\n[set]\n{}servers.acme.server = '{acme}'\nservers.alerts.smtp_server = '10.0.0.99:2525'\n",
        sftp_inputs(&outside)
    );
    let inputs = bed.write_temp_file("company.toml", inputs);
    let secrets = [
        ("BLOG_PASSWORD", "first-password"),
        ("SHOP_PASSWORD", "second-password"),
        ("REDIS_PASSWORD", "third-password"),
        ("BACKUP_PASSWORD", "fourth-password"),
        (
            "BACKUP_SSH_KEY",
            &std::fs::read_to_string(bed.private_key_path()).unwrap(),
        ),
        ("ALERT_WEBHOOK", &start_receivers(&outside)),
    ];
    run(&format!("apply --lab --inputs {inputs}"), &secrets);
    run(&format!("apply --lab --inputs {inputs} --detailed-exitcode"), &secrets);

    let program = web.cluster("company").with_options(["--inputs", &inputs]);
    Company {
        program: secrets
            .iter()
            .fold(program, |program, (name, value)| program.with_env_var(name, value)),
        layout: LAYOUT.to_owned(),
        outside,
    }
}

pub(super) fn company_loses_no_order(home: &Bed) {
    let bed = Bed::around(Lab::of_cluster(&home.path("labs"), "company").unwrap(), &HOSTS).unwrap();
    let all = CASES
        .first_host(&bed, "company", &HOSTS.map(|(name, _)| name))
        .all_in_group();
    let [web, db, monitor, outside] = &all[..] else {
        panic!("the lab has four hosts")
    };
    let mut company = start(web, home);
    company.run("apply --detailed-exitcode", 0);

    bed.write_file("web", "/srv/shop/order.php", "644", ORDER_PAGE.as_bytes());
    outside.sh("touch /srv/confirmed; systemd-run -q -p RuntimeMaxSec=1h sh -c \
        'while sleep 0.5; do curl -fsm 5 --cacert /srv/root.pem https://shop.example.org/order.php >>/srv/confirmed; done'");
    company.assert_takes_orders(db);
    db.sh("host-backup save");

    company.edit("db 10", "db1 10");
    company
        .run("apply --limit db1 --renamed-from db", 4)
        .assert_output_contains("this host has made backups");
    outside.sh("cd /home/nosudo/backups && mv -T db db1");
    company.run("apply", 0);
    db.sh("host-backup trial | grep 'can be restored'");
    company.assert_takes_orders(db);

    web.sh("ip address add 10.0.0.12 dev eth0 && for to in 21 31; do ip route replace 10.0.0.$to dev eth0 src 10.0.0.12; done");
    company.edit("10.0.0.11", "10.0.0.12");
    company.run("apply --prune", 0);
    company.assert_takes_orders(db);

    move_database(&mut company, web, db, monitor);

    let pool = web.pid_of("php-pool-shop");
    web.install("--reinstall php8.4-fpm");
    monitor.install("--reinstall mariadb-server");
    company.assert_takes_orders(monitor);
    assert_ne!(web.pid_of("php-pool-shop"), pool);

    web.sh("rm /srv/blog/index.php");
    company.edit("blog-site", "");
    for role in "alerts prometheus exporter blog-data backups time account strict firewall".split(' ') {
        company.edit(role, "");
        company.run("apply --prune", 0);
        company.assert_takes_orders(monitor);
    }
    monitor.sh("! grep -rs fourth-password /etc /var/lib/host-backup");
    web.sh("rm /srv/shop/*");
    for (role, status) in [("shop-site", 0), ("redis", 0), ("shop-data", 4)] {
        company.edit(role, "");
        company.run("apply --prune", status);
        company.assert_has_all_orders(monitor);
    }
}

/// Moves the database without its data, and then takes the steps of the guide.
fn move_database(company: &mut Company<'_>, web: &Host<'_>, old: &Host<'_>, new: &Host<'_>) {
    company.edit("shop-data", "");
    company.edit("alerts", "alerts shop-data");
    company
        .run("apply --prune", 4)
        .assert_output_contains("stop php-pool-shop, copy the data")
        .assert_output_contains("it starts empty");
    company.assert_takes_orders(old);
    old.sh("host-backup save && host-backup restic ls latest | grep mariadb-shop");

    web.sh("systemctl stop php-pool-shop");
    new.bed.write_file(
        new.name,
        "/root/dump",
        "600",
        old.sh("mariadb-snapshot shop dump").as_bytes(),
    );
    new.sh("cat /root/dump | mariadb-snapshot shop restore");
    company.run("apply --limit web,monitor", 0);
    company.assert_takes_orders(new);

    old.sh("mariadb -e 'DROP DATABASE shop'");
    company.run("apply --prune", 0);
}
