//! Simulated hosts that pull, for the tests and benchmarks of mesos-iac. Programs must not use them.
//!
//! Their keys derive from their names. They open real bundles, and really sign and seal reports, but apply nothing.

use crate::collect::CollectTree as _;
use crate::model::run::turns::{Health, RoleStatus};
use crate::plan::{Plan, Planned, PlannedOrphan};
use crate::pull::format::{
    Bundle, Digest, Enrolled, GENERATION, Head, HostKeys, Id, ObjectKind, PrivateKey, Progress, PublicKey, Push,
    Report, Row, StoredRun, names,
};
use crate::pull::now;
use crate::pull::reader::Reader;
use crate::pull::site::{KeyRole, Site};
use crate::pull::store::{Credentials, OperatorStore, Store as _, StoreOptions, in_parallel};
use crate::state::history::{Action, RecordedChange, RunOrigin, RunRecord, RunResult};
use crate::words::HostName;
use std::collections::HashMap;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// A change of a report.
#[non_exhaustive]
pub enum SimulatedNews<'t> {
    Plan(Plan),
    Failure(&'t str),
    Revert(&'t str),
    PushBy(&'t str),
    Problem(&'t str),
    UnhealthyRole(&'t str),
    /// The report is this many seconds old.
    Age(i64),
    Farewell,
    /// The host has the agent of release 0.1.2, whose clock is this many seconds behind.
    OldAgent(i64),
    Orphan(&'t str),
    DueReboot,
}

#[non_exhaustive]
pub struct SimulatedHost {
    /// Name of the host or of its pool.
    owner: HostName,
    keys: HostKeys,
    report: Mutex<Report>,
}

impl SimulatedHost {
    fn new(owner: &str, member: Option<(&str, PrivateKey)>) -> Result<Self> {
        let (machine, pool) = member.unzip();
        let own = PrivateKey::from_seed(Digest::of(format!("simulated {owner} {machine:?}").as_bytes()));
        let report = Report {
            every: 1,
            generation: GENERATION,
            machine_name: machine.map(HostName::new).transpose()?,
            arch: std::env::consts::ARCH.to_owned(),
            system: "simulated".to_owned(),
            ..Report::default()
        };
        Ok(Self {
            owner: HostName::new(owner)?,
            keys: HostKeys { own, pool },
            report: Mutex::new(report),
        })
    }

    /// Returns the name of the report in the store.
    pub fn report_name(&self) -> String {
        names::report(
            self.keys.pool.as_ref().map(|_| &self.owner),
            self.keys.own.public().report_id(),
        )
    }

    /// Returns the plain form of an object, if it is a bundle that a key of the host opens.
    pub fn open_bundle(&self, object: &[u8]) -> Option<Vec<u8>> {
        self.keys
            .pool
            .iter()
            .chain([&self.keys.own])
            .find_map(|key| key.open(ObjectKind::BUNDLE, object).ok())
    }

    fn report(&self) -> MutexGuard<'_, Report> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[non_exhaustive]
pub struct SimulatedFleet {
    reader: Reader,
    pub hosts: Vec<SimulatedHost>,
    /// Reason with which each new bundle fails.
    pub failure: Option<String>,
}

impl SimulatedFleet {
    /// Enrolls hosts into the site that `store init` has made. `login` is that of an operator.
    pub fn enroll(machines: &Path, cluster: &str, login: Option<&str>, hosts: &[String]) -> Result<Self> {
        let site = Site::new(machines, cluster);
        let settings = site.settings()?;
        let options = StoreOptions {
            login: login.and_then(Credentials::parse),
            patience: Duration::from_secs(30),
            ..StoreOptions::default()
        };
        let store = OperatorStore::connect(&site.store_address(&settings.addresses), options)?;
        let hosts = in_parallel(hosts, |name| SimulatedHost::new(name, None))?;
        let line = |host: &SimulatedHost| {
            (
                host.owner.clone(),
                Enrolled {
                    key: host.keys.own.public(),
                    arch: host.report().arch.clone(),
                },
            )
        };
        site.update_hosts(|enrolled| enrolled.extend(hosts.iter().map(line)))?;
        let fleet = Self {
            reader: Reader::open(site, settings, store)?,
            hosts,
            failure: None,
        };
        fleet.tick().map(|()| fleet)
    }

    /// Makes the key of a pool if it has none, and adds members.
    pub fn join(&mut self, pool: &str, machines: &[&str]) -> Result<()> {
        let key = self.key(KeyRole::Pool, self.reader.site.ensure_pool(&HostName::new(pool)?)?.key)?;
        for machine in machines.iter().copied() {
            self.hosts.push(SimulatedHost::new(pool, Some((machine, key.clone())))?);
        }
        self.tick()
    }

    /// Lets each host take its due bundle, report news, and answer a roll call.
    pub fn tick(&self) -> Result<()> {
        let (head, mut rows) = (self.head()?, HashMap::new());
        if let Some(release) = &head.release {
            let index = self.reader.decode(release.index, ObjectKind::INDEX)?;
            rows.extend(self.reader.rows(&index)?.into_iter().map(|row| (row.id, row)));
        }
        in_parallel(&self.hosts, |host| self.tick_host(host, &head, &rows)).map(drop)
    }

    /// Reads the head with the newest key list.
    fn head(&self) -> Result<Head> {
        let mut keys = self.reader.keys().clone();
        for _ in 0..100 {
            match keys.verify_head(&self.reader.store.get(names::HEAD, ObjectKind::HEAD)?) {
                Ok(head) => return Ok(head),
                Err(_) => {
                    keys = keys.verify_next(
                        &self
                            .reader
                            .store
                            .get(&names::key_list(keys.number + 1), ObjectKind::KEY_LIST)?,
                    )?;
                }
            }
        }
        Err("too many key lists".into())
    }

    /// Ticks at each new head until `work` has ended.
    pub fn follow<T: Send>(&self, work: impl FnOnce() -> T + Send) -> Result<T> {
        self.follow_and_hold(work, |_| {})
    }

    /// Works like [`Self::follow`], and calls `hold` with `true` before each tick and with `false` after it.
    pub fn follow_and_hold<T: Send>(&self, work: impl FnOnce() -> T + Send, hold: impl Fn(bool)) -> Result<T> {
        std::thread::scope(|scope| {
            let (work, mut seen) = (scope.spawn(work), None);
            while !work.is_finished() {
                let version = self.head()?.version;
                if seen.replace(version) != Some(version) {
                    hold(true);
                    let ticked = self.tick();
                    hold(false);
                    ticked?;
                }
                std::thread::sleep(Duration::from_millis(20));
            }
            Ok(work.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }

    fn tick_host(&self, host: &SimulatedHost, head: &Head, rows: &HashMap<Id, Row>) -> Result<()> {
        let (mut report, bundle_key) = (host.report(), host.keys.pool.as_ref().unwrap_or(&host.keys.own));
        let (before, ids) = (
            report.clone(),
            [&host.keys.own, bundle_key].map(|key| key.public().row_id()),
        );
        report.pause = ids.iter().find_map(|id| head.pauses.get(id)).cloned();
        let is_overridden = head
            .release
            .as_ref()
            .is_some_and(|it| it.is_running() && it.course.overrides);
        report.pause = report
            .pause
            .take()
            .or_else(|| head.freeze.clone().filter(|_| !is_overridden));
        let mut is_called = report.number == 0;
        if let Some(release) = &head.release {
            report.approved = release.course.approved.as_ref().map_or(report.approved, |it| it.serial);
            let [own, pool] = ids.map(|id| rows.get(&id));
            is_called |= own.is_some_and(|row| row.is_watched)
                && (report.seen.release != head.version.release || report.seen.step < release.roll_call);
            let due = match own {
                Some(row) => row.is_due(release).then_some(row.bundle),
                None => report.bundle.or_else(|| pool?.bundle_for_new_member(release)),
            };
            let repeats = own.is_some_and(|row| row.repeats) && report.origin.as_ref() != Some(&release.origin.id);
            if let Some(digest) = due.filter(|_| (due != report.bundle || repeats) && report.pause.is_none()) {
                (report.origin, report.pruned) = (Some(release.origin.id.clone()), own.and_then(|row| row.prunes));
                (report.awaits_reboot, report.has_deferred_reboot) = (false, false);
                let body =
                    Bundle::open(&self.reader.store.get_object(digest, ObjectKind::BUNDLE)?, bundle_key)?.body()?;
                let updates = body.extras.turns.iter().flat_map(|updates| &updates.roles);
                report.roles = updates
                    .map(|update| (update.role.clone(), role_with(Health::Healthy)))
                    .collect_tree();
                report.unchanged = body.catalog["entries"].as_array().map_or(0, Vec::len);
                report.plan = Some(Plan {
                    generation: 1,
                    ..Plan::default()
                });
                (report.bundle, report.progress) =
                    (due, self.failure.clone().map_or(Progress::Applied, Progress::Failed));
            }
        }
        if is_called || *report != before {
            report.seen = head.version;
            self.send(host, &mut report, now())?;
        }
        Ok(())
    }

    /// Returns the plain bundle that the host with this index has taken, which is empty if it has none.
    pub fn applied_bundle(&self, host: usize) -> Result<Vec<u8>> {
        let (host, read) = (&self.hosts[host], |digest| {
            self.reader.store.get_object(digest, ObjectKind::BUNDLE)
        });
        let sealed = host.report().bundle.map(read).transpose()?;
        Ok(sealed.and_then(|sealed| host.open_bundle(&sealed)).unwrap_or_default())
    }

    /// Changes and stores the report of the host with this index.
    pub fn report(&self, host: usize, news: SimulatedNews<'_>) -> Result<()> {
        let host = &self.hosts[host];
        let (mut report, mut time) = (host.report(), now());
        match news {
            SimulatedNews::Plan(mut plan) => {
                report.unchanged = plan
                    .resources
                    .extract_if(.., |resource| resource.planned == Planned::NoChange)
                    .count();
                report.plan = Some(plan);
            }
            SimulatedNews::Failure(reason) => report.progress = Progress::Failed(reason.to_owned()),
            SimulatedNews::Revert(reason) => {
                (report.progress, report.plan) = (Progress::Reverted(reason.to_owned()), None);
            }
            SimulatedNews::PushBy(author) => {
                let resources = vec!["file[/simulated]".parse()?];
                report.progress = Progress::Pushed(Push {
                    id: "simulated".to_owned(),
                    author: author.to_owned(),
                    time,
                    resources,
                });
            }
            SimulatedNews::Problem(text) => report.problem = Some(text.to_owned()),
            SimulatedNews::UnhealthyRole(role) => {
                report.roles.extend([(role.to_owned(), role_with(Health::Unhealthy))]);
            }
            SimulatedNews::Age(seconds) => time = time.saturating_add_signed(-seconds),
            SimulatedNews::OldAgent(seconds) => (report.generation, time) = (0, time.saturating_add_signed(-seconds)),
            SimulatedNews::Orphan(id) => report.plan.get_or_insert_default().orphans.push(PlannedOrphan {
                id: id.parse()?,
                ownership: crate::model::Ownership::Created,
                removal: Planned::NoChange,
            }),
            SimulatedNews::DueReboot => (report.awaits_reboot, report.has_deferred_reboot) = (true, true),
            SimulatedNews::Farewell => report.is_farewell = true,
        }
        self.send(host, &mut report, time)
    }

    fn send(&self, host: &SimulatedHost, report: &mut Report, time: u64) -> Result<()> {
        (report.number, report.time) = (report.number + 1, time);
        let sealed = host.keys.seal(ObjectKind::REPORT, &*report, self.reader.keys())?;
        Ok(self.reader.store.put(&host.report_name(), &sealed)?)
    }

    /// Stores a run that changed `resource` on the hosts `age` seconds ago. Returns the names of its objects.
    pub fn store_run(&self, hosts: &[usize], age: u64, person: &str, resource: &str) -> Result<Vec<String>> {
        let mut origin = RunOrigin::new("simulated", person.to_owned());
        origin.time -= age * 1000;
        in_parallel(hosts, |index| {
            let host = &self.hosts[*index];
            let record = RunRecord {
                result: RunResult::Succeeded,
                changes: vec![RecordedChange::new(Action::Changed, resource)],
                ..RunRecord::new(origin.clone(), self.reader.site.cluster.clone(), host.owner.clone())
            };
            let mut report = host.report();
            report.runs += 1;
            let run = StoredRun {
                number: report.runs,
                machine_name: report.machine_name.clone(),
                record,
            };
            let name = names::run(
                origin.time / 1000,
                host.keys.own.public().report_id(),
                run.number,
                Some(run.tag()),
            );
            self.reader
                .store
                .put(&name, &host.keys.seal(ObjectKind::RUN, &run, self.reader.keys())?)?;
            self.send(host, &mut report, now()).map(|()| name)
        })
    }

    /// Writes a head that expires in `seconds`.
    pub fn expire_head(&self, seconds: u64) -> Result<()> {
        let key = self.key(KeyRole::Publish, self.reader.keys().publish)?;
        self.reader
            .write_head(&self.reader.head()?, &key, |head| head.expires = now() + seconds)?;
        Ok(())
    }

    /// Changes the release in the JSON of the head, as the holder of the publish key can.
    pub fn edit_head(&self, edit: impl FnOnce(&mut serde_json::Value)) -> Result<()> {
        let (site, settings) = (self.reader.site.clone(), self.reader.site.settings()?);
        let store = OperatorStore::connect(&site.store_address(&settings.addresses), StoreOptions::default())?;
        let reader = Reader::open(site, settings, store)?;
        let (key, current) = (self.key(KeyRole::Publish, reader.keys().publish)?, reader.head()?);
        let mut json = serde_json::to_value(&current.head)?;
        edit(&mut json);
        let edited: Head = serde_json::from_value(json)?;
        reader.write_head(&current, &key, |head| head.release = edited.release)?;
        Ok(())
    }

    /// Replaces the head with a newer one that the read key has signed.
    pub fn sign_head_with_read_key(&self) -> Result<()> {
        let (kind, mut head) = (ObjectKind::HEAD, self.reader.head()?.head);
        head.version.step += 1;
        let signed = self
            .key(KeyRole::Read, self.reader.keys().read)?
            .sign(kind, &kind.encode(&head)?)?;
        Ok(self.reader.store.put(names::HEAD, &signed)?)
    }

    fn key(&self, role: KeyRole, public: PublicKey) -> Result<PrivateKey> {
        self.reader
            .site
            .find_key(role, public)?
            .ok_or_else(|| format!("missing {role} key").into())
    }
}

fn role_with(health: Health) -> RoleStatus {
    RoleStatus {
        health,
        ..RoleStatus::default()
    }
}
