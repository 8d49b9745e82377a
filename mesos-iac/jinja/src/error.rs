use crate::values::MAX_DEPTH;
use crate::{MAX_ITEMS, MAX_TEXT_BYTES};
use minijinja::{Error, ErrorKind};

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// An error in the text of a template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {reason}")]
#[non_exhaustive]
pub struct SyntaxError {
    /// Line number, starting at 1.
    pub line: usize,
    /// Description of the error.
    pub reason: String,
}

impl SyntaxError {
    pub(crate) fn from_minijinja(error: &Error) -> Self {
        Self {
            line: error.line().unwrap_or(1),
            reason: error.detail().unwrap_or("invalid syntax").to_owned(),
        }
    }
}

/// The cause of a rendering error that is no ordinary mistake in the template.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Stop {
    /// An operation needs the value of a secret.
    #[error("{operation} is applied to a secret")]
    Secret {
        /// Description of the operation, such as ``filter `upper` ``.
        operation: String,
        /// The text that contains the placeholder of the secret.
        text: String,
    },
    /// The template exceeds a limit.
    #[error("{0}")]
    Limit(String),
    /// A variable that the template reads cannot be determined.
    #[error("{0}")]
    Variable(String),
}

impl Stop {
    /// Finds the cause among the sources of an error.
    pub fn of(error: &Error) -> Option<&Self> {
        let first: &(dyn std::error::Error + 'static) = error;
        std::iter::successors(Some(first), |error| error.source()).find_map(|cause| cause.downcast_ref())
    }

    pub(crate) fn too_many_items() -> Self {
        Self::Limit(format!("a value has more than the allowed {MAX_ITEMS} items"))
    }

    pub(crate) fn too_many_levels() -> Self {
        Self::Limit(format!("a value has more than the allowed {MAX_DEPTH} levels"))
    }
}

impl From<Stop> for Error {
    fn from(stop: Stop) -> Self {
        Self::from(ErrorKind::InvalidOperation).with_source(stop)
    }
}

pub(crate) fn invalid(reason: impl ToString) -> Error {
    Error::new(ErrorKind::InvalidOperation, reason.to_string())
}

pub(crate) fn check_text_size(bytes: usize) -> Result<()> {
    let limit = MAX_TEXT_BYTES >> 20;
    match bytes <= MAX_TEXT_BYTES {
        true => Ok(()),
        false => Err(Stop::Limit(format!(
            "the template creates more than the allowed {limit} MiB of text"
        ))
        .into()),
    }
}

pub(crate) fn check_item_count(count: usize) -> Result<()> {
    match count <= MAX_ITEMS {
        true => Ok(()),
        false => Err(Stop::too_many_items().into()),
    }
}
