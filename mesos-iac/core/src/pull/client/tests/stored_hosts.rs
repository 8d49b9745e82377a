//! Opens the state of real hosts that releases 0.1.2 to 0.1.4 have enrolled, with the clock of their last report.
//! Their `store.sh` in `tests/stored` wrote the files.

use super::first_format::assert_keeps_fields;
use super::fixture::FakeHost;
use crate::agent::{Machinery, blobs};
use crate::model::Catalog;
use crate::pull::client::Result;
use crate::pull::client::directory::{IDENTITY, Identity, PAUSE, PullDirectory, SETTINGS, STATE};
use crate::pull::client::host::Host;
use crate::pull::client::state::State;
use crate::pull::client::tick::Client;
use crate::pull::format::{ObjectKind, Pause, Progress};
use crate::pull::store::{Address, Login, Store, connect_host};
use crate::state::UndoLog;
use crate::state::pushes::PushLog;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

const HOSTS: [&str; 4] = ["web-1", "web-2", "web-3", "workers-1"];

/// Commit of release 0.1.3. Its fleet is frozen, and `web-2` needs approvals.
const WITH_STAGES: &str = "4bb67a21";

fn stored(release: &str, path: &str) -> PathBuf {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    repository.join(format!("tests/stored/{release}/{path}"))
}

/// A host that only reads: its bundles are on disk, and no test here saves its state.
struct StoredHost {
    release: &'static str,
    name: &'static str,
    directory: PullDirectory,
    machinery: FakeHost,
}

impl StoredHost {
    fn new(name: &'static str) -> Self {
        Self::of("1ed8d685", name)
    }

    fn all() -> impl Iterator<Item = Self> {
        let staged = ["web-1", "web-2"].map(|name| Self::of(WITH_STAGES, name));
        let halted = ["web-1", "web-2", "web-3", "web-4"].map(|name| Self::of("c284f939", name));
        HOSTS.map(Self::new).into_iter().chain(staged).chain(halted)
    }

    fn of(release: &'static str, name: &'static str) -> Self {
        Self {
            release,
            name,
            directory: PullDirectory::of(&stored(release, &format!("hosts/{name}/var/lib/mesos-iac"))),
            machinery: FakeHost::enrolled(),
        }
    }

    fn client(&self) -> Client<'_> {
        Client::open(self, &self.directory).unwrap()
    }

    fn read(&self, file: &str) -> Vec<u8> {
        fs::read(self.directory.path.join(file)).unwrap()
    }
}

impl Host for StoredHost {
    fn machinery(&self) -> &dyn Machinery {
        &self.machinery
    }

    fn now(&self) -> u64 {
        self.directory.load::<State>(STATE).unwrap().outbox.time
    }

    fn read_clock_offset(&self, _: &Address, _: bool) -> Option<i64> {
        None
    }

    fn machine_id(&self) -> Result<Option<String>> {
        Ok(self.directory.load::<Identity>(IDENTITY).unwrap().machine)
    }

    fn boot_id(&self) -> String {
        String::new()
    }

    fn connect(&self, _: &Address, _: Option<&Login>, limit: Duration) -> Box<dyn Store> {
        let address = Address::Directory(stored(self.release, "machines/shop.pull/store"));
        connect_host(&address, None, self.machinery.root.path(), limit)
    }

    fn run(&self, words: &[&str], _: &[u8], _: Duration) -> Result<Vec<u8>> {
        panic!("{} has started {words:?}", self.name)
    }
}

#[test]
fn files_of_stored_hosts_open_whole() {
    for host in StoredHost::all() {
        let client = host.client();
        assert_keeps_fields(&client.settings, &host.read(SETTINGS));
        assert_keeps_fields(&client.state, &host.read(STATE));
        assert_keeps_fields(&host.directory.load::<Identity>(IDENTITY), &host.read(IDENTITY));
    }
    let [pushed, paused] = ["web-1", "web-2"].map(StoredHost::new);
    assert_keeps_fields(&paused.directory.load::<Pause>(PAUSE), &paused.read(PAUSE));
    assert_eq!(paused.client().current_pause().unwrap().reason, "disk swap");
    assert!(matches!(pushed.client().draft_report().progress, Progress::Pushed(_)));
    let pushes = PushLog::of(&pushed.directory.state).read().unwrap();
    assert_keeps_fields(&pushes[0], &pushed.read("pushes.jsonl"));
}

#[test]
fn stored_hosts_find_their_rows_again() {
    for host in StoredHost::all() {
        let mut client = host.client();
        let (version, rows) = (client.state.trust.version(), client.state.rows.take().unwrap());
        client.refresh(true).unwrap();
        assert_eq!((client.state.trust.version(), client.state.rows), (version, Some(rows)));
    }
}

#[test]
fn stored_bundles_open_whole() {
    for host in StoredHost::all() {
        let client = host.client();
        let digest = client.state.bundles.installed().unwrap().bundle;
        let mut body = client.open_bundle(digest).unwrap().body().unwrap();
        let key = client.keys.pool.as_ref().unwrap_or(&client.keys.own);
        let sealed = client.fetch_object(digest, digest, ObjectKind::BUNDLE).unwrap();
        let plain = key.open(ObjectKind::BUNDLE, &sealed).unwrap();
        assert_keeps_fields(&body, plain.split(|byte| *byte == b'\n').nth(1).unwrap());

        let mut texts = std::collections::BTreeMap::new();
        for text in &body.texts {
            let encrypted = client.fetch_object(digest, text.object, ObjectKind::TEXT);
            blobs::store_by_digest(text.decrypt(&encrypted.unwrap()).unwrap(), &mut texts);
        }
        blobs::restore_large_texts(&mut body.catalog, &texts).unwrap();
        let catalog: Catalog = serde_json::from_value(body.catalog.clone()).unwrap();
        assert_keeps_fields(&catalog, &serde_json::to_vec(&body.catalog).unwrap());
    }
}

#[test]
fn stored_hosts_obey_approvals_freeze_and_windows() {
    let [exempt, guarded] = ["web-1", "web-2"].map(|name| StoredHost::of(WITH_STAGES, name));
    assert!(exempt.client().binding_rules().unwrap().is_none());

    let client = guarded.client();
    let mut attempt = client.state.bundles.installed().unwrap().clone();
    client.open_approved_bundle(&attempt).unwrap();
    attempt.replaces_push = Some("unapproved".to_owned());
    let refusal = client.open_approved_bundle(&attempt).err();
    assert!(refusal.unwrap().to_string().contains("approvals do not cover"));
    assert_eq!(client.current_pause().unwrap().reason, "winter sale");

    // Tuesday, 5 January 2027, 09:30 in Berlin.
    let time_for_reboots = 1_799_137_800;
    assert_eq!(client.state.open_windows(time_for_reboots), Some((true, true)));
    assert_eq!(client.state.open_windows(time_for_reboots + 3600), Some((true, false)));
}

#[test]
fn stored_fallbacks_open_whole() {
    let directory = stored(WITH_STAGES, "");
    let json = fs::read(directory.join("fallbacks-1.json")).unwrap();
    let copy = tempfile::tempdir().unwrap();
    fs::write(copy.path().join("fallbacks-1.json"), &json).unwrap();
    let fallbacks: Vec<serde_json::Value> = serde_json::from_slice(&json).unwrap();

    // The second log reads what the first one has converted.
    for _ in 0..2 {
        let mut log = UndoLog::of(copy.path());
        log.load(&crate::model::Ledger::default()).unwrap();
        assert!(!fallbacks.is_empty() && !copy.path().join("fallbacks-1.json").exists());
        assert_eq!(log.records().len(), fallbacks.len());
        for (record, old) in log.records().iter().zip(&fallbacks) {
            let new = serde_json::json!(record);
            assert_eq!((&new["steps"], &new["services"][0]), (&old["steps"], &old["service"]));
            assert_eq!(
                new["action"]["Change"],
                serde_json::json!({ "id": old["trigger"], "managed": old["managed"] })
            );
        }
    }
}
