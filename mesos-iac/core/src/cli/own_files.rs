//! Distinguishes the files that commands write from other files, so that a mistyped path costs neither data nor memory.

use super::error::CliError;
use serde::de::DeserializeOwned;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;

/// Length of the start of a file that must show its sort.
const START_BYTES: u64 = 1 << 20;

const MAX_BYTES: u64 = 1 << 30;

/// Fails unless the file is missing or empty, is a stream, or has a start that `is_own` accepts.
pub(super) fn check_replaceable(path: &Path, sort: &str, is_own: impl FnOnce(&[u8]) -> bool) -> Result<(), CliError> {
    if !fs::metadata(path).is_ok_and(|found| found.is_file() || found.file_type().is_block_device()) {
        return Ok(());
    }
    let reason = match File::open(path).and_then(|file| read_start(&file)) {
        Ok(start) if start.is_empty() || is_own(&start) => return Ok(()),
        Ok(_) => format!("it is not {sort}"),
        Err(error) => error.to_string(),
    };
    Err(CliError::usage(format!("cannot replace {}: {reason}", path.display()))
        .with_hint("choose another file, or delete this one"))
}

/// Returns the content of a file with the JSON of a `T`. A long file is read only if its start fits that type.
pub(super) fn read_json<T: DeserializeOwned>(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let too_large = || io::Error::other("it exceeds the limit of 1 GiB");
    if file.metadata()?.len() > MAX_BYTES {
        return Err(too_large());
    }
    let mut json = read_start(&file)?;
    if (json.len() as u64) < START_BYTES {
        return Ok(json);
    }
    let start = json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&json);
    // A type may skip unknown fields. All formats begin with `format`, unless a tool has sorted the fields.
    let fields = start
        .trim_ascii_start()
        .strip_prefix(b"{")
        .unwrap_or_default()
        .trim_ascii_start();
    if !["\"format\"", "\"batches\"", "\"cluster\""]
        .iter()
        .any(|name| fields.starts_with(name.as_bytes()))
    {
        return Err(io::Error::other("expected a JSON object that begins with `format`"));
    }
    if let Some(error) = serde_json::from_slice::<T>(start).err().filter(|error| !error.is_eof()) {
        return Err(error.into());
    }
    file.take(MAX_BYTES + 1 - START_BYTES).read_to_end(&mut json)?;
    (json.len() as u64 <= MAX_BYTES).then_some(json).ok_or_else(too_large)
}

fn read_start(file: &File) -> io::Result<Vec<u8>> {
    let mut start = Vec::new();
    file.take(START_BYTES).read_to_end(&mut start)?;
    Ok(start)
}
