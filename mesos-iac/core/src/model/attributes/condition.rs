use super::usage;
use crate::model::{Arch, AttributeValue, Family, HostView, IntoValue, Key, Result};
use std::fmt;
use std::ops::{BitAnd, BitOr, Not};
use std::sync::Arc;

/// An expression over attributes and declared facts. It is evaluated for each host when the cluster is compiled.
///
/// ```
/// use mesos_iac::prelude::*;
/// const MASTER: Key<bool> = Key::new("is_mesos_master").default(|| false);
/// const RACK: Key<String> = Key::new("rack").default(|| "r1".to_owned());
///
/// let condition = !MASTER & RACK.is("r2".to_owned()) | Condition::os("ubuntu");
/// assert_eq!(condition.to_string(), "(not is_mesos_master and rack is r2) or os is ubuntu");
/// ```
#[derive(Clone)]
pub struct Condition(Node);

#[derive(Clone)]
enum Node {
    Test(Arc<dyn Predicate>),
    /// A `bool` of Rust code, with its description.
    Constant(bool, String),
    Not(Box<Self>),
    All(Box<Self>, Box<Self>),
    Any(Box<Self>, Box<Self>),
}

trait Predicate: Send + Sync {
    fn holds(&self, host: &HostView<'_>) -> Result<bool>;
    fn attributes(&self) -> Vec<&'static str>;
    fn describe(&self) -> String;

    /// Returns a text that only equal predicates share, or `None` if there is no such text.
    fn cache_key(&self) -> Option<String> {
        Some(self.describe())
    }
}

struct AttributeEquals<T: AttributeValue> {
    key: Key<T>,
    value: Result<T, String>,
}

impl<T: AttributeValue> Predicate for AttributeEquals<T> {
    fn cache_key(&self) -> Option<String> {
        let json = crate::model::Value::new(self.value.clone().ok()?).to_json().ok()?;
        Some(format!("{} = {json}", self.key.name()))
    }

    fn holds(&self, host: &HostView<'_>) -> Result<bool> {
        match &self.value {
            Ok(value) => Ok(host.value_of(self.key)? == *value),
            Err(reason) => Err(crate::model::Error::message(format!(
                "cannot compare attribute `{}`: {reason}",
                self.key.name()
            ))),
        }
    }

    fn attributes(&self) -> Vec<&'static str> {
        vec![self.key.name()]
    }

    fn describe(&self) -> String {
        match &self.value {
            Ok(value) => format!("{} is {}", self.key.name(), crate::model::Value::new(value.clone())),
            Err(_) => format!("{} is ?", self.key.name()),
        }
    }
}

struct AttributeIsTrue(Key<bool>);

impl Predicate for AttributeIsTrue {
    fn holds(&self, host: &HostView<'_>) -> Result<bool> {
        host.value_of(self.0)
    }

    fn attributes(&self) -> Vec<&'static str> {
        vec![self.0.name()]
    }

    fn describe(&self) -> String {
        self.0.name().to_owned()
    }
}

/// Prefix for describing a condition that tests the distribution family, as in `family is debian`.
pub(crate) const FAMILY_CONDITION_PREFIX: &str = "family is";

enum FactPredicate {
    Os(String),
    Family(Vec<Family>),
    Arch(Arch),
}

impl Predicate for FactPredicate {
    fn holds(&self, host: &HostView<'_>) -> Result<bool> {
        let undeclared = |fact: &str| {
            crate::model::Error::message(format!(
                "cannot evaluate `{}` for {}: the host declares no {fact}",
                self.describe(),
                host.label()
            ))
        };
        match self {
            Self::Os(id) => {
                usage::record_tested_system(id);
                let os = host.os().ok_or_else(|| undeclared("operating system"))?;
                Ok(os.id == *id)
            }
            Self::Family(families) => Ok(families.contains(&host.require_family()?)),
            Self::Arch(arch) => host.arch().map(|a| a == arch).ok_or_else(|| undeclared("architecture")),
        }
    }

    fn attributes(&self) -> Vec<&'static str> {
        Vec::new()
    }

    fn describe(&self) -> String {
        match self {
            Self::Os(id) => format!("os is {id}"),
            Self::Family(families) => match families.as_slice() {
                [family] => format!("{FAMILY_CONDITION_PREFIX} {family}"),
                families => {
                    let names: Vec<String> = families.iter().map(ToString::to_string).collect();
                    format!("{FAMILY_CONDITION_PREFIX} one of [{}]", names.join(", "))
                }
            },
            Self::Arch(arch) => format!("arch is {arch}"),
        }
    }
}

struct CustomPredicate<F> {
    description: String,
    attributes: Vec<&'static str>,
    test: F,
}

impl<F: Fn(&HostView<'_>) -> Result<bool> + Send + Sync> Predicate for CustomPredicate<F> {
    fn cache_key(&self) -> Option<String> {
        None
    }

    fn holds(&self, host: &HostView<'_>) -> Result<bool> {
        (self.test)(host)
    }

    fn attributes(&self) -> Vec<&'static str> {
        self.attributes.clone()
    }

    fn describe(&self) -> String {
        self.description.clone()
    }
}

impl Condition {
    /// Creates a condition that holds if `test` returns true for the host. `attributes` names the attributes that
    /// `test` reads. The `explain` command shows their values along with `description`.
    #[must_use]
    pub fn custom(
        description: impl Into<String>,
        attributes: Vec<&'static str>,
        test: impl Fn(&HostView<'_>) -> Result<bool> + Send + Sync + 'static,
    ) -> Self {
        Self(Node::Test(Arc::new(CustomPredicate {
            description: description.into(),
            attributes,
            test,
        })))
    }

    /// Creates a condition that holds if the host's declared operating system has the given `ID`, such as `debian`. The
    /// version is ignored.
    ///
    /// Evaluating the condition fails for a host without a declared operating system.
    #[must_use]
    pub fn os(id: impl Into<String>) -> Self {
        Self(Node::Test(Arc::new(FactPredicate::Os(id.into()))))
    }

    /// Creates a condition that holds if the host's declared operating system belongs to one of the given distribution
    /// families.
    ///
    /// Evaluating the condition fails for a host whose family is unknown.
    #[must_use]
    pub fn family(families: impl AsRef<[Family]>) -> Self {
        Self(Node::Test(Arc::new(FactPredicate::Family(families.as_ref().to_vec()))))
    }

    /// Creates a condition that holds if the host's declared architecture is `arch`.
    ///
    /// Evaluating the condition fails for a host without a declared architecture.
    #[must_use]
    pub fn arch(arch: Arch) -> Self {
        Self(Node::Test(Arc::new(FactPredicate::Arch(arch))))
    }

    /// Returns whether the condition holds for a host.
    ///
    /// # Errors
    /// An attribute is not set, or a fact is not declared.
    pub fn holds(&self, host: &HostView<'_>) -> Result<bool> {
        if !self.attributes().is_empty() {
            usage::record_hidden_branch();
        }
        self.evaluate(host)
    }

    /// Returns whether the declarations under this condition run. A lint runs all of them, to find their reads.
    #[doc(hidden)]
    pub fn admits(&self, host: &HostView<'_>) -> Result<bool> {
        let result = self.evaluate(host);
        if usage::assumes_conditions() { Ok(true) } else { result }
    }

    fn evaluate(&self, host: &HostView<'_>) -> Result<bool> {
        // `&` and `|` may skip an attribute, which is then switched off rather than unread.
        for attribute in self.attributes() {
            usage::record_read(host.index(), attribute.into());
        }
        let result = self.selects(host);

        if let Ok(holds) = result {
            usage::record_condition(host.index(), self.to_string(), holds);
        }
        result
    }

    /// Returns whether the condition holds, for a search among hosts.
    pub(in crate::model) fn selects(&self, host: &HostView<'_>) -> Result<bool> {
        self.0.holds(host)
    }

    /// Describes a condition that was a `bool` by the code that computed it.
    #[doc(hidden)]
    #[must_use]
    pub fn written_as(mut self, code: &str) -> Self {
        if let Node::Constant(_, description) = &mut self.0 {
            *description = code.split_whitespace().collect::<Vec<_>>().join(" ");
        }
        self
    }

    /// Returns the names of the attributes that the condition reads, in order of appearance.
    #[must_use]
    pub fn attributes(&self) -> Vec<&'static str> {
        let mut names = Vec::new();
        self.0.collect_attributes(&mut names);
        names
    }
}

impl Condition {
    /// Returns a text that only equal conditions share. Returns `None` if the condition calls a closure.
    pub(crate) fn cache_key(&self) -> Option<String> {
        self.0.cache_key()
    }
}

impl Node {
    fn cache_key(&self) -> Option<String> {
        Some(match self {
            Self::Test(test) => format!("{:?}", test.cache_key()?),
            Self::Constant(holds, _) => holds.to_string(),
            Self::Not(node) => format!("!{}", node.cache_key()?),
            Self::All(a, b) => format!("({}&{})", a.cache_key()?, b.cache_key()?),
            Self::Any(a, b) => format!("({}|{})", a.cache_key()?, b.cache_key()?),
        })
    }

    fn holds(&self, host: &HostView<'_>) -> Result<bool> {
        Ok(match self {
            Self::Test(test) => test.holds(host)?,
            Self::Constant(holds, _) => *holds,
            Self::Not(node) => !node.holds(host)?,
            Self::All(a, b) => a.holds(host)? && b.holds(host)?,
            Self::Any(a, b) => a.holds(host)? || b.holds(host)?,
        })
    }

    fn collect_attributes(&self, names: &mut Vec<&'static str>) {
        match self {
            Self::Test(test) => {
                for name in test.attributes() {
                    if !names.contains(&name) {
                        names.push(name);
                    }
                }
            }
            Self::Constant(..) => {}
            Self::Not(node) => node.collect_attributes(names),
            Self::All(a, b) | Self::Any(a, b) => {
                a.collect_attributes(names);
                b.collect_attributes(names);
            }
        }
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, nested: bool) -> fmt::Result {
        let joined = |f: &mut fmt::Formatter<'_>, a: &Self, word: &str, b: &Self| {
            f.write_str(if nested { "(" } else { "" })?;
            a.write(f, true)?;
            write!(f, " {word} ")?;
            b.write(f, true)?;
            f.write_str(if nested { ")" } else { "" })
        };
        match self {
            Self::Test(test) => f.write_str(&test.describe()),
            Self::Constant(_, description) => f.write_str(description),
            Self::Not(node) => {
                f.write_str("not ")?;
                node.write(f, true)
            }
            Self::All(a, b) => joined(f, a, "and", b),
            Self::Any(a, b) => joined(f, a, "or", b),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.write(f, false)
    }
}

impl fmt::Debug for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl<T: AttributeValue> Key<T> {
    /// Creates a condition that holds if the attribute equals `value`. `value` is either a typed value or text. If the
    /// text cannot be parsed, evaluating the condition fails.
    #[must_use]
    pub fn is(self, value: impl IntoValue<T>) -> Condition {
        let value = value.into_value();
        Condition(Node::Test(Arc::new(AttributeEquals { key: self, value })))
    }
}

impl From<Key<bool>> for Condition {
    fn from(key: Key<bool>) -> Self {
        Self(Node::Test(Arc::new(AttributeIsTrue(key))))
    }
}

impl From<bool> for Condition {
    #[track_caller]
    fn from(holds: bool) -> Self {
        Self(Node::Constant(
            holds,
            format!("the bool at {}", crate::words::Location::caller()),
        ))
    }
}

macro_rules! operators {
    ($($type:ty),*) => { $(
        impl Not for $type {
            type Output = Condition;
            fn not(self) -> Condition {
                Condition(Node::Not(Box::new(Condition::from(self).0)))
            }
        }
        impl<R: Into<Condition>> BitAnd<R> for $type {
            type Output = Condition;
            #[track_caller]
            fn bitand(self, other: R) -> Condition {
                Condition(Node::All(Box::new(Condition::from(self).0), Box::new(other.into().0)))
            }
        }
        impl<R: Into<Condition>> BitOr<R> for $type {
            type Output = Condition;
            #[track_caller]
            fn bitor(self, other: R) -> Condition {
                Condition(Node::Any(Box::new(Condition::from(self).0), Box::new(other.into().0)))
            }
        }
    )* };
}

operators!(Condition, Key<bool>);
