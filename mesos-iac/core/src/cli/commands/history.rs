use crate::cli::args::{Format, HostArgument, TargetArguments, parse_positive_count};
use crate::cli::error::CliError;
use crate::cli::history_source::{read_histories, read_stored_runs, report_problems, report_stored_problems};
use crate::cli::session::OutputSettings;
use crate::cli::store_access::StoreArguments;
use crate::cli::store_source::StoreSource;
use crate::model::Cluster;
use crate::report::Detail;
use crate::report::history::{Timeline, format_time};
use crate::state::history::{HistoryItem, HistoryQuery, RunFilter, now};
use crate::words::ResourceId;
use clap::builder::NonEmptyStringValueParser;
use jiff::Timestamp;
use std::io::{BufWriter, Write as _};
use std::num::NonZeroUsize;
use std::path::Path;
use std::process::ExitCode;

const DEFAULT_RUNS: usize = 20;

const SECOND: u64 = 1000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Arguments of `history`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct HistoryArguments {
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    /// Select the runs that touched a resource: `kind[key]` or the key, with `*` and `?`. Repeat the option for more
    #[arg(long, value_name = "RESOURCE", value_parser = NonEmptyStringValueParser::new())]
    resource: Vec<String>,
    /// Select the runs of `USER` or `USER@MACHINE`, with `*` and `?`. Repeat the option for more
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    person: Vec<String>,
    /// Earliest start: an age such as `7d`, or a date or time in UTC such as `2026-03-01T09:30`
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<u64>,
    /// Latest start, in the same form. A date includes the whole day
    #[arg(long, value_name = "TIME", value_parser = parse_end_time)]
    until: Option<u64>,
    /// Show all hosts and changes of the run whose ID starts with this text
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    run: Option<String>,
    /// Include the runs and hosts that succeeded without a change
    #[arg(long)]
    all: bool,
    /// Number of runs to show; by default 20, or all with --since
    #[arg(long, value_name = "N", value_parser = parse_positive_count, allow_negative_numbers = true)]
    last: Option<NonZeroUsize>,
    /// Format of the report
    #[arg(long = "as", value_enum, default_value_t)]
    language: HistoryLanguage,
    #[command(flatten)]
    pub(in crate::cli) target: TargetArguments,
    /// Read the runs of hosts that pull instead of connecting: `store`, or its address
    #[arg(long, value_name = "STORE", conflicts_with = "sandbox")]
    from: Option<String>,
    #[command(flatten)]
    store: StoreArguments,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
enum HistoryLanguage {
    #[default]
    Text,
    /// One web page that needs no server or network
    Html,
}

impl HistoryArguments {
    fn max_runs(&self) -> usize {
        let default = if self.since.is_some() { usize::MAX } else { DEFAULT_RUNS };
        self.last.map_or(default, NonZeroUsize::get)
    }

    fn to_filter(&self) -> Result<RunFilter, CliError> {
        if let Some((since, until)) = self.since.zip(self.until).filter(|(since, until)| since > until) {
            let (since, until) = (format_time(since), format_time(until));
            let message = format!("invalid period: --since ({since}) is after --until ({until})");
            return Err(CliError::usage(message).with_hint("swap the two values"));
        }
        // Records have the short names of kinds.
        let shorten = |text: &String| {
            text.parse::<ResourceId>()
                .map_or_else(|_| text.clone(), |id| id.to_string())
        };
        Ok(RunFilter {
            resources: self.resource.iter().map(shorten).collect(),
            persons: self.person.clone(),
            run: self.run.clone(),
            since: self.since,
            until: self.until,
            includes_idle: self.all || self.run.is_some(),
            // One more run reveals whether there are older ones.
            last: self.max_runs().checked_add(1),
        })
    }
}

/// Runs `history`: lists the runs that the hosts have recorded, oldest first.
pub(in crate::cli) fn show_history(
    terminal: OutputSettings<'_>,
    cluster: Cluster,
    machines: &Path,
    arguments: &HistoryArguments,
) -> Result<ExitCode, CliError> {
    let is_page = arguments.language == HistoryLanguage::Html;
    terminal.format.reject_json_if(is_page)?;
    let filter = arguments.to_filter()?;
    let hides_idle = !filter.includes_idle && filter.resources.is_empty() && arguments.from.is_none();
    let verbose = terminal.verbose || arguments.run.is_some();
    let mut timeline = Timeline::new(cluster.name(), arguments.max_runs());
    let problems = match &arguments.from {
        Some(from) => {
            let source = StoreSource::open(&arguments.store, from, machines, &cluster, &arguments.target.selection)?;
            timeline.detail = Detail::new(verbose);
            read_stored_runs(&source, &filter, &mut timeline)?
        }
        None => read_histories(
            terminal,
            cluster,
            &arguments.target,
            &HistoryQuery::Runs(filter),
            &mut |host, item| {
                if let HistoryItem::Run(record) = item {
                    timeline.add(host, *record);
                }
            },
        )?,
    };
    let errors: Vec<_> = problems
        .iter()
        .map(|problem| (&problem.host, problem.error.as_str()))
        .collect();
    let mut out = BufWriter::new(std::io::stdout().lock());
    match terminal.format {
        Format::Json => {
            let mut json = timeline.to_json();
            json["problems"] = serde_json::to_value(&problems)?;
            writeln!(out, "{json:#}")?;
        }
        Format::Human if is_page => {
            timeline.write_html(&mut out, &errors, crate::cli::run_origin::stamp())?;
        }
        Format::Human if timeline.runs.is_empty() && problems.is_empty() => {
            let hint = if hides_idle {
                "; `--all` includes runs without changes"
            } else {
                ""
            };
            writeln!(out, "no matching runs are recorded{hint}")?;
        }
        Format::Human => {
            timeline.write_text(&mut out, terminal.stdout_style(), verbose)?;
        }
    }
    out.flush()?;
    Ok(match arguments.from {
        Some(_) => report_stored_problems(terminal, &errors),
        None => report_problems(terminal, &problems),
    })
}

fn parse_time(text: &str) -> Result<u64, String> {
    parse_period(text).map(|(start, _)| start)
}

fn parse_end_time(text: &str) -> Result<u64, String> {
    parse_period(text).map(|(start, length)| start + length - 1)
}

/// Returns the start and the length of the day, second or moment that a text names, in milliseconds.
fn parse_period(text: &str) -> Result<(u64, u64), String> {
    let age = |(unit, length): (char, u64)| {
        let count: u64 = text.strip_suffix(unit)?.parse().ok()?;
        Some((now().saturating_sub(count.saturating_mul(length)), 1))
    };
    let completed = |(rest, length): (&str, u64)| {
        let time: Timestamp = format!("{text}{rest}").parse().ok()?;
        Some((u64::try_from(time.as_millisecond()).unwrap_or(0), length))
    };
    let units = [('s', SECOND), ('m', MINUTE), ('h', HOUR), ('d', DAY), ('w', 7 * DAY)];
    let endings = [("", SECOND), ("Z", SECOND), ("T00:00Z", DAY)];
    let period = units
        .into_iter()
        .find_map(age)
        .or_else(|| endings.into_iter().find_map(completed));
    period.ok_or_else(|| {
        "expected an age in s, m, h, d or w such as `7d`, a date such as `2026-03-01`, or a time such as \
         `2026-03-01T09:30` (UTC) or `2026-03-01T09:30+01:00`"
            .to_owned()
    })
}
