//! Derives one state with its reasons from everything that is known about a host. All outputs and exit codes take
//! the state from [`judge`], over SSH and from a store.

use super::{FleetEvent, HostResult};
use crate::collect::CollectTree as _;
use crate::converge::Event;
use crate::model::ChangeCause;
use crate::plan::{Because, Certainty, Doubt, Inspection, Plan, Planned, PlannedResource, PlanningError};
use crate::words::{HostName, ResourceId, fold_names, visible};
use serde::Serialize;
use std::collections::BTreeMap;

/// Returns the state of a host. It is up to date only if it has a plan without differences, and no other reason.
pub(crate) fn judge(planned: Option<HostState>, reasons: impl IntoIterator<Item = HostState>) -> HostState {
    reasons
        .into_iter()
        .fold(planned.unwrap_or(HostState::Unknown), HostState::max)
}

/// The most severe finding on a host. The variants are ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HostState {
    UpToDate,
    Unknown,
    Outdated,
    Pending,
    Drifted,
    Unhealthy,
    Failed,
    Unreachable,
}

impl HostState {
    pub(crate) const ALL: [Self; 8] = [
        Self::UpToDate,
        Self::Unknown,
        Self::Outdated,
        Self::Pending,
        Self::Drifted,
        Self::Unhealthy,
        Self::Failed,
        Self::Unreachable,
    ];

    /// Returns the state that the differences alone give a host.
    pub(crate) fn of(plan: &Plan) -> Self {
        let resources = plan.resources.iter().map(|resource| match ResourceState::of(resource) {
            ResourceState::Unchanged => Self::UpToDate,
            ResourceState::Unknown => Self::Unknown,
            ResourceState::Outdated => Self::Outdated,
            ResourceState::Drifted => Self::Drifted,
            ResourceState::Skipped | ResourceState::Failed => Self::Failed,
        });
        let orphans = plan.orphans.iter().map(|_| Self::Outdated);
        let refreshes = plan.refreshes.iter().map(|refresh| match refresh.certainty {
            Certainty::Pending => Self::Pending,
            Certainty::Certain => Self::Outdated,
            Certainty::IfChanged | Certainty::IfNeeded => Self::Unknown,
        });
        resources
            .chain(orphans)
            .chain(refreshes)
            .max()
            .unwrap_or(Self::UpToDate)
    }

    /// Returns the state of a host whose plan covers only the resources of `--only`, if there are any.
    pub(crate) fn within(self, only: &[String]) -> Self {
        judge(Some(self), (!only.is_empty()).then_some(Self::Unknown))
    }

    pub(crate) fn is_failure(self) -> bool {
        self >= Self::Unhealthy
    }
}

/// A finding outside the plan that keeps a host from being up to date.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Reason {
    pub(crate) state: HostState,
    pub(crate) subject: &'static str,
    pub(crate) text: String,
}

impl Reason {
    pub(crate) const fn new(state: HostState, subject: &'static str, text: String) -> Self {
        Self { state, subject, text }
    }

    /// Returns the reason of a host that `holder` keeps out of service.
    pub(crate) fn drained_by(holder: &HostName) -> Self {
        Self::new(
            HostState::Pending,
            "drained",
            format!("{holder} keeps the host out of service"),
        )
    }

    fn possibly_drained_by(holder: &HostName) -> Self {
        let text = format!("{holder} was not checked, and may keep the host out of service");
        Self::new(HostState::Unknown, "unchecked", text)
    }

    fn of_error(error: PlanningError) -> Self {
        let (state, subject, text) = match error {
            PlanningError::Unreachable => (
                HostState::Unreachable,
                "unreachable",
                "the plan omits the host, because the connection failed",
            ),
            PlanningError::Failed => (
                HostState::Failed,
                "failed",
                "the host refused the plan, or its stored state is corrupt",
            ),
        };
        Self::new(state, subject, text.to_owned())
    }
}

/// Returns a reason for each finding.
pub(crate) fn list_reasons(inspection: &Inspection) -> Vec<Reason> {
    // A new field does not compile until it has a rule here. A takeover is already a difference, and an unchecked drain
    // counts on the other host.
    let Inspection {
        takeovers: _,
        unchecked_drains: _,
        open_turns,
        failed_checks,
        outdated_roles,
        unchecked_roles,
        drained_hosts,
        is_unconfirmed,
        is_locked,
        error,
    } = inspection;
    let mut reasons = Vec::from_iter(error.map(Reason::of_error));
    let mut add = |state, subject, text| reasons.push(Reason::new(state, subject, text));
    for (role, check) in failed_checks {
        let state = if *is_locked {
            HostState::Unknown
        } else if outdated_roles.contains(role) && !open_turns.contains(role) {
            HostState::Outdated
        } else {
            HostState::Unhealthy
        };
        let colon = if check.is_empty() { "" } else { ": " };
        add(
            state,
            "unhealthy",
            format!("a health check of {} fails{colon}{check}", visible(role)),
        );
    }
    for role in open_turns {
        add(
            HostState::Pending,
            "open turn",
            format!("the update of {} is unfinished", visible(role)),
        );
    }
    for role in unchecked_roles {
        add(
            HostState::Unknown,
            "unchecked",
            format!("a health check of {} was not run", visible(role)),
        );
    }
    if !drained_hosts.is_empty() {
        let hosts = fold_names(drained_hosts);
        add(
            HostState::Pending,
            "draining",
            format!("drains {hosts} until `apply` finishes the update"),
        );
    }
    if *is_unconfirmed {
        add(
            HostState::Pending,
            "unconfirmed",
            "an earlier run awaits its confirmation or its revert".to_owned(),
        );
    }
    if *is_locked {
        add(
            HostState::Unknown,
            "locked",
            "another run may still change the host".to_owned(),
        );
    }
    reasons
}

/// The inputs of the verdicts of a read-only run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Verdicts {
    pub(crate) inspections: BTreeMap<HostName, Inspection>,
    /// State that each host has by its differences alone.
    planned: BTreeMap<HostName, HostState>,
    errors: BTreeMap<HostName, HostState>,
}

impl Verdicts {
    pub(crate) const fn new() -> Self {
        Self {
            inspections: BTreeMap::new(),
            planned: BTreeMap::new(),
            errors: BTreeMap::new(),
        }
    }

    pub(crate) fn record(&mut self, event: &FleetEvent) {
        match event {
            FleetEvent::Host {
                host,
                event: Event::Inspected(inspection),
            } => {
                self.inspections.insert(host.clone(), (**inspection).clone());
            }
            FleetEvent::HostFinished {
                host,
                result: HostResult::Planned(plan),
                ..
            } => self.record_plan(host, plan),
            _ => self
                .errors
                .extend(state_of_error(event).map(|state| (event.host().clone(), state))),
        }
    }

    pub(crate) fn record_plan(&mut self, host: &HostName, plan: &Plan) {
        self.planned.insert(host.clone(), HostState::of(plan));
    }

    /// Returns the inspections for a saved plan, with the errors of all hosts.
    pub(crate) fn inspections_with_errors(&self) -> BTreeMap<HostName, Inspection> {
        let mut inspections = self.inspections.clone();
        for (host, state) in &self.errors {
            inspections.entry(host.clone()).or_default().error = Some(match state {
                HostState::Unreachable => PlanningError::Unreachable,
                _ => PlanningError::Failed,
            });
        }
        inspections
    }

    /// Returns the reasons of the inspected hosts that have any. A drain counts on both of its hosts.
    pub(crate) fn reasons(&self) -> BTreeMap<&HostName, Vec<Reason>> {
        let mut all = BTreeMap::new();
        for (host, inspection) in &self.inspections {
            all.insert(host, list_reasons(inspection));
        }
        for (holder, inspection) in &self.inspections {
            for host in &inspection.drained_hosts {
                all.entry(host).or_default().push(Reason::drained_by(holder));
            }
            for host in &inspection.unchecked_drains {
                all.entry(host).or_default().push(Reason::possibly_drained_by(holder));
            }
        }
        let has_error = |host| self.inspections.get(host).is_some_and(|found| found.error.is_some());
        all.retain(|host, reasons| !reasons.is_empty() && (self.planned.contains_key(*host) || has_error(*host)));
        all
    }

    pub(crate) fn states(&self) -> BTreeMap<&HostName, HostState> {
        let reasons = self.reasons();
        let hosts = self.planned.keys().chain(self.errors.keys());
        hosts
            .map(|host| {
                let states = reasons.get(host).into_iter().flatten().map(|reason| reason.state);
                (
                    host,
                    judge(
                        self.planned.get(host).copied(),
                        states.chain(self.errors.get(host).copied()),
                    ),
                )
            })
            .collect_tree()
    }

    pub(crate) fn count(&self, state: HostState) -> usize {
        self.states().into_values().filter(|own| *own == state).count()
    }

    /// Returns the number of hosts that have no difference, and yet are not up to date.
    pub(crate) fn count_without_differences(&self) -> usize {
        let hosts = self.reasons().into_keys();
        hosts
            .filter(|host| self.planned.get(*host) == Some(&HostState::UpToDate))
            .count()
    }

    pub(crate) fn is_takeover(&self, host: &HostName, id: &ResourceId) -> bool {
        self.inspections
            .get(host)
            .is_some_and(|inspection| inspection.takeovers.contains(id))
    }

    pub(crate) fn count_takeovers(&self) -> usize {
        self.inspections
            .values()
            .map(|inspection| inspection.takeovers.len())
            .sum()
    }
}

/// Returns the state that an event gives its host, if the event is an error.
pub(crate) fn state_of_error(event: &FleetEvent) -> Option<HostState> {
    match event {
        FleetEvent::HostFinished {
            result: HostResult::Failed(error),
            ..
        } if error.is_unreachable() => Some(HostState::Unreachable),
        FleetEvent::HostFinished {
            result: HostResult::Failed(_),
            ..
        }
        | FleetEvent::Host {
            event: Event::Damaged(_),
            ..
        } => Some(HostState::Failed),
        _ => None,
    }
}

/// The result of comparing a resource with its definition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResourceState {
    Unchanged,
    Unknown,
    /// The resource is new, its definition has changed, or it runs in every run.
    Outdated,
    Drifted,
    Skipped,
    Failed,
}

impl ResourceState {
    pub(crate) const ALL: [Self; 6] = [
        Self::Unchanged,
        Self::Unknown,
        Self::Outdated,
        Self::Drifted,
        Self::Skipped,
        Self::Failed,
    ];

    pub(crate) fn of(resource: &PlannedResource) -> Self {
        match resource.planned {
            Planned::NoChange => Self::Unchanged,
            Planned::Failed(_) => Self::Failed,
            Planned::Skipped { .. } => Self::Skipped,
            _ if resource.cause == Some(ChangeCause::Drift) => Self::Drifted,
            Planned::WouldChange(_)
            | Planned::Unknown { doubt: Doubt::How, .. }
            | Planned::Unknown {
                because: Because::Secret,
                ..
            } => Self::Outdated,
            Planned::Unknown { .. } => Self::Unknown,
        }
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Unchanged => "unchanged",
            Self::Unknown => "unknown",
            Self::Outdated => "outdated",
            Self::Drifted => "drifted",
            Self::Skipped => "skipped",
            Self::Failed => "failed",
        }
    }
}
