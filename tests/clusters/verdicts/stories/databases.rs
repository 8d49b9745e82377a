//! Debian's MariaDB and PostgreSQL, and MySQL 8.4 and the newest PostgreSQL.

use super::Step::{Apply, Run, Sh, Unchanged};
use super::{NOTHING, PRUNE, Step, Story, password};
use mesos_iac::prelude::*;

const PATTERN_GRANT: &[Step] = &[
    Sh("my 'CREATE DATABASE shop_db; CREATE USER wide@localhost; GRANT SELECT, INSERT ON `shop%`.* TO wide@localhost'"),
    define![mysql_privileges("wide", "shop_db").grant(["UPDATE"])],
    Run("plan", 4, "through the pattern `shop%`"),
    Run("apply", 4, "would lose"),
    Sh("my 'SHOW GRANTS FOR wide@localhost' | not grep UPDATE"),
    define![mysql_privileges("wide", "shop_db").grant(["SELECT", "INSERT", "UPDATE"])],
    Apply,
];

const BOTH_SPELLINGS: &[Step] = &[
    Sh(
        r"my 'CREATE USER both_ways@localhost; GRANT ALL ON `a_db`.* TO both_ways@localhost; GRANT SELECT ON `a\_db`.* TO both_ways@localhost'",
    ),
    define![mysql_privileges("both_ways", "a_db").revoke(["ALL"])],
    Apply,
    Sh("my 'SHOW GRANTS FOR both_ways@localhost' | not grep _db"),
];

const VARIABLE_SPELLINGS: &[Step] = &[
    define![
        mysql_variable("sql_mode", "TRADITIONAL"),
        mysql_variable("character_set_server", "utf8")
    ],
    Apply,
    Sh("my 'SELECT @@sql_mode' | grep STRICT_ALL_TABLES"),
];

const DEFAULT_PRIVILEGE: &[Step] = &[
    Sh("pg 'CREATE USER reader; ALTER DEFAULT PRIVILEGES FOR ROLE postgres GRANT SELECT ON TABLES TO reader'"),
    define![
        postgres_privileges("reader", "postgres")
            .on_future_tables("public", "postgres")
            .revoke(["SELECT"])
    ],
    Run(
        "apply",
        4,
        "a default privilege of postgres for the whole database grants it",
    ),
];

const EXTENSION_IN_SCHEMA: &[Step] = &[
    define![
        postgres_extension("pg_trgm", "app").schema("extensions"),
        postgres_schema("extensions", "app"),
        postgres_database("app")
    ],
    Apply,
    Sh(r#"pg "SELECT extensions.show_trgm('a')" app"#),
    NOTHING,
    PRUNE,
    Sh("not pg '' app"),
];

const USER_WITH_PRIVILEGE: &[Step] = &[
    Sh("pg 'CREATE USER bound; GRANT CONNECT ON DATABASE template1 TO bound'"),
    define![postgres_user("bound").absent()],
    Run("apply", 4, "privileges for database template1"),
];

const INHERITANCE: &[Step] = &[
    Sh(
        "pg 'CREATE ROLE readers; CREATE USER bob IN ROLE readers; CREATE TABLE notes (); GRANT SELECT ON notes TO readers'",
    ),
    define![postgres_user("bob").inherit(false)],
    Apply,
    Sh("not pg 'SET ROLE bob; TABLE notes'"),
    define![postgres_user("bob").inherit(true)],
    Apply,
    Sh("pg 'SET ROLE bob; TABLE notes'"),
];

const CREATOR_OF_ROLE: &[Step] = &[
    Sh("pg 'CREATE USER mgr CREATEROLE; SET ROLE mgr; CREATE ROLE team'"),
    define![postgres_user("mgr").member_of(["team"])],
    Apply,
    Sh(r#"test $(pg "SELECT pg_has_role('mgr', 'team', 'usage')") = t"#),
];

const POSTGRES_STATEMENTS: &[Step] = &[
    Sh(r"printf '\357\273\277CREATE TABLE orders (n int);\r\nINSERT INTO orders VALUES (1)' >/srv/schema.sql"),
    define![
        postgres_statements("schema", "store")
            .from_file("/srv/schema.sql")
            .role("clerk")
            .unless("SELECT to_regclass('orders')"),
        postgres_database("store").owner("clerk"),
        postgres_user("clerk"),
    ],
    Apply,
    Sh(r#"test $(pg "SELECT tableowner FROM pg_tables WHERE tablename = 'orders'" store) = clerk"#),
    define![
        postgres_statements("broken", "store")
            .sql("DROP TABLE IF EXISTS gone; DELETE FROM orders; SELECT mistake")
            .unless("SELECT 0")
    ],
    Run("apply", 4, r#""mistake" does not exist"#),
    Sh("test $(pg 'SELECT count(*) FROM orders' store) = 1"),
    define![
        postgres_statements("endless", "store")
            .sql("SELECT 1")
            .only_if("SELECT count(*) FROM orders")
    ],
    Run("apply", 4, "every run would repeat them"),
    define![
        postgres_statements("index", "store")
            .sql("CREATE INDEX CONCURRENTLY ON orders (n)")
            .without_transaction()
            .unless("SELECT to_regclass('orders_n_idx')")
    ],
    Apply,
    define![
        postgres_statements("index", "store")
            .sql("CREATE INDEX CONCURRENTLY ON orders (n)")
            .port(5432)
            .unless("SELECT to_regclass('orders_n_idx')"),
        postgres_statements("never", "store")
            .sql("SELECT mistake")
            .only_if("SELECT 0.00; SELECT false; SELECT false::text; SELECT NULL"),
        postgres_statements("done", "store")
            .sql("SELECT mistake")
            .unless("SELECT 0.5"),
    ],
    Unchanged,
    Step::Define(|cx| {
        let table = cx.add(
            postgres_statements("table", "store")
                .sql("CREATE TABLE t (n int)")
                .unless("SELECT to_regclass('t')"),
        );
        let row = postgres_statements("row", "store").sql("INSERT INTO t VALUES (1)");
        let row = cx.add(row.unless("SELECT n FROM t").after(table));
        cx.add(
            postgres_statements("more", "store")
                .sql("UPDATE t SET n = n + 1")
                .refresh_only()
                .rerun_on(row),
        );
    }),
    Run("plan", 0, ""),
    Apply,
    Sh("test $(pg 'SELECT n FROM t' store) = 2"),
];

const MYSQL_STATEMENTS: &[Step] = &[
    define![
        mysql_statements("schema", "store")
            .sql("CREATE TABLE orders (n int)")
            .unless("SHOW TABLES LIKE 'orders'"),
        mysql_database("store")
    ],
    Apply,
    define![
        mysql_statements("row", "store")
            .sql("INSERT INTO orders VALUES (1)")
            .unless("SELECT n FROM orders")
    ],
    Apply,
    define![
        mysql_statements("row", "store")
            .sql("INSERT INTO orders VALUES (2)")
            .only_if("SELECT max(n) = 1 FROM orders")
    ],
    Apply,
    Sh("test $(my 'SELECT sum(n) FROM store.orders') = 3"),
    define![
        mysql_statements("never", "store")
            .sql("SELECT mistake")
            .only_if("SELECT 0.00; SELECT NULL; SELECT b'0'")
    ],
    Unchanged,
    // The server quotes 77 or 80 characters, which end inside of the secret.
    define![
        mysql_statements("secret", "store")
            .sql(Content::text("x".repeat(74)).and(Content::secret(password().source().clone())))
            .unless("SELECT 0")
    ],
    Run("apply", 4, "SQL syntax"),
    Step::Lacks("xhun"),
];

pub(super) const DEBIAN: &[Story] = &[
    (
        "servers_start",
        &[Sh(
            "packages postgresql mariadb-server; systemctl start postgresql mariadb; my 'SELECT 1'; pg 'SELECT 1'",
        )],
    ),
    ("postgres_runs_statements", POSTGRES_STATEMENTS),
    (
        "postgres_locale_posix_settles",
        &[
            define![
                postgres_database("posix").locale("POSIX"),
                postgres_database("half").lc_ctype("POSIX")
            ],
            Apply,
        ],
    ),
    (
        "file_that_is_no_sql_is_named",
        &[
            define![
                postgres_statements("dump", "postgres")
                    .from_file("/srv/dump")
                    .unless("SELECT 0")
            ],
            Sh("runuser -u postgres -- pg_dump -Fc >/srv/dump"),
            Run("apply", 4, "needs `pg_restore`"),
            Sh("runuser -u postgres -- pg_dump -Ft >/srv/dump"),
            Run("plan", 4, "needs `pg_restore`"),
            Sh("echo 'SELECT 1' | gzip >/srv/dump"),
            Run("apply", 4, "compressed with gzip"),
            define![
                mysql_statements("dump", "mysql")
                    .from_file("/srv/dump")
                    .unless("SELECT 0")
            ],
            Run("apply", 4, "compressed with gzip"),
        ],
    ),
    ("mariadb_runs_statements", MYSQL_STATEMENTS),
    ("mariadb_grant_hides_no_pattern", PATTERN_GRANT),
    ("mariadb_revokes_both_spellings", BOTH_SPELLINGS),
    ("mariadb_variables_settle", VARIABLE_SPELLINGS),
    (
        "mariadb_names_keep_their_case",
        &[
            Sh("my \"SET GLOBAL replicate_do_db = 'shop'\""),
            define![mysql_variable("replicate_do_db", "Shop")],
            Apply,
            Sh("my 'SELECT @@replicate_do_db' | grep -x Shop"),
        ],
    ),
    (
        "mariadb_collation_settles",
        &[
            define![mysql_database("sorted").encoding("utf8mb4").collation("uca1400_ai_ci")],
            Apply,
        ],
    ),
    (
        "mariadb_root_has_socket_login",
        &[define![mysql_user("root").unix_socket()], Unchanged],
    ),
    ("postgres_names_default_privilege", DEFAULT_PRIVILEGE),
    ("postgres_extension_follows_schema", EXTENSION_IN_SCHEMA),
    ("postgres_error_has_detail", USER_WITH_PRIVILEGE),
    ("postgres_inheritance_is_in_force", INHERITANCE),
    ("postgres_creator_becomes_member", CREATOR_OF_ROLE),
];

pub(super) const NEWEST: &[Story] = &[
    (
        "new_servers_start",
        &[Sh(
            r"start_new_databases; my 'SELECT version()' | grep '^8\.4\.'; test $(pg 'SHOW server_version_num') -ge 180000",
        )],
    ),
    ("newest_postgres_runs_statements", POSTGRES_STATEMENTS),
    ("mysql_runs_statements", MYSQL_STATEMENTS),
    ("mysql_grant_hides_no_pattern", PATTERN_GRANT),
    ("mysql_revokes_both_spellings", BOTH_SPELLINGS),
    ("mysql_variables_settle", VARIABLE_SPELLINGS),
    (
        "mysql_keyword_has_any_case",
        &[
            define![mysql_variable("transaction_isolation", "read-committed")],
            Apply,
        ],
    ),
    (
        "mysql_account_leaves_inactive_plugin",
        &[
            Sh(
                r#"my "CREATE USER app@localhost; UPDATE mysql.user SET plugin = 'mysql_native_password' WHERE User = 'app'; FLUSH PRIVILEGES""#,
            ),
            define![mysql_user("app").password(&password())],
            Apply,
            Sh("MYSQL_PWD=hunter2 mysql -u app -e 'SELECT 1'"),
        ],
    ),
    (
        "mysql_revokes_dynamic_grant_option",
        &[
            Sh("my 'CREATE USER backup@localhost; GRANT BACKUP_ADMIN ON *.* TO backup@localhost WITH GRANT OPTION'"),
            define![mysql_privileges("backup", "*").grant(["BACKUP_ADMIN"]).revoke_others()],
            Apply,
            Sh(
                "my 'SHOW GRANTS FOR backup@localhost' >/run/grants; grep BACKUP_ADMIN /run/grants; not grep OPTION /run/grants",
            ),
        ],
    ),
    (
        "mysql_socket_login_names_its_plugin",
        &[
            define![mysql_user("deploy").unix_socket()],
            Run("plan", 4, "INSTALL PLUGIN auth_socket"),
        ],
    ),
    (
        "mysql_objects_are_pruned",
        &[
            define![
                mysql_database("own"),
                mysql_user("own").password(&password()),
                mysql_privileges("own", "own").grant(["ALL"])
            ],
            Apply,
            Sh("MYSQL_PWD=hunter2 mysql -u own own -e 'CREATE TABLE t (a int); DROP TABLE t'"),
            NOTHING,
            PRUNE,
            Sh("not my 'USE own'; not my 'SHOW GRANTS FOR own@localhost'"),
        ],
    ),
    (
        "mysql_sessions_end_with_the_last_login",
        &[
            define![
                mysql_user("clerk").password(&password()),
                mysql_user("clerk").host("10.0.0.1").password(&password())
            ],
            Apply,
            Sh(
                "systemd-run -qu session -E MYSQL_PWD=hunter2 mysql -u clerk -e 'SELECT SLEEP(600)'
            until my 'SHOW PROCESSLIST' | grep 'clerk.*SLEEP'; do systemctl is-active session; sleep 0.1; done",
            ),
            NOTHING,
            Apply,
            Sh(
                "not env MYSQL_PWD=hunter2 mysql -u clerk -e 'SELECT 1'; not mysql -u clerk -e 'SELECT 1'
            timeout 9 sh -c 'while systemctl is-active session; do sleep 0.1; done'",
            ),
        ],
    ),
    ("new_postgres_names_default_privilege", DEFAULT_PRIVILEGE),
    ("new_postgres_extension_follows_schema", EXTENSION_IN_SCHEMA),
    ("new_postgres_error_has_detail", USER_WITH_PRIVILEGE),
    ("new_postgres_inheritance_is_in_force", INHERITANCE),
    ("new_postgres_creator_becomes_member", CREATOR_OF_ROLE),
    (
        "new_postgres_locale_overrides_icu",
        &[
            define![postgres_database("plain").locale("C")],
            Apply,
            Sh(r#"test $(pg "SELECT 'B' < 'a'") = f; test $(pg "SELECT 'B' < 'a'" plain) = t"#),
        ],
    ),
];
