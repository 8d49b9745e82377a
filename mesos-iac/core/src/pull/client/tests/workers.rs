//! Ticks with the real worker, which changes a sandbox.

use super::fixture::{FakeHost, OWN, body};
use crate::agent::{Machinery as _, Mode, RunContext, RunOptions, execute_run};
use crate::converge::Control;
use crate::model::run::exchange::Exchange;
use crate::model::{Catalog, Diff, Shown};
use crate::plan::{Plan, Planned, PlannedResource};
use crate::pull::client::job::Findings;
use crate::pull::format::{BundleBody, ObjectKind, Progress, names, resource_mark};
use crate::state::pushes::{PULL_USER, PushLog};
use std::collections::BTreeMap;

fn applied_host(is_rolling: bool) -> FakeHost {
    let mut host = FakeHost::enrolled();
    host.has_real_worker = true;
    host.publish_to(OWN, &body("one", is_rolling));
    host.tick();
    assert_eq!(host.report().progress, Progress::Applied);
    host
}

fn read(host: &FakeHost) -> String {
    std::fs::read_to_string(host.root.path().join("web/motd")).unwrap()
}

fn edit_by_hand(host: &FakeHost) {
    std::fs::write(host.root.path().join("web/motd"), "edited").unwrap();
}

/// Returns a body with the additional file `/issue`.
fn body_with_issue(motd: &str, issue: &str) -> BundleBody<Catalog> {
    let mut entries = body(issue, false).catalog.entries;
    entries.retain(|entry| !entry.is_anchor());
    let json = serde_json::to_string(&entries[0]).unwrap().replace("/motd", "/issue");
    let mut extended = body(motd, false);
    extended.catalog.entries.push(serde_json::from_str(&json).unwrap());
    extended
}

fn push(host: &FakeHost, who: &str, text: &str) {
    push_catalog(host, who, &body(text, false).catalog);
}

fn push_catalog(host: &FakeHost, who: &str, catalog: &Catalog) {
    let system = host.system(BTreeMap::new()).unwrap();
    let context = RunContext {
        system: &*system,
        state: host.state_directory(),
        memory: None,
        recording: None,
        machine: Some(host.machine.to_owned()),
        exchange: &Exchange::default(),
    };
    let options = RunOptions {
        who: who.to_owned(),
        ..RunOptions::default()
    };
    execute_run(context, Mode::Apply, catalog, &options, Control::new(), &mut |_| {}).unwrap();
}

#[test]
fn repair_in_an_outage_is_uploaded_once() {
    let mut host = applied_host(false);
    edit_by_hand(&host);
    host.bucket().is_away = true;
    host.check_drift();
    assert_eq!(read(&host), "one");
    host.bucket().is_away = false;
    host.check_drift();
    host.check_drift();
    let stored = host
        .bucket()
        .objects
        .keys()
        .filter(|name| name.starts_with(names::RUNS))
        .count();
    assert_eq!((stored, host.report().runs), (2, 2));
}

#[test]
fn rolling_role_changes_only_in_a_release() {
    let mut host = applied_host(true);
    edit_by_hand(&host);
    host.check_drift();
    assert_eq!(read(&host), "edited");
    assert_eq!(
        (host.report().plan.unwrap().resources.len(), host.report().runs),
        (1, 1)
    );
    host.publish_to(OWN, &body("two", true));
    host.tick();
    let mut controlled = body("three", true);
    controlled.controlled_roles = host.report().roles.into_keys().collect();
    host.publish_to(OWN, &controlled);
    host.tick();
    assert_eq!(read(&host), "two");
    assert!(matches!(host.report().progress, Progress::Failed(reason) if reason.contains("apply --limit web")));
}

#[test]
fn push_stays_until_it_is_replaced() {
    // A run with the user of pulls records nothing, like an agent of an earlier release.
    for (who, author) in [
        ("user@laptop", "user@laptop"),
        (PULL_USER, "a user of an older mesos-iac"),
    ] {
        let mut host = applied_host(false);
        push(&host, who, "pushed");
        host.check_drift();
        host.publish("two");
        host.tick();
        let Progress::Pushed(found) = host.report().progress else {
            panic!("{:?}", host.report())
        };
        assert_eq!((found.author.as_str(), read(&host).as_str()), (author, "pushed"));
        host.row.replaces_push = Some(found.id);
        host.publish_row();
        host.tick();
        assert_eq!(read(&host), "two");
        push(&host, who, "later");
        host.check_drift();
        assert_eq!(read(&host), "later");
    }
}

#[test]
fn release_that_agrees_ends_a_push() {
    let mut host = applied_host(false);
    push(&host, "user@laptop", "two");
    host.publish("two");
    host.tick();
    edit_by_hand(&host);
    host.check_drift();
    assert_eq!(
        (host.report().progress, read(&host).as_str()),
        (Progress::Applied, "two")
    );
}

#[test]
fn release_that_agrees_but_is_not_applied_keeps_a_push() {
    let mut host = applied_host(false);
    push_catalog(&host, "user@laptop", &body_with_issue("two", "pushed").catalog);
    host.publish_to(OWN, &body_with_issue("two", "other"));
    host.tick();
    assert!(matches!(host.report().progress, Progress::Pushed(_)));
    host.halt();
    host.check_drift();
    assert_eq!(read(&host), "two");
}

#[test]
fn push_outlasts_a_release_without_its_resource() {
    let mut host = applied_host(false);
    push_catalog(&host, "user@laptop", &body_with_issue("one", "pushed").catalog);
    host.publish("two");
    host.tick();
    assert_eq!(host.report().progress, Progress::Applied);
    host.publish_to(OWN, &body_with_issue("two", "other"));
    host.tick();
    assert!(matches!(host.report().progress, Progress::Pushed(_)));
}

#[test]
fn release_waits_for_a_push() {
    let mut host = applied_host(false);
    let _lock = PushLog::of(&host.directory.state).lock_for_push().unwrap();
    host.publish("two");
    host.tick();
    assert_eq!(
        (host.report().progress, read(&host).as_str()),
        (Progress::Running, "one")
    );
}

#[test]
fn large_plan_is_cut_to_fit_a_report() {
    let mut diff = Diff::new();
    diff.push("content", Shown::Absent, Shown::Text("x".repeat(2000)));
    let resource = PlannedResource {
        id: "file[/a]".parse().unwrap(),
        planned: Planned::WouldChange(diff),
        cause: None,
        seal: None,
    };
    let findings = Findings::of_plan(Plan {
        resources: vec![resource; 2000],
        ..Plan::default()
    });
    assert!(ObjectKind::REPORT.encode(&findings).is_ok());
    let kept = findings.plan.unwrap().resources.len();
    assert!(kept > 200 && kept + findings.omitted == 2000, "{kept}");
}

/// Publishes a release without `/issue` that prunes these orphans, and returns whether the file is still there.
fn prune(host: &mut FakeHost, orphans: &[&str]) -> bool {
    let mark = |id: &&str| resource_mark(&id.parse().unwrap(), &host.settings.host);
    let marks: Vec<_> = orphans.iter().map(mark).collect();
    host.row.prunes = Some(host.add_object(serde_json::to_vec(&marks).unwrap()));
    host.publish("one");
    host.tick();
    host.root.path().join("web/issue").exists()
}

#[test]
fn host_prunes_only_the_orphans_that_the_release_shows() {
    let mut host = applied_host(false);
    host.publish_to(OWN, &body_with_issue("one", "issue"));
    host.tick();
    assert!(prune(&mut host, &["file[/other]"]));
    assert_eq!(host.report().progress, Progress::Applied);
    assert!(!prune(&mut host, &["file[/issue]"]));
    assert_eq!(host.report().progress, Progress::Applied);
}

/// Returns a body with a file of keys.
fn body_with_key(motd: &str) -> BundleBody<Catalog> {
    let json = serde_json::to_string(&body_with_issue(motd, "ssh-ed25519 AAAA").catalog).unwrap();
    BundleBody {
        catalog: serde_json::from_str(&json.replace("/issue", "/authorized_keys")).unwrap(),
        ..body(motd, false)
    }
}

#[test]
fn release_revokes_access_unless_a_push_gave_it() {
    let mut host = applied_host(false);
    let keys = host.root.path().join("web/authorized_keys");
    host.publish_to(OWN, &body_with_key("one"));
    host.tick();
    assert!(keys.exists());
    host.publish("two");
    host.tick();
    assert!(!keys.exists());

    push_catalog(&host, "user@laptop", &body_with_key("two").catalog);
    host.check_drift();
    assert!(matches!(host.report().progress, Progress::Pushed(_)) && keys.exists());
}

#[test]
fn pruning_undoes_no_push() {
    let mut host = applied_host(false);
    push_catalog(&host, "user@laptop", &body_with_issue("one", "pushed").catalog);
    assert!(prune(&mut host, &["file[/issue]"]));
    assert!(matches!(host.report().progress, Progress::Pushed(_)));
}
