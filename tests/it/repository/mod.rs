//! Tests the repository itself: its layers, manual, wording and CI scripts.

mod ci_steps;
mod docs;
mod documentation;
pub(crate) mod rules;
mod wording;
