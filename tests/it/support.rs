//! Shared helpers that run example programs in an isolated environment and compare text with snapshots.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::Mutex;
use tempfile::TempDir;

/// Returns the root directory of the repository.
pub(crate) fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Builds those example programs that this process has not built yet. One call of Cargo serves all of them.
pub(crate) fn build_examples(names: &[&str]) {
    static BUILT: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut missing = names.to_vec();
    missing.retain(|name| !BUILT.lock().unwrap().contains(*name));
    if missing.is_empty() {
        return;
    }

    let mut build = cargo();
    build.args(["build", "--quiet"]).current_dir(repository());
    build.args(missing.iter().flat_map(|name| ["--example", name]));
    assert!(build.status().expect("cannot run cargo").success(), "{build:?} failed");
    BUILT.lock().unwrap().extend(missing.into_iter().map(str::to_owned));
}

/// Returns the path of an example program. The first call for a name builds it, so that no test runs an outdated one.
pub(crate) fn example_program_path(name: &str) -> PathBuf {
    build_examples(&[name]);

    // The test executable is in `target/PROFILE/deps`, and the examples are in `target/PROFILE/examples`.
    let test = std::env::current_exe().expect("cannot find the test program");
    let profile = test
        .ancestors()
        .nth(2)
        .expect("the test program is not in a target directory");
    profile.join("examples").join(name)
}

/// True if the programs were built with the code for macOS.
pub(crate) const IS_PORTABLE: bool = option_env!("MESOS_IAC_PORTABLE").is_some();

/// Test environment that consists of a temporary directory and an example program. The program runs in that directory
/// and does not inherit the user's environment variables.
pub(crate) struct Lab {
    pub(crate) directory: TempDir,
    program: PathBuf,
    /// Name of the definition that the program `clusters` uses.
    cluster: Option<&'static str>,
}

impl Lab {
    pub(crate) fn new(example: &str) -> Self {
        Self::of_program(example_program_path(example))
    }

    pub(crate) fn of_program(program: PathBuf) -> Self {
        Self {
            directory: tempfile::tempdir().expect("cannot create a temporary directory"),
            program,
            cluster: None,
        }
    }

    /// Creates a lab for a definition in `tests/clusters`.
    pub(crate) fn of_cluster(name: &'static str) -> Self {
        Self {
            cluster: Some(name),
            ..Self::new("clusters")
        }
    }

    /// Replaces the program with a copy that has extra bytes at the end, to simulate another build of the same sources.
    pub(crate) fn simulate_rebuild(&mut self) {
        let rebuilt = self.path("rebuilt");
        let mut program = std::fs::read(&self.program).expect("cannot read the program");
        program.extend(b"another build");
        write_program(&rebuilt, &program);
        self.program = rebuilt;
    }

    pub(crate) fn path(&self, relative: &str) -> PathBuf {
        self.directory.path().join(relative)
    }

    /// Runs the program. `{lab}` in its arguments is replaced by the test's directory.
    pub(crate) fn run(&self, arguments: &[&str]) -> ProgramOutput {
        self.run_with(arguments, |_| {})
    }

    /// Like [`Lab::run`], but first calls `change` on the command, for example to set environment variables.
    pub(crate) fn run_with(&self, arguments: &[&str], change: impl FnOnce(&mut Command)) -> ProgramOutput {
        let lab = self.directory.path().to_str().expect("the path is not UTF-8");
        let mut command = Command::new(&self.program);
        command
            .args(arguments.iter().map(|argument| argument.replace("{lab}", lab)))
            .env_clear()
            .env("HOME", self.directory.path())
            .env("PATH", "/usr/bin:/bin")
            .envs(self.cluster.map(|name| ("CLUSTER", name)))
            .current_dir(self.directory.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // The program would link an agent. The help would print this variable.
        if !arguments.iter().any(|word| word.ends_with("help") || *word == "-h") {
            command.env("MESOS_IAC_AGENT", &self.program);
        }
        change(&mut command);
        let output = command
            .spawn()
            .and_then(Child::wait_with_output)
            .expect("cannot run the program");
        let mut ran = ProgramOutput::new(&output, lab);
        ran.stdout = ran.stdout.replace(&*self.program.to_string_lossy(), "{program}");
        ran
    }

    pub(crate) fn read(&self, relative: &str) -> String {
        std::fs::read_to_string(self.path(relative)).unwrap_or_else(|error| panic!("{relative}: {error}"))
    }

    pub(crate) fn exists(&self, relative: &str) -> bool {
        self.path(relative).exists()
    }
}

/// Writes an executable file that can be started immediately.
///
/// Linux refuses to execute a file that any process has open for writing. If this process wrote the file itself, a
/// child that another test starts at that moment could inherit the open descriptor. The function therefore lets
/// `install` write the file.
pub(crate) fn write_program(path: &Path, content: &[u8]) {
    let mut install = Command::new("install")
        .args(["-m", "755", "/dev/stdin"])
        .arg(path)
        .stdin(Stdio::piped())
        .spawn()
        .expect("cannot run `install`");
    let mut stdin = install.stdin.take().expect("`install` has no standard input");
    stdin.write_all(content).expect("cannot write to `install`");
    drop(stdin);
    assert!(
        install.wait().expect("cannot wait for `install`").success(),
        "{}",
        path.display()
    );
}

/// Returns `is_met`. A test skips its check if the result is `false`.
///
/// # Panics
/// If the prerequisite is missing and `MESOS_IAC_NO_SKIPS` is set.
#[track_caller]
pub(crate) fn has_prerequisite(name: &str, is_met: bool) -> bool {
    assert!(
        is_met || std::env::var_os("MESOS_IAC_NO_SKIPS").is_none(),
        "missing {name}: with `MESOS_IAC_NO_SKIPS` set, every test must run"
    );
    is_met
}

/// Like [`has_prerequisite`], for a program in `PATH`.
#[track_caller]
pub(crate) fn has_program(name: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_found = std::env::split_paths(&path).any(|directory| directory.join(name).is_file());
    has_prerequisite(&format!("`{name}`"), is_found)
}

/// Returns the size of a test: `long` if `MESOS_IAC_LONG_TESTS` is set, as in `.ci/run full`, and otherwise `short`.
pub(crate) fn short_or_long<T>(short: T, long: T) -> T {
    std::env::var_os("MESOS_IAC_LONG_TESTS").map_or(short, |_| long)
}

/// Exit status and output of a program. In the output, `{lab}` replaces the test's directory and `{time}` replaces the
/// duration of the run.
#[derive(Debug)]
pub(crate) struct ProgramOutput {
    pub(crate) status: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl ProgramOutput {
    pub(crate) fn new(output: &Output, lab: &str) -> Self {
        let text = |bytes: &[u8]| {
            let text = String::from_utf8_lossy(bytes).replace(lab, "{lab}");
            without_duration(&text)
        };
        Self {
            status: output.status.code().unwrap_or(-1),
            stdout: text(&output.stdout),
            stderr: text(&output.stderr),
        }
    }

    /// Asserts that the program exited with `status`. The panic message includes the program's output.
    #[track_caller]
    pub(crate) fn expect(self, status: i32) -> Self {
        assert_eq!(
            self.status, status,
            "stdout:\n{}\nstderr:\n{}",
            self.stdout, self.stderr
        );
        self
    }
}

impl std::fmt::Display for ProgramOutput {
    /// Formats the exit status and both output streams for a snapshot.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "exit {}\n--- stdout\n{}--- stderr\n{}",
            self.status, self.stdout, self.stderr
        )
    }
}

/// Returns a line without the duration that a step shows only if it was slow, such as `  (1.1 s)`.
pub(crate) fn without_step_duration(line: &str) -> &str {
    let step = line.strip_suffix(" s)").and_then(|line| line.rsplit_once("  ("));
    step.map_or(line, |(step, _)| step)
}

/// Replaces the duration at the end of each summary line, such as `apply: …`, and the time of a page with `{time}`.
/// Removes the durations of steps.
fn without_duration(text: &str) -> String {
    let mut lines: Vec<String> = text.split('\n').map(without_step_duration).map(str::to_owned).collect();
    for line in &mut lines {
        if let Some(start) = line.find("As of 2")
            && let Some(length) = line[start..].find("Z, commit ")
        {
            line.replace_range(start..=start + length, "As of {time}");
        }
        let commands = [
            "apply: ",
            "plan: ",
            "status: ",
            "pending: ",
            "orphans: ",
            "forget: ",
            "deploy: ",
        ];
        let is_summary = commands.iter().any(|command| line.starts_with(command));
        if is_summary && let Some(cut) = line.rfind("; ") {
            line.replace_range(cut.., "; {time}");
        }
    }
    lines.join("\n")
}

/// Asserts that `text` matches the snapshot called `name`.
#[track_caller]
pub(crate) fn assert_snapshot(name: &str, text: impl std::fmt::Display) {
    snapshot_settings().bind(|| insta::assert_snapshot!(name, text.to_string()));
}

/// Returns the text of the snapshot of a cluster. Unlike the assertions of the test kit, it runs no lints.
#[track_caller]
pub(crate) fn snapshot_of(cluster: &mesos_iac::Cluster) -> String {
    let compiled = cluster.compile().unwrap_or_else(|problems| panic!("{problems}"));
    mesos_iac::internal::format_snapshot(cluster, &compiled).unwrap()
}

/// Returns `insta` settings that store all snapshots in `snapshots/`, and that omit the module name from the file
/// names.
pub(crate) fn snapshot_settings() -> insta::Settings {
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path(repository().join("snapshots"));
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    settings
}

/// Runs the test of a role, which must have no warnings. Its snapshot is in `snapshots`.
pub(crate) fn run_role_test(test: mesos_iac::testing::RoleTest<'_>) -> mesos_iac::testing::TestedHosts {
    snapshot_settings().bind(|| test.deny_warnings().run())
}

/// Returns Cargo without the variables of the running test. `ring` watches them, so Cargo would rebuild the library.
pub(crate) fn cargo() -> Command {
    let mut command = Command::new(env!("CARGO"));
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}
