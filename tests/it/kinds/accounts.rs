//! Tests of group memberships, SSH keys, passwords and sudo rules. These tests need no real host.

use crate::compile::catalogs::{compile, compile_errors};
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, Sandbox};
use mesos_iac::testing::FakeHost;

const ANNA_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";
const BERT_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJq/1CzLdJuhSEsPSxKX5xUZrGpDg1104Ujoclu9YUK7 bert";
const AUTHORIZED_KEYS_PATH: &str = "/home/anna/.ssh/authorized_keys";

pub(super) type DeclareFn = fn(&mut Cx<'_>);

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

/// Applies a definition with `--prune` and asserts that no resource fails. Returns the number of changes.
fn apply(system: &dyn System, store: &mut Store, recipe: DeclareFn) -> usize {
    let options = ConvergeOptions {
        prune: true,
        ..ConvergeOptions::default()
    };
    let mut events = Vec::new();
    let catalog = &compile(recipe).hosts[0].catalog;
    let summary = converge(catalog, system, store, &options, &mut |event| events.push(event));
    assert_eq!(summary.failed, 0, "{events:?}");
    summary.changed
}

fn anna() -> mesos_iac::kinds::UserBuilder {
    user("anna").home("/home/anna").create_home()
}

#[test]
fn invalid_input_is_rejected() {
    let cases: [(DeclareFn, &str); 7] = [
        (|cx| _ = cx.add(group_member("a,b", "anna")), "user or group name"),
        (
            |cx| _ = cx.add(authorized_key("anna", &ANNA_KEY[..40])),
            "invalid SSH key",
        ),
        (
            |cx| _ = cx.add(authorized_key("anna", ANNA_KEY).option("no-ptty")),
            "invalid option \"no-ptty\"",
        ),
        (
            |cx| _ = cx.add(authorized_keys("anna", ["id_rsa.pub"])),
            "invalid SSH key",
        ),
        (
            |cx| _ = cx.add(sudo_rule("a.conf").line("Defaults use_pty")),
            "invalid sudo rule name",
        ),
        (|cx| _ = cx.add(sudo_rule("a").user("anna")), "incomplete sudo rule"),
        (
            |cx| _ = cx.add(sudo_rule("a").user("anna").command("ls")),
            "expected an absolute path",
        ),
    ];
    for (recipe, expected) in cases {
        let found = compile_errors(recipe);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn exact_list_keeps_separately_declared_entries() {
    fn declare_accounts(cx: &mut Cx<'_>) {
        cx.add(group_member("docker", "anna"));
        cx.add(authorized_key("anna", BERT_KEY));
        cx.add(authorized_keys("anna", [ANNA_KEY]));
        cx.add(anna().groups(["ops"]));
        cx.add(group("ops"));
        cx.add(group("docker"));
    }
    let directory = tempfile::tempdir().unwrap();
    let sandbox = Sandbox::open(directory.path(), &compile(declare_accounts).hosts[0].catalog, true).unwrap();
    for system in [&sandbox as &dyn System, &FakeSystem::new()] {
        let mut store = Store::in_memory();
        assert_eq!(apply(system, &mut store, declare_accounts), 6);
        assert_eq!(apply(system, &mut store, declare_accounts), 0);
        assert_eq!(system.user("anna").unwrap().unwrap().groups, ["docker", "ops"]);
        let keys = system.read(&path(AUTHORIZED_KEYS_PATH)).unwrap().unwrap();
        assert_eq!(keys, format!("{BERT_KEY}\n{ANNA_KEY}\n").as_bytes());
    }
}

#[test]
fn pruning_keeps_entries_that_moved_into_a_list() {
    let (system, mut store) = (FakeSystem::new(), Store::in_memory());
    apply(&system, &mut store, |cx| {
        cx.add(group("ops"));
        cx.add(anna());
        cx.add(group_member("ops", "anna"));
        cx.add(authorized_key("anna", ANNA_KEY));
    });
    apply(&system, &mut store, |cx| {
        cx.add(group("ops"));
        cx.add(anna().groups(["ops"]));
        cx.add(authorized_keys("anna", [ANNA_KEY]));
    });
    assert_eq!(system.user("anna").unwrap().unwrap().groups, ["ops"]);
    assert_eq!(system.text(AUTHORIZED_KEYS_PATH).unwrap(), format!("{ANNA_KEY}\n"));
}

#[test]
fn pruning_keeps_preexisting_user_with_new_home() {
    let system = FakeSystem::new();
    apply(&system, &mut Store::in_memory(), |cx| {
        cx.add(user("anna").home("/home/anna"));
    });
    let mut store = Store::in_memory();
    assert_eq!(apply(&system, &mut store, |cx| _ = cx.add(anna())), 1);
    apply(&system, &mut store, |_| {});
    assert!(system.user("anna").unwrap().is_some());
}

#[test]
fn authorized_key_keeps_unrelated_lines() {
    let rest = [b"# caf\xe9\r\n\nbroken\n", BERT_KEY.as_bytes()].concat();
    let old = format!("no-pty {ANNA_KEY} old\n{ANNA_KEY}\n");
    let system = FakeSystem::new().with_file(&path(AUTHORIZED_KEYS_PATH), [old.as_bytes(), &rest].concat());
    apply(&system, &mut Store::in_memory(), |cx| {
        cx.add(anna());
        cx.add(authorized_key("anna", ANNA_KEY).option("restrict"));
    });
    let expected = [format!("restrict {ANNA_KEY}\n").as_bytes(), &rest, b"\n"].concat();
    assert_eq!(system.read(&path(AUTHORIZED_KEYS_PATH)).unwrap().unwrap(), expected);
}

#[test]
fn contradicting_memberships_fail() {
    let compiled = compile(|cx| {
        cx.add(group("ops"));
        cx.add(anna().groups(["ops"]));
        cx.add(group_member("ops", "anna").absent());
    });
    let mut host = FakeHost::new(&compiled.hosts[0]);
    host.converge(&compiled.hosts[0]);
    assert!(format!("{:?}", host.events()).contains("conflicting groups of user anna"));
}

#[test]
fn password_is_changed_only_to_a_valid_hash() {
    let events = |value: &str, current: &str, is_initial: bool| {
        let secret = || Secret::from_env("HASH");
        let system = FakeSystem::new()
            .with_file(&path("/etc/shadow"), format!("annabel:!:::\nanna:{current}:::\n"))
            .with_secret(secret().source().clone(), value);
        apply(&system, &mut Store::in_memory(), |cx| _ = cx.add(anna()));
        let compiled = compile(move |cx| {
            cx.add(match is_initial {
                true => anna().initial_password_hash(secret()),
                false => anna().password_hash(secret()),
            });
        });
        let plan = mesos_iac::plan::plan(&compiled.hosts[0].catalog, &system, &mesos_iac::Ledger::default());
        let planned = format!("{:?}", plan.resources[0].planned);
        assert!(!planned.contains("hunter2"), "{planned}");
        planned
    };
    for value in ["hunter2", "$6$a$hunter2\nroot:$6$a$b", ""] {
        assert!(events(value, "!", false).contains("invalid password hash"), "{value}");
    }
    for (current, is_initial, expected) in [
        ("$6$a$hunter2", false, "NoChange"),
        ("$6$a$own", false, "WouldChange"),
        ("$6$a$own", true, "NoChange"),
        ("!$6$a$own", true, "NoChange"),
        ("!!", true, "WouldChange"),
    ] {
        let planned = events("$6$a$hunter2\n", current, is_initial);
        assert!(planned.starts_with(expected), "{current}: {planned}");
    }
}

#[test]
fn blank_key_is_rejected_but_empty_list_is_not() {
    super::code::assert_rejected(authorized_keys("anna", [ANNA_KEY, " \n"]), "an item is empty");
    compile(|cx| _ = cx.add(authorized_keys("anna", [""; 0])));
}

#[test]
fn key_survives_pruning_if_its_id_changes() {
    let (system, mut store) = (FakeSystem::new(), Store::in_memory());
    apply(&system, &mut store, |cx| {
        cx.add(anna());
        cx.add(authorized_key("anna", ANNA_KEY));
    });
    apply(&system, &mut store, |cx| {
        cx.add(anna());
        cx.add(authorized_key("anna", ANNA_KEY).path(AUTHORIZED_KEYS_PATH));
    });
    assert_eq!(system.text(AUTHORIZED_KEYS_PATH).unwrap(), format!("{ANNA_KEY}\n"));
}

#[test]
fn missing_home_error_suggests_create_home() {
    let compiled = compile(|cx| {
        cx.add(user("anna").home("/srv/missing/anna"));
        cx.add(authorized_key("anna", ANNA_KEY));
    });
    let mut host = FakeHost::with_system(FakeSystem::new());
    host.converge(&compiled.hosts[0]);
    let events = format!("{:?}", host.events());
    assert!(events.contains("add `.create_home()`"), "{events}");
}
