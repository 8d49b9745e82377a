//! Compiles each host once, and digests the definition as a whole. If nothing has changed, that is the only compilation.

use super::bundles::excerpt;
use super::{Frontend, Publisher, Refusal, Secrets, abridge_names, refuse, timed};
use crate::collect::CollectTree as _;
use crate::compile::ChunkCompiler;
use crate::fleet::{AgentProgram, AgentPrograms};
use crate::model::run::updates::HostUpdates;
use crate::model::{Catalog, Cluster};
use crate::pull::format::{Digest, Enrolled, Mark, mark};
use crate::words::{HostName, SECRET_FIELD, SecretSource};
use memchr::memmem::Finder;
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet, HashSet};

pub(super) struct Survey<'c> {
    pub(super) compiler: ChunkCompiler<'c>,
    pub(super) enrolled: BTreeMap<HostName, Enrolled>,
    /// Indices of the windows of each host and pool.
    pub(super) windows: Vec<Vec<usize>>,
    /// Digest of the definition, the keys and the login. `None` if a host needs a value that only SSH can read.
    pub(super) digest: Option<Mark>,
    kinds: BTreeSet<String>,
    /// The first resource that uses each secret.
    first_users: Vec<Catalog>,
    inputs: Option<Inputs>,
}

/// The parts of bundles that come from outside of the definition.
#[derive(Clone)]
pub(super) struct Inputs {
    pub(super) secrets: Secrets,
    pub(super) agents: AgentPrograms,
    pub(super) digest: Mark,
}

#[derive(Default)]
struct Collector {
    hash: Sha256,
    json: Vec<u8>,
    has_imports: bool,
    kinds: BTreeSet<String>,
    sources: BTreeSet<SecretSource>,
    /// Digests of the resources whose secrets are known.
    searched: HashSet<Digest>,
    first_users: Vec<Catalog>,
}

impl Collector {
    /// A map whose order varies only changes the digest, after which the publisher compares each resource.
    fn add(
        &mut self,
        catalog: &Catalog,
        updates: Option<&HostUpdates>,
        is_enrolled: bool,
        secret: &Finder<'_>,
    ) -> serde_json::Result<()> {
        self.hash
            .update(serde_json::to_vec(&(&catalog.host, &catalog.declared, updates))?);
        if !is_enrolled {
            return Ok(());
        }
        self.has_imports |= !catalog.imported_values().is_empty();
        for entry in catalog
            .entries
            .iter()
            .chain(updates.into_iter().flat_map(HostUpdates::auxiliary_entries))
        {
            self.json.clear();
            serde_json::to_writer(&mut self.json, entry)?;
            self.hash.update(&self.json);
            if !self.kinds.contains(entry.id.kind.as_str()) {
                self.kinds.insert(entry.id.kind.as_str().to_owned());
            }
            if secret.find(&self.json).is_some() && self.searched.insert(Digest::of(&self.json)) {
                let sources = entry.secrets()?;
                if !sources.is_subset(&self.sources) {
                    self.sources.extend(sources);
                    self.first_users.push(excerpt(catalog, vec![entry.clone()]));
                }
            }
        }
        Ok(())
    }
}

impl<F: Frontend> Publisher<'_, F> {
    pub(super) fn survey<'c>(&mut self, cluster: &'c Cluster) -> Result<Survey<'c>, F::Error> {
        let (enrolled, pools) = (self.reader.site.hosts()?, &self.reader.settings.pools);
        let (mut found, mut result, secret) = (Collector::default(), Ok(()), Finder::new(SECRET_FIELD));
        let mut digesting = 0.0;
        let compiler = timed(&mut self.summary.cpu.compile, || {
            ChunkCompiler::visiting(
                cluster,
                |name| enrolled.contains_key(name),
                |host, updates| {
                    let is_enrolled = enrolled.contains_key(host.name()) || pools.contains_key(host.name());
                    if result.is_ok() {
                        result = timed(&mut digesting, || {
                            found.add(&host.catalog, updates, is_enrolled, &secret)
                        });
                    }
                },
            )
        })?;
        result?;
        self.summary.cpu.compile -= digesting;
        self.summary.cpu.compare += digesting;
        let windows = cluster.windows_by_host()?;
        let texts: Vec<_> = cluster.windows.iter().map(|it| (&it.text, it.is_for_reboots)).collect();
        let pools: Vec<_> = cluster
            .pools()
            .iter()
            .map(|pool| (pool.pool_limit, pools.get(pool.name()).map(|it| it.key)))
            .collect();
        let rules = &self.reader.keys().approvals;
        let rest = (
            compiler.links(),
            &enrolled,
            pools,
            &windows,
            texts,
            &self.host_login,
            rules,
            env!("CARGO_PKG_VERSION"),
        );
        found.hash.update(serde_json::to_vec(&rest)?);
        drop(rest);
        let digest = mark(Digest::keyed(
            &self.publish_key.derive("digests").0,
            &found.hash.finalize(),
        ));
        self.check_enrollment(cluster, &enrolled)?;
        Ok(Survey {
            compiler,
            enrolled,
            windows,
            digest: (!found.has_imports).then_some(digest),
            kinds: found.kinds,
            first_users: found.first_users,
            inputs: None,
        })
    }

    /// Reads the secrets and selects the agents at the first call.
    pub(super) fn read_inputs(&mut self, survey: &mut Survey<'_>) -> Result<Inputs, F::Error> {
        if let Some(inputs) = &survey.inputs {
            return Ok(inputs.clone());
        }
        let agents = self
            .frontend
            .select_agents(&survey.kinds.iter().map(String::as_str).collect_tree())?;
        let secrets = self
            .frontend
            .load_secrets(&survey.first_users.iter().collect::<Vec<_>>())?
            .clone();
        let values: Vec<_> = secrets
            .iter()
            .map(|(source, value)| (source, Digest::of(value.expose())))
            .collect();
        let json = serde_json::to_vec(&(values, agents.iter().map(AgentProgram::digest).collect::<Vec<_>>()))?;
        let digest = mark(Digest::keyed(&self.publish_key.derive("digests").0, &json));
        Ok(survey
            .inputs
            .insert(Inputs {
                secrets,
                agents,
                digest,
            })
            .clone())
    }

    fn check_enrollment(&mut self, cluster: &Cluster, enrolled: &BTreeMap<HostName, Enrolled>) -> Result<(), Refusal> {
        let defined: HashSet<&HostName> = cluster.hosts().iter().map(crate::model::Host::name).collect();
        let undefined: Vec<HostName> = enrolled
            .keys()
            .filter(|name| !defined.contains(name))
            .cloned()
            .collect();
        let pools = cluster.pools().iter().map(|pool| pool.name().clone());
        let pools: Vec<HostName> = pools
            .filter(|name| !self.reader.settings.pools.contains_key(name))
            .collect();
        if undefined.len() == enrolled.len() && pools.len() == cluster.pools().len() {
            return refuse(
                "cannot publish: no host or pool of the definition is enrolled",
                "run `enroll`, or `enroll --pool NAME -o FILE`",
            );
        }
        for (names, text) in [
            (
                undefined,
                "enrolled hosts outside the definition keep their last bundle",
            ),
            (pools, "pools get no bundle before `enroll --pool`"),
        ] {
            if !names.is_empty() {
                self.warn(format!("{text}: {}", abridge_names(&names)));
            }
        }
        Ok(())
    }
}
