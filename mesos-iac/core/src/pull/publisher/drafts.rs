//! Compiles the definition in chunks, and keeps only the digests of each bundle.

use super::bundles::excerpt;
use super::groups::{Group, GroupCollector, Membership};
use super::manifest::{Fingerprint, Mark, mark};
use super::{Event, Frontend, Publisher, Refusal, Secrets, abridge_names, timed};
use crate::collect::CollectTree as _;
use crate::compile::ChunkCompiler;
use crate::coordinator::Participant;
use crate::fleet::{AgentProgram, AgentPrograms};
use crate::lint::chunks::{CHUNK_HOSTS, check_in_chunks};
use crate::model::run::exchange::{Reading, ValueId};
use crate::model::run::updates::{ControllerNeed, HostUpdates};
use crate::model::{Arch, Catalog, Cluster, Entry};
use crate::pull::format::{Digest, PublicKey};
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
    pub(super) pool_limit: Option<u32>,
    pub(super) membership: Membership,
    pub(super) fingerprint: Fingerprint,
    /// Roles that need a controller, each with the positions of its parts in the fingerprint.
    pub(super) controlled: Vec<(String, ControllerNeed, Vec<usize>)>,
    pub(super) imports: BTreeSet<ValueId>,
    /// Secrets by the position of the part that uses them.
    pub(super) secrets: Vec<(usize, Sources)>,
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
    pub(super) groups: Vec<Group>,
    pub(super) names: BTreeMap<Mark, String>,
    pub(super) secrets: Secrets,
    pub(super) values: BTreeMap<ValueId, Reading>,
    pub(super) agents: AgentPrograms,
}

impl<F: Frontend> Publisher<'_, F> {
    pub(super) fn read_definition<'c>(&mut self, cluster: &'c Cluster) -> Result<Definition<'c>, F::Error> {
        let (mut enrolled, pools) = (self.reader.site.hosts()?, &self.reader.settings.pools);
        let times = &mut self.summary.cpu;
        let compiler = timed(&mut times.compile, || {
            ChunkCompiler::new(cluster, |name| enrolled.contains_key(name))
        })?;
        let mut digester = Digester {
            key: self.publish_key.derive("digests").0,
            ..Digester::default()
        };
        let (mut drafts, mut groups, mut digesting) = (Vec::<Draft>::new(), GroupCollector::default(), 0.0);
        let findings = timed(&mut times.compile, || {
            check_in_chunks::<F::Error>(&compiler, CHUNK_HOSTS, |host, updates| {
                let (name, catalog) = (host.name(), &host.catalog);
                let pool_limit = cluster.hosts_and_pools()[drafts.len()].pool_limit;
                let (key, arch) = match pool_limit {
                    Some(_) => (pools.get(name).map(|pool| pool.key), catalog.declared.arch.clone()),
                    None => enrolled.remove(name).map(|host| (host.key, Arch(host.arch))).unzip(),
                };
                let controlled = compiler.controlled_roles(name, updates);
                let roles = updates.map(|updates| updates.roles.as_slice()).unwrap_or_default();
                let membership = groups.add(catalog, roles, |role| controlled.contains_key(role));
                let mut draft = Draft {
                    name: name.clone(),
                    key,
                    pool_limit,
                    membership,
                    fingerprint: Fingerprint::default(),
                    controlled: Vec::new(),
                    imports: catalog.imported_values(),
                    secrets: Vec::new(),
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
        self.check_enrollment(&drafts, enrolled.into_keys().collect())?;
        let agents = self
            .frontend
            .select_agents(&digester.kinds.iter().map(String::as_str).collect_tree())?;
        for draft in drafts.iter_mut().filter(|draft| draft.key.is_some()) {
            draft.membership.groups.extend(groups.servers.get(&draft.name));
            agents
                .choose(draft.arch.as_ref())
                .map_err(|error| Refusal::new(format!("{}: {error}", draft.name), error.hint()))?;
        }
        let secrets = self
            .frontend
            .load_secrets(&digester.first_users.iter().collect::<Vec<_>>())?
            .clone();
        let indices = drafts.iter().map(|draft| draft.name.clone()).zip(0..).collect_tree();
        let mut definition = Definition {
            compiler,
            drafts,
            indices,
            groups: groups.finish(),
            names: BTreeMap::new(),
            secrets,
            values: BTreeMap::new(),
            agents,
        };
        definition.values = self.read_values(&definition)?;
        timed(&mut self.summary.cpu.compare, || {
            digester.finish(&mut definition, &self.host_login)
        })?;
        Ok(definition)
    }

    fn check_enrollment(&mut self, drafts: &[Draft], undefined: Vec<HostName>) -> Result<(), Refusal> {
        if drafts.iter().all(|draft| draft.key.is_none()) {
            return Err(Refusal::new(
                "cannot publish: no host or pool of the definition is enrolled",
                "run `enroll`, or `enroll --pool NAME -o FILE`",
            ));
        }
        let pools: Vec<HostName> = drafts
            .iter()
            .filter(|draft| draft.pool_limit.is_some() && draft.key.is_none())
            .map(|draft| draft.name.clone())
            .collect();
        for (names, text) in [
            (
                undefined,
                "enrolled hosts outside the definition keep their last bundle",
            ),
            (pools, "pools get no bundle before `enroll --pool`"),
        ] {
            if !names.is_empty() {
                self.frontend.notify(Event::Warning {
                    message: format!("{text}: {}", abridge_names(&names)),
                });
            }
        }
        Ok(())
    }
}

#[derive(Default)]
struct Digester {
    key: [u8; 32],
    names: BTreeMap<Mark, String>,
    kinds: BTreeSet<String>,
    sources: BTreeSet<SecretSource>,
    /// The first resource that uses each secret.
    first_users: Vec<Catalog>,
    /// Results by the digest of the plain JSON, which is quick to make but may list a map in any order.
    cache: HashMap<Digest, (Mark, Sources)>,
}

impl Digester {
    fn digest(&self, content: &impl Serialize) -> serde_json::Result<Mark> {
        Ok(mark(Digest::keyed(&self.key, &serde_json::to_vec(content)?)))
    }

    fn add_part(&mut self, draft: &mut Draft, name: &str, content: Mark) {
        let id = mark(Digest::of(name.as_bytes()));
        self.names.entry(id).or_insert_with(|| name.to_owned());
        draft.fingerprint.parts.push((id, content));
    }

    fn add_catalog(
        &mut self,
        draft: &mut Draft,
        host: &Participant<'_>,
        controlled: &BTreeMap<String, ControllerNeed>,
    ) -> serde_json::Result<()> {
        let (catalog, updates) = (&*host.catalog, host.extras.turns.as_ref());
        for entry in &catalog.entries {
            let content = self.digest_entry(draft, catalog, entry)?;
            self.add_part(draft, &mask_name(&entry.id.to_string(), catalog.host.as_str()), content);
        }
        for entry in updates.into_iter().flat_map(HostUpdates::auxiliary_entries) {
            self.digest_entry(draft, catalog, entry)?;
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

    /// Returns the digest of a resource, and notes its secrets for the next part of `draft`.
    fn digest_entry(&mut self, draft: &mut Draft, catalog: &Catalog, entry: &Entry) -> serde_json::Result<Mark> {
        let quick = Digest::of(&serde_json::to_vec(entry)?);
        let (content, sources) = match self.cache.get(&quick) {
            Some(known) => known.clone(),
            None => {
                let sources = entry.secrets()?;
                if !sources.is_subset(&self.sources) {
                    self.sources.extend(sources.iter().cloned());
                    self.first_users.push(excerpt(catalog, vec![entry.clone()]));
                }
                self.kinds.insert(entry.id.kind.as_str().to_owned());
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
                );
                self.cache.insert(quick, found.clone());
                found
            }
        };
        if !sources.is_empty() {
            draft.secrets.push((draft.fingerprint.parts.len(), sources));
        }
        Ok(content)
    }

    /// Adds the parts that are known only after all hosts have compiled.
    fn finish(mut self, definition: &mut Definition<'_>, login: &impl Serialize) -> serde_json::Result<()> {
        for draft in definition.drafts.iter_mut().filter(|draft| draft.key.is_some()) {
            for (position, sources) in &draft.secrets {
                let values: Vec<_> = sources
                    .iter()
                    .map(|source| definition.secrets.get(source).map(SecretText::expose).map(Digest::of))
                    .collect();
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
        definition.names = self.names;
        Ok(())
    }
}

/// Replaces the name of the host, unless it is only a part of a longer word.
pub(super) fn mask_name(text: &str, name: &str) -> String {
    let (mut masked, mut copied) = (String::new(), 0);
    for (start, _) in text.match_indices(name) {
        let end = start + name.len();
        if !text[..start].ends_with(char::is_alphanumeric) && !text[end..].starts_with(char::is_alphanumeric) {
            masked.extend([&text[copied..start], "HOST"]);
            copied = end;
        }
    }
    masked + &text[copied..]
}
