//! Asks hosts for surveys, for `unmanaged` and `import hosts`.

use super::agents::select_agents;
use super::args::{CONNECTION, ConnectionArguments};
use super::commands::BootArguments;
use super::connection::{fleet_options, host_task, prepare_access};
use super::error::CliError;
use super::fresh_hosts::describe_fresh_host;
use super::history_source::ReadProblem;
use super::plan_file::kind_versions;
use super::selection::find_host;
use super::session::Session;
use crate::agent::{Hello, Mode, Question, Reply, Request, RunOptions, encode_requests};
use crate::collect::CollectTree as _;
use crate::fleet::{AgentPrograms, FleetEvent, FleetOptions, HostResult, HostTask, run_hosts_with_access};
use crate::model::{Catalog, DeclaredFacts, Facts};
use crate::survey::item::{Contents, Survey, SurveyRequest};
use crate::transport::SshThreadError;
use crate::words::{HostName, HumanDuration};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::mpsc::channel;

#[derive(Debug, clap::Args)]
pub(super) struct SurveyArguments {
    /// Time limit for the survey of one host
    #[arg(long, value_name = "TIME", default_value = "5m")]
    time_limit: HumanDuration,
    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
    /// Agent executable to upload instead of the default one. Repeat the option for each architecture
    #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':', help_heading = CONNECTION)]
    pub(super) agent: Vec<PathBuf>,
    /// Subtract a fresh host with the same packages, for clones and restored hosts; needs root
    #[arg(long, help_heading = FRESH_HOST)]
    pub(super) against_lab: bool,
    #[command(flatten, next_help_heading = FRESH_HOST)]
    boot: BootArguments,
}

const FRESH_HOST: &str = "Fresh host";

/// The answers of hosts.
#[derive(Default)]
pub(super) struct Surveys {
    pub(super) answers: BTreeMap<HostName, Survey>,
    pub(super) facts: BTreeMap<HostName, Facts>,
    pub(super) problems: BTreeSet<ReadProblem>,
}

/// Surveys the hosts of `catalogs`. With `--against-lab`, a first survey finds the packages for the fresh hosts.
pub(super) fn survey_hosts(
    session: &Session<'_>,
    catalogs: &[&Catalog],
    arguments: &SurveyArguments,
    (contents, lists_all): (Contents, bool),
) -> Result<Surveys, CliError> {
    if !arguments.against_lab && arguments.boot.has_image_options() {
        return Err(
            CliError::usage("cannot use `--image`, `--mount` or `--allow` without `--against-lab`")
                .with_hint("add `--against-lab`"),
        );
    }
    let kinds: BTreeSet<&str> = catalogs.iter().flat_map(|catalog| catalog.kinds()).collect_tree();
    let asker = Asker {
        session,
        arguments,
        agents: select_agents(session, &arguments.agent, &kinds)?,
    };
    let plain = SurveyRequest {
        limit_seconds: arguments.time_limit.0.as_secs().max(1),
        ..SurveyRequest::default()
    };
    let wanted = SurveyRequest {
        lists_all,
        contents,
        ..plain.clone()
    };
    let mut surveys = Surveys::default();
    if !arguments.against_lab {
        return asker.ask(catalogs, &wanted, &mut surveys).map(|()| surveys);
    }
    asker.ask(catalogs, &plain, &mut surveys)?;
    let (first, mut groups) = (
        std::mem::take(&mut surveys.answers),
        BTreeMap::<_, (_, Vec<&Catalog>)>::new(),
    );
    for catalog in catalogs {
        if let Some((survey, facts)) = first.get(&catalog.host).zip(surveys.facts.get(&catalog.host)) {
            let group = groups.entry((facts.os.to_string(), &survey.manual_packages));
            group.or_insert_with(|| (facts.os.clone(), Vec::new())).1.push(catalog);
        }
    }
    let agent = asker
        .agents
        .choose(None)
        .map_err(|error| CliError::failed(error.to_string()))?;
    for ((_, packages), (os, catalogs)) in groups {
        let describe = || describe_fresh_host(os, packages, &arguments.boot, agent.path());
        let request = SurveyRequest {
            fresh: Some(super::in_lab::run_outside_lab(describe)??),
            ..wanted.clone()
        };
        asker.ask(&catalogs, &request, &mut surveys)?;
    }
    Ok(surveys)
}

struct Asker<'a> {
    session: &'a Session<'a>,
    arguments: &'a SurveyArguments,
    agents: AgentPrograms,
}

impl Asker<'_> {
    fn ask(&self, catalogs: &[&Catalog], request: &SurveyRequest, surveys: &mut Surveys) -> Result<(), CliError> {
        let (environment, connection) = (self.session.terminal.environment, &self.arguments.connection);
        let (mut hosts, mut tasks) = (Vec::new(), Vec::new());
        for catalog in catalogs {
            let (host, _) = find_host(self.session, catalog.host.as_str())?;
            hosts.push(host);
            tasks.push(HostTask {
                requests: encode_survey(catalog, request)?,
                ..host_task(host, connection)
            });
        }
        let options = FleetOptions {
            agents: self.agents.clone(),
            ..fleet_options(environment, connection)
        };
        let (access, (events, received)) = (prepare_access(environment, connection, &hosts)?, channel());
        Ok(std::thread::scope(|scope| {
            let run = scope.spawn(move || run_hosts_with_access(tasks, &options, access, &events));
            received.iter().for_each(|event| surveys.add(event));
            run.join()
                .unwrap_or_else(|_| Err(SshThreadError::Panicked("without a message".into())))
        })?)
    }
}

fn encode_survey(catalog: &Catalog, request: &SurveyRequest) -> Result<Vec<u8>, CliError> {
    let hello = Hello::new(kind_versions(catalog), DeclaredFacts::default());
    let run = Request::Run {
        mode: Mode::Look,
        catalog: catalog.clone(),
        options: RunOptions::default(),
    };
    let question = Request::Ask(Question::Survey(Box::new(request.clone())));
    encode_requests(&[Request::Hello(hello), question, run])
        .map_err(|error| CliError::usage(format!("{}: cannot encode the request: {error}", catalog.host)))
}

impl Surveys {
    pub(super) fn add_problem(&mut self, host: HostName, error: &str, hint: &str) {
        self.problems.insert(ReadProblem {
            host,
            error: error.to_owned(),
            hint: Some(hint.to_owned()),
            is_unreachable: false,
        });
    }

    fn add(&mut self, event: FleetEvent) {
        match event {
            FleetEvent::HostWelcomed { host, facts } => drop(self.facts.insert(host, facts)),
            FleetEvent::HostReplied {
                host,
                reply: Reply::Survey(result),
            } => match result {
                Ok(survey) => drop(self.answers.insert(host, *survey)),
                Err(error) => {
                    let hint = match error.ends_with("timed out") {
                        true => "repair or unmount that path, or raise `--time-limit`",
                        false => "omit this host",
                    };
                    self.add_problem(host, &error, hint);
                }
            },
            FleetEvent::HostFinished {
                host,
                result: HostResult::Failed(error),
                ..
            } => {
                self.answers.remove(&host);
                self.problems.insert(ReadProblem::of(&host, &error));
            }
            _ => {}
        }
    }
}
