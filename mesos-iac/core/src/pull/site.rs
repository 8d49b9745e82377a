//! The files from which operators know a store, and the keys that they trust. They are meant to be committed.
//!
//! They lie in `CLUSTER.pull` next to the directory of `launch`, because that one hides new files from Git.

mod hosts;
mod private;
mod removals;

pub(crate) use {private::KeyRole, removals::Removal};

use super::format::{Digest, EnrollOptions, FORMAT, FormatError, KeyList, PublicKey};
use super::store::{Address, StoreError};
use crate::words::HostName;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

const SETTINGS_FILE: &str = "site.json";
/// Default store, in the directory of the site.
pub(crate) const DEFAULT_STORE: &str = "store";

/// An error of an operator's work with a site and its store.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SiteError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The command line or a file of the site is invalid.
    #[error("{message}")]
    Usage { message: String, hint: &'static str },
    #[error("{message}")]
    Failed { message: String, hint: &'static str },
}

impl SiteError {
    pub(crate) fn usage(message: impl Into<String>, hint: &'static str) -> Self {
        Self::Usage {
            message: message.into(),
            hint,
        }
    }

    pub(crate) fn failed(message: impl Into<String>, hint: &'static str) -> Self {
        Self::Failed {
            message: message.into(),
            hint,
        }
    }
}

impl From<FormatError> for SiteError {
    fn from(error: FormatError) -> Self {
        Self::Store(error.into())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    pub(super) format: u32,
    /// False until `store init` has succeeded.
    pub(super) is_ready: bool,
    pub(crate) addresses: Addresses,
    pub(crate) sources: Sources,
    pub(super) key_lists: KeyChain,
    pub(crate) pools: BTreeMap<HostName, PoolRecord>,
    /// Written as true, and never read. With it, mesos-iac 0.1.4 keeps decisions too, and 0.1.3 refuses the site.
    #[serde(default)]
    pub(super) keeps_decisions: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Addresses {
    /// A relative path starts at the directory of the site.
    pub(crate) operators: Address,
    pub(crate) hosts: Address,
}

/// Sources of secrets, such as `env:NAME`. A key needs none on a machine that has its file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Sources {
    pub(crate) login: Option<String>,
    pub(crate) host_login: Option<String>,
    pub(crate) root_key: Option<String>,
    pub(crate) publish_key: Option<String>,
    pub(crate) read_key: Option<String>,
    /// Source with the keys of all pools, one in each line.
    pub(crate) pool_keys: Option<String>,
}

impl Sources {
    pub(crate) fn of_key(&self, role: KeyRole) -> Option<&str> {
        match role {
            KeyRole::Root => self.root_key.as_deref(),
            KeyRole::Publish => self.publish_key.as_deref(),
            KeyRole::Read => self.read_key.as_deref(),
            KeyRole::Pool => self.pool_keys.as_deref(),
            KeyRole::Approver => None,
        }
    }

    pub(crate) fn or(self, other: Self) -> Self {
        Self {
            login: self.login.or(other.login),
            host_login: self.host_login.or(other.host_login),
            root_key: self.root_key.or(other.root_key),
            publish_key: self.publish_key.or(other.publish_key),
            read_key: self.read_key.or(other.read_key),
            pool_keys: self.pool_keys.or(other.pool_keys),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PoolRecord {
    pub(crate) key: PublicKey,
    /// Replaced keys. They verify history, but prove no membership.
    pub(crate) earlier_keys: Vec<PublicKey>,
    /// Objects that join scripts download, and that `store clean` therefore keeps.
    pub(crate) join_objects: BTreeSet<Digest>,
    /// The options that `enroll --pool` has got so far.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) options: Option<EnrollOptions>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct KeyChain {
    pub(super) earlier: Vec<SignedList>,
    pub(super) current: SignedList,
}

impl KeyChain {
    pub(super) fn first(&self) -> &SignedList {
        self.earlier.first().unwrap_or(&self.current)
    }

    pub(super) fn newest_first(&self) -> impl Iterator<Item = &SignedList> {
        std::iter::once(&self.current).chain(self.earlier.iter().rev())
    }

    pub(super) fn push(&mut self, list: SignedList) {
        self.earlier.push(std::mem::replace(&mut self.current, list));
    }
}

/// A key list with a copy of its object. A host that was off needs every list, even after the store has lost one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SignedList {
    pub(super) keys: KeyList,
    object: String,
}

impl SignedList {
    pub(super) fn new(keys: KeyList, object: &[u8]) -> Self {
        Self {
            keys,
            object: BASE64.encode(object),
        }
    }

    pub(super) fn object(&self) -> Result<Vec<u8>, SiteError> {
        BASE64
            .decode(&self.object)
            .map_err(|error| invalid_file(SETTINGS_FILE.as_ref(), error))
    }
}

/// The directory with the files of one cluster. It need not exist.
#[derive(Debug, Clone)]
pub(crate) struct Site {
    pub(crate) directory: PathBuf,
    pub(crate) cluster: String,
}

impl Site {
    pub(crate) fn new(machines: &Path, cluster: &str) -> Self {
        Self {
            directory: machines.join(format!("{cluster}.pull")),
            cluster: cluster.to_owned(),
        }
    }

    /// Returns the settings of a store that is ready for use.
    pub(crate) fn settings(&self) -> Result<Settings, SiteError> {
        self.find_settings()?
            .filter(|settings| settings.is_ready)
            .ok_or_else(|| {
                let path = self.directory.join(SETTINGS_FILE);
                let message = format!("the cluster has no store: {} is missing or unfinished", path.display());
                SiteError::usage(
                    message,
                    "run `store init`, or select another directory with `--machines`",
                )
            })
    }

    /// Returns the settings, even those of an unfinished `store init`.
    pub(crate) fn find_settings(&self) -> Result<Option<Settings>, SiteError> {
        #[derive(Deserialize)]
        struct Versioned {
            format: u32,
        }
        let path = self.directory.join(SETTINGS_FILE);
        let Some(text) = read_text(&path)? else { return Ok(None) };
        let Versioned { format } = serde_json::from_str(&text).map_err(|error| invalid_file(&path, error))?;
        if format != FORMAT {
            return Err(SiteError::usage(
                format!("unknown format {format} of {}", path.display()),
                "use a newer release of mesos-iac",
            ));
        }
        let settings: Settings = serde_json::from_str(&text).map_err(|error| invalid_file(&path, error))?;
        let Addresses { operators, hosts } = &settings.addresses;
        operators
            .check()
            .and(hosts.check())
            .map_err(|error| invalid_file(&path, error))?;
        match &settings.key_lists.current.keys.cluster {
            cluster if *cluster == self.cluster => Ok(Some(settings)),
            cluster => Err(invalid_file(&path, format!("it belongs to the cluster {cluster:?}"))),
        }
    }

    /// Changes the latest settings under a lock, and returns them.
    pub(crate) fn update_settings(&self, change: impl FnOnce(&mut Settings)) -> Result<Settings, SiteError> {
        let _lock = self.lock()?;
        let mut settings = self.settings()?;
        change(&mut settings);
        self.save_settings(&settings).map(|()| settings)
    }

    /// Returns the record of a pool, and makes its key at the first call.
    pub(crate) fn ensure_pool(&self, name: &HostName) -> Result<PoolRecord, SiteError> {
        let _lock = self.lock()?;
        let mut settings = self.settings()?;
        if let Some(pool) = settings.pools.get(name) {
            return Ok(pool.clone());
        }
        let pool = PoolRecord {
            key: self.create_key(KeyRole::Pool)?.public(),
            earlier_keys: Vec::new(),
            join_objects: BTreeSet::new(),
            options: None,
        };
        settings.pools.insert(name.clone(), pool.clone());
        self.save_settings(&settings).map(|()| pool)
    }

    /// Writes the settings. The caller holds the lock.
    pub(super) fn save_settings(&self, settings: &Settings) -> Result<(), SiteError> {
        let path = self.directory.join(SETTINGS_FILE);
        let settings = Settings {
            keeps_decisions: true,
            ..settings.clone()
        };
        let json = serde_json::to_string_pretty(&settings).map_err(|error| invalid_file(&path, error))?;
        self.write(&path, &(json + "\n"), 0o666)
    }

    /// Returns the address at which this machine reaches the store.
    pub(crate) fn store_address(&self, addresses: &Addresses) -> Address {
        match &addresses.operators {
            Address::Directory(path) => Address::Directory(self.directory.join(path)),
            address => address.clone(),
        }
    }
}

/// Returns a text without its byte order mark, or `None` if the file is missing.
fn read_text(path: &Path) -> Result<Option<String>, SiteError> {
    match crate::text::read_text(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(file_error("read", path, &error)),
    }
}

fn file_error(action: &str, path: &Path, error: &io::Error) -> SiteError {
    SiteError::failed(
        format!("cannot {action} {}: {error}", path.display()),
        "check the path, its permissions and the free space",
    )
}

fn invalid_file(path: &Path, reason: impl Display) -> SiteError {
    SiteError::usage(
        format!("invalid file {}: {reason}", path.display()),
        "correct the file, or restore it from Git or from a backup",
    )
}
