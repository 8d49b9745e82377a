//! Tests the parsing of Ansible inventories. The expected results come from a real Ansible. To record them, run
//! `tests/imported/inventories/compare.py --record`.

use super::describe_errors;
use super::listing::inventory_to_json;
use crate::support::{assert_snapshot, repository};
use mesos_iac::import::{ansible, stacki};
use proptest::prelude::*;
use std::fs;
use std::path::PathBuf;

const SAMPLES: [&str; 4] = ["syntax.ini", "nested.yml", "script.json", "directory"];

pub(super) fn sample_path(name: &str) -> PathBuf {
    repository().join("tests/imported/inventories/samples").join(name)
}

pub(super) fn recorded_ansible_result(name: &str) -> serde_json::Value {
    let path = repository()
        .join("tests/imported/inventories/answers")
        .join(name)
        .with_extension("json");
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

#[test]
fn parsed_inventories_match_ansible_results() {
    for name in SAMPLES {
        assert_eq!(
            inventory_to_json(&ansible::read(sample_path(name)).unwrap()),
            recorded_ansible_result(name),
            "{name}"
        );
    }
}

#[test]
fn format_is_detected_in_files_from_windows() {
    for name in &SAMPLES[..3] {
        let text = format!(
            "\u{feff}{}",
            fs::read_to_string(sample_path(name)).unwrap().replace('\n', "\r\n")
        );
        assert_eq!(
            inventory_to_json(&ansible::parse("hosts", &text).unwrap()),
            recorded_ansible_result(name),
            "{name}"
        );
    }
}

#[test]
fn playbook_is_rejected_by_name() {
    let error = ansible::parse("site.yml", "- hosts: all\n  roles: [web]\n")
        .unwrap_err()
        .to_string();
    assert!(error.contains("cannot import a playbook"), "{error}");
}

#[test]
fn skipped_parts_are_reported() {
    let warnings = SAMPLES.map(|name| ansible::read(sample_path(name)).unwrap().warnings().to_string());
    assert_snapshot(
        "inventory_warnings",
        warnings.join("\n").replace(sample_path("").to_str().unwrap(), ""),
    );
}

#[test]
fn variables_keep_their_source_lines() {
    for (name, host, variable, place) in [
        ("syntax.ini", "web12", "ansible_port", "syntax.ini:9"),
        ("nested.yml", "scalars", "empty", "nested.yml:10"),
        ("script.json", "web2", "port", "script.json:7"),
        ("directory", "web1", "map", "directory/group_vars/web/a.yml:3"),
    ] {
        let inventory = ansible::read(sample_path(name)).unwrap();
        let host = inventory.hosts().iter().find(|known| known.name == host).unwrap();
        assert_eq!(
            inventory.variables(host)[variable].at.to_string(),
            sample_path(place).to_str().unwrap()
        );
    }
}

#[test]
fn group_variables_override_playbook_defaults() {
    let playbook = tempfile::tempdir().unwrap();
    let read = || {
        ansible::read(sample_path("directory"))
            .unwrap()
            .with_variables_from(playbook.path())
    };
    assert!(read().unwrap_err().to_string().contains("cannot read"));
    fs::create_dir(playbook.path().join("group_vars")).unwrap();
    fs::write(
        playbook.path().join("group_vars/all"),
        "file_of_all: playbook\nlater_file: playbook",
    )
    .unwrap();
    let variables = &inventory_to_json(&read().unwrap())["hosts"]["web1"];
    assert_eq!(
        [&variables["file_of_all"], &variables["later_file"]],
        ["playbook", "second"]
    );
}

#[test]
fn inventory_errors_include_the_line_number() {
    let inputs = [
        "",
        "[web\na",
        "[web:var]",
        "[workers]\na\n[wokrers:vars]",
        "[site:children]\nweb",
        "[web]\nport=80",
        "a password=two words",
        "a name='open",
        "a:70000",
        "a[1-3]",
        "a[3:1]",
        "a[01:100]",
        "a[1:3:0]",
        "x\n[a:children]\nb\n[b:children]\na",
        "x\n[a:children]\nall",
        "a\0",
        "web:\n  hosts:\n    - a",
        "web:\n  hosts:\n    a\n    b",
        "web:\n  host:\n    a:",
        "web:\n  hosts:\n\ta:",
        "web:\n  vars:\n    a: {{ b }}",
        "web:\n  vars:\n    a: !secret",
        "web: &a\n  children: *a",
        "web:\n---\ndb:",
        "web:\n  vars:\n    a: [!b, c]",
        "web:\n  vars: \x1b",
        "plugin: aws_ec2",
        "- hosts: web\n  roles: [nginx]",
        "---\n- name: Install\n  import_playbook: web.yml",
        "{\"web\": [\n[]]}",
        "#!/bin/sh\necho",
        "$ANSIBLE_VAULT;1.1;AES256\n3031",
    ];
    assert_snapshot(
        "inventory_errors",
        describe_errors(&inputs, |text| ansible::parse("hosts", text)),
    );
}

#[test]
fn oversized_inventories_are_rejected() {
    let aliases = |first: &str| {
        let doublings: Vec<_> = (1..40).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}]", n - 1)).collect();
        format!("a0: &a0 {first}\n{}", doublings.join("\n"))
    };
    let nested = "[".repeat(100) + &"]".repeat(100);
    for (text, message) in [
        ("a[0:18446744073709551615]".to_owned(), "at most 100000 hosts"),
        ("a[1:1000][1:1000]".to_owned(), "at most 100000 hosts"),
        (format!("a[1:9000]{}", " v=1".repeat(600)), "too many variables"),
        (aliases("x"), "too many values after expanding aliases"),
        (aliases(&"x".repeat(1000)), "too many bytes after expanding aliases"),
        (
            (0..70).fold("a\n[g0]".to_owned(), |text, n| {
                format!("{text}\n[g{}:children]\ng{n}", n + 1)
            }),
            "too many levels",
        ),
        (format!("a v={nested}"), "too many levels"),
        (format!("a: {nested}"), "too many levels"),
        (format!("{{\"a\": {nested}}}"), "too many levels"),
        (" ".repeat((64 << 20) + 1), "at most 64 MiB"),
    ] {
        let error = ansible::parse("hosts", &text).unwrap_err().to_string();
        assert!(error.contains(message), "{text:.40}: {error}");
    }
}

#[test]
fn directory_that_contains_itself_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(".", directory.path().join("loop")).unwrap();
    assert!(
        ansible::read(directory.path())
            .unwrap_err()
            .to_string()
            .contains("levels")
    );
}

proptest! {
    #[test]
    fn errors_in_damaged_input_include_the_file_name(
        name in prop::sample::select(&SAMPLES[..3]),
        position: prop::sample::Index,
        damage in r#"[\[\]{}:,'"\\#*&!=é0 \n-]{0,4}"#,
    ) {
        let mut text = fs::read_to_string(sample_path(name)).unwrap();
        let position = position.index(text.len());
        text.replace_range(position..=position, &damage);
        let inventory = ansible::parse(name, &text).map(|inventory| inventory.hosts().len());
        let table = stacki::hosts(name, &format!("name,ip\n{damage}")).map(|table| table.hosts().len());
        for result in [inventory, table] {
            match result {
                Ok(hosts) => prop_assert!(hosts > 0),
                Err(problems) => prop_assert!(problems.iter().all(|problem| problem.places[0].at.file == name)),
            }
        }
    }
}
