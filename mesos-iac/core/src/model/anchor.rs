use super::{Check, Converge, Diff, ReadSystem, Result, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};

/// An entry that only marks a position in a catalog's order, such as the end of a role. It has no effect on the host.
///
/// Anchors keep the dependency graph small. Ordering a thousand resources before a thousand others takes two thousand
/// edges with an anchor, and a million edges without one. An anchor finishes when all of its dependencies have
/// finished. If one of them fails, the anchor passes the failure on to the resources that wait for it.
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
