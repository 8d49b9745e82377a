//! A fake host, and the publisher's side of its store.

use crate::agent::{Hello, Machinery, PROTOCOL};
use crate::model::run::exchange::RunExtras;
use crate::model::{Catalog, Facts, SystemError};
use crate::prelude::{Cluster, Cx, Declares, Role, RollingUpdate, System, file, host};
use crate::pull::client::Result;
use crate::pull::client::agents::{OUTAGE, READY};
use crate::pull::client::directory::{
    CURRENT, IDENTITY, Identity, PREVIOUS, PullDirectory, SETTINGS, create_directory, set_link,
};
use crate::pull::client::host::{Host, architecture};
use crate::pull::client::job::{Job, JobResult};
use crate::pull::client::tick::{Client, TickEnd};
use crate::pull::client::worker::work;
use crate::pull::format::{
    Bundle, BundleBody, BundleHeader, Bytes, Course, DAY, Digest, Enrollment, FORMAT, Head, Index, KeyList, ObjectKind,
    PrivateKey, Progress, Release, Report, Row, Sender, Shard, StoredAgent, Version, names,
};
use crate::pull::store::{Address, Login, Store, StoreError};
use crate::state::history::RunOrigin;
use crate::system::Sandbox;
use crate::words::{HostName, HumanDuration, SecretSource, SecretText};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

pub(super) const ROOT: u8 = 1;
pub(super) const PUBLISH: u8 = 2;
pub(super) const READ: u8 = 3;
pub(super) const OWN: u8 = 4;
pub(super) const OTHER: u8 = 5;
pub(super) const DRIFT_SECONDS: u64 = 1800;

pub(super) fn key(seed: u8) -> PrivateKey {
    PrivateKey::from_seed(Bytes([seed; 32]))
}

pub(super) fn ended(progress: Progress) -> JobResult {
    JobResult::Ended(progress, Box::default())
}

#[derive(Role, Clone)]
#[role(name = "pulled")]
struct Pulled {
    text: String,
    is_rolling: bool,
}

impl Declares for Pulled {
    fn declare(&self, cx: &mut Cx<'_>) -> crate::Result<()> {
        cx.add(file("/motd").content(self.text.clone()));
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> crate::Result<Option<RollingUpdate>> {
        Ok(self.is_rolling.then(RollingUpdate::one_at_a_time))
    }
}

pub(super) fn body(text: &str, is_rolling: bool) -> BundleBody<Catalog> {
    let cluster = Cluster::new("shop").hosts(host("web").role(Pulled {
        text: text.to_owned(),
        is_rolling,
    }));
    let compiled = cluster.build().unwrap().compile().unwrap();
    let catalog = compiled.hosts[0].catalog.clone();
    BundleBody {
        hello: Hello {
            protocol: PROTOCOL,
            version: String::new(),
            kinds_digest: String::new(),
            kinds: BTreeMap::new(),
            declared: catalog.declared.clone(),
        },
        secrets: Vec::new(),
        // A sandbox has no guard, and a bundle that may reboot needs none.
        extras: RunExtras {
            turns: compiled.updates.get(&catalog.host).cloned(),
            may_reboot: true,
            ..RunExtras::default()
        },
        values: Vec::new(),
        controlled_roles: BTreeSet::new(),
        texts: Vec::new(),
        packages: BTreeSet::new(),
        catalog,
    }
}

#[derive(Default)]
pub(super) struct Bucket {
    pub(super) objects: BTreeMap<String, Vec<u8>>,
    pub(super) requests: Vec<String>,
    pub(super) is_away: bool,
}

struct FakeStore {
    bucket: Arc<Mutex<Bucket>>,
    is_denied: bool,
}

impl FakeStore {
    fn request(&self, line: String) -> std::result::Result<MutexGuard<'_, Bucket>, StoreError> {
        let mut bucket = self.bucket.lock().unwrap();
        bucket.requests.push(line);
        if bucket.is_away || self.is_denied {
            Err(StoreError::Unavailable("no answer".to_owned()))
        } else {
            Ok(bucket)
        }
    }
}

impl Store for FakeStore {
    fn download(&self, name: &str, _: ObjectKind, target: &mut dyn Write) -> std::result::Result<(), StoreError> {
        let bucket = self.request(format!("GET {name}"))?;
        let content = bucket
            .objects
            .get(name)
            .ok_or_else(|| StoreError::Missing(name.to_owned()))?;
        target.write_all(content).unwrap();
        Ok(())
    }

    fn put(&self, name: &str, content: &[u8]) -> std::result::Result<(), StoreError> {
        self.request(format!("PUT {name}"))?
            .objects
            .insert(name.to_owned(), content.to_vec());
        Ok(())
    }
}

pub(super) struct FakeHost {
    pub(super) root: tempfile::TempDir,
    pub(super) directory: PullDirectory,
    pub(super) settings: Enrollment,
    pub(super) time: u64,
    pub(super) machine: &'static str,
    pub(super) head: Head,
    /// Header and row of the next release.
    pub(super) header: BundleHeader,
    pub(super) row: Row,
    pub(super) course: Course,
    /// Seconds that `time` is behind the store.
    pub(super) clock_offset: i64,
    pub(super) has_real_worker: bool,
    /// Results of the next jobs, with `None` for a kill. Further jobs succeed.
    pub(super) results: RefCell<VecDeque<Option<JobResult>>>,
    pub(super) boots: RefCell<u32>,
    jobs: RefCell<Vec<Job>>,
    bucket: Arc<Mutex<Bucket>>,
}

impl FakeHost {
    pub(super) fn enrolled() -> Self {
        let (root, name, time) = (tempfile::tempdir().unwrap(), HostName::new("web").unwrap(), 1000 * DAY);
        let (cluster, version) = (
            "shop".to_owned(),
            Version {
                keys: 1,
                release: 0,
                step: 1,
            },
        );
        let keys = KeyList {
            format: FORMAT,
            cluster: cluster.clone(),
            number: 1,
            root: key(ROOT).public(),
            publish: key(PUBLISH).public(),
            read: key(READ).public(),
            approvals: None,
        };
        let mut fake = Self {
            directory: PullDirectory::of(&root.path().join("state")),
            settings: Enrollment {
                format: FORMAT,
                host: name.clone(),
                address: Address::Directory(root.path().join("store")),
                login: None,
                keys,
                floor: version,
                pool_key: None,
                every: HumanDuration(Duration::from_secs(60)),
                drift_every: HumanDuration(Duration::from_secs(DRIFT_SECONDS)),
                repairs_drift: true,
                removed_keys: Vec::new(),
                given: None,
                approved: None,
            },
            root,
            time,
            machine: "original",
            head: Head {
                format: FORMAT,
                cluster: cluster.clone(),
                version,
                written: time,
                expires: time + DAY,
                release: None,
                pauses: BTreeMap::new(),
                freeze: None,
                decided: None,
            },
            header: BundleHeader {
                format: FORMAT,
                cluster,
                host: name,
                agents: BTreeMap::new(),
                login: None,
                salt: None,
            },
            row: Row {
                place: 1,
                ..Row::new(key(OWN).public().row_id(), Digest::of(b""))
            },
            course: Course::default(),
            clock_offset: 0,
            has_real_worker: false,
            results: RefCell::default(),
            boots: RefCell::default(),
            jobs: RefCell::default(),
            bucket: Arc::default(),
        };
        create_directory(&fake.directory.path).unwrap();
        let identity = Identity {
            key: key(OWN).expose(),
            machine: Some(fake.machine.to_owned()),
        };
        fake.directory.save(IDENTITY, &identity).unwrap();
        fake.save_settings();
        let agent = fake.use_agent("first agent").to_string();
        for link in [CURRENT, PREVIOUS] {
            set_link(&fake.directory.path.join(link), &fake.root.path().join(&agent)).unwrap();
        }
        fake
    }

    /// Returns a host that has applied a bundle, and that bundle.
    pub(super) fn current() -> (Self, Digest) {
        let mut fake = Self::enrolled();
        let bundle = fake.publish("one");
        assert_eq!(fake.tick().len(), 1);
        assert_eq!(fake.report().progress, Progress::Applied);
        (fake, bundle)
    }

    pub(super) fn save_settings(&self) {
        self.directory.save(SETTINGS, &self.settings).unwrap();
    }

    pub(super) fn bucket(&self) -> MutexGuard<'_, Bucket> {
        self.bucket.lock().unwrap()
    }

    pub(super) fn add_object(&self, content: Vec<u8>) -> Digest {
        let digest = Digest::of(&content);
        self.bucket().objects.insert(names::object(digest), content);
        digest
    }

    pub(super) fn use_agent(&mut self, content: &str) -> Digest {
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(content.as_bytes()).unwrap();
        let agent = StoredAgent {
            digest: Digest::of(content.as_bytes()),
            object: self.add_object(packed.finish().unwrap()),
        };
        self.header.agents.insert(architecture(), agent);
        agent.digest
    }

    pub(super) fn publish(&mut self, text: &str) -> Digest {
        self.publish_to(OWN, &body(text, false))
    }

    pub(super) fn publish_to(&mut self, recipient: u8, body: &BundleBody<Catalog>) -> Digest {
        let plain = Bundle::encode(&self.header, body).unwrap();
        self.row.bundle = self.add_object(key(recipient).public().seal(ObjectKind::BUNDLE, &plain).unwrap());
        self.publish_row();
        self.row.bundle
    }

    pub(super) fn publish_row(&mut self) {
        let shard = self.add_object(
            serde_json::to_vec(&Shard {
                rows: vec![self.row.clone()],
            })
            .unwrap(),
        );
        let index = self.add_object(
            serde_json::to_vec(&Index {
                shards: vec![shard],
                contents: Vec::new(),
            })
            .unwrap(),
        );
        self.head.version.release += 1;
        self.head.release = Some(Release {
            origin: RunOrigin::new("publish", "user@laptop".to_owned()),
            index,
            manifest: index,
            open: 1,
            waves: 1,
            roll_call: self.head.version.step + 1,
            halted: None,
            is_complete: false,
            confirm_within: HumanDuration(Duration::ZERO),
            course: self.course.clone(),
        });
        self.sign(PUBLISH);
    }

    pub(super) fn amend(&mut self, change: impl FnOnce(&mut Release)) {
        change(self.head.release.as_mut().unwrap());
        self.sign(PUBLISH);
    }

    pub(super) fn halt(&mut self) {
        self.amend(|release| release.halted = Some("a host has failed".to_owned()));
    }

    pub(super) fn sign(&mut self, signer: u8) {
        self.head.version.step += 1;
        let signed = key(signer)
            .sign(ObjectKind::HEAD, &serde_json::to_vec(&self.head).unwrap())
            .unwrap();
        self.bucket().objects.insert(names::HEAD.to_owned(), signed);
    }

    pub(super) fn client(&self) -> Client<'_> {
        Client::open(self, &self.directory).unwrap()
    }

    /// Runs a tick, and returns its jobs.
    pub(super) fn tick(&self) -> Vec<Job> {
        self.bucket().requests.clear();
        if self.client().tick() == TickEnd::Upgraded {
            assert_eq!(self.client().tick(), TickEnd::Done);
        }
        self.jobs.take()
    }

    pub(super) fn tick_with(&self, result: Option<JobResult>) -> Vec<Job> {
        self.results.borrow_mut().push_back(result);
        self.tick()
    }

    pub(super) fn check_drift(&mut self) -> Vec<Job> {
        self.time += DRIFT_SECONDS;
        self.tick()
    }

    pub(super) fn report(&self) -> Report {
        let report_id = key(OWN).public().report_id();
        let (pool, sender) = match &self.settings.pool_key {
            Some(_) => (
                Some(&self.settings.host),
                Sender::Member {
                    pool: key(OTHER).public(),
                    report_id,
                },
            ),
            None => (None, Sender::Host(key(OWN).public())),
        };
        let sealed = self.bucket().objects[&names::report(pool, report_id)].clone();
        let opened = key(READ).open(ObjectKind::REPORT, &sealed).unwrap();
        sender.verify::<Report>(ObjectKind::REPORT, &opened, "shop").unwrap().1
    }
}

impl Machinery for FakeHost {
    fn user_id(&self) -> u32 {
        0
    }

    fn facts(&self) -> std::result::Result<Facts, SystemError> {
        self.system(BTreeMap::new())?.facts()
    }

    fn system(&self, secrets: BTreeMap<SecretSource, SecretText>) -> std::result::Result<Box<dyn System>, SystemError> {
        Ok(Box::new(
            Sandbox::open(self.root.path(), &body("any", false).catalog, true)
                .unwrap()
                .with_secrets(secrets),
        ))
    }

    fn state_directory(&self) -> Option<&Path> {
        Some(&self.directory.state)
    }
}

impl Host for FakeHost {
    fn machinery(&self) -> &dyn Machinery {
        self
    }

    fn now(&self) -> u64 {
        self.time
    }

    fn read_clock_offset(&self, _: &Address, _: bool) -> Option<i64> {
        Some(self.clock_offset)
    }

    fn machine_id(&self) -> Result<Option<String>> {
        Ok(Some(self.machine.to_owned()))
    }

    fn boot_id(&self) -> String {
        self.boots.borrow().to_string()
    }

    fn connect(&self, _: &Address, login: Option<&Login>, _: Duration) -> Box<dyn Store> {
        Box::new(FakeStore {
            bucket: Arc::clone(&self.bucket),
            is_denied: login.is_some_and(|login| login.password == "wrong"),
        })
    }

    fn run(&self, words: &[&str], input: &[u8], _: Duration) -> Result<Vec<u8>> {
        match words {
            [_, _, "work"] => {
                let job: Job = serde_json::from_slice(input)?;
                self.jobs.borrow_mut().push(job.clone());
                let result = match self.results.borrow_mut().pop_front() {
                    Some(result) => result.ok_or("killed")?,
                    None if self.has_real_worker => work(&self.client(), &job),
                    None => ended(Progress::Applied),
                };
                Ok(serde_json::to_vec(&result)?)
            }
            [agent, _, "try"] if std::fs::read(agent)? == b"broken" => Err("crashed".into()),
            [agent, _, "try"] if std::fs::read(agent)? == b"meets an outage" => Ok(format!("{OUTAGE}503").into()),
            [agent, _, "try", _] if std::fs::read(agent)? == b"old" => Err("unknown argument".into()),
            [_, _, "try", ..] => self.client().prove_access().map(|()| READY.into()),
            _ => {
                *self.boots.borrow_mut() += u32::from(words.contains(&"reboot"));
                Ok(Vec::new())
            }
        }
    }
}
