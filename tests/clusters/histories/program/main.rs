//! The cluster program of the test of histories. It builds its definition from a file.

mod coverage;
mod custom_kinds;
#[path = "../definition.rs"]
mod definition;
mod generator;
mod kinds;
mod roles;

use definition::{
    DEFINITION_FILE, DRAIN_FILE, DeclaredResource, Definition, HOSTS, Quality, Refresh, TRIPWIRE, Update,
};
use generator::Body;
use mesos_iac::prelude::*;
use serde_json::{Value, json};
use std::process::ExitCode;
use std::time::Duration;

#[derive(Role, Clone)]
#[role(name = "fake-app")]
struct FakeApp(Definition);

impl Declares for FakeApp {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time().health_check(file("/srv/app/healthy").content("true"));
        let update = match self.0.is_for_sandboxes {
            true => update,
            false => update
                .health_check(HostCheck::http(8002, "/"))
                .timeout(Duration::from_secs(3)),
        };
        Ok((self.0.update != Update::AtOnce).then_some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let Definition {
            is_for_sandboxes,
            release,
            settings,
            ..
        } = self.0;
        let has = |quality| [release, settings].contains(&quality);
        let is_unhealthy = has(Quality::Unhealthy) || is_for_sandboxes && has(Quality::Fatal);
        cx.add(file("/srv/app/healthy").content((!is_unhealthy).to_string()));
        let program = cx.add(file("/srv/app/fake-app.pl").content(include_str!("fake-app.pl")));
        let release = cx.add(file("/srv/app/release").content(format!("{release:?}\n")));
        let settings = cx.add(file("/srv/app/settings").content(format!("{settings:?}\n")));
        let unit = unit_file("app.service").exec_start(["/usr/bin/perl", "/srv/app/fake-app.pl"]);
        let unit = cx.add(
            unit.service("ExecReload", "/bin/kill -HUP $MAINPID")
                .unit("StartLimitIntervalSec", "0"),
        );
        let mut app = service("app")
            .running()
            .restart_on((program, release, unit))
            .reload_on(settings);
        let is_first = cx.host().name().as_str() == HOSTS[0];
        for item in &self.0.items {
            let ((Body::Resources(declare), true) | (Body::RedHat(declare), false)) =
                (generator::find(item)?, is_first)
            else {
                continue;
            };
            let stage = cx.stage(format!("item-{}", item.id), |cx| declare(cx, item));
            app = match item.refresh {
                Some(Refresh::Restart) => app.restart_on(stage),
                Some(Refresh::Reload) => app.reload_on(stage),
                None => app,
            };
        }
        // The kill falls between the changes of the app's files and its restart.
        if is_for_sandboxes {
            cx.add(custom_kinds::tripwire(TRIPWIRE).after((release, settings)));
        } else {
            let kill = command([
                "sh",
                "-c",
                "test -e \"$0\" || { touch \"$0\"; kill -KILL $PPID; }",
                TRIPWIRE,
            ]);
            cx.add(kill.name(TRIPWIRE).creates(TRIPWIRE).after((release, settings)));
        }
        cx.add(app);
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "fake-balancer")]
struct FakeBalancer;

impl Declares for FakeBalancer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file(DRAIN_FILE).content("ready"));
        for host in cx.hosts_with::<FakeApp>() {
            if host.name().as_str() == HOSTS[0] {
                cx.during_update_of::<FakeApp>(&host, file(DRAIN_FILE).content("drained"))?;
            }
        }
        Ok(())
    }
}

fn build(definition: &Definition) -> Result<Cluster> {
    let system = if definition.is_for_sandboxes {
        Os::rocky("9")
    } else {
        Os::debian("12")
    };
    let mut cluster = Cluster::new("histories")
        .hosts(host(HOSTS[0]).addr("198.18.0.11").os(Os::debian("12")))
        .hosts(host(HOSTS[1]).addr("198.18.0.12").os(system))
        .role(FakeApp(definition.clone()));
    if definition.update == Update::RollingWithDrain {
        cluster = cluster.hosts_matching(HOSTS[1], |host| host.role(FakeBalancer));
    }
    for item in &definition.items {
        if let Body::Roles(assign) = generator::find(item)? {
            cluster = assign(cluster, item)?;
        }
    }
    cluster.build()
}

fn to_error(error: impl std::fmt::Display) -> Error {
    Error::message(error.to_string())
}

fn cluster() -> Result<Cluster> {
    build(&serde_json::from_slice(&std::fs::read(DEFINITION_FILE).map_err(to_error)?).map_err(to_error)?)
}

/// Compiles a cluster, unless a lint rejects it.
fn compile(cluster: &Cluster) -> Result<mesos_iac::Compiled> {
    let compiled = cluster.compile()?;
    let errors = mesos_iac::lint::check(cluster, &compiled).errors();
    if errors.is_empty() {
        Ok(compiled)
    } else {
        Err(errors.into())
    }
}

fn declared_resources() -> Result<Value> {
    let mut resources = Vec::new();
    for host in &compile(&cluster()?)?.hosts {
        let app = host
            .catalog
            .entries
            .iter()
            .filter(|entry| entry.id.to_string() == "service[app]");
        let watched: Vec<_> = app.flat_map(|app| &app.refresh_on).map(|it| &it.on).collect();
        resources.extend(host.catalog.entries.iter().map(|entry| DeclaredResource {
            host: host.name().to_string(),
            id: entry.id.to_string(),
            is_running: json!(entry.resource)["core.service"]["running"] == true,
            is_absent: entry.resource.behavior().declares_absence(),
            is_watched: watched.contains(&&entry.id),
        }));
    }
    // Only the host knows its links, so the compiler cannot reject two resources that disagree about a linked file.
    let mut linked = resources
        .iter()
        .filter_map(|it| it.id.strip_prefix("file[/srv/link")?.get(..1));
    let has = |part: String| resources.iter().any(|it| it.id.contains(&part));
    if linked.any(|slot| has(format!("[/srv/slot{slot}/app.conf")) || has(format!("[/srv/slot{slot}]"))) {
        return Err(Error::message("a file is managed under two names"));
    }
    // Nor does it know that a custom kind contradicts the owner of its file.
    let is_contradicted = |slot: u8| {
        let file = format!("[/srv/slot{slot}/app.conf]");
        let is_owned = has(format!("file{file}")) || has(format!("copy{file}"));
        has(format!("remark{file}")) && (is_owned || has(format!("synchronized-directory[/srv/slot{slot}]")))
    };
    match (0..2).any(is_contradicted) {
        true => Err(Error::message("a file is managed as a whole, and edited")),
        false => Ok(json!(resources)),
    }
}

fn snapshot() -> Result<Value> {
    compile(&cluster()?)?;
    Ok(mesos_iac::testing::test_hosts(cluster()).snapshot().into())
}

#[expect(clippy::print_stdout, reason = "the driver reads the answer")]
fn main() -> ExitCode {
    let answer = match std::env::args().nth(1).as_deref() {
        Some("generators") => Ok(generator::all().map(|it| json!([it.name, it.class])).collect()),
        Some("declared") => declared_resources(),
        Some("snapshot") => snapshot(),
        Some("gaps") => Ok(json!(coverage::gaps())),
        _ => return mesos_iac::main(cluster),
    };
    let status = u8::from(answer.is_err());
    println!("{}", answer.unwrap_or_else(|error| error.to_string().into()));
    status.into()
}
