//! Strict template rendering. Values are never interpreted as templates.
//!
//! The output never contains the value of a secret. Printing a secret writes a *mark* instead: a placeholder that
//! templates cannot forge. After rendering, each mark is replaced with a reference to its secret. Rendering fails if
//! the template alters a mark, applies an operator to a secret, or inspects a secret with a filter or test. Filters and
//! tests treat a string that contains a secret like the secret itself.
//!
//! A template must not compare a string that contains a secret, as in `'x' ~ secret == 'xy'`. minijinja has no hook for
//! string operators, so such comparisons are detected indirectly. The template is rendered again with each of up to a
//! hundred test strings in place of the secret (`y` is one of them in the example). If any other part of the output
//! changes, the template is rejected. This check can miss a comparison with a computed string.
//!
//! Templates in Ansible's dialect need no test renderings, because `mesos-iac-jinja` sees each of their operations.
//! There, some filters derive a new secret from a secret. A template that computes with observed values is rendered on
//! its host instead.
//!
//! The number of evaluation steps is limited, and a template prints at most 64 MiB. The same size limit applies to each
//! filter result, and to the text that a loop over a list or range collects in a `namespace()` object. The result of
//! the `~` operator can't be checked, so a recursive macro that keeps doubling a string can exceed the limit.

mod ansible;
mod ansible_facts;
mod cache;
mod custom_filters;
mod deferred;
mod derived_secrets;
mod environment;
mod error;
mod filters;
mod inventory;
mod limits;
mod marks;
mod render;
mod secret_guard;
mod source;
mod stand_ins;

pub use ansible::JsonForm;
pub use ansible::ansible_value;
pub(crate) use ansible::serialize_variable;
pub(super) use ansible::{describe_failure, embedded_program};
pub(crate) use cache::stopping_endless_templates;
pub(super) use custom_filters::of_template as custom_filters_of;
pub use custom_filters::{FilterFunction, FilterRegistration};
pub(crate) use deferred::{DeferredTemplate, PARSED_FIELD, is_serializing_variable};
pub use error::TemplateError;
pub(crate) use inventory::Inventory;
pub(super) use inventory::{Answer, FieldReader, HostVariables};
#[cfg(feature = "controller")]
pub(crate) use marks::scalar_secret_node;
pub(super) use marks::secret_json_of_text;
pub(crate) use marks::{secret_node, to_node};
#[cfg(feature = "testing")]
pub(crate) use render::render_values;
pub(crate) use source::is_absent;
pub(crate) use source::typed_value;
pub use source::{
    ALL_VARIABLES, ANSIBLE_DIALECT, FILTER_OWNER, TemplateWithValues, absent_field, given_value, with_values,
};
pub use source::{AttributeTemplate, BUILT_INS, Template, TemplateRegistration, TemplateSource, template_value};
