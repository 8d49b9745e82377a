use crate::model::{Catalog, Effect, RefreshAction};
use std::collections::HashSet;

/// The objects on a host that a catalog's resources manage, such as paths, users and units.
#[derive(Debug, Default)]
pub(crate) struct ManagedObjects(HashSet<Effect>);

impl ManagedObjects {
    pub(crate) fn from_catalog(catalog: &Catalog) -> Self {
        let writes = catalog
            .resources()
            .flat_map(|entry| entry.resource.behavior().effects().writes);
        Self(writes.collect())
    }
}

/// Information about the current run that a resource can use while it is checked.
#[derive(Debug, Clone, Copy)]
pub struct RunContext<'r> {
    managed: &'r ManagedObjects,
    refresh: Option<RefreshAction>,
}

impl<'r> RunContext<'r> {
    pub(crate) const fn new(managed: &'r ManagedObjects, refresh: Option<RefreshAction>) -> Self {
        Self { managed, refresh }
    }

    /// Returns whether any resource of the host manages `part`, such as a path or a unit.
    #[must_use]
    pub fn is_managed(&self, part: &Effect) -> bool {
        self.managed.0.contains(part)
    }

    /// Returns the refresh that this resource will get because other resources change.
    #[must_use]
    pub const fn refresh(&self) -> Option<RefreshAction> {
        self.refresh
    }
}
