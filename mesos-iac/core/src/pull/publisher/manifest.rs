//! The manifest, from which any publisher can compare a definition with a release, or continue its rollout.
//!
//! It is sealed to the read key. Its digests are keyed by the publish key, so that a reader cannot guess a secret.

use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, Id, Index, ObjectKind, PublicKey, Release, Row, Shard, shard_number};
use crate::pull::reader::{CONTENTS, Reader, reports::ReadKeys};
use crate::pull::store::{Store as _, StoreError, in_parallel};
use crate::words::{HostName, HumanDuration};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const MANIFEST: ObjectKind = ObjectKind::new("manifest", 256 << 20);
const HOSTS_IN_PART: usize = 1000;
const OBJECTS_IN_LIST: usize = 500_000;

/// The first 8 bytes of a digest.
pub(super) type Mark = u64;

pub(super) fn mark(digest: Digest) -> Mark {
    Mark::from_be_bytes(std::array::from_fn(|index| digest.0[index]))
}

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
        }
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
}

impl Root {
    pub(super) fn store(&self, reader: &Reader) -> Result<Digest, StoreError> {
        seal(reader, self)
    }
}

/// Data that many hosts share.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Tables {
    /// IDs of resources, with the name of the host masked.
    pub(super) names: BTreeMap<Mark, String>,
    /// Added, changed and removed resources of each distinct change.
    pub(super) changes: BTreeMap<Mark, Vec<String>>,
    /// Sets of agents, texts and packages.
    pub(super) objects: BTreeMap<Mark, BTreeSet<Digest>>,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct StoredBundle {
    pub(super) digest: Digest,
    pub(super) objects: Mark,
}

/// The digests of everything in a bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Fingerprint {
    /// Name and content of each resource in the order of the catalog, and then of the other parts of the bundle.
    pub(super) parts: Vec<(Mark, Mark)>,
    /// Content of each role that needs a controller, with its triggers.
    pub(super) controlled: BTreeMap<String, Mark>,
}

impl Fingerprint {
    pub(super) fn mark(&self) -> Mark {
        let marks = self.parts.iter().flat_map(|part| <[Mark; 2]>::from(*part));
        mark(Digest::of(&marks.flat_map(Mark::to_be_bytes).collect::<Vec<u8>>()))
    }
}

/// The bundle that a host or pool had before the current rollout, and before the unfinished ones that led to it.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct FormerBundle {
    pub(super) bundle: StoredBundle,
    pub(super) fingerprint: Mark,
    /// Time from which no head names the bundle.
    pub(super) replaced: u64,
}

/// The bundle of a host or pool.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) id: Id,
    pub(super) bundle: StoredBundle,
    pub(super) proven: Option<StoredBundle>,
    pub(super) former: Option<FormerBundle>,
    pub(super) fingerprint: Fingerprint,
    pub(super) change: Mark,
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
}

impl Target {
    /// Returns its name in the definition.
    pub(super) fn owner(&self) -> &HostName {
        self.pool.as_ref().unwrap_or(&self.name)
    }
}

/// The content of manifest and index.
#[derive(Default)]
pub(super) struct Manifest {
    pub(super) tables: Tables,
    pub(super) records: BTreeMap<HostName, Record>,
    pub(super) targets: Vec<Target>,
    pub(super) rows: BTreeMap<Id, Row>,
    /// Rows that have halted the rollout. Their last reports may still look healthy.
    pub(super) failed: BTreeSet<Id>,
}

/// A manifest, and the objects that name its parts.
pub(super) type Loaded = (Manifest, (Root, Index));

impl Manifest {
    pub(super) fn load(reader: &Reader, keys: &ReadKeys, release: &Release) -> Result<Loaded, StoreError> {
        let root: Root = open(reader, keys, release.manifest)?;
        let index: Index = reader.decode(release.index, ObjectKind::INDEX)?;
        let records = in_parallel(&root.records, |part| {
            open::<Vec<(HostName, Record)>>(reader, keys, *part)
        })?;
        let targets = in_parallel(&root.targets, |part| open::<Vec<Target>>(reader, keys, *part))?;
        let manifest = Self {
            tables: open(reader, keys, root.tables)?,
            records: records.into_iter().flatten().collect_tree(),
            targets: targets.into_iter().flatten().collect(),
            rows: reader.rows(&index)?.into_iter().map(|row| (row.id, row)).collect_tree(),
            failed: if release.halted.is_some() {
                root.behind.clone()
            } else {
                BTreeSet::new()
            },
        };
        Ok((manifest, (root, index)))
    }

    /// Stores the parts. Returns the root and an index without shards, which the caller completes and stores.
    pub(super) fn store_parts(&mut self, reader: &Reader) -> Result<(Root, Index), StoreError> {
        let bundles = self
            .records
            .values()
            .flat_map(|record| record.proven.into_iter().chain([record.bundle]));
        let listed: BTreeSet<Mark> = bundles.map(|bundle| bundle.objects).collect_tree();
        let former = self
            .records
            .values()
            .filter_map(|record| Some(record.former?.bundle.objects));
        let used: BTreeSet<Mark> = former
            .chain(listed.iter().copied())
            .chain(self.records.values().map(|record| record.change))
            .collect_tree();
        self.tables.objects.retain(|key, _| used.contains(key));
        self.tables.changes.retain(|key, _| used.contains(key));
        let root = Root {
            tables: seal(reader, &self.tables)?,
            records: seal_in_parts(reader, &self.records.iter().collect::<Vec<_>>())?,
            targets: seal_in_parts(reader, &self.targets)?,
            checkpoint: Checkpoint::default(),
            behind: BTreeSet::new(),
        };
        let parts = root.records.iter().chain(&root.targets).chain([&root.tables]);
        let sets = listed.iter().filter_map(|set| self.tables.objects.get(set));
        let mut objects: Vec<Digest> = sets.flatten().chain(parts).copied().collect();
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
pub(super) fn store_index(reader: &Reader, index: &mut Index, rows: &BTreeMap<Id, Row>) -> Result<Digest, StoreError> {
    let count = rows.len().isqrt() / 2 + 1;
    let mut shards = vec![Shard::default(); count];
    for row in rows.values() {
        shards[shard_number(row.id, count)].rows.push(row.clone());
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
