//! Uses the data in `137d23b/`. Two hosts in `lab/` have a pending restart: on `backend-0-0` a file could not be written,
//! and on `backend-0-1` a run was killed between a change and its restart.

use crate::restored::Restored;

const ON_HOSTS: &str = "--sandbox lab --limit backend-0-[0-1]";

fn restored_lab() -> Restored {
    Restored::new("stacki_mesos").with("137d23b/lab")
}

#[test]
fn pending_restarts_are_run() {
    let program = restored_lab();
    let pending = program.expect(0, &format!("pending {ON_HOSTS}"));
    for (host, unit) in [("backend-0-0", "mesos-master"), ("backend-0-1", "mesos-slave")] {
        let is_listed = |line: &str| line.contains(host) && line.contains(&format!("restart service[{unit}]"));
        assert!(pending.stdout.lines().any(is_listed), "{pending}");
    }

    let apply = program.expect(0, &format!("apply {ON_HOSTS}"));
    assert!(apply.stdout.contains("restart  service[mesos-master]"), "{apply}");
    assert!(apply.stdout.contains("restart  service[mesos-slave]"), "{apply}");
    program.expect(0, &format!("apply --detailed-exitcode {ON_HOSTS}"));
}

#[test]
fn resources_can_be_pruned() {
    let program = restored_lab();
    let apply = program.expect(0, &format!("apply --prune --set is_mesos_slave=false {ON_HOSTS}"));
    assert!(apply.stdout.contains("file[/etc/mesos-slave/ip]"), "{apply}");
    assert!(!program.lab.exists("lab/backend-0-1/etc/mesos-slave/ip"));
}

#[test]
fn saved_plan_is_applied() {
    let program = restored_lab().with("137d23b/plan.json");
    let apply = program.expect(0, "apply plan.json --sandbox lab");
    assert!(apply.stdout.contains("file[/etc/mesos-master/ip]"), "{apply}");
    assert_eq!(
        program.lab.read("lab/backend-0-0/etc/mesos-master/ip"),
        "10.1.255.254\n"
    );
}

/// The definition is unchanged, but today's packages have further automatic dependencies.
#[test]
fn plan_with_another_order_is_refused() {
    let program = Restored::new("rpm_settings").with("137d23b/rpm-settings-plan.json");
    let refused = program.expect(1, "apply rpm-settings-plan.json --sandbox lab");
    for reason in [
        "the definition of centos,debian has changed",
        "mesos-iac 0.1.0 made the plan",
    ] {
        assert!(refused.stderr.contains(reason), "{refused}");
    }
    assert!(!program.lab.exists("lab"));
}
