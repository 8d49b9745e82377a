//! Hides current and earlier secrets in the text that leaves a host. Knows no kind and no property.

use super::declared_text::DeclaredText;
use super::types::{Because, Plan, Planned};
use super::without_secrets::{HIDDEN, NOT_CHECKED, hide_undeclared_lines};
use crate::model::{Catalog, Change, Diff, Entry, KnownSecrets, ReadSystem, Redactor, Shown};
use crate::words::ResourceId;
use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};

/// A rule for each sort of text that can come from a host.
pub(crate) trait Mask {
    fn mask_message(&self, text: &mut String);

    fn mask_changes(&self, id: &ResourceId, changes: &mut [Change]);

    /// Masks a message of the form `SUBJECT: DETAILS`.
    fn mask_note(&self, text: &mut String) {
        self.mask_message(text);
    }

    fn mask_plan(&self, plan: &mut Plan) {
        // Each field and variant is named, so that a new one does not compile without a decision.
        let Plan {
            resources,
            transactions,
            orphans,
            refreshes: _,
            generation: _,
            applied: _,
        } = plan;
        for reason in transactions.iter_mut().flat_map(|transaction| &mut transaction.unknown) {
            self.mask_message(reason);
        }
        let results = resources
            .iter_mut()
            .map(|resource| (&resource.id, &mut resource.planned));
        for (id, planned) in results.chain(orphans.iter_mut().map(|orphan| (&orphan.id, &mut orphan.removal))) {
            match planned {
                Planned::NoChange | Planned::Skipped { because: _ } => {}
                Planned::WouldChange(Diff { changes }) => self.mask_changes(id, changes),
                Planned::Failed(reason) => self.mask_message(reason),
                Planned::Unknown {
                    because,
                    as_it_stands,
                    doubt: _,
                } => {
                    match because {
                        Because::Unknowable(reason) if reason == NOT_CHECKED => {}
                        Because::Unknowable(text)
                        | Because::Waits {
                            answer: text,
                            timeout: _,
                        } => self.mask_message(text),
                        Because::Upstream(_)
                        | Because::GuardNotRun
                        | Because::NoLists
                        | Because::Value(_)
                        | Because::ChangesOn(_)
                        | Because::Packages
                        | Because::Secret => {}
                    }
                    if let Some(Diff { changes }) = as_it_stands {
                        self.mask_changes(id, changes);
                    }
                }
            }
        }
    }
}

impl Mask for Redactor {
    fn mask_message(&self, text: &mut String) {
        *text = self.text(std::mem::take(text));
    }

    fn mask_changes(&self, _: &ResourceId, changes: &mut [Change]) {
        changes
            .iter_mut()
            .flat_map(shown_texts)
            .for_each(|text| self.mask_message(text));
    }
}

/// The mask of a run: hides all secrets that its system knows, and keeps the lines that its catalog declares.
pub(crate) struct OutputMask<'r> {
    catalog: &'r Catalog,
    system: &'r dyn ReadSystem,
    entries: OnceCell<HashMap<&'r ResourceId, &'r Entry>>,
}

impl<'r> OutputMask<'r> {
    pub(crate) fn new(catalog: &'r Catalog, system: &'r dyn ReadSystem) -> Self {
        Self {
            catalog,
            system,
            entries: OnceCell::new(),
        }
    }

    fn entry(&self, id: &ResourceId) -> Option<&'r Entry> {
        let index = || self.catalog.entries.iter().map(|entry| (&entry.id, entry)).collect();
        self.entries.get_or_init(index).get(id).copied()
    }

    fn is_record_damaged(&self) -> bool {
        self.system
            .known_secrets()
            .is_some_and(|known| known.recorded().is_none())
    }
}

impl Mask for OutputMask<'_> {
    fn mask_message(&self, text: &mut String) {
        *text = self.system.redacted(std::mem::take(text));
    }

    fn mask_note(&self, text: &mut String) {
        if !self.is_record_damaged() {
            self.mask_message(text);
        } else if let Some(end) = text.find(": ") {
            let details = self.system.redacted(text.split_off(end + 2));
            text.push_str(&details);
        }
    }

    fn mask_changes(&self, id: &ResourceId, changes: &mut [Change]) {
        let Some(redactor) = self.system.known_secrets().map(KnownSecrets::redactor) else {
            changes
                .iter_mut()
                .flat_map(shown_texts)
                .for_each(|text| self.mask_message(text));
            return;
        };
        if self.is_record_damaged() {
            hide_undeclared_lines(changes, self.entry(id));
        }
        if !redactor.is_empty() && !changes.is_empty() {
            let declared = DeclaredText::of(self.entry(id));
            changes
                .iter_mut()
                .for_each(|change| mask_change(change, &declared, &redactor));
        }
    }
}

fn mask_change(Change { property, from, to }: &mut Change, declared: &DeclaredText, redactor: &Redactor) {
    if let Some(masked) = redactor.replace_unless(property, |part| declared.has_part(part)) {
        *property = masked;
    }
    // A gap in a declared line would give the secret away to a reader of the definition.
    let mask = |side: &mut Shown| {
        let text = shown_text(side)?;
        *text = redactor.replace_words(text, |line| declared.has_line(line), |part| declared.has_part(part))?;
        Some(())
    };
    mask(to);
    if mask(from).is_none() {
        return;
    }
    if let Some((old, new)) = shown_text(from).zip(shown_text(to)) {
        // A kind may derive the new text from the old one, and change a secret just enough to escape the search.
        let shown: HashSet<&str> = old.split('\n').collect();
        let is_safe = |line: &str| shown.contains(line) || declared.has_words_of(line);
        let lines = new.split('\n').map(|line| if is_safe(line) { line } else { HIDDEN });
        *new = lines.collect::<Vec<_>>().join("\n");
    }
    // Equal texts would result in an empty diff.
    if from == to {
        (*from, *to) = (Shown::Secret, Shown::Secret);
    }
}

pub(super) fn shown_text(shown: &mut Shown) -> Option<&mut String> {
    match shown {
        Shown::Value(text) | Shown::Text(text) => Some(text),
        Shown::Absent | Shown::Bytes { .. } | Shown::Secret => None,
    }
}

fn shown_texts(change: &mut Change) -> impl Iterator<Item = &mut String> {
    [&mut change.from, &mut change.to].into_iter().filter_map(shown_text)
}
