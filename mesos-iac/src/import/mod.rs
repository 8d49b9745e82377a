//! Imports cluster definitions from the files of other tools.
//!
//! There are two ways to import. To migrate once, generate a Rust program with the command `import`, which calls a
//! submodule's function `convert`; see `docs/reference/import.md`. To keep using the original files, let [`ansible`] or
//! [`stacki`] read hosts and attributes from them on every run; see `docs/reference/inventories.md`.

pub mod ansible;
mod ansible_project;
pub mod bde;
mod command;
mod hosts;
mod json;
pub mod marathon;
mod new_project;
mod program;
mod site;
pub mod stacki;

pub use mesos_iac_core::import::*;

use crate::model::Problems;
use mesos_iac_core::internal::{code, password_clues as passwords};
use serde::Serialize;
use std::fmt::Display;

/// A file to convert.
#[derive(Clone)]
pub struct SourceFile {
    name: String,
    text: String,
}

impl SourceFile {
    /// Creates a `SourceFile` from a file's name and text. Removes a leading byte-order mark and converts line endings
    /// to `\n`.
    #[must_use]
    pub fn new(name: impl Into<String>, text: &str) -> Self {
        Self {
            name: name.into(),
            text: text
                .trim_start_matches('\u{feff}')
                .replace("\r\n", "\n")
                .replace('\r', "\n"),
        }
    }

    fn error(&self, line: usize, message: impl Display, hint: &str) -> ConvertError {
        ConvertError::Input {
            message: format!("{}:{line}: {message}", self.name),
            hint: hint.into(),
        }
    }
}

/// A generated program, with the outcome of each item in the imported files.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Conversion {
    /// Source code of the generated program, to be saved as `src/main.rs`.
    pub program: String,
    /// All items of the imported files, sorted by file and line.
    pub items: Vec<SourceItem>,
    /// Placeholders and assumptions that the user must review.
    pub todos: Vec<String>,
    /// Errors that the command `check` reports for the generated program. They come from inconsistencies in the
    /// imported files, such as a dependency cycle.
    pub errors: Vec<String>,
}

impl Conversion {
    /// Returns the items that could not be converted. The generated program lists them as comments.
    pub fn left_over(&self) -> impl Iterator<Item = &SourceItem> {
        self.items
            .iter()
            .filter(|item| matches!(item.outcome, Outcome::LeftOver(_)))
    }

    /// Returns whether every item was converted and the command `check` accepts the generated program.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.errors.is_empty() && self.left_over().next().is_none()
    }

    fn summary(&self) -> String {
        let count = |outcome| self.items.iter().filter(|item| item.outcome == outcome).count();
        let converted = match count(Outcome::Carried) {
            1 => "1 item".to_owned(),
            count => format!("{count} items"),
        };
        let summary = format!("{converted} converted, {} left over", self.left_over().count());
        match count(Outcome::Status) {
            0 => summary,
            1 => format!("{summary}, 1 status field ignored"),
            count => format!("{summary}, {count} status fields ignored"),
        }
    }
}

/// One item of an imported file. In JSON, an item is a value. In an XML or `.repo` file, it is a line. In an inventory
/// or table, it is a host, group or variable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SourceItem {
    /// Name of the file.
    pub file: String,
    /// Line number, starting at 1.
    pub line: usize,
    /// Text of the item, with passwords hidden. A JSON value has the form `POINTER = VALUE`.
    pub text: String,
    /// Result of the conversion.
    pub outcome: Outcome,
}

/// Result of the conversion of an item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Outcome {
    /// The item was converted to code with the same effect.
    Carried,
    /// The item is status information that a server computes, such as the number of running tasks.
    Status,
    /// The item could not be converted, for the given reason. The generated program lists the item as a comment.
    LeftOver(String),
}

/// Error that prevents a conversion.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConvertError {
    /// A file or URL is invalid.
    #[error("{message}")]
    Input {
        /// Error message that contains the location and the problem.
        message: String,
        /// Suggested next step.
        hint: String,
    },
    /// A server does not respond as expected.
    #[error("{message}")]
    Server {
        /// Error message that contains the URL and the problem.
        message: String,
        /// Suggested next step.
        hint: String,
    },
    /// An inventory or table is invalid.
    #[error(transparent)]
    Problems(#[from] Problems),
}
