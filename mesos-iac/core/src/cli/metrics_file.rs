//! Writes the file of `--metrics`.

use super::error::CliError;
use super::own_files::check_replaceable;
use crate::file_access::keep_readers;
use crate::os;
use crate::report::{FleetResults, PullStatus, write_metrics};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

const HINT: &str = "choose a regular file in a writable directory; no host was changed";

/// Checks that the file can be replaced, and leaves it unchanged.
pub(super) fn check_writable(path: &Path) -> Result<(), CliError> {
    create_draft(path)
        .and_then(|(draft, file)| {
            let kept = keep_readers(path, &file);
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
    let replace = |draft: &Path, file: &File| {
        keep_readers(path, file)?;
        let mut out = BufWriter::new(file);
        write(&mut out, now.as_secs())?;
        out.flush()?;
        os::sync_all(file)?;
        fs::rename(draft, path)
    };
    create_draft(path)
        .and_then(|(draft, file)| replace(&draft, &file).inspect_err(|_| drop(fs::remove_file(&draft))))
        .map_err(|error| CliError::failed(describe(path, &error)).with_hint(HINT))
}

/// Creates a file next to `path`. Collectors ignore it, because its name does not end with `.prom`.
fn create_draft(path: &Path) -> io::Result<(PathBuf, File)> {
    let is_file = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => !path.as_os_str().as_bytes().ends_with(b"/"),
        found => found?.is_file(),
    };
    if !is_file {
        return Err(io::Error::other("not a regular file"));
    }
    let draft = path.with_file_name(format!(".mesos-iac-{:x}", u64::from_ne_bytes(crate::random::bytes()?)));
    File::create_new(&draft).map(|file| (draft, file))
}

fn describe(path: &Path, error: &io::Error) -> String {
    format!("{}: cannot write the metrics: {error}", path.display())
}
