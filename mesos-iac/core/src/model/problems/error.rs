use crate::model::{
    AttributeError, Code, Problem, Problems, Sha256DigestError, SystemError, TemplateError, short_role_name,
};
use crate::words::{CommandLineError, DurationError, ModeError, NameError, PathError, PatternError, SecretSourceError};
use std::fmt;

/// A `Result` whose error defaults to [`enum@Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An error in a definition or a resource.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// All problems of a definition.
    #[error(transparent)]
    Problems(#[from] Problems),
    /// An error while inspecting or changing a host.
    #[error(transparent)]
    System(#[from] SystemError),
    /// An attribute that can't be read.
    #[error(transparent)]
    Attribute(Box<AttributeError>),
    /// A template that can't be rendered.
    #[error(transparent)]
    Template(#[from] TemplateError),
    /// An invalid name.
    #[error(transparent)]
    Name(#[from] NameError),
    /// An invalid path.
    #[error(transparent)]
    Path(#[from] PathError),
    /// An invalid host pattern.
    #[error(transparent)]
    Pattern(#[from] PatternError),
    /// An invalid file mode.
    #[error(transparent)]
    Mode(#[from] ModeError),
    /// An invalid digest.
    #[error(transparent)]
    Digest(#[from] Sha256DigestError),
    /// An invalid duration.
    #[error(transparent)]
    Duration(#[from] DurationError),
    /// An invalid command.
    #[error(transparent)]
    Command(#[from] CommandLineError),
    /// An invalid source of a secret.
    #[error(transparent)]
    Secret(#[from] SecretSourceError),
    /// A follow-up error, which is hidden because its cause is already reported. Created by
    /// [`Cx::no_endpoint_of`](crate::model::Cx::no_endpoint_of).
    #[error(transparent)]
    Follows(Consequence),
    /// Any other error.
    #[error("{0}")]
    Message(String),
}

/// An error caused by another error that is reported elsewhere.
///
/// This error is never shown. The type has no public constructor, because a role could otherwise return this error when
/// no other error is reported, and fail without any message.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
pub struct Consequence(pub(in crate::model) Box<Error>);

// Box the attribute error, so that `Error`, and every `Result` that contains it, stays small.
impl From<AttributeError> for Error {
    fn from(error: AttributeError) -> Self {
        Self::Attribute(Box::new(error))
    }
}

impl From<std::io::Error> for Error {
    /// Adds the location of the `?`, because an I/O error does not name its file.
    #[track_caller]
    fn from(error: std::io::Error) -> Self {
        Self::Message(format!("I/O error at {}: {error}", crate::words::Location::caller()))
    }
}

impl From<std::convert::Infallible> for Error {
    fn from(never: std::convert::Infallible) -> Self {
        match never {}
    }
}

impl Error {
    /// Creates an error from a message. Write the message in lower case, as in `cannot read /etc/x: …` or
    /// `invalid port "x": expected …`.
    #[must_use]
    pub fn message(text: impl Into<String>) -> Self {
        Self::Message(text.into())
    }

    /// Converts the error to a list of problems in the definition. `role` names the role that caused the error, if any.
    pub(crate) fn into_problems(self, role: Option<&str>) -> Problems {
        let invalid = |error: &dyn fmt::Display| Problem::new(Code::InvalidValue, error.to_string()).into();
        match self {
            Self::Problems(problems) => problems,
            Self::Follows(_) => Problems::new(),
            Self::Attribute(error) => error.to_problem().into(),
            // These errors are clear on their own, so do not add the name of the role.
            Self::Name(error) => invalid(&error),
            Self::Path(error) => invalid(&error),
            Self::Pattern(error) => invalid(&error),
            Self::Mode(error) => invalid(&error),
            Self::Duration(error) => invalid(&error),
            Self::Command(error) => invalid(&error),
            Self::Secret(error) => invalid(&error),
            error => {
                let role = role.map(|role| format!("role {}: ", short_role_name(role)));
                let message = format!("{}{error}", role.unwrap_or_default());
                Problem::new(Code::FailedDeclaration, message).into()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::{AbsPath, CommandLine, HostPattern, SecretSource, check_account_name};

    #[test]
    fn error_message_includes_object_and_problem() {
        let missing = |kind: &str| SystemError::Missing {
            what: kind.to_owned(),
            name: "zookeeper".to_owned(),
        };
        let missing_directory = SystemError::NoDirectory {
            path: AbsPath::new("/srv/a/b").unwrap(),
            directory: AbsPath::new("/srv/a").unwrap(),
        };
        let token = SecretSource::Environment("TOKEN".into());
        for (error, message) in [
            (
                Error::from(missing("user")),
                "unknown user `zookeeper`: it does not exist on the host; declare it with `user(…)`, or add \
                 `.provides_user(…)` to the package that creates it",
            ),
            (
                missing("unit").into(),
                "unknown unit `zookeeper`: it does not exist on the host",
            ),
            (
                missing_directory.into(),
                "cannot create /srv/a/b: its directory /srv/a doesn't exist",
            ),
            (
                SystemError::NoSecret(token).into(),
                "missing secret env:TOKEN: this run has no value for it",
            ),
            (
                check_account_name("bad:name").unwrap_err().into(),
                "invalid user or group name \"bad:name\": expected a name without `:`, `,` and control characters, not \
                 starting with `-` or `+`, and not only digits",
            ),
            (
                CommandLine::new(Vec::<String>::new()).unwrap_err().into(),
                "empty command: expected a program",
            ),
            (
                HostPattern::new("").unwrap_err().into(),
                "invalid host pattern \"\": expected a host name or pattern",
            ),
        ] {
            assert_eq!(error.to_string(), message);
        }
    }
}
