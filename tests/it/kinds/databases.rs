//! Tests of PostgreSQL and MySQL resources. These tests need no real host.

use crate::compile::catalogs::{compile, compile_errors, resource_order};
use mesos_iac::Ledger;
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::testing::FakeHost;

fn declare_postgres(cx: &mut Cx<'_>) {
    cx.add(postgres_privileges("shop", "shop").grant(["ALL"]));
    cx.add(postgres_extension("hstore", "shop"));
    cx.add(postgres_database("shop").owner("shop"));
    cx.add(postgres_user("shop").member_of(["readers"]));
    cx.add(postgres_user("readers"));
    cx.add(service("postgresql").running());
    cx.add(package("postgresql"));
}

fn declare_mysql(cx: &mut Cx<'_>) {
    cx.add(mysql_privileges("shop", "shop").grant(["ALL"]));
    cx.add(mysql_user("shop").unix_socket());
    cx.add(mysql_database("shop"));
    cx.add(service("mariadb").running());
    cx.add(package("mariadb-server").provides_unit("mariadb"));
}

#[test]
fn database_resources_are_ordered_automatically() {
    assert_eq!(
        resource_order(&compile(declare_postgres)),
        [
            "package[postgresql]",
            "service[postgresql]",
            "postgres-user[readers]",
            "postgres-user[shop]",
            "postgres-database[shop]",
            "postgres-extension[hstore in shop]",
            "postgres-privileges[shop on shop]",
        ]
    );
    assert_eq!(
        resource_order(&compile(declare_mysql)),
        [
            "package[mariadb-server]",
            "service[mariadb]",
            "mysql-user[shop@localhost]",
            "mysql-database[shop]",
            "mysql-privileges[shop@localhost on shop.*]",
        ]
    );
}

#[test]
fn postgres_users_are_dropped_after_databases() {
    let compiled = compile(|cx| {
        cx.add(postgres_user("old").absent());
        cx.add(postgres_database("old").absent());
    });
    assert_eq!(
        resource_order(&compiled),
        ["postgres-database[old]", "postgres-user[old]"]
    );
}

#[test]
fn fake_host_without_server_does_not_fail() {
    for recipe in [declare_postgres, declare_mysql] {
        let compiled = compile(recipe);
        let system = FakeSystem::new().with_program_of("postgresql", "psql");
        let plan = plan(&compiled.hosts[0].catalog, &PlanningSystem(&system), &Ledger::default());
        for resource in &plan.resources[2..] {
            assert!(matches!(resource.planned, Planned::Unknown { .. }), "{resource:?}");
        }
        let mut host = FakeHost::new(&compiled.hosts[0]);
        assert_eq!(host.converge(&compiled.hosts[0]).failed, 0, "{:?}", host.events());
    }
}

#[test]
fn different_declarations_of_one_object_conflict() {
    let errors = compile_errors(|cx| {
        cx.add(postgres_privileges("public", "shop").grant(["CONNECT"]));
        cx.add(postgres_privileges("PUBLIC", "shop").revoke(["CONNECT"]));
    });
    assert!(errors.contains("postgres-privileges[PUBLIC on shop]"), "{errors}");
    let servers = compile(|cx| {
        cx.add(postgres_database("shop"));
        cx.add(postgres_database("shop").port(5433).absent());
    });
    assert_eq!(resource_order(&servers).len(), 2);
}

#[test]
fn invalid_declarations_are_rejected() {
    macro_rules! rejects {
        ($declaration:expr, $text:literal) => {
            let errors = compile_errors(|cx| {
                cx.add($declaration);
            });
            assert!(errors.contains($text), "{errors}");
        };
    }
    rejects!(postgres_database("é".repeat(32)), "expected 1 to 63 bytes");
    rejects!(
        postgres_database("template1").absent(),
        "one that the server does not need"
    );
    rejects!(postgres_database("a").connection_limit(-2), "expected -1 or more");
    rejects!(postgres_user("pg_own"), "does not reserve");
    rejects!(postgres_user("postgres").login(false), "logs in as this superuser");
    rejects!(postgres_user("a").member_of(["a"]), "a role other than the user");
    rejects!(postgres_extension("hstore", "a").schema(""), "invalid schema name");
    rejects!(postgres_privileges("a", "b"), "missing privileges");
    rejects!(
        postgres_privileges("a", "b").grant(["SELECT"]),
        "one of CONNECT, CREATE"
    );
    rejects!(
        postgres_privileges("a", "b").grant(["ALL"]).revoke(["all"]),
        "not in both"
    );
    rejects!(mysql_database("a\\"), "invalid database name");
    rejects!(mysql_database("mysql").absent(), "one that the server does not need");
    rejects!(mysql_database("a").option_file("my.cnf"), "my.cnf");
    rejects!(mysql_user("a"), "either `.password(…)` or `.unix_socket()`");
    rejects!(mysql_user("").unix_socket(), "invalid user name");
    rejects!(mysql_privileges("a", "b").grant(["PROCESS"]), "one of SELECT, INSERT");
    rejects!(mysql_privileges("a", "*").grant(["SELECT,INSERT"]), "expected one name");
    rejects!(mysql_privileges("a", "*").grant(["GRANT"]), "with_grant_option");
    rejects!(
        mysql_privileges("a", "*").on_table("t").grant(["ALL"]),
        "one table of one database"
    );
}

#[test]
fn default_port_is_not_part_of_the_id() {
    let id = |port: Option<u16>| {
        let compiled = compile(move |cx| {
            cx.add(port.into_iter().fold(
                postgres_database("shop"),
                mesos_iac::kinds::PostgresDatabaseBuilder::port,
            ));
        });
        resource_order(&compiled)
    };
    assert_eq!(id(Some(5432)), id(None));
    assert_ne!(id(Some(5433)), id(None));
}
