//! Sets up a store, or changes how it is reached.
//!
//! The site is saved before its keys enter the store. After a kill, the next run thus recognizes the store as its own.

use super::probe::{probe_conditional_writes, probe_host_login};
use crate::pull::format::{FORMAT, Head, KeyList, ObjectKind, PrivateKey, PublicKey, Version, names};
use crate::pull::reader::Reader;
use crate::pull::site::{Addresses, KeyChain, KeyRole, Settings, SignedList, Site, SiteError, Sources};
use crate::pull::store::{
    Address, Login, OperatorStore, Store as _, StoreError, StoreOptions, create_directory_store, if_intact,
    is_temporary,
};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

const MOVE_HINT: &str = "to move a store, copy all its objects to the new address first; to start again with new keys, \
                         delete the directory CLUSTER.pull in `.machines`, and run `store init`, `enroll` and `publish`";

pub(crate) struct InitRequest {
    pub(crate) addresses: Addresses,
    pub(crate) sources: Sources,
    pub(crate) options: StoreOptions,
    pub(crate) host_login: Option<Login>,
    /// Keys from the sources on the command line. A new site uses the first of each role, and makes the others.
    pub(crate) keys: Vec<(KeyRole, PrivateKey)>,
}

impl InitRequest {
    fn keys_of(&self, role: KeyRole) -> impl Iterator<Item = &PrivateKey> {
        self.keys
            .iter()
            .filter(move |(other, _)| *other == role)
            .map(|(_, key)| key)
    }
}

pub(crate) fn init(site: &Site, request: &InitRequest) -> Result<Reader, SiteError> {
    let _lock = site.lock()?;
    let existing = site.find_settings()?;
    let is_ready = existing.as_ref().is_some_and(|settings| settings.is_ready);
    let address = site.store_address(&request.addresses);
    if let (Address::Directory(root), false) = (&address, is_ready) {
        create_directory_store(root)?;
    }
    if let (Address::Directory(root), Some(old)) = (&address, existing.as_ref().filter(|_| is_ready))
        && old.addresses.operators != request.addresses.operators
        && !root.join(names::HEAD).exists()
    {
        return Err(SiteError::usage(
            format!("{address} does not contain the store of the cluster"),
            MOVE_HINT,
        ));
    }
    let store = OperatorStore::connect(&address, request.options.clone())?;
    let first_list = if_intact(store.get(&names::key_list(1), ObjectKind::KEY_LIST))?;
    let own_list = existing
        .as_ref()
        .map(|settings| settings.key_lists.first().object())
        .transpose()?;
    let is_new = !is_ready && (own_list.is_none() || own_list != first_list);
    if is_new {
        require_empty(&store, &address)?;
    }
    if !is_ready {
        probe_conditional_writes(&store)?;
    }
    let (key_lists, pools) = match existing {
        Some(settings) => (settings.key_lists, settings.pools),
        None => (create_keys(site, request)?, BTreeMap::new()),
    };
    let settings = Settings {
        format: FORMAT,
        is_ready,
        addresses: request.addresses.clone(),
        sources: request.sources.clone(),
        key_lists,
        pools,
        keeps_decisions: true,
    };
    let mut reader = Reader::open(site.clone(), settings, store)?;
    check_given_keys(&reader, request)?;
    if is_ready {
        // Only the head shows that a new address leads to the same store.
        reader.head().map_err(|error| match error {
            SiteError::Failed { message, .. } if own_list != first_list => SiteError::usage(message, MOVE_HINT),
            error => error,
        })?;
        probe_conditional_writes(&reader.store)?;
        restore_key_lists(&reader)?;
    } else {
        site.save_settings(&reader.settings)?;
        if is_new {
            reader
                .store
                .put_if(&names::key_list(1), &reader.chain.first().object()?, None)?;
        }
        write_first_head(&reader, request)?;
    }
    probe_host_login(&reader, request.host_login.as_ref())?;
    reader.settings.is_ready = true;
    reader.settings.key_lists = reader.chain.clone();
    site.save_settings(&reader.settings).map(|()| reader)
}

/// Refuses the store of another site, and any other data, which `store clean` might delete.
fn require_empty(store: &OperatorStore, address: &Address) -> Result<(), SiteError> {
    let mut result = Ok(());
    let listed = store.list("", |entry| {
        if is_temporary(&entry.name) || crate::os::is_finder_file(&entry.name) {
            return ControlFlow::Continue(());
        }
        result = Err(SiteError::usage(
            format!(
                "cannot set up {address}: it is not empty, and contains {:?}",
                entry.name
            ),
            "use an empty directory or prefix; if the store belongs to this cluster, get its site.json from Git",
        ));
        ControlFlow::Break(())
    });
    if matches!((&listed, address), (Err(StoreError::Missing(_)), Address::S3 { .. })) {
        return Err(SiteError::usage(
            format!("cannot list {address}: HTTP status 404"),
            "check that `--endpoint` has the host and port of the S3 API, and that the bucket exists",
        ));
    }
    listed?;
    result
}

fn create_keys(site: &Site, request: &InitRequest) -> Result<KeyChain, SiteError> {
    let key = |role| {
        request
            .keys_of(role)
            .next()
            .cloned()
            .map_or_else(|| site.create_key(role), Ok)
    };
    let root = key(KeyRole::Root)?;
    let keys = KeyList {
        format: FORMAT,
        cluster: site.cluster.clone(),
        number: 1,
        root: root.public(),
        publish: key(KeyRole::Publish)?.public(),
        read: key(KeyRole::Read)?.public(),
        approvals: None,
    };
    if keys.root == keys.publish || keys.root == keys.read || keys.publish == keys.read {
        return Err(SiteError::usage(
            "invalid keys: the root, publish and read keys must differ",
            "omit the options, so that `store init` makes the keys",
        ));
    }
    let object = keys.sign(&root, &root)?;
    Ok(KeyChain {
        earlier: Vec::new(),
        current: SignedList::new(keys, &object),
    })
}

/// Refuses to record a wrong source, because the user may delete the file of the key next.
fn check_given_keys(reader: &Reader, request: &InitRequest) -> Result<(), SiteError> {
    const HINT: &str = "copy the key to that source; `store rotate` replaces a key";
    let lacks = |role: KeyRole, public: PublicKey| {
        request.keys_of(role).next().is_some() && request.keys_of(role).all(|key| key.public() != public)
    };
    for (name, pool) in &reader.settings.pools {
        if lacks(KeyRole::Pool, pool.key) {
            let message = format!("the source in `--pool-keys` lacks the current key of the pool {name}");
            return Err(SiteError::usage(message, HINT));
        }
    }
    let keys = reader.keys();
    for (role, public) in [
        (KeyRole::Root, keys.root),
        (KeyRole::Publish, keys.publish),
        (KeyRole::Read, keys.read),
    ] {
        if lacks(role, public) {
            return Err(SiteError::usage(
                format!("the source in `--{role}-key` lacks the current {role} key"),
                HINT,
            ));
        }
    }
    Ok(())
}

fn write_first_head(reader: &Reader, request: &InitRequest) -> Result<(), SiteError> {
    if reader.store.stat(names::HEAD)?.is_some() {
        return reader.head().map(drop);
    }
    let public = reader.keys().publish;
    let given = request
        .keys_of(KeyRole::Publish)
        .find(|key| key.public() == public)
        .cloned();
    let key = given.or(reader.site.find_key(KeyRole::Publish, public)?);
    let key = key.ok_or_else(|| SiteError::usage("missing publish key", "name its source with `--publish-key`"))?;
    reader.store_head(&reader.advance(empty_head(reader)), &key, |signed| {
        reader.store.put_if(names::HEAD, signed, None).map(drop)
    })
}

pub(super) fn empty_head(reader: &Reader) -> Head {
    Head {
        format: FORMAT,
        cluster: reader.site.cluster.clone(),
        version: Version::default(),
        written: 0,
        expires: 0,
        release: None,
        pauses: BTreeMap::new(),
        freeze: None,
        decided: None,
    }
}

/// Writes the key lists that are missing or damaged in the store.
pub(super) fn restore_key_lists(reader: &Reader) -> Result<(), SiteError> {
    for list in reader.chain.newest_first() {
        let (name, object) = (names::key_list(list.keys.number), list.object()?);
        if if_intact(reader.store.get(&name, ObjectKind::KEY_LIST))?.as_ref() != Some(&object) {
            reader.store.put(&name, &object)?;
        }
    }
    Ok(())
}
