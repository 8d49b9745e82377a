//! Small definitions for the tests on ordinary hosts. Each host has one role, and `--set ordinary.case=NAME` selects
//! the definition that the role declares.

mod accounts;
mod exchange;
mod files;
mod login;
pub(crate) mod order;
pub(crate) mod packages;
mod reboots;
mod secrets;
mod systemd;

use crate::Case;
use mesos_iac::prelude::*;

/// Name of each test host, with the definitions that its tests can select.
const CASES_BY_HOST: [(&str, &[Case]); 7] = [
    ("accounts", accounts::CASES),
    ("files", files::CASES),
    ("login", login::CASES),
    ("order", order::CASES),
    ("packages", packages::CASES),
    ("secrets", secrets::CASES),
    ("systemd", systemd::CASES),
];

#[derive(Attributes)]
#[attributes(prefix = "ordinary")]
struct Selection {
    /// Name of the selected test case.
    case: String,
}

/// Role that declares the resources of the selected test case.
#[derive(Role, Clone)]
#[role(name = "ordinary")]
struct SelectedCase;

impl Declares for SelectedCase {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let selected = cx.get(Selection::CASE)?;
        let host = cx.host().name().to_string();
        let cases = CASES_BY_HOST
            .iter()
            .filter(|(name, _)| *name == host)
            .flat_map(|(_, cases)| *cases);
        match cases.into_iter().find(|(name, _)| *name == selected) {
            Some((_, declare)) => declare(cx),
            // The selected case may belong to another host. Declare nothing instead of failing, because the current
            // host is compiled even if `--limit` excludes it.
            None => Ok(()),
        }
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let add = |cluster: ClusterBuilder, (name, _): &(&str, _)| {
        cluster.hosts(host(name).os(Os::debian("12")).role(SelectedCase))
    };
    let cluster = CASES_BY_HOST.iter().fold(Cluster::new("ordinary"), add);
    cluster
        .hosts(exchange::peers())
        .hosts(reboots::rebooting_hosts())
        .build()
}
