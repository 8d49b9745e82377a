//! The command `store`, which sets up and maintains the store of hosts that pull.

mod approvals;
mod init;
mod rotate;

use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::session::OutputSettings;
use crate::cli::store_access::{SHORT_PATIENCE, StoreAccess, StoreArguments};
use crate::model::Cluster;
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
    /// Demand approvals by other keys, or show the rules
    Approvals(Box<approvals::ApprovalsArguments>),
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
        /// Region of the bucket [default: that of the store, or us-east-1]
        #[arg(long)]
        region: Option<String>,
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
    cluster: &Cluster,
    command: &StoreCommand,
) -> Result<ExitCode, CliError> {
    let site = Site::new(machines, cluster.name());
    let Outcome { lines, json } = match command {
        StoreCommand::Init(arguments) => init::init(&site, arguments)?,
        StoreCommand::Rotate(arguments) => rotate::rotate(&site, arguments)?,
        StoreCommand::Clean { plan, store } => clean(&store.open(machines, cluster.name(), SHORT_PATIENCE)?, *plan)?,
        StoreCommand::Approvals(arguments) => approvals::approvals(&site, cluster, arguments)?,
        StoreCommand::Policy { address, region } => policy(&site, address.as_deref(), region.as_deref())?,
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

fn policy(site: &Site, address: Option<&str>, region: Option<&str>) -> Result<Outcome, CliError> {
    let own = site.find_settings()?.map(|settings| settings.addresses.hosts);
    let region = match (region, &own) {
        (Some(region), _) => region.to_owned(),
        (None, Some(Address::S3 { region, .. })) => region.clone(),
        _ => String::new(),
    };
    let address = address.map(init::parse_address).transpose()?.or(own);
    let Some(Address::S3 { bucket, prefix, .. }) = address else {
        return Err(CliError::usage("missing address in S3: other stores have no policy")
            .with_hint("run `store policy s3://BUCKET/PREFIX`"));
    };
    let json = upkeep::host_policy(&region, &bucket, &prefix);
    Ok(Outcome {
        lines: format!("{json:#}").lines().map(ToOwned::to_owned).collect(),
        json,
    })
}
