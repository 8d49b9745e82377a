use crate::words::{HostName, Location, ResourceId, visible};
use serde::Serialize;
use std::fmt;

/// A problem in a definition: a message with its locations and a hint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// The category.
    pub code: Code,
    /// The message: one sentence in lower case without a full stop.
    pub message: String,
    /// The host, if the problem concerns a single one.
    pub host: Option<HostName>,
    /// The resource, if the problem concerns a single one.
    pub resource: Option<ResourceId>,
    /// The related locations in the source code.
    pub places: Vec<Place>,
    /// The suggested next step, as an imperative.
    pub hint: Option<String>,
}

/// A location in the source code that is related to a problem.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Place {
    /// A label that describes what happened at this location, such as `declared`.
    pub label: String,
    /// The location.
    pub at: Location,
}

/// The category of a problem. Each category has a stable name, which error messages show.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Code {
    /// An invalid name, path, mode, pattern or command.
    InvalidValue,
    /// A cluster without hosts.
    EmptyCluster,
    /// A host pattern that matches no host.
    NoHostMatches,
    /// Two hosts, appliances, environments or operating systems with the same name.
    DuplicateName,
    /// An unknown name, such as that of an appliance.
    UnknownName,
    /// An attribute that is read but not set.
    UnsetAttribute,
    /// An unknown attribute.
    UnknownAttribute,
    /// A value of the wrong type for its attribute.
    WrongType,
    /// An attribute that is used with two different types.
    ConflictingTypes,
    /// Two kinds, roles or attributes registered with the same name.
    DuplicateRegistration,
    /// A role that is included twice, with different settings.
    UnequalRoles,
    /// A role or a resource that can't be built.
    FailedDeclaration,
    /// Two resources that manage the same object, such as a path.
    TwoWriters,
    /// A dependency on a resource that is not declared on the host.
    DanglingReference,
    /// A dependency on a resource of another host.
    ForeignHandle,
    /// Resources that depend on each other.
    Cycle,
    /// A daemon flag that is unknown or invalid in the declared version of the daemon.
    InvalidFlag,
    /// An app or job that its scheduler would reject.
    InvalidWorkload,
    /// An app or job with requirements that no declared Mesos agent can meet.
    UnplaceableWorkload,
    /// A finding of the lint with this name.
    Lint(&'static str),
    /// The distribution family of a host is unknown, or the definition has no value for that family.
    UnknownFamily,
    /// An amendment that matches no resource, or that cannot be applied.
    InvalidAmendment,
    /// A role or an input that needs a named host, but belongs to a pool.
    InvalidInPool,
    /// A resource that would keep its host from pulling.
    StopsPulling,
    /// Two roles give different defaults to an attribute, and neither includes the other.
    ConflictingDefaults,
}

impl Serialize for Code {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl Code {
    /// Returns the stable name, such as `two-writers`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::InvalidValue => "invalid-value",
            Self::EmptyCluster => "empty-cluster",
            Self::NoHostMatches => "no-host-matches",
            Self::DuplicateName => "duplicate-name",
            Self::UnknownName => "unknown-name",
            Self::UnsetAttribute => "unset-attribute",
            Self::UnknownAttribute => "unknown-attribute",
            Self::WrongType => "wrong-type",
            Self::ConflictingTypes => "conflicting-types",
            Self::DuplicateRegistration => "duplicate-registration",
            Self::UnequalRoles => "unequal-roles",
            Self::FailedDeclaration => "failed-declaration",
            Self::TwoWriters => "two-writers",
            Self::DanglingReference => "dangling-reference",
            Self::ForeignHandle => "foreign-handle",
            Self::UnknownFamily => "unknown-family",
            Self::InvalidAmendment => "invalid-amendment",
            Self::InvalidInPool => "invalid-in-pool",
            Self::StopsPulling => "stops-pulling",
            Self::ConflictingDefaults => "conflicting-defaults",
            Self::Cycle => "cycle",
            Self::InvalidFlag => "invalid-flag",
            Self::Lint(name) => name,
            Self::InvalidWorkload => "invalid-workload",
            Self::UnplaceableWorkload => "unplaceable-workload",
        }
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Problem {
    /// Creates a problem.
    #[must_use]
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            host: None,
            resource: None,
            places: Vec::new(),
            hint: None,
        }
    }

    /// Adds a related source location. `label` describes what happened there, such as `declared`.
    #[must_use]
    pub fn at(mut self, label: impl Into<String>, at: Location) -> Self {
        self.places.push(Place {
            label: label.into(),
            at,
        });
        self
    }

    /// Sets the host that the problem concerns.
    #[must_use]
    pub fn on(mut self, host: &HostName) -> Self {
        self.host = Some(host.clone());
        self
    }

    /// Sets the resource that the problem concerns.
    #[must_use]
    pub fn of(mut self, resource: &ResourceId) -> Self {
        self.resource = Some(resource.clone());
        self
    }

    /// Sets the hint that suggests how to fix the problem.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}] ", self.code)?;
        if let Some(host) = &self.host {
            write!(f, "{host}: ")?;
        }
        if let Some(resource) = &self.resource {
            write!(f, "{resource}: ")?;
        }
        // Escape control characters, because the message may quote untrusted input. A line break in that input could
        // forge a line of output.
        f.write_str(&visible(&self.message))?;
        for place in &self.places {
            write!(f, "\n  {} at {}", visible(&place.label), place.at)?;
        }
        if let Some(hint) = &self.hint {
            write!(f, "\n  hint: {}", visible(hint))?;
        }
        Ok(())
    }
}

/// A list of problems without duplicates, in a stable order. It is never empty when returned as an error.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Problems(Vec<Problem>);

impl Problems {
    /// Creates an empty list.
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Adds a problem, unless it is already in the list.
    pub fn push(&mut self, problem: Problem) {
        if !self.0.contains(&problem) {
            self.0.push(problem);
        }
    }

    /// Adds several problems.
    pub fn extend(&mut self, problems: impl IntoIterator<Item = Problem>) {
        problems.into_iter().for_each(|problem| self.push(problem));
    }

    /// Iterates over the problems.
    pub fn iter(&self) -> impl Iterator<Item = &Problem> {
        self.0.iter()
    }

    /// Returns whether there are no problems.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the number of problems.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns `value` if there are no problems.
    ///
    /// # Errors
    /// There are problems.
    pub fn into_result<T>(self, value: T) -> Result<T, Self> {
        if self.is_empty() { Ok(value) } else { Err(self) }
    }
}

impl IntoIterator for Problems {
    type Item = Problem;
    type IntoIter = std::vec::IntoIter<Problem>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl From<Problem> for Problems {
    fn from(problem: Problem) -> Self {
        Self(vec![problem])
    }
}

impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, problem) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            problem.fmt(f)?;
        }
        Ok(())
    }
}

impl std::error::Error for Problems {}
