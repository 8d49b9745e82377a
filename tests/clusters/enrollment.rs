//! Three hosts and a pool with one file, for the tests of `enroll`.

use mesos_iac::pools::pool;
use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "enrollment")]
struct Settings {
    #[attr(default = "1")]
    release: String,
}

#[derive(Role, Clone)]
#[role(name = "released")]
struct Released;

impl Declares for Released {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let release = cx.get(Settings::RELEASE)?;
        cx.add(file("/etc/release").content(format!("release {release}\n")).mode(0o644));
        if release == "harmful" && cx.pool_name().is_none() {
            cx.add(service("mesos-iac-pull.timer").stopped());
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("enrollment")
        .role(Released)
        .hosts(hosts("web-[1-3]"))
        .pool(pool("workers").at_most(10))
        .build()
}
