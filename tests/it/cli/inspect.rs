//! Tests how read-only commands show runs in progress, drift, unknown changes, long lists and empty results.

use crate::support::Lab;
use mesos_iac::fleet::{FleetEvent, HostResult, Traffic};
use mesos_iac::prelude::*;
use mesos_iac::report::{Paint, Reporter, RunReporter, Tally, View};
use mesos_iac::state::{HostIdentity, Store, Takeover};
use mesos_iac::testing::FakeHost;
use mesos_iac::{AfterFailure, HostName, Ledger, OwedRefresh, RefreshAction, Timing, plan};
use std::collections::BTreeMap;

fn applied_lab() -> Lab {
    let lab = Lab::new("stacki_mesos");
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(0);
    lab
}

#[test]
fn read_only_commands_show_a_run_in_progress() {
    let lab = applied_lab();
    let identity = HostIdentity {
        cluster: "stacki-lab".to_owned(),
        host: HostName::new("backend-0-0").unwrap(),
        machine: None,
    };
    let state = lab.path("hosts/backend-0-0/.mesos-iac/state");
    let mut other_run = Store::open(&state, &identity, &Takeover::default(), "anna@workstation").unwrap();
    other_run.say("packages");
    let holder = format!(
        "another run is in progress: anna@workstation (process {})",
        std::process::id()
    );
    for command in ["plan", "status", "pending", "orphans"] {
        for format in ["human", "json"] {
            let ran = lab
                .run(&[command, "--sandbox", "{lab}/hosts", "--format", format])
                .expect(0);
            let count = ran.stdout.matches(&holder).count();
            assert_eq!(count, 1, "{command} {format}: {}", ran.stdout);
            assert!(ran.stdout.contains("current step: packages"), "{}", ran.stdout);
        }
    }
    // The read-only commands above must leave the lock of `other_run` in place, so `apply` must be rejected.
    let refused = lab
        .run(&["apply", "--sandbox", "{lab}/hosts", "--limit", "backend-0-0"])
        .expect(6);
    assert!(refused.stdout.contains("anna@workstation"), "{}", refused.stdout);
    drop(other_run);
    let free = lab.run(&["plan", "--sandbox", "{lab}/hosts"]).expect(0);
    assert!(!free.stdout.contains("another run is in progress"), "{}", free.stdout);
}

#[test]
fn changed_definition_is_not_reported_as_drift() {
    let lab = applied_lab();
    std::fs::write(lab.path("hosts/backend-0-2/etc/mesos/zk"), "zk://10.9.9.9:2181/mesos\n").unwrap();
    let edit = ["--sandbox", "{lab}/hosts", "--set", "mesos_cluster_name=Renamed"];
    let plan = [&["plan", "-o", "{lab}/plan.json"], &edit[..]].concat();
    let plan = lab.run(&plan).expect(0);
    assert!(
        plan.stdout.contains("~ file[/etc/mesos/zk], drifted  backend-0-2\n"),
        "{}",
        plan.stdout
    );
    assert!(
        plan.stdout.contains("~ file[/etc/mesos-master/cluster]  backend-0-0\n"),
        "{}",
        plan.stdout
    );
    assert!(
        plan.stderr.ends_with("plan saved to {lab}/plan.json\n"),
        "{}",
        plan.stderr
    );
    let markdown = lab
        .run(&["show", "{lab}/plan.json", "--as", "markdown"])
        .expect(0)
        .stdout;
    let heading = "\nwould change, drifted: <code>file[/etc/mesos/zk]</code>";
    assert!(markdown.contains(heading), "{markdown}");
    let status = lab.run(&[&["status"], &edit[..]].concat()).expect(0).stdout;
    assert!(
        status.contains("backend-0-2        1 would change, 1 drifted\n"),
        "{status}"
    );
    assert!(status.contains("backend-0-0        1 would change\n"), "{status}");
}

#[test]
fn empty_pending_and_orphan_lists_are_reported() {
    let lab = applied_lab();
    for (command, message) in [
        ("pending", "no pending restarts or reloads\n"),
        ("orphans", "no orphaned resources\n"),
    ] {
        let output = lab.run(&[command, "--sandbox", "{lab}/hosts"]).expect(0).stdout;
        assert!(output.starts_with(message), "{output}");
    }
}

#[test]
fn plan_is_shown_even_if_it_cannot_be_saved() {
    let lab = applied_lab();
    std::fs::write(lab.path("hosts/backend-0-2/etc/mesos/zk"), "zk://10.9.9.9:2181/mesos\n").unwrap();
    let plan = lab
        .run(&["plan", "--sandbox", "{lab}/hosts", "-o", "{lab}/nowhere/plan.json"])
        .expect(1);
    assert!(plan.stdout.contains("file[/etc/mesos/zk]"), "{}", plan.stdout);
    assert!(
        plan.stderr
            .contains("error: {lab}/nowhere/plan.json: cannot write the plan: "),
        "{}",
        plan.stderr
    );
    assert!(!plan.stderr.contains("saved to"), "{}", plan.stderr);
}

/// Role with a service that restarts when any of several files changes. `files` is the number of these files. The role
/// also has a command whose effect a plan cannot predict.
#[derive(Role, Clone, PartialEq)]
#[role(name = "many-causes")]
struct ManyTriggers {
    files: usize,
}

impl Declares for ManyTriggers {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let files: Vec<_> = (0..self.files)
            .map(|number| cx.add(file(format!("/etc/many-{number:02}")).content("x\n")))
            .collect();
        cx.add(service("many").running().restart_on(files));
        cx.add(command(["/bin/true"]).unless(["/bin/false"]));
        Ok(())
    }
}

fn compile_host(files: usize) -> mesos_iac::CompiledHost {
    let cluster = Cluster::new("many").hosts(host("one").role(ManyTriggers { files }));
    cluster.build().unwrap().compile().unwrap().hosts.remove(0)
}

/// Renders a plan as the text report that the user sees.
fn render_report(view: View, plan: plan::Plan) -> String {
    let mut out = Vec::new();
    let host = HostName::new("one").unwrap();
    let hosts = std::slice::from_ref(&host);
    let mut reporter = RunReporter::new(&mut out, Paint::plain(), hosts, false, "plan", false).showing(view);
    let event = FleetEvent::HostFinished {
        host,
        result: HostResult::Planned(plan),
        traffic: Traffic::default(),
    };
    let mut tally = Tally::default();
    tally.count(&event);
    reporter.take(&event).unwrap();
    reporter.finish(&tally).unwrap();
    drop(reporter);
    String::from_utf8(out).unwrap()
}

#[test]
fn restart_causes_are_shortened_only_in_text() {
    let host = compile_host(12);
    let fake = FakeHost::new(&host);
    // Start the service, because a stopped service would need no restart.
    fake.system().control_unit("many.service", UnitAction::Start).unwrap();
    let causes = host
        .catalog
        .entries
        .iter()
        .filter(|entry| entry.id.kind.as_str() == "core.file");
    let service = "service[many]".parse().unwrap();
    let pending_refresh = OwedRefresh {
        action: RefreshAction::Restart,
        timing: Timing::default(),
        after_failure: AfterFailure::default(),
        because: causes.map(|entry| (entry.id.clone(), None)).collect(),
        boot: None,
    };
    let ledger = Ledger {
        owed: BTreeMap::from([(service, pending_refresh)]),
        ..Ledger::default()
    };
    let planned = plan::plan(&host.catalog, fake.system(), &ledger);
    let shortened = "because of file[/etc/many-00], file[/etc/many-01], file[/etc/many-02], file[/etc/many-03], \
                   file[/etc/many-04] and 7 more\n";
    for view in [View::Changes, View::Pending] {
        let report = render_report(view, planned.clone());
        assert!(report.contains(shortened), "{report}");
    }
    let json = serde_json::to_string(&planned.refreshes).unwrap();
    assert!(json.contains("/etc/many-11"), "{json}");
}

#[test]
fn plan_with_unknown_changes_is_uncertain() {
    let host = compile_host(0);
    let mut fake = FakeHost::new(&host);
    fake.converge(&host);
    // The catalog contains a command, and the fake host cannot predict what that command does. The plan is therefore
    // uncertain.
    let planned = plan::plan(&host.catalog, fake.system(), &Ledger::default());
    assert!(planned.is_uncertain() && !planned.fails(), "{planned:?}");
}
