//! Tests inventories that commands and scripts print.

use super::describe_errors;
use super::listing::inventory_to_json;
use super::reading::{recorded_ansible_result, sample_path};
use crate::support::{assert_snapshot, write_program};
use mesos_iac::import::ansible;
use mesos_iac::prelude::*;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fs;

#[test]
fn command_and_script_match_ansible_results() {
    let listed = ansible::command(["cat", sample_path("script.json").to_str().unwrap()]).unwrap();
    assert_eq!(inventory_to_json(&listed), recorded_ansible_result("script.json"));
    let asked = ansible::script(sample_path("per-host.sh")).unwrap();
    assert_eq!(inventory_to_json(&asked), recorded_ansible_result("per-host.sh"));
    assert!(asked.warnings().is_empty());
}

#[test]
fn script_with_meta_runs_once_and_has_group_vars() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    let list = r#"{"web": ["a"], "_meta": {"hostvars": {"a": {"id": 1}}}}"#;
    write_program(
        &path("my hosts"),
        format!("#!/bin/sh\necho \"$*\" >>\"$0.log\"\necho '{list}'").as_bytes(),
    );
    fs::create_dir(path("group_vars")).unwrap();
    fs::write(path("group_vars/web"), "port: 80").unwrap();
    let listing = inventory_to_json(&ansible::script(path("my hosts")).unwrap());
    assert_eq!(listing["hosts"]["a"], serde_json::json!({ "id": 1, "port": 80 }));
    assert_eq!(fs::read_to_string(path("my hosts.log")).unwrap(), "--list\n");
}

#[test]
fn failed_command_gives_no_inventory() {
    let scripts = [
        r#"echo '{"web": ["a"]}'; exit 3"#,
        r#"echo '{"web": ["a"]}'; kill -9 $$"#,
        r#"echo '{"web": ["a"'"#,
        "true",
        "echo {}",
        r"printf '\377'",
        "exec yes",
    ];
    let errors = [
        describe_errors(&scripts, |script| ansible::command(["sh", "-c", script])),
        describe_errors(&["", "./missing --token=hunter2"], |line| {
            ansible::command(line.split_whitespace())
        }),
        describe_errors(&["true", "README.md"], |path| ansible::script(path)),
    ];
    assert_snapshot("inventory_command_errors", errors.join("\n"));
}

/// Returns whether an attribute of type `T` takes the variable `name`. Only the source of a secret may prevent that.
fn is_taken<T: AttributeValue>(inventory: &ansible::Inventory, name: &str, allowed: &[&str]) -> bool {
    let cluster = Cluster::new("lab").hosts(inventory.group("all")).build().unwrap();
    let mapping = inventory.attributes().named(name, Key::<T>::new("typed")).ignore(["*"]);
    let result = mapping.allow_secret_sources(allowed).apply_to(cluster);
    result
        .inspect_err(|error| assert!(error.to_string().contains("allow_secret_sources"), "{error}"))
        .is_ok()
}

fn printed(value: impl Into<Json>) -> ansible::Inventory {
    let list = json!({ "web": { "hosts": ["a"], "vars": { "v": value.into() } }, "_meta": { "hostvars": {} } });
    ansible::command(["printf", "%s", &list.to_string()]).unwrap()
}

#[test]
fn command_chooses_no_local_source_of_a_secret() {
    for source in [
        "command:true",
        "file:a",
        "age:a#b",
        "sops:a",
        "ansible-vault:a",
        "exact:file:a",
    ] {
        let serialized = json!(source.parse::<Secret>().unwrap());
        assert!(!is_taken::<Secret>(&printed(source), "v", &[]));
        assert!(!is_taken::<Secret>(&printed(serialized.to_string()), "v", &[]));
        assert!(!is_taken::<Option<Secret>>(&printed(serialized), "v", &[]));
        let nested = printed(json!({ "db": ["env:A", { "__ansible_unsafe": source }] }));
        assert!(!is_taken::<BTreeMap<String, Vec<Secret>>>(&nested, "v", &[]));
        assert!(is_taken::<String>(&printed(source), "v", &[]));
    }
    let hashed = printed(json!({ "mesos_iac.secret": { "password_hash": ["root", { "file": "a" }] } }));
    assert!(!is_taken::<Secret>(&hashed, "v", &[]));
    // A template would print this map as a secret.
    let map = printed(json!({ "mesos_iac.secret": { "file": "a" } }));
    assert!(!is_taken::<BTreeMap<String, BTreeMap<String, String>>>(&map, "v", &[]));
}

#[test]
fn definition_allows_sources_by_pattern() {
    let allowed = ["age:s.age#*", "file:keys/*/*", "sops:*/a", "command:pass show db"];
    for (source, expected) in [
        ("env:A", true),
        ("vault:secret/a#b", true),
        ("age:s.age#db.password", true),
        ("file:keys/web/a.pem", true),
        ("command:pass show db", true),
        ("sops:web/a", true),
        ("sops:../a", false),
        ("sops:/a", false),
        ("age:other.age#a", false),
        ("file:keys/../a.pem", false),
        ("file:keys/web/../../a.pem", false),
        ("command:pass show db other", false),
    ] {
        assert_eq!(
            is_taken::<Secret>(&printed(source), "v", &allowed),
            expected,
            "{source}"
        );
    }
}

#[test]
fn files_next_to_a_script_choose_any_source() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    let script = r#"#!/bin/sh
        if [ "$1" = --list ]; then echo '{"web": ["a"]}'
        else echo '{"ansible_become_password": "file:a", "alias": "{{ hidden }}"}'; fi"#;
    write_program(&path("hosts"), script.as_bytes());
    fs::create_dir(path("group_vars")).unwrap();
    fs::write(path("group_vars/web"), "own: file:a\nhidden: !vault text").unwrap();
    let inventory = ansible::script(path("hosts")).unwrap();
    let taken =
        ["own", "hidden", "ansible_become_password", "alias"].map(|name| is_taken::<Secret>(&inventory, name, &[]));
    assert_eq!(taken, [true, true, false, false]);
}
