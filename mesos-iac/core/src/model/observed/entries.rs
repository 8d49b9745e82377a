//! Catalog entries that represent `when_observed` conditions and values from other hosts, and methods that find
//! observed values in a catalog.

use super::{Expression, ValueReader, placeholders_in_json};
#[cfg(any(feature = "controller", feature = "testing"))]
use crate::collect::CollectTree as _;
use crate::model::run::exchange::ValueId;
use crate::model::{
    Catalog, Check, Converge, Diff, Entry, Kind, ReadSystem, Resource, Result, System, observed_value_references,
};
use crate::words::{ResourceId, ValueRef};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use std::any::Any;
#[cfg(any(feature = "controller", feature = "testing"))]
use std::collections::BTreeSet;
use std::collections::HashSet;

/// A catalog entry that represents a value observed by another host. During a run, the entry counts as done once the
/// value arrives.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.remote-value", key = value)]
pub(crate) struct RemoteValue {
    pub(crate) value: ValueRef,
}

/// A catalog entry that holds `when_observed` conditions and changes nothing on the host. A resource that is declared
/// under these conditions has a direct dependency on this entry.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.condition", key = name)]
pub(crate) struct Branches {
    pub(crate) name: String,
    /// The declarations of the conditional resource, one for each condition. The conditions are mutually exclusive.
    pub(crate) branches: Vec<Branch>,
}

/// One declaration of a conditional resource.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Branch {
    pub(crate) condition: Expression,
    /// Desired state to apply if the condition holds. `None` for the first branch, whose desired state is stored in the
    /// conditional resource's own catalog entry.
    pub(crate) alternative: Option<Box<dyn Resource>>,
}

impl Converge for RemoteValue {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

impl Converge for Branches {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

impl From<&ValueRef> for ValueId {
    fn from(value: &ValueRef) -> Self {
        Self {
            host: value.host.clone(),
            key: value.name.clone(),
        }
    }
}

impl ResourceId {
    /// Returns whether the ID belongs to an observed value, no matter which host observes it.
    pub(crate) fn is_observed_value(&self) -> bool {
        [ValueReader::KIND, RemoteValue::KIND].contains(&self.kind.as_str())
    }

    pub(crate) fn is_observed_condition(&self) -> bool {
        self.kind.as_str() == Branches::KIND
    }
}

impl Entry {
    pub(crate) fn as_kind<R: Kind>(&self) -> Option<&R> {
        let resource: &dyn Any = &*self.resource;
        resource.downcast_ref()
    }

    /// Returns whether the entry has a `when_observed` condition or contains an observed value. Merely being ordered
    /// after an observation does not count.
    pub(crate) fn uses_observed_values(&self) -> bool {
        let json = serde_json::to_value(&self.resource).unwrap_or_default();
        self.after.iter().any(|edge| edge.on.is_observed_condition())
            || observed_value_references(&json).next().is_some()
            || !placeholders_in_json(&json).is_empty()
    }

    /// Returns whether the entry directly depends on an observed value or on a `when_observed` condition.
    pub(crate) fn depends_on_observed_values(&self) -> bool {
        self.after
            .iter()
            .any(|edge| edge.on.is_observed_value() || edge.on.is_observed_condition())
    }
}

impl Catalog {
    /// Returns the values that this host needs from other hosts.
    #[cfg(any(feature = "controller", feature = "testing"))]
    pub(crate) fn imported_values(&self) -> BTreeSet<ValueId> {
        self.all::<RemoteValue>()
            .map(|(_, remote)| (&remote.value).into())
            .collect_tree()
    }

    /// Returns a catalog with only the observations named in `keys`, and the observations that they depend on. This
    /// catalog is for a host whose only job in a run is to provide values to other hosts.
    #[cfg(any(feature = "controller", feature = "testing"))]
    pub(crate) fn observations_only(&self, keys: &BTreeSet<String>) -> Self {
        let mut needed: BTreeSet<&String> = keys.iter().collect_tree();
        let mut entries = Vec::new();
        for entry in self.entries.iter().rev() {
            let Some(reader) = entry
                .as_kind::<ValueReader>()
                .filter(|_| needed.contains(&entry.id.key))
            else {
                continue;
            };
            let inputs = || entry.after.iter().filter(|edge| edge.on.kind == entry.id.kind);
            needed.extend(inputs().map(|edge| &edge.on.key));
            entries.push(Entry {
                resource: Box::new(reader.with_dependencies_to_verify(&self.transitive_dependencies(entry, |_| true))),
                after: inputs().cloned().collect(),
                ..entry.clone()
            });
        }
        entries.reverse();
        Self {
            entries,
            ..self.clone()
        }
    }

    /// Returns the direct and indirect dependencies of an entry, sorted in catalog order. Entries for which `is_active`
    /// returns `false` are omitted, and their dependencies are not followed.
    pub(crate) fn transitive_dependencies(&self, entry: &Entry, is_active: impl Fn(&Entry) -> bool) -> Vec<&Entry> {
        let mut open: HashSet<&ResourceId> = entry.after.iter().map(|edge| &edge.on).collect();
        let mut ancestors = Vec::new();
        for earlier in self.entries.iter().rev() {
            if open.is_empty() {
                break;
            }
            if open.remove(&earlier.id) && is_active(earlier) {
                open.extend(earlier.after.iter().map(|edge| &edge.on));
                ancestors.push(earlier);
            }
        }
        ancestors.reverse();
        ancestors
    }

    /// Returns each desired state that an entry can have, together with the text of the `when_observed` condition that
    /// selects it. An unconditional entry has one state, whose condition is `None`.
    #[must_use]
    pub fn variants<'c>(&'c self, entry: &'c Entry) -> Vec<(Option<String>, &'c dyn Resource)> {
        let edge = entry.after.iter().find(|edge| edge.on.is_observed_condition());
        let Some(conditional) = edge.and_then(|edge| self.get::<Branches>(&edge.on.key)) else {
            return vec![(None, &*entry.resource)];
        };
        let variant = |branch: &'c Branch| {
            let resource = branch.alternative.as_ref().unwrap_or(&entry.resource);
            (Some(branch.condition.describe(&self.host)), &**resource)
        };
        conditional.branches.iter().map(variant).collect()
    }
}
