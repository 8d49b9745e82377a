//! Tests the cache that lets the checks of several resources share the output of one program call. A run must clear the
//! cache after it changes something or waits.

use crate::compile::catalogs::compile;
use mesos_iac::Ledger;
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use std::time::Duration;

const MAX_OBJECTS: usize = 50;

const PYTHON_PATH_QUERY: [&str; 4] = ["python3", "-B", "-c", "import sys; print('\\n'.join(sys.path))"];

/// Returns a fake host that already has every object that [`declare_objects`] declares. Its programs print fixed
/// output.
fn fake_host() -> FakeSystem {
    let psql = |database: &str| {
        let database = format!("--dbname=dbname='{database}' client_encoding=UTF8");
        [
            "psql",
            "-XqAtw",
            "-F\t",
            "-vON_ERROR_STOP=1",
            "-vVERBOSITY=terse",
            &database,
        ]
        .map(str::to_owned)
    };
    let mariadb = "mariadb --host=localhost --protocol=socket --batch --skip-column-names --skip-force --skip-table \
                   --binary-mode --default-character-set=utf8mb4";
    let rows = |fixed: &str, rows: &str| {
        let numbered = (0..MAX_OBJECTS).map(|n| rows.replace('#', &n.to_string()));
        numbered.fold(fixed.to_owned(), |all, rows| all + &rows)
    };
    let server = rows("database\tshop\n", "user\tu#\ndatabase\td#\tUTF8\tC\tC\t-1\tu#\n");
    let shop = rows(
        "known\tn\tUSAGE\nobject\tn\t\tpublic\tlist\n",
        "extension\te#\nschema\ts#\tu#\tfalse\ngrant\tlist\tu#\tUSAGE\tfalse\n",
    );
    let mysql = rows(
        "version\tMariaDB\nplugin\tunix_socket\nSelect\n",
        "v#\tON\ndatabase\td#\nuser\tu#\tlocalhost\tunix_socket\ngrant\t'u#'@'localhost'\td#\t\tSELECT\tNO\n",
    );
    let system = FakeSystem::new()
        .with_output(psql("postgres"), server)
        .with_output(psql("shop"), shop)
        .with_output(mariadb.split(' '), mysql)
        .with_output(PYTHON_PATH_QUERY, "/packages\n")
        .with_command(["true"], 0);
    (0..MAX_OBJECTS).fold(system, |system, n| {
        let record = AbsPath::new(format!("/packages/p{n}-1.0.dist-info/RECORD"));
        system.with_file(&record.unwrap(), "")
    })
}

fn declare_objects(cx: &mut Cx<'_>, count: usize) {
    cx.add(postgres_database("shop"));
    for n in 0..count {
        let (user, database) = (&format!("u{n}"), &format!("d{n}"));
        cx.add(postgres_user(user));
        cx.add(postgres_database(database).owner(user).encoding("utf-8"));
        cx.add(postgres_extension(format!("e{n}"), "shop"));
        cx.add(postgres_privileges(user, "shop").on_schema("public").grant(["USAGE"]));
        cx.add(postgres_schema(format!("s{n}"), "shop").owner(user));
        cx.add(mysql_variable(format!("v{n}"), true));
        cx.add(mysql_database(database));
        cx.add(mysql_user(user).unix_socket());
        cx.add(mysql_privileges(user, database).grant(["SELECT"]));
        cx.add(pip_package(format!("p{n}")));
    }
}

/// Returns the sorted names of the programs that the host has started.
fn started_programs(system: &FakeSystem) -> Vec<String> {
    let commands = system.machine().commands;
    let mut programs: Vec<String> = commands.iter().map(|command| command.program().to_owned()).collect();
    programs.sort();
    programs
}

/// Applies a recipe, asserts that the run succeeds, and returns the number of changed resources.
fn apply_and_count_changes(system: &FakeSystem, recipe: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> usize {
    let catalog = &compile(recipe).hosts[0].catalog;
    let (mut events, options) = (Vec::new(), ConvergeOptions::default());
    let summary = converge(catalog, system, &mut Store::in_memory(), &options, &mut |event| {
        events.push(event);
    });
    assert!(summary.is_success(), "{events:?}");
    summary.changed
}

#[test]
fn program_calls_do_not_grow_with_resource_count() {
    let expected = ["mariadb", "mariadb", "mariadb", "psql", "psql", "python3"];
    for count in [1, MAX_OBJECTS] {
        let system = fake_host();
        assert_eq!(
            apply_and_count_changes(&system, move |cx| declare_objects(cx, count)),
            0
        );
        assert_eq!(started_programs(&system), expected);

        let (system, compiled) = (fake_host(), compile(move |cx| declare_objects(cx, count)));
        let plan = plan(&compiled.hosts[0].catalog, &PlanningSystem(&system), &Ledger::default());
        let is_unchanged = plan.resources.iter().all(|one| one.planned == Planned::NoChange);
        assert!(is_unchanged, "{plan:?}");
        assert_eq!(started_programs(&system), expected);
    }
}

/// Applies a pip package, then `resource`, then another pip package. Returns how often Python was started: once if the
/// second package reused the cached output, or twice if `resource` cleared the cache.
fn count_python_queries(resource: impl Declare + Clone + Send + Sync + 'static) -> usize {
    let system = fake_host().with_file(&AbsPath::new("/same").unwrap(), "text");
    apply_and_count_changes(&system, move |cx| {
        let first = cx.add(pip_package("p0"));
        let between = cx.add(resource.clone().after(first));
        cx.add(pip_package("p1").after(between));
    });
    started_programs(&system)
        .iter()
        .filter(|name| *name == "python3")
        .count()
}

#[test]
fn cache_is_cleared_if_the_host_may_have_changed() {
    assert_eq!(count_python_queries(file("/same").content("text")), 1);
    assert_eq!(count_python_queries(file("/same").content("other")), 2);
    assert_eq!(count_python_queries(package("hello")), 2);
    assert_eq!(count_python_queries(command(["true"]).on_every_apply()), 2);
    assert_eq!(count_python_queries(command(["false"]).unless(["true"])), 2);
    let wait = wait_for().file("/same").timeout(Duration::from_secs(1));
    assert_eq!(count_python_queries(wait), 2);
}

#[test]
fn cached_output_is_unknown_after_planned_change() {
    let compiled = compile(|cx| {
        cx.add(postgres_user("u0"));
        let change = cx.add(file("/new").content("text"));
        cx.add(postgres_user("u1").after(change));
    });
    let plan = plan(&compiled.hosts[0].catalog, &fake_host(), &Ledger::default());
    assert_eq!(plan.resources[0].planned, Planned::NoChange);
    assert!(matches!(plan.resources[2].planned, Planned::Unknown { .. }), "{plan:?}");
}
