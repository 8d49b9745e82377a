use super::Value;
use super::invalid_value;
use crate::model::{AttributeValue, HostView, Key, Result};
use serde_json::Value as Json;
use std::fmt;
use std::sync::Arc;

/// An attribute of a Mesos agent: its name, and the source of its value.
#[derive(Clone)]
pub struct HostAttribute {
    name: String,
    source: ValueSource,
}

#[derive(Clone)]
enum ValueSource {
    Value(Value),
    /// The value comes from a mesos-iac attribute of the host. The fields are that attribute's name and a function that
    /// reads it.
    Key(&'static str, Arc<AttributeReader>),
}

type AttributeReader = dyn Fn(&HostView<'_>) -> Result<Value> + Send + Sync;

/// Source for the value of a Mesos agent attribute: either a fixed value, or the [`Key`] of a mesos-iac host attribute.
#[diagnostic::on_unimplemented(
    message = "`{Self}` can't be the value of an attribute of a Mesos agent",
    label = "expected a string, a number, `true` or `false`, or the key of a host's attribute"
)]
pub trait IntoAttribute {
    /// Creates a Mesos agent attribute named `name` that takes its value from `self`.
    fn into_attribute(self, name: String) -> HostAttribute;
}

impl<V: Into<Value>> IntoAttribute for V {
    fn into_attribute(self, name: String) -> HostAttribute {
        let source = ValueSource::Value(self.into());
        HostAttribute { name, source }
    }
}

impl<T: AttributeValue> IntoAttribute for Key<T> {
    fn into_attribute(self, name: String) -> HostAttribute {
        let read = move |host: &HostView<'_>| {
            json_to_attribute_value(self.name(), &serde_json::to_value(host.get(self)?).unwrap_or_default())
        };
        let source = ValueSource::Key(self.name(), Arc::new(read));
        HostAttribute { name, source }
    }
}

/// Converts the JSON value of a host attribute to a Mesos attribute value. Rejects lists and objects, which Mesos does
/// not support.
fn json_to_attribute_value(key: &str, json: &Json) -> Result<Value> {
    match json {
        Json::String(text) => Ok(Value::Text(text.clone())),
        Json::Bool(flag) => Ok(Value::Text(flag.to_string())),
        Json::Number(number) => Value::read(&number.to_string()).map_err(|error| invalid_value(error).into()),
        _ => Err(invalid_value(format!(
            "invalid value {json} of the host's attribute `{key}`, which becomes an attribute of the Mesos agent: \
             expected a string, a number, `true` or `false`"
        ))
        .into()),
    }
}

impl HostAttribute {
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn value(&self, host: &HostView<'_>) -> Result<Value> {
        match &self.source {
            ValueSource::Value(value) => Ok(value.clone()),
            ValueSource::Key(_, read) => read(host),
        }
    }
}

impl PartialEq for HostAttribute {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
            && match (&self.source, &other.source) {
                (ValueSource::Value(one), ValueSource::Value(two)) => one == two,
                // Compare only the key names, because keys with the same name read the same host attribute.
                (ValueSource::Key(one, _), ValueSource::Key(two, _)) => one == two,
                _ => false,
            }
    }
}

impl fmt::Debug for HostAttribute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.source {
            ValueSource::Value(value) => write!(f, "{}:{value}", self.name),
            ValueSource::Key(key, _) => write!(f, "{}:{{{key}}}", self.name),
        }
    }
}
