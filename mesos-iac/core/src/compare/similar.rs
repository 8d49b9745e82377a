//! Shows a new host as its difference from an existing host with the same roles.

use super::definition::StoredDefinition;
use super::hosts::{Comparison, planned_resource};
use super::resources::compare_resource;
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::model::{Diff, Shown};
use crate::plan::{Plan, Planned};
use crate::words::ResourceId;
use std::collections::{BTreeMap, HashMap};

/// Replaces the plan of each new host that has a similar existing host. `new` is the stored form of `compiled`.
pub(crate) fn shorten_new_hosts(comparison: &mut Comparison, new: &StoredDefinition, compiled: &Compiled) {
    let Comparison { plans, new_hosts, .. } = comparison;
    if new_hosts.is_empty() {
        return;
    }

    let roles_of = |host: &'_ CompiledHost| host.catalog.roles.keys().cloned().collect::<Vec<_>>();
    let (mut added, mut models) = (HashMap::new(), HashMap::<_, BTreeMap<_, _>>::new());
    for host in &compiled.hosts {
        if new_hosts.contains(host.name()) {
            added.insert(host.name(), host);
        } else {
            let by_environment = models.entry(roles_of(host)).or_default();
            by_environment.entry(&host.environment).or_insert(host);
        }
    }

    for (name, plan) in plans {
        let shortened = added.get(&*name).and_then(|host| {
            let similar = models.get(&roles_of(host))?;
            let model = similar.get(&host.environment).or_else(|| similar.values().next())?;
            describe_difference(host, model, new)
        });
        if let Some(shortened) = shortened {
            *plan = shortened;
        }
    }
}

fn describe_difference(host: &CompiledHost, model: &CompiledHost, stored: &StoredDefinition) -> Option<Plan> {
    let declarations_of = |host: &CompiledHost| {
        let indices = &stored.hosts.get(host.name())?.resources;
        Some(indices.iter().map(|index| &stored.declarations[*index]))
    };
    let identities = [host, model].map(|it| {
        [
            Some(it.name().to_string()),
            it.catalog.declared.address.map(|ip| ip.to_string()),
        ]
    });
    let mask = |text: &str| {
        let pairs = identities
            .iter()
            .flat_map(|own| own.iter().zip(["«name»", "«address»"]));
        pairs.fold(text.to_owned(), |text, (word, mask)| match word {
            Some(word) => replace_word(&text, word, mask),
            None => text,
        })
    };

    let mut of_model: BTreeMap<&ResourceId, _> = declarations_of(model)?.map(|it| (&it.id, it)).collect_tree();
    let mut resources = Vec::new();
    for (entry, own) in host.catalog.resources().zip(declarations_of(host)?) {
        let other = of_model.remove(&own.id);
        if other.is_none_or(|other| mask(&other.variants) != mask(&own.variants)) {
            let change = compare_resource(&host.catalog, entry, other, own);
            resources.extend(change.map(|change| planned_resource(&entry.id, change.planned)));
        }
    }

    let mut summary = Diff::new();
    let likeness = format!(
        "like {}, except for its name, its address and the differences shown",
        model.name()
    );
    summary.push("host", Shown::Absent, likeness);
    for id in of_model.keys() {
        summary.push(&id.to_string(), format!("on {}", model.name()), "not declared");
    }
    let id = ResourceId::new("core.host", "new").ok()?;
    resources.insert(0, planned_resource(&id, Planned::WouldChange(summary)));
    Some(Plan {
        resources,
        ..Plan::default()
    })
}

/// Replaces a name or an address, except where it is a part of a longer one.
fn replace_word(text: &str, word: &str, replacement: &str) -> String {
    let (mut result, mut end) = (String::new(), 0);
    for (start, _) in text.match_indices(word) {
        let (before, after) = (&text[..start], &text[start + word.len()..]);
        // The text is JSON, in which a line starts after `\n`.
        let starts_word = !before.ends_with(char::is_alphanumeric) || before.ends_with("\\n");
        if starts_word && !after.starts_with(char::is_alphanumeric) {
            result.extend([&text[end..start], replacement]);
            end = start + word.len();
        }
    }
    result + &text[end..]
}
