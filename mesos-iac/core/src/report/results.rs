//! Collects the results of a read-only run.

use super::batches::record_planned_turn;
use super::page::{Label, Tone};
use crate::collect::CollectTree as _;
use crate::converge::Event;
use crate::fleet::verdict::{HostState, Reason, ResourceState, Verdicts, judge, state_of_error};
use crate::fleet::{FleetEvent, HostResult};
use crate::plan::{Plan, PlannedBatch, SavedPlan};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

/// The results of `plan` or `status` on all hosts.
#[derive(Default)]
pub(crate) struct FleetResults {
    pub(crate) plans: Vec<(HostName, Plan)>,
    pub(crate) batches: Vec<PlannedBatch>,
    pub(crate) messages: Vec<(HostName, HostMessage)>,
    pub(crate) verdicts: Verdicts,
    /// Numbers of the unchanged resources that plans from a store omit.
    pub(super) unlisted_unchanged: BTreeMap<HostName, usize>,
}

impl FleetResults {
    pub(crate) fn of_saved_plan(saved: &SavedPlan) -> Self {
        let mut results = Self::default();
        results.verdicts.inspections.clone_from(&saved.inspections);
        for (host, planned) in &saved.hosts {
            results.verdicts.record_plan(host, &planned.plan);
            results.plans.push((host.clone(), planned.plan.clone()));
        }
        results.finish(saved.hosts.keys());
        results
    }

    pub(crate) fn record(&mut self, event: &FleetEvent) {
        record_planned_turn(&mut self.batches, event);
        self.verdicts.record(event);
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

    /// Adds the reasons, which can depend on other hosts. Sorts the results, which arrive in any order.
    pub(crate) fn finish<'h>(&mut self, order: impl Iterator<Item = &'h HostName>) {
        self.messages.extend(list_messages(&self.verdicts));
        let positions: BTreeMap<_, usize> = order.zip(0..).collect_tree();
        self.plans.sort_by_key(|(host, _)| positions.get(host).copied());
        self.messages.sort_by_key(|(host, _)| positions.get(host).copied());
    }

    pub(crate) fn has_drift(&self) -> bool {
        let mut resources = self.plans.iter().flat_map(|(_, plan)| &plan.resources);
        resources.any(|resource| ResourceState::of(resource) == ResourceState::Drifted)
    }

    pub(crate) fn worst_state(&self) -> HostState {
        let states = host_states(&self.plans, &self.messages).into_values();
        states.max().unwrap_or(HostState::UpToDate)
    }

    /// Returns the hosts that are unreachable, are unhealthy or have a failure.
    pub(crate) fn failed_hosts(&self) -> BTreeSet<&HostName> {
        let states = host_states(&self.plans, &self.messages).into_iter();
        states
            .filter(|(_, state)| state.is_failure())
            .map(|(host, _)| host)
            .collect_tree()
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
        let state = state_of_error(event);
        let (subject, text, hint) = match event {
            FleetEvent::HostFinished {
                result: HostResult::Failed(error),
                ..
            } => match error.is_unreachable() {
                true => ("unreachable", error.to_string(), error.hint()),
                false => ("refused", error.to_string(), error.hint()),
            },
            FleetEvent::Host {
                event: Event::Damaged(text),
                ..
            } => ("corrupt state", text.clone(), None),
            FleetEvent::Host {
                event: Event::RunReverted { reason, .. },
                ..
            } => ("reverted", reason.clone(), None),
            FleetEvent::Host {
                event: Event::Noted(text),
                ..
            } => ("note", text.clone(), None),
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

impl From<Reason> for HostMessage {
    fn from(Reason { state, subject, text }: Reason) -> Self {
        Self {
            section: PROBLEMS,
            subject,
            state: Some(state),
            text,
            hint: None,
        }
    }
}

/// Returns the reasons of all hosts.
pub(super) fn list_messages(verdicts: &Verdicts) -> Vec<(HostName, HostMessage)> {
    let hosts = verdicts.reasons().into_iter();
    hosts
        .flat_map(|(host, reasons)| reasons.into_iter().map(move |reason| (host.clone(), reason.into())))
        .collect()
}

impl HostState {
    pub(super) fn label(self) -> Label {
        match self {
            Self::UpToDate => Tone::Good.label("up to date"),
            Self::Unknown => Tone::Unknown.label("unknown"),
            Self::Outdated => Tone::Change.label("outdated"),
            Self::Pending => Tone::Refresh.label("pending"),
            Self::Drifted => Tone::Warning.label("drifted"),
            Self::Unhealthy => Tone::Failure.label("unhealthy"),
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
    let mut states: BTreeMap<_, _> = planned.collect_tree();
    for (host, message) in messages.iter().filter(|(_, message)| message.state.is_some()) {
        states.insert(host, judge(states.get(host).copied(), message.state));
    }
    states
}
