//! Prints the blocks of all hosts, each once, with the differences between the hosts.

use super::blocks::{Body, Heading, divide};
use super::host_sets::HostSets;
use super::values::format_value;
use super::weave::weave;
use super::{FORMAT_LINE, HostDescription};
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::model::{Cluster, Deployment, Host, short_role_name};
use crate::words::{HostName, visible};
use crate::workers;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::{Mutex, PoisonError};

/// A host or a pool in a snapshot.
#[derive(Clone, Copy)]
pub(crate) struct SnapshotHost<'c> {
    pub(crate) name: &'c HostName,
    /// The case in the test of a role.
    pub(crate) case: Option<&'c str>,
    declared: &'c Host,
    pub(crate) host: &'c CompiledHost,
    compiled: &'c Compiled,
}

/// The distinct bodies of a block, each with its hosts.
type Variants = BTreeMap<Body, Vec<usize>>;

/// The names that roles of several crates have.
type Ambiguous<'c> = BTreeSet<&'c str>;

impl<'c> SnapshotHost<'c> {
    pub(crate) fn all(cluster: &'c Cluster, compiled: &'c Compiled) -> Vec<Self> {
        let pairs = cluster.hosts_and_pools().iter().zip(compiled.hosts_and_pools());
        pairs
            .map(|(declared, host)| Self {
                name: host.name(),
                case: None,
                declared,
                host,
                compiled,
            })
            .collect()
    }

    fn roles(&self, ambiguous: &Ambiguous<'_>) -> impl DoubleEndedIterator<Item = String> {
        self.host
            .provenance
            .roles
            .iter()
            .map(|it| match short_role_name(&it.role) {
                short if ambiguous.contains(short) => format!("role {}", it.role),
                short => format!("role {short}"),
            })
    }

    fn labels(&self, ambiguous: &Ambiguous<'_>) -> Vec<String> {
        let labels = [
            self.case.map(|case| format!("case {case}")),
            self.declared.declared_os().map(|os| format!("os {os}")),
            self.declared
                .environment_name()
                .map(|name| format!("environment {name}")),
        ];
        labels
            .into_iter()
            .flatten()
            .map(|label| visible(&label))
            .chain(self.roles(ambiguous).rev())
            .collect()
    }

    fn blocks(&self, ambiguous: &Ambiguous<'_>) -> serde_json::Result<Vec<(Heading<'c>, Body)>> {
        let name = self.host.name();
        let description = HostDescription::new(self.declared, &self.host.catalog, self.compiled.updates_of(name))?;

        let mut blocks = divide(description, self.compiled.adjustments(name))?;
        blocks.extend(
            self.roles(ambiguous)
                .map(|role| (Heading::Property(role), Body::default())),
        );
        Ok(blocks)
    }
}

/// Returns the snapshot of a cluster.
///
/// # Errors
/// A resource cannot be serialized.
pub fn format_cluster(cluster: &Cluster, compiled: &Compiled) -> serde_json::Result<String> {
    let title = format!("cluster {}", cluster.name());
    format_hosts(&title, &SnapshotHost::all(cluster, compiled), &compiled.deployments)
}

pub(crate) fn format_hosts(
    title: &str,
    hosts: &[SnapshotHost<'_>],
    deployments: &[Deployment],
) -> serde_json::Result<String> {
    let mut text = format!("{FORMAT_LINE}\n{title}\n\n");
    for SnapshotHost { name, declared, .. } in hosts {
        let noun = if declared.is_pool() { "pool" } else { "host" };
        let address = declared.address().map(|address| format!(" at {address}"));
        let _infallible = writeln!(text, "{noun} {name}{}", address.unwrap_or_default());
    }

    let ambiguous = find_ambiguous_roles(hosts);
    let labels: Vec<_> = hosts.iter().map(|host| host.labels(&ambiguous)).collect();
    let sets = HostSets::new(hosts.iter().map(|host| host.name).collect(), &labels);
    let format = |(heading, variants)| format_block(&heading, variants, hosts, &sets);
    for block in workers::map(workers::processors(), collect_blocks(hosts, &ambiguous)?, format) {
        text += &block?;
    }

    for Deployment {
        scheduler, workloads, ..
    } in deployments
    {
        for workload in workloads {
            let _infallible = writeln!(text, "\n{}  in {}", workload.id, visible(scheduler));
            format_value(&workload.json, false)
                .iter()
                .for_each(|line| _ = writeln!(text, "  {line}"));
        }
    }
    // `insta` ignores white space at the end of a snapshot.
    if text.trim_end().len() + 1 < text.len() {
        text += "\nend\n";
    }
    Ok(text)
}

fn find_ambiguous_roles<'c>(hosts: &[SnapshotHost<'c>]) -> Ambiguous<'c> {
    let roles = hosts.iter().flat_map(|one| &one.host.provenance.roles);
    let qualified: BTreeSet<&str> = roles.map(|origin| origin.role.as_str()).collect_tree();

    let mut seen = BTreeSet::new();
    qualified
        .into_iter()
        .map(short_role_name)
        .filter(|short| !seen.insert(*short))
        .collect_tree()
}

fn collect_blocks<'c>(
    hosts: &[SnapshotHost<'c>],
    ambiguous: &Ambiguous<'_>,
) -> serde_json::Result<Vec<(Heading<'c>, Variants)>> {
    let blocks = Mutex::new(BTreeMap::<Heading<'c>, Variants>::new());
    let add_host = |index: usize| {
        let own = hosts[index].blocks(ambiguous)?;
        let mut blocks = blocks.lock().unwrap_or_else(PoisonError::into_inner);
        for (heading, body) in own {
            blocks.entry(heading).or_default().entry(body).or_default().push(index);
        }
        Ok(())
    };

    let results = workers::map(workers::processors(), (0..hosts.len()).collect(), add_host);
    results.into_iter().collect::<serde_json::Result<()>>()?;
    Ok(Vec::from_iter(
        blocks.into_inner().unwrap_or_else(PoisonError::into_inner),
    ))
}

fn format_block(
    heading: &Heading<'_>,
    variants: Variants,
    hosts: &[SnapshotHost<'_>],
    sets: &HostSets<'_>,
) -> serde_json::Result<String> {
    let mut variants = Vec::from_iter(variants);
    variants.sort_by_cached_key(|(_, hosts)| hosts.iter().min().copied());
    let hosts_of = |indices: &[usize]| {
        let mut hosts: Vec<usize> = indices.iter().flat_map(|index| &variants[*index].1).copied().collect();
        hosts.sort_unstable();
        hosts.dedup();
        hosts
    };
    let owners = hosts_of(&(0..variants.len()).collect::<Vec<_>>());
    let mut text = format_heading(heading, &owners, hosts, sets);

    let lines = variants
        .iter()
        .map(|(body, _)| body.to_lines(heading))
        .collect::<Result<Vec<_>, _>>()?;
    for run in weave(&lines).chunk_by(|one, next| one.1 == next.1) {
        let is_shared = run[0].1.len() == variants.len();
        if !is_shared {
            let _infallible = writeln!(text, "  on {}:", sets.describe(&hosts_of(&run[0].1), &owners, None));
        }
        let indent = if is_shared { "  " } else { "    " };
        run.iter().for_each(|(line, _)| _ = writeln!(text, "{indent}{line}"));
    }
    Ok(text)
}

fn format_heading(heading: &Heading<'_>, owners: &[usize], hosts: &[SnapshotHost<'_>], sets: &HostSets<'_>) -> String {
    let (title, role) = match heading {
        Heading::Property(line) => (line.clone(), None),
        Heading::Update(name) => (format!("\n{name}"), name.rsplit(' ').next()),
        Heading::Resource(id) => (
            format!("\n{id}"),
            hosts[owners[0]]
                .host
                .provenance
                .declared
                .get(*id)
                .map(|it| it.role.as_str()),
        ),
        Heading::Order => ("\norder of a run".to_owned(), None),
    };
    if owners.len() == hosts.len() {
        return title + "\n";
    }

    // The properties define the labels, so they name their hosts.
    let names = match heading {
        Heading::Property(_) => sets.fold(owners),
        _ => sets.describe_owners(owners, role),
    };
    format!("{title}  on {names}\n")
}
