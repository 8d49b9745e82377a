//! The machine directory, which is the local state of `launch`. It stores the records of launched machines, their
//! initial host keys (seeds), and the files of providers.

use super::error::{MachineError, Result, file_error};
use super::spec::provider_name;
use super::tool::Tool;
use super::{Addresses, MachineSpec, Provider, Seed};
use crate::atomic_file::{self, PRIVATE};
use crate::collect::CollectTree as _;
use crate::file_lock::FileLock;
use crate::model::{Cluster, Fingerprint, HostView, check_address, hex};
use crate::os;
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

const FORMAT_VERSION: u32 = 1;
const RECORDS_FILE: &str = "machines.json";
/// Name of the file that contains the random ID of the machine directory. This file also serves as the lock file.
const ID_FILE: &str = "machines.id";
/// Name of a marker file that shows that `RECORDS_FILE` has been written. Git tracks `RECORDS_FILE`, so switching
/// branches can remove it, but Git ignores the marker. A marker without `RECORDS_FILE` therefore means that the records
/// were lost.
const LAUNCHED_MARKER: &str = "launched";

/// The stored state of one machine. The machine exists, or a provider may have started to create it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(super) spec: MachineSpec,
    /// Addresses that the provider reported. `None` until the provider has finished creating the machine.
    pub(super) addresses: Option<Addresses>,
    pub(super) key: KeyState,
}

/// Progress in replacing a machine's seeded (initial) SSH host key with a key that the machine generates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum KeyState {
    /// The machine still uses the initial host key that `launch` generated.
    Seeded(PinnedFingerprint),
    /// The machine has generated its own key, but may still use the seeded one.
    Replacing {
        seeded: PinnedFingerprint,
        own: PinnedFingerprint,
    },
    /// The machine uses the key that it generated.
    Own(PinnedFingerprint),
}

/// A host key fingerprint that is serialized as text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct PinnedFingerprint(pub(super) Fingerprint);

impl TryFrom<String> for PinnedFingerprint {
    type Error = crate::model::FingerprintError;

    fn try_from(text: String) -> std::result::Result<Self, Self::Error> {
        text.parse().map(Self)
    }
}

impl From<PinnedFingerprint> for String {
    fn from(pin: PinnedFingerprint) -> Self {
        pin.0.to_string()
    }
}

#[derive(Serialize, Deserialize)]
struct RecordsFile<M> {
    format: u32,
    machines: M,
}

/// Details of how the cluster program was invoked. They are needed to open the machine directory and to run providers.
pub(crate) struct ProgramInvocation<'a> {
    /// Parent directory of the cluster's machine directory.
    pub(crate) parent: &'a Path,
    /// Shell command that starts this cluster program again, with the inputs of the current invocation.
    pub(crate) command: String,
}

/// The directory in which `launch` stores the state of a cluster's machines. The directory is locked while this value
/// exists.
pub(crate) struct Store {
    pub(crate) directory: PathBuf,
    pub(crate) records: BTreeMap<HostName, Record>,
    pub(super) id: String,
    pub(super) own_command: String,
    _lock: FileLock,
}

impl Store {
    /// Returns whether `launch` has created a directory for the cluster in `parent`.
    pub(crate) fn exists(parent: &Path, cluster: &Cluster) -> bool {
        parent.join(cluster.name()).exists()
    }

    /// Opens and locks the machine directory of a cluster. Creates the directory if it is missing.
    pub(crate) fn open(caller: &ProgramInvocation<'_>, cluster: &Cluster) -> Result<Self> {
        let parent = caller.parent;
        let directory = std::path::absolute(parent.join(cluster.name())).map_err(file_error("find", parent))?;
        let id_file = directory.join(ID_FILE);
        create_private_directory(&directory)?;
        let mut entries = fs::read_dir(&directory).map_err(file_error("read", &directory))?;
        if entries.any(|entry| !entry.is_ok_and(|entry| os::is_finder_file(entry.file_name()))) && !id_file.exists() {
            return Err(MachineError::invalid(
                format!(
                    "invalid machine directory {}: it has files, but no {ID_FILE}",
                    directory.display()
                ),
                "select the directory of the first `launch` with `--machines`, or an empty one for new machines",
            ));
        }
        let file = File::options().append(true).create(true).mode(0o600).open(&id_file);
        let lock = file
            .and_then(FileLock::try_take)
            .map_err(file_error("lock", &id_file))?;
        let lock = lock.map_err(|_| MachineError::Locked(directory.clone()))?;
        let mut id = read_if_exists(&id_file)?.unwrap_or_default().trim().to_owned();
        // Write `.gitignore` whenever it is missing, and not only in a new directory. The user may have copied the
        // directory without its hidden files.
        let ignore_file = directory.join(".gitignore");
        if !ignore_file.exists() {
            write_private_file(&ignore_file, &format!("*\n!{RECORDS_FILE}\n"))?;
        }
        if id.is_empty() {
            id = write_random_id(lock.file()).map_err(file_error("write", &id_file))?;
        }
        if directory.join(LAUNCHED_MARKER).exists() && !directory.join(RECORDS_FILE).exists() {
            return Err(MachineError::invalid(
                format!(
                    "missing {RECORDS_FILE} in {}: an earlier `launch` wrote it",
                    directory.display()
                ),
                "restore the file, for example from another Git branch; if no machine exists, remove the directory",
            ));
        }
        Ok(Self {
            records: read_records(&directory)?,
            directory,
            id,
            own_command: caller.command.clone(),
            _lock: lock,
        })
    }

    pub(super) fn save(&self) -> Result<()> {
        let path = self.directory.join(RECORDS_FILE);
        let file = RecordsFile {
            format: FORMAT_VERSION,
            machines: self.records.values().collect::<Vec<_>>(),
        };
        let text = serde_json::to_string_pretty(&file).map_err(io::Error::from);
        write_private_file(&path, &(text.map_err(file_error("write", &path))? + "\n"))?;
        create_private_file(&self.directory.join(LAUNCHED_MARKER)).map(drop)
    }

    pub(super) fn provider_directory(&self, provider: &str) -> PathBuf {
        self.directory.join("providers").join(provider)
    }

    fn seed_directory(&self, host: &HostName) -> PathBuf {
        self.directory.join("seeds").join(host.as_str())
    }

    /// Returns the initial SSH host key of a machine. The key is generated once and then reused: it is part of the
    /// provider's input, and some providers replace a machine when that input changes.
    pub(super) fn read_or_create_seed(&self, host: &HostName) -> Result<Seed> {
        let directory = self.seed_directory(host);
        let path = directory.join("key");
        let marker = directory.join("handles-stock-groups");
        let stored = || -> Result<Option<Seed>> {
            let mut seed = read_if_exists(&path)?.and_then(Seed::parse);
            if let Some(seed) = &mut seed {
                seed.handles_stock_groups = marker.exists();
            }
            Ok(seed)
        };
        if !self.records.contains_key(host) && stored()?.is_none() {
            remove_directory(&directory)?;
            create_private_directory(&directory)?;
            create_private_file(&marker)?;
            let keygen = Tool {
                program: "ssh-keygen",
                fallback: None,
                directory: &directory,
            };
            keygen.run(&["-q", "-t", "ed25519", "-N", "", "-C", "", "-f", "key"])?;
            File::open(&path)
                .and_then(|key| os::sync_all(&key))
                .map_err(file_error("write", &path))?;
        }
        stored()?.ok_or_else(|| {
            MachineError::invalid(
                format!("{host}: missing or invalid seed {}", path.display()),
                format!("restore the file, or run `terminate {host}`"),
            )
        })
    }

    /// Removes the initial host key, the provider files and the record of a machine. The key goes first. Otherwise, an
    /// interruption could leave the key behind, and a later machine with the same name would reuse it.
    pub(super) fn remove_machine_state(&mut self, host: &HostName) -> Result<()> {
        remove_directory(&self.seed_directory(host))?;
        match self.records.remove(host) {
            Some(record) => remove_directory(
                &self
                    .provider_directory(&record.spec.provider)
                    .join(record.spec.file("")),
            ),
            None => Ok(()),
        }
    }

    /// Removes the machine directory, unless it contains machine records or provider files. Provider files matter even
    /// without records: after `launch --write-only`, the user may have run a tool such as Terraform by hand, and the
    /// tool's state is then among these files.
    pub(crate) fn remove_if_unused(self) -> Result<()> {
        if self.records.is_empty() && fs::remove_dir(self.directory.join("providers")).is_ok() {
            remove_directory(&self.directory)?;
        }
        Ok(())
    }
}

fn write_random_id(mut file: &File) -> io::Result<String> {
    let id = hex(&crate::random::bytes::<8>()?);
    file.write_all(id.as_bytes())?;
    os::sync_all(file)?;
    Ok(id)
}

fn read_records(directory: &Path) -> Result<BTreeMap<HostName, Record>> {
    let path = directory.join(RECORDS_FILE);
    let Some(text) = read_if_exists(&path)? else {
        return Ok(BTreeMap::new());
    };
    let invalid = |reason: String, hint| MachineError::invalid(format!("invalid {}: {reason}", path.display()), hint);
    let damaged = |reason: String| invalid(reason, "restore the file: it contains the host keys of the machines");
    let RecordsFile::<serde::de::IgnoredAny> { format, .. } =
        serde_json::from_str(&text).map_err(|error| damaged(error.to_string()))?;
    if format != FORMAT_VERSION {
        return Err(invalid(
            format!("unknown format {format}, expected {FORMAT_VERSION}"),
            "update mesos-iac",
        ));
    }
    let file: RecordsFile<Vec<Record>> = serde_json::from_str(&text).map_err(|error| damaged(error.to_string()))?;
    let mut addresses = file.machines.iter().filter_map(|record| record.addresses.as_ref());
    addresses.try_for_each(check_addresses).map_err(damaged)?;
    Ok(file
        .machines
        .into_iter()
        .map(|record| (record.spec.name.clone(), record))
        .collect_tree())
}

/// Rejects invalid addresses of a launched machine. The address `local` is rejected too, because it tells the program
/// to manage its own machine instead of connecting over SSH.
pub(super) fn check_addresses(addresses: &Addresses) -> std::result::Result<(), String> {
    let mut texts = addresses.address.iter().chain(&addresses.connect);
    match texts.find(|text| check_address(text).is_err() || *text == "local") {
        Some(text) => Err(format!(
            "invalid address {text:?}: expected an IP address or a DNS name"
        )),
        None => Ok(()),
    }
}

/// Adds the addresses, login users and SSH host keys of launched machines to `cluster`. A host key is pinned only after
/// the machine has replaced its initial key.
pub(crate) fn with_launched_machines(mut cluster: Cluster, parent: &Path) -> Result<Cluster> {
    let Some(default) = cluster.extensions::<Box<dyn Provider>>().next() else {
        return Ok(cluster);
    };
    let mut records = read_records(&parent.join(cluster.name()))?;
    let labs = cluster
        .extensions::<Box<dyn Provider>>()
        .filter(|provider| provider.is_lab());
    let labs: Vec<String> = labs.map(|provider| provider.name().to_owned()).collect();
    let declared_in_lab: Vec<bool> = (0..cluster.hosts().len())
        .map(|index| provider_name(HostView::new(&cluster, index), default.name()))
        .map(|name| name.is_ok_and(|name| labs.contains(&name)))
        .collect();
    for (host, is_declared_in_lab) in cluster.hosts_mut().iter_mut().zip(declared_in_lab) {
        let Some(record) = records.remove(host.name()) else {
            // This host has not been launched yet. If its provider is the lab, mark it as launched in the lab anyway.
            // Otherwise, commands could connect to a real machine that has the same name or address.
            host.is_launched_in_lab = is_declared_in_lab && !host.is_local();
            continue;
        };
        let key = match record.key {
            KeyState::Own(key) => Some(key.0),
            KeyState::Seeded(_) | KeyState::Replacing { .. } => None,
        };
        let Addresses { address, connect } = record.addresses.unwrap_or_default();
        host.is_launched_in_lab = labs.contains(&record.spec.provider);
        host.set_connection_from_launch(address, connect, record.spec.user, key);
    }
    Ok(cluster)
}

/// Returns the content of a file, or `None` if it does not exist.
pub(super) fn read_if_exists(path: &Path) -> Result<Option<String>> {
    match crate::text::read_text(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some).map_err(file_error("read", path)),
    }
}

pub(super) fn create_private_directory(path: &Path) -> Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(file_error("create", path))
}

pub(super) fn remove_directory(path: &Path) -> Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result.map_err(file_error("remove", path)),
    }
}

/// Creates an empty file that only the user can read.
pub(super) fn create_private_file(path: &Path) -> Result<File> {
    // Remove any existing file first, because reusing it would keep its old permissions. If the removal fails,
    // `create_new` below reports the error.
    fs::remove_file(path).ok();
    File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
        .map_err(file_error("create", path))
}

/// Replaces a file atomically. Only the user can read the new file.
pub(super) fn write_private_file(path: &Path, content: &str) -> Result<()> {
    let directory = path.parent().unwrap_or(path);
    create_private_directory(directory)?;
    atomic_file::replace_through(&directory.join(".new"), path, PRIVATE, content.as_bytes())
        .map_err(file_error("write", path))
}
