//! A cluster whose hosts pull, with a rolling role, a pool, a secret and a large text.

use mesos_iac::pools::pool;
use mesos_iac::prelude::*;
use std::time::Duration;

#[derive(Attributes)]
#[attributes(prefix = "pulled")]
struct Settings {
    /// Release of the app. The release `broken` never becomes healthy.
    #[attr(default = "1")]
    release: String,
    /// Text that needs no turn.
    #[attr(default = "hello")]
    greeting: String,
}

const UNIT: &str = "[Service]
RuntimeDirectory=app
ExecStartPre=/bin/cp /etc/app.release /run/app/loaded
ExecStart=/bin/sleep infinity

[Install]
WantedBy=multi-user.target
";

#[derive(Role, Clone)]
#[role(name = "pulled-app")]
struct App;

impl Declares for App {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let health = probe(["grep", "-qv", "broken", "/run/app/loaded"])?;
        Ok(Some(
            RollingUpdate::new(MaxUnavailable::Percent(50))
                .health_check(health)
                .timeout(Duration::from_secs(5)),
        ))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let unit = cx.add(file("/etc/systemd/system/app.service").content(UNIT));
        let release = cx.add(file("/etc/app.release").content(cx.get(Settings::RELEASE)? + "\n"));
        cx.add(service("app").enabled().running().restart_on((unit, release)));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "pulled-base")]
#[resource(file("/etc/password").content(Secret::from_env("PASSWORD")))]
#[resource(file("/etc/greeting").content(cx.get(Settings::GREETING)? + "\n"))]
#[resource(file("/etc/large").content("a line of a large text\n".repeat(8000)))]
struct Base;

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("shop")
        .role(Base)
        .role(App)
        .hosts(
            hosts("web-[1-3]")
                .addrs(["192.0.2.1", "192.0.2.2", "192.0.2.3"])
                .os(Os::debian("12")),
        )
        .pool(pool("workers").os(Os::debian("12")).at_most(10))
        .build()
}
