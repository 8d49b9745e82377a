use crate::model::hooks::Compilation;
use crate::model::{Branch, Draft, Effects, Reason, Subscription};
use crate::words::{Location, ResourceId};
use std::collections::BTreeSet;

/// Node in a host's dependency graph: a resource, or an anchor that only orders other nodes. Nodes are indexed in
/// declaration order.
pub(super) struct Node {
    pub(super) draft: Draft,
    pub(super) effects: Effects,
    pub(super) also: Vec<(Location, String)>,
    pub(super) subscriptions: BTreeSet<Subscription>,
    /// Other desired states of the same resource, each under its own condition. None of these conditions can be true
    /// together with the condition of `draft`.
    pub(super) alternatives: Vec<Branch>,
    /// Description of an anchor. `None` for a resource.
    pub(super) anchor: Option<AnchorLabel>,
}

/// Texts that describe an anchor (a node that only orders other nodes) in error messages.
pub(super) struct AnchorLabel {
    /// Name of the anchor in error messages about cycles. `None` hides the anchor in these messages.
    pub(super) called: Option<String>,
    /// Label of the anchor's source location in error messages.
    pub(super) description: String,
}

impl Node {
    pub(super) const fn new(draft: Draft, effects: Effects) -> Self {
        Self {
            draft,
            effects,
            also: Vec::new(),
            subscriptions: BTreeSet::new(),
            alternatives: Vec::new(),
            anchor: None,
        }
    }

    /// Returns the rules that the kind of the resource adds.
    pub(super) fn rules(&self) -> Option<&dyn Compilation> {
        self.draft.parts.resource.behavior().compilation()
    }

    pub(super) const fn id(&self) -> &ResourceId {
        &self.draft.parts.id
    }
}

/// Edge between two nodes: `first` comes before `then`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct OrderEdge {
    pub(super) first: usize,
    pub(super) then: usize,
    pub(super) reason: Reason,
}
