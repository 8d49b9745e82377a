//! Replaces keys.
//!
//! The order is: the file of the new key, the key list, the head, the site. After a kill, the same command starts from
//! the newest list in the store, and replaces the key once more.

use super::init::{empty_head, restore_key_lists};
use crate::pull::format::{
    ApprovalRules, DAY, FORMAT, FORMAT_WITH_APPROVALS, Head, KeyList, ObjectKind, PrivateKey, PublicKey, names,
};
use crate::pull::reader::{CurrentHead, Reader};
use crate::pull::site::{KeyRole, SignedList, Site, SiteError};
use crate::pull::store::{Store as _, StoreError};
use crate::words::HostName;

/// Number of times that a rotation reads the head again because a publisher has changed it.
const MAX_CONFLICTS: usize = 5;

#[derive(Clone, Copy)]
pub(crate) enum Rotation<'k> {
    Root {
        publish: &'k PrivateKey,
    },
    Read {
        publish: &'k PrivateKey,
    },
    /// A thief of the old key may have written the release, so the new key signs it only on request.
    Publish {
        keeps_release: bool,
    },
}

/// Returns the new key and the new head.
pub(crate) fn rotate_key(
    reader: &mut Reader,
    root: &PrivateKey,
    rotation: Rotation<'_>,
) -> Result<(PublicKey, Head), SiteError> {
    // Refuse a bad head before anything changes.
    let kept = head_to_keep(reader, rotation)?;
    let mut keys = KeyList {
        number: reader.keys().number.saturating_add(1),
        ..reader.keys().clone()
    };
    let (role, slot) = match rotation {
        Rotation::Root { .. } => (KeyRole::Root, &mut keys.root),
        Rotation::Read { .. } => (KeyRole::Read, &mut keys.read),
        Rotation::Publish { .. } => (KeyRole::Publish, &mut keys.publish),
    };
    let new = reader.site.create_key(role)?;
    *slot = new.public();
    let (new_root, publish) = match rotation {
        Rotation::Root { publish } => (&new, publish),
        Rotation::Read { publish } => (root, publish),
        Rotation::Publish { .. } => (root, &new),
    };
    append_key_list(reader, &keys.sign(new_root, root)?)?;
    Ok((new.public(), sign_head_anew(reader, kept, publish, rotation)?))
}

/// Puts a key list with other rules of approvals into force.
pub(crate) fn set_approval_rules(
    reader: &mut Reader,
    root: &PrivateKey,
    publish: &PrivateKey,
    approvals: Option<ApprovalRules>,
) -> Result<Head, SiteError> {
    // The head stays, as it does for a new read key.
    let rotation = Rotation::Read { publish };
    let kept = head_to_keep(reader, rotation)?;
    let keys = KeyList {
        format: if approvals.is_some() {
            FORMAT_WITH_APPROVALS
        } else {
            FORMAT
        },
        number: reader.keys().number.saturating_add(1),
        approvals,
        ..reader.keys().clone()
    };
    append_key_list(reader, &keys.sign(root, root)?)?;
    sign_head_anew(reader, kept, publish, rotation)
}

/// Writes the first head of a new key list, and records that list in the site.
fn sign_head_anew(
    reader: &mut Reader,
    mut kept: Option<CurrentHead>,
    publish: &PrivateKey,
    rotation: Rotation<'_>,
) -> Result<Head, SiteError> {
    let mut conflicts = 0;
    let head = loop {
        let Some(current) = &kept else {
            break withdraw_release(reader, publish)?;
        };
        match reader.write_head(current, publish, |_| {}) {
            Err(SiteError::Store(StoreError::Conflict(_))) if conflicts < MAX_CONFLICTS => conflicts += 1,
            written => break written?.head,
        }
        kept = head_to_keep(reader, rotation)?;
    };
    reader.settings = reader
        .site
        .update_settings(|settings| settings.key_lists = reader.chain.clone())?;
    Ok(head)
}

/// Reads the head, which after an interrupted rotation still belongs to the list that the site names.
fn head_to_keep(reader: &Reader, rotation: Rotation<'_>) -> Result<Option<CurrentHead>, SiteError> {
    let is_recent = |keys: &KeyList| keys.number >= reader.settings.key_lists.current.keys.number;
    match rotation {
        Rotation::Publish { keeps_release } => keeps_release.then(|| reader.head_signed_by(is_recent)).transpose(),
        Rotation::Root { publish } | Rotation::Read { publish } => reader
            .head_signed_by(|keys| is_recent(keys) && keys.publish == publish.public())
            .map(Some),
    }
}

fn append_key_list(reader: &mut Reader, object: &[u8]) -> Result<(), SiteError> {
    let keys = reader.keys().verify_next(object)?;
    restore_key_lists(reader)?;
    let name = names::key_list(keys.number);
    match reader.store.put_if(&name, object, None) {
        Err(StoreError::Conflict(_)) if reader.next_key_list()?.is_none() => reader.store.put(&name, object)?,
        written => drop(written?),
    }
    reader.chain.push(SignedList::new(keys, object));
    Ok(())
}

/// Writes a head without a release. The write has no condition, so that a thief cannot make it fail.
fn withdraw_release(reader: &Reader, key: &PrivateKey) -> Result<Head, SiteError> {
    let mut head = match reader.head_signed_by(|_| true) {
        Ok(current) => Head {
            release: None,
            ..current.head
        },
        Err(SiteError::Failed { .. }) => Head {
            version: reader.site.seen(&reader.chain),
            ..empty_head(reader)
        },
        Err(error) => return Err(error),
    };
    // A thief may have used up the counters or the space. The new key list alone makes the version greater.
    if head.version.release.max(head.version.step) > u32::MAX.into() {
        (head.version.release, head.version.step) = (0, 0);
    }
    head = reader.advance(head);
    head.pauses.retain(|_, pause| pause.until <= head.written + 8 * DAY);
    head.freeze
        .take_if(|freeze| freeze.author.len() + freeze.reason.len() > 4096);
    if !ObjectKind::HEAD
        .encode(&head)
        .is_ok_and(|json| json.len() < ObjectKind::HEAD.max_bytes - 4096)
    {
        reader
            .store
            .warn("all pauses end, because they leave no space for a release");
        head.pauses.clear();
    }
    reader.store_head(&head, key, |signed| reader.store.put(names::HEAD, signed))?;
    Ok(head)
}

/// Gives a pool a new key. No member gets it from the store, because the stolen one would get it too.
pub(crate) fn rotate_pool(site: &Site, name: &HostName) -> Result<PublicKey, SiteError> {
    let _lock = site.lock()?;
    let mut settings = site.settings()?;
    let pool = settings.pools.get_mut(name).ok_or_else(|| {
        SiteError::usage(
            format!("unknown key or pool {name}"),
            "name `root`, `publish`, `read`, `login`, or a pool of `enroll --pool`",
        )
    })?;
    let key = site.create_key(KeyRole::Pool)?.public();
    site.add_removals(&[(name, pool.key)])?;
    pool.earlier_keys.push(std::mem::replace(&mut pool.key, key));
    pool.join_objects.clear();
    site.save_settings(&settings).map(|()| key)
}
