//! Reads the histories of hosts, sandboxes or a store. This needs neither secrets nor a definition that compiles.

use super::agents::select_agents;
use super::args::TargetArguments;
use super::connection::{fleet_options, host_task, prepare_access};
use super::environment::Environment;
use super::error::CliError;
use super::exit_code::{Grade, Verdict};
use super::selection::matching_hosts;
use super::session::{OutputSettings, Session};
use super::store_source::StoreSource;
use crate::agent::{Hello, Mode, Question, Reply, Request, RunOptions, encode_requests};
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::fleet::{FleetEvent, FleetOptions, HostError, HostResult, HostTask, run_hosts_with_access};
use crate::lint::Findings;
use crate::model::{CATALOG_FORMAT, Catalog, Cluster, DeclaredFacts, Host};
use crate::pull::reader::runs::read_runs;
use crate::report::Detail;
use crate::report::history::{Timeline, format_stored_problems};
use crate::state::history::{HistoryDirectory, HistoryItem, HistoryQuery, RunFilter};
use crate::system::Sandbox;
use crate::transport::SshThreadError;
use crate::words::{HostName, visible};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::ExitCode;
use std::sync::mpsc::channel;

const STORE_HINT: &str = "the readable records are listed; without `--from`, `history` reads the copies on named hosts";

/// A reason why the answer of a host is missing or incomplete.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct ReadProblem {
    pub(super) host: HostName,
    pub(super) error: String,
    pub(super) hint: Option<String>,
    pub(super) is_unreachable: bool,
}

impl ReadProblem {
    pub(super) fn of(host: &HostName, error: &HostError) -> Self {
        Self {
            host: host.clone(),
            error: error.to_string(),
            hint: error.hint(),
            is_unreachable: error.is_unreachable(),
        }
    }
}

/// Passes the runs or secrets of the selected hosts to `on_item`. Returns the problems, sorted by host.
pub(super) fn read_histories(
    terminal: OutputSettings<'_>,
    cluster: Cluster,
    target: &TargetArguments,
    query: &HistoryQuery,
    on_item: &mut dyn FnMut(&HostName, HistoryItem),
) -> Result<BTreeSet<ReadProblem>, CliError> {
    let session = &Session {
        cluster,
        compiled: Compiled::empty(),
        findings: Findings::default(),
        terminal,
    };
    let hosts = matching_hosts(&session.cluster, target.selection.limit.as_deref())?;
    let mut reader = Reader {
        session,
        query,
        on_item,
        problems: BTreeSet::new(),
    };
    match &target.sandbox {
        Some(directory) => reader.read_sandboxes(&hosts, directory)?,
        None => reader.read_hosts(&hosts, target)?,
    }
    Ok(reader.problems)
}

/// Adds the runs in a store to `timeline`. Returns the problems, sorted by host.
pub(super) fn read_stored_runs(
    source: &StoreSource,
    filter: &RunFilter,
    timeline: &mut Timeline,
) -> Result<BTreeSet<ReadProblem>, CliError> {
    let StoreSource { reader, keys, scope } = source;
    // A wrong or emptied store must not pass for an empty history.
    reader.head()?;
    if !scope.unenrolled.is_empty() {
        Environment::print_to_stderr(&format!(
            "warning: not enrolled, so not listed: {}\n",
            timeline.detail.format_names(&scope.unenrolled)
        ));
    }
    let problems = read_runs(reader, keys, scope, filter, &mut |host, record| {
        timeline.add(host, record);
        timeline.has_older_runs
    })?;
    if scope.is_whole && filter.resources.is_empty() {
        let decisions = reader.decisions()?.into_iter();
        (decisions.filter(|origin| filter.matches_origin(origin))).for_each(|origin| timeline.add_decision(origin));
    }
    let problem = |(host, error)| ReadProblem {
        host,
        error,
        hint: Some(STORE_HINT.to_owned()),
        is_unreachable: false,
    };
    Ok(problems.into_iter().map(problem).collect_tree())
}

/// Prints the problems of [`read_stored_runs`] to standard error, and returns the exit code.
pub(super) fn report_stored_problems(terminal: OutputSettings<'_>, problems: &[(&HostName, &str)]) -> ExitCode {
    let (paint, mut verdict) = (terminal.environment.stderr_style(), Verdict::new());
    if !problems.is_empty() {
        verdict.add(Grade::Failed);
        let lines = format_stored_problems(problems, paint, Detail::new(terminal.verbose));
        Environment::print_to_stderr(&format!("{lines}{} {STORE_HINT}\n", paint.cyan("hint:")));
    }
    verdict.exit(false)
}

/// Prints the problems to standard error, and returns the exit code.
pub(super) fn report_problems(terminal: OutputSettings<'_>, problems: &BTreeSet<ReadProblem>) -> ExitCode {
    print_problems(terminal, problems).exit(false)
}

pub(super) fn print_problems(terminal: OutputSettings<'_>, problems: &BTreeSet<ReadProblem>) -> Verdict {
    let (paint, mut verdict) = (terminal.environment.stderr_style(), Verdict::new());
    for problem in problems {
        let (label, grade) = match problem.is_unreachable {
            true => ("UNREACHABLE", Grade::Unreachable),
            false => ("FAILED", Grade::Failed),
        };
        verdict.add(grade);
        Environment::print_to_stderr(&format!(
            "{}  {} {}\n",
            problem.host,
            paint.red(label),
            visible(&problem.error)
        ));
        if let Some(hint) = &problem.hint {
            Environment::print_to_stderr(&format!("  {} {}\n", paint.cyan("hint:"), visible(hint)));
        }
    }
    verdict
}

struct Reader<'r> {
    session: &'r Session<'r>,
    query: &'r HistoryQuery,
    on_item: &'r mut dyn FnMut(&HostName, HistoryItem),
    problems: BTreeSet<ReadProblem>,
}

impl Reader<'_> {
    fn read_sandboxes(&mut self, hosts: &[&Host], directory: &Path) -> Result<(), CliError> {
        if let Err(error) = std::fs::read_dir(directory) {
            let message = format!("cannot read the sandbox {}: {error}", directory.display());
            return Err(CliError::usage(message).with_hint("pass the directory of an earlier `apply --sandbox`"));
        }
        for host in hosts {
            match Sandbox::open(directory, &self.empty_catalog(host), false) {
                Ok(sandbox) => {
                    let items = HistoryDirectory::new(&sandbox.state_directory(), false).read(self.query);
                    items.into_iter().for_each(|item| self.add_item(host.name(), item));
                }
                Err(error) => self.add_failure(host.name(), &error.into()),
            }
        }
        Ok(())
    }

    fn read_hosts(&mut self, hosts: &[&Host], target: &TargetArguments) -> Result<(), CliError> {
        let (environment, connection) = (self.session.terminal.environment, &target.connection);
        let mut tasks = Vec::new();
        for host in hosts {
            tasks.push(HostTask {
                requests: self.encode_query(host)?,
                ..host_task(host, connection)
            });
        }
        let options = FleetOptions {
            agents: select_agents(self.session, &target.agent, &BTreeSet::new())?,
            ..fleet_options(environment, connection)
        };
        let access = prepare_access(environment, connection, hosts)?;
        let (events, received) = channel();
        std::thread::scope(|scope| {
            let run = scope.spawn(move || run_hosts_with_access(tasks, &options, access, &events));
            received.iter().for_each(|event| self.add_event(event));
            run.join()
                .unwrap_or_else(|_| Err(SshThreadError::Panicked("without a message".into())))
        })?;
        Ok(())
    }

    fn add_event(&mut self, event: FleetEvent) {
        match event {
            FleetEvent::HostReplied {
                host,
                reply: Reply::History(item),
            } => self.add_item(&host, *item),
            FleetEvent::HostFinished {
                host,
                result: HostResult::Failed(error),
                ..
            } => self.add_failure(&host, &error),
            _ => {}
        }
    }

    fn add_item(&mut self, host: &HostName, item: HistoryItem) {
        match item {
            HistoryItem::Damage(error) => {
                self.add_problem(host, &error, "the readable records are listed; runs are not affected");
            }
            item => (self.on_item)(host, item),
        }
    }

    fn add_problem(&mut self, host: &HostName, error: &str, hint: &str) {
        self.problems.insert(ReadProblem {
            host: host.clone(),
            error: error.to_owned(),
            hint: Some(hint.to_owned()),
            is_unreachable: false,
        });
    }

    fn add_failure(&mut self, host: &HostName, error: &HostError) {
        self.problems.insert(ReadProblem::of(host, error));
    }

    fn empty_catalog(&self, host: &Host) -> Catalog {
        Catalog {
            roles: BTreeMap::new(),
            format: CATALOG_FORMAT,
            cluster: self.session.cluster.name().to_owned(),
            host: host.name().clone(),
            declared: DeclaredFacts::default(),
            entries: Vec::new(),
        }
    }

    fn encode_query(&self, host: &Host) -> Result<Vec<u8>, CliError> {
        let hello = Hello::new(BTreeMap::new(), DeclaredFacts::default());
        let run = Request::Run {
            mode: Mode::Look,
            catalog: self.empty_catalog(host),
            options: RunOptions::default(),
        };
        let question = Request::Ask(Question::History(self.query.clone()));
        encode_requests(&[Request::Hello(hello), question, run])
            .map_err(|error| CliError::usage(format!("{}: cannot encode the request: {error}", host.name())))
    }
}
