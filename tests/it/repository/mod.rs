//! Tests the repository itself: its layers, manual, wording and CI scripts.

mod ci_steps;
mod docs;
mod documentation;
mod kind_pages;
pub(crate) mod rules;
mod wording;
