use crate::cli::args::{Format, HostArgument, TargetArguments};
use crate::cli::error::CliError;
use crate::cli::history_source::{read_histories, report_problems};
use crate::cli::session::OutputSettings;
use crate::cli::table::{self, Cell, Row};
use crate::model::Cluster;
use crate::report::history::format_time;
use crate::state::history::{HistoryItem, HistoryQuery};
use crate::words::{HostName, fold_names};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::process::ExitCode;

/// Arguments of the list of held secrets.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct HeldSecretsArguments {
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) target: TargetArguments,
}

/// Lists the names of the secrets that the hosts have ever held. Hosts with equal times share a row.
pub(in crate::cli) fn list_held_secrets(
    terminal: OutputSettings<'_>,
    cluster: Cluster,
    arguments: &HeldSecretsArguments,
) -> Result<ExitCode, CliError> {
    let mut holders = BTreeMap::<_, BTreeSet<HostName>>::new();
    let query = HistoryQuery::HeldSecrets;
    let problems = read_histories(terminal, cluster, &arguments.target, &query, &mut |host, item| {
        if let HistoryItem::Secret(held) = item {
            holders
                .entry((held.name, held.first, held.last))
                .or_default()
                .insert(host.clone());
        }
    })?;
    let rows = holders.iter().map(|((name, first, last), hosts)| {
        let hosts = match terminal.format {
            Format::Human => Cell::Text(fold_names(hosts)),
            Format::Json => Cell::List(hosts.iter().map(ToString::to_string).collect()),
        };
        Row(vec![
            ("secret", Cell::text(name)),
            ("first", Cell::Text(format_time(*first))),
            ("last", Cell::Text(format_time(*last))),
            ("hosts", hosts),
        ])
    });
    table::write(&terminal, &rows.collect::<Vec<_>>())?;
    if holders.is_empty() && problems.is_empty() && terminal.format == Format::Human {
        writeln!(std::io::stdout(), "no secrets are recorded")?;
    }
    Ok(report_problems(terminal, &problems))
}
