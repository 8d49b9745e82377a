//! Strict template rendering. Values are never interpreted as templates.
//!
//! Secrets: the output never contains the value of a secret. A template prints a mark instead, which is a placeholder
//! that templates cannot forge. The output is then split at the marks. Filters and tests reject secrets and strings
//! that contain one. Rendering fails if an operator is applied to a secret, or if the template alters a mark.
//!
//! minijinja has no hook for operators on two strings, so a comparison with a string that contains a secret is detected
//! indirectly. The template is rendered again with up to a hundred substitutes for the secret, chosen from the strings
//! that the template could compare it with. The template is rejected if any other part of the output changes. This
//! check can miss a comparison with a computed string.
//!
//! Limits: the number of evaluation steps is limited, and a template prints at most 64 MiB. The same size limit applies
//! to the results of filters, and to text that a loop over a list or range accumulates in a namespace. The `~` operator
//! can't be intercepted, so a recursive macro that doubles its text is not stopped.

mod cache;
mod environment;
mod error;
mod filters;
mod limits;
mod render;
mod secret_guard;
mod source;
mod stand_ins;

pub use error::TemplateError;
#[cfg(feature = "testing")]
pub(crate) use render::render_values;
pub use source::{AttributeTemplate, BUILT_INS, Template, TemplateRegistration, TemplateSource, template_value};
