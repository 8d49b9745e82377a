use crate::model::{Code, Problem, Value, short_type_name};
use crate::words::{HostName, Location};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The level at which an attribute is set. Higher levels override lower ones; see [`Precedence`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// The attribute's default value.
    Default,
    /// The whole cluster.
    Global,
    /// The host's appliance, which is its named host type.
    Appliance,
    /// The host's declared operating system.
    Os,
    /// The host's environment.
    Environment,
    /// The host itself.
    Host,
    /// `--set` or `--inputs`, for all hosts.
    Input,
    /// `--inputs`, for a single host or a pattern.
    HostInput,
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Default => "default",
            Self::Global => "global",
            Self::Appliance => "appliance",
            Self::Os => "os",
            Self::Environment => "environment",
            Self::Host => "host",
            Self::Input => "input",
            Self::HostInput => "input for the host",
        })
    }
}

/// The order in which scopes override each other. If several scopes set an attribute, the last one in the order wins.
///
/// The provisioning tool Stacki has different orders in different releases and in its wiki. Each variant reproduces one
/// of them. Values from `--set` and `--inputs` always come last, so that the user can override the definition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Precedence {
    /// The order of Stacki 5.4 and later: global, appliance, os, environment, host. This is the default.
    #[default]
    Stacki5_4,
    /// The order of Stacki up to 5.3: global, os, appliance, environment, host.
    Stacki1_0,
    /// The order that the wiki of Stacki 5.x documents: global, environment, os, appliance, host.
    StackiWiki,
}

impl Precedence {
    /// Returns the scopes, from lowest to highest precedence.
    #[must_use]
    pub const fn scopes(self) -> [Scope; 8] {
        use Scope::{Appliance, Default, Environment, Global, Host, HostInput, Input, Os};
        match self {
            Self::Stacki5_4 => [Default, Global, Appliance, Os, Environment, Host, Input, HostInput],
            Self::Stacki1_0 => [Default, Global, Os, Appliance, Environment, Host, Input, HostInput],
            Self::StackiWiki => [Default, Global, Environment, Os, Appliance, Host, Input, HostInput],
        }
    }
}

/// A value set for an attribute.
#[derive(Debug, Clone)]
pub struct Assignment {
    /// The attribute's name.
    pub key: String,
    /// The value of the attribute.
    pub value: Value,
    /// The location where the value was set.
    pub origin: Origin,
}

/// The location where an attribute was set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Origin {
    /// A line of the definition.
    Source(Location),
    /// A command-line option, or a line in an inputs file or imported file.
    Input(String),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Source(at) => at.fmt(f),
            Self::Input(by) => f.write_str(by),
        }
    }
}

/// The attributes set in one scope, in order. The last value of each attribute takes effect.
#[derive(Debug, Clone, Default)]
pub struct Assignments(Vec<Assignment>);

impl Assignments {
    /// Creates an empty list.
    #[must_use]
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Appends an assignment, which overrides earlier ones for the same attribute.
    pub fn push(&mut self, assignment: Assignment) {
        self.0.push(assignment);
    }

    /// Returns the values set for an attribute. The last one takes effect.
    pub fn of<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a Assignment> {
        self.0.iter().filter(move |assignment| assignment.key == key)
    }

    /// Iterates over all assignments.
    pub fn iter(&self) -> impl Iterator<Item = &Assignment> {
        self.0.iter()
    }

    /// Inserts imported assignments after those of earlier imports and before those of the definition. Later
    /// assignments override earlier ones, so the definition overrides all imports.
    #[cfg(feature = "controller")]
    pub(in crate::model) fn insert_imported(&mut self, imported: Vec<Assignment>) {
        let position = self
            .0
            .partition_point(|assignment| matches!(assignment.origin, Origin::Input(_)));
        self.0.splice(position..position, imported);
    }

    /// Appends all assignments of `other`.
    pub fn append(&mut self, other: &Self) {
        self.0.extend(other.0.iter().cloned());
    }
}

/// An error from reading an attribute.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AttributeError {
    /// An attribute that is not set and has no default.
    #[error("missing value for attribute `{key}` of {host} (used at {at}): not set in the scopes {searched}")]
    Unset {
        /// The attribute.
        key: String,
        /// The host.
        host: HostName,
        /// The scopes that were searched.
        searched: String,
        /// The location where the attribute is declared, if known.
        declared: Option<Location>,
        /// The location where the attribute was read.
        at: Location,
    },
    /// An attribute that was set with one type and read with another.
    #[error("attribute `{key}` has two types: used as {read} at {at}, set as {set} at {origin}")]
    WrongType {
        /// The attribute.
        key: String,
        /// The type of the key that was read.
        read: String,
        /// The type of the value that was set.
        set: String,
        /// The location where the attribute was read.
        at: Location,
        /// The location where the attribute was set.
        origin: String,
    },
    /// A host address that is not declared.
    #[error("missing address of host {host} (used at {at})")]
    NoAddress {
        /// The host.
        host: HostName,
        /// The location where the address was read.
        at: Location,
    },
}

impl AttributeError {
    /// Converts the error to a `Problem`.
    #[must_use]
    pub fn to_problem(&self) -> Problem {
        match self {
            Self::Unset { key, host, searched, declared, at } => {
                let message = format!("missing value for attribute `{key}`: not set in the scopes {searched}");
                let problem = Problem::new(Code::UnsetAttribute, message).on(host).at("used", at.clone());
                let problem = match declared {
                    Some(declared) => problem.at("declared", declared.clone()),
                    None => problem,
                };
                problem.hint(format!("set it with `.set(…)` or `--set {key}=VALUE`, or add a default"))
            }
            Self::WrongType { key, read, set, at, origin } => Problem::new(
                Code::ConflictingTypes,
                format!("attribute `{key}` has two types: used as {read}, set as {set} at {origin}"),
            )
            .at("used", at.clone())
            .hint("use the same key in both places, or rename one attribute with a prefix: `#[attributes(prefix = \"…\")]`"),
            Self::NoAddress { host, at } => {
                Problem::new(Code::UnsetAttribute, "missing host address")
                    .on(host)
                    .at("used", at.clone())
                    .hint("declare it with `.addr(\"10.0.0.1\")`, or set it in an inputs file: `[host.NAME] address = \"10.0.0.1\"`")
            }
        }
    }

    pub(crate) fn wrong_type<T>(assignment: &Assignment, at: Location) -> Self {
        Self::WrongType {
            key: assignment.key.clone(),
            read: short_type_name(std::any::type_name::<T>()),
            set: short_type_name(assignment.value.type_name()),
            at,
            origin: assignment.origin.to_string(),
        }
    }
}
