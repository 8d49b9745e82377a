//! Runs the frozen programs of `program.rs`, and restores the data that they stored.

use crate::support::{Lab, ProgramOutput, repository};
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

/// Name of the example target that `program.rs` builds.
pub(crate) const EXECUTABLE: &str = "released_stacki_mesos";

/// Value of the secret that the frozen programs read. The stored data was written with this value.
const PASSWORD: &str = "$6$test:password";

/// A frozen program with a temporary working directory.
pub(crate) struct Frozen {
    lab: Lab,
    /// Name that selects the program in `program.rs`.
    pub(crate) program: &'static str,
}

impl Frozen {
    pub(crate) fn new(program: &'static str) -> Self {
        let lab = Lab::new(EXECUTABLE);
        Self { lab, program }
    }

    /// Copies a directory below `tests/released` into the working directory.
    pub(crate) fn with(self, stored: &str) -> Self {
        let from = repository().join("tests/released").join(stored);
        restore(&from, &self.lab.directory.path().join(from.file_name().unwrap()));
        self
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> ProgramOutput {
        self.lab.run_with(arguments, |command| {
            command.env("RELEASED_PROGRAM", self.program).env("PASSWORD", PASSWORD);
        })
    }

    /// Runs a command line whose words are separated by spaces, and asserts its exit code.
    #[track_caller]
    pub(crate) fn expect(&self, status: i32, line: &str) -> ProgramOutput {
        let ran = self.run(&line.split_whitespace().collect::<Vec<_>>());
        assert_eq!(ran.status, status, "unexpected exit code of `{line}`:\n{ran}");
        ran
    }

    pub(crate) fn path(&self, relative: &str) -> PathBuf {
        self.lab.path(relative)
    }

    pub(crate) fn read(&self, relative: &str) -> String {
        self.lab.read(relative)
    }

    pub(crate) fn write(&self, relative: &str, content: &str) {
        let path = self.path(relative);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    pub(crate) fn exists(&self, relative: &str) -> bool {
        self.lab.exists(relative)
    }
}

/// Copies a stored directory, and restores the parts that Git does not keep: private modes, empty directories
/// (`.empty`), links (`NAME.link`) and ignore files (`dot-gitignore`).
fn restore(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    fs::set_permissions(to, fs::Permissions::from_mode(0o700)).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let source = entry.unwrap().path();
        let name = source.file_name().unwrap().to_str().unwrap();
        let target = to.join(name.replace("dot-gitignore", ".gitignore"));
        if source.is_dir() {
            restore(&source, &target);
        } else if let Some(link) = name.strip_suffix(".link") {
            symlink(fs::read_to_string(&source).unwrap(), to.join(link)).unwrap();
        } else if name != ".empty" {
            fs::copy(&source, &target).unwrap();
            fs::set_permissions(&target, fs::Permissions::from_mode(0o600)).unwrap();
        }
    }
}
