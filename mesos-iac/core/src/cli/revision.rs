//! Builds this cluster program as it was at a Git revision.
//!
//! The files and the build are kept in `target/mesos-iac-diff`. The project's own target directory would be faster at
//! first, but Cargo would replace the current program by the old one there.

use super::args::GlobalArguments;
use super::cargo_project::{Project, cargo};
use super::environment::Environment;
use super::error::CliError;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The cluster program of an earlier revision.
pub(super) struct RevisionProgram {
    executable: PathBuf,
    /// The directory that stands for `/`. With the whole path of the repository below it, `..` in a dependency works.
    root: PathBuf,
    repository: PathBuf,
    /// Keeps another `diff` from replacing the files.
    _lock: fs::File,
}

impl RevisionProgram {
    pub(super) fn build(revision: &str) -> Result<Self, CliError> {
        let hint = "run `diff` in the Git repository and Cargo project of this program, or use `--against-file`";
        // `cargo run --manifest-path` starts the program outside of its project.
        let start = Environment::variable("CARGO_MANIFEST_DIR").map_or(".".into(), OsString::from_vec);
        let repository = run(git(start.as_ref()).args(["rev-parse", "--show-toplevel"]));
        let repository = PathBuf::from(repository.map_err(|error| error.with_hint(hint))?);
        let commit = format!("{revision}^{{commit}}");
        let commit =
            run(git(&repository).args(["rev-parse", "--verify", "--end-of-options", &commit])).map_err(|_| {
                CliError::usage(format!("unknown revision {revision:?} in {}", repository.display()))
                    .with_hint("name a branch, tag or commit; in a shallow clone, fetch it first")
            })?;
        let project = Project::read_members(start.as_ref()).map_err(|error| error.with_hint(hint))?;
        let current = std::env::current_exe()?;
        let name = current.file_name().unwrap_or_default().to_string_lossy();
        let (manifest, option) = project.program(&name).ok_or_else(|| {
            CliError::usage(format!(
                "the project {} has no program {name}",
                project.workspace_root.display()
            ))
            .with_hint(hint)
        })?;
        let directory = project.target_directory.join("mesos-iac-diff");
        let unusable =
            |error: std::io::Error| CliError::usage(format!("cannot write {}: {error}", directory.display()));
        fs::create_dir_all(&directory).map_err(unusable)?;
        let lock = fs::File::create(directory.join("lock")).map_err(unusable)?;
        rustix::fs::flock(&lock, rustix::fs::FlockOperation::LockExclusive).map_err(|error| unusable(error.into()))?;
        // Projects can share a target directory. The links of one must not lead another into its real files.
        let key = crate::model::Sha256Digest::of(repository.as_os_str().as_bytes()).to_string();
        let own = directory.join(format!("{key:.12}"));
        let mut program = Self {
            executable: PathBuf::new(),
            // Cargo searches no further than `target/package` for a workspace, which may surround the target directory.
            root: own.join("files/target/package"),
            repository,
            _lock: lock,
        };
        program.check_out(&program.repository, &commit, &own)?;
        program.add_untracked_files(&project).map_err(unusable)?;
        let mut build = cargo();
        build.args(["build", "--message-format=json-render-diagnostics", option, &name]);
        build.args(
            current
                .ancestors()
                .skip(1)
                .take(2)
                .any(|above| above.ends_with("release"))
                .then_some("--release"),
        );
        build.arg("--manifest-path").arg(program.old_path(manifest));
        build.arg("--target-dir").arg(own.join("target"));
        let messages = run(build.stderr(Stdio::inherit())).map_err(|error| {
            CliError::usage(format!("cannot build {name} at {revision}"))
                .combine_with(error)
                .with_hint("choose a revision that has this program and builds")
        })?;
        let messages = serde_json::Deserializer::from_slice(messages.as_bytes()).into_iter::<serde_json::Value>();
        let executables = messages
            .flatten()
            .filter_map(|message| Some(message["executable"].as_str()?.into()));
        program.executable = executables.last().unwrap_or_default();
        Ok(program)
    }

    /// Runs the program with the same inputs, and returns its stored definition.
    pub(super) fn definition(&self, global: &GlobalArguments) -> Result<Vec<u8>, CliError> {
        let mut command = Command::new(&self.executable);
        command
            .args(["diff", "--save", "-"])
            .args(global.set.iter().map(|pair| format!("--set={pair}")));
        for inputs in &global.inputs {
            // A file that Git tracks only since the revision is a part of the change.
            let is_added = |path: &Path| {
                run(git(&self.repository)
                    .args(["ls-files", "--error-unmatch", "--"])
                    .arg(path))
            };
            let path = self.old_or_current_path(inputs)?;
            if path.starts_with(&self.root) || is_added(&path).is_err() {
                command.arg("--inputs").arg(path);
            }
        }
        command
            .arg("--machines")
            .arg(self.old_or_current_path(&global.machines)?);
        let output = run(command.current_dir(self.old_or_current_path(".".as_ref())?));
        output.map(OsString::into_vec).map_err(|error| {
            error.with_hint(
                "the revision must use a release of mesos-iac that has `diff`, must accept the same `--set`, and can \
                 read only committed files",
            )
        })
    }

    fn old_path(&self, absolute: &Path) -> PathBuf {
        self.root.join(absolute.strip_prefix("/").unwrap_or(absolute))
    }

    fn old_or_current_path(&self, path: &Path) -> Result<PathBuf, CliError> {
        let current = path.canonicalize().or_else(|_| std::path::absolute(path))?;
        let old = self.old_path(&current);
        Ok(if current.starts_with(&self.repository) && old.exists() {
            old
        } else {
            current
        })
    }

    /// Writes the files of a commit and of its submodules. An index of its own leaves the repository untouched, and keeps
    /// the times of unchanged files, so that Cargo rebuilds little.
    fn check_out(&self, repository: &Path, commit: &OsStr, indexes: &Path) -> Result<(), CliError> {
        let files = self.old_path(repository);
        fs::create_dir_all(&files)?;
        let index = indexes.join(crate::model::Sha256Digest::of(repository.as_os_str().as_bytes()).to_string());
        // A killed run leaves this file behind.
        fs::remove_file(index.with_extension("lock")).ok();
        let mut command = git(repository);
        command.env("GIT_INDEX_FILE", index).arg("--work-tree").arg(files);
        run(command
            .args([
                "read-tree",
                "--reset",
                "-u",
                "--no-sparse-checkout",
                "--no-recurse-submodules",
            ])
            .arg(commit))?;
        let entries = run(git(repository).args(["ls-tree", "-r", "-z"]).arg(commit))?;
        let entries = entries.as_bytes().split(|byte| *byte == 0);
        for submodule in entries.filter_map(|entry| entry.strip_prefix(b"160000 commit ")) {
            let mut parts = submodule.splitn(2, |byte| *byte == b'\t').map(OsStr::from_bytes);
            let (commit, path) = (
                parts.next().unwrap_or_default(),
                repository.join(parts.next().unwrap_or_default()),
            );
            if path.join(".git").exists() {
                self.check_out(&path, commit, indexes)?;
            }
        }
        Ok(())
    }

    /// Adds a lock file that is not committed, and links the dependencies that lie outside of the repository.
    fn add_untracked_files(&self, project: &Project) -> std::io::Result<()> {
        let lock = project.workspace_root.join("Cargo.lock");
        if lock.exists() && self.old_path(&project.workspace_root).is_dir() && !self.old_path(&lock).exists() {
            fs::copy(&lock, self.old_path(&lock))?;
        }
        for path in project
            .dependency_paths()
            .filter(|path| !path.starts_with(&self.repository))
        {
            let branch = path
                .ancestors()
                .take_while(|above| !self.repository.starts_with(above))
                .last();
            if let Some(branch) = branch.filter(|branch| !self.old_path(branch).is_symlink()) {
                std::os::unix::fs::symlink(branch, self.old_path(branch))?;
            }
        }
        Ok(())
    }
}

fn git(directory: &Path) -> Command {
    let mut command = Command::new("git");
    command.arg("-C").arg(directory);
    command
}

/// Returns the output of a program without its last line break.
fn run(command: &mut Command) -> Result<OsString, CliError> {
    let name = Path::new(command.get_program())
        .file_name()
        .unwrap_or_default()
        .display()
        .to_string();
    let mut output = command
        .output()
        .map_err(|error| CliError::usage(format!("cannot run `{name}`: {error}")))?;
    if !output.status.success() {
        let error = CliError::usage(format!("`{name}` ended with {}", output.status));
        return Err(error.with_details(String::from_utf8_lossy(&output.stderr).trim_end()));
    }
    output.stdout.pop_if(|byte| *byte == b'\n');
    Ok(OsString::from_vec(output.stdout))
}
