//! Builds the command line that the user can run to continue an unfinished `apply`.

use crate::words::escape::is_unsafe_to_display;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;

/// Option that is removed from the command line, because it would pause the next run again.
const PAUSE_OPTION: &[u8] = b"--pause-after";

/// Returns the command line of this program without `--pause-after`, quoted for a shell.
pub(super) fn continuation_command(arguments: &[OsString]) -> String {
    let mut arguments = arguments.iter().map(|argument| argument.as_bytes());
    let mut words = Vec::new();
    while let Some(argument) = arguments.next() {
        match argument.strip_prefix(PAUSE_OPTION) {
            Some([]) => drop(arguments.next()),
            Some([b'=', ..]) => {}
            _ => words.push(quote_for_shell(argument)),
        }
    }
    words.join(" ")
}

pub(super) fn quote_for_shell(word: &[u8]) -> String {
    match str::from_utf8(word) {
        Ok(text) if !text.chars().any(is_unsafe_to_display) => crate::words::shell::quote_if_needed(text).into_owned(),
        // Escape control characters and invalid UTF-8 with `$'…'`, because they cannot be printed or copied unescaped.
        _ => format!("$'{}'", word.escape_ascii()),
    }
}
