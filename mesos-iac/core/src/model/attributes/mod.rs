//! Attributes of hosts: their keys, values, scopes and inputs, and conditions on them.

mod appliance;
pub(crate) mod computed;
mod condition;
mod inputs;
mod key;
mod layer;
pub(crate) mod role_defaults;
mod scope;
pub(crate) mod usage;
mod value;

pub use appliance::{Appliance, AttributeGroup, appliance, attributes_of};
pub use condition::Condition;
#[cfg(feature = "controller")]
pub(crate) use condition::FAMILY_CONDITION_PREFIX;
pub use inputs::{HostInput, InputValue, Inputs, RawValue};
pub use key::{Attributes, Key, attribute_json};
pub(crate) use layer::Layer;
pub use scope::{Assignment, Assignments, AttributeError, Origin, Precedence, Scope};
pub(crate) use value::INVALID_SECRET_MESSAGE;
pub use value::{AttributeValue, IntoValue, Value, short_type_name};
