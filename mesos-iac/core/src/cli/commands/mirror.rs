use crate::atomic_file::{self, ORDINARY};
use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::own_files;
use crate::cli::session::OutputSettings;
use crate::collect::CollectTree as _;
use crate::mirror::directory::{self, DirectoryError};
use crate::mirror::lock::Lock;
use crate::words::visible;
use clap::{Args, Subcommand};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum MirrorCommand {
    /// Write or update the lock file of a directory
    Lock {
        #[command(flatten)]
        packages: PackageArguments,
        /// Accept packages whose content has changed without a new version
        #[arg(long)]
        accept_changed: bool,
    },
    /// Check that a directory contains exactly the locked packages
    Verify(PackageArguments),
    /// Write the locked packages and their indexes as a repository for a web server
    Build {
        #[command(flatten)]
        packages: PackageArguments,
        /// New or empty directory for the repository
        #[arg(short, long, value_name = "OUTPUT")]
        output: PathBuf,
    },
}

#[derive(Debug, Args)]
pub(in crate::cli) struct PackageArguments {
    /// Directory with .deb and .rpm files
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Lock file [default: DIR.lock]
    #[arg(long, value_name = "FILE")]
    lock: Option<PathBuf>,
}

impl PackageArguments {
    fn lock_file_path(&self) -> Result<PathBuf, CliError> {
        let default = || {
            let mut name = self.directory.file_name()?.to_owned();
            name.push(".lock");
            Some(self.directory.with_file_name(name))
        };
        self.lock.clone().or_else(default).ok_or_else(|| {
            CliError::usage(format!(
                "the directory `{}` has no default lock file",
                self.directory.display()
            ))
            .with_hint("name the file with `--lock FILE`")
        })
    }
}

/// Packages that differ between two lock files.
#[derive(Default)]
struct PackageChanges {
    removed: Vec<String>,
    added: Vec<String>,
    changed: Vec<String>,
}

impl PackageChanges {
    fn between(old: Option<&Lock>, new: &Lock) -> Self {
        let old = old.into_iter().flat_map(|lock| &lock.packages);
        let mut old: BTreeMap<_, _> = old.map(|package| (package.identity(), package)).collect_tree();
        let mut changes = Self::default();
        for package in &new.packages {
            match old.remove(&package.identity()) {
                None => changes.added.push(package.to_string()),
                Some(old) if old.sha256 != package.sha256 => changes.changed.push(package.to_string()),
                Some(_) => {}
            }
        }
        changes.removed = old.values().map(ToString::to_string).collect();
        changes
    }
}

/// Runs `mirror`: writes the lock file for a directory of packages, verifies the packages against that file, or builds
/// a repository from them. Needs no cluster definition.
pub(in crate::cli) fn run_mirror_command(
    terminal: &OutputSettings<'_>,
    command: &MirrorCommand,
) -> Result<ExitCode, CliError> {
    let (MirrorCommand::Lock { packages, .. }
    | MirrorCommand::Verify(packages)
    | MirrorCommand::Build { packages, .. }) = command;
    let (directory, file) = (&packages.directory, packages.lock_file_path()?);
    let (lock, changes, result) = match command {
        MirrorCommand::Lock { accept_changed, .. } => {
            let (lock, changes) = update_lock_file(directory, &file, *accept_changed)?;
            (lock, changes, format!("locked in {}", file.display()))
        }
        MirrorCommand::Verify(_) => {
            let lock = read_lock_file(&file)?;
            directory::verify(directory, &lock)?;
            (
                lock,
                PackageChanges::default(),
                format!("verified against {}", file.display()),
            )
        }
        MirrorCommand::Build { output, .. } => {
            let lock = read_lock_file(&file)?;
            directory::build_repository(directory, &lock, output)?;
            (
                lock,
                PackageChanges::default(),
                format!("written to {}", output.display()),
            )
        }
    };
    let (
        PackageChanges {
            removed,
            added,
            changed,
        },
        count,
    ) = (changes, lock.packages.len());
    let mut out = std::io::stdout().lock();
    match terminal.format {
        Format::Json => writeln!(
            out,
            "{}",
            json!({ "packages": count, "removed": removed, "added": added, "changed": changed })
        )?,
        Format::Human => {
            for (sign, packages) in [('-', removed), ('+', added), ('~', changed)] {
                packages
                    .iter()
                    .try_for_each(|package| writeln!(out, "{sign} {package}"))?;
            }
            let noun = if count == 1 { "package" } else { "packages" };
            writeln!(out, "{count} {noun} {}", visible(&result))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn read_lock_file(file: &Path) -> Result<Lock, CliError> {
    let text = own_files::read_json::<Lock>(file).and_then(|json| std::io::read_to_string(&json[..]));
    let text = text.map_err(|error| {
        CliError::usage(format!("cannot read the lock file {}: {error}", file.display()))
            .with_hint("create it with `mirror lock DIR`, or name another file with `--lock FILE`")
    })?;
    Lock::parse(&text).map_err(|error| {
        CliError::usage(format!("invalid lock file {}: {error}", file.display()))
            .with_hint("restore the file, or delete it and run `mirror lock DIR`")
    })
}

fn update_lock_file(directory: &Path, file: &Path, accept_changed: bool) -> Result<(Lock, PackageChanges), CliError> {
    // Treat an empty lock file as missing. The user creates such a placeholder before the first `mirror lock`, because
    // a program that embeds the file with `include_str!` compiles only if the file exists.
    let has_content = fs::metadata(file).is_ok_and(|metadata| metadata.len() > 0 || !metadata.is_file());
    let old = has_content.then(|| read_lock_file(file)).transpose()?;
    let new = directory::create_lock(directory)?;
    let changes = PackageChanges::between(old.as_ref(), &new);
    if !changes.changed.is_empty() && !accept_changed {
        return Err(CliError::usage(format!(
            "packages in {} have changed without a new version",
            directory.display()
        ))
        .with_details(&changes.changed.join("\n"))
        .with_hint(
            "restore the files, or use `--accept-changed`; hosts that have these versions do not reinstall them",
        ));
    }
    // Write the lock file only if it changed. The program may embed the file, and a new modification time would then
    // make Cargo rebuild the program.
    if old.as_ref() != Some(&new) {
        let text = serde_json::to_string_pretty(&new)? + "\n";
        atomic_file::replace(file, ORDINARY, text.as_bytes())
            .map_err(|error| DirectoryError::Write(file.into(), error))?;
    }
    Ok((new, changes))
}

impl From<DirectoryError> for CliError {
    fn from(error: DirectoryError) -> Self {
        let message = error.to_string();
        match error {
            DirectoryError::Invalid(_, files) => Self::usage(message)
                .with_details(&files.join("\n"))
                .with_hint("replace or remove these files"),
            DirectoryError::Differs(_, files) => Self::usage(message).with_details(&files.join("\n")).with_hint(
                "restore the files; if the changes are intended, run `mirror lock DIR` and rebuild the program",
            ),
            DirectoryError::Read(..) => Self::usage(message)
                .with_hint("check the path of the mirror's packages; a relative path starts at the working directory"),
            DirectoryError::Write(..) => Self::failed(message),
            DirectoryError::Lock(..) | DirectoryError::Output(_) => Self::usage(message),
        }
    }
}
