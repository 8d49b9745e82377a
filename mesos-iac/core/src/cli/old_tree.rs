//! Holds the files of a Git revision, and finds the old version of any path.

use super::error::CliError;
use super::revision::{run, without_git_variables};
use crate::model::Sha256Digest;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::symlink;
use std::path::{Component, Path, PathBuf};
use std::process::Command;
use std::{fs, io};

/// Number of links after which Linux gives up on a path.
const MAX_LINKS: usize = 40;

/// A Git repository or submodule.
pub(super) struct Repository {
    pub(super) top: PathBuf,
    git_directory: PathBuf,
}

impl Repository {
    pub(super) fn find(start: &Path) -> Result<Self, CliError> {
        let find = |git: &dyn Fn() -> Command| {
            let ask = |option| run(git().arg("-C").arg(start).args(["rev-parse", option])).map(PathBuf::from);
            Ok(Self {
                top: ask("--show-toplevel")?,
                git_directory: ask("--absolute-git-dir")?,
            })
        };
        // The variables of a hook hold only in the directory of that hook. A work tree without `.git` needs them.
        find(&|| without_git_variables(Command::new("git"))).or_else(|_: CliError| find(&|| Command::new("git")))
    }

    /// Returns a command that leaves no files in the repository, and starts none of its hooks.
    pub(super) fn git(&self, work_tree: &Path) -> Command {
        let mut command = without_git_variables(Command::new("git"));
        command
            .current_dir(work_tree)
            .arg("--git-dir")
            .arg(&self.git_directory)
            .arg("--work-tree")
            .arg(work_tree);
        for setting in ["core.splitIndex=false", "core.fsmonitor=", "core.hooksPath=/dev/null"] {
            command.args(["-c", setting]);
        }
        command
    }

    fn common_directory(&self) -> PathBuf {
        let relative = fs::read_to_string(self.git_directory.join("commondir")).unwrap_or_default();
        self.git_directory.join(relative.trim_end())
    }

    /// Finds the commit of a submodule, which may have been moved or removed since. `files` is the old work tree.
    fn submodule(&self, files: &Path, path: &OsStr, commit: &OsStr) -> Option<Self> {
        let settings = run(self.git(files).args(["config", "-z", "--file=.gitmodules", "--list"])).unwrap_or_default();
        let suffix = [b".path\n", path.as_bytes()].concat();
        let name = records(&settings).find_map(|line| line.strip_prefix(b"submodule.")?.strip_suffix(&suffix[..]));
        let stored = Path::new("modules").join(name.map_or(path, OsStr::from_bytes));
        let top = self.top.join(path);
        let places = [
            top.join(".git"),
            self.git_directory.join(&stored),
            self.common_directory().join(&stored),
            self.git_directory.clone(),
        ];
        places.into_iter().find_map(|git_directory| {
            let mut found = Self {
                top: top.clone(),
                git_directory,
            };
            run(found.git(files).args(["cat-file", "-e"]).arg(commit)).ok()?;
            found.git_directory = run(found.git(files).args(["rev-parse", "--absolute-git-dir"]))
                .ok()?
                .into();
            Some(found)
        })
    }
}

/// The files of a revision. Paths in sets and arguments name the places in the real repository.
pub(super) struct OldTree {
    /// The directory that stands for `/`. With the whole path of the repository below it, `..` in a dependency works.
    pub(super) root: PathBuf,
    pub(super) repository: PathBuf,
    /// The files and directories of the revision.
    pub(super) old: BTreeSet<PathBuf>,
    /// The files and directories that Git tracks now.
    current: BTreeSet<PathBuf>,
    /// The directories of the revision that now have an entry which Git neither tracks nor ignores.
    extended: BTreeSet<PathBuf>,
    /// The current and the old directory of the program, if they differ.
    pub(super) moved: Option<(PathBuf, PathBuf)>,
}

impl OldTree {
    /// Writes exactly the files of a commit below `directory`.
    pub(super) fn check_out(repository: &Repository, commit: &OsStr, directory: &Path) -> Result<Self, CliError> {
        let top = &repository.top;
        let mut tree = Self {
            // Cargo searches no further than `target/package` for a workspace, which may surround the target directory.
            root: directory.join("files/target/package"),
            repository: top.clone(),
            old: BTreeSet::new(),
            current: BTreeSet::new(),
            extended: BTreeSet::new(),
            moved: None,
        };
        for path in records(&run(repository.git(top).args([
            "ls-files",
            "-z",
            "--recurse-submodules",
        ]))?) {
            insert_with_parents(&mut tree.current, top, OsStr::from_bytes(path));
        }
        let index = tree.write_files(repository, commit, directory)?;
        let list_untracked = ["ls-files", "-z", "--others", "--exclude-standard", "--directory"];
        for path in records(&run(repository.git(top).args(list_untracked))?) {
            let path = top.join(OsStr::from_bytes(path));
            let parent = path.parent().filter(|parent| tree.old.contains(*parent));
            tree.extended.extend(parent.map(Path::to_owned));
        }
        tree.tidy(top)?;
        // Without a `.git` of its own, a program that asks Git would get the current commit and directory.
        let git = tree.copy_of(top).join(".git");
        fs::create_dir_all(&git)?;
        fs::write(git.join("HEAD"), commit.as_bytes())?;
        fs::write(
            git.join("commondir"),
            repository.common_directory().as_os_str().as_bytes(),
        )?;
        fs::copy(index, git.join("index"))?;
        Ok(tree)
    }

    /// Writes the files of a commit and of its submodules, and returns the index. An index of its own leaves the
    /// repository untouched, and keeps the times of unchanged files, so that Cargo rebuilds little.
    fn write_files(&mut self, repository: &Repository, commit: &OsStr, indexes: &Path) -> Result<PathBuf, CliError> {
        let files = self.copy_of(&repository.top);
        fs::create_dir_all(&files)?;
        let index = indexes.join(format!(
            "index-{}",
            Sha256Digest::of(repository.top.as_os_str().as_bytes())
        ));
        // A killed run leaves this file behind.
        fs::remove_file(index.with_extension("lock")).ok();
        let read_tree = [
            "read-tree",
            "--reset",
            "-u",
            "--no-sparse-checkout",
            "--no-recurse-submodules",
        ];
        run(repository
            .git(&files)
            .env("GIT_INDEX_FILE", &index)
            .args(read_tree)
            .arg(commit))?;
        for entry in records(&run(repository.git(&files).args(["ls-tree", "-r", "-z"]).arg(commit))?) {
            let mut parts = entry.splitn(2, |byte| *byte == b'\t');
            let (object, path) = (
                parts.next().unwrap_or_default(),
                OsStr::from_bytes(parts.next().unwrap_or_default()),
            );
            insert_with_parents(&mut self.old, &repository.top, path);
            let Some(commit) = object.strip_prefix(b"160000 commit ").map(OsStr::from_bytes) else {
                continue;
            };
            // Neither program has the files of a submodule that is not checked out.
            if fs::read_dir(repository.top.join(path)).is_ok_and(|mut entries| entries.next().is_none()) {
                continue;
            }
            let submodule = repository.submodule(&files, path, commit).ok_or_else(|| {
                CliError::usage(format!(
                    "missing commit {} of the submodule {}",
                    commit.display(),
                    path.display()
                ))
                .with_hint("fetch it with `git fetch URL COMMIT`, or use `--against-file`")
            })?;
            self.write_files(&submodule, commit, indexes)?;
        }
        Ok(index)
    }

    /// Removes the files that earlier runs have left, and keeps links from leading back into the repository.
    fn tidy(&self, directory: &Path) -> io::Result<()> {
        for entry in fs::read_dir(self.copy_of(directory))?.collect::<io::Result<Vec<_>>>()? {
            let (path, copy, kind) = (directory.join(entry.file_name()), entry.path(), entry.file_type()?);
            match (self.old.contains(&path), kind.is_dir()) {
                (false, true) => fs::remove_dir_all(copy)?,
                // A new lock file would make Cargo run build scripts again.
                (false, false) if path.ends_with("Cargo.lock") => {}
                (false, false) => fs::remove_file(copy)?,
                (true, true) => self.tidy(&path)?,
                (true, false) if kind.is_symlink() && fs::read_link(&copy)?.is_absolute() => {
                    if let Some(target) = self.old_version(&path) {
                        fs::remove_file(&copy)?;
                        symlink(target, copy)?;
                    }
                }
                (true, false) => {}
            }
        }
        Ok(())
    }

    pub(super) fn copy_of(&self, absolute: &Path) -> PathBuf {
        self.root.join(absolute.strip_prefix("/").unwrap_or(absolute))
    }

    /// Returns the file to which a path led at the revision, or `None` if Git has no part in that. The result does not
    /// exist if the file was added since.
    pub(super) fn old_version(&self, path: &Path) -> Option<PathBuf> {
        let (mut path, mut has_old_link) = (std::path::absolute(path).ok()?, false);
        'links: for _ in 0..MAX_LINKS {
            let (mut done, mut rest) = (PathBuf::new(), path.components());
            while let Some(part) = rest.next() {
                match part {
                    Component::ParentDir => _ = done.pop(),
                    _ => done.push(part),
                }
                let copy = self.tracked_copy(&done);
                if let Ok(target) = fs::read_link(copy.as_ref().unwrap_or(&done)) {
                    has_old_link |= copy.is_some();
                    path = done.with_file_name(target).join(rest.as_path());
                    continue 'links;
                }
            }
            return self.tracked_copy(&done).or_else(|| has_old_link.then_some(done));
        }
        None
    }

    fn tracked_copy(&self, path: &Path) -> Option<PathBuf> {
        let moved = self
            .moved
            .as_ref()
            .and_then(|(now, before)| Some(before.join(path.strip_prefix(now).ok()?)));
        let old = moved
            .and_then(|path| self.old.get(&path))
            .or_else(|| self.old.get(path));
        old.or_else(|| self.current.get(path)).map(|path| self.copy_of(path))
    }

    /// Returns whether a tracked file has other content than at the revision, or a directory has other entries.
    pub(super) fn has_changed(&self, path: &Path) -> bool {
        match path.is_dir() {
            true if self.extended.contains(path) => true,
            true => self
                .old
                .symmetric_difference(&self.current)
                .any(|entry| entry.parent() == Some(path)),
            false => self
                .tracked_copy(path)
                .is_some_and(|copy| fs::read(copy).ok() != fs::read(path).ok()),
        }
    }

    /// Calls `work`, and also returns the changed paths of the real repository that any process has read meanwhile.
    /// Returns no paths if the system cannot watch reads.
    pub(super) fn watch_reads<T>(&self, work: impl FnOnce() -> T) -> io::Result<(T, BTreeSet<PathBuf>)> {
        let directories = self.current.iter().filter(|path| !path.is_symlink() && path.is_dir());
        let (result, mut paths) = crate::os::watch_opens(directories, work)?;
        paths.retain(|path| self.has_changed(path));
        Ok((result, paths))
    }
}

fn records(output: &OsStr) -> impl Iterator<Item = &[u8]> {
    output
        .as_bytes()
        .split(|byte| *byte == 0)
        .filter(|record| !record.is_empty())
}

fn insert_with_parents(paths: &mut BTreeSet<PathBuf>, top: &Path, relative: &OsStr) {
    for path in top.join(relative).ancestors() {
        if !path.starts_with(top) || !paths.insert(path.to_owned()) {
            break;
        }
    }
}
