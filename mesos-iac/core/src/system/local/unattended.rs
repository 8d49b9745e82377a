//! Installs and starts programs outside a run, for a host that pulls.

use super::convert::command;
use super::process::{Call, block_spawning};
use super::selinux;
use crate::model::SystemError;
use crate::os;
use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

/// Runs a program that must succeed, and returns its output. The program survives a kill of this process.
pub(crate) fn run_program(words: &[&str], input: &[u8], limit: Duration) -> Result<Vec<u8>, SystemError> {
    let command = command(words.iter().copied())?;
    let call = Call {
        input: Some(input),
        outlives_parent: true,
        kept: 4 << 20,
        ..Call::new(&command, limit)
    };
    Ok(call.run_checked()?.stdout)
}

/// Writes a program that systemd may start. Fails on a file system with `noexec`.
pub(crate) fn install_program(path: &Path, content: &[u8]) -> io::Result<()> {
    let draft = path.with_extension("new");
    let write = || -> io::Result<()> {
        let _no_starts = block_spawning();
        let mut file = File::create(&draft)?;
        file.set_permissions(Permissions::from_mode(0o700))?;
        rustix::fs::access(&draft, rustix::fs::Access::EXEC_OK)?;
        file.write_all(content)?;
        os::sync_all(&file)
    };
    let installed = write()
        .and_then(|()| selinux::label_as_executable(&draft.to_string_lossy()).map_err(io::Error::other))
        .and_then(|()| fs::rename(&draft, path));
    fs::remove_file(&draft).ok();
    installed
}
