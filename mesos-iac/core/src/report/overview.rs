//! Collects and prints the parts of a report that concern the whole run rather than one host.

use super::batches::{record_planned_turn, write_batches};
use super::markdown::format_as_code;
use super::paint::Paint;
use super::unfinished::UnfinishedWork;
use crate::collect::CollectTree as _;
use crate::fleet::FleetEvent;
use crate::fleet::verdict::{HostState, Verdicts};
use crate::plan::PlannedBatch;
use crate::words::{HostName, visible};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{self, Write};

/// Information about a run as a whole: the `--only` selection, the planned batches, and the work that remains
/// unfinished.
pub(crate) struct Overview {
    only: Vec<String>,
    batches: Vec<PlannedBatch>,
    undone: UnfinishedWork,
    pub(super) verdicts: Verdicts,
    /// Shell command that continues the run. `None` for commands other than `apply`.
    continuation: Option<String>,
}

impl Overview {
    pub(crate) const fn new(only: Vec<String>, continuation: Option<String>) -> Self {
        Self {
            only,
            batches: Vec::new(),
            undone: UnfinishedWork::new(),
            verdicts: Verdicts::new(),
            continuation,
        }
    }

    /// Sets the rolling update batches, which come from a saved plan.
    pub(crate) fn with_batches(self, batches: Vec<PlannedBatch>) -> Self {
        Self { batches, ..self }
    }

    pub(super) fn record(&mut self, event: &FleetEvent) {
        record_planned_turn(&mut self.batches, event);
        self.undone.record(event);
        self.verdicts.record(event);
    }

    pub(super) fn states(&self) -> BTreeMap<&HostName, HostState> {
        let states = self.verdicts.states().into_iter();
        states
            .map(|(host, state)| (host, state.within(&self.only)))
            .collect_tree()
    }

    /// Returns whether every host has completed the run.
    pub(super) fn is_complete(&self) -> bool {
        self.undone.is_empty()
    }

    pub(crate) fn write_text(&self, out: &mut dyn Write, paint: Paint) -> io::Result<()> {
        write_batches(out, paint, &self.batches)?;
        if !self.only.is_empty() {
            writeln!(out, "{} {}", paint.cyan("partial:"), self.describe_selection(visible))?;
        }
        match &self.continuation {
            Some(command) => self.undone.write(out, paint, command),
            None => Ok(()),
        }
    }

    pub(crate) fn write_markdown(&self, out: &mut dyn Write) -> io::Result<()> {
        if !self.only.is_empty() {
            writeln!(out, "\n**Partial plan:** {}", self.describe_selection(format_as_code))?;
        }
        Ok(())
    }

    /// Adds the fields `only`, `batches` and `undone` to the final object of the JSON output. Omits the fields that
    /// would be empty.
    pub(super) fn add_json_fields(&self, object: &mut Value) {
        if !self.only.is_empty() {
            object["only"] = json!(self.only);
        }
        if !self.batches.is_empty() {
            object["batches"] = json!(self.batches);
        }
        if let Some(undone) = self
            .continuation
            .as_ref()
            .and_then(|command| self.undone.to_json(command))
        {
            object["undone"] = undone;
        }
    }

    pub(super) fn describe_selection(&self, format_name: fn(&str) -> String) -> String {
        let names: Vec<String> = self.only.iter().map(|name| format_name(name)).collect();
        format!(
            "only {} with dependencies; other resources were not checked",
            names.join(", ")
        )
    }
}
