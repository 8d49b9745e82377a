//! Releases in a directory store, with simulated hosts and simulated plans over SSH.

use crate::compile::Compiled;
use crate::fleet::{AgentProgram, AgentPrograms};
use crate::kinds::file;
use crate::lint::Findings;
use crate::model::run::exchange::ValueId;
use crate::model::run::turns::{Health, RoleProgress, RoleStatus};
use crate::model::{Catalog, Cluster, Cx, Declares, MaxUnavailable, RollingUpdate, SecretForm, hosts};
use crate::pull::format::{
    Bundle, Bytes, Digest, Enrolled, HostKeys, Index, ObjectKind, Pause, PrivateKey, Progress, Push, Release, Report,
    Row, mask_name, names,
};
use crate::pull::publisher::{Event, Frontend, PlannedHost, Publisher, Request, Secrets, Summary, driver::condense};
use crate::pull::reader::{
    CONTENTS, Reader, amend_head,
    reports::{ReadKeys, Reporter},
};
use crate::pull::site::{Addresses, KeyRole, Site, Sources};
use crate::pull::store::{Address, Store as _, StoreError, StoreOptions};
use crate::pull::upkeep::{InitRequest, init};
use crate::state::history::{Commit, RunOrigin};
use crate::words::{HostName, Secret, SecretSource, SecretText};
use mesos_iac_macros::Role;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

#[derive(Role, Clone)]
#[role(name = "published-app")]
struct App {
    text: String,
    limit: Option<MaxUnavailable>,
}

impl Declares for App {
    fn rolling_update(&self, _: &Cx<'_>) -> crate::model::Result<Option<RollingUpdate>> {
        Ok(self.limit.map(RollingUpdate::new))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> crate::model::Result<()> {
        cx.add(file("/etc/app").content(self.text.clone()));
        cx.add(file("/etc/token").content(SecretForm::Word.of(&Secret::from_env("TOKEN"))));
        Ok(())
    }
}

/// The debug form of any error.
struct Failure(String);

impl<E: std::fmt::Debug> From<E> for Failure {
    fn from(error: E) -> Self {
        Self(format!("{error:?}"))
    }
}

/// The hosts `web-0` to `web-2`, which are enrolled, and `web-3`, which is not.
struct FakeFleet {
    _directory: tempfile::TempDir,
    reader: Rc<Reader>,
    /// Keys, report, and the origin of the latest try.
    hosts: Vec<(HostKeys, Report, String)>,
    limit: Option<MaxUnavailable>,
    request: Request,
    secrets: Secrets,
    /// Result of each run.
    result: Progress,
    /// Result of each plan over SSH.
    planned: RoleStatus,
    /// Another command, which runs at each event.
    rival: fn(&Self, &Event),
    events: Vec<Event>,
}

fn name(text: &str) -> HostName {
    HostName::new(text).unwrap()
}

fn token(value: &str) -> Secrets {
    [(SecretSource::Environment("TOKEN".into()), SecretText::new(value.into()))].into()
}

fn healthy() -> RoleStatus {
    RoleStatus {
        health: Health::Healthy,
        progress: RoleProgress::Done,
        ..RoleStatus::default()
    }
}

impl FakeFleet {
    fn new(limit: Option<MaxUnavailable>) -> Self {
        let (directory, address) = (tempfile::tempdir().unwrap(), Address::Directory("store".into()));
        let request = InitRequest {
            addresses: Addresses {
                operators: address.clone(),
                hosts: address,
            },
            sources: Sources::default(),
            options: StoreOptions::default(),
            host_login: None,
            keys: Vec::new(),
        };
        let mut reader = init(&Site::new(directory.path(), "shop"), &request).unwrap();
        reader.site.ensure_pool(&name("workers")).unwrap();
        reader.settings = reader.site.settings().unwrap();
        let mut hosts = Vec::new();
        for seed in 0..3 {
            let own = PrivateKey::from_seed(Bytes([seed; 32]));
            let enrolled = Enrolled {
                key: own.public(),
                arch: std::env::consts::ARCH.into(),
            };
            reader
                .site
                .update_hosts(|all| drop(all.insert(name(&format!("web-{seed}")), enrolled)))
                .unwrap();
            hosts.push((HostKeys { own, pool: None }, Report::default(), String::new()));
        }
        Self {
            _directory: directory,
            reader: Rc::new(reader),
            hosts,
            limit,
            request: Request::default(),
            secrets: token("one"),
            result: Progress::Applied,
            planned: healthy(),
            rival: |_, _| {},
            events: Vec::new(),
        }
    }

    fn publish_key(&self) -> PrivateKey {
        self.reader
            .site
            .find_key(KeyRole::Publish, self.reader.keys().publish)
            .unwrap()
            .unwrap()
    }

    fn read_keys(&self) -> ReadKeys {
        let found = self.reader.site.find_key(KeyRole::Read, self.reader.keys().read);
        ReadKeys {
            current: found.unwrap().unwrap(),
            earlier: Vec::new(),
        }
    }

    fn publish(&mut self, text: &str) -> Result<Summary, String> {
        let app = |limit| App {
            text: text.into(),
            limit,
        };
        let cluster = Cluster::new("shop")
            .hosts(hosts("web-[0-3]").role(app(self.limit)))
            .pool(crate::pools::pool("workers").at_most(2).role(app(None)));
        self.events.clear();
        let reader = Rc::clone(&self.reader);
        let mut publisher = Publisher {
            reader: &reader,
            publish_key: self.publish_key(),
            read_keys: self.read_keys(),
            host_login: None,
            request: self.request.clone(),
            frontend: self,
            summary: Summary::default(),
        };
        publisher
            .publish(&cluster.build().unwrap())
            .map_err(|failure| failure.0)?;
        Ok(publisher.summary)
    }

    fn release(&self) -> (Release, Index, Vec<Row>) {
        let release = self.reader.head().unwrap().head.release.unwrap();
        let index: Index = self.reader.decode(release.index, ObjectKind::INDEX).unwrap();
        let rows = self.reader.rows(&index).unwrap();
        (release, index, rows)
    }

    fn join(&mut self, members: u8) {
        let pool = self
            .reader
            .site
            .find_key(KeyRole::Pool, self.reader.settings.pools[&name("workers")].key)
            .unwrap();
        for seed in 10..10 + members {
            self.hosts.push((
                HostKeys {
                    own: PrivateKey::from_seed(Bytes([seed; 32])),
                    pool: pool.clone(),
                },
                Report::default(),
                String::new(),
            ));
        }
        self.sleep(Duration::ZERO);
    }

    fn has_used_ssh(&self) -> bool {
        self.events.iter().any(|event| matches!(event, Event::Planning { .. }))
    }
}

fn open_bundle(reader: &Reader, keys: &HostKeys, digest: Digest) -> Bundle {
    Bundle::open(
        &reader.store.get_object(digest, ObjectKind::BUNDLE).unwrap(),
        keys.pool.as_ref().unwrap_or(&keys.own),
    )
    .unwrap()
}

impl Frontend for FakeFleet {
    type Error = Failure;

    fn check_lints(&mut self, _: Findings) -> Result<(), Failure> {
        Ok(())
    }

    fn load_secrets(&mut self, _: &[&Catalog]) -> Result<&Secrets, Failure> {
        Ok(&self.secrets)
    }

    fn select_agents(&mut self, _: &BTreeSet<&str>) -> Result<AgentPrograms, Failure> {
        Ok(AgentPrograms::new([AgentProgram::read("/bin/true".as_ref())?]))
    }

    fn plan(&mut self, compiled: Compiled, _: &BTreeSet<ValueId>) -> Result<BTreeMap<HostName, PlannedHost>, Failure> {
        let answer = |role: &str| PlannedHost {
            roles: [(role.to_owned(), self.planned)].into(),
            failed_checks: [("published-app".to_owned(), "unit app".to_owned())].into(),
            ..PlannedHost::default()
        };
        Ok(compiled
            .updates
            .into_iter()
            .map(|(host, updates)| (host, answer(&updates.roles[0].role)))
            .collect())
    }

    fn origin(&self) -> RunOrigin {
        RunOrigin::new("publish", "test".into())
    }

    fn contains_commit(&self, new: &Commit, old: &Commit) -> Result<bool, String> {
        Ok(new == old)
    }

    fn notify(&mut self, event: Event) {
        (self.rival)(self, &event);
        self.events.push(event);
    }

    fn check_gate(&mut self, _: u64, _: u32, _: &[HostName]) -> Result<(), String> {
        Ok(())
    }

    /// Lets each host tick once.
    fn sleep(&mut self, _: Duration) {
        let ((release, _, rows), reader) = (self.release(), &self.reader);
        let version = reader.head().unwrap().head.version;
        for (keys, report, origin) in &mut self.hosts {
            let retries =
                *origin != release.origin.id && matches!(report.progress, Progress::Failed(_) | Progress::Pushed(_));
            if let Some(row) = rows
                .iter()
                .find(|row| row.id == keys.own.public().row_id() && row.is_due(&release))
                && (retries || report.bundle != Some(row.bundle))
            {
                let updates = open_bundle(reader, keys, row.bundle)
                    .body()
                    .unwrap()
                    .extras
                    .turns
                    .unwrap_or_default();
                report.roles = updates
                    .roles
                    .into_iter()
                    .map(|update| (update.role, healthy()))
                    .collect();
                report.progress = if row.replaces_push.is_some() {
                    Progress::Applied
                } else {
                    self.result.clone()
                };
                report.bundle = Some(row.bundle);
                origin.clone_from(&release.origin.id);
            }
            (report.seen, report.time, report.every) = (version, crate::pull::now(), 60);
            let object = names::report(
                keys.pool.as_ref().map(|_| name("workers")).as_ref(),
                keys.own.public().report_id(),
            );
            reader
                .store
                .put(
                    &object,
                    &keys.seal(ObjectKind::REPORT, &*report, reader.keys()).unwrap(),
                )
                .unwrap();
        }
    }
}

#[test]
fn only_a_changed_definition_or_secret_writes() {
    let mut fleet = FakeFleet::new(None);
    assert_eq!(fleet.publish("1").unwrap().applied, 3);
    assert!(!fleet.has_used_ssh());
    let before = fleet.reader.store.traffic().puts;
    assert_eq!(fleet.publish("1").unwrap().changed, 0);
    (fleet.secrets, fleet.request.is_plan) = (token("two"), true);
    assert_eq!(fleet.publish("1").unwrap().changed, 3);
    assert!(matches!(&fleet.events[1], Event::Change { resources, .. } if *resources == ["~ file[/etc/token]"]));
    assert_eq!(fleet.reader.store.traffic().puts, before);
}

#[test]
fn shared_objects_stay_listed_for_the_proven_bundle() {
    let (mut fleet, large) = (FakeFleet::new(None), "x".repeat(40_000));
    fleet.publish(&large).unwrap();
    let [one, other] =
        [0_usize, 1].map(|host| open_bundle(&fleet.reader, &fleet.hosts[host].0, fleet.hosts[host].1.bundle.unwrap()));
    let text = one.body().unwrap().texts[0];
    assert_eq!(other.body().unwrap().texts, [text]);
    assert_eq!(
        text.decrypt(&fleet.reader.store.get_object(text.object, ObjectKind::TEXT).unwrap())
            .unwrap(),
        large.as_bytes()
    );
    for (version, is_kept) in [("2", true), ("3", false)] {
        fleet.publish(version).unwrap();
        let listed: Vec<Digest> = fleet.reader.decode(fleet.release().1.contents[0], CONTENTS).unwrap();
        assert_eq!(listed.contains(&text.object), is_kept);
        assert!(listed.contains(&one.header.agents[std::env::consts::ARCH].object));
    }
}

#[test]
fn publish_after_a_halt_tries_only_the_failed_host() {
    for (result, bundles) in [
        (Progress::Failed("full".into()), 0),
        (Progress::Reverted("cut off".into()), 1),
    ] {
        let mut fleet = FakeFleet::new(None);
        fleet.result = result;
        for _ in 0..2 {
            assert_eq!(
                fleet.publish("1").unwrap().halted.unwrap(),
                "the release failed on web-0"
            );
            assert!(fleet.hosts[1..].iter().all(|host| host.1.bundle.is_none()));
        }
        fleet.result = Progress::Applied;
        let summary = fleet.publish("1").unwrap();
        assert_eq!((summary.applied, summary.bundles), (3, bundles));
    }
}

#[test]
fn going_back_changes_only_the_hosts_that_had_started() {
    for result in [Progress::Failed("full".into()), Progress::Reverted("cut off".into())] {
        let (mut fleet, good) = (FakeFleet::new(None), "x".repeat(40_000));
        fleet.publish(&good).unwrap();
        fleet.join(2);
        fleet.publish(&good).unwrap();
        let others = |fleet: &FakeFleet| -> Vec<_> { fleet.hosts[1..].iter().map(|host| host.1.bundle).collect() };
        let before = others(&fleet);
        fleet.result = result;
        for broken in ["2", "3"] {
            assert!(fleet.publish(broken).unwrap().halted.is_some());
        }
        fleet.result = Progress::Applied;
        let summary = fleet.publish(&good).unwrap();
        assert_eq!((summary.bundles, summary.changed, summary.applied), (1, 1, 1));
        assert_eq!(others(&fleet), before);
        assert_eq!(fleet.publish(&good).unwrap().release, summary.release);
    }
}

#[test]
fn going_back_with_a_new_secret_changes_all_hosts() {
    let mut fleet = FakeFleet::new(None);
    fleet.publish("1").unwrap();
    fleet.result = Progress::Failed("full".into());
    fleet.publish("2").unwrap();
    (fleet.result, fleet.secrets) = (Progress::Applied, token("two"));
    assert_eq!(fleet.publish("1").unwrap().applied, 3);
}

#[test]
fn problem_of_an_awaited_host_is_shown_once() {
    let mut fleet = FakeFleet::new(None);
    fleet.result = Progress::Running;
    fleet.request.rules.wave_timeout = Some("2m".parse().unwrap());
    for host in &mut fleet.hosts {
        host.1.problem = Some("the disk is full".into());
    }
    assert!(fleet.publish("1").unwrap().halted.is_some());
    fleet.events.retain(|event| matches!(event, Event::Warning { .. }));
    let message = "web-0: the disk is full".to_owned();
    assert_eq!(fleet.events, [Event::Warning { message }]);
}

#[test]
fn lost_bundles_are_sealed_again() {
    let mut fleet = FakeFleet::new(None);
    fleet.request.opens_one_wave = true;
    fleet.publish("1").unwrap();
    let (id, rows) = (fleet.hosts[2].0.own.public().row_id(), fleet.release().2);
    let bundle = rows.iter().find(|row| row.id == id).unwrap().bundle;
    fleet.hosts[2].1.problem = Some(StoreError::Missing(names::object(bundle)).to_string());
    fleet.sleep(Duration::ZERO);
    for row in rows.iter().filter(|row| row.place > 1) {
        fleet.reader.store.delete(&names::object(row.bundle)).unwrap();
    }
    fleet.request.opens_one_wave = false;
    let summary = fleet.publish("1").unwrap();
    assert_eq!((summary.bundles, summary.applied, summary.complete), (2, 2, true));
}

#[test]
fn reported_agent_is_stored_again_only_if_it_is_damaged() {
    let mut fleet = FakeFleet::new(None);
    fleet.publish("1").unwrap();
    let reader = Rc::clone(&fleet.reader);
    let bundle = open_bundle(&reader, &fleet.hosts[0].0, fleet.hosts[0].1.bundle.unwrap());
    let agent = bundle.header.agents[std::env::consts::ARCH].object;
    let read = || reader.store.get_object(agent, ObjectKind::AGENT);
    let intact = read().unwrap();
    fleet.result = Progress::Failed(StoreError::Missing(names::object(agent)).to_string());
    fleet.publish("2").unwrap();
    assert_eq!(fleet.publish("2").unwrap().bundles, 0);
    reader.store.put(&names::object(agent), &vec![0; intact.len()]).unwrap();
    assert_eq!(fleet.publish("2").unwrap().bundles, 1);
    assert_eq!(read().unwrap(), intact);
}

#[test]
fn each_publisher_continues_the_same_release() {
    let mut fleet = FakeFleet::new(Some(MaxUnavailable::Count(1)));
    fleet.request.opens_one_wave = true;
    for (open, complete) in [(1, false), (2, false), (3, false), (3, true)] {
        let summary = fleet.publish("1").unwrap();
        assert_eq!(
            (summary.release, fleet.release().0.open, summary.complete),
            (1, open, complete)
        );
    }
}

#[test]
fn renewal_is_no_conflict_but_another_publisher_is() {
    let mut fleet = FakeFleet::new(None);
    fleet.rival = |fleet, _| drop(amend_head(&fleet.reader, &fleet.publish_key(), |_| {}).unwrap());
    assert!(fleet.publish("1").unwrap().complete);
    fleet.rival = |fleet, _| {
        drop(
            amend_head(&fleet.reader, &fleet.publish_key(), |head| {
                head.release.as_mut().unwrap().roll_call += 1;
            })
            .unwrap(),
        );
    };
    assert!(fleet.publish("2").unwrap_err().contains("Conflict"));
}

#[test]
fn push_stays_until_it_is_replaced() {
    let mut fleet = FakeFleet::new(None);
    fleet.result = Progress::Pushed(Push {
        id: "7".into(),
        author: "test".into(),
        time: 0,
        resources: Vec::new(),
    });
    for (replaces, release, applied) in [(false, 1, 0), (false, 1, 0), (true, 2, 3)] {
        fleet.request.replaces_pushes = replaces;
        let summary = fleet.publish("1").unwrap();
        assert_eq!(
            (summary.release, summary.applied, summary.complete),
            (release, applied, true)
        );
    }
}

#[test]
fn role_with_a_quorum_needs_apply_first() {
    let mut fleet = FakeFleet::new(Some(MaxUnavailable::OneWithQuorum));
    let before = fleet.reader.store.traffic().puts;
    fleet.planned.progress = RoleProgress::Pending;
    assert!(fleet.publish("1").unwrap_err().contains("apply --limit 'web-[0-2]'"));
    assert_eq!(fleet.reader.store.traffic().puts, before);
    fleet.planned = healthy();
    for (secret, uses_ssh) in [("one", true), ("one", false), ("two", true)] {
        fleet.secrets = token(secret);
        assert!(fleet.publish("1").unwrap().complete);
        assert_eq!(fleet.has_used_ssh(), uses_ssh);
    }
}

#[test]
fn unenrolled_peer_counts_against_the_limit() {
    let mut fleet = FakeFleet::new(Some(MaxUnavailable::Count(1)));
    fleet.planned.health = Health::Stopped;
    assert!(
        fleet
            .publish("1")
            .unwrap()
            .halted
            .unwrap()
            .ends_with("limit of 1 unavailable with web-3")
    );
    let (hosts, reason) = (
        vec![name("web-3")],
        "a health check of published-app fails: unit app".to_owned(),
    );
    assert!(
        fleet.events.contains(&Event::HostsFailed { hosts, reason }),
        "{:?}",
        fleet.events
    );
}

#[test]
fn members_get_rows_up_to_the_limit_of_their_pool() {
    let mut fleet = FakeFleet::new(None);
    fleet.publish("1").unwrap();
    fleet.join(3);
    let summary = fleet.publish("1").unwrap();
    assert_eq!((summary.bundles, summary.applied, fleet.release().2.len()), (0, 2, 6));
}

#[test]
fn poll_returns_only_a_new_report_of_the_host() {
    let mut fleet = FakeFleet::new(None);
    fleet.publish("1").unwrap();
    let (reader, keys) = (Rc::clone(&fleet.reader), fleet.read_keys());
    let [key, other] = [0, 1].map(|host| fleet.hosts[host].0.own.public());
    let poll = |known| {
        reader
            .changed_report(&keys, Reporter { key, pool: None }, known)
            .unwrap()
    };
    let known = Some(poll(None).unwrap().0);
    assert_eq!(poll(known), None);
    fleet.hosts[0].1.number = 7;
    fleet.sleep(Duration::ZERO);
    assert_eq!(poll(known).unwrap().1.number, 7);
    let foreign = reader
        .store
        .get(&names::report(None, other.report_id()), ObjectKind::REPORT)
        .unwrap();
    reader
        .store
        .put(&names::report(None, key.report_id()), &foreign)
        .unwrap();
    assert_eq!(poll(known), None);
}

#[test]
fn rollout_keeps_only_the_start_of_a_long_text() {
    let long = || "é".repeat(10_000);
    let push = Push {
        id: long(),
        author: long(),
        time: 0,
        resources: Vec::new(),
    };
    for progress in [Progress::Pushed(push), Progress::Failed(long())] {
        let report = Report {
            arch: long(),
            system: long(),
            problem: Some(long()),
            pause: Some(Pause {
                is_freeze: false,
                author: long(),
                reason: long(),
                until: 0,
            }),
            progress,
            ..Report::default()
        };
        assert!(ObjectKind::REPORT.encode(&condense(report)).unwrap().len() < 8000);
    }
}

#[test]
fn each_system_has_a_canary() {
    let mut fleet = FakeFleet::new(None);
    fleet.hosts[2].1.system = "another".into();
    fleet.publish("1").unwrap();
    fleet.request.rules.waves = Some(vec![100]);
    fleet.publish("2").unwrap();
    let hosts = vec![name("web-0"), name("web-2")];
    assert!(fleet.events.contains(&Event::WaveOpened { wave: 1, hosts }));
}

#[test]
fn host_name_is_masked_only_as_a_whole() {
    assert_eq!(
        mask_name("file[/web-1/web-10/web-1.pem]", "web-1"),
        "file[/HOST/web-10/HOST.pem]"
    );
}
