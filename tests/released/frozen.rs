//! Runs the frozen programs, and restores the data that they stored.

use crate::executables::{executable_of, project_of};
use crate::support::{Lab, ProgramOutput, example_program_path, repository};
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Name of the example target that `program.rs` builds.
pub(crate) const EXECUTABLE: &str = "released_stacki_mesos";

/// Value of each secret that the frozen programs read. The stored data was written with this value.
const PASSWORD: &str = "$6$test:password";
const SECRETS: [&str; 10] = [
    "PASSWORD",
    "DB_PASSWORD",
    "DATABASE_PASSWORD",
    "TLS_KEY",
    "ALERT_WEBHOOK",
    "BACKUP_PASSWORD",
    "BACKUP_SSH_KEY",
    "BLOG_PASSWORD",
    "REDIS_PASSWORD",
    "SHOP_PASSWORD",
];

/// A line of `programs.txt`.
#[derive(Clone, Copy)]
pub(crate) struct Listed {
    /// Release and name, such as `cf2cff53/web_shop`.
    pub(crate) name: &'static str,
    pub(crate) source: &'static str,
    variable: Option<(&'static str, &'static str)>,
}

impl Listed {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let lines = include_str!("programs.txt").lines();
        lines
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
            .map(|line| {
                let mut words = line.split_whitespace();
                Self {
                    name: words.next().unwrap(),
                    source: words.next().unwrap(),
                    variable: words.next().map(|word| word.split_once('=').unwrap()),
                }
            })
    }
}

/// A frozen program with a temporary working directory.
pub(crate) struct Frozen {
    lab: Lab,
    /// Name of the program in `programs.txt`, or of a definition in `program.rs`.
    pub(crate) program: &'static str,
    /// Further environment variables.
    pub(crate) variables: Vec<(&'static str, &'static str)>,
}

impl Frozen {
    /// Selects a definition of `program.rs`.
    pub(crate) fn new(program: &'static str) -> Self {
        Self {
            lab: Lab::new(EXECUTABLE),
            program,
            variables: Vec::new(),
        }
    }

    /// Selects a program of `programs.txt`.
    pub(crate) fn listed(name: &str) -> Self {
        let listed = Listed::all().find(|listed| listed.name == name).expect(name);
        let executable = match listed.source {
            "program.rs" => example_program_path(EXECUTABLE),
            source => executable_of(source),
        };
        let lab = Lab::of_program(executable);
        // A project reads its inventory and variables from the working directory.
        if let Some(project) = project_of(listed.source) {
            restore(&repository().join("tests/released").join(project), lab.directory.path());
        }
        Self {
            lab,
            program: listed.name,
            variables: listed.variable.into_iter().collect(),
        }
    }

    /// Unpacks the sandbox `hosts` and the other files that `store_sandboxes.sh` has written for this program.
    pub(crate) fn with_sandbox(self) -> Self {
        let release = self.program.split_once('/').unwrap().0;
        let archive = repository().join(format!("tests/released/sandboxes/{release}.tar.gz"));
        let mut tar = Command::new("tar");
        tar.args(["--strip-components=2", "--no-same-owner", "-xpzf"])
            .arg(archive);
        let status = tar.arg(self.program).current_dir(self.lab.directory.path()).status();
        assert!(status.expect("cannot run tar").success(), "{tar:?}");
        self
    }

    /// Copies a directory below `tests/released` into the working directory.
    pub(crate) fn with(self, stored: &str) -> Self {
        let from = repository().join("tests/released").join(stored);
        restore(&from, &self.lab.directory.path().join(from.file_name().unwrap()));
        self
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> ProgramOutput {
        self.lab.run_with(arguments, |command| {
            command.env("RELEASED_PROGRAM", self.program);
            command.envs(SECRETS.map(|name| (name, PASSWORD)));
            command.envs(self.variables.iter().copied());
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
pub(crate) fn restore(from: &Path, to: &Path) {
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
