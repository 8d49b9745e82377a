//! Turns the report of a host into the reasons of its verdict, for `status` and `publish` alike.

use crate::fleet::verdict::{HostState, Reason, list_reasons};
use crate::model::run::turns::Health;
use crate::model::short_role_name;
use crate::plan::{Inspection, Planned, PlannedResource};
use crate::pull::format::{
    CRASHED_SERVICE, Digest, FAILED_PUSH, NO_DRIFT_CHECK, NO_REPAIR, Progress, REFUSED_OBJECT, Report, SILENCE,
};

impl Report {
    /// Returns the reasons other than the plan, the progress and the age.
    pub(crate) fn reasons(&self) -> Vec<Reason> {
        let mut inspection = Inspection {
            drained_hosts: self.drained_hosts.clone(),
            ..Inspection::default()
        };
        for (role, status) in &self.roles {
            let name = || short_role_name(role).to_owned();
            inspection.open_turns.extend(status.is_open.then(name));
            match status.health {
                Health::Healthy => {}
                Health::Unchecked => inspection.unchecked_roles.extend([name()]),
                Health::Unhealthy | Health::Stopped => {
                    // Agents of earlier releases do not name the check.
                    let check = self.failed_checks.get(&name()).cloned().unwrap_or_default();
                    inspection.failed_checks.insert(name(), check);
                }
            }
        }
        let mut reasons = list_reasons(&inspection);
        if let Some(problem) = &self.problem {
            let failures = [NO_DRIFT_CHECK, NO_REPAIR, FAILED_PUSH, REFUSED_OBJECT, CRASHED_SERVICE];
            // Any write of the head ends its expiry, which `status` shows for all hosts at once.
            let is_expiry = problem.starts_with("invalid head: it has expired");
            reasons.push(
                match !is_expiry && failures.iter().any(|start| problem.starts_with(start)) {
                    true => Reason::new(HostState::Failed, "failed", with_repair(problem)),
                    false => Reason::new(HostState::Unknown, "problem", problem.clone()),
                },
            );
        }
        // A run or a person is at work, and may stop services on purpose.
        let is_paused = self
            .pause
            .as_ref()
            .is_some_and(|pause| !pause.is_freeze && pause.until > crate::pull::now());
        if is_paused || self.progress == Progress::Running {
            for reason in &mut reasons {
                reason.state = HostState::Unknown;
            }
        }
        reasons
    }

    /// Returns why the host is unhealthy or has failed, apart from the result of its bundle.
    pub(crate) fn describe_failure(&self) -> Option<String> {
        let reasons = self.reasons().into_iter();
        let failures = reasons.filter(|reason| reason.state.is_failure());
        let mut texts: Vec<_> = failures.map(|reason| reason.text).collect();
        let mut resources = self.plan.iter().flat_map(|plan| &plan.resources);
        let failed = resources.find(|resource| matches!(resource.planned, Planned::Failed(_)));
        texts.extend(failed.map(|resource| format!("{} cannot be planned", resource.id)));
        (!texts.is_empty()).then(|| texts.join("; "))
    }

    /// Works like [`Self::describe_failure`]. Roles without a rolling update have no health checks, so services count too.
    pub(crate) fn describe_relapse(&self) -> Option<String> {
        let service = || Some(format!("{} differs from the release", self.differing_service()?.id));
        self.describe_failure().or_else(service)
    }

    /// Returns the first service that differs from the bundle, for example because it has stopped.
    pub(crate) fn differing_service(&self) -> Option<&PlannedResource> {
        let mut resources = self.plan.iter().flat_map(|plan| &plan.resources);
        resources.find(|it| it.id.kind.as_str() == "core.service" && matches!(it.planned, Planned::WouldChange(_)))
    }

    /// Returns the bundle that the host has applied completely, unless it has begun another one.
    pub(crate) fn finished_bundle(&self) -> Option<Digest> {
        match self.progress {
            Progress::Applied => self.bundle,
            _ => self.pushed_over,
        }
    }

    /// Returns whether the agent reads the fields `reboots` and `catches_up` of its row.
    pub(crate) const fn knows_own_release(&self) -> bool {
        self.generation >= 2
    }

    /// Returns whether the report no longer tells the state of its host.
    pub(crate) const fn is_silent(&self, now: u64) -> bool {
        self.is_farewell || now.abs_diff(self.time) >= SILENCE
    }
}

/// Adds the repair to the refusal of an object. The host cannot know it, because it sees only a part of the store.
fn with_repair(problem: &str) -> String {
    let repair = if problem.starts_with("invalid key list") {
        "; delete the newest object in `keys/` of the store, or run `store rotate publish --keep-release`"
    } else if problem.starts_with("invalid head: it is not newer") {
        "; if the store was restored from a backup, run `store rotate publish` and then `publish`"
    } else {
        ""
    };
    format!("{problem}{repair}")
}
