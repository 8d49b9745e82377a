//! Test fixture that simulates the working directory from which a user runs `launch`.

use crate::support::{ProgramOutput, example_program_path, repository};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// Returns the path of a tool that [`install_tools`] installs.
pub(crate) fn installed_tool_path(path: &str) -> PathBuf {
    repository().join("target/machine-tools").join(path)
}

pub(super) fn install_tools() {
    run_installer(&[]);
}

pub(super) fn install_aws_provider() {
    run_installer(&["--aws"]);
}

fn run_installer(options: &[&str]) {
    let mut installer = Command::new(repository().join("tests/hosts/machines/tools.sh"));
    assert!(
        installer.args(options).status().unwrap().success(),
        "{installer:?} failed"
    );
}

/// A temporary directory that serves as the user's working directory and home directory. It contains an SSH key.
pub(crate) struct Project {
    directory: TempDir,
    /// Command prefix that selects the network namespace in which commands run. By default, each command gets a new
    /// namespace without network access, so no tool can reach a cloud provider.
    pub(crate) network: Vec<String>,
    pub(crate) variables: Vec<(&'static str, String)>,
}

impl Project {
    pub(crate) fn new() -> Self {
        let project = Self {
            directory: tempfile::tempdir().unwrap(),
            network: vec!["unshare".to_owned(), "--net".to_owned()],
            variables: Vec::new(),
        };
        project
            .sh("mkdir .ssh bin && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
            .expect(0);
        std::os::unix::fs::symlink(example_program_path("clusters"), project.path("bin/fleet")).unwrap();
        project
    }

    pub(crate) fn path(&self, relative: impl AsRef<Path>) -> PathBuf {
        self.directory.path().join(relative)
    }

    pub(crate) fn read(&self, relative: &str) -> String {
        std::fs::read_to_string(self.path(relative)).unwrap()
    }

    pub(crate) fn write(&self, relative: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.path(relative), content).unwrap();
    }

    /// Runs a shell command, and asserts that its output contains no private key. In the command, `fleet` runs the
    /// definition in `tests/clusters/machines.rs`, and `$TESTS` is the directory of this source file.
    #[track_caller]
    pub(crate) fn sh(&self, command: &str) -> ProgramOutput {
        let inherited = std::env::var_os("PATH").unwrap();
        let own = [
            self.path("bin"),
            example_program_path("released_stacki_mesos").with_file_name(""),
            installed_tool_path("python/bin"),
            installed_tool_path("opentofu/bin"),
        ];
        let path = std::env::join_paths(own.into_iter().chain(std::env::split_paths(&inherited))).unwrap();
        let output = Command::new("env")
            .args(&self.network)
            .args(["sh", "-c", command])
            .env_clear()
            .envs(std::env::vars().filter(|(name, _)| name.starts_with("MESOS_IAC_")))
            .env("CLUSTER", "machines")
            .env("MESOS_IAC_AGENT", crate::builds::agent())
            .env("PATH", path)
            .env("HOME", self.directory.path())
            .env("TESTS", repository().join("tests/hosts/machines"))
            .env("PYTHONPATH", installed_tool_path("python"))
            .env("CHECKPOINT_DISABLE", "1")
            .envs(self.variables.clone())
            .current_dir(self.directory.path())
            .output()
            .unwrap();
        let ran = ProgramOutput::new(&output, self.directory.path().to_str().unwrap());
        // Check for leaked keys. The Base64 body of every OpenSSH private key starts with `b3BlbnNzaC1rZXktdjE`.
        assert!(
            ![&ran.stdout, &ran.stderr]
                .iter()
                .any(|text| text.contains("b3BlbnNzaC1rZXktdjE")),
            "{command}"
        );
        ran
    }

    /// Runs a shell command. Asserts that the command exits with `status`, and that stdout or stderr contains `text`.
    #[track_caller]
    pub(crate) fn run_and_expect(&self, command: &str, status: i32, text: &str) {
        let ProgramOutput { stdout, stderr, .. } = self.sh(command).expect(status);
        assert!(
            stdout.contains(text) || stderr.contains(text),
            "{command}: expected {text:?} in:\n{stdout}{stderr}"
        );
    }

    /// Asserts that only the owner has access to the `.machines` directory and its files.
    #[track_caller]
    pub(crate) fn assert_machines_directory_is_private(&self) {
        assert_eq!(self.sh("find .machines ! -type l -perm /077").expect(0).stdout, "");
    }
}
