//! Compatibility tests: the public names, programs, state and saved plans of each release must keep working.
//! `README.md` describes the pins. This file tests release 0.1.0 (commit 137d23b), and the later releases have their
//! own directories.
//!
//! `programs/` holds the examples of release 0.1.0. One of them, `stacki_mesos`, generated the host state in `lab/` and
//! the saved plan `plan.json`. Never edit these files. Two hosts in `lab/` have a pending restart: on `backend-0-0` a
//! file could not be written, and on `backend-0-1` a run was killed between a change and its restart.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking"
)]

mod cf2cff53;
mod executables;
mod formats;
mod frozen;
mod options;
mod paths;
mod pins;
#[path = "1ed8d685/mod.rs"]
mod release_1ed8d685;
#[path = "4bb67a21/mod.rs"]
mod release_4bb67a21;
mod runs;
#[expect(dead_code, reason = "shared with the other tests")]
#[path = "../it/support.rs"]
mod support;

use frozen::Frozen;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use support::repository;

/// Copies a directory and gives only the owner access to the copy. A state directory must be private, but Git does not
/// preserve permissions.
fn copy_as_private(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    fs::set_permissions(to, fs::Permissions::from_mode(0o700)).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_as_private(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), &target).unwrap();
            fs::set_permissions(&target, fs::Permissions::from_mode(0o600)).unwrap();
        }
    }
}

fn lab_with_old_release_state() -> Frozen {
    let lab = Frozen::new("137d23b/stacki_mesos");
    copy_as_private(&repository().join("tests/released/lab"), &lab.path("lab"));
    fs::copy(repository().join("tests/released/plan.json"), lab.path("plan.json")).unwrap();
    lab
}

const SANDBOX_OPTIONS: [&str; 4] = ["--sandbox", "{lab}/lab", "--limit", "backend-0-[0-1]"];

#[test]
fn pending_restarts_from_old_release_are_run() {
    let lab = lab_with_old_release_state();
    let pending = lab.run(&[&["pending"][..], &SANDBOX_OPTIONS].concat()).expect(0);
    for (host, unit) in [("backend-0-0", "mesos-master"), ("backend-0-1", "mesos-slave")] {
        let is_listed = |line: &str| line.contains(host) && line.contains(&format!("restart service[{unit}]"));
        assert!(pending.stdout.lines().any(is_listed), "{pending}");
    }
    let apply = lab.run(&[&["apply"][..], &SANDBOX_OPTIONS].concat()).expect(0);
    assert!(apply.stdout.contains("restart  service[mesos-master]"), "{apply}");
    assert!(apply.stdout.contains("restart  service[mesos-slave]"), "{apply}");
    lab.run(&[&["apply", "--detailed-exitcode"][..], &SANDBOX_OPTIONS].concat())
        .expect(0);
}

#[test]
fn resources_from_old_release_can_be_pruned() {
    let lab = lab_with_old_release_state();
    let removed = [
        &["apply", "--prune", "--set", "is_mesos_slave=false"][..],
        &SANDBOX_OPTIONS,
    ]
    .concat();
    let apply = lab.run(&removed).expect(0);
    assert!(apply.stdout.contains("file[/etc/mesos-slave/ip]"), "{apply}");
    assert!(!lab.exists("lab/backend-0-1/etc/mesos-slave/ip"));
}

#[test]
fn plan_saved_by_old_release_is_applied() {
    let lab = lab_with_old_release_state();
    lab.run(&["show", "{lab}/plan.json"]).expect(0);
    let apply = lab
        .run(&["apply", "{lab}/plan.json", "--sandbox", "{lab}/lab"])
        .expect(0);
    assert!(apply.stdout.contains("file[/etc/mesos-master/ip]"), "{apply}");
    assert_eq!(lab.read("lab/backend-0-0/etc/mesos-master/ip"), "10.1.255.254\n");
}

/// Applies a plan that release 0.1.0 saved for `programs/rpm_settings.rs`.
#[test]
fn saved_plan_survives_new_automatic_dependencies() {
    let lab = Frozen::listed("137d23b/rpm_settings");
    let plan = repository().join("tests/released/rpm-settings-plan.json");
    let apply = ["apply", plan.to_str().unwrap(), "--sandbox", "{lab}/lab"];
    let edited = lab.run(&[&apply[..], &["--set", "note=edited"]].concat()).expect(1);
    assert!(
        edited.stderr.contains("the definition of debian has changed"),
        "{edited}"
    );
    lab.run(&apply).expect(0);
    assert!(lab.exists("lab/centos/etc/yum.repos.d/site.repo") && lab.exists("lab/debian/etc/sysconfig/hello"));
}
