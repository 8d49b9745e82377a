//! Strict template rendering. Values are never interpreted as templates.
//!
//! Secrets: the output never contains the value of a secret. A secret is printed as a mark, a placeholder that no
//! template can forge, and the output is split at the marks. Filters and tests reject secrets and strings that contain
//! one. An operator that detects a secret stops the rendering, and a damaged mark is an error.
//!
//! Operators on two strings can't be intercepted. To detect comparisons, the template is rendered again with up to a
//! hundred substitutes for the secret, chosen from the strings that the template could compare it with. The template is
//! rejected if any other part of the output changes. This check can miss a comparison with a computed string.
//!
//! Limits: the number of steps is limited, and a template prints at most 64 MiB. Filters can't produce more, nor can loops
//! over a list or range that accumulate text in a namespace. The `~` operator can't be intercepted, so a recursive macro that
//! doubles its text is not stopped.

mod cache;
mod environment;
mod error;
mod filters;
mod guard;
mod limits;
mod render;
mod source;
mod stand_ins;

pub use error::TemplateError;
#[cfg(feature = "testing")]
pub(crate) use render::render_values;
pub use source::{AttributeTemplate, BUILT_INS, Template, TemplateRegistration, TemplateSource, template_value};
