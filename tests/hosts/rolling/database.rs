//! Tests the example `replicated_database` while a client commits rows.

use super::example::{TIME_LIMIT, assert_converged, build_example_program};
use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::program::{FinishedRun, Program};
use std::collections::BTreeSet;

pub(crate) const HOSTS: [&str; 5] = [
    "test:database12",
    "db-1:database12",
    "db-2:database12",
    "db-3:database12",
    "spare:database12",
];
pub(crate) const TESTS: &[Test] = &[("changes_lose_no_committed_row", changes_lose_no_committed_row)];

/// A password that YAML, SQL and `.pgpass` must each escape.
const NEW_PASSWORD: &str = r#"it's: a "$ecret\#1"#;
const BROKEN_FILE: &str = "company.environment_file=/etc/missing";

/// Inserts numbers through the proxy at `$1`, and logs those that the server has confirmed.
const CLIENT: &str = r#"n=0
while sleep 0.2; do
    n=$((n + 1))
    PGPASSWORD=shop PGCONNECT_TIMEOUT=2 timeout 20 /usr/lib/postgresql/15/bin/psql -qh "$1" -p 5000 -U shop \
        -c "INSERT INTO orders VALUES ($n)" && echo $n >>/run/committed
done
"#;

fn query(host: &Host<'_>, database: &str, sql: &str) -> String {
    host.sh(&format!(
        "cd / && runuser -u postgres -- psql -At {database} -c \"{sql}\""
    ))
}

#[track_caller]
fn apply(program: &Program<'_>, options: &[&str], status: i32) -> FinishedRun {
    let words = [&["apply"], options].concat();
    program.start(&words).wait_at_most(5 * TIME_LIMIT).expect(status)
}

fn with_passwords<'b>(program: Program<'b>, password: &str) -> Program<'b> {
    program
        .with_env_var("SUPERUSER_PASSWORD", &format!("{password}!"))
        .with_env_var("REPLICATION_PASSWORD", password)
        .with_env_var("SHOP_PASSWORD", "shop")
}

fn find_leader<'h, 'b>(members: &[&'h Host<'b>]) -> &'h Host<'b> {
    let leads = |host: &&&Host<'_>| query(host, "postgres", "SELECT pg_is_in_recovery()").trim() == "f";
    members.iter().find(leads).unwrap()
}

/// Asserts that both replicas stream, that the client commits, and that each member has all committed rows.
#[track_caller]
fn assert_replicated(client: &Host<'_>, members: &[&Host<'_>]) -> usize {
    let streams = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
    // A replica needs a few seconds to follow a new leader.
    eventually("two replicas", TIME_LIMIT, || {
        query(find_leader(members), "postgres", streams).trim() == "2"
    });

    let read = || client.sh("touch /run/committed && cat /run/committed");
    let before = read().len();
    eventually("new commits", TIME_LIMIT, || read().len() > before);
    let committed = read();
    for member in members {
        eventually(&format!("all rows on {}", member.name), TIME_LIMIT, || {
            let rows = query(member, "shop", "SELECT * FROM orders");
            let rows: BTreeSet<&str> = rows.lines().collect();
            committed.lines().all(|row| rows.contains(row))
        });
    }
    committed.lines().count()
}

fn changes_lose_no_committed_row(host: &Host<'_>) {
    let all = host.all_in_group();
    let [staging, one, two, three, spare] = &all[..] else {
        panic!("the group must have five hosts")
    };
    let (members, address) = ([one, two, three], |host: &Host<'_>| {
        host.bed.address(host.name).to_owned()
    });
    let names = ["test", "db-1", "db-2", "db-3"];
    let program = with_passwords(build_example_program(host, "replicated_database", &names), "first");

    apply(&program, &[], 0);
    assert_converged(&program);
    assert!(!one.sh("cat /etc/haproxy/haproxy.cfg").contains(&address(staging)));
    query(
        find_leader(&members),
        "shop",
        "SET ROLE shop; CREATE TABLE orders (id int)",
    );
    host.bed
        .write_file(staging.name, "/run/client", "755", CLIENT.as_bytes());
    staging.sh(&format!("systemd-run --unit client sh /run/client {}", address(one)));
    assert_replicated(staging, &members);

    // A setting and both passwords change in one run.
    let program =
        with_passwords(program, NEW_PASSWORD).with_options(["--set", r#"patroni.parameters={"work_mem":"8MB"}"#]);
    apply(&program, &[], 0);
    assert_replicated(staging, &members);
    let leader = address(find_leader(&members));
    let logs_in = |password: &str| {
        host.bed
            .write_file(two.name, "/run/password", "600", password.as_bytes());
        two.succeeds(&format!(
            "PGPASSWORD=$(cat /run/password) psql -h {leader} -U postgres -c 'SELECT 1'"
        ))
    };
    assert!(logs_in(&format!("{NEW_PASSWORD}!")) && !logs_in("first!"));
    assert!(
        members
            .iter()
            .all(|member| query(member, "postgres", "SHOW work_mem").trim() == "8MB")
    );
    assert_converged(&program);

    // A wrapper's broken file stops in staging. In production, it reaches one replica.
    let has_file = |host: &&&Host<'_>| host.succeeds("test -e /etc/systemd/system/patroni.service.d/company.conf");
    apply(&program, &["--set", BROKEN_FILE], 4)
        .assert_output_contains("Failed to load environment files")
        .assert_output_contains("environment staging goes first");
    let in_production = [
        "--set",
        BROKEN_FILE,
        "--limit",
        "environment=production",
        "--keep-failed",
    ];
    apply(&program, &in_production, 4);
    assert_eq!(members.iter().filter(has_file).count(), 1);
    apply(&program, &[], 0);
    assert_eq!(members.iter().filter(has_file).count(), 0);
    assert_replicated(staging, &members);

    // Another machine takes the place of db-3.
    three.sh("systemctl stop patroni etcd haproxy");
    let tables = names.iter().zip([staging, one, two, spare]);
    let tables = tables.map(|(name, host)| format!("[host.{name}]\naddress = \"{}\"\n", address(host)));
    host.bed
        .write_temp_file("replicated_database.toml", tables.collect::<String>());
    let left = format!("http://{}:2380: member", address(three));
    program.run(&["plan"], 0).assert_output_contains(&left);
    apply(&program, &[], 0);
    assert_eq!(spare.sh("etcdctl member list").matches("started").count(), 3);
    let committed = assert_replicated(staging, &[one, two, spare]);
    assert_converged(&program);
    println!("database: {committed} rows committed, 0 of them lost");
}
