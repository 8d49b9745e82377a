use crate::model::Edge;
use crate::words::{Location, ResourceId};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

/// The record of where and why each resource of a host was declared. It is kept outside the catalog, so it does not
/// affect whether two catalogs are equal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Provenance {
    /// The declaration of each resource.
    pub declared: BTreeMap<ResourceId, Declaration>,
    /// The resources skipped by conditions, in order of declaration.
    pub left_out: Vec<LeftOut>,
    /// The automatic dependencies that were dropped because they would close a cycle.
    pub dropped: Vec<DroppedEdge>,
    /// The roles of the host, in the order in which they declare resources.
    pub roles: Vec<RoleOrigin>,
}

/// The declaration of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Declaration {
    /// The source location of the declaration.
    pub at: Location,
    /// The role that declared the resource.
    pub role: String,
    /// The conditions of the `when` blocks around the declaration, outermost first.
    pub conditions: Vec<String>,
    /// Further declarations of the same resource that are identical to this one, each with its source location and
    /// role.
    pub also: Vec<(Location, String)>,
}

/// A resource or `when` block that was skipped because its condition did not hold.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LeftOut {
    /// The skipped resource. `None` if a whole block was skipped.
    pub resource: Option<ResourceId>,
    /// The condition that did not hold.
    pub condition: String,
    /// The attributes that the condition reads.
    pub attributes: Vec<String>,
    /// The role that would have declared the resource or block.
    pub role: String,
    /// The location of the condition.
    pub at: Location,
}

/// An automatic dependency that was dropped because it would close a cycle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DroppedEdge {
    /// The resource from which the dependency was dropped.
    pub of: ResourceId,
    /// The dropped dependency, with the reason why it was added.
    pub edge: Edge,
    /// The chain of dependencies that leads from `edge.on` back to `of`, including both. The dropped dependency would
    /// have turned this chain into a cycle.
    pub way: Vec<ResourceId>,
}

impl DroppedEdge {
    /// Returns the chain of dependencies in `way` as text: `a after b after c`.
    #[must_use]
    pub fn way_in_words(&self) -> String {
        let names: Vec<String> = self.way.iter().map(ToString::to_string).collect();
        names.join(" after ")
    }
}

impl fmt::Display for DroppedEdge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (of, Edge { on, because }) = (&self.of, &self.edge);
        write!(
            f,
            "{of} after {on} ({because}), which contradicts {}",
            self.way_in_words()
        )
    }
}

/// A role of a host, with a record of where it was assigned or included.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RoleOrigin {
    /// The role's qualified name.
    pub role: String,
    /// The source location where the role was assigned or included.
    pub at: Location,
    /// The role that included this role. `None` if the definition assigns the role directly.
    pub included_by: Option<String>,
}
