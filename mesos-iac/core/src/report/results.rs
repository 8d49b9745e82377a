//! Collects the results of a read-only run, and derives the state of each host.

use super::batches::record_planned_turn;
use super::page::{Label, Tone};
use super::state::pending_refreshes;
use crate::converge::Event;
use crate::fleet::{FleetEvent, HostResult};
use crate::model::ChangeCause;
use crate::plan::{Because, Doubt, Plan, Planned, PlannedBatch, PlannedResource};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

/// The results of `plan` or `status` on all hosts.
#[derive(Default)]
pub(crate) struct FleetResults {
    pub(crate) plans: Vec<(HostName, Plan)>,
    pub(crate) batches: Vec<PlannedBatch>,
    pub(crate) messages: Vec<(HostName, HostMessage)>,
    /// Numbers of the unchanged resources that plans from a store omit.
    pub(super) unlisted_unchanged: BTreeMap<HostName, usize>,
}

impl FleetResults {
    pub(crate) fn record(&mut self, event: &FleetEvent) {
        record_planned_turn(&mut self.batches, event);
        self.messages.extend(HostMessage::from_event(event));
        if let FleetEvent::HostFinished {
            host,
            result: HostResult::Planned(plan),
            ..
        } = event
        {
            self.plans.push((host.clone(), plan.clone()));
        }
    }

    /// Sorts the results, which arrive in any order.
    pub(crate) fn sort<'h>(&mut self, order: impl Iterator<Item = &'h HostName>) {
        let positions: BTreeMap<_, usize> = order.zip(0..).collect();
        self.plans.sort_by_key(|(host, _)| positions.get(host).copied());
        self.messages.sort_by_key(|(host, _)| positions.get(host).copied());
    }

    pub(crate) fn has_drift(&self) -> bool {
        let mut resources = self.plans.iter().flat_map(|(_, plan)| &plan.resources);
        resources.any(|resource| ResourceState::of(resource) == ResourceState::Drifted)
    }

    /// Returns the hosts that are unreachable or have a failure.
    pub(crate) fn failed_hosts(&self) -> BTreeSet<&HostName> {
        let states = host_states(&self.plans, &self.messages).into_iter();
        states
            .filter(|(_, state)| *state >= HostState::Failed)
            .map(|(host, _)| host)
            .collect()
    }
}

pub(super) const PROBLEMS: &str = "Problems";
pub(super) const NOTES: &str = "Notes";

/// An error or a note that is not part of the plan of its host.
#[derive(PartialEq, Eq, Hash)]
pub(crate) struct HostMessage {
    /// Heading in Markdown and HTML.
    pub(super) section: &'static str,
    pub(super) subject: &'static str,
    /// State that the message gives its host. `None` for a note.
    pub(super) state: Option<HostState>,
    pub(super) text: String,
    pub(super) hint: Option<String>,
}

impl HostMessage {
    pub(super) fn from_event(event: &FleetEvent) -> Option<(HostName, Self)> {
        let (subject, state, text, hint) = match event {
            FleetEvent::HostFinished {
                result: HostResult::Failed(error),
                ..
            } => match error.is_unreachable() {
                true => (
                    "unreachable",
                    Some(HostState::Unreachable),
                    error.to_string(),
                    error.hint(),
                ),
                false => ("refused", Some(HostState::Failed), error.to_string(), error.hint()),
            },
            FleetEvent::Host {
                event: Event::Damaged(text),
                ..
            } => ("corrupt state", Some(HostState::Failed), text.clone(), None),
            FleetEvent::Host {
                event: Event::Noted(text),
                ..
            } => ("note", None, text.clone(), None),
            _ => return None,
        };
        Some((
            event.host().clone(),
            Self {
                section: if state.is_some() { PROBLEMS } else { NOTES },
                subject,
                state,
                text,
                hint,
            },
        ))
    }
}

/// The most severe finding on a host. The variants are ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum HostState {
    UpToDate,
    Unknown,
    Outdated,
    Pending,
    Drifted,
    Failed,
    Unreachable,
}

impl HostState {
    pub(super) const ALL: [Self; 7] = [
        Self::UpToDate,
        Self::Unknown,
        Self::Outdated,
        Self::Pending,
        Self::Drifted,
        Self::Failed,
        Self::Unreachable,
    ];

    fn of(plan: &Plan) -> Self {
        let resources = plan.resources.iter().map(|resource| match ResourceState::of(resource) {
            ResourceState::Unchanged => Self::UpToDate,
            ResourceState::Unknown => Self::Unknown,
            ResourceState::Outdated => Self::Outdated,
            ResourceState::Drifted => Self::Drifted,
            ResourceState::Skipped | ResourceState::Failed => Self::Failed,
        });
        let orphans = plan.orphans.iter().map(|_| Self::Outdated);
        let pending = pending_refreshes(plan).map(|_| Self::Pending);
        resources.chain(orphans).chain(pending).max().unwrap_or(Self::UpToDate)
    }

    pub(super) fn label(self) -> Label {
        match self {
            Self::UpToDate => Tone::Good.label("up to date"),
            Self::Unknown => Tone::Unknown.label("unknown"),
            Self::Outdated => Tone::Change.label("outdated"),
            Self::Pending => Tone::Refresh.label("pending"),
            Self::Drifted => Tone::Warning.label("drifted"),
            Self::Failed => Tone::Failure.label("failed"),
            Self::Unreachable => Tone::Missing.label("unreachable"),
        }
    }
}

/// Returns the state of each host that has a plan or an error.
pub(super) fn host_states<'h>(
    plans: &'h [(HostName, Plan)],
    messages: &'h [(HostName, HostMessage)],
) -> BTreeMap<&'h HostName, HostState> {
    let planned = plans.iter().map(|(host, plan)| (host, HostState::of(plan)));
    let failed = messages
        .iter()
        .filter_map(|(host, message)| Some((host, message.state?)));
    let mut states = BTreeMap::new();
    for (host, state) in planned.chain(failed) {
        let worst = states.entry(host).or_insert(state);
        *worst = state.max(*worst);
    }
    states
}

/// The result of comparing a resource with its definition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResourceState {
    Unchanged,
    Unknown,
    /// The resource is new, its definition has changed, or it runs in every run.
    Outdated,
    Drifted,
    Skipped,
    Failed,
}

impl ResourceState {
    pub(super) const ALL: [Self; 6] = [
        Self::Unchanged,
        Self::Unknown,
        Self::Outdated,
        Self::Drifted,
        Self::Skipped,
        Self::Failed,
    ];

    pub(super) fn of(resource: &PlannedResource) -> Self {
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

    pub(super) const fn name(self) -> &'static str {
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
