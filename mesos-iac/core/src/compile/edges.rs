use super::node::{Node, OrderEdge};
use crate::model::hooks::Compilation;
use crate::model::{Effect, Effects, Reason};
use crate::words::AbsPath;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// Builder for the automatic edges, which follow from what the resources read, own and provide. See `edges.md` for the
/// rules.
pub(super) struct AutomaticEdgeBuilder<'a> {
    nodes: &'a [Node],
    owners: HashMap<&'a Effect, usize>,
    providers: HashMap<&'a Effect, Vec<usize>>,
    paths: BTreeMap<&'a AbsPath, usize>,
    provided_paths: BTreeMap<&'a AbsPath, Vec<usize>>,
    edits: BTreeMap<&'a AbsPath, Vec<usize>>,
    repositories: Vec<usize>,
    packages: Vec<usize>,
    declared: HashSet<(usize, usize)>,
    edges: BTreeSet<OrderEdge>,
}

impl<'a> AutomaticEdgeBuilder<'a> {
    /// Returns the automatic edges, sorted. Omits the edges that the definition already declares.
    pub(super) fn find(nodes: &'a [Node], declared: &[OrderEdge]) -> Vec<OrderEdge> {
        let mut builder = Self {
            nodes,
            owners: HashMap::new(),
            providers: HashMap::new(),
            paths: BTreeMap::new(),
            provided_paths: BTreeMap::new(),
            edits: BTreeMap::new(),
            repositories: Vec::new(),
            packages: Vec::new(),
            declared: declared.iter().map(|edge| (edge.first, edge.then)).collect(),
            edges: BTreeSet::new(),
        };
        builder.index_effects();
        for (index, node) in nodes.iter().enumerate() {
            for effect in &node.effects.writes {
                if let Effect::Path(path) = effect {
                    builder.add_parent_edges(index, path);
                }
            }
            for effect in &node.effects.reads {
                builder.add_read_edges(index, effect);
            }
            builder.order_absence_check_after_removals(index);
        }
        builder.edges.into_iter().collect()
    }

    fn index_effects(&mut self) {
        for (index, node) in self.nodes.iter().enumerate() {
            for effect in &node.effects.writes {
                self.owners.insert(effect, index);
                match effect {
                    Effect::Path(path) => {
                        self.paths.insert(path, index);
                    }
                    Effect::FilePart(path, _) => self.edits.entry(path).or_default().push(index),
                    Effect::Repository(_) => self.repositories.push(index),
                    Effect::Package(_) => self.packages.push(index),
                    _ => {}
                }
            }
            for effect in &node.effects.provides {
                match effect {
                    Effect::Path(path) => self.provided_paths.entry(path).or_default().push(index),
                    effect => self.providers.entry(effect).or_default().push(index),
                }
            }
        }
    }

    /// Orders the resource at `index` after the owner of the nearest managed directory above `path`. Also orders it
    /// after the resources that provide `path`, such as packages. If `path` has no provider, uses the nearest ancestor
    /// that has one.
    fn add_parent_edges(&mut self, index: usize, path: &AbsPath) {
        let owner = path
            .ancestors()
            .find_map(|above| self.paths.get(&above).copied().filter(|owner| *owner != index));
        if let Some(owner) = owner {
            self.add_edge(owner, index, Reason::Directory);
        }
        let providers = std::iter::once(path.clone()).chain(path.ancestors()).find_map(|above| {
            let providers: Vec<usize> = self
                .provided_paths
                .get(&above)?
                .iter()
                .copied()
                .filter(|p| *p != index)
                .collect();
            (!providers.is_empty()).then_some(providers)
        });
        for provider in providers.into_iter().flatten() {
            self.add_edge(provider, index, Reason::Provider);
        }
    }

    /// If the node at `index` expects a path to be absent, orders it after the
    /// resources that remove the path or an ancestor. A resource that creates the path gets no edge, because it may
    /// need to run after the check.
    fn order_absence_check_after_removals(&mut self, index: usize) {
        let nodes = self.nodes;
        let absent = nodes[index].rules().map(Compilation::absent_paths);
        for path in absent.unwrap_or_default() {
            for removed in std::iter::once(path.clone()).chain(path.ancestors()) {
                if let Some(&first) = self.paths.get(&removed)
                    && nodes[first].effects.removes
                    && !self.declared.contains(&(first, index))
                {
                    self.edges.insert(OrderEdge {
                        first,
                        then: index,
                        reason: Reason::Path,
                    });
                }
            }
        }
    }

    /// Orders the resource at `index`, which reads `effect`, after the resources that own or provide `effect`.
    fn add_read_edges(&mut self, index: usize, effect: &Effect) {
        match effect {
            Effect::Path(path) => {
                if let Some(&owner) = self.paths.get(path) {
                    self.add_edge(owner, index, Reason::Path);
                }
                self.add_parent_edges(index, path);
                // If this resource only reads the file, order it after all edits of the file. If it also writes the
                // file, add no such edges: the file's owner must run before the edits, and `edges_between_edits` orders
                // the edits among themselves.
                let is_written = |written: &Effect| match written {
                    Effect::Path(own) | Effect::FilePart(own, _) => own == path,
                    _ => false,
                };
                if !self.nodes[index].effects.writes.iter().any(is_written) {
                    for edit in self.edits.get(path).cloned().unwrap_or_default() {
                        self.add_edge(edit, index, Reason::Path);
                    }
                }
            }
            Effect::Entries(directory) => self.add_parent_edges(index, directory),
            Effect::Tree(directory) => {
                let edits = values_below(&self.edits, directory).flatten();
                let owners: Vec<usize> = values_below(&self.paths, directory).chain(edits).copied().collect();
                owners
                    .into_iter()
                    .for_each(|owner| self.add_edge(owner, index, Reason::Path));
                let providers: Vec<usize> = values_below(&self.provided_paths, directory)
                    .flatten()
                    .copied()
                    .collect();
                for provider in providers {
                    self.add_edge(provider, index, Reason::Provider);
                }
            }
            Effect::Mount(directory) => {
                let overlaps = |effect: &Effect| match effect {
                    Effect::Mount(path) => path.is_within(directory) || directory.is_within(path),
                    _ => false,
                };
                for (owner, node) in self.nodes.iter().enumerate() {
                    if node.effects.writes.iter().any(overlaps) {
                        self.add_edge(owner, index, Reason::Path);
                    }
                }
            }
            Effect::Repositories => {
                for repository in self.repositories.clone() {
                    self.add_edge(repository, index, Reason::Repository);
                }
                // Order this resource after the resources that download the package lists. But add no such edge if this
                // resource itself defines a repository, because the download needs that repository first.
                let writes = &self.nodes[index].effects.writes;
                if !writes.iter().any(|one| matches!(one, Effect::Repository(_))) {
                    for lists in self.providers.get(effect).cloned().unwrap_or_default() {
                        self.add_edge(lists, index, Reason::Repository);
                    }
                }
            }
            Effect::Packages => {
                let providers = self.providers.get(effect).cloned().unwrap_or_default();
                for first in self.packages.clone().into_iter().chain(providers) {
                    self.add_edge(first, index, Reason::Package);
                }
            }
            other => {
                let is_implied = |owner| {
                    owner < index
                        && self.nodes[index]
                            .rules()
                            .is_some_and(|rules| rules.follows_declaration_order(other))
                };
                if let Some(&owner) = self.owners.get(other)
                    && !is_implied(owner)
                {
                    self.add_edge(owner, index, reason_for(other));
                }
                for provider in self.providers.get(other).cloned().unwrap_or_default() {
                    self.add_edge(provider, index, Reason::Provider);
                }
            }
        }
    }

    /// Orders `reader` after `owner`. If `owner` removes the object that `reader` reads, `reader` comes first instead.
    /// `break_cycles` later drops the edge if it contradicts a declared dependency.
    ///
    /// Exception: if `reader` uses the package repositories, as a package does, a removal still comes first. Otherwise
    /// an obsolete repository could conflict with a new one.
    fn add_edge(&mut self, owner: usize, reader: usize, reason: Reason) {
        let (owned, read) = (&self.nodes[owner].effects, &self.nodes[reader].effects);
        let reads_repositories = read.reads.contains(&Effect::Repositories);
        let is_repository = |effects: &Effects| effects.writes.iter().any(|one| matches!(one, Effect::Repository(_)));
        if reads_repositories && !owned.removes && is_repository(owned) && is_repository(read) {
            return;
        }
        let reads_after_removal =
            reason == Reason::Path && self.nodes[reader].rules().is_some_and(Compilation::reads_after_removal);
        let is_reversed = owned.removes && !reads_repositories && !reads_after_removal;
        let (first, then) = if is_reversed { (reader, owner) } else { (owner, reader) };
        if first != then && !self.declared.contains(&(first, then)) {
            self.edges.insert(OrderEdge { first, then, reason });
        }
    }
}

/// Returns the map's values for all paths below `directory`.
fn values_below<'m, T>(paths: &'m BTreeMap<&AbsPath, T>, directory: &'m AbsPath) -> impl Iterator<Item = &'m T> {
    paths
        .range::<&AbsPath, _>(directory..)
        .skip_while(move |(path, _)| **path == directory)
        .take_while(move |(path, _)| path.as_str().starts_with(directory.as_str()))
        .filter(move |(path, _)| path.is_within(directory))
        .map(|(_, known)| known)
}

const fn reason_for(effect: &Effect) -> Reason {
    match effect {
        Effect::Path(_) | Effect::Tree(_) | Effect::Entries(_) | Effect::FilePart(..) => Reason::Path,
        Effect::Permissions(_) | Effect::Flags(_) | Effect::Mount(_) => Reason::Path,
        Effect::Setting(_) => Reason::Provider,
        Effect::Package(_) | Effect::Packages | Effect::Debconf(_) => Reason::Package,
        Effect::Unit(_) => Reason::Unit,
        Effect::User(_) | Effect::Uid(_) => Reason::User,
        Effect::Group(_) | Effect::Gid(_) => Reason::Group,
        Effect::Port(_) => Reason::Port,
        Effect::Repository(_) | Effect::Repositories => Reason::Repository,
        Effect::Object(..) => Reason::Provider,
    }
}
