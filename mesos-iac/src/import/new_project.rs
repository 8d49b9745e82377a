//! Steps that all imports into a new project share.

use crate::cli::CommandError;
use crate::project::{NewProject, ProjectError};
use std::path::Path;
use std::process::{Command, Stdio};

impl From<ProjectError> for CommandError {
    fn from(error: ProjectError) -> Self {
        let make = if error.is_usage { Self::usage } else { Self::failed };
        make(error.message).hint(error.hint)
    }
}

/// Returns the tested versions of all dependencies, if the sources of this program are still there.
pub(super) fn read_lock_file() -> Option<String> {
    let places = ["Cargo.lock", "../Cargo.lock"].map(|name| Path::new(env!("CARGO_MANIFEST_DIR")).join(name));
    places.iter().find_map(|path| std::fs::read_to_string(path).ok())
}

/// Formats the code of a written project, and returns the remarks for the user.
pub(super) fn format_and_remark(project: &NewProject, lock_file: Option<&str>) -> String {
    let mut remarks = project.remarks();
    if lock_file.is_none() {
        remarks += "note: the project has no Cargo.lock, so Cargo chooses the newest dependencies\n";
    }
    let mut rustfmt = Command::new("rustfmt");
    rustfmt
        .args(["--edition=2024", "src/main.rs"])
        .current_dir(&project.directory)
        .stdout(Stdio::null());
    if !rustfmt.status().is_ok_and(|status| status.success()) {
        remarks += "warning: cannot format the code; install rustfmt, and run `cargo fmt`\n";
    }
    remarks
}
