use super::error::HostError;
use super::event::{FleetEvent, HostResult, Traffic};
use super::stop::Stop;
use crate::agent::{Mode, Recording, RunContext, RunOptions, execute_run};
use crate::collect::CollectTree as _;
use crate::converge::Event;
use crate::coordinator::{HostContext, Progress, Roster, RunSettings, run_in_process};
use crate::model::Catalog;
use crate::state::history::RunOrigin;
use crate::system::Sandbox;
use crate::words::{HostName, SecretSource, SecretText};
use std::collections::BTreeMap;
use std::path::Path;

/// Plans or applies the catalogs one at a time, each in a sandbox below `directory`. Emits the same events as a run
/// over SSH. Needs neither hosts nor root privileges.
pub fn run_sandboxes(
    catalogs: &[Catalog],
    directory: &Path,
    mode: Mode,
    options: &dyn Fn(&Catalog) -> RunOptions,
    secrets: &BTreeMap<SecretSource, SecretText>,
    stop: &Stop,
    emit: &mut dyn FnMut(FleetEvent),
) {
    let options: BTreeMap<_, _> = catalogs
        .iter()
        .map(|catalog| (&catalog.host, options(catalog)))
        .collect_tree();
    let settings = RunSettings {
        plans_first: options.values().any(RunOptions::must_plan_first),
        ..RunSettings::default()
    };
    let run = SandboxRun {
        directory,
        mode,
        options,
        secrets,
        origin: None,
        stop,
    };
    run.execute(&Roster::from_catalogs(catalogs, mode, &settings), emit);
}

/// A run that uses a sandbox below `directory` in place of each host.
pub(crate) struct SandboxRun<'r> {
    pub(crate) directory: &'r Path,
    pub(crate) mode: Mode,
    /// Options of each host in the roster.
    pub(crate) options: BTreeMap<&'r HostName, RunOptions>,
    pub(crate) secrets: &'r BTreeMap<SecretSource, SecretText>,
    pub(crate) origin: Option<&'r RunOrigin>,
    pub(crate) stop: &'r Stop,
}

impl SandboxRun<'_> {
    pub(crate) fn execute(&self, roster: &Roster<'_>, emit: &mut dyn FnMut(FleetEvent)) {
        run_in_process(
            roster,
            1,
            || self.stop.create_sandbox_control(),
            |host, emit| self.run_host(host, emit),
            |host, progress| emit(self.record_and_convert_progress(host.clone(), progress)),
        );
    }

    fn record_and_convert_progress(
        &self,
        host: HostName,
        progress: Progress<Result<HostResult, HostError>>,
    ) -> FleetEvent {
        match progress {
            Progress::Started => FleetEvent::HostStarted { host },
            Progress::Event(event) => FleetEvent::Host { host, event },
            Progress::Finished(result) => {
                let (result, traffic) = (result.unwrap_or_else(HostResult::Failed), Traffic::default());
                self.stop.record_host_result(&host, &result);
                FleetEvent::HostFinished { host, result, traffic }
            }
        }
    }

    fn run_host(&self, host: &HostContext<'_>, emit: &mut dyn FnMut(Event)) -> Result<HostResult, HostError> {
        self.stop.check_not_stopped()?;
        let catalog = &*host.participant.catalog;
        let options = &self.options[&catalog.host];
        let is_writable = !self.mode.only_looks() && !host.participant.is_read_only();
        let sandbox = Sandbox::open(self.directory, catalog, is_writable)?.with_secrets(self.secrets.clone());
        let state = sandbox.state_directory();
        let secrets = (is_writable && !self.secrets.is_empty()).then(|| {
            host.participant
                .catalog_with_update_resources()
                .secrets()
                .unwrap_or_default()
        });
        let context = RunContext {
            system: &sandbox,
            state: Some(&*state).filter(|_| !options.leaves_state || host.exchange.extras().is_supporting_update()),
            memory: None,
            recording: Some(Recording {
                state: &state,
                origin: self.origin,
                secrets: secrets.iter().flatten().map(ToString::to_string).collect_tree(),
            }),
            machine: None,
            exchange: &host.exchange,
        };
        let mut result = None;
        let emit = &mut |event| match event {
            Event::Planned(plan) => result = Some(HostResult::Planned(plan)),
            event => {
                if let Event::RunFinished(summary) = &event {
                    result = Some(HostResult::Converged(*summary));
                }
                emit(event);
            }
        };
        execute_run(context, self.mode, catalog, options, host.control.clone(), emit).map_err(HostError::Refused)?;
        if is_writable {
            sandbox.save()?;
        }
        result.ok_or_else(|| HostError::Lost("the run ended without a result".into()))
    }
}
