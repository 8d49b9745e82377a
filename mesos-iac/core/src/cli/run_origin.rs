//! Determines the person, the commit and the note that hosts record with a run.

use super::environment::Environment;
use super::host_run::{RunRequest, Secrets};
use super::in_lab::non_empty_variable;
use crate::model::Redactor;
use crate::plan::Stamp;
use crate::state::history::{Commit, RunOrigin};
use std::io::Read as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::sync::mpsc::channel;
use std::time::Duration;

const MAX_NOTE_CHARS: usize = 1000;
const MAX_NAME_CHARS: usize = 200;
const GIT_TIMEOUT: Duration = Duration::from_secs(5);

static COMMIT: LazyLock<Option<Commit>> = LazyLock::new(|| match name_from_variable("MESOS_IAC_COMMIT") {
    Some(id) => Some(Commit {
        is_dirty: id.ends_with("-dirty"),
        id: id.trim_end_matches("-dirty").to_owned(),
    }),
    None => ask_git(),
});

pub(super) fn has_uncommitted_changes() -> bool {
    COMMIT.as_ref().is_some_and(|commit| commit.is_dirty)
}

/// Starts to look up the commit, so that Git works while the definition compiles.
pub(super) fn prefetch_commit() {
    // Without the thread, the first use looks up the commit.
    std::thread::Builder::new().spawn(|| LazyLock::force(&COMMIT)).ok();
    std::thread::Builder::new().spawn(super::checkout::current).ok();
}

/// Returns the time and the commit for the pages and the saved plan of this command.
pub(super) fn stamp() -> &'static Stamp {
    static STAMP: LazyLock<Stamp> = LazyLock::new(|| Stamp {
        time: crate::pull::now(),
        commit: COMMIT.as_ref().map(ToString::to_string),
    });
    &STAMP
}

pub(super) fn parse_note(text: &str) -> Result<String, String> {
    match text.chars().count() {
        0..=MAX_NOTE_CHARS => Ok(text.trim().to_owned()),
        count => Err(format!("expected at most {MAX_NOTE_CHARS} characters, found {count}")),
    }
}

/// Returns the origin of a run that starts now, or `None` if the run only reads.
pub(super) fn describe_run(
    environment: &Environment,
    request: &RunRequest<'_>,
    secrets: &Secrets,
) -> Option<RunOrigin> {
    let note = request.settings.note.as_deref();
    (!request.mode.only_looks()).then(|| RunOrigin {
        overrides: request.settings.overrides,
        ..describe_command(environment, request.command, note, secrets)
    })
}

pub(super) fn describe_command(
    environment: &Environment,
    command: &str,
    note: Option<&str>,
    secrets: &Secrets,
) -> RunOrigin {
    let note = note.filter(|note| !note.is_empty());
    RunOrigin {
        commit: COMMIT.clone(),
        // Hosts cannot redact the note, because each one knows only its own secrets.
        note: note.map(|note| Redactor::new(secrets).text(note.to_owned())),
        ..RunOrigin::new(command, person(environment))
    }
}

pub(super) fn person(environment: &Environment) -> String {
    name_from_variable("MESOS_IAC_PERSON").unwrap_or_else(|| environment.user_at_machine())
}

fn name_from_variable(variable: &str) -> Option<String> {
    Some(non_empty_variable(variable)?.chars().take(MAX_NAME_CHARS).collect())
}

/// Returns the package that `cargo run` has started, or else the working directory.
pub(super) fn find_checkout() -> Option<PathBuf> {
    let package = non_empty_variable("CARGO_MANIFEST_DIR").map(PathBuf::from);
    package.or_else(|| std::env::current_dir().ok())
}

/// Returns the output of a successful call of Git in the checkout.
pub(super) fn git(words: &[&str]) -> Option<Vec<u8>> {
    let output = Command::new("git")
        .args(words)
        // A partial clone would ask its server for old files.
        .env("GIT_NO_LAZY_FETCH", "1")
        .current_dir(find_checkout()?)
        .stdin(Stdio::null())
        .output();
    output
        .ok()
        .filter(|output| output.status.success())
        .map(|output| output.stdout)
}

/// Returns whether `old` is an ancestor of `new`, or the reason why Git cannot know that.
pub(super) fn contains_commit(new: &Commit, old: &Commit) -> Result<bool, String> {
    let is_ancestor = |id: &str| git(&["merge-base", "--is-ancestor", "--", id, &new.id]).is_some();

    if is_ancestor(&old.id) {
        Ok(true)
    } else if git(&["rev-parse", "--is-shallow-repository"]).is_some_and(|answer| answer.starts_with(b"true")) {
        Err(
            "this clone is shallow; run `git fetch --unshallow`, or set `fetch-depth: 0` or `GIT_DEPTH: 0` in CI"
                .to_owned(),
        )
    } else if is_ancestor(&new.id) {
        Ok(false)
    } else {
        Err(format!(
            "Git does not know {new} here; run the command in a current clone"
        ))
    }
}

fn ask_git() -> Option<Commit> {
    let directory = find_checkout()?;
    directory.ancestors().find(|parent| parent.join(".git").exists())?;
    let mut git = Command::new("git")
        .args(["--no-optional-locks", "status", "--porcelain=v2", "--branch"])
        .args(["--no-ahead-behind", "--no-renames", "--untracked-files=no"])
        .current_dir(&directory)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .ok()?;
    let (stdout, (sender, output)) = (git.stdout.take(), channel());
    std::thread::spawn(move || {
        let mut start = Vec::new();
        stdout?.take(16 << 10).read_to_end(&mut start).ok()?;
        sender.send(start).ok()
    });
    let output = output.recv_timeout(GIT_TIMEOUT).unwrap_or_default();
    git.kill().ok();
    git.wait().ok();
    let status = String::from_utf8_lossy(&output);
    let Some(id) = status.lines().find_map(|line| line.strip_prefix("# branch.oid ")) else {
        Environment::print_to_stderr(
            "warning: `git status` failed or timed out, so the history gets no commit; set MESOS_IAC_COMMIT to name one\n",
        );
        return None;
    };
    (id != "(initial)").then(|| Commit {
        id: id.to_owned(),
        is_dirty: status.lines().any(|line| !line.starts_with('#')),
    })
}
