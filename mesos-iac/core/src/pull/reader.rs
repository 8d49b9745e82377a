//! An operator's verified view of a store: key lists, head and index. It also writes the next head.

pub(crate) mod approvals;
mod reasons;
mod removals;
pub(crate) mod reports;
pub(crate) mod runs;
pub(crate) mod scope;

use super::format::{
    Digest, HEAD_LIFETIME, Head, Index, KeyList, ObjectKind, PrivateKey, PublicKey, Row, Shard, Version, names,
};
use super::site::{KeyChain, Settings, SignedList, Site, SiteError};
use super::store::{OperatorStore, Store as _, StoreError, Tag, if_intact, in_parallel};
use crate::state::history::RunOrigin;
use serde::de::DeserializeOwned;
use std::ops::ControlFlow;

/// The kind of the objects in [`Index::contents`], which are JSON arrays of digests.
pub(crate) const CONTENTS: ObjectKind = ObjectKind::new("list of objects", 64 << 20);

const REPAIR_HINT: &str = "repeat an interrupted `store rotate`; if the store was damaged or restored from a backup, \
                           run `store rotate publish` and then `publish`";

/// Number of times that a write of the head is repeated because another command was faster.
pub(super) const MAX_CONFLICTS: usize = 20;

/// End of the name of a copy whose head has [`Head::decided`].
const DECISION_SUFFIX: &str = "-decision";

/// A verified head, and the condition for replacing it.
#[derive(Debug, Clone)]
pub(crate) struct CurrentHead {
    pub(crate) head: Head,
    pub(super) tag: Tag,
}

pub(crate) struct Reader {
    pub(crate) site: Site,
    pub(crate) settings: Settings,
    pub(crate) store: OperatorStore,
    /// Key lists of the site, and their successors in the store.
    pub(super) chain: KeyChain,
}

impl Reader {
    /// Follows the key lists from the newest one that the site trusts.
    pub(crate) fn open(site: Site, settings: Settings, store: OperatorStore) -> Result<Self, SiteError> {
        let mut reader = Self {
            chain: settings.key_lists.clone(),
            site,
            settings,
            store,
        };
        while let Some(next) = reader.next_key_list()? {
            reader.chain.push(next);
        }
        Ok(reader)
    }

    /// Reads the successor of the current list. A forged one counts as missing, so that it cannot block a rotation.
    pub(super) fn next_key_list(&self) -> Result<Option<SignedList>, StoreError> {
        let name = names::key_list(self.keys().number.saturating_add(1));
        let object = if_intact(self.store.get(&name, ObjectKind::KEY_LIST))?;
        Ok(object.and_then(|object| Some(SignedList::new(self.keys().verify_next(&object).ok()?, &object))))
    }

    pub(crate) const fn keys(&self) -> &KeyList {
        &self.chain.current.keys
    }

    /// Returns the replaced read keys, newest first.
    pub(crate) fn earlier_read_keys(&self) -> Vec<PublicKey> {
        let mut keys: Vec<_> = self.chain.newest_first().map(|list| list.keys.read).collect();
        keys.dedup();
        keys.split_off(1)
    }

    /// Reads the head. It may have expired, but it is not older than any head that this machine has seen.
    pub(crate) fn head(&self) -> Result<CurrentHead, SiteError> {
        self.head_signed_by(|keys| keys == self.keys())
    }

    pub(super) fn head_signed_by(&self, is_trusted: impl Fn(&KeyList) -> bool) -> Result<CurrentHead, SiteError> {
        // Another process may record a newer head during the request.
        let seen = self.site.seen(&self.chain);
        let refused = |reason: &str| SiteError::failed(format!("invalid head in the store: {reason}"), REPAIR_HINT);
        let found = if_intact(self.store.get_tagged(names::HEAD, ObjectKind::HEAD))?;
        let (signed, tag) = found.ok_or_else(|| refused("it is missing or too large"))?;
        let head = match self.verify_with_any_list(&signed) {
            Some((keys, head)) if is_trusted(keys) => head,
            Some((keys, _)) => return Err(refused(&format!("it belongs to the replaced key list {}", keys.number))),
            None if self.next_key_list()?.is_some() => return Err(StoreError::Conflict("the keys".into()).into()),
            None => self
                .keys()
                .verify_head(&signed)
                .map_err(|error| SiteError::failed(error.to_string(), REPAIR_HINT))?,
        };
        if head.version < seen {
            return Err(refused(&format!(
                "it has {}, but this machine has seen {seen}",
                head.version
            )));
        }
        self.site.record_seen(&self.chain, head.version);
        Ok(CurrentHead { head, tag })
    }

    pub(super) fn verify_with_any_list(&self, signed: &[u8]) -> Option<(&KeyList, Head)> {
        self.chain
            .newest_first()
            .find_map(|list| Some((&list.keys, list.keys.verify_head(signed).ok()?)))
    }

    /// Replaces `current` if the store still has it. `change` gets a head with the next step, a new expiry, and
    /// without the pauses that have ended.
    pub(crate) fn write_head(
        &self,
        current: &CurrentHead,
        key: &PrivateKey,
        change: impl FnOnce(&mut Head),
    ) -> Result<CurrentHead, SiteError> {
        let mut head = self.advance(current.head.clone());
        change(&mut head);
        if head.version <= current.head.version {
            return Err(SiteError::failed("invalid head: its version cannot grow", REPAIR_HINT));
        }
        let tag = self.store_head(&head, key, |signed| {
            self.store.put_if(names::HEAD, signed, Some(&current.tag))
        })?;
        Ok(CurrentHead { head, tag })
    }

    pub(super) fn advance(&self, mut head: Head) -> Head {
        let now = super::now();
        head.version.keys = self.keys().number;
        head.version.step = head.version.step.saturating_add(1);
        (head.written, head.expires) = (now, now + HEAD_LIFETIME);
        head.decided = None;
        head.pauses.retain(|_, pause| pause.until > now);
        head.freeze.take_if(|freeze| freeze.until <= now);
        for window in head.release.iter_mut().flat_map(|release| &mut release.course.windows) {
            window.renew(now);
        }
        head
    }

    /// Signs a head, writes it with `put`, and records it here and in the log.
    pub(super) fn store_head<T>(
        &self,
        head: &Head,
        key: &PrivateKey,
        put: impl FnOnce(&[u8]) -> Result<T, StoreError>,
    ) -> Result<T, SiteError> {
        let signed = key.sign(ObjectKind::HEAD, &ObjectKind::HEAD.encode(head)?)?;
        self.keys().verify_head(&signed)?;
        let result = put(&signed)?;
        self.site.record_seen(&self.chain, head.version);
        let Version { keys, release, step } = head.version;
        let suffix = if head.decided.is_some() { DECISION_SUFFIX } else { "" };
        let name = format!("{}{keys:04}-{release:08}-{step:010}{suffix}", names::LOG);
        if let Err(error) = self.store.put(&name, &signed) {
            self.store.warn(&format!(
                "the new head is in force, but the log lacks its copy: {error}"
            ));
        }
        Ok(result)
    }

    /// Returns the beginnings and ends of halts, freezes and pauses, and the uses of `--undo`, from the log.
    pub(crate) fn decisions(&self) -> Result<Vec<RunOrigin>, StoreError> {
        let mut copies = Vec::new();
        self.store.list(names::LOG, |entry| {
            copies.extend(entry.name.ends_with(DECISION_SUFFIX).then_some(entry.name));
            ControlFlow::Continue(())
        })?;

        let decisions = in_parallel(&copies, |name| {
            let signed = if_intact(self.store.get(name, ObjectKind::HEAD));
            signed.map(|signed| self.verify_with_any_list(&signed?)?.1.decided)
        })?;
        Ok(decisions.into_iter().flatten().collect())
    }

    /// Reads an object in plain JSON, such as the index.
    pub(crate) fn decode<T: DeserializeOwned>(&self, digest: Digest, kind: ObjectKind) -> Result<T, StoreError> {
        Ok(kind.decode(&self.store.get_object(digest, kind)?)?)
    }

    pub(crate) fn rows(&self, index: &Index) -> Result<Vec<Row>, StoreError> {
        self.rows_of(index)
    }

    /// Reads the rows of an index whose shards have another type of row, such as grants.
    fn rows_of<R: DeserializeOwned + Send>(&self, index: &Index) -> Result<Vec<R>, StoreError> {
        let shards = in_parallel(&index.shards, |digest| {
            self.decode::<Shard<R>>(*digest, ObjectKind::SHARD)
        })?;
        Ok(shards.into_iter().flat_map(|shard| shard.rows).collect())
    }
}

/// Renews the latest head with a change that leaves its release alone, even during a rollout.
pub(crate) fn amend_head(reader: &Reader, key: &PrivateKey, change: impl Fn(&mut Head)) -> Result<Head, SiteError> {
    for _ in 0..MAX_CONFLICTS {
        match reader.write_head(&reader.head()?, key, &change) {
            Err(SiteError::Store(StoreError::Conflict(_))) => {}
            written => {
                let head = written?.head;
                let stored = reader.store.stat(names::HEAD)?;
                return refuse_late_clock(stored.map_or(0, |entry| entry.time)).map(|()| head);
            }
        }
    }
    Err(StoreError::Conflict("the release".to_owned()).into())
}

/// Fails if a head from this machine has expired at `time`, which comes from the store or from hosts.
pub(super) fn refuse_late_clock(time: u64) -> Result<(), SiteError> {
    match time < crate::pull::now() + HEAD_LIFETIME {
        true => Ok(()),
        false => Err(SiteError::failed(
            "hosts refuse each head from this machine as expired: its clock is at least 30 days behind",
            "set the clock, and run the command again",
        )),
    }
}
