use crate::agent::{Hello, Mode, PROTOCOL, Request, RunOptions, encode_requests, kinds_digest};
use crate::cli::agents::select_agents;
use crate::cli::args::{ConnectionArguments, HostArgument, Selection};
use crate::cli::connection::{fleet_options, host_task, prepare_access};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::selection;
use crate::cli::session::Session;
use crate::cli::table::{self, Cell, Row};
use crate::fleet::{FleetEvent, FleetOptions, HostError, HostResult, HostTask, run_hosts_with_access};
use crate::model::{CATALOG_FORMAT, Catalog, DeclaredFacts, Facts};
use crate::transport::SshThreadError;
use crate::words::{HostName, visible};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::mpsc::channel;

/// Arguments of `facts`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct FactsArguments {
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    #[command(flatten)]
    pub(in crate::cli) connection: ConnectionArguments,
    /// Agent executable to upload instead of this program. Repeat the option for each architecture
    #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':')]
    pub(in crate::cli) agent: Vec<PathBuf>,
}

/// Runs `facts`: prints the facts that the hosts report, even if the definition declares different ones.
pub(in crate::cli) fn show_facts(session: &Session<'_>, arguments: &FactsArguments) -> Result<ExitCode, CliError> {
    let FactsArguments {
        selection: selected,
        connection,
        agent,
        ..
    } = arguments;
    let (mut tasks, mut hosts) = (Vec::new(), Vec::new());
    let mut names = Vec::new();
    for compiled in selection::select_compiled_hosts(session, selected.limit.as_deref())? {
        let (host, _) = selection::find_host(session, compiled.name().as_str())?;
        names.push(compiled.name().clone());
        hosts.push(host);
        tasks.push(HostTask {
            requests: encode_facts_requests(&compiled.catalog)?,
            ..host_task(host, connection)
        });
    }
    let options = FleetOptions {
        agents: select_agents(session, agent, &BTreeSet::new())?,
        ..fleet_options(session.terminal.environment, connection)
    };
    let access = prepare_access(session.terminal.environment, connection, &hosts)?;
    let mut facts = BTreeMap::<HostName, Facts>::new();
    let mut failed = BTreeMap::<HostName, HostError>::new();
    let (events, received) = channel();
    std::thread::scope(|scope| {
        let run = scope.spawn(move || run_hosts_with_access(tasks, &options, access, &events));
        for event in &received {
            match event {
                FleetEvent::HostWelcomed { host, facts: received } => drop(facts.insert(host, received)),
                FleetEvent::HostFinished {
                    host,
                    result: HostResult::Failed(error),
                    ..
                } => drop(failed.insert(host, error)),
                _ => {}
            }
        }
        run.join()
            .unwrap_or_else(|_| Err(SshThreadError::Panicked("without a message".into())))
    })?;
    let rows: Vec<Row> = names
        .iter()
        .filter_map(|host| Some(facts_row(host, facts.get(host)?)))
        .collect();
    table::write(&session.terminal, &rows)?;
    let mut verdict = Verdict::new();
    for (host, error) in &failed {
        let paint = session.terminal.environment.stderr_style();
        let hint = error
            .hint()
            .map(|hint| format!("\n  {} {}", paint.cyan("hint:"), visible(&hint)));
        let (label, grade) = match error.is_unreachable() {
            true => ("UNREACHABLE", Grade::Unreachable),
            false => ("REFUSED", Grade::Failed),
        };
        let error = visible(&error.to_string());
        Environment::print_to_stderr(&format!(
            "{host}  {} {error}{}\n",
            paint.red(label),
            hint.unwrap_or_default()
        ));
        verdict.add(grade);
    }
    Ok(verdict.exit(false))
}

/// Encodes the requests that ask a host for its facts. They contain an empty catalog, so the agent checks no resources.
fn encode_facts_requests(of: &Catalog) -> Result<Vec<u8>, CliError> {
    let catalog = Catalog {
        format: CATALOG_FORMAT,
        cluster: of.cluster.clone(),
        host: of.host.clone(),
        declared: DeclaredFacts::default(),
        entries: Vec::new(),
    };
    let requests = [
        Request::Hello(Hello {
            protocol: PROTOCOL,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            kinds_digest: kinds_digest([]),
            kinds: BTreeMap::new(),
            declared: DeclaredFacts::default(),
        }),
        Request::Run {
            mode: Mode::Look,
            catalog,
            options: RunOptions::default(),
        },
    ];
    encode_requests(&requests)
        .map_err(|error| CliError::usage(format!("{}: cannot encode the request: {error}", of.host)))
}

fn facts_row(host: &HostName, facts: &Facts) -> Row {
    Row(vec![
        ("host", Cell::text(host)),
        ("hostname", Cell::text(&facts.hostname)),
        ("os", Cell::text(&facts.os)),
        ("arch", Cell::text(&facts.arch)),
        ("init", Cell::text(&facts.init)),
        (
            "addresses",
            Cell::List(facts.addresses.iter().map(ToString::to_string).collect()),
        ),
    ])
}
