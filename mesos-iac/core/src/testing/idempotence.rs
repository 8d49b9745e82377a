//! Checks that a second run of a definition changes nothing.

use super::FakeCluster;
use super::assertions::{compile_and_lint, or_fail, print_note};
use super::fake_host::{describe_change, describe_failure};
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::converge::Event;
use crate::model::run::updates::CompiledHostCheck;
use crate::model::{Cluster, Sha256Digest};
use crate::system::FakeSystem;
use crate::words::{HostName, fold_names};
use crate::workers;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A `HashMap` with two keys has the same order in every second build. A small cluster is therefore compiled until
/// this many hosts were compared.
pub(super) const MIN_COMPARED_HOSTS: usize = 12;

/// Number of hosts from which fake hosts run at the same time.
const MIN_HOSTS_FOR_THREADS: usize = 16;

pub(super) const UNSTABLE_HINT: &str =
    "look for a loop over a `HashMap` or `HashSet`, the time, or a random number; a `BTreeMap` keeps its order";

pub(super) type Preparation<'p> = &'p dyn Fn(FakeSystem) -> FakeSystem;

/// Checks that a cluster is idempotent by compiling it again, and by applying it twice to a [`FakeCluster`].
///
/// `prepare` can change each host before the first run, for example to add files or define the results of commands.
///
/// The check ignores resources whose result is unknown, such as commands for which `prepare` defines no result. Define
/// a result with `.with_command`, or with `.with_command_that_makes` if the command should also create a file.
///
/// # Errors
/// The cluster has an error, compiles to different resources, fails in the first run, or changes or refreshes something
/// in the second run. The message lists the causes by host.
pub fn check_idempotent(cluster: &Cluster, prepare: impl Fn(FakeSystem) -> FakeSystem) -> Result<(), String> {
    let test = IdempotenceTest::new(cluster, &|| None).prepare(&prepare);
    test.apply(test.compile()?)
}

/// Implements [`assert_idempotent!`](crate::assert_idempotent).
#[must_use]
pub struct IdempotenceTest<'t> {
    cluster: &'t Cluster,
    rebuild: &'t dyn Fn() -> Option<Cluster>,
    prepare: Option<Preparation<'t>>,
}

impl<'t> IdempotenceTest<'t> {
    /// Starts the test. `rebuild` returns `None` if the definition cannot be built again.
    pub fn new(cluster: &'t Cluster, rebuild: &'t dyn Fn() -> Option<Cluster>) -> Self {
        Self {
            cluster,
            rebuild,
            prepare: None,
        }
    }

    /// Changes each host before the first run.
    pub fn prepare(self, prepare: Preparation<'t>) -> Self {
        Self {
            prepare: Some(prepare),
            ..self
        }
    }

    /// Runs the test.
    #[track_caller]
    pub fn assert(&self) {
        const HEADING: &str = "the cluster is not idempotent";
        const HINT: &str = "if hosts need files, accounts or results of commands, prepare them in the second argument: \
                            `|system| system.with_file(…).with_user(…)`";

        let compiled = or_fail(self.compile(), HEADING);
        or_fail(
            self.apply(compiled).map_err(|causes| format!("{causes}\n{HINT}")),
            HEADING,
        );
    }

    /// Returns the hosts, and the digest of the entries of each.
    fn compile(&self) -> Result<(Compiled, Vec<Option<String>>), String> {
        let compiled = compile_and_lint(self.cluster)?.with_pools_as_hosts();
        let (digests, mut is_unstable) = (digests_of(&compiled), false);

        for _ in 0..MIN_COMPARED_HOSTS.div_ceil(compiled.hosts.len().max(1)) {
            let again = (self.rebuild)().as_ref().unwrap_or(self.cluster).compile();
            let again = again
                .map_err(|problems| format!("in a second build: {problems}"))?
                .with_pools_as_hosts();
            if digests_of(&again) != digests || again.deployments != compiled.deployments {
                compare_builds(&compiled, &again)?;
                is_unstable = true;
            }
        }

        if is_unstable {
            let name = self.cluster.name();
            print_note(&format!(
                "note: the order of resources in `{name}` differs between builds, so a snapshot may too; {UNSTABLE_HINT}"
            ));
        }
        Ok((compiled, digests))
    }

    fn apply(&self, (mut compiled, digests): (Compiled, Vec<Option<String>>)) -> Result<(), String> {
        let prepare = self.prepare.unwrap_or(&|system| system);
        if compiled.hosts.len() >= MIN_HOSTS_FOR_THREADS {
            // A preparation may treat equal hosts differently.
            if self.prepare.is_none() {
                remove_equal_hosts(&mut compiled, &digests);
            }
            if apply_twice(FakeCluster::of(self.cluster, compiled, workers::processors()).prepare("*", prepare)).is_ok()
            {
                return Ok(());
            }
            // The report names all hosts, in the same order on every machine.
            compiled = compile_and_lint(self.cluster)?;
        }
        let mut fake = FakeCluster::of(self.cluster, compiled, std::num::NonZeroUsize::MIN);
        apply_twice(fake.prepare("*", prepare)).map(drop)
    }
}

fn digests_of(compiled: &Compiled) -> Vec<Option<String>> {
    workers::map(workers::processors(), Vec::from_iter(&compiled.hosts), |host| {
        let json = serde_json::to_vec(&host.catalog.ordered_entries().collect::<Vec<_>>()).ok()?;
        Some(Sha256Digest::of(&json).to_string())
    })
}

/// Fails if a resource or a workload differs. Another order of the resources changes no host.
pub(super) fn compare_builds(first: &Compiled, second: &Compiled) -> Result<(), String> {
    fn differing<K: Ord + ToString>([one, two]: [BTreeMap<K, Option<Value>>; 2]) -> BTreeSet<String> {
        let keys = one.keys().chain(two.keys());
        keys.filter(|key| one.get(key) != two.get(key))
            .map(K::to_string)
            .collect_tree()
    }

    let others: BTreeMap<_, _> = second.hosts.iter().map(|host| (host.name(), host)).collect_tree();
    let mut hosts_by_resource = BTreeMap::<String, Vec<&HostName>>::new();
    for host in &first.hosts {
        let resources = [Some(host), others.get(host.name()).copied()].map(|host| {
            let entries = host
                .into_iter()
                .flat_map(|it| it.catalog.resources().map(|entry| (entry, &it.catalog)));
            entries
                .map(|(entry, catalog)| (&entry.id, serde_json::to_value(catalog.variants(entry)).ok()))
                .collect_tree()
        });
        for id in differing(resources) {
            hosts_by_resource.entry(id).or_default().push(host.name());
        }
    }
    let workloads = [first, second].map(|compiled| {
        let all = compiled.deployments.iter().flat_map(|deployment| &deployment.workloads);
        all.map(|workload| (&workload.id, Some(workload.json.clone())))
            .collect_tree()
    });

    let subjects = hosts_by_resource
        .into_iter()
        .map(|(id, hosts)| format!("{}: {id}", fold_names(hosts)));
    let lines: Vec<String> = subjects
        .chain(differing(workloads))
        .map(|subject| format!("{subject} differs between two builds of the definition, so each run may change it\n"))
        .collect();
    if lines.is_empty() {
        Ok(())
    } else {
        Err(lines.concat() + UNSTABLE_HINT)
    }
}

/// Keeps two of the hosts that have equal entries, systems and rolling updates, and that no other host depends on.
fn remove_equal_hosts(compiled: &mut Compiled, digests: &[Option<String>]) {
    let drains = compiled.updates.values().flat_map(|updates| &updates.drains);
    let drained: BTreeSet<&HostName> = drains.map(|drain| &drain.target.host).collect_tree();
    let class_of = |host: &CompiledHost, digest: &Option<String>| {
        let mut updates = compiled.updates.get(host.name()).cloned().unwrap_or_default();
        let is_needed = drained.contains(host.name())
            || !updates.drains.is_empty()
            || updates
                .roles
                .iter()
                .any(|update| update.rules.controller_need(None).is_some())
            || host.catalog.entries.iter().any(|entry| entry.id.is_observed_value());

        for check in updates
            .roles
            .iter_mut()
            .flat_map(|update| &mut update.rules.health_checks)
        {
            if let CompiledHostCheck::Http { address, .. } = check {
                address.take_if(|address| Some(*address) == host.catalog.declared.address);
            }
        }
        let (declared, digest) = (&host.catalog.declared, digest.as_ref().filter(|_| !is_needed)?);
        serde_json::to_string(&(
            digest,
            &declared.os,
            &declared.arch,
            declared.address.is_some(),
            updates,
        ))
        .ok()
    };

    let (mut counts, mut removed) = (BTreeMap::<String, usize>::new(), BTreeSet::new());
    for (host, digest) in compiled.hosts.iter().zip(digests) {
        let Some(class) = class_of(host, digest) else { continue };
        let count = counts.entry(class).or_default();
        *count += 1;
        removed.extend((*count > 2).then(|| host.name().clone()));
    }
    compiled.hosts.retain(|host| !removed.contains(host.name()));
    compiled.updates.retain(|name, _| !removed.contains(name));
}

/// Returns the changes of the first run, if both runs succeed and the second changes nothing.
pub(super) fn apply_twice(fake: &mut FakeCluster) -> Result<Vec<String>, String> {
    let first = fake.apply();
    let mut offenders = first.failures();
    for (host, event) in fake.apply().events() {
        let repeated = describe_change(event).map(|change| match event {
            Event::ResourceFinished { .. } => format!("{change} was changed again"),
            _ => change,
        });
        let cause = describe_failure(event).or(repeated);
        offenders.extend(cause.map(|cause| format!("{host}: in the second run: {cause}")));
    }

    if offenders.is_empty() {
        Ok(first.changes())
    } else {
        Err(offenders.join("\n"))
    }
}

/// Lets the compiler infer the type of a closure.
pub const fn as_preparation<F: Fn(FakeSystem) -> FakeSystem>(prepare: F) -> F {
    prepare
}
