use crate::model::{Arch, Cluster, ClusterBuilder, Family, Os, host};

/// Starts a cluster for the test of a role, with one host for each of the families.
///
/// ```
/// # use mesos_iac::prelude::*;
/// use mesos_iac::testing::{assert_idempotent, one_host_per_family};
///
/// #[derive(Role, Clone)]
/// #[role(name = "editor")]
/// #[resource(package("vim").named_on(Family::RedHat, "vim-enhanced"))]
/// struct Editor;
///
/// assert_idempotent!(one_host_per_family(Family::ALL).role(Editor).build());
/// ```
///
/// The hosts are `debian` (Debian 12), `redhat` (Rocky Linux 9), `suse` (openSUSE Leap 15.6) and `photon` (Photon OS 5).
/// Each has an address, and an environment of its own name, so no role sees another host.
/// A host without saved facts has the fixed ones of [`test_role!`](crate::test_role), which is the shorter way to test a role.
#[track_caller]
pub fn one_host_per_family(families: impl AsRef<[Family]>) -> ClusterBuilder {
    let mut cluster = Cluster::new("test");
    cluster.facts.fakes = crate::model::FakeFacts::IfMissing;
    for family in families.as_ref() {
        let (os, address) = match family {
            Family::Debian => (Os::debian("12"), "192.0.2.1"),
            Family::RedHat => (Os::rocky("9"), "192.0.2.2"),
            Family::Suse => (Os::opensuse_leap("15.6"), "192.0.2.3"),
            Family::Photon => (Os::photon("5.0"), "192.0.2.4"),
        };
        let name = family.to_string();
        cluster = cluster.hosts(host(&name).addr(address).os(os).arch(Arch::x86_64()).environment(name));
    }
    cluster
}
