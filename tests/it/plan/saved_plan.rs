//! Tests that `apply FILE` makes only the changes in the saved plan `FILE`.

use crate::support::{Lab, ProgramOutput, assert_snapshot};

const CHANGED_SETTINGS: &[&str] = &[
    "--set",
    "mesos_cluster_name=Renamed",
    "--set",
    "zookeeper_ip=10.1.255.200",
];

/// Returns a lab in which the example `stacki_mesos` is applied. The lab's `plan.json` holds a plan that changes the
/// cluster name and the ZooKeeper address.
fn lab_with_saved_plan() -> Lab {
    let lab = Lab::new("stacki_mesos");
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(0);
    run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["plan", "-o", "{lab}/plan.json", "--detailed-exitcode"],
    )
    .expect(2);
    lab
}

fn run_in_sandbox(lab: &Lab, definition: &[&str], arguments: &[&str]) -> ProgramOutput {
    let mut all = arguments.to_vec();
    if arguments[0] != "show" {
        all.extend(["--sandbox", "{lab}/hosts"]);
    }
    all.extend(definition);
    lab.run(&all)
}

fn edit_host_file(lab: &Lab, file: &str, text: &str) {
    std::fs::write(lab.path(&format!("hosts/{file}")), text).unwrap();
}

#[test]
fn saved_plan_can_be_shown_and_applied() {
    let lab = lab_with_saved_plan();
    assert_snapshot(
        "show_plan",
        run_in_sandbox(&lab, CHANGED_SETTINGS, &["show", "{lab}/plan.json"]).expect(0),
    );
    let markdown = run_in_sandbox(&lab, CHANGED_SETTINGS, &["show", "{lab}/plan.json", "--as", "markdown"]).expect(0);
    assert_snapshot("show_plan_markdown", markdown);
    let json = run_in_sandbox(&lab, CHANGED_SETTINGS, &["show", "{lab}/plan.json", "--format", "json"]).expect(0);
    assert_eq!(json.stdout, lab.read("plan.json"));
    run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--detailed-exitcode"],
    )
    .expect(2);
    run_in_sandbox(&lab, CHANGED_SETTINGS, &["plan", "--detailed-exitcode"]).expect(0);
    // Applying the same plan a second time succeeds and changes nothing.
    run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--detailed-exitcode"],
    )
    .expect(0);
}

#[test]
fn apply_plan_rejects_only_the_edited_host() {
    let lab = lab_with_saved_plan();
    edit_host_file(&lab, "backend-0-3/etc/mesos/zk", "zk://10.9.9.9:2181/mesos\n");
    assert_snapshot(
        "apply_plan_refused",
        run_in_sandbox(&lab, CHANGED_SETTINGS, &["apply", "{lab}/plan.json"]).expect(4),
    );
    assert_eq!(lab.read("hosts/backend-0-3/etc/mesos/zk"), "zk://10.9.9.9:2181/mesos\n");
    for host in ["backend-0-0", "backend-0-1", "backend-0-2", "backend-0-4"] {
        assert_eq!(
            lab.read(&format!("hosts/{host}/etc/mesos/zk")),
            "zk://10.1.255.200:2181/mesos\n"
        );
    }
}

#[test]
fn apply_plan_leaves_other_files_unchanged() {
    let lab = lab_with_saved_plan();
    // Edit a file that is unrelated to the planned changes.
    edit_host_file(&lab, "backend-0-0/etc/zookeeper/conf/myid", "7\n");
    let applied = run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--limit", "backend-0-0"],
    )
    .expect(0);
    assert!(
        applied
            .stdout
            .contains("file[/etc/zookeeper/conf/myid]  differs, but is not part of the plan"),
        "{}",
        applied.stdout
    );
    assert_eq!(lab.read("hosts/backend-0-0/etc/zookeeper/conf/myid"), "7\n");
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/cluster"), "Renamed\n");
}

#[test]
fn plan_of_another_definition_is_rejected() {
    let lab = lab_with_saved_plan();
    let rejected = run_in_sandbox(
        &lab,
        &["--set", "mesos_cluster_name=Other"],
        &["apply", "{lab}/plan.json"],
    )
    .expect(1);
    assert_snapshot("apply_plan_of_another_definition", rejected);
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/cluster"), "MesosCluster\n");
}

#[test]
fn outdated_plan_is_rejected_without_force() {
    let lab = lab_with_saved_plan();
    let other = &["--set", "mesos_cluster_name=Other", "--limit", "backend-0-0"];
    run_in_sandbox(&lab, other, &["apply"]).expect(0);
    run_in_sandbox(&lab, &["--limit", "backend-0-0"], &["apply"]).expect(0);
    run_in_sandbox(&lab, other, &["apply"]).expect(0);
    edit_host_file(&lab, "backend-0-0/etc/mesos-master/cluster", "MesosCluster\n");
    let rejected = run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--limit", "backend-0-0"],
    )
    .expect(4);
    assert_snapshot("apply_plan_outdated", rejected);
    run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--limit", "backend-0-0", "--force"],
    )
    .expect(0);
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/cluster"), "Renamed\n");
}

/// Inputs that make `backend-0-0` a Mesos slave as well. A later run without these inputs orphans the slave's files.
const EXTRA_ROLE_INPUTS: &str = "[host.backend-0-0]\nset.is_mesos_slave = true\n";

#[test]
fn apply_plan_skips_unplanned_prune_and_restart() {
    const RENAME_CLUSTER_ARGUMENTS: &[&str] = &["--set", "mesos_cluster_name=Renamed", "--limit", "backend-0-0"];
    const ORPHAN_PATH: &str = "hosts/backend-0-0/etc/mesos-slave/ip";
    let lab = Lab::new("stacki_mesos");
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(0);
    run_in_sandbox(
        &lab,
        RENAME_CLUSTER_ARGUMENTS,
        &["plan", "-o", "{lab}/plan.json", "--detailed-exitcode"],
    )
    .expect(2);
    std::fs::write(lab.path("slave_too.toml"), EXTRA_ROLE_INPUTS).unwrap();
    let slave_too = &["--inputs", "{lab}/slave_too.toml", "--limit", "backend-0-0"];
    run_in_sandbox(&lab, slave_too, &["apply"]).expect(0);
    run_in_sandbox(&lab, &["--limit", "backend-0-0"], &["apply"]).expect(0);
    add_pending_restart(&lab, "backend-0-0", "marathon");
    let restarts = || {
        let machine: serde_json::Value =
            serde_json::from_str(&lab.read("hosts/backend-0-0/.mesos-iac/machine.json")).unwrap();
        machine["actions"]["restart marathon.service"]
            .as_u64()
            .unwrap_or_default()
    };
    let before = restarts();

    let shown = run_in_sandbox(&lab, &[], &["show", "{lab}/plan.json"]).expect(0);
    assert!(!shown.stdout.contains("marathon") && !shown.stdout.contains("mesos-slave"));
    let applied = run_in_sandbox(&lab, RENAME_CLUSTER_ARGUMENTS, &["apply", "{lab}/plan.json", "--prune"]).expect(0);
    assert_snapshot("apply_plan_leaves_the_rest", applied);
    assert_eq!(lab.read("hosts/backend-0-0/etc/mesos-master/cluster"), "Renamed\n");
    assert_eq!(restarts(), before);
    assert!(lab.exists(ORPHAN_PATH));
    // The pending restart and the orphan were not part of the saved plan, so both remain. A normal `apply` handles
    // both.
    run_in_sandbox(&lab, RENAME_CLUSTER_ARGUMENTS, &["apply", "--prune"]).expect(0);
    assert_eq!(restarts(), before + 1);
    assert!(!lab.exists(ORPHAN_PATH));
}

#[test]
fn interrupted_plan_can_be_applied_again() {
    let lab = Lab::new("stacki_mesos");
    let limit = &["--limit", "backend-0-1"];
    run_in_sandbox(&lab, limit, &["plan", "-o", "{lab}/plan.json", "--detailed-exitcode"]).expect(2);
    run_in_sandbox(&lab, limit, &["apply", "{lab}/plan.json"]).expect(0);
    // Simulate a run that was killed after it started the service. Such a run leaves a pending restart in the stored
    // state.
    add_pending_restart(&lab, "backend-0-1", "mesos-slave");
    let repeated = run_in_sandbox(&lab, limit, &["apply", "{lab}/plan.json"]).expect(0);
    let restart = "restart  service[mesos-slave]  because of file[/etc/mesos/zk], pending since an earlier run";
    assert!(repeated.stdout.contains(restart), "{}", repeated.stdout);
}

/// Adds a pending restart to the stored state of a host, to simulate an interrupted run.
fn add_pending_restart(lab: &Lab, host: &str, service: &str) {
    let file = format!("hosts/{host}/.mesos-iac/state/ledger.json");
    let mut ledger: serde_json::Value = serde_json::from_str(&lab.read(&file)).unwrap();
    let cause = serde_json::json!({ "id": { "kind": "core.file", "key": "/etc/mesos/zk" }, "before": null });
    ledger["owed"].as_array_mut().unwrap().push(serde_json::json!([
        { "kind": "core.service", "key": service },
        { "action": "Restart", "timing": "Delayed", "after_failure": "HoldIfNeeded", "because": [cause], "boot": null },
    ]));
    std::fs::write(lab.path(&file), ledger.to_string()).unwrap();
}

#[test]
fn apply_plan_removes_only_planned_orphans() {
    let lab = Lab::new("stacki_mesos");
    let limit = &["--limit", "backend-0-0"];
    std::fs::write(lab.path("slave_too.toml"), EXTRA_ROLE_INPUTS).unwrap();
    let slave_too = &["--inputs", "{lab}/slave_too.toml", "--limit", "backend-0-0"];
    run_in_sandbox(&lab, slave_too, &["apply"]).expect(0);
    run_in_sandbox(&lab, limit, &["apply"]).expect(0);
    let orphan = "hosts/backend-0-0/etc/mesos-slave/ip";
    let content = lab.read(orphan);
    // Delete the orphaned file before creating the plan, and put it back afterward. The plan then does not include the
    // file's removal, so applying the plan must keep the file.
    std::fs::remove_file(lab.path(orphan)).unwrap();
    run_in_sandbox(&lab, limit, &["plan", "-o", "{lab}/gone.json"]).expect(0);
    std::fs::write(lab.path(orphan), &content).unwrap();
    let kept = run_in_sandbox(&lab, limit, &["apply", "{lab}/gone.json", "--prune"]).expect(0);
    assert!(
        kept.stdout.contains("its removal is not part of the plan"),
        "{}",
        kept.stdout
    );
    assert_eq!(lab.read(orphan), content);
    run_in_sandbox(&lab, limit, &["plan", "-o", "{lab}/there.json"]).expect(0);
    run_in_sandbox(&lab, limit, &["apply", "{lab}/there.json", "--prune"]).expect(0);
    assert!(!lab.exists(orphan));
}

#[test]
fn apply_plan_rejects_host_without_state() {
    let lab = lab_with_saved_plan();
    std::fs::remove_dir_all(lab.path("hosts/backend-0-3/.mesos-iac/state")).unwrap();
    let rejected = run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--limit", "backend-0-3"],
    )
    .expect(4);
    assert_snapshot("apply_plan_state_lost", rejected);
    assert_eq!(
        lab.read("hosts/backend-0-3/etc/mesos/zk"),
        "zk://10.1.255.254:2181/mesos\n"
    );
}

#[test]
fn apply_plan_rejects_changed_resource_kinds() {
    let mut lab = lab_with_saved_plan();
    // A rebuilt program accepts the plan as long as its resource kinds are unchanged.
    lab.simulate_rebuild();
    run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--limit", "backend-0-0"],
    )
    .expect(0);
    let mut saved: serde_json::Value = serde_json::from_str(&lab.read("plan.json")).unwrap();
    saved["hosts"]["backend-0-1"]["kinds"]["core.service"] = 99.into();
    saved["hosts"]["backend-0-2"]["kinds"]["lab.gone"] = 1.into();
    std::fs::write(lab.path("plan.json"), saved.to_string()).unwrap();
    let rejected = run_in_sandbox(&lab, CHANGED_SETTINGS, &["apply", "{lab}/plan.json"]).expect(1);
    assert_snapshot("apply_plan_of_other_kinds", rejected);
    assert_eq!(
        lab.read("hosts/backend-0-1/etc/mesos/zk"),
        "zk://10.1.255.254:2181/mesos\n"
    );
}

#[test]
fn invalid_plan_files_are_rejected() {
    let lab = lab_with_saved_plan();
    let mut errors = String::new();
    for (name, content) in [
        ("missing.json", None),
        ("empty.json", Some(String::new())),
        ("cut.json", Some(lab.read("plan.json")[..200].to_owned())),
        ("other.json", Some("{\"format\": 1, \"hosts\": 3}".to_owned())),
        ("newer.json", Some("{\"format\": 3}".to_owned())),
    ] {
        if let Some(content) = content {
            std::fs::write(lab.path(name), content).unwrap();
        }
        let file = format!("{{lab}}/{name}");
        let rejected = run_in_sandbox(&lab, CHANGED_SETTINGS, &["apply", &file]).expect(1);
        errors.push_str(&rejected.stderr);
        run_in_sandbox(&lab, CHANGED_SETTINGS, &["show", &file]).expect(1);
    }
    assert_snapshot("invalid_plan_files", errors);
}

/// Runs the example `secrets` in a sandbox, with `password` as the database password.
fn run_with_password(lab: &Lab, password: &str, arguments: &[&str]) -> ProgramOutput {
    let arguments = [arguments, &["--sandbox", "{lab}/hosts"]].concat();
    lab.run_with(&arguments, |command| {
        command.env("DATABASE_PASSWORD", password);
    })
}

#[test]
fn saved_plan_verifies_but_never_shows_secrets() {
    let lab = Lab::new("secrets");
    run_with_password(&lab, "first", &["apply"]).expect(0);
    let file = "hosts/app-1/etc/app/database.conf";
    run_with_password(
        &lab,
        "second",
        &["plan", "-o", "{lab}/plan.json", "--detailed-exitcode"],
    )
    .expect(2);
    let saved: serde_json::Value = serde_json::from_str(&lab.read("plan.json")).unwrap();
    let seal = |host: &str| {
        let resources = saved["hosts"][host]["plan"]["resources"].as_array().unwrap();
        let seals: Vec<&str> = resources
            .iter()
            .filter_map(|resource| resource["seal"].as_str())
            .collect();
        assert_eq!(seals.len(), 1, "{host}");
        seals[0].to_owned()
    };
    // Instead of the secret, the plan stores a seal: a digest of the secret, computed with a key. Each host has its own
    // key, so the same secret must give different seals.
    assert_ne!(seal("app-1"), seal("app-2"));
    let key = std::fs::read(lab.path("hosts/app-1/.mesos-iac/state/key")).unwrap();
    assert_eq!(key.len(), 32);

    let assert_rejected = |ran: ProgramOutput, reason: &str| {
        let ran = ran.expect(4);
        assert!(ran.stdout.contains("differs from the plan"), "{reason}: {}", ran.stdout);
        for secret in ["first", "second", "third", "by-hand"] {
            assert!(!ran.stdout.contains(secret), "{reason}: {}", ran.stdout);
        }
    };
    let apply = &["apply", "{lab}/plan.json"];
    let before = lab.read(file);
    assert_rejected(run_with_password(&lab, "third", apply), "the secret has changed");
    assert_eq!(lab.read(file), before);
    edit_host_file(
        &lab,
        "app-1/etc/app/database.conf",
        "host = db.internal\npassword = by-hand\n",
    );
    assert_rejected(run_with_password(&lab, "second", apply), "the file was edited");
    assert!(lab.read(file).contains("by-hand"));
    assert!(lab.read("hosts/app-2/etc/app/database.conf").contains("second"));
    edit_host_file(&lab, "app-1/etc/app/database.conf", &before);
    run_with_password(&lab, "second", apply).expect(0);
    assert!(lab.read(file).contains("second"));
    // Applying the same plan a second time succeeds.
    run_with_password(&lab, "second", apply).expect(0);
}

#[test]
fn limit_that_matches_no_planned_host_fails() {
    let lab = Lab::new("stacki_mesos");
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(0);
    let file = ["plan", "-o", "{lab}/plan.json", "--limit", "backend-0-[0-1]"];
    run_in_sandbox(&lab, CHANGED_SETTINGS, &file).expect(0);
    let rejected = run_in_sandbox(
        &lab,
        CHANGED_SETTINGS,
        &["apply", "{lab}/plan.json", "--limit", "backend-0-3"],
    )
    .expect(1);
    assert_snapshot("apply_plan_of_no_host", rejected);
}
