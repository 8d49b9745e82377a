use crate::collect::CollectTree as _;
use crate::model::run::updates::{HostUpdates, UpdateSettings};
use crate::model::{
    Branches, Catalog, DeclaredFacts, Edge, Entry, Host, Resource, Retry, Subscription, short_role_name,
};
use crate::words::{HostName, ResourceId};
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Everything that a run gets from the definition of a host, apart from safeguards and the values of secrets.
pub(crate) struct HostDescription<'c> {
    pub(crate) facts: &'c DeclaredFacts,
    /// The connection, and other settings that fit on a line, by name.
    pub(crate) settings: BTreeMap<String, String>,
    /// Each resource with the JSON of its variants: a list of conditions, each with its resource.
    pub(crate) declarations: Vec<(&'c Entry, String)>,
    /// The resources and anchors in the order of a run.
    pub(crate) links: Vec<Link<'c>>,
    /// Each rolling update with its name and its resources.
    pub(crate) updates: Vec<(String, UpdateDescription<'c>, &'c BTreeSet<ResourceId>)>,
    /// Each drain with its name, the drained host, and the resource that drains it.
    pub(crate) drains: Vec<(String, &'c HostName, &'c Entry)>,
}

/// An entry, its content if it is no declaration, its dependencies, its triggers and its retries. Saved definitions have
/// the digest of this form.
#[derive(Clone, Copy, Serialize)]
pub(crate) struct Link<'c>(
    pub(crate) &'c ResourceId,
    pub(crate) Option<&'c dyn Resource>,
    pub(crate) &'c [Edge],
    pub(crate) &'c [Subscription],
    pub(crate) Option<Retry>,
);

/// The environment, the group, the earlier roles and the rules of a rolling update. Saved definitions have this form.
#[derive(Serialize)]
pub(crate) struct UpdateDescription<'c>(
    pub(crate) Option<&'c str>,
    pub(crate) Option<&'c str>,
    pub(crate) BTreeSet<&'c str>,
    pub(crate) &'c UpdateSettings,
);

impl<'c> HostDescription<'c> {
    pub(crate) fn new(host: &Host, catalog: &'c Catalog, updates: Option<&'c HostUpdates>) -> serde_json::Result<Self> {
        let declare = |entry| Ok((entry, serde_json::to_string(&catalog.variants(entry))?));
        let link = |entry: &'c Entry| {
            let Entry {
                id,
                resource,
                after,
                refresh_on,
                retry,
            } = entry;
            // The declarations have all other resources.
            let anchor = (entry.is_anchor() && entry.as_kind::<Branches>().is_none()).then_some(&**resource);
            Link(id, anchor, after, refresh_on, *retry)
        };

        let roles = updates.into_iter().flat_map(|all| &all.roles).map(|update| {
            let after = update.after.iter().map(|role| short_role_name(role)).collect_tree();
            let rules = UpdateDescription(
                update.environment.as_deref(),
                update.group.as_deref(),
                after,
                &update.rules,
            );
            (
                format!("rolling update of {}", short_role_name(&update.role)),
                rules,
                &update.resources,
            )
        });
        let drains = updates.into_iter().flat_map(|all| &all.drains).map(|drain| {
            let name = format!("drains of {}", short_role_name(&drain.target.role));
            (name, &drain.target.host, &drain.drained)
        });

        Ok(Self {
            facts: &catalog.declared,
            settings: settings(host),
            declarations: catalog.resources().map(declare).collect::<serde_json::Result<_>>()?,
            links: catalog.ordered_entries().map(link).collect(),
            updates: roles.collect(),
            drains: drains.collect(),
        })
    }
}

fn settings(host: &Host) -> BTreeMap<String, String> {
    let keys: Vec<_> = host.pinned_keys().iter().map(ToString::to_string).collect();
    let has_detour = host.is_local() || host.reached_at() != host.address().unwrap_or(host.name().as_str());
    let settings = [
        ("address", host.address().map(str::to_owned)),
        ("connect", has_detour.then(|| host.reached_at().to_owned())),
        ("user", host.login().map(str::to_owned)),
        ("port", host.ssh_port().map(|port| port.to_string())),
        ("host keys", (!keys.is_empty()).then(|| keys.join(", "))),
        ("environment", host.environment_name().map(str::to_owned)),
        ("limit of the pool", host.pool_limit.map(|limit| limit.to_string())),
    ];
    settings
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect_tree()
}

/// Joins the adjacent texts of all content in a built-in resource. A host cannot tell how a text was put together.
pub(crate) fn join_texts(value: &mut Value) {
    let is_content = crate::plan::as_content(value).is_some();
    match value {
        Value::Array(segments) if is_content => {
            segments.dedup_by(|next, kept| match (kept.get_mut("text"), &next["text"]) {
                (Some(Value::String(text)), Value::String(more)) => {
                    text.push_str(more);
                    true
                }
                _ => false,
            });
        }
        Value::Array(items) => items.iter_mut().for_each(join_texts),
        // The field `value` holds a user's data, which may only look like content.
        Value::Object(fields) => fields
            .iter_mut()
            .filter(|(name, _)| *name != "value")
            .for_each(|(_, it)| join_texts(it)),
        _ => {}
    }
}
