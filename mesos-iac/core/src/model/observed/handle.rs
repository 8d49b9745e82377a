use super::{ObservedType, RemoteValue, ValueReader};
use crate::model::{
    Content, ContentSource, Dependencies, Dependency, Error, FormedSecret, IntoContent, Kind as _, Parts, ReadSystem,
    Result, SecretForm,
};
use crate::words::{ResourceId, Secret, SecretSource, ValueRef};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::any::Any;
use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

/// A reference to a value that a host reads during a run. Created by [`Cx::observe`](crate::Cx::observe) and
/// [`ExposeCx::observe`](crate::ExposeCx::observe).
///
/// Use the reference as file content, as a field of a template, in a condition or as a dependency. You can also format
/// it into a string option of a resource. The string then contains a placeholder, which the host replaces with the
/// value during the run. In that case, the value must be a single word.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let kernel = cx.observe(output_of(["uname", "-r"]))?;
/// cx.add(file("/etc/kernel-release").content(&kernel));
/// cx.add(symlink("/opt/modules", format!("/lib/modules/{kernel}")));
/// # Ok(())
/// # }
/// ```
pub struct Observed<T = String> {
    pub(super) value: ValueRef,
    /// Set if templates get the value as a number, boolean, list or map.
    pub(super) is_json: bool,
    pub(super) of_type: PhantomData<fn() -> T>,
}

impl<T> Observed<T> {
    pub(super) const fn new(value: ValueRef) -> Self {
        Self {
            value,
            is_json: false,
            of_type: PhantomData,
        }
    }

    /// Gives the observation in `parts` the next free name, and returns the reference to it.
    pub(in crate::model) fn renamed(mut self, parts: &mut Parts) -> Result<Self> {
        self.value.name.push_str(" again");
        if let Some(reader) = (&mut *parts.resource as &mut dyn Any).downcast_mut::<ValueReader>() {
            reader.name.clone_from(&self.value.name);
        }
        parts.id = parts.resource.id()?;
        Ok(self)
    }

    fn secret_source(&self) -> SecretSource {
        SecretSource::Observed(self.value.clone())
    }
}

impl<T: ObservedType> Observed<T> {
    /// Returns the value as file content, escaped for the format `form`, such as a JSON string.
    #[must_use]
    pub fn escaped(&self, form: SecretForm) -> FormedSecret {
        form.of(&Secret::<T>::from_source(self.secret_source()))
    }

    /// Returns the value that the current run has observed. If a custom resource kind has an `Observed` field, call
    /// this method in the kind's `check` and `apply`.
    ///
    /// # Errors
    /// The run has not observed the value.
    pub fn read(&self, system: &dyn ReadSystem) -> Result<T>
    where
        T: FromStr,
    {
        let bytes = system.reveal(&self.secret_source())?;
        let value = str::from_utf8(bytes.expose()).ok().and_then(|text| text.parse().ok());
        value.ok_or_else(|| {
            Error::message(format!(
                "invalid value `{}`: expected {}",
                self.value,
                T::TYPE.describe_valid_values()
            ))
        })
    }
}

impl<T> Clone for Observed<T> {
    fn clone(&self) -> Self {
        Self {
            is_json: self.is_json,
            ..Self::new(self.value.clone())
        }
    }
}

impl<T> PartialEq for Observed<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<T> Eq for Observed<T> {}

impl<T> fmt::Debug for Observed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Observed({})", self.value)
    }
}

impl<T: ObservedType> fmt::Display for Observed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.value.placeholder())
    }
}

impl<T> Serialize for Observed<T> {
    /// Serializes the reference like a [`Secret`], so that templates handle observed values and secrets in the same
    /// way.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let reference = Secret::<T>::from_source(self.secret_source());
        match self.is_json && crate::model::is_serializing_variable() {
            true => serializer.collect_map([(crate::model::PARSED_FIELD, reference)]),
            false => reference.serialize(serializer),
        }
    }
}

impl<'de, T> Deserialize<'de> for Observed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let reference = Secret::<T>::deserialize(deserializer)?;
        let value = reference.source().as_observed_value().cloned();
        value
            .map(Self::new)
            .ok_or_else(|| de::Error::custom("expected a reference to an observed value"))
    }
}

impl<T: ObservedType> From<&Observed<T>> for String {
    /// Returns the placeholder text, which the host later replaces with the value.
    fn from(value: &Observed<T>) -> Self {
        value.to_string()
    }
}

impl<T: ObservedType> From<&Observed<T>> for Content {
    fn from(value: &Observed<T>) -> Self {
        Self::secret(value.secret_source())
    }
}

impl<T: ObservedType> From<Observed<T>> for Content {
    fn from(value: Observed<T>) -> Self {
        Self::from(&value)
    }
}

impl<T: ObservedType> IntoContent for &Observed<T> {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(self.into())
    }
}

impl<T: ObservedType> IntoContent for Observed<T> {
    fn into_content(self) -> ContentSource {
        ContentSource::Ready(self.into())
    }
}

impl<T> Dependencies for &Observed<T> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        // Always use the ID of a `RemoteValue`, the catalog entry for a value that another host observes. If the
        // dependent resource's own host observes the value, the ID is replaced with the local observation's ID when the
        // catalog is compiled.
        list.push(Dependency::Id(ResourceId::new(
            RemoteValue::KIND,
            self.value.to_string(),
        )));
    }
}

impl<T> Dependencies for Observed<T> {
    fn add_to(self, list: &mut Vec<Dependency>) {
        (&self).add_to(list);
    }
}
