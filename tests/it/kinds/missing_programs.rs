//! Tests resources that need a program that is not installed yet.

use crate::compile::catalogs::compile;
use mesos_iac::Ledger;
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::testing::FakeHost;

fn declare_firewall(cx: &mut Cx<'_>) {
    cx.add(
        file("/etc/nftables.conf")
            .content("x")
            .verify(["nft", "-c", "-f", "{}"]),
    );
    cx.add(command(["nft", "-f", "/etc/nftables.conf"]).creates("/run/loaded"));
}

fn host_without_nft() -> FakeSystem {
    FakeSystem::new()
        .with_program_of("nftables", "nft")
        .with_command_that_makes(
            ["nft", "-f", "/etc/nftables.conf"],
            &AbsPath::new("/run/loaded").unwrap(),
        )
}

fn plan_resources(recipe: fn(&mut Cx<'_>), system: &FakeSystem) -> Vec<Planned> {
    let compiled = compile(recipe);
    let plan = plan(&compiled.hosts[0].catalog, &PlanningSystem(system), &Ledger::default());
    plan.resources.into_iter().map(|resource| resource.planned).collect()
}

#[test]
fn resources_wait_until_program_is_installed() {
    fn recipe(cx: &mut Cx<'_>) {
        declare_firewall(cx);
        cx.add(package("nftables"));
        cx.add(apt_pin("jq").package("jq").version("1.*").priority(900));
    }
    let is_unknown = |planned: &Planned| matches!(planned, Planned::Unknown { .. });
    assert_eq!(
        plan_resources(recipe, &host_without_nft())
            .iter()
            .filter(|one| is_unknown(one))
            .count(),
        2
    );
    let mut host = FakeHost::with_system(host_without_nft());
    let summary = host.converge(&compile(recipe).hosts[0]);
    assert_eq!((summary.changed, summary.failed), (4, 0), "{:?}", host.events());
}

#[test]
fn plan_fails_if_program_will_not_be_installed() {
    let plan = plan_resources(declare_firewall, &host_without_nft());
    let expected = "cannot start `nft`: it is not installed, and nothing in the definition would install it";
    assert_eq!(plan[0], Planned::Failed(expected.into()));
    // Once the program is installed, the same definition can be planned.
    let installed = host_without_nft().with_package("nftables", "1");
    assert!(
        plan_resources(declare_firewall, &installed)
            .iter()
            .all(|one| matches!(one, Planned::WouldChange(_)))
    );
}
