//! Implements the `import` command, which converts running servers or another tool's files to Rust.

use super::ansible_project::{ProjectArguments, import_project};
use super::hosts::{HostsArguments, import_hosts};
use super::stacki::Release;
use super::{Conversion, ConvertError, SourceFile, ansible, bde, marathon, stacki};
use crate::cli::{CommandCx, CommandError, CommandOutput, exit_code};
use crate::roles::Version;
use crate::words::SecretSource;
use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use std::io::Read as _;
use std::path::PathBuf;

const MAX_FILE_MIB: u64 = 64;

const EXIT_CODES_HELP: &str = "Exit codes:
  0  everything was converted
  3  the program or project was written, but items are left over or contain errors
  1  invalid file or command line
  4  the server could not be read";

const HOSTS_EXIT_CODES_HELP: &str = "Exit codes:
  0  the project declares everything, and its plan is empty
  3  the project was written, but items are left over, or its plan is not empty
  1  invalid command line
  4  a host could not be surveyed
  5  a host is unreachable";

/// Write a Rust definition for running servers or the files of another tool
#[derive(Debug, Parser)]
#[command(name = "import", after_help = EXIT_CODES_HELP)]
enum ImportCommand {
    /// Write a project for running servers, without changing them
    #[command(after_help = HOSTS_EXIT_CODES_HELP)]
    Hosts(Box<HostsArguments>),
    #[command(flatten)]
    Files(FileImport),
}

#[derive(Debug, clap::Subcommand)]
enum FileImport {
    /// Convert node XML files, host tables and attribute tables of Stacki or Rocks
    Stacki {
        /// XML and CSV files; list node files in the order in which they run
        #[arg(required = true)]
        files: Vec<String>,
        /// Release that evaluates the conditions; by default, the root element selects it
        #[arg(long, value_enum)]
        release: Option<Release>,
    },
    /// Convert a cluster specification of Big Data Extensions
    Bde {
        /// Specification, manifest, map and yum `.repo` files
        #[arg(required = true)]
        files: Vec<String>,
    },
    /// Convert an Ansible inventory, or with `--into` a whole Ansible project
    Ansible {
        /// Inventory file or directory; with `--into`, the directory of the Ansible project
        #[arg(value_name = "PATH")]
        inventory: PathBuf,
        #[command(flatten)]
        project: Box<ProjectArguments>,
    },
    /// Convert Marathon apps from JSON files or from a running server
    Marathon {
        /// JSON files, or one URL such as `http://10.0.0.1:8080`
        #[arg(required = true)]
        sources: Vec<String>,
        /// Version of the Marathon that runs the apps in the files
        #[arg(long, value_name = "VERSION")]
        marathon_version: Option<Version>,
        /// Read NAME:PASSWORD for the server from `env:VARIABLE` or `file:PATH`
        #[arg(long, value_name = "SOURCE")]
        credentials_from: Option<String>,
    },
}

mesos_iac_core::program_command!(ImportCommand::command, run);

fn run(cx: CommandCx<'_>) -> Result<CommandOutput, CommandError> {
    let import =
        ImportCommand::from_arg_matches(cx.arguments()).map_err(|error| CommandError::usage(error.to_string()))?;
    let import = match import {
        ImportCommand::Hosts(arguments) => return import_hosts(*arguments, cx.wants_json()),
        ImportCommand::Files(FileImport::Ansible { inventory, project }) if project.is_requested() => {
            return import_project(&inventory, *project, cx.wants_json());
        }
        ImportCommand::Files(import) => import,
    };
    let conversion = convert(import, &cx)?;
    let mut output = CommandOutput::new(match cx.wants_json() {
        true => format!("{}\n", serde_json::json!(conversion)),
        false => conversion.program.clone(),
    });
    let todos = conversion.todos.len() + conversion.errors.len();
    output.remarks = format!(
        "import: {}, {todos} to do; see the first comment of the program\n",
        conversion.summary()
    );
    if !conversion.is_complete() {
        output.exit_code = exit_code::INCOMPLETE;
    }
    Ok(output)
}

fn convert(import: FileImport, cx: &CommandCx<'_>) -> Result<Conversion, CommandError> {
    Ok(match import {
        FileImport::Stacki { files, release } => stacki::convert(&read_source_files(&files)?, release)?,
        FileImport::Bde { files } => bde::convert(&read_source_files(&files)?)?,
        FileImport::Ansible { inventory, .. } => ansible::convert(&ansible::read(inventory)?),
        FileImport::Marathon {
            sources,
            marathon_version,
            credentials_from,
        } => {
            let has_url = sources.iter().any(|source| source.contains("://"));
            match sources.as_slice() {
                [url] if has_url && marathon_version.is_none() => {
                    let credentials = credentials_from
                        .map(|source| cx.secret(&parse_secret_source(&source)?))
                        .transpose()?;
                    marathon::convert_server(url, credentials.as_ref())?
                }
                files if !has_url && credentials_from.is_none() => {
                    marathon::convert(&read_source_files(files)?, marathon_version)?
                }
                _ => {
                    let error = CommandError::usage("invalid arguments: expected either files or one URL");
                    return Err(error
                        .hint("use `--marathon-version` only with files, and `--credentials-from` only with a URL"));
                }
            }
        }
    })
}

/// Parses the value of `--credentials-from`. The error does not quote `text`, because the user may have passed the
/// password itself by mistake.
fn parse_secret_source(text: &str) -> Result<SecretSource, CommandError> {
    text.parse()
        .map_err(|_| CommandError::usage("invalid `--credentials-from`: expected `env:VARIABLE` or `file:PATH`"))
}

fn read_source_files(paths: &[String]) -> Result<Vec<SourceFile>, CommandError> {
    let read = |path: &String| {
        let error = |reason: String| {
            CommandError::usage(format!("cannot read {path}: {reason}")).hint("pass the path of a text file in UTF-8")
        };
        let mut bytes = Vec::new();
        let limit = MAX_FILE_MIB << 20;
        let length = std::fs::File::open(path).and_then(|file| file.take(limit + 1).read_to_end(&mut bytes));
        match length.map_err(|reason| error(reason.to_string()))? as u64 > limit {
            true => Err(error(format!("expected at most {MAX_FILE_MIB} MiB"))),
            false => Ok(SourceFile::new(
                path,
                &super::decode_text(&bytes).map_err(|reason| error(reason.to_string()))?,
            )),
        }
    };
    paths.iter().map(read).collect()
}

impl From<ConvertError> for CommandError {
    fn from(error: ConvertError) -> Self {
        match error {
            ConvertError::Input { message, hint } => Self::usage(message).hint(hint),
            ConvertError::Server { message, hint } => Self::failed(message).hint(hint),
            ConvertError::Problems(problems) => problems.into(),
        }
    }
}
