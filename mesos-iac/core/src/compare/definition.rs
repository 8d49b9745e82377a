//! The form in which one build of a cluster program hands its definition to another.

use super::secret_files::encrypted_files;
use super::updates::{quorum_group, quorum_members};
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::model::run::updates::HostUpdates;
use crate::model::{
    Branches, Catalog, Cluster, DeclaredFacts, Entry, Host, RefreshAction, Resource, Sha256Digest, short_role_name,
};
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
        serde_json::from_str(&self.variants).unwrap_or_default()
    }

    /// Returns the resource of the first variant, or `None` if this program cannot read it.
    pub(super) fn resource(&self) -> Option<Box<dyn Resource>> {
        let resource: Box<dyn Resource> = serde_json::from_value(self.parse().into_iter().next()?.1).ok()?;
        // A damaged file could name another kind, which must not run.
        (resource.id().ok()? == self.id).then_some(resource)
    }
}

impl HostDetails {
    fn new(
        host: &Host,
        catalog: &Catalog,
        updates: Option<&HostUpdates>,
        declarations: &[usize],
    ) -> Result<Self, serde_json::Error> {
        let ids = catalog.resources().map(|entry| &entry.id);
        let indices: HashMap<_, _> = ids.zip(declarations.iter().copied()).collect();
        let (mut details, mut graph) = (
            Self {
                settings: settings(host),
                ..Self::default()
            },
            Vec::new(),
        );
        for entry in catalog.ordered_entries() {
            let Entry {
                id,
                resource,
                after,
                refresh_on,
                retry,
            } = entry;
            // The declarations have all other resources.
            let anchor = (entry.is_anchor() && entry.as_kind::<Branches>().is_none()).then_some(resource);
            serde_json::to_writer(&mut graph, &(id, anchor, after, refresh_on, retry))?;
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
        let none = HostUpdates::default();
        let HostUpdates { roles, drains } = updates.unwrap_or(&none);
        for update in roles {
            let name = format!("rolling update of {}", short_role_name(&update.role));
            let after: BTreeSet<_> = update.after.iter().map(|role| short_role_name(role)).collect_tree();
            let rules = serde_json::to_string(&(&update.environment, &update.group, after, &update.rules))?;
            details.updates.entry(name).or_default().push_str(&rules);
            serde_json::to_writer(&mut graph, &update.resources)?;
            let own = update.resources.iter().filter_map(|id| indices.get(id).copied());
            details
                .quorum_resources
                .extend(quorum_group(update).map(|group| (group, own.collect())));
        }
        for drain in drains {
            let rule = serde_json::to_string(&(&drain.target.host, &drain.drained.resource))?;
            let name = format!("drains of {}", short_role_name(&drain.target.role));
            details.updates.entry(name).or_default().push_str(&rule);
        }
        details.graph = Sha256Digest::of(&graph).to_string();
        Ok(details)
    }

    fn indices(&self) -> impl Iterator<Item = &usize> {
        let triggers = self
            .triggers
            .iter()
            .flat_map(|(watcher, watched, _)| [watcher, watched]);
        triggers.chain(self.quorum_resources.values().flatten())
    }
}

fn settings(host: &Host) -> BTreeMap<String, String> {
    let keys: Vec<_> = host.pinned_keys().iter().map(ToString::to_string).collect();
    let has_detour = host.is_local() || host.reached_at() != host.address().unwrap_or(host.name().as_str());
    let settings = [
        ("address", host.address().map(str::to_owned)),
        ("connect", has_detour.then(|| host.reached_at().to_owned())),
        ("user", host.login().map(str::to_owned)),
        ("port", host.ssh_port().map(|port| port.to_string())),
        ("host keys", (!keys.is_empty()).then(|| keys.join(", "))),
        ("environment", host.environment_name().map(str::to_owned)),
        ("limit of the pool", host.pool_limit.map(|limit| limit.to_string())),
    ];
    settings
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect_tree()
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
        let declared: HashMap<_, _> = cluster
            .hosts_and_pools()
            .iter()
            .map(|host| (host.name(), host))
            .collect();
        for host in &compiled.hosts {
            let mut resources = Vec::new();
            for entry in host.catalog.resources() {
                let variants = serde_json::to_string(&host.catalog.variants(entry))?;
                resources.push(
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
                        }),
                );
            }
            let facts = host.catalog.declared.clone();
            let name = host.name();
            let updates = compiled.updates.get(name).or_else(|| compiled.pool_updates.get(name));
            let details = declared
                .get(name)
                .map(|declared| HostDetails::new(declared, &host.catalog, updates, &resources))
                .transpose()?;
            hosts.insert(
                name.clone(),
                StoredHost {
                    facts,
                    resources,
                    details,
                },
            );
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
