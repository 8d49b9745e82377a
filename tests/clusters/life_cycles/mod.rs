//! Small definitions that test the life cycle of each resource kind. `TESTBED_GROUP` names the test group, and
//! `TESTBED_HOSTS` lists its hosts. `--set test.case=NAME` selects the definition for all hosts. The case `empty`
//! declares nothing.

mod access;
mod accounts;
mod basics;
mod containers;
mod databases;
mod edits;
mod firewalls;
mod git_pip_npm;
mod http;
mod packages;
mod system_settings;
mod trees;

use crate::Case;
use crate::os;
use mesos_iac::prelude::*;

const CASES_BY_GROUP: &[(&str, &[Case])] = &[
    ("access", access::CASES),
    ("accounts", accounts::CASES),
    ("basics", basics::CASES),
    ("git_pip_npm", git_pip_npm::CASES),
    ("containers", containers::CASES),
    ("databases", databases::CASES),
    ("edits", edits::CASES),
    ("firewalls", firewalls::CASES),
    ("http", http::CASES),
    ("machine", system_settings::CASES),
    ("packages", packages::CASES),
    ("trees", trees::CASES),
];

#[derive(Attributes)]
#[attributes(prefix = "test")]
struct Selection {
    /// Name of the selected test case.
    case: String,
}

/// Role that declares the resources of the selected test case.
#[derive(Role, Clone)]
#[role(name = "case")]
struct SelectedCase;

impl Declares for SelectedCase {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let selected = cx.get(Selection::CASE)?;
        let group = std::env::var("TESTBED_GROUP").unwrap_or_default();
        let modules = CASES_BY_GROUP
            .iter()
            .filter(|(name, _)| group.split('-').next() == Some(name));
        match modules
            .flat_map(|(_, cases)| *cases)
            .find(|(name, _)| *name == selected)
        {
            Some((_, declare)) => declare(cx),
            None if selected == "empty" => Ok(()),
            None => Err(Error::message(format!("the group {group:?} has no case {selected:?}"))),
        }
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("life-cycles");
    for entry in std::env::var("TESTBED_HOSTS").unwrap_or_default().split_whitespace() {
        let (name, system) = entry.split_once(':').unwrap_or((entry, "debian12"));
        cluster = cluster.hosts(host(name).os(os::os_of(system)).role(SelectedCase));
    }
    cluster.build()
}
