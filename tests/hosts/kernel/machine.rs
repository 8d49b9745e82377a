//! Operates a copy of the virtual machine of `vm.sh`.

use crate::bed::Bed;
use crate::program::{FinishedRun, Program};
use crate::support::repository;
use crate::testbed::Testbed;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

/// Time limit of a run. Software emulation is slow.
pub(super) const RUN_LIMIT: Duration = Duration::from_secs(900);

fn script() -> PathBuf {
    repository().join("tests/hosts/kernel/vm.sh")
}

fn template() -> PathBuf {
    Testbed::open().unwrap().directory.join("vm")
}

/// Builds the disks, unless they exist.
pub(super) fn build() {
    if !template().join("built").exists() {
        let status = Command::new(script()).arg("build").env("VM_DIR", template()).status();
        assert!(status.unwrap().success(), "cannot build the virtual machine");
    }
}

/// A running machine. It loses its power and its disks on drop.
pub(super) struct Machine<'b> {
    bed: &'b Bed,
    directory: tempfile::TempDir,
    /// The security module of the kernel.
    module: &'static str,
}

impl<'b> Machine<'b> {
    pub(super) fn start(bed: &'b Bed, module: &'static str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let copied = Command::new("cp")
            .args(["-a", "--sparse=always"])
            .arg(template().join("."))
            .arg(directory.path())
            .status();
        assert!(copied.unwrap().success());
        let machine = Self { bed, directory, module };
        machine.operate("start");
        machine
    }

    fn call(&self, words: &[&str], input: &[u8]) -> Output {
        let mut command = self.bed.controller_command(&script());
        command
            .args(words)
            .env("VM_DIR", self.directory.path())
            .env("VM_OWNER", std::process::id().to_string())
            .env("VM_APPEND", format!("lsm={}", self.module));
        let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input).ok();
        child.wait_with_output().unwrap()
    }

    /// Runs a command of `vm.sh`.
    #[track_caller]
    pub(super) fn operate(&self, command: &str) {
        let output = self.call(&[command], b"");
        assert!(output.status.success(), "{command}: {output:?}\n{}", self.console());
    }

    pub(super) fn reboot(&self) {
        self.operate("stop");
        self.operate("start");
    }

    pub(super) fn cut_power_and_boot(&self) {
        self.operate("cut");
        self.operate("start");
    }

    pub(super) fn console(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.directory.path().join("console.log")).unwrap_or_default())
            .into_owned()
    }

    /// Runs a script with `set -e`, which must succeed.
    #[track_caller]
    pub(super) fn sh(&self, script: &str) -> String {
        self.sh_with_input(script, b"")
    }

    #[track_caller]
    pub(super) fn sh_with_input(&self, script: &str, input: &[u8]) -> String {
        let output = self.call(&["ssh", &format!("set -ex; {script}")], input);
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    pub(super) fn succeeds(&self, script: &str) -> bool {
        self.call(&["ssh", script], b"").status.success()
    }

    /// Returns the program with a revision of the cases of `tests/clusters/kernel.rs`.
    pub(super) fn program(&self, cases: &str, revision: u32) -> Program<'b> {
        let mut program = Program::cluster(self.bed, "kernel");
        program.identity = self.directory.path().join("key");
        program
            .with_known_hosts(self.directory.path().join("known_hosts"))
            .with_env_var("CASE", cases)
            .with_env_var("FACTS", &self.directory.path().join("facts.json").to_string_lossy())
            .with_env_var("N", &revision.to_string())
    }

    #[track_caller]
    pub(super) fn run(&self, cases: &str, revision: u32, words: &[&str], status: i32) -> FinishedRun {
        self.program(cases, revision)
            .start(words)
            .wait_at_most(RUN_LIMIT)
            .expect(status)
    }

    /// Applies cases, and requires that a plan then finds nothing to change.
    #[track_caller]
    pub(super) fn apply(&self, cases: &str, revision: u32) -> FinishedRun {
        let ran = self.run(cases, revision, &["apply"], 0);
        self.assert_converged(cases, revision);
        ran
    }

    #[track_caller]
    pub(super) fn assert_converged(&self, cases: &str, revision: u32) {
        let mut planned = self
            .run(cases, revision, &["plan", "--format", "json"], 0)
            .parse_report()
            .planned_resources();
        planned.retain(|resource| !resource.contains("[pause-"));
        assert!(planned.is_empty(), "a second plan changes {planned:?}");
    }
}

impl Drop for Machine<'_> {
    fn drop(&mut self) {
        self.call(&["cut"], b"");
    }
}
