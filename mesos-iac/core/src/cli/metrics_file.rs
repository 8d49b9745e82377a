//! Writes the file of `--metrics`.

use super::error::CliError;
use super::own_files::check_replaceable;
use crate::atomic_file;
use crate::file_access::keep_readers;
use crate::report::{FleetResults, PullStatus, write_metrics};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

const HINT: &str = "choose a regular file in a writable directory; no host was changed";

/// Checks that the file can be replaced, and leaves it unchanged.
pub(super) fn check_writable(path: &Path) -> Result<(), CliError> {
    require_regular_file(path)
        .and_then(|()| {
            let draft = atomic_file::choose_draft(path)?;
            let kept = keep_readers(path, &File::create_new(&draft)?);
            fs::remove_file(draft).and(kept)
        })
        .map_err(|error| CliError::usage(describe(path, &error)).with_hint(HINT))?;
    check_replaceable(path, "a file of `status --metrics`", |start| {
        // The last line may be cut off.
        let end = start.iter().rposition(|byte| *byte == b'\n').unwrap_or(start.len());
        String::from_utf8_lossy(&start[..end]).split('\n').all(|line| {
            line.trim_start_matches("# HELP ")
                .trim_start_matches("# TYPE ")
                .starts_with("mesos_iac_")
        })
    })
}

/// Writes the metrics of `status`.
pub(super) fn save(
    path: &Path,
    cluster: &str,
    results: &FleetResults,
    pulled: Option<&PullStatus>,
) -> Result<(), CliError> {
    replace(path, &|out, now| {
        write_metrics(out, cluster, results, now)?;
        pulled.map_or(Ok(()), |status| status.write_metrics(out))
    })
}

/// Replaces the file atomically, and keeps it readable for the same users. `write` gets the seconds since 1970.
pub(super) fn replace(path: &Path, write: &dyn Fn(&mut dyn Write, u64) -> io::Result<()>) -> Result<(), CliError> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let fill = |file: &mut File| {
        let mut out = BufWriter::new(file);
        write(&mut out, now.as_secs())?;
        out.flush()
    };

    require_regular_file(path)
        .and_then(|()| atomic_file::replace_like(path, path, &fill))
        .map_err(|error| CliError::failed(describe(path, &error)).with_hint(HINT))
}

/// Accepts a regular file, or a path at which one can be created.
fn require_regular_file(path: &Path) -> io::Result<()> {
    let is_file = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => !path.as_os_str().as_bytes().ends_with(b"/"),
        found => found?.is_file(),
    };
    if !is_file {
        return Err(io::Error::other("not a regular file"));
    }
    Ok(())
}

fn describe(path: &Path, error: &io::Error) -> String {
    format!("{}: cannot write the metrics: {error}", path.display())
}
