//! Asks the safeguards of a host, for plans and runs.

use crate::model::{Catalog, Occasion, ReadSystem, Safeguard};
use crate::words::ResourceId;
use std::collections::HashMap;

/// A failed safeguard of a change.
#[derive(Debug, Clone)]
pub(crate) struct Objection {
    pub(crate) message: String,
    /// The resource that has already reported the message.
    pub(crate) reported_by: Option<ResourceId>,
}

/// A change that has not happened yet.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Upcoming {
    pub(crate) is_takeover: bool,
    /// False in a plan if a dependency would change first, which may change the answers.
    pub(crate) is_next: bool,
}

/// The safeguards of a host, with the answers of those that run only once.
pub(crate) struct Safeguards<'c> {
    all: Vec<&'c Safeguard>,
    answers: HashMap<&'c str, Option<Objection>>,
}

impl<'c> Safeguards<'c> {
    pub(crate) fn new(catalog: &'c Catalog, system: &dyn ReadSystem) -> Self {
        let all = catalog.all::<Safeguard>().map(|(_, safeguard)| safeguard);
        Self {
            all: all.filter(|_| !system.is_simulated()).collect(),
            answers: HashMap::new(),
        }
    }

    /// Asks the failing or the warning safeguards of a change of `id`, and returns their objections.
    pub(crate) fn ask_before_change(
        &mut self,
        id: &ResourceId,
        change: Upcoming,
        only_warns: bool,
        system: &dyn ReadSystem,
    ) -> Vec<Objection> {
        let mut objections = Vec::new();
        for &safeguard in &self.all {
            let is_due = match safeguard.occasion {
                Occasion::Change => change.is_next,
                Occasion::Takeover => change.is_takeover,
                Occasion::Refresh => false,
            };
            if !is_due || safeguard.only_warns != only_warns || !safeguard.before.contains(id) {
                continue;
            }
            let answer = self.answers.entry(&safeguard.name).or_insert_with(|| {
                Some(Objection {
                    message: safeguard.find_objection(system)?,
                    reported_by: None,
                })
            });
            if let Some(objection) = answer {
                objections.push(objection.clone());
                objection.reported_by.get_or_insert_with(|| id.clone());
            }
        }
        objections
    }

    /// Returns the messages of the failing or of the warning safeguards that come after `id`.
    pub(crate) fn ask_after(&self, id: &ResourceId, only_warns: bool, system: &dyn ReadSystem) -> Vec<String> {
        let due = self.all.iter();
        let due = due.filter(|safeguard| safeguard.only_warns == only_warns && safeguard.after.contains(id));
        due.filter_map(|safeguard| safeguard.find_objection(system)).collect()
    }

    /// Returns the safeguards that test the files of a service before its refresh.
    pub(crate) fn of_refresh(&self, id: &ResourceId) -> Vec<&'c Safeguard> {
        let tests = |safeguard: &&Safeguard| safeguard.occasion == Occasion::Refresh && safeguard.before.contains(id);
        self.all.iter().copied().filter(tests).collect()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.all.is_empty()
    }
}

impl Objection {
    /// Returns the new messages as one text, or else the resource that has reported them.
    pub(crate) fn summarize(all: Vec<Self>) -> Option<Result<String, ResourceId>> {
        let earlier = all.iter().find_map(|objection| objection.reported_by.clone());
        let new = all.into_iter().filter(|objection| objection.reported_by.is_none());
        let messages: Vec<String> = new.map(|objection| objection.message).collect();
        match messages.is_empty() {
            true => earlier.map(Err),
            false => Some(Ok(messages.join("\n"))),
        }
    }
}
