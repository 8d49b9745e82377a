//! Runs commands such as `plan` and `apply` on hosts or in sandboxes, and reports the results.

use super::agents::select_agents;
use super::args::{Format, TargetArguments};
use super::connection::{fleet_options, host_task, prepare_access};
use super::continuation::continuation_command;
use super::environment::Environment;
use super::error::CliError;
use super::exit_code::{Grade, Verdict};
use super::first_run::summary_of_apply;
use super::login_tests::prepare_login_tests;
use super::only;
use super::plan_file::{self, PlanFileUsage};
use super::run_origin::{describe_run, stamp};
use super::selection;
use super::session::Session;
use super::signals::stop_on_signals;
use crate::agent::exchange::{ExchangeRequest, encode_message};
use crate::agent::{
    Confirm, FrameError, Hello, Mode, Request, RunOptions, SecretValue, deflate_frames, encode_requests,
};
use crate::collect::CollectTree as _;
use crate::compile::CompiledHost;
use crate::converge::{Event, TurnOutcome, WaitReason};
use crate::coordinator::{Participant, Roster, RunSettings, Stages};
use crate::fleet::verdict::Verdicts;
use crate::fleet::{
    Access, FleetEvent, FleetOptions, HostError, HostResult, HostTask, LargeTexts, Mirrors, QueuedTask, SandboxRun,
    SecretError, Stop, Traffic, run_hosts_with_coordinator,
};
use crate::model::{Catalog, UnfitSecret};
use crate::plan::{Inspection, Plan, SavedPlan, lasting_text};
use crate::report::{
    Declared, JsonReporter, Overview, Reporter, RunReporter, SandboxSummary, Tally, View, record_planned_turn,
};
use crate::state::history::RunOrigin;
use crate::transport::SshThreadError;
use crate::words::{HostName, SecretSource, SecretText, escape_each_line, fold_names};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::channel;

pub(super) type Secrets = BTreeMap<SecretSource, SecretText>;

/// Number of bytes of encoded requests that wait for their hosts. Further requests are encoded when their host starts.
const MAX_QUEUED_BYTES: usize = 256 << 20;

/// Everything that is sent to the agent of a host.
struct AgentRequests {
    /// The encoded requests before `run`.
    opening: Vec<u8>,
    run: [Request; 1],
    texts: LargeTexts,
}

impl AgentRequests {
    fn encode(&self) -> Result<Vec<u8>, FrameError> {
        let run = deflate_frames(&encode_requests(&self.run)?, |text| self.texts.add(text))?;
        Ok([self.opening.clone(), run].concat())
    }
}

fn encoding_error(host: &HostName, error: &FrameError) -> CliError {
    CliError::usage(format!("{host}: cannot encode the catalog: {error}"))
}

/// Description of a run: the work to do on each host, and how to report the results.
pub(super) struct RunRequest<'f> {
    /// Name of the command, printed in the summary line.
    pub(super) command: &'static str,
    pub(super) mode: Mode,
    pub(super) options: RunOptions,
    pub(super) settings: RunSettings,
    pub(super) view: View,
    pub(super) plan: PlanFileUsage<'f>,
    /// True if the report should list the planned changes that a revert would keep.
    pub(super) list_irreversible: bool,
    /// Values of `--only` on the command line.
    pub(super) only: &'f [String],
}

impl RunRequest<'_> {
    /// Returns the values of `--only` from the command line or from the saved plan.
    pub(super) fn only_option_values(&self) -> &[String] {
        match &self.plan {
            PlanFileUsage::Obey(saved) if self.only.is_empty() => &saved.only,
            _ => self.only,
        }
    }
}

/// Runs the request on the hosts selected by `--limit` and reports the results.
pub(super) fn execute(
    session: &Session<'_>,
    target: &TargetArguments,
    request: RunRequest<'_>,
) -> Result<Verdict, CliError> {
    execute_and_observe(session, target, request, true, &mut |_| {})
}

/// Like [`execute`], but also passes each event to `observe`. Prints the report only if `prints` is set.
pub(super) fn execute_and_observe(
    session: &Session<'_>,
    target: &TargetArguments,
    mut request: RunRequest<'_>,
    prints: bool,
    observe: &mut dyn FnMut(&FleetEvent),
) -> Result<Verdict, CliError> {
    let limit = target.selection.limit.as_deref();
    let mut hosts = selection::select_compiled_hosts(session, limit)?;
    if let PlanFileUsage::Obey(saved) = &request.plan {
        plan_file::check_unchanged(saved, session)?;
        plan_file::retain_planned_hosts(saved, &mut hosts, limit)?;
    }
    request.settings.only = only::select_resources_for_run(session, &mut hosts, &request)?;
    let run = HostRun {
        session,
        target,
        hosts: &hosts,
        request: &request,
        secrets: &match request.settings.lacks_secrets {
            true => Secrets::new(),
            false => load_secrets(&hosts, request.mode)?,
        },
    };
    let stop = stop_on_interrupt(request.mode);
    let stop = match request.options.fail_fast {
        true => stop.fail_fast(),
        false => stop,
    };
    run.execute_and_observe(&stop, prints, observe)
}

/// Installs signal handlers and returns the `Stop` handle that they trigger. A read-only run gets no handlers, because
/// it is safe to kill.
pub(super) fn stop_on_interrupt(mode: Mode) -> Stop {
    let stop = Stop::new();
    if !mode.only_looks() && stop_on_signals(&stop).is_err() {
        Environment::print_to_stderr(
            "warning: cannot handle Ctrl-C: it ends this program at once, and each host stops after its current \
             resource\n",
        );
    }
    stop
}

/// Run that is ready to execute: its request, its target hosts, and the secrets of those hosts.
pub(super) struct HostRun<'r> {
    pub(super) session: &'r Session<'r>,
    pub(super) target: &'r TargetArguments,
    pub(super) hosts: &'r [&'r CompiledHost],
    pub(super) request: &'r RunRequest<'r>,
    pub(super) secrets: &'r Secrets,
}

/// All hosts of a run, with their secrets. Besides the hosts that the user selected, this includes the hosts that
/// provide values to them or share a rolling update with them.
struct HostsAndSecrets<'r> {
    roster: Roster<'r>,
    settings: RunSettings,
    secrets: Secrets,
    origin: Option<RunOrigin>,
    texts: LargeTexts,
}

impl HostRun<'_> {
    /// Runs the request, reports its progress and results, and saves the plan if requested.
    pub(super) fn execute(&self, stop: &Stop) -> Result<Verdict, CliError> {
        self.execute_and_observe(stop, true, &mut |_| {})
    }

    fn execute_and_observe(
        &self,
        stop: &Stop,
        prints: bool,
        observe: &mut dyn FnMut(&FleetEvent),
    ) -> Result<Verdict, CliError> {
        let hosts = self.collect_hosts_and_secrets()?;
        // Ask for the sudo password before the progress display starts, because the display would overwrite the prompt.
        let access = self.prepare_host_access(&hosts.roster)?;
        let mut output = match prints {
            true => RunOutput::new(self.session, self.hosts, self.request, self.sandbox_summary(&hosts)),
            false => RunOutput::default(),
        };
        let mut saved_plan = SavedPlan::new(self.session.cluster.name());
        saved_plan.only = self.request.only.to_vec();
        let declared = self
            .hosts
            .iter()
            .fold(Declared::new(), |all, host| all.host(host.name(), &host.provenance));
        self.run_in_stages(hosts, access, stop, &mut |event| {
            if let FleetEvent::HostFinished { host, result, .. } = &event
                && let HostResult::Planned(plan) = result
            {
                plan_file::add_host_plan(&mut saved_plan, self.session, host, plan);
                if let Some(note) = self.irreversible_changes_note(host, plan) {
                    observe(&note);
                    output.count_and_print(&note);
                }
            }
            if let Some(inspection) = self.report_unchecked_drains(&event) {
                observe(&inspection);
                output.count_and_print(&inspection);
            }
            record_planned_turn(&mut saved_plan.batches, &event);
            let event = declared.complete(event);
            observe(&event);
            output.count_and_print(&event);
        })?;

        saved_plan.inspections = output.verdicts.inspections_with_errors();
        let (mut verdict, written) = output.finish();
        if let PlanFileUsage::Write(file) = self.request.plan {
            saved_plan.stamp = Some(stamp().clone());
            plan_file::save(&saved_plan, file)?;
            Environment::print_to_stderr(&escape_each_line(&format!("plan saved to {}\n", file.display())));
        }
        if stop.is_requested() {
            verdict.add(Grade::Stopped);
        }
        if let Err(error) = written
            // A reader such as `head` may close the pipe early. That is not an error.
            && error.kind() != std::io::ErrorKind::BrokenPipe
        {
            verdict.add(Grade::Failed);
            self.print_output_error(error);
        }
        Ok(verdict)
    }

    /// Returns the summary that shortens the text of `apply` and `plan` in a sandbox.
    fn sandbox_summary(&self, all: &HostsAndSecrets<'_>) -> Option<SandboxSummary> {
        let directory = self
            .target
            .sandbox
            .as_ref()
            .filter(|_| !self.session.terminal.verbose)?;
        match self.request.command {
            "apply" => {
                let names: Vec<HostName> = self.hosts.iter().map(|host| host.name().clone()).collect();
                Some(summary_of_apply(
                    directory,
                    &names,
                    !all.secrets.is_empty(),
                    &Environment::arguments(),
                ))
            }
            "plan" => Some(SandboxSummary::default()),
            _ => None,
        }
    }

    /// Runs the request without any output and returns all events.
    pub(super) fn run_and_collect_events(&self) -> Result<Vec<FleetEvent>, CliError> {
        let mut events = Vec::new();
        let hosts = self.collect_hosts_and_secrets()?;
        self.run_on_hosts(
            &hosts,
            self.prepare_host_access(&hosts.roster)?,
            &Stop::new(),
            &mut |event| {
                events.push(event);
            },
        )?;
        Ok(events)
    }

    fn collect_hosts_and_secrets(&self) -> Result<HostsAndSecrets<'_>, CliError> {
        let request = self.request;
        let settings = RunSettings {
            plans_first: request.options.must_plan_first() || matches!(request.plan, PlanFileUsage::Obey(_)),
            ..request.settings.clone()
        };
        let roster = Roster::new(&self.session.compiled, self.hosts, request.mode, &settings);
        let extended = roster
            .participants
            .iter()
            .filter(|_| !settings.lacks_secrets)
            .filter(|host| host.extras.is_supporting || host.extras.turns.is_some());
        let catalogs: Vec<_> = extended.map(Participant::catalog_with_update_resources).collect();
        let secrets = load_additional_secrets(
            self.secrets.clone(),
            &catalogs.iter().map(AsRef::as_ref).collect::<Vec<_>>(),
        )?;
        let origin = describe_run(self.session.terminal.environment, request, &secrets);

        Ok(HostsAndSecrets {
            roster,
            settings,
            secrets,
            origin,
            texts: LargeTexts::default(),
        })
    }

    fn prepare_host_access(&self, roster: &Roster<'_>) -> Result<Access, CliError> {
        if self.target.sandbox.is_some() {
            return Ok(Access::default());
        }
        let mut hosts = Vec::new();
        for participant in &roster.participants {
            let (host, _) = selection::find_host(self.session, participant.name().as_str())?;
            hosts.push(host);
        }
        let mirrors = match self.request.mode {
            Mode::Apply => Mirrors::prepare(self.hosts.iter().map(|host| &host.catalog))?,
            _ => Mirrors::default(),
        };
        let (environment, connection) = (self.session.terminal.environment, &self.target.connection);
        let mut access = prepare_access(environment, connection, &hosts)?;
        if let Some(confirm) = &self.request.options.confirm {
            let selected = hosts
                .into_iter()
                .zip(&roster.participants)
                .filter(|(_, host)| !host.extras.is_supporting);
            let selected: Vec<_> = selected
                .map(|(host, participant)| (host, &*participant.catalog))
                .collect();
            access.login_tests = prepare_login_tests(environment, connection, &access, &selected, confirm.within.0)?;
        }
        Ok(Access { mirrors, ..access })
    }

    /// Runs one environment after the other, if they have an order.
    fn run_in_stages<'s>(
        &'s self,
        mut hosts: HostsAndSecrets<'s>,
        access: Access,
        stop: &Stop,
        on_event: &mut dyn FnMut(FleetEvent),
    ) -> Result<(), CliError> {
        let (session, mode) = (self.session, self.request.mode);
        let mut stages = Stages::new(&session.cluster, self.hosts, mode, hosts.settings.clone());
        if !stages.has_several() {
            return self.run_on_hosts(&hosts, access, stop, on_event);
        }

        while let Some(stage) = stages.take_next() {
            for (host, obstacle) in stage.blocked {
                on_event(FleetEvent::HostFinished {
                    host: host.clone(),
                    result: HostResult::Failed(HostError::Blocked {
                        environment: obstacle.environment,
                        host: obstacle.host,
                    }),
                    traffic: Traffic::default(),
                });
            }
            if stage.hosts.is_empty() {
                continue;
            }

            hosts.roster = Roster::new(&session.compiled, &stage.hosts, mode, &stage.settings);
            self.run_on_hosts(&hosts, access.clone(), stop, &mut |event| {
                match &event {
                    FleetEvent::Host { host, event } => stages.record_event(host, event),
                    FleetEvent::HostFinished {
                        host,
                        result: HostResult::Failed(_),
                        ..
                    } => stages.record_failure(host),
                    _ => {}
                }
                on_event(event);
            })?;
        }
        Ok(())
    }

    fn run_on_hosts(
        &self,
        hosts: &HostsAndSecrets<'_>,
        access: Access,
        stop: &Stop,
        on_event: &mut dyn FnMut(FleetEvent),
    ) -> Result<(), CliError> {
        let supporting: BTreeSet<HostName> = hosts
            .roster
            .supporting_hosts()
            .map(|host| host.name().clone())
            .collect_tree();
        let stop = &stop.clone().with_supporting_hosts(supporting.clone());
        let mut filter = SupportingHostFilter::default();
        let on_event = &mut |event: FleetEvent| match supporting.contains(event.host()) {
            true => filter.filter_event(event).into_iter().for_each(&mut *on_event),
            false => on_event(event),
        };
        let Some(directory) = &self.target.sandbox else {
            return self.run_over_ssh(hosts, access, stop, on_event);
        };
        let participants = hosts.roster.participants.iter();
        let run = SandboxRun {
            directory,
            mode: self.request.mode,
            options: participants
                .map(|host| (host.name(), self.options_for_host(host)))
                .collect_tree(),
            secrets: &hosts.secrets,
            origin: hosts.origin.as_ref(),
            stop,
        };
        run.execute(&hosts.roster, on_event);
        Ok(())
    }

    fn run_over_ssh(
        &self,
        hosts: &HostsAndSecrets<'_>,
        access: Access,
        stop: &Stop,
        on_event: &mut dyn FnMut(FleetEvent),
    ) -> Result<(), CliError> {
        let participants = &hosts.roster.participants;
        let catalogs: Vec<_> = participants
            .iter()
            .map(Participant::catalog_with_update_resources)
            .collect();
        let kinds: BTreeSet<&str> = catalogs.iter().flat_map(|catalog| catalog.kinds()).collect_tree();
        let options = FleetOptions {
            agents: select_agents(self.session, &self.target.agent, &kinds)?,
            stop: stop.clone(),
            ..fleet_options(self.session.terminal.environment, &self.target.connection)
        };
        let (mut tasks, mut queued_bytes) = (Vec::new(), 0);
        for host in participants {
            tasks.push(self.build_ssh_task(host, hosts, &access, &mut queued_bytes)?);
        }
        // A host stays connected while it waits for other hosts, so there can be more connections than `--parallel`.
        crate::os::allow_connections(participants.iter().filter(|host| host.has_coordination_data()).count());
        let coordinator = hosts.roster.build_coordinator(options.parallel);
        let access = Access {
            texts: hosts.texts.clone(),
            ..access
        };
        let (events, received) = channel();
        std::thread::scope(|scope| {
            let run = scope.spawn(move || run_hosts_with_coordinator(tasks, coordinator, &options, access, &events));
            received.iter().for_each(on_event);
            run.join()
                .unwrap_or_else(|_| Err(SshThreadError::Panicked("without a message".into())))
        })?;
        Ok(())
    }

    fn build_ssh_task(
        &self,
        participant: &Participant<'_>,
        hosts: &HostsAndSecrets<'_>,
        access: &Access,
        queued_bytes: &mut usize,
    ) -> Result<QueuedTask, CliError> {
        let (host, _) = selection::find_host(self.session, participant.name().as_str())?;
        let test = self
            .request
            .options
            .confirm
            .as_ref()
            .zip(access.login_tests.get(host.name()));
        let confirm = test.map(|(confirm, test)| Confirm {
            within: confirm.within,
            logins: test.logins(),
        });
        let run = self.agent_requests(participant, hosts, confirm)?;

        // Encode every request now, so that one that is too large stops the run before it reaches a host.
        let mut task = HostTask {
            requests: run
                .encode()
                .map_err(|error| encoding_error(participant.name(), &error))?,
            ..host_task(host, &self.target.connection)
        };
        *queued_bytes += task.requests.len();
        if *queued_bytes <= MAX_QUEUED_BYTES {
            return Ok(task.into());
        }
        task.requests = Vec::new();
        // The requests have been encoded before, so this cannot fail.
        let complete = move |task: &mut HostTask| task.requests = run.encode().unwrap_or_default();
        Ok(QueuedTask {
            task,
            complete: Some(Box::new(complete)),
        })
    }

    fn agent_requests(
        &self,
        host: &Participant<'_>,
        hosts: &HostsAndSecrets<'_>,
        confirm: Option<Confirm>,
    ) -> Result<AgentRequests, CliError> {
        let catalog = &*host.catalog;
        let resources = host.catalog_with_update_resources();
        let kinds = plan_file::kind_versions(&resources);
        // A host receives only the secrets that its own catalog uses.
        let used = if hosts.secrets.is_empty() {
            BTreeSet::new()
        } else {
            resources.secrets()?
        };
        let secrets = used.into_iter().filter_map(|source| {
            let base64 = BASE64.encode(hosts.secrets.get(&source)?.expose());
            Some(SecretValue { source, base64 })
        });
        let hello = Hello::new(kinds, catalog.declared.clone());
        let mut opening = vec![Request::Hello(hello), Request::Secrets(secrets.collect())];
        opening.extend(hosts.origin.clone().map(Request::Origin));
        let extras = match confirm.is_none() && !host.has_coordination_data() {
            true => Ok(Vec::new()),
            false => encode_message(&ExchangeRequest::Open(Box::new(host.extras.clone()))),
        };
        let run = Request::Run {
            mode: self.request.mode,
            catalog: catalog.clone(),
            options: RunOptions {
                confirm,
                ..self.options_for_host(host)
            },
        };
        let opening = extras.and_then(|extras| Ok([encode_requests(&opening)?, extras].concat()));
        Ok(AgentRequests {
            opening: opening.map_err(|error| encoding_error(&catalog.host, &error))?,
            run: [run],
            texts: hosts.texts.clone(),
        })
    }

    /// Returns the run options of one host, including the saved plan that limits its changes.
    fn options_for_host(&self, host: &Participant<'_>) -> RunOptions {
        let who = self.session.terminal.environment.user_at_machine();
        if host.extras.is_supporting {
            return RunOptions {
                who,
                leaves_state: true,
                ..RunOptions::default()
            };
        }
        RunOptions {
            who,
            bounds: self.request.plan.saved_plan_for(host.name()),
            confirm: None,
            ..self.request.options.clone()
        }
    }

    /// Returns a note listing the planned changes that a revert would keep. Returns `None` unless
    /// `list_irreversible` is set.
    fn irreversible_changes_note(&self, host: &HostName, plan: &Plan) -> Option<FleetEvent> {
        if !self.request.list_irreversible {
            return None;
        }
        let compiled = self.hosts.iter().find(|compiled| compiled.name() == host)?;
        Some(FleetEvent::Host {
            host: host.clone(),
            event: Event::Noted(lasting_text(&compiled.catalog, plan)?),
        })
    }

    /// Returns an event that names the possible drains of a host, if `event` leaves the host without a plan.
    fn report_unchecked_drains(&self, event: &FleetEvent) -> Option<FleetEvent> {
        let FleetEvent::HostFinished {
            host,
            result: HostResult::Failed(_),
            ..
        } = event
        else {
            return None;
        };
        let drains = &self.session.compiled.updates.get(host)?.drains;
        let inspection = Inspection {
            unchecked_drains: drains.iter().map(|rule| rule.target.host.clone()).collect_tree(),
            ..Inspection::default()
        };
        (self.request.mode == Mode::Plan && !inspection.is_empty()).then(|| FleetEvent::Host {
            host: host.clone(),
            event: Event::Inspected(Box::new(inspection)),
        })
    }

    fn print_output_error(&self, error: std::io::Error) {
        let hint = match self.request.mode {
            Mode::Plan | Mode::Orphans | Mode::Look => "no host was changed; write the output to another file or disk",
            Mode::Apply | Mode::Forget => "the run was completed on all hosts; `plan` lists any remaining changes",
        };
        let error = CliError::from(error).with_hint(hint);
        Environment::print_to_stderr(&error.render(self.session.terminal.environment.stderr_style()));
    }
}

/// Filter that hides most events of supporting hosts. These hosts take part in the run only because a host that the
/// user selected needs them. They affect neither the totals nor the exit code.
#[derive(Default)]
struct SupportingHostFilter {
    /// Supporting hosts that are waiting for a health check to pass. The filter shows these waits, because they delay
    /// the update of the selected hosts.
    checking: BTreeSet<HostName>,
}

impl SupportingHostFilter {
    fn filter_event(&mut self, event: FleetEvent) -> Option<FleetEvent> {
        match event {
            FleetEvent::HostStarted { host } => Some(FleetEvent::Host {
                host,
                event: Event::Supporting,
            }),
            FleetEvent::HostFinished {
                host,
                result: HostResult::Failed(error),
                ..
            } if !error.is_stopped() => {
                let hint = error.hint().map(|hint| format!("; {hint}")).unwrap_or_default();
                let event = Event::Noted(format!("cannot support the selected hosts: {error}{hint}"));
                Some(FleetEvent::Host { host, event })
            }
            FleetEvent::Host { host, event } => self
                .should_show(&host, &event)
                .then_some(FleetEvent::Host { host, event }),
            _ => None,
        }
    }

    fn should_show(&mut self, host: &HostName, event: &Event) -> bool {
        match event {
            Event::Noted(_) | Event::DrainStarted(_) | Event::DrainFinished(_) => true,
            Event::Waiting(wait) if matches!(wait.reason, WaitReason::HealthCheck(_)) => {
                self.checking.insert(host.clone())
            }
            Event::Resumed => self.checking.remove(host),
            _ => false,
        }
    }
}

/// Prints the events of a run and counts them for the exit code.
#[derive(Default)]
pub(super) struct RunOutput {
    reporter: Option<Box<dyn Reporter>>,
    tally: Tally,
    verdicts: Verdicts,
    /// Hosts whose rolling update was paused on request.
    paused: BTreeSet<HostName>,
    has_failed_turn: bool,
    write_error: Option<std::io::Error>,
}

impl RunOutput {
    pub(super) fn new(
        session: &Session<'_>,
        hosts: &[&CompiledHost],
        request: &RunRequest<'_>,
        sandbox: Option<SandboxSummary>,
    ) -> Self {
        let names: Vec<HostName> = hosts.iter().map(|host| host.name().clone()).collect();
        Self {
            reporter: Some(create_reporter(session, &names, request, sandbox)),
            ..Self::default()
        }
    }

    pub(super) fn count_and_print(&mut self, event: &FleetEvent) {
        self.tally.count(event);
        self.verdicts.record(event);
        if let FleetEvent::Host {
            host,
            event: Event::TurnFinished(result),
        } = event
        {
            match result.outcome {
                TurnOutcome::Healthy => {}
                TurnOutcome::Paused => drop(self.paused.insert(host.clone())),
                TurnOutcome::Failed(_) | TurnOutcome::Stopped(_) => self.has_failed_turn = true,
            }
        }
        if let FleetEvent::HostFinished {
            host,
            result: HostResult::Failed(HostError::Blocked { host: earlier, .. }),
            ..
        } = event
            && self.paused.contains(earlier)
        {
            self.paused.insert(host.clone());
        }
        // A write error must not stop the run. Store the error for `finish` to return, and write no further events.
        if let (None, Some(reporter)) = (&self.write_error, &mut self.reporter) {
            self.write_error = reporter.take(event).err();
        }
    }

    /// Prints the summary. Returns the verdict and the first write error.
    pub(super) fn finish(mut self) -> (Verdict, std::io::Result<()>) {
        // An unhealthy host does not fail a plan, or `plan -o FILE && apply FILE` could not repair it.
        self.tally.hosts_unknown += self.verdicts.count_without_differences();
        let written = match self.write_error {
            Some(error) => Err(error),
            None => self
                .reporter
                .map_or(Ok(()), |mut reporter| reporter.finish(&self.tally)),
        };
        self.tally.hosts_stopped = self.tally.hosts_stopped.saturating_sub(self.paused.len());
        let mut verdict = verdict_from_tally(&self.tally);
        if self.has_failed_turn {
            verdict.add(Grade::Failed);
        }
        if !self.paused.is_empty() {
            verdict.mark_paused();
        }
        (verdict, written)
    }
}

fn create_reporter(
    session: &Session<'_>,
    names: &[HostName],
    request: &RunRequest<'_>,
    sandbox: Option<SandboxSummary>,
) -> Box<dyn Reporter> {
    let out = std::io::LineWriter::new(std::io::stdout());
    let command = (request.command == "apply").then(|| continuation_command(&Environment::arguments()));
    let overview = Overview::new(request.only_option_values().to_vec(), command);
    match session.terminal.format {
        Format::Json => Box::new(JsonReporter::new(out, request.command).with_overview(overview)),
        Format::Human => {
            let progress = Environment::shows_progress();
            let paint = session.terminal.stdout_style();
            let reporter = RunReporter::new(out, paint, names, session.terminal.verbose, request.command, progress);
            Box::new(
                reporter
                    .showing(request.view)
                    .with_overview(overview)
                    .with_sandbox(sandbox),
            )
        }
    }
}

fn verdict_from_tally(tally: &Tally) -> Verdict {
    let mut verdict = Verdict::new();
    for (grade, hosts) in [
        (Grade::Changed, tally.hosts_changed + tally.hosts_unknown),
        (Grade::Locked, tally.hosts_locked),
        // Hosts that stopped early count as failed, because their run is incomplete.
        (Grade::Failed, tally.hosts_failed + tally.hosts_stopped),
        (Grade::Failed, tally.hosts_damaged),
        (Grade::Unreachable, tally.hosts_unreachable),
    ] {
        if hosts > 0 {
            verdict.add(grade);
        }
    }
    verdict
}

/// Reads the secrets that the hosts use. Returns an empty map if the mode needs no secrets.
///
/// # Errors
/// A secret is missing, or its value is invalid where it is used.
pub(super) fn load_secrets(hosts: &[&CompiledHost], mode: Mode) -> Result<Secrets, CliError> {
    let hosts = hosts.iter().filter(|_| mode.needs_secrets());
    load_additional_secrets(Secrets::new(), &hosts.map(|host| &host.catalog).collect::<Vec<_>>())
}

/// Reads the secrets that the catalogs use, skipping those already in `secrets`. Returns `secrets` with the new values
/// added.
pub(super) fn load_additional_secrets(mut secrets: Secrets, catalogs: &[&Catalog]) -> Result<Secrets, CliError> {
    let mut sources = BTreeSet::new();
    for catalog in catalogs {
        sources.extend(catalog.secrets()?);
    }
    sources.retain(|source| !secrets.contains_key(source));
    if sources.is_empty() && !secrets.is_empty() {
        return check_secret_values(catalogs, &secrets).map(|()| secrets);
    }
    match super::in_lab::run_outside_lab(|| super::secret_access::read_secrets(&sources))? {
        Ok(values) => {
            secrets.extend(values);
            if !secrets.is_empty() {
                check_secret_values(catalogs, &secrets)?;
            }
            Ok(secrets)
        }
        Err(errors) => Err(errors
            .into_iter()
            .map(|error| missing_secret_error(error, catalogs))
            .reduce(CliError::combine_with)
            .unwrap_or_else(|| CliError::usage("cannot read secrets"))),
    }
}

/// Checks that each secret fits the format in which the resources write it. For example, a secret that is written as a
/// single word must not contain spaces.
fn check_secret_values(catalogs: &[&Catalog], secrets: &Secrets) -> Result<(), CliError> {
    let mut invalid = BTreeMap::<UnfitSecret, SecretUsers<'_>>::new();
    for catalog in catalogs.iter().filter(|_| !secrets.is_empty()) {
        for (id, error) in catalog.unfit_secrets(secrets)? {
            let users = invalid.entry(error).or_default();
            users.entry(id.to_string()).or_default().push(&catalog.host);
        }
    }
    let errors = invalid
        .into_iter()
        .map(|(error, users)| add_secret_users_to_error(error.into(), users));
    errors.reduce(CliError::combine_with).map_or(Ok(()), Err)
}

/// Resources that use a secret. Maps each resource ID to the hosts that declare the resource.
type SecretUsers<'h> = BTreeMap<String, Vec<&'h HostName>>;

fn missing_secret_error(error: SecretError, catalogs: &[&Catalog]) -> CliError {
    let mut users = SecretUsers::new();
    for catalog in catalogs {
        for id in catalog.users_of(&error.secret).unwrap_or_default() {
            users.entry(id.to_string()).or_default().push(&catalog.host);
        }
    }
    add_secret_users_to_error(error.into(), users)
}

fn add_secret_users_to_error(error: CliError, users: SecretUsers<'_>) -> CliError {
    let lines: Vec<String> = users
        .into_iter()
        .map(|(id, hosts)| format!("needed by {id} on {}", fold_names(hosts)))
        .collect();
    error.with_details(&lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::exit_code;
    use crate::kinds::file;
    use crate::model::{Cluster, FormedSecret, SecretForm, host};
    use crate::report::Paint;
    use crate::words::Secret;
    use mesos_iac_macros::Role;

    #[derive(Role, Clone)]
    #[role(name = "login")]
    #[resource(file("/etc/login").content(login_secret()))]
    #[resource(file("/etc/login.json").content(SecretForm::Json.of(&Secret::from_env("LOGIN"))))]
    struct Login;

    fn login_secret() -> FormedSecret {
        SecretForm::Word.of(&Secret::from_env("LOGIN"))
    }

    #[test]
    fn secret_error_shows_resources_but_not_value() {
        let cluster = Cluster::new("x")
            .hosts(host("a").role(Login))
            .hosts(host("b").role(Login));
        let compiled = cluster.build().unwrap().compile().unwrap();
        let catalogs: Vec<&Catalog> = compiled.hosts.iter().map(|host| &host.catalog).collect();
        let with = |value: &str| {
            let source = SecretSource::Environment("LOGIN".into());
            check_secret_values(&catalogs, &BTreeMap::from([(source, SecretText::new(value.into()))]))
        };
        assert!(with("hunter\"2").is_ok());
        let message = with("hunter 2").unwrap_err().render(Paint::plain());
        assert_eq!(
            message,
            "error: cannot write the secret env:LOGIN as a word: expected one word without white space or control \
             characters; choose another value\n  needed by file[/etc/login] on a,b\n"
        );
    }

    #[test]
    fn unknown_changes_count_as_changes() {
        let tally = Tally {
            hosts: 1,
            hosts_unknown: 1,
            ..Tally::default()
        };
        let verdict = verdict_from_tally(&tally);
        assert_eq!(
            (verdict.status(true), verdict.status(false)),
            (exit_code::CHANGED, exit_code::SUCCESS)
        );
    }
}
