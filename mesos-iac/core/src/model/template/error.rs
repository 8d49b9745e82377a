use super::TemplateSource;
use crate::words::secret::OBSERVED_VALUE_PREFIX;
use mesos_iac_jinja::Stop;
use minijinja::ErrorKind;
use std::error::Error;

/// An error while rendering a template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TemplateError {
    /// An error in the template itself or in a template that it includes.
    #[error("cannot render template {template}{}: {why}", format_line_suffix(*.line))]
    Render {
        /// The name of the template that contains the error. This may be an included template.
        template: String,
        /// The line number of the error, starting at 1, if known.
        line: Option<usize>,
        /// The cause of the error. For an included template, it also lists the locations of the `include` tags.
        why: String,
    },
    /// An operation in the template needs the value of a secret, but that value is unknown during rendering.
    #[error(
        "cannot render template {template}{}: {why}; {}", format_line_suffix(*.line), hint_for_secret_misuse(.why)
    )]
    SecretTransformed {
        /// The name of the template.
        template: String,
        /// The line number of the operation, starting at 1, if known.
        line: Option<usize>,
        /// A description of the operation and of the secret that it was applied to.
        why: String,
    },
    /// A template that exceeds the limit on output size or on evaluation steps.
    #[error("cannot render template {template}{}: {why}", format_line_suffix(*.line))]
    TooLarge {
        /// The name of the template.
        template: String,
        /// The number of the line at which the limit was exceeded, if known. The first line is 1.
        line: Option<usize>,
        /// A description of the exceeded limit.
        why: String,
    },
}

fn hint_for_secret_misuse(reason: &str) -> &'static str {
    if reason.contains(OBSERVED_VALUE_PREFIX) {
        "a template that computes with an observed value is rendered on the host, which lacks `filters(…)`, \
         `hostvars` and the variables of `..`; pass their results as fields"
    } else {
        "templates cannot see the value of a secret; they can only print, concatenate or pass on a secret, or test it \
         with `is none` or `is defined`; for anything else, use a separate secret or attribute"
    }
}

fn format_line_suffix(line: Option<usize>) -> String {
    line.map(|line| format!(":{line}")).unwrap_or_default()
}

/// The reason why a rendering was stopped. It is stored in the `RenderGuard`, because a minijinja error can't carry
/// this type, and some minijinja callbacks can't return an error at all.
#[derive(Debug, Clone)]
pub(super) enum StopReason {
    Secret(String),
    Limit(String),
    Unset(String),
}

impl StopReason {
    /// Converts the reason to a [`TemplateError`]. If minijinja returned an `error`, the template name and line are
    /// taken from it.
    pub(super) fn into_error(self, source: &TemplateSource, error: Option<&minijinja::Error>) -> TemplateError {
        let place = error.map(find_innermost_error);
        let line = place.as_ref().and_then(|(place, _)| place.line());
        let template = place
            .and_then(|(place, _)| place.name())
            .unwrap_or(source.name)
            .to_owned();
        match self {
            Self::Secret(why) => TemplateError::SecretTransformed { template, line, why },
            Self::Unset(why) => TemplateError::Render { template, line, why },
            Self::Limit(why) => TemplateError::TooLarge { template, line, why },
        }
    }
}

/// Converts a minijinja error to a [`TemplateError`]. If the error is in an included template, the result names that
/// template and its line.
pub(super) fn convert_render_error(source: &TemplateSource, error: &minijinja::Error) -> TemplateError {
    let (place, includers) = find_innermost_error(error);
    let mut message = describe_cause(place);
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

/// Describes an error with its sources.
pub(super) fn describe_cause(error: &minijinja::Error) -> String {
    if let Some(Stop::Variable(message)) = Stop::of(error) {
        return message.clone();
    }
    let mut message = describe_error(error);
    let mut cause = error.source();
    while let Some(error) = cause {
        message.push_str(": ");
        message.push_str(&error.downcast_ref().map_or_else(|| error.to_string(), describe_error));
        cause = error.source();
    }
    message
}

/// Follows an error through nested `include` tags. Returns the innermost error and the locations of those tags,
/// innermost first.
fn find_innermost_error(error: &minijinja::Error) -> (&minijinja::Error, Vec<String>) {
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

fn describe_error(error: &minijinja::Error) -> String {
    match error.detail() {
        Some(detail) => format!("{}: {detail}", error.kind()),
        None => error.kind().to_string(),
    }
}
