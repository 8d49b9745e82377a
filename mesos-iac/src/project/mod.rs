//! Writes the files of a new project, for the commands `new` and `import`. Programs must not use this module.

#![expect(clippy::must_use_candidate, reason = "only the commands use this module")]

mod origin;

pub use origin::OriginArguments;

use origin::{Origin, read_toml};
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

const MAX_NAME_LENGTH: usize = 64;

pub(crate) const RUST_KEYWORDS: &str = "abstract as async await become box break const continue crate do dyn else enum extern \
    false final fn for gen if impl in let loop macro match mod move mut override priv pub ref return self static \
    struct super trait true try type typeof unsafe unsized use virtual where while yield";

/// Rust's libraries, the directories in `target/debug`, and the crates of mesos-iac.
const RESERVED_NAMES: &str = "alloc core proc_macro std test build deps examples incremental \
    mesos_iac mesos_iac_agent mesos_iac_core mesos_iac_jinja mesos_iac_macros";

macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("../../templates/new/", $name))
    };
}

/// The reason why a project cannot be created.
#[derive(Debug)]
#[non_exhaustive]
pub struct ProjectError {
    pub is_usage: bool,
    pub message: String,
    pub hint: &'static str,
}

impl ProjectError {
    fn usage(message: impl Into<String>) -> Self {
        Self {
            is_usage: true,
            message: message.into(),
            hint: "",
        }
    }

    fn hint(self, hint: &'static str) -> Self {
        Self { hint, ..self }
    }
}

/// A file of a new project.
#[derive(Debug)]
pub struct ProjectFile {
    pub path: String,
    pub content: Vec<u8>,
    /// Permissions, which the umask reduces.
    pub mode: u32,
}

impl ProjectFile {
    pub(crate) fn text(path: impl Into<String>, text: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            content: text.into().into_bytes(),
            mode: 0o666,
        }
    }
}

/// Relation of the project to the Cargo workspaces above its directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Workspace {
    Absent,
    Member,
    Foreign,
}

/// A project whose directory, name and source of mesos-iac are valid.
#[derive(Debug)]
pub struct NewProject {
    pub directory: PathBuf,
    pub name: String,
    shown: String,
    origin: Origin,
}

impl NewProject {
    pub fn prepare(directory: &Path, name: Option<String>, origin: OriginArguments) -> Result<Self, ProjectError> {
        let shown = directory.display().to_string();
        let directory = resolve_empty_directory(directory).map_err(|error| {
            ProjectError::usage(format!("cannot create a project in {shown}: {error}"))
                .hint("name a new or empty directory")
        })?;
        let name = name.unwrap_or_else(|| directory.file_name().unwrap_or_default().display().to_string());
        check_name(&name)?;
        Ok(Self {
            directory,
            name,
            shown,
            origin: origin.resolve()?,
        })
    }

    /// Returns the source of mesos-iac, as in `Cargo.toml`.
    pub fn source(&self) -> String {
        self.origin.to_toml()
    }

    pub fn remarks(&self) -> String {
        let note = "note: only this machine has that source; for CI, write `git = \"URL\"` in Cargo.toml\n";
        if self.origin.is_local() { note } else { "" }.to_owned()
    }

    fn fill(&self, text: &str) -> String {
        text.replace("@NAME@", &self.name)
            .replace("@CRATE@", &self.name.replace('-', "_"))
            .replace("@ROLE@", &self.name.replace('_', "-"))
            .replace("@SOURCE@", &self.source())
    }

    /// Returns the source files of an example.
    pub fn example_files(&self, is_role: bool) -> Vec<ProjectFile> {
        match is_role {
            true => vec![
                ProjectFile::text("src/lib.rs", self.fill(template!("role.rs"))),
                ProjectFile::text("templates/config.j2", template!("config.j2")),
                self.snapshot_file("src/lib.rs", "server", &self.fill(template!("role.snapshot"))),
            ],
            false => vec![
                ProjectFile::text("src/main.rs", self.fill(template!("cluster.rs"))),
                // The manual shows this program, and its doc test finds the template only there.
                ProjectFile::text("templates/site.conf.j2", template!("../site.conf.j2")),
                self.snapshot_file("src/main.rs", "cluster", &self.fill(template!("cluster.snapshot"))),
            ],
        }
    }

    /// Returns the file that `assert_grouped_snapshot!(name, …)` expects in the module `tests` of `source`.
    pub(crate) fn snapshot_file(&self, source: &str, name: &str, text: &str) -> ProjectFile {
        ProjectFile::text(
            format!("src/snapshots/{}__tests__{name}.snap", self.name.replace('-', "_")),
            format!("---\nsource: {source}\nexpression: the resources of all hosts\n---\n{text}"),
        )
    }

    /// Returns the files for Cargo, Git and CI. `Cargo.toml` is the last, so that Cargo rejects an unfinished project.
    pub fn cargo_files(&self, is_role: bool, lock_file: Option<&str>) -> Vec<ProjectFile> {
        let (mut files, workspace) = (Vec::new(), find_workspace(&self.directory));
        let (mut manifest, steps) = match is_role {
            true => (self.fill(template!("role.toml")), ""),
            false => (self.fill(template!("cluster.toml")), template!("cluster-steps.yml")),
        };
        if workspace == Workspace::Foreign {
            manifest +=
                "\n# To join the workspace above this directory, remove this table and the profile.\n[workspace]\n";
        }
        if workspace != Workspace::Member {
            manifest += template!("profile.toml");
            files.push((".github/workflows/ci.yml", [template!("workflow.yml"), steps].concat()));
            files.push((
                ".gitignore",
                "/target/\n*.snap.new\n*.pending-snap\n.rejected-*\n.DS_Store\n".to_owned(),
            ));
            files.extend(lock_file.map(|text| ("Cargo.lock", render_lock_file(text, &self.origin))));
        }
        files.push(("Cargo.toml", manifest));
        files
            .into_iter()
            .map(|(path, text)| ProjectFile::text(path, text))
            .collect::<Vec<_>>()
    }

    pub fn write(&self, files: &[ProjectFile]) -> Result<(), ProjectError> {
        self.write_in_steps(|write| write(files))
    }

    /// Calls `steps` with a function that writes files. After an error, removes the files of all steps.
    pub(crate) fn write_in_steps<T, E>(
        &self,
        steps: impl FnOnce(&mut dyn FnMut(&[ProjectFile]) -> Result<(), ProjectError>) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut created = Vec::new();
        let result = steps(&mut |files| {
            write_files(&self.directory, files, &mut created).map_err(|error| ProjectError {
                is_usage: false,
                message: format!("cannot write the project to {}: {error}", self.shown),
                hint: "check the permissions and the free space",
            })
        });
        if result.is_err() {
            for path in created.iter().rev() {
                let _first_error_counts = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
            }
        }
        result
    }
}

/// Returns the real path of a directory that is missing, empty, or a Git repository without files.
fn resolve_empty_directory(directory: &Path) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::new();
    for part in &std::path::absolute(directory)? {
        resolved.push(part);
        match resolved.canonicalize() {
            Ok(real) => resolved = real,
            Err(error) if error.kind() == io::ErrorKind::NotFound && part != ".." => {}
            Err(error) => return Err(error),
        }
    }
    if resolved.exists() {
        for entry in resolved.read_dir()? {
            let name = entry?.file_name();
            if name != ".git" && name != ".DS_Store" {
                return Err(io::ErrorKind::DirectoryNotEmpty.into());
            }
        }
    }
    Ok(resolved)
}

fn check_name(name: &str) -> Result<(), ProjectError> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c);
    let reason = if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(is_allowed) {
        "expected a lower-case letter, followed by lower-case letters, digits, `-` and `_`"
    } else if name.len() > MAX_NAME_LENGTH {
        &format!("expected at most {MAX_NAME_LENGTH} characters")
    } else if RUST_KEYWORDS
        .split(' ')
        .chain(RESERVED_NAMES.split(' '))
        .any(|word| word == name.replace('-', "_"))
    {
        "Rust, Cargo or mesos-iac reserves it"
    } else {
        return Ok(());
    };
    Err(ProjectError::usage(format!("invalid name {name:?}: {reason}")).hint("choose another one with `--name`"))
}

fn find_workspace(directory: &Path) -> Workspace {
    let relation = |root: &Path| {
        let workspace = read_toml(&root.join("Cargo.toml"))?.remove("workspace")?;
        let relative = directory.strip_prefix(root).ok()?;
        let list = |key: &str| {
            let paths = workspace.get(key).and_then(toml::Value::as_array).into_iter().flatten();
            paths.filter_map(|path| Some(path.as_str()?.trim_start_matches("./").trim_end_matches('/')))
        };
        let options = glob::MatchOptions {
            require_literal_separator: true,
            ..glob::MatchOptions::new()
        };
        let matches = |text| glob::Pattern::new(text).is_ok_and(|pattern| pattern.matches_path_with(relative, options));
        Some(
            match list("members").any(matches) && !list("exclude").any(|path| relative.starts_with(path)) {
                true => Workspace::Member,
                false => Workspace::Foreign,
            },
        )
    };
    directory
        .ancestors()
        .skip(1)
        .find_map(relation)
        .unwrap_or(Workspace::Absent)
}

/// Returns a lock file with the tested versions of all dependencies. The first build adds the project, and removes the
/// unused entries.
fn render_lock_file(text: &str, origin: &Origin) -> String {
    let is_kept = |entry: &&str| {
        !entry.starts_with('[') || entry.contains("\nsource = ") && !entry.contains("\nname = \"mesos-iac")
    };
    let own = origin.lock_entry();
    let entries: Vec<&str> = text
        .trim_end()
        .split("\n\n")
        .filter(is_kept)
        .chain(own.as_deref())
        .collect();
    entries.join("\n\n") + "\n"
}

/// Writes new files, and adds each file and directory that it creates to `created`.
fn write_files(directory: &Path, files: &[ProjectFile], created: &mut Vec<PathBuf>) -> io::Result<()> {
    files.iter().try_for_each(|file| {
        let path = directory.join(&file.path);
        let missing: Vec<&Path> = path.ancestors().skip(1).take_while(|parent| !parent.exists()).collect();
        for parent in missing.into_iter().rev() {
            fs::create_dir(parent)?;
            created.push(parent.to_owned());
        }
        let mut opened = fs::File::options()
            .write(true)
            .create_new(true)
            .mode(file.mode)
            .open(&path)?;
        created.push(path);
        opened.write_all(&file.content)
    })
}
