use super::version::{Feature, MarathonVersion as _};
use crate::model::{Key, nearest};
use crate::roles::Version;
use crate::workloads::pattern::{Pattern, PatternError};
use serde_json::{Value as Json, json};
use std::fmt;

/// Constraint that restricts which agents may run an app's instances. It consists of a field, an operator and a value.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::workloads::marathon::Constraint;
///
/// #[derive(Attributes)]
/// struct Lab {
///     rack: String,
/// }
/// # fn main() {
/// // The key of an attribute can be the field, if the agents publish the attribute under the same name.
/// let one_rack = Constraint::cluster(Lab::RACK, "r1");
/// let apart = Constraint::unique("hostname");
/// # }
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constraint {
    field: String,
    operator: Operator,
    value: Option<String>,
}

/// Agent property that a constraint tests: `hostname` or an agent attribute. Specify an attribute by its name, or by
/// the `Key` of a host attribute with the same name. Marathon 1.6 and later also accept `@hostname`, `@region` and
/// `@zone`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field(String);

impl From<&str> for Field {
    fn from(name: &str) -> Self {
        Self(name.to_owned())
    }
}

impl From<String> for Field {
    fn from(name: String) -> Self {
        Self(name)
    }
}

impl<T> From<Key<T>> for Field {
    fn from(key: Key<T>) -> Self {
        Self(key.name().to_owned())
    }
}

/// Operator of a constraint. If an agent does not have the constraint's field, every operator except
/// [`Operator::Unlike`] excludes that agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Operator {
    /// At most one instance for each value of the field.
    Unique,
    /// All instances run on agents that share one value of the field. If the constraint sets no value, the agent of the
    /// first instance determines the value.
    Cluster,
    /// Instances are spread evenly over the values of the field.
    GroupBy,
    /// The field's entire value must match a regular expression.
    Like,
    /// The opposite of `Like`: the value does not match a regular expression, or the agent does not have the field.
    Unlike,
    /// Limited number of instances for each value of the field. Requires Marathon 1.2 or later.
    MaxPer,
    /// The field must have exactly the given value. Requires Marathon 1.6 or later.
    Is,
}

/// Error for a constraint that all versions of Marathon reject.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConstraintError {
    /// The constraint does not have two or three parts.
    #[error("invalid constraint: expected 2 or 3 parts (field, operator and an optional value), found {0}")]
    Parts(usize),
    /// The field name is empty.
    #[error("missing field")]
    NoField,
    /// Unknown operator.
    #[error("unknown operator {found:?}: {hint}")]
    Operator {
        /// Operator name as written in the constraint.
        found: String,
        /// Hint that suggests a similar operator or lists the valid operators.
        hint: String,
    },
    /// A value was given for `UNIQUE`, which takes no value.
    #[error("unexpected value {0:?} for UNIQUE: write `[\"{1}\", \"UNIQUE\"]`")]
    Value(String, String),
    /// The operator requires a value, but none was given.
    #[error("missing value for {0}")]
    NoValue(Operator),
    /// The value is not a positive whole number.
    #[error("invalid value {1:?} for {0}: expected a whole number of at least 1")]
    Number(Operator, String),
    /// The value contains characters that the operator `IS` does not accept.
    #[error("invalid value {0:?} for IS: expected letters, digits, `_`, `/`, `.` and `-`")]
    Characters(String),
    /// The value is not a valid regular expression.
    #[error("invalid value for {0}: {1}")]
    Pattern(Operator, PatternError),
}

impl Operator {
    /// All operators.
    pub const ALL: [Self; 7] = [
        Self::Unique,
        Self::Cluster,
        Self::GroupBy,
        Self::Like,
        Self::Unlike,
        Self::MaxPer,
        Self::Is,
    ];

    /// Returns the name that Marathon uses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Unique => "UNIQUE",
            Self::Cluster => "CLUSTER",
            Self::GroupBy => "GROUP_BY",
            Self::Like => "LIKE",
            Self::Unlike => "UNLIKE",
            Self::MaxPer => "MAX_PER",
            Self::Is => "IS",
        }
    }

    const fn required_feature(self) -> Option<Feature> {
        match self {
            Self::MaxPer => Some(Feature::MAX_PER_OPERATOR),
            Self::Is => Some(Feature::IS_OPERATOR),
            _ => None,
        }
    }
}

impl fmt::Display for Operator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Constraint {
    fn new(field: impl Into<Field>, operator: Operator, value: Option<String>) -> Self {
        Self {
            field: field.into().0,
            operator,
            value,
        }
    }

    /// Allows at most one instance per value of the field.
    #[must_use]
    pub fn unique(field: impl Into<Field>) -> Self {
        Self::new(field, Operator::Unique, None)
    }

    /// Spreads the instances evenly over all field values that Marathon has seen so far.
    #[must_use]
    pub fn spread(field: impl Into<Field>) -> Self {
        Self::new(field, Operator::GroupBy, None)
    }

    /// Allows only agents whose field has this value.
    #[must_use]
    pub fn cluster(field: impl Into<Field>, value: impl Into<String>) -> Self {
        Self::new(field, Operator::Cluster, Some(value.into()))
    }

    /// Places all instances on agents that share one value of the field. The agent of the first instance determines
    /// that value.
    #[must_use]
    pub fn together(field: impl Into<Field>) -> Self {
        Self::new(field, Operator::Cluster, None)
    }

    /// Spreads the instances evenly over the given number of distinct field values, such as three racks.
    #[must_use]
    pub fn group_by(field: impl Into<Field>, values: u32) -> Self {
        Self::new(field, Operator::GroupBy, Some(values.to_string()))
    }

    /// Allows only agents whose entire value for `field` matches the regular expression.
    #[must_use]
    pub fn like(field: impl Into<Field>, pattern: impl Into<String>) -> Self {
        Self::new(field, Operator::Like, Some(pattern.into()))
    }

    /// Excludes agents whose entire value for `field` matches the regular expression. Agents without the field are
    /// allowed.
    #[must_use]
    pub fn unlike(field: impl Into<Field>, pattern: impl Into<String>) -> Self {
        Self::new(field, Operator::Unlike, Some(pattern.into()))
    }

    /// Allows at most this number of instances per value of the field.
    #[must_use]
    pub fn max_per(field: impl Into<Field>, instances: u32) -> Self {
        Self::new(field, Operator::MaxPer, Some(instances.to_string()))
    }

    /// Allows only agents whose field has this value. Numbers are rounded to three decimals before they are compared.
    #[must_use]
    pub fn is(field: impl Into<Field>, value: impl Into<String>) -> Self {
        Self::new(field, Operator::Is, Some(value.into()))
    }

    /// Parses a constraint from an app's JSON, such as `["rack", "LIKE", "r[12]"]`. The operator is case-insensitive.
    ///
    /// # Errors
    /// All versions of Marathon reject the constraint.
    pub fn read<T: AsRef<str>>(parts: &[T]) -> Result<Self, ConstraintError> {
        let (field, operator, value) = match parts {
            [field, operator] => (field, operator.as_ref(), None),
            [field, operator, value] => (field, operator.as_ref(), Some(value.as_ref().to_owned())),
            other => return Err(ConstraintError::Parts(other.len())),
        };
        let uppercase = operator.to_ascii_uppercase();
        let known = Operator::ALL.into_iter().find(|known| known.as_str() == uppercase);
        let operator = known.ok_or_else(|| ConstraintError::Operator {
            found: operator.to_owned(),
            hint: nearest(
                &uppercase,
                Operator::ALL.iter().map(|known| known.as_str()),
                "expected UNIQUE, CLUSTER, GROUP_BY, LIKE, UNLIKE, MAX_PER or IS",
            ),
        })?;
        let constraint = Self::new(field.as_ref(), operator, value);
        constraint.check()?;
        Ok(constraint)
    }

    /// Validates the constraint against the rules that all versions of Marathon share.
    ///
    /// # Errors
    /// All versions of Marathon reject the constraint.
    pub fn check(&self) -> Result<(), ConstraintError> {
        if self.field.is_empty() {
            return Err(ConstraintError::NoField);
        }
        let operator = self.operator;
        match (operator, self.value.as_deref()) {
            (Operator::Unique, Some(value)) => Err(ConstraintError::Value(value.to_owned(), self.field.clone())),
            (Operator::GroupBy, Some("inf")) => Ok(()),
            (Operator::GroupBy | Operator::MaxPer, Some(value)) if !value.parse::<u32>().is_ok_and(|n| n > 0) => {
                Err(ConstraintError::Number(operator, value.to_owned()))
            }
            (Operator::Like | Operator::Unlike, Some(value)) => match Pattern::new(value) {
                Ok(_) => Ok(()),
                Err(error) => Err(ConstraintError::Pattern(operator, error)),
            },
            (Operator::Is, Some(value)) if !value.chars().all(is_allowed_value_char) => {
                Err(ConstraintError::Characters(value.to_owned()))
            }
            (Operator::Like | Operator::Unlike | Operator::MaxPer | Operator::Is, None) => {
                Err(ConstraintError::NoValue(operator))
            }
            _ => Ok(()),
        }
    }

    /// Checks whether this Marathon version supports the constraint's operator and field. If one is unsupported,
    /// returns its description, such as "the operator IS", and the feature that it requires.
    pub(super) fn unsupported_part(&self, version: Version) -> Option<(String, Feature)> {
        let operator = self.operator.required_feature();
        let operator = operator.map(|feature| (format!("the operator {}", self.operator), feature));
        let has_at_field = self.field.starts_with('@');
        let field = has_at_field.then(|| (format!("the field `{}`", self.field), Feature::AT_PREFIXED_FIELDS));
        operator
            .into_iter()
            .chain(field)
            .find(|(_, feature)| version.lacks(*feature))
    }

    /// Returns the field.
    #[must_use]
    pub fn field(&self) -> &str {
        &self.field
    }

    /// Returns the operator.
    #[must_use]
    pub const fn operator(&self) -> Operator {
        self.operator
    }

    /// Returns the operator's argument, if any, such as the pattern of `LIKE` or the limit of `MAX_PER`.
    #[must_use]
    pub fn value(&self) -> Option<&str> {
        self.value.as_deref()
    }

    pub(super) fn to_json(&self) -> Json {
        match &self.value {
            Some(value) => json!([self.field, self.operator.as_str(), value]),
            None => json!([self.field, self.operator.as_str()]),
        }
    }
}

impl fmt::Display for Constraint {
    /// Writes field, operator and value, as in `rack LIKE r[12]`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.field, self.operator)?;
        self.value.as_ref().map_or(Ok(()), |value| write!(f, " {value}"))
    }
}

const fn is_allowed_value_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '/' | '.' | '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_valid_constraints() {
        for parts in [
            &["hostname", "unique"][..],
            &["rack", "CLUSTER"],
            &["rack", "cluster", "r1"],
            &["rack", "GROUP_BY"],
            &["rack", "GROUP_BY", "inf"],
            &["rack", "LIKE", "(?=x)y"],
            &["rack", "IS", ""],
            &["rack", "MAX_PER", "2"],
        ] {
            Constraint::read(parts).unwrap();
        }
        assert_eq!(
            Constraint::read(&["rack", "like", "a"]),
            Ok(Constraint::like("rack", "a"))
        );
        assert_eq!(Constraint::unique("hostname").to_json(), json!(["hostname", "UNIQUE"]));
    }

    #[test]
    fn constraint_support_depends_on_version() {
        let is_unsupported =
            |constraint: &Constraint, minor| constraint.unsupported_part(Version::new(1, minor, 0)).is_some();
        let max = Constraint::max_per("rack", 2);
        assert!(is_unsupported(&max, 1) && !is_unsupported(&max, 2));
        let is = Constraint::is("rack", "r1");
        assert!(is_unsupported(&is, 5) && !is_unsupported(&is, 6));
        let zone = Constraint::unique("@zone");
        assert!(is_unsupported(&zone, 5) && !is_unsupported(&zone, 6));
    }
}
