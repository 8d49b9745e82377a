//! A real store and publisher, with fake hosts that follow their rows as the agent does.

use super::model::Content;
use crate::cli::host_run::Secrets;
use crate::compile::Compiled;
use crate::fleet::{AgentProgram, AgentPrograms};
use crate::lint::Findings;
use crate::model::run::exchange::ValueId;
use crate::model::{Catalog, Ownership};
use crate::plan::{Plan, Planned, PlannedOrphan};
use crate::pull::approver::Approver;
use crate::pull::format::{
    Bundle, Bytes, Enrolled, GENERATION, Head, HostKeys, Mark, ObjectKind, PrivateKey, Progress, Release, Report, Row,
    Schedule, Version, names, resource_mark,
};
use crate::pull::now;
use crate::pull::publisher::{Event, Frontend, PlannedHost, Publisher, Request, Summary};
use crate::pull::reader::{Reader, amend_head, reports::ReadKeys, scope::Scope};
use crate::pull::site::{Addresses, KeyRole, Site, Sources};
use crate::pull::store::{Address, Store as _, StoreOptions};
use crate::pull::upkeep::{ApprovalRequest, InitRequest, init, prepare_approval_rules, set_approval_rules};
use crate::state::history::{Commit, RunOrigin};
use crate::words::HostName;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

/// Staging, two hosts of production, and a pool of production with one member.
pub(super) const NAMES: [&str; 4] = ["test", "web", "db", "workers"];
const POOL: usize = 3;

pub(super) fn name(host: usize) -> HostName {
    HostName::new(NAMES[host]).unwrap()
}

fn key(seed: usize) -> PrivateKey {
    PrivateKey::from_seed(Bytes([u8::try_from(seed).unwrap(); 32]))
}

pub(super) struct Failure(pub(super) String);

impl<E: std::fmt::Debug> From<E> for Failure {
    fn from(error: E) -> Self {
        Self(format!("{error:?}"))
    }
}

pub(super) struct FakeHost {
    keys: HostKeys,
    report: Report,
    pub(super) content: Content,
    pub(super) orphans: BTreeSet<String>,
    pub(super) is_off: bool,
    /// The head of its latest tick.
    seen: Version,
}

pub(super) struct FakeFleet<'r> {
    reader: &'r Reader,
    publish_key: PrivateKey,
    read_keys: ReadKeys,
    secrets: Secrets,
    pub(super) hosts: Vec<FakeHost>,
    /// True if runs fail after their changes.
    pub(super) fails: bool,
    pub(super) origin: RunOrigin,
    pub(super) events: Vec<Event>,
    /// The host, its old and new content, and the removed orphans of each run.
    pub(super) runs: Vec<(usize, Content, Content, BTreeSet<String>)>,
    /// The hosts that have refused a due bundle for lack of approvals.
    pub(super) refusals: Vec<usize>,
}

fn private_key(reader: &Reader, role: KeyRole) -> PrivateKey {
    let public = match role {
        KeyRole::Root => reader.keys().root,
        KeyRole::Publish => reader.keys().publish,
        KeyRole::Read => reader.keys().read,
        _ => reader.settings.pools[&name(POOL)].key,
    };
    reader.site.find_key(role, public).unwrap().unwrap()
}

fn read_keys(reader: &Reader) -> ReadKeys {
    ReadKeys {
        current: private_key(reader, KeyRole::Read),
        earlier: Vec::new(),
    }
}

pub(super) fn create_site(directory: &std::path::Path, has_approvals: bool) -> Reader {
    let address = Address::Directory("store".into());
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
    let mut reader = init(&Site::new(directory, "shop"), &request).unwrap();
    if has_approvals {
        let request = ApprovalRequest {
            needed: 1,
            approvers: [("ben".to_owned(), key(9).public())].into(),
            hosts: None,
            exempt: [name(0)].into(),
        };
        let rules = prepare_approval_rules(&reader, &read_keys(&reader), request).unwrap();
        let [root, publish] = [KeyRole::Root, KeyRole::Publish].map(|role| private_key(&reader, role));
        set_approval_rules(&mut reader, &root, &publish, Some(rules)).unwrap();
    }

    let enrolled = |host| {
        (
            name(host),
            Enrolled {
                key: key(host).public(),
                arch: std::env::consts::ARCH.into(),
            },
        )
    };
    reader
        .site
        .update_hosts(|all| all.extend((0..POOL).map(enrolled)))
        .unwrap();
    reader.site.ensure_pool(&name(POOL)).unwrap();
    reader.settings = reader.site.settings().unwrap();
    reader
}

impl<'r> FakeFleet<'r> {
    pub(super) fn new(reader: &'r Reader) -> Self {
        let hosts = (0..NAMES.len()).map(|host| FakeHost {
            keys: HostKeys {
                own: key(host),
                pool: (host == POOL).then(|| private_key(reader, KeyRole::Pool)),
            },
            report: Report {
                every: 1,
                generation: GENERATION,
                ..Report::default()
            },
            content: Content::new(),
            orphans: BTreeSet::new(),
            is_off: false,
            seen: Version::default(),
        });
        Self {
            reader,
            publish_key: private_key(reader, KeyRole::Publish),
            read_keys: read_keys(reader),
            secrets: Secrets::new(),
            hosts: hosts.collect(),
            fails: false,
            origin: RunOrigin::new("", String::new()),
            events: Vec::new(),
            runs: Vec::new(),
            refusals: Vec::new(),
        }
    }

    pub(super) fn publisher(&mut self, request: Request) -> Publisher<'_, Self> {
        Publisher {
            reader: self.reader,
            publish_key: self.publish_key.clone(),
            read_keys: self.read_keys.clone(),
            host_login: None,
            request,
            frontend: self,
            summary: Summary::default(),
        }
    }

    pub(super) fn halt(&self) {
        let halt = |head: &mut Head| head.release.as_mut().unwrap().halted = Some("halted by anna: errors".to_owned());
        amend_head(self.reader, &self.publish_key, halt).unwrap();
    }

    pub(super) fn approve(&self) {
        let approver = Approver {
            reader: self.reader,
            key: key(9),
            read_keys: self.read_keys.clone(),
        };
        if let Some(examination) = approver.examine().unwrap() {
            approver.sign(&examination).unwrap();
        }
    }

    /// Returns the line of each host in `status --from store`.
    pub(super) fn status(&self) -> Vec<Value> {
        let hosts = (0..POOL)
            .map(|host| (name(host), self.hosts[host].keys.own.public()))
            .collect();
        let (scope, mut text) = (
            Scope {
                hosts,
                pools: vec![(name(POOL), 1)],
                ..Scope::default()
            },
            Vec::new(),
        );
        crate::report::PullStatus::read(self.reader, &self.read_keys, &scope)
            .unwrap()
            .write_json(&mut text)
            .unwrap();

        let lines = serde_json::Deserializer::from_slice(&text)
            .into_iter::<Value>()
            .map(Result::unwrap);
        lines.filter(|line| line["event"] == "pull_status").collect()
    }

    pub(super) fn tick(&mut self) {
        let (reader, head) = (self.reader, self.reader.head().unwrap().head);
        let index = |release: &Release| reader.decode(release.index, ObjectKind::INDEX).unwrap();
        let rows = std::cell::LazyCell::new(|| {
            head.release
                .iter()
                .flat_map(|release| reader.rows(&index(release)).unwrap())
                .collect::<Vec<_>>()
        });

        for index in 0..self.hosts.len() {
            let host = &mut self.hosts[index];
            if host.is_off || std::mem::replace(&mut host.seen, head.version) == head.version {
                continue;
            }
            let (before, id) = (host.report.clone(), host.keys.own.public().row_id());
            let own = head.release.as_ref().zip(rows.iter().find(|row| row.id == id));
            own.inspect(|(release, row)| self.follow(index, release, row));

            let FakeHost { keys, report, .. } = &mut self.hosts[index];
            if *report != before
                || own.is_none_or(|(release, row)| row.is_watched && report.seen.step < release.roll_call)
            {
                (report.seen, report.time) = (head.version, now());
                let object = names::report(
                    (index == POOL).then(|| name(POOL)).as_ref(),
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

    fn follow(&mut self, index: usize, release: &Release, row: &Row) {
        let (reader, host) = (self.reader, &mut self.hosts[index]);
        // Through JSON, the test also compiles with the rows of 0.1.3.
        let json = serde_json::to_value(row).unwrap();
        let origin = json["origin"]["id"].as_str().unwrap_or(&release.origin.id);
        let is_exempt = release.course.overrides && release.is_running() && json["catches_up"] != true;
        let is_open = is_exempt || Schedule::of_changes(&release.course.windows, &row.windows).is_open(now());
        let repeats = row.place > 0
            && host.report.origin.as_deref() != Some(origin)
            && (row.repeats || host.report.progress != Progress::Applied);
        if !row.is_due(release) || !is_open || host.report.bundle == Some(row.bundle) && !repeats {
            return;
        }

        let key = host.keys.pool.as_ref().unwrap_or(&host.keys.own);
        if index > 0 && reader.keys().approvals.is_some() {
            let grants = release
                .course
                .approved
                .as_ref()
                .map(|approved| reader.grants(approved).unwrap())
                .unwrap_or_default();
            if !grants
                .get(&key.public().row_id())
                .is_some_and(|grant| grant.allows(row.bundle, row.prunes, None))
            {
                return self.refusals.push(index);
            }
        }

        let bundle = Bundle::open(&reader.store.get_object(row.bundle, ObjectKind::BUNDLE).unwrap(), key).unwrap();
        let text = bundle.body().unwrap().catalog.to_string();
        let files = text
            .split('|')
            .skip(1)
            .step_by(2)
            .filter_map(|text| text.split_once('='));
        let old = std::mem::replace(
            &mut host.content,
            files
                .map(|(name, version)| (name.to_owned(), version.parse().unwrap()))
                .collect(),
        );
        host.orphans.extend(old.keys().cloned());
        host.orphans.retain(|name| !host.content.contains_key(name));

        let id = |file: &String| format!("file[/etc/{file}]").parse().unwrap();
        let listed: Option<Vec<Mark>> = row.prunes.map(|list| reader.decode(list, ObjectKind::ORPHANS).unwrap());
        let (report, fails) = (&mut host.report, self.fails);
        report.pruned = row.prunes.filter(|_| !fails);
        let listed = listed.filter(|_| !fails).unwrap_or_default();
        let is_listed = |file: &String| listed.contains(&resource_mark(&id(file), &name(index)));
        let pruned = host.orphans.extract_if(.., is_listed).collect();

        let orphans = host.orphans.iter().map(|file| PlannedOrphan {
            id: id(file),
            ownership: Ownership::Created,
            removal: Planned::NoChange,
        });
        report.plan = Some(Plan {
            orphans: orphans.collect(),
            ..Plan::default()
        });
        report.progress = if fails {
            Progress::Failed("broken".to_owned())
        } else {
            Progress::Applied
        };
        (report.bundle, report.origin) = (Some(row.bundle), Some(origin.to_owned()));
        self.runs.push((index, old, host.content.clone(), pruned));
    }
}

impl Frontend for FakeFleet<'_> {
    type Error = Failure;

    fn check_lints(&mut self, _: Findings) -> Result<(), Failure> {
        Ok(())
    }

    fn load_secrets(&mut self, _: &[&Catalog]) -> Result<&Secrets, Failure> {
        Ok(&self.secrets)
    }

    fn select_agents(&mut self, _: &BTreeSet<&str>) -> Result<AgentPrograms, Failure> {
        static AGENT: LazyLock<AgentPrograms> =
            LazyLock::new(|| AgentPrograms::new([AgentProgram::read("/bin/true".as_ref()).unwrap()]));
        Ok(AGENT.clone())
    }

    fn plan(&mut self, _: Compiled, _: &BTreeSet<ValueId>) -> Result<BTreeMap<HostName, PlannedHost>, Failure> {
        Err("no host needs SSH".into())
    }

    fn origin(&self) -> RunOrigin {
        self.origin.clone()
    }

    fn contains_commit(&self, new: &Commit, old: &Commit) -> Result<bool, String> {
        Ok(old.id.chars().all(|edit| new.id.contains(edit)))
    }

    fn notify(&mut self, event: Event) {
        self.events.push(event);
    }

    fn check_gate(&mut self, _: u64, _: u32, _: &[HostName]) -> Result<(), String> {
        Ok(())
    }

    fn sleep(&mut self, _: Duration) {
        self.tick();
    }
}
