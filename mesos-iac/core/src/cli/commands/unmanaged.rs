use crate::cli::args::{Format, HostArgument, Selection};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::history_source::print_problems;
use crate::cli::metrics_file;
use crate::cli::run_origin::stamp;
use crate::cli::selection::select_compiled_hosts;
use crate::cli::session::Session;
use crate::cli::store_access::StoreArguments;
use crate::cli::store_source::StoreSource;
use crate::cli::surveys::{SurveyArguments, Surveys, survey_hosts};
use crate::collect::CollectTree as _;
use crate::host_import::{SurveyedHost, write_statements};
use crate::model::IgnoreRule;
use crate::model::define::survey_rules::SurveyRules;
use crate::pull::format::{Report, SILENCE};
use crate::pull::reader::reports::{Received, Reporter};
use crate::pull::reader::scope::member_name;
use crate::report::Unmanaged;
use crate::survey::item::{Contents, Survey};
use crate::words::HostName;
use std::collections::BTreeSet;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `unmanaged`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct UnmanagedArguments {
    /// Also list the items that are ignored or explained, with the reason
    #[arg(long)]
    all: bool,
    /// Print declarations for the items with this name, pattern or directory; repeat it for more
    #[arg(long, value_name = "ITEM", conflicts_with_all = ["all", "language", "metrics", "from"])]
    rust: Vec<String>,
    /// Print the items as text or as a web page
    #[arg(long = "as", value_enum, default_value_t)]
    language: Language,
    /// Also write the numbers of items to this file, in the text format of Prometheus
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// Exit with 2 instead of 0 if a host has items, or its survey is incomplete
    #[arg(long, help_heading = "Exit code")]
    detailed_exitcode: bool,
    /// Read the reports of hosts that pull instead of connecting: `store`, or its address
    #[arg(long, value_name = "STORE", conflicts_with = "against_lab")]
    from: Option<String>,
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    #[command(flatten)]
    store: StoreArguments,
    #[command(flatten)]
    pub(in crate::cli) survey: SurveyArguments,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
enum Language {
    #[default]
    Text,
    /// One web page that needs no server or network
    Html,
}

impl UnmanagedArguments {
    pub(in crate::cli) const fn reads_store(&self) -> bool {
        self.from.is_some()
    }
}

/// Runs `unmanaged`.
pub(in crate::cli) fn unmanaged(
    session: &Session<'_>,
    machines: &Path,
    arguments: &UnmanagedArguments,
) -> Result<ExitCode, CliError> {
    let terminal = session.terminal;
    terminal.format.reject_json_if(arguments.language != Language::Text)?;
    if terminal.format == Format::Json && !arguments.rust.is_empty() {
        return Err(CliError::usage("cannot use `--rust` with `--format json`").with_hint("omit one of them"));
    }
    if let Some(file) = &arguments.metrics {
        metrics_file::check_writable(file)?;
    }
    let Surveys { answers, problems, .. } = match &arguments.from {
        Some(from) => read_store(session, machines, from, arguments)?,
        None => {
            let hosts = select_compiled_hosts(session, arguments.selection.limit.as_deref())?;
            let catalogs: Vec<_> = hosts.iter().map(|host| &host.catalog).collect();
            let contents = if arguments.rust.is_empty() {
                Contents::Nothing
            } else {
                Contents::Selected(arguments.rust.clone())
            };
            survey_hosts(session, &catalogs, &arguments.survey, (contents, arguments.all))?
        }
    };
    let mut verdict = print_problems(terminal, &problems);
    let surveys: Vec<(HostName, Survey)> = answers.into_iter().collect();
    if !arguments.rust.is_empty() {
        return print_rust(surveys, verdict);
    }
    let is_whole = arguments.selection.limit.is_none()
        && problems.is_empty()
        && surveys.iter().all(|(_, survey)| survey.gaps.is_empty());
    let report = Unmanaged {
        cluster: session.cluster.name(),
        surveys: &surveys,
        failures: problems
            .iter()
            .map(|problem| (&problem.host, problem.error.as_str()))
            .collect(),
        unused_rules: if is_whole {
            find_unused_rules(session, &surveys)
        } else {
            Vec::new()
        },
        lists_all: arguments.all,
        is_subtracted: arguments.survey.against_lab,
    };
    if let Some(file) = &arguments.metrics {
        metrics_file::replace(file, &|out, now| report.write_metrics(out, now))?;
    }
    let out = &mut BufWriter::new(std::io::stdout().lock());
    let written = match (terminal.format, arguments.language) {
        (Format::Json, _) => report.write_json(out),
        (Format::Human, Language::Html) => report.write_html(out, stamp()),
        (Format::Human, Language::Text) => report.write_text(out, terminal.stdout_style()),
    };
    // A closed pipe must not replace the exit code.
    if let Some(error) = written
        .and_then(|()| out.flush())
        .err()
        .map(CliError::from)
        .filter(|error| !error.is_broken_pipe())
    {
        return Err(error);
    }
    if report.has_findings() {
        verdict.add(Grade::Changed);
    }
    Ok(verdict.exit(arguments.detailed_exitcode))
}

fn find_unused_rules<'s>(session: &'s Session<'_>, surveys: &[(HostName, Survey)]) -> Vec<&'s IgnoreRule> {
    let settings = session
        .compiled
        .hosts
        .iter()
        .filter_map(|host| SurveyRules::of(&host.catalog));
    let rules: BTreeSet<&IgnoreRule> = settings.flat_map(|settings| &settings.rules).collect_tree();
    let is_unused = |rule: &&IgnoreRule| surveys.iter().all(|(_, survey)| !survey.used_rules.contains(rule));
    rules.into_iter().filter(is_unused).collect()
}

fn print_rust(surveys: Vec<(HostName, Survey)>, verdict: Verdict) -> Result<ExitCode, CliError> {
    let describe = |(name, survey)| SurveyedHost {
        name,
        address: None,
        login: None,
        port: None,
        os: None,
        survey,
    };
    let hosts: Vec<SurveyedHost> = surveys.into_iter().map(describe).collect();
    if hosts.is_empty() {
        return Ok(verdict.exit(false));
    }
    let code = write_statements(&hosts)?;
    if code.is_empty() {
        return Err(CliError::usage("`--rust` selects no unmanaged item")
            .with_hint("use a name from the third column of `unmanaged`"));
    }
    std::io::stdout().write_all(code.as_bytes())?;
    Environment::print_to_stderr("unmanaged: paste these statements into `declare` of a role, and run `plan`\n");
    Ok(verdict.exit(false))
}

fn read_store(
    session: &Session<'_>,
    machines: &Path,
    from: &str,
    arguments: &UnmanagedArguments,
) -> Result<Surveys, CliError> {
    let StoreSource { reader, keys, scope } =
        StoreSource::open(&arguments.store, from, machines, &session.cluster, &arguments.selection)?;
    // A wrong or emptied store must not pass for hosts without items.
    reader.head()?;
    let condense = |report: Report| (report.time, report.machine_name, report.unmanaged);
    let reporters: Vec<_> = scope
        .hosts
        .iter()
        .map(|(_, key)| Reporter { key: *key, pool: None })
        .collect();
    let received = reader.reports(&keys, &reporters, |received| match received {
        Received::Valid(_, report) => Some(condense(report)),
        Received::Missing | Received::Invalid(_) => None,
    })?;
    let mut reports: Vec<_> = scope.hosts.iter().map(|(name, _)| name.clone()).zip(received).collect();
    for (pool, at_most) in &scope.pools {
        for (key, report) in reader.members(&keys, pool, *at_most, &[], condense)?.present {
            let name = member_name(pool, report.1.as_ref(), key);
            reports.extend(scope.includes_member(&name).then_some((name, Some(report))));
        }
    }
    let mut surveys = Surveys::default();
    for host in &scope.unenrolled {
        surveys.add_problem(
            host.clone(),
            "the host is not enrolled",
            "omit `--from`, or select other hosts",
        );
    }
    for (host, report) in reports {
        match report.filter(|(time, ..)| crate::pull::now().abs_diff(*time) <= SILENCE) {
            Some((.., Some(survey))) => drop(surveys.answers.insert(host, survey)),
            Some(_) => surveys.add_problem(
                host,
                "the report has no survey",
                "add `.report_unmanaged()` to the cluster, and run `publish`",
            ),
            None => surveys.add_problem(
                host,
                "the store has no recent and valid report",
                "see `status --from store`",
            ),
        }
    }
    Ok(surveys)
}
