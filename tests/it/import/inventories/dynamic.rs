//! Tests inventories that commands and scripts print.

use super::describe_errors;
use super::listing::inventory_to_json;
use super::reading::{recorded_ansible_result, sample_path};
use crate::support::{assert_snapshot, write_program};
use mesos_iac::import::ansible;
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
