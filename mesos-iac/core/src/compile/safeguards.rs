//! Turns the links of safeguards into the IDs of the resources that they protect.

use super::graph::Graph;
use crate::model::{Code, Dependency, Draft, Entry, Problem, Safeguard};
use crate::words::ResourceId;
use std::any::Any;
use std::collections::BTreeMap;

/// Returns the entries of the safeguards, sorted by name. Records errors in the graph.
pub(super) fn resolve_safeguards(graph: &mut Graph<'_>, drafts: Vec<Draft>) -> Vec<Entry> {
    let mut resolved = BTreeMap::<ResourceId, Safeguard>::new();
    for draft in drafts {
        // A waived safeguard has become an anchor.
        let Some(safeguard) = (&*draft.parts.resource as &dyn Any).downcast_ref::<Safeguard>() else {
            continue;
        };
        let result = link(graph, &draft, safeguard.clone()).and_then(|safeguard| {
            match resolved.insert(draft.parts.id.clone(), safeguard.clone()) {
                Some(other) if other != safeguard => {
                    Err("duplicate safeguard with other settings: rename one".to_owned())
                }
                _ => Ok(()),
            }
        });
        if let Err(message) = result {
            let problem = Problem::new(Code::InvalidValue, message).on(graph.host.name());
            graph
                .problems
                .push(problem.of(&draft.parts.id).at("declared", draft.at));
        }
    }
    let entry = |(id, safeguard)| Entry {
        id,
        resource: Box::new(safeguard),
        after: Vec::new(),
        refresh_on: Vec::new(),
        retry: None,
    };
    resolved.into_iter().map(entry).collect()
}

fn link(graph: &Graph<'_>, draft: &Draft, mut safeguard: Safeguard) -> Result<Safeguard, String> {
    let (before, after) = (&draft.parts.before, &draft.parts.after);
    if let Some(part) = safeguard.find_missing_part(before.len() + after.len() > 0) {
        return Err(format!("incomplete safeguard: expected {part}"));
    }
    for (links, ids) in [(before, &mut safeguard.before), (after, &mut safeguard.after)] {
        for link in links {
            let node = match link {
                Dependency::Handle { host, draft } if *host == graph.host.index() => {
                    draft.and_then(|draft| graph.node_of.get(draft))
                }
                Dependency::Id(Ok(id)) => {
                    let node = graph.by_id.get(graph.resolve_renamed_id(id));
                    Some(node.ok_or_else(|| format!("protects {id}, which is not declared on this host"))?)
                }
                _ => return Err("invalid link of a safeguard: expected single resources of this host".to_owned()),
            };
            ids.extend(node.map(|node| graph.nodes[*node].id().clone()));
        }
    }
    if let Some(id) = safeguard.or_after.take().filter(|id| graph.by_id.contains_key(id)) {
        safeguard.after = vec![id];
    }
    Ok(safeguard)
}
