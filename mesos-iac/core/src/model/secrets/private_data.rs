use crate::model::{Ended, Invocation, Output, System, SystemError};
use std::collections::BTreeMap;
use std::fmt;

/// Private input for a command. The input may contain secrets, so reports never show it.
#[derive(Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PrivateData {
    /// The standard input. It is empty by default.
    pub input: Option<Vec<u8>>,
    /// The variables that are added to the environment of the command.
    pub variables: BTreeMap<String, Vec<u8>>,
    /// The content of a temporary file, whose path replaces `{}` in the arguments. Only the command's user can read the
    /// file.
    pub file: Option<Vec<u8>>,
    /// Extra arguments that are appended to the command. Reports omit them, but all users of the host can see them in
    /// the process list.
    pub arguments: Vec<Vec<u8>>,
}

impl fmt::Debug for PrivateData {
    /// Shows which fields are set, without their content.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PrivateData")
            .field("input", &self.input.is_some())
            .field("variables", &self.variables.keys())
            .field("file", &self.file.is_some())
            .field("arguments", &self.arguments.len())
            .finish()
    }
}

impl PrivateData {
    /// Returns whether there is no data.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl dyn System + '_ {
    /// Runs a command with private data, and fails unless the command exits with status 0.
    ///
    /// # Errors
    /// The command can't be started, times out or fails.
    pub fn run_checked_with(&self, invocation: &Invocation, data: &PrivateData) -> Result<Output, SystemError> {
        let output = match data.is_empty() {
            true => self.run(invocation)?,
            false => self.run_with(invocation, data)?,
        };
        if output.ended == Ended::Exit(0) {
            return Ok(output);
        }
        Err(SystemError::Tool {
            command: invocation.command.clone(),
            ended: output.ended,
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_hides_data() {
        let data = PrivateData {
            input: Some(b"hunter2".to_vec()),
            variables: BTreeMap::from([("TOKEN".to_owned(), b"hunter2".to_vec())]),
            file: None,
            arguments: vec![b"hunter2".to_vec()],
        };
        let shown = format!("{data:?}");
        assert!(shown.contains("TOKEN") && !shown.contains("hunter2"), "{shown}");
    }
}
