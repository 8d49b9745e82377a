//! The command `import hosts`, which writes a project for running servers.

use super::new_project::{format_and_remark, read_lock_file};
use crate::cli::{CommandError, CommandOutput};
use crate::project::{NewProject, OriginArguments, ProjectFile};
use mesos_iac_core::internal::HostImport;
use std::path::PathBuf;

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

pub(super) fn import_hosts(arguments: HostsArguments, wants_json: bool) -> Result<CommandOutput, CommandError> {
    let project = NewProject::prepare(&arguments.into, arguments.name, arguments.origin)?;
    let imported = arguments.hosts.run(&project.name)?;
    let mut files = imported
        .files
        .into_iter()
        .map(|(path, content, is_executable)| {
            let mode = if is_executable { 0o777 } else { 0o666 };
            ProjectFile { path, content, mode }
        })
        .collect::<Vec<_>>();
    let lock_file = read_lock_file();
    let own = project.cargo_files(false, lock_file.as_deref());
    files.extend(own);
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
    output.remarks = format_and_remark(&project, lock_file.as_deref());
    Ok(output)
}
