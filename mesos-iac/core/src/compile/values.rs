//! Adds the observed values and conditions of one host to its dependency graph.

use super::graph::Graph;
use super::node::{AnchorLabel, Node, OrderEdge};
use crate::model::{
    Branch, Branches, Code, Dependency, Draft, Effects, Expression, Kind as _, Parts, Problem, Reason, RemoteValue,
    Resource, ValueReader, Wait, find_placeholders, observed_value_references, placeholders_in_json,
};
use crate::words::{HostName, Location, ResourceId, ValueRef, visible};
use std::any::Any;
use std::collections::{BTreeSet, HashMap};

/// Lookup table of observed values. Each value has two keys: the placeholder that represents it in text, and its name
/// qualified with its host.
#[derive(Default)]
pub(super) struct KnownValues(HashMap<String, ValueRef>);

impl KnownValues {
    /// Adds the observed values that are declared for a host.
    pub(super) fn extend<'d>(&mut self, host: &HostName, drafts: impl IntoIterator<Item = &'d Draft>) {
        for draft in drafts {
            let resource: &dyn Any = &*draft.parts.resource;
            if let Some(value) = resource
                .downcast_ref::<ValueReader>()
                .map(|reader| reader.value_ref(host))
            {
                self.0.insert(value.placeholder(), value.clone());
                self.0.insert(value.to_string(), value);
            }
        }
    }
}

/// Merges `draft` into `node`. Both declare the same resource, possibly under different conditions. Returns `false` if
/// they conflict, which means that their settings differ and both can apply in the same run.
pub(super) fn merge_branch(node: &mut Node, draft: &Draft, is_identical: bool) -> bool {
    let (Some(first), Some(condition)) = (&mut node.draft.guard, &draft.guard) else {
        let is_compatible = is_identical && node.alternatives.is_empty();
        if is_compatible {
            node.draft.guard = None;
        }
        return is_compatible;
    };
    if !node
        .alternatives
        .iter()
        .all(|branch| branch.condition.excludes(condition))
    {
        return false;
    }
    if is_identical {
        if first != condition {
            *first = Expression::Any(vec![first.clone(), condition.clone()]);
        }
        return true;
    }
    if draft.parts.id.is_observed_value() || !first.excludes(condition) {
        return false;
    }
    let effects = draft.parts.resource.behavior().effects();
    node.effects.reads.extend(effects.reads);
    node.effects.writes.extend(effects.writes);
    node.effects.provides.extend(effects.provides);
    node.effects.removes &= effects.removes;
    node.alternatives.push(Branch {
        condition: condition.clone(),
        alternative: Some(draft.parts.resource.clone()),
    });
    true
}

/// Adds nodes that evaluate conditions and nodes that receive values from other hosts. Returns the edges that order
/// each resource after the values and conditions that it uses.
pub(super) fn connect_values_and_conditions(
    graph: &mut Graph<'_>,
    waits: &[Wait],
    exposed: &KnownValues,
) -> Vec<OrderEdge> {
    let mut own = KnownValues::default();
    own.extend(graph.host.name(), graph.nodes.iter().map(|node| &node.draft));
    if own.0.is_empty() && exposed.0.is_empty() && graph.nodes.iter().all(|node| node.draft.guard.is_none()) {
        return Vec::new();
    }
    let mut builder = ValueEdgeBuilder {
        graph,
        known: [&own, exposed],
        edges: Vec::new(),
    };
    for user in 0..builder.graph.nodes.len() {
        builder.reject_invalid_value_uses(user);
        builder.add_condition(user);
        builder.add_value_edges(user);
        let draft = &builder.graph.nodes[user].draft;
        let (dependencies, origin) = (
            [&*draft.parts.after, &draft.parts.before].concat(),
            builder.origin(user),
        );
        builder.add_value_nodes(&dependencies, &origin);
    }
    for wait in waits {
        builder.add_value_nodes(&wait.on, &(wait.role, wait.at.clone()));
    }
    builder.edges
}

/// Role and location of a declaration.
type Origin = (&'static str, Location);

struct ValueEdgeBuilder<'g, 'w> {
    graph: &'g mut Graph<'w>,
    known: [&'g KnownValues; 2],
    edges: Vec<OrderEdge>,
}

impl<'g> ValueEdgeBuilder<'g, '_> {
    fn find_value(&self, text: &str) -> Option<&'g ValueRef> {
        self.known.iter().find_map(|known| known.0.get(text))
    }

    fn origin(&self, node: usize) -> Origin {
        let draft = &self.graph.nodes[node].draft;
        (draft.role, draft.at.clone())
    }

    fn reject_invalid_value_uses(&mut self, user: usize) {
        let node = &mut self.graph.nodes[user];
        let mut owned = node.effects.writes.iter().map(ToString::to_string);
        let has_observed_name = owned.any(|part| find_placeholders(&part).next().is_some());
        let triggers = node
            .draft
            .parts
            .triggers
            .extract_if(.., |trigger| observed_value_name(&trigger.on).is_some());
        if triggers.count() > 0 {
            self.report_invalid_value(
                user,
                "an observed value cannot trigger a restart, reload or rerun: values are not stored between runs",
                "write the value to a file, and use that file as the trigger",
            );
        }
        if has_observed_name {
            self.report_invalid_value(
                user,
                "the name or path of a resource cannot contain an observed value",
                "use a fixed name, or declare each candidate in `cx.when_observed`",
            );
        }
    }

    fn add_condition(&mut self, user: usize) {
        let node = &mut self.graph.nodes[user];
        let Some(condition) = node.draft.guard.take() else {
            return;
        };
        let name = match node.alternatives.is_empty() {
            true => visible(&condition.describe(self.graph.host.name())),
            false => format!("branches of {}", node.id()),
        };
        let mut branches = vec![Branch {
            condition,
            alternative: None,
        }];
        branches.append(&mut node.alternatives);
        let count = self.graph.nodes.len();
        let Some(first) = self.find_or_add_node(Box::new(Branches { name, branches }), &self.origin(user)) else {
            return;
        };
        if first == count {
            self.graph.nodes[first].anchor = Some(AnchorLabel {
                called: None,
                description: "conditional resource declared".to_owned(),
            });
            self.add_value_edges(first);
        }
        self.edges.push(OrderEdge {
            first,
            then: user,
            reason: Reason::Condition,
        });
    }

    /// Adds an edge to the node `user` from each observed value that its resource refers to.
    fn add_value_edges(&mut self, user: usize) {
        let json = serde_json::to_value(&self.graph.nodes[user].draft.parts.resource).unwrap_or_default();
        let references: Vec<String> = observed_value_references(&json)
            .map(|value| value.to_string())
            .collect();
        let in_strings = BTreeSet::from_iter(placeholders_in_json(&json));
        for text in references.iter().map(String::as_str).chain(in_strings.iter().copied()) {
            match self.find_value(text) {
                None => self.report_invalid_value(
                    user,
                    &format!("unknown observed value {text:.120}"),
                    "do not transform the placeholder of a value; pass values to other hosts in endpoints",
                ),
                Some(value) if value.is_secret && in_strings.contains(text) => self.report_invalid_value(
                    user,
                    &format!(
                        "cannot format the secret {} as a string",
                        value.describe(self.graph.host.name())
                    ),
                    "pass the value itself as content, or as a template field of type `Observed`",
                ),
                Some(value) => {
                    let first = self.find_or_add_provider(value, &self.origin(user));
                    self.edges.extend(first.map(|first| OrderEdge {
                        first,
                        then: user,
                        reason: Reason::Value,
                    }));
                }
            }
        }
    }

    /// Adds a node for each observed value that one of the explicit `dependencies` refers to.
    fn add_value_nodes(&mut self, dependencies: &[Dependency], origin: &Origin) {
        for name in dependencies.iter().filter_map(observed_value_name) {
            if let Some(value) = self.find_value(name) {
                self.find_or_add_provider(value, origin);
            }
        }
    }

    /// Returns the index of the node that provides `value`. That node either reads the value on this host or receives
    /// it from another host. Adds the receiving node if necessary.
    fn find_or_add_provider(&mut self, value: &ValueRef, origin: &Origin) -> Option<usize> {
        let remote = RemoteValue { value: value.clone() };
        if value.host != *self.graph.host.name() {
            return self.find_or_add_node(Box::new(remote), origin);
        }
        let own = *self
            .graph
            .by_id
            .get(&ResourceId::new(ValueReader::KIND, &*value.name).ok()?)?;
        self.graph.by_id.insert(remote.id().ok()?, own);
        Some(own)
    }

    /// Returns the index of the node that has the ID of `resource`. Adds that node if it does not exist yet.
    fn find_or_add_node(&mut self, resource: Box<dyn Resource>, (role, at): &Origin) -> Option<usize> {
        let id = match resource.id() {
            Ok(id) => id,
            Err(error) => {
                let problem = Problem::new(Code::InvalidValue, error.to_string()).on(self.graph.host.name());
                self.graph.problems.push(problem.at("declared", at.clone()));
                return None;
            }
        };
        let nodes = &mut self.graph.nodes;
        Some(*self.graph.by_id.entry(id.clone()).or_insert_with(|| {
            nodes.push(Node::new(
                Draft::new(Parts::new(id, resource), role, at.clone()),
                Effects::none(),
            ));
            nodes.len() - 1
        }))
    }

    fn report_invalid_value(&mut self, user: usize, message: &str, hint: &str) {
        let node = &self.graph.nodes[user];
        let problem = Problem::new(Code::InvalidValue, message)
            .on(self.graph.host.name())
            .of(node.id());
        self.graph
            .problems
            .push(problem.at("declared", node.draft.at.clone()).hint(hint));
    }
}

fn observed_value_name(dependency: &Dependency) -> Option<&str> {
    match dependency {
        Dependency::Id(Ok(id)) if id.is_observed_value() => Some(&id.key),
        _ => None,
    }
}
