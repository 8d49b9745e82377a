//! Restores stored data in a temporary directory, and runs today's program on it.

use crate::support::{Lab, ProgramOutput, repository};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

/// No host runs this agent, so a small program saves the time of compressing one.
pub(crate) const PUBLISH: &str = "publish --agent /bin/true --ssh-config none";

/// Value of the secret with which the data was written.
const PASSWORD: &str = "$6$test:password";

/// Returns the path of a file below `tests/stored`.
pub(crate) fn stored_path(relative: &str) -> PathBuf {
    repository().join("tests/stored").join(relative)
}

pub(crate) fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// A definition with a temporary working directory.
pub(crate) struct Restored {
    pub(crate) lab: Lab,
    definition: String,
    pub(crate) password: &'static str,
}

impl Restored {
    /// Selects a definition of `definitions/main.rs`.
    pub(crate) fn new(definition: &str) -> Self {
        Self::of_example("released_stacki_mesos", definition)
    }

    /// Selects a definition of `definitions/shop.rs`.
    pub(crate) fn shop(definition: &str) -> Self {
        Self::of_example("shop", definition)
    }

    pub(crate) fn of_example(example: &str, definition: &str) -> Self {
        Self {
            lab: Lab::new(example),
            definition: definition.to_owned(),
            password: PASSWORD,
        }
    }

    /// Copies a file or directory below `tests/stored` into the working directory.
    pub(crate) fn with(self, stored: &str) -> Self {
        let from = stored_path(stored);
        restore(&from, &self.lab.path(from.file_name().unwrap().to_str().unwrap()));
        self
    }

    /// Copies the site and the store of a release to their default place.
    pub(crate) fn with_site(self, commit: &str) -> Self {
        restore(&stored_path(commit).join("machines"), &self.lab.path(".machines"));
        self
    }

    /// Runs a command line whose words are separated by spaces.
    pub(crate) fn run(&self, line: &str) -> ProgramOutput {
        let words: Vec<_> = line.split_whitespace().collect();
        self.lab.run_with(&words, |command| {
            command.env("DEFINITION", &self.definition);
            command.envs(["PASSWORD", "DB_PASSWORD"].map(|name| (name, self.password)));
        })
    }

    #[track_caller]
    pub(crate) fn expect(&self, status: i32, line: &str) -> ProgramOutput {
        let ran = self.run(line);
        assert_eq!(ran.status, status, "unexpected exit code of `{line}`:\n{ran}");
        ran
    }

    /// Runs a command with `--format json`, and returns its values.
    #[track_caller]
    pub(crate) fn json(&self, statuses: &[i32], line: &str) -> Vec<Value> {
        let ran = self.run(&format!("{line} --format json"));
        assert!(statuses.contains(&ran.status), "`{line}`: {ran}");
        let values = serde_json::Deserializer::from_str(&ran.stdout).into_iter();
        values.map(Result::unwrap).collect()
    }

    /// Runs a command, and returns its JSON lines with this event.
    #[track_caller]
    pub(crate) fn events(&self, statuses: &[i32], line: &str, event: &str) -> Vec<Value> {
        let mut lines = self.json(statuses, line);
        lines.retain(|line| line["event"] == event);
        lines
    }

    /// Asserts that a command prints all that a stored file has.
    #[track_caller]
    pub(crate) fn assert_shows(&self, line: &str, stored: &str) {
        assert_contains(&self.json(&[0], line)[0], &read_json(&stored_path(stored)), stored);
    }

    /// Writes a small file that `enroll` takes for an agent, and returns the option that names it.
    pub(crate) fn write_fake_agent(&self) -> &'static str {
        let content = [fs::read("/bin/true").unwrap(), b"--pull-client".to_vec()].concat();
        fs::write(self.lab.path("fake-agent"), content).unwrap();
        "--agent fake-agent"
    }

    pub(crate) fn write(&self, relative: &str, content: &str) {
        let path = self.lab.path(relative);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
}

/// Copies stored data, and restores the parts that Git does not keep: private modes, empty directories (`.empty`),
/// links (`NAME.link`) and ignore files (`dot-gitignore`).
pub(crate) fn restore(from: &Path, to: &Path) {
    if !from.is_dir() {
        fs::copy(from, to).unwrap();
        fs::set_permissions(to, fs::Permissions::from_mode(0o600)).unwrap();
        return;
    }

    fs::create_dir_all(to).unwrap();
    fs::set_permissions(to, fs::Permissions::from_mode(0o700)).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let source = entry.unwrap().path();
        let name = source.file_name().unwrap().to_str().unwrap();
        if let Some(link) = name.strip_suffix(".link") {
            symlink(fs::read_to_string(&source).unwrap(), to.join(link)).unwrap();
        } else if name != ".empty" {
            restore(&source, &to.join(name.replace("dot-gitignore", ".gitignore")));
        }
    }
}

/// Returns all files below a directory.
pub(crate) fn list_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let entry = entry.unwrap();
        if entry.file_type().unwrap().is_dir() {
            files.extend(list_files(&entry.path()));
        } else {
            files.push(entry.path());
        }
    }
    files.sort();
    files
}

/// Asserts that `shown` has each field of `stored`, with the same value.
#[track_caller]
pub(crate) fn assert_contains(shown: &Value, stored: &Value, path: &str) {
    match stored {
        Value::Object(fields) => {
            for (name, field) in fields {
                assert_contains(&shown[name], field, &format!("{path}.{name}"));
            }
        }
        Value::Array(items) if shown.as_array().map(Vec::len) == Some(items.len()) => {
            for (index, item) in items.iter().enumerate() {
                assert_contains(&shown[index], item, &format!("{path}[{index}]"));
            }
        }
        _ => assert_eq!(shown, stored, "{path}"),
    }
}

/// Asserts the release of the app in the bundle that each simulated host has applied.
#[track_caller]
pub(crate) fn assert_releases(fleet: &mesos_iac::testing::simulated_hosts::SimulatedFleet, releases: &[u8]) {
    for (host, release) in releases.iter().enumerate() {
        let bundle = fleet.applied_bundle(host).unwrap();
        let bundle = String::from_utf8_lossy(&bundle);
        assert!(
            bundle.contains(&format!(r#""{release}\n""#)),
            "host {host} lacks release {release}: {bundle}"
        );
    }
}
