//! Life cycle tests for PostgreSQL and MariaDB.

use super::CASES;
use super::life_cycle::{LifeCycle, Pruning};
use crate::group::Group;
use crate::host::Host;

pub(super) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group(
                "databases",
                &["databases-1"],
                &[
                    ("postgres_life_cycle", postgres_life_cycle),
                    (
                        "postgres_keeps_data_and_md5_passwords",
                        postgres_keeps_data_and_md5_passwords,
                    ),
                    ("mariadb_life_cycle", mariadb_life_cycle),
                    ("mariadb_keeps_data_and_logins", mariadb_keeps_data_and_logins),
                    (
                        "login_uses_given_port_and_option_file",
                        login_uses_given_port_and_option_file,
                    ),
                ],
            )
            .quick_tests(&["postgres_life_cycle"]),
    ]
}

const PASSWORD: &str = "hunter2 'ä\\$";

/// Shell prelude that sets `$P` to the password, and defines functions that run SQL as the administrator.
const SHELL_PRELUDE: &str = r#"set -e; cd /; P="hunter2 'ä\\\$"
pg() { runuser -u postgres -- psql -XqAt -v ON_ERROR_STOP=1 -d "${2:-postgres}" -c "$1"; }
my() { mariadb -NBe "$1"; }
"#;

fn with_prelude(body: &str) -> String {
    format!("{SHELL_PRELUDE}{body}")
}

/// Installs both database servers and an initial database in one run, unless an earlier test has done so. The servers
/// log all statements.
fn ensure_servers_are_installed<'b>(host: &Host<'b>) -> Host<'b> {
    if !host.succeeds("command -v psql") {
        let planned = host
            .program("servers")
            .run_and_parse_report(&["plan"], 0)
            .planned_resources();
        assert_eq!(planned.len(), 6, "{planned:?}");
        host.apply("servers");
        let forget = "forget package[postgresql] package[mariadb-server] service[postgresql] service[mariadb] \
                      postgres-database[first] mysql-database[first]";
        host.program("empty").run(&forget.split(' ').collect::<Vec<_>>(), 0);
        host.sh(&with_prelude(
            r#"pg "ALTER SYSTEM SET log_statement = 'all'"; pg 'SELECT pg_reload_conf()' first
            my "USE first; SET GLOBAL general_log_file = 'all.log', GLOBAL general_log = 1""#,
        ));
    }
    host.with_env_var("DATABASE_PASSWORD", PASSWORD)
}

#[track_caller]
fn assert_password_is_not_stored(host: &Host<'_>, log: &str, statement: &str) {
    host.sh(&format!("grep -q '{statement}' {log}"));
    // A program that uploads itself has the same word in the commands of other cases.
    let search = format!("grep -rl --exclude-dir=agents hunter2 {log} /var/lib/mesos-iac || true");
    assert_eq!(host.sh(&search), "");
}

fn postgres_life_cycle(host: &Host<'_>) {
    let host = ensure_servers_are_installed(host);
    LifeCycle {
        case: "postgres",
        is_applied: &with_prelude(
            r#"PGPASSWORD=$P psql -Xw -h 127.0.0.1 -U shop shop -c 'TABLE pg_statistic LIMIT 0'
            pg "SELECT soundex('shop')" shop
            test "$(pg "SELECT rolcreatedb AND NOT rolsuper AND pg_has_role('shop', 'readers', 'member')
                AND NOT pg_has_role('shop', 'pg_monitor', 'member') AND NOT has_database_privilege('public', 'shop', 'CONNECT')
                AND has_database_privilege('readers', 'shop', 'CONNECT WITH GRANT OPTION')
                AND has_table_privilege('readers', 'pg_buffercache', 'SELECT')
                AND NOT has_table_privilege('readers', 'pg_buffercache', 'INSERT, SELECT WITH GRANT OPTION')
                FROM pg_roles WHERE rolname = 'shop'" shop)" = t
            test "$(pg 'SELECT defaclacl FROM pg_default_acl ORDER BY defaclobjtype' shop | xargs)" = '{readers=rwU/shop} {readers=r/shop}'
            test "$(pg "SELECT count(*) FROM pg_database WHERE datname = pg_get_userbyid(datdba) AND oid > 16383")" = 2"#,
        ),
        drift: &with_prelude(
            r#"pg "ALTER ROLE shop PASSWORD 'other' NOCREATEDB SUPERUSER; REVOKE readers FROM shop; GRANT pg_monitor TO shop;
                ALTER DATABASE shop OWNER TO postgres; GRANT CONNECT ON DATABASE shop TO PUBLIC;
                REVOKE GRANT OPTION FOR CONNECT ON DATABASE shop FROM readers;
                GRANT SELECT, INSERT ON pg_buffercache TO readers WITH GRANT OPTION;
                DROP EXTENSION fuzzystrmatch;
                ALTER DEFAULT PRIVILEGES FOR ROLE shop IN SCHEMA public GRANT DELETE ON TABLES TO readers WITH GRANT OPTION" shop"#,
        ),
        pruning: Pruning::Undoes(&with_prelude(
            r#"test -z "$(pg "SELECT rolname FROM pg_roles WHERE oid > 16383 AND rolname <> 'old'")"
            test -z "$(pg "SELECT datname FROM pg_database WHERE oid > 16383 AND datname <> 'first'")""#,
        )),
    }
    .verify(&host);
    assert_password_is_not_stored(&host, "/var/log/postgresql/*.log", "PASSWORD E.SCRAM-SHA-256");
}

fn postgres_keeps_data_and_md5_passwords(host: &Host<'_>) {
    let host = ensure_servers_are_installed(host);
    host.apply("postgres-data");
    host.sh(&with_prelude(
        r#"pg "CREATE TABLE orders (); CREATE USER old; ALTER DATABASE data OWNER TO old" data
        pg "ALTER USER old PASSWORD 'md5$(printf %s "${P}old" | md5sum | cut -c-32)'""#,
    ));
    let pruned = host.program("empty").run(&["apply", "--prune"], 4);
    pruned.assert_output_contains("cannot prune the database `data`: it is not empty");
    host.sh(&with_prelude("pg 'TABLE orders' data"));

    // Create a user with a line break in its name. In the list of all users, the text after the break looks like a row
    // for the user `old`. The resource that manages `old` must ignore this fake row.
    host.sh(&with_prelude(r#"pg "CREATE USER U&\"x\\000Auser\\0009old\\0009-1\"""#));
    // An MD5 hash stays as long as the server accepts it.
    let accept = |old: &str, new: &str| {
        host.sh(&format!(
            "sed -i 's/ {old}$/ {new}/' /etc/postgresql/*/main/pg_hba.conf && pg_ctlcluster 15 main reload"
        ))
    };
    let log_in = with_prelude("PGPASSWORD=$P psql -Xw -h 127.0.0.1 -U old data -c ''");
    accept("scram-sha-256", "md5");
    host.assert_converged("postgres-password");
    host.sh(&log_in);
    accept("md5", "scram-sha-256");
    let changes = host.apply("postgres-password").changed_resources(host.name);
    assert_eq!(changes, ["postgres-user[old] hash method"]);
    host.sh(&log_in);
    host.sh(&with_prelude(r#"pg "DROP USER U&\"x\\000Auser\\0009old\\0009-1\"""#));
    host.with_env_var("DATABASE_PASSWORD", "changed")
        .apply("postgres-password");
    host.sh("PGPASSWORD=changed psql -Xw -h 127.0.0.1 -U old data -c ''");

    host.apply("postgres-absent");
    assert!(!host.succeeds(&with_prelude("pg 'SET ROLE old'")));
}

fn mariadb_life_cycle(host: &Host<'_>) {
    let host = ensure_servers_are_installed(host);
    LifeCycle {
        case: "mysql",
        is_applied: &with_prelude(
            r#"shop() { MYSQL_PWD=$P mariadb --default-character-set=utf8mb4 -u shop -NBe "$1"; }
            shop 'CREATE TABLE shop_db.t (a int); DROP TABLE shop_db.t; SELECT 1 FROM mysql.db'
            if shop 'CREATE DATABASE shopXdb' || shop 'SHOW GRANTS' | grep -E 'RELOAD|GRANT OPTION'; then exit 1; fi
            shop 'SHOW GRANTS' | grep 'GRANT PROCESS, BINLOG MONITOR ON .* MAX_USER_CONNECTIONS 5'
            my 'SHOW CREATE DATABASE shop_db' | grep utf8mb4_bin
            runuser -u deploy -- mariadb -NBe 'SHOW GRANTS' | grep 'GRANT ALL PRIVILEGES ON \*.\* .* WITH GRANT OPTION'
            my "SELECT 'odd' FROM mysql.db WHERE Db = User AND Host = '10.%' AND Grant_priv = 'Y'" | grep odd"#,
        ),
        drift: &with_prelude(
            r#"my "ALTER USER shop@localhost IDENTIFIED BY 'other' WITH MAX_USER_CONNECTIONS 0;
                GRANT RELOAD ON *.* TO shop@localhost WITH GRANT OPTION; REVOKE SELECT ON mysql.db FROM shop@localhost;
                REVOKE SHUTDOWN ON *.* FROM deploy@localhost; ALTER USER deploy@localhost IDENTIFIED BY 'other';
                ALTER DATABASE shop_db CHARACTER SET latin1""#,
        ),
        pruning: Pruning::Undoes(&with_prelude(
            r#"test -z "$(my "SELECT User FROM mysql.user WHERE User IN ('shop', 'deploy') OR Host = '10.%'")"
            test -z "$(my 'SHOW DATABASES' | grep -E "shop|O'd")""#,
        )),
    }
    .verify(&host);
    assert_password_is_not_stored(&host, "/var/lib/mysql/all.log", "SET PASSWORD FOR");
}

fn mariadb_keeps_data_and_logins(host: &Host<'_>) {
    let host = ensure_servers_are_installed(host);
    host.apply("mysql-data");
    host.sh(&with_prelude(
        r#"my "CREATE TABLE data.orders (a int); CREATE USER ''@localhost, old@localhost;
            GRANT SELECT ON old_db.* TO old@localhost""#,
    ));
    let pruned = host.program("empty").run(&["apply", "--prune"], 4);
    pruned.assert_output_contains("cannot prune the database `data`: it is not empty");
    host.sh(&with_prelude("my 'SELECT * FROM data.orders'"));

    host.assert_apply_fails("mysql-no-root", "mesos-iac logs in with this account");
    host.apply("mysql-existing");
    let grants = with_prelude(
        r#"runuser -u deploy -- env MYSQL_PWD="$P" mariadb -u root -e 'SELECT 1'; my 'SHOW GRANTS FOR old@localhost'"#,
    );
    let granted = host.sh(&grants);
    assert!(granted.contains("GRANT SELECT, INSERT ON `old_db`.*"), "{granted}");
    assert!(granted.contains("TRIGGER") && !granted.contains("DROP"), "{granted}");

    host.program("empty").run(&["apply", "--prune"], 0);
    let pruned = host.sh(&grants);
    assert!(
        pruned.contains("GRANT SELECT ON `old_db`.*") && !pruned.contains("TRIGGER"),
        "{pruned}"
    );
}

fn login_uses_given_port_and_option_file(host: &Host<'_>) {
    let host = ensure_servers_are_installed(host);
    host.sh(&with_prelude(
        r#"pg_createcluster --start --port 5433 "$(ls /etc/postgresql)" second
        my "CREATE USER admin@localhost IDENTIFIED BY 'admin'; GRANT ALL ON second.* TO admin@localhost"
        printf '[client]\nuser=admin\npassword=admin\n' >/root/admin.cnf"#,
    ));
    host.apply("other-logins");
    host.sh(&with_prelude(
        "pg 'SELECT 1' 'port=5433 dbname=second'; my 'USE second'; grep 'Connect.admin@localhost' /var/lib/mysql/all.log",
    ));
    assert!(!host.succeeds(&with_prelude("pg 'SELECT 1' second")));
}
