//! Finds each state of a host and each saved plan of a release, and compares the file with all that the program reads.

use crate::restored::{Restored, assert_contains, list_files, read_json, restore, stored_path};
use mesos_iac::Resource;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

const STATE: &str = ".mesos-iac/state";

/// Returns a program whose hosts have none of the stored resources.
fn emptied<'n>(cluster: &'n Value, hosts: impl Iterator<Item = &'n str>) -> Restored {
    let names: Vec<_> = cluster.as_str().into_iter().chain(hosts).collect();
    Restored::new(&names.join(" "))
}

/// Asserts that a plan is shown whole, and that another definition does not apply it.
fn check_plan(file: &Path) {
    let (plan, name) = (read_json(file), file.display());
    let hosts = plan["hosts"].as_object().unwrap().keys();
    let program = emptied(&plan["cluster"], hosts.map(String::as_str));
    assert_contains(
        &program.json(&[0], &format!("show {name}"))[0],
        &plan,
        &name.to_string(),
    );
    program.expect(0, &format!("show {name}"));

    let refused = program.expect(1, &format!("apply {name} --sandbox hosts"));
    let reasons = [
        "has changed since the plan was made",
        "kinds that this program does not have",
    ];
    assert!(
        reasons.iter().any(|reason| refused.stderr.contains(reason)),
        "{refused}"
    );
}

/// Asserts that the resource which undoes a managed one keeps each field. The program lacks the custom kinds.
fn check_inverse(inverse: &str) {
    if inverse.starts_with("{\"core.") {
        let resource: Box<dyn Resource> = serde_json::from_str(inverse).expect(inverse);
        let written = serde_json::to_value(resource).unwrap();
        assert_contains(&written, &inverse.parse().unwrap(), inverse);
    }
}

/// Asserts that the program finds each managed resource and each recorded run of the hosts in a sandbox.
fn check_sandbox(sandbox: &Path, hosts: &[&str]) {
    let state = |host: &str, file: &str| sandbox.join(host).join(STATE).join(file);
    let identity = read_json(&state(hosts[0], "identity.json"));
    let program = emptied(&identity["identity"]["cluster"], hosts.iter().copied());
    let name = sandbox.display();

    let lines = program.json(&[0], &format!("orphans --sandbox {name}"));
    assert_eq!(lines.last().unwrap()["hosts_damaged"], 0, "{name}");
    for host in hosts {
        let own = lines.iter().filter(|line| line["host"] == *host);
        let orphans: Vec<_> = own
            .filter_map(|line| line["plan"]["orphans"].as_array())
            .flatten()
            .collect();
        for entry in read_json(&state(host, "ledger.json"))["owned"].as_array().unwrap() {
            let (id, managed) = (&entry[0], &entry[1]);
            let is_listed = |orphan: &&Value| orphan["id"] == *id && orphan["ownership"] == managed["ownership"];
            let is_transient = managed["ownership"] == "Transient";
            assert!(
                is_transient || orphans.iter().any(is_listed),
                "{name}: {host} has lost {id}"
            );
            managed["inverse"].as_str().map(check_inverse);
        }
    }

    let histories = hosts
        .iter()
        .map(|host| state(host, "history"))
        .filter(|path| path.exists());
    let records = histories.flat_map(|history| list_files(&history));
    let stems = records.filter_map(|file| Some(file.file_stem()?.to_str()?.split_once('-')?.1.to_owned()));
    let stored_runs: BTreeSet<_> = stems.collect();
    if !stored_runs.is_empty() {
        let history = program.json(&[0], &format!("history --all --sandbox {name}")).remove(0);
        assert_eq!(history["runs"].as_array().unwrap().len(), stored_runs.len(), "{name}");
    }
}

/// Checks the files of a release, and asserts the numbers of its hosts and plans, so that no search comes up empty.
fn check_release(commit: &str, host_count: usize, plan_count: usize) {
    let copy = tempfile::tempdir().unwrap();
    restore(&stored_path(commit), &copy.path().join("stored"));
    let mut tar = Command::new("tar");
    tar.args(["--no-same-owner", "-xpzf"]);
    tar.arg(stored_path(&format!("sandboxes/{commit}.tar.gz")));
    assert!(tar.current_dir(&copy).status().unwrap().success(), "{tar:?}");

    let files = list_files(copy.path());
    let is_plan = |file: &&PathBuf| {
        file.to_str().unwrap().ends_with("plan.json") || file.parent().is_some_and(|it| it.ends_with("plans"))
    };
    let plans: Vec<_> = files.iter().filter(is_plan).collect();
    plans.iter().for_each(|plan| check_plan(plan));

    let mut sandboxes = BTreeMap::<&Path, Vec<&str>>::new();
    for ledger in files
        .iter()
        .filter(|file| file.ends_with(format!("{STATE}/ledger.json")))
    {
        let host = ledger.ancestors().nth(3).unwrap();
        let name = host.file_name().unwrap().to_str().unwrap();
        sandboxes.entry(host.parent().unwrap()).or_default().push(name);
    }
    sandboxes
        .iter()
        .for_each(|(sandbox, hosts)| check_sandbox(sandbox, hosts));

    assert_eq!(
        (sandboxes.values().flatten().count(), plans.len()),
        (host_count, plan_count)
    );
}

#[test]
fn files_of_0_1_0_open_whole() {
    check_release("137d23b", 51, 11);
}

#[test]
fn files_of_0_1_1_open_whole() {
    check_release("cf2cff53", 173, 41);
}

#[test]
fn files_of_0_1_2_open_whole() {
    check_release("1ed8d685", 106, 23);
}

#[test]
fn files_of_0_1_3_open_whole() {
    check_release("4bb67a21", 19, 8);
}

#[test]
fn files_of_0_1_4_open_whole() {
    check_release("c284f939", 85, 20);
}
