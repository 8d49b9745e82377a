//! A cluster whose hosts pull within windows, and report what is not managed.

use mesos_iac::pools::pool;
use mesos_iac::prelude::*;
use mesos_iac::unmanaged;

#[derive(Attributes)]
#[attributes(prefix = "shop")]
struct Settings {
    /// Release of the app.
    #[attr(default = "1")]
    release: String,
    /// Declares a further file that the app reads.
    #[attr(default = true)]
    has_extra: bool,
}

const UNIT: &str = "[Service]\nExecStart=/bin/sleep infinity\n\n[Install]\nWantedBy=multi-user.target\n";

#[derive(Role, Clone)]
#[role(name = "shop-app")]
struct App;

impl Declares for App {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/password").content(Secret::from_env("PASSWORD")));
        cx.add(file("/etc/motd").content("managed\n"));
        let mut files = vec![
            cx.add(file("/etc/systemd/system/app.service").content(UNIT)),
            cx.add(file("/etc/app.release").content(cx.get(Settings::RELEASE)? + "\n")),
        ];
        if cx.get(Settings::HAS_EXTRA)? {
            files.push(cx.add(file("/etc/app.extra").content("extra\n")));
        }
        cx.add(service("app").enabled().running().restart_on(files));
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("shop")
        .role(App)
        .hosts(
            hosts("web-[1-2]")
                .addrs(["192.0.2.1", "192.0.2.2"])
                .os(Os::debian("12")),
        )
        .pool(pool("workers").os(Os::debian("12")).at_most(10))
        .change_window("web-2", "00:00-24:00 Europe/Berlin")
        .reboot_window("*", "Tue 09:00-10:00 Europe/Berlin")
        .report_unmanaged()
        .ignore(unmanaged::path("/etc/issue"), "operators edit it")
        .build()
}
