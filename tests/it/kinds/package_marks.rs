//! Tests packages that were first installed as a dependency of another package. Also tests how apt pins affect plans.

use crate::compile::catalogs::compile;
use mesos_iac::Ledger;
use mesos_iac::plan::{Doubt, Plan, Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::testing::FakeHost;

fn plan_recipe(recipe: fn(&mut Cx<'_>), system: &FakeSystem) -> Plan {
    plan(
        &compile(recipe).hosts[0].catalog,
        &PlanningSystem(system),
        &Ledger::default(),
    )
}

#[test]
fn marking_a_package_as_manual_restarts_nothing() {
    fn recipe(cx: &mut Cx<'_>) {
        let app = cx.add(package("app"));
        cx.add(service("app").enabled().running().restart_on(app));
    }
    let system = FakeSystem::new().with_dependency("app", "1");
    for action in [UnitAction::Enable, UnitAction::Start] {
        system.control_unit("app.service", action).unwrap();
    }
    let plan = plan_recipe(recipe, &system);
    assert!(matches!(plan.resources[0].planned, Planned::WouldChange(_)));
    assert!(plan.refreshes.is_empty() && plan.transactions.is_empty(), "{plan:?}");
    let mut host = FakeHost::with_system(system);
    let compiled = compile(recipe);
    let summary = host.converge(&compiled.hosts[0]);
    assert_eq!((summary.changed, summary.refreshed), (1, 0));
    assert_eq!(host.converge(&compiled.hosts[0]).changed, 0);
}

#[test]
fn new_pin_makes_only_its_package_unpredictable() {
    fn recipe(cx: &mut Cx<'_>) {
        cx.add(apt_pin("jq").package("jq").version("1.*").priority(900));
        cx.add(package("jq"));
        cx.add(package("nftables"));
        cx.add(package("tree").version("99"));
    }
    let system = FakeSystem::new()
        .with_candidate("jq", "1.6", &[])
        .with_candidate("nftables", "1.0", &[])
        .with_candidate("tree", "2.1", &[]);
    let plan = plan_recipe(recipe, &system);
    let of = |key: &str| &plan.resources.iter().find(|one| one.id.key == key).unwrap().planned;
    assert!(
        matches!(of("jq"), Planned::Unknown { doubt: Doubt::How, .. }),
        "{:?}",
        of("jq")
    );
    assert!(
        matches!(of("nftables"), Planned::WouldChange(_)),
        "{:?}",
        of("nftables")
    );
    assert!(matches!(of("tree"), Planned::Failed(_)), "{:?}", of("tree"));
}
