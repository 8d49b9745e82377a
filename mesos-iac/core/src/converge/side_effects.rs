//! Remembers what the changes of a run have done to other resources, so that the report names the true cause.

use crate::kinds::swept_paths;
use crate::model::{ChangeCause, Diff, Effect, Entry};
use crate::words::{AbsPath, ResourceId};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct SideEffects {
    /// The paths that this run has changed because their definition is new.
    redefined: Vec<AbsPath>,
    /// The paths that an exclusive directory has deleted, each with that directory.
    swept: BTreeMap<String, ResourceId>,
}

impl SideEffects {
    /// Records a change, and returns its cause. A copy or an assembled file that follows its sources has not drifted.
    pub(super) fn record(&mut self, entry: &Entry, diff: &Diff, cause: ChangeCause) -> ChangeCause {
        for path in swept_paths(&entry.id, diff) {
            self.swept.insert(path.to_string(), entry.id.clone());
        }

        let effects = entry.resource.behavior().effects();
        let is_redefined = |effect: &Effect| matches!(effect, Effect::Tree(source) if self.redefined.iter().any(|path| path.is_within(source)));
        let cause = match cause {
            ChangeCause::Drift if effects.reads.iter().any(is_redefined) => ChangeCause::Definition,
            ChangeCause::Drift => return cause,
            other => other,
        };

        for effect in effects.writes {
            if let Effect::Path(path) | Effect::FilePart(path, _) = effect {
                self.redefined.push(path);
            }
        }
        cause
    }

    /// Describes the deletion of an orphan by an exclusive directory.
    pub(super) fn describe_sweep(&self, orphan: &ResourceId) -> Option<String> {
        Some(format!("the exclusive {} has deleted it", self.swept.get(&orphan.key)?))
    }
}
