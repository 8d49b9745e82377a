//! Strict template rendering. Values are never interpreted as templates.
//!
//! The output never contains the value of a secret. Instead, a template prints a *mark*: a placeholder that templates
//! cannot forge. The output is then split into text and secrets at the marks. Filters and tests reject secrets, and
//! also strings that contain a secret. Rendering fails if an operator is applied to a secret, or if the template alters
//! a mark.
//!
//! A template must not compare a string that contains a secret. minijinja has no hook for string operators, so such
//! comparisons are detected indirectly. The template is rendered again with up to a hundred substitutes for the secret.
//! The substitutes are strings that the template might compare the secret with. If the rest of the output changes, the
//! template is rejected. This check can miss a comparison with a computed string.
//!
//! The number of evaluation steps is limited, and a template prints at most 64 MiB. The same size limit applies to each
//! filter result. It also applies to text that is accumulated in a namespace while looping over a list or range. The
//! `~` operator can't be intercepted, so a recursive macro that doubles its text is not stopped.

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
