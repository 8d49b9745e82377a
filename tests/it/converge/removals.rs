//! Tests that pruning is safe as a whole, with a custom kind that the engine cannot know.

use crate::compile::catalogs::compile;
use mesos_iac::agent::{Mode, RunOptions};
use mesos_iac::converge::{Event, OrphanOutcome, RefreshOutcome};
use mesos_iac::fleet::{FleetEvent, HostResult, Stop, run_sandboxes};
use mesos_iac::plan::{Plan, Planned};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

/// A database in the server `dbd`, as the file `/srv/NAME`. Only an empty one can be dropped.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "test.fake-database", key = name)]
pub(super) struct FakeDatabase {
    name: String,
    is_present: bool,
}

impl FakeDatabase {
    pub(super) fn shop() -> Self {
        Self {
            name: "shop".to_owned(),
            is_present: true,
        }
    }

    pub(super) fn path(&self) -> AbsPath {
        AbsPath::new(format!("/srv/{}", self.name)).unwrap()
    }
}

impl Converge for FakeDatabase {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        match (system.read(&self.path())?, self.is_present) {
            (None, true) => diff.push("exists", Shown::Absent, true),
            (Some(rows), false) if rows.is_empty() => diff.push("exists", true, Shown::Absent),
            (Some(_), false) => return Err(Error::message("it has tables")),
            _ => {}
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        match self.is_present {
            true => Ok(system.write_file(&self.path(), &FileWrite::new(b""))?),
            false => Ok(system.remove(&self.path())?),
        }
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        Some(Box::new(Self {
            is_present: false,
            ..self.clone()
        }))
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Object("database".to_owned(), self.name.clone()))
            .read(Effect::Unit("dbd.service".to_owned()))
    }
}

type Recipe = fn(&mut Cx<'_>);

/// One host in a sandbox, whose state is on disk between runs.
pub(super) struct SandboxHost(tempfile::TempDir);

impl SandboxHost {
    pub(super) fn new() -> Self {
        let host = Self(tempfile::tempdir().unwrap());
        host.apply(|_| {});
        host
    }

    fn with(recipe: Recipe) -> Self {
        let host = Self::new();
        host.apply(recipe);
        host
    }

    pub(super) fn path(&self, relative: &str) -> PathBuf {
        self.0
            .path()
            .join(compile(|_| {}).hosts[0].name().as_str())
            .join(relative)
    }

    pub(super) fn write(&self, relative: &str, content: impl AsRef<[u8]>) {
        let path = self.path(relative);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    fn run(&self, recipe: Recipe, mode: Mode, options: RunOptions) -> Vec<Event> {
        let (catalogs, mut events) = ([compile(recipe).hosts.remove(0).catalog], Vec::new());
        let mut collect = |event| match event {
            FleetEvent::Host { event, .. } => events.push(event),
            FleetEvent::HostFinished {
                result: HostResult::Planned(plan),
                ..
            } => events.push(Event::Planned(plan)),
            _ => {}
        };
        run_sandboxes(
            &catalogs,
            self.0.path(),
            mode,
            &|_| options.clone(),
            &BTreeMap::new(),
            &Stop::new(),
            &mut collect,
        );
        events
    }

    pub(super) fn apply(&self, recipe: Recipe) -> Vec<Event> {
        self.run(recipe, Mode::Apply, RunOptions::default())
    }

    fn plan(&self, recipe: Recipe) -> Plan {
        match self.run(recipe, Mode::Plan, RunOptions::default()).pop() {
            Some(Event::Planned(plan)) => plan,
            other => panic!("{other:?}"),
        }
    }

    /// Prunes, and returns the removals and refreshes. Asserts that a plan has named exactly those.
    #[track_caller]
    fn prune(&self, recipe: Recipe) -> Vec<String> {
        let mut planned = Vec::new();
        for orphan in self.plan(recipe).orphans {
            if let Planned::WouldChange(diff) = orphan.removal {
                planned.push(orphan.id.to_string());
                planned.extend(
                    diff.changes
                        .iter()
                        .filter_map(|change| Some(change.property.strip_prefix("then ")?.to_owned())),
                );
            }
        }
        planned.sort();
        assert_eq!(self.prune_within(recipe, None), planned);
        planned
    }

    fn prune_within(&self, recipe: Recipe, bounds: Option<Plan>) -> Vec<String> {
        let options = RunOptions {
            prune: true,
            bounds,
            ..RunOptions::default()
        };
        let describe = |event| match event {
            Event::OrphanFinished {
                id,
                outcome: OrphanOutcome::Removed(_),
                ..
            } => Some(id.to_string()),
            Event::RefreshFinished {
                target,
                action,
                outcome: RefreshOutcome::Done,
                ..
            } => Some(format!("{action} {target}")),
            _ => None,
        };
        let mut done: Vec<_> = self
            .run(recipe, Mode::Apply, options)
            .into_iter()
            .filter_map(describe)
            .collect();
        done.sort();
        done
    }

    fn forget(&self, id: mesos_iac::ResourceId) {
        self.run(
            |_| {},
            Mode::Forget,
            RunOptions {
                forget: vec![id],
                ..RunOptions::default()
            },
        );
    }
}

const NOTHING: [&str; 0] = [];
const RELATIONS: &str = ".mesos-iac/state/relations-1.json";

fn database_server(cx: &mut Cx<'_>) {
    cx.add(package("dbd"));
    cx.add(file("/etc/dbd/port").content("5433\n"));
    cx.add(service("dbd").enabled().running());
    let database = cx.add(FakeDatabase::shop());
    let script = cx.add(file("/usr/local/bin/backup").content("dump\n"));
    cx.add(service("backup.timer").running().after((database, script)));
    cx.add(package("jq"));
}

#[test]
fn refused_database_keeps_its_server_and_backup() {
    let host = SandboxHost::with(database_server);
    host.write("srv/shop", "rows");
    host.apply(|_| {});
    assert_eq!(host.prune(|_| {}), ["package[jq]"]);
    assert_eq!(host.prune(|_| {}), NOTHING);
    host.write("srv/shop", "");
    assert_eq!(host.prune(|_| {}).len(), 6);
    assert_eq!(host.plan(|_| {}).orphans, []);
}

#[test]
fn forgotten_database_keeps_its_server() {
    let host = SandboxHost::with(database_server);
    host.forget(FakeDatabase::shop().id().unwrap());
    assert_eq!(host.prune(|_| {}), ["package[jq]"]);
}

#[test]
fn adopted_database_keeps_its_server_in_later_runs() {
    let host = SandboxHost::new();
    host.write("srv/shop", "rows");
    host.apply(database_server);
    assert_eq!(host.prune(|_| {}), ["package[jq]"]);
    assert_eq!(host.prune(|_| {}), NOTHING);
}

#[test]
fn refusal_without_known_relations_keeps_all_orphans() {
    let host = SandboxHost::with(database_server);
    host.write("srv/shop", "rows");
    host.write(RELATIONS, "{");
    assert_eq!(host.prune(|_| {}), NOTHING);
    host.forget(FakeDatabase::shop().id().unwrap());
    assert_eq!(host.prune(|_| {}), NOTHING);
}

#[test]
fn declared_resources_keep_what_they_need() {
    fn users(cx: &mut Cx<'_>) {
        cx.add(service("nginx").running());
        cx.add(service("app").running());
        cx.add(file("/etc/app.conf").content("").owner("app"));
    }
    let host = SandboxHost::with(|cx| {
        cx.add(package("nginx"));
        cx.add(unit_file("app.service").exec_start(["/bin/app"]));
        cx.add(user("app"));
        cx.add(user("leaver"));
        users(cx);
    });
    assert_eq!(host.prune(users), ["user[leaver]"]);
}

#[test]
fn database_keeps_a_server_that_left_earlier() {
    let host = SandboxHost::with(database_server);
    host.write("srv/shop", "rows");
    host.apply(|cx| _ = cx.add(FakeDatabase::shop()));
    assert_eq!(host.prune(|_| {}), ["package[jq]"]);
}

#[test]
fn declared_resources_keep_the_paths_that_they_use() {
    fn users(cx: &mut Cx<'_>) {
        cx.add(symlink("/srv/link", "target"));
        cx.add(copy("/srv/copy").from("/srv/source"));
        cx.add(file("/srv/current/settings").content(""));
        cx.add(
            unit_file("app.service")
                .exec_start(["/srv/program"])
                .service("User", "app"),
        );
        cx.add(package("jq"));
    }
    let host = SandboxHost::new();
    host.write("srv/release/other", "");
    host.apply(|cx| {
        for path in [
            "/srv/target",
            "/srv/source",
            "/srv/program",
            "/srv/prog",
            "/etc/apt/apt.conf",
        ] {
            cx.add(file(path).content(""));
        }
        cx.add(symlink("/srv/current", "release"));
        cx.add(user("app"));
        users(cx);
    });
    assert_eq!(host.prune(users), ["file[/etc/apt/apt.conf]", "file[/srv/prog]"]);
}

fn web_server(cx: &mut Cx<'_>) {
    let server = cx.add(service("nginx").running());
    cx.add(service("cache").running().restart_on(server));
    // The run finishes the refreshes of the server before this check, and thus before it prunes.
    cx.add(assertion("it serves").file("/").after(server));
}

fn site(cx: &mut Cx<'_>) {
    let site = cx.add(file("/etc/site.conf").content("shop\n"));
    cx.add(service("nginx").running().reload_on(site));
}

fn web_server_with_site(cx: &mut Cx<'_>) {
    site(cx);
    web_server(cx);
}

const REMOVAL_OF_SITE: [&str; 3] = [
    "file[/etc/site.conf]",
    "reload service[nginx]",
    "restart service[cache]",
];

#[test]
fn removal_refreshes_the_services_that_watched() {
    let host = SandboxHost::with(web_server_with_site);
    host.apply(web_server);
    assert_eq!(host.prune(web_server), REMOVAL_OF_SITE);
    assert!(!host.plan(web_server).changes_anything());
}

#[test]
fn saved_plan_allows_the_refreshes_of_a_removal() {
    let host = SandboxHost::with(web_server_with_site);
    assert_eq!(
        host.prune_within(web_server, Some(host.plan(web_server))),
        REMOVAL_OF_SITE
    );
}

#[test]
fn run_without_changes_records_missing_relations() {
    let host = SandboxHost::with(web_server_with_site);
    fs::remove_file(host.path(RELATIONS)).unwrap();
    host.apply(web_server_with_site);
    assert_eq!(host.prune(web_server), REMOVAL_OF_SITE);
}

#[test]
fn removal_reloads_a_service_that_stays_unmanaged() {
    let host = SandboxHost::with(|cx| _ = cx.add(service("nginx").running()));
    host.forget("service[nginx]".parse().unwrap());
    host.apply(site);
    assert_eq!(host.prune(|_| {}), REMOVAL_OF_SITE[..2]);
}
