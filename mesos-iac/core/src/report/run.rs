use super::live::{LiveLines, print_above_live_lines};
use super::merge_lines::{Line, LineMerger};
use super::paint::Paint;
use super::plan::{write_inspected_plans, write_reasons};
use super::results::{HostMessage, list_messages};
use super::sandbox::{SandboxSummary, Treatment};
use super::state::{View, write_orphans, write_pending_refreshes};
use super::status::write_status;
use super::{Overview, Reporter, Tally};
use crate::converge::{
    Event, OrphanOutcome, Outcome, RefreshOutcome, RevertedTurn, TurnOutcome, TurnResult, Wait, WaitReason,
};
use crate::fleet::verdict::HostState;
use crate::fleet::{FleetEvent, HostResult};
use crate::model::{ChangeCause, Ownership};
use crate::plan::{Plan, change_text};
use crate::words::{HostName, fold_names, join_list, visible};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::time::{Duration, Instant};

/// Prints a run in human-readable form: changes and failures, then the plans, then a summary. On a terminal, each host
/// also gets a progress line that is redrawn in place.
///
/// Failures are printed immediately. Changes are delayed by a few seconds, so that a change on several hosts is printed
/// only once. With `verbose`, each change is printed immediately for each host.
pub struct RunReporter<W> {
    out: W,
    paint: Paint,
    verbose: bool,
    width: usize,
    order: Vec<HostName>,
    plans: Vec<(HostName, Plan)>,
    messages: Vec<(HostName, HostMessage)>,
    overview: Overview,
    phases: BTreeMap<HostName, Phase>,
    waits: BTreeMap<HostName, Phase>,
    printed_waits: BTreeMap<HostName, Vec<WaitReason>>,
    /// Hosts that were not updated because the rolling update stopped or paused before their turn.
    without_turn: BTreeSet<HostName>,
    live: Option<LiveLines>,
    command: &'static str,
    view: View,
    started: Instant,
    has_turns: bool,
    /// Lines held back so that identical lines of several hosts can be merged. `None` if each line is printed at once.
    fold: Option<LineMerger>,
    sandbox: Option<SandboxSummary>,
    /// Place of the current event in the report of a sandbox.
    treatment: Treatment,
}

const CONFIRMED: &str = "a new login works";

/// Maximum width of the column with host names, in characters.
const MAX_HOST_COLUMN_WIDTH: usize = 40;

/// A host's current phase of work or current wait, with the timing of its progress messages.
struct Phase {
    name: String,
    started: Instant,
    /// Elapsed time at which the next progress message is due.
    next_message: Duration,
}

impl Phase {
    fn new(name: String) -> Self {
        Self {
            name,
            started: Instant::now(),
            next_message: Duration::from_secs(15),
        }
    }

    /// Returns a progress message if one is due. The interval doubles with each message.
    fn take_due_progress_message(&mut self) -> Option<String> {
        let elapsed = self.started.elapsed();
        if elapsed < self.next_message {
            return None;
        }
        self.next_message = elapsed * 2;
        Some(format!("{} ({} s)", self.name, elapsed.as_secs()))
    }
}

impl<W: Write> RunReporter<W> {
    /// Creates a reporter for `hosts`. The summary line starts with `command`.
    pub fn new(
        out: W,
        paint: Paint,
        hosts: &[HostName],
        verbose: bool,
        command: &'static str,
        on_terminal: bool,
    ) -> Self {
        Self {
            out,
            paint,
            verbose,
            width: hosts.iter().map(|host| host.as_str().len()).max().unwrap_or(0),
            order: hosts.to_vec(),
            plans: Vec::new(),
            messages: Vec::new(),
            overview: Overview::new(Vec::new(), None),
            phases: BTreeMap::new(),
            waits: BTreeMap::new(),
            printed_waits: BTreeMap::new(),
            without_turn: BTreeSet::new(),
            live: on_terminal
                .then(|| LiveLines::start(hosts))
                .filter(LiveLines::is_visible),
            command,
            view: View::Changes,
            started: Instant::now(),
            has_turns: false,
            fold: (!verbose && hosts.len() > 1).then(LineMerger::default),
            sandbox: None,
            treatment: Treatment::Listed,
        }
    }

    /// Selects which part of the plans is printed.
    #[must_use]
    pub const fn showing(mut self, view: View) -> Self {
        self.view = view;
        self
    }

    pub(crate) fn with_overview(self, overview: Overview) -> Self {
        Self { overview, ..self }
    }

    pub(crate) fn with_sandbox(self, sandbox: Option<SandboxSummary>) -> Self {
        Self { sandbox, ..self }
    }

    /// Queues a line for a few seconds, so that it is printed only once for all hosts that report it.
    fn queue_line(&mut self, host: &HostName, label: &str, text: &str) -> io::Result<()> {
        self.queue_line_with_details(host, label, text, Vec::new(), 0)
    }

    fn queue_line_with_details(
        &mut self,
        host: &HostName,
        label: &str,
        text: &str,
        details: Vec<String>,
        milliseconds: u64,
    ) -> io::Result<()> {
        let Some(fold) = &mut self.fold else {
            self.print_host_line(host, label, &format!("{text}{}", format_duration_suffix(milliseconds)))?;
            return self.print_details(host, &details);
        };
        let line = Line {
            label: label.to_owned(),
            text: text.to_owned(),
            details,
            is_routine: self.treatment == Treatment::Routine,
        };
        fold.add(host, line, milliseconds);
        Ok(())
    }

    /// Prints the queued lines, each with the hosts that reported it.
    fn flush_queued_lines(&mut self) -> io::Result<()> {
        let mut lines = self.fold.as_mut().map(LineMerger::take).unwrap_or_default();
        // A merged line has the place of its first host, but no change of another host may follow this one.
        lines.sort_by_key(|merged| merged.line.text == CONFIRMED);
        for line in &mut lines {
            let position = |host: &HostName| self.order.iter().position(|other| other == host);
            line.hosts.sort_by_cached_key(position);
        }
        let hosts: Vec<String> = lines.iter().map(|line| fold_names(&line.hosts)).collect();
        let width = hosts
            .iter()
            .map(String::len)
            .max()
            .unwrap_or(0)
            .min(MAX_HOST_COLUMN_WIDTH);
        // During a rolling update, these merged lines alternate with single-host lines, whose host column is
        // `self.width` wide. Use at least that width, so that the columns align.
        let width = if self.has_turns { width.max(self.width) } else { width };
        for (hosts, folded) in hosts.iter().zip(lines) {
            let Line {
                label,
                text,
                details,
                is_routine,
            } = folded.line;
            self.print(
                &format!(
                    "{hosts:width$}  {label} {text}{}",
                    format_duration_suffix(folded.milliseconds)
                ),
                is_routine,
            )?;
            for text in details {
                let painted = self.paint.diff_line(&text);
                self.print(&format!("{hosts:width$}      {painted}"), is_routine)?;
            }
        }
        Ok(())
    }

    fn print_host_line(&mut self, host: &HostName, label: &str, text: &str) -> io::Result<()> {
        let width = self.width;
        self.print(
            &format!("{host:width$}  {label} {text}"),
            self.treatment == Treatment::Routine,
        )
    }

    fn print(&mut self, line: &str, is_routine: bool) -> io::Result<()> {
        match self.sandbox.as_mut().map(|sandbox| sandbox.pass_line(line, is_routine)) {
            Some(lines) => lines.iter().try_for_each(|line| self.write_line(line)),
            None => self.write_line(line),
        }
    }

    fn write_line(&mut self, line: &str) -> io::Result<()> {
        let out = &mut self.out;
        match self.live {
            Some(_) => print_above_live_lines(|| writeln!(out, "{line}")),
            None => writeln!(out, "{line}"),
        }
    }

    fn print_details(&mut self, host: &HostName, lines: &[String]) -> io::Result<()> {
        for text in lines {
            let painted = self.paint.diff_line(text);
            self.print_host_line(host, "   ", &painted)?;
        }
        Ok(())
    }

    /// Prints an error message. Any further lines of the message, such as command output, are indented below the first
    /// line.
    fn print_failure(&mut self, host: &HostName, subject: &str, reason: &str) -> io::Result<()> {
        let mut lines = reason.lines().map(visible);
        let first = lines.next().unwrap_or_default();
        let label = self.paint.red("FAILED  ");
        self.print_host_line(host, &label, &format!("{subject}  {first}"))?;
        lines.try_for_each(|line| self.print_host_line(host, "        ", &format!("  {line}")))
    }

    fn report_host_event(&mut self, host: &HostName, event: &Event) -> io::Result<()> {
        let paint = self.paint;
        match event {
            Event::ResourceFinished {
                id,
                outcome,
                cause,
                milliseconds,
            } => match outcome {
                Outcome::NoChange if self.verbose => {
                    self.print_host_line(host, &paint.dim("ok      "), &id.to_string())
                }
                Outcome::ConditionFalse(condition) if self.verbose => {
                    let text = format!("{id}  condition is false: {}", visible(condition));
                    self.print_host_line(host, &paint.dim("left out"), &text)
                }
                Outcome::NoChange | Outcome::ConditionFalse(_) => Ok(()),
                Outcome::MissingValue(missing) => {
                    let text = format!("{id}  needs {} from {}", visible(&missing.value), missing.host);
                    self.queue_line(host, &paint.red("skipped "), &text)
                }
                Outcome::Changed(diff) => {
                    let mut properties: Vec<String> =
                        diff.changes.iter().map(|change| visible(&change.property)).collect();
                    // Mention the cause of the change only if it is drift. The usual cause, an edited definition, needs
                    // no mention.
                    if *cause == Some(ChangeCause::Drift) {
                        properties.push("drifted".to_owned());
                    }
                    let text = format!("{id}  {}", paint.dim(&properties.join(", ")));
                    let details = match self.verbose {
                        true => change_text(diff).lines,
                        false => Vec::new(),
                    };
                    self.queue_line_with_details(host, &paint.yellow("changed "), &text, details, *milliseconds)
                }
                Outcome::OutOfBounds(diff) => {
                    let text = format!("{id}  differs, but is not part of the plan");
                    self.queue_line_with_details(host, &paint.cyan("excluded"), &text, change_text(diff).lines, 0)
                }
                Outcome::Unknown(reason) => {
                    self.queue_line(host, &paint.cyan("unknown "), &format!("{id}  {}", visible(reason)))
                }
                Outcome::Failed(reason) => self.print_failure(host, &id.to_string(), reason),
                Outcome::Skipped { because } => {
                    self.queue_line(host, &paint.red("skipped "), &format!("{id}  because {because} failed"))
                }
                Outcome::NotReached => self.queue_line(
                    host,
                    &paint.red("skipped "),
                    &format!("{id}  {}", self.stop_reason(host)),
                ),
            },
            Event::Retrying {
                id,
                why,
                nth,
                of,
                pause,
            } => {
                let why = why.lines().collect::<Vec<_>>().join("; ");
                let text = format!("{id}  {}; retry {nth} of {of} in {pause}", visible(&why));
                self.print_host_line(host, &paint.cyan("retry   "), &text)
            }
            Event::RefreshFinished {
                target,
                action,
                because,
                is_recovered,
                outcome,
            } => {
                let since = if *is_recovered {
                    ", pending since an earlier run"
                } else {
                    ""
                };
                let text = format!("{target}  because of {}{since}", join_list(because));
                match outcome {
                    RefreshOutcome::Done => {
                        self.queue_line(host, &paint.yellow(&format!("{:<8}", format!("{action}"))), &text)
                    }
                    RefreshOutcome::Satisfied if self.verbose => {
                        self.print_host_line(host, &paint.dim("ok      "), &format!("{target}  needs no {action}"))
                    }
                    RefreshOutcome::Satisfied => Ok(()),
                    RefreshOutcome::Unknown(reason) => self.queue_line(
                        host,
                        &paint.cyan("unknown "),
                        &format!("{action} {text}: {}", visible(reason)),
                    ),
                    RefreshOutcome::Failed(reason) => self.print_failure(host, &format!("{action} {target}"), reason),
                    RefreshOutcome::OutOfBounds => self.queue_line(
                        host,
                        &paint.cyan("pending "),
                        &format!("{action} {text}; not part of the plan"),
                    ),
                    RefreshOutcome::NotSelected => {
                        self.queue_line(host, &paint.cyan("pending "), &format!("{action} {text}; not selected"))
                    }
                    RefreshOutcome::Held { because } => self.queue_line(
                        host,
                        &paint.red("pending "),
                        &format!("{action} {target}  because {because} failed"),
                    ),
                    RefreshOutcome::NotReached => self.queue_line(
                        host,
                        &paint.red("pending "),
                        &format!("{action} {target}  {}", self.stop_reason(host)),
                    ),
                }
            }
            Event::OrphanFinished { id, ownership, outcome } => {
                let owned = match ownership {
                    Ownership::Created => "created by an earlier run",
                    Ownership::Adopted => "existed before mesos-iac managed it",
                    Ownership::Transient => "transient",
                };
                match outcome {
                    OrphanOutcome::Kept(reason) => self.queue_line(
                        host,
                        &paint.cyan("orphan  "),
                        &format!("{id}  {owned}; {}", visible(reason)),
                    ),
                    OrphanOutcome::Removed(_) => self.queue_line(host, &paint.yellow("removed "), &id.to_string()),
                    OrphanOutcome::Released(reason) => self.queue_line(
                        host,
                        &paint.yellow("kept    "),
                        &format!("{id}  no longer managed: {}", visible(reason)),
                    ),
                    OrphanOutcome::Failed(reason) => self.print_failure(host, &id.to_string(), reason),
                }
            }
            Event::Noted(text) => self.queue_line(host, &paint.cyan("note    "), &visible(text)),
            Event::RunReverted {
                reason,
                actions,
                is_whole,
            } => {
                self.flush_queued_lines()?;
                let result = if *is_whole {
                    "the run is reverted"
                } else {
                    "the run is reverted in part"
                };
                self.print_host_line(host, &paint.red("FAILED  "), &format!("{}; {result}", visible(reason)))?;
                actions
                    .iter()
                    .flat_map(|action| action.lines())
                    .try_for_each(|line| self.print_host_line(host, &paint.yellow("revert  "), &visible(line)))
            }
            Event::Damaged(damage) => {
                let text = format!("stored state is corrupt, a copy was saved: {}", visible(damage));
                self.print_host_line(host, &paint.red("DAMAGED "), &text)
            }
            Event::Earlier { who, ago, events } => {
                let who = visible(who);
                let text = format!("unreported results of the run that {who} started {ago} s ago:");
                self.print_host_line(host, &paint.cyan("earlier "), &text)?;
                // Lines are normally queued in `self.fold`, to be merged with identical lines of other hosts. Bypass
                // that queue, so that the earlier run's lines appear before "end of unreported results".
                let fold = self.fold.take();
                let printed = events.iter().try_for_each(|event| self.report_host_event(host, event));
                self.fold = fold;
                // Remove the host from `without_turn`, which must describe only the current run. If the host got no
                // turn in the earlier run, printing that run's events has just added the host to the set.
                self.without_turn.remove(host);
                printed?;
                self.print_host_line(host, &paint.cyan("earlier "), "end of unreported results")
            }
            Event::TurnConfirmed { is_complete } => {
                let text = match is_complete {
                    true => "a new login works after the turn; the changes so far are kept",
                    false => {
                        "a new login works after the turn; changes that await a restart or reload stay unconfirmed"
                    }
                };
                self.queue_line(host, &paint.green("confirm "), text)
            }
            Event::Armed(within) => {
                let text = format!("the host reverts the changes unless a new login works within {within}");
                self.queue_line(host, &paint.cyan("armed   "), &text)
            }
            Event::Working(phase) => {
                self.phases.insert(host.clone(), Phase::new(visible(phase)));
                Ok(())
            }
            Event::Waiting(wait) => self.record_wait(host, wait),
            Event::Resumed => {
                self.waits.remove(host);
                Ok(())
            }
            Event::TurnStarted(turn) => {
                let text = format!("{}  batch {}", visible(&turn.role), turn.batch);
                self.print_update_step(host, &paint.cyan("updating"), &text)
            }
            Event::TurnFinished(result) => self.report_turn_result(host, result),
            Event::TurnReverted(turn) => self.report_reverted_turn(host, turn),
            Event::DrainStarted(drain) => self.print_update_step(host, &paint.yellow("drained "), drain.host.as_str()),
            Event::DrainFinished(drain) => self.print_update_step(host, &paint.green("restored"), drain.host.as_str()),
            Event::Supporting => {
                self.width = self.width.max(host.as_str().len());
                self.queue_line(host, &paint.dim("support "), "not selected, but needed by other hosts")
            }
            Event::RunStarted { .. }
            | Event::Inspected(_)
            | Event::Planned(_)
            | Event::RunFinished(_)
            | Event::TurnPlanned(_) => Ok(()),
        }
    }

    fn report_turn_result(&mut self, host: &HostName, result: &TurnResult) -> io::Result<()> {
        let (paint, role) = (self.paint, visible(&result.role));
        if matches!(result.outcome, TurnOutcome::Stopped(_) | TurnOutcome::Paused) {
            self.without_turn.insert(host.clone());
        }
        match &result.outcome {
            TurnOutcome::Healthy => self.print_update_step(host, &paint.green("healthy "), &role),
            TurnOutcome::Failed(reason) => {
                self.flush_queued_lines()?;
                self.print_failure(host, &format!("update of {role}"), reason)
            }
            TurnOutcome::Stopped(reason) => {
                let text = format!("update of {role}  {}", visible(reason));
                self.queue_line(host, &paint.red("stopped "), &text)
            }
            TurnOutcome::Paused => self.queue_line(host, &paint.cyan("paused  "), &format!("update of {role}")),
        }
    }

    fn report_reverted_turn(&mut self, host: &HostName, turn: &RevertedTurn) -> io::Result<()> {
        let (paint, roles) = (self.paint, visible(&turn.roles.join(", ")));
        for action in &turn.actions {
            self.print_update_step(host, &paint.yellow("revert  "), &visible(action))?;
        }
        for id in &turn.kept {
            self.print_update_step(host, &paint.cyan("kept    "), &format!("{id}  cannot be reverted"))?;
        }
        match &turn.failure {
            Some(reason) => self.print_failure(host, &format!("revert of {roles}"), reason),
            None => self.print_update_step(host, &paint.green("healthy "), &format!("{roles}  after the revert")),
        }
    }

    /// Prints a step of a rolling update immediately. Prints the queued lines first, so that the output stays in order.
    fn print_update_step(&mut self, host: &HostName, label: &str, text: &str) -> io::Result<()> {
        self.has_turns = true;
        self.flush_queued_lines()?;
        self.print_host_line(host, label, text)
    }

    /// Records that a host is waiting, and prints the reason unless it was already printed for that host. Prints
    /// nothing if a live progress line on the terminal already shows the reason.
    fn record_wait(&mut self, host: &HostName, wait: &Wait) -> io::Result<()> {
        let text = visible(&wait.to_string());
        self.waits.insert(host.clone(), Phase::new(text.clone()));
        // Some waits are a normal part of every rolling update. Do not print these routine waits here:
        // `report_progress` prints them if they take long.
        let is_routine = match wait.reason {
            WaitReason::Turn(_) | WaitReason::Update(_) => wait.hosts.is_empty(),
            WaitReason::Drain(_) | WaitReason::OtherUpdates => true,
            _ => false,
        };
        let printed = self.printed_waits.entry(host.clone()).or_default();
        if is_routine || printed.contains(&wait.reason) || (self.live.is_some() && !self.verbose) {
            return Ok(());
        }
        printed.push(wait.reason.clone());
        self.queue_line(host, &self.paint.cyan("waiting "), &text)
    }

    /// Returns why the run on `host` ended early, leaving resources or refreshes unprocessed.
    fn stop_reason(&self, host: &HostName) -> &'static str {
        match self.without_turn.contains(host) {
            true => "because the host got no turn",
            false => "because the run was stopped",
        }
    }

    /// Prints a progress message if a host has been waiting, or has stayed in one phase, for a long time. Prints
    /// nothing if the terminal already shows a live progress line.
    fn report_progress(&mut self, host: &HostName) -> io::Result<()> {
        if self.live.is_some() {
            return Ok(());
        }
        if let Some(wait) = self.waits.get_mut(host) {
            // Print only the reason for the wait, without the elapsed time. Hosts that wait for the same reason then
            // have identical lines, which can be merged.
            return match wait.take_due_progress_message().map(|_| wait.name.clone()) {
                Some(text) => self.queue_line(host, &self.paint.cyan("waiting "), &text),
                None => Ok(()),
            };
        }
        match self.phases.get_mut(host).and_then(Phase::take_due_progress_message) {
            Some(text) => self.print_host_line(host, &self.paint.cyan("running "), &text),
            None => Ok(()),
        }
    }
}

impl<W: Write> Reporter for RunReporter<W> {
    fn take(&mut self, event: &FleetEvent) -> io::Result<()> {
        self.overview.record(event);
        self.messages.extend(HostMessage::from_event(event));
        if let Some(live) = &self.live {
            live.record(event);
        }
        if self.fold.as_ref().is_some_and(LineMerger::is_due) {
            self.flush_queued_lines()?;
        }
        let paint = self.paint;
        match event {
            FleetEvent::AgentUploaded { host, bytes } if self.verbose => {
                self.print_host_line(host, &paint.dim("agent   "), &format!("uploaded ({bytes} bytes)"))
            }
            FleetEvent::HostStarted { .. }
            | FleetEvent::AgentUploaded { .. }
            | FleetEvent::HostWelcomed { .. }
            | FleetEvent::HostReplied { .. } => Ok(()),
            FleetEvent::HostConfirmed { host } => self.queue_line(host, &paint.green("confirm "), CONFIRMED),
            FleetEvent::HostAlive { host } => self.report_progress(host),
            FleetEvent::Host { host, event } => {
                let sandbox = self.sandbox.as_mut();
                self.treatment = sandbox.map_or(Treatment::Listed, |sandbox| sandbox.record(host, event));
                let reported = match self.treatment {
                    Treatment::Summarized => Ok(()),
                    Treatment::Listed | Treatment::Routine => self.report_host_event(host, event),
                };
                self.treatment = Treatment::Listed;
                reported
            }
            FleetEvent::HostFinished { host, result, .. } => match result {
                HostResult::Planned(plan) => {
                    self.plans.push((host.clone(), plan.clone()));
                    Ok(())
                }
                HostResult::Converged(_) => Ok(()),
                HostResult::Failed(error) if error.is_stopped() => {
                    self.queue_line(host, &paint.red("stopped "), &visible(&error.to_string()))
                }
                HostResult::Failed(error) => {
                    let label = if error.is_locked() {
                        "LOCKED  "
                    } else if error.is_unreachable() {
                        "UNREACHABLE"
                    } else {
                        "REFUSED "
                    };
                    self.print_host_line(host, &paint.red(label), &visible(&error.to_string()))?;
                    let details: Vec<String> = error.details().iter().map(|line| visible(line)).collect();
                    self.print_details(host, &details)?;
                    match error.hint() {
                        Some(hint) => self.print_host_line(host, &paint.cyan("hint:   "), &visible(&hint)),
                        None => Ok(()),
                    }
                }
            },
        }
    }

    fn finish(&mut self, tally: &Tally) -> io::Result<()> {
        self.live = None;
        self.flush_queued_lines()?;
        let mut plans = std::mem::take(&mut self.plans);
        plans.sort_by_key(|(host, _)| self.order.iter().position(|other| other == host));
        if let Some(sandbox) = &mut self.sandbox {
            plans.iter_mut().for_each(|(_, plan)| sandbox.take_unknowns(plan));
        }
        let verdicts = &self.overview.verdicts;
        self.messages.extend(list_messages(verdicts));
        let totals = format_summary(
            tally,
            !plans.is_empty(),
            verdicts.count_takeovers(),
            verdicts.count(HostState::Unhealthy),
        );
        match self.view {
            View::Changes => write_inspected_plans(&mut self.out, self.paint, &plans, verdicts, self.verbose)?,
            View::Status => write_status(
                &mut self.out,
                self.paint,
                &plans,
                &self.messages,
                verdicts,
                self.verbose,
            )?,
            View::Pending => {
                write_pending_refreshes(&mut self.out, self.paint, &plans)?;
                write_reasons(&mut self.out, self.paint, verdicts)?;
            }
            View::Orphans => write_orphans(&mut self.out, self.paint, &plans)?,
        }
        if let Some(sandbox) = self.sandbox.take() {
            let lines = sandbox.finish(self.paint, self.overview.is_complete());
            lines.iter().try_for_each(|line| self.write_line(line))?;
        }
        self.overview.write_text(&mut self.out, self.paint)?;
        let seconds = self.started.elapsed().as_secs_f64();
        let text = format!("{}: {totals}; {seconds:.2} s", self.command);
        writeln!(self.out, "{}", self.paint.bold(&text))?;
        self.out.flush()
    }
}

/// Formats the duration of a change as a suffix for its output line. Returns an empty string if the change took less
/// than a second.
fn format_duration_suffix(milliseconds: u64) -> String {
    match milliseconds {
        0..1000 => String::new(),
        _ => format!("  ({}.{} s)", milliseconds / 1000, milliseconds % 1000 / 100),
    }
}

/// Summarizes a run or a plan in one line. Zero counts are left out, except those of changed and unchanged resources.
pub(super) fn format_summary(tally: &Tally, is_plan: bool, takeovers: usize, unhealthy: usize) -> String {
    let noun = if tally.hosts == 1 { "host" } else { "hosts" };
    let (changed, refreshed) = match is_plan {
        true => ("to change", "to refresh"),
        false => ("changed", "refreshed"),
    };
    let mut parts = vec![format!(
        "{} {noun}: {} {changed}, {} unchanged",
        tally.hosts, tally.changed, tally.unchanged
    )];
    for (count, state) in [
        (takeovers, if takeovers == 1 { "takeover" } else { "takeovers" }),
        (tally.out_of_bounds, "not in the plan"),
        (tally.unknown, "unknown"),
        (tally.failed, "failed"),
        (tally.skipped, "skipped"),
        (tally.pruned, "removed"),
        (tally.released, "no longer managed"),
        (tally.refreshes, refreshed),
        (tally.pending, "awaiting refresh"),
        (tally.orphans, "orphaned"),
    ] {
        if count > 0 {
            parts.push(format!(", {count} {state}"));
        }
    }
    for (count, state) in [
        (unhealthy, "unhealthy"),
        (tally.hosts_damaged, "with corrupt state"),
        (tally.hosts_failed, "failed"),
        (tally.hosts_stopped, "stopped"),
        (tally.hosts_locked, "locked"),
        (tally.hosts_unreachable, "unreachable"),
    ] {
        if count > 0 {
            parts.push(format!("; hosts: {count} {state}"));
        }
    }
    let sent = tally.traffic.program + tally.traffic.messages;
    if sent > 0 {
        parts.push(format!("; {sent} bytes sent"));
    }
    if tally.traffic.program > 0 {
        parts.push(format!(" ({} for mesos-iac agents)", tally.traffic.program));
    }
    parts.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_messages_become_rarer() {
        let mut phase = Phase::new("packages".to_owned());
        assert_eq!(phase.take_due_progress_message(), None);
        phase.next_message = Duration::ZERO;
        assert_eq!(phase.take_due_progress_message().as_deref(), Some("packages (0 s)"));
        phase.started = Instant::now().checked_sub(Duration::from_secs(20)).unwrap();
        assert_eq!(phase.take_due_progress_message().as_deref(), Some("packages (20 s)"));
        assert_eq!(phase.take_due_progress_message(), None);
        assert!(phase.next_message >= Duration::from_secs(40));
    }
}
