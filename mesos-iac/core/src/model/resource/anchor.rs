use crate::model::{Check, Converge, Diff, ReadSystem, Result, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};

/// An entry that only marks a position in a catalog's order, such as the end of a role. It has no effect on the host.
///
/// Anchors keep the dependency graph small. To order 1,000 resources before 1,000 others, an anchor between the two
/// groups needs 2,000 edges instead of a million. An anchor finishes when all of its dependencies have finished. If a
/// dependency fails, the anchor passes the failure on to the resources that wait for the anchor.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.anchor", key = name)]
pub(crate) struct Anchor {
    name: String,
}

impl Anchor {
    pub(crate) const fn new(name: String) -> Self {
        Self { name }
    }
}

impl Converge for Anchor {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}
