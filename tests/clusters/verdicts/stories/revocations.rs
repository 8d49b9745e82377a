//! Access that leaves the definition.

use super::Step::{Apply, Lacks, Run, Sh, Unchanged};
use super::{KEY, NOTHING, PRUNE, Story, password};
use mesos_iac::prelude::*;

const NEW_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f new";

fn on_orders(user: &str, privileges: &[&str]) -> impl Declare {
    postgres_privileges(user, "shop")
        .on_all_tables("public")
        .grant(privileges.iter().copied())
}

fn login(user: &str) -> impl Declare {
    postgres_user(user).password(&password())
}

fn reading(user: &str) -> impl Declare {
    postgres_privileges(user, "till")
        .on_all_tables("public")
        .grant(["SELECT"])
}

/// Returns the file that names the login of `till`.
fn named(user: &str) -> impl Declare {
    file("/etc/till.conf").content(user)
}

/// Returns a service that uses its old login when it stops.
fn till() -> mesos_iac::kinds::ServiceBuilder {
    service("till").running()
}

pub(super) const STORIES: &[Story] = &[
    ("leaver_loses_key_and_sudo", &[
        define![
            user("lea").create_home().password(password()),
            authorized_key("lea", KEY),
            sudo_rule("lea").user("lea").command("ALL").no_password()
        ],
        Apply,
        Sh("runuser -u lea -- sudo -n true; echo work >/home/lea/notes"),
        NOTHING,
        Run("plan --detailed-exitcode", 2, "access["),
        Apply,
        Sh("not runuser -u lea -- sudo -n true; not grep -s anna /home/lea/.ssh/authorized_keys
            not has_password lea hunter2; not is_admitted lea; grep work /home/lea/notes"),
        define![user("lea").create_home().password(password())],
        Apply,
        Sh("has_password lea hunter2; is_admitted lea"),
    ]),
    ("newcomer_gets_no_id_of_a_leaver", &[
        // The IDs of the user and of its group differ.
        Sh("groupadd -g 3004 gone; useradd -m -u 3002 -g gone gone; useradd -u 3001 -g users stays; groupadd -g 3003 stays; userdel gone"),
        define![user("newcomer").create_home()],
        Apply,
        Sh("test $(stat -c %U:%G /home/gone) = UNKNOWN:UNKNOWN; userdel -r newcomer"),
        define![group("newcomers")],
        Apply,
        Sh("test $(stat -c %G /home/gone) = UNKNOWN; useradd -m -u 2500 back; userdel back"),
        define![user("back"), user("fixed").uid(3004)],
        Apply,
        Sh("test $(stat -c %G /home/gone) = UNKNOWN; test $(stat -c %U:%G /home/back) = back:back"),
    ]),
    ("replaced_key_is_gone", &[
        Sh("useradd -m kim; install -d -o kim /home/kim/.ssh; ssh-keygen -qN '' -C own -t ed25519 -f /run/own
            install -o kim -m 600 /run/own.pub /home/kim/.ssh/authorized_keys"),
        define![authorized_key("kim", KEY)],
        Apply,
        define![authorized_key("kim", NEW_KEY)],
        Apply,
        Sh("cd /home/kim/.ssh; test \"$(cut -d' ' -f3 authorized_keys | xargs)\" = 'own new'"),
        // The host had this key before the first run, and an unrelated resource fails.
        Sh("find /var/lib/mesos-iac -mindepth 1 -maxdepth 1 ! -name agents -exec rm -r {} +"),
        Run("apply", 0, ""),
        define![command(["false"]).on_every_apply()],
        Run("apply", 4, "access["),
        Sh("cd /home/kim/.ssh; test \"$(cut -d' ' -f3 authorized_keys | xargs)\" = own"),
    ]),
    ("adopted_key_keeps_its_options", &[
        Sh("useradd -m bot; install -d -m 700 -o bot /home/bot/.ssh; cd /home/bot/.ssh
            echo 'restrict,command=\"id\" ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna' >authorized_keys
            chown bot: authorized_keys; chmod 600 authorized_keys"),
        define![authorized_key("bot", KEY)],
        Run("apply", 0, ""),
        Unchanged,
        Sh("grep '^restrict,command=' /home/bot/.ssh/authorized_keys"),
    ]),
    ("deleted_options_of_a_user_are_undone", &[
        define![user("max").groups(["sudo", "adm"]).password(password())],
        Apply,
        define![user("max")],
        Apply,
        Sh("test \"$(id -Gn max)\" = max; not has_password max hunter2; is_admitted max"),
    ]),
    ("moved_membership_stays", &[
        define![user("mia").groups(["adm"])],
        Apply,
        define![user("mia"), group_member("adm", "mia")],
        Run("apply", 0, ""),
        Lacks("access["),
        Sh("id -Gn mia | grep adm"),
        define![user("mia")],
        Apply,
        Sh("test \"$(id -Gn mia)\" = mia"),
    ]),
    ("forgotten_access_stays", &[
        Sh("useradd eve"),
        define![group_member("adm", "eve")],
        Apply,
        NOTHING,
        Run("forget group-member[adm:eve]", 0, ""),
        Unchanged,
        Sh("id -Gn eve | grep adm"),
    ]),
    ("absent_user_with_a_service_loses_its_login", &[
        Sh("useradd -m busy; systemd-run -q --uid busy sleep 600"),
        define![user("busy").absent()],
        Run("apply", 4, "currently used"),
        Sh("not is_admitted busy; pkill -u busy sleep; timeout 9 sh -c 'while pgrep -u busy; do sleep 0.1; done'"),
        Apply,
        Sh("not id busy"),
    ]),
    ("stock_rule_of_sudo_returns", &[
        Sh("useradd -G sudo adam; groupadd -f wheel; useradd -G wheel will
            echo '# %wheel ALL=(ALL) ALL' >>/etc/sudoers; cp /etc/sudoers /run/stock"),
        define![
            line("/etc/sudoers").matching("^%sudo").content("%sudo ALL=(ALL) NOPASSWD: /bin/true"),
            line("/etc/sudoers").matching("%wheel").content("%wheel ALL=(ALL) NOPASSWD: ALL"),
            line("/etc/sudoers").content("%admin ALL=(ALL) ALL"),
            line("/etc/sudoers").content("root\tALL=(ALL:ALL) ALL")
        ],
        Apply,
        define![
            line("/etc/sudoers").matching("^%sudo").content("%sudo ALL=(ALL) NOPASSWD: ALL"),
            line("/etc/sudoers").matching("%wheel").content("%wheel ALL=(ALL) NOPASSWD: ALL")
        ],
        Apply,
        Sh("runuser -u adam -- sudo -n id; runuser -u will -- sudo -n id"),
        define![line("/etc/sudoers").matching("^%sudo.*ALL").content("%sudo ALL=(ALL) NOPASSWD: /bin/ls")],
        Apply,
        NOTHING,
        Apply,
        Sh("diff /run/stock /etc/sudoers; not runuser -u adam -- sudo -n id; sudo -lU adam | grep '(ALL : ALL) ALL'"),
        Sh("echo '%wheel ALL=(root) NOPASSWD: /bin/ls' >>/etc/sudoers"),
        define![line("/etc/sudoers").content("%wheel ALL=(root) NOPASSWD: /bin/ls")],
        Run("apply", 0, ""),
        NOTHING,
        Apply,
        Sh("diff /run/stock /etc/sudoers"),
    ]),
    ("denial_outlasts_the_rule_beside_it", &[
        Sh("useradd ada; useradd bob; echo 'bob ALL=NOPASSWD: ALL' >/etc/sudoers.d/a-bob"),
        define![sudo_rule("mixed").line("bob ALL=!/usr/bin/id").user("ada").command("ALL").no_password()],
        Apply,
        NOTHING,
        Apply,
        Sh("not runuser -u ada -- sudo -n true; runuser -u bob -- sudo -n true; not runuser -u bob -- sudo -n id"),
        PRUNE,
        Sh("test ! -e /etc/sudoers.d/mixed"),
    ]),
    ("old_login_outlasts_the_restart_of_its_client", &[
        Sh("packages postgresql; systemctl start postgresql; pg 'CREATE DATABASE till'; pg 'CREATE TABLE orders (n int)' till
            printf '[Service]\nExecStart=sleep 600\nExecStop=/srv/flush\n' >/etc/systemd/system/till.service
            printf '#!/bin/sh\nPGPASSWORD=hunter2 psql -h 127.0.0.1 -U $(cat /run/login) till -c \"TABLE orders\" && cp /etc/till.conf /run/login' >/srv/flush
            chmod +x /srv/flush; printf first >/run/login"),
        define![login("first"), reading("first"), named("first"), till()],
        Apply,
        define![login("second"), reading("second"), named("second"), till()],
        PRUNE,
        Sh("grep second /run/login; test -z \"$(pg \"SELECT 1 FROM pg_roles WHERE rolname = 'first'\")\""),
        define![login("third"), reading("third"), named("third"), till().restart_by_hand()],
        Run("plan", 0, "until its pending restart"),
        Run("apply --prune", 0, "until its pending restart"),
        Sh("systemctl restart till; grep third /run/login"),
        Apply,
        Sh("not env PGPASSWORD=hunter2 psql -h 127.0.0.1 -U second till -c 'SELECT 1'; systemctl stop till postgresql"),
    ]),
    ("acl_entry_is_revoked", &[
        Sh("packages acl; useradd ida; install -m 600 /etc/hostname /srv/ledger"),
        define![acl("/srv/ledger", "user:ida:r")],
        Apply,
        Sh("runuser -u ida cat /srv/ledger"),
        NOTHING,
        Apply,
        Sh("not runuser -u ida cat /srv/ledger"),
    ]),
    ("narrowed_port_is_closed_and_denial_stays", &[
        Sh("packages ufw; ufw allow 22/tcp; ufw --force enable"),
        define![ufw_rule().allow().port("5432/tcp"), ufw_rule().deny().from("203.0.113.9")],
        Apply,
        define![ufw_rule().allow().port("5432/tcp").from("10.0.0.0/8")],
        Apply,
        Sh("iptables -S ufw-user-input >/run/rules; test $(grep -c 5432 /run/rules) = 1
            grep '10.0.0.0/8.*5432' /run/rules; grep 203.0.113.9 /run/rules"),
        define![ufw_rule().deny().from("203.0.113.7"), ufw_rule().allow().port("22/tcp")],
        Apply,
        Sh("iptables -S ufw-user-input | grep -m1 -e 203.0.113.7 -e 'dport 22' | grep DROP; ufw disable"),
    ]),
    ("postgres_rights_follow_the_definition", &[
        Sh("packages postgresql; systemctl start postgresql; pg 'CREATE DATABASE shop'; pg 'CREATE TABLE orders (n int)' shop"),
        define![postgres_user("clerk").superuser(true).password(&password()), on_orders("clerk", &["SELECT", "DELETE"])],
        Apply,
        define![postgres_user("clerk").password(&password()), on_orders("clerk", &["SELECT"])],
        Apply,
        Sh("export PGPASSWORD=hunter2; ask='psql -h 127.0.0.1 -U clerk shop -c'; $ask 'TABLE orders'; not $ask 'DELETE FROM orders'"),
        // An owner needs no grant.
        Sh("pg 'CREATE TABLE own (n int); ALTER TABLE own OWNER TO clerk' shop"),
        define![postgres_user("clerk").password(&password())],
        Apply,
        Sh("export PGPASSWORD=hunter2; ask='psql -h 127.0.0.1 -U clerk shop -c'; $ask 'TABLE own'; not $ask 'TABLE orders'
            pg 'DROP TABLE own' shop"),
        Sh("systemd-run -qu pg-session -E PGPASSWORD=hunter2 psql -h 127.0.0.1 -U clerk shop -c 'SELECT pg_sleep(600)'
            until pg 'TABLE pg_stat_activity' | grep 'clerk.*pg_sleep'; do systemctl is-active pg-session; sleep 0.1; done"),
        NOTHING,
        Apply,
        Sh("not env PGPASSWORD=hunter2 psql -h 127.0.0.1 -U clerk shop -c 'SELECT 1'
            timeout 9 sh -c 'while systemctl is-active pg-session; do sleep 0.1; done'"),
        PRUNE,
        Sh("test -z \"$(pg \"SELECT 1 FROM pg_roles WHERE rolname = 'clerk'\")\"; systemctl stop postgresql"),
    ]),
    ("mariadb_rights_follow_the_definition", &[
        Sh("packages mariadb-server; systemctl start mariadb; my 'CREATE DATABASE shop; CREATE TABLE shop.orders (n int)'"),
        define![mysql_user("clerk").password(&password()), mysql_privileges("clerk", "shop").grant(["ALL"])],
        Apply,
        define![mysql_user("clerk").password(&password()), mysql_privileges("clerk", "shop").grant(["SELECT"])],
        Apply,
        Sh("ask='mysql -u clerk -phunter2 shop -e'; $ask 'SELECT * FROM orders'; not $ask 'DELETE FROM orders'"),
        Sh("systemd-run -qu session mysql -u clerk -phunter2 shop -e 'SELECT SLEEP(600)'
            until my 'SHOW PROCESSLIST' | grep 'clerk.*SLEEP'; do systemctl is-active session; sleep 0.1; done"),
        NOTHING,
        Apply,
        Sh("not mysql -u clerk -phunter2 -e 'SELECT 1'; timeout 9 sh -c 'while systemctl is-active session; do sleep 0.1; done'"),
        define![mysql_user("clerk").password(&password())],
        Apply,
        Sh("mysql -u clerk -phunter2 -e 'SELECT 1'; systemctl stop mariadb"),
    ]),
];
