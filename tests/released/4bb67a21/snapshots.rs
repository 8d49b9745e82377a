//! Runs the tests of the frozen projects with the snapshots that the release has stored.

use crate::executables::{compile_tests, project_of};
use crate::frozen::restore;
use crate::pins::{ADVICE, save_result};
use crate::support::repository;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

/// A copy of a project, so that `insta` cannot rewrite a pin.
struct Project {
    /// Path below `tests/released`.
    name: &'static str,
    tests: PathBuf,
    workspace: TempDir,
}

impl Project {
    fn new(source: &'static str) -> Self {
        let project = Self {
            name: project_of(source).unwrap(),
            tests: compile_tests(source),
            workspace: tempfile::tempdir().unwrap(),
        };
        restore(
            &repository().join("tests/released").join(project.name),
            &project.directory(),
        );
        project
    }

    fn directory(&self) -> PathBuf {
        self.workspace.path().join("tests/released").join(self.name)
    }

    /// Runs the tests whose names contain `filter`. The error is their output.
    fn test(&self, filter: &str) -> Result<(), String> {
        let mut tests = Command::new(&self.tests);
        tests.arg(filter).current_dir(self.directory()).env_clear();
        tests
            .env("INSTA_WORKSPACE_ROOT", self.workspace.path())
            .env("INSTA_UPDATE", "new");
        let output = tests.output().unwrap();

        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() && !text.contains(" 0 passed") {
            Ok(())
        } else {
            Err(text)
        }
    }

    #[track_caller]
    fn assert_passes(&self) {
        let Err(output) = self.test("") else { return };

        let mut results = Vec::new();
        for entry in fs::read_dir(self.directory().join("src/snapshots")).unwrap() {
            let entry = entry.unwrap();
            if let Some(file) = entry.file_name().to_str().unwrap().strip_suffix(".new") {
                let pin = format!("{}/src/snapshots/{file}", self.name);
                results.push(save_result(&pin, &fs::read_to_string(entry.path()).unwrap()));
            }
        }
        panic!(
            "{output}\nthe tests of {} fail; new results: {results:#?}\n{ADVICE}",
            self.name
        );
    }
}

#[test]
fn generated_projects_pass_their_tests() {
    // The only test of `from_hosts` compiles the definition, as `check` does in `runs.rs`.
    for source in [
        "4bb67a21/projects/from_ansible/src/main.rs",
        "4bb67a21/projects/new_cluster/src/main.rs",
        "4bb67a21/projects/new_role/src/lib.rs",
    ] {
        Project::new(source).assert_passes();
    }
}

#[test]
fn definitions_keep_snapshots_down_to_a_comment() {
    let project = Project::new("4bb67a21/projects/definitions/src/main.rs");
    project.assert_passes();

    let comment = "# Temporary files come and go.";
    let snapshot = project
        .directory()
        .join("src/snapshots/definitions__tests__servers.snap");
    let edited = fs::read_to_string(&snapshot)
        .unwrap()
        .replace(comment, "# Another comment.");
    fs::write(snapshot, edited).unwrap();
    assert!(project.test("servers").unwrap_err().contains(comment));
}
