//! Definitions that test the built-in roles and the examples on RPM-based hosts. Here, `--set families.case=N` selects
//! the rpm release number N of the Mesos package.

#[expect(dead_code, unreachable_pub, reason = "only the definition of the example is used")]
#[path = "../../../examples/photon_agents.rs"]
mod photon_agents;
#[expect(dead_code, unreachable_pub, reason = "only the definition of the example is used")]
#[path = "../../../examples/stacki_mesos.rs"]
mod stacki_mesos;

use super::Selection;
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};

#[derive(Role, Clone)]
#[role(name = "all-roles")]
struct AllRoles;

impl Declares for AllRoles {
    fn include(&self, cx: &mut IncludeCx<'_>) -> Result<()> {
        let fixtures = yum_repository("fixtures")
            .base_url("file:///srv/fixtures")
            .signed_by_url("file:///etc/pki/rpm-gpg/RPM-GPG-KEY-testbed");
        let suffix = cx.pick(
            &by_family()
                .on(Family::RedHat, "el9")
                .on(Family::Suse, "lp156")
                .on(Family::Photon, "ph5"),
        )?;
        let pin = format!("1.11.0-{}.{suffix}", cx.get(Selection::CASE)?);
        let source = Source::packages(["mesos"]).version(pin).repository(fixtures);
        let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere().source(source));
        let marathon = MarathonLayout::mesosphere()
            .pinned("1.4.13")
            .java_on(Family::Photon, "openjre8");
        let chronos = ChronosLayout::mesosphere()
            .pinned("3.0.2")
            .java_on(Family::Photon, "openjre8");
        let docker = Source::packages(["docker"]).version("24.0.7");
        cx.include(ZooKeeper::new());
        cx.include(Docker::new(Version::new(24, 0, 7), docker).option("log-driver", "journald"));
        cx.include(mesos.master());
        cx.include(mesos.agent().without_cgroups());
        cx.include(Marathon::new(Version::new(1, 4, 13), marathon, &mesos));
        cx.include(Chronos::new(Version::new(3, 0, 2), &mesos).layout(chronos));
        cx.include(HaProxy::new());
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

/// Returns the cluster for `group`, or `None` if this file does not define that group.
pub(super) fn cluster(group: &str) -> Option<Result<Cluster>> {
    let os = match group {
        "roles" => Os::rocky("9"),
        "suse-roles" => Os::opensuse_leap("15"),
        "photon-roles" => Os::photon("5"),
        "stacki-example" => return Some(stacki_mesos::cluster_with_os(Os::centos("7"))),
        "photon-example" => return Some(photon_agents::cluster_with_packages()),
        _ => return None,
    };
    let host = host(group).os(os).set(ZooKeeperHost::ID, 1).role(AllRoles);
    Some(Cluster::new("families").hosts(host).build())
}
