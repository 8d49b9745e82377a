//! Tests the effect of individual resource options. Also tests that passwords never appear in program arguments. No
//! real host is needed.

use super::accounts::DeclareFn;
use crate::compile::catalogs::compile;
use mesos_iac::Ledger;
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;

const PSQL_COMMAND: [&str; 6] = [
    "psql",
    "-XqAtw",
    "-F\t",
    "-vON_ERROR_STOP=1",
    "-vVERBOSITY=terse",
    "--dbname=dbname='postgres' client_encoding=UTF8",
];

const MARIADB_COMMAND: &str = "mariadb --host=localhost --protocol=socket --batch --skip-column-names --skip-force \
                       --skip-table --binary-mode --default-character-set=utf8mb4";

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

fn password_secret() -> Secret {
    Secret::from_env("PASSWORD")
}

fn host_with_secret(value: &str) -> FakeSystem {
    FakeSystem::new().with_secret(password_secret().source().clone(), value)
}

/// Applies a declaration, which must change exactly one resource. Returns the command lines of all started programs.
#[track_caller]
fn apply(system: &FakeSystem, declaration: DeclareFn) -> Vec<String> {
    let catalog = &compile(declaration).hosts[0].catalog;
    let (mut store, options, mut events) = (Store::in_memory(), ConvergeOptions::default(), Vec::new());
    let summary = converge(catalog, system, &mut store, &options, &mut |event| events.push(event));
    assert_eq!((summary.changed, summary.failed), (1, 0), "{events:#?}");
    let commands = system.machine().commands;
    commands
        .iter()
        .map(|command| format!("{} {}", command.program(), command.arguments().join(" ")))
        .collect()
}

/// Returns the content that a declaration writes to a file.
#[track_caller]
fn written_text(file: &str, declaration: DeclareFn) -> String {
    let system = FakeSystem::new().with_file(&path(file), "");
    apply(&system, declaration);
    system.text(file).unwrap()
}

/// Returns the names of the properties that a declaration would change.
#[track_caller]
fn planned_properties(system: &FakeSystem, declaration: DeclareFn) -> Vec<String> {
    let mut plan = plan(&compile(declaration).hosts[0].catalog, system, &Ledger::default());
    match plan.resources.remove(0).planned {
        Planned::NoChange => Vec::new(),
        Planned::WouldChange(diff) => diff.changes.into_iter().map(|change| change.property).collect(),
        other => panic!("unexpected plan: {other:?}"),
    }
}

// Passwords must not be passed as arguments, because every user of a host can read the arguments of any process. The
// next three tests compare whole command lines, so they would also notice an encoded or hashed password.

#[test]
fn postgres_password_is_not_an_argument() {
    for encryption in ["md5", "scram-sha-256"] {
        let system = host_with_secret("hunter2").with_output(PSQL_COMMAND, format!("encryption\t{encryption}\n"));
        let mut commands = apply(&system, |cx| {
            _ = cx.add(postgres_user("shop").password(&password_secret()));
        });
        commands.dedup();
        assert_eq!(commands, [PSQL_COMMAND.join(" ")]);
    }
}

#[test]
fn mysql_password_is_not_an_argument() {
    for plugin in ["mysql_native_password", "caching_sha2_password"] {
        // According to the `login` row, the `mysql` client itself logs in as `shop`. For the client's own account, the
        // resource does not verify the new password after setting it. Verifying would fail here, because the fake
        // server keeps returning the same rows.
        let rows = format!("login\tshop@localhost\nplugin\t{plugin}\nuser\tshop\tlocalhost\t{plugin}\t\t0\n");
        let system = host_with_secret("hunter2").with_output(MARIADB_COMMAND.split(' '), rows);
        let mut commands = apply(&system, |cx| {
            _ = cx.add(mysql_user("shop").password(&password_secret()));
        });
        commands.dedup();
        assert_eq!(commands, [MARIADB_COMMAND]);
    }
}

#[test]
fn password_hash_of_user_is_not_an_argument() {
    let declarations: [DeclareFn; 2] = [
        |cx| _ = cx.add(user("anna").password_hash(password_secret())),
        |cx| _ = cx.add(user("anna").initial_password_hash(password_secret())),
    ];
    for declaration in declarations {
        let system = host_with_secret("$6$salt$hunter2")
            .with_file(&path("/etc/shadow"), "anna:!:::\n")
            .with_command(["chpasswd", "--encrypted"], 0);
        assert_eq!(apply(&system, declaration), ["chpasswd --encrypted"]);
    }
}

#[test]
fn sudo_rule_grants_only_the_declared_rights() {
    fn rule() -> mesos_iac::kinds::SudoRuleBuilder {
        sudo_rule("app").user("anna").command("/bin/id")
    }
    let cases: [(DeclareFn, &str); 5] = [
        (|cx| _ = cx.add(rule()), "(root)"),
        (|cx| _ = cx.add(rule().run_as("app").run_as("www")), "(app, www)"),
        (|cx| _ = cx.add(rule().run_as("ALL")), "(ALL)"),
        (|cx| _ = cx.add(rule().set_env()), "(root) SETENV:"),
        (
            |cx| _ = cx.add(rule().no_password().set_env()),
            "(root) NOPASSWD: SETENV:",
        ),
    ];
    for (declaration, rights) in cases {
        let text = written_text("/etc/sudoers.d/app", declaration);
        assert_eq!(text, format!("anna ALL={rights} /bin/id\n"));
    }
}

#[test]
fn postgres_attributes_are_compared_separately() {
    let attributes = ["createrole", "replication", "inherit", "bypassrls"];
    let all_off: DeclareFn = |cx| {
        let user = postgres_user("shop").createrole(false).replication(false);
        cx.add(user.inherit(false).bypassrls(false));
    };
    let all_on: DeclareFn = |cx| {
        let user = postgres_user("shop").createrole(true).replication(true);
        cx.add(user.inherit(true).bypassrls(true));
    };
    for granted in attributes {
        let columns = attributes.map(|name| (name == granted).to_string()).join("\t");
        let system = FakeSystem::new().with_output(
            PSQL_COMMAND,
            format!("user\tshop\t-1\t\ttrue\tfalse\tfalse\t{columns}\n"),
        );
        assert_eq!(planned_properties(&system, all_off), [granted]);
        let missing: Vec<_> = attributes.into_iter().filter(|name| *name != granted).collect();
        assert_eq!(planned_properties(&system, all_on), missing);
        assert!(planned_properties(&system, |cx| _ = cx.add(postgres_user("shop"))).is_empty());
    }
}

#[test]
fn ufw_policy_changes_only_its_direction() {
    let defaults =
        "DEFAULT_INPUT_POLICY=\"REJECT\"\nDEFAULT_OUTPUT_POLICY=\"ACCEPT\"\nDEFAULT_FORWARD_POLICY=\"DROP\"\n";
    let host = || FakeSystem::new().with_file(&path("/etc/default/ufw"), defaults);
    let cases: [(DeclareFn, &str); 2] = [
        (
            |cx| _ = cx.add(ufw().default_outgoing("deny")),
            "ufw default deny outgoing",
        ),
        (
            |cx| _ = cx.add(ufw().default_routed("allow")),
            "ufw default allow routed",
        ),
    ];
    for (declaration, command) in cases {
        let system = host().with_command(command.split(' '), 0);
        assert_eq!(apply(&system, declaration), [command]);
    }
    let current: DeclareFn = |cx| _ = cx.add(ufw().default_outgoing("allow").default_routed("deny"));
    assert!(planned_properties(&host(), current).is_empty());
}

#[test]
fn logrotate_options_become_directives() {
    let text = written_text("/etc/logrotate.d/app", |cx| {
        let rotation = logrotate("app").path("/var/log/app.log").delaycompress().copytruncate();
        let rotation = rotation.notifempty().su("app", "adm").directive("maxage 30");
        cx.add(rotation.prerotate("sync\n"));
    });
    let expected = r#""/var/log/app.log" {
    missingok
    sharedscripts
    compress
    delaycompress
    copytruncate
    notifempty
    su app adm
    maxage 30
    prerotate
sync
    endscript
}
"#;
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn absent_logrotate_removes_the_file() {
    let system = FakeSystem::new().with_file(&path("/etc/logrotate.d/app"), "old");
    apply(&system, |cx| _ = cx.add(logrotate("app").absent()));
    assert_eq!(system.text("/etc/logrotate.d/app"), None);
}

#[test]
fn auto_alternative_ends_the_manual_selection() {
    let command = "update-alternatives --auto editor";
    let group = "manual\n/usr/bin/editor\n\n/bin/ed\n10\n/bin/vi\n50\n\n";
    let system = FakeSystem::new()
        .with_file(&path("/var/lib/dpkg/alternatives/editor"), group)
        .with_file(&path("/etc/alternatives/README"), "")
        .with_command(command.split(' '), 0);
    let commands = apply(&system, |cx| _ = cx.add(alternative("editor", "/bin/ed").auto()));
    assert_eq!(commands, [command]);
}

#[test]
fn no_rename_option_allows_both_files_to_exist() {
    let command = "dpkg-divert --no-rename --local --divert /etc/issue.distrib --add /etc/issue";
    let system = FakeSystem::new()
        .with_file(&path("/etc/issue"), "local")
        .with_file(&path("/etc/issue.distrib"), "packaged")
        .with_command(command.split(' '), 0);
    let commands = apply(&system, |cx| _ = cx.add(dpkg_divert("/etc/issue").no_rename()));
    assert_eq!(commands, [command]);
}
