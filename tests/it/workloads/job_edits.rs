//! A property over the options of jobs: after an edit, Chronos holds what a first deployment would give.

use super::app_edits::describe_differences;
use super::chronos::{RELEASES, deploy};
use super::fake_chronos::FakeChronos;
use crate::support::short_or_long;
use mesos_iac::converge::Outcome;
use mesos_iac::prelude::*;
use mesos_iac::workloads::chronos::{Job, JobConstraint, JobContainer, job};

const DAILY: &str = "R/2090-01-05T03:00:00Z/P1D";

/// Returns families of jobs that differ in one option. The test edits each job into each other one of its family.
#[rustfmt::skip]
fn families() -> Vec<Vec<Job>> {
    let plain = || job("report").schedule(DAILY).command("report");
    let (child, image) = (|| job("report").command("report").after("a"), || JobContainer::new("report:1"));

    let option = |set: &dyn Fn(Job, u32) -> Job| vec![plain(), set(plain(), 2), set(plain(), 3)];
    let containers = |all: Vec<JobContainer>| all.into_iter().map(|one| plain().container(one)).collect();
    vec![
        option(&|job, n| job.schedule(format!("R/2090-01-0{n}T03:00:00Z/P1D"))),
        option(&|job, n| job.schedule(format!("R{n}/2090-01-05T03:00:00Z/P1D"))),
        option(&|job, n| job.schedule(format!("R/2090-01-0{n}T03:00:00Z/P1M"))),
        option(&|job, n| job.command(format!("report {n}"))),
        option(&|job, n| job.arguments([n.to_string()])),
        option(&|job, n| job.description(n.to_string())),
        option(&|job, n| job.owner(format!("ops{n}@example.com"))),
        option(&|job, n| job.user(format!("user{n}"))),
        option(&|job, n| job.cpus(n.into())),
        option(&Job::mem),
        option(&Job::disk),
        option(&Job::retries),
        option(&|job, n| job.epsilon(format!("P0DT{n}M"))),
        option(&|job, n| job.env("A", n.to_string())),
        option(&|job, n| job.env_secret(format!("A{n}"), Secret::from_env("CHRONOS_TOKEN"))),
        option(&|job, n| job.fetch(format!("http://files.example/v{n}.tgz"))),
        vec![plain(), plain().time_zone("Europe/Berlin"), plain().time_zone("UTC"), child(), child().after("b")],
        vec![plain(), plain().disabled(), plain().enabled(), plain().concurrent()],
        vec![
            plain(),
            plain().constraint(JobConstraint::equals("storage", "hdd")),
            plain().constraint(JobConstraint::like("storage", "h.*")),
            plain().constraint(JobConstraint::unlike("storage", "ssd")),
        ],
        vec![plain(), plain().container(image()), job("report").schedule(DAILY).container(image())],
        containers(vec![image().on_host(), JobContainer::new("report:2"), image().bridge(), image().force_pull()]),
        containers(vec![image(), image().volume("/a", "/b"), image().read_only_volume("/a", "/b")]),
    ]
}

#[test]
fn edited_job_equals_a_new_one() {
    let parents = ["a", "b"].map(|name| job(name).schedule(DAILY).command(name));
    let (mut faults, mut count) = (Vec::new(), 0);
    let releases = short_or_long(&[(3, 0, 2)][..], &RELEASES);
    for &release in releases {
        let chronos = FakeChronos::start(release);
        let deploy_report =
            |report: &Job| deploy(&chronos, &[&parents[..], std::slice::from_ref(report)].concat())["report"].clone();

        for (family, jobs) in families().into_iter().enumerate() {
            let mut firsts = Vec::new();
            for (index, job) in jobs.iter().enumerate() {
                deploy(&chronos, &parents);
                match deploy_report(job) {
                    Outcome::Changed(_) => firsts.push((index, chronos.job("report"))),
                    Outcome::Failed(error) if error.contains("does not support") && chronos.job("report").is_null() => {
                    }
                    other => faults.push(format!("{release:?}, job {family}.{index}: {other:?}")),
                }
            }

            for (from, before) in &firsts {
                for (to, expected) in firsts.iter().filter(|(to, _)| to != from) {
                    count += 1;
                    chronos.insert(before.clone());
                    deploy_report(&jobs[*to]);

                    let (after, again) = (chronos.job("report"), deploy_report(&jobs[*to]));
                    if after != *expected || again != Outcome::NoChange {
                        let differences = describe_differences(&after, expected);
                        faults.push(format!(
                            "{release:?}, job {family}.{from} to {to}: {differences}; then {again:?}"
                        ));
                    }
                }
            }
        }
    }
    assert!(
        faults.is_empty() && count > 130 * releases.len(),
        "{count} edits:\n{}",
        faults.join("\n")
    );
}
