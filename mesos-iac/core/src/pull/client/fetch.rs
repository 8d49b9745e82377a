//! Reads the head, the rows and the bundles of a host from the store.

use super::Result;
use super::choice::Contact;
use super::connection::REQUEST_LIMIT;
use super::directory::{BUNDLES, create_directory, list, read_intact};
use super::state::Rows;
use super::tick::Client;
use crate::pull::format::{Bundle, Digest, Index, ObjectKind, PrivateKey, Row, Shard, names};
use crate::pull::store::{Login, Store, StoreError};
use crate::state::disk;

/// Seconds by which the time of the store may vary without a change of the stored state.
const CLOCK_JITTER: u64 = 20;

impl Client<'_> {
    pub(super) fn login(&self) -> Option<&Login> {
        self.state.login.as_ref().or(self.settings.login.as_ref())
    }

    pub(super) fn store(&self) -> Box<dyn Store> {
        self.host.connect(&self.settings.address, self.login(), REQUEST_LIMIT)
    }

    /// Reads the head and, if they have changed, the key lists and the rows. Sets `contact`.
    pub(super) fn refresh(&mut self, asks_for_keys: bool) -> Result<()> {
        let store = self.store();
        if self.state.trust.keys.lacks_rules() {
            self.state.trust.keys = self.settings.keys.clone();
        }
        let signed = store.get(names::HEAD, ObjectKind::HEAD);
        self.contact = if signed.is_ok() {
            Contact::Refused
        } else {
            Contact::Unreachable
        };
        let signed = signed?;
        let has_news = asks_for_keys || !self.state.trust.knows(&signed);
        self.read_clock(has_news);
        if has_news {
            self.follow_key_lists(&*store)?;
        }
        let now = self.now();
        self.state.trust.accept(&signed, self.settings.floor, now)?;
        let index = self.state.trust.release().map(|release| release.index);
        self.state.rows.take_if(|rows| Some(rows.index) != index);
        if let Some(index) = index.filter(|_| self.state.rows.is_none()) {
            self.state.rows = Some(self.read_rows(&*store, index)?);
        }
        self.contact = Contact::Current;
        Ok(())
    }

    /// Takes the time from the store. That needs a write to a directory, which an idle tick avoids.
    fn read_clock(&mut self, has_news: bool) {
        let state = &self.state;
        let needs_time = has_news
            || state.pause.is_some()
            || state.own_row().is_some_and(|row| !row.windows.is_empty())
            || state.trust.head.as_ref().is_some_and(|head| head.expires <= self.now());
        if let Some(offset) = self.host.read_clock_offset(&self.settings.address, needs_time)
            && offset.abs_diff(state.clock_offset) > CLOCK_JITTER
        {
            self.state.clock_offset = if offset.unsigned_abs() > CLOCK_JITTER {
                offset
            } else {
                0
            };
        }
    }

    fn follow_key_lists(&mut self, store: &dyn Store) -> Result<()> {
        let keys = &mut self.state.trust.keys;
        loop {
            match store.get(&names::key_list(keys.number.saturating_add(1)), ObjectKind::KEY_LIST) {
                Err(StoreError::Missing(_) | StoreError::Denied(_)) => return Ok(()),
                signed => *keys = keys.verify_next(&signed?)?,
            }
        }
    }

    fn read_rows(&self, store: &dyn Store, digest: Digest) -> Result<Rows> {
        let index: Index = ObjectKind::INDEX.decode(&store.get_object(digest, ObjectKind::INDEX)?)?;
        let find = |key: &PrivateKey| -> Result<Option<Row>> {
            let id = key.public().row_id();
            let shard: Shard = ObjectKind::SHARD.decode(&store.get_object(index.shard_for(id)?, ObjectKind::SHARD)?)?;
            Ok(shard.rows.into_iter().find(|row| row.id == id))
        };
        let own = find(&self.keys.own)?;
        let pool = self
            .keys
            .pool
            .as_ref()
            .filter(|_| own.is_none() || self.state.bundles.installed().is_none());
        Ok(Rows {
            index: digest,
            own,
            pool: pool.map_or(Ok(None), find)?,
        })
    }

    /// Returns an object that `bundle` needs, and keeps it on disk as long as that bundle.
    pub(super) fn fetch_object(&self, bundle: Digest, digest: Digest, kind: ObjectKind) -> Result<Vec<u8>> {
        let (directory, name) = (self.directory.bundle(bundle), digest.to_string());
        if let Some(content) = read_intact(&directory.join(&name), digest) {
            return Ok(content);
        }
        let others = list(&self.directory.path.join(BUNDLES));
        let kept = others.iter().find_map(|other| read_intact(&other.join(&name), digest));
        let content = kept.map_or_else(|| self.store().get_object(digest, kind), Ok)?;
        create_directory(&directory)?;
        disk::sync_parent_directory(&directory)?;
        disk::replace_atomically(&directory.join(&name), &content)?;
        Ok(content)
    }

    pub(super) fn open_bundle(&self, digest: Digest) -> Result<Bundle> {
        let sealed = self.fetch_object(digest, digest, ObjectKind::BUNDLE)?;
        let bundle = Bundle::open(&sealed, self.keys.pool.as_ref().unwrap_or(&self.keys.own))?;
        match bundle.header.cluster == self.settings.keys.cluster && bundle.header.host == self.settings.host {
            true => Ok(bundle),
            false => Err(ObjectKind::BUNDLE.error("it belongs to another host or cluster").into()),
        }
    }

    /// Switches to the login of a new bundle if that login can read the head and store a report.
    pub(super) fn test_login(&mut self) -> Result<()> {
        let Some(login) = self.state.untested_login.clone() else {
            return Ok(());
        };
        let store = self.host.connect(&self.settings.address, Some(&login), REQUEST_LIMIT);
        let tested = match store.get(names::HEAD, ObjectKind::HEAD) {
            Ok(_) => self.send_report(&*store, false),
            Err(error) => Err(error.into()),
        };
        tested.map_err(|error| format!("cannot use the new login of the store: {error}"))?;
        let replaced = self.login().map(Login::digest);
        self.state.former_logins.extend(replaced);
        self.state.login = self.state.untested_login.take();
        Ok(())
    }
}
