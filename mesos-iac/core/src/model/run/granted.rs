//! The access that runs have given on a host.

use crate::model::{Access, Catalog, Diff, Entry, Grant, Inverse, Ledger, LedgerRecord, Resource};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The grants of one resource that no run has revoked, including those of its earlier declarations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Granted {
    pub(crate) grants: BTreeMap<String, StoredGrant>,
    /// The role of a resource whose grants serve programs, with the number of its instances.
    pub(crate) role: Option<(String, usize)>,
    /// The ports that the resource may open, each after its role.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) admitted: Vec<(String, u16)>,
    pub(crate) is_only_access: bool,
    /// True if an earlier release has managed the resource, and may have given more.
    pub(crate) is_partial: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StoredGrant {
    pub(crate) revocation: Inverse,
    pub(crate) is_login: bool,
}

impl Granted {
    /// Adds the grants of a resource.
    pub(crate) fn add(&mut self, resource: &dyn Resource) {
        let Some(access) = resource.behavior().access() else {
            return;
        };
        self.is_only_access = access.is_only_access();
        for Grant {
            name,
            revocation,
            is_login,
        } in access.grants()
        {
            let stored = Inverse::from_resource(&*revocation).map(|revocation| StoredGrant { revocation, is_login });
            self.grants.extend(stored.map(|stored| (name, stored)));
        }
    }
}

impl Ledger {
    /// Returns why only `--prune` may make a change, if it closes a port of a dropped role. The resource in the result
    /// makes the rest of the change.
    pub(crate) fn describe_closing(
        &self,
        entry: &Entry,
        diff: &Diff,
        catalog: &Catalog,
    ) -> Option<(String, Box<dyn Resource>)> {
        let admitted = self.granted.get(&entry.id)?.admitted.iter();
        let dropped: Vec<_> = admitted.filter(|(role, _)| !catalog.roles.contains_key(role)).collect();
        let access = entry.resource.behavior().access()?;
        let (role, _) = dropped
            .iter()
            .find(|(_, port)| access.spare_ports(diff, &[*port]).is_some())?;

        let hold = format!(
            "the role {role} is no longer declared, but its programs may still need a port that this change closes; \
             declare the role again, or close the port with `--prune`"
        );
        let ports: Vec<u16> = dropped.iter().map(|(_, port)| *port).collect();
        let rest = access.spare_ports(diff, &ports)?;
        (!self.orphans(catalog).is_empty()).then_some((hold, rest))
    }

    /// Returns the record that adds the grants of a declared resource. `is_known` is true if a run has already applied
    /// this declaration.
    pub(crate) fn record_grants(&self, entry: &Entry, catalog: &Catalog, is_known: bool) -> Option<LedgerRecord> {
        let earlier = self.granted.get(&entry.id);
        let access = entry.resource.behavior().access();
        if access.is_none() && earlier.is_none() {
            return None;
        }

        let mut roles = catalog
            .roles
            .iter()
            .filter(|_| access.is_some_and(Access::serves_programs));
        let role = roles.find(|(_, role)| role.serving.contains(&entry.id));
        let role = role.map(|(name, role)| (name.clone(), role.instances));
        let admits = access.is_some_and(Access::admits_to_endpoints);
        let admitted = catalog.roles.iter().filter(|_| admits);
        let admitted = admitted.flat_map(|(name, role)| role.ports.iter().map(|port| (name.clone(), *port)));
        let admitted: Vec<_> = admitted.collect();
        if is_known
            && earlier
                .is_some_and(|earlier| !earlier.is_partial && earlier.role == role && earlier.admitted == admitted)
        {
            return None;
        }

        let mut granted = Granted {
            grants: earlier.map(|earlier| earlier.grants.clone()).unwrap_or_default(),
            role,
            admitted,
            ..Granted::default()
        };
        granted.add(&*entry.resource);
        (earlier.is_some() || !granted.grants.is_empty() || !granted.admitted.is_empty()).then(|| {
            LedgerRecord::Granted {
                id: entry.id.clone(),
                granted: Some(granted),
            }
        })
    }
}
