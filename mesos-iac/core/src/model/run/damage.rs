use crate::model::Catalog;
use crate::words::ResourceId;
use std::collections::BTreeSet;

/// The parts of a host's stored state that cannot be read. A run does not assume that these parts were empty, because
/// they may have recorded pending refreshes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Damage {
    /// The error of each unreadable part, such as `ledger.json: …`.
    pub parts: Vec<String>,
    /// The resources whose stored records are unreadable. A run assumes that each of them has a pending refresh.
    pub owing: BTreeSet<ResourceId>,
    /// True if records were lost and it is unknown which resources they belonged to. Resources that are not in `owing`
    /// may then have pending refreshes too.
    pub may_owe_more: bool,
}

impl Damage {
    /// Returns whether the whole state is readable.
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.parts.is_empty()
    }

    /// Returns a message that describes the damage. The message lists the resources in `catalog` whose pending
    /// refreshes may have been lost.
    #[must_use]
    pub fn told(&self, catalog: &Catalog) -> String {
        let join =
            |ids: &mut dyn Iterator<Item = &ResourceId>| ids.map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let mut sentences = vec![self.parts.join("; ")];
        if !self.owing.is_empty() {
            let pending = join(&mut self.owing.iter());
            sentences.push(format!(
                "a restart, reload or rerun is assumed to be pending for {pending}"
            ));
        }
        if self.may_owe_more {
            let unknown = join(&mut self.unknown(catalog));
            sentences.push(match unknown.is_empty() {
                true => "no other restart, reload or rerun can be pending".to_owned(),
                false => format!("other pending restarts may have been lost; if in doubt, restart {unknown}"),
            });
        }
        sentences.push("orphaned resources are not removed until a run has repaired the stored state".to_owned());
        sentences.join("; ")
    }

    /// Returns the resources whose pending refreshes may have been lost.
    pub fn unknown<'c>(&self, catalog: &'c Catalog) -> impl Iterator<Item = &'c ResourceId> {
        let entries = catalog.entries.iter().filter(|_| self.may_owe_more);
        let targets = entries.filter(|entry| !entry.refresh_on.is_empty() && !self.owing.contains(&entry.id));
        targets.map(|entry| &entry.id)
    }
}
