//! The hosts whose reports or runs a command reads, and the names of the members of pools.

use crate::model::HostSelection;
use crate::pull::format::PublicKey;
use crate::words::{HostName, HostPattern};
use std::collections::HashMap;

#[derive(Default)]
pub(crate) struct Scope {
    pub(crate) hosts: Vec<(HostName, PublicKey)>,
    /// Pools with their limits.
    pub(crate) pools: Vec<(HostName, usize)>,
    /// Pattern that selects only some members.
    pub(crate) members: Option<HostPattern>,
    /// Selected hosts and pools that do not pull.
    pub(crate) unenrolled: Vec<HostName>,
    /// True if the whole cluster is selected.
    pub(crate) is_whole: bool,
    pub(crate) open_selection: Option<OpenSelection>,
}

/// A partial selection that may include hosts and pools that the definition lacks.
pub(crate) struct OpenSelection {
    pub(crate) terms: HostSelection,
    /// All hosts and pools of the definition, with their keys in the checkout.
    pub(crate) defined: HashMap<HostName, Option<PublicKey>>,
}

impl Scope {
    /// Returns whether a host or pool is selected, even if the definition lacks it.
    pub(crate) fn includes_undefined(&self, name: &HostName) -> bool {
        let open = self.open_selection.as_ref();
        self.is_whole || open.is_some_and(|open| open.terms.matches_name(name) == Some(true))
    }

    /// Returns whether only another definition can tell if a host or pool is selected. A release has no labels.
    pub(crate) fn is_undecided(&self, name: &HostName) -> bool {
        let open = self.open_selection.as_ref();
        open.is_some_and(|open| !open.defined.contains_key(name) && open.terms.matches_name(name).is_none())
    }

    pub(crate) fn includes_member(&self, name: &HostName) -> bool {
        self.members.as_ref().is_none_or(|pattern| pattern.matches(name))
    }
}

/// Returns `POOL.MACHINE.ID`. The member chooses only the middle part, so it cannot pass for another host. The ID is
/// that of its row, because the report ID must stay unknown to other hosts.
pub(crate) fn member_name(pool: &HostName, machine: Option<&HostName>, key: PublicKey) -> HostName {
    let machine = machine
        .and_then(|name| name.as_str().split('.').next())
        .unwrap_or("member");
    HostName::new(&format!("{pool:.170}.{machine:.63}.{:.16}", key.row_id())).unwrap_or_else(|_| pool.clone())
}
