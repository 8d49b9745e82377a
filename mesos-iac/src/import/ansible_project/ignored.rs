//! Keeps the files out of Git that Git ignored in the Ansible project.

use super::plays::Plays;
use super::tree::Tree;
use crate::cli::CommandError;
use std::path::Path;
use std::process::Command;

fn run_git(directory: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // The settings of a repository can name a program that watches its files.
    git.args(["-c", "core.fsmonitor=false"])
        .args(arguments)
        .current_dir(directory);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the ignored files and directories. A copy without its repository still has its files `.gitignore`.
pub(super) fn find_ignored(directory: &Path) -> Result<Vec<String>, CommandError> {
    let list = [
        "ls-files",
        "-z",
        "--others",
        "--ignored",
        "--exclude-standard",
        "--directory",
    ];
    let without_repository = || {
        let empty = tempfile::tempdir().ok()?;
        run_git(empty.path(), &["init", "--bare"])?;
        run_git(
            directory,
            &[&["--git-dir", empty.path().to_str()?, "--work-tree", "."], &list[..]].concat(),
        )
    };

    // An enclosing repository may ignore the project as a whole.
    match run_git(directory, &list)
        .filter(|paths| paths != "./\0")
        .or_else(without_repository)
    {
        Some(paths) => Ok(paths.split_terminator('\0').map(str::to_owned).collect()),
        None if !directory.join(".gitignore").exists() => Ok(Vec::new()),
        None => Err(CommandError::usage(format!(
            "cannot ask Git which files of {} it ignores",
            directory.display()
        ))
        .hint("install Git")),
    }
}

/// Returns the lines for the new `.gitignore`.
pub(super) fn ignore_copies(ignored: &[String], tree: &mut Tree, plays: &Plays) -> String {
    let find = |path: &str| ignored.iter().find(|top| Path::new(path).starts_with(top));
    let is_target_ignored = |path: &str| {
        tree.real(path)
            .and_then(|real| find(&tree.relative(real.to_str()?)?))
            .is_some()
    };

    let copies = tree
        .copies
        .keys()
        .filter_map(|path| find(path).or_else(|| is_target_ignored(path).then_some(path)));
    let written = plays.files.iter().filter(|(_, file)| find(&file.source).is_some());
    let paths: std::collections::BTreeSet<_> = copies.chain(written.map(|(path, _)| path)).cloned().collect();

    let mut lines = String::new();
    for path in paths {
        lines.push('/');
        lines.extend(
            path.chars()
                .flat_map(|c| "\\*?[ ".contains(c).then_some('\\').into_iter().chain([c])),
        );
        lines.push('\n');
        tree.report.add_todo(format!(
            "give CI and other checkouts {path}, which Git still ignores; snapshots can show its values"
        ));
    }
    lines
}
