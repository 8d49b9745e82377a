//! A cluster whose hosts depend on each other, used to test reports and `--only`. All hosts can run in a sandbox.

use mesos_iac::kinds::File;
use mesos_iac::prelude::*;

/// Version of the app. The version `broken` fails the health check. Versions that start with `secret` read the file
/// `token`.
const RELEASE: Key<String> = Key::new("release");
/// Port of the database. If the value is not a number, observing the port fails.
const PORT: Key<String> = Key::new("database_port");
/// If true, the backup host waits until the database role has been applied.
const AWAITS_SCHEMA: Key<bool> = Key::new("awaits_schema");
/// If true, the app also restarts when a certificate changes, the cache gets its own rolling update, and `ssh` restarts
/// after both updates.
const HAS_EXTRA_UPDATES: Key<bool> = Key::new("has_neighbors");
/// If true, `ssh` has two more restart triggers: a changed certificate, and the removal of a file from an exclusive
/// directory.
const HAS_EXTRA_SSH_TRIGGERS: Key<bool> = Key::new("has_ssh_extras");

#[derive(Debug, Clone)]
struct SchemaReady(Observed<()>);

impl Endpoint for SchemaReady {}

#[derive(Debug, Clone)]
struct DatabasePort(Observed<u16>);

impl Endpoint for DatabasePort {}

#[derive(Role, Clone)]
#[role(name = "database")]
struct Database;

impl Declares for Database {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let port = cx.observe(content_of("/etc/port").named("port").early().parse::<u16>())?;
        cx.expose(DatabasePort(port));
        if cx.get(AWAITS_SCHEMA)? {
            let ready = cx.observe(completed("schema migration"))?;
            cx.expose(SchemaReady(ready));
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/port").content(cx.get(PORT)?));
        cx.add(file("/etc/schema").content("1"));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "backup")]
struct Backup;

impl Declares for Backup {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (_, DatabasePort(port)) in cx.endpoints() {
            cx.add(file("/etc/backup").content(port));
        }
        for (_, SchemaReady(ready)) in cx.endpoints() {
            let tables = cx.add(file("/etc/tables").content("all").after(&ready));
            cx.add(service("backup").running().restart_on(tables));
        }
        let has_tape = cx.observe(existence_of("/etc/tape").named("tape"))?;
        cx.when_observed(&has_tape, |cx| cx.add(file("/etc/tape.conf").content("")));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "app")]
struct App;

impl Declares for App {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time()
            .then(MaxUnavailable::Count(2))
            .health_check(file("/etc/works").content("true"))
            .health_check(file("/etc/sick").absent())
            .leader_last(file("/etc/leader").content("yes"));
        Ok(Some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let release = cx.get(RELEASE)?;
        cx.add(file("/etc/works").content((release != "broken").to_string()));
        if release.starts_with("secret") {
            let token = Content::secret(mesos_iac::SecretSource::File("token".into()));
            cx.add(file("/etc/login").content(Content::text(format!("login of {release}\n")).and(token)));
        }
        let release = cx.add(file("/etc/release").content(format!("{release}\n")));
        let mut app = service("app").running().restart_on(release);
        if cx.get(HAS_EXTRA_UPDATES)? {
            app = app.restart_on(resource::<File>("/etc/certificate"));
        }
        cx.add(app);
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "cache")]
struct Cache;

impl Declares for Cache {
    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time().after::<App>();
        Ok(cx.get(HAS_EXTRA_UPDATES)?.then_some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if cx.get(HAS_EXTRA_UPDATES)? {
            let config = cx.add(file("/etc/cache").content("new"));
            cx.add(service("cache").running().restart_on(config));
        }
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "access")]
struct SshAccess;

impl Declares for SshAccess {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if cx.get(HAS_EXTRA_UPDATES)? {
            let certificate = cx.add(file("/etc/certificate").content("new"));
            let config = cx.add(file("/etc/sshd_config").content("new"));
            let mut ssh = service("ssh").running().restart_on(config).unless_anything_failed();
            if cx.get(HAS_EXTRA_SSH_TRIGGERS)? {
                let drop_ins = cx.add(directory("/etc/sshd_config.d").exclusive());
                ssh = ssh
                    .restart_on(certificate)
                    .restart_on(drop_ins)
                    .unless_anything_failed();
            }
            cx.add(ssh);
        }
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "balancer")]
struct Balancer;

impl Declares for Balancer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for app in cx.hosts_with::<App>() {
            let server = |state| file(format!("/etc/{}", app.name())).content(state);
            cx.add(server("ready"));
            cx.during_update_of::<App>(&app, server("drained"))?;
        }
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "greeting")]
#[resource(file("/etc/motd").content("hello\n"))]
struct Greeting;

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("shop")
        .set(RELEASE, "1")
        .set(PORT, "5432")
        .set(AWAITS_SCHEMA, false)
        .set(HAS_EXTRA_UPDATES, false)
        .set(HAS_EXTRA_SSH_TRIGGERS, false)
        .hosts(host("lb").role(Balancer))
        .hosts(hosts("app-[1-4]").role(App).role(Greeting).role(Cache).role(SshAccess))
        .hosts(host("store").role(Backup))
        .hosts(host("db").role(Database))
        .build()
}
