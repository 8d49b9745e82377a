//! Tests the validation of Chronos jobs, and their deployment to a fake server.

use super::fake_chronos::{FakeChronos, Release};
use crate::support::assert_snapshot;
use mesos_iac::SecretSource;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::chronos::ChronosApi;
use mesos_iac::roles::flags::chronos::HTTP_CREDENTIALS;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;
use mesos_iac::workloads::AgentView;
use mesos_iac::workloads::chronos::{Job, JobConstraint, JobContainer, job};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;

pub(super) const RELEASES: [Release; 6] = [(2, 3, 2), (2, 3, 4), (2, 4, 0), (2, 5, 1), (3, 0, 0), NEWEST];
const NEWEST: Release = (3, 0, 2);

#[derive(Role, Clone)]
#[role(name = "chronos-test")]
struct ChronosApiRole(SocketAddr, Version);

impl Declares for ChronosApiRole {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(ChronosApi::at(self.0, self.1));
        cx.expose(AgentView::new("agent-0").attribute("storage", "hdd"));
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

fn cluster(addr: SocketAddr, (major, minor, patch): Release, jobs: &[Job]) -> Cluster {
    Cluster::new("lab")
        .hosts(host("c-0").role(ChronosApiRole(addr, Version::new(major, minor, patch))))
        .workloads(jobs.to_vec())
        .build()
        .unwrap()
}

/// Deploys and prunes. Returns the outcome of each job, and that of the pruning as `lab`.
pub(super) fn deploy(chronos: &FakeChronos, jobs: &[Job]) -> BTreeMap<String, Outcome> {
    deploy_cluster(&cluster(chronos.addr, chronos.release, jobs)).0
}

/// Like [`deploy`], but also returns the notes.
fn deploy_cluster(cluster: &Cluster) -> (BTreeMap<String, Outcome>, String) {
    let mut deployment = cluster.compile().unwrap().deployments.remove(0).catalogs.remove(0);
    deployment.catalog.entries.extend(deployment.leftovers);
    let system = FakeSystem::new()
        .with_real_http()
        .with_secret(SecretSource::Environment("CHRONOS_TOKEN".into()), "anna:hunter2");

    let (mut outcomes, mut notes) = (BTreeMap::new(), String::new());
    let mut on_event = |event| match event {
        Event::ResourceFinished { id, outcome, .. } => drop(outcomes.insert(id.key, outcome)),
        Event::Noted(note) => notes.push_str(&note),
        _ => {}
    };
    converge(
        &deployment.catalog,
        &system,
        &mut Store::in_memory(),
        &ConvergeOptions::default(),
        &mut on_event,
    );
    (outcomes, notes)
}

fn daily(name: &str) -> Job {
    job(name).schedule("R/2026-01-01T03:00:00Z/P1D").command(name)
}

#[track_caller]
fn assert_fails_with(outcome: &Outcome, text: &str) {
    assert!(
        matches!(outcome, Outcome::Failed(error) if error.contains(text)),
        "{outcome:?}"
    );
}

#[test]
fn diff_shows_that_a_job_runs_at_once() {
    let chronos = FakeChronos::start(NEWEST);
    let later = || daily("report").schedule("R/2090-01-01T03:00:00Z/P1D");
    let edits = [
        (daily("report"), true),
        (daily("report").mem(64), false),
        (daily("report").time_zone("UTC"), true),
        (later(), false),
        (daily("report").disabled(), false),
        (daily("report"), true),
        (later().schedule("R//P1D"), true),
    ];

    for (job, runs) in edits {
        let outcome = format!("{:?}", deploy(&chronos, &[job])["report"]);
        assert!(outcome.starts_with("Changed"), "{outcome}");
        assert_eq!(outcome.contains("at once, because"), runs, "{outcome}");
    }
}

#[test]
fn update_keeps_progress_and_settings_from_elsewhere() {
    let chronos = FakeChronos::start(NEWEST);
    let report = || {
        daily("report")
            .time_zone("Europe/Berlin")
            .env_secret("TOKEN", Secret::from_env("CHRONOS_TOKEN"))
    };
    deploy(&chronos, &[job("mail").after("report").command("mail"), report()]);
    assert_eq!(
        chronos.take_write_requests(),
        ["POST /v1/scheduler/iso8601", "POST /v1/scheduler/dependency"]
    );

    chronos.run("report");
    let mut before = chronos.job("report");
    before["retries"] = json!(5);
    chronos.insert(before.clone());
    assert_eq!(deploy(&chronos, &[report()])["report"], Outcome::NoChange);

    let outcome = &deploy(&chronos, &[report().mem(512).env("MODE", "half")])["report"];
    assert!(
        matches!(outcome, Outcome::Changed(_)) && !format!("{outcome:?}").contains("hunter2"),
        "{outcome:?}"
    );
    for name in ["retries", "schedule", "successCount"] {
        assert_eq!(chronos.job("report")[name], before[name]);
    }
    assert_eq!(chronos.immediate_runs(), ["report"]);
}

#[test]
fn job_of_an_earlier_release_stays_until_it_is_edited() {
    for release in RELEASES {
        let chronos = FakeChronos::start(release);
        let backup = |start| {
            let job = job("backup")
                .schedule(format!("R/{start}T02:00:00Z/P1D"))
                .command("backup");
            job.mem(64).container(JobContainer::new("backup:1"))
        };
        // Releases up to 0.1.3 sent exactly this JSON.
        chronos.insert(backup("2090-01-05").render().unwrap());
        deploy(&chronos, &[backup("2090-01-05")]);
        assert_eq!(chronos.take_write_requests(), [""; 0], "{release:?}");

        deploy(&chronos, &[backup("2090-01-02")]);
        assert_eq!(chronos.job("backup")["schedule"], "R/2090-01-02T02:00:00Z/P1D");

        chronos.insert(daily("backup").render().unwrap());
        chronos.run("backup");
        assert_eq!(
            deploy(&chronos, &[daily("backup")])["backup"],
            Outcome::NoChange,
            "{release:?}"
        );
        assert_eq!(chronos.immediate_runs(), [""; 0]);
    }
}

#[test]
fn finished_job_starts_again_only_with_a_new_schedule() {
    let chronos = FakeChronos::start(NEWEST);
    let once = |year| daily("once").schedule(format!("R1/{year}-01-01T03:00:00Z/P1D"));
    deploy(&chronos, &[once(2026)]);
    chronos.run("once");
    assert_eq!(deploy(&chronos, &[once(2026)])["once"], Outcome::NoChange);

    deploy(&chronos, &[once(2090)]);
    assert_eq!(chronos.job("once")["disabled"], false);
}

#[test]
fn notes_name_disabled_and_unmarked_jobs() {
    let chronos = FakeChronos::start(NEWEST);
    chronos.insert(daily("off").disabled().render().unwrap());
    chronos.insert(daily("old").render().unwrap());

    let (_, notes) = deploy_cluster(&cluster(chronos.addr, NEWEST, &[daily("off")]));
    assert!(
        notes.contains("is disabled in Chronos") && notes.contains("1 in all: old"),
        "{notes}"
    );
    assert_eq!(chronos.take_write_requests(), [""; 0]);
}

#[test]
fn prune_removes_own_jobs_and_rewrites_no_other() {
    let chronos = FakeChronos::start(NEWEST);
    let child = |name, parent| job(name).after(parent).command(name);
    deploy(&chronos, &[daily("kept"), daily("a"), child("b", "a"), daily("needed")]);
    let other = Cluster::new("other").hosts(host("c-0").role(ChronosApiRole(chronos.addr, Version::new(3, 0, 2))));
    deploy_cluster(&other.workload(daily("theirs")).build().unwrap());
    let mut copy = chronos.job("a");
    copy["name"] = json!("copy");
    chronos.insert(copy);
    chronos.insert(child("manual", "needed").render().unwrap());
    chronos.take_write_requests();

    assert_fails_with(
        &deploy(&chronos, &[daily("kept")])["lab"],
        "job needed: Chronos would rewrite the job manual",
    );
    assert_eq!(
        chronos.take_write_requests(),
        ["DELETE /v1/scheduler/job/b", "DELETE /v1/scheduler/job/a"]
    );
}

#[test]
fn deploy_uses_the_login_of_the_flag() {
    let chronos = FakeChronos::start(NEWEST);
    chronos.require_login("anna:hunter2");
    assert_fails_with(&deploy(&chronos, &[daily("a")])["a"], "status 401");

    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
    let mesos = mesos.zookeeper("zk://127.0.0.1:2181/mesos".parse().unwrap());
    let role = Chronos::new(Version::new(3, 0, 2), &mesos).port(chronos.addr.port());
    let host = host("c-0")
        .addr("127.0.0.1")
        .role(role.flag(HTTP_CREDENTIALS, Secret::from_env("CHRONOS_TOKEN")));
    deploy_cluster(&Cluster::new("lab").hosts(host).workload(daily("a")).build().unwrap());
    assert_eq!(chronos.job("a")["command"], "a");
}

#[test]
fn dropped_setting_and_rejection_fail_the_deployment() {
    let chronos = FakeChronos::start((2, 4, 0));
    let (outcomes, _) = deploy_cluster(&cluster(chronos.addr, NEWEST, &[daily("a").concurrent(), daily("b.c")]));
    assert_fails_with(
        &outcomes["a"],
        "still differs after Chronos accepted the change (concurrent)",
    );
    assert_fails_with(
        &outcomes["b.c"],
        "save job b.c: Chronos returned status 400: invalid name",
    );
}

#[test]
fn invalid_jobs_are_rejected_with_hints() {
    let valid = || job("fine").schedule("R//P1D").command("x");
    let cases = [
        (job("a b").schedule("R//P1D").command("x"), valid()),
        (job("a").command("x"), valid()),
        (valid().after("other"), job("a").after("fine").command("x")),
        (job("a").schedule("daily").command("x"), valid()),
        (job("a").schedule("R/P1D").command("x"), valid()),
        (job("a").schedule("X//P1D").command("x"), valid()),
        (job("a").schedule("R/tomorrow/P1D").command("x"), valid()),
        (job("a").schedule("R//1D").command("x"), valid()),
        (
            job("a").after("fine").command("x").time_zone("UTC"),
            valid().time_zone("UTC"),
        ),
        (job("a").after("a").command("x"), job("a").after("fine").command("x")),
        (
            job("a").schedule("R//P1D"),
            job("a").schedule("R//P1D").container(JobContainer::new("a")),
        ),
        (valid().cpus(0.0), valid().cpus(0.1)),
        (valid().epsilon("10m"), valid().epsilon("PT10M")),
        (
            valid().container(JobContainer::new("")),
            valid().container(JobContainer::new("a")),
        ),
        (valid().env("A=B", "1"), valid().env("A", "1")),
        (job("a\n").schedule("R//P1D").command("x"), valid()),
        (valid().env("A\n", "1"), valid().env("A", "1\n")),
        (valid().time_zone(""), valid().time_zone("America/Port-au-Prince")),
        (valid().time_zone("Europe/Berlin\n"), valid().time_zone("Etc/GMT+1")),
        (valid().owner("ops"), valid().owner("ops@example.com, dev@example.com")),
        (valid().owner("ops@example.com,"), valid().owner("")),
        (valid().owner("ops@example.com\nBcc: x@example.com"), valid()),
        (valid().user("www\n"), valid().user("www-data")),
        (valid().command("x\0"), valid().command("x")),
        (valid().fetch(""), valid().fetch("https://example.com/a%20b.tgz")),
        (
            valid().constraint(JobConstraint::like("a", "(")),
            valid().constraint(JobConstraint::like("a", "b")),
        ),
        (
            valid()
                .constraint(JobConstraint::equals("a", "b c"))
                .constraint(JobConstraint::equals("a", "b c")),
            valid().constraint(JobConstraint::equals("a", "b c")),
        ),
    ];
    let mut messages = String::new();
    for (invalid, valid) in &cases {
        assert!(valid.problems().is_empty(), "{}", valid.problems());
        assert!(!invalid.problems().is_empty(), "{invalid:?}");
        for problem in invalid.problems().iter() {
            writeln!(
                messages,
                "{}\n  hint: {}",
                problem.message,
                problem.hint.as_deref().unwrap_or("none")
            )
            .unwrap();
        }
    }
    let addr = "127.0.0.1:1".parse().unwrap();
    let conflicting = [
        valid(),
        valid(),
        job("late").after("nobody").command("x"),
        job("a").after("b").command("x"),
        job("b").after("a").command("x"),
        job("fast")
            .schedule("R//P1D")
            .command("x")
            .constraint(JobConstraint::equals("storage", "ssd")),
    ];
    for problem in cluster(addr, NEWEST, &conflicting).compile().unwrap_err().iter() {
        writeln!(
            messages,
            "[{}] {}\n  hint: {}",
            problem.code,
            problem.message,
            problem.hint.as_deref().unwrap_or("none")
        )
        .unwrap();
    }
    writeln!(messages, "\n{} rules", cases.len()).unwrap();
    assert_snapshot("chronos__mistakes", messages);
}
