//! The command `import hosts`, which writes a project for running servers.

use crate::cli::{CommandError, CommandOutput};
use crate::project::{NewProject, OriginArguments, ProjectError};
use mesos_iac_core::internal::HostImport;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

#[derive(Debug, clap::Args)]
pub(super) struct HostsArguments {
    /// New or empty directory for the project
    #[arg(long, value_name = "DIR")]
    into: PathBuf,
    /// Name of the crate and the cluster [default: that of the directory]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    origin: OriginArguments,
    #[command(flatten, next_help_heading = None)]
    hosts: HostImport,
}

impl From<ProjectError> for CommandError {
    fn from(error: ProjectError) -> Self {
        let make = if error.is_usage { Self::usage } else { Self::failed };
        make(error.message).hint(error.hint)
    }
}

pub(super) fn import_hosts(arguments: HostsArguments, wants_json: bool) -> Result<CommandOutput, CommandError> {
    let project = NewProject::prepare(&arguments.into, arguments.name, arguments.origin)?;
    let imported = arguments.hosts.run(&project.name)?;
    let mut files = imported.files;
    let lock_file = read_lock_file();
    let own = project.cargo_files(false, lock_file.as_deref());
    files.extend(
        own.into_iter()
            .map(|(path, text)| (path.to_owned(), text.into_bytes(), false)),
    );
    project.write(&files)?;
    let mut output = CommandOutput::new(match wants_json {
        true => format!("{}\n", imported.json),
        false => format!(
            "{}import: wrote {}; read its files, and then run `cargo run -- plan` there\n",
            imported.text,
            arguments.into.display()
        ),
    });
    output.exit_code = imported.exit_code;
    output.remarks = project.remarks();
    if lock_file.is_none() {
        output.remarks += "note: the project has no Cargo.lock, so Cargo chooses the newest dependencies\n";
    }
    let mut rustfmt = Command::new("rustfmt");
    rustfmt
        .args(["--edition=2024", "src/main.rs"])
        .current_dir(&project.directory)
        .stdout(Stdio::null());
    if !rustfmt.status().is_ok_and(|status| status.success()) {
        output.remarks += "warning: cannot format the code; install rustfmt, and run `cargo fmt`\n";
    }
    Ok(output)
}

/// Returns the tested versions of all dependencies, if the sources of this program are still there.
fn read_lock_file() -> Option<String> {
    let places = ["Cargo.lock", "../Cargo.lock"].map(|name| Path::new(env!("CARGO_MANIFEST_DIR")).join(name));
    places.iter().find_map(|path| std::fs::read_to_string(path).ok())
}
