//! The form in which one build of a cluster program hands its definition to another.

use super::secret_files::encrypted_files;
use super::updates::{quorum_group, quorum_members};
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::describe::{HostDescription, Link, join_texts};
use crate::model::registry::is_built_in;
use crate::model::run::updates::HostUpdates;
use crate::model::{Catalog, Cluster, DeclaredFacts, Entry, Host, RefreshAction, Resource, Sha256Digest};
use crate::words::{HostName, ResourceId, SecretSource};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

const FORMAT_VERSION: u32 = 1;

/// The resources of all hosts. Secrets appear only as their sources.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StoredDefinition {
    format: u32,
    pub(super) cluster: String,
    /// Each distinct declaration once.
    pub(super) declarations: Vec<Declaration>,
    pub(super) hosts: BTreeMap<HostName, StoredHost>,
    /// The bodies of the workloads of each scheduler.
    pub(super) workloads: BTreeMap<String, Vec<(ResourceId, Value)>>,
    /// The members of each group that needs a quorum.
    pub(super) quorums: BTreeMap<String, BTreeSet<HostName>>,
    /// The digest of each encrypted file of secrets, by its path.
    #[serde(default)]
    pub(super) encrypted_files: BTreeMap<String, Sha256Digest>,
    /// Empty in a definition that was read from a file.
    #[serde(skip)]
    pub(super) secrets: BTreeSet<SecretSource>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Declaration {
    pub(super) id: ResourceId,
    /// The JSON of a list of conditions, each with its resource. It stays text, because the reader may lack the kind.
    pub(super) variants: String,
    /// True if `--prune` can remove the resource.
    pub(super) is_removable: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StoredHost {
    pub(super) facts: DeclaredFacts,
    /// Indices into the declarations, in the order of `Catalog::resources`.
    pub(super) resources: Vec<usize>,
    /// `None` if release 0.1.2 saved the definition.
    #[serde(default)]
    pub(super) details: Option<HostDetails>,
}

/// Everything that a run gets from the definition of a host, besides its facts and declarations.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct HostDetails {
    /// The connection, and other settings that fit on a line, by name.
    pub(super) settings: BTreeMap<String, String>,
    /// The JSON of each rolling update and of the drains, by a name for reports.
    pub(super) updates: BTreeMap<String, String>,
    /// Digest of the order, edges, triggers, retries and anchors of the catalog.
    pub(super) graph: String,
    /// Each trigger as the watching declaration, the watched declaration and the action.
    pub(super) triggers: Vec<(usize, usize, RefreshAction)>,
    /// The declarations of each role that needs a quorum, by its group.
    pub(super) quorum_resources: BTreeMap<String, Vec<usize>>,
}

/// The serialized resources of a declaration, each with its condition.
pub(super) type Variants = Vec<(Option<String>, Value)>;

impl Declaration {
    pub(super) fn parse(&self) -> Variants {
        let mut variants: Variants = serde_json::from_str(&self.variants).unwrap_or_default();
        if is_built_in(&self.id) {
            variants.iter_mut().for_each(|(_, resource)| join_texts(resource));
        }
        variants
    }

    /// Returns the resource of the first variant, or `None` if this program cannot read it.
    pub(super) fn resource(&self) -> Option<Box<dyn Resource>> {
        let resource: Box<dyn Resource> = serde_json::from_value(self.parse().into_iter().next()?.1).ok()?;
        // A damaged file could name another kind, which must not run.
        (resource.id().ok()? == self.id).then_some(resource)
    }
}

impl StoredHost {
    /// Stores a host. `intern` returns the index of a declaration.
    fn new<'c>(
        host: &Host,
        catalog: &'c Catalog,
        all_updates: Option<&'c HostUpdates>,
        intern: impl FnMut((&'c Entry, String)) -> usize,
    ) -> Result<Self, serde_json::Error> {
        let HostDescription {
            facts,
            settings,
            declarations,
            links,
            updates,
            drains,
        } = HostDescription::new(host, catalog, all_updates)?;
        let resources: Vec<usize> = declarations.into_iter().map(intern).collect();
        let ids = catalog.resources().map(|entry| &entry.id);
        let indices: HashMap<_, _> = ids.zip(resources.iter().copied()).collect();

        let mut graph = Vec::new();
        let mut details = HostDetails {
            settings,
            ..HostDetails::default()
        };
        for link @ Link(id, _, _, refresh_on, _) in links {
            serde_json::to_writer(&mut graph, &link)?;
            let Some(&watcher) = indices.get(id) else { continue };
            for trigger in refresh_on {
                let (mut sources, mut seen) = (vec![&trigger.on], HashSet::new());
                while let Some(source) = sources.pop() {
                    if let Some(&watched) = indices.get(source) {
                        details.triggers.push((watcher, watched, trigger.action));
                    } else if let Some(anchor) = catalog.entry(source).filter(|_| seen.insert(source)) {
                        sources.extend(anchor.after.iter().map(|edge| &edge.on));
                    }
                }
            }
        }

        for (name, rules, covered) in updates {
            details
                .updates
                .entry(name)
                .or_default()
                .push_str(&serde_json::to_string(&rules)?);
            serde_json::to_writer(&mut graph, covered)?;
        }
        for (name, target, drained) in drains {
            let rule = serde_json::to_string(&(target, &drained.resource))?;
            details.updates.entry(name).or_default().push_str(&rule);
        }
        for update in all_updates.iter().flat_map(|all| &all.roles) {
            let own = update.resources.iter().filter_map(|id| indices.get(id).copied());
            details
                .quorum_resources
                .extend(quorum_group(update).map(|group| (group, own.collect())));
        }

        details.graph = Sha256Digest::of(&graph).to_string();
        Ok(Self {
            facts: facts.clone(),
            resources,
            details: Some(details),
        })
    }
}

impl HostDetails {
    fn indices(&self) -> impl Iterator<Item = &usize> {
        let triggers = self
            .triggers
            .iter()
            .flat_map(|(watcher, watched, _)| [watcher, watched]);
        triggers.chain(self.quorum_resources.values().flatten())
    }
}

/// Returns an entry once for each of its conditional resources.
pub(super) fn entries_of_variants<'c>(catalog: &'c Catalog, entry: &'c Entry) -> impl Iterator<Item = Entry> + 'c {
    catalog.variants(entry).into_iter().map(|(_, resource)| Entry {
        resource: dyn_clone::clone_box(resource),
        ..entry.clone()
    })
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum DefinitionError {
    #[error("a newer release of mesos-iac saved the definition (format {0}, expected at most {FORMAT_VERSION})")]
    Newer(u32),
    #[error("invalid saved definition: {0}")]
    Json(#[from] serde_json::Error),
    #[error("invalid saved definition: a host has an unknown resource")]
    UnknownResource,
}

impl StoredDefinition {
    pub(crate) fn new(cluster: &Cluster, compiled: &Compiled) -> Result<Self, serde_json::Error> {
        let (mut declarations, mut hosts) = (Vec::new(), BTreeMap::new());
        let (mut indices, mut secrets) = (HashMap::new(), BTreeSet::new());
        for (declared, host) in cluster.hosts_and_pools().iter().zip(compiled.hosts_and_pools()) {
            let stored = StoredHost::new(
                declared,
                &host.catalog,
                compiled.updates_of(host.name()),
                |(entry, variants)| {
                    *indices
                        .entry((&entry.id, variants))
                        .or_insert_with_key(|(_, variants)| {
                            let entries = entries_of_variants(&host.catalog, entry);
                            secrets.extend(entries.flat_map(|entry| entry.secrets().unwrap_or_default()));
                            declarations.push(Declaration {
                                id: entry.id.clone(),
                                variants: variants.clone(),
                                is_removable: entry.resource.behavior().inverse().is_some(),
                            });
                            declarations.len() - 1
                        })
                },
            );
            hosts.insert(host.name().clone(), stored?);
        }
        for deployment in compiled
            .deployments
            .iter()
            .filter_map(|deployment| deployment.catalogs.first())
        {
            secrets.extend(deployment.catalog.secrets()?);
        }
        let workloads = compiled.deployments.iter().map(|deployment| {
            let bodies = deployment
                .workloads
                .iter()
                .map(|one| (one.id.clone(), one.json.clone()));
            (deployment.scheduler.clone(), bodies.collect())
        });
        Ok(Self {
            format: FORMAT_VERSION,
            cluster: cluster.name().to_owned(),
            declarations,
            hosts,
            workloads: workloads.collect_tree(),
            quorums: quorum_members(compiled),
            encrypted_files: encrypted_files(&secrets),
            secrets,
        })
    }

    pub(super) fn details(&self, host: &HostName) -> Option<&HostDetails> {
        self.hosts.get(host)?.details.as_ref()
    }

    pub(crate) fn from_json(json: &[u8]) -> Result<Self, DefinitionError> {
        #[derive(Deserialize)]
        struct Head {
            format: u32,
        }
        let Head { format } = serde_json::from_slice(json)?;
        if format > FORMAT_VERSION {
            return Err(DefinitionError::Newer(format));
        }
        let stored: Self = serde_json::from_slice(json)?;
        let is_complete = stored.hosts.values().all(|host| {
            let mut indices = host
                .resources
                .iter()
                .chain(host.details.iter().flat_map(HostDetails::indices));
            indices.all(|index| *index < stored.declarations.len())
        });
        match is_complete {
            true => Ok(stored),
            false => Err(DefinitionError::UnknownResource),
        }
    }
}
