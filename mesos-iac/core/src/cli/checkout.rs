//! Describes the Git checkout, so that hosts can compare it with that of their last run.

use super::error::CliError;
use super::in_lab::non_empty_variable;
use super::revision::list_sources;
use super::run_origin::{find_checkout, git, has_uncommitted_changes};
use super::unmerged::list_unmerged_commits;
use crate::state::{Checkout, ListedCommit};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// Number of commits that hosts get to compare two checkouts. Beyond them, the times of the commits decide.
const MAX_ANCESTORS: &str = "--max-count=50";

/// Patterns for the main branch of a remote.
const MAINLINES: [&str; 3] = ["--remotes=*/HEAD", "--remotes=*/main", "--remotes=*/master"];

static CHECKOUT: LazyLock<Option<Checkout>> = LazyLock::new(|| {
    let directory = find_checkout()?;
    let root = directory.ancestors().find(|parent| parent.join(".git").exists())?;
    // An installed program may run in an unrelated repository.
    directory
        .ancestors()
        .find(|parent| parent.join("Cargo.toml").exists())?;
    let mut checkout = read_commits()?;
    // The sources of the program include other crates of the repository.
    let mut paths = list_sources(&std::env::current_exe().ok()?).unwrap_or_default();
    paths.retain(|path| path.starts_with(root) && !path.starts_with(&directory));
    paths.push(directory.clone());
    checkout.unmerged = list_unmerged_commits(&paths, checkout.time);
    checkout.clone_id = root.join(".git").metadata().ok()?.ino();
    checkout.edit_time = find_last_edit(root, &paths);
    Some(checkout)
});

pub(super) fn ask(words: &[&str]) -> Option<String> {
    Some(String::from_utf8_lossy(&git(words)?).into_owned())
}

fn read_commits() -> Option<Checkout> {
    let format = "--format=%H %T %ct %at %D";
    let list = ask(&[
        "log",
        "--no-show-signature",
        "--decorate=full",
        format,
        MAX_ANCESTORS,
        "HEAD",
        "--",
    ])?;
    let newest = list.lines().next()?;
    let branch = newest
        .split_once("HEAD -> refs/heads/")
        .and_then(|(_, names)| names.split(',').next());

    let is_tip_of_mainline = newest.split([' ', ',']).any(|name| {
        let branch = name.strip_prefix("refs/remotes/").and_then(|name| name.split_once('/'));
        matches!(branch, Some((_, "HEAD" | "main" | "master")))
    });

    // Colleagues build on the main branch of a remote. A clone without that branch has only the other branches.
    let (mut unshared, mut replaced) = (String::new(), String::new());
    if !is_tip_of_mainline {
        let outside = |others: &[&str]| ask(&[&["rev-list", MAX_ANCESTORS, "HEAD", "--not"], others, &["--"]].concat());
        unshared = outside(&MAINLINES)?;
        if unshared.lines().count() == list.lines().count() {
            let own = format!("--exclude={}", branch.unwrap_or("HEAD"));
            unshared = outside(&[&own, "--branches", "--remotes"])?;
        }
        let former =
            branch.and_then(|name| ask(&["rev-list", "-g", MAX_ANCESTORS, &format!("refs/heads/{name}"), "--"]));
        replaced = former.unwrap_or_default();
    }

    let commits = list.lines().filter_map(|line| {
        let mut words = line.split(' ');
        let (id, tree) = (words.next()?, words.next()?);
        Some(ListedCommit {
            id,
            tree,
            time: words.next()?.parse().ok()?,
            author_time: words.next()?.parse().ok()?,
            is_shared: !unshared.contains(id),
        })
    });
    let replaced: Vec<_> = replaced.lines().filter(|id| !list.contains(id)).collect();
    Checkout::new(&commits.collect::<Vec<_>>(), &replaced)
}

/// Returns the time of the last uncommitted change to one of the `sources`.
fn find_last_edit(root: &Path, sources: &[PathBuf]) -> Option<u64> {
    // Nobody commits what a job of CI changes in its clone.
    if !has_uncommitted_changes() || non_empty_variable("CI").is_some() {
        return None;
    }
    let names = ask(&[
        "--no-optional-locks",
        "status",
        "--porcelain",
        "-z",
        "--no-renames",
        "-uno",
    ])?;
    let paths = names
        .split('\0')
        .filter_map(|line| Some(root.join(line.get("XY ".len()..)?)));
    let edited = paths.filter(|path| sources.iter().any(|source| path.starts_with(source)));
    // The directory of a deleted file has the time of the deletion.
    let time_of = |path: &Path| {
        path.ancestors()
            .find_map(|path| path.metadata().ok())?
            .mtime()
            .try_into()
            .ok()
    };
    edited.filter_map(|path| time_of(&path)).max()
}

/// Returns the commit of the definition with its newest ancestors, or `None` without Git.
pub(super) fn current() -> Option<Checkout> {
    CHECKOUT.clone()
}

/// Rejects a program that was built before the last change of its checkout. Hosts would take its old definition for
/// that of the new commit.
pub(super) fn require_current_build() -> Result<(), CliError> {
    // Cargo has just checked the build. CI may get the program from an earlier job, and the sources afterwards.
    if ["CARGO_MANIFEST_DIR", "CI"]
        .into_iter()
        .any(|name| non_empty_variable(name).is_some())
    {
        return Ok(());
    }
    let find_newer_source = || {
        let modified = |path: &Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
        let program = std::env::current_exe().ok()?;
        let built = modified(&program)?;
        let mut sources = list_sources(&program).ok()?.into_iter();
        sources.find(|source| modified(source).is_some_and(|time| time > built))
    };

    match find_newer_source().filter(|_| CHECKOUT.is_some()) {
        Some(source) => Err(
            CliError::usage(format!("this program is older than {}", source.display()))
                .with_hint("build it again, or add `--undo` to apply its old definition"),
        ),
        None => Ok(()),
    }
}
