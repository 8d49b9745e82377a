//! Compiles a cluster whose catalogs do not fit into memory together.
//!
//! Any host can affect the result of another: it can use its saved facts, drain it, or add to the order of rolling
//! updates. A survey therefore compiles all hosts once, checks them, and keeps only these links. Afterwards, any set of
//! hosts compiles to the same result as in a whole compilation.

use super::compiled::{Compiled, CompiledHost, RecordedUsage};
use super::phases::Prepared;
use super::updates::{RoleIndex, UpdateCollector};
use super::workloads;
use crate::collect::CollectTree as _;
use crate::kinds::Service;
use crate::model::attributes::usage::Usage;
use crate::model::run::updates::{ControllerNeed, DrainTarget, HostUpdates};
use crate::model::{
    Cluster, Deployment, Problems, RemoteValue, UnmatchedAmendments, UsedFacts, recording_used_facts,
    stopping_endless_templates,
};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

/// Number of problems from which the survey ends early. Collecting them takes quadratic time.
const MAX_PROBLEMS: usize = 1000;

/// A valid cluster, ready to compile any of its hosts. All indices refer to `Cluster::hosts_and_pools`.
pub(crate) struct ChunkCompiler<'c> {
    prepared: Prepared<'c>,
    roles: RoleIndex,
    deployments: Vec<Deployment>,
    used_facts: BTreeMap<String, UsedFacts>,
    usage: RecordedUsage,
    /// The first host that drains each role of a host.
    drainers: BTreeMap<DrainTarget, HostName>,
    /// Sets of hosts and pools that have the same roles and run the same services.
    pub(crate) classes: Vec<Vec<usize>>,
}

impl<'c> ChunkCompiler<'c> {
    /// Runs the survey. Fails if a whole compilation would fail, or if a resource keeps an enrolled host from pulling.
    pub(crate) fn new(cluster: &'c Cluster, is_enrolled: impl Fn(&HostName) -> bool) -> Result<Self, Problems> {
        Self::visiting(cluster, is_enrolled, |_, _| {})
    }

    /// Works like [`Self::new`], and passes each host to `visit`. Only [`Self::links`] can still change its result.
    pub(crate) fn visiting(
        cluster: &'c Cluster,
        is_enrolled: impl Fn(&HostName) -> bool,
        mut visit: impl FnMut(&CompiledHost, Option<&HostUpdates>),
    ) -> Result<Self, Problems> {
        let survey = || stopping_endless_templates(|| Self::survey(cluster, &is_enrolled, &mut visit));
        let mut usage = (cluster.hosts_and_pools().len() <= crate::lint::chunks::CHUNK_HOSTS).then(Usage::default);
        let (compiler, used_facts) = match &mut usage {
            Some(usage) => usage.record(|| recording_used_facts(cluster, survey)),
            None => recording_used_facts(cluster, survey),
        };
        Ok(Self {
            usage: RecordedUsage(usage.map(Into::into)),
            used_facts,
            ..compiler?
        })
    }

    fn survey(
        cluster: &'c Cluster,
        is_enrolled: &dyn Fn(&HostName) -> bool,
        visit: &mut dyn FnMut(&CompiledHost, Option<&HostUpdates>),
    ) -> Result<Self, Problems> {
        let (mut prepared, mut problems) = Prepared::new(cluster, MAX_PROBLEMS)?;
        // glibc keeps a heap for each thread, so a chunk on another thread cannot reuse the memory of the last one.
        prepared.uses_one_thread = true;

        let (mut roles, mut links) = (RoleIndex::new(&prepared.world), Links::default());
        let mut unmatched = UnmatchedAmendments::default();
        for index in 0..cluster.hosts_and_pools().len() {
            let mut updates = UpdateCollector::new(&prepared.world, &mut roles);
            let mut compiled = prepared.declare(std::iter::once(index), &mut updates, &mut unmatched, &mut problems);
            updates.finish(&mut compiled, &mut problems);
            problems.extend(compiled.find_harm_to_clients(is_enrolled));
            if problems.len() > MAX_PROBLEMS {
                return Err(problems);
            }
            for host in compiled.hosts_and_pools() {
                links.record(index, host, compiled.updates_of(host.name()));
                visit(host, compiled.updates_of(host.name()));
            }
        }
        if problems.is_empty() {
            problems.extend(unmatched.into_problems(&prepared.world));
        }
        roles.check_order(&mut problems);
        let mut updates = UpdateCollector::new(&prepared.world, &mut roles);
        let (suspects, mut ignored) = (links.suspects(cluster), UnmatchedAmendments::default());
        let mut together = prepared.declare(suspects.into_iter(), &mut updates, &mut ignored, &mut problems);
        updates.finish(&mut together, &mut problems);
        let deployments = workloads::compile(&prepared.world, &mut problems);
        let mut classes: Vec<Vec<usize>> = links.classes.into_values().collect();
        classes.sort();
        problems.into_result(Self {
            prepared,
            roles,
            deployments,
            used_facts: BTreeMap::new(),
            usage: RecordedUsage(None),
            drainers: links.drainers,
            classes,
        })
    }

    /// Returns the data through which other hosts affect the result of a host.
    pub(crate) fn links(&self) -> impl serde::Serialize {
        (&self.used_facts, self.roles.summarize())
    }

    pub(crate) const fn cluster(&self) -> &'c Cluster {
        self.prepared.world.cluster
    }

    /// Compiles some hosts and pools. Fails only if a role behaves differently than in the survey.
    pub(crate) fn compile(&self, indices: &BTreeSet<usize>) -> Result<Compiled, Problems> {
        let (mut roles, mut problems) = (self.roles.clone(), Problems::new());
        let mut updates = UpdateCollector::new(&self.prepared.world, &mut roles);
        let (indices, mut ignored) = (indices.iter().copied(), UnmatchedAmendments::default());
        let mut compiled = self
            .prepared
            .declare(indices, &mut updates, &mut ignored, &mut problems);
        updates.finish(&mut compiled, &mut problems);
        for host in &mut compiled.hosts {
            if let Some(facts) = self.used_facts.get(host.name().as_str()) {
                facts.clone().add_to(&mut host.catalog);
            }
        }
        compiled.usage = self.usage.clone();
        compiled.deployments.clone_from(&self.deployments);
        problems.into_result(compiled)
    }

    /// Returns the qualified names of the roles of a host or pool that only `apply` can update, with the reasons.
    pub(crate) fn controlled_roles(
        &self,
        host: &HostName,
        updates: Option<&HostUpdates>,
    ) -> BTreeMap<String, ControllerNeed> {
        let roles = updates.into_iter().flat_map(|updates| &updates.roles);
        let needs = roles.filter_map(|update| {
            let target = DrainTarget {
                host: host.clone(),
                role: update.role.clone(),
            };
            let need = update.rules.controller_need(self.drainers.get(&target))?;
            Some((target.role, need))
        });
        needs.collect_tree()
    }
}

/// The data that the survey keeps of the hosts.
#[derive(Default)]
struct Links {
    /// Hosts that use a value of another host.
    receivers: BTreeSet<HostName>,
    senders: BTreeSet<HostName>,
    rolling: BTreeSet<DrainTarget>,
    drainers: BTreeMap<DrainTarget, HostName>,
    classes: BTreeMap<u64, Vec<usize>>,
}

impl Links {
    fn record(&mut self, index: usize, host: &CompiledHost, updates: Option<&HostUpdates>) {
        let name = host.name();
        for (_, RemoteValue { value }) in host.catalog.all::<RemoteValue>() {
            self.receivers.insert(name.clone());
            self.senders.insert(value.host.clone());
        }
        if let Some(HostUpdates { roles, drains }) = updates {
            self.rolling.extend(roles.iter().map(|update| DrainTarget {
                host: name.clone(),
                role: update.role.clone(),
            }));
            for rule in drains {
                self.drainers.entry(rule.target.clone()).or_insert_with(|| name.clone());
            }
        }
        let mut class = DefaultHasher::new();
        for origin in &host.provenance.roles {
            origin.role.hash(&mut class);
        }
        for (unit, service) in host.catalog.all::<Service>() {
            (unit, service.is_running()).hash(&mut class);
        }
        self.classes.entry(class.finish()).or_default().push(index);
    }

    /// Returns the hosts whose errors show only if they compile together: those that may wait for each other's values,
    /// and both ends of a drain without a rolling update.
    fn suspects(&self, cluster: &Cluster) -> Vec<usize> {
        let dangling = self
            .drainers
            .iter()
            .filter(|(target, _)| !self.rolling.contains(*target));
        let ends = dangling
            .take(MAX_PROBLEMS)
            .flat_map(|(target, drainer)| [&target.host, drainer]);
        let names: BTreeSet<&HostName> = self.senders.intersection(&self.receivers).chain(ends).collect_tree();
        let hosts = cluster.hosts();
        (0..hosts.len())
            .filter(|index| names.contains(hosts[*index].name()))
            .collect()
    }
}
