//! The command `store`, which sets up and maintains the store of hosts that pull.

mod init;
mod rotate;

use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::session::OutputSettings;
use crate::cli::store_access::{SHORT_PATIENCE, StoreAccess, StoreArguments};
use crate::pull::site::Site;
use crate::pull::store::Address;
use crate::pull::upkeep;
use crate::words::visible;
use clap::Subcommand;
use serde_json::{Value, json};
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum StoreCommand {
    /// Make the keys and test the store; repeat it to change addresses or sources
    Init(Box<init::InitArguments>),
    /// Replace a key, or the login of the hosts
    Rotate(Box<rotate::RotateArguments>),
    /// Delete unused objects after 7 days, and history after 90 days
    Clean {
        /// Count the objects without deleting them
        #[arg(long)]
        plan: bool,
        #[command(flatten)]
        store: StoreArguments,
    },
    /// Print the S3 policy for the login of the hosts
    Policy {
        /// `s3://BUCKET/PREFIX` [default: the store of the cluster]
        address: Option<String>,
    },
}

/// The result of a subcommand in both formats.
struct Outcome {
    lines: Vec<String>,
    json: Value,
}

pub(in crate::cli) fn run_store_command(
    terminal: &OutputSettings<'_>,
    machines: &Path,
    cluster: &str,
    command: &StoreCommand,
) -> Result<ExitCode, CliError> {
    let site = Site::new(machines, cluster);
    let Outcome { lines, json } = match command {
        StoreCommand::Init(arguments) => init::init(&site, arguments)?,
        StoreCommand::Rotate(arguments) => rotate::rotate(&site, arguments)?,
        StoreCommand::Clean { plan, store } => clean(&store.open(machines, cluster, SHORT_PATIENCE)?, *plan)?,
        StoreCommand::Policy { address } => policy(&site, address.as_deref())?,
    };
    let mut out = std::io::stdout().lock();
    match terminal.format {
        Format::Json => writeln!(out, "{json}")?,
        Format::Human => lines.iter().try_for_each(|line| writeln!(out, "{}", visible(line)))?,
    }
    Ok(ExitCode::SUCCESS)
}

fn clean(access: &StoreAccess, is_plan: bool) -> Result<Outcome, CliError> {
    let cleaned = upkeep::clean(&access.reader, is_plan)?;
    let counts = [
        (cleaned.objects, "object"),
        (cleaned.reports, "report"),
        (cleaned.history, "history record"),
        (cleaned.bytes, "byte"),
    ];
    let [objects, reports, history, bytes] =
        counts.map(|(count, noun)| format!("{count} {noun}{}", if count == 1 { "" } else { "s" }));
    let verb = if is_plan { "would delete" } else { "deleted" };
    Ok(Outcome {
        lines: vec![format!("{verb} {objects}, {reports} and {history} ({bytes})")],
        json: json!({ "plan": is_plan, "deleted": cleaned, "traffic": access.reader.store.traffic() }),
    })
}

fn policy(site: &Site, address: Option<&str>) -> Result<Outcome, CliError> {
    let address = match address {
        Some(text) => Some(init::parse_address(text)?),
        None => site.find_settings()?.map(|settings| settings.addresses.hosts),
    };
    let Some(Address::S3 { bucket, prefix, .. }) = address else {
        return Err(CliError::usage("missing address in S3: other stores have no policy")
            .with_hint("run `store policy s3://BUCKET/PREFIX`"));
    };
    let json = upkeep::host_policy(&bucket, &prefix);
    Ok(Outcome {
        lines: format!("{json:#}").lines().map(ToOwned::to_owned).collect(),
        json,
    })
}
