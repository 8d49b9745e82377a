//! Tests the output and exit codes of `mesos-iac import`.
#![cfg(test)]

use std::process::Command;

const FIXTURE_DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/imported");

/// Runs `mesos-iac import`, and returns its exit code, standard output and standard error.
fn run_import(directory: &str, arguments: &str) -> (i32, String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_mesos-iac"));
    command.arg("import").args(arguments.split(' ')).env_clear();
    let output = command
        .current_dir(format!("{FIXTURE_DIRECTORY}/{directory}"))
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

#[test]
fn exit_code_shows_whether_import_is_complete() {
    for (directory, arguments, program, code) in [
        ("ansible", "ansible hosts", "mesos", 0),
        ("marathon", "marathon www.json", "www", 0),
        ("stacki", "stacki extend-base.xml hosts.csv attributes.csv", "mesos", 3),
        ("bde", "bde spec.json map manifest mesos.repo", "masters", 3),
    ] {
        let (status, stdout, stderr) = run_import(directory, arguments);
        assert_eq!(status, code, "{stderr}");
        assert_eq!(
            stdout,
            std::fs::read_to_string(format!("{FIXTURE_DIRECTORY}/{directory}/{program}.rs")).unwrap()
        );
        assert_eq!(stderr.contains(" 0 left over"), code == 0, "{stderr}");
    }
}

#[test]
fn json_output_contains_all_items() {
    let (_, stdout, _) = run_import("marathon", "marathon www.json --format json");
    let json: serde_json::Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(json["items"].as_array().unwrap().len(), 7);
    assert_eq!(json["items"][0]["outcome"], "carried");
}

#[test]
fn invalid_input_prints_no_program() {
    for (arguments, message) in [
        ("stacky x", "'stacki'"),
        ("ansible ansible/hosts --lab", "does not support `--lab`"),
        ("stacki missing.xml", "cannot read missing.xml"),
        ("bde marathon/www.json", "marathon/www.json:1: unknown format"),
        ("marathon bde/spec.json", "bde/spec.json:2: no apps"),
        ("marathon ansible/hosts", "ansible/hosts:1: invalid JSON in column 2"),
        ("marathon x.json --credentials-from anna:hunter2", "only with a URL"),
    ] {
        let (status, stdout, stderr) = run_import(".", arguments);
        assert_eq!((status, stdout.as_str()), (1, ""), "{arguments}");
        assert!(stderr.contains(message) && !stderr.contains("hunter2"), "{stderr}");
    }
}
