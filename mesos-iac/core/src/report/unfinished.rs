//! Reports the work that a run left unfinished, and the command that continues it.

use super::paint::Paint;
use crate::collect::CollectTree as _;
use crate::converge::{Event, Outcome, TurnOutcome};
use crate::fleet::{FleetEvent, HostResult};
use crate::model::{Kind as _, RemoteValue};
use crate::words::{HostName, ResourceId, fold_names, join_list, visible};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

/// Maximum number of skipped resources to list by name for each missing value. If there are more, the report shows only
/// their number.
const MAX_NAMED_RESOURCES: usize = 3;

/// Reason why a host has not completed its turn in a rolling update.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum UnfinishedReason {
    Failed,
    Reverted,
    Interrupted,
    Stopped,
    Paused,
}

/// Collects unfinished work from the events of a run.
pub(super) struct UnfinishedWork {
    /// Unfinished turns of rolling updates. The key is `(role, host)`; the value is the reason.
    turns: BTreeMap<(String, HostName), UnfinishedReason>,
    /// Drains that are still in effect. The key is `(role, drained host)`. The value lists the hosts that keep the
    /// drained host out of service.
    drains: BTreeMap<(String, HostName), BTreeSet<HostName>>,
    /// Resources that were skipped because an observed value is missing. Maps
    /// `(value name, host that should have observed it)` to the skipped resources and their hosts.
    skipped: BTreeMap<(String, HostName), BTreeSet<(HostName, ResourceId)>>,
    /// Hosts that did not complete the run, for any reason.
    incomplete: BTreeSet<HostName>,
    /// Number of finished hosts.
    hosts: usize,
    /// True if a host rejected the saved plan. The user must then save a new plan before repeating the command.
    needs_new_plan: bool,
}

impl UnfinishedWork {
    pub(super) const fn new() -> Self {
        Self {
            turns: BTreeMap::new(),
            drains: BTreeMap::new(),
            skipped: BTreeMap::new(),
            incomplete: BTreeSet::new(),
            hosts: 0,
            needs_new_plan: false,
        }
    }

    pub(super) fn record(&mut self, event: &FleetEvent) {
        match event {
            FleetEvent::Host { host, event } => self.record_host_event(host, event),
            FleetEvent::HostFinished { host, result, .. } => {
                self.hosts += 1;
                self.needs_new_plan |= matches!(result, HostResult::Failed(error) if error.needs_new_plan());
                let has_open_turn = self.turns.keys().any(|(_, other)| other == host);
                let is_complete = match result {
                    HostResult::Converged(summary) => summary.is_success() && !has_open_turn,
                    HostResult::Planned(_) => true,
                    HostResult::Failed(_) => false,
                };
                if !is_complete {
                    self.incomplete.insert(host.clone());
                }
            }
            _ => {}
        }
    }

    fn record_host_event(&mut self, host: &HostName, event: &Event) {
        match event {
            Event::TurnStarted(turn) => {
                self.turns
                    .insert((turn.role.clone(), host.clone()), UnfinishedReason::Interrupted);
            }
            Event::TurnFinished(result) => {
                let turn = (result.role.clone(), host.clone());
                match result.outcome {
                    TurnOutcome::Healthy => self.turns.remove(&turn),
                    TurnOutcome::Failed(_) => self.turns.insert(turn, UnfinishedReason::Failed),
                    TurnOutcome::Stopped(_) => self.turns.insert(turn, UnfinishedReason::Stopped),
                    TurnOutcome::Paused => self.turns.insert(turn, UnfinishedReason::Paused),
                };
            }
            Event::TurnReverted(turn) if turn.failure.is_none() => {
                for role in &turn.roles {
                    self.turns
                        .insert((role.clone(), host.clone()), UnfinishedReason::Reverted);
                }
            }
            Event::DrainStarted(drain) => {
                let holders = self.drains.entry((drain.role.clone(), drain.host.clone()));
                holders.or_default().insert(host.clone());
            }
            Event::DrainFinished(drain) => {
                if let Some(holders) = self.drains.get_mut(&(drain.role.clone(), drain.host.clone())) {
                    holders.remove(host);
                }
                self.drains.retain(|_, holders| !holders.is_empty());
            }
            Event::ResourceFinished { id, outcome, .. } => {
                if let Some(value) = missing_value(outcome) {
                    let users = self.skipped.entry(value).or_default();
                    users.insert((host.clone(), id.clone()));
                }
            }
            _ => {}
        }
    }

    /// Writes the unfinished work and the command that continues it. Writes nothing after a complete run.
    pub(super) fn write(&self, out: &mut dyn Write, paint: Paint, command: &str) -> io::Result<()> {
        let lines = [
            self.unfinished_turn_lines(),
            self.active_drain_lines(),
            self.missing_value_lines(),
            self.incomplete_host_lines(),
        ]
        .concat();
        if lines.is_empty() {
            return Ok(());
        }
        writeln!(out, "{}", paint.bold("left undone:"))?;
        for line in &lines {
            writeln!(out, "  {}", visible(line))?;
        }
        let heading = match self.needs_new_plan {
            true => "to continue, save and review a new plan, then run:",
            false => "to continue, run:",
        };
        writeln!(out, "{}\n  {command}", paint.bold(heading))
    }

    fn unfinished_turn_lines(&self) -> Vec<String> {
        let mut groups = BTreeMap::<_, Vec<&HostName>>::new();
        for ((role, host), reason) in &self.turns {
            groups.entry((role, *reason)).or_default().push(host);
        }
        let lines = groups.into_iter().map(|((role, reason), hosts)| {
            let hosts = fold_names(hosts);
            match reason {
                UnfinishedReason::Failed => format!("{hosts}: the update of {role} failed"),
                UnfinishedReason::Reverted => format!("{hosts}: the update of {role} failed and was reverted"),
                UnfinishedReason::Interrupted => format!("{hosts}: the update of {role} was interrupted"),
                UnfinishedReason::Stopped => format!("{hosts}: not updated, because the update of {role} stopped"),
                UnfinishedReason::Paused => format!("{hosts}: not updated, because the update of {role} is paused"),
            }
        });
        lines.collect()
    }

    fn active_drain_lines(&self) -> Vec<String> {
        let mut groups = BTreeMap::<_, BTreeSet<&HostName>>::new();
        for ((_, host), holders) in &self.drains {
            groups.entry(holders).or_default().insert(host);
        }
        let line = |(holders, hosts)| format!("{}: still drained by {}", fold_names(hosts), fold_names(holders));
        groups.into_iter().map(line).collect()
    }

    fn missing_value_lines(&self) -> Vec<String> {
        let lines = self.skipped.iter().map(|((value, source), users)| {
            let hosts: BTreeSet<&HostName> = users.iter().map(|(host, _)| host).collect_tree();
            let ids: BTreeSet<&ResourceId> = users.iter().map(|(_, id)| id).collect_tree();
            let resources = match ids.len() {
                ..=MAX_NAMED_RESOURCES => join_list(ids),
                many => format!("{many} resources"),
            };
            format!(
                "{}: skipped {resources}, because {value} from {source} is missing",
                fold_names(hosts)
            )
        });
        lines.collect()
    }

    /// Returns a line that lists the hosts that did not complete the run. Omits hosts that are already reported with an
    /// unfinished turn or a missing value. Returns no line for a run on a single host.
    fn incomplete_host_lines(&self) -> Vec<String> {
        let mut explained: BTreeSet<&HostName> = self.turns.keys().map(|(_, host)| host).collect_tree();
        explained.extend(self.skipped.values().flatten().map(|(host, _)| host));
        let others: Vec<&HostName> = self
            .incomplete
            .iter()
            .filter(|host| !explained.contains(host))
            .collect();
        match others.is_empty() || self.hosts == 1 {
            true => Vec::new(),
            false => vec![format!("{}: incomplete, see above", fold_names(others))],
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.incomplete.is_empty() && self.turns.is_empty() && self.drains.is_empty()
    }

    /// Returns the unfinished work for the JSON output, or `None` after a complete run.
    pub(super) fn to_json(&self, command: &str) -> Option<Value> {
        if self.is_empty() {
            return None;
        }
        let turns = self.turns.iter();
        let turns = turns.map(|((role, host), reason)| json!({ "host": host, "role": role, "reason": reason }));
        let drains = self.drains.iter();
        let drains = drains.map(|((role, host), by)| json!({ "host": host, "role": role, "by": by }));
        let skipped = self.skipped.iter().flat_map(|((value, source), users)| {
            let users = users.iter();
            users.map(move |(host, id)| json!({ "host": host, "id": id, "value": value, "from": source }))
        });
        Some(json!({
            "hosts": self.incomplete,
            "not_updated": turns.collect::<Value>(),
            "drained": drains.collect::<Value>(),
            "missing_values": skipped.collect::<Value>(),
            "command": command,
            "needs_new_plan": self.needs_new_plan,
        }))
    }
}

/// If a resource was skipped because a value is missing, returns the name of the value and the host that observes it.
fn missing_value(outcome: &Outcome) -> Option<(String, HostName)> {
    match outcome {
        Outcome::MissingValue(missing) => Some((missing.value.clone(), missing.host.clone())),
        // A resource may wait for the value without reading it, as with `completed(…)`. If the value is missing, that
        // resource and its dependents are reported as `Skipped`. The field `because` then holds the value's ID, whose
        // key has the form `HOST: NAME`.
        Outcome::Skipped { because } if because.kind.as_str() == RemoteValue::KIND => {
            let (host, name) = because.key.split_once(": ")?;
            Some((name.to_owned(), HostName::new(host).ok()?))
        }
        _ => None,
    }
}
