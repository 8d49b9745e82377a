//! The manifest, from which any publisher can compare a definition with a release, or continue its rollout.
//!
//! It is sealed to the read key. Its digests are keyed by the publish key, so that a reader cannot guess a secret.

use super::groups::Topology;
use super::standing::Standing;
use crate::collect::CollectTree as _;
use crate::pull::format::{
    ApproverCopy, Digest, Id, Index, Mark, ObjectKind, PublicKey, Release, Row, Shard, shard_number,
};
use crate::pull::reader::reports::{ReadKeys, Reporter};
use crate::pull::reader::{CONTENTS, Reader};
use crate::pull::site::{Removal, SiteError};
use crate::pull::store::{Store as _, StoreError, if_intact, in_parallel};
use crate::state::history::{Commit, RunOrigin};
use crate::words::{HostName, HumanDuration};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

const MANIFEST: ObjectKind = ObjectKind::new("manifest", 256 << 20);
const HOSTS_IN_PART: usize = 1000;
const OBJECTS_IN_LIST: usize = 500_000;

/// The options of a rollout that the operator has given.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Rules {
    /// Percentages of the changed hosts after which the rollout waits for their reports.
    pub(crate) waves: Option<Vec<u8>>,
    pub(crate) max_failures: Option<usize>,
    pub(crate) allowed_down: Option<usize>,
    pub(crate) confirm: Option<HumanDuration>,
    pub(crate) roll_call: Option<HumanDuration>,
    pub(crate) wave_timeout: Option<HumanDuration>,
    /// Time for which each wave must stay healthy. Without it, only canaries soak.
    #[serde(default)]
    pub(crate) soak: Option<HumanDuration>,
    /// True if a command must pass after each wave. The command itself is not stored, or the store could choose it.
    #[serde(default)]
    pub(crate) has_gate: bool,
}

impl Rules {
    pub(super) fn or(self, stored: Self) -> Self {
        Self {
            waves: self.waves.or(stored.waves),
            max_failures: self.max_failures.or(stored.max_failures),
            allowed_down: self.allowed_down.or(stored.allowed_down),
            confirm: self.confirm.or(stored.confirm),
            roll_call: self.roll_call.or(stored.roll_call),
            wave_timeout: self.wave_timeout.or(stored.wave_timeout),
            soak: self.soak.or(stored.soak),
            has_gate: self.has_gate,
        }
    }

    pub(super) fn soaks_each_wave(&self) -> bool {
        self.soak.is_some_and(|time| !time.0.is_zero())
    }

    pub(super) fn watches_waves(&self) -> bool {
        self.soaks_each_wave() || self.has_gate
    }

    /// Returns the number of hosts that may be unhealthy although the rollout has not changed them.
    pub(super) fn tolerated_hosts(&self) -> usize {
        self.max_failures
            .unwrap_or(0)
            .saturating_add(self.allowed_down.unwrap_or(0))
    }

    /// Returns the time in which hosts with this tick must answer a roll call.
    pub(super) fn roll_call_timeout(&self, every: Duration) -> Duration {
        self.roll_call
            .map_or(3 * every + Duration::from_secs(30), |time| time.0)
    }

    /// Returns the time between two readings of the reports of hosts with this tick.
    pub(super) fn poll_interval(&self, every: Duration) -> Duration {
        (every.min(self.roll_call_timeout(every)) / 4).clamp(Duration::from_millis(100), Duration::from_secs(15))
    }

    pub(super) fn confirm_within(&self) -> HumanDuration {
        self.confirm.unwrap_or(HumanDuration(Duration::from_secs(60)))
    }
}

/// The state of a rollout that head and index lack.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pub(super) rules: Rules,
    /// Highest place before the latest wave.
    pub(super) closed: u32,
    /// Number of successful batches before the latest wave, by the key of the group.
    pub(super) batches: BTreeMap<String, usize>,
    /// Highest place that has ended its soak and passed the gate.
    #[serde(default)]
    pub(super) soaked: u32,
}

/// The small object that the head names.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Root {
    tables: Digest,
    records: Vec<Digest>,
    targets: Vec<Digest>,
    pub(super) checkpoint: Checkpoint,
    /// Rows that had failed at the halt, or lacked the release when it became complete. A `publish` without a change
    /// reads only the reports of the latter.
    pub(super) behind: BTreeSet<Id>,
    #[serde(default)]
    staged: Vec<Digest>,
    #[serde(default)]
    pub(super) outline: Option<Digest>,
    /// `None` up to mesos-iac 0.1.3, whose records have no [`Standing`].
    #[serde(default)]
    origins: Option<Digest>,
    #[serde(default)]
    pools: Vec<EnrolledPool>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct EnrolledPool {
    pub(crate) name: HostName,
    pub(crate) key: PublicKey,
    pub(crate) at_most: usize,
}

/// The releases that records name, by their numbers.
pub(crate) type Origins = BTreeMap<u64, ReleaseOrigin>;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ReleaseOrigin {
    pub(super) person: String,
    pub(crate) commit: Option<Commit>,
    /// Going back takes the limits of rolling updates from this object.
    pub(super) outline: Option<Digest>,
}

impl ReleaseOrigin {
    pub(super) fn of(origin: &RunOrigin) -> Self {
        Self {
            person: origin.person.clone(),
            commit: origin.commit.clone(),
            outline: None,
        }
    }
}

impl Root {
    pub(super) fn store(&self, reader: &Reader) -> Result<Digest, StoreError> {
        seal(reader, self)
    }
}

/// The data with which a release rolls out without its definition.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Outline {
    /// `None` if mesos-iac had no `promote` when it wrote the release.
    pub(super) topology: Option<Topology>,
    /// Hosts and pools that no stage of the release has selected. The set is empty if none of them is held.
    pub(super) outside: BTreeSet<HostName>,
    /// Hosts and pools that lack something of the release, and that its rollout leaves out.
    pub(super) held: BTreeSet<HostName>,
    /// The held hosts and pools that cannot go back, with the reason.
    pub(super) stranded: BTreeMap<HostName, String>,
    pub(super) removed: BTreeSet<Removal>,
    /// Digests of the definition, and of its secrets and agents.
    pub(super) survey: Option<(Mark, Mark)>,
    /// True if the rollout gives the hosts outside of the stage what was due to them before the release.
    #[serde(default)]
    pub(super) continues: bool,
    /// The limits of rolling updates for such a rollout, because those of the release are not promoted yet.
    #[serde(default)]
    pub(super) continued_topology: Option<Topology>,
    /// The options of the rollouts that a release for other hosts has interrupted.
    #[serde(default)]
    pub(super) suspended_rules: Option<Rules>,
    /// The answers of Git for earlier releases, so that `promote` needs no history.
    #[serde(default)]
    pub(super) contains_commit_of: BTreeMap<u64, bool>,
    /// Hosts that a newer commit has added. The release has nothing for them, so they are outside of every stage.
    #[serde(default)]
    pub(super) undefined: BTreeSet<HostName>,
}

impl Outline {
    pub(super) fn topology_in_force(&self) -> Option<&Topology> {
        self.continued_topology.as_ref().or(self.topology.as_ref())
    }

    /// Returns whether Git has said that the commit of the release lacks that of an earlier one.
    pub(super) fn lacks_commit_of(&self, number: u64) -> bool {
        self.contains_commit_of.get(&number) == Some(&false)
    }
}

/// Data that many hosts share.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Tables {
    /// IDs of resources, with the name of the host masked.
    pub(super) names: BTreeMap<Mark, String>,
    /// Added, changed and removed resources of each distinct change.
    pub(super) changes: BTreeMap<Mark, Vec<String>>,
    /// Sets of agents, texts and packages.
    pub(super) objects: BTreeMap<Mark, BTreeSet<Digest>>,
    /// Pairs of a resource and a resource with lasting effects, which is the same one or watches it.
    #[serde(default)]
    pub(super) lasting: BTreeSet<(Mark, Mark)>,
    /// The latest values of secrets that hosts have given up, each after the release that has replaced it.
    #[serde(default)]
    pub(super) replaced_secrets: BTreeSet<(u64, (Mark, Mark))>,
}

impl Tables {
    pub(super) fn is_resource(&self, id: Mark) -> bool {
        self.names.get(&id).is_some_and(|name| name.ends_with(']'))
    }

    /// Returns sorted names, with commas between them.
    pub(super) fn list(&self, ids: impl IntoIterator<Item = Mark>) -> String {
        let names: BTreeSet<&str> = ids
            .into_iter()
            .filter_map(|id| Some(self.names.get(&id)?.as_str()))
            .collect_tree();
        Vec::from_iter(names).join(", ")
    }

    pub(super) fn extend(&mut self, other: Self) {
        self.names.extend(other.names);
        self.changes.extend(other.changes);
        self.objects.extend(other.objects);
        self.lasting.extend(other.lasting);
        self.replaced_secrets.extend(other.replaced_secrets);
    }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct StoredBundle {
    pub(super) digest: Digest,
    pub(super) objects: Mark,
    /// The copy for approvers, and the digest of the rules that name them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) review: Option<(ApproverCopy, Mark)>,
}

/// The digests of everything in a bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    /// Name and content of each resource in the order of the catalog, and then of the other parts of the bundle.
    pub(super) parts: Vec<(Mark, Mark)>,
    /// Content of each role that needs a controller, with its triggers.
    pub(super) controlled: BTreeMap<String, Mark>,
}

/// The bundle of a host or pool.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) id: Id,
    pub(super) bundle: StoredBundle,
    pub(super) proven: Option<StoredBundle>,
    #[serde(default)]
    pub(super) standing: Standing,
    pub(super) fingerprint: Fingerprint,
    pub(super) change: Mark,
    /// Digests of the source and of the value of each secret.
    #[serde(default)]
    pub(super) secrets: Vec<(Mark, Mark)>,
    /// Orphans that the hosts remove.
    #[serde(default)]
    pub(super) prunes: BTreeSet<Mark>,
    /// Resources that earlier bundles had, and that a host may not have reported as orphans yet.
    #[serde(default)]
    pub(super) dropped: BTreeSet<Mark>,
    /// Indices of its windows in the release.
    #[serde(default)]
    pub(super) windows: Vec<usize>,
    /// True if the host is held, and no complete rollout has had this bundle.
    #[serde(default)]
    pub(super) is_unfinished: bool,
    /// True if the bundle changes a role that needs a controller, and no plan has shown that `apply` has done so.
    #[serde(default)]
    pub(super) needs_apply: bool,
}

impl Record {
    pub(super) fn new(id: Id, bundle: StoredBundle, fingerprint: Fingerprint) -> Self {
        Self {
            id,
            bundle,
            proven: None,
            standing: Standing::default(),
            fingerprint,
            change: 0,
            secrets: Vec::new(),
            prunes: BTreeSet::new(),
            dropped: BTreeSet::new(),
            windows: Vec::new(),
            is_unfinished: false,
            needs_apply: false,
        }
    }
}

/// A named host or a member.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Target {
    pub(super) name: HostName,
    pub(super) pool: Option<HostName>,
    pub(super) key: PublicKey,
    /// Equal for the hosts for which one canary stands.
    pub(super) class: Mark,
    /// True if an unfinished release has left the host without a healthy report.
    pub(super) is_suspect: bool,
    /// True if the host runs its bundle again in order to reboot.
    #[serde(default)]
    pub(super) reboots: bool,
    /// True if any stage of the release changes the host.
    #[serde(default)]
    pub(super) is_changed: bool,
}

impl Target {
    /// Returns its name in the definition.
    pub(super) fn owner(&self) -> &HostName {
        self.pool.as_ref().unwrap_or(&self.name)
    }

    pub(super) const fn reporter(&self) -> Reporter<'_> {
        Reporter {
            key: self.key,
            pool: self.pool.as_ref(),
        }
    }
}

/// The content of manifest and index.
#[derive(Default)]
pub(super) struct Manifest {
    pub(super) tables: Tables,
    /// The bundles that the rows name.
    pub(super) records: BTreeMap<HostName, Record>,
    /// The bundles that held hosts get when they are promoted.
    pub(super) staged: BTreeMap<HostName, Record>,
    pub(super) outline: Outline,
    pub(super) origins: Origins,
    pub(super) targets: Vec<Target>,
    pub(super) rows: BTreeMap<Id, Row>,
    /// A copy of [`Root::behind`].
    pub(super) behind: BTreeSet<Id>,
}

/// A manifest, and the objects that name its parts.
pub(super) type Loaded = (Manifest, (Root, Index));

/// Returns the names of the resources of a release by their marks.
pub(crate) fn read_resource_names(
    reader: &Reader,
    keys: &ReadKeys,
    release: &Release,
) -> Result<BTreeMap<Mark, String>, StoreError> {
    let root: Root = open(reader, keys, release.manifest)?;
    Ok(open::<Tables>(reader, keys, root.tables)?.names)
}

/// Returns the releases that the hosts have. A damaged manifest, and one of mesos-iac 0.1.3, has none.
pub(crate) fn read_origins(reader: &Reader, keys: &ReadKeys, release: &Release) -> Result<Origins, StoreError> {
    let origins =
        open::<Root>(reader, keys, release.manifest).and_then(|root| open_or_default(reader, keys, root.origins));
    Ok(if_intact(origins)?.unwrap_or_default())
}

/// Returns the wanted pools of a release, except those with a removed key. `None` means a manifest that is unreadable, or
/// not converted yet.
pub(crate) fn read_pools(
    reader: &Reader,
    keys: &ReadKeys,
    release: &Release,
    is_wanted: impl Fn(&EnrolledPool) -> bool,
) -> Result<Option<Vec<EnrolledPool>>, SiteError> {
    let root = if_intact(open::<Root>(reader, keys, release.manifest))?;
    let Some(Root { mut pools, .. }) = root.filter(|root| root.origins.is_some()) else {
        return Ok(None);
    };
    pools.retain(is_wanted);

    if !pools.is_empty() {
        let removals = reader.merge_removals(BTreeSet::new(), false)?;
        pools.retain(|pool| removals.iter().all(|removal| removal.row != pool.key.row_id()));
    }
    Ok(Some(pools))
}

/// Returns the hosts of a release with their keys, and its pools, except removed ones. `None` means an unreadable manifest.
pub(crate) fn read_owners(
    reader: &Reader,
    keys: &ReadKeys,
    release: &Release,
) -> Result<Option<BTreeMap<HostName, Option<PublicKey>>>, SiteError> {
    let parts = open::<Root>(reader, keys, release.manifest)
        .and_then(|root| in_parallel(&root.targets, |part| open::<Vec<Target>>(reader, keys, *part)));
    let Some(parts) = if_intact(parts)? else {
        return Ok(None);
    };
    let targets = parts.into_iter().flatten();

    let removals = reader.merge_removals(BTreeSet::new(), false)?;
    let removed: HashSet<Id> = removals.iter().map(|removal| removal.row).collect();
    let kept = targets.filter(|target| !removed.contains(&target.key.row_id()));
    let owners = kept.map(|target| (target.owner().clone(), target.pool.is_none().then_some(target.key)));
    Ok(Some(owners.collect_tree()))
}

impl Manifest {
    pub(super) fn load(
        reader: &Reader,
        keys: &ReadKeys,
        manifest: Digest,
        index: Digest,
    ) -> Result<Loaded, StoreError> {
        let root: Root = open(reader, keys, manifest)?;
        let index: Index = reader.decode(index, ObjectKind::INDEX)?;
        let records = |parts: &[Digest]| -> Result<BTreeMap<HostName, Record>, StoreError> {
            let parts = in_parallel(parts, |part| open::<Vec<(HostName, Record)>>(reader, keys, *part))?;
            Ok(parts.into_iter().flatten().collect_tree())
        };
        let targets = in_parallel(&root.targets, |part| open::<Vec<Target>>(reader, keys, *part))?;
        let manifest = Self {
            tables: open(reader, keys, root.tables)?,
            records: records(&root.records)?,
            staged: records(&root.staged)?,
            outline: open_or_default(reader, keys, root.outline)?,
            origins: open_or_default(reader, keys, root.origins)?,
            targets: targets.into_iter().flatten().collect(),
            rows: reader.rows(&index)?.into_iter().map(|row| (row.id, row)).collect_tree(),
            behind: root.behind.clone(),
        };
        match manifest
            .outline
            .topology
            .iter()
            .chain(&manifest.outline.continued_topology)
            .all(Topology::is_valid)
        {
            true => Ok((manifest, (root, index))),
            false => Err(MANIFEST.error("it names an unknown group").into()),
        }
    }

    /// Returns the record that a host or pool has once the release has reached it.
    pub(super) fn wanted(&self, name: &HostName) -> Option<&Record> {
        self.staged.get(name).or_else(|| self.records.get(name))
    }

    /// Returns the record of a host or pool, unless `next` has another key.
    pub(super) fn predecessor(&self, name: &HostName, next: &Record) -> Option<&Record> {
        self.records.get(name).filter(|old| old.id == next.id)
    }

    /// Returns a text such as `release 4 (commit 3f2a…, by anna)`.
    pub(super) fn describe(&self, number: u64) -> String {
        match self.origins.get(&number) {
            Some(ReleaseOrigin {
                person,
                commit: Some(commit),
                ..
            }) => format!("release {number} ({commit}, by {person})"),
            Some(origin) => format!("release {number} (by {})", origin.person),
            None => "an earlier release".to_owned(),
        }
    }

    /// Returns the hosts that share a group with others, and do not pull.
    pub(super) fn peers(&self) -> impl Iterator<Item = &HostName> {
        self.outline.topology_in_force().into_iter().flat_map(|topology| {
            let members = topology.memberships.iter().filter(|(_, own)| !own.groups.is_empty());
            members
                .map(|(name, _)| name)
                .filter(|name| !self.records.contains_key(*name) && !topology.pools.contains_key(*name))
        })
    }

    fn list_pools(&self, reader: &Reader) -> Vec<EnrolledPool> {
        let limits = self.outline.topology.iter().flat_map(|topology| &topology.pools);
        let pools = limits.filter_map(|(name, limit)| {
            let key = reader.pool_key(name)?;
            (self.records.get(name)?.id == key.row_id()).then(|| EnrolledPool {
                name: name.clone(),
                key,
                at_most: *limit as usize,
            })
        });
        pools.collect()
    }

    /// Stores the parts. Returns the root and an index without shards, which the caller completes and stores.
    pub(super) fn store_parts(&mut self, reader: &Reader) -> Result<(Root, Index), StoreError> {
        let records = || self.records.values().chain(self.staged.values());
        let bundles: Vec<_> = records()
            .flat_map(|record| {
                record
                    .proven
                    .iter()
                    .chain([&record.bundle])
                    .chain(record.standing.previous().map(|it| &it.bundle))
            })
            .collect();
        let listed: BTreeSet<Mark> = bundles.iter().map(|bundle| bundle.objects).collect_tree();
        let mut used: HashSet<Mark> = listed.iter().copied().collect();
        for record in records() {
            used.extend(record.standing.postponed.keys().chain([&record.change]));
            used.extend(record.standing.taken_back.iter().flat_map(|it| it.parts.keys()));
            for earlier in &record.standing.earlier {
                let parts = earlier.inserted.iter().map(|(_, part)| part).chain(&earlier.secrets);
                used.extend(parts.map(|(name, _)| name));
            }
            used.extend(
                record
                    .fingerprint
                    .parts
                    .iter()
                    .chain(&record.secrets)
                    .map(|(name, _)| name)
                    .chain(&record.prunes)
                    .chain(&record.dropped),
            );
        }
        let newest = self.origins.keys().next_back().copied();
        let releases: HashSet<u64> = records()
            .flat_map(|record| record.standing.releases())
            .chain(newest)
            .chain(self.tables.replaced_secrets.last().map(|(number, _)| *number))
            .collect();
        self.origins.retain(|number, _| releases.contains(number));
        self.tables.objects.retain(|key, _| used.contains(key));
        self.tables.changes.retain(|key, _| used.contains(key));
        self.tables.names.retain(|key, _| used.contains(key));
        self.tables
            .lasting
            .retain(|(one, other)| used.contains(one) && used.contains(other));
        let root = Root {
            tables: seal(reader, &self.tables)?,
            records: seal_in_parts(reader, &self.records.iter().collect::<Vec<_>>())?,
            targets: seal_in_parts(reader, &self.targets)?,
            checkpoint: Checkpoint::default(),
            behind: BTreeSet::new(),
            staged: seal_in_parts(reader, &self.staged.iter().collect::<Vec<_>>())?,
            outline: Some(seal(reader, &self.outline)?),
            origins: Some(seal(reader, &self.origins)?),
            pools: self.list_pools(reader),
        };
        let parts = [&root.records, &root.targets, &root.staged]
            .into_iter()
            .flatten()
            .chain([&root.tables])
            .chain(&root.outline)
            .chain(&root.origins)
            .chain(self.origins.values().flat_map(|origin| &origin.outline));
        let sets = listed.iter().filter_map(|set| self.tables.objects.get(set));
        let mut objects: Vec<Digest> = sets.flatten().chain(parts).copied().collect();
        let offered: HashSet<Digest> = self.rows.values().map(|row| row.bundle).collect();
        for bundle in &bundles {
            objects.extend(Some(bundle.digest).filter(|digest| !offered.contains(digest)));
            objects.extend(
                bundle
                    .review
                    .iter()
                    .flat_map(|(review, _)| [review.copy, review.envelope]),
            );
        }
        let lists: BTreeSet<_> = records()
            .map(|record| &record.prunes)
            .filter(|list| !list.is_empty())
            .collect_tree();
        for list in lists {
            objects.push(reader.store.put_object(&ObjectKind::ORPHANS.encode(list)?)?);
        }
        objects.sort_unstable();
        objects.dedup();
        let mut contents = Vec::new();
        for list in objects.chunks(OBJECTS_IN_LIST) {
            contents.push(reader.store.put_object(&CONTENTS.encode(&list)?)?);
        }
        Ok((
            root,
            Index {
                shards: Vec::new(),
                contents,
            },
        ))
    }
}

/// Stores the shards that `index` does not have yet, and then the index.
pub(super) fn store_index<R: Serialize + Sync>(
    reader: &Reader,
    index: &mut Index,
    rows: &BTreeMap<Id, R>,
) -> Result<Digest, StoreError> {
    let count = rows.len().isqrt() / 2 + 1;
    let mut shards = vec![Shard { rows: Vec::new() }; count];
    for (id, row) in rows {
        shards[shard_number(*id, count)].rows.push(row);
    }
    index.shards = in_parallel(&shards, |shard| -> Result<Digest, StoreError> {
        let json = ObjectKind::SHARD.encode(shard)?;
        let digest = Digest::of(&json);
        if index.shards.contains(&digest) {
            Ok(digest)
        } else {
            reader.store.put_object(&json)
        }
    })?;
    reader.store.put_object(&ObjectKind::INDEX.encode(&*index)?)
}

fn seal(reader: &Reader, value: &impl Serialize) -> Result<Digest, StoreError> {
    reader
        .store
        .put_object(&reader.keys().read.seal(MANIFEST, &MANIFEST.encode(value)?)?)
}

fn seal_in_parts<T: Serialize + Sync>(reader: &Reader, items: &[T]) -> Result<Vec<Digest>, StoreError> {
    let parts: Vec<&[T]> = items.chunks(HOSTS_IN_PART).collect();
    in_parallel(&parts, |part| seal(reader, part))
}

fn open<T: DeserializeOwned>(reader: &Reader, keys: &ReadKeys, digest: Digest) -> Result<T, StoreError> {
    Ok(MANIFEST.decode(&keys.open(MANIFEST, &reader.store.get_object(digest, MANIFEST)?)?)?)
}

pub(super) fn open_or_default<T: DeserializeOwned + Default>(
    reader: &Reader,
    keys: &ReadKeys,
    digest: Option<Digest>,
) -> Result<T, StoreError> {
    digest.map_or_else(|| Ok(T::default()), |digest| open(reader, keys, digest))
}
