//! Tests the files and errors of `mesos-iac new`. `tests/new-project.sh` in the repository builds the projects.
#![cfg(test)]

use std::fs;
use std::path::PathBuf;
use std::process::Command;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A directory with the program in `bin`, as after `cargo install --root`.
struct Root(tempfile::TempDir);

impl Root {
    fn new() -> Self {
        let root = Self(tempfile::tempdir().unwrap());
        // A file that this process wrote could still be open in the child of another test.
        let copied = Command::new("install")
            .args(["-D", env!("CARGO_BIN_EXE_mesos-iac")])
            .arg(root.path("bin/mesos-iac"))
            .status();
        assert!(copied.unwrap().success());
        root
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// Runs a shell script that can call `new`. Asserts its exit code, and returns its output.
    #[track_caller]
    fn run(&self, code: i32, script: &str) -> String {
        let output = Command::new("sh")
            .args(["-c", &format!("new() {{ \"$0\" new \"$@\" 2>&1; }}; {script}")])
            .arg(self.path("bin/mesos-iac"))
            .current_dir(self.0.path())
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{script}: {text}");
        text
    }

    #[track_caller]
    fn assert_dependency(&self, options: &str, expected: &str) {
        self.run(0, &format!("rm -rf lab; new lab {options}"));
        let manifest: toml::Table = self.read("lab/Cargo.toml").parse().unwrap();
        let expected: toml::Table = format!("{expected}\nfeatures = ['testing']").parse().unwrap();
        assert_eq!(manifest["dependencies"]["mesos-iac"], expected.into());
    }
}

#[test]
fn dependency_has_the_source_of_the_installation() {
    let root = Root::new();
    for (source, expected) in [
        ("\"damaged", format!("path = '{}'", env!("CARGO_MANIFEST_DIR"))),
        (
            "sparse+https://crates.example/",
            format!("version = '{VERSION}'\nregistry-index = 'sparse+https://crates.example/'"),
        ),
        (
            "git+ssh://git@git.example/iac#0a1b",
            "git = 'ssh://git@git.example/iac'".to_owned(),
        ),
        (
            "git+https://ci:hunter2@git.example/iac?branch=a%2Fb#0a1b",
            "git = 'https://git.example/iac'\nbranch = 'a/b'".to_owned(),
        ),
    ] {
        let fake_record = format!("[v1]\n\"mesos-iac {VERSION} ({source})\" = ['mesos-iac']");
        fs::write(root.path(".crates.toml"), fake_record).unwrap();
        root.assert_dependency("", &expected);
    }
    assert!(
        root.read("lab/Cargo.lock")
            .contains("\"git+https://git.example/iac?branch=a%2Fb#0a1b\"")
    );
}

#[test]
fn options_override_the_source() {
    let root = Root::new();
    root.assert_dependency(
        "--git file:///iac --tag 'v\"@NAME@'",
        "git = 'file:///iac'\ntag = 'v\"@NAME@'",
    );
    root.assert_dependency("--registry crates-io", &format!("version = '{VERSION}'"));
    root.assert_dependency("--registry own", &format!("version = '{VERSION}'\nregistry = 'own'"));
    let directory = env!("CARGO_MANIFEST_DIR");
    root.assert_dependency(&format!("--path '{directory}/..'"), &format!("path = '{directory}'"));
}

#[test]
fn failure_leaves_no_files() {
    let root = Root::new();
    for (code, script, message) in [
        (1, "new bin", "directory not empty"),
        (1, "new missing/../bin", "No such file"),
        (1, "new bin/mesos-iac", "Not a directory"),
        (1, "new 'My Lab'", "expected a lower-case letter"),
        (1, r#"new "$(printf 'a\377\033')""#, "invalid name"),
        (1, "new lab --name ''", "invalid name"),
        (1, "new a$(printf %064d 0)", "at most 64"),
        (1, "new test", "reserves"),
        (1, "new mesos-iac", "reserves"),
        (1, "new lab --path bin", "invalid source bin"),
        (1, "new lab --git git@git.example:iac", "expected a URL"),
        (1, "new lab --tag v1", "--git"),
        (1, "new lab --tag v1 --registry own", "cannot be used with"),
        (4, "trap '' XFSZ; ulimit -f 16; new a/lab", "File too large"),
    ] {
        let output = root.run(code, script);
        assert!(output.contains(message) && !output.contains('\x1b'), "{output}");
        assert_eq!(root.run(0, "find ."), ".\n./bin\n./bin/mesos-iac\n");
    }
}

#[test]
fn empty_repository_gets_the_program_of_the_manual() {
    let root = Root::new();
    let output = root.run(0, "mkdir -p lab/.git; cd lab; new . --format json --registry own");
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&output).unwrap()["name"],
        "lab"
    );
    assert!(include_str!("../../docs/start/getting-started.md").contains(&root.read("lab/src/main.rs")));
}

#[test]
fn snapshot_has_the_names_of_the_project() {
    let root = Root::new();
    root.run(0, "new my-lab; new mail_roles --role");
    let cluster = root.read("my-lab/src/snapshots/my_lab__tests__cluster.snap");
    assert!(cluster.contains("\ncluster my-lab\n") && root.path("my-lab/templates/site.conf.j2").exists());
    let role = root.read("mail_roles/src/snapshots/mail_roles__tests__server.snap");
    assert!(role.contains("role mail-roles\n\nfile[/etc/mail_roles.conf]"), "{role}");
}

#[test]
fn cargo_accepts_projects_below_a_workspace() {
    let root = Root::new();
    fs::write(
        root.path("Cargo.toml"),
        "[workspace]\nmembers = ['roles/*']\nresolver = '3'",
    )
    .unwrap();
    for (project, workspace) in [("roles/mail", ""), ("other", "other")] {
        let cargo = env!("CARGO");
        let script =
            format!("new --role {project} >log; cd {project}; '{cargo}' metadata --no-deps --format-version 1");
        let metadata: serde_json::Value = serde_json::from_str(&root.run(0, &script)).unwrap();
        assert_eq!(
            PathBuf::from(metadata["workspace_root"].as_str().unwrap()),
            root.path(workspace)
        );
    }
}
