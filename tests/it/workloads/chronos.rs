//! Tests the validation and deployment of Chronos jobs. Deployments go to a fake server that implements the documented
//! API.

use crate::support::assert_snapshot;
use mesos_iac::SecretSource;
use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::chronos::ChronosApi;
use mesos_iac::state::Store;
use mesos_iac::system::FakeSystem;
use mesos_iac::workloads::AgentView;
use mesos_iac::workloads::chronos::{Job, JobConstraint, JobContainer, job};
use serde_json::{Value as Json, json};
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

/// Fake Chronos server. Holds the jobs, a log of the requests that changed jobs, and the Chronos release to imitate.
#[derive(Clone, Default)]
struct FakeChronos(Arc<Mutex<(Vec<Json>, Vec<String>)>>, ChronosRelease);

/// Chronos release that the fake server imitates. The release determines the API paths.
#[derive(Clone, Copy, Default, PartialEq)]
enum ChronosRelease {
    Two,
    #[default]
    Three,
}

impl FakeChronos {
    fn start(&self) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let server = self.clone();
        std::thread::spawn(move || {
            listener
                .incoming()
                .flatten()
                .for_each(|stream| server.handle_request(stream));
        });
        addr
    }

    fn take_write_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().unwrap().1)
    }

    fn job(&self, name: &str) -> Json {
        let state = self.0.lock().unwrap();
        state
            .0
            .iter()
            .find(|job| job["name"] == name)
            .cloned()
            .unwrap_or_default()
    }

    fn handle_request(&self, mut stream: TcpStream) {
        let mut reader = BufReader::new(stream.try_clone().unwrap());
        let mut lines = Vec::new();
        loop {
            let mut line = String::new();
            reader.read_line(&mut line).unwrap();
            if line.trim().is_empty() {
                break;
            }
            lines.push(line.trim().to_owned());
        }
        let length = lines
            .iter()
            .find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok())
            .unwrap_or(0);
        let mut body = vec![0; length];
        reader.read_exact(&mut body).unwrap();
        let request = lines[0].trim_end_matches(" HTTP/1.1").to_owned();
        if request.contains(" /v1/") != (self.1 == ChronosRelease::Three) {
            let _disconnected = write!(stream, "HTTP/1.1 404 X\r\nConnection: close\r\n\r\nNot Found");
            return;
        }
        let original = request.clone();
        let request = request.replace(" /scheduler/", " /v1/scheduler/");
        let mut state = self.0.lock().unwrap();
        let (jobs, log) = &mut *state;
        let (status, body) = if request == "GET /v1/scheduler/jobs" {
            (200, Json::from(jobs.clone()).to_string())
        } else if let Some(name) = request.strip_prefix("DELETE /v1/scheduler/job/") {
            jobs.retain(|job| job["name"] != name);
            log.push(original);
            (204, String::new())
        } else {
            let mut job: Json = serde_json::from_slice(&body).unwrap();
            if job["name"] == "refused" {
                (400, "the job can't be parsed".to_owned())
            } else {
                // Like the real Chronos, add a run counter and the default number of retries.
                job["successCount"] = json!(0);
                job["retries"] = job.get("retries").cloned().unwrap_or(json!(2));
                if job["scheduleTimeZone"] == "Europe/Berlin" {
                    // Like the real Chronos, add the time zone's UTC offset to the start time, and rewrite the period
                    // in its short form.
                    let schedule = job["schedule"].as_str().unwrap().replace("00Z/", "00.000+01:00/");
                    job["schedule"] = json!(schedule.replace("P0DT0H15M0S", "PT15M"));
                }
                if job["epsilon"] == "P0DT0H15M0S" {
                    job["epsilon"] = json!("PT15M");
                }
                jobs.retain(|known| known["name"] != job["name"]);
                jobs.push(job);
                log.push(original);
                (204, String::new())
            }
        };
        drop(state);
        let _disconnected = write!(stream, "HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n{body}");
    }
}

#[derive(Role, Clone)]
#[role(name = "chronos-test")]
struct ChronosApiRole(SocketAddr);

impl Declares for ChronosApiRole {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(ChronosApi::at(self.0, Version::new(2, 5, 0)));
        cx.expose(AgentView::new("agent-0").attribute("storage", "hdd"));
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

fn cluster(addr: SocketAddr, jobs: &[Job]) -> Cluster {
    Cluster::new("lab")
        .hosts(host("c-0").role(ChronosApiRole(addr)))
        .workloads(jobs.to_vec())
        .build()
        .unwrap()
}

fn deploy(addr: SocketAddr, jobs: &[Job]) -> Vec<(String, Outcome)> {
    let compiled = cluster(addr, jobs).compile().unwrap();
    let system = FakeSystem::new()
        .with_real_http()
        .with_secret(SecretSource::Environment("CHRONOS_TOKEN".into()), "hunter2");
    let mut outcomes = Vec::new();
    let mut on_event = |event| {
        if let Event::ResourceFinished { id, outcome, .. } = event {
            outcomes.push((id.key, outcome));
        }
    };
    let catalog = &compiled.deployments[0].catalogs[0].catalog;
    converge(
        catalog,
        &system,
        &mut Store::in_memory(),
        &ConvergeOptions::default(),
        &mut on_event,
    );
    outcomes
}

fn nightly_jobs() -> Vec<Job> {
    vec![
        job("mail").after("report").command("/opt/mail"),
        job("report")
            .schedule("R/2026-01-01T03:00:00Z/P1D")
            .command("/opt/report")
            .env("MODE", "full")
            .env_secret("TOKEN", Secret::from_env("CHRONOS_TOKEN"))
            .container(
                JobContainer::new("debian:12")
                    .on_host()
                    .read_only_volume("/srv", "/data"),
            )
            .constraint(JobConstraint::like("storage", "hdd|ssd")),
    ]
}

#[test]
fn deploy_creates_and_updates_jobs() {
    let chronos = FakeChronos::default();
    let addr = chronos.start();
    let outcomes = deploy(addr, &nightly_jobs());
    let keys: Vec<&str> = outcomes.iter().map(|(key, _)| key.as_str()).collect();
    assert_eq!(keys, ["report", "mail"]);
    assert_eq!(
        chronos.take_write_requests(),
        ["POST /v1/scheduler/iso8601", "POST /v1/scheduler/dependency"]
    );
    let variables = json!([{ "name": "MODE", "value": "full" }, { "name": "TOKEN", "value": "hunter2" }]);
    assert_eq!(chronos.job("report")["environmentVariables"], variables);
    // Simulate two changes that must not count as drift: Chronos moves the start time of the schedule forward, and a
    // user edits `retries`, which the definition does not set.
    for job in &mut chronos.0.lock().unwrap().0 {
        job["retries"] = json!(5);
        if job["name"] == "report" {
            job["schedule"] = json!("R/2026-01-03T03:00:00.000Z/P1D");
        }
    }
    let outcomes = deploy(addr, &nightly_jobs());
    assert!(
        outcomes.iter().all(|(_, outcome)| *outcome == Outcome::NoChange),
        "{outcomes:?}"
    );
    assert_eq!(chronos.take_write_requests(), [""; 0]);
    // Change the job's memory and one environment variable. The update must not undo the two changes simulated above:
    // the later start time and the edited `retries`.
    let mut edited = nightly_jobs();
    edited[1] = edited[1].clone().mem(512).env("MODE", "half");
    let outcomes = deploy(addr, &edited);
    let Outcome::Changed(diff) = &outcomes[0].1 else {
        panic!("{outcomes:?}")
    };
    let properties: Vec<&str> = diff.changes.iter().map(|change| change.property.as_str()).collect();
    assert_eq!(properties, ["environmentVariables", "mem"]);
    assert!(!format!("{diff:?}").contains("hunter2"), "{diff:?}");
    let report = chronos.job("report");
    assert_eq!((&report["retries"], &report["mem"]), (&json!(5), &json!(512)));
    assert_eq!(report["schedule"], "R/2026-01-03T03:00:00.000Z/P1D");
    // Replace the schedule with a dependency on another job.
    let mut moved = nightly_jobs();
    moved[1] = job("report").after("dump").command("/opt/report");
    moved.push(job("dump").schedule("R/2026-01-01T02:00:00Z/P1D").command("/opt/dump"));
    deploy(addr, &moved);
    let report = chronos.job("report");
    assert_eq!((&report["parents"], report.get("schedule")), (&json!(["dump"]), None));
}

#[test]
fn deploy_skips_unchanged_jobs_with_time_zone() {
    for period in ["P1D", "P0DT0H15M0S"] {
        let chronos = FakeChronos::default();
        let addr = chronos.start();
        let report = job("report")
            .schedule(format!("R/2026-01-01T03:00:00Z/{period}"))
            .time_zone("Europe/Berlin")
            .epsilon("P0DT0H15M0S")
            .command("/opt/report");
        deploy(addr, std::slice::from_ref(&report));
        assert_eq!(chronos.take_write_requests().len(), 1);
        assert_eq!(deploy(addr, &[report])[0].1, Outcome::NoChange);
        assert_eq!(chronos.take_write_requests(), [""; 0]);
    }
}

#[test]
fn deploy_supports_chronos_2() {
    let chronos = FakeChronos(Arc::default(), ChronosRelease::Two);
    let addr = chronos.start();
    deploy(addr, &nightly_jobs());
    assert_eq!(
        chronos.take_write_requests(),
        ["POST /scheduler/iso8601", "POST /scheduler/dependency"]
    );
    assert!(
        deploy(addr, &nightly_jobs())
            .iter()
            .all(|(_, outcome)| *outcome == Outcome::NoChange)
    );
}

#[test]
fn removed_properties_are_reported_and_reset() {
    let plain = || {
        job("report")
            .schedule("R/2026-01-01T03:00:00Z/P1D")
            .command("/opt/report")
    };
    let image = || JobContainer::new("debian:12");
    let in_image = |container| plain().container(container);
    let cases = [
        (in_image(image()), plain(), &["container"][..]),
        (
            in_image(image().bridge().force_pull().volume("/srv", "/data")),
            in_image(image()),
            &["container.forcePullImage", "container.network", "container.volumes"],
        ),
        // Removing the time zone also changes the schedule, from 3:00 Berlin time to 3:00 UTC.
        (
            plain().time_zone("Europe/Berlin"),
            plain(),
            &["schedule", "scheduleTimeZone"],
        ),
        (
            in_image(image()),
            job("report").schedule("R/2026-01-01T03:00:00Z/P1D").container(image()),
            &["command"],
        ),
        (plain().arguments(["-v"]).retries(4), plain(), &["arguments", "shell"]),
        (
            plain().time_zone("UTC"),
            job("report").after("dump").command("/opt/report"),
            &["parents", "schedule", "scheduleTimeZone"],
        ),
        (
            job("report").after("dump").command("/opt/report"),
            plain(),
            &["schedule", "parents"],
        ),
    ];
    let dump = job("dump").schedule("R/2026-01-01T02:00:00Z/P1D").command("/opt/dump");
    for (before, after, properties) in cases {
        let chronos = FakeChronos::default();
        let addr = chronos.start();
        let outcome = |report: &Job| {
            let outcomes = deploy(addr, &[dump.clone(), report.clone()]);
            let mut outcomes = outcomes.into_iter().filter(|(key, _)| key == "report");
            outcomes.next().unwrap().1
        };
        assert!(matches!(outcome(&before), Outcome::Changed(_)));
        assert_eq!(outcome(&before), Outcome::NoChange, "{before:?}");
        let Outcome::Changed(diff) = outcome(&after) else {
            panic!("{after:?}")
        };
        let reported: Vec<&str> = diff.changes.iter().map(|change| change.property.as_str()).collect();
        assert_eq!(reported, properties);
        assert_eq!(outcome(&after), Outcome::NoChange, "{after:?}");
        let job = chronos.job("report");
        for property in properties
            .iter()
            .filter(|property| after.render().unwrap().get(**property).is_none())
        {
            assert!(job[*property].is_null() || property.contains('.'), "{property}: {job}");
        }
    }
}

#[test]
fn rejection_error_includes_chronos_response() {
    let chronos = FakeChronos::default();
    let outcomes = deploy(chronos.start(), &[job("refused").schedule("R//P1D").command("x")]);
    let Outcome::Failed(error) = &outcomes[0].1 else {
        panic!("{outcomes:?}")
    };
    assert!(
        error.contains("save job refused: Chronos returned status 400: the job can't be parsed"),
        "{error}"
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
    for problem in cluster(addr, &conflicting).compile().unwrap_err().iter() {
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
