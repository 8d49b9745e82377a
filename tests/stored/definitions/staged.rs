//! Four hosts with a rolling role, a secret and a user who leaves, and a pool.

use mesos_iac::pools::pool;
use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "staged")]
struct Settings {
    /// Release of the app.
    #[attr(default = "1")]
    release: String,
    /// Declares a user, and a further file that the app reads.
    #[attr(default = true)]
    has_extras: bool,
}

const UNIT: &str = "[Service]\nExecStart=/bin/sleep infinity\n\n[Install]\nWantedBy=multi-user.target\n";

#[derive(Role, Clone)]
#[role(name = "staged-app")]
struct App;

impl Declares for App {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::new(MaxUnavailable::Percent(50));
        Ok(Some(update.health_check(HostCheck::unit("app"))))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let unit = cx.add(file("/etc/systemd/system/app.service").content(UNIT));
        let release = cx.add(file("/etc/app.release").content(cx.get(Settings::RELEASE)? + "\n"));
        let password = cx.add(
            file("/etc/app.password")
                .content(Secret::from_env("PASSWORD"))
                .after(release),
        );
        let mut files = vec![unit, release, password];

        if cx.get(Settings::HAS_EXTRAS)? {
            cx.add(user("leaver"));
            files.push(cx.add(file("/etc/app.extra").content("extra\n")));
        }
        cx.add(service("app").enabled().running().restart_on(files));
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let addresses = ["192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"];
    Cluster::new("shop")
        .role(App)
        .hosts(hosts("web-[1-4]").addrs(addresses).os(Os::debian("12")))
        .pool(pool("workers").os(Os::debian("12")).at_most(10))
        .build()
}
