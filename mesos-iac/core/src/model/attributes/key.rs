use crate::model::template::JsonForm;
use crate::model::{AttributeValue, HostView, Result};
use std::fmt;
use std::marker::PhantomData;

/// A key that identifies an attribute by name. `T` is the type of the attribute's value.
///
/// Most keys come from `#[derive(Attributes)]`. A handwritten key is a constant:
///
/// ```
/// use mesos_iac::prelude::*;
/// const PORT: Key<u16> = Key::new("lab.port").default(|| 5050);
/// ```
///
/// `--set` does not know a handwritten key until the definition sets a value for it or passes it to
/// `ClusterBuilder::attribute`.
pub struct Key<T: 'static> {
    name: &'static str,
    default: Option<DefaultFn<T>>,
    value: PhantomData<fn() -> T>,
}

/// A function that computes a default value for a host.
type ComputeFn<T> = fn(&HostView<'_>) -> Result<T>;

/// A function that creates a default value.
enum DefaultFn<T> {
    Value(fn() -> T),
    Converted(fn() -> Result<T, String>),
    Computed(ComputeFn<T>),
}

impl<T> Clone for DefaultFn<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for DefaultFn<T> {}

impl<T> Clone for Key<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Key<T> {}

impl<T> Key<T> {
    /// Creates the key of the attribute with this name.
    #[must_use]
    pub const fn new(name: &'static str) -> Self {
        Self {
            name,
            default: None,
            value: PhantomData,
        }
    }

    /// Sets the default value.
    #[must_use]
    pub const fn default(self, value: fn() -> T) -> Self {
        Self {
            name: self.name,
            default: Some(DefaultFn::Value(value)),
            value: PhantomData,
        }
    }

    /// Sets a default value whose creation can fail, for example because it is parsed from text. The `check` command
    /// reports such a failure.
    #[must_use]
    pub const fn try_default(self, value: fn() -> Result<T, String>) -> Self {
        Self {
            name: self.name,
            default: Some(DefaultFn::Converted(value)),
            value: PhantomData,
        }
    }

    /// Sets a default that is computed for each host, for example from other attributes.
    #[must_use]
    pub const fn default_with(self, compute: fn(&HostView<'_>) -> Result<T>) -> Self {
        Self {
            name: self.name,
            default: Some(DefaultFn::Computed(compute)),
            value: PhantomData,
        }
    }

    pub(in crate::model) const fn computed_default(self) -> Option<ComputeFn<T>> {
        match self.default {
            Some(DefaultFn::Computed(compute)) => Some(compute),
            _ => None,
        }
    }

    /// Returns the name of the attribute.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// Returns the name of the attribute, also for a handwritten key that has its former name.
    pub(in crate::model) fn current_name(self) -> &'static str {
        crate::model::registry::current_name(self.name)
    }

    /// Returns the default value, or `None` if the key has no default, the default depends on the host, or creating it
    /// fails.
    #[must_use]
    pub fn default_value(self) -> Option<T> {
        match self.default? {
            DefaultFn::Value(value) => Some(value()),
            DefaultFn::Converted(value) => value().ok(),
            DefaultFn::Computed(_) => None,
        }
    }

    /// Returns the error message if the function passed to [`Key::try_default`] fails.
    #[must_use]
    pub fn default_error(self) -> Option<String> {
        match self.default? {
            DefaultFn::Value(_) | DefaultFn::Computed(_) => None,
            DefaultFn::Converted(value) => value().err(),
        }
    }
}

impl<T> fmt::Debug for Key<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({})", self.name)
    }
}

/// A struct whose fields are attributes. Implemented by `#[derive(Attributes)]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an attribute struct",
    label = "not an attribute struct",
    note = "add `#[derive(Attributes)]`"
)]
pub trait Attributes: Sized {
    /// The names of the fields, as used in templates.
    const FIELDS: &'static [&'static str];

    /// Reads all attributes for a host.
    ///
    /// # Errors
    /// An attribute is not set and has no default.
    fn read(host: &HostView<'_>) -> Result<Self>;

    /// Returns the value that the attribute `field` has on `host`, as JSON for a template.
    ///
    /// # Errors
    /// The attribute is not set and has no default, or the field is unknown.
    fn field(host: &HostView<'_>, field: &str, form: JsonForm) -> Result<serde_json::Value>;
}

/// Reads an attribute as JSON, for a template.
///
/// # Errors
/// The attribute is not set and has no default, or can't be serialized.
#[track_caller]
pub fn attribute_json<T: AttributeValue>(
    host: &HostView<'_>,
    key: Key<T>,
    form: JsonForm,
) -> Result<serde_json::Value> {
    let value = host.value_of(key)?;
    form.convert(&value)
        .map_err(|error| crate::model::Error::message(format!("cannot serialise attribute `{}`: {error}", key.name())))
}
