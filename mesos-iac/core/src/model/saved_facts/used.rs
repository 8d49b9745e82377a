use super::FactValues;
use crate::collect::CollectTree as _;
use crate::model::{
    Catalog, Check, Cluster, Converge, Diff, Entry, HostView, ReadSystem, Resource as _, Result, System,
};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// The usable memory differs a little between boots, so it counts as changed only beyond this share.
const MEMORY_TOLERANCE_PERCENT: u64 = 2;

/// The names of the used facts, by the index of their host.
type Uses = BTreeMap<usize, BTreeSet<&'static str>>;

thread_local! {
    /// The facts that the current compilation has read. `None` outside of a compilation.
    static USES: RefCell<Option<Uses>> = const { RefCell::new(None) };
}

pub(super) fn record_use(host: usize, name: &'static str) {
    USES.with_borrow_mut(|uses| uses.as_mut().map(|uses| uses.entry(host).or_default().insert(name)));
}

/// Runs a compilation, and returns the facts that it has used, by the name of their host.
pub(crate) fn recording_used_facts<T>(
    cluster: &Cluster,
    compile: impl FnOnce() -> T,
) -> (T, BTreeMap<String, UsedFacts>) {
    let outer = USES.replace(Some(Uses::new()));
    let result = compile();
    let uses = USES
        .replace(None)
        .filter(|_| cluster.facts.is_verified)
        .unwrap_or_default();
    let used = uses.into_iter().filter_map(|(index, names)| {
        let host = HostView::new(cluster, index);
        let values = serde_json::from_value(host.facts().ok()?.to_json(|name| names.contains(name))).ok()?;
        Some((host.name().to_string(), UsedFacts::new(values)))
    });
    let used = used.collect_tree();
    USES.set(outer);
    (result, used)
}

/// The entry of a catalog with the saved facts that the definition uses. It changes nothing. A request that only looks
/// at the host uses it to ask for all facts.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.facts", key = name)]
pub(crate) struct UsedFacts {
    name: String,
    values: BTreeMap<String, Json>,
}

impl UsedFacts {
    pub(crate) fn new(values: BTreeMap<String, Json>) -> Self {
        Self {
            name: "saved".to_owned(),
            values,
        }
    }

    pub(crate) fn add_to(self, catalog: &mut Catalog) {
        let entry = |id| Entry {
            id,
            resource: Box::new(self.clone()),
            after: Vec::new(),
            refresh_on: Vec::new(),
            retry: None,
        };
        catalog.entries.extend(self.id().map(entry));
    }

    /// Compares the facts with those that the host has now.
    ///
    /// # Errors
    /// A fact has changed. The message names each.
    pub(crate) fn verify(&self, current: &FactValues) -> std::result::Result<(), String> {
        let current = serde_json::json!(current);
        let is_close = |name: &str, saved: &Json| {
            let sizes = saved
                .as_u64()
                .zip(current[name].as_u64())
                .filter(|_| name == "memory_mib");
            sizes.is_some_and(|(saved, now)| {
                saved.abs_diff(now).saturating_mul(100) <= saved.saturating_mul(MEMORY_TOLERANCE_PERCENT)
            })
        };
        let changed = self
            .values
            .iter()
            .filter(|(name, saved)| current[name] != **saved && !is_close(name, saved));
        let changes: Vec<String> = changed
            .map(|(name, saved)| describe_change(name, saved, &current[name]))
            .collect();
        match changes.is_empty() {
            true => Ok(()),
            false => Err(format!(
                "facts that the definition uses have changed: {}; run `facts --save`, and review the plan",
                changes.join("; ")
            )),
        }
    }
}

/// Describes a changed fact. Of a list, only the items that differ are shown.
fn describe_change(name: &str, saved: &Json, now: &Json) -> String {
    let only_in = |one: &[Json], other: &[Json]| {
        one.iter()
            .filter(|item| !other.contains(item))
            .cloned()
            .collect::<Json>()
    };
    match (saved.as_array(), now.as_array()) {
        (Some(saved), Some(now)) if only_in(saved, now) != only_in(now, saved) => format!(
            "`{name}` lost {} and gained {}",
            only_in(saved, now),
            only_in(now, saved)
        ),
        _ => format!("`{name}` was {saved} and is {now}"),
    }
}

impl Converge for UsedFacts {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reordered_list_is_shown_in_full() {
        let change = describe_change("addresses", &[1, 2].into(), &[2, 1].into());
        assert_eq!(change, "`addresses` was [1,2] and is [2,1]");
    }
}
