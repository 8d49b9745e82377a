//! Shortens the report of `apply` and `plan` in a sandbox, so that a first run fits on a screen.
//!
//! Only two things are summarized: the resources that a sandbox cannot apply, and the additions to a new sandbox. All
//! other lines are printed as for real hosts.

use super::paint::Paint;
use crate::collect::CollectTree as _;
use crate::converge::{Event, Outcome, RefreshOutcome, TurnOutcome};
use crate::kinds::File;
use crate::model::{Kind as _, Shown, TRY_VALUE_HINT};
use crate::plan::{Because, Doubt, NOT_CHECKED, Plan, Planned};
use crate::words::{HostName, ResourceId, fold_names, visible};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const COLUMNS: usize = 100;
/// Number of rows for the report. The rest of a screen with 24 rows is for the totals, Cargo and a lint warning.
const MAX_ROWS: usize = 20;
/// Number of further rows for suggestions with long paths. A fixed number keeps the report independent of these paths.
const ROWS_OF_WRAPPED_STEPS: usize = 2;
const MAX_ROWS_OF_ADDITIONS: usize = 6;
const MAX_ROWS_OF_UNKNOWNS: usize = 5;

const LIMITS: &str = "a sandbox writes files, simulates packages, services and users, and runs no programs";

/// A suggestion after a first run.
pub(crate) struct NextStep {
    pub(crate) purpose: &'static str,
    pub(crate) command: String,
    /// Host on which the run must have written a file. Otherwise the command would show nothing.
    pub(crate) needs_files_on: Option<HostName>,
}

/// The place of an event in the report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Treatment {
    /// The event keeps its lines.
    Listed,
    /// The event keeps its lines only if the report is short.
    Routine,
    /// The event appears only in the summary.
    Summarized,
}

/// The summary of a run in a sandbox.
#[derive(Default)]
pub(crate) struct SandboxSummary {
    directory: String,
    /// Hosts whose directory was missing or empty before the run.
    new_hosts: BTreeSet<HostName>,
    next_steps: Vec<NextStep>,
    additions: KindCounts,
    /// Hosts with additions, each with `true` if one of them is a file.
    made_hosts: BTreeMap<HostName, bool>,
    unknowns: KindCounts,
    /// Lines that wait until the length of the report is known, each with `true` if it is routine. `None` if lines are
    /// printed at once, and routine ones are omitted.
    held: Option<Vec<(String, bool)>>,
}

impl SandboxSummary {
    pub(crate) fn new(directory: String, new_hosts: Vec<HostName>, next_steps: Vec<NextStep>) -> Self {
        Self {
            directory,
            held: (!new_hosts.is_empty()).then(Vec::new),
            new_hosts: new_hosts.into_iter().collect_tree(),
            next_steps,
            ..Self::default()
        }
    }

    /// Counts an event, and returns its place in the report.
    pub(super) fn record(&mut self, host: &HostName, event: &Event) -> Treatment {
        match event {
            Event::ResourceFinished { id, outcome, .. } => match outcome {
                Outcome::Unknown(reason) if !has_remedy(reason) => {
                    self.unknowns.add(None, id);
                    Treatment::Summarized
                }
                Outcome::Changed(diff)
                    if self.new_hosts.contains(host)
                        && diff.changes.iter().all(|change| change.to != Shown::Absent) =>
                {
                    self.additions.add(None, id);
                    *self.made_hosts.entry(host.clone()).or_default() |= id.kind.as_str() == File::KIND;
                    Treatment::Routine
                }
                _ => Treatment::Listed,
            },
            Event::TurnStarted(_) if self.new_hosts.contains(host) => Treatment::Routine,
            Event::TurnFinished(turn) if turn.outcome == TurnOutcome::Healthy && self.new_hosts.contains(host) => {
                Treatment::Routine
            }
            // A refresh from an earlier run may be unknown because the stored state is damaged.
            Event::RefreshFinished {
                target,
                action,
                outcome,
                is_recovered: false,
                ..
            } => match outcome {
                RefreshOutcome::Unknown(_) => {
                    self.unknowns.add(Some(action.to_string()), target);
                    Treatment::Summarized
                }
                RefreshOutcome::Done if self.new_hosts.contains(host) => {
                    self.additions.add(Some(action.to_string()), target);
                    Treatment::Routine
                }
                _ => Treatment::Listed,
            },
            _ => Treatment::Listed,
        }
    }

    /// Moves the resources that a sandbox cannot check from a plan to the summary. Keeps all known differences.
    pub(super) fn take_unknowns(&mut self, plan: &mut Plan) {
        plan.resources.retain(|resource| match &resource.planned {
            Planned::Unknown {
                doubt: Doubt::Whether,
                because: Because::Unknowable(reason),
                as_it_stands: None,
            } if !has_remedy(reason) => {
                self.unknowns.add(None, &resource.id);
                false
            }
            _ => true,
        });
    }

    /// Takes a line of the report, and returns the lines to print now.
    pub(super) fn pass_line(&mut self, line: &str, is_routine: bool) -> Vec<String> {
        match &mut self.held {
            Some(held) => {
                held.push((line.to_owned(), is_routine));
                self.release_if_longer_than(MAX_ROWS)
            }
            None if is_routine => Vec::new(),
            None => vec![line.to_owned()],
        }
    }

    /// Stops holding lines if they need more rows than given. Returns those that are not routine.
    fn release_if_longer_than(&mut self, rows: usize) -> Vec<String> {
        let held = self
            .held
            .take_if(|held| held.iter().map(|(line, _)| count_rows(line)).sum::<usize>() > rows);
        let listed = held.into_iter().flatten().filter(|(_, is_routine)| !is_routine);
        listed.map(|(line, _)| line).collect()
    }

    /// Returns the remaining lines. Suggests next steps only after a complete run.
    pub(super) fn finish(mut self, paint: Paint, is_complete: bool) -> Vec<String> {
        let end = self.format_end(paint, is_complete);
        let mut lines = self.release_if_longer_than(MAX_ROWS.saturating_sub(end.len() + ROWS_OF_WRAPPED_STEPS));
        match self.held.take() {
            Some(held) => lines.extend(held.into_iter().map(|(line, _)| line)),
            None if self.additions.is_empty() => {}
            None => {
                lines.push(paint.bold(&self.format_heading_of_additions()));
                lines.extend(self.additions.format_table(MAX_ROWS_OF_ADDITIONS));
            }
        }
        lines.extend(end);
        lines
    }

    fn format_heading_of_additions(&self) -> String {
        let heading = |hosts: &str| format!("made in {}, with a directory for {hosts}:", visible(&self.directory));
        match heading(&fold_names(self.made_hosts.keys())) {
            named if count_rows(&named) == 1 || self.made_hosts.len() == 1 => named,
            _ => heading(&format!("each of {} hosts", self.made_hosts.len())),
        }
    }

    fn format_end(&self, paint: Paint, is_complete: bool) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.unknowns.is_empty() {
            lines.push(paint.bold("unknown, because a sandbox cannot check or apply them (`-v` shows the reasons):"));
            lines.extend(self.unknowns.format_table(MAX_ROWS_OF_UNKNOWNS));
        }
        if !self.additions.is_empty() {
            lines.push(LIMITS.to_owned());
        }
        let has_files = |host: &HostName| self.made_hosts.get(host) == Some(&true);
        let is_useful = |step: &&NextStep| is_complete && step.needs_files_on.as_ref().is_none_or(has_files);
        let steps: Vec<&NextStep> = self.next_steps.iter().filter(is_useful).collect();
        if let Some(width) = steps.iter().map(|step| step.purpose.len()).max() {
            lines.push(paint.bold("try next:"));
            for NextStep { purpose, command, .. } in steps {
                lines.push(format!("  {}  {command}", paint.dim(&format!("{purpose:width$}"))));
            }
        }
        lines
    }
}

/// Returns whether the user can remove the reason for an unknown result, by providing a file or the secrets.
fn has_remedy(reason: &str) -> bool {
    reason.ends_with(TRY_VALUE_HINT) || reason.ends_with(NOT_CHECKED)
}

/// Returns the number of rows that a line fills on the screen. Colors take no room.
fn count_rows(line: &str) -> usize {
    let mut parts = line.split('\u{1b}');
    let first = parts.next();
    let others = parts.map(|part| part.split_once('m').map_or(part, |(_, text)| text));
    let width: usize = first.into_iter().chain(others).map(|text| text.chars().count()).sum();
    width.div_ceil(COLUMNS).max(1)
}

/// Number of resources of each kind on all hosts, with their distinct names.
#[derive(Default)]
struct KindCounts(BTreeMap<String, (usize, BTreeSet<String>)>);

impl KindCounts {
    /// Counts a resource, or a refresh of it.
    fn add(&mut self, refresh: Option<String>, id: &ResourceId) {
        let label = refresh.unwrap_or_else(|| id.kind.short().to_owned());
        let (count, names) = self.0.entry(label).or_default();
        *count += 1;
        // A command without a name is named after its words, and a quoted word may be a whole script.
        names.insert(match id.key.split_once(" '") {
            Some((start, _)) => format!("{} …", visible(start)),
            None => visible(&id.key),
        });
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a row for each kind, the most frequent first. The last row combines the kinds that do not fit.
    fn format_table(&self, max_rows: usize) -> Vec<String> {
        let mut rows: Vec<(usize, &str, Vec<&str>)> = Vec::new();
        for (kind, (count, names)) in &self.0 {
            let mut names: Vec<&str> = names.iter().map(String::as_str).collect();
            // Short names go first, so that more of them fit.
            names.sort_by_key(|name| name.len());
            rows.push((*count, kind, names));
        }
        rows.sort_by_key(|(count, ..)| Reverse(*count));
        if rows.len() > max_rows {
            let others = rows.split_off(max_rows - 1);
            let count = others.iter().map(|(count, ..)| count).sum();
            rows.push((count, "others", others.iter().map(|(_, kind, _)| *kind).collect()));
        }
        let digits = rows
            .iter()
            .map(|(count, ..)| count.to_string().len())
            .max()
            .unwrap_or(0);
        let width = rows.iter().map(|(_, kind, _)| kind.len()).max().unwrap_or(0);
        let format_row = |(count, kind, names): &(usize, &str, Vec<&str>)| {
            let start = format!("  {count:digits$} {kind:width$}  ");
            let names = join_within(names, COLUMNS.saturating_sub(start.len()));
            start + &names
        };
        rows.iter().map(format_row).collect()
    }
}

/// Joins as many names as fit into `columns`. Ends with `…` if some are missing.
fn join_within(names: &[&str], columns: usize) -> String {
    let mut text = String::new();
    for (index, name) in names.iter().enumerate() {
        let end = if index + 1 == names.len() { "" } else { ", " };
        // Leave room for `…` after the comma.
        if text.chars().count() + name.chars().count() + end.len() >= columns {
            return text + "…";
        }
        text.extend([name, end]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Diff, RefreshAction};

    fn new_sandbox() -> (SandboxSummary, HostName) {
        let host = HostName::new("web").unwrap();
        (
            SandboxSummary::new("lab".to_owned(), vec![host.clone()], Vec::new()),
            host,
        )
    }

    #[test]
    fn removal_in_a_new_sandbox_is_listed() {
        let (mut summary, host) = new_sandbox();
        let mut record = |from: Option<&str>, to: Option<&str>| {
            let mut diff = Diff::new();
            diff.push("version", from.map(str::to_owned), to.map(str::to_owned));
            let event = Event::ResourceFinished {
                id: "package[nano]".parse().unwrap(),
                outcome: Outcome::Changed(diff),
                cause: None,
                milliseconds: 0,
            };
            summary.record(&host, &event)
        };
        assert_eq!(record(None, Some("1")), Treatment::Routine);
        assert_eq!(record(Some("1"), None), Treatment::Listed);
    }

    #[test]
    fn unknown_refresh_of_an_earlier_run_is_listed() {
        let (mut summary, host) = new_sandbox();
        for (is_recovered, treatment) in [(false, Treatment::Summarized), (true, Treatment::Listed)] {
            let event = Event::RefreshFinished {
                target: "service[nginx]".parse().unwrap(),
                action: RefreshAction::Restart,
                because: Vec::new(),
                is_recovered,
                outcome: RefreshOutcome::Unknown(String::new()),
            };
            assert_eq!(summary.record(&host, &event), treatment);
        }
    }

    #[test]
    fn long_report_keeps_all_lines_but_routine_ones() {
        let (mut summary, _) = new_sandbox();
        let mut printed = Vec::new();
        for number in 0..100 {
            printed.extend(summary.pass_line(&number.to_string(), number % 10 != 0));
        }
        printed.extend(summary.finish(Paint::plain(), true));
        assert_eq!(printed.join(" "), "0 10 20 30 40 50 60 70 80 90");
    }

    #[test]
    fn rows_count_wrapped_text_but_no_colors() {
        let line = "é".repeat(COLUMNS);
        assert_eq!(count_rows(&Paint::new(true).bold(&line)), 1);
        assert_eq!((count_rows(""), count_rows(&format!("{line}m"))), (1, 2));
    }

    #[test]
    fn script_in_the_name_of_a_command_is_omitted() {
        let mut counts = KindCounts::default();
        counts.add(None, &"command[sh -c 'echo $1 >a' b]".parse().unwrap());
        assert_eq!(counts.format_table(1), ["  1 command  sh -c …"]);
    }

    #[test]
    fn names_that_do_not_fit_are_omitted_whole() {
        assert_eq!(join_within(&["a", "bb"], 10), "a, bb");
        assert_eq!(join_within(&["a", "bb", "sh -c 'script'"], 10), "a, bb, …");
        assert_eq!(join_within(&["sh -c 'script'"], 10), "…");
    }
}
