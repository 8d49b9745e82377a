use super::TemplateSource;
use crate::words::secret::OBSERVED_VALUE;
use minijinja::ErrorKind;
use std::error::Error;

/// An error while rendering a template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TemplateError {
    /// An error in the template or in an included one.
    #[error("cannot render template {template}{}: {why}", at(*.line))]
    Render {
        /// The name of the template with the error, which may be an included one.
        template: String,
        /// The line, starting at 1, if known.
        line: Option<usize>,
        /// The reason, and the templates that include the failing one.
        why: String,
    },
    /// An operation on a secret that needs its value. Values are not known during rendering.
    #[error(
        "cannot render template {template}{}: {why}; {}", at(*.line), advice(.why)
    )]
    SecretTransformed {
        /// The name of the template.
        template: String,
        /// The line, starting at 1, if known.
        line: Option<usize>,
        /// The operation and the secret.
        why: String,
    },
    /// A template that exceeds the limits for output or steps.
    #[error("cannot render template {template}{}: {why}", at(*.line))]
    TooLarge {
        /// The name of the template.
        template: String,
        /// The line, starting at 1, if known.
        line: Option<usize>,
        /// The exceeded limit.
        why: String,
    },
}

fn advice(reason: &str) -> &'static str {
    if reason.contains(OBSERVED_VALUE) {
        "templates can only print an observed value, because it is unknown until the run; test it with \
         `cx.when_observed`, or transform it in the observed command"
    } else {
        "templates cannot see the value of a secret; they can only print, concatenate or pass on a secret, or test it \
         with `is none` or `is defined`; for anything else, use a separate secret or attribute"
    }
}

fn at(line: Option<usize>) -> String {
    line.map(|line| format!(":{line}")).unwrap_or_default()
}

/// The reason why a rendering was stopped. It is stored separately, because minijinja's errors can't contain it and some
/// operations can't fail.
#[derive(Debug, Clone)]
pub(super) enum Stop {
    Secret(String),
    Limit(String),
}

impl Stop {
    /// Converts the reason to an error. `error` is the resulting error of minijinja, if there is one.
    pub(super) fn into_error(self, source: &TemplateSource, error: Option<&minijinja::Error>) -> TemplateError {
        let place = error.map(innermost);
        let line = place.as_ref().and_then(|(place, _)| place.line());
        let template = place
            .and_then(|(place, _)| place.name())
            .unwrap_or(source.name)
            .to_owned();
        match self {
            Self::Secret(why) => TemplateError::SecretTransformed { template, line, why },
            Self::Limit(why) => TemplateError::TooLarge { template, line, why },
        }
    }
}

/// Converts an error of minijinja. The result names the location and reason in the template that failed.
pub(super) fn failed(source: &TemplateSource, error: &minijinja::Error) -> TemplateError {
    let (place, includers) = innermost(error);
    let mut message = reason(place);
    let mut cause = place.source();
    while let Some(error) = cause {
        message.push_str(": ");
        message.push_str(&error.downcast_ref().map_or_else(|| error.to_string(), reason));
        cause = error.source();
    }
    if !includers.is_empty() {
        message.push_str(" (included by ");
        message.push_str(&includers.join(", by "));
        message.push(')');
    }
    TemplateError::Render {
        template: place.name().unwrap_or(source.name).to_owned(),
        line: place.line(),
        why: message,
    }
}

/// Returns the error of the innermost template, and the locations of the includes that led there, innermost first.
fn innermost(error: &minijinja::Error) -> (&minijinja::Error, Vec<String>) {
    let (mut place, mut includers) = (error, Vec::new());
    while matches!(place.kind(), ErrorKind::BadInclude | ErrorKind::EvalBlock)
        && let Some(inner) = place
            .source()
            .and_then(|inner| inner.downcast_ref::<minijinja::Error>())
        && inner.name().is_some()
    {
        let line = place.line().map(|line| format!(":{line}")).unwrap_or_default();
        includers.extend(place.name().map(|name| format!("{name}{line}")));
        place = inner;
    }
    includers.reverse();
    (place, includers)
}

fn reason(error: &minijinja::Error) -> String {
    match error.detail() {
        Some(detail) => format!("{}: {detail}", error.kind()),
        None => error.kind().to_string(),
    }
}
