//! The removed keys in the store. Any checkout finds them there, however old it is.

use super::Reader;
use crate::pull::format::names;
use crate::pull::site::{Removal, SiteError};
use crate::pull::store::{Store as _, in_parallel};
use std::collections::BTreeSet;
use std::ops::ControlFlow;

impl Reader {
    /// Returns `known` with the removals of the site and of the store. If `writes` is set, the store gets them all.
    pub(crate) fn merge_removals(
        &self,
        mut known: BTreeSet<Removal>,
        writes: bool,
    ) -> Result<BTreeSet<Removal>, SiteError> {
        let mut stored = BTreeSet::new();
        self.store.list(names::REMOVED, |entry| {
            stored.extend(entry.name.strip_prefix(names::REMOVED).and_then(Removal::parse));
            ControlFlow::Continue(())
        })?;
        known.extend(self.site.removals()?);
        let missing: Vec<_> = known.difference(&stored).filter(|_| writes).collect();
        in_parallel(&missing, |removal| {
            self.store.put(&format!("{}{removal}", names::REMOVED), b"removed")
        })?;
        known.extend(stored);
        Ok(known)
    }
}
