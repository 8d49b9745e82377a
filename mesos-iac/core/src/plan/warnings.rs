//! Finds resources that match their declaration, but are not in force.

use super::call_kind::call_kind_catching_panics;
use super::types::{Plan, Planned};
use crate::model::{Catalog, Diff, Entry, ReadSystem, SharedAnswers, Shown};
use std::collections::HashMap;

/// Returns the [warnings](crate::model::hooks::Verification::warnings) of resources that need no change.
pub(crate) fn collect_warnings(entries: &[&Entry], system: &dyn ReadSystem) -> Vec<String> {
    let answers = SharedAnswers::default();
    let system = &answers.wrap_system(system);
    let mut notes = Vec::new();
    for entry in entries {
        if let Some(verification) = entry.resource.behavior().verification() {
            let warnings = call_kind_catching_panics("check", || verification.warnings(system)).unwrap_or_default();
            notes.extend(warnings.iter().map(|warning| format!("{}: {warning}", entry.id)));
        }
    }
    notes
}

/// Returns a warning if a resource without secrets declares the value of a secret. Its redacted diff gives that value
/// away to a reader who knows the definition.
pub(crate) fn plain_secret_warning(entry: &Entry, diff: &Diff, system: &dyn ReadSystem) -> Option<String> {
    let has_secret = diff.changes.iter().any(|change| match &change.to {
        Shown::Text(text) | Shown::Value(text) => system.redacted(text.clone()) != *text,
        _ => false,
    });
    (has_secret && !entry.depends_on_observed_values() && entry.secrets().ok()?.is_empty()).then(|| {
        format!(
            "{}: the value of a secret also occurs in its plain text; choose another value",
            entry.id
        )
    })
}

impl Plan {
    /// Returns the warnings of all resources. The plan must not be redacted yet.
    pub(crate) fn warnings(&self, catalog: &Catalog, system: &dyn ReadSystem) -> Vec<String> {
        let known = catalog.resources().filter(|entry| !entry.depends_on_observed_values());
        let entries: HashMap<_, _> = known.map(|entry| (&entry.id, entry)).collect();
        let (mut unchanged, mut notes) = (Vec::new(), Vec::new());
        for resource in &self.resources {
            let Some(entry) = entries.get(&resource.id) else {
                continue;
            };
            match &resource.planned {
                Planned::NoChange => unchanged.push(*entry),
                Planned::WouldChange(diff)
                | Planned::Unknown {
                    as_it_stands: Some(diff),
                    ..
                } => {
                    notes.extend(plain_secret_warning(entry, diff, system));
                }
                _ => {}
            }
        }
        notes.extend(collect_warnings(&unchanged, system));
        notes
    }
}
