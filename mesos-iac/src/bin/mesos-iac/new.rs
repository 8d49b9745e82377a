//! The command `new`, which writes a project from the files in `templates/new`.

use crate::cli::{CommandError, CommandOutput};
use crate::origin::{Origin, OriginArguments, read_toml};
use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

#[cfg(in_repository)]
const LOCK_FILE: &str = include_str!("../../../../Cargo.lock");
#[cfg(not(in_repository))]
const LOCK_FILE: &str = include_str!("../../../Cargo.lock");

const MAX_NAME_LENGTH: usize = 64;

/// Rust's keywords and libraries, the directories in `target/debug`, and the crates of mesos-iac.
const RESERVED_NAMES: &str = "abstract as async await become box break const continue crate do dyn else enum extern \
    false final fn for gen if impl in let loop macro match mod move mut override priv pub ref return self static \
    struct super trait true try type typeof unsafe unsized use virtual where while yield \
    alloc core proc_macro std test build deps examples incremental \
    mesos_iac mesos_iac_agent mesos_iac_core mesos_iac_jinja mesos_iac_macros";

macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("../../../templates/new/", $name))
    };
}

/// Create a cluster program or a crate of roles, with tests and a CI workflow
#[derive(Debug, Parser)]
#[command(name = "new")]
struct NewCommand {
    /// New or empty directory for the project
    directory: PathBuf,
    /// Create a crate of roles instead of a cluster program
    #[arg(long)]
    role: bool,
    /// Name of the crate [default: that of the directory]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    origin: OriginArguments,
}

pub(crate) fn describe() -> clap::Command {
    NewCommand::command()
}

/// Relation of the project to the Cargo workspaces above its directory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Workspace {
    Absent,
    Member,
    Foreign,
}

pub(crate) fn run(arguments: &clap::ArgMatches, wants_json: bool) -> Result<CommandOutput, CommandError> {
    let command = NewCommand::from_arg_matches(arguments).map_err(|error| CommandError::usage(error.to_string()))?;
    let shown = command.directory.display();
    let directory = resolve_empty_directory(&command.directory).map_err(|error| {
        CommandError::usage(format!("cannot create a project in {shown}: {error}"))
            .hint("name a new or empty directory")
    })?;
    let name = command
        .name
        .unwrap_or_else(|| directory.file_name().unwrap_or_default().display().to_string());
    check_name(&name)?;
    let origin = command.origin.resolve()?;
    let files = render_files(&name, command.role, &origin, find_workspace(&directory));
    write_files(&directory, &files).map_err(|error| {
        CommandError::failed(format!("cannot write the project to {shown}: {error}"))
            .hint("check the permissions and the free space")
    })?;
    let (noun, next) = match command.role {
        true => ("crate of roles", ""),
        false => ("cluster program", "  cargo run -- apply --sandbox target/sandbox\n"),
    };
    let mut output = CommandOutput::new(match wants_json {
        true => {
            let paths: Vec<&str> = files.iter().map(|(path, _)| *path).collect();
            format!(
                "{}\n",
                serde_json::json!({ "name": name, "directory": directory.to_string_lossy(), "files": paths })
            )
        }
        false => format!(
            "created the {noun} {name}, with mesos-iac from {}\nin its directory, run:\n  cargo test\n{next}",
            origin.to_toml()
        ),
    });
    if origin.is_local() {
        output.remarks += "note: only this machine has that source; for CI, write `git = \"URL\"` in Cargo.toml\n";
    }
    Ok(output)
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

fn check_name(name: &str) -> Result<(), CommandError> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c);
    let reason = if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(is_allowed) {
        "expected a lower-case letter, followed by lower-case letters, digits, `-` and `_`"
    } else if name.len() > MAX_NAME_LENGTH {
        &format!("expected at most {MAX_NAME_LENGTH} characters")
    } else if RESERVED_NAMES.split(' ').any(|word| word == name.replace('-', "_")) {
        "Rust, Cargo or mesos-iac reserves it"
    } else {
        return Ok(());
    };
    Err(CommandError::usage(format!("invalid name {name:?}: {reason}")).hint("choose another one with `--name`"))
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

/// Returns the path and the text of each file. `Cargo.toml` is the last, so that Cargo rejects an unfinished project.
fn render_files(name: &str, is_role: bool, origin: &Origin, workspace: Workspace) -> Vec<(&'static str, String)> {
    let fill = |text: &str| {
        text.replace("@NAME@", name)
            .replace("@CRATE@", &name.replace('-', "_"))
            .replace("@ROLE@", &name.replace('_', "-"))
            .replace("@SOURCE@", &origin.to_toml())
    };
    let (mut manifest, steps, mut files) = match is_role {
        true => (
            fill(template!("role.toml")),
            "",
            vec![
                ("src/lib.rs", fill(template!("role.rs"))),
                ("templates/config.j2", fill(template!("config.j2"))),
            ],
        ),
        false => (
            fill(template!("cluster.toml")),
            template!("cluster-steps.yml"),
            vec![("src/main.rs", fill(template!("cluster.rs")))],
        ),
    };
    if workspace == Workspace::Foreign {
        manifest += "\n# To join the workspace above this directory, remove this table and the profile.\n[workspace]\n";
    }
    if workspace != Workspace::Member {
        manifest += template!("profile.toml");
        files.push((".github/workflows/ci.yml", [template!("workflow.yml"), steps].concat()));
        files.push((
            ".gitignore",
            "/target/\n*.snap.new\n*.pending-snap\n.rejected-*\n.DS_Store\n".to_owned(),
        ));
        files.push(("Cargo.lock", render_lock_file(origin)));
    }
    files.push(("Cargo.toml", manifest));
    files
}

/// Returns a lock file with the tested versions of all dependencies. The first build adds the project, and removes the
/// unused entries.
fn render_lock_file(origin: &Origin) -> String {
    let is_kept = |entry: &&str| {
        !entry.starts_with('[') || entry.contains("\nsource = ") && !entry.contains("\nname = \"mesos-iac")
    };
    let own = origin.lock_entry();
    let entries: Vec<&str> = LOCK_FILE
        .trim_end()
        .split("\n\n")
        .filter(is_kept)
        .chain(own.as_deref())
        .collect();
    entries.join("\n\n") + "\n"
}

/// Writes new files. After an error, removes the files and directories that it created.
fn write_files(directory: &Path, files: &[(&str, String)]) -> io::Result<()> {
    let mut created = Vec::new();
    let result = files.iter().try_for_each(|(name, text)| {
        let path = directory.join(name);
        let missing: Vec<&Path> = path.ancestors().skip(1).take_while(|parent| !parent.exists()).collect();
        for parent in missing.into_iter().rev() {
            fs::create_dir(parent)?;
            created.push(parent.to_owned());
        }
        let mut file = fs::File::create_new(&path)?;
        created.push(path);
        file.write_all(text.as_bytes())
    });
    if result.is_err() {
        for path in created.iter().rev() {
            let _first_error_counts = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
        }
    }
    result
}
