//! Adds the details that a reviewer needs to plans and events: properties of new resources, and masked content.

use crate::converge::{Event, Outcome};
use crate::kinds::File;
use crate::model::{Catalog, Change, Entry, MAX_SHOWN_BYTES, ReadSystem, Shown};
use crate::plan::{Mask, Plan, Planned, add_masked_content, add_properties_of_new};
use crate::state::MaskedFiles;
use crate::words::ResourceId;
use std::collections::HashMap;
use std::path::Path;

/// The source of the details of one run.
pub(super) struct Details<'r> {
    catalog: &'r Catalog,
    entries: HashMap<&'r ResourceId, &'r Entry>,
    state: &'r Path,
    stored: MaskedFiles,
    applied: MaskedFiles,
    /// The value of `applied` that a revert of the current turn restores.
    before_turn: MaskedFiles,
}

impl<'r> Details<'r> {
    pub(super) fn new(catalog: &'r Catalog, state: &'r Path) -> Self {
        let stored = MaskedFiles::read(state);
        Self {
            catalog,
            entries: catalog.entries.iter().map(|entry| (&entry.id, entry)).collect(),
            state,
            applied: stored.clone(),
            before_turn: MaskedFiles::default(),
            stored,
        }
    }

    /// Completes the diffs of a plan. A result that already equals the one in the `saved` plan stays, so that the plans
    /// of earlier releases, which have no details, still match.
    pub(super) fn add_to_plan(&self, plan: &mut Plan, saved: Option<&Plan>, system: &dyn ReadSystem, mask: &dyn Mask) {
        let saved = saved.iter().flat_map(|saved| &saved.resources);
        let saved: HashMap<_, _> = saved.map(|resource| (&resource.id, &resource.planned)).collect();
        for resource in &mut plan.resources {
            if saved.get(&resource.id) != Some(&&resource.planned)
                && let Planned::WouldChange(diff)
                | Planned::Unknown {
                    as_it_stands: Some(diff),
                    ..
                } = &mut resource.planned
                && let Some(entry) = self.entries.get(&resource.id)
            {
                let redacted = diff.clone();
                add_properties_of_new(self.catalog, entry, diff);
                if let Some(file) = self.file(entry) {
                    add_masked_content(file, self.stored.0.get(&entry.id), system, diff);
                }
                // A saved plan has passed the mask as a whole, and must equal this one.
                let added = diff
                    .changes
                    .iter_mut()
                    .filter(|change| !redacted.changes.contains(change));
                added.for_each(|change| mask.mask_changes(&entry.id, std::slice::from_mut(change)));
                // Releases name the declared properties differently, but the digest of the catalog fixes their values.
                let is_checked = |change: &&Change| change.from != Shown::Absent || redacted.has(&change.property);
                if let Some(Planned::WouldChange(saved)) = saved.get(&resource.id)
                    && saved
                        .changes
                        .iter()
                        .filter(is_checked)
                        .eq(diff.changes.iter().filter(is_checked))
                {
                    diff.clone_from(saved);
                }
            }
        }
    }

    /// Completes the diff of an event, and notes the content of a file that is now as declared.
    pub(super) fn add_to_event(&mut self, event: &mut Event) {
        match event {
            Event::TurnStarted(_) => self.before_turn.clone_from(&self.applied),
            Event::TurnReverted(_) => self.applied.clone_from(&self.before_turn),
            _ => {}
        }
        let Event::ResourceFinished { id, outcome, .. } = event else {
            return;
        };
        let Some(entry) = self.entries.get(id) else { return };
        match outcome {
            Outcome::Changed(diff) => add_properties_of_new(self.catalog, entry, diff),
            Outcome::NoChange => {}
            _ => return,
        }
        let content = self.file(entry).and_then(File::content);
        match content.filter(|text| text.is_secret() && (1..=MAX_SHOWN_BYTES as u64).contains(&text.plain_length())) {
            Some(content) => self.applied.0.insert(id.clone(), content.clone()),
            None => self.applied.0.remove(id),
        };
    }

    /// Stores the noted content. The caller holds the lock of the host.
    pub(super) fn save(mut self) {
        self.applied.0.retain(|id, _| self.entries.contains_key(id));
        if self.applied != self.stored {
            // After an error, the next plan only hides more lines.
            self.applied.write(self.state).ok();
        }
    }

    /// Returns the file of an entry, unless conditions select among several declarations.
    fn file(&self, entry: &'r Entry) -> Option<&'r File> {
        entry.as_kind().filter(|_| self.catalog.variants(entry).len() == 1)
    }
}
