//! Tests the examples that read values from hosts during a run. The tests share their hosts, which avoids installing
//! PostgreSQL again for each test.

use super::example::{
    TIME_LIMIT, assert_converged, build_example_program, enter_network_namespace, install_fake_dependencies, release_of,
};
use crate::bed::eventually;
use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[
    (
        "agents_join_fake_k3s_with_its_token",
        agents_join_fake_k3s_with_its_token,
    ),
    ("nginx_has_one_worker_per_core", nginx_has_one_worker_per_core),
    ("row_reaches_postgresql_replica", row_reaches_postgresql_replica),
    ("migration_runs_once_before_apps", migration_runs_once_before_apps),
];

/// Removes the state that the previous example stored on the hosts. Returns all hosts that these tests use.
fn clear_state_of_all_hosts<'b>(host: &Host<'b>) -> Vec<Host<'b>> {
    for host in host.all_in_group() {
        host.sh("rm -rf /var/lib/mesos-iac");
    }
    host.all_in_group()
}

fn run_sql(host: &Host<'_>, sql: &str) -> String {
    host.sh(&format!("runuser -u postgres -- psql -Atc \"{sql}\""))
        .trim()
        .to_owned()
}

fn agents_join_fake_k3s_with_its_token(server: &Host<'_>) {
    let hosts = clear_state_of_all_hosts(server);
    for host in &hosts {
        host.bed
            .write_file(host.name, "/usr/local/bin/k3s", "755", include_bytes!("fake-k3s.pl"));
    }
    let program = build_example_program(server, "k3s_join_token", &["server", "agent-1", "agent-2"]);
    let first = program.run(&["apply", "-v", "--parallel", "1"], 0);
    for agent in &hosts[1..] {
        let has_joined = format!("grep -x {} /run/fake-k3s-nodes", agent.bed.address(agent.name));
        eventually("joining", TIME_LIMIT, || server.succeeds(&has_joined));
        assert_eq!(agent.sh("stat -c %a /etc/k3s.yaml"), "600\n");
    }
    hosts[1].sh("rm /etc/k3s.yaml");
    let repair = program.run(&["apply", "-v", "--limit", "agent-1"], 0);
    let token = server.sh("cat /var/lib/rancher/k3s/server/node-token");
    assert!(
        ![first.stdout, first.stderr, repair.stdout, repair.stderr]
            .concat()
            .contains(token.trim())
    );
    assert_converged(&program);
}

fn nginx_has_one_worker_per_core(host: &Host<'_>) {
    let hosts = clear_state_of_all_hosts(host);
    // Make the second host appear to have one core: pin its SSH server to one CPU. Every login session inherits that
    // CPU affinity.
    let set_cores = |list: &str| hosts[1].sh(&format!("taskset -pc {list} $(systemctl show -P MainPID ssh)"));
    let all_cores = host.sh("awk '/^Cpus_allowed_list/ { printf \"%s\", $2 }' /proc/self/status");
    set_cores(all_cores.split([',', '-']).next().unwrap());
    let program = build_example_program(host, "nginx_workers", &["web-1", "web-2"]);
    let expect_workers = |host: &Host<'_>, count: &str| {
        eventually("the workers", TIME_LIMIT, || {
            host.sh("pgrep -cf '^nginx: worker' || true") == count
        });
    };
    program.run(&["apply"], 0);
    expect_workers(host, &host.sh("nproc"));
    expect_workers(&hosts[1], "1\n");

    set_cores(&all_cores);
    program.run(&["apply"], 0);
    expect_workers(&hosts[1], &host.sh("nproc"));
    assert_converged(&program);
}

fn row_reaches_postgresql_replica(primary: &Host<'_>) {
    let replica = &clear_state_of_all_hosts(primary)[1];
    for host in [primary, replica] {
        install_fake_dependencies(host, "libllvm14, locales-all");
    }
    let program = build_example_program(primary, "postgresql_replica", &["db-1", "db-2"]);
    program.run(&["plan", "--detailed-exitcode"], 2);
    program.start(&["apply"]).wait_at_most(4 * TIME_LIMIT).expect(0);
    run_sql(primary, "CREATE TABLE items AS SELECT 'teapot' AS name");
    eventually("replication", TIME_LIMIT, || {
        run_sql(replica, "SELECT to_regclass('items')") == "items"
    });
    assert_eq!(
        run_sql(replica, "SELECT name, pg_is_in_recovery() FROM items"),
        "teapot|t"
    );
    assert!(run_sql(replica, "SELECT conninfo FROM pg_stat_wal_receiver").contains("sslmode=verify-ca"));
    assert_converged(&program);
}

fn migration_runs_once_before_apps(database: &Host<'_>) {
    let apps = &clear_state_of_all_hosts(database)[1..];
    enter_network_namespace(database);
    let expect_release = |release| {
        for app in apps {
            eventually("the release", TIME_LIMIT, || {
                release_of(app).as_deref() == Some(release)
            });
            let started = app.sh("systemctl show --timestamp=us+utc -P ExecMainStartTimestamp app | cut -c 5-");
            let earlier = format!("SELECT count(*) FROM migrations WHERE at < '{started}'");
            assert_eq!(run_sql(database, &earlier), release);
        }
    };
    let program = build_example_program(database, "schema_migration", &["db", "app-1", "app-2"]);
    program.run(&["apply"], 0);
    expect_release("1");

    let program = program.with_options(["--set", "orders.release=2"]);
    run_sql(database, "ALTER TABLE orders ADD COLUMN quantity text");
    program.run(&["apply"], 4).assert_output_contains("already exists");
    expect_release("1");

    run_sql(database, "ALTER TABLE orders DROP COLUMN quantity");
    program.run(&["apply"], 0);
    // This check also proves that the migration is not repeated. A second migration would fail, because the new column
    // already exists.
    assert_converged(&program);
    expect_release("2");
}
