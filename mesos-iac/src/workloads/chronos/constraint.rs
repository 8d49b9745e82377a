use crate::workloads::marathon::{Constraint, ConstraintError, Field};
use serde_json::{Value as Json, json};
use std::fmt;

/// Constraint that restricts which agents may run a job. It compares an attribute of the agent with a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobConstraint {
    operator: &'static str,
    /// Equivalent Marathon constraint, which lets jobs reuse the validation and placement checks of Marathon apps.
    equivalent: Constraint,
}

impl JobConstraint {
    /// Allows only agents whose attribute has this value.
    #[must_use]
    pub fn equals(attribute: impl Into<Field>, value: impl Into<String>) -> Self {
        Self {
            operator: "EQUALS",
            equivalent: Constraint::is(attribute, value),
        }
    }

    /// Allows only agents whose entire value for `attribute` matches the regular expression.
    #[must_use]
    pub fn like(attribute: impl Into<Field>, pattern: impl Into<String>) -> Self {
        Self {
            operator: "LIKE",
            equivalent: Constraint::like(attribute, pattern),
        }
    }

    /// Excludes agents whose entire value for `attribute` matches the regular expression. If an agent lacks the
    /// attribute, `mesos-iac check` assumes that Chronos allows the agent.
    #[must_use]
    pub fn unlike(attribute: impl Into<Field>, pattern: impl Into<String>) -> Self {
        Self {
            operator: "UNLIKE",
            equivalent: Constraint::unlike(attribute, pattern),
        }
    }

    /// Returns the equivalent Marathon constraint, which allows the same agents as this job constraint.
    #[must_use]
    pub const fn same(&self) -> &Constraint {
        &self.equivalent
    }

    pub(super) fn check(&self) -> Result<(), ConstraintError> {
        match self.equivalent.check() {
            // The field `equivalent` is a Marathon constraint, so its check rejects some characters in the value.
            // Chronos allows those characters, so ignore that error.
            Err(ConstraintError::Characters(_)) => Ok(()),
            other => other,
        }
    }

    pub(super) fn to_json(&self) -> Json {
        json!([
            self.equivalent.field(),
            self.operator,
            self.equivalent.value().unwrap_or_default()
        ])
    }
}

impl fmt::Display for JobConstraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.equivalent.value().unwrap_or_default();
        write!(f, "{} {} {value}", self.equivalent.field(), self.operator)
    }
}
