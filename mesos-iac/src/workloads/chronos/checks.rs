//! Checks offline whether Chronos would reject a job.

use super::job::Job;
use super::schedule::Schedule;
use crate::kinds::iso8601::{Period, Time};
use crate::model::{Code, Problem, Problems};
use crate::workloads::checks::{find_field_with_nul, is_user_name, is_variable_name, is_word};
use mesos_iac_core::internal::visible;
use regex::Regex;

impl Job {
    /// Returns the start of the schedule in Unix seconds, if the job has one.
    pub(crate) fn start_timestamp(&self) -> Option<i64> {
        let start = self.schedule.as_ref()?.parse::<Schedule>().ok()?.start?;
        Some(Time::parse(&start)?.unix_timestamp())
    }

    /// Returns the time zone if Java's `TimeZone.getTimeZone` does not know it, and so falls back to UTC.
    pub(crate) fn unknown_time_zone(&self) -> Option<&str> {
        /// Names from Java's `ZoneId.SHORT_IDS` that the time zone database lacks.
        const SHORT_NAMES: &str =
            "ACT AET AGT ART AST BET BST CAT CNT CST CTT EAT ECT IET IST JST MIT NET NST PLT PNT PRT PST SST VST";
        let name = self.time_zone.as_deref()?;

        let is_offset = Regex::new("^GMT[+-]([01]?[0-9]|2[0-3])(:?[0-5][0-9])?$").is_ok_and(|form| form.is_match(name));
        // Java does not ignore the case.
        let is_listed = jiff::tz::TimeZone::get(name).is_ok_and(|zone| zone.iana_name() == Some(name));
        (!is_offset && !is_listed && !SHORT_NAMES.split(' ').any(|short| short == name)).then_some(name)
    }

    /// Returns all reasons why Chronos would reject the job.
    #[must_use]
    pub fn problems(&self) -> Problems {
        let mut problems = Problems::new();
        let mut report = |message: String, hint: &str| {
            let problem = Problem::new(
                Code::InvalidWorkload,
                format!("job `{}`: {message}", visible(&self.name)),
            );
            problems.push(problem.at("declared", self.location.clone()).hint(hint));
        };
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
        if matches!(&*self.name, "" | "." | "..") || !self.name.chars().all(is_allowed) {
            report("invalid name".into(), "use letters, digits, `_`, `.` and `-`");
        }
        match (&self.schedule, self.parents.is_empty()) {
            (None, true) => report(
                "missing schedule".into(),
                "add `.schedule(\"R/2026-01-01T03:00:00Z/P1D\")`, or `.after(\"another-job\")`",
            ),
            (Some(_), false) => report(
                "a schedule and dependencies on other jobs cannot be used together".into(),
                "keep either `.schedule(…)` or `.after(…)`",
            ),
            (Some(schedule), true) => {
                if let Err(error) = schedule.parse::<Schedule>() {
                    report(error.to_string(), "see the documentation of `Schedule`");
                }
            }
            (None, false) => {}
        }
        if self.time_zone.is_some() && self.schedule.is_none() {
            report("time zone without a schedule".into(), "remove `.time_zone(…)`");
        }
        if let Some(zone) = self.time_zone.as_deref().filter(|zone| !is_time_zone(zone)) {
            report(
                format!("invalid time zone {zone:?}"),
                "use a name from the time zone database, such as `Europe/Berlin`",
            );
        }
        // An empty owner is valid: it removes the owner that an earlier definition set.
        if let Some(owner) = self.owner.as_deref().filter(|owner| !owner.is_empty())
            && !owner.split(',').map(str::trim).all(is_email_address)
        {
            report(
                format!("invalid owner {owner:?}"),
                "use comma-separated email addresses, such as `ops@example.com`",
            );
        }
        if let Some(user) = self.user.as_deref().filter(|user| !is_user_name(user)) {
            report(
                format!("invalid user name {user:?}"),
                "use a user that exists on the Mesos agents",
            );
        }
        for uri in self.fetch.iter().filter(|uri| !is_word(uri)) {
            report(
                format!("invalid URI {uri:?}"),
                "use a URI with `%20` in place of spaces",
            );
        }
        if self.parents.contains(&self.name) {
            report("the job depends on itself".into(), "remove the dependency");
        }
        let command = self.command.as_deref().unwrap_or_default();
        if command.trim().is_empty() && self.container.is_none() {
            report(
                "missing command".into(),
                "add `.command(…)`, or an image with a default command: `.container(…)`",
            );
        }
        for (name, value) in [("cpus", self.cpus), ("mem", self.mem), ("disk", self.disk)] {
            if let Some(value) = value.filter(|value| !value.is_finite() || *value <= 0.0) {
                let hint = "set more than 0, or remove the setting; Chronos replaces 0 with its default";
                report(format!("invalid {name} {value}"), hint);
            }
        }
        if let Some(epsilon) = self
            .epsilon
            .as_deref()
            .filter(|epsilon| Period::parse(epsilon).is_none())
        {
            report(
                format!("invalid epsilon {epsilon:?}"),
                "use an ISO 8601 period, such as `PT10M` for ten minutes",
            );
        }
        if self
            .container
            .as_ref()
            .is_some_and(|container| container.image.trim().is_empty())
        {
            report("empty image name".into(), "set an image, such as `debian:12`");
        }
        for name in self.env.keys().filter(|name| !is_variable_name(name)) {
            report(
                format!("invalid environment variable name {name:?}"),
                "use a name without `=` or control characters",
            );
        }
        if let Some(path) = find_field_with_nul(&self.to_json()) {
            report(
                format!("`{path}` contains a NUL byte, which Mesos agents cannot pass to the task"),
                "remove the NUL byte",
            );
        }
        for (index, constraint) in self.constraints.iter().enumerate() {
            if let Err(error) = constraint.check() {
                report(
                    format!("invalid constraint `{constraint}`: {error}"),
                    "see the documentation of `JobConstraint`",
                );
            }
            if self.constraints[..index].contains(constraint) {
                report(format!("duplicate constraint `{constraint}`"), "remove one of them");
            }
        }
        problems
    }
}

/// Returns whether `name` looks like a time zone: either a name from the time zone database or an offset such as
/// `GMT+02:00`.
fn is_time_zone(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "/_+-:".contains(c))
}

fn is_email_address(address: &str) -> bool {
    let parts = address.rsplit_once('@');
    is_word(address) && parts.is_some_and(|(name, domain)| !name.is_empty() && !domain.is_empty())
}
