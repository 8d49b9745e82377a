//! Builds this cluster program as it was at a Git revision, and runs it so that it sees only the old files.
//!
//! The files and the build are kept in `target/mesos-iac-diff`. The project's own target directory would be faster at
//! first, but Cargo would replace the current program by the old one there.

use super::args::GlobalArguments;
use super::cargo_project::{Project, cargo};
use super::environment::Environment;
use super::error::CliError;
use super::old_tree::{OldTree, Repository};
use crate::collect::CollectTree as _;
use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The cluster program of an earlier revision.
pub(super) struct RevisionProgram {
    executable: PathBuf,
    tree: OldTree,
    /// The old manifest of the program.
    manifest: PathBuf,
    version: String,
    /// The directory that stands for `/` if `diff` starts outside of the repository.
    outside: PathBuf,
    /// Keeps another `diff` from replacing the files.
    _lock: fs::File,
}

impl RevisionProgram {
    pub(super) fn build(revision: &str) -> Result<Self, CliError> {
        let hint = "run `diff` in the Git repository and Cargo project of this program, or use `--against-file`";
        // `cargo run --manifest-path` starts the program outside of its project.
        let start = Environment::variable("CARGO_MANIFEST_DIR").map_or(".".into(), OsString::from_vec);
        let repository = Repository::find(start.as_ref()).map_err(|error| error.with_hint(hint))?;
        let top = &repository.top;
        let commit = format!("{revision}^{{commit}}");
        let commit = run(repository
            .git(top)
            .args(["rev-parse", "--verify", "--end-of-options", &commit]))
        .map_err(|_| {
            CliError::usage(format!("unknown revision {revision:?} in {}", top.display()))
                .with_hint("name a branch, tag or commit; in a shallow clone, fetch it first")
        })?;
        let project = Project::read_members(start.as_ref()).map_err(|error| error.with_hint(hint))?;
        let current = std::env::current_exe()?;
        let name = current.file_name().unwrap_or_default().to_string_lossy();
        let (manifest, _) = project.program(&name).ok_or_else(|| {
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
        let key = crate::model::Sha256Digest::of(top.as_os_str().as_bytes()).to_string();
        let own = directory.canonicalize()?.join(format!("{key:.12}"));
        let mut tree = OldTree::check_out(&repository, &commit, &own)?;
        link_outside_dependencies(&tree, &project).map_err(unusable)?;
        let cannot_build = |error| {
            CliError::usage(format!("cannot build {name} at {revision}"))
                .combine_with(error)
                .with_hint("choose a revision that has this program and builds")
        };
        let (manifest, option) = find_old_program(&mut tree, &project, manifest, &name).map_err(cannot_build)?;
        let mut build = without_git_variables(cargo());
        build.args(["build", "--message-format=json-render-diagnostics", option, &name]);
        build.args(
            current
                .ancestors()
                .skip(1)
                .take(2)
                .any(|above| above.ends_with("release"))
                .then_some("--release"),
        );
        build.arg("--manifest-path").arg(&manifest);
        build.arg("--target-dir").arg(own.join("target"));
        let messages = run(build.stderr(Stdio::inherit())).map_err(cannot_build)?;
        let messages = serde_json::Deserializer::from_slice(messages.as_bytes()).into_iter::<serde_json::Value>();
        let artifact = messages
            .flatten()
            .filter(|message| message["executable"].is_string())
            .last()
            .unwrap_or_default();
        let [executable, package] =
            ["executable", "package_id"].map(|field| artifact[field].as_str().unwrap_or_default());
        let program = Self {
            executable: executable.into(),
            tree,
            manifest,
            version: package.rsplit(['#', '@']).next().unwrap_or_default().to_owned(),
            outside: own.join("outside"),
            _lock: lock,
        };
        reject_current_files(&program.current_files_in_build()?)?;
        Ok(program)
    }

    /// Runs the program with the same inputs, and returns its stored definition.
    pub(super) fn definition(&self, global: &GlobalArguments) -> Result<Vec<u8>, CliError> {
        let mut command = self.command(global)?;
        let mut attempt = || {
            self.tree.watch_reads(|| run(&mut command)).map_err(|error| {
                CliError::usage(format!("cannot watch which files the old program reads: {error}"))
                    .with_hint("raise the limits `fs.inotify.*`, or use `--against-file`")
            })
        };
        let (output, read) = attempt()?;
        if !crate::os::IS_LINUX {
            Environment::print_to_stderr(
                "warning: only Linux can check that the old program reads no current file by an absolute path; such \
                 a read would hide the changes of that file\n",
            );
        }
        // An editor may have read the files by chance. The program reads them again.
        if !read.is_empty() {
            reject_current_files(&(&read & &attempt()?.1))?;
        }
        let output = output.map_err(|error| {
            error.with_hint(
                "the revision must use a release of mesos-iac that has `diff`, must accept the same `--set`, and can \
                 read only committed files",
            )
        })?;
        Ok(self.with_real_paths(output.to_string_lossy().into_owned()).into_bytes())
    }

    /// Returns the old version of a file that Git tracks.
    pub(super) fn old_file(&self, path: &Path) -> Option<PathBuf> {
        self.tree.old_version(path)
    }

    fn command(&self, global: &GlobalArguments) -> std::io::Result<Command> {
        let mut command = Command::new(&self.executable);
        command
            .args(["diff", "--save", "-"])
            .current_dir(self.working_directory()?);
        for (key, value) in global.set.iter().filter_map(|pair| pair.split_once('=')) {
            command.arg(format!("--set={key}={}", self.with_old_paths(value.as_ref()).display()));
        }
        let old_or_current = |path: &Path| self.old_file(path).map_or_else(|| std::path::absolute(path), Ok);
        for inputs in &global.inputs {
            // A file that Git tracks only since the revision is a part of the change.
            let path = old_or_current(inputs)?;
            if path.exists() {
                command.arg("--inputs").arg(path);
            }
        }
        command.arg("--machines").arg(old_or_current(&global.machines)?);
        for (name, value) in std::env::vars_os() {
            match name.to_str().unwrap_or_default() {
                "HOME" | "CARGO_PKG_NAME" => continue,
                "CARGO_MANIFEST_DIR" => command.env(&name, self.manifest.parent().unwrap_or(&self.manifest)),
                "CARGO_PKG_VERSION" => command.env(&name, &self.version),
                other if other == "OUT_DIR" || other.starts_with("CARGO_PKG_") => command.env_remove(&name),
                _ => command.env(&name, self.with_old_paths(&value)),
            };
        }
        Ok(without_git_variables(command))
    }

    /// Returns a directory from which relative paths lead to the old files.
    fn working_directory(&self) -> std::io::Result<PathBuf> {
        let (tree, current) = (&self.tree, std::env::current_dir()?);
        if current.starts_with(&tree.repository) {
            let old = tree.old_version(&current).unwrap_or_else(|| tree.copy_of(&current));
            return fs::create_dir_all(&old).map(|()| old);
        }
        if self.outside.exists() {
            fs::remove_dir_all(&self.outside)?;
        }
        let [start, repository] =
            [&current, &tree.repository].map(|path| self.outside.join(path.strip_prefix("/").unwrap_or(path)));
        fs::create_dir_all(&start)?;
        fs::create_dir_all(repository.with_file_name(""))?;
        symlink(tree.copy_of(&tree.repository), repository)?;
        for entry in fs::read_dir(&current)? {
            let entry = entry?;
            let path = entry.path();
            if !tree.repository.starts_with(&path) {
                symlink(tree.old_version(&path).unwrap_or(path), start.join(entry.file_name()))?;
            }
        }
        Ok(start)
    }

    /// Replaces the absolute paths of tracked files in a value, which may be a list like `PATH`.
    fn with_old_paths(&self, value: &OsStr) -> OsString {
        let paths = std::env::split_paths(value).map(|path| {
            // The value may also be text for a host. `with_real_paths` restores its spelling only if links stay.
            let old = path.is_absolute().then(|| self.old_file(&path)).flatten();
            match old {
                Some(_) if self.tree.copy_of(&path).exists() => {
                    [self.tree.root.as_os_str(), path.as_os_str()].join(OsStr::new(""))
                }
                old => old.unwrap_or(path).into_os_string(),
            }
        });
        paths.collect::<Vec<_>>().join(OsStr::new(":"))
    }

    /// Replaces the paths of the copies in a stored definition, such as those from `env!("CARGO_MANIFEST_DIR")`.
    fn with_real_paths(&self, mut json: String) -> String {
        let moved = self
            .tree
            .moved
            .iter()
            .map(|(now, before)| (self.tree.copy_of(before).join(""), now.join("")));
        let roots = [&self.tree.root, &self.outside].map(|root| (root.clone(), PathBuf::new()));
        for (copy, real) in moved.chain(roots) {
            let mut texts = [copy.display().to_string(), real.display().to_string()];
            // Declarations are JSON within JSON.
            for _ in 0..2 {
                texts = texts.map(|text| crate::model::SecretForm::Json.escaped(&text));
                json = json.replace(&texts[0], &texts[1]);
            }
        }
        json
    }

    /// Returns the changed files of the real repository that have reached the build: sources with an absolute path, and
    /// the variables in Cargo's configuration.
    fn current_files_in_build(&self) -> std::io::Result<BTreeSet<PathBuf>> {
        let sources = list_sources(&self.executable)?.into_iter();
        let sources = sources.filter_map(|path| fs::canonicalize(path).ok());
        let mut files: BTreeSet<_> = sources.filter(|path| self.tree.has_changed(path)).collect_tree();
        let variables = |path: &Path| {
            fs::read_to_string(path)
                .ok()?
                .parse::<toml::Table>()
                .ok()?
                .remove("env")
        };
        for directory in std::env::current_dir()?.ancestors() {
            let paths = [".cargo/config.toml", ".cargo/config"].map(|name| directory.join(name));
            files.extend(paths.into_iter().filter(|path| {
                self.old_file(path)
                    .is_some_and(|old| variables(&old) != variables(path))
            }));
        }
        Ok(files)
    }
}

/// Returns the files from which Cargo has built an executable in its target directory.
pub(super) fn list_sources(executable: &Path) -> std::io::Result<Vec<PathBuf>> {
    let rule = fs::read_to_string(executable.with_extension("d"))?.replace("\\ ", "\0");
    let sources = rule.split_whitespace().skip(1);
    Ok(sources.map(|path| path.replace('\0', " ").into()).collect())
}

fn reject_current_files(paths: &BTreeSet<PathBuf>) -> Result<(), CliError> {
    paths.first().map_or(Ok(()), |path| {
        let message = format!(
            "cannot compare: the old program uses the current {}, which has changed",
            path.display()
        );
        Err(CliError::usage(message).with_hint(
            "name files relative to `CARGO_MANIFEST_DIR`, or check out the revision, run `diff --save FILE`, and \
             use `--against-file`",
        ))
    })
}

/// Returns the old manifest of a program whose directory may have moved, and the option of Cargo that selects it.
fn find_old_program(
    tree: &mut OldTree,
    project: &Project,
    manifest: &Path,
    name: &str,
) -> Result<(PathBuf, &'static str), CliError> {
    let read = |manifest: &PathBuf| {
        let old = Project::read_members(tree.copy_of(manifest).parent()?).ok()?;
        let (manifest, option) = old.program(name)?;
        Some((manifest.to_owned(), option, old.workspace_root))
    };
    let usual = [manifest.to_owned(), project.workspace_root.join("Cargo.toml")];
    let mut found = BTreeSet::from_iter(usual.iter().filter(|path| tree.old.contains(*path)).find_map(read));
    if found.is_empty() {
        // A manifest that still exists belongs to another program, even if the name is the same.
        found.extend(
            tree.old
                .iter()
                .filter(|path| path.ends_with("Cargo.toml") && !path.exists())
                .filter_map(read),
        );
    }
    let count = found.len();
    let Some((old, option, workspace)) = found.pop_first().filter(|_| count == 1) else {
        return Err(CliError::usage(format!(
            "the revision has this program in {count} packages: expected 1"
        )));
    };
    let before = Path::new("/").join(old.strip_prefix(&tree.root).unwrap_or(&old));
    tree.moved = (before != manifest).then(|| (manifest.with_file_name(""), before.with_file_name("")));
    // The lock file need not be committed.
    let [lock, old_lock] = [&project.workspace_root, &workspace].map(|root| root.join("Cargo.lock"));
    if lock.exists() && !old_lock.exists() {
        fs::copy(lock, old_lock)?;
    }
    Ok((old, option))
}

fn link_outside_dependencies(tree: &OldTree, project: &Project) -> std::io::Result<()> {
    for path in project
        .dependency_paths()
        .filter(|path| !path.starts_with(&tree.repository))
    {
        let branch = path
            .ancestors()
            .take_while(|above| !tree.repository.starts_with(above))
            .last();
        if let Some(branch) = branch.filter(|branch| !tree.copy_of(branch).is_symlink()) {
            symlink(branch, tree.copy_of(branch))?;
        }
    }
    Ok(())
}

/// Removes the variables with which Git binds a hook to its repository.
pub(super) fn without_git_variables(mut command: Command) -> Command {
    for name in [
        "GIT_DIR",
        "GIT_COMMON_DIR",
        "GIT_WORK_TREE",
        "GIT_INDEX_FILE",
        "GIT_PREFIX",
    ] {
        command.env_remove(name);
    }
    command
}

/// Returns the output of a program without its last line break.
pub(super) fn run(command: &mut Command) -> Result<OsString, CliError> {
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
