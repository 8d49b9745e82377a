//! Lints for jobs that Chronos rejects, or runs wrongly.

use crate::kinds::mesos_api::unix_time;
use crate::lint::{Lint, LintCx, LintHost};
use crate::lint_rule;
use crate::roles::Version;
use crate::roles::chronos::ChronosApi;
use crate::workloads::chronos::Job;
use std::any::Any;

lints! {
    OLD_JOB_START = Warning "old-job-start": "Chronos 3.0.0 rejects a job whose schedule starts more than a year ago";
    REJECTED_JOB = Warning "rejected-job": "`deploy` refuses a job, because the release of Chronos lacks one of its settings";
    JOB_COMMAND = Warning "job-command": "Chronos stores a job, but does not run the intended command";
    JOB_TIME_ZONE = Warning "job-time-zone": "Chronos does not know the time zone of a job, and uses UTC";
}

lint_rule!(check_job_starts => [&OLD_JOB_START]);
lint_rule!(check_jobs => [&REJECTED_JOB, &JOB_COMMAND, &JOB_TIME_ZONE]);

const SECONDS_PER_YEAR: i64 = 365 * 24 * 3600;

fn check_job_starts(cx: &LintCx<'_>) {
    let mut apis = cx.hosts().iter().flat_map(LintHost::endpoints::<ChronosApi>);
    if !apis.any(|api| api.version == Version::new(3, 0, 0)) {
        return;
    }
    let earliest = unix_time().as_secs().cast_signed() - SECONDS_PER_YEAR;
    let workloads = cx.cluster().workloads();
    for job in workloads.filter_map(|job| (job as &dyn Any).downcast_ref::<Job>()) {
        if job.start_timestamp().is_some_and(|start| start < earliest) {
            let message = format!(
                "job `{}`: Chronos 3.0.0 rejects a schedule that starts more than a year ago",
                job.name()
            );
            let finding = OLD_JOB_START.finding(message).at("declared", job.declared_at().clone());
            cx.report(finding.hint("set a later start, or use Chronos 3.0.1 or later"));
        }
    }
}

fn check_jobs(cx: &LintCx<'_>) {
    let apis = cx.hosts().iter().flat_map(LintHost::endpoints::<ChronosApi>);
    let versions: Vec<Version> = apis.map(|api| api.version).collect();

    for job in cx
        .cluster()
        .workloads()
        .filter_map(|job| (job as &dyn Any).downcast_ref::<Job>())
    {
        let report = |lint: &'static Lint, reason: &str, hint: &str| {
            let finding = lint.finding(format!("job `{}`: {reason}", job.name()));
            cx.report(finding.at("declared", job.declared_at().clone()).hint(hint));
        };
        if let Some((reason, hint)) = versions.iter().find_map(|version| job.find_refusal(*version)) {
            report(&REJECTED_JOB, &reason, &hint);
        }
        if let Some(zone) = job.unknown_time_zone() {
            let reason = format!("unknown time zone {zone:?}, so Chronos uses UTC");
            report(
                &JOB_TIME_ZONE,
                &reason,
                "use a name such as `Europe/Berlin` or `GMT+02:00`",
            );
        }
        if let Some(reason) = job.find_command_fault() {
            report(
                &JOB_COMMAND,
                reason,
                "put the program and its arguments into `.command(…)`",
            );
        }
    }
}
