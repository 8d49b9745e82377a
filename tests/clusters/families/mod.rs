//! Small definitions for the tests on various Linux distribution families. `TESTBED_GROUP` and `TESTBED_HOSTS` name the
//! test group and its hosts. `--set families.case=NAME` selects the definition that all hosts use.

mod debian;
mod limited;
mod mirror;
mod roles;
mod rpm;
mod selinux;
mod systems;

use crate::Case;
use crate::ordinary::packages as apt_packages;
use crate::os;
use mesos_iac::prelude::*;

const CASES_BY_GROUP: &[(&str, &[Case])] = &[
    ("dnf4", rpm::CASES),
    ("dnf4-random", rpm::CASES),
    ("dnf5", rpm::CASES),
    ("dnf5-random", rpm::CASES),
    ("zypper", rpm::CASES),
    ("zypper-random", rpm::CASES),
    ("mixed", rpm::CASES),
    ("debian11", apt_packages::CASES),
    ("debian11", debian::CASES),
    ("debian13", apt_packages::CASES),
    ("debian13", debian::CASES),
    ("debian13-ssh", debian::CASES),
    ("limited", limited::CASES),
    ("order", crate::ordinary::order::CASES),
    ("selinux", selinux::CASES),
    ("systems", systems::CASES),
];

#[derive(Attributes)]
#[attributes(prefix = "families")]
struct Selection {
    /// Name of the test case whose resources are declared.
    case: String,
}

/// Role that declares the resources of the selected test case.
#[derive(Role, Clone)]
#[role(name = "families")]
struct SelectedCase;

impl Declares for SelectedCase {
    #[expect(clippy::panic, reason = "an unknown case is a mistake of the test")]
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let selected = cx.get(Selection::CASE)?;
        let group = std::env::var("TESTBED_GROUP").unwrap_or_default();
        let mut cases = CASES_BY_GROUP
            .iter()
            .filter(|(name, _)| *name == group)
            .flat_map(|(_, cases)| *cases);
        match cases.find(|(name, _)| *name == selected) {
            Some((_, declare)) => declare(cx),
            None => panic!("the group {group:?} has no case {selected:?}"),
        }
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    if let Some(cluster) = roles::cluster(&std::env::var("TESTBED_GROUP").unwrap_or_default()) {
        return cluster;
    }
    let mut cluster = Cluster::new("families");
    for entry in std::env::var("TESTBED_HOSTS").unwrap_or_default().split_whitespace() {
        let (name, system) = entry.split_once(':').unwrap_or((entry, "debian12"));
        let host = host(name).os(os::os_of(system));
        cluster = cluster.hosts(match std::env::var("TESTBED_PACKAGES") {
            Ok(directory) => host.role(mirror::MirrorRole::new(&directory)?),
            Err(_) => host.role(SelectedCase),
        });
    }
    cluster.build()
}
