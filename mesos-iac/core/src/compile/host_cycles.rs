//! Detects hosts that wait for each other's values.

use super::compiled::CompiledHost;
use super::node::OrderEdge;
use super::order::{VALUE_CYCLE_HINT, cyclic_groups, shortest_path};
use crate::model::{Code, Entry, Kind as _, Problem, Reason, RemoteValue, ValueReader};
use crate::words::HostName;
use std::collections::{BTreeSet, HashMap};

/// Node in the cross-host dependency graph: a host and one of its catalog entries.
type HostEntry<'c> = (&'c CompiledHost, &'c Entry);

/// Removes the hosts that would wait for each other's values in a cycle. Returns one problem for each group of such
/// hosts, showing the group's shortest cycle.
pub(super) fn remove_hosts_in_cycles(hosts: &mut Vec<CompiledHost>) -> Vec<Problem> {
    let is_relay = |host: &&CompiledHost| {
        host.catalog.all::<RemoteValue>().next().is_some() && host.catalog.all::<ValueReader>().next().is_some()
    };
    let relays = hosts.iter().filter(is_relay);
    let members: Vec<HostEntry<'_>> = relays
        .flat_map(|host| host.catalog.entries.iter().map(move |entry| (host, entry)))
        .collect();
    let edges = dependency_edges(&members);
    let (mut problems, mut affected) = (Vec::new(), BTreeSet::<HostName>::new());
    for group in cyclic_groups(members.len(), edges.iter()) {
        affected.extend(group.iter().map(|member| members[*member].0.name().clone()));
        let cycle = shortest_cycle(&group, &members, &edges);
        problems.push(cycle_problem(cycle.into_iter().map(|member| members[member])));
    }
    hosts.retain(|host| !affected.contains(host.name()));
    problems
}

fn dependency_edges(members: &[HostEntry<'_>]) -> Vec<OrderEdge> {
    let keys = members
        .iter()
        .map(|(host, entry)| (host.name(), entry.id.kind.as_str(), &entry.id.key));
    let indices: HashMap<_, usize> = keys.zip(0..).collect();
    let mut edges = Vec::new();
    for (then, (host, entry)) in members.iter().enumerate() {
        let local = entry
            .after
            .iter()
            .map(|edge| (host.name(), edge.on.kind.as_str(), &edge.on.key));
        let remote = entry
            .as_kind()
            .map(|RemoteValue { value }| (&value.host, ValueReader::KIND, &value.name));
        edges.extend(
            local
                .chain(remote)
                .filter_map(|key| indices.get(&key))
                .map(|&first| OrderEdge {
                    first,
                    then,
                    reason: Reason::Value,
                }),
        );
    }
    edges
}

/// Returns the shortest cycle in `group`. The indices in `group` must be sorted. Each member of the result depends on
/// the next.
fn shortest_cycle(group: &[usize], members: &[HostEntry<'_>], edges: &[OrderEdge]) -> Vec<usize> {
    // To find a cycle, search for a path from a start node `n` to a copy of `n`. The copy has the index `n + copy` and
    // the same incoming edges as `n`.
    let copy = members.len();
    let mut dependencies = HashMap::<usize, Vec<usize>>::new();
    let is_reader = |member: usize| members[member].1.as_kind::<ValueReader>().is_some();
    for edge in edges.iter().filter(|edge| group.binary_search(&edge.first).is_ok()) {
        let targets = dependencies.entry(edge.then).or_default();
        targets.extend(is_reader(edge.first).then_some(edge.first + copy));
        targets.push(edge.first);
    }
    let starts = group.iter().filter(|member| is_reader(**member));
    let cycles = starts.filter_map(|start| shortest_path(&dependencies, *start, start + copy));
    let mut shortest = cycles.min_by_key(Vec::len).unwrap_or_default();
    shortest.pop();
    shortest
}

fn cycle_problem<'c>(cycle: impl Iterator<Item = HostEntry<'c>>) -> Problem {
    let steps: Vec<HostEntry<'c>> = cycle
        .filter(|(_, entry)| !entry.is_anchor() && entry.as_kind::<RemoteValue>().is_none())
        .collect();
    let name = |(host, entry): &HostEntry<'c>| format!("{} on {}", entry.id, host.name());
    let names: Vec<String> = steps.iter().chain(steps.first()).map(name).collect();
    let mut problem = Problem::new(
        Code::Cycle,
        format!("hosts wait for each other: {}", names.join(" after ")),
    );
    for step @ (host, entry) in &steps {
        problem.host.get_or_insert_with(|| host.name().clone());
        if let Some(declaration) = host.provenance.declared.get(&entry.id) {
            problem = problem.at(format!("{} declared", name(step)), declaration.at.clone());
        }
    }
    problem.hint(VALUE_CYCLE_HINT)
}
