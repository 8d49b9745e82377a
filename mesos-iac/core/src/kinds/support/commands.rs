//! Runs the tools of a host.

use crate::kinds::prelude::*;

/// Runs a read-only command, and returns its output even if the command fails.
pub(in crate::kinds) fn run_read_only(system: &dyn ReadSystem, words: &[&str]) -> Result<Output> {
    Ok(system.probe_with(&probe(words.iter().copied())?.read_only(), &PrivateData::default())?)
}

/// Runs a command that changes nothing and must succeed, and returns its output.
///
/// # Errors
/// The command cannot be started, or it fails.
pub fn query(system: &dyn ReadSystem, words: &[&str]) -> Result<String> {
    stdout_or_error(words, run_read_only(system, words)?)
}

pub(in crate::kinds) fn stdout_or_error(words: &[&str], output: Output) -> Result<String> {
    if output.ended == Ended::Exit(0) {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    // Join all lines of stderr, because `SystemError::Tool` displays only the last line. With `mount` and the LVM
    // tools, the last line is general advice, and the cause is on an earlier line.
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(SystemError::Tool {
        command: invoke(words.iter().copied())?.command,
        ended: output.ended,
        stderr: stderr.split_whitespace().collect::<Vec<_>>().join(" "),
    }
    .into())
}

/// Runs a command that must succeed.
///
/// # Errors
/// The command cannot be started, or it fails.
pub fn run(system: &dyn System, words: &[&str]) -> Result<()> {
    stdout_or_error(words, system.run(&invoke(words.iter().copied())?)?).map(drop)
}

/// Runs a read-only command that reads `content` from the file `{}`. Returns whether it succeeded, and all its output.
pub(in crate::kinds) fn test_content(
    system: &dyn ReadSystem,
    words: &[&str],
    content: Vec<u8>,
) -> Result<(bool, String)> {
    let data = PrivateData {
        file: Some(content),
        ..PrivateData::default()
    };
    let output = system.capture_with(&invoke(words.iter().copied())?, &data, 16 << 20)?;
    let text = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
    Ok((output.ended == Ended::Exit(0), text))
}
