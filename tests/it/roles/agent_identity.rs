//! Tests changes to the identity of a Mesos agent. The identity includes the agent's attributes and resources. A change
//! that would kill the agent's tasks requires the user's consent.

use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::model::Ledger;
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::flags::{ReconfigurationPolicy, agent};
use mesos_iac::roles::mesos::{AgentResource, DiskSource, Mesos, MesosAgent, MesosLayout, Resources, RoleName};
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, PlanningSystem};

const IDENTITY_RESOURCE: &str = "mesos-agent-identity[agent]";
const LATEST_AGENT_LINK: &str = "/var/lib/mesos/meta/slaves/latest";
const IDENTITY_RECORD: &str = "/var/lib/mesos-iac-mesos-agent.json";
const RACK_FILE: &str = "/etc/mesos-slave/attributes/rack";

fn path(text: &str) -> AbsPath {
    AbsPath::new(text).unwrap()
}

fn agent_with_layout(layout: MesosLayout, version: Version, rack: &str) -> MesosAgent {
    let mesos = Mesos::new(version, layout).zookeeper("zk://10.0.0.1:2181/mesos".parse().unwrap());
    mesos.agent().attribute("rack", rack.to_owned())
}

fn mesosphere_agent(version: Version, rack: &str) -> MesosAgent {
    agent_with_layout(MesosLayout::mesosphere(), version, rack)
}

fn catalog(agent: MesosAgent) -> Catalog {
    let cluster = Cluster::new("lab").hosts(host("a").addr("10.0.0.2").role(agent));
    cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog
}

/// Applies the `agent` role to `system`. Returns one `kind[key]: outcome` line per resource, and omits unchanged
/// resources.
fn apply(system: &FakeSystem, agent: MesosAgent) -> Vec<String> {
    let mut outcomes = Vec::new();
    let mut handle = |event| {
        if let Event::ResourceFinished { id, outcome, .. } = event {
            let outcome = match outcome {
                Outcome::NoChange => return,
                Outcome::Changed(_) => "changed".to_owned(),
                Outcome::Failed(reason) => reason,
                Outcome::Skipped { .. } => "skipped".to_owned(),
                other => format!("{other:?}"),
            };
            outcomes.push(format!("{id}: {outcome}"));
        }
    };
    let options = ConvergeOptions::default();
    converge(&catalog(agent), system, &mut Store::in_memory(), &options, &mut handle);
    outcomes
}

/// Plans the `agent` role and describes the result for the identity resource: "unchanged", the planned changes, or the
/// error.
fn plan_identity(system: &FakeSystem, agent: MesosAgent) -> String {
    let plan = plan(&catalog(agent), &PlanningSystem(system), &Ledger::default());
    let entry = plan
        .resources
        .iter()
        .find(|entry| entry.id.to_string() == IDENTITY_RESOURCE);
    match &entry.expect("the role declares it").planned {
        Planned::NoChange => "unchanged".to_owned(),
        Planned::WouldChange(diff) => {
            let shown = diff
                .changes
                .iter()
                .map(|change| format!("{}: {} → {}", change.property, change.from, change.to));
            shown.collect::<Vec<_>>().join("; ")
        }
        other => format!("{other:?}"),
    }
}

/// Returns a fake host whose Mesos agent was started with the attribute `rack` set to `r1` and already has an agent ID.
fn host_with_started_agent(version: Version) -> FakeSystem {
    host_with_agent_in_layout(&MesosLayout::mesosphere(), version)
}

fn host_with_agent_in_layout(layout: &MesosLayout, version: Version) -> FakeSystem {
    let system = empty_host();
    let agent = || agent_with_layout(layout.clone(), version, "r1");
    let outcomes = apply(&system, agent());
    assert!(
        outcomes.iter().all(|outcome| outcome.ends_with(": changed")),
        "{outcomes:?}"
    );
    system.write_symlink(&path(LATEST_AGENT_LINK), "S0").unwrap();
    assert_eq!(plan_identity(&system, agent()), "unchanged");
    assert_eq!(apply(&system, agent()), [""; 0]);
    system
}

fn empty_host() -> FakeSystem {
    FakeSystem::new().with_directories_of([
        &path("/etc/mesos/zk"),
        &path(LATEST_AGENT_LINK),
        &path("/srv/mesos/meta/slaves/latest"),
        &path("/var/lib/x"),
    ])
}

#[test]
fn changed_attribute_is_rejected_in_all_layouts() {
    let version = Version::new(1, 11, 0);
    for layout in [
        MesosLayout::mesosphere(),
        MesosLayout::apache_rpm(),
        MesosLayout::default_files(),
        MesosLayout::environment_file(),
        MesosLayout::command_line(),
    ] {
        let system = host_with_agent_in_layout(&layout, version);
        let agent = |rack| agent_with_layout(layout.clone(), version, rack);
        let plan = plan_identity(&system, agent("r2"));
        assert!(
            plan.contains("attribute rack: r1 → r2 (the agent refuses"),
            "{layout:?}: {plan}"
        );
        let outcomes = apply(&system, agent("r2"));
        assert!(
            outcomes.iter().all(|outcome| !outcome.ends_with(": changed")),
            "{layout:?}: {outcomes:?}"
        );
        assert_eq!(apply(&system, agent("r1")), [""; 0], "{layout:?}");
    }
}

/// The agent's identity includes `--default_role`, because that flag assigns the agent's resources to a Mesos role. It
/// also includes the work directory, because the agent gets a new ID if that directory changes.
#[test]
fn identity_includes_default_role_and_work_dir() {
    let version = Version::new(1, 11, 0);
    let system = host_with_started_agent(version);
    let web = || mesosphere_agent(version, "r1").flag(agent::DEFAULT_ROLE, "web".parse::<RoleName>().unwrap());
    let plan = plan_identity(&system, web());
    assert!(
        plan.contains("role of detected resources: web added (the agent refuses"),
        "{plan}"
    );

    let mesos = Mesos::new(version, MesosLayout::mesosphere()).work_dir("/srv/mesos");
    let moved = mesos.zookeeper("zk://10.0.0.1:2181/mesos".parse().unwrap()).agent();
    let moved = || moved.clone().attribute("rack", "r1");
    let plan = plan_identity(&system, moved());
    assert!(
        plan.contains("work directory: /var/lib/mesos → /srv/mesos (the Mesos agent gets a new ID there"),
        "{plan}"
    );
    let outcomes = apply(&system, moved().tasks_may_be_lost());
    assert!(
        outcomes.contains(&format!("{IDENTITY_RESOURCE}: changed")),
        "{outcomes:?}"
    );
    system
        .write_symlink(&path("/srv/mesos/meta/slaves/latest"), "S1")
        .unwrap();
    assert_eq!(apply(&system, moved()), [""; 0]);
}

/// The role normally writes one flag file for each resource that the Mesos agent offers. An additional disk, such as a
/// mount point, can only be described in JSON, so the role then writes all resources to one JSON file. The identity
/// check must be able to read that file too.
#[test]
fn agent_with_disks_stays_unchanged() {
    let version = Version::new(1, 11, 0);
    let disk = AgentResource::disk(1024).source(DiskSource::Mount("/mnt/disk1".to_owned()));
    let agent = || mesosphere_agent(version, "r1").resources(Resources::new().with(disk.clone()));
    let system = empty_host();
    apply(&system, agent());
    system.write_symlink(&path(LATEST_AGENT_LINK), "S0").unwrap();
    assert_eq!(apply(&system, agent()), [""; 0]);
    // If the stored record of the agent's identity is missing, the plan reconstructs the identity from the flag files.
    system.remove(&path(IDENTITY_RECORD)).unwrap();
    assert!(
        plan_identity(&system, agent()).starts_with("approved: absent → "),
        "{}",
        plan_identity(&system, agent())
    );
    assert_eq!(apply(&system, agent()), [format!("{IDENTITY_RESOURCE}: changed")]);
}

/// If the agent was set up without mesos-iac, its current identity is read from the flag files. Without flag files, the
/// user has to confirm with `.told_before()` that the identity matches the definition.
#[test]
fn unknown_identity_is_not_assumed_unchanged() {
    let version = Version::new(1, 11, 0);
    let by_hand = empty_host().with_package("mesos", "1.11.0");
    by_hand.write_symlink(&path(LATEST_AGENT_LINK), "S0").unwrap();
    let agent = || agent_with_layout(MesosLayout::environment_file(), version, "r1");
    let plan = plan_identity(&by_hand, agent());
    assert!(
        plan.contains("its current description is unknown") && plan.contains("`.told_before()`"),
        "{plan}"
    );
    assert!(plan_identity(&by_hand, agent().told_before()).starts_with("approved: absent → "));
    apply(&by_hand, agent().told_before());
    assert!(
        by_hand.entry(&path(LATEST_AGENT_LINK)).unwrap().is_some(),
        "the agent keeps its ID"
    );
    assert_eq!(apply(&by_hand, agent()), [""; 0]);

    let with_files = empty_host()
        .with_package("mesos", "1.11.0")
        .with_file(&path(RACK_FILE), "r0\n");
    with_files.write_symlink(&path(LATEST_AGENT_LINK), "S0").unwrap();
    let plan = plan_identity(&with_files, mesosphere_agent(version, "r1"));
    assert!(plan.contains("attribute rack: r0 → r1"), "{plan}");
}

#[test]
fn change_that_loses_tasks_is_rejected() {
    let version = Version::new(1, 11, 0);
    let system = host_with_started_agent(version);
    let reason = "attribute rack: r1 → r2 (the agent refuses to start: it needs a new ID and loses its tasks); to change it anyway, \
               add `.tasks_may_be_lost()` to the definition for this run";
    let plan = plan_identity(&system, mesosphere_agent(version, "r2"));
    assert!(plan.contains(reason), "{plan}");
    let outcomes = apply(&system, mesosphere_agent(version, "r2"));
    let outcome = |id: &str| {
        outcomes
            .iter()
            .find(|outcome| outcome.starts_with(id))
            .cloned()
            .unwrap_or_default()
    };
    assert!(outcome(IDENTITY_RESOURCE).contains(reason), "{outcomes:?}");
    // Because the change is rejected, the run must neither write the new `rack` attribute nor restart the agent.
    assert_eq!(
        outcome(&format!("file[{RACK_FILE}]")),
        format!("file[{RACK_FILE}]: skipped")
    );
    assert_eq!(outcome("service[mesos-slave]"), "service[mesos-slave]: skipped");
    assert_eq!(system.read(&path(RACK_FILE)).unwrap().unwrap(), b"r1\n");
    assert!(system.entry(&path(LATEST_AGENT_LINK)).unwrap().is_some());
}

#[test]
fn agent_gets_a_new_id_with_consent() {
    let version = Version::new(0, 22, 1);
    let system = host_with_started_agent(version);
    let allowing_task_loss = || mesosphere_agent(version, "r2").tasks_may_be_lost();
    assert_eq!(
        plan_identity(&system, allowing_task_loss()),
        "attribute rack: r1 → r2; agent id: current → new (running tasks are lost)"
    );
    assert!(
        system.entry(&path(LATEST_AGENT_LINK)).unwrap().is_some(),
        "a plan changes nothing"
    );
    let outcomes = apply(&system, allowing_task_loss());
    assert!(
        outcomes.contains(&format!("{IDENTITY_RESOURCE}: changed")),
        "{outcomes:?}"
    );
    assert!(
        outcomes.contains(&format!("file[{RACK_FILE}]: changed")),
        "{outcomes:?}"
    );
    assert_eq!(system.entry(&path(LATEST_AGENT_LINK)).unwrap(), None);

    // Simulate the restarted agent, which gets the new ID `S1` and recreates the link. The next run must then change
    // nothing.
    system.write_symlink(&path(LATEST_AGENT_LINK), "S1").unwrap();
    assert_eq!(apply(&system, allowing_task_loss()), [""; 0]);
    // The consent is not remembered: without `.tasks_may_be_lost()`, a further change of the rack is rejected.
    assert!(plan_identity(&system, mesosphere_agent(version, "r3")).contains("rack: r2 → r3"));
}

#[test]
fn adding_attribute_keeps_tasks_since_mesos_1_5() {
    let version = Version::new(1, 11, 0);
    // Adding an attribute is allowed, because the role sets `--reconfiguration_policy=additive` in all Mesos versions
    // that support it.
    let more = || mesosphere_agent(version, "r1").attribute("ssd", "true");
    let system = host_with_started_agent(version);
    assert_eq!(plan_identity(&system, more()), "attribute ssd: absent → true");
    let outcomes = apply(&system, more());
    assert!(
        outcomes.contains(&format!("{IDENTITY_RESOURCE}: changed")),
        "{outcomes:?}"
    );
    assert!(
        system.entry(&path(LATEST_AGENT_LINK)).unwrap().is_some(),
        "the agent keeps its ID"
    );
    assert_eq!(apply(&system, more()), [""; 0]);

    // Adding an attribute is rejected if the policy is `equal` or if Mesos is older than 1.5.
    let equal = more().flag(agent::RECONFIGURATION_POLICY, ReconfigurationPolicy::Equal);
    let older = Version::new(1, 4, 0);
    for (version, agent) in [
        (version, equal),
        (older, mesosphere_agent(older, "r1").attribute("ssd", "true")),
    ] {
        let plan = plan_identity(&host_with_started_agent(version), agent);
        assert!(
            plan.contains("attribute ssd: true added (the agent refuses to start"),
            "{plan}"
        );
    }
}

#[test]
fn unreadable_record_is_reported_with_its_path() {
    let version = Version::new(1, 11, 0);
    for (text, hint) in [
        ("nonsense", "delete this file"),
        (
            r#"{"format":9,"work_dir":"/x","hostname":null,"port":1,"domain":null,"default_role":null,"attributes":"","resources":""}"#,
            "use the newer version",
        ),
    ] {
        let system = host_with_started_agent(version).with_file(&path(IDENTITY_RECORD), text);
        let plan = plan_identity(&system, mesosphere_agent(version, "r1"));
        assert!(plan.contains(IDENTITY_RECORD) && plan.contains(hint), "{plan}");
    }
}
