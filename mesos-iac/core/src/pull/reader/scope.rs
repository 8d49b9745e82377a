//! The hosts whose reports or runs a command reads, and the names of the members of pools.

use crate::pull::format::PublicKey;
use crate::words::{HostName, HostPattern};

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
}

impl Scope {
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
