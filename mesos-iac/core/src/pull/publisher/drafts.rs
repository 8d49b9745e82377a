//! Compiles the definition in chunks, and keeps only the digests of each bundle.

use super::groups::{GroupCollector, Topology};
use super::manifest::{Fingerprint, Tables};
use super::survey::Survey;
use super::{Frontend, Publisher, Refusal, Secrets, timed};
use crate::collect::CollectTree as _;
use crate::compile::ChunkCompiler;
use crate::coordinator::Participant;
use crate::fleet::{AgentProgram, AgentPrograms};
use crate::lint::chunks::{CHUNK_HOSTS, check_in_chunks};
use crate::model::run::exchange::{Reading, ValueId};
use crate::model::run::updates::{ControllerNeed, HostUpdates};
use crate::model::{Arch, Cluster, Diff, Entry};
use crate::plan::has_lasting_effect;
use crate::pull::format::{Digest, Mark, PublicKey, mark, mask_name, resource_mark};
use crate::words::{HostName, SecretSource, SecretText};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;

/// Number of digests of resources that are kept for other hosts.
const MAX_CACHED: usize = 100_000;

type Sources = Rc<BTreeSet<SecretSource>>;

/// A host or pool of the definition.
pub(super) struct Draft {
    pub(super) name: HostName,
    /// Recipient of the bundle. Without one, the host is not enrolled and has no fingerprint.
    pub(super) key: Option<PublicKey>,
    /// Digest of the rules of approvals, if they apply to the host.
    pub(super) approvers: Option<Mark>,
    pub(super) windows: Vec<usize>,
    /// Digests of the source and of the value of each secret.
    pub(super) secret_marks: Vec<(Mark, Mark)>,
    pub(super) fingerprint: Fingerprint,
    /// Roles that need a controller, each with the positions of its parts in the fingerprint.
    pub(super) controlled: Vec<(String, ControllerNeed, Vec<usize>)>,
    pub(super) imports: BTreeSet<ValueId>,
    /// Secrets by the position of the part that uses them.
    pub(super) secrets: Vec<(usize, Sources)>,
    /// The groups of the servers to which it logs in.
    pub(super) servers: Vec<usize>,
    /// The secrets with which clients log in to it.
    accepted: BTreeSet<SecretSource>,
    arch: Option<Arch>,
}

impl Draft {
    /// Returns the agents of the bundle. A pool without a declared architecture gets all.
    pub(super) fn agents<'a>(&self, all: &'a AgentPrograms) -> Vec<&'a AgentProgram> {
        all.iter()
            .filter(|agent| self.arch.as_ref().is_none_or(|arch| *arch == agent.elf().arch))
            .collect()
    }
}

pub(super) struct Definition<'c> {
    pub(super) compiler: ChunkCompiler<'c>,
    /// Hosts and pools, with the indices of the compiler.
    pub(super) drafts: Vec<Draft>,
    pub(super) indices: BTreeMap<HostName, usize>,
    pub(super) topology: Topology,
    /// The names and the lasting effects of the resources.
    pub(super) tables: Tables,
    /// Digests of the definition, and of its secrets and agents.
    pub(super) survey: Option<(Mark, Mark)>,
    pub(super) secrets: Secrets,
    pub(super) values: BTreeMap<ValueId, Reading>,
    pub(super) agents: AgentPrograms,
}

impl<F: Frontend> Publisher<'_, F> {
    pub(super) fn read_definition<'c>(&mut self, mut survey: Survey<'c>) -> Result<Definition<'c>, F::Error> {
        let (cluster, pools) = (survey.compiler.cluster(), &self.reader.settings.pools);
        let (times, coverage) = (&mut self.summary.cpu, self.reader.coverage()?);
        let mut digester = Digester {
            key: self.publish_key.derive("digests").0,
            ..Digester::default()
        };
        let (mut drafts, mut groups, mut digesting) = (Vec::<Draft>::new(), GroupCollector::default(), 0.0);
        let (compiler, mut topology) = (&survey.compiler, Topology::default());
        let findings = timed(&mut times.compile, || {
            check_in_chunks::<F::Error>(compiler, CHUNK_HOSTS, |host, updates| {
                let (name, catalog) = (host.name(), &host.catalog);
                let pool_limit = cluster.hosts_and_pools()[drafts.len()].pool_limit;
                let (key, arch) = match pool_limit {
                    Some(_) => (pools.get(name).map(|pool| pool.key), catalog.declared.arch.clone()),
                    None => survey
                        .enrolled
                        .remove(name)
                        .map(|host| (host.key, Arch(host.arch)))
                        .unzip(),
                };
                let controlled = compiler.controlled_roles(name, updates);
                let roles = updates.map(|updates| updates.roles.as_slice()).unwrap_or_default();
                let membership = groups.add(catalog, roles, |role| controlled.contains_key(role));
                if !membership.groups.is_empty() || !membership.mirrors.is_empty() {
                    topology.memberships.insert(name.clone(), membership);
                }
                topology.pools.extend(pool_limit.map(|limit| (name.clone(), limit)));
                let mut draft = Draft {
                    name: name.clone(),
                    key,
                    approvers: coverage.rules_of(name),
                    windows: std::mem::take(&mut survey.windows[drafts.len()]),
                    secret_marks: Vec::new(),
                    fingerprint: Fingerprint::default(),
                    controlled: Vec::new(),
                    imports: catalog.imported_values(),
                    secrets: Vec::new(),
                    servers: Vec::new(),
                    accepted: host.accepted_secrets().into_keys().collect_tree(),
                    arch,
                };
                if key.is_some() {
                    timed(&mut digesting, || {
                        digester.add_catalog(&mut draft, &Participant::pulling(catalog, updates), &controlled)
                    })?;
                }
                drafts.push(draft);
                Ok(())
            })
        })?;
        times.compile -= digesting;
        times.compare += digesting;
        self.frontend.check_lints(findings)?;
        let inputs = self.read_inputs(&mut survey)?;
        for draft in drafts.iter().filter(|draft| draft.key.is_some()) {
            if let Some(group) = groups.servers.get(&draft.name) {
                topology
                    .memberships
                    .entry(draft.name.clone())
                    .or_default()
                    .groups
                    .push(*group);
            }
            inputs
                .agents
                .choose(draft.arch.as_ref())
                .map_err(|error| Refusal::new(format!("{}: {error}", draft.name), error.hint()))?;
        }
        topology.groups = groups.finish();
        order_environments(&mut topology, cluster, &drafts);
        order_servers(&mut topology, cluster, &mut drafts);
        let indices = drafts.iter().map(|draft| draft.name.clone()).zip(0..).collect_tree();
        let mut definition = Definition {
            compiler: survey.compiler,
            drafts,
            indices,
            topology,
            tables: Tables::default(),
            survey: survey.digest.map(|digest| (digest, inputs.digest)),
            secrets: inputs.secrets,
            values: BTreeMap::new(),
            agents: inputs.agents,
        };
        definition.values = self.read_values(&definition)?;
        timed(&mut self.summary.cpu.compare, || {
            digester.finish(&mut definition, &self.host_login)
        })?;
        Ok(definition)
    }
}

fn order_environments(topology: &mut Topology, cluster: &Cluster, drafts: &[Draft]) {
    let mut members = BTreeMap::<&str, Vec<&HostName>>::new();
    for (host, draft) in cluster.hosts_and_pools().iter().zip(drafts) {
        if let Some(environment) = host.environment_name().filter(|_| draft.key.is_some()) {
            members.entry(environment).or_default().push(&draft.name);
        }
    }

    for (name, first) in &members {
        let later = members
            .iter()
            .filter(|(other, _)| cluster.environments_before(other).contains(name));
        let later: Vec<&HostName> = later.flat_map(|(_, hosts)| hosts).copied().collect();
        if !later.is_empty() {
            let group = topology.add_group(format!("environment {name}"), first);
            for host in later {
                topology
                    .memberships
                    .entry(host.clone())
                    .or_default()
                    .follows
                    .push(group);
            }
        }
    }
}

/// Lets the hosts that use a secret follow the servers that accept it.
fn order_servers(topology: &mut Topology, cluster: &Cluster, drafts: &mut [Draft]) {
    let mut servers = BTreeMap::<&SecretSource, Vec<usize>>::new();
    for (index, draft) in drafts.iter().enumerate().filter(|(_, draft)| draft.key.is_some()) {
        draft
            .accepted
            .iter()
            .for_each(|secret| servers.entry(secret).or_default().push(index));
    }
    let mut clients = BTreeMap::<usize, BTreeSet<usize>>::new();
    for (index, draft) in drafts.iter().enumerate() {
        let used = draft.secrets.iter().flat_map(|(_, sources)| sources.iter());
        let used = used.filter(|secret| !draft.accepted.contains(*secret));
        for &server in used.filter_map(|secret| servers.get(secret)).flatten() {
            clients
                .entry(server)
                .or_default()
                .extend(cluster.is_visible(index, server).then_some(index));
        }
    }

    for (server, clients) in clients {
        let group = topology.add_group("the server of a new secret".to_owned(), &[&drafts[server].name]);
        clients
            .into_iter()
            .for_each(|client| drafts[client].servers.push(group));
    }
}

/// The digest of a resource, its secrets, and whether its effects last.
type Digested = (Mark, Sources, bool);

#[derive(Default)]
struct Digester {
    key: [u8; 32],
    tables: Tables,
    /// Results by the digest of the plain JSON, which is quick to make but may list a map in any order.
    cache: HashMap<Digest, Digested>,
}

impl Digester {
    fn digest(&self, content: &impl Serialize) -> serde_json::Result<Mark> {
        Ok(mark(Digest::keyed(&self.key, &serde_json::to_vec(content)?)))
    }

    fn add_name(&mut self, name: &str) -> Mark {
        let id = mark(Digest::of(name.as_bytes()));
        self.tables.names.entry(id).or_insert_with(|| name.to_owned());
        id
    }

    fn add_part(&mut self, draft: &mut Draft, name: &str, content: Mark) -> Mark {
        let id = self.add_name(name);
        draft.fingerprint.parts.push((id, content));
        id
    }

    fn add_catalog(
        &mut self,
        draft: &mut Draft,
        host: &Participant<'_>,
        controlled: &BTreeMap<String, ControllerNeed>,
    ) -> serde_json::Result<()> {
        let (catalog, updates) = (&*host.catalog, host.extras.turns.as_ref());
        for entry in &catalog.entries {
            let (content, lasts) = self.digest_entry(draft, entry)?;
            let id = self.add_part(draft, &mask_name(&entry.id.to_string(), catalog.host.as_str()), content);
            if lasts {
                let triggers = entry
                    .refresh_on
                    .iter()
                    .map(|trigger| resource_mark(&trigger.on, &catalog.host));
                self.tables
                    .lasting
                    .extend(triggers.chain([id]).map(|trigger| (trigger, id)));
            }
        }
        for entry in updates.into_iter().flat_map(HostUpdates::auxiliary_entries) {
            self.digest_entry(draft, entry)?;
        }
        let mut rules = serde_json::to_value((updates, controlled.keys().collect::<Vec<_>>()))?;
        rules.sort_all_objects();
        self.add_part(draft, "rules of rolling updates", self.digest(&rules)?);
        self.add_part(draft, "declared facts", self.digest(&catalog.declared)?);
        for update in updates.into_iter().flat_map(|updates| &updates.roles) {
            let Some(need) = controlled.get(&update.role) else {
                continue;
            };
            // `resources` lacks the triggers that belong to another rolling role.
            let own = catalog
                .entries
                .iter()
                .filter(|entry| update.resources.contains(&entry.id));
            let ids: BTreeSet<_> = own
                .flat_map(|entry| &entry.refresh_on)
                .map(|trigger| &trigger.on)
                .chain(&update.resources)
                .collect_tree();
            let positions = (0..catalog.entries.len()).filter(|position| ids.contains(&catalog.entries[*position].id));
            draft
                .controlled
                .push((update.role.clone(), need.clone(), positions.collect()));
        }
        Ok(())
    }

    /// Returns the digest of a resource and whether its effects last. Notes its secrets for the next part of `draft`.
    fn digest_entry(&mut self, draft: &mut Draft, entry: &Entry) -> serde_json::Result<(Mark, bool)> {
        let quick = Digest::of(&serde_json::to_vec(entry)?);
        let (content, sources, lasts) = match self.cache.get(&quick) {
            Some(known) => known.clone(),
            None => {
                let sources = entry.secrets()?;
                if self.cache.len() == MAX_CACHED {
                    self.cache.clear();
                }
                let found = (
                    self.digest(&(
                        &entry.id,
                        entry.digest()?,
                        &entry.after,
                        &entry.refresh_on,
                        &entry.retry,
                    ))?,
                    Rc::new(sources),
                    !entry.is_anchor() && !entry.id.is_observed_value() && has_lasting_effect(entry, &Diff::new()),
                );
                self.cache.insert(quick, found.clone());
                found
            }
        };
        if !sources.is_empty() {
            draft.secrets.push((draft.fingerprint.parts.len(), sources));
        }
        Ok((content, lasts))
    }

    /// Adds the parts that are known only after all hosts have compiled.
    fn finish(mut self, definition: &mut Definition<'_>, login: &impl Serialize) -> serde_json::Result<()> {
        for draft in definition.drafts.iter_mut().filter(|draft| draft.key.is_some()) {
            for (position, sources) in &draft.secrets {
                let values: Vec<_> = sources
                    .iter()
                    .map(|source| definition.secrets.get(source).map(SecretText::expose).map(Digest::of))
                    .collect();
                for (source, value) in sources.iter().zip(&values) {
                    draft
                        .secret_marks
                        .push((self.add_name(&source.to_string()), self.digest(value)?));
                }
                let (_, content) = &mut draft.fingerprint.parts[*position];
                *content = self.digest(&(*content, values))?;
            }
            let values = self.digest(
                &draft
                    .imports
                    .iter()
                    .map(|id| definition.values.get(id))
                    .collect::<Vec<_>>(),
            )?;
            let agents = self.digest(
                &draft
                    .agents(&definition.agents)
                    .into_iter()
                    .map(AgentProgram::digest)
                    .collect::<Vec<_>>(),
            )?;
            for (name, content) in [
                ("values of other hosts", values),
                ("mesos-iac agent", agents),
                ("key or login", self.digest(&(draft.key, login))?),
            ] {
                self.add_part(draft, name, content);
            }
            if let Some(approvers) = draft.approvers {
                self.add_part(draft, "approvers", self.digest(&approvers)?);
            }
            for (role, _, positions) in &draft.controlled {
                let parts: BTreeSet<_> = positions
                    .iter()
                    .map(|position| draft.fingerprint.parts[*position])
                    .collect_tree();
                // A new key may belong to a new machine, which lacks the role.
                draft
                    .fingerprint
                    .controlled
                    .insert(role.clone(), self.digest(&(parts, values, draft.key))?);
            }
            draft.fingerprint.parts.shrink_to_fit();
        }
        definition.tables = self.tables;
        Ok(())
    }
}
