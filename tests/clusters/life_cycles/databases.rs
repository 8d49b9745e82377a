//! Test definitions for databases. Resources are deliberately declared in the wrong order, to test their automatic
//! dependencies.
#![expect(clippy::unnecessary_wraps, reason = "all cases have one signature")]

use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("servers", declare_servers),
    ("postgres", declare_postgres),
    ("postgres-data", |cx| {
        cx.add(postgres_database("data").encoding("latin1").locale("C"));
        Ok(())
    }),
    ("postgres-absent", |cx| {
        cx.add(postgres_user("old").absent());
        cx.add(postgres_database("data").absent());
        cx.add(postgres_extension("hstore", "data").absent());
        Ok(())
    }),
    ("postgres-password", |cx| {
        cx.add(postgres_user("old").password(&password()));
        Ok(())
    }),
    ("mysql", declare_mysql),
    ("mysql-data", |cx| {
        cx.add(mysql_database("data").encoding("utf8"));
        Ok(())
    }),
    ("mysql-existing", |cx| {
        cx.add(mysql_database("data").absent());
        cx.add(mysql_user("root").password(&password()));
        cx.add(mysql_user("").absent());
        cx.add(mysql_privileges("old", "old_db").grant(["INSERT"]));
        cx.add(
            mysql_privileges("old", "mysql")
                .on_table("db")
                .grant(["ALL"])
                .revoke(["DROP"]),
        );
        Ok(())
    }),
    ("other-logins", |cx| {
        cx.add(postgres_database("second").port(5433));
        cx.add(mysql_database("second").option_file("/root/admin.cnf"));
        Ok(())
    }),
    ("mysql-no-root", |cx| {
        cx.add(mysql_user("root").absent());
        Ok(())
    }),
];

/// A name that contains characters with a special meaning in SQL and in the database clients.
const SPECIAL_NAME: &str = "O'd\"d `a=b`; :é";

fn password() -> Secret {
    Secret::from_env("DATABASE_PASSWORD")
}

fn declare_servers(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(postgres_database("first"));
    cx.add(mysql_database("first"));
    cx.add(service("postgresql").running());
    cx.add(service("mariadb").running());
    cx.add(package("postgresql"));
    cx.add(package("mariadb-server").provides_unit("mariadb"));
    Ok(())
}

fn declare_postgres(cx: &mut Cx<'_>) -> Result<()> {
    let readers = || postgres_privileges("readers", "shop");
    cx.add(readers().grant(["CONNECT", "TEMP"]).with_grant_option());
    cx.add(readers().on_schema("public").grant(["ALL"]));
    cx.add(readers().on_all_tables("public").grant(["select"]).revoke_others());
    cx.add(readers().on_all_sequences("public").grant(["USAGE"]));
    cx.add(
        readers()
            .on_future_tables("public", "shop")
            .grant(["SELECT"])
            .revoke_others(),
    );
    cx.add(readers().on_future_sequences("public", "shop").grant(["ALL"]));
    cx.add(
        postgres_privileges("shop", "shop")
            .on_table("pg_catalog", "pg_statistic")
            .grant(["SELECT"]),
    );
    cx.add(postgres_privileges("PUBLIC", "shop").revoke(["ALL"]));
    cx.add(postgres_privileges("readers", SPECIAL_NAME).grant(["CREATE"]));
    cx.add(postgres_extension("pg_buffercache", "shop"));
    cx.add(postgres_extension("fuzzystrmatch", "shop"));
    cx.add(
        postgres_extension("uuid-ossp", SPECIAL_NAME)
            .schema("public")
            .version("1.1"),
    );
    cx.add(postgres_database("shop").owner("shop").connection_limit(20));
    cx.add(postgres_database(SPECIAL_NAME).owner(SPECIAL_NAME));
    cx.add(
        postgres_user("shop")
            .password(&password())
            .createdb(true)
            .superuser(false)
            .member_of(["readers"])
            .not_member_of(["pg_monitor"]),
    );
    cx.add(postgres_user(SPECIAL_NAME).connection_limit(3));
    cx.add(postgres_user("readers").login(false));
    Ok(())
}

fn declare_mysql(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(mysql_privileges("shop", "shop_db").grant(["ALL"]).revoke_others());
    cx.add(
        mysql_privileges("shop", "*")
            .grant(["process", "REPLICATION CLIENT"])
            .revoke_others(),
    );
    cx.add(mysql_privileges("shop", "mysql").on_table("db").grant(["SELECT"]));
    cx.add(
        mysql_privileges(SPECIAL_NAME, SPECIAL_NAME)
            .host("10.%")
            .grant(["SELECT"])
            .with_grant_option(),
    );
    cx.add(mysql_privileges("deploy", "*").grant(["ALL"]).with_grant_option());
    cx.add(mysql_database("shop_db").encoding("utf8mb4").collation("utf8mb4_bin"));
    cx.add(mysql_database(SPECIAL_NAME));
    cx.add(mysql_user("shop").password(&password()).connection_limit(5));
    cx.add(mysql_user(SPECIAL_NAME).host("10.%").password(&password()));
    cx.add(mysql_user("deploy").unix_socket());
    Ok(())
}
