use super::node::{Node, OrderEdge};
use crate::model::{Code, Problem, Problems};
use crate::words::HostName;
use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use std::cmp::Reverse;
use std::collections::hash_map::Entry::Vacant;
use std::collections::{BinaryHeap, HashMap, VecDeque};

/// Hint for a dependency cycle that involves a value exposed by a role.
pub(super) const VALUE_CYCLE_HINT: &str = "by default, an exposed value is read after all resources of its role; name only \
                                     the resources that it needs with `.after(…)`, or add `.early()`";

/// Rejects cycles of declared edges.
///
/// # Errors
/// Returns one problem per group of resources that depend on each other. The problem shows a cycle in that group.
pub(super) fn check_cycles(nodes: &[Node], declared: &[OrderEdge], host: &HostName) -> Result<(), Problems> {
    let mut problems = Problems::new();
    for group in cyclic_groups(nodes.len(), declared.iter()) {
        problems.push(cycle_problem(nodes, &shortest_cycle(&group, declared), host));
    }
    problems.into_result(())
}

/// Returns the error for a cycle.
fn cycle_problem(nodes: &[Node], members: &[usize], host: &HostName) -> Problem {
    let named = members
        .iter()
        .chain(members.first())
        .filter_map(|i| match &nodes[*i].anchor {
            Some(label) => label.called.clone(),
            None => Some(nodes[*i].id().to_string()),
        });
    let names: Vec<String> = named.collect();
    let message = format!("dependency cycle: {}", names.join(" after "));
    let mut problem = Problem::new(Code::Cycle, message).on(host);
    for &member in members {
        let node = &nodes[member];
        let label = match &node.anchor {
            Some(label) => label.description.clone(),
            None => format!("{} declared", node.id()),
        };
        problem = problem.at(label, node.draft.at.clone());
    }
    match members.iter().any(|member| nodes[*member].draft.is_exposed) {
        true => problem.hint(VALUE_CYCLE_HINT),
        false => problem.hint("remove one of these dependencies"),
    }
}

/// Automatic edge that was dropped to avoid a cycle.
#[derive(Debug, PartialEq)]
pub(super) struct CyclicEdge {
    pub(super) edge: OrderEdge,
    /// Rest of the cycle: the nodes that lead from `edge.then` back to `edge.first`.
    pub(super) path: Vec<usize>,
}

/// Drops the automatic edges that would create a cycle. Returns the kept edges and the dropped edges.
///
/// Takes linear time if there are no cycles. Otherwise, removes all automatic edges that lie on a cycle, and adds them
/// back one by one, skipping any that would close a cycle again. Edges that only guess what a package contains are
/// added last, so they are the most likely to be dropped.
pub(super) fn break_cycles(
    count: usize,
    declared: &[OrderEdge],
    automatic: Vec<OrderEdge>,
) -> (Vec<OrderEdge>, Vec<CyclicEdge>) {
    let groups = cyclic_groups(count, declared.iter().chain(&automatic));
    if groups.is_empty() {
        return (automatic, Vec::new());
    }
    let mut group_of = vec![None; count];
    for (number, members) in groups.iter().enumerate() {
        members.iter().for_each(|member| group_of[*member] = Some(number));
    }
    let is_on_cycle = |edge: &OrderEdge| group_of[edge.first].is_some() && group_of[edge.first] == group_of[edge.then];
    let (mut cyclic_edges, mut remaining): (Vec<OrderEdge>, Vec<OrderEdge>) =
        automatic.into_iter().partition(is_on_cycle);
    cyclic_edges.sort_by_key(|edge| (is_guessed_edge(edge), *edge));
    let mut next = HashMap::<usize, Vec<usize>>::new();
    for edge in declared.iter().filter(|edge| is_on_cycle(edge)) {
        next.entry(edge.first).or_default().push(edge.then);
    }
    let mut dropped = Vec::new();
    for edge in cyclic_edges {
        if let Some(path) = shortest_path(&next, edge.then, edge.first) {
            dropped.push(CyclicEdge { edge, path });
        } else {
            next.entry(edge.first).or_default().push(edge.then);
            remaining.push(edge);
        }
    }
    remaining.sort();
    dropped.sort_by_key(|dropped| dropped.edge);
    (remaining, dropped)
}

fn is_guessed_edge(edge: &OrderEdge) -> bool {
    edge.reason == crate::model::Reason::Provider
}

/// Returns the shortest path between two nodes, including both ends.
pub(super) fn shortest_path(next: &HashMap<usize, Vec<usize>>, from: usize, to: usize) -> Option<Vec<usize>> {
    let mut predecessors = HashMap::from([(from, None)]);
    let mut queue = VecDeque::from([from]);
    while let Some(node) = queue.pop_front() {
        if node == to {
            let path = std::iter::successors(Some(to), |node| predecessors.get(node).copied().flatten());
            let mut path: Vec<usize> = path.collect();
            path.reverse();
            return Some(path);
        }
        for &following in next.get(&node).map_or(&[][..], Vec::as_slice) {
            if let Vacant(new) = predecessors.entry(following) {
                new.insert(Some(node));
                queue.push_back(following);
            }
        }
    }
    None
}

/// Sorts the nodes topologically, breaking ties by declaration order. The first `resources` nodes are resources. The
/// remaining nodes are anchors, which are placed as early as possible.
pub(super) fn sort_topologically<'a>(
    count: usize,
    resources: usize,
    edges: impl Iterator<Item = &'a OrderEdge>,
) -> Vec<usize> {
    let rank = |index: usize| Reverse((index < resources, index));
    let mut next = vec![Vec::new(); count];
    let mut waiting = vec![0_usize; count];
    for edge in edges {
        next[edge.first].push(edge.then);
        waiting[edge.then] += 1;
    }
    let mut ready: BinaryHeap<_> = (0..count).filter(|i| waiting[*i] == 0).map(rank).collect();
    let mut order = Vec::with_capacity(count);
    while let Some(Reverse((_, index))) = ready.pop() {
        order.push(index);
        for &following in &next[index] {
            waiting[following] -= 1;
            if waiting[following] == 0 {
                ready.push(rank(following));
            }
        }
    }
    order
}

/// Returns the groups of nodes that depend on each other. The groups and their members are sorted.
pub(super) fn cyclic_groups<'a>(count: usize, edges: impl Iterator<Item = &'a OrderEdge>) -> Vec<Vec<usize>> {
    let mut graph = DiGraph::<(), ()>::with_capacity(count, 0);
    for _ in 0..count {
        graph.add_node(());
    }
    let mut self_loops = Vec::new();
    for edge in edges {
        if edge.first == edge.then {
            self_loops.push(vec![edge.first]);
        }
        graph.add_edge(NodeIndex::new(edge.first), NodeIndex::new(edge.then), ());
    }
    let mut groups: Vec<Vec<usize>> = tarjan_scc(&graph)
        .into_iter()
        .filter(|group| group.len() > 1)
        .map(|group| {
            let mut members: Vec<usize> = group.into_iter().map(NodeIndex::index).collect();
            members.sort_unstable();
            members
        })
        .chain(self_loops)
        .collect();
    groups.sort();
    groups.dedup();
    groups
}

/// Returns the shortest cycle through the first member of the group. Each node of the result depends on the next.
fn shortest_cycle(group: &[usize], edges: &[OrderEdge]) -> Vec<usize> {
    let Some(&start) = group.first() else {
        return Vec::new();
    };
    let mut waits_for = HashMap::<usize, Vec<usize>>::new();
    for edge in edges
        .iter()
        .filter(|edge| group.contains(&edge.first) && group.contains(&edge.then))
    {
        waits_for.entry(edge.then).or_default().push(edge.first);
    }
    let mut predecessors = HashMap::<usize, usize>::new();
    let mut queue = VecDeque::from([start]);
    while let Some(node) = queue.pop_front() {
        for &target in waits_for.get(&node).map_or(&[][..], Vec::as_slice) {
            if target == start {
                let mut path = vec![node];
                while let Some(&before) = predecessors.get(&path[path.len() - 1]) {
                    path.push(before);
                }
                path.reverse();
                return path;
            }
            if target != start && !predecessors.contains_key(&target) {
                predecessors.insert(target, node);
                queue.push_back(target);
            }
        }
    }
    group.to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Reason;

    fn edge(first: usize, then: usize, reason: Reason) -> OrderEdge {
        OrderEdge { first, then, reason }
    }

    #[test]
    fn unrelated_resources_keep_declared_order() {
        let edges = [edge(3, 0, Reason::Declared)];
        assert_eq!(sort_topologically(4, 4, edges.iter()), [1, 2, 3, 0]);
    }

    #[test]
    fn guessed_edge_is_dropped_to_break_cycle() {
        let declared = [edge(0, 1, Reason::Declared)];
        let automatic = vec![
            edge(1, 2, Reason::Directory),
            edge(2, 0, Reason::Provider),
            edge(2, 3, Reason::User),
        ];
        let (remaining, dropped) = break_cycles(4, &declared, automatic);
        let cyclic = edge(2, 0, Reason::Provider);
        assert_eq!(
            dropped,
            [CyclicEdge {
                edge: cyclic,
                path: vec![0, 1, 2]
            }]
        );
        assert_eq!(remaining.len(), 2);
    }

    #[test]
    fn finds_shortest_cycle() {
        let edges = [
            edge(0, 1, Reason::Declared),
            edge(1, 2, Reason::Declared),
            edge(2, 0, Reason::Declared),
            edge(1, 0, Reason::Declared),
        ];
        assert_eq!(cyclic_groups(3, edges.iter()), [vec![0, 1, 2]]);
        assert_eq!(shortest_cycle(&[0, 1, 2], &edges), [0, 1]);
    }
}
