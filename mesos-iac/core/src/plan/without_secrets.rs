//! Plans a host whose secrets the run has not received (`--without-secrets`).
//!
//! Any file or command output on the host may contain a secret, and such a run cannot recognize it. The plan therefore
//! keeps only the lines that the definition contains too, and properties that hold no free text.

use super::declared_text::DeclaredText;
use super::types::{Because, Doubt, Plan, Planned};
use crate::model::{Catalog, Change, ChangeCause, Entry, Ledger, Shown};
use std::collections::HashMap;

pub(crate) const NOT_CHECKED: &str = "not checked, because it needs a secret";
pub(super) const HIDDEN: &str = "(hidden)";
const HIDDEN_MESSAGE: &str = "the reason may contain a secret; omit `--without-secrets` to see it";
const PUBLIC_PROPERTIES: [&str; 8] = ["mode", "owner", "group", "groups", "uid", "gid", "type", "version"];

impl Entry {
    pub(crate) fn needs_secret(&self) -> bool {
        !self.secrets().is_ok_and(|secrets| secrets.is_empty())
    }
}

/// Returns the result of an entry that needs a secret. Its dependents expect a change only if the declaration differs
/// from the applied one. Otherwise every secret would hide their drift, and predict their restart.
pub(super) fn plan_entry_with_secret(entry: &Entry, ledger: &Ledger) -> Planned {
    let is_applied = entry
        .digest()
        .is_ok_and(|digest| ledger.cause(&entry.id, &digest) == ChangeCause::Drift);
    Planned::Unknown {
        doubt: Doubt::Whether,
        because: match is_applied || entry.id.is_observed_value() {
            true => Because::Unknowable(NOT_CHECKED.to_owned()),
            false => Because::Secret,
        },
        as_it_stands: None,
    }
}

/// Keeps only the subject of a note that has the form `SUBJECT: DETAILS`.
pub(crate) fn hide_note_details(note: &mut String) {
    if let Some(end) = note.find(": ") {
        note.replace_range(end + 2.., HIDDEN_MESSAGE);
    }
}

impl Plan {
    /// Hides the text that comes from hosts. `catalog` must not contain observed values yet.
    pub(crate) fn hide_host_text(&mut self, catalog: &Catalog) {
        let entries: HashMap<_, _> = catalog.entries.iter().map(|entry| (&entry.id, entry)).collect();
        for resource in &mut self.resources {
            hide_in_result(&mut resource.planned, entries.get(&resource.id).copied());
            // The digest of a public observed value has no key, so it would confirm a guess.
            resource.seal = None;
        }
        for orphan in &mut self.orphans {
            hide_in_result(&mut orphan.removal, None);
        }
        for reason in self
            .transactions
            .iter_mut()
            .flat_map(|transaction| &mut transaction.unknown)
        {
            HIDDEN_MESSAGE.clone_into(reason);
        }
    }
}

fn hide_in_result(planned: &mut Planned, entry: Option<&Entry>) {
    match planned {
        Planned::NoChange | Planned::Skipped { .. } => {}
        Planned::WouldChange(diff) => hide_undeclared_lines(&mut diff.changes, entry),
        Planned::Failed(reason) => HIDDEN_MESSAGE.clone_into(reason),
        Planned::Unknown {
            because, as_it_stands, ..
        } => {
            match because {
                Because::Unknowable(reason) if reason.ends_with(NOT_CHECKED) => NOT_CHECKED.clone_into(reason),
                Because::Unknowable(reason) | Because::Waits { answer: reason, .. } => {
                    HIDDEN_MESSAGE.clone_into(reason);
                }
                _ => {}
            }
            if let Some(diff) = as_it_stands {
                hide_undeclared_lines(&mut diff.changes, entry);
            }
        }
    }
}

pub(super) fn hide_undeclared_lines(changes: &mut [Change], entry: Option<&Entry>) {
    let declared = DeclaredText::of(entry);
    // A custom kind may give these names another meaning.
    let is_built_in = entry.is_some_and(|entry| crate::model::registry::is_built_in(&entry.id));
    for Change { property, from, to } in changes {
        if is_built_in && PUBLIC_PROPERTIES.contains(&property.as_str()) {
            continue;
        }
        for side in [&mut *from, &mut *to] {
            if let Shown::Value(text) | Shown::Text(text) = side {
                let lines = text
                    .split('\n')
                    .map(|line| if declared.has_line(line) { line } else { HIDDEN });
                *text = lines.collect::<Vec<_>>().join("\n");
            }
        }
        // Equal texts would result in an empty diff.
        if from == to && matches!(from, Shown::Text(_)) {
            (*from, *to) = (HIDDEN.into(), HIDDEN.into());
        }
    }
}
