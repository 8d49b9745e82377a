use super::disk::{self, io_error};
use super::error::StateError;
use super::history::{LogEntry, RunLog, RunOrigin};
use super::journal::Journal;
use super::key::HostDigestKey;
use super::ledger::{LedgerFile, read_ledger};
use super::lock::{LOCK_FILE, Lock};
use super::owner::{self, HostIdentity, StoredStateAction, Takeover};
use super::pushes::{PushLog, PushRecord};
use super::turns::UnfinishedRoles;
use super::undo::{Armed, UndoLog};
use crate::collect::CollectTree as _;
use crate::model::run::relations::Relations;
use crate::model::{Ledger, LedgerRecord, OwnedResource};
use crate::words::ResourceId;
use std::collections::BTreeMap;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// Default state directory of a host.
pub const STATE_DIRECTORY: &str = "/var/lib/mesos-iac";

pub(super) const LEDGER_FILE: &str = "ledger.json";
const JOURNAL_FILE: &str = "journal";

/// The state of a host during a run. The store holds the host's lock.
#[derive(Debug)]
pub struct Store {
    ledger: Ledger,
    /// The ledger as it was last written to disk.
    written: Ledger,
    disk: Option<LockedStateDirectory>,
    key: Option<HostDigestKey>,
    /// Set if the files on disk are intact, or were repaired after damage.
    is_intact: bool,
    was_interrupted: bool,
    unconfirmed: Option<Armed>,
    unfinished_roles: UnfinishedRoles,
    /// Read on first use, because a run with nothing to do does not need them.
    relations: OnceLock<Relations>,
    run_log: Option<Arc<RunLog>>,
    /// Set if this run is a push to a host that pulls.
    push: Option<(PushLog, RunOrigin)>,
    pub(crate) undo: UndoLog,
}

#[derive(Debug)]
struct LockedStateDirectory {
    directory: PathBuf,
    lock: Lock,
    journal: Journal,
}

impl Store {
    /// Creates a store that writes no files, for in-memory hosts.
    #[must_use]
    pub fn in_memory() -> Self {
        Self {
            ledger: Ledger::default(),
            written: Ledger::default(),
            disk: None,
            key: None,
            is_intact: true,
            was_interrupted: false,
            unconfirmed: None,
            unfinished_roles: UnfinishedRoles::default(),
            relations: OnceLock::new(),
            run_log: None,
            push: None,
            undo: UndoLog::default(),
        }
    }

    /// Creates an in-memory store for a host that the user did not select, but that assists in a rolling update. The
    /// store copies the managed resources from `ledger`, but not the pending refreshes.
    pub(crate) fn for_supporting_host(ledger: Ledger, unfinished_roles: UnfinishedRoles) -> Self {
        Self {
            ledger: Ledger {
                owned: ledger.owned,
                ..Ledger::default()
            },
            unfinished_roles,
            ..Self::in_memory()
        }
    }

    /// Locks a host and reads its state from `directory`, which is created if necessary.
    ///
    /// A damaged state file is not an error. A copy of the file is saved in the same directory, and [`Ledger::damage`]
    /// describes the damage.
    ///
    /// # Errors
    /// The host is locked by another run, a newer release wrote the state, or a file operation fails. State that
    /// belongs to another cluster, host or machine is also rejected, unless `takeover` allows its use. An error leaves
    /// the host's resources unchanged.
    pub fn open(
        directory: &Path,
        identity: &HostIdentity,
        takeover: &Takeover,
        user: &str,
    ) -> Result<Self, StateError> {
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)
            .map_err(|error| io_error("create", directory, &error))?;
        restrict_access(directory)?;
        let lock = Lock::take(&directory.join(LOCK_FILE), user)?;
        let identity_file = directory.join("identity.json");
        let decision = owner::decide_stored_state_action(&identity_file, identity, takeover)?;
        let undo = UndoLog::of(directory);
        let unconfirmed = undo.armed()?;
        if let Some(armed) = &unconfirmed
            && undo.is_waited_for()?
        {
            return Err(StateError::Unconfirmed(armed.who.clone()));
        }
        disk::remove_temp_files(directory)?;
        let LoadedState {
            written,
            ledger,
            journal,
        } = LoadedState::read(directory)?;
        back_up_damaged_files(directory, &written, &ledger)?;
        let was_interrupted = !journal.is_empty() || lock.interrupted_run().is_some();
        let mut store = Self {
            was_interrupted,
            is_intact: ledger.damage.is_none(),
            written,
            ledger,
            disk: Some(LockedStateDirectory {
                directory: directory.to_owned(),
                lock,
                journal,
            }),
            key: None,
            unconfirmed,
            unfinished_roles: UnfinishedRoles::read(directory),
            relations: OnceLock::new(),
            run_log: None,
            push: None,
            undo,
        };
        if decision == StoredStateAction::Discard {
            store.ledger = Ledger {
                generation: store.ledger.generation,
                ..Ledger::default()
            };
            store.set_unfinished_roles(UnfinishedRoles::default())?;
            store.set_relations(Relations::default())?;
            store.merge_journal()?;
        }
        // Write the host's new identity only after the old state was discarded above. In the opposite order, a crash
        // between the two steps would make the next run accept the old state as belonging to this host.
        if decision != StoredStateAction::Current {
            owner::write_identity(&identity_file, identity)?;
        }
        HostDigestKey::create_if_missing(directory)?;
        store.key = HostDigestKey::read(directory)?;
        Ok(store)
    }

    /// Reads the state without locking the host or changing anything.
    ///
    /// # Errors
    /// The same as for [`Store::open`], except that a locked host is not an error.
    pub fn look(directory: &Path, identity: &HostIdentity, takeover: &Takeover) -> Result<Ledger, StateError> {
        match owner::decide_stored_state_action(&directory.join("identity.json"), identity, takeover)? {
            StoredStateAction::Discard => Ok(Ledger::default()),
            StoredStateAction::Current | StoredStateAction::Claim => Ok(LoadedState::read(directory)?.ledger),
        }
    }

    /// Returns the ledger, which lists the managed resources and pending refreshes.
    #[must_use]
    pub const fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub(crate) const fn unfinished_roles(&self) -> &UnfinishedRoles {
        &self.unfinished_roles
    }

    /// Records the roles whose update or first installation is unfinished. Writes them to disk if they have changed.
    pub(crate) fn set_unfinished_roles(&mut self, roles: UnfinishedRoles) -> Result<(), StateError> {
        if let Some(disk) = self.disk.as_ref().filter(|_| roles != self.unfinished_roles) {
            roles.write(&disk.directory)?;
        }
        self.unfinished_roles = roles;
        Ok(())
    }

    /// Returns the state directory, or `None` for a host in memory.
    pub(crate) fn directory(&self) -> Option<&Path> {
        self.disk.as_ref().map(|disk| disk.directory.as_path())
    }

    pub(crate) fn relations(&self) -> &Relations {
        self.relations
            .get_or_init(|| self.directory().map(Relations::read).unwrap_or_default())
    }

    /// Returns whether the stored relations are those of the catalog with this digest.
    pub(crate) fn has_relations_of(&self, catalog: &str) -> bool {
        self.ledger.catalog.as_deref() == Some(catalog) && self.directory().is_none_or(Relations::exist_in)
    }

    /// Replaces the relations. Writes them to disk if they have changed.
    pub(crate) fn set_relations(&mut self, relations: Relations) -> Result<(), StateError> {
        if let Some(directory) = self.directory().filter(|_| relations != *self.relations()) {
            relations.write(directory)?;
        }
        self.relations = relations.into();
        Ok(())
    }

    pub(crate) fn set_run_log(&mut self, log: Arc<RunLog>) {
        self.run_log = Some(log);
    }

    /// Makes this run record its changes in `log`.
    pub(crate) fn start_push(&mut self, log: PushLog, origin: RunOrigin) {
        log.forget_declarations();
        self.push = Some((log, origin));
    }

    /// Records that this run is about to change resources, if it is a push to a host that pulls.
    pub(crate) fn record_push<'i>(&self, ids: impl IntoIterator<Item = &'i ResourceId>) -> Result<(), StateError> {
        let Some((log, origin)) = &self.push else { return Ok(()) };
        log.append(PushRecord::new(origin, ids.into_iter().cloned().collect_tree()))
    }

    /// Adds progress that has no event to the run's record in the history.
    pub(crate) fn add_to_history(&self, entry: LogEntry) {
        if let Some(log) = &self.run_log {
            log.append(entry);
        }
    }

    /// Returns the key for digests of secrets. The key is empty for an in-memory host.
    pub(crate) fn key(&self) -> &[u8] {
        self.key.as_ref().map(HostDigestKey::bytes).unwrap_or_default()
    }

    /// Returns whether the last run was interrupted, for example by a kill or a power failure.
    #[must_use]
    pub const fn broke_off(&self) -> bool {
        self.was_interrupted
    }

    /// Returns an earlier run that was never confirmed, and that the current run must revert. The guard process
    /// normally reverts such a run, so this happens only if the guard is gone.
    #[must_use]
    pub const fn unconfirmed(&self) -> Option<&Armed> {
        self.unconfirmed.as_ref()
    }

    /// Returns a pair: the IDs of interrupted runs that may have left processes behind, and the ID of this run. Returns
    /// `None` for a host in memory.
    #[must_use]
    pub fn runs(&self) -> Option<(&[String], &str)> {
        self.disk.as_ref().map(|disk| disk.lock.run_ids())
    }

    /// Records that no processes of interrupted runs are left.
    pub fn end_earlier_runs(&mut self) {
        if let Some(disk) = &mut self.disk {
            disk.lock.forget_interrupted_runs();
        }
    }

    /// Writes records to the journal and flushes them to disk. Call this before making the changes that the records
    /// describe. Skips records that are already in the ledger.
    ///
    /// # Errors
    /// The records can't be written. In that case, don't make the changes.
    pub fn promise(&mut self, records: Vec<LedgerRecord>) -> Result<(), StateError> {
        self.write_records(records, true)
    }

    /// Writes records to the journal without flushing them to disk. If the records are lost in a crash, the next run
    /// only repeats some work.
    ///
    /// # Errors
    /// The records can't be written.
    pub fn tell(&mut self, records: Vec<LedgerRecord>) -> Result<(), StateError> {
        self.write_records(records, false)
    }

    /// Records that a resource is in its desired state. The record is written to disk at the end of the run.
    pub fn settle(&mut self, record: &LedgerRecord) {
        self.ledger.apply_record(record);
    }

    fn write_records(&mut self, mut records: Vec<LedgerRecord>, durably: bool) -> Result<(), StateError> {
        records.retain(|record| !self.ledger.already_contains(record));
        if let Some(disk) = &mut self.disk {
            disk.journal.append(&records, durably)?;
        }
        records.iter().for_each(|record| self.ledger.apply_record(record));
        Ok(())
    }

    /// Writes the current phase of the run to the lock file. Anyone who finds the host locked by this run sees the
    /// phase.
    pub fn say(&mut self, phase: &str) {
        if let Some(disk) = &mut self.disk {
            disk.lock.set_phase(phase);
        }
    }

    /// Resets some entries in the list of managed resources. `None` removes the entry.
    pub(crate) fn restore_managed(
        &mut self,
        entries: BTreeMap<ResourceId, Option<OwnedResource>>,
    ) -> Result<(), StateError> {
        reset_entries(&mut self.ledger, entries);
        self.merge_journal()
    }

    /// Ends the run. `catalog` is the digest of the applied catalog, or `None` if the run was incomplete.
    ///
    /// # Errors
    /// The ledger can't be written. The journal is then kept, so the next run still finds the journal's records.
    pub fn finish(&mut self, catalog: Option<String>) -> Result<(), StateError> {
        if catalog.is_some() {
            self.ledger.catalog = catalog;
        }
        self.merge_journal()
    }

    /// Writes the ledger, which includes the journal's records, to disk and starts an empty journal. Does nothing if
    /// the files on disk are intact and up to date.
    fn merge_journal(&mut self) -> Result<(), StateError> {
        let Some(disk) = &mut self.disk else { return Ok(()) };
        if self.is_intact && self.ledger == self.written && disk.journal.is_empty() {
            return Ok(());
        }
        self.ledger.generation = self.written.generation + 1;
        write_ledger(&disk.directory, &self.ledger)?;
        self.written = self.ledger.clone();
        self.is_intact = true;
        // It is harmless if the process is killed before the new journal is started. The old journal has a lower
        // generation than the ledger, so the next run ignores it.
        disk.journal.start_empty(self.ledger.generation)
    }
}

/// Sets the mode of an existing directory to 0700, so that only its owner has access.
fn restrict_access(directory: &Path) -> Result<(), StateError> {
    let restrict = || -> std::io::Result<()> {
        let mut permissions = std::fs::metadata(directory)?.permissions();
        if permissions.mode() & 0o777 != 0o700 {
            permissions.set_mode(0o700);
            std::fs::set_permissions(directory, permissions)?;
        }
        Ok(())
    };
    restrict().map_err(|error| io_error("restrict access to", directory, &error))
}

fn reset_entries(ledger: &mut Ledger, entries: BTreeMap<ResourceId, Option<OwnedResource>>) {
    for (id, entry) in entries {
        match entry {
            Some(entry) => ledger.owned.insert(id, entry),
            None => ledger.owned.remove(&id),
        };
    }
}

/// Returns the ledger with the records of the journal, without checking the owner of the state.
pub(crate) fn read_current_ledger(directory: &Path) -> Result<Ledger, StateError> {
    Ok(LoadedState::read(directory)?.ledger)
}

/// Like [`Store::restore_managed`], but outside a run, and also adds `records`. The caller must hold the host's lock.
pub(crate) fn take_back(
    directory: &Path,
    entries: BTreeMap<ResourceId, Option<OwnedResource>>,
    records: &[LedgerRecord],
) -> Result<(), StateError> {
    let LoadedState {
        written,
        mut ledger,
        mut journal,
    } = LoadedState::read(directory)?;
    back_up_damaged_files(directory, &written, &ledger)?;
    reset_entries(&mut ledger, entries);
    records.iter().for_each(|record| ledger.apply_record(record));
    ledger.generation = written.generation + 1;
    write_ledger(directory, &ledger)?;
    journal.start_empty(ledger.generation)
}

fn write_ledger(directory: &Path, ledger: &Ledger) -> Result<(), StateError> {
    let path = directory.join(LEDGER_FILE);
    let json = serde_json::to_vec(&LedgerFile::from(ledger)).map_err(|error| StateError::Damaged {
        file: path.display().to_string(),
        why: error.to_string(),
    })?;
    disk::replace_atomically(&path, &json)
}

/// The state as read from the ledger file and the journal file.
struct LoadedState {
    /// The ledger as stored on disk, before the journal is replayed.
    written: Ledger,
    /// The ledger after replaying the journal. Its `damage` field covers both the ledger file and the journal file.
    ledger: Ledger,
    journal: Journal,
}

impl LoadedState {
    fn read(directory: &Path) -> Result<Self, StateError> {
        let mut written = read_ledger(&directory.join(LEDGER_FILE))?;
        let (journal, entries) = Journal::open(directory.join(JOURNAL_FILE), written.generation)?;
        // If a damaged ledger has lost its generation number, recover the number from the journal.
        written.generation = written.generation.max(entries.generation.unwrap_or_default());
        let mut ledger = written.clone();
        entries.records.iter().for_each(|record| ledger.apply_record(record));
        if let Some(damage) = entries.damage {
            ledger.damage.parts.push(damage);
            ledger.damage.may_owe_more = true;
        }
        ledger.damage.owing.extend(entries.pending_targets);
        Ok(Self {
            written,
            ledger,
            journal,
        })
    }
}

/// Saves a copy of each damaged file, because the next completed run overwrites the original.
fn back_up_damaged_files(directory: &Path, written: &Ledger, ledger: &Ledger) -> Result<(), StateError> {
    if !written.damage.is_none() {
        disk::back_up_damaged(&directory.join(LEDGER_FILE))?;
    }
    if written.damage.parts != ledger.damage.parts {
        disk::back_up_damaged(&directory.join(JOURNAL_FILE))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{AfterFailure, Ownership, RefreshAction, RefreshCause, Timing};
    use crate::state::Mismatch;
    use crate::words::{HostName, ResourceId};

    fn identity(cluster: &str, host: &str, machine: &str) -> HostIdentity {
        HostIdentity {
            cluster: cluster.to_owned(),
            host: HostName::new(host).unwrap(),
            machine: Some(machine.to_owned()),
        }
    }

    fn open_store(directory: &Path) -> Result<Store, StateError> {
        Store::open(
            directory,
            &identity("lab", "zk-1", "m1"),
            &Takeover::default(),
            "anna@here",
        )
    }

    fn id(text: &str) -> ResourceId {
        text.parse().unwrap()
    }

    fn pending_refresh() -> LedgerRecord {
        LedgerRecord::Owed {
            target: id("service[zookeeper]"),
            action: RefreshAction::Restart,
            timing: Timing::Delayed,
            after_failure: AfterFailure::default(),
            cause: RefreshCause {
                id: id("file[/etc/zoo.cfg]"),
                before: Some("digest".to_owned()),
            },
            boot: None,
        }
    }

    #[test]
    fn keeps_pending_refreshes_of_interrupted_runs() {
        let directory = tempfile::tempdir().unwrap();
        open_store(directory.path())
            .unwrap()
            .promise(vec![pending_refresh()])
            .unwrap();
        let mut store = open_store(directory.path()).unwrap();
        assert_eq!(
            store.ledger().owed.keys().collect::<Vec<_>>(),
            [&id("service[zookeeper]")]
        );
        let target = id("service[zookeeper]");
        store.tell(vec![LedgerRecord::Cleared { target }]).unwrap();
        drop(store);
        let mut store = open_store(directory.path()).unwrap();
        assert!(store.ledger().owed.is_empty());
        store.finish(Some("catalog".to_owned())).unwrap();
        drop(store);
        let store = open_store(directory.path()).unwrap();
        assert_eq!(
            (store.ledger().generation, store.ledger().catalog.as_deref()),
            (1, Some("catalog"))
        );
    }

    #[test]
    fn writes_nothing_without_changes() {
        let directory = tempfile::tempdir().unwrap();
        let settled = LedgerRecord::Settled {
            id: id("file[/a]"),
            desired: "d".to_owned(),
            ownership: Ownership::Adopted,
            place: 0,
        };
        for generation in [1, 1] {
            let mut store = open_store(directory.path()).unwrap();
            store.settle(&settled);
            store.finish(Some("catalog".to_owned())).unwrap();
            assert_eq!(store.ledger().generation, generation);
        }
    }

    #[test]
    fn rejects_foreign_state_unless_allowed() {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open_store(directory.path()).unwrap();
        store.promise(vec![pending_refresh()]).unwrap();
        drop(store);
        let renamed = Takeover {
            renamed_from: Some(HostName::new("zk-1").unwrap()),
            ..Takeover::default()
        };
        let reimaged = Takeover {
            reimaged: true,
            ..Takeover::default()
        };
        let adopt = Takeover {
            adopt: true,
            ..Takeover::default()
        };
        for (other, takeover, mismatch, keeps) in [
            (
                identity("lab", "zk-2", "m1"),
                renamed,
                Mismatch::Host {
                    found: HostName::new("zk-1").unwrap(),
                    expected: HostName::new("zk-2").unwrap(),
                },
                true,
            ),
            (
                identity("other", "zk-2", "m1"),
                adopt,
                Mismatch::Cluster {
                    found: "lab".to_owned(),
                    expected: "other".to_owned(),
                },
                false,
            ),
            (identity("other", "zk-2", "m2"), reimaged, Mismatch::Machine, false),
        ] {
            let open = |takeover: &Takeover| Store::open(directory.path(), &other, takeover, "anna@here");
            assert_eq!(open(&Takeover::default()).unwrap_err(), StateError::Foreign(mismatch));
            assert_eq!(!open(&takeover).unwrap().ledger().owed.is_empty(), keeps);
            assert!(open(&Takeover::default()).is_ok());
        }
    }

    #[test]
    fn restricts_the_state_to_its_owner() {
        let place = tempfile::tempdir().unwrap();
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        let state = place.path().join("var/lib/mesos-iac");
        let mut store = open_store(&state).unwrap();
        store.promise(vec![pending_refresh()]).unwrap();
        store.finish(None).unwrap();
        drop(store);
        assert_eq!(mode(&state), 0o700);
        for name in [LEDGER_FILE, JOURNAL_FILE] {
            assert_eq!(mode(&state.join(name)), 0o600, "{name}");
        }
        std::fs::set_permissions(&state, std::fs::Permissions::from_mode(0o755)).unwrap();
        open_store(&state).unwrap();
        assert_eq!(mode(&state), 0o700);
    }

    #[test]
    fn newer_ledger_is_rejected_and_left_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(LEDGER_FILE);
        let text = r#"{"format":99,"whatever":true}"#;
        std::fs::write(&path, text).unwrap();
        assert!(matches!(open_store(directory.path()), Err(StateError::Newer { .. })));
        assert_eq!(std::fs::read_to_string(&path).unwrap(), text);
    }

    const DAMAGED_LEDGER: &str = r#"{"format":1,"generation":7,"catalog":"c","owned":[[{"kind":"core.file","key":"/a"},{"ownership":"Created","desired":"d","place":0,"inverse":null}],[{"kind":"core.file","key":"/b"},{"ownership":"Bananas","desired":"d","place":0,"inverse":null}]],"owed":[[{"kind":"core.service","key":"zookeeper"},{"action":"Restart","timing":"Now","after_failure":"HoldIfNeeded","because":[{"id":{"kind":"core.file","key":"/a"},"before":"1"}],"boot":"b"}],[{"kind":"core.service","key":"mesos-slave"},{"action":"Reload","timing":"Delayed","after_failure":"HoldIfNeeded","because":[{"id":{"kind":"core.file","key":"/a"},"before":null}],"boot":"b"}]]}"#;

    #[test]
    fn valid_entries_survive_a_damaged_ledger() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(LEDGER_FILE);
        std::fs::write(&path, DAMAGED_LEDGER).unwrap();
        let inspected = Store::look(directory.path(), &identity("lab", "zk-1", "m1"), &Takeover::default()).unwrap();
        assert!(
            !path.with_file_name("ledger.json.damaged").exists(),
            "reading changes nothing"
        );
        let mut store = open_store(directory.path()).unwrap();
        let ledger = store.ledger();
        assert_eq!(*ledger, inspected);
        assert_eq!((ledger.generation, ledger.catalog.as_deref()), (7, Some("c")));
        assert_eq!(ledger.owned[&id("file[/a]")].ownership, Ownership::Created);
        assert_eq!(ledger.owned[&id("file[/b]")].ownership, Ownership::Adopted);
        let pending = &ledger.owed[&id("service[zookeeper]")];
        assert_eq!(
            (pending.action, pending.boot.as_deref()),
            (RefreshAction::Restart, None)
        );
        assert_eq!(pending.because[&id("service[zookeeper]")], None);
        assert_eq!(ledger.owed[&id("service[mesos-slave]")].boot.as_deref(), Some("b"));
        assert_eq!(
            ledger.damage.parts,
            [
                "ledger.json: invalid record of file[/b]: unknown variant `Bananas`, expected one of `Created`, \
                 `Adopted`, `Transient`; mesos-iac will never remove this resource",
                "ledger.json: invalid pending restart or reload of service[zookeeper]: unknown variant `Now`, expected \
                `Delayed` or `Immediate`",
            ]
        );
        assert_eq!(ledger.damage.owing, [id("service[zookeeper]")].into());
        assert!(!ledger.damage.may_owe_more);
        // The damage is reported until a run finishes and repairs the file.
        drop(store);
        store = open_store(directory.path()).unwrap();
        assert!(!store.ledger().damage.is_none());
        store.finish(None).unwrap();
        drop(store);
        let store = open_store(directory.path()).unwrap();
        assert!(store.ledger().damage.is_none());
        assert_eq!((store.ledger().generation, store.ledger().owed.len()), (8, 2));
        let backup = std::fs::read_to_string(path.with_file_name("ledger.json.damaged")).unwrap();
        assert_eq!(backup, DAMAGED_LEDGER);
    }

    #[test]
    fn each_unreadable_ledger_is_backed_up() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(LEDGER_FILE);
        let mut store = open_store(directory.path()).unwrap();
        store.finish(Some("c".to_owned())).unwrap();
        store.promise(vec![pending_refresh()]).unwrap();
        drop(store);
        for (index, text) in ["{", r#"{"format":1}"#, "[]", r#"{"format":1}"#, r#"{"generation":2}"#]
            .into_iter()
            .enumerate()
        {
            std::fs::write(&path, text).unwrap();
            let mut store = open_store(directory.path()).unwrap();
            let damage = &store.ledger().damage;
            assert!(damage.may_owe_more, "{text}: {damage:?}");
            // In the first iteration, the journal still contains the pending refresh, so the refresh survives the
            // damaged ledger. `finish` then empties the journal, so later iterations skip this check.
            assert!(
                store
                    .ledger()
                    .owes(&id("service[zookeeper]"), &id("file[/etc/zoo.cfg]"))
                    || index > 0
            );
            assert!(store.ledger().generation >= 1, "{text}");
            store.finish(None).unwrap();
        }
        let copies = ["damaged", "damaged-2", "damaged-3", "damaged-4"];
        let copies =
            copies.map(|end| std::fs::read_to_string(path.with_file_name(format!("ledger.json.{end}"))).unwrap());
        assert_eq!(copies, ["{", r#"{"format":1}"#, "[]", r#"{"generation":2}"#]);
        assert!(!path.with_file_name("ledger.json.damaged-5").exists());
    }

    #[test]
    fn reads_format_1_of_the_ledger() {
        let directory = tempfile::tempdir().unwrap();
        let text = r#"{"format":1,"generation":7,"catalog":"c","owned":[[{"kind":"core.file","key":"/a"},{"ownership":"Created","desired":"d","place":0,"inverse":null}]],"owed":[[{"kind":"core.service","key":"zookeeper"},{"action":"Restart","timing":"Delayed","after_failure":"HoldIfNeeded","because":[{"id":{"kind":"core.file","key":"/a"},"before":null}],"boot":"b"}]]}"#;
        std::fs::write(directory.path().join("ledger.json"), text).unwrap();
        let store = open_store(directory.path()).unwrap();
        let ledger = store.ledger();
        assert_eq!((ledger.generation, ledger.owned.len(), ledger.owed.len()), (7, 1, 1));
    }
}
