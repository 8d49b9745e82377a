//! Lints for jobs that only some releases of Chronos reject.

use crate::kinds::mesos_api::unix_time;
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::Version;
use crate::roles::chronos::ChronosApi;
use crate::workloads::chronos::Job;
use std::any::Any;

lints! {
    OLD_JOB_START = Warning "old-job-start": "Chronos 3.0.0 rejects a job whose schedule starts more than a year ago";
}

lint_rule!(check_job_starts => [&OLD_JOB_START]);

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
