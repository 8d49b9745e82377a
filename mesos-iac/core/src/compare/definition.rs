//! The form in which one build of a cluster program hands its definition to another.

use super::updates::quorum_members;
use crate::compile::Compiled;
use crate::model::DeclaredFacts;
use crate::words::{HostName, ResourceId};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap};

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
    pub(crate) fn new(cluster: &str, compiled: &Compiled) -> Result<Self, serde_json::Error> {
        let (mut declarations, mut hosts) = (Vec::new(), BTreeMap::new());
        let mut indices = HashMap::new();
        for host in &compiled.hosts {
            let mut resources = Vec::new();
            for entry in host.catalog.resources() {
                let variants = serde_json::to_string(&host.catalog.variants(entry))?;
                resources.push(
                    *indices
                        .entry((&entry.id, variants))
                        .or_insert_with_key(|(_, variants)| {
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
            hosts.insert(host.name().clone(), StoredHost { facts, resources });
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
            cluster: cluster.to_owned(),
            declarations,
            hosts,
            workloads: workloads.collect(),
            quorums: quorum_members(compiled),
        })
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
        let mut indices = stored.hosts.values().flat_map(|host| &host.resources);
        match indices.all(|index| *index < stored.declarations.len()) {
            true => Ok(stored),
            false => Err(DefinitionError::UnknownResource),
        }
    }
}
