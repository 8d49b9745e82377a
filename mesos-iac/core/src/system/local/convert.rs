//! Helpers that build paths and command lines from text, and report invalid text as a [`SystemError`].

use crate::model::SystemError;
use crate::words::{AbsPath, CommandLine};

pub(super) fn path(text: impl AsRef<str>) -> Result<AbsPath, SystemError> {
    AbsPath::new(text).map_err(|error| SystemError::Other(error.to_string()))
}

pub(super) fn join(directory: &AbsPath, name: &str) -> Result<AbsPath, SystemError> {
    directory
        .join(name)
        .map_err(|error| SystemError::Other(error.to_string()))
}

pub(super) fn command<W: Into<String>>(words: impl IntoIterator<Item = W>) -> Result<CommandLine, SystemError> {
    CommandLine::new(words).map_err(|error| SystemError::Other(error.to_string()))
}
