//! The command `new`, which writes a project from the files in `templates/new`.

use crate::LOCK_FILE;
use crate::cli::{CommandError, CommandOutput};
use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use mesos_iac::project::{NewProject, OriginArguments, ProjectError};
use std::path::PathBuf;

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

pub(crate) fn run(arguments: &clap::ArgMatches, wants_json: bool) -> Result<CommandOutput, CommandError> {
    let command = NewCommand::from_arg_matches(arguments).map_err(|error| CommandError::usage(error.to_string()))?;
    let convert = |error: ProjectError| {
        let make = if error.is_usage {
            CommandError::usage
        } else {
            CommandError::failed
        };
        make(error.message).hint(error.hint)
    };
    let project = NewProject::prepare(&command.directory, command.name, command.origin).map_err(convert)?;
    let mut files = project.example_files(command.role);
    files.extend(project.cargo_files(command.role, Some(LOCK_FILE)));
    project.write(&files).map_err(convert)?;
    let NewProject { name, directory, .. } = &project;
    let (noun, next) = match command.role {
        true => ("crate of roles", ""),
        false => ("cluster program", "  cargo run -- apply --sandbox target/sandbox\n"),
    };
    let mut output = CommandOutput::new(match wants_json {
        true => {
            let paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
            format!(
                "{}\n",
                serde_json::json!({ "name": name, "directory": directory.to_string_lossy(), "files": paths })
            )
        }
        false => format!(
            "created the {noun} {name}, with mesos-iac from {}\nin its directory, run:\n  cargo test\n{next}",
            project.source()
        ),
    });
    output.remarks = project.remarks();
    Ok(output)
}
